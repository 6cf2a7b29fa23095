/* Projects as text. */
#include "cli/commands/project.h"

#include <stdio.h>

#define TEXT_BYTES 64

/* "1.5 GiB of 2.0 TiB" */
static const char *part_of(char out[TEXT_BYTES], const json_t *p, const char *used, const char *most,
                           bool bytes)
{
	const uint64_t a = ctl_number(p, used), b = ctl_number(p, most);

	if (bytes)
		snprintf(out, TEXT_BYTES, "%s%s%s", ctl_size_text(a), b ? " of " : "",
		         b ? ctl_size_text(b) : "");
	else
		snprintf(out, TEXT_BYTES, "%" PRIu64 "%s%.0" PRIu64, a, b ? " of " : "", b);
	return out;
}

static void print_words(const json_t *list, const char *nothing)
{
	const json_t *word;
	size_t i;

	json_array_foreach(list, i, word)
		printf("%s%s", i ? "," : "", json_string_value(word));
	puts(json_array_size(list) ? "" : nothing);
}

static void print_members(const json_t *p)
{
	const json_t *members = json_object_get(p, "members"), *s;
	size_t i;

	if (json_array_size(members) == 0 && json_is_true(json_object_get(p, "isolated")))
		printf("members:  none; distcloud invite --project %s adds a hypervisor\n",
		       ctl_text(p, "name"));
	else if (json_array_size(members) == 0)
		printf("members:  none; an access server mounts it with project = %" PRIu64 " %s\n",
		       ctl_number(p, "number"), ctl_text(p, "name"));
	json_array_foreach(members, i, s)
		printf("member:   access server %" PRIu64 " in %s at %s is %s\n", ctl_number(s, "id"),
		       ctl_text(s, "site"), ctl_text(s, "addr"), ctl_text(s, "state"));
}

static void print_notices(const json_t *p)
{
	if (json_is_true(json_object_get(p, "removing")))
		puts("notice:   it is being removed, and its files are being deleted");
	if (ctl_number(p, "data_sites") < REPLICAS)
		puts("notice:   it has fewer than three sites, so a flush is worth only what \"safety\" says");
	if (ctl_number(p, "outside") > 0)
		printf("notice:   replicas outside its sites: %" PRIu64 "; they are being moved\n",
		       ctl_number(p, "outside"));
	else if (json_is_true(json_object_get(p, "old_sites_in_use")))
		puts("notice:   a hypervisor has not confirmed the new sites, and may have files outside");
	if (!json_is_true(json_object_get(p, "isolated")))
		puts("notice:   TLS is not demanded, so the project only prevents mistakes: whoever reaches "
		     "the cluster can read it. See distcloud cert offer");
}

void project_print(const json_t *p)
{
	char text[2][TEXT_BYTES];

	printf("project:  %s, number %" PRIu64 ", in /%s\n", ctl_text(p, "name"), ctl_number(p, "number"),
	       ctl_text(p, "name"));
	printf("stored:   %s\n", part_of(text[0], p, "bytes", "quota_bytes", true));
	printf("files:    %s\n", part_of(text[0], p, "files", "files_max", false));
	printf("I/O:      %s operations and %s a second\n",
	       part_of(text[0], p, "ops_per_second", "iops", false),
	       part_of(text[1], p, "bytes_per_second", "rate", true));
	if (ctl_number(p, "iops") || ctl_number(p, "rate"))
		printf("throttled: %.0f %% of the time now, %.1f s under this leader\n",
		       (double)ctl_number(p, "throttled_permille") / 10,
		       (double)ctl_number(p, "throttled_ms") / 1000);
	fputs("sites:    ", stdout);
	print_words(json_object_get(p, "sites"), "all");
	printf("safety:   %s\n", ctl_text(p, "safety"));
	if (json_array_size(json_object_get(p, "nfs")) > 0) {
		fputs("NFS:      ", stdout);
		print_words(json_object_get(p, "nfs"), "");
	}
	print_members(p);
	print_notices(p);
}

void project_print_list(const json_t *projects)
{
	static const char row[] = "%-16s %6s %22s %18s %8s %11s %9s  ";
	char text[5][TEXT_BYTES];
	const json_t *p;
	size_t i;

	if (json_array_size(projects) == 0) {
		puts("no projects; distcloud project create makes one");
		return;
	}
	printf(row, "PROJECT", "NUMBER", "STORED", "FILES", "OPS/S", "BYTES/S", "THROTTLED");
	puts("SITES");
	json_array_foreach(projects, i, p) {
		snprintf(text[4], TEXT_BYTES, "%.0f %%", (double)ctl_number(p, "throttled_permille") / 10);
		printf(row, ctl_text(p, "name"), part_of(text[0], p, "number", "", false),
		       part_of(text[1], p, "bytes", "quota_bytes", true),
		       part_of(text[2], p, "files", "files_max", false),
		       part_of(text[3], p, "ops_per_second", "", false),
		       ctl_size_text(ctl_number(p, "bytes_per_second")), text[4]);
		print_words(json_object_get(p, "sites"), "all");
	}
}

void project_print_status(const json_t *status)
{
	const json_t *one;
	size_t i;

	printf("health:   %s\n", ctl_text(status, "health"));
	json_array_foreach(json_object_get(status, "problems"), i, one)
		printf("problem:  %s: %s\n", ctl_text(one, "text"), ctl_text(one, "remedy"));
	json_array_foreach(json_object_get(status, "warnings"), i, one)
		printf("warning:  %s\n", json_string_value(one));
	project_print(json_object_get(status, "project"));
}
