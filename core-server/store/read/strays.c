/* The scrub of scattered pages: those that only snapshots have, and those of a fragmented block. In the order
 * of its file each would take a seek. So many are noted, and then read in the order of the disk, across gaps.
 *
 * These reads hold no guard, and the pages may have changed or gone since they were noted. A page that fails is
 * therefore only a suspect, which the scrubber reads again in the ordinary way. */
#include "core-server/store/read/strays.h"

#include <stdlib.h>

#include "common/wire/msg.h"
#include "core-server/store/state.h"

#define STRAYS_MAX (128u << 10) /* 6 MiB */
#define GAP_PAGES 32u           /* passing over so many is far quicker than a seek */

struct stray_run {
	struct disk_req io;
	struct strays *all;
	size_t first, end;
};

bool strays_full(const struct strays *t)
{
	return t->n + LEAF_PAGES > STRAYS_MAX;
}

void strays_note(struct strays *t, const struct blk *b, struct table_id id, const struct leaf *l)
{
	for (uint64_t left = l ? l->present : 0; left; left &= left - 1) {
		const unsigned i = (unsigned)__builtin_ctzll(left);

		if (leaf_memory(l, i))
			continue;
		if (t->n == t->max) {
			t->max += MIN(t->max, STRAYS_MAX / 8) + LEAF_PAGES;
			t->v = mem_resize(t->v, t->max, sizeof(*t->v));
		}
		t->v[t->n++] = (struct stray){.key = b->key,
		                              .keep = id.keep,
		                              .sum = l->sum[i],
		                              .loc = l->loc[i],
		                              .page = (uint16_t)(id.leaf * LEAF_PAGES + i),
		                              .suspect = true};
	}
}

static int by_loc(const void *a, const void *b)
{
	const struct stray *x = a, *y = b;

	return x->loc < y->loc ? -1 : x->loc > y->loc;
}

static void on_run(struct disk_req *io)
{
	const struct stray_run *run = container_of(io, struct stray_run, io);
	struct strays *t = run->all;

	for (size_t i = run->first; i < run->end && io->result >= 0; i++) {
		struct stray *p = &t->v[i];
		const uint8_t *bytes = (uint8_t *)io->iov[0].p + (p->loc - t->v[run->first].loc) * PAGE_BYTES;

		p->suspect = page_sum(p->key.file, p->key.block, p->page, bytes) != p->sum;
	}
	if (--t->reading > 0)
		return;
	iobuf_put(t->buffer);
	t->buffer = NULL;
	t->done(t);
}

/* Returns how many pages the run covers, with its gaps. */
static uint32_t next_run(struct strays *t, struct stray_run *run, uint32_t pages)
{
	const uint64_t begin = t->v[t->read].loc;

	*run = (struct stray_run){.all = t, .first = t->read};
	do
		t->read++;
	while (t->read < t->n && loc_real(t->v[t->read].loc) && t->v[t->read].loc - begin < pages &&
	       t->v[t->read].loc - t->v[t->read - 1].loc <= GAP_PAGES &&
	       loc_file(t->v[t->read].loc) == loc_file(begin));
	run->end = t->read;
	return (uint32_t)(t->v[t->read - 1].loc - begin + 1);
}

bool strays_read(struct store *s, struct strays *t, struct scrub_step step)
{
	if (t->read == 0)
		qsort(t->v, t->n, sizeof(*t->v), by_loc);
	if (!loc_real(t->v[t->read].loc)) { /* lost pages come last */
		t->read = t->n;
		return false;
	}
	t->buffer = iobuf_new_reserve(step.pages * PAGE_BYTES);
	t->runs = mem_resize(t->runs, step.runs, sizeof(*t->runs));
	for (uint32_t at = 0;
	     t->reading < step.runs && at < step.pages && t->read < t->n && loc_real(t->v[t->read].loc);) {
		struct stray_run *run = &t->runs[t->reading++];
		const uint32_t pages = next_run(t, run, step.pages - at);

		data_io(s, &run->io, DISK_READ, t->v[run->first].loc, t->buffer->data + (size_t)at * PAGE_BYTES,
		        (size_t)pages * PAGE_BYTES, on_run);
		at += pages;
	}
	return true;
}

bool strays_suspect(struct strays *t, struct stray *out)
{
	while (t->judged < t->read) {
		*out = t->v[t->judged++];
		if (out->suspect && !out->skipped)
			return true;
	}
	if (t->n > 0 && t->read == t->n)
		strays_free(t);
	return false;
}

void strays_skip(struct strays *t, const struct block_key *key, bool retained_too)
{
	for (struct stray *p = t->v + t->judged; p < t->v + t->n; p++)
		if (p->key.file == key->file && p->key.block == key->block)
			p->skipped |= retained_too || !p->keep;
}

void strays_free(struct strays *t)
{
	iobuf_put(t->buffer);
	mem_free(t->v);
	mem_free(t->runs);
	*t = (struct strays){.done = t->done};
}
