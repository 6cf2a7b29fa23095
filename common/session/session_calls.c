/* Calls to the catalog. A change travels in a slot under a sequence number (RFC 8881, 2.10.6), so
 * that the catalog can tell a repetition from a new one; a query only has its request id.
 *
 * All resends have the same interval: a list to whose end each sent call goes is sorted by time. */
#include "common/session/session_internal.h"

#include "common/base/mem.h"
#include "common/wire/catalog_requests.h"
#include "common/wire/msg_check.h"

#include <utlist.h>

#define RESEND (300 * NSEC_MSEC)
#define LARGE_BYTES 4096
#define LARGE_TURNS_MAX 16
#define SLOT_QUERY 0xffff

/* Requests to the catalog all begin with OP_FIELDS and replies with REPLY_FIELDS, so that any
 * member stands for them. */
#define OP(m) ((m)->request)
#define REPLY(m) ((m)->r_status)

static bool is_change(const struct pending *p)
{
	return msg_is_change(p->request.type);
}

static struct pending *pending_new(struct session_call *c, const struct msg *request)
{
	struct pending *p = mem_new(sizeof(*p));
	size_t len = msg_body_bytes(request);
	int rc;

	/* Encoding and decoding is the copy that takes the spans along. */
	p->bytes = mem_new(len);
	msg_encode_body(request, p->bytes);
	rc = msg_decode_body(p->bytes, len, &p->request);
	CHECK(rc == 0);
	p->call = c;
	return p;
}

static void pending_free(struct session *s, struct pending *p)
{
	ledger_drop(s->config.ledger, p->row);
	mem_free(p->bytes);
	mem_free(p);
}

static void send_pending(struct session *s, struct pending *p, nsec_t now)
{
	/* If this fails the resend makes up for it. */
	if (!p->uncommitted)
		(void)session_send(s, &p->request, s->hint);
	p->resend = now + RESEND;
}

/* These find a slot even when all other changes wait: others may wait for them, and they wait for nobody.
 * setattr is among them, since a holder removes setuid before a write, and the release comes after that. */
static bool gives_back(const struct msg *m)
{
	return m->type == MSG_TYPE_op_release || m->type == MSG_TYPE_op_releases ||
	       m->type == MSG_TYPE_op_creates || m->type == MSG_TYPE_op_reclaim || m->type == MSG_TYPE_op_use ||
	       m->type == MSG_TYPE_op_quorums || (m->type == MSG_TYPE_op_turn && m->op_turn.ends) ||
	       (m->type == MSG_TYPE_op_setattr &&
	        m->op_setattr.valid & (SETATTR_KILL_SUID | SETATTR_KILL_CAPS));
}

/* After a session has ended there may be one for each of 20,000 unused files. Other calls must not wait
 * behind them. */
static bool is_reclaim(const struct pending *p)
{
	return p->request.type == MSG_TYPE_op_reclaim;
}

static struct pending **queue_of(struct session *s, const struct pending *p)
{
	return is_reclaim(p) ? &s->reclaims : &s->waiting;
}

static bool has_slot(const struct session *s, const struct pending *p)
{
	if (is_reclaim(p) && s->slots_reclaim == SESSION_RECLAIMS_MAX)
		return false;
	if (!is_change(p))
		return s->queries < SESSION_QUERIES_MAX;
	return s->slots_used < SESSION_SLOTS &&
	       (gives_back(&p->request) || s->slots_used - s->slots_back < SESSION_SLOTS - SESSION_SLOTS_KEPT);
}

void calls_occupy(struct session *s, struct pending *p)
{
	CHECK(OP(&p->request).slot < SESSION_SLOTS && !s->slot[OP(&p->request).slot]);
	s->slot[OP(&p->request).slot] = p;
	s->slots_used++;
	s->slots_back += gives_back(&p->request);
	s->slots_reclaim += is_reclaim(p);
}

static bool take_slot(struct session *s, struct pending *p)
{
	if (!has_slot(s, p))
		return false;
	if (!is_change(p)) {
		s->queries++;
		OP(&p->request).slot = SLOT_QUERY;
		OP(&p->request).seq = 0;
		return true;
	}
	/* Low slots first: the catalog remembers a reply for each slot that was ever used. */
	for (unsigned i = 0; i < SESSION_SLOTS; i++) {
		if (s->slot[i])
			continue;
		OP(&p->request).slot = (uint16_t)i;
		OP(&p->request).seq = ++s->seq[i];
		calls_occupy(s, p);
		return true;
	}
	CHECK(!"a slot is free");
}

static void leave_slot(struct session *s, struct pending *p)
{
	unsigned i = OP(&p->request).slot;

	if (i == SLOT_QUERY) {
		CHECK(s->queries > 0);
		s->queries--;
		return;
	}
	CHECK(s->slot[i] == p);
	s->slot[i] = NULL;
	s->slots_used--;
	s->slots_back -= gives_back(&p->request);
	s->slots_reclaim -= is_reclaim(p);
}

/* Between the end of a session and the report that a new one is valid, callers still act for the old one: a
 * release of theirs could arrive after the reclaim, and give away what that got back. */
static bool caller_knows(const struct session *s)
{
	return s->up_told || !s->before || s->before == s->id;
}

void calls_send(struct session *s, struct pending *p, nsec_t now)
{
	p->request.dst = SERVER_LEADER;
	p->request.id = s->next_id++;
	p->place = PENDING_SENT;
	HASH_ADD(hh, s->by_id, request.id, sizeof(p->request.id), p);
	DL_APPEND(s->sent, p);
	send_pending(s, p, now);
}

/* True if it went out. */
static bool start(struct session *s, struct pending *p, nsec_t now)
{
	if (!s->id || !caller_knows(s) || !take_slot(s, p))
		return false;
	OP(&p->request).session = s->id;
	if (s->config.ledger && is_change(p)) {
		call_keep(s, p);
		p->uncommitted = true;
		s->uncommitted++;
	}
	calls_send(s, p, now);
	return true;
}

void session_commit(struct session *s)
{
	struct pending *p = s->sent;

	if (!s->config.ledger)
		return;
	ledger_commit(s->config.ledger);
	for (unsigned found = 0; found < s->uncommitted; found += p->uncommitted)
		p = p->prev;
	for (; s->uncommitted > 0; p = p->next) {
		if (!p->uncommitted)
			continue;
		p->uncommitted = false;
		s->uncommitted--;
		(void)session_send(s, &p->request, s->hint);
	}
}

static void unlink_sent(struct session *s, struct pending *p)
{
	CHECK(p->place == PENDING_SENT);
	s->uncommitted -= p->uncommitted;
	p->uncommitted = false;
	HASH_DELETE(hh, s->by_id, p);
	DL_DELETE(s->sent, p);
	leave_slot(s, p);
}

static void go(struct session *s, struct pending *p)
{
	struct pending **queue = queue_of(s, p);

	if ((!*queue || (gives_back(&p->request) && !is_reclaim(p))) && start(s, p, s->env->now(s->env)))
		return;
	if (s->stats.waiting >= SESSION_WAITING_MAX) {
		p->place = PENDING_REFUSED;
		DL_APPEND(s->finished, p);
		return;
	}
	p->place = PENDING_WAITING;
	DL_APPEND(*queue, p);
	s->stats.waiting++;
	s->stats.waiting_peak = MAX(s->stats.waiting_peak, s->stats.waiting);
}

void session_cancel(struct session *s, struct session_call *c)
{
	struct pending *p = c->backend[0];

	if (!p)
		return;
	CHECK(p->call == c);
	c->backend[0] = NULL;
	p->call = NULL;
	switch (p->place) {
	case PENDING_HELD:
		DL_DELETE(s->held, p);
		break;
	case PENDING_WAITING:
		DL_DELETE(*queue_of(s, p), p);
		s->stats.waiting--;
		break;
	case PENDING_SENT:
		/* A sent change has to be answered, because the slot's next number may only follow it. */
		if (is_change(p))
			return;
		unlink_sent(s, p);
		break;
	case PENDING_ENDED:
	case PENDING_REFUSED:
		DL_DELETE(s->finished, p);
		break;
	case PENDING_INHERITED:
		CHECK(!"it has a call");
	}
	pending_free(s, p);
}

void session_call(struct session *s, struct session_call *c, const struct msg *request)
{
	struct pending *p = pending_new(c, request);

	CHECK(msg_from_server(request->type));
	c->backend[0] = p;
	s->stats.calls++;
	if (!s->may_go || s->may_go(s->may_go_ctx, &p->request)) {
		go(s, p);
		return;
	}
	p->place = PENDING_HELD;
	DL_APPEND(s->held, p);
}

void session_set_gate(struct session *s, bool (*may_go)(void *ctx, const struct msg *request), void *ctx)
{
	s->may_go = may_go;
	s->may_go_ctx = ctx;
}

void session_calls_go(struct session *s)
{
	struct pending *p, *next;

	DL_FOREACH_SAFE(s->held, p, next) {
		if (!s->may_go(s->may_go_ctx, &p->request))
			continue;
		DL_DELETE(s->held, p);
		go(s, p);
	}
}

static void start_waiting(struct session *s, struct pending *p, nsec_t now)
{
	CHECK(s->stats.waiting > 0);
	DL_DELETE(*queue_of(s, p), p);
	s->stats.waiting--;
	CHECK(start(s, p, now));
}

/* In order, except that a query does not wait behind a change that finds no slot. */
void calls_pump(struct session *s)
{
	nsec_t now = s->env->now(s->env);
	struct pending *p, *next;

	if (!s->id || !caller_knows(s))
		return;
	DL_FOREACH_SAFE(s->waiting, p, next) {
		if (s->slots_used == SESSION_SLOTS && s->queries == SESSION_QUERIES_MAX)
			return;
		if (has_slot(s, p))
			start_waiting(s, p, now);
	}
	while (s->reclaims && has_slot(s, s->reclaims))
		start_waiting(s, s->reclaims, now);
}

/* A large query is repeated after 1, 2, 4 ... turns. Each copy costs the leader a thousand lookups, so copies
 * would keep one that is behind from catching up, and hold up the votes that share their connection. */
static bool rests(struct pending *p)
{
	p->turns++;
	return !is_change(p) && p->turns % LARGE_TURNS_MAX != 0 && (p->turns & (p->turns - 1)) != 0 &&
	       msg_body_bytes(&p->request) > LARGE_BYTES;
}

void calls_resend_due(struct session *s, nsec_t now)
{
	while (s->sent && s->sent->resend <= now) {
		struct pending *p = s->sent;

		DL_DELETE(s->sent, p);
		DL_APPEND(s->sent, p);
		if (rests(p)) {
			p->resend = now + RESEND;
			continue;
		}
		send_pending(s, p, now);
		s->stats.resent++;
	}
}

void calls_resend_all(struct session *s)
{
	nsec_t now = s->env->now(s->env);
	struct pending *p;

	DL_FOREACH(s->sent, p) {
		send_pending(s, p, now);
		s->stats.resent++;
	}
}

nsec_t calls_due(const struct session *s)
{
	if (s->finished)
		return 0;
	return s->sent ? s->sent->resend : NSEC_NEVER;
}

void calls_session_ended(struct session *s)
{
	struct pending *p, *next;

	DL_FOREACH_SAFE(s->sent, p, next) {
		unlink_sent(s, p);
		if (!p->call) {
			pending_free(s, p);
			continue;
		}
		p->place = PENDING_ENDED;
		DL_APPEND(s->finished, p);
	}
	DL_CONCAT(s->waiting, s->reclaims);
	s->reclaims = NULL;
	DL_FOREACH_SAFE(s->waiting, p, next) {
		DL_DELETE(s->waiting, p);
		s->stats.waiting--;
		p->place = PENDING_ENDED;
		DL_APPEND(s->finished, p);
	}
	DL_FOREACH_SAFE(s->held, p, next) {
		DL_DELETE(s->held, p);
		p->place = PENDING_ENDED;
		DL_APPEND(s->finished, p);
	}
	for (unsigned i = 0; i < SESSION_SLOTS; i++)
		if (s->slot[i]) /* inherited, and not resumed yet */
			leave_slot(s, s->slot[i]);
	CHECK(s->slots_used == 0 && s->queries == 0 && s->stats.waiting == 0);
	memset(s->seq, 0, sizeof(s->seq));
}

void session_set_brackets(struct session *s, void (*before)(void *ctx), void (*after)(void *ctx), void *ctx)
{
	s->before_answer = before;
	s->after_answer = after;
	s->brackets_ctx = ctx;
}

static void answer(struct session *s, struct session_call *c, const struct msg *reply)
{
	if (s->before_answer)
		s->before_answer(s->brackets_ctx);
	c->done(c, reply);
	if (s->after_answer)
		s->after_answer(s->brackets_ctx);
}

/* done() may make and cancel calls: take one at a time, and no more than there were, since a refused caller
 * may try again at once. */
void calls_finish(struct session *s)
{
	struct msg busy = {.type = MSG_TYPE_r_status, .r_status = {.status = STATUS_BUSY}};
	struct pending *p;
	unsigned n;

	DL_COUNT(s->finished, p, n);
	while (n-- && s->finished) {
		struct session_call *c;
		bool refused;

		p = s->finished;
		c = p->call;
		refused = p->place == PENDING_REFUSED;
		DL_DELETE(s->finished, p);
		c->backend[0] = NULL;
		pending_free(s, p);
		answer(s, c, refused ? &busy : NULL);
	}
}

void calls_recv(struct session *s, const struct msg *m, bool *ended)
{
	struct session_call *c;
	struct pending *p;

	HASH_FIND(hh, s->by_id, &m->id, sizeof(m->id), p);
	if (!p || REPLY(m).status == STATUS_NOT_LEADER)
		return;
	/* Treated as lost: the call is sent again. */
	if (!msg_reply_ok(m)) {
		s->stats.senseless++;
		return;
	}
	if (REPLY(m).status == STATUS_NO_SESSION) {
		*ended = true;
		return;
	}
	unlink_sent(s, p);
	c = p->call;
	pending_free(s, p);
	if (c) {
		c->backend[0] = NULL;
		answer(s, c, m);
	}
}

void calls_free(struct session *s)
{
	struct pending *p, *next;

	DL_FOREACH_SAFE(s->sent, p, next) {
		unlink_sent(s, p);
		pending_free(s, p);
	}
	DL_CONCAT(s->waiting, s->reclaims);
	DL_FOREACH_SAFE(s->waiting, p, next) {
		DL_DELETE(s->waiting, p);
		pending_free(s, p);
	}
	DL_FOREACH_SAFE(s->held, p, next) {
		DL_DELETE(s->held, p);
		pending_free(s, p);
	}
	DL_FOREACH_SAFE(s->finished, p, next) {
		DL_DELETE(s->finished, p);
		pending_free(s, p);
	}
	for (unsigned i = 0; i < s->inherited_n; i++)
		if (s->inherited[i])
			pending_free(s, s->inherited[i]);
	mem_free(s->inherited);
}
