/* ok-to-stop: which servers are meant, the verdict (may_stop.c), and the files that are in use there. */
#include "cli/commands/commands.h"
#include "cli/host/system.h"
#include "cli/rpc/machines.h"
#include "cli/rpc/call.h"
#include "common/admin/verbs/files.h"
#include "common/admin/verbs/server_files.h"

#include "common/base/mem.h"
#include "cli/cert/cert.h"

#include <stdio.h>

enum { SERVERS = 1, MACHINES = 2, SITES = 4 };

static const struct command_option option_idle = {.name = "idle"};

#define FILE_IN_USE_FIELDS(X) X(ID, server) X(INLINE(open_file_entry), file)
SCHEMA(file_in_use, FILE_IN_USE_FIELDS);

#define STOP_RESULT_FIELDS(X) \
	X(FLAG, ok) \
	X(TEXT, why) \
	X(NUMBERS, servers) \
	X(ID, server, OPTIONAL, DOC("if that is only one")) \
	X(LIST(file_in_use), in_use) \
	X(NUMBER, open_files) \
	X(NUMBERS, unknown, DOC("access servers that do not tell their files: they may only be partitioned"))
SCHEMA(stop_result, STOP_RESULT_FIELDS);

struct question {
	struct ctl *c;
	struct cluster_status *status;
	const struct certs_reply *certs; /* NULL until a name is given */
	struct machine_list machines;
	struct server_list servers; /* to be stopped */
	const char *what; /* in words */
	struct stop_result result;
	uint64_t nfs_connections;
	bool asked; /* an access server is among them */
};

/* --- which servers --- */

static void add_servers(struct question *q, const struct server_list *servers)
{
	FOR_EACH_IN(server, servers)
		if (!servers_find(&q->servers, server->id))
			LIST_APPEND(ctl_arena(), &q->servers, server);
}

static void add_words(struct question *q, const char *kind, const char *name)
{
	q->what = arena_printf(ctl_arena(), "%s%s%s%s", q->what, *q->what ? " and " : "", kind, name);
}

static struct server_list servers_of_site(const struct cluster_status *status, const char *site)
{
	struct server_list found = {0};

	FOR_EACH_IN(server, &status->servers)
		if (strcmp(server->site, site) == 0)
			LIST_APPEND(ctl_arena(), &found, server);
	return found;
}

static struct server_list servers_of_machines(const struct question *q, const char *name)
{
	struct machine_list machines = machines_called(&q->machines, name);
	struct server_list found = {0};

	FOR_EACH_IN(machine, &machines)
		FOR_EACH_IN(server, &machine->servers)
			LIST_APPEND(ctl_arena(), &found, server);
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
			q->machines = machines_of(q->status, q->certs);
		}
		code = id ? take_id(q, id) : take_name(q, *text, kinds);
	}
	return code;
}

/* --- files in use --- */

static void take_files(struct ctl *c, const struct status_server *server, struct open_files *reply, void *ctx)
{
	struct question *q = ctx;

	q->asked = true;
	if (!reply) {
		numbers_append(ctl_arena(), &q->result.unknown, server->id);
		return;
	}
	q->result.open_files += reply->open;
	q->nfs_connections += reply->nfs_connections;
	FOR_EACH_IN(file, &reply->files) {
		const struct file_request request = {.ino = file->ino};
		struct file_reply known;

		/* An access server may have forgotten the name of an open file. */
		if (!*file->path && TRY_LEADER(c, file_show, &request, &known, NULL) == 0)
			file->path = known.path;
		LIST_NEW(ctl_arena(), &q->result.in_use, .server = server->id, .file = *file);
	}
}

/* NFS 3 opens no files, so those of its clients may not be known. */
static bool is_idle(const struct question *q)
{
	return !q->result.open_files && q->result.unknown.n == 0 && !q->nfs_connections;
}

/* What the stop means for programs. mem_free() it. */
static char *of_programs(const struct question *q)
{
	const char *nfs = q->nfs_connections ? "; its NFS clients wait, unless they have a floating IP" : "";

	if (q->result.open_files)
		return mem_printf("%" PRIu64 " %s in use there, and programs lose their open files: move "
		                  "virtual machines away first, or shut them down%s",
		                  q->result.open_files,
		                  q->result.open_files == 1 ? "file is" : "files are", nfs);
	if (q->result.unknown.n > 0)
		return mem_printf("access server %" PRIu64 " does not tell which files are in "
		                  "use: virtual machines may still run there, and would lose their disks%s",
		                  q->result.unknown.at[0], nfs);
	return mem_printf("%s%s", q->asked ? "no file is open there" : "", nfs);
}

/* Why it may be stopped, or with --idle why not, if the cluster can do without it. */
static const char *with_programs(const struct question *q, const char *reason, bool ok)
{
	const bool in_use = q->result.open_files || q->result.unknown.n > 0;
	const char *programs = arena_take_text(ctl_arena(), of_programs(q));

	if (!ok)
		return in_use ? programs : "NFS clients are connected, and may use files";
	if (in_use)
		return arena_printf(ctl_arena(), "%s; but %s (--idle makes this a no)", reason, programs);
	return arena_printf(ctl_arena(), "%s%s%s", reason, *programs ? "; " : "", programs);
}

/* --- the answer --- */

static void print_details(const struct question *q)
{
	const struct stop_result *r = &q->result;

	if (q->certs)
		printf("servers: %s\n", arena_take_text(ctl_arena(), machine_list_servers(&q->servers)));
	FOR_EACH_IN(use, &r->in_use) {
		if (*use->file.path)
			printf("in use:  %s", use->file.path);
		else
			printf("in use:  inode %" PRIu64, use->file.ino);
		printf(", open for %s on access server %" PRIu32 "%s\n",
		       use->file.writing ? "writing" : "reading", use->server,
		       ctl_server_place(status_lookup(q->status, use->server)));
	}
	if (r->open_files > r->in_use.n)
		printf("in use:  %" PRIu64 " more\n", r->open_files - r->in_use.n);
	for (size_t i = 0; i < r->unknown.n; i++)
		printf("unknown: the files of access server %" PRIu64 "%s\n", r->unknown.at[i],
		       ctl_server_place(status_lookup(q->status, r->unknown.at[i])));
}

/* A reboot often follows. Only this machine's /etc/fstab is known. */
static void warn_of_boot(const struct question *q)
{
	static struct config server;
	const struct config *own = q->c->config;
	const struct status_server *entry = own->kind ? servers_find(&q->servers, own->id) : NULL;
	char file[CONFIG_PATH_MAX], why[512];
	struct text_list advice = {0};

	if (entry)
		files_add_boot_advice(own, server_runs(entry), &advice);
	for (const struct config_here *here = own->here; here < own->here + own->servers; here++) {
		entry = servers_find(&q->servers, here->id);
		config_find_file(q->c->config_path, here->name, file);
		if (entry && config_load_server(&server, file, here->name, 0, why, sizeof(why)) == 0)
			files_add_boot_advice(&server, server_runs(entry), &advice);
	}
	fflush(stdout);
	FOR_EACH_IN(line, &advice)
		ctl_warn("%s", ctl_shown(line));
}

static enum ctl_exit answer(struct question *q)
{
	struct stop_result *r = &q->result;
	char *reason;
	const bool spare = ctl_may_stop_all(q->status, &q->servers, &reason);

	reason = arena_take_text(ctl_arena(), reason);
	CALL_ALL(q->c, &q->servers, SERVER_ACCESS, open_files, NULL, take_files, q);
	r->ok = spare && (is_idle(q) || !ctl_has(q->c, &option_idle));
	r->why = spare ? with_programs(q, reason, r->ok) : reason;
	r->server = q->servers.n == 1 ? q->servers.at[0]->id : 0;
	FOR_EACH_IN(server, &q->servers)
		numbers_append(ctl_arena(), &r->servers, server->id);
	if (!q->c->json) {
		printf("%s: %s %s be stopped now: %s\n", r->ok ? "yes" : "no", q->what,
		       r->ok ? "may" : "must not", r->why);
		print_details(q);
	} else {
		PRINT_JSON(stop_result, r);
	}
	warn_of_boot(q);
	return r->ok ? CTL_OK : CTL_DEGRADED;
}

static enum ctl_exit ok_to_stop(struct ctl *c, unsigned kinds)
{
	struct question q = {.c = c, .what = "", .status = ctl_get_status(c)};
	enum ctl_exit code;

	if (!q.status)
		return CTL_FAILED;
	ctl_complete_problems(c, q.status);
	code = take_arguments(&q, kinds);
	return code == CTL_OK ? answer(&q) : code;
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
	.effect = COMMAND_READS,
	.operands = "NAME...",
	.summary = "whether all servers of a site can be stopped now",
	.help = "usage: distcloud site ok-to-stop [--idle] NAME...\n\n"
	        "Says whether all servers of these sites can be stopped now.\n"
	        STOP_HELP,
	.arguments_min = 1,
	.arguments_max = ARGUMENTS_ANY,
	.options = OPTIONS(&option_idle),
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(stop_result),
	.run = ctl_site_ok_to_stop,
};

static const char server_ok_to_stop_help[] =
	"usage: distcloud server ok-to-stop [--idle] ID...\n\n"
	"Says whether these servers can be stopped together now. A machine or a site may stand for an ID.\n"
	STOP_HELP;

const struct command command_server_ok_to_stop = {
	.words = "server ok-to-stop",
	.effect = COMMAND_READS,
	.operands = "ID...",
	.summary = "whether these servers can be stopped together now without harm",
	.help = server_ok_to_stop_help,
	.arguments_min = 1,
	.arguments_max = ARGUMENTS_ANY,
	.takes_list = true,
	.options = OPTIONS(&option_idle),
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(stop_result),
	.run = ctl_ok_to_stop,
};

const struct command command_machine_ok_to_stop = {
	.words = "machine ok-to-stop",
	.effect = COMMAND_READS,
	.operands = "NAME...",
	.summary = "whether a machine can be stopped now, and which images it uses",
	.help = "usage: distcloud machine ok-to-stop [--idle] NAME...\n\n"
	        "Says whether all servers of these machines can be stopped now. NAME may also be an address.\n"
	        STOP_HELP,
	.arguments_min = 1,
	.arguments_max = ARGUMENTS_ANY,
	.takes_list = true,
	.options = OPTIONS(&option_idle),
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(stop_result),
	.run = ctl_machine_ok_to_stop,
};
