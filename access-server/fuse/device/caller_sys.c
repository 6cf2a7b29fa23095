/* Reads from /proc whether a signal is about to end a thread, what the thread may do, and whether it runs. */
#include "access-server/fuse/device/caller.h"

#include <inttypes.h>
#include <linux/capability.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

static uint64_t bit(int signum)
{
	return (uint64_t)1 << (signum - 1);
}

/* Signals that do not end a process by default. */
static uint64_t harmless(void)
{
	return bit(SIGCHLD) | bit(SIGURG) | bit(SIGWINCH) | bit(SIGCONT) | bit(SIGSTOP) | bit(SIGTSTP) |
	       bit(SIGTTIN) | bit(SIGTTOU);
}

static FILE *open_status(pid_t thread)
{
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/status", (int)thread);
	return thread > 0 ? fopen(path, "re") : NULL;
}

bool caller_admin(pid_t thread)
{
	FILE *f = open_status(thread);
	char line[256];
	uint64_t mask, effective = 0;

	if (!f)
		return false;
	while (fgets(line, sizeof(line), f))
		if (sscanf(line, "CapEff: %" SCNx64, &mask) == 1)
			effective = mask;
	fclose(f);
	return effective >> CAP_SYS_ADMIN & 1;
}

bool caller_dying(pid_t thread)
{
	FILE *f = open_status(thread);
	uint64_t pending = 0, safe = harmless(), mask;
	char line[256];

	if (!f)
		return false;
	while (fgets(line, sizeof(line), f)) {
		if (sscanf(line, "SigPnd: %" SCNx64, &mask) == 1 ||
		    sscanf(line, "ShdPnd: %" SCNx64, &mask) == 1)
			pending |= mask;
		else if (sscanf(line, "SigBlk: %" SCNx64, &mask) == 1 ||
		         sscanf(line, "SigIgn: %" SCNx64, &mask) == 1 ||
		         sscanf(line, "SigCgt: %" SCNx64, &mask) == 1)
			safe |= mask;
	}
	fclose(f);
	return (pending & ~safe) != 0;
}

bool caller_runnable(pid_t thread)
{
	FILE *f = open_status(thread);
	char line[256], state = 0;

	if (!f)
		return false;
	while (fgets(line, sizeof(line), f) && sscanf(line, "State: %c", &state) != 1)
		continue;
	fclose(f);
	return state == 'R';
}

nsec_t caller_cpu_time(pid_t thread)
{
	char path[64];
	nsec_t used = 0;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%d/schedstat", (int)thread);
	f = fopen(path, "re");
	if (!f)
		return 0;
	if (fscanf(f, "%" SCNd64, &used) != 1)
		used = 0;
	fclose(f);
	return used;
}
