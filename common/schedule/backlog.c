#include "common/schedule/backlog.h"

#define HORIZON (500 * NSEC_MSEC)
#define PATIENCE (150 * NSEC_MSEC)
#define AHEAD_OF_COMMITS_LEAST (10 * NSEC_MSEC) /* without distance, the disks take longer than the link */

bool backlog_outruns(const struct backlog *b)
{
	return b->replica_down || b->idled >= PATIENCE;
}

static void count(struct backlog *b, uint64_t bytes, nsec_t now)
{
	meter_add(&b->done, bytes, MAX(b->horizon, HORIZON), now);
}

/* The write that reaches this limit passes, however large it is. */
static bool delays_commits(const struct backlog *b, const struct backlog_ask *ask, uint64_t per_horizon)
{
	const double share = (double)MAX(2 * ask->rtt, AHEAD_OF_COMMITS_LEAST) / (double)b->horizon;

	return ask->commits && b->unflushed >= MAX(ask->least / 8, (uint64_t)((double)per_horizon * share));
}

nsec_t backlog_wait(struct backlog *b, const struct backlog_ask *ask, nsec_t now)
{
	nsec_t patient_until;
	uint64_t bound;

	b->horizon = MAX(HORIZON, (ask->relayed ? 4 : 2) * ask->rtt); /* twice the bandwidth-delay product */
	b->replica_down = ask->replica_down;
	bound = MAX(ask->least, meter_read(b->done, b->horizon, now));
	if (delays_commits(b, ask, bound))
		return NSEC_NEVER;
	if (ask->relayed && b->unflushed > 0 && b->unflushed + ask->bytes > MAX(ask->least, bound / 2))
		return NSEC_NEVER; /* all of that is sent again if the relay hangs */
	if (ask->sought)
		bound = MAX(ask->least / 2, bound / (uint64_t)MIN(b->horizon / MAX(2 * ask->rtt, 1), 4));
	if (b->unsettled == 0 || b->unsettled + ask->bytes <= bound)
		return 0;
	if (backlog_outruns(b))
		return b->unflushed == 0 || b->unflushed + ask->bytes <= bound ? 0 : NSEC_NEVER;
	if (b->unflushed > 0)
		return NSEC_NEVER;
	if (!b->idle_since)
		b->idle_since = now;
	patient_until = b->idle_since + PATIENCE - b->idled;
	return now < patient_until ? patient_until : 0;
}

void backlog_added(struct backlog *b, uint64_t bytes, nsec_t now)
{
	if (b->unflushed == 0)
		b->busy_since = now;
	if (b->idle_since)
		b->idled += now - b->idle_since;
	b->idle_since = 0;
	b->unsettled += bytes;
	b->unflushed += bytes;
}

void backlog_flushed(struct backlog *b, uint64_t bytes, nsec_t now)
{
	CHECK(bytes <= b->unflushed);
	b->unflushed -= bytes;
	if (backlog_outruns(b)) {
		count(b, bytes, now);
		b->counted += bytes;
	}
	if (b->unflushed == 0 && b->idled < PATIENCE)
		b->idled -= MIN(b->idled, 2 * (now - b->busy_since));
}

/* When a replica becomes stale, all that it lacks settles at once. That is no rate. */
void backlog_settled(struct backlog *b, uint64_t bytes, bool on_all, nsec_t now)
{
	const uint64_t counted = MIN(bytes, b->counted);

	CHECK(bytes <= b->unsettled - b->unflushed);
	b->unsettled -= bytes;
	b->counted -= counted;
	if (!backlog_outruns(b))
		count(b, on_all ? bytes : bytes - counted, now);
}

void backlog_all_answered(struct backlog *b, uint64_t least)
{
	if (b->unsettled - b->unflushed < least / 2)
		b->idled = b->idle_since = 0;
}
