/* A status as JSON, and the names of its states. No other file knows these names. Pure. */
#pragma once

#include "common/admin/status/status.h"

#define HEALTH_WELL "healthy"
#define HEALTH_DEGRADED "degraded: "

struct cluster_status *status_from_json(json_t *o); /* takes over `o`; NULL if that is NULL */
/* These return a new object or array. */
json_t *status_to_json(const struct cluster_status *status);
json_t *servers_to_json(const struct server_list *servers);
json_t *problem_to_json(const struct status_problem *p);

/* These add what has come from elsewhere as JSON. They take over `value`; if it is NULL nothing changes. */
void status_take(struct cluster_status *status, const char *key, json_t *value);
void server_take(struct status_server *s, const char *key, json_t *value);
/* These append the items of an array to one of the status' lists, if it has that list. */
void status_take_problems(struct cluster_status *status, struct problem_list *list, const json_t *array);
void status_take_texts(struct cluster_status *status, struct text_list *list, const json_t *array);
void status_take_rebuilding(struct cluster_status *status, const json_t *ids); /* exactly these servers are */
struct status_cert cert_from_json(const json_t *row); /* its texts stay in the row, which may be NULL */

/* A part of the status without a struct, such as "moves". NULL if it has none, or is NULL itself. */
static inline json_t *status_section(const struct cluster_status *status, const char *key)
{
	return status ? json_object_get(status->other, key) : NULL;
}

/* The names as they came, also those of a later release; "" if there was none. */
const char *server_kind_text(const struct status_server *s);
const char *server_state_text(const struct status_server *s);
const char *problem_code_text(const struct status_problem *p);

/* For other answers than the status, which name the same things. */
const char *vote_goal_name(enum hint_goal goal);
bool vote_goal_named(const char *name, enum hint_goal *out); /* false: there is no such goal */
const char *problem_code_name(enum problem_code code);


/* Of an object in an answer or in the catalog, which may be NULL. */
enum intent_state intent_state_of(const json_t *log);
enum intent_cause intent_cause_of(const json_t *log);
enum drill_phase drill_phase_of(const json_t *running);
enum drill_result drill_result_of(const json_t *report);

bool problem_is_stall(const struct status_problem *p); /* of a repair or move; a later release may have more */
