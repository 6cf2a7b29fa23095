#include "cli/commands/project.h"

#include "cli/commands/commands.h"
#include "cli/commands/durability.h"
#include "cli/trash/trash.h"

#include <stdio.h>

/* "1.5 GiB of 2.0 TiB" */
static const char *bytes_of(uint64_t used, uint64_t most)
{
	return arena_printf(ctl_arena(), "%s%s%s", ctl_size_text(used), most ? " of " : "",
	                    most ? ctl_size_text(most) : "");
}

static const char *count_of(uint64_t used, uint64_t most)
{
	return arena_printf(ctl_arena(), "%" PRIu64 "%s%.0" PRIu64, used, most ? " of " : "", most);
}

/* Lives as long as a cell of a table. */
static const char *words(const struct text_list *list, const char *nothing)
{
	const char *text = list->n ? "" : nothing;

	for (size_t i = 0; i < list->n; i++)
		text = cell_printf("%s%s%s", text, i ? "," : "", list->at[i]);
	return text;
}

static void print_members(const struct project_details *p)
{
	if (p->members.n == 0 && p->isolated)
		printf("members:  none; distcloud invite --project %s adds a hypervisor\n", p->summary.name);
	else if (p->members.n == 0)
		printf("members:  none; an access server mounts it with project = %" PRIu64 " %s\n",
		       p->summary.number, p->summary.name);
	FOR_EACH_IN(s, &p->members)
		printf("member:   access server %" PRIu32 " in %s at %s is %s\n", s->id, s->site, s->addr,
		       FIELD_TEXT_OF(project_member, s, state));
}

static void print_notices(const struct project_details *p)
{
	if (p->summary.removing)
		puts("notice:   it is being removed, and its files are being deleted");
	if (p->data_sites < SITES_WANTED)
		puts("notice:   it has fewer than three sites, so a flush is worth only what \"safety\" says");
	if (p->outside > 0)
		printf("notice:   replicas outside its sites: %" PRIu64 "; they are being moved\n", p->outside);
	else if (p->old_sites_in_use)
		puts("notice:   a hypervisor has not confirmed the new sites, and may have files outside");
	if (p->summary.has.former_class)
		printf("notice:   its files are moving from class %s; see distcloud rebalance status\n",
		       p->summary.former_class);
	FOR_EACH_IN(site, &p->sites_outside_class)
		printf("notice:   %s has too few disks or machines of its class, so other disks serve there\n",
		       site);
	if (!p->isolated)
		puts("notice:   TLS is not demanded, so the project only prevents mistakes: whoever reaches "
		     "the cluster can read it. See distcloud cert offer");
}

void project_print(const struct project_details *project)
{
	const struct project_summary *p = &project->summary;

	printf("project:  %s, number %" PRIu64 ", in /%s\n", p->name, p->number, p->name);
	printf("stored:   %s\n", bytes_of(p->bytes, p->quota_bytes));
	printf("files:    %s\n", count_of(p->files, p->files_max));
	printf("I/O:      %s operations and %s a second\n", count_of(p->ops_per_second, p->iops),
	       bytes_of(p->bytes_per_second, p->rate));
	if (p->iops || p->rate)
		printf("throttled: %.0f %% of the time now, %.1f s under this leader\n",
		       (double)p->throttled_permille / 10, (double)p->throttled_ms / 1000);
	printf("sites:    %s\n", words(&p->sites, "all"));
	if (p->has.class)
		printf("class:    %s\n", p->class);
	printf("safety:   %s\n", project->safety);
	if (project->nfs.n > 0)
		printf("NFS:      %s\n", words(&project->nfs, ""));
	print_members(project);
	print_notices(project);
}

static const char *cell_stored(const void *row)
{
	const struct project_summary *p = row;

	return bytes_of(p->bytes, p->quota_bytes);
}

static const char *cell_files(const void *row)
{
	const struct project_summary *p = row;

	return count_of(p->files, p->files_max);
}

static const char *cell_throttled(const void *row)
{
	return cell_printf("%.0f %%", (double)((const struct project_summary *)row)->throttled_permille / 10);
}

static const char *cell_sites(const void *row)
{
	const struct project_summary *p = row;
	const char *sites = words(&p->sites, "all");

	return p->has.class ? cell_printf("%s (class %s)", sites, p->class) : sites;
}

static const struct table_column columns[] = {
	{"PROJECT", -16, 1, CELL(project_summary, name)},
	{"NUMBER", 6, 1, CELL(project_summary, number)},
	{"STORED", 22, 1, .cell = cell_stored},
	{"FILES", 18, 1, .cell = cell_files},
	{"OPS/S", 8, 1, CELL(project_summary, ops_per_second)},
	{"BYTES/S", 11, 1, CELL_SIZE(project_summary, bytes_per_second)},
	{"THROTTLED", 9, 2, .cell = cell_throttled},
	{"SITES", 0, 0, .cell = cell_sites},
	{0},
};

void project_print_list(const struct project_summary_list *projects)
{
	if (projects->n == 0)
		puts("no projects; distcloud project create makes one");
	else
		table_print_list(columns, projects);
}

void project_print_status(const struct cluster_status *status)
{
	printf("health:   %s\n", status->health);
	FOR_EACH_IN(one, &status->problems)
		printf("problem:  %s: %s\n", one->text, one->remedy);
	FOR_EACH_IN(one, &status->warnings)
		printf("warning:  %s\n", one);
	guests_print_status(status);
	durability_print_status(status);
	trash_print_status(status);
	project_print(&status->project);
}
