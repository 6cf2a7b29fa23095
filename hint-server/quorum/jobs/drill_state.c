/* Reads the state of drills. Rebuilds wait for a drill, health/ judges it, and admin/ changes it. */
#include "hint-server/quorum/jobs/drill_state.h"

#include "common/admin/status/status.h"
#include "common/server/admin.h"
#include "hint-server/catalog/drills.h"

uint64_t drill_now_ms(struct hint *h)
{
	return h->env->wall(h->env) / (uint64_t)NSEC_MSEC;
}

json_t *drill_parse(struct span text)
{
	json_t *o = text.len ? json_loadb((const char *)text.p, text.len, 0, NULL) : NULL;

	if (json_is_object(o))
		return o;
	json_decref(o);
	return json_object();
}

json_t *drill_stored_state(struct hint *h)
{
	return drill_parse(catalog_drills(h->catalog).state);
}

json_t *drill_file_report(json_t *state, json_t *report)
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

bool drill_bury(struct hint *h, json_t *state, json_t **report)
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
		*report = drill_file_report(state, o);
	}
	(void)json_object_del(state, "running");
	return true;
}

json_t *drill_state(struct hint *h)
{
	json_t *state = drill_stored_state(h), *report = NULL;

	(void)drill_bury(h, state, &report);
	return state;
}
