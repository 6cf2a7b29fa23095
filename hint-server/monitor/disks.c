/* Notices a core server's disk that is many times slower than the others of its class.
 *
 * Each period compares the mean time of a disk's requests with the median of those disks. One that has far more
 * to do than those is only busy, as under a rebuild. So is one that ends more requests than a slow disk could:
 * they wait in its queue. A busy disk keeps its verdict, and so does one without enough requests. */
#include "hint-server/monitor/state.h"

#include <stdlib.h>

#define PERIOD_MS 10000
#define PERIODS 3 /* in a row, for the warning to begin or to end */
#define REQUESTS_LEAST 10
#define DISKS_LEAST 3
#define SLOW_NS (20 * NSEC_MSEC)
#define SLOW_TIMES 8
#define BUSY_TIMES 4

struct load {
	uint64_t ns; /* 0: it tells nothing */
	uint64_t weight, requests;
};

static struct load load_of(const struct monitor *m, const struct member *s)
{
	struct io_sums gain = io_sums_of(&s->shown.figures.io);
	uint64_t ops = 0, ns = 0;

	if (s->shown.kind != SERVER_CORE || !member_heard(m, s) || !s->disk.began)
		return (struct load){0};
	io_sums_subtract(&gain, &s->disk.before);
	for (unsigned k = 0; k < IO_KINDS; k++) {
		ops += gain.ops[k];
		ns += gain.ns[k];
	}
	return (struct load){ops < REQUESTS_LEAST ? 0 : ns / ops, io_sums_weight(&gain), ops};
}

static int ascending(const void *a, const void *b)
{
	const uint64_t *x = a, *y = b;

	return (*x > *y) - (*x < *y);
}

static uint64_t median(uint64_t *of, unsigned n)
{
	qsort(of, n, sizeof(*of), ascending);
	return of[n / 2];
}

static struct load usual_load(const struct monitor *m, const struct disk_class *class)
{
	uint64_t ns[SERVERS_MAX], weight[SERVERS_MAX];
	unsigned n = 0;

	FOR_EACH_MEMBER(m, s) {
		const struct load l = load_of(m, s);

		if (l.ns && n < SERVERS_MAX && class_same(&s->shown.class, class)) {
			ns[n] = l.ns;
			weight[n++] = l.weight;
		}
	}
	if (n < DISKS_LEAST)
		return (struct load){0};
	return (struct load){.ns = median(ns, n), .weight = median(weight, n)};
}

static void judge(struct member_disk *d, struct load l, struct load usual)
{
	const bool slow = l.ns >= SLOW_NS && l.ns / SLOW_TIMES >= usual.ns;
	const bool busy = l.weight / BUSY_TIMES > usual.weight || l.requests > PERIOD_MS * NSEC_MSEC / SLOW_NS;

	if (!l.ns || !usual.ns || (slow && busy)) {
		d->against = 0;
		return;
	}
	if (slow) {
		d->ns = l.ns;
		d->usual_ns = usual.ns;
	}
	d->against = slow == d->slow ? 0 : d->against + 1;
	if (d->against == PERIODS) {
		d->slow = slow;
		d->against = 0;
	}
}

/* Judges the disks of *class, and sets it to the next one by name. False: that was the last. */
static bool judge_class(struct monitor *m, struct disk_class *class)
{
	const struct load usual = usual_load(m, class);
	const struct disk_class *next = NULL;

	FOR_EACH_MEMBER(m, s) {
		const int order = strcmp(s->shown.class.name, class->name);

		if (order == 0)
			judge(&s->disk, load_of(m, s), usual);
		else if (order > 0 && (!next || strcmp(s->shown.class.name, next->name) < 0))
			next = &s->shown.class;
	}
	if (next)
		*class = *next;
	return next != NULL;
}

void disks_tick(struct monitor *m)
{
	struct disk_class class = CLASS_DEFAULT;

	if (m->now - m->disks_judged < PERIOD_MS)
		return;
	m->disks_judged = m->now;
	while (judge_class(m, &class))
		continue;
	FOR_EACH_MEMBER(m, s) {
		s->disk.began = member_heard(m, s);
		s->disk.before = io_sums_of(&s->shown.figures.io);
	}
}
