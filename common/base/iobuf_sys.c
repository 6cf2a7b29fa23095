#include "common/base/iobuf_shared.h"

#include "common/base/iobuf_kept.h"
#include "common/base/mem.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>

/* Sizes up to 2 MiB are rounded up to powers of two, and free buffers of each size are kept: a page-aligned
 * allocation costs malloc a search, and a page fault for each new page, while a buffer that was just freed is
 * still in the processor's cache. Each thread keeps small buffers for itself. Big ones are shared, since one
 * thread allocates the buffer of a write and another one frees it. */
#define CLASS_MIN_SHIFT 12
#define CLASSES 10
#define CLASS_BIG 4 /* 64 KiB and more */
#define SMALL_KEEP 32
#define BIG_KEEP_BYTES ((uint64_t)64 << 20)

/* The first buffers of 1 MiB, which is what the kernel reads at a time, lie in huge pages. The kernel pins
 * those faster, and a disk gets one segment instead of 256. They are never freed, so they get a sixteenth of
 * the budget at most. */
#define CLASS_HUGE 8
#define HUGE_BUFFER_BYTES ((uint32_t)1 << (CLASS_HUGE + CLASS_MIN_SHIFT))
#define HUGE_PAGE_BYTES ((uintptr_t)2 << 20)
#define HUGE_BUFFERS 32

static uint64_t budget = (uint64_t)512 << 20;
static uint64_t used;

static _Thread_local struct {
	unsigned n;
	struct iobuf *item[SMALL_KEEP];
} small[CLASS_BIG];

static struct {
	pthread_mutex_t lock;
	struct iobuf *first[CLASSES];
	uint64_t bytes;
} big = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* Guarded by big.lock. Free ones count in big.bytes. */
static struct {
	struct iobuf buffer[HUGE_BUFFERS];
	unsigned made;
	uint8_t *memory;
	struct iobuf *first;
} huge;

/* Class whose buffers hold `size` bytes, or CLASSES when too big for any. */
static unsigned class_of(uint32_t size)
{
	unsigned c = 0;

	while (c < CLASSES && ((uint32_t)1 << (c + CLASS_MIN_SHIFT)) < size)
		c++;
	return c;
}

static void release(struct iobuf *b)
{
	free(b->data);
	mem_free(b);
}

static struct iobuf *big_take(unsigned c)
{
	struct iobuf *b = big.first[c];

	if (b) {
		big.first[c] = b->next;
		big.bytes -= b->size;
	}
	return b;
}

static uint8_t *huge_map(void)
{
	const size_t bytes = (size_t)HUGE_BUFFERS * HUGE_BUFFER_BYTES;
	uint8_t *p = mmap(NULL, bytes + HUGE_PAGE_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS,
	                  -1, 0);

	if (p == MAP_FAILED)
		return NULL;
	p += -(uintptr_t)p % HUGE_PAGE_BYTES;
	(void)madvise(p, bytes, MADV_HUGEPAGE); /* a kernel without them uses small pages */
	return p;
}

/* NULL: all are in use. */
static struct iobuf *huge_take(void)
{
	struct iobuf *b = huge.first;

	if (b) {
		huge.first = b->next;
		big.bytes -= b->size;
		return b;
	}
	if (huge.made >= MIN(HUGE_BUFFERS, iobuf_budget() / 16 / HUGE_BUFFER_BYTES))
		return NULL;
	if (!huge.memory && (huge.memory = huge_map()) == NULL)
		return NULL;
	b = &huge.buffer[huge.made];
	b->data = huge.memory + (size_t)huge.made++ * HUGE_BUFFER_BYTES;
	return b;
}

static bool is_huge(const struct iobuf *b)
{
	return (uintptr_t)b - (uintptr_t)huge.buffer < sizeof(huge.buffer);
}

/* A kept buffer of this class, or NULL. If there is none and `size` more bytes would exceed the budget, kept
 * buffers of other classes are freed. */
static struct iobuf *big_get(unsigned c, uint32_t size)
{
	struct iobuf *b = NULL, *other;

	pthread_mutex_lock(&big.lock);
	if (c == CLASS_HUGE)
		b = huge_take();
	if (!b && c < CLASSES)
		b = big_take(c);
	for (unsigned i = CLASSES; !b && i-- > CLASS_BIG;) {
		while (iobuf_used() + big.bytes + size > iobuf_budget() && (other = big_take(i)) != NULL)
			release(other);
	}
	pthread_mutex_unlock(&big.lock);
	return b;
}

/* False if buffers in use and kept ones would exceed the budget together. */
static bool big_keep(unsigned c, struct iobuf *b)
{
	struct iobuf **first = is_huge(b) ? &huge.first : &big.first[c];
	bool room;

	pthread_mutex_lock(&big.lock);
	room = is_huge(b) ||
	       (big.bytes + b->size <= BIG_KEEP_BYTES && iobuf_used() + big.bytes + b->size <= iobuf_budget());
	if (room) {
		b->next = *first;
		*first = b;
		big.bytes += b->size;
	}
	pthread_mutex_unlock(&big.lock);
	return room;
}

void iobuf_count(uint32_t bytes)
{
	__atomic_add_fetch(&used, bytes, __ATOMIC_RELAXED);
}

static struct iobuf *allocate(uint32_t size)
{
	unsigned c = class_of(size);
	uint32_t room = c < CLASSES ? (uint32_t)1 << (c + CLASS_MIN_SHIFT) : ALIGN_UP(size, PAGE_BYTES);
	struct iobuf *b = NULL;
	void *data;

	if (c >= CLASS_BIG)
		b = big_get(c, room);
	else if (small[c].n > 0)
		b = small[c].item[--small[c].n];
	if (!b) {
		b = mem_new(sizeof(*b));
		CHECK(posix_memalign(&data, PAGE_BYTES, room) == 0);
		b->data = data;
	}
	b->next = NULL;
	b->size = room;
	b->refs = 1;
	iobuf_count(room);
	return b;
}

struct iobuf *iobuf_new(uint32_t size)
{
	return iobuf_used() + size > iobuf_budget() ? NULL : allocate(size);
}

struct iobuf *iobuf_new_reserve(uint32_t size)
{
	return allocate(size);
}

struct iobuf *iobuf_get(struct iobuf *b)
{
	CHECK(__atomic_fetch_add(&b->refs, 1, __ATOMIC_RELAXED) > 0);
	return b;
}

void iobuf_put(struct iobuf *b)
{
	unsigned c;

	if (!b)
		return;
	uint32_t before = __atomic_fetch_sub(&b->refs, 1, __ATOMIC_ACQ_REL);

	CHECK(before > 0);
	if (before > 1)
		return;
	__atomic_sub_fetch(&used, b->size, __ATOMIC_RELAXED);
	c = class_of(b->size);
	if (iobuf_place(b))
		iobuf_shared_free(b);
	else if (c < CLASS_BIG && small[c].n < SMALL_KEEP)
		small[c].item[small[c].n++] = b;
	else if (c < CLASS_BIG || c == CLASSES || !big_keep(c, b))
		release(b);
}

void iobuf_budget_set(uint64_t bytes)
{
	__atomic_store_n(&budget, bytes, __ATOMIC_RELAXED);
}

uint64_t iobuf_used(void)
{
	return __atomic_load_n(&used, __ATOMIC_RELAXED);
}

uint64_t iobuf_budget(void)
{
	return __atomic_load_n(&budget, __ATOMIC_RELAXED);
}

uint64_t iobuf_kept(void)
{
	uint64_t bytes;

	pthread_mutex_lock(&big.lock);
	bytes = big.bytes;
	for (const struct iobuf *b = huge.first; b; b = b->next)
		bytes -= b->size;
	pthread_mutex_unlock(&big.lock);
	for (unsigned c = 0; c < CLASS_BIG; c++)
		bytes += (uint64_t)small[c].n << (c + CLASS_MIN_SHIFT);
	return bytes;
}
