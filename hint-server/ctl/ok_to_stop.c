/* server ok-to-stop: whether stopping one server now makes anybody wait, or leaves data with one copy.
 *
 * It is decided here from the leader's status, so that it also works while a server of 0.1.0 leads. */
#include "hint-server/ctl/commands.h"

#include "common/base/mem.h"

#include <stdio.h>
#include <stdlib.h>

static bool is_kind(const json_t *server, const char *kind)
{
	return strcmp(ctl_text(server, "kind"), kind) == 0;
}

/* The first problem of that kind with server `id`, or with anything else; NULL: there is none. */
static const char *find(const json_t *problems, const char *about, uint64_t id, bool own)
{
	json_t *p;
	size_t i;

	json_array_foreach(problems, i, p)
		if (strcmp(ctl_text(p, "about"), about) == 0 && (ctl_number(p, "server") == id) == own)
			return ctl_text(p, "text");
	return NULL;
}

static bool hint_may_stop(const json_t *status, const json_t *problems, uint64_t id, char **why)
{
	const char *other = find(problems, "votes", id, false);
	unsigned votes = 0, left = 0;
	bool has_vote = false;
	json_t *v;
	size_t i;

	json_array_foreach(json_object_get(status, "votes"), i, v) {
		if (!json_is_true(json_object_get(v, "vote")))
			continue;
		votes++;
		has_vote |= ctl_number(v, "id") == id;
		left += ctl_number(v, "id") != id && !find(problems, "votes", ctl_number(v, "id"), true);
	}
	if (!has_vote)
		*why = mem_printf("it has no vote");
	else if (left > votes / 2)
		*why = mem_printf("%u of %u votes remain, a majority", left, votes);
	else if (left == votes - 1)
		*why = mem_printf("a cluster with %u vote%s cannot do without it: changes of names wait "
		                  "until it is back, and after a few seconds all reads and writes do",
		                  votes, votes == 1 ? "" : "s");
	else
		*why = mem_printf("only %u of %u votes would count, and %u are needed: %s", left, votes,
		                  votes / 2 + 1, other);
	return !has_vote || left > votes / 2 || left == votes - 1;
}

/* Of core servers that have data. */
static unsigned count_sites(const json_t *servers)
{
	json_t *sites = json_object(), *s;
	unsigned n;
	size_t i;

	json_array_foreach(servers, i, s)
		if (is_kind(s, "core") && strcmp(ctl_text(s, "state"), "drained") != 0)
			json_object_set_new(sites, ctl_text(s, "site"), json_true());
	n = (unsigned)json_object_size(sites);
	json_decref(sites);
	return n;
}

static bool core_may_stop(const json_t *status, const json_t *problems, const json_t *server, char **why)
{
	const char *other = find(problems, "data", ctl_number(server, "id"), false);
	const unsigned sites = count_sites(json_object_get(status, "servers"));
	const json_t *safety = json_object_get(status, "safety");
	const char *narrow = ctl_text(json_object_get(safety, "narrow_projects"), ctl_text(server, "site"));

	if (strcmp(ctl_text(server, "state"), "drained") == 0) {
		*why = mem_printf("it is drained");
		return true;
	}
	if (other) {
		*why = mem_printf("some data might be left with one copy or none: %s", other);
		return false;
	}
	if (ctl_number(safety, "copies") == 1)
		*why = mem_printf("it has the only copy: all reads and writes wait until it is back");
	else if (narrow[0])
		*why = mem_printf("project %s has fewer sites than the cluster: its programs may wait "
		                  "until this server is back", narrow);
	else if (sites == 2 && strcmp(ctl_text(json_object_get(safety, "policy"), "alone"), "go-on") == 0)
		*why = mem_printf("the other site goes on alone where it has to: writes made until this server "
		                  "is back would be lost with that site");
	else if (sites == 1 && (ctl_number(safety, "copies") == 2 || ctl_number(safety, "machines") == 2))
		*why = mem_printf("every block has another replica, but fsync may wait until it is back");
	else if (sites == 2)
		*why = mem_printf("with two sites a flush needs both: for files whose only replica in %s is "
		                  "on this server, fsync waits until it is back",
		                  ctl_text(server, "site"));
	else if (ctl_number(json_object_get(status, "files"), "crowded") > 0)
		*why = mem_printf("files from before the third site have only two sites: for those whose only "
		                  "replica in %s is on this server, fsync waits until it is back",
		                  ctl_text(server, "site"));
	else
		*why = mem_printf("every block has two other replicas that are up to date");
	return true;
}

bool ctl_may_stop(const json_t *status, const json_t *server, char **why)
{
	const json_t *problems = json_object_get(status, "problems");
	const char *site = ctl_text(server, "site");
	const uint64_t alone = ctl_number(json_object_get(json_object_get(status, "safety"), "alone"), site);
	bool ok = true;

	if (alone > 0 && strcmp(ctl_text(server, "state"), "drained") != 0) {
		*why = mem_printf("%" PRIu64 " %s on %s alone", alone,
		                  alone == 1 ? "file depends" : "files depend", site);
		return false;
	}
	if (is_kind(server, "hint"))
		ok = hint_may_stop(status, problems, ctl_number(server, "id"), why);
	else if (is_kind(server, "core"))
		ok = core_may_stop(status, problems, server, why);
	else
		*why = mem_printf("no other server depends on it, but programs on its mount lose their open "
		                  "files, and its NFS clients wait: move virtual machines away first");
	return ok;
}

static const json_t *find_server(const json_t *status, uint64_t id)
{
	json_t *s;
	size_t i;

	json_array_foreach(json_object_get(status, "servers"), i, s)
		if (ctl_number(s, "id") == id)
			return s;
	fprintf(stderr, "distcloud: no server %" PRIu64 " in this cluster; see distcloud server list\n", id);
	return NULL;
}

static enum ctl_exit answer(const struct ctl *c, const json_t *status, const json_t *server)
{
	char *why;
	const bool ok = ctl_may_stop(status, server, &why);
	json_t *o = json_pack("{s:O, s:b, s:s}", "server", json_object_get(server, "id"), "ok", ok, "why", why);
	enum ctl_exit code = CTL_OK;

	if (c->json)
		code = ctl_print_json(o);
	else
		printf("%s: %s server %" PRIu64 " %s be stopped now: %s\n", ok ? "yes" : "no",
		       ctl_text(server, "kind"), ctl_number(server, "id"), ok ? "may" : "must not", why);
	json_decref(o);
	mem_free(why);
	return code == CTL_OK && !ok ? CTL_DEGRADED : code;
}

enum ctl_exit ctl_ok_to_stop(struct ctl *c, const char *text)
{
	char *end;
	const unsigned long id = strtoul(text, &end, 10);
	const json_t *server;
	enum ctl_exit code;
	json_t *status;

	if (*end != '\0' || id == 0 || id > UINT32_MAX) {
		fprintf(stderr, "distcloud: %s is no server's number; see distcloud server list\n", text);
		return CTL_USAGE;
	}
	status = ctl_get_status(c);
	if (status)
		ctl_complete_problems(c, status);
	server = status ? find_server(status, id) : NULL;
	code = server ? answer(c, status, server) : CTL_FAILED;
	json_decref(status);
	return code;
}
