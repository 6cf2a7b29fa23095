/* The kernel sends a limited number of asynchronous requests (readahead, direct I/O of libaio and
 * io_uring, writebacks, closes), for all files of the mount together. One file that waits for core servers
 * that are away would soon use them all up, and everybody else's requests would wait with it.
 *
 * So requests that wait for long, and writes that wait for their file's backlog, are not counted: the kernel
 * may send that many more. Requests that are answered in time stay as few as before, since each may bring or
 * want 1 MiB. A read that waits costs next to nothing here. A write costs its data: what all of them hold
 * beyond a quarter of the buffers is counted (P8). */
#include "access-server/fuse/fs_internal.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define LOOK_EVERY (100 * NSEC_MSEC)
#define MANY (BACKGROUND_LEAST / 2) /* with fewer requests under way the limit does not matter */
#define MOST 65535u                 /* the kernel's own limit */

void background_init(struct background *b)
{
	*b = (struct background){.max = -1, .threshold = -1, .told = BACKGROUND_LEAST};
}

void background_open(struct fs *fs)
{
	fs->background.max = mount_control(&fs->connection, "max_background");
	fs->background.threshold = mount_control(&fs->connection, "congestion_threshold");
}

void background_close(struct background *b)
{
	if (b->max >= 0)
		close(b->max);
	if (b->threshold >= 0)
		close(b->threshold);
	background_init(b);
}

static void tell(int fd, unsigned n)
{
	char text[16];
	int len = snprintf(text, sizeof(text), "%u", n);

	(void)!write(fd, text, (size_t)len); /* pwrite(2) fails on these files */
}

static bool is_background(const struct call *c)
{
	return c->fuse && (c->req.op == VOL_READ || c->req.op == VOL_WRITE || c->req.op == VOL_CLOSE);
}

/* How many requests up to that number are still waiting, and how many later ones wait for room. */
static unsigned waiting(const struct fs *fs, uint64_t number)
{
	uint64_t bytes = 0, most = iobuf_budget() / 4;
	const struct call *c;
	unsigned n = 0;

	DL_FOREACH(fs->calls, c) {
		if (n == MOST)
			break;
		if (!is_background(c) || (c->number > number && !vol_waits_for_buffer(&c->req)))
			continue;
		if (c->req.op == VOL_WRITE)
			bytes += c->req.len;
		n += c->req.op != VOL_WRITE || bytes <= most;
	}
	return n;
}

/* Raised in steps, and by twice the number of waiting requests, because the program that sent them probably
 * has more to send. */
static unsigned wanted(unsigned waiting)
{
	return MIN(BACKGROUND_LEAST + ALIGN_UP(2 * waiting, BACKGROUND_LEAST / 2), MOST);
}

nsec_t background_watch(struct fs *fs, nsec_t now)
{
	struct background *b = &fs->background;
	uint64_t old = b->came[BACKGROUND_LOOKS - 1];
	unsigned n;

	if (b->max < 0 || (fs->stats.in_flight < MANY && b->told == BACKGROUND_LEAST))
		return NSEC_NEVER;
	if (now < b->look_at)
		return b->look_at;
	b->look_at = now + LOOK_EVERY;
	memmove(b->came + 1, b->came, sizeof(b->came) - sizeof(*b->came));
	b->came[0] = fs->stats.calls;
	n = wanted(waiting(fs, old));
	if (n == b->told)
		return b->look_at;
	b->told = n;
	tell(b->max, n);
	tell(b->threshold, n / 4 * 3);
	return b->look_at;
}

void background_forget(struct background *b)
{
	b->told = 0;
}
