/* ha protect and ha unprotect. Their work is on the XML of libvirt and Pacemaker, and distcloud-ha does it in
 * Python, which Pacemaker needs anyway. */
#include "cli/commands/commands.h"
#include "cli/host/system.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define NOT_FOUND 127 /* the exit code of env(1) */

#define GUEST_PROTECTION_FIELDS(X) X(TEXT, guest) X(FLAG, is_protected)
SCHEMA(guest_protection, GUEST_PROTECTION_FIELDS);

static enum ctl_exit set_protection(const struct ctl *c, const struct guest_protection *wanted)
{
	char program[PATH_MAX];
	const char *const argv[] = {program, wanted->is_protected ? "protect" : "unprotect", wanted->guest,
	                            NULL};
	int code;

	if (geteuid() != 0)
		return fail_with(CTL_FAILED, "ha %s needs root", argv[1]);
	if (ctl_program_path(program, sizeof(program), "ha") < 0 ||
	    setenv("DISTCLOUD_CONFIG", c->config_path, 1))
		return fail_with(CTL_FAILED, "cannot run distcloud-ha; it is installed beside distcloud");
	code = services_run(argv);
	if (code == NOT_FOUND)
		return fail_with(CTL_FAILED,
		                 "this needs Pacemaker and Python: see how-to/high-availability.md");
	if (code != 0)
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
	.help = "usage: distcloud ha protect GUEST\n\n"
		"Hands a libvirt guest of this host to Pacemaker, and sets up fencing. A running guest goes\n"
		"on, and one that is off is started. Its definition moves from libvirt to the directory of\n"
		"its first disk. A guest that the datastore cannot fence is refused, with the reasons.\n"
		"See how-to/high-availability.md.\n",
	.arguments_min = 1,
	.arguments_max = 1,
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
