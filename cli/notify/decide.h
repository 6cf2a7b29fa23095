/* What one voter's machine tells, by which way, and when. README.md has the rules. Pure.
 *
 * All that it remembers is one JSON object, which begins empty:
 *
 *   "mail", "after_s"   the cluster's settings, as they were heard last
 *   "vote"              whether this machine had one then
 *   "test", "drill"     the ids of the last ones that it has seen
 *   "looked"            the clock at the last look
 *   "problems"          {key: see watch.c}
 *   "ways"              {WAY_MAIL or the name of a program: see ways.c}
 *
 * Times are milliseconds on a clock that never goes back. Only "began_ms" and "ended_ms" are of the wall clock,
 * and are only shown. */
#pragma once

#include "cli/base/ctl.h"
#include "common/admin/status/status.h"

#define WAY_MAIL "/mail"        /* no program is called so */
#define WAY_TURN_MS 90000       /* three looks, for the voter before this one to mail */
#define WAY_MESSAGES_AN_HOUR 6u /* that go out at once */

#define EVENT_ENDED "ended"

/* Of a problem or of its event. Drills and tests have none, and count as notices. */
enum severity notify_severity(const json_t *of);

struct look {
	int64_t now, wall_ms;
	server_id_t id;                      /* of this machine's hint server */
	const char *host;                    /* this machine */
	const json_t *cluster;               /* the answer to the verb "notify"; NULL: there is none */
	const struct cluster_status *status; /* NULL: no leader answers */
	const json_t *programs;              /* an object, with their names as keys */
	const char *drill_report;            /* the status' last one in words, if it has one */
	bool test;      /* one is wanted, whatever the cluster says */
};

/* --- decide.c --- */
void notify_take_settings(json_t *state, const json_t *cluster);
/* Whether hint server `id` has a vote. Without `cluster`: as it was heard last, else `configured`. */
bool notify_take_vote(json_t *state, const json_t *cluster, server_id_t id, bool configured);
/* Returns a new array with the names of the ways that have a message to send now: their way_events(). */
json_t *notify_decide(json_t *state, const struct look *look);
int64_t notify_minute(const json_t *state); /* the unit of all delays: a fifth of "after_s" */

/* --- watch.c --- */
/* Adds the problems that have begun or ended to `events`, by their keys. `elapsed`: since the last look. */
void watch_problems(json_t *problems, const struct look *look, int64_t elapsed, int64_t minute, json_t *events);
/* A new one: {"event": `kind`, "code", "severity", "culprit", "text", "remedy", "began_ms", "ended_ms",
 * "returns", "after": what another voter has mailed since then was this event}. */
json_t *watch_event(const json_t *problem, const char *kind);

/* --- ways.c --- */
json_t *way_new(const json_t *problems, int64_t now); /* it has yet to tell those that are open */
void way_post(json_t *way, const json_t *events, int64_t now);
/* Goes by what other voters have mailed. `told`: {mark: age}. */
void way_follow(json_t *way, const json_t *problems, const json_t *told, int64_t now);
bool way_is_due(const json_t *way, int64_t now, int64_t minute, unsigned voters_before);
json_t *way_events(const json_t *way); /* {key: event}, which stays the way's */
json_t *way_marks(const json_t *way); /* a new array, for "told" once these events are mailed */
void way_done(json_t *way, int64_t now, int64_t minute, const char *failure); /* NULL: they are delivered */

static inline int64_t notify_number(const json_t *o, const char *key)
{
	return json_integer_value(json_object_get(o, key));
}

static inline void notify_put(json_t *o, const char *key, int64_t n)
{
	(void)json_object_set_new(o, key, json_integer(n));
}

static inline bool notify_flag(const json_t *o, const char *key)
{
	return json_is_true(json_object_get(o, key));
}
