#include "common/stats/histogram.h"

void io_sums_add(struct io_sums *to, const struct io_sums *more)
{
	for (unsigned k = 0; k < IO_KINDS; k++) {
		to->ops[k] += more->ops[k];
		to->bytes[k] += more->bytes[k];
		to->ns[k] += more->ns[k];
	}
}

void io_sums_subtract(struct io_sums *from, const struct io_sums *less)
{
	for (unsigned k = 0; k < IO_KINDS; k++) {
		from->ops[k] -= MIN(from->ops[k], less->ops[k]);
		from->bytes[k] -= MIN(from->bytes[k], less->bytes[k]);
		from->ns[k] -= MIN(from->ns[k], less->ns[k]);
	}
}

struct io_sums io_sums_of(const struct io_meter *m)
{
	struct io_sums s;

	for (unsigned k = 0; k < IO_KINDS; k++) {
		s.ops[k] = histogram_count(&m->latency[k]);
		s.bytes[k] = m->bytes[k];
		s.ns[k] = m->latency[k].ns;
	}
	return s;
}

/* Operations are rounded up, so that a rare one shows; ns / ops stays their mean duration. */
struct io_sums io_sums_per_second(const struct io_sums *s, uint64_t ms)
{
	struct io_sums rate = {0};

	for (unsigned k = 0; k < IO_KINDS && ms > 0; k++) {
		if (s->ops[k] == 0)
			continue;
		rate.ops[k] = DIV_UP(s->ops[k] * 1000, ms);
		rate.bytes[k] = s->bytes[k] * 1000 / ms;
		rate.ns[k] = s->ns[k] / s->ops[k] * rate.ops[k];
	}
	return rate;
}

uint64_t io_sums_weight(const struct io_sums *s)
{
	uint64_t weight = 0;

	for (unsigned k = 0; k < IO_KINDS; k++)
		weight += s->bytes[k] + s->ops[k] * IO_OP_WEIGHT;
	return weight;
}
