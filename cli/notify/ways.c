/* A way is the mail, or one program. Each has its own queue, so one that fails repeats nothing on the others:
 *
 *   "events"    {key: the latest event of that problem, with "queued"}
 *   "sent"      the times of its last messages
 *   "failure", "failures", "retry"  why the last delivery has failed, how many have, and when to try again */
#include "cli/notify/decide.h"

#include "common/admin/limits.h"
#include "common/base/mem.h"
#include "common/server/admin.h"

#include <stdio.h>

#define PAUSE_MINUTES 15 /* after a message, once those of the hour are used up */
#define PAUSE_MINUTES_CRITICAL 5
#define RETRY_MINUTES_MAX 10
#define PAST_KEPT_MS (INT64_C(7) * 86400 * 1000) /* of what is over, and could not be delivered */

json_t *way_events(const json_t *way)
{
	return json_object_get(way, "events");
}

static void queue(json_t *way, const char *key, const json_t *event, int64_t now)
{
	json_t *own = json_deep_copy(event);

	notify_put(own, "queued", now);
	(void)json_object_set_new(way_events(way), key, own);
}

static void queue_begin(json_t *way, const char *key, const json_t *problem, int64_t now, int64_t after)
{
	json_t *event = watch_event(problem, "began");

	notify_put(event, "after", after);
	queue(way, key, event, now);
	json_decref(event);
}

json_t *way_new(const json_t *problems, int64_t now)
{
	json_t *way = json_pack("{s:{}, s:[]}", "events", "sent"), *problem;
	const char *key;

	json_object_foreach((json_t *)problems, key, problem)
		if (notify_flag(problem, "open"))
			queue_begin(way, key, problem, now, notify_number(problem, "since"));
	return way;
}

void way_post(json_t *way, const json_t *events, int64_t now)
{
	const char *key;
	json_t *event;
	void *next;

	json_object_foreach((json_t *)events, key, event) {
		queue(way, key, event, now);
		if (ctl_is(event, "event", "test"))
			(void)json_object_del(way, "retry");
	}
	json_object_foreach_safe(way_events(way), next, key,
	                         event) if (!ctl_is(event, "event", "began") &&
	                                    now - notify_number(event, "queued") > PAST_KEPT_MS)(void)
		json_object_del(way_events(way), key);
}

static void count_message(json_t *way, int64_t now)
{
	json_t *sent = json_object_get(way, "sent");

	(void)json_array_append_new(sent, json_integer(now));
	if (json_array_size(sent) > WAY_MESSAGES_AN_HOUR)
		(void)json_array_remove(sent, 0);
}

/* --- among voters --- */

/* A sendmail may accept what it never delivers. So each voter mails what is critical, and drills and tests. */
static bool is_for_one_voter(const json_t *event)
{
	return notify_severity(event) == SEVERITY_ERROR || notify_severity(event) == SEVERITY_WARNING;
}

/* FNV-1a, so that the catalog needs no room for names. */
static const char *mark_of(const char *key, const char *kind, char out[NOTIFY_MARK_BYTES])
{
	uint64_t hash = UINT64_C(0xcbf29ce484222325) ^ (uint8_t)*kind;

	for (; *key; key++)
		hash = (hash * UINT64_C(0x100000001b3)) ^ (uint8_t)*key;
	snprintf(out, NOTIFY_MARK_BYTES, "%016" PRIx64, hash);
	return out;
}

/* INT64_MIN: nobody has. */
static int64_t mailed_at(const json_t *told, const char *key, const char *kind, int64_t now)
{
	char mark[NOTIFY_MARK_BYTES];
	const json_t *age = json_object_get(told, mark_of(key, kind, mark));

	return age ? now - json_integer_value(age) : INT64_MIN;
}

json_t *way_marks(const json_t *way)
{
	json_t *marks = json_array(), *event;
	char mark[NOTIFY_MARK_BYTES];
	const char *key;

	json_object_foreach(way_events(way), key, event)
		if (is_for_one_voter(event))
			(void)json_array_append_new(marks,
			                            json_string(mark_of(key, ctl_text(event, "event"), mark)));
	return marks;
}

/* Another voter's message counts as this one's, or the three would send three times as many. */
void way_follow(json_t *way, const json_t *problems, const json_t *told, int64_t now)
{
	const size_t before = json_object_size(way_events(way));
	json_t *event, *problem;
	const char *key;
	void *next;

	json_object_foreach_safe(way_events(way), next, key,
	                         event) if (is_for_one_voter(event) &&
	                                    mailed_at(told, key, ctl_text(event, "event"), now) >=
	                                            notify_number(event, "after"))(void)
		json_object_del(way_events(way), key);
	if (json_object_size(way_events(way)) < before)
		count_message(way, now);
	/* The last word on a problem that is there must not be another voter's "it has ended". */
	json_object_foreach((json_t *)problems, key, problem) {
		const int64_t ended = mailed_at(told, key, EVENT_ENDED, now);

		if (notify_flag(problem, "open") && notify_flag(problem, "there") &&
		    ended >= notify_number(problem, "since") && ended > mailed_at(told, key, "began", now) &&
		    !json_object_get(way_events(way), key))
			queue_begin(way, key, problem, now, ended);
	}
}

/* --- when --- */

static int64_t allowed_at(const json_t *way, const json_t *event, int64_t minute)
{
	const json_t *sent = json_object_get(way, "sent");
	const int64_t first = json_integer_value(json_array_get(sent, 0));
	const int64_t last = json_integer_value(json_array_get(sent, WAY_MESSAGES_AN_HOUR - 1));
	const bool urgent = ctl_is(event, "event", "began") && notify_severity(event) == SEVERITY_CRITICAL;

	if (json_array_size(sent) < WAY_MESSAGES_AN_HOUR || ctl_is(event, "event", "test"))
		return INT64_MIN;
	return MIN(first + 60 * minute, last + (urgent ? PAUSE_MINUTES_CRITICAL : PAUSE_MINUTES) * minute);
}

bool way_is_due(const json_t *way, int64_t now, int64_t minute, unsigned voters_before)
{
	const char *key;
	json_t *event;

	if (now < notify_number(way, "retry"))
		return false;
	json_object_foreach(way_events(way), key, event) {
		const int64_t at = MAX(notify_number(event, "queued"), allowed_at(way, event, minute));

		if (now >= at + (is_for_one_voter(event) ? voters_before * (int64_t)WAY_TURN_MS : 0))
			return true;
	}
	return false;
}

void way_done(json_t *way, int64_t now, int64_t minute, const char *failure)
{
	const int64_t failures = failure ? notify_number(way, "failures") + 1 : 0;

	notify_put(way, "failures", failures);
	notify_put(way, "retry", failure ? now + MIN(failures, RETRY_MINUTES_MAX) * minute : 0);
	admin_put_text(way, "failure", failure ? failure : "");
	if (failure)
		return;
	(void)json_object_del(way_events(way), "test"); /* trying it out must not hold up a real message */
	if (json_object_size(way_events(way)) > 0)
		count_message(way, now);
	(void)json_object_clear(way_events(way));
}
