/* What stays of a block that was evicted from its file's table: its version and its page counts, in 24 bytes.
 * A write to such a block needs no LIST, so a host can write all over far more data than the tables cover.
 *
 * Only block.c sees these entries. To the other rooms an evicted block is simply not in the table.
 *
 * Invariants:
 * - A block is in the table or here, never in both: block_get() takes its entry out. A block changes only while
 *   it is in the table, and entries end with the lease, so an entry is never out of date.
 * - No entry is dropped while a LIST that covers its block is under way, since the answer may be older. */
#include "access-server/volume/blocks/writer.h"
#include "common/base/trace.h"

#define CHUNK_BLOCKS 64
#define TRIM_MAX 8192 /* chunks that one call looks at: as many as blocks_evict() can add */

struct evicted {
	struct version version;
	uint32_t retained; /* or RETAINED_UNKNOWN */
	uint32_t pages;
};

struct evicted_chunk {
	UT_hash_handle hh;
	struct evicted_chunk *prev, *next; /* in vol_blocks.chunk_lru */
	struct file *f;
	uint64_t first;   /* block number */
	uint64_t present; /* a bit for each entry */
	struct evicted entry[CHUNK_BLOCKS];
};

static uint64_t bit_of(uint64_t no)
{
	return (uint64_t)1 << no % CHUNK_BLOCKS;
}

static struct evicted_chunk *chunk_find(const struct file *f, uint64_t no)
{
	const uint64_t first = no - no % CHUNK_BLOCKS;
	struct evicted_chunk *c;

	HASH_FIND(hh, f->blocks.evicted, &first, sizeof(first), c);
	return c;
}

static struct evicted_chunk *chunk_new(struct file *f, uint64_t no)
{
	struct evicted_chunk *c = mem_new(sizeof(*c));

	c->f = f;
	c->first = no - no % CHUNK_BLOCKS;
	HASH_ADD(hh, f->blocks.evicted, first, sizeof(c->first), c);
	DL_APPEND(f->v->blocks.chunk_lru, c);
	f->v->blocks.chunks++;
	return c;
}

static void chunk_free(struct evicted_chunk *c)
{
	struct volume *v = c->f->v;

	CHECK(v->blocks.chunks > 0);
	DL_DELETE(v->blocks.chunk_lru, c);
	v->blocks.chunks--;
	HASH_DEL(c->f->blocks.evicted, c);
	mem_free(c);
}

static void chunk_touch(struct evicted_chunk *c)
{
	DL_DELETE(c->f->v->blocks.chunk_lru, c);
	DL_APPEND(c->f->v->blocks.chunk_lru, c);
}

void evicted_add(const struct block *b)
{
	struct evicted_chunk *c = chunk_find(b->f, b->no);

	if (c)
		chunk_touch(c);
	else
		c = chunk_new(b->f, b->no);
	CHECK(b->known && !b->records && !(c->present & bit_of(b->no)));
	c->present |= bit_of(b->no);
	c->entry[b->no % CHUNK_BLOCKS] =
		(struct evicted){b->version, b->retained_known ? b->retained : RETAINED_UNKNOWN, b->pages};
}

bool evicted_has(const struct file *f, uint64_t no)
{
	const struct evicted_chunk *c = chunk_find(f, no);

	return c && (c->present & bit_of(no));
}

void evicted_restore(struct block *b)
{
	struct evicted_chunk *c = chunk_find(b->f, b->no);
	const struct evicted *e;

	if (!c || !(c->present & bit_of(b->no)))
		return;
	e = &c->entry[b->no % CHUNK_BLOCKS];
	TRACE("volume.restored file block epoch n", b->f->ino, b->no, e->version.epoch, e->version.n);
	block_learnt(b, e->version, e->pages);
	retained_listed(b, e->version, e->retained);
	c->present &= ~bit_of(b->no);
	if (c->present)
		chunk_touch(c);
	else
		chunk_free(c);
}

void evicted_set_retained(struct file *f, uint64_t no, uint32_t retained)
{
	struct evicted_chunk *c = chunk_find(f, no);

	if (c)
		c->entry[no % CHUNK_BLOCKS].retained = retained;
}

void evicted_forget_retained(struct file *f)
{
	for (struct evicted_chunk *c = f->blocks.evicted; c; c = c->hh.next)
		for (unsigned i = 0; i < CHUNK_BLOCKS; i++)
			c->entry[i].retained = RETAINED_UNKNOWN;
}

void evicted_trim(struct volume *v)
{
	const unsigned max = DIV_UP(v->config.evicted_blocks_max, CHUNK_BLOCKS);

	for (unsigned left = MIN(v->blocks.chunks, (unsigned)TRIM_MAX); left && v->blocks.chunks > max;
	     left--) {
		struct evicted_chunk *c = v->blocks.chunk_lru;

		if (learns_cover(c->f, c->first, c->first + (CHUNK_BLOCKS - 1)))
			chunk_touch(c);
		else
			chunk_free(c);
	}
}

void evicted_drop(struct file *f)
{
	while (f->blocks.evicted)
		chunk_free(f->blocks.evicted);
}
