/* How many bytes passed during the last period, roughly. Pure; a zeroed one has seen none. */
#pragma once

#include "common/base/types.h"

struct meter {
	nsec_t since;
	uint64_t bytes, before; /* in the period from `since` on, and in the one before */
};

static inline void meter_add(struct meter *m, uint64_t bytes, nsec_t period, nsec_t now)
{
	if (now - m->since >= 2 * period)
		*m = (struct meter){.since = now};
	else if (now - m->since >= period)
		*m = (struct meter){.since = m->since + period, .before = m->bytes};
	m->bytes += bytes;
}

static inline uint64_t meter_read(struct meter m, nsec_t period, nsec_t now)
{
	meter_add(&m, 0, period, now);
	return m.bytes + (uint64_t)((double)m.before * (double)(m.since + period - now) / (double)period);
}
