/* Logs a request that has waited for 5 s, once with its reason and once when the wait ends.
 *
 * Thousands of requests may wait at once, so:
 * - requests with the same file, operation and reason share an episode, which has one line at its beginning and
 *   one when its last request has ended;
 * - EPISODES_MAX are open at a time, and all other requests share one more;
 * - lines wait for their turn, so that the log's own rate limit drops none;
 * - a tick looks at each request once, and at a limited number of them.
 *
 * Waits for another program's lock are no faults, and may last for ever. They have their own episodes and keys.
 * No timer is needed: the session's heartbeats cause several ticks a second, answered or not. */
#include "access-server/volume/top.h"
#include "access-server/volume/wait.h"

#include <stdio.h>

#define LOGGED_AFTER (5 * NSEC_SEC)
#define STALLED_AFTER (LOGGED_AFTER + NSEC_SEC)
#define EPISODES_MAX 32
#define LINES_PER_SECOND 4
#define REQUESTS_PER_TICK 1024
#define PATH_SHOWN 160

struct episode {
	uint64_t ino;
	enum vol_op op;
	enum wait_reason reason;
	struct wait_culprits culprits;
	char path[PATH_SHOWN];
	unsigned requests; /* that have joined it; 0: the slot is free */
	unsigned waiting;  /* of those */
	nsec_t waited;     /* when it began */
	nsec_t longest;    /* of the requests that have ended */
	bool logged;       /* its beginning */
};

enum { BOOK_FAULTS, BOOK_LOCKS, BOOKS };
#define ENTRIES (EPISODES_MAX + 1) /* of a book; the last one is for all other requests */

struct wait_log {
	const struct vol_req *judged; /* this one and all older ones have an episode; NULL: none has */
	struct episode episode[BOOKS * ENTRIES]; /* req_state.episode is an index + 1 */
	unsigned open;
	nsec_t second_ends;
	unsigned lines[BOOKS];        /* in this second */
};
static_assert(BOOKS * ENTRIES < UINT8_MAX, "fits req_state.episode");

static double seconds(nsec_t time)
{
	return (double)time / NSEC_SEC;
}

/* --- episodes --- */

static struct episode *find_episode(struct wait_log *l, const struct vol_req *req, enum wait_reason reason)
{
	struct episode *book = &l->episode[(wait_is_fault(reason) ? BOOK_FAULTS : BOOK_LOCKS) * ENTRIES];
	struct episode *unused = &book[EPISODES_MAX];

	for (unsigned i = EPISODES_MAX; i-- > 0;) {
		struct episode *e = &book[i];

		if (e->requests == 0)
			unused = e;
		else if (e->ino == req->ino && e->op == req->op && e->reason == reason)
			return e;
	}
	return unused;
}

static void begin_episode(struct volume *v, struct episode *e, const struct vol_req *req)
{
	char buffer[WAIT_PATH_BYTES];
	const char *path = vol_wait_path(v, req, buffer);
	const size_t len = strlen(path), cut = len < PATH_SHOWN ? 0 : len - (PATH_SHOWN - sizeof("..."));

	*e = (struct episode){.ino = req->ino, .op = req->op, .waited = vol_wait_time(v, req)};
	e->reason = vol_wait_reason(v, req, &e->culprits);
	snprintf(e->path, sizeof(e->path), "%s%s", cut ? "..." : "", path + cut);
	v->wait_log->open++;
}

/* False: the request is about to go on, and is judged later if it is still there. */
static bool judge(struct volume *v, const struct vol_req *req)
{
	const enum wait_reason reason = vol_wait_reason(v, req, NULL);
	struct episode *e;

	if (reason == WAIT_LOOP && vol_wait_time(v, req) < STALLED_AFTER)
		return false;
	if (!v->wait_log)
		v->wait_log = mem_new(sizeof(*v->wait_log));
	e = find_episode(v->wait_log, req, reason);
	if (e->requests == 0)
		begin_episode(v, e, req);
	e->requests++;
	e->waiting++;
	rs((struct vol_req *)(uintptr_t)req)->episode = (uint8_t)(e - v->wait_log->episode + 1);
	v->wait_log->judged = req;
	return true;
}

void wait_log_ended(struct volume *v, struct vol_req *req)
{
	struct req_state *s = rs(req);
	struct episode *e;

	if (!s->episode)
		return;
	e = &v->wait_log->episode[s->episode - 1];
	s->episode = 0;
	CHECK(e->waiting > 0);
	e->waiting--;
	e->longest = MAX(e->longest, vol_wait_time(v, req));
	if (v->wait_log->judged == req)
		v->wait_log->judged = s == v->timed ? NULL : container_of(s->older, struct vol_req, backend);
}

/* --- lines --- */

static void describe(const struct episode *e, char *text, size_t size)
{
	static const char *const kinds[] = {
		[SERVER_CORE] = "core", [SERVER_HINT] = "hint", [SERVER_ACCESS] = "access"};
	const struct wait_name *name = vol_wait_name(e->reason);
	size_t len = (size_t)snprintf(text, size, "has waited %.1f s for %s", seconds(e->waited), name->text);

	for (unsigned i = 0; i < e->culprits.n && len < size; i++) {
		const struct wait_culprit *c = &e->culprits.server[i];

		len += (size_t)snprintf(text + len, size - len, "%s %s server %u%s%s%s", i ? "," : ":",
		                        kinds[name->kind], c->id, *c->state ? " (" : "", c->state,
		                        *c->state ? ")" : "");
	}
}

/* Logs the beginning of the episode, or its end if the beginning is logged. */
static void log_episode(struct volume *v, unsigned index)
{
	static const char *const keys[BOOKS][2] = {
		[BOOK_FAULTS] = {"volume.wait", "volume.wait_over"},
		[BOOK_LOCKS] = {"volume.lock_wait", "volume.lock_wait_over"},
	};
	const struct episode *e = &v->wait_log->episode[index];
	void (*log)(void *, const char *, const char *) = index < ENTRIES ? v->ops->log : v->ops->note;
	char event[400], line[700];

	if (e->logged)
		snprintf(event, sizeof(event), "goes on after %.1f s", seconds(e->longest));
	else
		describe(e, event, sizeof(event));
	if (index % ENTRIES == EPISODES_MAX)
		snprintf(line, sizeof(line), "requests=%u: too many to list; the %s %s", e->requests,
		         e->logged ? "last" : "first", event);
	else
		snprintf(line, sizeof(line), "file=%" PRIu64 " op=%s reason=%s requests=%u: %s %s", e->ino,
		         vol_op_name(e->op), vol_wait_name(e->reason)->key, e->requests,
		         e->path[0] ? e->path : "the request", event);
	if (log)
		log(v->ctx, keys[index / ENTRIES][e->logged], line);
}

static void log_episodes(struct volume *v, struct wait_log *l)
{
	if (v->now >= l->second_ends) {
		l->second_ends = v->now + NSEC_SEC;
		memset(l->lines, 0, sizeof(l->lines));
	}
	for (unsigned i = 0; i < ARRAY_LEN(l->episode); i++) {
		struct episode *e = &l->episode[i];

		if (e->requests == 0 || (e->logged && e->waiting > 0) ||
		    l->lines[i / ENTRIES] == LINES_PER_SECOND)
			continue;
		l->lines[i / ENTRIES]++;
		log_episode(v, i);
		if (e->logged) {
			e->requests = 0;
			l->open--;
		}
		e->logged = true;
	}
}

void wait_log_tick(struct volume *v)
{
	const struct vol_req *req = v->wait_log ? v->wait_log->judged : NULL;

	for (unsigned n = 0; n < REQUESTS_PER_TICK && (req = vol_wait_next(v, req)); n++)
		if (vol_wait_time(v, req) < LOGGED_AFTER || !judge(v, req))
			break;
	if (v->wait_log && v->wait_log->open > 0)
		log_episodes(v, v->wait_log);
}

void wait_log_free(struct volume *v)
{
	mem_free(v->wait_log);
}
