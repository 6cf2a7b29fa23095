/* What the voters have mailed, so that one does not repeat another. The leader keeps a mark for each event,
 * and answers with its age. A begin has a second mark with the problem's size, which 0.4.0 does not write. */
#include "cli/notify/decide.h"

#define LARGER_SIZES 32 /* a mail of a problem that was larger by so many is still recognised */

/* A sendmail may accept what it never delivers. So each voter mails what is critical, and drills and tests. */
bool marks_is_for_one_voter(const struct notify_event *e)
{
	return e->reminder || event_severity(e) == SEVERITY_ERROR || event_severity(e) == SEVERITY_WARNING;
}

/* FNV-1a, so that the catalog needs no room for names. */
static const char *mark_of(const char *key, enum event_kind kind)
{
	uint64_t hash = UINT64_C(0xcbf29ce484222325) ^ (uint8_t)*event_kind_name(kind);

	for (; *key; key++)
		hash = (hash * UINT64_C(0x100000001b3)) ^ (uint8_t)*key;
	return arena_printf(ctl_arena(), "%016" PRIx64, hash);
}

/* No key has a line break, since it is escaped. */
static const char *with_size(const char *key, int64_t size)
{
	return size > 0 ? arena_printf(ctl_arena(), "%s\n%" PRId64, key, size) : key;
}

int64_t marks_mailed_at(const struct look *look, const char *key, enum event_kind kind)
{
	const struct named_number *age =
		look->cluster ? MAP_FIND(&look->cluster->told, mark_of(key, kind)) : NULL;

	return age ? look->now - (int64_t)age->value : NEVER_MAILED;
}

/* The begin of a critical problem has a mark only to time its reminders. */
struct text_list marks_of_events(const struct notify_event_list *events)
{
	struct text_list marks = {0};

	FOR_EACH_IN(e, events) {
		if (marks_is_for_one_voter(e) || e->event == EVENT_BEGAN)
			LIST_APPEND(ctl_arena(), &marks, mark_of(e->key, e->event));
		if (marks_is_for_one_voter(e) && e->event == EVENT_BEGAN && e->size > 0)
			LIST_APPEND(ctl_arena(), &marks, mark_of(with_size(e->key, e->size), e->event));
	}
	return marks;
}

/* The clock stands still while the machine is off, so a time before the boot compares with no mark. */
static int64_t comparable(const struct notify_state *state, int64_t time)
{
	return time <= state->booted ? NEVER_MAILED + 1 : time;
}

/* This voter may have been away when another one mailed the event, which then is the last word on it. */
static bool was_mailed_unseen(const struct notify_state *state, const struct look *look,
                              const struct notify_event *e)
{
	const bool begins = e->event == EVENT_BEGAN;
	const int64_t contrary = marks_mailed_at(look, e->key, begins ? EVENT_ENDED : EVENT_BEGAN);
	const int64_t from = MAX(comparable(state, begins ? e->earliest : e->after), contrary + 1);

	if (begins && !e->has.earliest)
		return false;
	if (!begins || e->size == 0)
		return marks_mailed_at(look, e->key, e->event) >= from;
	for (int64_t size = e->size; size <= e->size + LARGER_SIZES; size++)
		if (marks_mailed_at(look, with_size(e->key, size), EVENT_BEGAN) >= from)
			return true;
	return false;
}

bool marks_have(const struct notify_state *state, const struct look *look, const struct notify_event *e)
{
	return marks_is_for_one_voter(e) &&
	       (marks_mailed_at(look, e->key, e->event) >= e->after || was_mailed_unseen(state, look, e));
}

bool marks_say_ended(const struct notify_state *state, const struct look *look, const struct tracked_problem *p)
{
	const int64_t ended = marks_mailed_at(look, p->key, EVENT_ENDED);

	return ended >= comparable(state, p->since) && ended > marks_mailed_at(look, p->key, EVENT_BEGAN);
}
