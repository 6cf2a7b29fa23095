/* The nightly backups of guests in the status: jobs that have failed or stopped. */
#include "common/base/text.h"
#include "common/server/admin.h"
#include "hint-server/catalog/backup_jobs.h"
#include "hint-server/catalog/projects.h"
#include "hint-server/health/health.h"

#define JOBS_NAMED_MAX 100u

enum { FAILED, STOPPED, INCOMPLETE, TROUBLES };

static const struct {
	const char *state;
	enum problem_code code;
} troubles[TROUBLES] = {
	[FAILED] = {"failed", PROBLEM_GUEST_BACKUP_FAILED},
	[STOPPED] = {"stopped", PROBLEM_GUEST_BACKUP_STOPPED},
	[INCOMPLETE] = {"incomplete", PROBLEM_GUEST_BACKUP_INCOMPLETE},
};

struct tally {
	uint64_t now_ms, all, guests;
	unsigned n[TROUBLES];
	json_t *first[TROUBLES], *named;
};

static const char *text_of(const json_t *o, const char *key)
{
	const char *text = json_string_value(json_object_get(o, key));

	return text ? text : "";
}

static uint64_t number_of(const json_t *o, const char *key)
{
	return (uint64_t)MAX(json_integer_value(json_object_get(o, key)), 0);
}

static void copy_text(json_t *to, const json_t *from, const char *key)
{
	char text[BACKUP_JOB_TEXT_BYTES];

	admin_put_text(to, key, text_escape(text, sizeof(text), text_of(from, key)));
}

/* A time far ahead would hide a job that stops. */
static const char *state_of(const struct tally *t, const json_t *record)
{
	const uint64_t then = number_of(record, "time_ms");
	const char *state = text_of(record, "state");

	if (MAX(then, t->now_ms) - MIN(then, t->now_ms) > 1000 * (uint64_t)BACKUP_JOB_LATE_S)
		return troubles[STOPPED].state;
	if (strcmp(state, "ok") == 0 || strcmp(state, "scheduled") == 0 || strcmp(state, "incomplete") == 0)
		return state;
	return troubles[FAILED].state;
}

static void count(void *ctx, struct span value)
{
	json_t *record = json_loadb((const char *)value.p, value.len, 0, NULL), *job;
	struct tally *t = ctx;

	if (!record)
		return;
	job = json_object();
	copy_text(job, record, "path");
	copy_text(job, record, "machine");
	admin_put_text(job, "state", state_of(t, record));
	admin_put(job, "time_ms", number_of(record, "time_ms"));
	admin_put(job, "guests", MIN(number_of(record, "guests"), (uint64_t)UINT32_MAX));
	copy_text(job, record, "why");
	t->all++;
	if (strcmp(text_of(job, "state"), troubles[STOPPED].state) != 0)
		t->guests += number_of(job, "guests");
	for (unsigned i = 0; i < TROUBLES; i++)
		if (strcmp(text_of(job, "state"), troubles[i].state) == 0 && t->n[i]++ == 0)
			t->first[i] = json_incref(job);
	if (json_array_size(t->named) < JOBS_NAMED_MAX)
		(void)json_array_append(t->named, job);
	json_decref(job);
	json_decref(record);
}

static void judge(struct cluster_status *status, const struct tally *t, unsigned i)
{
	const json_t *job = t->first[i];
	const uint64_t then = MIN(number_of(job, "time_ms"), t->now_ms);

	if (job)
		problem_add(status, &(const struct problem){troubles[i].code, .name = text_of(job, "path"),
		                                            .host = text_of(job, "machine"),
		                                            .more = t->n[i] - 1, .detail = text_of(job, "why"),
		                                            .n = (t->now_ms - then) / 3600000});
}

void health_judge_backups(struct hint *h, struct cluster_status *status, project_t project)
{
	struct tally t = {.now_ms = h->env->wall(h->env) / (uint64_t)NSEC_MSEC, .named = json_array()};
	struct catalog_project p = {0};

	catalog_backup_jobs(h->catalog, project, count, &t);
	while (!project && catalog_project_next(h->catalog, p.number, &p))
		catalog_backup_jobs(h->catalog, p.number, count, &t);
	for (unsigned i = 0; i < TROUBLES; i++) {
		judge(status, &t, i);
		json_decref(t.first[i]);
	}
	if (t.all > 0) {
		json_t *o = json_pack("{s:O}", "list", t.named);

		admin_put(o, "jobs", t.all);
		admin_put(o, "guests", t.guests);
		(void)json_object_set_new(status->other, "guest_backups", o);
	}
	json_decref(t.named);
}
