/* What one voter's machine tells, on which channel, and when. README.md has the rules. Pure. */
#pragma once

#include "cli/base/ctl.h"
#include "cli/notify/state.h"
#include "common/admin/status/status.h"
#include "common/admin/verbs/notify.h"

struct notify_program {
	const char *name;
	const char *unsafe; /* why it must not be run, or "" */
};
DEFINE_LIST(program_list, struct notify_program);

struct look {
	int64_t now, wall_ms;
	server_id_t id; /* of this machine's hint server */
	const char *host; /* this machine */
	const struct notify_settings *cluster; /* NULL: the leader has given none */
	const struct cluster_status *status; /* NULL: no leader answers */
	struct program_list programs;
	const char *drill_report; /* the status' last one in words, if it has one */
	bool test; /* one is wanted, whatever the cluster says */
};

/* Drills and tests count as notices. */
static inline enum severity event_severity(const struct notify_event *e)
{
	return e->has.severity ? severity_named(e->severity) : SEVERITY_NOTICE;
}

/* --- decide.c; `cluster` may be NULL --- */
const struct notify_voter *notify_find_voter(const struct notify_settings *cluster, server_id_t id);
void notify_take_settings(struct notify_state *state, const struct notify_settings *cluster);
/* Whether hint server `id` has a vote. Without `cluster`: as it was heard last, else `configured`. */
bool notify_take_vote(struct notify_state *state, const struct notify_settings *cluster, server_id_t id,
                      bool configured);
/* Returns the channels that have to send their events now. */
struct channel_list notify_decide(struct notify_state *state, const struct look *look);
int64_t notify_minute(const struct notify_state *state); /* the unit of all delays: a fifth of `after_s` */

/* --- watch.c --- */
/* Adds the problems that have begun or ended to `events`. `elapsed`: since the last look. */
void watch_problems(struct tracked_problem_list *problems, const struct look *look, int64_t elapsed,
                    int64_t minute, struct notify_event_list *events);
struct notify_event *watch_event(const struct tracked_problem *problem, enum event_kind kind, int64_t after);

/* --- channels.c --- */
/* It has yet to tell the problems that are open. */
struct channel *channel_new(const char *name, const struct tracked_problem_list *problems, int64_t now);
bool channel_is_mail(const struct channel *channel);
void channel_post(struct channel *channel, const struct notify_event_list *events, int64_t now);
/* Goes by what other voters have mailed. */
void channel_follow(struct channel *channel, const struct tracked_problem_list *problems,
                    const struct named_number_list *told, int64_t now);
bool channel_is_due(const struct channel *channel, int64_t now, int64_t minute, unsigned voters_before);
struct text_list channel_marks(const struct channel *channel); /* for the leader, once its events are mailed */
void channel_done(struct channel *channel, int64_t now, int64_t minute, const char *failure); /* or NULL */
