/* The steps of drills. The leader only keeps the state, and lets one drill run at a time: the commands break
 * and judge. Every step may be repeated. */
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "hint-server/admin/private.h"
#include "hint-server/catalog/drills.h"
#include "hint-server/quorum/jobs/drill_state.h"

#include <stdlib.h>

struct step {
	struct hint *h;
	const json_t *args;
	json_t *state;
	json_t *report; /* to be kept; it belongs to the state */
	enum status *status;
};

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
	s->report = drill_file_report(s->state, report);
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
	before = drill_stored_state(s.h);
	s.state = json_deep_copy(before);
	/* A runner that was out of reach may go on, unless somebody else has come meanwhile. */
	buried = !is_ours(&s, "running") && drill_bury(s.h, s.state, &s.report);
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
		(void)json_array_insert_new(list, 0, drill_parse(text));
	state = drill_stored_state(h);
	if (drill_bury(h, state, &abandoned) && abandoned)
		(void)json_array_append(list, abandoned);
	json_decref(state);
	return json_pack("{s:o}", "reports", list);
}
