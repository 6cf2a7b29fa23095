/* why: in sentences, what stands in the way of those who use a file, and what to do. */
#include "cli/commands/durability.h"
#include "cli/commands/why.h"
#include "cli/mount/path.h"

#include "common/admin/status/problems.h"
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "common/wire/external/nbd_protocol.h"
#include "common/wire/external/qemu_locks.h"

#include <stdarg.h>
#include <stdio.h>

struct verdict {
	bool silent;      /* only the exit code is wanted */
	unsigned wrong;   /* number of sentences that report a problem */
};

__attribute__((format(printf, 2, 3)))
static void tell(const struct verdict *v, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	if (!v->silent)
		vprintf(fmt, ap);
	va_end(ap);
}

static double seconds(const json_t *o, const char *key)
{
	return (double)ctl_number(o, key) / 1000;
}

/* Of a server in the answer to "why". */
static enum server_state state_of(const json_t *server)
{
	return server_state_named(ctl_text(server, "state"));
}

static bool log_waits(const json_t *why)
{
	return intent_state_of(json_object_get(json_object_get(why, "group"), "log")) == INTENT_WAITS;
}

/* --- replicas --- */

/* True if all core servers of the replica answer. */
static bool say_replica(const json_t *replica, struct verdict *v)
{
	const json_t *servers = json_object_get(replica, "servers");
	bool all = json_array_size(servers) > 0;
	json_t *s;
	size_t i;

	json_array_foreach(servers, i, s) {
		if (state_is_not_missed(state_of(s)))
			continue;
		all = false;
		v->wrong++;
		tell(v,
		     "- core server %" PRIu64 "%s is %s: its part of the file cannot be reached; start "
		     "it, or see its log\n",
		     ctl_number(s, "id"), ctl_place(s), state_of(s) == SERVER_BLANK ? "blank" : "down");
	}
	if (json_is_true(json_object_get(replica, "stale"))) {
		v->wrong++;
		tell(v, "- the replica in %s lags; it is repaired by whoever holds the file, or in the "
		     "background%s\n",
		     ctl_text(replica, "site"), all ? "" : " once its servers are back");
	}
	return all;
}

static void say_replicas(const json_t *why, struct verdict *v)
{
	const json_t *list = json_object_get(why, "replicas");
	const char *first = ctl_text(json_array_get(list, 0), "site"), *reached = NULL;
	bool several_sites = false, reached_several = false;
	unsigned good = 0;
	json_t *r;
	size_t i;

	json_array_foreach(list, i, r) {
		const char *site = ctl_text(r, "site");

		several_sites |= strcmp(site, first) != 0;
		if (!say_replica(r, v))
			continue;
		good++;
		reached_several |= reached && strcmp(site, reached) != 0;
		reached = site;
	}
	if (json_is_true(json_object_get(why, "lost_two_disks"))) {
		v->wrong++;
		tell(v, "- %s lost: distcloud file recover PATH says what is left\n",
		     json_array_size(list) == REPLICAS ? "two of its three disks are"
		                                       : "a disk that it needs is");
		return;
	}
	if (json_is_true(json_object_get(why, "crowded"))) {
		v->wrong++;
		tell(v, "- it has two replicas in one site, although there are three sites: it moves by "
		        "itself, once any upgrade is finished\n");
	}
	json_array_foreach(json_object_get(why, "alone"), i, r) {
		v->wrong++;
		tell(v, "- it was written in %s alone, and needs that site until the other has caught up\n",
		     json_string_value(r));
	}
	if (json_array_size(list) == 0 || good == json_array_size(list))
		return;
	if (log_waits(why) && (good >= 2 || (good > 0 && json_is_true(json_object_get(why, "goes_on")))))
		return;
	if (good > 0 && several_sites && json_is_true(json_object_get(why, "goes_on")))
		tell(v, "- its replicas in %s can be reached: by policy, one site goes on alone\n", reached);
	else if (good < 2)
		tell(v, "- fewer than two of its replicas are whole and can be reached: parts of it cannot be "
		     "written or recovered until there are two\n");
	else if (several_sites && !reached_several)
		tell(v,
		     "- only its replicas in %s can be reached: fsync waits, since a flush needs two sites\n",
		     reached);
	else
		tell(v, "- two of its replicas can be reached: it can be read and written\n");
}

/* --- leases --- */

static void say_holder(const json_t *why, struct verdict *v)
{
	const json_t *holder = json_object_get(why, "holder");

	if (!holder)
		return;
	tell(v, "- access server %" PRIu64 "%s holds it for writing, in epoch %" PRIu64 "\n",
	     ctl_number(holder, "id"), ctl_place(holder), ctl_number(why, "epoch"));
	if (!state_is_not_missed(state_of(holder)) && !log_waits(why)) {
		v->wrong++;
		tell(v, "- that server has no session (%s): others have the file as soon as they open it, "
		     "which recovers it; if that server is gone for good: distcloud server forget %" PRIu64
		     "\n", ctl_text(holder, "state"), ctl_number(holder, "id"));
	}
	if (json_object_get(why, "asked_back_ms")) {
		v->wrong += ctl_number(why, "asked_back_ms") > 1000;
		tell(v, "- somebody else has been waiting for it for %.1f s\n",
		     seconds(why, "asked_back_ms"));
	}
}

static void say_range(const json_t *lock, struct verdict *v)
{
	uint64_t start = ctl_number(lock, "start"), end = ctl_number(lock, "end");

	if (start == 0 && end == INT64_MAX)
		tell(v, "all of it");
	else if (end == INT64_MAX)
		tell(v, "it from byte %" PRIu64 " on", start);
	else
		tell(v, "its bytes %" PRIu64 " to %" PRIu64, start, end);
	tell(v, " locked for %s, by %s of ",
	     json_is_true(json_object_get(lock, "write")) ? "writing" : "reading", ctl_text(lock, "kind"));
}

/* Neighbouring bytes have become one lock. */
static bool is_qemus(const json_t *lock)
{
	const uint64_t start = ctl_number(lock, "start"), end = ctl_number(lock, "end");

	return ctl_is(lock, "kind", "fcntl") && !json_is_true(json_object_get(lock, "write")) &&
	       qemu_lock_byte(start, start) && qemu_lock_byte(end, end) && end - start < QEMU_PERMISSIONS;
}

static uint64_t server_of(const json_t *lock)
{
	return ctl_number(json_object_get(lock, "holder"), "id");
}

static void say_lock(const json_t *lock, struct verdict *v)
{
	tell(v, "- access server %" PRIu64 "%s has ", server_of(lock),
	     ctl_place(json_object_get(lock, "holder")));
	if (ctl_is(lock, "kind", "turn")) {
		tell(v, "the lock turn: QEMU is opening it there, and other hosts' image locks wait\n");
		return;
	}
	if (nbd_is_seat(ctl_number(lock, "start")))
		tell(v, "it open for writing by NBD, for ");
	else if (is_qemus(lock))
		tell(v, "it in use with QEMU's image locks, for ");
	else
		say_range(lock, v);
	if (*ctl_text(lock, "guest"))
		tell(v, "guest %s, ", ctl_text(lock, "guest"));
	tell(v, "process %" PRIu64 " there\n", ctl_number(lock, "pid"));
}

/* One sentence for all image locks of a process, and one for a server without a session. */
static void say_locks(const json_t *why, struct verdict *v)
{
	const json_t *locks = json_object_get(why, "locks");
	uint64_t total = ctl_number(why, "locks_total");
	json_t *l, *other;
	size_t i, k;

	json_array_foreach(locks, i, l) {
		const json_t *holder = json_object_get(l, "holder");
		bool said = false, last = true;

		json_array_foreach(locks, k, other) {
			if (server_of(other) != server_of(l))
				continue;
			said |= k < i && is_qemus(l) && is_qemus(other) &&
			        ctl_number(other, "pid") == ctl_number(l, "pid");
			last &= k <= i;
		}
		if (!said)
			say_lock(l, v);
		if (!last || state_is_not_missed(state_of(holder)))
			continue;
		v->wrong++;
		tell(v, "- access server %" PRIu64 " has no session (%s): its locks go to whoever asks "
		        "for them\n", server_of(l), ctl_text(holder, "state"));
	}
	if (total > json_array_size(locks))
		tell(v, "- and %" PRIu64 " other locks\n", total - json_array_size(locks));
}

static void say_unclean(const json_t *why, struct verdict *v)
{
	const json_t *by = json_object_get(why, "lost_by");

	if (!json_is_true(json_object_get(why, "unclean")) || log_waits(why))
		return;
	v->wrong++;
	if (by)
		tell(v, "- access server %" PRIu64 "%s held it for writing when its session ended, and may "
		     "come back to it: opening the file recovers it at once, otherwise that happens in "
		     "%.0f s\n",
		     ctl_number(by, "id"), ctl_place(by), seconds(why, "recovered_in_ms"));
	else
		tell(v, "- its writer's session ended: opening the file recovers it at once, otherwise that "
		     "happens in the background\n");
}

/* That is no fault, but it looks like one where a snapshot was moved into a disk's place. */
static void say_snapshot(const json_t *why, const struct verdict *v)
{
	if (json_is_true(json_object_get(why, "snapshot")))
		tell(v, "- it is a snapshot, so it can never be written, whatever its name and mode: "
		        "distcloud clone PATH NEW makes a writable copy at once\n");
}

static void say_damaged(const json_t *why, struct verdict *v)
{
	if (!json_is_true(json_object_get(why, "damaged")))
		return;
	v->wrong++;
	tell(v, "- it has gaps since the catalog was restored or its origin lost data, so reading it gives "
	        "EIO: delete it, or have an administrator turn the gaps into holes with "
	        "distcloud file recover --accept-loss PATH\n");
}

static void say_durability(const json_t *why, struct verdict *v)
{
	const json_t *group = json_object_get(why, "group"), *log = json_object_get(group, "log");
	char *text;

	if (!log)
		return;
	text = durability_log_state(log);
	tell(v, "- it has local durability, by %s: %s\n", ctl_text(group, "path"), text);
	mem_free(text);
	if (!log_waits(why))
		return;
	v->wrong++;
	text = durability_choices(group, log);
	tell(v, "- %s\n", text);
	mem_free(text);
}

/* --- its project --- */

/* From 95 % on, as status warns: what writers have not reported yet is not in the usage. */
static bool is_nearly_used(const json_t *project, const char *used, const char *quota)
{
	const uint64_t most = ctl_number(project, quota);

	return most && ctl_number(project, used) >= most - most / 20;
}

static void say_quotas(const json_t *project, struct verdict *v)
{
	const char *name = ctl_text(project, "name");

	if (is_nearly_used(project, "bytes", "quota_bytes")) {
		v->wrong++;
		tell(v, "- project %s has used %s of its quota of %s, and at the limit a write that needs a "
		        "new page gets ENOSPC: delete files, or raise it with distcloud project set %s "
		        "--quota SIZE\n", name, ctl_size_text(ctl_number(project, "bytes")),
		     ctl_size_text(ctl_number(project, "quota_bytes")), name);
	}
	if (is_nearly_used(project, "files", "files_max")) {
		v->wrong++;
		tell(v, "- project %s has %" PRIu64 " of its %" PRIu64 " files, and at the limit a new one "
		        "gets ENOSPC: delete files, or raise it with distcloud project set %s --files NUMBER\n",
		     name, ctl_number(project, "files"), ctl_number(project, "files_max"), name);
	}
}

/* Each such wait is too short to be listed. A limit is no fault, so it does not change the exit code. */
static bool say_limit(const json_t *project, const struct verdict *v)
{
	const uint64_t permille = ctl_number(project, "throttled_permille");

	if (permille)
		tell(v, "- reads and writes of project %s wait for its limit %.1f %% of the time: distcloud "
		        "project set changes --iops and --rate\n", ctl_text(project, "name"),
		     (double)permille / 10);
	return permille > 0;
}

/* --- what access servers lost --- */

static void say_lost(const json_t *lost, struct verdict *v)
{
	uint64_t by = ctl_number(lost, "by"), handles = ctl_number(lost, "handles");

	tell(v, "- access server %" PRIu64 "%s lost it %.1f s ago, in epoch %" PRIu64 ": %s",
	     ctl_number(lost, "id"), ctl_place(lost), seconds(lost, "ms_ago"),
	     ctl_number(lost, "epoch"), ctl_text(lost, "why"));
	if (by)
		tell(v, " (access server %" PRIu64 "%s)", by, ctl_place(json_object_get(lost, "taker")));
	if (handles == 0) {
		tell(v, "; no handle of then is open any more\n");
		return;
	}
	v->wrong++;
	tell(v, "; %" PRIu64 " open handles give EIO until they are closed: end or restart what has it open "
	     "there\n", handles);
}

/* --- what access servers and the cluster's health say --- */

static void say_waiting(const json_t *waiting, struct verdict *v)
{
	v->wrong++;
	tell(v, "- a program on access server %" PRIu64 "%s has been waiting for it for %.1f s\n",
	     ctl_number(waiting, "id"), ctl_place(waiting), seconds(waiting, "ms"));
}

static void say_problem(const json_t *problem, struct verdict *v)
{
	v->wrong++;
	tell(v, "- %s: %s\n", ctl_text(problem, "text"), ctl_text(problem, "remedy"));
}

static void append_from(json_t *list, json_t *entry, const struct status_server *server)
{
	json_object_set_new(entry, "id", json_integer(server->id));
	json_object_set_new(entry, "site", json_string(server->site));
	json_array_append_new(list, entry);
}

static json_t *pids_of(const json_t *locks)
{
	json_t *pids = json_array(), *lock;
	size_t i;

	json_array_foreach(locks, i, lock)
		json_array_append(pids, json_object_get(lock, "pid"));
	return pids;
}

static void name_guests(const json_t *locks, const struct status_server *server, const json_t *guests)
{
	json_t *lock;
	size_t i;

	json_array_foreach(locks, i, lock)
		if (server_of(lock) == server->id && json_string_length(json_array_get(guests, i)))
			json_object_set(lock, "guest", json_array_get(guests, i));
}

/* Adds "lost": [{"id", "site", and as the server tells}] and "waiting": [{"id", "site", "ms"}], of all access
 * servers that answer, and the "guest" of their locks. */
static void ask_access_servers(struct ctl *c, const struct cluster_status *status, json_t *why)
{
	json_t *lost = json_array(), *waiting = json_array(), *which, *answer;

	which = json_pack("{s:I, s:o}", "ino", (json_int_t)ctl_number(why, "ino"), "pids",
	                  pids_of(json_object_get(why, "locks")));
	FOR_EACH_IN(s, &status->servers) {
		if (s->kind != SERVER_ACCESS || !state_is_not_missed(s->state))
			continue;
		ask_connect(c->ask, s->id, s->addr); /* for the waits */
		answer = ctl_ask_server(c, s, "file", which);
		name_guests(json_object_get(why, "locks"), s, json_object_get(answer, "guests"));
		if (json_object_get(answer, "lost"))
			append_from(lost, json_incref(json_object_get(answer, "lost")), s);
		if (ctl_number(answer, "waiting_ms") >= WAIT_TOLD_MS)
			append_from(waiting, json_pack("{s:O}", "ms", json_object_get(answer, "waiting_ms")),
			            s);
		json_decref(answer);
	}
	json_object_set_new(why, "lost", lost);
	json_object_set_new(why, "waiting", waiting);
	json_decref(which);
}

static void add_places(const struct cluster_status *status, json_t *why)
{
	json_t *one, *s;
	size_t i, k;

	json_array_foreach(json_object_get(why, "replicas"), i, one)
		json_array_foreach(json_object_get(one, "servers"), k, s) {
			json_object_set(s, "site", json_object_get(one, "site"));
			why_add_place(s, status);
		}
	json_array_foreach(json_object_get(why, "locks"), i, one)
		why_add_place(json_object_get(one, "holder"), status);
	json_array_foreach(json_object_get(why, "waiting"), i, one)
		why_add_place(one, status);
	json_array_foreach(json_object_get(why, "lost"), i, one) {
		why_add_place(one, status);
		if (ctl_number(one, "by"))
			json_object_set_new(one, "taker", json_pack("{s:O}", "id", json_object_get(one, "by")));
		why_add_place(json_object_get(one, "taker"), status);
	}
	why_add_place(json_object_get(why, "holder"), status);
	why_add_place(json_object_get(why, "lost_by"), status);
}

/* True if the list has that server, and it has a session: what else may be wrong with it was not said yet. */
static bool has_up(const json_t *servers, uint64_t id)
{
	json_t *s;
	size_t i;

	json_array_foreach(servers, i, s)
		if (ctl_number(s, "id") == id)
			return !json_object_get(s, "state") || state_is_not_missed(state_of(s));
	return false;
}

/* True if the server has a replica of the file, holds it, or has a program that waits for it. */
static bool is_involved(const json_t *why, uint64_t id)
{
	const json_t *holder = json_object_get(why, "holder");
	json_t *r;
	size_t i;

	json_array_foreach(json_object_get(why, "replicas"), i, r)
		if (has_up(json_object_get(r, "servers"), id))
			return true;
	return (ctl_number(holder, "id") == id && state_is_not_missed(state_of(holder))) ||
	       has_up(json_object_get(why, "waiting"), id);
}

/* Adds "problems": those of the status that are about its data, or keep replicas from the servers that are
 * involved. Also its interrupted rollback; a leader of 0.3.0 tells that only of the first such disk. */
static void add_problems(const struct cluster_status *status, json_t *why)
{
	const bool interrupted = json_is_true(json_object_get(why, "rollback_interrupted"));
	json_t *list = json_array();

	FOR_EACH_IN(p, &status->problems)
		if (p->about == ABOUT_DATA &&
		    (p->ino == ctl_number(why, "ino") || is_involved(why, p->server) ||
		     (p->peer && is_involved(why, p->peer))))
			json_array_append_new(list, TO_JSON(status_problem, p));
	FOR_EACH_IN(p, &status->checks)
		if (p->code == PROBLEM_ROLLBACK_INTERRUPTED &&
		    (interrupted || p->ino == ctl_number(why, "ino")))
			json_array_append_new(list, TO_JSON(status_problem, p));
	json_object_set_new(why, "problems", list);
}

static enum ctl_exit say(const json_t *why, bool silent)
{
	const json_t *project = json_object_get(why, "project");
	struct verdict v = {.silent = silent};
	json_t *one;
	size_t i;

	tell(&v, "%s, inode %" PRIu64 ":\n", ctl_text(why, "path"), ctl_number(why, "ino"));
	say_snapshot(why, &v);
	say_damaged(why, &v);
	say_replicas(why, &v);
	say_holder(why, &v);
	say_locks(why, &v);
	say_unclean(why, &v);
	say_durability(why, &v);
	json_array_foreach(json_object_get(why, "lost"), i, one)
		say_lost(one, &v);
	json_array_foreach(json_object_get(why, "waiting"), i, one)
		say_waiting(one, &v);
	if (!silent)
		why_print_waits(why);
	v.wrong += why_wrong_waits(why);
	json_array_foreach(json_object_get(why, "problems"), i, one)
		say_problem(one, &v);
	say_quotas(project, &v);
	if (!say_limit(project, &v) && v.wrong == 0)
		tell(&v, "- nothing %sis wrong with it\n",
		     json_is_true(json_object_get(why, "snapshot")) ? "else " : "");
	return v.wrong ? CTL_DEGRADED : CTL_OK;
}

/* The leader may have gone since its last answer. */
static struct cluster_status *status_or_empty(struct ctl *c)
{
	struct cluster_status *status = ctl_get_status(c);

	return status ? status : status_new(ctl_arena());
}

/* The leader does not answer, or does not know the path. A request may wait all the same, such as the one that
 * creates the file. */
static void say_without_catalog(struct ctl *c, bool leader, const char *path, json_t *args)
{
	json_t *why = json_pack("{s:o}", "path", admin_path(path));
	struct cluster_status *status = leader ? status_or_empty(c) : NULL;
	bool known;

	if (leader)
		why_ask_all(c, status, args, why);
	else
		why_ask_here(c, args, why);
	known = json_array_size(json_object_get(why, leader ? "waits" : "asked")) > 0;
	if (known && c->json) {
		(void)ctl_print_json(why);
	} else if (known) {
		printf("%s:\n", ctl_shown(path));
		why_print_waits(why);
	}
	json_decref(why);
}

static enum ctl_exit ctl_why(struct ctl *c, const char *given)
{
	char *path = ctl_datastore_path(given);
	json_t *args = ctl_path_args(path), *why = NULL;
	int rc = ctl_ask_leader(c, "why", args, &why);
	enum ctl_exit code = CTL_FAILED;

	if (rc == -EREMOTEIO)
		fail("%s: %s", ctl_shown(given), ctl_text(why, "error"));
	if (rc == 0) {
		struct cluster_status *status = status_or_empty(c);

		ask_access_servers(c, status, why);
		why_ask_all(c, status, args, why);
		add_places(status, why);
		/* A healthy cluster has no bad page, and a member may not ask for them. */
		if (status->problems.n > 0 && !status_section(status, "project"))
			ctl_add_bad_pages(c, status, ctl_number(why, "ino"));
		add_problems(status, why);
		code = say(why, c->json);
		if (c->json && ctl_print_json(why) != CTL_OK)
			code = CTL_FAILED;
	} else {
		say_without_catalog(c, rc == -EREMOTEIO, path, args);
	}
	json_decref(args);
	json_decref(why);
	mem_free(path);
	return code;
}

static const char why_help[] =
	"usage: distcloud why PATH\n\n"
	"Says in sentences what keeps others from using a file, and what to do: core servers of its replicas\n"
	"that do not answer, replicas that lag, who holds it for writing and how long somebody else has been\n"
	"waiting, whose session ended while it was writing, and where open handles are lost, since when and\n"
	"to whom. Access servers remember the last 64 losses since their start. It also says what each\n"
	"hanging request waits for, on which access server and since when; without a leader, those of this\n"
	"machine. PATH as in file show. Exit code 1 if something is wrong with the file.\n";

const struct command command_why = {
	.words = "why",
	.operands = "PATH",
	.summary = "what keeps a file from being used, and what to do",
	.help = why_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.run = ctl_why,
};
