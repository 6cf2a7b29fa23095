/* Reads the kernel's requests, saves them (saved.h) and answers them, so that a kill at any instant fails none.
 * On any thread. */
#include "access-server/fuse/fs_internal.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "access-server/fuse/device/caller.h"
#include "common/base/hash.h"
#include "common/base/mem.h"
#include "common/ledger/write_sum.h"

#define WRITE_HEAD_BYTES (sizeof(struct fuse_in_header) + sizeof(struct fuse_write_in))

static_assert(SAVED_READERS == FS_THREADS_MAX + 1 && sizeof(struct saved) == 256, "LEDGER_FORMAT");

static void store(uint64_t *field, uint64_t value)
{
	__atomic_store_n(field, value, __ATOMIC_RELEASE);
	__atomic_signal_fence(__ATOMIC_SEQ_CST);
}

/* --- slots --- */

static struct saved *slot_take(struct saving *s)
{
	struct saved *slot;

	pthread_mutex_lock(&s->lock);
	if (s->free_n > 0) {
		slot = &s->memory->slot[s->free[--s->free_n]];
	} else {
		CHECK(s->memory->slots < SAVED_MAX);
		slot = &s->memory->slot[s->memory->slots++];
	}
	pthread_mutex_unlock(&s->lock);
	return slot;
}

void saved_list_free(struct fs *fs, struct saved *slot)
{
	struct saving *s = &fs->saving;

	pthread_mutex_lock(&s->lock);
	if (s->free_n == s->free_capacity) {
		s->free_capacity = MAX(2 * s->free_capacity, 256u);
		s->free = mem_resize(s->free, s->free_capacity, sizeof(*s->free));
	}
	s->free[s->free_n++] = (uint32_t)(slot - s->memory->slot);
	pthread_mutex_unlock(&s->lock);
}

void saved_free(struct fs *fs, struct saved *slot)
{
	if (slot->unique == __atomic_load_n(&fs->saving.memory->marked, __ATOMIC_RELAXED))
		store(&fs->saving.memory->marked, 0);
	store(&slot->unique, 0);
	if (slot->place)
		iobuf_put(iobuf_at(slot->place));
	saved_list_free(fs, slot);
}

/* Memory for a write. If the budget is used up this thread waits (P8) until the volume has written something;
 * if this is the loop, it lets threads read instead. But the last thread that is awake takes memory from the
 * reserve, since interrupts must still be read: otherwise nobody could kill a program that waits for a fenced
 * volume. While the server stops all threads do so, because no memory gets free any more. */
static struct iobuf *write_buffer(struct fs *fs, uint32_t bytes)
{
	const struct timespec pause = {.tv_nsec = 2 * 1000 * 1000};
	struct iobuf *b = iobuf_new_shared(bytes);

	if (!b && serving_on_loop()) {
		fs->serving.no_memory = true;
		return iobuf_new_shared_reserve(bytes);
	}
	while (!b) {
		unsigned before = __atomic_fetch_add(&fs->threads_waiting, 1, __ATOMIC_RELAXED);

		if (before + 1 >= fs->threads || fuse_session_exited(fs->session))
			b = iobuf_new_shared_reserve(bytes);
		else
			nanosleep(&pause, NULL);
		__atomic_fetch_sub(&fs->threads_waiting, 1, __ATOMIC_RELAXED);
		if (!b)
			b = iobuf_new_shared(bytes);
	}
	return b;
}

/* The later pieces of an asynchronous append wait for this one, and may have all memory (appends_sys.c). */
static bool may_wait_for_memory(const struct fuse_in_header *in)
{
	const struct fuse_write_in *write = (const void *)(in + 1);

	return in->opcode == FUSE_WRITE &&
	       !(write->flags & O_APPEND && write->write_flags & FUSE_WRITE_LOCKOWNER);
}

static struct saved_sum *sum_in(const struct saved *write)
{
	return (struct saved_sum *)((uintptr_t)write->head + WRITE_HEAD_BYTES);
}

uint64_t saved_sum(const struct saved *write)
{
	return sum_in(write)->mark == ~write->unique ? sum_in(write)->sum : 0;
}

void saved_forget_sum(struct saved *write)
{
	store(&sum_in(write)->mark, 0);
}

/* Of the last write that this thread has read. libfuse has no way to pass them on to op_write(). */
static _Thread_local struct {
	uint64_t unique;
	uint32_t pages;
	uint64_t sums[WRITE_SUM_PAGES_MAX];
} arrived;

struct span saved_page_sums(const struct saved *write)
{
	const uint32_t pages = arrived.unique == write->unique ? arrived.pages : 0;

	return (struct span){(const uint8_t *)arrived.sums, pages * (uint32_t)sizeof(*arrived.sums)};
}

/* The offset of an append is not known yet, and the data of a writeback may still change (page_tails_sys.c). */
static uint64_t sum_on_arrival(const struct fs *fs, const struct fuse_in_header *in)
{
	const struct fuse_write_in *write = (const void *)(in + 1);
	const struct span data = {(const uint8_t *)(write + 1), in->len - (uint32_t)WRITE_HEAD_BYTES};
	const bool by_pages = !(write->flags & O_APPEND) && !(write->write_flags & FUSE_WRITE_CACHE) &&
	                      levels_cluster_on_thread(fs->config.levels) >= LEVEL_PAGE_SUMS;

	arrived.unique = in->unique;
	arrived.pages = by_pages ? write_sum_pages(write->offset, data.len) : 0;
	if (arrived.pages == 0)
		return hash64(data.p, data.len);
	return write_sum_by_pages(ino_of_node(fs, in->nodeid), write->offset, data, arrived.sums);
}

/* The data of a write is copied here, and nowhere else (trap B8). */
struct saved *saved_put(struct fs *fs, const struct fuse_in_header *in)
{
	const bool write = in->opcode == FUSE_WRITE;
	const uint32_t head_len =
		write ? WRITE_HEAD_BYTES : (uint32_t)MIN(in->len, sizeof(((struct saved *)0)->head));
	struct iobuf *rest = NULL;
	struct saved *slot;

	if (in->opcode == FUSE_INIT) {
		memcpy(fs->saving.memory->init, in, MIN(in->len, sizeof(fs->saving.memory->init)));
		store(&fs->saving.memory->init_len, MIN(in->len, sizeof(fs->saving.memory->init)));
	}
	if (in->opcode == FUSE_INIT || in->opcode == FUSE_FORGET || in->opcode == FUSE_BATCH_FORGET ||
	    in->opcode == FUSE_INTERRUPT)
		return NULL;
	if (in->len > head_len) {
		rest = may_wait_for_memory(in) ? write_buffer(fs, in->len - head_len)
		                               : iobuf_new_shared_reserve(in->len - head_len);
		memcpy(rest->data, (const uint8_t *)in + head_len, in->len - head_len);
	}
	slot = slot_take(&fs->saving);
	slot->place = rest ? iobuf_place(rest) : 0;
	slot->len = in->len;
	slot->head_len = head_len;
	memcpy(slot->head, in, head_len);
	if (write)
		*sum_in(slot) = (struct saved_sum){sum_on_arrival(fs, in), ~in->unique};
	store(&slot->unique, in->unique);
	return slot;
}

/* --- reading --- */

/* If a process is killed while the kernel copies a request into a page that is not mapped, the request
 * fails. */
void saved_prepare(struct fs *fs, unsigned reader)
{
	uint8_t *buffer = fs->saving.memory->buffer[reader];

	__atomic_store_n(&fs->saving.thread[reader], gettid(), __ATOMIC_RELAXED);
	(void)mlock(buffer, SAVED_READER_BYTES);
	memset(buffer, 0, SAVED_READER_BYTES);
}

int saved_serve_one(struct fs *fs, unsigned reader)
{
	struct saved_mount *m = fs->saving.memory;
	struct fuse_buf buf = {.mem = m->buffer[reader]};
	struct fuse_in_header *in = buf.mem;
	struct saved *slot = NULL;
	int n;

	store(&in->unique, 0);
	store(&m->reading[reader], true);
	n = fuse_session_receive_buf(fs->session, &buf);
	if (n > 0)
		slot = saved_put(fs, in);
	store(&m->reading[reader], false);
	if (n > 0)
		fs_process(fs, &buf, slot, false);
	return n;
}

struct append_range {
	uint64_t node, after, before;
};

/* The kernel and other threads write these headers meanwhile. */
[[gnu::no_sanitize_thread]] static uint64_t unique_of(const void *request)
{
	return ((const volatile struct fuse_in_header *)request)->unique;
}

[[gnu::no_sanitize_thread]] static bool is_append_in(const void *request, const struct append_range *r)
{
	const volatile struct fuse_in_header *in = request;
	const volatile struct fuse_write_in *write = (const volatile void *)(in + 1);
	const uint64_t unique = in->unique;

	return unique > r->after && unique < r->before && in->opcode == FUSE_WRITE && in->nodeid == r->node &&
	       write->flags & O_APPEND;
}

/* A thread that runs may have taken a request from the kernel's queue, and not have its header yet. */
static bool reader_may_have(const struct saving *s, unsigned reader, const struct append_range *r)
{
	const void *request = s->memory->buffer[reader];

	if (!__atomic_load_n(&s->memory->reading[reader], __ATOMIC_ACQUIRE) || unique_of(request) > r->before)
		return false;
	return caller_runnable(__atomic_load_n(&s->thread[reader], __ATOMIC_RELAXED)) ||
	       is_append_in(request, r);
}

/* A request has its slot before its reader goes on, so the buffers come first. */
bool saved_may_have_append(struct fs *fs, uint64_t ino, uint64_t after, uint64_t before)
{
	const struct append_range r = {node_of_ino(fs, ino), after, before};
	struct saved_mount *m = fs->saving.memory;
	bool found = false;

	for (unsigned i = 1; i <= fs->threads && !found; i++)
		found = reader_may_have(&fs->saving, i, &r);
	pthread_mutex_lock(&fs->saving.lock);
	for (uint64_t i = 0; i < m->slots && !found; i++)
		found = __atomic_load_n(&m->slot[i].unique, __ATOMIC_ACQUIRE) &&
		        is_append_in(m->slot[i].head, &r);
	pthread_mutex_unlock(&fs->saving.lock);
	return found;
}

/* --- answering --- */

/* The same holds while the kernel copies an answer, and the out-of-memory killer unmaps private pages even
 * before their process has ended. So all behind the header is sent from shared ones. */
ssize_t saved_answer(int device, const struct iovec *iov, int n)
{
	struct iovec parts[2] = {iov[0]};
	struct iobuf *copy;
	size_t bytes = 0;
	ssize_t sent;
	int error;

	if (n == 1 || (n == 2 && iobuf_is_shared(iov[1].iov_base)))
		return writev(device, iov, n);
	for (int i = 1; i < n; i++)
		bytes += iov[i].iov_len;
	copy = iobuf_new_shared_reserve((uint32_t)bytes);
	parts[1].iov_base = copy->data;
	for (int i = 1; i < n; parts[1].iov_len += iov[i++].iov_len)
		if (iov[i].iov_len > 0)
			memcpy(copy->data + parts[1].iov_len, iov[i].iov_base, iov[i].iov_len);
	sent = writev(device, parts, 2);
	error = errno;
	iobuf_put(copy);
	errno = error;
	return sent;
}
