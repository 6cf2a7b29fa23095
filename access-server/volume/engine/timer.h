/* The timers of a volume: one heap. */
#pragma once

#include "common/base/base.h"

struct volume;

struct vol_timer {
	nsec_t due;
	unsigned slot; /* its place in the heap + 1; 0: it is not set */
	void (*fire)(struct volume *v, struct vol_timer *t); /* NULL: the tick is all that it needs */
};
struct timer_heap {
	struct vol_timer **heap;
	unsigned n, capacity;
};
void timer_set(struct volume *v, struct vol_timer *t, nsec_t due); /* sets it, or changes its time */
void timer_set_sooner(struct volume *v, struct vol_timer *t, nsec_t due);
void timer_stop(struct volume *v, struct vol_timer *t);
void timers_run(struct volume *v, void (*after)(struct volume *v)); /* after() follows each */
nsec_t timers_due(const struct volume *v);
void timers_free(struct volume *v);
