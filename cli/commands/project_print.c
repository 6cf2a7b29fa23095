#include "cli/commands/project.h"

#include "cli/commands/durability.h"
#include "cli/trash/trash.h"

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

/* Lives as long as a cell of a table. */
static const char *words(const json_t *list, const char *nothing)
{
	const char *text = json_array_size(list) ? "" : nothing;
	const json_t *word;
	size_t i;

	json_array_foreach(list, i, word)
		text = cell_printf("%s%s%s", text, i ? "," : "", json_string_value(word));
	return text;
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
	printf("sites:    %s\n", words(json_object_get(p, "sites"), "all"));
	printf("safety:   %s\n", ctl_text(p, "safety"));
	if (json_array_size(json_object_get(p, "nfs")) > 0)
		printf("NFS:      %s\n", words(json_object_get(p, "nfs"), ""));
	print_members(p);
	print_notices(p);
}

static const char *cell_stored(const json_t *row, const char *key)
{
	static char text[TEXT_BYTES];

	return part_of(text, row, key, "quota_bytes", true);
}

static const char *cell_files(const json_t *row, const char *key)
{
	static char text[TEXT_BYTES];

	return part_of(text, row, key, "files_max", false);
}

static const char *cell_percent(const json_t *row, const char *key)
{
	return cell_printf("%.0f %%", (double)ctl_number(row, key) / 10);
}

static const char *cell_sites(const json_t *row, const char *key)
{
	return words(json_object_get(row, key), "all");
}

static const struct column columns[] = {
	{"PROJECT", -16, 1, ctl_text, "name"},
	{"NUMBER", 6, 1, cell_number, "number"},
	{"STORED", 22, 1, cell_stored, "bytes"},
	{"FILES", 18, 1, cell_files, "files"},
	{"OPS/S", 8, 1, cell_number, "ops_per_second"},
	{"BYTES/S", 11, 1, cell_size, "bytes_per_second"},
	{"THROTTLED", 9, 2, cell_percent, "throttled_permille"},
	{"SITES", 0, 0, cell_sites, "sites"},
	{0},
};

void project_print_list(const json_t *projects)
{
	if (json_array_size(projects) == 0)
		puts("no projects; distcloud project create makes one");
	else
		table_print(columns, projects);
}

void project_print_status(const struct cluster_status *status)
{
	printf("health:   %s\n", status->health);
	FOR_EACH_IN(one, &status->problems)
		printf("problem:  %s: %s\n", one->text, one->remedy);
	FOR_EACH_IN(one, &status->warnings)
		printf("warning:  %s\n", one);
	durability_print_status(status);
	trash_print_status(status);
	project_print(status_section(status, "project"));
}
