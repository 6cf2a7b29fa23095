/* Each address gets a mail of its own, so one that is refused holds up no other.
 *
 * If all are refused, the mail's queue keeps its events, and another voter stands in. If only some are, the
 * queue is emptied, and each of those addresses gets a channel with what it has missed. That is retried
 * alone, goes out with the next mail, and ends with its first success. The cause may be this machine's relay,
 * so the other voters then mail the events too, unless only a local name such as root was refused. */
#include "cli/notify/decide.h"

/* One attempt to mail one address. */
struct attempt {
	const char *address;
	struct notify_event_list events;
	const char *failure; /* NULL: sendmail has taken it */
};
DEFINE_LIST(attempt_list, struct attempt);

static const char *backlog_name(const char *address)
{
	return arena_printf(ctl_arena(), CHANNEL_MAIL "/%s", address);
}

static struct notify_event_list with_backlog(const struct notify_event_list *events,
                                             const struct channel *backlog)
{
	struct notify_event_list all = {0};

	for (size_t i = 0; backlog && i < backlog->events.n; i++) {
		struct notify_event *missed = backlog->events.at[i];

		if (!MAP_FIND(events, missed->key))
			LIST_APPEND(ctl_arena(), &all, missed);
	}
	FOR_EACH_IN(e, events)
		LIST_APPEND(ctl_arena(), &all, arena_dup(ctl_arena(), e, sizeof(*e)));
	return all;
}

static void settle(struct notify_state *state, const struct attempt *attempt, int64_t now)
{
	const char *name = backlog_name(attempt->address);
	struct channel *backlog = MAP_FIND(&state->channels, name);

	if (attempt->failure) {
		backlog = backlog ? backlog : LIST_NEW(ctl_arena(), &state->channels, .name = name);
		backlog->events = attempt->events;
		channel_done(backlog, now, notify_minute(state),
		             arena_printf(ctl_arena(), ADDRESS_FAILURE "%.80s fails: %s", attempt->address,
		                          attempt->failure));
		return;
	}
	for (size_t i = state->channels.n; i-- > 0;)
		if (state->channels.at[i] == backlog)
			list_remove(&state->channels, i);
}

static bool is_among(const struct channel_list *due, const struct channel *channel)
{
	FOR_EACH_IN(one, due)
		if (one == channel)
			return true;
	return false;
}

struct text_list addresses_send(struct notify_state *state, const struct channel_list *due, int64_t now,
                                mail_fn *send, void *ctx)
{
	struct channel *mail = MAP_FIND(&state->channels, CHANNEL_MAIL);
	const bool for_all = is_among(due, mail);
	const struct notify_event_list news = for_all ? mail->events : (struct notify_event_list){0};
	struct attempt_list attempts = {0};
	bool taken = false, needs_stand_in = false;

	FOR_EACH_IN(address, &state->mail) {
		const struct channel *backlog = MAP_FIND(&state->channels, backlog_name(address));
		struct attempt *attempt;

		if ((!for_all && !is_among(due, backlog)) || MAP_FIND(&attempts, address))
			continue;
		attempt = LIST_NEW(ctl_arena(), &attempts, address, .events = with_backlog(&news, backlog));
		attempt->failure = send(ctx, address, &attempt->events);
		taken |= !attempt->failure;
		needs_stand_in |= attempt->failure && strchr(address, '@');
	}
	if (for_all)
		channel_done(mail, now, notify_minute(state), taken ? NULL : attempts.at[0]->failure);
	if (for_all && !taken)
		return (struct text_list){0};
	FOR_EACH_IN(attempt, &attempts)
		settle(state, attempt, now);
	if (needs_stand_in)
		return (struct text_list){0};
	return marks_of_events(&news);
}

/* What an address has missed must not arrive after the news that outdates it, which another voter may mail. */
void addresses_update_backlog(struct channel *backlog, const struct notify_event_list *events, int64_t now)
{
	struct notify_event_list newer = {0};

	FOR_EACH_IN(e, events)
		if (MAP_FIND(&backlog->events, e->key))
			LIST_APPEND(ctl_arena(), &newer, e);
	channel_post(backlog, &newer, now);
}
