/* Answers to the kernel, on the loop. If an answer fails with -ENOENT the caller is gone, and what the answer
 * gave it (a lookup, a handle) is taken back. */
#include "access-server/fuse/fs_internal.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "access-server/fuse/device/caller.h"
#include "access-server/volume/wait.h"
#include "common/base/clock.h"
#include "common/base/mem.h"

/* The I/O size that stat(2) recommends: tools copy files in pieces of it. */
#define BLKSIZE_AFAR (2 * 1024 * 1024) /* if each read costs a round trip to the writer's site */

double seconds(nsec_t ns)
{
	return ns <= 0 ? 0 : (double)ns / (double)NSEC_SEC;
}

/* While pages of an earlier lease are being dropped, the kernel has to ask again before it reads. */
double attr_seconds(struct fs *fs, uint64_t ino, nsec_t valid)
{
	const struct known *k = valid > 0 ? known_find(fs, ino) : NULL;

	return k && k->leftovers ? 0 : seconds(valid);
}

static bool reply_error(struct call *c)
{
	if (c->req.rc == 0)
		return false;
	fuse_reply_err(c->fuse, fs_errno(c->req.rc));
	return true;
}

void reply_none(struct call *c)
{
	fuse_reply_err(c->fuse, fs_errno(c->req.rc));
}

void reply_rmdir(struct call *c)
{
	if (c->req.rc == 0)
		known_removed(c->fs, c->req.attr.ino);
	reply_none(c);
}

void reply_rename(struct call *c)
{
	const struct vol_req *r = &c->req;

	if (r->rc == 0) {
		known_removed(c->fs, r->replaced_ino);
		place_moved(c);
		names_told(c->fs, r->attr.ino, r->new_ino, r->new_name);
		names_told(c->fs, r->exchanged_ino, r->ino, r->name);
	}
	reply_none(c);
}

void reply_allocate(struct call *c)
{
	if (c->req.rc == 0 && !(c->req.flags & (VOL_F_KEEP_SIZE | VOL_F_PUNCH)))
		size_written(c, c->req.off + c->req.len);
	reply_none(c);
}

void reply_sync(struct call *c)
{
	int rc = c->req.rc;

	if (!rc) /* on failure the error is kept for the next one, since the caller may have been interrupted */
		rc = writeback_error(c->fs, c->req.ino, c->req.op == VOL_FSYNC);
	fuse_reply_err(c->fuse, fs_errno(rc));
}

static struct fuse_entry_param entry_of(const struct vol_req *r)
{
	return (struct fuse_entry_param){
		.ino = r->attr.ino,
		.attr = stat_of(&r->attr),
		.attr_timeout = seconds(r->attr_valid),
		.entry_timeout = seconds(r->entry_valid),
	};
}

/* The lookup is counted before the answer, because the kernel may forget the inode right after it. */
void reply_entry(struct call *c)
{
	struct fuse_entry_param e = {.entry_timeout = seconds(c->req.entry_valid)};

	if (c->req.rc == 0 && c->req.out_handle) /* mknod(2) creates a file without opening it */
		call_close_handle(c->fs, c->req.attr.ino, c->req.out_handle);
	if (c->req.op == VOL_LOOKUP && c->req.rc == -ENOENT && c->req.entry_valid > 0) {
		fuse_reply_entry(c->fuse, &e); /* ino 0 tells the kernel that there is no such name */
		return;
	}
	if (reply_error(c))
		return;
	if (place_left(c))
		return;
	size_introduce(c, &c->req.attr);
	e = entry_of(&c->req);
	e.attr_timeout = attr_seconds(c->fs, e.ino, c->req.attr_valid);
	e.generation = known_generation(c->fs, &c->req.attr);
	place_told(c);
	names_told(c->fs, e.ino, c->req.ino, c->req.name);
	if (fuse_reply_entry(c->fuse, &e) == -ENOENT)
		known_forget(c->fs, e.ino, 1);
}

/* Appends bypass the page cache, because the kernel would write them where it believes the end to be.
 * O_DIRECT bypasses it anyway. */
static void fill_open(struct call *c)
{
	bool writes = (c->fi.flags & O_ACCMODE) != O_RDONLY;

	c->fi.direct_io = writes && (c->fi.flags & (O_DIRECT | O_APPEND));
	c->fi.fh = fh_make(c->req.out_handle, c->fi.direct_io, c->fi.flags & O_DSYNC);
	c->fi.keep_cache = c->req.keep_cache;
}

/* The kernel asks to create a file if it knows none of that name. If there is one, another site has just made
 * it. After ESTALE the kernel looks it up, checks permissions, and opens it. */
void reply_create(struct call *c)
{
	struct fuse_entry_param e;

	if (c->req.rc == -EEXIST && !(c->fi.flags & O_EXCL))
		c->req.rc = -ESTALE;
	if (reply_error(c))
		return;
	size_introduce(c, &c->req.attr);
	e = entry_of(&c->req);
	fill_open(c);
	names_told(c->fs, e.ino, c->req.ino, c->req.name);
	if (fuse_reply_create(c->fuse, &e, &c->fi) == -ENOENT) {
		call_close_handle(c->fs, e.ino, c->req.out_handle);
		known_forget(c->fs, e.ino, 1);
	}
}

static void set_size(struct call *c, struct known *k, uint64_t size)
{
	tails_size_set(c, k, size);
	kernel_size_set(&k->size, size);
	append_reset(k);
}

static void send_open(struct call *c)
{
	if (reply_error(c) || fuse_reply_open(c->fuse, &c->fi) == -ENOENT)
		call_close_handle(c->fs, c->req.ino, c->req.out_handle);
}

/* The askers may be busy, or unable to reach the mount. After ESTALE the kernel fetches the attributes itself,
 * which are exact now that the file is recovered, and opens it once more. */
static void on_size_corrected(struct call *getattr)
{
	struct call *c = getattr->open;

	c->fuse = getattr->fuse;
	c->req.rc = getattr->req.rc;
	if (c->req.rc == 0 && !size_corrected(getattr) && c->after_passive)
		c->req.rc = -ESTALE;
	send_open(c);
	call_finish(c);
}

/* Mappings, splices and asynchronous reads use the kernel's size without asking. A GETATTR through the new
 * handle recovers the file, and ends when the kernel has its size. The OPEN stays unfinished meanwhile, so that
 * a successor finds its handle. */
static void correct_size(struct call *c)
{
	struct call *getattr = call_new(c->fuse, VOL_GETATTR, c->req.ino, 0);

	getattr->req.handle = c->req.out_handle;
	getattr->open = c;
	c->fuse = NULL;
	c->submitted = false;
	c->deferred = true;
	vol_unpark(c->fs->volume, &c->req);
	call_continue(getattr, on_size_corrected);
}

void reply_open(struct call *c)
{
	struct known *k;

	if (reply_error(c))
		return;
	fill_open(c);
	k = known_find(c->fs, c->req.ino);
	if (k && c->req.flags & VOL_F_TRUNC) {
		known_set_type(k, S_IFREG); /* it may be adopted */
		set_size(c, k, 0);
		known_set_origin(k, ORIGIN_EXACT);
	} else if (k && size_needs_correction(c->fs, k)) {
		c->after_passive = k->origin == ORIGIN_PASSIVE;
		correct_size(c);
		return;
	}
	send_open(c);
}

void reply_attr(struct call *c)
{
	struct msg_r_inode *a = &c->req.attr;
	struct known *k;
	struct stat st;
	double valid;

	if (reply_error(c))
		return;
	look_told(c);
	size_told(c, a);
	st = stat_of(a);
	if (c->req.remote)
		st.st_blksize = BLKSIZE_AFAR;
	k = c->req.op == VOL_SETATTR ? known_find(c->fs, a->ino) : NULL;
	if (k)
		set_size(c, k, a->size);
	/* The kernel takes the size in an answer to SETATTR even if it has changed since. So it has to ask
	 * again before it reads. */
	valid = k && S_ISREG(a->mode) ? 0 : attr_seconds(c->fs, a->ino, c->req.attr_valid);
	fuse_reply_attr(c->fuse, &st, valid);
}

/* Sent with one writev(2) from the buffer in which the block arrived. libfuse 3.14 could splice, but copies
 * memory into a pipe first: that saves no copy and takes more calls. */
static void reply_bytes(struct call *c, size_t max)
{
	size_t len = MIN((size_t)c->req.out.len, max);

	fuse_reply_buf(c->fuse, (const char *)slice_data(c->req.out), len);
}

void reply_read(struct call *c)
{
	struct known *k;

	if (reply_error(c))
		return;
	k = c->req.out.len < c->req.len ? known_find(c->fs, c->req.ino) : NULL;
	if (k)
		kernel_size_short(&k->size, c->req.off + c->req.out.len);
	reply_bytes(c, c->room);
}

/* The kernel believes that an append was written where it expects the end of the file. If fcntl(2) made the
 * handle an appending one, the write went through the cache, and with a wrong end the pages from there on are
 * wrong. They may be locked until the answer, so they are dropped right after it. */
void reply_write(struct call *c)
{
	const struct vol_req *r = &c->req;

	if (reply_error(c))
		return;
	size_written(c, r->off + r->out_len);
	fuse_reply_write(c->fuse, r->out_len);
	if (r->flags & VOL_F_APPEND && r->out_off != r->off && c->cached)
		drop_pages(c->fs, r->ino, MIN(r->off, r->out_off), 0, NULL);
}

void reply_readlink(struct call *c)
{
	char *text;

	if (reply_error(c))
		return;
	text = mem_new((size_t)c->req.out.len + 1);
	if (c->req.out.len)
		memcpy(text, slice_data(c->req.out), c->req.out.len);
	fuse_reply_readlink(c->fuse, text);
	mem_free(text);
}

#define TRUSTED "trusted."

/* Only administrators may see trusted.* in lists. For single attributes the kernel checks that itself. */
static void hide_trusted(struct call *c)
{
	struct slice *out = &c->req.out;
	uint32_t from = 0, to = 0, len = out->len;
	char *names = len ? (char *)out->buf->data + out->off : NULL;
	bool asked = false, admin = false;

	while (from < len) {
		uint32_t n = (uint32_t)strnlen(names + from, len - from) + 1;
		bool trusted = strncmp(names + from, TRUSTED, sizeof(TRUSTED) - 1) == 0;

		if (trusted && !asked) {
			admin = caller_admin(c->thread);
			asked = true;
		}
		if (!trusted || admin) {
			memmove(names + to, names + from, MIN(n, len - from));
			to += n;
		}
		from += n;
	}
	out->len = MIN(to, len);
}

/* `ls -l` asks for the SELinux label of one file after the other, until it hears that there are no labels. Each
 * of these questions goes to the catalog. */
static bool is_absent_label(const struct call *c)
{
	static const char label[] = "security.selinux";
	struct span name = c->req.name;

	return c->req.op == VOL_GETXATTR && c->req.rc == -ENODATA && name.len == sizeof(label) - 1 &&
	       memcmp(name.p, label, name.len) == 0 && access("/sys/fs/selinux", F_OK) < 0;
}

void reply_xattr(struct call *c)
{
	if (is_absent_label(c))
		c->req.rc = -EOPNOTSUPP;
	if (reply_error(c))
		return;
	if (c->req.op == VOL_LISTXATTR)
		hide_trusted(c);
	if (c->room == 0)
		fuse_reply_xattr(c->fuse, c->req.out.len);
	else if (c->req.out.len > c->room)
		fuse_reply_err(c->fuse, ERANGE);
	else
		reply_bytes(c, c->room);
}

void reply_statfs(struct call *c)
{
	const struct msg_r_statfs *s = &c->req.statfs;
	struct statvfs st = {
		.f_bsize = PAGE_BYTES,
		.f_frsize = PAGE_BYTES,
		.f_blocks = s->total / PAGE_BYTES,
		.f_bfree = (s->free + s->no_room) / PAGE_BYTES,
		.f_bavail = s->free / PAGE_BYTES,
		.f_files = s->files + s->free / PAGE_BYTES,
		.f_ffree = s->free / PAGE_BYTES,
		.f_favail = s->free / PAGE_BYTES,
		.f_namemax = NAME_BYTES_MAX,
	};

	if (s->files_max) {
		st.f_files = s->files_max;
		st.f_ffree = st.f_favail = s->files_max - MIN(s->files_max, s->files);
	}
	if (!reply_error(c))
		fuse_reply_statfs(c->fuse, &st);
}

void reply_lock(struct call *c)
{
	struct flock lock = {
		.l_type = (short)c->req.lock.type,
		.l_whence = SEEK_SET,
		.l_start = (off_t)c->req.lock.start,
		.l_pid = (pid_t)c->req.lock.pid,
	};

	if (reply_error(c))
		return;
	if (c->req.lock.end < (uint64_t)INT64_MAX)
		lock.l_len = (off_t)(c->req.lock.end - c->req.lock.start + 1);
	fuse_reply_lock(c->fuse, &lock);
}

void reply_seek(struct call *c)
{
	if (!reply_error(c))
		fuse_reply_lseek(c->fuse, (off_t)c->req.seek_off);
}
