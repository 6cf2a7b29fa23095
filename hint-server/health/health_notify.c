/* Voters whose machines fail to send notifications, or no longer report. */
#include "hint-server/health/health.h"
#include "hint-server/health/notify_state.h"

#define SILENT_MS (2 * NOTIFY_REPORT_EVERY_MS)

/* A voter that is down has a problem of its own. */
void health_judge_notify(struct hint *h, struct cluster_status *status)
{
	json_t *state = notify_stored_state(h);
	const bool mails = json_array_size(json_object_get(state, "mail")) > 0;

	FOR_EACH_VOTER(h, v) {
		const json_t *report = notify_voter_report(state, v->id);
		const json_int_t age = notify_now_ms(h) - notify_number(report, "ms");

		if (!report || !v->vote || !hint_is_there(h, v))
			continue;
		if (mails && age > SILENT_MS)
			PROBLEM_ADD(status, NOTIFY_SILENT, .server = v->id, .n = (uint64_t)age / 3600000);
		else if (*notify_text(report, "failure"))
			PROBLEM_ADD(status, NOTIFY_FAILED, .server = v->id,
			            .detail = notify_text(report, "failure"));
	}
	json_decref(state);
}
