/* Voters whose machines fail to send notifications, or no longer report. */
#include "hint-server/health/health.h"
#include "hint-server/health/notify_state.h"

#define SILENT_MS (2 * NOTIFY_REPORT_EVERY_MS)

/* A voter that is down has a problem of its own. */
void health_judge_notify(struct hint *h, struct cluster_status *status)
{
	struct notify_record state;
	LOCAL_ARENA(a);

	notify_stored_state(h, &a, &state);
	FOR_EACH_VOTER(h, v) {
		const struct voter_report *report = MAP_FIND(&state.voters, notify_id_text(&a, v->id));
		const int64_t age = report ? notify_now_ms(h) - report->ms : 0;

		if (!report || !v->vote || !hint_is_there(h, v))
			continue;
		if (state.mail.n > 0 && age > SILENT_MS)
			PROBLEM_ADD(status, NOTIFY_SILENT, .server = v->id, .n = (uint64_t)age / 3600000);
		else if (*report->failure)
			PROBLEM_ADD(status, NOTIFY_FAILED, .server = v->id, .detail = report->failure);
	}
}
