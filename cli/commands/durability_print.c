#include "cli/commands/durability.h"

#include "common/base/mem.h"

#include <stdio.h>

/* --- sentences --- */

char *durability_setting(const json_t *group)
{
	const char *lag = lag_text(ctl_number(group, "lag_ms"));

	if (!ctl_is(group, "durability", "local"))
		return mem_printf("%s", ctl_number(group, "logs") || json_object_get(group, "log")
		                                ? "default, once its intent logs are gone" : "default");
	if (!ctl_number(group, "takeover_s"))
		return mem_printf("local, with a lag of at most %s, and a takeover only by command", lag);
	return mem_printf("local, with a lag of at most %s, and a takeover after %" PRIu64 " s", lag,
	                  ctl_number(group, "takeover_s"));
}

/* "core server 21", or "core servers 21 and 22" */
static const char *home_servers(const json_t *log)
{
	const json_t *servers = json_object_get(log, "servers"), *id;
	const size_t n = json_array_size(servers);
	static char text[96];
	size_t i;

	snprintf(text, sizeof(text), "core server%s", n == 1 ? "" : "s");
	json_array_foreach(servers, i, id)
		snprintf(text + strlen(text), sizeof(text) - strlen(text), "%s %" JSON_INTEGER_FORMAT,
		         i ? " and" : "", json_integer_value(id));
	return text;
}

char *durability_log_state(const json_t *log)
{
	const char *home = ctl_text(log, "home"), *servers = home_servers(log);
	const size_t disks = json_array_size(json_object_get(log, "servers"));

	if (intent_state_of(log) == INTENT_IN_USE)
		return mem_printf("access server %" PRIu64 " has its commits confirmed on %s in %s (%s)",
		                  ctl_number(log, "writer"), disks == 1 ? "one disk" : "two disks", home,
		                  servers);
	if (intent_state_of(log) == INTENT_TAKEN_OVER)
		return mem_printf("taken over from %s; it is recovered when it is opened, or in the background",
		                  home);
	if (intent_state_of(log) != INTENT_WAITS)
		return mem_printf(
			"its writer is gone, and its last commits may be only on %s in %s: reading it "
			"recovers them",
			servers, home);
	if (intent_cause_of(log) == INTENT_CAUSE_SILENT)
		return mem_printf("it waits for %s in %s, silent for %" PRIu64
		                  " s: its last commits may be only there",
		                  servers, home, ctl_number(log, "silent_ms") / 1000);
	return mem_printf(
		"it waits for a takeover: its last commits may have been only on %s in %s, where %s", servers,
		home,
		intent_cause_of(log) == INTENT_CAUSE_NEW_DISK ? "the disk is new"
		                                              : "its intent log has a bad page");
}

char *durability_choices(const json_t *group, const json_t *log)
{
	const bool silent = intent_cause_of(log) == INTENT_CAUSE_SILENT;
	char timed[96] = "";

	if (silent && ctl_number(group, "takeover_s"))
		snprintf(timed, sizeof(timed),
		         "; after %" PRIu64 " s of silence an open for writing does that too",
		         ctl_number(group, "takeover_s"));
	return mem_printf("%s%s%srun distcloud durability takeover PATH, which gives up at most the last %s of "
	                  "commits%s", silent ? "bring " : "", silent ? home_servers(log) : "",
	                  silent ? " back, which loses nothing; or " : "",
	                  lag_text(ctl_number(group, "bound_ms")), timed);
}

char *durability_last_takeover(const json_t *group)
{
	const json_t *last = json_object_get(group, "last_takeover");
	const char *when = date_text(DATE_SECOND, ctl_number(last, "time_ms"));
	const uint64_t files = ctl_number(last, "files");

	if (!last)
		return NULL;
	return mem_printf("%s, from %s, %s: %" PRIu64 " %s may have lost up to %s of commits", when,
	                  ctl_text(last, "home"),
	                  json_is_true(json_object_get(last, "timed")) ? "by its timer" : "by command", files,
	                  files == 1 ? "file" : "files", lag_text(ctl_number(last, "bound_ms")));
}

static const char *obstacle_text(const json_t *file)
{
	static const char *const texts[][2] = {
		{"no-replica", "it has no replica in its writer's site"},
		{"not-needed", "its writer's site confirms alone anyway"},
		{"home-stale", "a replica in its writer's site is down or lags"},
		{"no-space", "there is no space for its intent log"},
		{"too-many", "too many files of the group have an intent log"},
		{"grows", "its size changed, or its times were set; preallocate it"},
		{"bulk", "too much was written since the flush before"},
		{"other-file", "another file of the group was using its intent log"},
		{"slow-link", "the other sites do not keep up"},
	};

	for (unsigned i = 0; i < ARRAY_LEN(texts); i++)
		if (ctl_is(file, "obstacle", texts[i][0]))
			return texts[i][1];
	return ctl_text(file, "obstacle");
}

/* --- lines --- */

/* Takes over `text`; NULL: no line. */
static void print_line(const char *label, char *text)
{
	if (text)
		printf("%-16s%s\n", label, text);
	mem_free(text);
}

static void print_member(const json_t *file, char *state)
{
	print_line("file:", mem_printf("%s: %s", ctl_text(file, "path"), state));
	if (*ctl_text(file, "obstacle"))
		print_line("", mem_printf("its last flush waited for another site: %s", obstacle_text(file)));
	mem_free(state);
}

void durability_print_group(const json_t *group)
{
	const json_t *files = json_object_get(group, "files"), *file;
	const uint64_t logs = ctl_number(group, "logs");
	bool all_in_use = true;
	size_t i;

	print_line("group:", mem_printf("%s", ctl_text(group, "path")));
	print_line("durability:", durability_setting(group));
	json_array_foreach(files, i, file) {
		all_in_use &= intent_state_of(file) == INTENT_IN_USE;
		print_member(file, durability_log_state(file));
	}
	if (logs > i)
		print_line("file:", mem_printf("and %" PRIu64 " more with an intent log", logs - i));
	json_array_foreach(json_object_get(group, "unlogged"), i, file)
		print_member(file, mem_printf("access server %" PRIu64 " writes it without an intent log%s",
		                              ctl_number(file, "writer"),
		                              *ctl_text(file, "obstacle") ? "" : " so far"));
	if (ctl_number(group, "behind_ms"))
		print_line("other sites:",
		           mem_printf("%s behind", lag_text(ctl_number(group, "behind_ms"))));
	else if (all_in_use && !json_object_get(group, "unheard"))
		print_line("other sites:", mem_printf("they have every commit"));
	else if (all_in_use)
		print_line("other sites:",
		           mem_printf("not known, since access server %" PRIu64 " does not answer",
		                      ctl_number(group, "unheard")));
	if (ctl_number(group, "waiting"))
		print_line("to do:", durability_choices(group, json_array_get(files, 0)));
	print_line("last takeover:", durability_last_takeover(group));
}

void durability_print_file(const json_t *group)
{
	const json_t *log = json_object_get(group, "log");

	if (!group)
		return;
	print_line("group:", mem_printf("%s", ctl_text(group, "path")));
	print_line("durability:", durability_setting(group));
	if (log)
		print_line("intent log:", durability_log_state(log));
	if (intent_state_of(log) == INTENT_WAITS)
		print_line("to do:", durability_choices(group, log));
	print_line("last takeover:", durability_last_takeover(group));
}

void durability_print_status(const struct cluster_status *status)
{
	const json_t *d = status_section(status, "durability"), *group;
	const uint64_t groups = status->local_groups, logs = ctl_number(d, "logs");
	uint64_t in_use = 0;
	size_t i;

	if (groups == 0 && logs == 0)
		return;
	printf("local:    %" PRIu64 " %s local durability, and %" PRIu64 " %s an intent log", groups,
	       groups == 1 ? "group has" : "groups have", logs, logs == 1 ? "file" : "files");
	FOR_EACH_IN(home, &status->homes)
		in_use += home->in_use;
	if (in_use > 0)
		printf("; the other sites are %s behind", lag_text(status->local_behind_ms));
	if (logs > in_use + status->local_waiting)
		printf("; %" PRIu64 " to recover", logs - in_use - status->local_waiting);
	putchar('\n');
	json_array_foreach(json_object_get(d, "waiting"), i, group)
		printf("local:    %s waits for its home %s, or for a takeover\n", ctl_text(group, "path"),
		       ctl_text(group, "home"));
	if (ctl_number(d, "waiting_groups") > i)
		printf("local:    so do %" PRIu64 " more: see distcloud durability show\n",
		       ctl_number(d, "waiting_groups") - i);
}
