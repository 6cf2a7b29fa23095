/* The life of a call: posted by a serving thread, submitted and answered on the loop. */
#include "access-server/fuse/fs_internal.h"

#include "access-server/fuse/device/caller.h"
#include "access-server/volume/wait.h"
#include "common/base/clock.h"
#include "common/base/mem.h"

#define WATCH_EVERY (200 * NSEC_MSEC)
#define EAGER_WITHIN (NSEC_MSEC / 4)
#define EAGER_FOR NSEC_MSEC
#define EAGER_CALLS_MAX 2 /* with more, the loop has enough to do without polling */

struct call *call_new(fuse_req_t fuse, enum vol_op op, uint64_t ino, size_t text_bytes)
{
	struct call *c = mem_new(sizeof(*c) + text_bytes);

	c->fs = fuse_req_userdata(fuse);
	c->fuse = fuse;
	c->thread = fuse_req_ctx(fuse)->pid;
	c->req.op = op;
	c->req.front = fs_front(c->fs);
	c->req.ino = ino_of_node(c->fs, ino);
	return c;
}

static void call_free(struct call *c)
{
	iobuf_put(c->req.data.buf);
	iobuf_put(c->req.out.buf);
	iobuf_put(c->req.prefetch.data.buf);
	pages_call_free(c);
	mem_free(c);
}

static void unwatch(struct call *c)
{
	if (!c->watched)
		return;
	c->watched = false;
	c->fs->watched--;
}

static void read_begins(struct reading *r, uint64_t len)
{
	r->calls++;
	r->eager = len <= FS_LARGE_BYTES && clock_boottime() - r->answered < EAGER_WITHIN;
}

static void read_ends(struct reading *r)
{
	r->calls--;
	r->answered = clock_boottime();
}

bool fs_expects(const struct fs *fs, nsec_t now)
{
	const struct reading *r = &fs->reading;

	return r->eager && r->calls <= EAGER_CALLS_MAX && now - r->answered < EAGER_FOR;
}

/* An interrupt of the call may still be on its way to the loop. Whichever comes last, that or the answer,
 * frees the call. */
void call_finish(struct call *c)
{
	c->replied = true;
	if (c->saved) /* first, or a successor would run it again without its result */
		saved_free(c->fs, c->saved);
	if (c->fs->volume) {
		vol_unpark(c->fs->volume, &c->req);
		vol_reply_sent(c->fs->volume, &c->req);
	}
	unwatch(c);
	size_changed(c);
	c->fs->stats.in_flight--;
	if (c->req.op == VOL_READ)
		read_ends(&c->fs->reading);
	DL_DELETE(c->fs->calls, c);
	if (!c->interrupt_posted || c->interrupted)
		call_free(c);
}

void calls_abandon(struct fs *fs)
{
	while (fs->calls) {
		struct call *c = fs->calls;

		if (c->fuse)
			fuse_reply_err(c->fuse, ENOTCONN);
		c->interrupt_posted = false; /* the mailbox is closed: no interrupt is on its way any more */
		call_finish(c);
	}
}

void call_reply(struct call *c)
{
	c->reply(c);
	pages_answered(c);
	call_finish(c);
}

static void on_done(struct vol_req *req)
{
	struct call *c = container_of(req, struct call, req);
	bool held;

	/* Whatever keeps the reply back from here on waits for the kernel, and may also free the call. */
	vol_park(c->fs->volume, req, WAIT_INVALIDATION);
	if (size_holds(c) || look_is_late(c))
		return;
	call_answered(c);
	if (c->failed && req->rc == -EINTR)
		req->rc = -EIO;
	if (req->privs_cleared)
		drop_attributes(c->fs, req->ino); /* after a write the kernel would go on with the old mode */
	failed_writes_done(c);
	taking_limits(c);
	held = tails_hold(c);
	if (pages_hold(c) || held)
		return;
	c->reply(c);
	if (c->deferred)
		return;
	pages_answered(c);
	call_finish(c);
}

/* False for a handle that the server closes by itself, and for a writeback: its data must not be dropped. */
static bool has_caller(const struct call *c)
{
	return c->fuse && !call_is_writeback(c);
}

void call_submit(struct call *c)
{
	vol_unpark(c->fs->volume, &c->req);
	if (!c->append && append_holds(c)) {
		vol_park(c->fs->volume, &c->req, WAIT_ORDER);
		return;
	}
	c->submitted = true;
	vol_submit(c->fs->volume, &c->req);
	if (c->ended && has_caller(c))
		vol_interrupt(c->fs->volume, &c->req);
}

static void deliver_call(struct letter *letter)
{
	struct call *c = container_of(letter, struct call, letter);

	c->number = ++c->fs->stats.calls;
	c->fs->stats.in_flight++;
	if (c->req.op == VOL_READ)
		read_begins(&c->fs->reading, c->req.len);
	DL_APPEND(c->fs->calls, c);
	c->req.done = on_done;
	if (size_asked(c))
		return;
	size_allow_passive(c);
	size_changer(c);
	look_begins(c);
	pages_begin(c);
	tails_begin(c);
	if (call_is_writeback(c))
		writeback_begin(c);
	failed_writes_begin(c);
	if (writeback_holds(c))
		vol_park(c->fs->volume, &c->req, WAIT_ORDER);
	else
		call_submit(c);
}

/* True if a program waits for this call, and the call waits for writebacks. */
static bool is_held(const struct call *c)
{
	return c->waits && has_caller(c) && c->req.op != VOL_CLOSE;
}

static void end_held(struct call *c)
{
	writeback_leave(c);
	vol_unpark(c->fs->volume, &c->req);
	c->req.rc = -EINTR;
	on_done(&c->req);
}

/* The caller is about to die, so nobody needs the answer. */
static void end_waiting(struct call *c)
{
	unwatch(c);
	c->ended = true;
	if (c->submitted && has_caller(c)) {
		vol_interrupt(c->fs->volume, &c->req);
	} else if (is_held(c)) {
		end_held(c);
	}
}

/* Programs do not expect EINTR from a filesystem. Those that use many signals, such as QEMU or runtimes with
 * timers, would fail whenever something takes long. So only a signal that ends the process ends its waiting,
 * as on other filesystems; waiting for a lock ends with any signal, as POSIX says. The kernel reports only
 * the first signal. If that is harmless, fs_watch() checks until the answer is there whether a deadly one has
 * followed. */
static bool ends_waiting(const struct call *c)
{
	return (c->req.op == VOL_SETLK && (c->req.flags & VOL_F_WAIT)) || caller_dying(c->thread);
}

static void deliver_interrupt(struct letter *letter)
{
	struct call *c = container_of(letter, struct call, interrupt);

	c->fs->stats.interrupts++;
	c->interrupted = true;
	if (c->replied) {
		call_free(c);
	} else if (ends_waiting(c)) {
		end_waiting(c);
	} else if (c->fuse) {
		c->watched = true;
		c->fs->watched++;
	}
}

nsec_t calls_watch(struct fs *fs, nsec_t now)
{
	struct call *c, *next;

	if (!fs->watched)
		return NSEC_NEVER;
	if (now < fs->watch_at)
		return fs->watch_at;
	DL_FOREACH_SAFE(fs->calls, c, next)
		if (c->watched && caller_dying(c->thread))
			end_waiting(c);
	fs->watch_at = now + WATCH_EVERY;
	return fs->watched ? fs->watch_at : NSEC_NEVER;
}

/* Writebacks are left alone: no program waits for them, and their data must not be dropped. */
void fs_fail_waiting(struct fs *fs)
{
	struct call *c, *next;

	DL_FOREACH_SAFE(fs->calls, c, next) {
		if (!has_caller(c) || !(c->submitted || is_held(c)) || c->failed || c->req.op == VOL_CLOSE)
			continue;
		if (c->deferred)
			continue;
		c->failed = true;
		if (is_held(c))
			end_held(c);
		else
			vol_interrupt(fs->volume, &c->req);
	}
}

/* Runs on a serving thread that holds libfuse's lock of the request. The kernel sends a second FUSE_INTERRUPT
 * only after an answer of -EAGAIN, which this server never gives. */
static void on_interrupt(fuse_req_t fuse, void *data)
{
	struct call *c = data;

	(void)fuse;
	if (c->interrupt_posted)
		return;
	c->interrupt_posted = true;
	mailbox_post(&c->fs->mailbox, &c->interrupt, deliver_interrupt);
}

void call_post(struct call *c, void (*reply)(struct call *c))
{
	fs_raw_take(c);
	c->reply = reply;
	fuse_req_interrupt_func(c->fuse, on_interrupt, c);
	fs_post(c->fs, &c->letter, deliver_call);
}

/* If the request was interrupted during its earlier call, libfuse tells this one at once. */
void call_continue(struct call *c, void (*reply)(struct call *c))
{
	c->reply = reply;
	fuse_req_interrupt_func(c->fuse, on_interrupt, c);
	deliver_call(&c->letter);
}

static void reply_nobody(struct call *c)
{
	(void)c;
}

void call_close_handle(struct fs *fs, uint64_t ino, uint64_t handle)
{
	struct call *c = mem_new(sizeof(*c));

	c->fs = fs;
	c->req.op = VOL_CLOSE;
	c->req.ino = ino;
	c->req.handle = handle;
	c->reply = reply_nobody;
	deliver_call(&c->letter);
}

int fs_errno(int rc)
{
	if (rc == ERR_FENCED || rc == ERR_CORRUPT)
		return EIO;
	return rc < 0 && rc > -1000 ? -rc : rc == 0 ? 0 : EIO;
}
