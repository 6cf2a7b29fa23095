/* The steps of drills. The leader only keeps the state, and lets one drill run at a time: the commands break
 * and judge. Every step may be repeated. */
#include "common/server/admin.h"
#include "hint-server/admin/private.h"
#include "hint-server/catalog/drills.h"
#include "hint-server/quorum/jobs/drill_state.h"

struct step {
	struct admin_call *call;
	const struct drill_order *in;
	struct drill_state *state;
	uint64_t now_ms;
	bool runs, has_ended; /* the drill that the order names */
	bool filed;           /* the last report is new, and to be kept */
};

/* --- the steps --- */

static void note_turn(const struct step *s, const struct drill_outline *drill)
{
	if (s->state->has.schedule && drill->scheduled)
		s->state->schedule.turn_ms = s->now_ms;
}

static bool step_begin(struct step *s)
{
	struct running_drill *running = &s->state->running;

	if (s->runs)
		return true;
	if (s->has_ended)
		return admin_reject(s->call, STATUS_NOT_FOUND, "that drill is over");
	if (s->state->has.running)
		return admin_reject(s->call, STATUS_BUSY, "another drill is running, from %s",
		                    running->outline.host);
	FIELD_SET(s->state, running, s->in->drill);
	FIELD_SET(running, id, s->in->id);
	FIELD_SET(running, ready, (struct number_list){0});
	running->began_ms = s->now_ms;
	running->until_ms = s->now_ms + DRILL_LEASE_MS;
	running->phase = DRILL_PHASE_PREPARING;
	note_turn(s, &running->outline);
	return true;
}

/* Phases only advance, so a fault that was called off never begins. The first reason stays. */
static bool step_note(struct step *s)
{
	struct running_drill *running = &s->state->running;
	const struct drill_order *in = s->in;

	if (!s->runs)
		return admin_reject(s->call, STATUS_NOT_FOUND, "that drill is over");
	if (!*in->why && !in->has.phase)
		order_set_audit(s->call->ctx, AUDIT_NEVER);
	if (in->renew)
		running->until_ms = s->now_ms + DRILL_LEASE_MS;
	for (size_t i = 0; i < in->ready.n; i++)
		if (!numbers_have(&running->ready, in->ready.at[i]))
			numbers_append(s->call->arena, &running->ready, in->ready.at[i]);
	if (!*running->why)
		running->why = in->why;
	if (*in->why || in->phase == DRILL_PHASE_RECOVERY) {
		running->phase = DRILL_PHASE_RECOVERY;
	} else if (in->phase == DRILL_PHASE_FAULT && running->phase == DRILL_PHASE_PREPARING) {
		running->phase = DRILL_PHASE_FAULT;
		running->fault_ms = s->now_ms;
	}
	return true;
}

/* A drill that is skipped has a report, and has never begun. */
static void step_end(struct step *s)
{
	struct drill_report report = s->in->report;

	FIELD_SET(&report, id, s->in->id);
	FIELD_SET(&report, time_ms, s->runs ? s->state->running.began_ms : s->now_ms);
	if (s->runs)
		FIELD_CLEAR(s->state, running);
	s->filed = s->in->has.report && !s->has_ended;
	if (s->filed) {
		note_turn(s, &report.outline);
		drill_file_report(s->state, &report);
	}
}

static bool take_step(struct step *s)
{
	switch (s->in->step) {
	case DRILL_STEP_SCHEDULE:
		FIELD_SET(s->state, schedule, s->in->schedule);
		s->state->schedule.turn_ms = s->now_ms;
		break;
	case DRILL_STEP_UNSCHEDULE:
		FIELD_CLEAR(s->state, schedule);
		FIELD_CLEAR(s->state, failed);
		s->state->last.dismissed = s->state->has.last;
		break;
	case DRILL_STEP_BEGIN:
		return step_begin(s);
	case DRILL_STEP_NOTE:
		return step_note(s);
	case DRILL_STEP_END:
		step_end(s);
		break;
	case DRILL_STEP_NONE:
		break;
	}
	return true;
}

/* --- the verbs --- */

static struct span span_of(const char *text)
{
	return (struct span){(const uint8_t *)text, text ? (uint32_t)strlen(text) : 0};
}

/* Proposes the state, unless it still has the text `before`. */
static bool propose(const struct step *s, const char *before)
{
	struct hint *h = s->call->ctx;
	struct arena *a = s->call->arena;
	const char *state = TO_JSON_TEXT(drill_state, a, s->state, JSON_COMPACT);
	const char *report = s->filed ? TO_JSON_TEXT(drill_report, a, &s->state->last, JSON_COMPACT) : NULL;
	const struct msg op = {.type = MSG_TYPE_op_drill,
	                       .op_drill = {.slot = 0xffff, .version = catalog_drills(h->catalog).version,
	                                    .state = span_of(state), .report = span_of(report)}};

	if (op.op_drill.state.len > DRILL_STATE_BYTES_MAX || op.op_drill.report.len > DRILL_REPORT_BYTES_MAX)
		return admin_reject(s->call, STATUS_RANGE, "that drill has too many servers");
	if (strcmp(state, before) != 0)
		order_propose(h, &op);
	return true;
}

bool drill_run(struct admin_call *call, const struct drill_order *in, struct drill_state *out)
{
	struct step s = {.call = call, .in = in, .state = out, .now_ms = drill_now_ms(call->ctx)};
	const char *before;
	bool buried;

	if (!admin_leads(call))
		return false;
	*out = in->step ? drill_stored_state(call->ctx, call->arena) : drill_state(call->ctx, call->arena);
	if (!in->step)
		return true;
	before = TO_JSON_TEXT(drill_state, call->arena, out, JSON_COMPACT);
	s.runs = out->has.running && out->running.id == in->id;
	s.has_ended = out->has.last && out->last.id == in->id;
	/* A runner that was out of reach may go on, unless somebody else has come meanwhile. */
	buried = !s.runs && drill_bury(call->ctx, call->arena, out, &s.filed);
	if ((!buried && !take_step(&s)) || !propose(&s, before))
		return false;
	out->again = buried;
	return true;
}

bool drill_run_reports(struct admin_call *call, const struct no_fields *in UNUSED, struct drill_history *out)
{
	struct hint *h = call->ctx;
	struct arena *a = call->arena;
	struct drill_state state;
	bool filed = false;
	struct span text;
	uint64_t n;

	if (!admin_leads(call))
		return false;
	for (n = catalog_drills(h->catalog).reports; catalog_drill_report(h->catalog, n, &text);)
		n--;
	while (n < catalog_drills(h->catalog).reports && catalog_drill_report(h->catalog, ++n, &text))
		FROM_JSON_TEXT(drill_report, a, text.p, text.len, LIST_NEW(a, &out->reports, .id = 0));
	state = drill_stored_state(h, a);
	if (drill_bury(h, a, &state, &filed) && filed)
		LIST_APPEND(a, &out->reports, arena_dup(a, &state.last, sizeof(state.last)));
	return true;
}
