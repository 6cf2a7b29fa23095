/* The systemd timers that run schedules. */
#include "cli/host/system.h"

#include <glob.h>
#include <unistd.h>

#define ENABLED SYSTEM_UNITS_DIR "/timers.target.wants/distcloud-*.timer"

bool timers_are_possible(void)
{
	return geteuid() == 0 && files_exist("/run/systemd/system", NULL);
}

bool timer_switch(const char *verb, const char *unit)
{
	const char *const argv[] = {"systemctl", "--quiet", verb, "--now", unit, NULL};

	return services_run(argv) == 0 || fail("systemctl %s --now '%s' has failed", verb, unit);
}

void timer_forget_time(void)
{
	(void)unlink(DRILL_TIMER_TIME);
	(void)rmdir(DRILL_TIMER_DIR);
}

/* And the socket of drills, and notifications. */
void timers_end(void)
{
	const char *const stop[] = {"systemctl", "--quiet", "stop", "distcloud-fault.socket",
	                            NOTIFY_TIMER, NULL};
	glob_t links;

	timer_forget_time();
	(void)services_run(stop);
	if (glob(ENABLED, 0, NULL, &links) != 0)
		return;
	for (size_t i = 0; i < links.gl_pathc; i++) {
		const char *unit = strrchr(links.gl_pathv[i], '/') + 1;

		if (!timer_switch("disable", unit))
			continue;
		if (strcmp(unit, BACKUP_TIMER) == 0)
			ctl_warn("the timer " BACKUP_TIMER " has ended: schedule the backups on "
			         "another machine, and end this one's jobs there with distcloud "
			         "backup unschedule --machine NAME PATH");
		else
			ctl_warn("the timer %s has ended: set its schedule on another machine, or "
			         "end it there; distcloud snapshot schedules lists those of "
			         "snapshots", ctl_shown(unit));
	}
	globfree(&links);
}
