/* The queue of the mail or of one program, and when it may send. */
#include "cli/notify/decide.h"

#define VOTER_DELAY_MS 90000 /* three looks, for the voter before this one to mail */
#define MESSAGES_AN_HOUR 6u /* that go out at once */
#define PAUSE_MINUTES 15 /* after a message, once those of the hour are used up */
#define PAUSE_MINUTES_CRITICAL 5
#define RETRY_MINUTES_MAX 10
#define PAST_KEPT_MS (INT64_C(7) * 86400 * 1000) /* of what is over, and could not be delivered */

bool channel_is_mail(const struct channel *channel)
{
	return strcmp(channel->name, CHANNEL_MAIL) == 0 || channel_is_backlog(channel);
}

bool channel_is_backlog(const struct channel *channel)
{
	return strncmp(channel->name, CHANNEL_MAIL "/", strlen(CHANNEL_MAIL "/")) == 0;
}

static void queue(struct channel *channel, const struct notify_event *event, int64_t now)
{
	struct notify_event *own = MAP_FIND(&channel->events, event->key);

	own = own ? own : LIST_NEW(ctl_arena(), &channel->events, 0);
	*own = *event;
	own->queued = now;
}

struct channel *channel_new(const char *name, const struct tracked_problem_list *problems, int64_t now)
{
	struct channel *channel = arena_alloc(ctl_arena(), sizeof(*channel));

	*channel = (struct channel){.name = name, .failure = ""};
	FOR_EACH_IN(problem, problems)
		if (problem->open)
			queue(channel, watch_event(problem, EVENT_BEGAN, problem->since), now);
	return channel;
}

void channel_post(struct channel *channel, const struct notify_event_list *events, int64_t now)
{
	FOR_EACH_IN(e, events) {
		queue(channel, e, now);
		if (e->event == EVENT_TEST)
			FIELD_CLEAR(channel, retry);
	}
	for (size_t i = channel->events.n; i-- > 0;)
		if (channel->events.at[i]->event != EVENT_BEGAN &&
		    now - channel->events.at[i]->queued > PAST_KEPT_MS)
			list_remove(&channel->events, i);
}

static void count_message(struct number_list *sent, int64_t now)
{
	numbers_append(ctl_arena(), sent, (uint64_t)now);
	if (sent->n > MESSAGES_AN_HOUR)
		memmove(sent->at, sent->at + 1, --sent->n * sizeof(*sent->at));
}

/* --- among voters --- */

/* Another voter's message counts as this one's, or the three would send three times as many. */
void channel_follow(struct channel *channel, const struct notify_state *state, const struct look *look)
{
	const size_t before = channel->events.n;

	for (size_t i = before; i-- > 0;)
		if (marks_have(state, look, channel->events.at[i]))
			list_remove(&channel->events, i);
	if (channel->events.n < before)
		count_message(&channel->sent, look->now);
	/* The last word on a problem that is there must not be another voter's "it has ended". */
	FOR_EACH_IN(p, &state->problems)
		if (p->open && p->there && !p->hidden && marks_say_ended(state, look, p) &&
		    !MAP_FIND(&channel->events, p->key))
			queue(channel, watch_event(p, EVENT_BEGAN, marks_mailed_at(look, p->key, EVENT_ENDED)),
			      look->now);
}

/* --- when --- */

static int64_t allowed_at(const struct number_list *sent, const struct notify_event *e, int64_t minute)
{
	const bool urgent = e->event == EVENT_BEGAN && event_severity(e) == SEVERITY_CRITICAL;
	const int64_t pause = (urgent ? PAUSE_MINUTES_CRITICAL : PAUSE_MINUTES) * minute;

	if (sent->n < MESSAGES_AN_HOUR || e->event == EVENT_TEST)
		return INT64_MIN;
	return MIN((int64_t)sent->at[0] + 60 * minute, (int64_t)sent->at[MESSAGES_AN_HOUR - 1] + pause);
}

bool channel_is_due(const struct channel *channel, int64_t now, int64_t minute, unsigned voters_before)
{
	if (now < channel->retry)
		return false;
	FOR_EACH_IN(e, &channel->events) {
		const int64_t at = MAX(e->queued, allowed_at(&channel->sent, e, minute));

		if (now >= at + (marks_is_for_one_voter(e) ? voters_before * (int64_t)VOTER_DELAY_MS : 0))
			return true;
	}
	return false;
}

void channel_done(struct channel *channel, int64_t now, int64_t minute, const char *failure)
{
	FIELD_SET(channel, failures, failure ? channel->failures + 1 : 0);
	FIELD_SET(channel, retry, failure ? now + MIN(channel->failures, RETRY_MINUTES_MAX) * minute : 0);
	FIELD_SET(channel, failure, arena_text(ctl_arena(), failure ? failure : ""));
	if (failure)
		return;
	/* Trying it out must not hold up a real message. */
	if (channel->events.n > (MAP_FIND(&channel->events, "test") ? 1u : 0u))
		count_message(&channel->sent, now);
	FIELD_CLEAR(channel, events);
}
