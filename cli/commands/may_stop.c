/* Whether stopping some servers together makes anybody wait, or leaves data with one copy.
 *
 * It is decided here from the leader's status, so that it also works while a server of 0.1.0 leads. */
#include "cli/commands/commands.h"

#include "common/base/mem.h"

static bool is_kind(const json_t *server, const char *kind)
{
	return strcmp(ctl_text(server, "kind"), kind) == 0;
}

static bool has_data(const json_t *server)
{
	return is_kind(server, "core") && strcmp(ctl_text(server, "state"), "drained") != 0;
}

static bool is_among(const json_t *servers, uint64_t id)
{
	json_t *s;
	size_t i;

	json_array_foreach(servers, i, s)
		if (ctl_number(s, "id") == id)
			return true;
	return false;
}

/* The first problem of that kind that does not end with the stop of these servers; NULL: there is none. */
static const char *other_problem(const json_t *status, const char *about, const json_t *stopped)
{
	json_t *p;
	size_t i;

	json_array_foreach(json_object_get(status, "problems"), i, p)
		if (strcmp(ctl_text(p, "about"), about) == 0 && !is_among(stopped, ctl_number(p, "server")))
			return ctl_text(p, "text");
	return NULL;
}

/* --- votes --- */

static bool vote_counts(const json_t *status, uint64_t id)
{
	json_t *p;
	size_t i;

	json_array_foreach(json_object_get(status, "problems"), i, p)
		if (strcmp(ctl_text(p, "about"), "votes") == 0 && ctl_number(p, "server") == id)
			return false;
	return true;
}

static bool hints_may_stop(const json_t *status, const json_t *stopped, char **why)
{
	const char *other = other_problem(status, "votes", stopped);
	unsigned votes = 0, own = 0, left = 0;
	bool unavoidable;
	json_t *v;
	size_t i;

	json_array_foreach(json_object_get(status, "votes"), i, v) {
		if (!json_is_true(json_object_get(v, "vote")))
			continue;
		votes++;
		own += is_among(stopped, ctl_number(v, "id"));
		left += !is_among(stopped, ctl_number(v, "id")) && vote_counts(status, ctl_number(v, "id"));
	}
	unavoidable = own == 1 && left == votes - 1;
	if (!own)
		*why = mem_printf("it has no vote");
	else if (left > votes / 2)
		*why = mem_printf("%u of %u votes remain, a majority", left, votes);
	else if (unavoidable)
		*why = mem_printf("a cluster with %u vote%s cannot do without it: changes of names wait "
		                  "until it is back, and after a few seconds all reads and writes do",
		                  votes, votes == 1 ? "" : "s");
	else
		*why = mem_printf("only %u of %u votes would count, and %u are needed: %s", left, votes,
		                  votes / 2 + 1,
		                  left + own < votes && other ? other : "stop one voter at a time");
	return !own || left > votes / 2 || unavoidable;
}

/* --- data --- */

/* How many values that key has among the core servers that have data. Without a value each counts. */
static unsigned count(const json_t *servers, const char *key)
{
	json_t *values = json_object(), *s;
	unsigned n = 0;
	size_t i;

	json_array_foreach(servers, i, s) {
		if (has_data(s) && *ctl_text(s, key))
			json_object_set_new(values, ctl_text(s, key), json_true());
		else
			n += has_data(s);
	}
	n += (unsigned)json_object_size(values);
	json_decref(values);
	return n;
}

/* Copies are spread over sites, or else over machines, or else over disks. NULL: these are in one. */
static const char *several_places(const json_t *status, const json_t *stopped)
{
	const json_t *all = json_object_get(status, "servers");

	if (count(all, "site") > 1)
		return count(stopped, "site") > 1 ? "site" : NULL;
	if (ctl_number(json_object_get(status, "safety"), "machines") > 1)
		return count(stopped, "machine") > 1 ? "machine" : NULL;
	return count(stopped, "addr") > 1 && count(stopped, "addr") < count(all, "addr") ? "disk" : NULL;
}

static bool has_problem(const json_t *status, const json_t *server, const char *code)
{
	json_t *p;
	size_t i;

	json_array_foreach(json_object_get(status, "problems"), i, p)
		if (ctl_number(p, "server") == ctl_number(server, "id") && ctl_is(p, "code", code))
			return true;
	return false;
}

/* A disk whose writes wait for room still serves reads. */
static bool is_out_of_service(const json_t *status, const json_t *server)
{
	return has_problem(status, server, "core-down") || has_problem(status, server, "core-down-draining") ||
	       has_problem(status, server, "disk-replaced") ||
	       has_problem(status, server, "disk-blank") ||
	       (has_problem(status, server, "disk-hangs") && !has_problem(status, server, "core-full") &&
	        !has_problem(status, server, "disk-starved"));
}

/* Writers go on without a dead disk, so replicas are stale until it is replaced: waiting does not help. */
static bool only_misses_writes(const json_t *status, const json_t *stopped)
{
	json_t *o;
	size_t i;

	json_array_foreach(stopped, i, o)
		if (has_data(o) && !is_out_of_service(status, o))
			return false;
	json_array_foreach(json_object_get(status, "problems"), i, o)
		if ((ctl_is(o, "about", "data") || ctl_is(o, "code", "disk-hangs")) &&
		    !is_among(stopped, ctl_number(o, "server")) && !ctl_is(o, "code", "blocks-stale") &&
		    !ctl_is(o, "code", "files-stale"))
			return false;
	return true;
}

/* mem_free() it. */
static char *what_waits(const json_t *status, const json_t *stopped, const char *site)
{
	const json_t *all = json_object_get(status, "servers"), *safety = json_object_get(status, "safety");
	const char *narrow = ctl_text(json_object_get(safety, "narrow_projects"), site);
	const char *here = json_array_size(stopped) == 1 ? "this server" : "it";
	const unsigned sites = count(all, "site");

	if (ctl_number(safety, "copies") == 1)
		return mem_printf("it has the only copy: all reads and writes wait until it is back");
	if (count(stopped, "addr") == count(all, "addr"))
		return mem_printf("it has all copies: all reads and writes wait until it is back");
	if (narrow[0])
		return mem_printf("project %s has fewer sites than the cluster: its programs may wait "
		                  "until %s is back",
		                  narrow, here);
	if (sites == 2 && strcmp(ctl_text(json_object_get(safety, "policy"), "alone"), "go-on") == 0)
		return mem_printf("the other site goes on alone where it has to: writes made until %s "
		                  "is back would be lost with that site",
		                  here);
	if (sites == 1 && (ctl_number(safety, "copies") == 2 || ctl_number(safety, "machines") == 2))
		return mem_printf("every block has another replica, but fsync may wait until it is back");
	if (sites == 2)
		return mem_printf("with two sites a flush needs both: for files whose only replica in %s is "
		                  "on %s, fsync waits until it is back",
		                  site, here);
	if (ctl_number(json_object_get(status, "files"), "crowded") > 0)
		return mem_printf("files from before the third site have only two sites: for those whose only "
		                  "replica in %s is on %s, fsync waits until it is back",
		                  site, here);
	return mem_printf("every block has two other replicas that are up to date");
}

static bool cores_may_stop(const json_t *status, const json_t *stopped, char **why)
{
	const char *other = other_problem(status, "data", stopped), *place = several_places(status, stopped);
	const bool dead = other && only_misses_writes(status, stopped);
	const char *site = NULL;
	json_t *s;
	size_t i;

	json_array_foreach(stopped, i, s)
		site = has_data(s) ? ctl_text(s, "site") : site;
	if (!site)
		*why = mem_printf("it is drained");
	else if (place)
		*why = mem_printf("some data would be left with one copy or none: stop one %s at a time",
		                  place);
	else if (dead)
		*why = mem_printf("it is out of service already, so no further replica is lost; keep its disk "
		                  "until the cluster is healthy");
	else if (other)
		*why = mem_printf("some data might be left with one copy or none: %s", other);
	else
		*why = what_waits(status, stopped, site);
	return !site || (!place && (!other || dead));
}

/* --- intent logs --- */

static bool is_left(const json_t *status, const json_t *stopped, uint64_t id)
{
	return !is_among(stopped, id) && ctl_server_runs(problem_server(status, id));
}

uint64_t ctl_logs_only_on(const json_t *status, const json_t *stopped, const char *key)
{
	const json_t *home, *id;
	uint64_t n = 0;
	size_t i, k;

	json_array_foreach(json_object_get(json_object_get(status, "durability"), "homes"), i, home) {
		bool here = false, elsewhere = false;

		json_array_foreach(json_object_get(home, "servers"), k, id) {
			here |= is_among(stopped, (uint64_t)json_integer_value(id));
			elsewhere |= is_left(status, stopped, (uint64_t)json_integer_value(id));
		}
		n += here && !elsewhere ? ctl_number(home, key) : 0;
	}
	return n;
}

static bool is_needed_for_logs(const json_t *status, const json_t *stopped, char **why)
{
	const uint64_t n = ctl_logs_only_on(status, stopped, "unrecovered");

	if (n > 0)
		*why = mem_printf("it alone may have the last commits of %" PRIu64
		                  " %s with local durability, whose writer is gone: "
		                  "distcloud durability show says what to do",
		                  n, n == 1 ? "file" : "files");
	return n > 0;
}

/* A writer that lives has these commits too, and sends them on. */
static void add_logs_in_use(const json_t *status, const json_t *stopped, char **why)
{
	const uint64_t n = ctl_logs_only_on(status, stopped, "in_use");
	char *before = *why;

	if (n == 0)
		return;
	*why = mem_printf("%s; %" PRIu64 " %s with local durability will commit more slowly, and must wait for "
	                  "it if the writer is killed with it", before, n, n == 1 ? "file" : "files");
	mem_free(before);
}

/* --- the whole --- */

static bool is_needed_alone(const json_t *status, const json_t *server, char **why)
{
	const char *site = ctl_text(server, "site");
	const uint64_t alone = ctl_number(json_object_get(json_object_get(status, "safety"), "alone"), site);

	if (alone == 0 || strcmp(ctl_text(server, "state"), "drained") == 0)
		return false;
	*why = mem_printf("%" PRIu64 " %s on %s alone", alone, alone == 1 ? "file depends" : "files depend",
	                  site);
	return true;
}

bool ctl_may_stop_all(const json_t *status, const json_t *servers, char **why)
{
	char *of_votes = NULL, *of_data = NULL;
	bool hints = false, cores = false, votes_ok, data_ok;
	json_t *s;
	size_t i;

	if (is_needed_for_logs(status, servers, why))
		return false;
	json_array_foreach(servers, i, s) {
		if (is_needed_alone(status, s, why))
			return false;
		hints |= is_kind(s, "hint");
		cores |= is_kind(s, "core");
	}
	votes_ok = !hints || hints_may_stop(status, servers, &of_votes);
	data_ok = !cores || cores_may_stop(status, servers, &of_data);
	if (hints && cores && votes_ok == data_ok)
		*why = mem_printf("%s; %s", of_votes, of_data);
	else if (hints || cores)
		*why = mem_printf("%s", !cores || !votes_ok ? of_votes : of_data);
	else
		*why = mem_printf("no other server depends on it");
	if (votes_ok && data_ok)
		add_logs_in_use(status, servers, why);
	mem_free(of_votes);
	mem_free(of_data);
	return votes_ok && data_ok;
}

bool ctl_may_stop(const json_t *status, const json_t *server, char **why)
{
	json_t *one = json_pack("[O]", server);
	const bool ok = ctl_may_stop_all(status, one, why);

	json_decref(one);
	if (ok && is_kind(server, "access")) {
		mem_free(*why);
		*why = mem_printf("no other server depends on it, but programs on its mount lose their open "
		                  "files, and its NFS clients wait: move virtual machines away first");
	}
	return ok;
}
