/* Errors that last are mailed again, all in one message. Programs get no reminders. */
#include "cli/notify/decide.h"

/* Both this voter and the cluster have been silent on it. After a boot only the cluster knows for how long. */
static bool is_due(const struct notify_state *state, const struct look *look, const struct tracked_problem *p)
{
	const int64_t mailed = marks_mailed_at(look, p->key, EVENT_BEGAN), own = MAX(p->told, p->since);
	const int64_t last = mailed != NEVER_MAILED && own <= state->booted ? mailed : MAX(own, mailed);

	return look->now - last >= state->remind_s * 1000;
}

/* An open error that this look has seen. One that is hidden is listed below the problem that hides it. */
static bool is_known(const struct look *look, const struct tracked_problem *p)
{
	return p->open && p->severity >= SEVERITY_ERROR && p->there && p->seen == look->now;
}

void reminders_post(struct notify_state *state, const struct look *look, struct channel *mail)
{
	struct notify_event_list events = {0};
	bool due = false;

	for (size_t i = mail->events.n; i-- > 0;)
		if (mail->events.at[i]->reminder && state->remind_s <= 0)
			list_remove(&mail->events, i);
	FOR_EACH_IN(p, &state->problems)
		due |= state->remind_s > 0 && is_known(look, p) && !MAP_FIND(&mail->events, p->key) &&
		       is_due(state, look, p);
	FOR_EACH_IN(p, &state->problems) {
		struct notify_event *e;

		if (!due || !is_known(look, p) || MAP_FIND(&mail->events, p->key))
			continue;
		e = watch_event(p, EVENT_BEGAN, look->now);
		e->reminder = true;
		p->told = look->now;
		LIST_APPEND(ctl_arena(), &events, e);
	}
	channel_post(mail, &events, look->now);
}
