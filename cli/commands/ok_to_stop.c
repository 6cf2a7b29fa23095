/* ok-to-stop: which servers are meant, the verdict (may_stop.c), and the files that are in use there. */
#include "cli/commands/commands.h"
#include "cli/rpc/machines.h"

#include "common/base/mem.h"
#include "cli/cert/cert.h"

#include <stdio.h>

enum { SERVERS = 1, MACHINES = 2, SITES = 4 };

static const struct command_option option_idle = {.name = "idle"};

struct question {
	struct ctl *c;
	struct cluster_status *status;
	json_t *certs; /* NULL until a name is given */
	struct machine_list machines;
	struct server_list servers; /* to be stopped */
	char *what;      /* in words */
	json_t *in_use;  /* [{"server", "path", "ino", "writing"}] */
	json_t *unknown; /* access servers that do not tell their files: they may only be partitioned */
	uint64_t open, nfs_connections;
	bool asked; /* an access server is among them */
};

/* --- which servers --- */

static void add_servers(struct question *q, const struct server_list *servers)
{
	FOR_EACH_IN(server, servers)
		if (!servers_find(&q->servers, server->id))
			LIST_ADD(&q->servers, server);
}

static void add_words(struct question *q, const char *kind, const char *name)
{
	char *before = q->what;

	q->what = mem_printf("%s%s%s%s", before ? before : "", before ? " and " : "", kind, name);
	mem_free(before);
}

static struct server_list servers_of_site(const struct cluster_status *status, const char *site)
{
	struct server_list found = {0};

	FOR_EACH_IN(server, &status->servers)
		if (strcmp(server->site, site) == 0)
			LIST_ADD(&found, server);
	return found;
}

static struct server_list servers_of_machines(const struct question *q, const char *name)
{
	struct machine_list machines = machines_called(&q->machines, name);
	struct server_list found = {0};

	FOR_EACH_IN(machine, &machines)
		FOR_EACH_IN(server, &machine->servers)
			LIST_ADD(&found, server);
	mem_free(machines.at);
	return found;
}

static enum ctl_exit take_id(struct question *q, server_id_t id)
{
	struct server_list found = status_only(q->status, id);
	const bool known = found.n > 0;
	char *words = machine_list_servers(&found);

	add_servers(q, &found);
	add_words(q, "", words);
	if (!known)
		fail("no server %" PRIu32 " in this cluster; see distcloud server list", id);
	mem_free(words);
	mem_free(found.at);
	return known ? CTL_OK : CTL_FAILED;
}

/* A site is called like its first machine unless it was given a name. */
static enum ctl_exit take_name(struct question *q, const char *text, unsigned kinds)
{
	const char *name = q->c->json ? text : ctl_shown(text);
	const struct server_list none = {0};
	const struct server_list machine = kinds & MACHINES ? servers_of_machines(q, name) : none;
	const struct server_list site = kinds & SITES ? servers_of_site(q->status, name) : none;
	const size_t in_machine = machine.n, in_site = site.n;
	enum ctl_exit code = CTL_OK;

	add_servers(q, &machine);
	add_servers(q, &site);
	add_words(q, in_machine ? "machine " : "site ", name);
	name = ctl_shown(text);
	if (!in_machine && !in_site) {
		fail("%s is no %s of this cluster; see distcloud server list", name,
		     kinds == SITES      ? "site with servers"
		     : kinds == MACHINES ? "machine"
		                         : "server's number, machine or site");
		code = kinds & SERVERS ? CTL_USAGE : CTL_FAILED;
	} else if (in_machine && in_site && in_machine != in_site) {
		fail("%s is a machine, and a site with other servers: say distcloud machine "
		     "ok-to-stop %s, or distcloud site ok-to-stop %s", name, name, name);
		code = CTL_USAGE;
	}
	mem_free(machine.at);
	mem_free(site.at);
	return code;
}

static enum ctl_exit take_arguments(struct question *q, unsigned kinds)
{
	enum ctl_exit code = CTL_OK;

	for (char **text = q->c->arguments; *text && code == CTL_OK; text++) {
		const server_id_t id = kinds & SERVERS ? machine_parse_id(*text) : 0;

		if (!id && !q->certs) {
			if (!(q->certs = ctl_get_certs(q->c)))
				return CTL_FAILED;
			q->machines = machines_of(q->status, json_object_get(q->certs, "certs"));
		}
		code = id ? take_id(q, id) : take_name(q, *text, kinds);
	}
	return code;
}

/* --- files in use --- */

/* An access server may have forgotten the name of an open file. */
static void complete_path(struct ctl *c, json_t *file)
{
	json_t *args = json_pack("{s:O}", "ino", json_object_get(file, "ino")), *reply = NULL;

	if (!*ctl_text(file, "path") && ctl_ask_leader(c, "file-show", args, &reply) == 0)
		json_object_set(file, "path", json_object_get(reply, "path"));
	json_decref(reply);
	json_decref(args);
}

static void take_files(struct ctl *c, const struct status_server *server, json_t *answer, void *ctx)
{
	struct question *q = ctx;
	json_t *file;
	size_t i;

	q->asked = true;
	if (!answer)
		json_array_append_new(q->unknown, json_integer(server->id));
	q->open += ctl_number(answer, "open");
	q->nfs_connections += ctl_number(answer, "nfs_connections");
	json_array_foreach(json_object_get(answer, "files"), i, file) {
		complete_path(c, file);
		json_object_set_new(file, "server", json_integer(server->id));
		json_array_append(q->in_use, file);
	}
}

/* NFS 3 opens no files, so those of its clients may not be known. */
static bool is_idle(const struct question *q)
{
	return !q->open && json_array_size(q->unknown) == 0 && !q->nfs_connections;
}

/* What the stop means for programs. mem_free() it. */
static char *of_programs(const struct question *q)
{
	const char *nfs = q->nfs_connections ? "; its NFS clients wait, unless they have a floating IP" : "";

	if (q->open)
		return mem_printf("%" PRIu64 " %s in use there, and programs lose their open files: move "
		                  "virtual machines away first, or shut them down%s",
		                  q->open, q->open == 1 ? "file is" : "files are", nfs);
	if (json_array_size(q->unknown) > 0)
		return mem_printf("access server %" JSON_INTEGER_FORMAT " does not tell which files are in "
		                  "use: virtual machines may still run there, and would lose their disks%s",
		                  json_integer_value(json_array_get(q->unknown, 0)), nfs);
	return mem_printf("%s%s", q->asked ? "no file is open there" : "", nfs);
}

/* Why it may be stopped, or with --idle why not, if the cluster can do without it. mem_free() it. */
static char *with_programs(const struct question *q, const char *reason, bool ok)
{
	const bool in_use = q->open || json_array_size(q->unknown) > 0;
	char *programs = of_programs(q), *why;

	if (!ok)
		why = mem_printf("%s", in_use ? programs : "NFS clients are connected, and may use files");
	else if (in_use)
		why = mem_printf("%s; but %s (--idle makes this a no)", reason, programs);
	else
		why = mem_printf("%s%s%s", reason, *programs ? "; " : "", programs);
	mem_free(programs);
	return why;
}

/* --- the answer --- */

static void print_details(const struct question *q)
{
	char *servers = machine_list_servers(&q->servers);
	const json_t *file, *id;
	size_t i;

	if (q->certs)
		printf("servers: %s\n", servers);
	json_array_foreach(q->in_use, i, file) {
		if (*ctl_text(file, "path"))
			printf("in use:  %s", ctl_text(file, "path"));
		else
			printf("in use:  inode %" PRIu64, ctl_number(file, "ino"));
		printf(", open for %s on access server %" PRIu64 "%s\n",
		       json_is_true(json_object_get(file, "writing")) ? "writing" : "reading",
		       ctl_number(file, "server"),
		       ctl_server_place(status_lookup(q->status, ctl_number(file, "server"))));
	}
	if (q->open > i)
		printf("in use:  %" PRIu64 " more\n", q->open - i);
	json_array_foreach(q->unknown, i, id)
		printf("unknown: the files of access server %" JSON_INTEGER_FORMAT "%s\n",
		       json_integer_value(id),
		       ctl_server_place(status_lookup(q->status, (uint64_t)json_integer_value(id))));
	mem_free(servers);
}

static enum ctl_exit print_json(const struct question *q, bool ok, const char *why)
{
	json_t *ids = json_array(), *o;
	enum ctl_exit code;

	FOR_EACH_IN(server, &q->servers)
		json_array_append_new(ids, json_integer(server->id));
	o = json_pack("{s:O*, s:b, s:s, s:o, s:O, s:I, s:O}", "server",
	              q->servers.n == 1 ? json_array_get(ids, 0) : NULL, "ok", ok, "why", why, "servers", ids,
	              "in_use", q->in_use, "open_files", (json_int_t)q->open, "unknown", q->unknown);
	code = ctl_print_json(o);
	json_decref(o);
	return code;
}

static enum ctl_exit answer(struct question *q)
{
	char *reason, *why;
	const bool spare = ctl_may_stop_all(q->status, &q->servers, &reason);
	enum ctl_exit code = CTL_OK;
	bool ok;

	ctl_ask_all(q->c, &q->servers, SERVER_ACCESS, "open-files", NULL, take_files, q);
	ok = spare && (is_idle(q) || !ctl_has(q->c, &option_idle));
	why = spare ? with_programs(q, reason, ok) : mem_printf("%s", reason);
	if (q->c->json) {
		code = print_json(q, ok, why);
	} else {
		printf("%s: %s %s be stopped now: %s\n", ok ? "yes" : "no", q->what, ok ? "may" : "must not",
		       why);
		print_details(q);
	}
	mem_free(why);
	mem_free(reason);
	return code == CTL_OK && !ok ? CTL_DEGRADED : code;
}

static enum ctl_exit ok_to_stop(struct ctl *c, unsigned kinds)
{
	struct question q = {.c = c, .status = ctl_get_status(c)};
	enum ctl_exit code;

	if (!q.status)
		return CTL_FAILED;
	ctl_complete_problems(c, q.status);
	q.in_use = json_array();
	q.unknown = json_array();
	code = take_arguments(&q, kinds);
	if (code == CTL_OK)
		code = answer(&q);
	mem_free(q.what);
	json_decref(q.unknown);
	json_decref(q.in_use);
	mem_free(q.servers.at);
	machines_free(&q.machines);
	json_decref(q.certs);
	status_free(q.status);
	return code;
}

static enum ctl_exit ctl_ok_to_stop(struct ctl *c, const char *first UNUSED)
{
	return ok_to_stop(c, SERVERS | MACHINES | SITES);
}

static enum ctl_exit ctl_machine_ok_to_stop(struct ctl *c, const char *first UNUSED)
{
	return ok_to_stop(c, MACHINES);
}

static enum ctl_exit ctl_site_ok_to_stop(struct ctl *c, const char *first UNUSED)
{
	return ok_to_stop(c, SITES);
}

#define STOP_HELP \
	"Exit code 1 if the others could not make up for them. Where a stop can never be harmless, as\n" \
	"with an access server or the only vote, the exit code is 0 and the sentence says what will wait.\n" \
	"It names the files that programs have open there, such as the images of running guests.\n\n" \
	"  --idle  also say no if files are open there, if an access server there does not tell, or if it\n" \
	"          has NFS clients; for scripts that reboot hypervisors\n"

const struct command command_site_ok_to_stop = {
	.words = "site ok-to-stop",
	.operands = "NAME...",
	.summary = "whether all servers of a site can be stopped now",
	.help = "usage: distcloud site ok-to-stop [--idle] NAME...\n\n"
	        "Says whether all servers of these sites can be stopped now.\n"
	        STOP_HELP,
	.arguments_min = 1,
	.arguments_max = ARGUMENTS_ANY,
	.options = OPTIONS(&option_idle),
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_site_ok_to_stop,
};

static const char server_ok_to_stop_help[] =
	"usage: distcloud server ok-to-stop [--idle] ID...\n\n"
	"Says whether these servers can be stopped together now. A machine or a site may stand for an ID.\n"
	STOP_HELP;

const struct command command_server_ok_to_stop = {
	.words = "server ok-to-stop",
	.operands = "ID...",
	.summary = "whether these servers can be stopped together now without harm",
	.help = server_ok_to_stop_help,
	.arguments_min = 1,
	.arguments_max = ARGUMENTS_ANY,
	.options = OPTIONS(&option_idle),
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_ok_to_stop,
};

const struct command command_machine_ok_to_stop = {
	.words = "machine ok-to-stop",
	.operands = "NAME...",
	.summary = "whether a machine can be stopped now, and which images it uses",
	.help = "usage: distcloud machine ok-to-stop [--idle] NAME...\n\n"
	        "Says whether all servers of these machines can be stopped now. NAME may also be an address.\n"
	        STOP_HELP,
	.arguments_min = 1,
	.arguments_max = ARGUMENTS_ANY,
	.options = OPTIONS(&option_idle),
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_machine_ok_to_stop,
};
