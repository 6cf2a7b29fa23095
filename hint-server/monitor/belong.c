/* Which episode a trouble belongs to.
 *
 * An outage of a server is an event of its own, unless it begins together with others, as when a site loses its
 * power. Waits, fencings, losses and elections follow from something: they go to the latest episode of the
 * servers that they concern, or else to the latest of all. */
#include "hint-server/monitor/state.h"

#define TOGETHER_MS 2000             /* reports tell the same moment with so much difference */
#define SHUTDOWN_MS 15000            /* the servers of a machine stop one after the other */
#define NOTICED_MS (SILENT_MS + 500) /* by then an outage has its episode */

static bool is_concerned(const struct episode *e, const struct member *s)
{
	const struct part *p = s ? &s->part[e->slot] : NULL;

	return p && (p->silent || p->restarts || p->fenced || p->disk_ms || p->broke);
}

static struct episode *later(struct episode *best, struct episode *e)
{
	return best && best->began >= e->began ? best : e;
}

/* Until the start is judged there is only one episode: all trouble may be due to an outage of the hint servers.
 * If there is no room, the latest takes the rest. */
static struct episode *or_new(struct monitor *m, struct episode *found, int64_t began)
{
	if (found)
		return found;
	FOR_EACH_EPISODE(m, e)
		found = later(found, e);
	for (unsigned i = 0; i < EPISODES_MAX && (m->start_judged || !found); i++) {
		if (m->episode[i].open)
			continue;
		m->episode[i] = (struct episode){.open = true,
		                                 .rough = true,
		                                 .slot = i,
		                                 .opened = m->now,
		                                 .began = began,
		                                 .ended = began,
		                                 .news = m->now};
		return &m->episode[i];
	}
	return found;
}

static bool began_with(const struct episode *e, int64_t began)
{
	return began >= e->began - TOGETHER_MS && began <= e->began + TOGETHER_MS;
}

static bool site_shuts_down(const struct monitor *m, const struct episode *e, const struct member *s,
                            int64_t began)
{
	if (began < e->began || began > e->began + SHUTDOWN_MS || member_heard(m, s))
		return false;
	FOR_EACH_MEMBER(m, other)
		if (other->part[e->slot].away && other->shown.site == s->shown.site)
			return true;
	return false;
}

struct episode *belong_outage(struct monitor *m, const struct member *s, int64_t began)
{
	struct episode *found = NULL;

	FOR_EACH_EPISODE(m, e) {
		const struct part *p = &s->part[e->slot];
		const bool overlaps = began <= e->ended || (e->rough && began <= e->ended + TOGETHER_MS);

		if (p->away)
			return e;
		if (p->restarts || p->silent)
			continue;
		if ((overlaps && (began_with(e, began) || (e->rough && p->broke))) ||
		    site_shuts_down(m, e, s, began))
			found = later(found, e);
	}
	return or_new(m, found, began);
}

struct episode *belong_break(struct monitor *m, const struct member *a, const struct member *b, int64_t at)
{
	struct episode *theirs = NULL, *together = NULL;

	FOR_EACH_EPISODE(m, e) {
		if (is_concerned(e, a) || is_concerned(e, b))
			theirs = later(theirs, e);
		if (began_with(e, at))
			together = later(together, e);
	}
	return or_new(m, theirs ? theirs : together, at);
}

struct episode *belong_slow_disk(struct monitor *m, int64_t began)
{
	struct episode *found = NULL;

	FOR_EACH_EPISODE(m, e)
		if (began_with(e, began))
			found = later(found, e);
	return found;
}

struct episode *belong_effect(struct monitor *m, const struct member *s, int64_t at)
{
	struct episode *its = NULL, *any = NULL;

	FOR_EACH_EPISODE(m, e) {
		if (at < e->began - TOGETHER_MS)
			continue;
		any = later(any, e);
		if (is_concerned(e, s))
			its = later(its, e);
	}
	return or_new(m, its ? its : any, at);
}

/* Of the episodes that went on when a wait began. One that began with it explains it best. */
static struct episode *cause_of_wait(struct monitor *m, const struct member *s, const struct member *culprit,
                                     int64_t began, int64_t ended)
{
	struct episode *best = NULL;
	unsigned best_rank = 0;

	FOR_EACH_EPISODE(m, e) {
		const bool concerned = is_concerned(e, s) || is_concerned(e, culprit);
		const unsigned rank = 1 + 2u * began_with(e, began) + concerned;

		if (began < e->began - TOGETHER_MS || ended < e->began || began > e->ended + LONG_WAIT_MS)
			continue;
		best = rank > best_rank ? e : rank == best_rank ? later(best, e) : best;
		best_rank = MAX(best_rank, rank);
	}
	return best;
}

struct episode *belong_wait(struct monitor *m, const struct member *s, const struct member *culprit,
                            int64_t began, int64_t ended, bool long_one)
{
	struct episode *e = cause_of_wait(m, s, culprit, began, ended);

	if (e && !began_with(e, began) && m->now - began < NOTICED_MS)
		return NULL;           /* its cause may not be known yet, and it is reported again */
	if (!e && began < s->closed) { /* it has outlasted its episode */
		began = s->closed;
		e = cause_of_wait(m, s, culprit, began, ended);
	}
	return long_one ? or_new(m, e, began) : e;
}
