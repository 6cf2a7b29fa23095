/* copy_file_range(2) within the datastore, as `cp` and `cat` use it: a READ and then a WRITE, both past the
 * page cache, for one request of the kernel.
 *
 * Linux would copy through its page cache, and a READ for that cannot be told from one for a mapping: it
 * needs a lease on the source. A READ past the cache leaves the lease with a writer in another site (P3 and
 * P4 hold as for O_DIRECT), and its size does not depend on the kernel's readahead.
 *
 * After the answer the kernel discards the destination's pages in the range, dirty or not. If the copy
 * covers only part of a page, a store to a mapping beside it would be lost. Such a copy is refused with
 * EOPNOTSUPP, and the kernel does it through the cache. */
#include "access-server/fuse/fs_internal.h"

/* A longer copy returns a short count. Each part costs a round trip if another site writes the source. */
#define PART_BYTES (4u << 20)
#define PART_BYTES_TIGHT (128u << 10) /* while half of the memory is in use: reads ignore the budget (P8) */

struct destination {
	uint64_t ino, fh, off;
};

/* True if a program here may have a mapping of bytes behind `end`, in the same page. */
static bool ends_within_page(struct fs *fs, uint64_t ino, uint64_t end)
{
	const struct known *k = known_find(fs, ino);

	return end % fs->page_bytes != 0 && (!k || end < k->tails.shown);
}

static void write_part(struct call *read, const struct destination *to)
{
	struct call *c = call_new(read->fuse, VOL_WRITE, to->ino, 0);

	c->req.handle = fh_handle(to->fh);
	c->req.off = to->off;
	c->req.len = read->req.out.len;
	c->req.data = read->req.out;
	read->req.out = (struct slice){0};
	/* The kernel neither syncs a copy, nor says whether the caller may keep setuid. */
	c->req.flags = (fh_syncs(to->fh) ? VOL_F_DSYNC | VOL_F_SYNC : 0) |
	               (fuse_req_ctx(c->fuse)->uid ? VOL_F_KILL_SUID : 0);
	c->req.id = read->req.id;
	c->saved = read->saved;
	read->saved = NULL;
	call_continue(c, reply_write);
}

static void on_read(struct call *c)
{
	struct destination to;

	memcpy(&to, c->text, sizeof(to));
	if (c->req.rc)
		reply_none(c);
	else if (c->req.out.len == 0)
		fuse_reply_write(c->fuse, 0);
	else if (ends_within_page(c->fs, to.ino, to.off + c->req.out.len))
		fuse_reply_err(c->fuse, EOPNOTSUPP);
	else
		write_part(c, &to);
}

/* No byte at all would mean the end of the source. */
static void on_written_before(struct call *c)
{
	if (c->req.rc == 0 && c->req.out_len == 0)
		c->req.rc = -EIO;
	reply_write(c);
}

/* A predecessor has done the write, so only its answer is missing. */
static void answer_again(fuse_req_t fuse, const struct destination *to, size_t len)
{
	struct call *c = call_new(fuse, VOL_WRITE, to->ino, 0);

	c->req.handle = fh_handle(to->fh);
	c->req.off = to->off;
	c->req.len = MIN(len, (size_t)PART_BYTES);
	c->req.flags = fh_syncs(to->fh) ? VOL_F_DSYNC | VOL_F_SYNC : 0;
	call_post(c, on_written_before);
}

void op_copy_file_range(fuse_req_t fuse, fuse_ino_t ino, off_t off, struct fuse_file_info *fi,
                        fuse_ino_t to_ino, off_t to_off, struct fuse_file_info *to_fi, size_t len,
                        int flags UNUSED)
{
	const struct fs *fs = fuse_req_userdata(fuse);
	const struct destination to = {to_ino, to_fi->fh, (uint64_t)to_off};
	struct call *c;

	if (to.off % fs->page_bytes != 0) {
		fuse_reply_err(fuse, EOPNOTSUPP);
		return;
	}
	if (fs_raw_again() && vol_will_resubmit(fs->volume, fs_raw_saved()->unique)) {
		answer_again(fuse, &to, len);
		return;
	}
	c = call_new(fuse, VOL_READ, ino, sizeof(to));
	memcpy(c->text, &to, sizeof(to));
	c->req.handle = fh_handle(fi->fh);
	c->req.off = (uint64_t)off;
	c->req.len = MIN(len, (size_t)(iobuf_used() <= iobuf_budget() / 2 ? PART_BYTES : PART_BYTES_TIGHT));
	call_post(c, on_read);
}
