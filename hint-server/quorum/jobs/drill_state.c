/* Reads the state of drills. Rebuilds wait for a drill, health/ judges it, and admin/ changes it. */
#include "hint-server/quorum/jobs/drill_state.h"

#include "hint-server/catalog/drills.h"

uint64_t drill_now_ms(struct hint *h)
{
	return h->env->wall(h->env) / (uint64_t)NSEC_MSEC;
}

struct drill_state drill_stored_state(struct hint *h, struct arena *a)
{
	const struct span text = catalog_drills(h->catalog).state;
	struct drill_state state;

	FROM_JSON_TEXT(drill_state, a, text.p, text.len, &state);
	return state;
}

void drill_file_report(struct drill_state *state, const struct drill_report *report)
{
	FIELD_SET(state, last, *report);
	if (report->result == DRILL_RESULT_FAILED)
		FIELD_SET(state, failed, *report);
	if (report->result == DRILL_RESULT_PASSED) {
		FIELD_SET(state, passed, *report);
		FIELD_CLEAR(state, failed);
	}
}

/* One that reaches too far is from a clock that was ahead, and would keep all drills away until that time. */
static bool lease_lasts(struct hint *h, const struct running_drill *running)
{
	const uint64_t now = drill_now_ms(h), until = running->until_ms;

	return now <= until && until - now <= 2 * DRILL_LEASE_MS;
}

/* A restored catalog cannot know how a drill has ended that was running when its copy was made. */
static bool ran_in_copy(struct hint *h, const struct running_drill *running)
{
	const struct catalog_restored restored = catalog_restored(h->catalog);

	return running->began_ms < restored.wall / NSEC_MSEC &&
	       running->until_ms >= restored.source_wall / NSEC_MSEC;
}

bool drill_bury(struct hint *h, struct arena *a, struct drill_state *state, bool *filed)
{
	const struct running_drill *running = &state->running;

	if (!state->has.running || lease_lasts(h, running))
		return false;
	if (!running->by_hand && !ran_in_copy(h, running)) {
		struct drill_report report = {.outline = running->outline,
		                              .result = DRILL_RESULT_FAILED,
		                              .id = running->id,
		                              .time_ms = running->began_ms};

		report.why = arena_printf(a, "the command that ran it on %s has ended, or is out of reach",
		                          running->outline.host);
		report.outline.decoded_from = NULL; /* or the keys of the running drill would pass through */
		FIELD_CLEAR(&report.outline, length_ms);
		FIELD_CLEAR(&report.outline, stall_limit_ms);
		drill_file_report(state, &report);
		*filed = true;
	}
	FIELD_CLEAR(state, running);
	return true;
}

struct drill_state drill_state(struct hint *h, struct arena *a)
{
	struct drill_state state = drill_stored_state(h, a);
	bool filed;

	(void)drill_bury(h, a, &state, &filed);
	return state;
}
