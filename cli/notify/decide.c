/* One look at the cluster: from its status to the channels that have to send. */
#include "cli/notify/decide.h"

#include "common/admin/limits.h"
#include "common/admin/mail_address.h"

int64_t notify_minute(const struct notify_state *state)
{
	const int64_t after = state->after_s;

	return (after > 0 && after <= NOTIFY_AFTER_MAX_S ? after : NOTIFY_AFTER_DEFAULT_S) * 1000 / 5;
}

const struct notify_voter *notify_find_voter(const struct notify_settings *cluster, server_id_t id)
{
	for (size_t i = 0; cluster && i < cluster->voters.n; i++)
		if (cluster->voters.at[i]->id == id)
			return cluster->voters.at[i];
	return NULL;
}

/* Root passes these to sendmail, so the leader's word is not enough. New addresses are a new channel. */
void notify_take_settings(struct notify_state *state, const struct notify_settings *cluster)
{
	struct text_list mail = {0};

	if (!cluster)
		return;
	for (size_t i = 0; i < cluster->mail.n && i < NOTIFY_ADDRESSES_MAX; i++)
		if (notify_is_address(cluster->mail.at[i]))
			list_append(ctl_arena(), &mail, cluster->mail.at[i]);
	for (size_t i = state->channels.n; i-- > 0;)
		if (channel_is_mail(state->channels.at[i]) && !texts_equal(&mail, &state->mail))
			list_remove(&state->channels, i);
	FIELD_SET(state, mail, mail);
	FIELD_SET(state, after_s, cluster->after_s);
	state->remind_s = MIN(cluster->remind_s, NOTIFY_REMIND_MAX_S);
}

/* A time of this boot is later than `booted`, and one of an earlier boot is not. */
void notify_note_boot(struct notify_state *state)
{
	state->booted = MAX(state->clock, state->looked);
	FIELD_SET(state, clock, state->booted + 1);
}

/* A joined machine's configuration says "no", unless a disk has corrected that in time. */
bool notify_take_vote(struct notify_state *state, const struct notify_settings *cluster, server_id_t id,
                      bool configured)
{
	if (cluster)
		FIELD_SET(state, vote, notify_find_voter(cluster, id) != NULL);
	return state->has.vote ? state->vote : configured;
}

/* One whose record is damaged begins anew. */
static struct channel *channel_called(const struct notify_state *state, const char *name, int64_t now)
{
	struct channel *known = MAP_FIND(&state->channels, name);

	return known && !known->invalid ? known : channel_new(name, &state->problems, now);
}

static void update_channels(struct notify_state *state, const struct look *look)
{
	struct channel_list channels = {0};

	FOR_EACH_IN(program, &look->programs)
		LIST_APPEND(ctl_arena(), &channels, channel_called(state, program->name, look->now));
	if (state->mail.n > 0)
		LIST_APPEND(ctl_arena(), &channels, channel_called(state, CHANNEL_MAIL, look->now));
	FOR_EACH_IN(channel, &state->channels)
		if (channel_is_backlog(channel) && !channel->invalid && channel->events.n > 0)
			LIST_APPEND(ctl_arena(), &channels, channel);
	FIELD_SET(state, channels, channels);
}

/* What was there before the first look is no news. */
static void watch_drills(struct notify_state *state, const struct look *look, struct notify_event_list *events)
{
	const struct drill_report *last = &look->status->drill.last;
	const bool is_new = state->has.drill && last->id != state->drill;

	FIELD_SET(state, drill, last->id);
	if (is_new && last->outline.scheduled && look->drill_report)
		LIST_NEW(ctl_arena(), events, .key = "drill", .event = EVENT_DRILL,
		         .report = look->drill_report,
		         .text = arena_printf(ctl_arena(), "the scheduled drill %s %s",
		                              last->result <= DRILL_RESULT_FAILED ? "has" : "was",
		                              drill_result_name(last->result)));
}

static void watch_tests(struct notify_state *state, const struct look *look, struct notify_event_list *events)
{
	const int64_t id = look->cluster ? look->cluster->test : 0;

	if (!look->test && (!id || id == state->test))
		return;
	if (id)
		state->test = id;
	LIST_NEW(ctl_arena(), events, .key = "test", .event = EVENT_TEST, .text = "this is a test");
}

/* Voters mail by ascending ids. Nobody waits for one that is down, or has not said that it can send. */
static unsigned voters_before(const struct look *look)
{
	unsigned n = 0;

	FOR_EACH_IN(voter, &look->cluster->voters)
		n += voter->id < look->id && voter->heard && voter->has.age_ms &&
		     (!*voter->failure ||
		      strncmp(voter->failure, ADDRESS_FAILURE, strlen(ADDRESS_FAILURE)) == 0);
	return n;
}

struct channel_list notify_decide(struct notify_state *state, const struct look *look)
{
	const int64_t minute = notify_minute(state),
		      elapsed = state->has.looked ? look->now - state->looked : 0;
	struct notify_event_list events = {0};
	struct channel_list due = {0};

	FIELD_SET(state, looked, look->now);
	state->has.problems = true;
	update_channels(state, look);
	watch_problems(state, look, elapsed, &events);
	if (look->status)
		watch_drills(state, look, &events);
	watch_tests(state, look, &events);
	FOR_EACH_IN(channel, &state->channels) {
		const bool is_mail = strcmp(channel->name, CHANNEL_MAIL) == 0,
			   is_shared = is_mail && look->cluster;

		if (channel_is_backlog(channel))
			addresses_update_backlog(channel, &events, look->now);
		else
			channel_post(channel, &events, look->now);
		if (is_shared)
			channel_follow(channel, state, look);
		if (is_mail)
			reminders_post(state, look, channel);
		if (channel_is_due(channel, look->now, minute, is_shared ? voters_before(look) : 0))
			LIST_APPEND(ctl_arena(), &due, channel);
	}
	return due;
}
