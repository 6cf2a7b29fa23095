/* rebuild pause, rebuild resume: keep the leader from rebuilding disks that are only away for maintenance. */
#include "cli/commands/commands.h"

#include <stdio.h>

#include "common/admin/limits.h"
#include "common/admin/verbs/policy.h"

#define PAUSE_USUAL (4 * 3600 * NSEC_SEC)

static enum ctl_exit pause_for(struct ctl *c, nsec_t time)
{
	const struct pause_request in = {.seconds = (uint64_t)(time / NSEC_SEC)};
	struct pause_reply reply;
	char text[TIME_TEXT_BYTES];

	if (!CALL_LEADER_ABOUT(c, "rebuilds", rebuild_pause, &in, &reply))
		return CTL_FAILED;
	if (c->json)
		return PRINT_JSON(pause_reply, &reply);
	if (reply.paused_s)
		printf("rebuilds: none begins for %s, or until distcloud rebuild resume\n",
		       time_format((nsec_t)reply.paused_s * NSEC_SEC, text));
	else if (reply.changed)
		puts("rebuilds: the pause has ended");
	else
		puts("rebuilds: nothing to do, they are not paused");
	return CTL_OK;
}

static enum ctl_exit ctl_rebuild_pause(struct ctl *c, const char *text)
{
	nsec_t time = PAUSE_USUAL;

	if (text && (!time_parse(text, &time) || time < NSEC_SEC || time > REBUILD_PAUSE_MAX_S * NSEC_SEC))
		return fail_with(CTL_USAGE, "rebuild pause takes a time from 1s to 30d, " TIME_EXAMPLES);
	return pause_for(c, time);
}

static enum ctl_exit ctl_rebuild_resume(struct ctl *c, const char *none UNUSED)
{
	return pause_for(c, 0);
}

static const char rebuild_pause_help[] =
	"usage: distcloud rebuild pause [TIME]\n\n"
	"Before maintenance: for TIME, the cluster does not begin to rebuild the data of disks that are\n"
	"down. TIME is 4h unless it is given, and 30d at most. It replaces an earlier pause. A rebuild\n"
	"that has begun goes on.\n";

const struct command command_rebuild_pause = {
	.words = "rebuild pause",
	.effect = COMMAND_CHANGES,
	.operands = "[TIME]",
	.summary = "rebuild no dead disk during maintenance",
	.help = rebuild_pause_help,
	.arguments_max = 1,
	.results = RESULT(pause_reply),
	.run = ctl_rebuild_pause,
};

const struct command command_rebuild_resume = {
	.words = "rebuild resume",
	.effect = COMMAND_CHANGES,
	.summary = "end that pause before its time",
	.help = "usage: distcloud rebuild resume\n\n"
		"Ends a pause. Disks that have been down for longer than policy set --rebuild-after allows\n"
		"are rebuilt at once.\n",
	.results = RESULT(pause_reply),
	.run = ctl_rebuild_resume,
};
