/* A successor's mount: the requests that its predecessor has read and not answered (saved.h).
 *
 * They run again in the order in which the kernel has sent them, before any new one is read. The volume knows
 * which of them it has carried out already.
 *
 * After repeated crashes the server is *careful*: it runs one at a time, and marks it. If it crashes all the
 * same, its successor answers the marked one with EIO. A request that takes long is not waited for, since it
 * may need a later one. */
#include "access-server/fuse/fs_internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"

#define MARKED_FOR (2 * NSEC_SEC)
#define LOCK_MARKED_FOR (200 * NSEC_MSEC) /* it may wait for ever */
#define CAREFUL_FOR (20 * NSEC_SEC)
#define LOOK_EVERY NSEC_MSEC

static const struct fuse_in_header *header_of(const struct saved *slot)
{
	return (const struct fuse_in_header *)(const void *)slot->head;
}

static int answer_error(struct fs *fs, uint64_t unique, int error)
{
	const struct fuse_out_header out = {.len = sizeof(out), .error = -error, .unique = unique};

	return write(fuse_session_fd(fs->session), &out, sizeof(out)) < 0 ? -errno : 0;
}

/* This is an answer to its interrupt. If there was one, which may be lost, the kernel sends it again. */
static bool kernel_waits(struct fs *fs, uint64_t unique)
{
	const int rc = answer_error(fs, unique | 1, EAGAIN);

	return rc == 0 || rc == -EINVAL;
}

static const struct fuse_write_in *write_of(const struct saved *slot)
{
	return (const void *)(header_of(slot) + 1);
}

static bool is_writeback(const struct saved *slot)
{
	return header_of(slot)->opcode == FUSE_WRITE && write_of(slot)->write_flags & FUSE_WRITE_CACHE;
}

/* --- finding them --- */

static int by_unique(const void *a, const void *b)
{
	const uint64_t x = (*(struct saved *const *)a)->unique, y = (*(struct saved *const *)b)->unique;

	return (x > y) - (x < y);
}

static void take_slots(struct fs *fs)
{
	struct saved_mount *m = fs->saving.memory;
	struct inherited *in = &fs->inherited;

	in->request = mem_new_array(m->slots + SAVED_READERS, sizeof(struct saved *));
	for (struct saved *slot = m->slot; slot < m->slot + m->slots; slot++) {
		if (!slot->unique || !saved_runs_again(kernel_waits(fs, slot->unique), is_writeback(slot))) {
			slot->unique = 0;
			saved_list_free(fs, slot);
			continue;
		}
		if (slot->place)
			(void)iobuf_adopt(slot->place);
		in->request[in->n++] = slot;
	}
}

static bool has_slot(const struct inherited *in, uint64_t unique)
{
	for (size_t i = 0; i < in->n; i++)
		if (in->request[i]->unique == unique)
			return true;
	return false;
}

/* If the kernel waits for a request in a buffer, it has copied all of it. */
static void take_buffers(struct fs *fs)
{
	struct saved_mount *m = fs->saving.memory;
	struct inherited *in = &fs->inherited;

	for (unsigned i = 0; i < SAVED_READERS; i++) {
		const struct fuse_in_header *h = (const void *)m->buffer[i];

		if (m->reading[i] && h->unique && h->opcode != FUSE_INTERRUPT && !has_slot(in, h->unique) &&
		    kernel_waits(fs, h->unique)) {
			in->request[in->n] = saved_put(fs, h);
			in->n += in->request[in->n] != NULL;
		}
		__atomic_store_n(&m->reading[i], false, __ATOMIC_SEQ_CST);
	}
}

static bool refuse_marked(struct fs *fs)
{
	struct inherited *in = &fs->inherited;
	const struct fuse_in_header *h;
	size_t i = 0;

	while (i < in->n && in->request[i]->unique != fs->saving.memory->marked)
		i++;
	if (i == in->n)
		return false;
	h = header_of(in->request[i]);
	log_error("mount.poison",
	          "request %" PRIu64 " (FUSE operation %" PRIu32 " on inode %" PRIu64 ", of process %" PRIu32
	          ") crashes the server, and gets EIO. Report this, with the log",
	          h->unique, h->opcode, h->nodeid, h->pid);
	if (is_writeback(in->request[i]))
		vol_fail_writers(fs->volume, h->nodeid);
	else if (h->opcode == FUSE_WRITE && write_of(in->request[i])->write_flags & FUSE_WRITE_LOCKOWNER)
		failed_writes_refused(fs, h->nodeid, fh_handle(write_of(in->request[i])->fh));
	(void)answer_error(fs, h->unique, EIO);
	saved_free(fs, in->request[i]);
	in->request[i] = in->request[--in->n];
	return true;
}

/* libfuse refuses everything before it has seen FUSE_INIT. The kernel ignores a second answer. */
static void init_again(struct fs *fs)
{
	const struct saved_mount *m = fs->saving.memory;
	uint64_t init[ARRAY_LEN(m->init)];

	if (!m->init_len || fs->serving.ready)
		return;
	memcpy(init, m->init, sizeof(init));
	serving_run_here(fs, &(struct fuse_buf){.mem = init, .size = m->init_len}, NULL);
}

void inherit_prepare(struct fs *fs)
{
	take_slots(fs);
	init_again(fs);
}

bool inherit_blame(struct fs *fs, bool blame)
{
	const bool blamed = blame && refuse_marked(fs);

	fs->saving.memory->marked = 0;
	return blamed;
}

/* --- running them --- */

static void run(struct fs *fs, struct saved *slot)
{
	const bool whole = header_of(slot)->opcode != FUSE_WRITE; /* its data stays where it is */
	uint8_t *bytes = mem_new(whole ? slot->len : slot->head_len);

	memcpy(bytes, slot->head, slot->head_len);
	if (whole && slot->place)
		memcpy(bytes + slot->head_len, iobuf_at(slot->place)->data, slot->len - slot->head_len);
	serving_run_here(fs, &(struct fuse_buf){.mem = bytes, .size = slot->len}, slot);
	mem_free(bytes);
}

void inherit_begin(struct fs *fs, bool careful)
{
	struct inherited *in = &fs->inherited;

	serving_enter(true); /* no thread would free memory for these */
	take_buffers(fs);
	serving_enter(false);
	init_again(fs);
	qsort(in->request, in->n, sizeof(struct saved *), by_unique);
	for (size_t i = 0; i < in->n; i++)
		(void)vol_will_resubmit(fs->volume, in->request[i]->unique);
	in->careful_until = careful ? clock_boottime() + CAREFUL_FOR : 0;
	(void)inherit_watch(fs, clock_boottime());
}

nsec_t inherit_watch(struct fs *fs, nsec_t now)
{
	struct saved_mount *m = fs->saving.memory;
	struct inherited *in = &fs->inherited;
	const bool careful = now < in->careful_until && !fs->stopping;

	if (!in->request)
		return NSEC_NEVER;
	while (!(careful && m->marked && now < in->marked_until) && in->next < in->n) {
		struct saved *slot = in->request[in->next++];

		in->marked_until =
			now + (header_of(slot)->opcode == FUSE_SETLKW ? LOCK_MARKED_FOR : MARKED_FOR);
		__atomic_store_n(&m->marked, careful ? slot->unique : 0, __ATOMIC_SEQ_CST);
		run(fs, slot);
	}
	if (careful && m->marked && now < in->marked_until)
		return now + LOOK_EVERY;
	m->marked = 0;
	mem_free(in->request);
	in->request = NULL;
	vol_resubmit_done(fs->volume);
	fs_start_threads(fs);
	return now;
}
