/* A free buffer is *warm* while its pages are there, and *cold* once they were returned. The newest warm one is
 * used first, since it is still in the processor's cache.
 *
 * The kernel takes back whole pages, and one of 16 KiB holds four of the smallest buffers. So memory is
 * returned by *frames*: a buffer or a page, whichever is larger. */
#include "common/base/iobuf_shared.h"

#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>

#define SHIFT_MIN 12
#define ANSWER_SHARED_FROM (32u << 10)
#define LOOK_EVERY NSEC_SEC
#define COOLED_AT_ONCE (4u << 20) /* takes about a millisecond */

struct part {
	uint8_t *memory;
	struct iobuf *buffer; /* one for each place; only those below `made` were touched */
	uint64_t made;
	uint32_t frame_bytes;
	uint8_t *not_cold;    /* for each frame: how many of its buffers are warm or in use */
	struct iobuf *warm, *cold;
	uint64_t warm_n;
	uint64_t least_n;     /* the fewest that were warm since the last look, */
	uint64_t spare_n;     /* ... and how many are to be cooled because of that */
};

static struct {
	pthread_mutex_t lock;
	uint8_t *memory;
	uint64_t part_bytes;
	struct part part[IOBUF_SHARED_SIZES];
	uint64_t warm_bytes;
	bool leftovers; /* a predecessor's pages may lie behind part.made */
	nsec_t look_at;
} shared = {.lock = PTHREAD_MUTEX_INITIALIZER};

static uint32_t size_of(const struct part *p)
{
	return (uint32_t)1 << (SHIFT_MIN + (p - shared.part));
}

static void *sparse_table(uint64_t bytes)
{
	void *p = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	CHECK(p != MAP_FAILED);
	return p;
}

void iobuf_share(void *region, uint64_t part_bytes)
{
	CHECK(!shared.memory);
	shared.memory = region;
	shared.part_bytes = part_bytes;
	for (unsigned i = 0; i < IOBUF_SHARED_SIZES; i++) {
		struct part *p = &shared.part[i];

		p->memory = shared.memory + i * part_bytes;
		p->frame_bytes = MAX(size_of(p), (uint32_t)getpagesize());
		CHECK((uintptr_t)p->memory % (uintptr_t)getpagesize() == 0);
		CHECK(p->frame_bytes / size_of(p) <= UINT8_MAX);
		p->buffer = sparse_table(part_bytes / size_of(p) * sizeof(struct iobuf));
		p->not_cold = sparse_table(part_bytes / p->frame_bytes);
	}
}

static uint64_t frame_of(const struct part *p, const struct iobuf *b)
{
	return (uint64_t)(b->data - p->memory) / p->frame_bytes;
}

static struct iobuf *make(struct part *p)
{
	struct iobuf *b = &p->buffer[p->made];

	CHECK(p->made < shared.part_bytes / size_of(p));
	b->size = size_of(p);
	b->data = p->memory + p->made++ * b->size;
	p->not_cold[frame_of(p, b)]++;
	return b;
}

static struct iobuf *take_cold(struct part *p)
{
	struct iobuf *b = p->cold;

	p->cold = b->next;
	p->not_cold[frame_of(p, b)]++;
	return b;
}

static void put_cold(struct part *p, struct iobuf *b)
{
	const uint64_t frame = frame_of(p, b);

	b->next = p->cold;
	p->cold = b;
	if (--p->not_cold[frame] == 0)
		(void)madvise(p->memory + frame * p->frame_bytes, p->frame_bytes, MADV_REMOVE);
}

static struct iobuf *take_warm(struct part *p)
{
	struct iobuf *b = p->warm;

	p->warm = b->next;
	p->warm_n--;
	p->least_n = MIN(p->least_n, p->warm_n);
	p->spare_n = MIN(p->spare_n, p->warm_n);
	shared.warm_bytes -= b->size;
	return b;
}

static void put_warm(struct part *p, struct iobuf *b)
{
	b->next = p->warm;
	p->warm = b;
	p->warm_n++;
	shared.warm_bytes += b->size;
}

struct iobuf *iobuf_new_shared_reserve(uint32_t size)
{
	struct part *p = shared.part;
	struct iobuf *b;

	if (!shared.memory || size > IOBUF_SHARED_MAX)
		return iobuf_new_reserve(size);
	while (size_of(p) < size)
		p++;
	pthread_mutex_lock(&shared.lock);
	b = p->warm ? take_warm(p) : p->cold ? take_cold(p) : make(p);
	pthread_mutex_unlock(&shared.lock);
	b->next = NULL;
	b->refs = 1;
	iobuf_count(b->size);
	return b;
}

struct iobuf *iobuf_new_shared(uint32_t size)
{
	return iobuf_used() + size > iobuf_budget() ? NULL : iobuf_new_shared_reserve(size);
}

struct iobuf *iobuf_new_answer(uint32_t size)
{
	return size < ANSWER_SHARED_FROM ? iobuf_new_reserve(size) : iobuf_new_shared_reserve(size);
}

bool iobuf_is_shared(const void *data)
{
	return (uintptr_t)data - (uintptr_t)shared.memory < IOBUF_SHARED_SIZES * shared.part_bytes;
}

uint64_t iobuf_place(const struct iobuf *b)
{
	return iobuf_is_shared(b->data) ? (uint64_t)(b->data - shared.memory) + 1 : 0;
}

static struct part *part_of(uint64_t place)
{
	CHECK(place > 0 && place <= IOBUF_SHARED_SIZES * shared.part_bytes);
	return &shared.part[(place - 1) / shared.part_bytes];
}

struct iobuf *iobuf_at(uint64_t place)
{
	struct part *p = part_of(place);

	return &p->buffer[(place - 1) % shared.part_bytes / size_of(p)];
}

void iobuf_shared_free(struct iobuf *b)
{
	struct part *p = &shared.part[__builtin_ctz(b->size) - SHIFT_MIN];

	pthread_mutex_lock(&shared.lock);
	put_warm(p, b);
	pthread_mutex_unlock(&shared.lock);
}

/* --- a successor --- */

struct iobuf *iobuf_adopt(uint64_t place)
{
	struct part *p = part_of(place);
	struct iobuf *b = iobuf_at(place);

	while (p->buffer + p->made <= b)
		(void)make(p);
	if (__atomic_fetch_add(&b->refs, 1, __ATOMIC_RELAXED) == 0)
		iobuf_count(b->size);
	return b;
}

void iobuf_adopted(void)
{
	for (struct part *p = shared.part; p < shared.part + IOBUF_SHARED_SIZES; p++)
		for (uint64_t i = p->made; i-- > 0;)
			if (p->buffer[i].refs == 0)
				put_warm(p, &p->buffer[i]);
	shared.leftovers = true;
}

/* --- returning memory --- */

static bool over_budget(void)
{
	return shared.warm_bytes > 0 && iobuf_used() + shared.warm_bytes > iobuf_budget();
}

/* Returns false if more is left to do. */
static bool cool(void)
{
	uint64_t bytes = 0;

	for (struct part *p = shared.part + IOBUF_SHARED_SIZES; p-- > shared.part;) {
		while (p->warm && (p->spare_n > 0 || over_budget())) {
			if (bytes >= COOLED_AT_ONCE)
				return false;
			p->spare_n -= p->spare_n > 0;
			put_cold(p, take_warm(p));
			bytes += MAX(size_of(p), 16u << 10);
		}
	}
	return true;
}

/* A quarter of those that nobody has needed since the last look go. */
static void look(void)
{
	for (struct part *p = shared.part; p < shared.part + IOBUF_SHARED_SIZES; p++) {
		const uint64_t made = ALIGN_UP(p->made * size_of(p), (uint64_t)p->frame_bytes);

		p->spare_n = DIV_UP(p->least_n, 4);
		p->least_n = p->warm_n;
		if (shared.leftovers)
			(void)madvise(p->memory + made, shared.part_bytes - made, MADV_REMOVE);
	}
	shared.leftovers = false;
}

nsec_t iobuf_shared_tick(nsec_t now)
{
	nsec_t due;

	pthread_mutex_lock(&shared.lock);
	if (now >= shared.look_at) {
		if (shared.look_at)
			look();
		shared.look_at = now + LOOK_EVERY;
	}
	due = !cool() ? now + NSEC_MSEC : shared.warm_bytes || shared.leftovers ? shared.look_at : NSEC_NEVER;
	pthread_mutex_unlock(&shared.lock);
	return due;
}
