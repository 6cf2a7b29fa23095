#include "cli/commands/durability.h"

#include <stdio.h>

/* --- sentences --- */

const char *durability_setting(const struct group_setting *group, bool has_logs)
{
	if (group->durability != DURABILITY_LOCAL)
		return has_logs ? "default, once its intent logs are gone" : "default";
	return arena_printf(ctl_arena(), "local, with a lag of at most %s, and a takeover %s",
	                    lag_text(group->lag_ms),
	                    group->takeover_s
	                            ? arena_printf(ctl_arena(), "after %" PRIu64 " s", group->takeover_s)
	                            : "only by command");
}

/* "core server 21", or "core servers 21 and 22" */
static const char *home_servers(const struct logged_file *log)
{
	const char *text = log->servers.n == 1 ? "core server" : "core servers";

	for (size_t i = 0; i < log->servers.n; i++)
		text = arena_printf(ctl_arena(), "%s%s %" PRIu64, text, i ? " and" : "", log->servers.at[i]);
	return text;
}

const char *durability_log_state(const struct logged_file *log)
{
	const char *home = log->home, *servers = home_servers(log);
	struct arena *a = ctl_arena();

	if (log->state == INTENT_IN_USE)
		return arena_printf(a, "access server %" PRIu32 " has its commits confirmed on %s in %s (%s)",
		                    log->writer.id, log->servers.n == 1 ? "one disk" : "two disks", home,
		                    servers);
	if (log->state == INTENT_TAKEN_OVER)
		return arena_printf(
			a, "taken over from %s; it is recovered when it is opened, or in the background", home);
	if (log->state != INTENT_WAITS)
		return arena_printf(a, "its writer is gone, and its last commits may be only on %s in %s: "
		                       "reading it recovers them", servers, home);
	if (log->cause == INTENT_CAUSE_SILENT)
		return arena_printf(a, "it waits for %s in %s, silent for %" PRIu64 " s: its last commits may "
		                       "be only there", servers, home, log->silent_ms / 1000);
	return arena_printf(
		a, "it waits for a takeover: its last commits may have been only on %s in %s, where %s",
		servers, home,
		log->cause == INTENT_CAUSE_NEW_DISK ? "the disk is new" : "its intent log has a bad page");
}

const char *durability_choices(const struct group_setting *group, const struct logged_file *log)
{
	const bool silent = log->cause == INTENT_CAUSE_SILENT;
	char timed[96] = "";

	if (silent && group->takeover_s)
		snprintf(timed, sizeof(timed),
		         "; after %" PRIu64 " s of silence an open for writing does that too",
		         group->takeover_s);
	return arena_printf(ctl_arena(),
	                    "%s%s%srun distcloud durability takeover PATH, which gives up at most the last %s "
	                    "of commits%s", silent ? "bring " : "", silent ? home_servers(log) : "",
	                    silent ? " back, which loses nothing; or " : "", lag_text(group->bound_ms), timed);
}

static const char *obstacle_text(const char *name)
{
	switch (flush_obstacle_named(name)) {
	case OBSTACLE_NO_REPLICA: return "it has no replica in its writer's site";
	case OBSTACLE_NOT_NEEDED: return "its writer's site confirms alone anyway";
	case OBSTACLE_HOME_STALE: return "a replica in its writer's site is down or lags";
	case OBSTACLE_NO_SPACE: return "there is no space for its intent log";
	case OBSTACLE_TOO_MANY: return "too many files of the group have an intent log";
	case OBSTACLE_GROWS: return "its size changed, or its times were set; preallocate it";
	case OBSTACLE_BULK: return "too much was written since the flush before";
	case OBSTACLE_OTHER_FILE: return "another file of the group was using its intent log";
	case OBSTACLE_SLOW_LINK: return "the other sites do not keep up";
	case OBSTACLE_UNKNOWN: break;
	}
	return name;
}

/* --- lines --- */

static void print_setting(const struct group_setting *group, bool has_logs)
{
	printf("group:          %s\n", group->path);
	printf("durability:     %s\n", durability_setting(group, has_logs));
}

static void print_obstacle(const struct writer_report *writer)
{
	if (*writer->obstacle)
		printf("%16sits last flush waited for another site: %s\n", "", obstacle_text(writer->obstacle));
}

static void print_last_takeover(const struct group_setting *group)
{
	const struct last_takeover *last = &group->last_takeover;

	if (group->has.last_takeover)
		printf("last takeover:  %s, from %s, %s: %" PRIu64 " %s may have lost up to %s of commits\n",
		       date_text(DATE_SECOND, last->time_ms), last->home,
		       last->timed ? "by its timer" : "by command", last->files,
		       last->files == 1 ? "file" : "files", lag_text(last->bound_ms));
}

void durability_print_group(const struct durability_group *group)
{
	bool all_in_use = true;

	print_setting(&group->setting, group->logs > 0);
	FOR_EACH_IN(file, &group->files) {
		all_in_use &= file->state == INTENT_IN_USE;
		printf("file:           %s: %s\n", file->path, durability_log_state(file));
		print_obstacle(&file->writer);
	}
	if (group->logs > group->files.n)
		printf("file:           and %" PRIu64 " more with an intent log\n",
		       group->logs - group->files.n);
	FOR_EACH_IN(file, &group->unlogged) {
		printf("file:           %s: access server %" PRIu32 " writes it without an intent log%s\n",
		       file->path, file->writer.id, *file->writer.obstacle ? "" : " so far");
		print_obstacle(&file->writer);
	}
	if (group->behind_ms)
		printf("other sites:    %s behind\n", lag_text(group->behind_ms));
	else if (all_in_use && !group->unheard)
		printf("other sites:    they have every commit\n");
	else if (all_in_use)
		printf("other sites:    not known, since access server %" PRIu32 " does not answer\n",
		       group->unheard);
	if (group->waiting && group->files.n > 0)
		printf("to do:          %s\n", durability_choices(&group->setting, group->files.at[0]));
	print_last_takeover(&group->setting);
}

void durability_print_file(const struct file_group *group)
{
	print_setting(&group->setting, group->has.log);
	if (group->has.log)
		printf("intent log:     %s\n", durability_log_state(&group->log));
	if (group->log.state == INTENT_WAITS)
		printf("to do:          %s\n", durability_choices(&group->setting, &group->log));
	print_last_takeover(&group->setting);
}

void durability_print_status(const struct cluster_status *status)
{
	const struct status_durability *d = &status->durability;
	const uint64_t groups = d->groups, logs = d->logs;
	uint64_t in_use = 0;

	if (groups == 0 && logs == 0)
		return;
	printf("local:    %" PRIu64 " %s local durability, and %" PRIu64 " %s an intent log", groups,
	       groups == 1 ? "group has" : "groups have", logs, logs == 1 ? "file" : "files");
	FOR_EACH_IN(home, &d->homes)
		in_use += home->in_use;
	if (in_use > 0)
		printf("; the other sites are %s behind", lag_text(d->behind_ms));
	if (logs > in_use + d->waiting_files)
		printf("; %" PRIu64 " to recover", logs - in_use - d->waiting_files);
	putchar('\n');
	FOR_EACH_IN(group, &d->waiting)
		printf("local:    %s waits for its home %s, or for a takeover\n", group->path, group->home);
	if (d->waiting_groups > d->waiting.n)
		printf("local:    so do %" PRIu64 " more: see distcloud durability show\n",
		       d->waiting_groups - d->waiting.n);
}
