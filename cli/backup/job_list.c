/* backup jobs: the jobs that the cluster knows, and for root the targets of this machine's own. */
#include "cli/backup/private.h"

#include "cli/output/table.h"
#include "cli/rpc/rpc.h"
#include "common/admin/limits.h"
#include "common/base/text.h"

/* clang-format off */
#define LISTED_JOB_FIELDS(X) \
	X(TEXT, path) \
	X(TEXT, machine) \
	X(OBJECT(backup_job_record), result, OPTIONAL, DOC("absent if the cluster does not tell of the job")) \
	X(TEXT, target, OPTIONAL, DOC("this and the rest only for root on the job's machine")) \
	X(FLAG, each, OPTIONAL) \
	X(NUMBER, keep, OPTIONAL)
SCHEMA(listed_job, LISTED_JOB_FIELDS);

#define LISTED_JOBS_FIELDS(X) X(LIST(listed_job), jobs, BARE)
SCHEMA(listed_jobs, LISTED_JOBS_FIELDS);
/* clang-format on */

/* As the status has it: the path is escaped by record_put(), and then all texts are by the leader. */
static const char *escaped(const char *text)
{
	char out[BACKUP_JOB_TEXT_BYTES];

	return arena_text(ctl_arena(), text_escape(out, sizeof(out), text));
}

static void add_own(struct listed_job_list *rows, const struct backup_job *job)
{
	const char *path = escaped(escaped(job->source)), *machine = escaped(job->machine);
	struct listed_job *own = NULL;

	FOR_EACH_IN(row, rows)
		if (strcmp(row->path, path) == 0 && strcmp(row->machine, machine) == 0)
			own = row;
	own = own ? own : LIST_NEW(ctl_arena(), rows, .path = path, .machine = machine);
	FIELD_SET(own, target, job->target);
	FIELD_SET(own, each, job->each);
	FIELD_SET(own, keep, job->keep);
}

static int by_path(const void *one, const void *other)
{
	const struct listed_job *a = one, *b = other;
	const int order = strverscmp(a->path, b->path);

	return order ? order : strverscmp(a->machine, b->machine);
}

static const char *cell_state(const void *row)
{
	const struct listed_job *job = row;

	return job->has.result ? FIELD_TEXT_OF(backup_job_record, &job->result, state) : "unknown";
}

static const char *cell_time(const void *row)
{
	const struct listed_job *job = row;

	return job->result.time_ms > 0 ? date_text(DATE_MINUTE, (uint64_t)job->result.time_ms) : "-";
}

static const char *cell_guests(const void *row)
{
	const struct listed_job *job = row;

	return job->has.result ? cell_printf("%" PRId64, job->result.guests) : "-";
}

static const char *cell_target(const void *row)
{
	const struct listed_job *job = row;

	return job->has.target ? shown(job->target, NULL) : "-";
}

static const struct table_column columns[] = {
	{"PATH", -12, 2, CELL(listed_job, path), .grows = true},
	{"MACHINE", -8, 2, CELL(listed_job, machine), .grows = true},
	{"STATE", -10, 2, .cell = cell_state},
	{"TIME", -16, 2, .cell = cell_time},
	{"GUESTS", 6, 2, .cell = cell_guests},
	{"TARGET", 0, 0, .cell = cell_target},
	{0},
};

static void print_jobs(const struct listed_job_list *rows)
{
	bool hidden = false;

	table_print_list(columns, rows);
	FOR_EACH_IN(job, rows) {
		hidden |= !job->has.target;
		if (job->has.result && *job->result.why)
			printf("%s by %s: %s%s\n", job->path, job->machine,
			       job->result.state == BACKUP_JOB_INCOMPLETE ? "it lacks parts of " : "",
			       job->result.why);
	}
	if (hidden)
		puts("only root on a job's machine sees its target");
}

static enum ctl_exit run(struct ctl *c, const char *operand UNUSED)
{
	const struct cluster_status *status = ctl_get_status(c);
	struct listed_jobs all = {0};
	struct backup_job_list own = {0};
	const bool has_own = geteuid() != 0 || jobs_load(c, &own);
	const uint64_t unlisted = status ? status->guest_backups.jobs - status->guest_backups.list.n : 0;

	for (size_t i = 0; status && i < status->guest_backups.list.n; i++) {
		const struct backup_job_record *record = status->guest_backups.list.at[i];

		LIST_NEW(ctl_arena(), &all.jobs, .path = record->path, .machine = record->machine,
		         .result = *record, .has.result = true);
	}
	for (size_t i = 0; has_own && i < own.n; i++)
		add_own(&all.jobs, own.at[i]);
	if (!status && all.jobs.n == 0)
		return CTL_FAILED;
	list_sort(&all.jobs, by_path);
	if (c->json)
		(void)PRINT_JSON(listed_jobs, &all);
	else if (all.jobs.n > 0)
		print_jobs(&all.jobs);
	else
		puts("no nightly jobs; see distcloud backup schedule");
	if (!status)
		ctl_warn("warning: these are only the jobs of this machine");
	if (unlisted)
		ctl_warn("warning: the cluster has %" PRIu64 " more, which only their own machines list",
		         unlisted);
	return !status || !has_own ? CTL_FAILED : unlisted ? CTL_DEGRADED : CTL_OK;
}

const struct command command_backup_jobs = {
	.words = "backup jobs",
	.effect = COMMAND_READS,
	.summary = "the nightly jobs of all machines, and their last results",
	.help = "usage: distcloud backup jobs\n\n"
		"Lists the nightly jobs that the cluster knows, with the time of each one's last result\n"
		"and the guests that it has saved. Only root on a job's machine sees its target. If the\n"
		"cluster does not answer, root still gets this machine's jobs, with exit code 2.\n",
	.results = RESULT(listed_jobs),
	.run = run,
};
