/* The steps of drills. The leader only keeps the state, and lets one drill run at a time: the commands break
 * and judge. Every step may be repeated. */
#include "hint-server/quorum/admin/drill.h"

#include "common/base/mem.h"
#include "common/server/admin.h"
#include "hint-server/catalog/drills.h"

#include <stdlib.h>

struct step {
	struct hint *h;
	const json_t *args;
	json_t *state;
	json_t *report; /* to be kept; it belongs to the state */
	enum status *status;
};

uint64_t drill_now_ms(struct hint *h)
{
	return h->env->wall(h->env) / (uint64_t)NSEC_MSEC;
}

static json_t *parse(struct span text)
{
	json_t *o = text.len ? json_loadb((const char *)text.p, text.len, 0, NULL) : NULL;

	if (json_is_object(o))
		return o;
	json_decref(o);
	return json_object();
}

static json_t *stored_state(struct hint *h)
{
	return parse(catalog_drills(h->catalog).state);
}

/* A new object, which is empty unless the argument is one. */
static json_t *argument(const struct step *s, const char *key)
{
	const json_t *o = json_object_get(s->args, key);

	return json_is_object(o) ? json_deep_copy(o) : json_object();
}

static bool is_ours(const struct step *s, const char *part)
{
	const json_t *o = json_object_get(s->state, part);

	return o && drill_number(o, "id") == drill_number(s->args, "id");
}

/* Takes over the report, and returns it. A failure stays beside it until a drill passes. */
static json_t *file_report(json_t *state, json_t *report)
{
	(void)json_object_set_new(state, "last", report);
	if (drill_result_of(report) == DRILL_RESULT_FAILED)
		(void)json_object_set_new(state, "failed", json_deep_copy(report));
	if (drill_result_of(report) == DRILL_RESULT_PASSED) {
		(void)json_object_set_new(state, "passed", json_deep_copy(report));
		(void)json_object_del(state, "failed");
	}
	return report;
}

/* One that reaches too far is from a clock that was ahead, and would keep all drills away until that time. */
static bool lease_lasts(struct hint *h, const json_t *running)
{
	const uint64_t now = drill_now_ms(h), until = drill_number(running, "until_ms");

	return now <= until && until - now <= 2 * DRILL_LEASE_MS;
}

/* A restored catalog cannot know how a drill has ended that was running when its copy was made. */
static bool ran_in_copy(struct hint *h, const json_t *running)
{
	const struct catalog_restored restored = catalog_restored(h->catalog);

	return drill_number(running, "began_ms") < restored.wall / NSEC_MSEC &&
	       drill_number(running, "until_ms") >= restored.source_wall / NSEC_MSEC;
}

/* True if the drill that runs was abandoned: it is taken out then. *report is its report, if it gets one. */
static bool bury(struct hint *h, json_t *state, json_t **report)
{
	static const char *const kept[] = {"id", "what", "host", "targets", "fault", "scheduled"};
	const json_t *running = json_object_get(state, "running");
	json_t *o;

	if (!running || lease_lasts(h, running))
		return false;
	if (!json_is_true(json_object_get(running, "by_hand")) && !ran_in_copy(h, running)) {
		o = json_pack("{s:s, s:o}", "result", drill_result_name(DRILL_RESULT_FAILED), "why",
		              json_sprintf("the command that ran it on %s has ended, or is out of reach",
		                           drill_text(running, "host")));
		for (unsigned i = 0; i < ARRAY_LEN(kept); i++)
			(void)json_object_set(o, kept[i], json_object_get(running, kept[i]));
		admin_put(o, "time_ms", drill_number(running, "began_ms"));
		*report = file_report(state, o);
	}
	(void)json_object_del(state, "running");
	return true;
}

json_t *drill_state(struct hint *h)
{
	json_t *state = stored_state(h), *report = NULL;

	(void)bury(h, state, &report);
	return state;
}

/* --- the steps; each returns NULL, or its refusal --- */

static void note_turn(const struct step *s, const json_t *drill)
{
	json_t *schedule = json_object_get(s->state, "schedule");

	if (schedule && json_is_true(json_object_get(drill, "scheduled")))
		admin_put(schedule, "turn_ms", drill_now_ms(s->h));
}

static json_t *step_schedule(struct step *s)
{
	json_t *schedule = argument(s, "schedule");

	admin_put(schedule, "turn_ms", drill_now_ms(s->h));
	(void)json_object_set_new(s->state, "schedule", schedule);
	return NULL;
}

static json_t *step_unschedule(struct step *s)
{
	json_t *last = json_object_get(s->state, "last");

	(void)json_object_del(s->state, "schedule");
	(void)json_object_del(s->state, "failed");
	if (last)
		admin_put_bool(last, "dismissed", true);
	return NULL;
}

static json_t *step_begin(struct step *s)
{
	json_t *running = json_object_get(s->state, "running");

	if (is_ours(s, "running"))
		return NULL;
	if (is_ours(s, "last"))
		return admin_refuse(s->status, STATUS_NOT_FOUND, "that drill is over");
	if (running)
		return admin_refuse_with(s->status, STATUS_BUSY, mem_printf("another drill is running, from %s",
		                                                            drill_text(running, "host")));
	running = argument(s, "drill");
	admin_put(running, "id", drill_number(s->args, "id"));
	admin_put(running, "began_ms", drill_now_ms(s->h));
	admin_put(running, "until_ms", drill_now_ms(s->h) + DRILL_LEASE_MS);
	admin_put_text(running, "phase", drill_phase_name(DRILL_PHASE_PREPARING));
	(void)json_object_set_new(running, "ready", json_array());
	(void)json_object_set_new(s->state, "running", running);
	note_turn(s, running);
	return NULL;
}

/* Phases only advance, so a fault that was called off never begins. The first reason stays. */
static json_t *step_note(struct step *s)
{
	json_t *running = json_object_get(s->state, "running"), *id;
	const enum drill_phase phase = drill_phase_of(s->args);
	const char *why = drill_text(s->args, "why");
	size_t i;

	if (!is_ours(s, "running"))
		return admin_refuse(s->status, STATUS_NOT_FOUND, "that drill is over");
	if (json_is_true(json_object_get(s->args, "renew")))
		admin_put(running, "until_ms", drill_now_ms(s->h) + DRILL_LEASE_MS);
	json_array_foreach(json_object_get(s->args, "ready"), i, id)
		if (!drill_lists(running, "ready", (uint64_t)json_integer_value(id)))
			(void)json_array_append(json_object_get(running, "ready"), id);
	if (*why && !*drill_text(running, "why"))
		admin_put_text(running, "why", why);
	if (*why || phase == DRILL_PHASE_RECOVERY) {
		admin_put_text(running, "phase", drill_phase_name(DRILL_PHASE_RECOVERY));
	} else if (phase == DRILL_PHASE_FAULT && drill_phase_of(running) == DRILL_PHASE_PREPARING) {
		admin_put_text(running, "phase", drill_phase_name(DRILL_PHASE_FAULT));
		admin_put(running, "fault_ms", drill_now_ms(s->h));
	}
	return NULL;
}

/* A drill that is skipped has a report, and has never begun. */
static json_t *step_end(struct step *s)
{
	const uint64_t time_ms = is_ours(s, "running")
	                                 ? drill_number(json_object_get(s->state, "running"), "began_ms")
	                                 : drill_now_ms(s->h);
	json_t *report;

	if (is_ours(s, "running"))
		(void)json_object_del(s->state, "running");
	if (!json_object_get(s->args, "report") || is_ours(s, "last"))
		return NULL;
	report = argument(s, "report");
	admin_put(report, "id", drill_number(s->args, "id"));
	admin_put(report, "time_ms", time_ms);
	note_turn(s, report);
	s->report = file_report(s->state, report);
	return NULL;
}

static json_t *take_step(struct step *s)
{
	static const struct {
		const char *name;
		json_t *(*take)(struct step *s);
	} steps[] = {
		{"schedule", step_schedule}, {"unschedule", step_unschedule}, {"begin", step_begin},
		{"note", step_note},         {"end", step_end},
	};

	for (unsigned i = 0; i < ARRAY_LEN(steps); i++)
		if (strcmp(drill_text(s->args, "step"), steps[i].name) == 0)
			return steps[i].take(s);
	return admin_refuse(s->status, STATUS_INVALID, "a drill has no such step");
}

/* --- the verbs --- */

static struct span span_of(const char *text)
{
	return (struct span){(const uint8_t *)text, text ? (uint32_t)strlen(text) : 0};
}

static json_t *propose(const struct step *s)
{
	char *state = json_dumps(s->state, JSON_COMPACT);
	char *report = s->report ? json_dumps(s->report, JSON_COMPACT) : NULL;
	const struct msg op = {.type = MSG_TYPE_op_drill,
	                       .op_drill = {.slot = 0xffff, .version = catalog_drills(s->h->catalog).version,
	                                    .state = span_of(state), .report = span_of(report)}};
	const bool fits = op.op_drill.state.len <= DRILL_STATE_BYTES_MAX &&
	                  op.op_drill.report.len <= DRILL_REPORT_BYTES_MAX;

	if (fits)
		order_propose(s->h, &op);
	free(report);
	free(state);
	return fits ? NULL : admin_refuse(s->status, STATUS_RANGE, "that drill has too many servers");
}

json_t *drill_run(void *ctx, const json_t *args, enum status *status)
{
	struct step s = {.h = ctx, .args = args, .status = status};
	json_t *before, *refusal;
	bool buried;

	if (!s.h->leader->elected || !s.h->leader->ready)
		return admin_refuse(status, STATUS_NOT_LEADER, "this hint server does not lead");
	if (!json_object_get(args, "step"))
		return drill_state(s.h);
	before = stored_state(s.h);
	s.state = json_deep_copy(before);
	/* A runner that was out of reach may go on, unless somebody else has come meanwhile. */
	buried = !is_ours(&s, "running") && bury(s.h, s.state, &s.report);
	refusal = buried ? NULL : take_step(&s);
	if (!refusal && !json_equal(before, s.state))
		refusal = propose(&s);
	json_decref(before);
	if (buried)
		admin_put_bool(s.state, "again", true);
	if (refusal)
		json_decref(s.state);
	return refusal ? refusal : s.state;
}

json_t *drill_run_reports(void *ctx, const json_t *args UNUSED, enum status *status)
{
	struct hint *h = ctx;
	json_t *list, *state, *abandoned = NULL;
	struct span text;
	uint64_t n;

	if (!h->leader->elected || !h->leader->ready)
		return admin_refuse(status, STATUS_NOT_LEADER, "this hint server does not lead");
	list = json_array();
	for (n = catalog_drills(h->catalog).reports; catalog_drill_report(h->catalog, n, &text); n--)
		(void)json_array_insert_new(list, 0, parse(text));
	state = stored_state(h);
	if (bury(h, state, &abandoned) && abandoned)
		(void)json_array_append(list, abandoned);
	json_decref(state);
	return json_pack("{s:o}", "reports", list);
}
