/* Stand-ins (trap A3): after a partial recovery, a server that is out of sync counts for the unflushed records
 * of single blocks. Its stale bit makes the repair copy the block to it first. */
#include "access-server/volume/blocks/writer.h"
#include "common/base/trace.h"

#define BLANK_PATIENCE (10 * NSEC_SEC) /* the leader may still let a site go on alone */

void lag_stand_down(struct block *b, unsigned i)
{
	if (b->stands_in >> i & 1)
		stale_clear(&b->f->blocks.stale, b->no, b->no, i);
	b->stands_in &= (uint8_t)~(1u << i);
}

/* A block has room for one stale bit, and a stand-in that has gone down must not keep it. */
static bool begin_stand_in(struct block *b, unsigned i)
{
	for (unsigned k = 0; k < SLOTS; k++)
		if (stale_get(&b->f->blocks.stale, b->no) >> k & 1 && peer_get(b->f->v, b->server[k])->down)
			lag_stand_down(b, k);
	if (b->stands_in >> i & 1 || b->f->v->now < peer_get(b->f->v, b->server[i])->full_until ||
	    !lag_mark_stale(b->f, b->no, i))
		return false;
	b->stands_in |= (uint8_t)(1u << i);
	TRACE("write.stand_in file block server", b->f->ino, b->no, b->server[i], 0);
	return true;
}

static bool needs_blank(const struct block *b)
{
	const struct file *f = b->f;

	return f->v->now >= f->lease.settle_since + BLANK_PATIENCE &&
	       !slots_contain(~(unsigned)b->blank, f->blocks.usual | file_counted(f));
}

bool lag_stand_in(struct file *f, server_id_t server, bool complete)
{
	struct block *b, *next;
	bool any = false;

	HASH_ITER(hh, f->blocks.table, b, next)
		for (unsigned i = 0; i < SLOTS && b->unflushed; i++) {
			if (b->server[i] != server)
				continue;
			b->blank = (uint8_t)(complete ? b->blank & ~(1u << i) : b->blank | 1u << i);
			if (complete)
				any |= begin_stand_in(b, i);
			else
				lag_stand_down(b, i);
			if (needs_blank(b))
				file_report(f, OUTCOME_UNWRITABLE);
		}
	return any;
}
