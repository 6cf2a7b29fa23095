/* ha protect and ha unprotect. */
#include "cli/pacemaker/helper.h"

#include <stdio.h>

static const struct command_option option_force = {.name = "force"};

#define GUEST_PROTECTION_FIELDS(X) X(TEXT, guest) X(FLAG, is_protected)
SCHEMA(guest_protection, GUEST_PROTECTION_FIELDS);

static enum ctl_exit set_protection(const struct ctl *c, const struct guest_protection *wanted)
{
	const char *json;

	if (!ha_run_helper(c, wanted->is_protected ? "protect" : "unprotect", wanted->guest,
	                   ctl_has(c, &option_force) ? "--force" : NULL, &json))
		return CTL_FAILED;
	if (c->json)
		return PRINT_JSON(guest_protection, wanted);
	printf("%s is %s\n", wanted->guest,
	       wanted->is_protected ? "protected: Pacemaker runs it, and restarts it if its host is lost"
	                            : "no longer protected");
	return CTL_OK;
}

static enum ctl_exit run_protect(struct ctl *c, const char *guest)
{
	return set_protection(c, &(struct guest_protection){.guest = guest, .is_protected = true});
}

static enum ctl_exit run_unprotect(struct ctl *c, const char *guest)
{
	return set_protection(c, &(struct guest_protection){.guest = guest});
}

const struct command command_ha_protect = {
	.words = "ha protect",
	.effect = COMMAND_CHANGES,
	.operands = "GUEST",
	.summary = "have Pacemaker restart a libvirt guest if its host is lost",
	.help = "usage: distcloud ha protect [--force] GUEST\n\n"
		"Hands a libvirt guest of this host to Pacemaker, and sets up fencing. A running guest goes\n"
		"on, and one that is off is started. Its definition moves from libvirt to the directory of\n"
		"its first disk. A guest that the datastore cannot fence is refused, with the reasons.\n"
		"So is a new guest for which distcloud ha status finds a lasting problem, without --force.\n"
		"See how-to/high-availability.md.\n",
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_force),
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(guest_protection),
	.run = run_protect,
};

const struct command command_ha_unprotect = {
	.words = "ha unprotect",
	.effect = COMMAND_CHANGES,
	.operands = "GUEST",
	.summary = "give a protected guest back to libvirt",
	.help = "usage: distcloud ha unprotect GUEST\n\n"
		"Removes a guest from Pacemaker, and defines it in this host's libvirt, without autostart.\n"
		"Run it on the guest's host. A running guest goes on.\n",
	.arguments_min = 1,
	.arguments_max = 1,
	.results = RESULT(guest_protection),
	.run = run_unprotect,
};
