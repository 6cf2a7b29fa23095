/* Pages that no replica can read, since every one that counts has them bad or is away (P7).
 *
 * Reading such a page gives EIO; the rest of the block is served. Writing the whole page ends that, since
 * core servers accept it whatever was there before. A part of it cannot be written, because nobody knows
 * the rest. The list here is only a memory, kept for files that are held exclusively or being recovered:
 * it saves trying again, and goes to the log and to the administrator. A file that ends within such a page
 * keeps it until it is cut or grows. */
#include "access-server/volume/blocks/writer.h"
#include "common/base/trace.h"

#define TRIED_ACCEPTING (1u << SLOTS)
#define REFUSALS_MAX 2 /* a lease can end before repair has found the page on a stale replica */

static struct unreadable_page *find(const struct file *f, uint64_t no, uint32_t page)
{
	for (unsigned i = 0; i < f->blocks.unreadable_n; i++)
		if (f->blocks.unreadable[i].no == no && f->blocks.unreadable[i].page == page)
			return &f->blocks.unreadable[i];
	return NULL;
}

bool unreadable_has(const struct file *f, uint64_t no, uint32_t page)
{
	return find(f, no, page) != NULL;
}

void unreadable_add(struct file *f, uint64_t no, uint32_t page)
{
	if (f->blocks.unreadable_n == UNREADABLE_MAX || find(f, no, page))
		return;
	f->blocks.unreadable =
	    mem_resize(f->blocks.unreadable, f->blocks.unreadable_n + 1, sizeof(*f->blocks.unreadable));
	f->blocks.unreadable[f->blocks.unreadable_n++] = (struct unreadable_page){no, page};
	f->v->stats.lost_pages++;
	TRACE("volume.lost_page file block page", f->ino, no, page, 0);
	vol_log(f->v, "volume.lost_page",
	        "file=%" PRIu64 " block=%" PRIu64 " page=%u offset=%" PRIu64
	        ": bad on every replica that can be reached: reads of it fail until it is written again",
	        f->ino, no, page, no * file_block_bytes(f) + (uint64_t)page * PAGE_BYTES);
}

static void drop(struct file *f, unsigned i)
{
	f->blocks.unreadable[i] = f->blocks.unreadable[--f->blocks.unreadable_n];
}

/* [off, off + len) of the block will be overwritten, so whole pages in it can be read again. */
void unreadable_written(struct file *f, uint64_t no, uint32_t off, uint32_t len)
{
	for (unsigned i = 0; i < f->blocks.unreadable_n;) {
		uint32_t at = f->blocks.unreadable[i].page * PAGE_BYTES;

		if (f->blocks.unreadable[i].no == no && off <= at && at + PAGE_BYTES <= off + len)
			drop(f, i);
		else
			i++;
	}
}

bool unreadable_in_part(const struct file *f, uint64_t off, uint64_t end)
{
	for (unsigned i = 0; i < f->blocks.unreadable_n; i++) {
		uint64_t at = f->blocks.unreadable[i].no * file_block_bytes(f) +
		              (uint64_t)f->blocks.unreadable[i].page * PAGE_BYTES;

		if (f->blocks.unreadable[i].no >= BLOCK_LOG || at >= end || at + PAGE_BYTES <= off)
			continue;
		if (off > at || end < at + PAGE_BYTES)
			return true;
	}
	return false;
}

void unreadable_edge_refused(const struct record *zeros)
{
	struct file *f = zeros->b->f;
	struct vol_blocks *all = &f->v->blocks;
	const uint32_t page = zeros->off / PAGE_BYTES;

	if (zeros->off % PAGE_BYTES && unreadable_has(f, zeros->b->no, page))
		all->lost_edge[all->next_lost_edge++ % LOST_EDGES_MAX] =
		    (struct lost_edge){f->ino, zeros->b->no, page, zeros->before};
}

void unreadable_edge_recall(struct file *f, uint64_t no, struct version version)
{
	const struct lost_edge *all = f->v->blocks.lost_edge;

	for (const struct lost_edge *e = all; e < all + MIN(f->v->blocks.next_lost_edge, LOST_EDGES_MAX); e++)
		if (e->ino == f->ino && e->no == no && version_eq(e->version, version))
			unreadable_add(f, no, e->page);
}

void unreadable_edges_forget(struct volume *v)
{
	v->blocks.next_lost_edge = 0;
}

static struct refused_intent *find_refused(const struct file *f)
{
	for (unsigned i = 0; i < REFUSED_INTENTS_MAX; i++)
		if (f->v->blocks.refused[i].ino == f->ino)
			return &f->v->blocks.refused[i];
	return NULL;
}

void unreadable_refuses(struct file *f, struct version intent)
{
	struct vol_blocks *all = &f->v->blocks;
	struct refused_intent *r = find_refused(f);

	if (!r)
		r = &all->refused[all->next_refused++ % REFUSED_INTENTS_MAX];
	else if (r->epoch == f->lease.epoch)
		return;
	if (r->ino != f->ino || !version_eq(r->version, intent))
		*r = (struct refused_intent){.ino = f->ino, .version = intent};
	r->epoch = f->lease.epoch;
	r->leases++;
}

bool unreadable_stops_replay(struct file *f, struct version intent, unsigned slots, bool accepting)
{
	struct refused_intent *r = find_refused(f);
	const unsigned with = slots | (accepting ? TRIED_ACCEPTING : 0);

	if (!r || !version_eq(r->version, intent))
		return false;
	if (with & ~(unsigned)r->tried)
		r->leases = 0;
	r->tried = (uint8_t)with;
	return r->leases >= REFUSALS_MAX;
}

/* Others may write these pages, or replicas that have them may come back. */
void unreadable_forget(struct file *f)
{
	mem_free(f->blocks.unreadable);
	f->blocks.unreadable = NULL;
	f->blocks.unreadable_n = 0;
}
