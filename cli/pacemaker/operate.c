/* ha migrate, ha stop and ha start: the daily work with protected guests. */
#include "cli/pacemaker/helper.h"

#include <stdio.h>

static const struct command_option option_from = {.name = "from", .has_value = true};

#define GUEST_PLACE_FIELDS(X) X(TEXT, name) X(TEXT, host, DOC("empty if it is off"))
SCHEMA(guest_place, GUEST_PLACE_FIELDS);
#define GUEST_PLACES_FIELDS(X) X(LIST(guest_place), guests, DOC("those for which the command has succeeded"))
SCHEMA(guest_places, GUEST_PLACES_FIELDS);

/* Some of a host's guests may have migrated although the command fails. */
static enum ctl_exit operate(const struct ctl *c, const char *verb, const char *first, const char *second)
{
	const char *json;
	const bool done = ha_run_helper(c, verb, first, second, &json);
	struct guest_places places;

	if (!done && !*json)
		return CTL_FAILED;
	if (!FROM_JSON_TEXT(guest_places, ctl_arena(), json, strlen(json), &places))
		return fail_with(CTL_FAILED, "distcloud-ha is of another release: install distcloud again");
	if (c->json)
		return PRINT_JSON(guest_places, &places) == CTL_OK && done ? CTL_OK : CTL_FAILED;
	FOR_EACH_IN(guest, &places.guests)
		printf("%s %s%s\n", guest->name, *guest->host ? "runs on " : "is off", guest->host);
	if (done && places.guests.n == 0)
		printf("%s has no protected guest\n", first);
	return done ? CTL_OK : CTL_FAILED;
}

static const char *check_migrate(const struct ctl *c)
{
	return ctl_has(c, &option_from) == !c->arguments[0] ? NULL
	                                                    : "ha migrate takes either a guest or --from HOST";
}

static enum ctl_exit run_migrate(struct ctl *c, const char *guest)
{
	return guest ? operate(c, "migrate", guest, c->arguments[1])
	             : operate(c, "evacuate", ctl_value(c, &option_from), NULL);
}

static enum ctl_exit run_stop(struct ctl *c, const char *guest)
{
	return operate(c, "set-role", guest, "Stopped");
}

static enum ctl_exit run_start(struct ctl *c, const char *guest)
{
	return operate(c, "set-role", guest, "Started");
}

const struct command command_ha_migrate = {
	.words = "ha migrate",
	.effect = COMMAND_CHANGES,
	.operands = "GUEST [HOST]",
	.summary = "migrate a protected guest, or all of a host",
	.help = "usage: distcloud ha migrate GUEST [HOST]\n"
		"       distcloud ha migrate --from HOST\n\n"
		"Migrates a protected guest, or all of a host, two at a time. The default target is a host\n"
		"with enough free memory, in the same site if there is one. The guest stays protected, and no\n"
		"failover waits. If a migration fails or is interrupted, the guest runs on where it was.\n",
	.arguments_max = 2,
	.options = OPTIONS(&option_from),
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(guest_places),
	.check = check_migrate,
	.run = run_migrate,
};

const struct command command_ha_stop = {
	.words = "ha stop",
	.effect = COMMAND_CHANGES,
	.operands = "GUEST",
	.summary = "shut a protected guest down",
	.help = "usage: distcloud ha stop GUEST\n\n"
		"Shuts a protected guest down, or kills it after 90 s. It stays off until distcloud ha start.\n"
		"Failovers of other guests wait for the shutdown.\n",
	.arguments_min = 1,
	.arguments_max = 1,
	.results = RESULT(guest_places),
	.run = run_stop,
};

const struct command command_ha_start = {
	.words = "ha start",
	.effect = COMMAND_CHANGES,
	.operands = "GUEST",
	.summary = "start a protected guest again",
	.help = "usage: distcloud ha start GUEST\n\n"
		"Has Pacemaker start a protected guest that was stopped, and waits until it runs.\n",
	.arguments_min = 1,
	.arguments_max = 1,
	.results = RESULT(guest_places),
	.run = run_start,
};
