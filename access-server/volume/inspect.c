/* What the volume says about itself and its files, without changing anything. */
#include "access-server/volume/top.h"

bool vol_has_write_lease(struct volume *v, uint64_t ino)
{
	const struct file *f = file_find(v, ino);

	return f && f->lease.mode == LEASE_EXCLUSIVE;
}

bool vol_leased_attr(struct volume *v, uint64_t ino, struct msg_r_inode *out)
{
	struct file *f = file_find(v, ino);

	if (!f || !f->inode.known || f->lease.mode == LEASE_NONE || f->lease.phase == PHASE_RECOVER ||
	    f->lease.phase == PHASE_RECLAIM || !vol_session_valid(v))
		return false;
	if (f->lease.mode == LEASE_SHARED && !session_shared_valid(v->session))
		return false;
	file_fill_attr(f, out);
	return true;
}

bool vol_cached_attr(struct volume *v, uint64_t ino, struct msg_r_inode *out)
{
	struct file *f;

	vol_enter(v);
	f = vol_session_valid(v) ? file_find(v, ino) : NULL;
	if (!f || !file_attr_stays(f))
		return false;
	file_fill_attr(f, out);
	return true;
}

bool vol_get_held(struct volume *v, uint64_t ino, struct vol_file_stats *out)
{
	const struct file *f = file_find(v, ino);

	if (!f || f->lease.mode != LEASE_EXCLUSIVE || !vol_session_valid(v) || f->lease.phase == PHASE_ASK ||
	    f->lease.phase == PHASE_RECOVER || f->lease.phase == PHASE_RECLAIM)
		return false;
	*out = (struct vol_file_stats){.epoch = f->lease.epoch, .size = f->inode.current.size,
	                               .mtime = f->inode.current.mtime, .pages = f->blocks.pages,
	                               .retained = file_retained(f)};
	return true;
}

bool vol_get_file(struct volume *v, uint64_t ino, struct vol_file_stats *out)
{
	const struct record *r;

	if (!vol_get_held(v, ino, out))
		return false;
	DL_FOREACH2(file_find(v, ino)->blocks.unflushed, r, unext)
		out->unflushed_bytes += r->len;
	return true;
}

unsigned vol_get_open_files(const struct volume *v, struct vol_open_file *out, unsigned max)
{
	unsigned n = 0;

	for (unsigned pass = 0; pass < 2; pass++) {
		for (const struct file *f = v->engine.files; f; f = f->hh.next) {
			if (!f->engine.handles || !file_regular(f) || handles_write(f) != (pass == 0))
				continue;
			if (n < max)
				out[n] = (struct vol_open_file){f->ino, pass == 0};
			n++;
		}
	}
	return n;
}

/* Of the unsynced ones at least some blocks are stale. Neither they nor the attribute record make it more than
 * the file has. */
static uint64_t stale_blocks_of(const struct file *f)
{
	if (!f->inode.known || (stale_empty(&f->blocks.stale) && !f->blocks.unsynced_n))
		return f->blocks.unsynced_n;
	const uint64_t blocks = DIV_UP(f->inode.current.size, file_block_bytes(f));

	return MIN(stale_count(&f->blocks.stale, blocks) + f->blocks.unsynced_n, MAX(blocks, (uint64_t)1));
}

void vol_get_stats(const struct volume *v, struct vol_stats *out)
{
	struct file *f;

	*out = v->stats;
	out->files = HASH_COUNT(v->engine.files);
	out->buffered_bytes = v->blocks.buffered;
	out->held = v->lease.held + v->ledger.inherited_n;
	for (f = v->ledger.wanted; f; f = f->ledger.next)
		out->buffered_bytes += f->ledger.bytes;
	out->stale_blocks = 0;
	for (f = v->lease.held_lru; f; f = f->lease.lru_next)
		out->stale_blocks += stale_blocks_of(f);
}
