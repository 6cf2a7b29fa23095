/* Which voter can take over the leadership, and when this server must hand over because of its disk.
 *
 * A leader applies only what its own log has stored. If its disk hangs, the others still store and
 * acknowledge, raft commits, and everybody hears a leader that is alive. But nobody gets an answer, and
 * all sessions lapse. So it hands over once the others have had something for a while that its own disk
 * has not. */
#include "common/base/trace.h"
#include "hint-server/quorum/hint_private.h"

#define BEHIND_MAX (900 * NSEC_MSEC) /* as long as changes wait for a new leader: grace.c */
#define LED_MIN (2 * NSEC_SEC)  /* keeps leaders from changing all the time when all disks are slow */
#define LAG_MAX 2048            /* a voter with no more entries missing counts as up to date */

static bool can_lead(const struct hint *h, unsigned i)
{
	server_id_t id = h->config.voter[i].id;

	return h->config.voter[i].vote && id != h->config.server && hint_hears(h, i) && !hint_is_new(h, i) &&
	       voter_match(h->voter, id) + LAG_MAX >= voter_last(h->voter) &&
	       (!h->retire.until || hint_is_there(h, i));
}

bool hand_over_possible(const struct hint *h)
{
	for (unsigned i = 0; i < h->config.voters; i++)
		if (can_lead(h, i) && h->voter_room[i] <= ROOM_RESERVE)
			return true;
	return false;
}

static bool is_better(const struct hint *h, unsigned i, unsigned than)
{
	if (h->voter_room[i] != h->voter_room[than])
		return h->voter_room[i] < h->voter_room[than];
	return voter_match(h->voter, h->config.voter[i].id) > voter_match(h->voter, h->config.voter[than].id);
}

void hand_over(struct hint *h, uint16_t site, enum room worst)
{
	unsigned best = h->config.voters;

	for (unsigned i = 0; i < h->config.voters; i++)
		if (can_lead(h, i) && h->voter_room[i] <= worst && (!site || hint_voter_site(h, i) == site) &&
		    (best == h->config.voters || is_better(h, i, best)))
			best = i;
	if (best == h->config.voters)
		return;
	TRACE("hint.hands_over to", h->config.voter[best].id, 0, 0, 0);
	parting_say(h);
	voter_hand_over(h->voter, h->config.voter[best].id);
}

nsec_t behind_tick(struct hint *h, nsec_t now)
{
	struct behind *b = &h->behind;
	uint64_t stored = voter_applicable(h->voter);
	nsec_t due;

	if (b->term != h->leader_term || stored >= b->index)
		*b = (struct behind){h->leader_term, voter_commit(h->voter), now};
	if (stored >= b->index || PLANTED(HINT_BUG_HANGING_LEADS))
		return NSEC_NEVER;
	due = MAX(b->since + BEHIND_MAX, h->led_since + LED_MIN);
	if (now < due)
		return due;
	b->since = now;
	hand_over(h, 0, ROOM_RESERVE);
	return now + BEHIND_MAX;
}
