/* Sends the changes of many files in one op_quorums, one such call at a time. */
#include "access-server/volume/state.h"
#include "common/wire/quorum_change.h"

#define ASK_AGAIN (100 * NSEC_MSEC)
#define ASK_AGAIN_LATER NSEC_SEC /* each refusal is a log entry */
#define REFUSED_FOR_LONG (3 * NSEC_SEC)
#define NOT_ENTERED (5 * NSEC_MSEC)

/* --- servers that are away --- */

bool quorums_absent(struct volume *v, server_id_t id)
{
	for (unsigned i = 0; i < MIN(v->quorums.absent_next, ABSENT_MAX); i++)
		if (v->quorums.absent[i].id == id)
			return peer_get(v, id)->answered < v->quorums.absent[i].at;
	return false;
}

/* at 0: it is not away. */
static void note_absent(struct volume *v, server_id_t id, nsec_t at)
{
	struct vol_quorums *q = &v->quorums;
	unsigned i = 0;

	while (i < MIN(q->absent_next, ABSENT_MAX) && q->absent[i].id != id)
		i++;
	if (i == MIN(q->absent_next, ABSENT_MAX) && !at)
		return;
	if (i == MIN(q->absent_next, ABSENT_MAX))
		i = q->absent_next++ % ABSENT_MAX;
	q->absent[i] = (struct absent){id, at};
}

/* --- the answer --- */

static void accepted(struct file *f, uint32_t policy)
{
	struct file_quorums *q = &f->quorums;

	q->list = q->asked == f->blocks.usual ? 0 : q->asked;
	q->retired = 0;
	q->granted &= q->asked;
	q->refused_since = 0;
	if (q->alone) {
		q->granted = (q->policy == policy ? q->granted : 0) | slot_set(q->alone);
		q->newest = q->alone;
		q->policy = policy;
	}
	for (unsigned i = 0; i < SLOTS && slots_are_four(f->blocks.site); i++)
		if (q->without[i] && q->alone & slots_in_site(f->blocks.site, f->blocks.site[i]) &&
		    (f->lease.phase == PHASE_IDLE || f->blocks.unflushed))
			lag_do_without(f, q->without[i]);
	file_settle(f);
}

/* All files ask again at the same moments, and so in one entry. */
static void refused(struct file *f)
{
	struct file_quorums *q = &f->quorums;
	const nsec_t now = f->v->now;
	nsec_t every;

	if (!q->refused_since)
		q->refused_since = now;
	every = now < q->refused_since + REFUSED_FOR_LONG ? ASK_AGAIN : ASK_AGAIN_LATER;
	q->not_before = (now / every + 1) * every;
	/* The resync of a new disk may need a change too, and would find this one under way each time. */
	if (f->blocks.disk_lost)
		resync_schedule(f, 0);
}

static void answered(struct file *f, bool ok, uint32_t policy)
{
	f->quorums.change = CHANGE_NONE;
	for (unsigned i = 0; i < SLOTS; i++)
		if (f->quorums.without[i])
			note_absent(f->v, f->quorums.without[i], ok ? f->v->now : 0);
	if (ok)
		accepted(f, policy);
	else
		refused(f);
	file_wake(f);
}

static void on_answer(struct session_call *c, const struct msg *m)
{
	struct volume *v = container_of(c, struct volume, quorums.call);
	const bool ok = m && m->type == MSG_TYPE_r_hold && m->r_hold.status == STATUS_OK;
	const struct span refusals = ok ? m->r_hold.refused : (struct span){0};
	uint32_t at = 0;

	/* Refusals are in the order of the request, also those of files that have left it. */
	for (unsigned i = 0; i < v->quorums.sent_n; i++) {
		const struct sent_change *s = &v->quorums.sent[i];
		const bool named = at + REFUSED_FILE_BYTES <= refusals.len &&
		                   get_u64le(refusals.p + at) == s->ino;

		if (s->f && named && get_u16le(refusals.p + at + 8) == STATUS_STALE)
			file_report(s->f, OUTCOME_DELETED);
		at += named ? REFUSED_FILE_BYTES : 0;
		if (s->f && (!m || m->r_status.status == STATUS_NO_SESSION))
			s->f->quorums.change = CHANGE_IN_DOUBT;
		else if (s->f)
			answered(s->f, ok && !named, ok ? (uint32_t)m->r_hold.first : 0);
	}
	mem_free(v->quorums.sent);
	v->quorums.sent = NULL;
	v->quorums.sent_n = 0;
	if (v->quorums.queue)
		timer_set(v, &v->quorums.push, v->now);
}

/* --- the question --- */

static void take(struct file *f, uint8_t *bytes)
{
	struct vol_quorums *q = &f->v->quorums;
	const struct quorum_change change = {f->ino, f->lease.epoch, f->quorums.asked, f->quorums.alone, false};

	DL_DELETE2(q->queue, f, quorums.prev, quorums.next);
	quorum_change_put(&change, bytes + q->sent_n * QUORUM_CHANGE_BYTES);
	f->quorums.change = CHANGE_SENT;
	f->quorums.sent_at = q->sent_n;
	q->sent[q->sent_n++] = (struct sent_change){f, f->ino};
}

/* Only within a valid session, and not before a reclaim: the files may belong to others by now. */
static void push(struct volume *v, struct vol_timer *t)
{
	struct vol_quorums *q = &v->quorums;
	struct msg m = {.type = MSG_TYPE_op_quorums};
	struct file *f, *next;
	uint8_t *bytes;

	if (q->sent || !q->queue)
		return;
	timer_set(v, t, v->now + (vol_session_valid(v) ? NOT_ENTERED : ASK_AGAIN));
	if (!vol_session_valid(v))
		return;
	q->sent = mem_new_array(QUORUM_CHANGES_MAX, sizeof(*q->sent));
	bytes = mem_new_array(QUORUM_CHANGES_MAX, QUORUM_CHANGE_BYTES);
	for (f = q->queue; f && q->sent_n < QUORUM_CHANGES_MAX; f = next) {
		next = f->quorums.next;
		if (f->lease.phase == PHASE_RECLAIM)
			quorums_leave(f);
		else if (deleg_in_catalog(v, f->ino))
			take(f, bytes);
	}
	m.op_quorums.files = (struct span){bytes, q->sent_n * QUORUM_CHANGE_BYTES};
	q->call.done = on_answer;
	if (q->sent_n > 0) {
		session_call(v->session, &q->call, &m);
	} else {
		mem_free(q->sent);
		q->sent = NULL;
	}
	mem_free(bytes);
}

void quorums_ask(struct file *f, slot_sets_t list, unsigned alone, const server_id_t server[SLOTS])
{
	struct file_quorums *q = &f->quorums;
	struct volume *v = f->v;

	if (q->change != CHANGE_NONE || (alone && v->now < q->not_before))
		return;
	q->change = CHANGE_QUEUED;
	q->asked = list;
	q->alone = (uint8_t)alone;
	for (unsigned i = 0; i < SLOTS; i++)
		q->without[i] = server && !(alone >> i & 1) ? server[i] : 0;
	if (alone)
		DL_PREPEND2(v->quorums.queue, f, quorums.prev, quorums.next);
	else
		DL_APPEND2(v->quorums.queue, f, quorums.prev, quorums.next);
	v->quorums.push.fire = push;
	timer_set_sooner(v, &v->quorums.push, v->now + NSEC_MSEC);
}

/* With four copies, the usual quorums are not listed again beside smaller ones. A recovery could not meet them
 * with the replicas that are left (trap R6). */
slot_sets_t quorums_with(const struct file *f, slot_sets_t more)
{
	return file_list(f) | more | (more && slots_are_four(f->blocks.site) ? 0 : f->blocks.usual);
}

void quorums_add(struct file *f, slot_sets_t more, unsigned alone)
{
	quorums_keep_all(f);
	quorums_ask(f, quorums_with(f, more | (alone ? slot_set(alone) : 0)), alone, NULL);
}

void quorums_add_within(struct file *f, slot_sets_t sets)
{
	const unsigned slots = sets ? (unsigned)__builtin_ctz(sets) : 0;

	if (slots)
		quorums_add(f, 0, slots_contain(slots, f->blocks.usual) ? 0 : slots);
}

void quorums_leave(struct file *f)
{
	struct vol_quorums *q = &f->v->quorums;

	if (f->quorums.change == CHANGE_QUEUED)
		DL_DELETE2(q->queue, f, quorums.prev, quorums.next);
	if (f->quorums.change == CHANGE_SENT)
		q->sent[f->quorums.sent_at].f = NULL;
	f->quorums.change = CHANGE_NONE;
}

void quorums_fini(struct volume *v)
{
	timer_stop(v, &v->quorums.push);
	if (v->quorums.sent)
		session_cancel(v->session, &v->quorums.call);
	mem_free(v->quorums.sent);
}
