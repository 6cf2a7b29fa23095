/* Counters of operations with a fixed histogram of their durations. Adding one costs a few instructions. */
#pragma once

#include "common/base/base.h"

#define HISTOGRAM_FIRST 62500 /* ns: the upper bound of the first bucket. Each further one doubles it */
#define HISTOGRAM_BUCKETS 19  /* the last has no bound, and the one before it 8.192 s */

struct histogram {
	uint64_t bucket[HISTOGRAM_BUCKETS];
	uint64_t ns;
};

static inline void histogram_add(struct histogram *h, nsec_t took)
{
	const uint64_t ns = (uint64_t)MAX(took, 1), units = (ns - 1) / HISTOGRAM_FIRST;

	h->bucket[units ? MIN(64 - __builtin_clzll(units), HISTOGRAM_BUCKETS - 1) : 0]++;
	h->ns += ns;
}

static inline uint64_t histogram_count(const struct histogram *h)
{
	uint64_t n = 0;

	for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++)
		n += h->bucket[i];
	return n;
}

enum io_kind { IO_READ, IO_WRITE, IO_FLUSH, IO_KINDS };

struct io_meter {
	struct histogram latency[IO_KINDS];
	uint64_t bytes[IO_KINDS];
};

static inline void io_meter_add(struct io_meter *m, enum io_kind kind, uint64_t bytes, nsec_t took)
{
	histogram_add(&m->latency[kind], took);
	m->bytes[kind] += bytes;
}

/* The same without a histogram: totals, or amounts per second. */
struct io_sums {
	uint64_t ops[IO_KINDS], bytes[IO_KINDS], ns[IO_KINDS];
};

void io_sums_add(struct io_sums *to, const struct io_sums *more);
void io_sums_subtract(struct io_sums *from, const struct io_sums *less);
struct io_sums io_sums_of(const struct io_meter *m);
struct io_sums io_sums_per_second(const struct io_sums *s, uint64_t ms);
uint64_t io_sums_weight(const struct io_sums *s); /* orders by how busy: bytes, and IO_OP_WEIGHT for each */
#define IO_OP_WEIGHT 32768
