/* This server's share of a project's operations and bytes a second (hint-server/quorum/jobs/shares.c).
 *
 * Reads and writes of programs wait here in the order of their arrival, before they hold anything. What was
 * accepted waits for no token, nor do flushes, recovery and repair. A recall waits for the kernel, and the
 * kernel for requests that keep its pages locked (trap B3). So those pass at once, and later ones pay for them.
 *
 * Large writes with pauses between them would be bursts, which fill a router's queue before a connection's
 * window can react. So a write that leaves a debt is sent in parts while that is paid, within SPREAD_MOST. */
#include "access-server/volume/state.h"

#define BURST 0.05 /* seconds of the rate that a bucket holds */
#define ASK_EVERY (200 * NSEC_MSEC)
#define ASK_UNLIMITED_EVERY (950 * NSEC_MSEC)
#define PAUSE_LEAST (NSEC_MSEC / 2)
#define SPREAD_MOST (200 * NSEC_MSEC)
#define PART_BYTES ((uint64_t)64 << 10) /* at least; smaller ones would go through the core server's journal */
#define PART_EVERY (2 * NSEC_MSEC)

static void fill(struct limits *l, nsec_t now)
{
	const double seconds = (double)(now - l->filled_at) / NSEC_SEC;

	if (l->waiting && l->known)
		l->throttled += now - l->filled_at;
	l->filled_at = now;
	for (unsigned k = 0; k < LIMITS; k++)
		l->tokens[k] = MIN(l->tokens[k] + seconds * (double)l->rate[k], BURST * (double)l->rate[k]);
}

/* How long until a request may pass. */
static nsec_t pause_of(struct limits *l)
{
	nsec_t pause = 0;

	for (unsigned k = 0; k < LIMITS; k++) {
		if (!l->rate[k] || l->tokens[k] > 0)
			continue;
		l->short_of |= 1u << k;
		pause = MAX(pause,
		            (nsec_t)(MIN(-l->tokens[k] / (double)l->rate[k], 1.0) * NSEC_SEC) + PAUSE_LEAST);
	}
	return pause;
}

static void charge(struct limits *l, struct vol_req *req)
{
	const uint64_t cost[LIMITS] = {1, req->op == VOL_WRITE ? req->data.len : req->len};

	rs(req)->flags |= REQ_CHARGED;
	for (unsigned k = 0; k < LIMITS; k++) {
		l->done[k] += cost[k];
		l->tokens[k] -= l->rate[k] ? (double)cost[k] : 0;
	}
}

static bool is_limited(const struct limits *l)
{
	return l->rate[LIMIT_OPS] || l->rate[LIMIT_BYTES];
}

static void let_go(struct account *a, struct vol_req *req)
{
	if (is_limited(&a->limits))
		rs(req)->flags |= REQ_THROTTLED;
	req_remove(req);
	charge(&a->limits, req);
	req_defer(a->v, req);
}

static void run(struct account *a)
{
	struct limits *l = &a->limits;
	nsec_t pause = 0;

	fill(l, a->v->now);
	while (l->known && l->waiting && (pause = pause_of(l)) == 0)
		let_go(a, l->waiting);
	if (pause)
		timer_set(a->v, &l->timer, a->v->now + pause);
}

static void on_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	run(container_of(t, struct account, limits.timer));
}

void limits_init(struct account *a)
{
	a->limits.timer.fire = on_timer;
	a->limits.asked_at = a->limits.filled_at = a->v->now;
	a->limits.told_idle = true;
}

/* --- the share --- */

static void on_share(struct session_call *call, const struct msg *m)
{
	struct account *a = container_of(call, struct account, limits.call);
	struct limits *l = &a->limits;

	l->asking = false;
	if (!m || m->type != MSG_TYPE_r_share || m->r_share.status != STATUS_OK)
		return;
	fill(l, a->v->now);
	l->known = true;
	l->rate[LIMIT_OPS] = m->r_share.ops;
	l->rate[LIMIT_BYTES] = m->r_share.bytes;
	run(a);
}

static void ask(struct account *a)
{
	struct msg m = {.type = MSG_TYPE_q_share};
	struct limits *l = &a->limits;
	struct volume *v = a->v;

	if (l->asking || !vol_session_valid(v))
		return;
	run(a);
	m.q_share = (struct msg_q_share){
		.project = a->project, .round = ++l->round,
		.ms = (uint32_t)MIN((v->now - l->asked_at) / NSEC_MSEC, INT32_MAX),
		.ops = l->done[LIMIT_OPS], .bytes = l->done[LIMIT_BYTES],
		.throttled_ms = (uint32_t)MIN(l->throttled / NSEC_MSEC, INT32_MAX),
		.short_of = (uint8_t)(l->told_idle && l->waiting ? SHORT_OF_OPS | SHORT_OF_BYTES : l->short_of),
		.has_ops = l->rate[LIMIT_OPS], .has_bytes = l->rate[LIMIT_BYTES],
	};
	l->told_idle = !l->done[LIMIT_OPS] && !l->waiting;
	l->done[LIMIT_OPS] = l->done[LIMIT_BYTES] = l->short_of = 0;
	l->throttled = 0;
	l->asked_at = v->now;
	l->asking = true;
	l->call.done = on_share;
	session_call(v->session, &l->call, &m);
}

bool limits_tick(struct account *a)
{
	struct limits *l = &a->limits;
	const bool limited = !l->known || is_limited(l);
	const bool due = l->waiting || l->done[LIMIT_OPS] || !l->told_idle;

	if (!due)
		l->asked_at = a->v->now;
	else if (a->v->now >= l->asked_at + (limited ? ASK_EVERY : ASK_UNLIMITED_EVERY))
		ask(a);
	return !due && !l->asking;
}

/* --- requests --- */

static bool is_awaited(const struct file *f)
{
	return f && f->lease.phase == PHASE_INVAL;
}

bool limits_admit(struct volume *v, struct vol_req *req)
{
	struct account *a = account_use(v, file_project(req->ino));
	struct limits *l = &a->limits;

	if ((req->op != VOL_READ && req->op != VOL_WRITE) || rs(req)->flags & REQ_CHARGED)
		return true;
	fill(l, v->now);
	if ((l->known && !l->waiting && pause_of(l) == 0) ||
	    req->flags & (VOL_F_WRITEBACK | VOL_F_RESUBMITTED) || is_awaited(file_find(v, req->ino))) {
		charge(l, req);
		return true;
	}
	req_push(&l->waiting, req);
	if (l->told_idle)
		ask(a);
	else if (l->waiting == req)
		run(a);
	return false;
}

struct spread limits_spread(const struct file *f, uint32_t len)
{
	struct account *a = len > PART_BYTES ? account_find(f->v, file_project(f->ino)) : NULL;
	double debt = 0;

	if (!a)
		return (struct spread){0};
	fill(&a->limits, f->v->now);
	for (unsigned k = 0; k < LIMITS; k++) {
		const double rate = (double)a->limits.rate[k], cost = k == LIMIT_OPS ? 1 : len;

		if (rate > 0) /* its debt may be paid already, if it has waited for the lease */
			debt = MAX(debt, MAX(-a->limits.tokens[k] / rate, cost / rate - BURST));
	}
	const nsec_t time = (nsec_t)MIN(debt * NSEC_SEC * 7 / 8, (double)SPREAD_MOST);
	const uint64_t parts = (uint64_t)(time / PART_EVERY);

	if (parts < 2)
		return (struct spread){0};
	return (struct spread){ALIGN_UP(DIV_UP(len, parts), PART_BYTES), time};
}

void limits_charge_unused(const struct file *f, uint64_t bytes)
{
	struct account *a = account_find(f->v, file_project(f->ino));

	if (!a)
		return;
	a->limits.done[LIMIT_BYTES] += bytes;
	a->limits.tokens[LIMIT_BYTES] -= a->limits.rate[LIMIT_BYTES] ? (double)bytes : 0;
}

uint64_t limits_ahead_most(const struct file *f)
{
	const struct account *a = account_find(f->v, file_project(f->ino));
	const uint64_t rate = a ? a->limits.rate[LIMIT_BYTES] : 0;

	return rate ? rate / (uint64_t)(NSEC_SEC / SPREAD_MOST) : UINT64_MAX;
}

void limits_step(struct file *f)
{
	struct account *a = is_awaited(f) ? account_find(f->v, file_project(f->ino)) : NULL;
	struct vol_req *next;

	for (struct vol_req *req = a ? a->limits.waiting : NULL; req; req = next) {
		next = rs(req)->next;
		if (req->ino == f->ino)
			let_go(a, req);
	}
}

bool limits_hold(const struct volume *v, const struct vol_req *req)
{
	const struct account *a = account_find(v, file_project(req->ino));

	return a && ((const struct req_state *)(const void *)req->backend)->list == &a->limits.waiting;
}

bool limits_throttle(const struct volume *v, const struct vol_req *req)
{
	return ((const struct req_state *)(const void *)req->backend)->flags & REQ_THROTTLED ||
	       (limits_hold(v, req) && is_limited(&account_find(v, file_project(req->ino))->limits));
}
