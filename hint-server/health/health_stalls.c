/* Repairs, drains and moves that make no progress, as jobs/stalls.c finds them. */
#include "hint-server/health/health.h"

static const enum problem_code codes[] = {
	[SETBACK_LOST_PAGE] = PROBLEM_STALL_LOST_PAGE, [SETBACK_NO_SPACE] = PROBLEM_STALL_NO_SPACE,
	[SETBACK_UNREACHED] = PROBLEM_STALL_UNREACHED, [SETBACK_REFUSED] = PROBLEM_STALL_REFUSED,
	[SETBACK_BEHIND] = PROBLEM_STALL_BEHIND,       [SETBACK_NO_PLACE] = PROBLEM_STALL_NO_PLACE,
	[SETBACK_DAMAGED] = PROBLEM_STALL_DAMAGED,     [SETBACK_NAMELESS] = PROBLEM_STALL_DELETED,
	[SETBACK_UNCLEAN] = PROBLEM_STALL_UNCLEAN,     [SETBACK_UNTAKEN] = PROBLEM_STALL_UNTAKEN,
};

static void judge(struct hint *h, struct cluster_status *status, bool moves)
{
	struct setback s = stalls_find(h, moves);
	char path[HEALTH_PATH_BYTES];

	if (s.cause == SETBACK_NONE || (s.cause == SETBACK_UNREACHED && restored_needs(h, s.server)))
		return;
	if (s.cause == SETBACK_REFUSED && space_is_full(h, s.server)) /* copies ask for no space first */
		s.cause = SETBACK_NO_SPACE;
	problem_add(status, &(const struct problem){codes[s.cause], .server = s.server, .kind = SERVER_CORE,
	                                            .ino = s.ino, .name = health_path(h, s.ino, path),
	                                            .other = moves ? "move" : "repair"});
}

void health_judge_stalls(struct hint *h, struct cluster_status *status)
{
	judge(h, status, false);
	judge(h, status, true);
}
