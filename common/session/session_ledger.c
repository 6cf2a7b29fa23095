/* What the session keeps in the ledger, and how a successor goes on with it.
 *
 * To the cluster the successor is the same process, which has stalled and connected again. A new session would
 * end the old one, and with it locks, slots and inode numbers.
 *
 * A change gets its row when it gets its slot, and is sent once that is committed. The row goes in the commit
 * that has the effects of its answer. So a successor either sees these, or asks again and gets the same
 * answer. */
#include "common/session/session_internal.h"

#include "common/base/mem.h"

#include <utlist.h>

uint64_t session_inherited_boot(const struct ledger *l)
{
	const struct ledger_rows rows = ledger_inherited(l, ROW_SESSION);

	return rows.n ? ((const struct row_session *)rows.row[0])->boot : 0;
}

void session_keep(struct session *s)
{
	const struct row_session row = {
		.boot = s->config.boot, .id = s->id, .before = s->before, .start = s->start, .term = s->term,
		.map = MAX(s->given.map, s->map_said), .seen_timeline = s->seen.timeline,
		.seen_applied = s->seen.applied, .seen_term = s->seen.term, .seen_session = s->seen.session,
		.seq = s->row ? s->row->seq : 0, .open_seq = s->open_seq, .session_ms = s->given.session_ms,
		.margin_ms = s->given.margin_ms, .level = s->env->levels.cluster,
		.proven = s->state == SESSION_STANDING,
	};

	if (s->config.ledger)
		s->row = ledger_replace(s->config.ledger, s->row, ROW_SESSION, &row, sizeof(row));
}

void call_keep(struct session *s, struct pending *p)
{
	const struct row_call head = {.tag = p->call ? p->call->tag : 0};
	struct msg m = p->request;

	m.level = s->env->levels.cluster;
	p->row = ledger_put(s->config.ledger, ROW_CALL, &head, sizeof(head), sizeof(head) + msg_body_bytes(&m));
	msg_encode_body(&m, p->row->body);
	if (m.request.seq > s->row->seq)
		ledger_store(s->config.ledger, &s->row->seq, m.request.seq);
}

/* --- the successor --- */

static void inherit_call(struct session *s, struct row_call *row)
{
	const size_t len = ledger_row_bytes(row) - sizeof(*row);
	struct pending *p = mem_new(sizeof(*p));

	p->bytes = mem_dup(row->body, len);
	CHECK(msg_decode_body(p->bytes, len, &p->request) == 0);
	p->row = row;
	p->place = PENDING_INHERITED;
	if (p->request.request.session == s->id)
		calls_occupy(s, p);
	s->inherited[s->inherited_n++] = p;
}

void session_inherit(struct session *s)
{
	const struct ledger_rows rows = ledger_inherited(s->config.ledger, ROW_SESSION);
	const struct ledger_rows calls = ledger_inherited(s->config.ledger, ROW_CALL);
	const struct row_session *r = s->row = rows.n ? rows.row[0] : NULL;

	if (!r) {
		session_keep(s);
		return;
	}
	s->config.boot = r->boot;
	s->id = r->id;
	s->before = r->before;
	s->start = r->start;
	s->term = r->term;
	s->open_seq = r->open_seq;
	s->state = !r->id ? SESSION_OPENING : r->proven ? SESSION_STANDING : SESSION_PROVING;
	s->seen = (struct catalog_seen){r->seen_timeline, r->seen_applied, r->seen_term, r->seen_session};
	s->given = (struct msg_r_session){
		.given = r->id, .session_ms = r->session_ms, .margin_ms = r->margin_ms, .map = r->map};
	levels_learn(&s->env->levels, r->level);
	for (unsigned i = 0; s->id && i < SESSION_SLOTS; i++)
		s->seq[i] = (uint32_t)r->seq; /* a slot may skip numbers */
	s->inherited = mem_new_array(calls.n, sizeof(struct pending *));
	for (size_t i = 0; i < calls.n; i++)
		inherit_call(s, calls.row[i]);
}

unsigned session_inherited_calls(const struct session *s)
{
	return s->inherited_n;
}

const struct msg *session_inherited_call(const struct session *s, unsigned i, uint64_t *tag)
{
	const struct pending *p = s->inherited[i];

	*tag = p ? p->row->tag : 0;
	return p ? &p->request : NULL;
}

void session_resume(struct session *s, unsigned i, struct session_call *c)
{
	struct pending *p = s->inherited[i];

	s->inherited[i] = NULL;
	p->call = c;
	c->backend[0] = p;
	if (p->request.request.session == s->id) {
		calls_send(s, p, s->env->now(s->env));
		return;
	}
	p->place = PENDING_ENDED;
	DL_APPEND(s->finished, p);
}
