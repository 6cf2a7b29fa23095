/* Recovery, the decision: for each block the highest rank (closed, epoch, n) among the servers that
 * count, and a quorum for it where there is none (trap A1).
 *
 * Only a recovered file can move, so a recovery avoids a full server where it can (trap B18). */
#include "access-server/volume/recovery/recovery_run.h"

#define COPYING_MAX 8
#define TURN_PAUSE (NSEC_MSEC / 10)
#define FULL_PAUSE (300 * NSEC_MSEC)
#define LEFT_OUT_FOR (30 * NSEC_SEC) /* other access servers may have their attempts first */

struct rec_block *block_of(struct recovery *r, uint64_t no)
{
	struct rec_block *rb;

	HASH_FIND(hh, r->blocks, &no, sizeof(no), rb);
	if (rb)
		return rb;
	rb = mem_new(sizeof(*rb));
	rb->no = no;
	CHECK(file_place(r->f, no, rb->server));
	HASH_ADD(hh, r->blocks, no, sizeof(no), rb);
	return rb;
}

/* A server that counts but has no record of the block: it was never written there, and closed with the rest
 * of the file. */
static struct rec_entry entry_at(const struct rec_server *s, uint64_t no)
{
	const struct rec_entry *e = rec_find(s, no);

	return e ? *e : (struct rec_entry){no, {s->closed, VERSION_NONE}, true, 0};
}

/* A replica whose own version was passed over can still take the winner. The others may contain no quorum
 * without it. */
static unsigned takers(const struct rec_block *rb)
{
	return rb->known | rb->unreadable;
}

/* Of two with the same rank, a new disk that has no record of the block cannot be copied from. */
static bool is_better_source(const struct rec_block *rb, unsigned i, struct rank rank)
{
	const int order = rank_cmp(rank, rb->winner);

	return order > 0 || (order == 0 && rb->left >> i & 1 && !(rb->left >> rb->source & 1));
}

static void judge(struct recovery *r, struct rec_block *rb)
{
	struct rec_entry entry[SLOTS] = {0};
	bool first = true;

	rb->known = rb->good = rb->left = 0;
	for (unsigned i = 0; i < SLOTS; i++) {
		struct rec_server *s = rec_server(r, rb->server[i]);

		if (!s || !rec_open(s) || (rb->unreadable >> i & 1))
			continue;
		rb->known |= 1u << i;
		rb->left |= s->complete || rec_find(s, rb->no) ? 1u << i : 0;
		entry[i] = entry_at(s, rb->no);
		if (first || is_better_source(rb, i, entry[i].rank)) {
			rb->winner = entry[i].rank;
			rb->source = i;
			rb->holes = entry[i].holes;
			rb->pages = entry[i].pages;
		}
		first = false;
	}
	rb->waits = !rec_decides(r->f, takers(rb)) ||
	            (rb->no == BLOCK_LOG && !rec_log_decides(r, rb->known | rb->unreadable));
	/* Replicas with the same version have the same bytes, since these are fixed before a record is
	 * sent. */
	for (unsigned i = 0; i < SLOTS; i++)
		if ((rb->known >> i & 1) && version_eq(entry[i].rank.version, rb->winner.version))
			rb->good |= 1u << i;
}

/* True if these slots alone may have confirmed a flush (trap R7). */
static bool may_have_flushed(const struct recovery *r, unsigned slots)
{
	return slots_contain(slots, r->f->recovery.meets);
}

/* True if no missing replica can change that verdict. Of four, the others may outvote it. */
static bool enough_known(const struct recovery *r, const struct rec_block *rb)
{
	const struct file *f = r->f;

	if (rb->known == file_slots(f))
		return true;
	return slots_are_four(f->blocks.site) && !f->recovery.accept && rb->no != BLOCK_LOG &&
	       !may_have_flushed(r, rb->good | ~rb->known);
}

/* For a winner that only one server has, with a page that it cannot read. If all others count and it is no
 * quorum, this version was never flushed and never served after a recovery, and may be dropped like any
 * unsynced write. If one is missing nobody can tell, and the block waits until all three are here. But the
 * attribute record cannot wait for a server that will never have it again, because its disk is new. */
static bool passed_over(struct recovery *r, struct rec_block *rb, unsigned from)
{
	bool tells = enough_known(r, rb) || (rb->no == BLOCK_ATTR && r->f->recovery.attr_wait_all);

	if (!tells || rb->good != 1u << from || may_have_flushed(r, rb->good))
		return false;
	if (!(rb->left & ~rb->good)) /* no other version is left */
		return false;
	if (rb->no == BLOCK_LOG && rec_log_confirmed(r, rb->good))
		return false;
	r->attr_doubt = r->attr_doubt || !enough_known(r, rb);
	rb->unreadable |= 1u << from;
	judge(r, rb);
	return true;
}

/* The same if another server is missing: the block is not closed, and gives errors until a recovery with all
 * three servers. The rest of the file can be used. If the missing one has a new disk, the operator decides. */
static bool refused(struct recovery *r, struct rec_block *rb)
{
	if (rb->no == BLOCK_LOG) {
		rb->waits = r->log.bad = true;
		return true;
	}
	if (rb->no == BLOCK_ATTR || rb->known == file_slots(r->f) || r->f->recovery.refused_n == REFUSED_MAX)
		return false;
	rb->waits = true;
	recovery_refuse(r->f, rb->no);
	return true;
}

/* A CLOSE has room for a limited number of exceptions. Half of them are kept for blocks that wait. */
static void count_exceptions(struct recovery *r, struct rec_block *rb)
{
	for (unsigned i = 0; i < SLOTS && !rb->waits; i++) {
		struct rec_server *s = rec_server(r, rb->server[i]);

		if (!(rb->known >> i & 1) || (rb->good >> i & 1))
			continue;
		if (++s->excepts > r->f->v->config.exceptions_max / 2)
			rb->must |= 1u << i;
	}
}

/* Those of the slots that the recovery is going to close. */
static unsigned to_close(struct recovery *r, const struct rec_block *rb, unsigned slots)
{
	for (unsigned i = 0; r->met_full && i < SLOTS; i++)
		if (slots >> i & 1 && rec_server(r, rb->server[i])->only_source)
			slots &= ~(1u << i);
	return slots;
}

static bool copy_missing(struct recovery *r, const struct rec_block *rb)
{
	if (rb->waits)
		return false;
	return to_close(r, rb, rb->must & ~rb->good) ||
	       (!rec_holds(r->f, to_close(r, rb, rb->good)) && rec_holds(r->f, to_close(r, rb, takers(rb))));
}

static unsigned slots_full_at(struct recovery *r, const struct rec_block *rb, nsec_t at)
{
	unsigned full = 0;

	for (unsigned i = 0; i < SLOTS && rb->server[i]; i++)
		full |= peer_get(r->f->v, rb->server[i])->full_until > at ? 1u << i : 0;
	return full;
}

/* The slots whose servers have refused their last copy for lack of space, however long ago. */
static unsigned slots_full(struct recovery *r, const struct rec_block *rb)
{
	return slots_full_at(r, rb, 0);
}

/* A slot that completes a quorum, or else any of a quorum that is here. */
static unsigned target(struct recovery *r, const struct rec_block *rb)
{
	const unsigned full = slots_full(r, rb), good = to_close(r, rb, rb->good);
	unsigned lacking = to_close(r, rb, takers(rb)) & ~good;
	const unsigned others = lacking & ~rb->last_copy & ~slots_full_at(r, rb, r->f->v->now);

	if (rb->last_copy && !rec_holds(r->f, good) && rec_holds(r->f, good | others))
		lacking = others;
	if (rb->must & lacking)
		return (unsigned)__builtin_ctz(rb->must & lacking);
	if (lacking & rb->unreadable) /* another one may have the last readable page */
		return (unsigned)__builtin_ctz(lacking & rb->unreadable);
	if (rec_holds(r->f, good | (lacking & ~full)))
		lacking &= ~full;
	for (unsigned to = 0; to < SLOTS; to++)
		if ((lacking >> to & 1) && rec_holds(r->f, good | 1u << to))
			return to;
	CHECK(lacking);
	return (unsigned)__builtin_ctz(lacking);
}

/* Uses another replica with the winner as the source, if there is one. */
static void on_bad(struct recovery *r, struct rec_block *rb, const struct copy *c)
{
	unsigned others = rb->good & ~(1u << c->from);

	vol_log(r->f->v, "volume.bad_page",
		"file=%" PRIu64 " block=%" PRIu64 " server=%u: bad page in recovery",
		r->f->ino, c->no, c->server[c->from]);
	if (c->bad && rec_holds(r->f, rb->good))
		rb->must &= ~(1u << c->to); /* it becomes an exception after all */
	else if (others && !c->bad)
		rb->source = (unsigned)__builtin_ctz(others);
	else if (passed_over(r, rb, c->from) || refused(r, rb))
		rec_progress(r);
}

static void on_retry(struct volume *v UNUSED, struct vol_timer *t)
{
	rec_copy_some(container_of(t, struct recovery, retry));
}

/* A server that lacks more blocks than its CLOSE can name has to get them. If it is full, the next epoch takes
 * it for absent: this one has decided with it. False: this recovery has ended. */
static bool on_full(struct recovery *r, const struct rec_block *rb, unsigned slot)
{
	struct volume *v = r->f->v;

	r->met_full = true;
	if (rb->must >> slot & 1 && rec_can_do_without(r, rec_server(r, rb->server[slot]))) {
		peer_get(v, rb->server[slot])->left_out_until = v->now + LEFT_OUT_FOR;
		recovery_fail(r->f);
		return false;
	}
	if (copy_missing(r, rb) && slots_full(r, rb) >> target(r, rb) & 1) { /* there is no other choice */
		v->recovery.no_space = (typeof(v->recovery.no_space)){r->f->ino, rb->server[slot], v->now};
		if (rb->must >> slot & 1)
			rec_list_others(r, rec_server(r, rb->server[slot]));
		else
			rec_list_winners(r, to_close(r, rb, rb->good), rb->server[slot]);
	}
	r->retry.fire = on_retry;
	timer_set_sooner(v, &r->retry, v->now + FULL_PAUSE);
	return true;
}

/* A dropped version has the newest bytes around a small write, so it is read before it gets a lost page. */
static bool is_unprobed(const struct rec_block *rb, unsigned slot)
{
	return rb->no < BLOCK_LOG && (rb->unreadable & ~rb->last_copy) >> slot & 1;
}

static void on_copied(struct copy *c, enum copy_result result)
{
	struct recovery *r = c->ctx;
	struct rec_block *rb = block_of(r, c->no);

	if (result != COPY_DONE)
		rec_copy_failed(r);
	if (result == COPY_AGAIN && slots_full(r, rb) >> c->to & 1 && !on_full(r, rb, c->to))
		return;
	if (result == COPY_DONE) {
		copy_note_lost(c);
		rb->good |= 1u << c->to;
		rec_progress(r);
	} else if (result == COPY_BAD && c->target_reads && is_unprobed(rb, c->to)) {
		rb->last_copy |= 1u << c->to;
		rec_progress(r);
	} else if (result == COPY_BAD && copy_missing(r, rb)) {
		on_bad(r, rb, c);
		if (rb->no == BLOCK_ATTR && rb->good == 1u << c->from) {
			rec_attr_wait(r);
			return;
		}
		if (c->stepped && rb->unreadable >> c->from & 1) { /* the target's listing no longer holds */
			recovery_fail(r->f);
			return;
		}
	}
	DL_DELETE(r->copies, c);
	r->copying--;
	copy_free(c);
	if (result != COPY_DONE || copy_missing(r, rb))
		r->copy_next = r->blocks;
	rec_copy_some(r);
}

static bool copying(const struct recovery *r, uint64_t no)
{
	struct copy *c;

	DL_FOREACH(r->copies, c)
		if (c->no == no)
			return true;
	return false;
}

bool rec_copies_travel(struct recovery *r)
{
	bool any = false;
	struct copy *c;

	DL_FOREACH(r->copies, c) {
		if (peer_get(r->f->v, c->server[c->from])->down || peer_get(r->f->v, c->server[c->to])->down)
			return false;
		any |= c->pages > 0 || c->at_once;
	}
	return any && !r->copy_failed;
}

static void copy_block(struct recovery *r, struct rec_block *rb)
{
	struct copy *c = mem_new(sizeof(*c));

	c->f = r->f;
	c->no = rb->no;
	c->from = rb->source;
	c->to = target(r, rb);
	CHECK(c->from != c->to && (rb->good >> c->from & 1));
	/* If two replicas or a quorum have this version it may have been flushed, so older data is obsolete,
	 * and an unreadable page may be lost. If only one has it, it may be an unsynced write: then old pages
	 * are kept as long as that is uncertain. One that was passed over has built on this version, so that
	 * counts as a second replica. */
	c->spare = (uint8_t)(file_slots(r->f) & ~(1u << c->from | 1u << c->to));
	c->may_lose = slots_count(rb->good) > 1 || may_have_flushed(r, rb->good) || rb->unreadable;
	c->may_lose |= r->f->recovery.accept && !(rb->left & ~rb->good);
	c->passed_over = (uint8_t)rb->unreadable;
	c->completes_quorum = !r->only_usual || !slots_contain(rb->good, file_listed(r->f));
	c->completes_quorum &= !rec_holds(r->f, to_close(r, rb, rb->good)) && !is_unprobed(rb, c->to);
	if (rb->no == BLOCK_LOG) /* reading it fails then */
		c->may_lose = r->f->recovery.accept;
	if (rb->no == BLOCK_LOG && c->may_lose) /* the operator has given up those that are away */
		c->spare &= (uint8_t)rb->known;
	c->closed = r->f->lease.epoch;
	c->done = on_copied;
	c->ctx = r;
	DL_APPEND(r->copies, c);
	r->copying++;
	copy_start(c);
}

void rec_copy_some(struct recovery *r)
{
	struct rec_block *rb = r->copy_next;

	if (r->retry.slot)
		return;
	while (rb && r->copying < COPYING_MAX) {
		if (copy_missing(r, rb) && !copying(r, rb->no))
			copy_block(r, rb);
		rb = rb->hh.next;
	}
	r->copy_next = rb;
	if (r->copying == 0)
		rec_copied(r);
}

/* True if it is time for a pause. Deciding a million blocks at once takes seconds, in which nobody else would
 * be served. */
static bool turn_over(struct recovery *r, unsigned *looked)
{
	if (++*looked <= r->f->v->config.turn_blocks)
		return false;
	rec_progress(r);
	timer_set(r->f->v, &r->turn, r->f->v->now + TURN_PAUSE);
	return true;
}

static void decide_some(struct recovery *r)
{
	unsigned looked = 0;

	for (; r->gathered < r->servers; r->gathered++, r->gathered_entry = 0) {
		struct rec_server *s = &r->server[r->gathered];

		for (; rec_open(s) && r->gathered_entry < s->n; r->gathered_entry++) {
			if (turn_over(r, &looked))
				return;
			block_of(r, s->entry[r->gathered_entry].no);
		}
	}
	if (!r->judging)
		r->judge_next = r->blocks;
	r->judging = true;
	for (; r->judge_next; r->judge_next = r->judge_next->hh.next) {
		if (turn_over(r, &looked))
			return;
		if (r->judge_next->judged || rec_note_left_out(r, r->judge_next))
			continue;
		judge(r, r->judge_next);
		count_exceptions(r, r->judge_next);
		r->judge_next->judged = true;
	}
	rec_progress(r);
	if (rec_list_left_out(r))
		return;
	r->copy_next = r->blocks;
	rec_copy_some(r);
}

void rec_decide_more(struct recovery *r)
{
	r->phase = REC_COPY;
	r->gathered = r->gathered_entry = 0;
	r->judging = false;
	decide_some(r);
}

static void on_turn(struct volume *v UNUSED, struct vol_timer *t)
{
	decide_some(container_of(t, struct recovery, turn));
}

void rec_decide(struct recovery *r)
{
	for (struct rec_server *s = r->server; s < r->server + r->servers; s++)
		if (r->f->v->now < peer_get(r->f->v, s->id)->left_out_until && rec_can_do_without(r, s))
			s->state = REC_BLANK;
	if (rec_lists_lack(r)) {
		rec_consider(r); /* those that are asked again may never answer */
		return;
	}
	r->phase = REC_COPY;
	r->turn.fire = on_turn;
	rec_progress(r);
	/* Servers that answer later take no part, and are proven afterwards (proof.c). */
	for (unsigned k = 0; k < r->servers; k++) {
		rpc_cancel(r->server[k].rpc);
		r->server[k].rpc = NULL;
	}
	block_of(r, BLOCK_ATTR);
	if (r->f->recovery.log)
		block_of(r, BLOCK_LOG);
	decide_some(r);
}
