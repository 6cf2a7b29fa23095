/* Dead disks in the status: when their data will be rebuilt, why it is not, and that it has been. */
#include "common/base/mem.h"
#include "common/topology/classes.h"
#include "hint-server/health/health.h"
#include "hint-server/quorum/jobs/auto_rebuild.h"

#include <stdio.h>

#define TIME_BYTES 24

static const char *time_text(uint64_t ms, char out[TIME_BYTES])
{
	const uint64_t s = DIV_UP(ms, 1000);

	if (s < 120)
		snprintf(out, TIME_BYTES, "%" PRIu64 " s", s);
	else if (s < 7200)
		snprintf(out, TIME_BYTES, "%" PRIu64 " min", DIV_UP(s, 60));
	else
		snprintf(out, TIME_BYTES, "%" PRIu64 " h", (s + 1800) / 3600);
	return out;
}

static const struct words {
	const char *why, *remedy;
} words[] = {
	[OBSTACLE_SITE] = {"no other disk of its site works", "bring it back, or replace it"},
	[OBSTACLE_UPGRADE] = {"an upgrade is not finished", "see distcloud upgrade"},
	[OBSTACLE_RESTORE] = {"a restore is not finished", "run distcloud catalog finish"},
	[OBSTACLE_LINK_CUT] = {"the link between the two sites was cut", "repair the link"},
	[OBSTACLE_OTHER_DOWN] = {"is down too", "bring one of them back, or replace one of the disks"},
	[OBSTACLE_SAFETY] = {"would become less safe, or leave the site",
                             "bring it back, replace it, or decide yourself with distcloud server drain ID"},
	[OBSTACLE_LONE_WRITES] = {"it may have the only copy of writes that its site made alone",
                                  "bring it back; if it is lost for good, see distcloud file recover"},
	[OBSTACLE_INTENT_LOG] = {"it may have the only copy of commits with local durability",
                                 "bring it back; if it is lost for good, see distcloud durability takeover"},
	[OBSTACLE_CLASS] = {"would move to disks of another class",
                            "replace it, add a disk of its class, or permit that with distcloud server drain "
                            "--cross-classes ID"},
	[OBSTACLE_UNKNOWN_USAGE] = {"it is not known how much that is",
                                    "if the other disks of its site have room, run distcloud server drain ID"},
	[OBSTACLE_NO_ROOM] = {"would be left with too little space",
                              "replace it, add a disk to its site with distcloud disk add DIRECTORY, or delete "
                              "files and run distcloud trash purge, since the trash counts as used"},
	[OBSTACLE_OTHER_RUNS] = {"is still being rebuilt",
                                 "bring one of them back, or run distcloud server drain ID: the first rebuild "
                                 "may need this disk"},
	[OBSTACLE_DRILL] = {"a drill is running", "wait until it has ended"},
	[OBSTACLE_PAUSE] = {"rebuilds are paused", "wait, or run distcloud rebuild resume"},
};

/* mem_free() it. */
static char *why_not(struct hint *h, const struct rebuild_plan *plan)
{
	const char *why = words[plan->obstacle].why;
	struct catalog_project project;

	if (plan->obstacle == OBSTACLE_CLASS)
		return mem_printf("data of class %s %s", class_text(&plan->class), why);
	if (plan->peer)
		return mem_printf("core server %" PRIu32 " %s", plan->peer, why);
	if (plan->project && catalog_project(h->catalog, plan->project, &project))
		return mem_printf("the files of project %s %s", project.name, why);
	return mem_printf("%s%s", plan->obstacle == OBSTACLE_SAFETY ? "files " : "", why);
}

static void judge_plan(struct hint *h, const struct rebuild_plan *plan, struct cluster_status *status)
{
	const uint64_t pause = catalog_rebuild_pause_ms(h->catalog);
	const bool passes = plan->obstacle == OBSTACLE_PAUSE || plan->obstacle == OBSTACLE_DRILL;
	struct problem p = {PROBLEM_REBUILD_WAITS, .server = plan->first->id, .more = plan->disks - 1};
	char time[TIME_BYTES], *why = NULL;

	if (!plan->obstacle || (plan->obstacle == OBSTACLE_PAUSE && pause <= plan->wait_ms)) {
		p.detail = time_text(plan->wait_ms, time);
	} else {
		p.code = plan->wait_ms || passes ? PROBLEM_REBUILD_HELD : PROBLEM_REBUILD_BLOCKED;
		p.detail = why = why_not(h, plan);
		p.other = words[plan->obstacle].remedy;
	}
	problem_add(status, &p);
	mem_free(why);
}

static void judge_given_up(struct hint *h, struct cluster_status *status)
{
	struct catalog_server s = {0};

	while (catalog_server_next(h->catalog, s.id, &s)) {
		struct problem p = {PROBLEM_REBUILT, .server = s.id, .name = hint_site_name(h, s.site)};

		if (!(s.flags & CATALOG_SERVER_GIVEN_UP) || disk_works(h, s.id))
			continue;
		if (!(s.flags & CATALOG_SERVER_REBUILT))
			p.code = PROBLEM_REBUILD_RUNNING;
		problem_add(status, &p);
	}
}

void health_judge_rebuilds(struct hint *h, struct cluster_status *status)
{
	const struct map *map = catalog_map(h->catalog);
	const uint64_t pause = catalog_rebuild_pause_ms(h->catalog);
	struct rebuild_plan plan;
	char time[TIME_BYTES];

	if (catalog_level(h->catalog) < LEVEL_REBUILD || !hint_knows_sessions(h))
		return;
	judge_given_up(h, status);
	for (unsigned i = 0; i < map->servers && rebuild_after_ms(h); i++)
		if (rebuild_plan(h, &map->server[i], &plan))
			judge_plan(h, &plan, status);
	if (pause)
		PROBLEM_ADD(status, REBUILD_PAUSED, .detail = time_text(pause, time));
	if (!catalog_policy(h->catalog).time[POLICY_REBUILD_AFTER].set)
		PROBLEM_ADD(status, REBUILD_OFF);
}
