/* A request as the kernel sent it: its way into libfuse, and those parts of it that libfuse 3.14 hides. */
#include "access-server/fuse/fs_internal.h"

#include <string.h>

static _Thread_local const struct fuse_in_header *raw_request;
static _Thread_local struct saved *raw_saved;
static _Thread_local bool raw_nameless, raw_kill_sgid, raw_again;

const struct fuse_in_header *fs_raw_request(void)
{
	return raw_request;
}

struct saved *fs_raw_saved(void)
{
	return raw_saved;
}

bool fs_raw_again(void)
{
	return raw_again;
}

void fs_raw_take(struct call *c)
{
	c->saved = raw_saved;
	c->req.id = raw_saved->unique;
	/* a copy has one id for two calls */
	c->req.flags |= raw_again && c->req.op != VOL_READ ? VOL_F_RESUBMITTED : 0;
	raw_saved = NULL;
}

bool fs_raw_nameless(void)
{
	return raw_nameless;
}

bool fs_raw_kill_sgid(void)
{
	return raw_kill_sgid;
}

/* Without FUSE_SETXATTR_EXT the name came earlier in the request, and libfuse still expects it there. */
static void shorten_setxattr(struct fs *fs, struct fuse_in_header *in)
{
	struct fuse_setxattr_in *arg = (void *)(in + 1);
	uint8_t *name = (uint8_t *)arg + FUSE_COMPAT_SETXATTR_IN_SIZE;

	if (!(fs->kernel_flags & FUSE_SETXATTR_EXT) || in->len < sizeof(*in) + sizeof(*arg))
		return;
	raw_kill_sgid = arg->setxattr_flags & FUSE_SETXATTR_ACL_KILL_SGID;
	memmove(name, arg + 1, in->len - sizeof(*in) - sizeof(*arg));
	in->len -= (uint32_t)(sizeof(*arg) - FUSE_COMPAT_SETXATTR_IN_SIZE);
}

/* libfuse 3.14 does not know FUSE_TMPFILE, which is FUSE_CREATE in everything but its number: "/" stands
 * in place of a name. */
static void translate(struct fs *fs, struct fuse_in_header *in)
{
	raw_kill_sgid = false;
	if (in->opcode == FUSE_SETXATTR)
		shorten_setxattr(fs, in);
	raw_nameless = in->opcode == FUSE_TMPFILE;
	if (raw_nameless)
		in->opcode = FUSE_CREATE;
}

void fs_process(struct fs *fs, const struct fuse_buf *buf, struct saved *slot, bool again)
{
	if (!serving_on_loop())
		serving_saw(fs, buf->size);
	raw_saved = slot;
	raw_again = again;
	translate(fs, buf->mem);
	raw_request = buf->mem;
	fuse_session_process_buf(fs->session, buf);
	if (raw_saved) /* it was answered without a call */
		saved_free(fs, raw_saved);
	if (raw_request->opcode == FUSE_INIT) { /* the answer has just set the kernel's own limit */
		mount_set_readahead(&fs->connection, fs->config.readahead_kib);
		__atomic_store_n(&fs->serving.ready, true, __ATOMIC_RELEASE);
	}
	raw_request = NULL;
}

/* After this no interrupt function is running, because libfuse calls it with the request's lock held. */
void call_answered(struct call *c)
{
	if (c->fuse)
		fuse_req_interrupt_func(c->fuse, NULL, NULL);
}
