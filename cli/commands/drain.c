/* server drain, server undrain, site remove, site restore; server forget. */
#include "cli/commands/commands.h"

#include "common/base/clock.h"
#include "common/base/text.h"

#include <stdio.h>
#include <stdlib.h>

#define ASK_EVERY (200 * NSEC_MSEC)
#define SESSION_ENDS_WITHIN (60 * NSEC_SEC)

static const char drained[] = "its replicas move to other core servers in the background, and clients go on; "
                              "distcloud status says how many files are left, distcloud server list when it "
                              "is drained";
static const char unchanged[] = "nothing to do, it is so already";
static const char undrained[] = "gets replicas of new files again";
static const char forgotten[] = "is not missed any more; if it is started again, it is listed again";
static const char pardoned[] = "servers that were refused because of its id may come again";

static enum ctl_exit drain(struct ctl *c, const char *what, struct drain_request in)
{
	struct admin_refusal refusal;
	struct drain_reply reply;
	int rc;

	in.confirm = ctl_has(c, &option_less_safety);
	in.cross_classes = ctl_has(c, &option_cross_classes);
	rc = TRY_LEADER(c, drain, &in, &reply, &refusal);
	if (rc == -EREMOTEIO && refusal.unconfirmed) {
		ctl_warn("%s: %s", what, THIRD_SITE_EFFECT);
		if (!ctl_confirm(c))
			return CTL_DEGRADED;
		in.confirm = true;
		rc = TRY_LEADER(c, drain, &in, &reply, &refusal);
	}
	if (rc < 0)
		return rc == -EREMOTEIO ? fail_with(CTL_FAILED, "%s: %s", what, refusal.error) : CTL_FAILED;
	if (c->json)
		return PRINT_JSON(drain_reply, &reply);
	if (reply.changed && reply.given_up && in.drain)
		printf("%s: the cluster had drained it by itself; now it stays drained if it returns\n", what);
	else
		printf("%s: %s\n", what, !reply.changed ? unchanged : in.drain ? drained : undrained);
	if (*reply.costs)
		printf("%s: accepted: %s\n", what, reply.costs);
	return CTL_OK;
}

/* Returns 0, with a message, if the text is no id. */
static server_id_t server(const char *text, const char *kind, char what[64])
{
	char *end;
	unsigned long id = strtoul(text, &end, 10);

	if (*end != '\0' || id == 0 || id > UINT32_MAX) {
		fail("%s is no server's number; see distcloud server list", text);
		return 0;
	}
	snprintf(what, 64, "%s%sserver %lu", kind, *kind ? " " : "", id);
	return (server_id_t)id;
}

static enum ctl_exit site(struct ctl *c, const char *name, bool away)
{
	char what[64];

	if (!text_is_utf8(name))
		return fail_with(CTL_USAGE, "a site's name is text; see distcloud site list");
	snprintf(what, sizeof(what), "site %.50s", name);
	return drain(c, what, (struct drain_request){.site = name, .has.site = true, .drain = away});
}

static enum ctl_exit drain_server(struct ctl *c, const char *id, bool away)
{
	char what[64];
	const struct drain_request in = {.server = server(id, "core", what), .drain = away};

	return in.server ? drain(c, what, in) : CTL_USAGE;
}

static enum ctl_exit ctl_server_drain(struct ctl *c, const char *id)
{
	return drain_server(c, id, true);
}

static enum ctl_exit ctl_server_undrain(struct ctl *c, const char *id)
{
	return drain_server(c, id, false);
}

static enum ctl_exit ctl_server_forget(struct ctl *c, const char *id)
{
	char what[64];
	const struct forget_request in = {.server = server(id, "", what)};
	const nsec_t end = clock_boottime() + c->timeout + SESSION_ENDS_WITHIN;
	struct admin_refusal refusal;
	struct forget_reply reply;
	int rc;

	if (!in.server)
		return CTL_USAGE;
	/* A server that the status calls down keeps its session for some seconds. */
	while ((rc = TRY_LEADER(c, forget, &in, &reply, &refusal)) < 0 && refusal.silent &&
	       clock_boottime() < end)
		ask_pause(c->ask, ASK_EVERY);
	if (rc < 0)
		return rc == -EREMOTEIO ? fail_with(CTL_FAILED, "%s: %s", what, refusal.error) : CTL_FAILED;
	if (c->json)
		return PRINT_JSON(forget_reply, &reply);
	if (!reply.changed || !reply.missed)
		printf("%s: %s\n", what, reply.changed ? forgotten : unchanged);
	if (reply.pardoned)
		printf("%s: %s\n", what, pardoned);
	return CTL_OK;
}

static enum ctl_exit ctl_site_remove(struct ctl *c, const char *name)
{
	return site(c, name, true);
}

static enum ctl_exit ctl_site_restore(struct ctl *c, const char *name)
{
	return site(c, name, false);
}

static const char site_remove_help[] =
	"usage: distcloud site remove [--accept-less-safety] [--cross-classes] NAME\n\n"
	"Drains all core servers of a site, as server drain does with one. Its access servers go on working,\n"
	"with data from other sites, and its hint servers keep their votes. Once server list calls all its\n"
	"core servers drained, the site can be switched off, if the votes elsewhere are a majority.\n"
	CROSS_CLASSES_HELP;

const struct command command_site_remove = {
	.words = "site remove",
	.effect = COMMAND_CHANGES,
	.operands = "NAME",
	.summary = "move all replicas out of a site, for good",
	.help = site_remove_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_less_safety, &option_cross_classes),
	.results = RESULT(drain_reply),
	.run = ctl_site_remove,
};

#define THIRD_SITE_HELP \
	"With four copies, the core servers of a third site begin as drained. To use them ends the four\n" \
	"copies, so the data has to fit there, and the command asks; --yes answers for a script.\n"

const struct command command_site_restore = {
	.words = "site restore",
	.effect = COMMAND_CHANGES,
	.operands = "NAME",
	.summary = "undo site remove",
	.help = "usage: distcloud site restore [--yes] NAME\n\n"
	        "Undoes site remove.\n\n" THIRD_SITE_HELP,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_yes),
	.results = RESULT(drain_reply),
	.run = ctl_site_restore,
};

static const char server_drain_help[] =
	"usage: distcloud server drain [--accept-less-safety] [--cross-classes] ID\n\n"
	"Takes a core server out of use while clients go on. New files are placed elsewhere. Its replicas\n"
	"move in the background, to other core servers of its site or, if there are none, to other sites.\n"
	"Once server list calls it drained it can be stopped and taken away. It may be dead already: its\n"
	"replicas are then made from the others. Refused if it runs and its replicas cannot fit on the\n"
	"others. If files would lie on fewer sites, machines or disks, it says what that costs, and needs\n"
	"--accept-less-safety.\n"
	CROSS_CLASSES_HELP;

const struct command command_server_drain = {
	.words = "server drain",
	.effect = COMMAND_CHANGES,
	.operands = "ID",
	.summary = "move all replicas off a core server",
	.help = server_drain_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_less_safety, &option_cross_classes),
	.results = RESULT(drain_reply),
	.run = ctl_server_drain,
};

static const char server_undrain_help[] =
	"usage: distcloud server undrain [--yes] ID\n\n"
	"Undoes server drain: the core server gets replicas of new files again, and keeps those that have\n"
	"not moved yet.\n\n" THIRD_SITE_HELP;

const struct command command_server_undrain = {
	.words = "server undrain",
	.effect = COMMAND_CHANGES,
	.operands = "ID",
	.summary = "undo server drain",
	.help = server_undrain_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_yes),
	.results = RESULT(drain_reply),
	.run = ctl_server_undrain,
};

static const char server_forget_help[] =
	"usage: distcloud server forget ID\n\n"
	"Removes an access server that was stopped for good from status and server list. Files that it had\n"
	"open for writing are recovered without waiting for it. This also works for a core server that is\n"
	"drained. It is refused while the server runs, and waits for the session of one that has just\n"
	"stopped. A server that is started again is listed again.\n"
	"\n"
	"It also lifts the ban on others that were started with this number while the server ran.\n";

const struct command command_server_forget = {
	.words = "server forget",
	.effect = COMMAND_CHANGES,
	.operands = "ID",
	.summary = "stop listing a server that was taken away for good",
	.help = server_forget_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.results = RESULT(forget_reply),
	.run = ctl_server_forget,
};
