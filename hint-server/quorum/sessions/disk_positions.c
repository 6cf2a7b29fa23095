/* Core servers that forget (trap A8): a disk that went back to an old image shows itself by a start
 * counter and journal position below those that its heartbeats showed before.
 *
 * The leader logs positions that rose, those of all servers together and at most every SHOWN_EVERY,
 * and answers such a heartbeat once that is applied: what an answered heartbeat showed outlives
 * leaders and power cuts. A log that takes long must not fence anybody: a heartbeat is answered
 * after SHOWN_WAIT, or half a session, all the same. */
#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "common/base/trace.h"
#include "hint-server/quorum/state.h"

#define SHOWN_EVERY (200 * NSEC_MSEC)
#define SHOWN_WAIT NSEC_SEC
#define REFUSED_SHOWN_FOR (3 * NSEC_SEC) /* a refused server asks several times a second */

/* The furthest position that one process of a core server has shown. */
struct disk_position {
	UT_hash_handle hh;
	server_id_t server;
	uint64_t boot, start, journal;
	nsec_t refused_until; /* another process shows less, and this one has not been heard since */
};

static struct disk_position *find(struct hint *h, server_id_t server)
{
	struct disk_position *s;

	HASH_FIND(hh, h->leader->sessions.positions.table, &server, sizeof(server), s);
	return s;
}

static bool remembered(struct hint *h, const struct disk_position *s)
{
	struct catalog_server c;

	/* if the process has a successor, it was compared when that registered */
	return !catalog_server(h->catalog, s->server, &c) || c.boot != s->boot ||
	       (s->start <= c.start && s->journal <= c.journal);
}

bool positions_note(struct hint *h, const struct catalog_session *c, const struct beat *b)
{
	nsec_t wait = MIN(SHOWN_WAIT, h->node.session_timeout / 2);
	struct disk_position *s = find(h, c->server), mine;

	if (!s) {
		s = mem_new(sizeof(*s));
		s->server = c->server;
		HASH_ADD(hh, h->leader->sessions.positions.table, server, sizeof(s->server), s);
	}
	if (s->boot != c->boot)
		s->start = s->journal = 0;
	s->boot = c->boot;
	s->refused_until = 0;
	s->start = MAX(s->start, b->hb.start);
	s->journal = MAX(s->journal, b->hb.journal);
	if (remembered(h, s))
		return true;
	h->leader->sessions.positions.due = true;
	/* Compare with what this heartbeat showed, not with newer ones: if logging takes as long as the time
	 * between two heartbeats, each would otherwise wait for the next. */
	mine = (struct disk_position){
		.server = c->server, .boot = c->boot, .start = b->hb.start, .journal = b->hb.journal};
	if (remembered(h, &mine))
		return true;
	if (hint_now(h) >= b->arrived + wait)
		return true;
	hint_wake(h, b->arrived + wait);
	return false;
}

void positions_log(struct hint *h)
{
	struct positions *all = &h->leader->sessions.positions;
	struct msg op = {.type = MSG_TYPE_op_shown};
	struct disk_position *s, *tmp;
	uint8_t *bytes, *p;

	/* one more entry also helps the catalog to go on marking files */
	if ((!all->due && !catalog_refilling(h->catalog)) || all->logging)
		return;
	if (hint_now(h) < all->next) {
		hint_wake(h, all->next);
		return;
	}
	p = bytes = mem_new(HASH_COUNT(all->table) * CATALOG_SHOWN_BYTES + 1);
	HASH_ITER(hh, all->table, s, tmp) {
		if (remembered(h, s))
			continue;
		put_u32le(p, s->server);
		put_u64le(p + 4, s->boot);
		put_u64le(p + 12, s->start);
		put_u64le(p + 20, s->journal);
		p += CATALOG_SHOWN_BYTES;
	}
	all->due = false;
	if (p > bytes || catalog_refilling(h->catalog)) {
		op.op_shown.slot = 0xffff;
		op.op_shown.shown = (struct span){bytes, (uint32_t)(p - bytes)};
		all->logging = true;
		all->next = hint_now(h) + SHOWN_EVERY;
		propose_own(h, &op);
	}
	mem_free(bytes);
}

void positions_logged(struct hint *h)
{
	h->leader->sessions.positions.logging = false;
}

/* Compares with what this leader has not logged yet. The catalog compares the rest, and recognises other
 * disks. */
bool positions_went_back(struct hint *h, const struct msg_op_session *op)
{
	struct disk_position *s = find(h, op->server);
	struct catalog_server c;

	/* a process forgets nothing while it runs: such a registration only arrived late */
	if (!s || op->kind != SERVER_CORE || op->boot == s->boot || op->start <= 1)
		return false;
	if (!catalog_server(h->catalog, op->server, &c) || c.boot != s->boot || c.disk != op->disk)
		return false;
	if (op->start >= s->start && op->journal >= s->journal)
		return false;
	TRACE("shown.refused server start journal was", op->server, op->start, op->journal,
	      s->journal);
	s->refused_until = hint_now(h) + REFUSED_SHOWN_FOR;
	return true;
}

bool positions_refuse(struct hint *h, server_id_t server)
{
	const struct disk_position *s = find(h, server);

	return s && hint_now(h) < s->refused_until;
}

void positions_drop(struct hint *h)
{
	struct disk_position *s, *tmp;

	HASH_ITER(hh, h->leader->sessions.positions.table, s, tmp) {
		HASH_DEL(h->leader->sessions.positions.table, s);
		mem_free(s);
	}
}
