/* why: in sentences, what stands in the way of those who use a file, and what to do. */
#include "cli/commands/why.h"

#include "cli/rpc/own_machine.h"
#include "common/admin/verbs/server_files.h"
#include "common/wire/external/nbd_protocol.h"
#include "common/wire/external/qemu_locks.h"

#include <stdarg.h>
#include <stdio.h>

#define WAIT_TOLD_MS 3000 /* a shorter wait is no problem yet */

#define LOCATED_SERVER_FIELDS(X) X(ID, id) X(INLINE(server_location), where)
SCHEMA(located_server, LOCATED_SERVER_FIELDS);
#define WHY_LOSS_FIELDS(X) \
	LOCATED_SERVER_FIELDS(X) X(INLINE(lease_loss), loss) X(OBJECT(located_server), taker, OPTIONAL)
SCHEMA(why_loss, WHY_LOSS_FIELDS);
#define WHY_WAITER_FIELDS(X) LOCATED_SERVER_FIELDS(X) X(NUMBER, ms)
SCHEMA(why_waiter, WHY_WAITER_FIELDS);

#define WHY_RESULT_FIELDS(X) \
	X(INLINE(why_reply), file) X(LIST(why_loss), lost) X(LIST(wait_entry), waits) \
	X(LIST(why_waiter), waiting, DOC("for each access server its oldest request")) \
	X(LIST(status_problem), problems, DOC("its lost pages and stalls; hung disks and blocked links"))
SCHEMA(why_result, WHY_RESULT_FIELDS);

struct verdict {
	bool silent;      /* only the exit code is wanted */
	unsigned wrong;   /* number of sentences that report a problem */
	const struct cluster_status *status;
	struct text_list causes; /* that have been told */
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

static double seconds(uint64_t ms)
{
	return (double)ms / 1000;
}

static bool log_waits(const struct why_reply *why)
{
	return why->group.log.state == INTENT_WAITS;
}

/* --- replicas --- */

/* In the words of the status, and only once, with the first of its effects. */
static void say_cause(const struct status_problem *cause, const char *effect, struct verdict *v)
{
	if (texts_have(&v->causes, cause->text))
		return;
	LIST_APPEND(ctl_arena(), &v->causes, cause->text);
	tell(v, "- %s\n  to do: %s\n  effect: %s\n", cause->text, cause->remedy, effect);
}

/* A leader of 0.2.0 names no cause, and the status may be newer than what is known of the file. */
static void say_outage(const struct why_server *s, struct verdict *v)
{
	const struct status_problem *cause = problem_cause_of_outage(v->status, s->id);
	const char *effect =
		arena_printf(ctl_arena(), "a part of the file cannot be reached in %s", s->where.site);

	v->wrong++;
	if (cause)
		say_cause(cause, effect, v);
	else
		tell(v,
		     "- core server %" PRIu32 "%s is %s: its part of the file cannot be reached; start "
		     "it, or see its log\n",
		     s->id, why_where(&s->where), s->state == SERVER_BLANK ? "blank" : "down");
}

/* Returns how many core servers of the replica's site do not answer. `named`: they were named already. */
static size_t say_replica(const struct why_replica *replica, bool named, struct verdict *v)
{
	size_t down = 0;

	FOR_EACH_IN(s, &replica->servers) {
		if (state_is_not_missed(s->state))
			continue;
		down++;
		if (!named)
			say_outage(s, v);
	}
	if (replica->stale) {
		v->wrong++;
		tell(v, "- the replica in %s lags; it is repaired by whoever holds the file, or in the "
		     "background%s\n", replica->site,
		     down == 0 && replica->servers.n > 0 ? "" : " once its servers are back");
	}
	return down;
}

/* The number of replicas that come before this one in its site. */
static size_t rank_in_site(const struct why_replica_list *list, const struct why_replica *replica)
{
	size_t rank = 0;

	for (size_t i = 0; list->at[i] != replica; i++)
		rank += strcmp(list->at[i]->site, replica->site) == 0;
	return rank;
}

static void say_reach_of_four(const struct why_reply *why, struct verdict *v)
{
	if (why->reachable_in.n == 2)
		tell(v, "- each block can be reached in both sites, which is enough for a flush\n");
	else if (why->reachable_in.n == 1)
		tell(v, "- only in %s can each block be reached: %s\n", why->reachable_in.at[0],
		     why->goes_on ? "by policy, one site goes on alone"
		                  : "fsync waits, since a flush needs two sites");
	else
		tell(v, "- parts of it may have no replica in reach, and wait for these core servers\n");
}

/* Each replica lists all core servers of its site. The replicas of a block lie on different ones, so a server
 * that is down costs it one at most. Several may cost only one together, if they share a machine. */
static void say_replicas(const struct why_reply *why, struct verdict *v)
{
	const struct why_replica_list *list = &why->replicas;
	bool several_sites = false, reached_several = false, may_have_more = false;
	const char *reached = NULL;
	unsigned good = 0, current = 0;

	FOR_EACH_IN(r, list) {
		const size_t rank = rank_in_site(list, r), down = say_replica(r, rank > 0, v);

		several_sites |= strcmp(r->site, list->at[0]->site) != 0;
		may_have_more |= rank > 0 && down > 1 && r->servers.n - down > rank;
		if (rank < down || rank >= r->servers.n)
			continue;
		good++;
		current += !r->stale;
		reached_several |= reached && strcmp(r->site, reached) != 0;
		reached = r->site;
	}
	if (why->lost_two_disks) {
		v->wrong++;
		tell(v, "- %s lost: distcloud file recover PATH says what is left\n",
		     list->n == SITES_WANTED ? "two of its three disks are" : "a disk that it needs is");
		return;
	}
	if (why->crowded) {
		v->wrong++;
		tell(v, "- it has two replicas in one site, although there are three sites: it moves by "
		        "itself, once any upgrade is finished\n");
	}
	FOR_EACH_IN(site, &why->quorums.alone) {
		v->wrong++;
		tell(v, "- it was written in %s alone, and needs that site until the other has caught up\n",
		     site);
	}
	if (list->n == 0 || good == list->n)
		return;
	if (log_waits(why) && (good >= 2 || (good > 0 && why->goes_on)))
		return;
	if (list->n == SLOTS)
		say_reach_of_four(why, v);
	else if (good > 0 && several_sites && why->goes_on)
		tell(v, "- its replicas in %s can be reached: by policy, one site goes on alone\n", reached);
	else if (good < 2 && may_have_more)
		tell(v, "- parts of it may have fewer than two replicas in reach: such parts cannot be written "
		     "or recovered until there are two\n");
	else if (good < 2)
		tell(v, "- fewer than two of its replicas are whole and can be reached: parts of it cannot be "
		     "written or recovered until there are two\n");
	else if (several_sites && !reached_several)
		tell(v,
		     "- only its replicas in %s can be reached: fsync waits, since a flush needs two sites\n",
		     reached);
	else if (current < 2)
		tell(v, "- two of its replicas can be reached, but writes wait where one of them lags\n");
	else
		tell(v, "- two of its replicas can be reached: it can be read and written\n");
}

/* --- leases --- */

/* True if a recovery finds enough replicas. With fewer than three sites and a server away, that depends on the
 * machines and on new disks, which `file recover` examines. */
static bool open_recovers(const struct why_reply *why)
{
	struct text_list sites = {0};
	unsigned reached = 0, current = 0;

	FOR_EACH_IN(r, &why->replicas) {
		bool all = r->servers.n > 0;

		FOR_EACH_IN(s, &r->servers)
			all &= state_is_not_missed(s->state);
		reached += all;
		current += all && !r->stale;
		if (!texts_have(&sites, r->site))
			LIST_APPEND(ctl_arena(), &sites, r->site);
	}
	if (why->lost_two_disks)
		return false;
	return reached == why->replicas.n ||
	       (sites.n == SITES_WANTED && current >= 2 && why->quorums.alone.n == 0);
}

/* For a file of which open_recovers() is false. */
static const char *recovery_needs(const struct why_reply *why)
{
	if (why->lost_two_disks)
		return "the file waits for a lost disk, or for distcloud file recover --accept-loss PATH";
	return "an open may wait for the core servers that are away, and distcloud file recover PATH says "
	       "whether the file needs --accept-loss without them";
}

static void say_holder(const struct why_reply *why, struct verdict *v)
{
	const struct why_server *holder = &why->holder;

	if (!why->has.holder)
		return;
	tell(v, "- access server %" PRIu32 "%s holds it for writing, in epoch %" PRIu64 "\n",
	     holder->id, why_where(&holder->where), why->epoch);
	if (!state_is_not_missed(holder->state) && !log_waits(why)) {
		v->wrong++;
		tell(v, "- that server has no session (%s): %s; if that server is gone for good: distcloud "
		     "server forget %" PRIu32 "\n", FIELD_TEXT_OF(why_server, holder, state),
		     open_recovers(why) ? "others have the file as soon as they open it, which recovers it"
		                        : recovery_needs(why), holder->id);
	}
	if (why->has.asked_back_ms) {
		v->wrong += why->asked_back_ms > 1000;
		tell(v, "- somebody else has been waiting for it for %.1f s\n", seconds(why->asked_back_ms));
	}
}

static void say_range(const struct why_lock *lock, struct verdict *v)
{
	uint64_t start = lock->start, end = lock->end;

	if (start == 0 && end == INT64_MAX)
		tell(v, "all of it");
	else if (end == INT64_MAX)
		tell(v, "it from byte %" PRIu64 " on", start);
	else
		tell(v, "its bytes %" PRIu64 " to %" PRIu64, start, end);
	tell(v, " locked for %s, by %s of ",
	     lock->write ? "writing" : "reading", FIELD_TEXT_OF(why_lock, lock, kind));
}

/* Neighbouring bytes have become one lock. */
static bool is_qemus(const struct why_lock *lock)
{
	const uint64_t start = lock->start, end = lock->end;

	return lock->kind == WHY_LOCK_FCNTL && !lock->write &&
	       qemu_lock_byte(start, start) && qemu_lock_byte(end, end) && end - start < QEMU_PERMISSIONS;
}

static void say_lock(const struct why_lock *lock, struct verdict *v)
{
	tell(v, "- access server %" PRIu32 "%s has ", lock->holder.id, why_where(&lock->holder.where));
	if (lock->kind == WHY_LOCK_TURN) {
		tell(v, "the lock turn: QEMU is opening it there, and other hosts' image locks wait\n");
		return;
	}
	if (nbd_is_seat(lock->start))
		tell(v, "it open for writing by NBD, for ");
	else if (is_qemus(lock))
		tell(v, "it in use with QEMU's image locks, for ");
	else
		say_range(lock, v);
	if (*lock->guest)
		tell(v, "guest %s, ", lock->guest);
	tell(v, "process %" PRIu64 " there\n", lock->pid);
}

/* One sentence for all image locks of a process, and one for a server without a session. */
static void say_locks(const struct why_reply *why, struct verdict *v)
{
	const struct why_lock_list *locks = &why->locks;
	uint64_t total = why->locks_total;

	for (size_t i = 0; i < locks->n; i++) {
		const struct why_lock *l = locks->at[i];
		const struct why_server *holder = &l->holder;
		bool said = false, last = true;

		for (size_t k = 0; k < locks->n; k++) {
			const struct why_lock *other = locks->at[k];

			if (other->holder.id != l->holder.id)
				continue;
			said |= k < i && is_qemus(l) && is_qemus(other) && other->pid == l->pid;
			last &= k <= i;
		}
		if (!said)
			say_lock(l, v);
		if (!last || state_is_not_missed(holder->state))
			continue;
		v->wrong++;
		tell(v, "- access server %" PRIu32 " has no session (%s): its locks go to whoever asks "
		        "for them\n", l->holder.id, FIELD_TEXT_OF(why_server, holder, state));
	}
	if (total > locks->n)
		tell(v, "- and %" PRIu64 " other locks\n", total - locks->n);
}

static void say_unclean(const struct why_reply *why, struct verdict *v)
{
	const struct why_server *by = &why->lost_by;

	if (!why->unclean || log_waits(why))
		return;
	v->wrong++;
	if (!open_recovers(why) && why->has.lost_by)
		tell(v, "- access server %" PRIu32 "%s held it for writing when its session ended: %s\n",
		     by->id, why_where(&by->where), recovery_needs(why));
	else if (!open_recovers(why))
		tell(v, "- its writer's session ended: %s\n", recovery_needs(why));
	else if (why->has.lost_by)
		tell(v, "- access server %" PRIu32 "%s held it for writing when its session ended, and may "
		     "come back to it: opening the file recovers it at once, otherwise that happens in "
		     "%.0f s\n", by->id, why_where(&by->where), seconds(why->recovered_in_ms));
	else
		tell(v, "- its writer's session ended: opening the file recovers it at once, otherwise that "
		     "happens in the background\n");
}

/* That is no fault, but it looks like one where a snapshot was moved into a disk's place. */
static void say_snapshot(const struct why_reply *why, const struct verdict *v)
{
	if (why->snapshot)
		tell(v, "- it is a snapshot, so it can never be written, whatever its name and mode: "
		        "distcloud clone PATH NEW makes a writable copy at once\n");
}

static void say_damaged(const struct why_reply *why, struct verdict *v)
{
	if (!why->damaged)
		return;
	v->wrong++;
	tell(v, "- it has gaps since the catalog was restored or its origin lost data, so reading it gives "
	        "EIO: delete it, or have an administrator turn the gaps into holes with "
	        "distcloud file recover --accept-loss PATH\n");
}

static void say_durability(const struct why_reply *why, struct verdict *v)
{
	const struct file_group *group = &why->group;

	if (!group->has.log)
		return;
	tell(v, "- it has local durability, by %s: %s\n", group->setting.path,
	     durability_log_state(&group->log));
	if (!log_waits(why))
		return;
	v->wrong++;
	tell(v, "- %s\n", durability_choices(&group->setting, &group->log));
}

/* --- its project --- */

/* From 95 % on, as status warns: what writers have not reported yet is not in the usage. */
static bool is_nearly_used(uint64_t used, uint64_t quota)
{
	return quota && used >= quota - quota / 20;
}

static void say_quotas(const struct why_project *project, struct verdict *v)
{
	const char *name = project->name;

	if (is_nearly_used(project->bytes, project->quota_bytes)) {
		v->wrong++;
		tell(v, "- project %s has used %s of its quota of %s, and at the limit a write that needs a "
		        "new page gets ENOSPC: delete files, or raise it with distcloud project set %s "
		        "--quota SIZE\n", name, ctl_size_text(project->bytes),
		     ctl_size_text(project->quota_bytes), name);
	}
	if (is_nearly_used(project->files, project->files_max)) {
		v->wrong++;
		tell(v, "- project %s has %" PRIu64 " of its %" PRIu64 " files, and at the limit a new one "
		        "gets ENOSPC: delete files, or raise it with distcloud project set %s --files NUMBER\n",
		     name, project->files, project->files_max, name);
	}
}

/* Each such wait is too short to be listed. A limit is no fault, so it does not change the exit code. */
static bool say_limit(const struct why_project *project, const struct verdict *v)
{
	const uint64_t permille = project->throttled_permille;

	if (permille)
		tell(v, "- reads and writes of project %s wait for its limit %.1f %% of the time: distcloud "
		        "project set changes --iops and --rate\n", project->name, (double)permille / 10);
	return permille > 0;
}

/* --- what access servers lost --- */

static void say_lost(const struct why_loss *lost, struct verdict *v)
{
	const server_id_t by = lost->loss.by;
	const uint64_t handles = lost->loss.handles;

	tell(v, "- access server %" PRIu32 "%s lost it %.1f s ago, in epoch %" PRIu64 ": %s",
	     lost->id, why_where(&lost->where), seconds(lost->loss.ms_ago), lost->loss.epoch, lost->loss.why);
	if (by)
		tell(v, " (access server %" PRIu32 "%s)", by, why_where(&lost->taker.where));
	if (handles == 0) {
		tell(v, "; no handle of then is open any more\n");
		return;
	}
	v->wrong++;
	tell(v, "; %" PRIu64 " open handles give EIO until they are closed: end or restart what has it open "
	     "there\n", handles);
}

/* --- what access servers and the cluster's health say --- */

static void say_waiting(const struct why_waiter *waiting, struct verdict *v)
{
	v->wrong++;
	tell(v, "- a program on access server %" PRIu32 "%s has been waiting for it for %.1f s\n",
	     waiting->id, why_where(&waiting->where), seconds(waiting->ms));
}

static void say_problem(const struct status_problem *problem, struct verdict *v)
{
	const struct status_problem *cause = problem_cause(v->status, problem);

	v->wrong++;
	if (cause == problem)
		tell(v, "- %s: %s\n", problem->text, problem->remedy);
	else
		say_cause(cause, problem->text, v);
}

/* Adds what all access servers that answer have lost and wait for, and the guests of their locks. */
static void ask_access_servers(struct ctl *c, const struct cluster_status *status, struct why_result *r)
{
	struct access_file_request which = {.ino = r->file.ino, .has.pids = true};
	const struct why_lock_list *locks = &r->file.locks;
	struct access_file answer;

	FOR_EACH_IN(lock, locks)
		numbers_append(ctl_arena(), &which.pids, lock->pid);
	FOR_EACH_IN(s, &status->servers) {
		if (s->kind != SERVER_ACCESS || !state_is_not_missed(s->state))
			continue;
		ask_connect(c->ask, s->id, s->addr); /* for the waits */
		if (!CALL_SERVER(c, s, access_file, &which, &answer))
			continue;
		for (size_t i = 0; i < MIN(locks->n, answer.guests.n); i++)
			if (locks->at[i]->holder.id == s->id)
				locks->at[i]->guest = answer.guests.at[i];
		if (answer.has.lost)
			LIST_NEW(ctl_arena(), &r->lost, .id = s->id, .loss = answer.lost,
			         .taker.id = answer.lost.by);
		if (answer.waiting_ms >= WAIT_TOLD_MS)
			LIST_NEW(ctl_arena(), &r->waiting, .id = s->id, .ms = answer.waiting_ms);
	}
}

static void add_places(const struct cluster_status *status, struct why_result *r)
{
	FOR_EACH_IN(replica, &r->file.replicas)
		FOR_EACH_IN(s, &replica->servers) {
			FIELD_SET(&s->where, site, replica->site);
			why_locate(&s->where, s->id, status);
		}
	FOR_EACH_IN(lock, &r->file.locks)
		why_locate(&lock->holder.where, lock->holder.id, status);
	FOR_EACH_IN(s, &r->waiting)
		why_locate(&s->where, s->id, status);
	FOR_EACH_IN(s, &r->lost) {
		why_locate(&s->where, s->id, status);
		why_locate(&s->taker.where, s->taker.id, status);
	}
	why_locate(&r->file.holder.where, r->file.holder.id, status);
	why_locate(&r->file.lost_by.where, r->file.lost_by.id, status);
}

/* True if the server has a replica of the file, holds it, or has a program that waits for it. One without a
 * session does not count, since what is wrong with it has been said. */
static bool is_involved(const struct why_result *r, server_id_t id)
{
	FOR_EACH_IN(replica, &r->file.replicas)
		FOR_EACH_IN(s, &replica->servers)
			if (s->id == id && state_is_not_missed(s->state))
				return true;
	FOR_EACH_IN(s, &r->waiting)
		if (s->id == id)
			return true;
	return r->file.holder.id == id && state_is_not_missed(r->file.holder.state);
}

static bool is_own_stall(const struct why_result *r, const struct status_problem *p)
{
	FOR_EACH_IN(stall, &r->file.stalls)
		if (stall->code == p->code && stall->ino == p->ino)
			return true;
	return false;
}

/* Adds the problems of the status that are about its data, or keep replicas from the servers that are
 * involved. Also its interrupted rollback; a leader of 0.3.0 tells that only of the first such disk. */
static void add_problems(const struct cluster_status *status, struct why_result *r)
{
	FOR_EACH_IN(p, &r->file.stalls)
		LIST_APPEND(ctl_arena(), &r->problems, p);
	FOR_EACH_IN(p, &status->problems)
		if (p->about == ABOUT_DATA && !is_own_stall(r, p) &&
		    (p->ino == r->file.ino || is_involved(r, p->server) ||
		     (p->peer && is_involved(r, p->peer))))
			LIST_APPEND(ctl_arena(), &r->problems, p);
	FOR_EACH_IN(p, &status->checks)
		if (p->code == PROBLEM_ROLLBACK_INTERRUPTED &&
		    (r->file.rollback_interrupted || p->ino == r->file.ino))
			LIST_APPEND(ctl_arena(), &r->problems, p);
}

static enum ctl_exit say(const struct why_result *r, const struct cluster_status *status, bool silent)
{
	const struct why_reply *why = &r->file;
	struct verdict v = {.silent = silent, .status = status};

	tell(&v, "%s, inode %" PRIu64 ":\n", why->path, why->ino);
	say_snapshot(why, &v);
	say_damaged(why, &v);
	say_replicas(why, &v);
	say_holder(why, &v);
	say_locks(why, &v);
	say_unclean(why, &v);
	say_durability(why, &v);
	FOR_EACH_IN(one, &r->lost)
		say_lost(one, &v);
	FOR_EACH_IN(one, &r->waiting)
		say_waiting(one, &v);
	if (!silent)
		why_print_waits(&(struct path_waits){.waits = r->waits});
	FOR_EACH_IN(one, &r->waits)
		v.wrong += one->fault && one->ms >= WAIT_TOLD_MS;
	FOR_EACH_IN(one, &r->problems)
		say_problem(one, &v);
	say_quotas(&why->project, &v);
	if (!say_limit(&why->project, &v) && v.wrong == 0)
		tell(&v, "- nothing %sis wrong with it\n", why->snapshot ? "else " : "");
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
static void say_without_catalog(struct ctl *c, bool leader, const char *path)
{
	struct path_waits all = {.path = path};
	bool known;

	if (leader)
		all.waits = why_ask_all(c, status_or_empty(c), path, &(struct why_reply){0});
	else
		why_ask_here(c, &all);
	known = all.waits.n > 0 || all.asked.n > 0;
	if (known && c->json) {
		(void)PRINT_JSON(path_waits, &all);
	} else if (known) {
		printf("%s:\n", ctl_shown(path));
		why_print_waits(&all);
	}
}

static enum ctl_exit ctl_why(struct ctl *c, const char *given)
{
	const struct path_request which = {.path = file_path_argument(given), .has.path = true};
	struct why_result r = {0};
	struct admin_refusal refusal;
	const int rc = TRY_LEADER(c, why, &which, &r.file, &refusal);
	struct cluster_status *status;
	enum ctl_exit code;

	if (rc == -EREMOTEIO)
		fail("%s: %s", ctl_shown(given), refusal.error);
	if (rc < 0) {
		say_without_catalog(c, rc == -EREMOTEIO, which.path);
		return CTL_FAILED;
	}
	status = status_or_empty(c);
	own_machine_explain(c, status);
	problems_of_links(status);
	ask_access_servers(c, status, &r);
	r.waits = why_ask_all(c, status, which.path, &r.file);
	add_places(status, &r);
	/* A healthy cluster has no bad page, and a member may not ask for them. */
	if (status->problems.n > 0 && !status->has.project)
		ctl_add_bad_pages(c, status, r.file.ino);
	add_problems(status, &r);
	code = say(&r, status, c->json);
	if (c->json)
		PRINT_JSON(why_result, &r);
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
	.effect = COMMAND_READS,
	.operands = "PATH",
	.summary = "what keeps a file from being used, and what to do",
	.help = why_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.results = RESULTS({schema_why_result, NULL},
	                   {schema_path_waits, "If the path does not exist, or without a leader"}),
	.run = ctl_why,
};
