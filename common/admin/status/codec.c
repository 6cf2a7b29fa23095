#include "common/admin/status/codec.h"

#include "common/server/admin.h"

#include <stdio.h>

#define KEY_BYTES 32

/* --- names --- */

static const char *const kinds[] = {[SERVER_CORE] = "core", [SERVER_ACCESS] = "access", [SERVER_HINT] = "hint"};
static const char *const states[] = {
	[SERVER_UP] = "up",         [SERVER_LAPSED] = "lapsed",     [SERVER_ENDED] = "ended",
	[SERVER_BLANK] = "blank",   [SERVER_DRAINING] = "draining", [SERVER_DRAINED] = "drained",
	[SERVER_SILENT] = "silent",
};
static const char *const goals[] = {
	[HINT_GOAL_NO_VOTE] = "no-vote",
	[HINT_GOAL_VOTE] = "vote",
	[HINT_GOAL_GONE] = "gone",
};
static const char *const severities[] = {
	[SEVERITY_NOTICE] = "notice",
	[SEVERITY_WARNING] = "warning",
	[SEVERITY_ERROR] = "error",
	[SEVERITY_CRITICAL] = "critical",
};
static const char *const abouts[] = {
	[ABOUT_VOTES] = "votes", [ABOUT_DATA] = "data",           [ABOUT_ACCESS] = "access",
	[ABOUT_SPACE] = "space", [ABOUT_PLACEMENT] = "placement", [ABOUT_PROJECT] = "project",
};
static const char *const cert_states[] = {
	[CERT_STATE_NONE] = "none",         [CERT_STATE_PENDING] = "pending", [CERT_STATE_VALID] = "valid",
	[CERT_STATE_RENEWING] = "renewing", [CERT_STATE_REVOKED] = "revoked",
};
static const char *const intent_states[] = {
	[INTENT_IN_USE] = "in-use",
	[INTENT_RECOVERABLE] = "recoverable",
	[INTENT_WAITS] = "waits",
	[INTENT_TAKEN_OVER] = "taken-over",
};
static const char *const intent_causes[] = {
	[INTENT_CAUSE_SILENT] = "silent",
	[INTENT_CAUSE_NEW_DISK] = "new-disk",
	[INTENT_CAUSE_BAD_PAGE] = "bad-page",
};
static const char *const drill_phases[] = {
	[DRILL_PHASE_PREPARING] = "preparing",
	[DRILL_PHASE_FAULT] = "fault",
	[DRILL_PHASE_RECOVERY] = "recovery",
};
static const char *const drill_results[] = {
	[DRILL_RESULT_PASSED] = "passed",
	[DRILL_RESULT_FAILED] = "failed",
	[DRILL_RESULT_ABORTED] = "aborted",
	[DRILL_RESULT_SKIPPED] = "skipped",
};
static const char *const alone_policies[] = {
	[ALONE_POLICY_WAIT] = "wait",
	[ALONE_POLICY_GO_ON] = "go-on",
};
static const char *const codes[] = {
#define X(name, code, severity, about, text, remedy) [PROBLEM_##name] = (code),
	PROBLEMS(X)
#undef X
};

enum type {
	TYPE_KIND,
	TYPE_STATE,
	TYPE_GOAL,
	TYPE_SEVERITY,
	TYPE_ABOUT,
	TYPE_CERT,
	TYPE_INTENT,
	TYPE_CAUSE,
	TYPE_PHASE,
	TYPE_RESULT,
	TYPE_ALONE,
	TYPE_CODE, /* up to here: enums, each as an unsigned */
	TYPE_ID,
	TYPE_IDS,
	TYPE_NUMBER,
	TYPE_FLAG,
	TYPE_EXISTS,
	TYPE_TEXT,
};

static const struct {
	const char *const *name;
	unsigned n;
} enums[] = {
	[TYPE_KIND] = {kinds, ARRAY_LEN(kinds)},
	[TYPE_STATE] = {states, ARRAY_LEN(states)},
	[TYPE_GOAL] = {goals, ARRAY_LEN(goals)},
	[TYPE_SEVERITY] = {severities, ARRAY_LEN(severities)},
	[TYPE_ABOUT] = {abouts, ARRAY_LEN(abouts)},
	[TYPE_CODE] = {codes, ARRAY_LEN(codes)},
	[TYPE_CERT] = {cert_states, ARRAY_LEN(cert_states)},
	[TYPE_INTENT] = {intent_states, ARRAY_LEN(intent_states)},
	[TYPE_CAUSE] = {intent_causes, ARRAY_LEN(intent_causes)},
	[TYPE_PHASE] = {drill_phases, ARRAY_LEN(drill_phases)},
	[TYPE_RESULT] = {drill_results, ARRAY_LEN(drill_results)},
	[TYPE_ALONE] = {alone_policies, ARRAY_LEN(alone_policies)},
};

static const char *name_of(enum type type, unsigned value)
{
	return value < enums[type].n && enums[type].name[value] ? enums[type].name[value] : "";
}

/* Leaves *out alone unless it knows the name. */
static bool value_of(enum type type, const char *name, unsigned *out)
{
	for (unsigned i = 0; name && i < enums[type].n; i++) {
		if (enums[type].name[i] && strcmp(enums[type].name[i], name) == 0) {
			*out = i;
			return true;
		}
	}
	return false;
}

static const char *name_or_other(const char *name, const json_t *other, const char *key)
{
	const char *given = json_string_value(json_object_get(other, key));

	return *name || !given ? name : given;
}

const char *server_kind_text(const struct status_server *s)
{
	return name_or_other(server_kind_name(s->kind), s->other, "kind");
}

const char *server_state_text(const struct status_server *s)
{
	return name_or_other(server_state_name(s->state), s->other, "state");
}

const char *vote_goal_name(enum hint_goal goal)
{
	return name_of(TYPE_GOAL, goal);
}

bool vote_goal_named(const char *name, enum hint_goal *out)
{
	unsigned goal;

	if (!value_of(TYPE_GOAL, name, &goal))
		return false;
	*out = (enum hint_goal)goal;
	return true;
}

const char *problem_code_name(enum problem_code code)
{
	return name_of(TYPE_CODE, code);
}

const char *problem_code_text(const struct status_problem *p)
{
	return name_or_other(problem_code_name(p->code), p->other, "code");
}

bool problem_is_stall(const struct status_problem *p)
{
	return strncmp(problem_code_text(p), "stall-", strlen("stall-")) == 0;
}

/* 0 if it does not know the name. */
static unsigned value_at(enum type type, const json_t *o, const char *key)
{
	unsigned value;

	return value_of(type, json_string_value(json_object_get(o, key)), &value) ? value : 0;
}

enum intent_state intent_state_of(const json_t *log)
{
	return (enum intent_state)value_at(TYPE_INTENT, log, "state");
}

enum intent_cause intent_cause_of(const json_t *log)
{
	return (enum intent_cause)value_at(TYPE_CAUSE, log, "cause");
}

enum drill_phase drill_phase_of(const json_t *running)
{
	return (enum drill_phase)value_at(TYPE_PHASE, running, "phase");
}

enum drill_result drill_result_of(const json_t *report)
{
	return (enum drill_result)value_at(TYPE_RESULT, report, "result");
}

/* --- fields --- */

/* A table of these ends with one that has no key. */
struct field {
	const char *key; /* "a.b" is b in the object a */
	enum type type;
	size_t value, has; /* offsets */
};

#define FIELD(of, type, member, key) {key, TYPE_##type, offsetof(of, member), offsetof(of, has.member)},
#define X(type, member, key) FIELD(struct status_server, type, member, key)
static const struct field server_fields[] = {SERVER_FIELDS(X){0}};
#undef X
#define X(type, member, key) FIELD(struct status_vote, type, member, key)
static const struct field vote_fields[] = {VOTE_FIELDS(X){0}};
#undef X
#define X(type, member, key) FIELD(struct status_problem, type, member, key)
static const struct field problem_fields[] = {PROBLEM_FIELDS(X){0}};
#undef X
#define X(type, member, key) FIELD(struct status_home, type, member, key)
static const struct field home_fields[] = {HOME_FIELDS(X){0}};
#undef X
#define X(type, member, key) FIELD(struct status_cert, type, member, key)
static const struct field cert_fields[] = {CERT_FIELDS(X){0}};
#undef X
#define X(type, member, key) FIELD(struct cluster_status, type, member, key)
static const struct field cluster_fields[] = {CLUSTER_FIELDS(X){0}};
#undef X

/* The object that has the last part of *key, which becomes that part. It adds the objects on the way. */
static json_t *parent_of(json_t *o, const char **key)
{
	for (const char *dot; (dot = strchr(*key, '.')); *key = dot + 1) {
		char part[KEY_BYTES];

		snprintf(part, sizeof(part), "%.*s", (int)(dot - *key), *key);
		if (!json_object_get(o, part))
			(void)json_object_set_new(o, part, json_object());
		o = json_object_get(o, part);
	}
	return o;
}

static const json_t *value_in(const json_t *o, const char *key)
{
	for (const char *dot; (dot = strchr(key, '.')); key = dot + 1) {
		char part[KEY_BYTES];

		snprintf(part, sizeof(part), "%.*s", (int)(dot - key), key);
		o = json_object_get(o, part);
	}
	return json_object_get(o, key);
}

static bool read_id(const json_t *value, server_id_t *out)
{
	if (!json_is_integer(value) || (uint64_t)json_integer_value(value) > UINT32_MAX)
		return false;
	*out = (server_id_t)json_integer_value(value);
	return true;
}

/* Of a list that is too long it takes the beginning, and the whole passes through. */
static bool read_ids(const json_t *array, struct server_ids *out)
{
	for (out->n = 0; out->n < STATUS_IDS_MAX && read_id(json_array_get(array, out->n), &out->at[out->n]);)
		out->n++;
	return json_is_array(array) && out->n == json_array_size(array);
}

/* False if the member cannot hold that value. A text stays in the JSON. */
static bool read_value(enum type type, const json_t *value, void *member)
{
	switch (type) {
	case TYPE_ID:
		return read_id(value, member);
	case TYPE_IDS:
		return read_ids(value, member);
	case TYPE_NUMBER:
		*(uint64_t *)member = (uint64_t)json_integer_value(value);
		return json_is_integer(value);
	case TYPE_FLAG:
		*(bool *)member = json_is_true(value);
		return json_is_boolean(value);
	case TYPE_EXISTS:
		*(bool *)member = value != NULL;
		return false;
	case TYPE_TEXT:
		*(const char **)member = json_is_string(value) ? json_string_value(value) : "";
		return json_is_string(value);
	case TYPE_KIND:
	case TYPE_STATE:
	case TYPE_GOAL:
	case TYPE_SEVERITY:
	case TYPE_ABOUT:
	case TYPE_CERT:
	case TYPE_INTENT:
	case TYPE_CAUSE:
	case TYPE_PHASE:
	case TYPE_RESULT:
	case TYPE_ALONE:
	case TYPE_CODE:
		break;
	}
	return value_of(type, json_string_value(value), member);
}

/* only: if not NULL, just the fields of that key and within it. */
static void read_fields(const struct field *fields, void *entry, const json_t *o, const char *only)
{
	for (const struct field *f = fields; f->key; f++) {
		const size_t len = strcspn(f->key, ".");

		if (only && (strlen(only) != len || strncmp(f->key, only, len) != 0))
			continue;
		*((bool *)entry + f->has) = read_value(f->type, value_in(o, f->key), (char *)entry + f->value);
	}
}

static json_t *ids_json(const struct server_ids *ids)
{
	json_t *array = json_array();

	for (unsigned i = 0; i < ids->n; i++)
		(void)json_array_append_new(array, json_integer(ids->at[i]));
	return array;
}

static json_t *value_json(enum type type, const void *member)
{
	switch (type) {
	case TYPE_ID:
		return json_integer(*(const server_id_t *)member);
	case TYPE_IDS:
		return ids_json(member);
	case TYPE_NUMBER:
		return json_integer((json_int_t)(*(const uint64_t *)member));
	case TYPE_FLAG:
		return json_boolean(*(const bool *)member);
	case TYPE_EXISTS:
		return NULL;
	case TYPE_TEXT:
		return admin_text(*(const char *const *)member);
	case TYPE_KIND:
	case TYPE_STATE:
	case TYPE_GOAL:
	case TYPE_SEVERITY:
	case TYPE_ABOUT:
	case TYPE_CERT:
	case TYPE_INTENT:
	case TYPE_CAUSE:
	case TYPE_PHASE:
	case TYPE_RESULT:
	case TYPE_ALONE:
	case TYPE_CODE:
		break;
	}
	return json_string(name_of(type, *(const unsigned *)member));
}

static json_t *write_fields(const struct field *fields, const void *entry, const json_t *other)
{
	json_t *o = other ? json_deep_copy(other) : json_object();

	for (const struct field *f = fields; f->key; f++) {
		const char *key = f->key;
		json_t *parent;

		if (!*((const bool *)entry + f->has))
			continue;
		parent = parent_of(o, &key);
		(void)json_object_set_new(parent, key, value_json(f->type, (const char *)entry + f->value));
	}
	return o;
}

/* --- from JSON --- */

void status_take(struct cluster_status *status, const char *key, json_t *value)
{
	if (json_object_set_new(status->other, key, value) == 0)
		read_fields(cluster_fields, status, status->other, key);
}

void server_take(struct status_server *s, const char *key, json_t *value)
{
	if (!s->other)
		s->other = json_object();
	if (json_object_set_new(s->other, key, value) == 0)
		read_fields(server_fields, s, s->other, key);
}

void status_take_problems(struct cluster_status *status, struct problem_list *list, const json_t *array)
{
	for (size_t i = 0; list->at && i < json_array_size(array); i++) {
		struct status_problem *p = status_new_problem(status);

		p->other = json_incref(json_array_get(array, i));
		read_fields(problem_fields, p, p->other, NULL);
		LIST_ADD(list, p);
	}
}

void status_take_texts(struct cluster_status *status, struct text_list *list, const json_t *array)
{
	for (size_t i = 0; list->at && i < json_array_size(array); i++) {
		const char *text = json_string_value(json_array_get(array, i));

		LIST_ADD(list, status_keep(status, text ? text : ""));
	}
}

void status_take_rebuilding(struct cluster_status *status, const json_t *ids)
{
	FOR_EACH_IN(s, &status->servers) {
		s->rebuilding = false;
		for (size_t i = 0; i < json_array_size(ids); i++)
			s->rebuilding |= json_integer_value(json_array_get(ids, i)) == s->id;
	}
}

struct status_cert cert_from_json(const json_t *row)
{
	struct status_cert cert = {0};

	read_fields(cert_fields, &cert, row, NULL);
	return cert;
}

/* Moves that array from the status' `other` to the object `lists`. NULL: it has none. */
static const json_t *detach(struct cluster_status *status, const char *key, json_t *lists)
{
	json_t *array = json_object_get(status->other, key);

	if (!json_is_array(array))
		return NULL;
	(void)json_object_set(lists, key, array);
	(void)json_object_del(status->other, key);
	return array;
}

static void read_servers(struct cluster_status *status, const json_t *array)
{
	if (array)
		LIST_BEGIN(&status->servers);
	for (size_t i = 0; i < json_array_size(array); i++) {
		struct status_server *s = status_add_server(status);

		s->other = json_incref(json_array_get(array, i));
		read_fields(server_fields, s, s->other, NULL);
	}
}

static void read_votes(struct cluster_status *status, const json_t *array)
{
	if (array)
		LIST_BEGIN(&status->votes);
	for (size_t i = 0; i < json_array_size(array); i++) {
		struct status_vote *v = status_add_vote(status);

		v->other = json_incref(json_array_get(array, i));
		read_fields(vote_fields, v, v->other, NULL);
	}
}

static void read_homes(struct cluster_status *status, const json_t *array)
{
	if (json_is_array(array))
		LIST_BEGIN(&status->homes);
	for (size_t i = 0; i < json_array_size(array); i++) {
		struct status_home *home = status_add_home(status);

		home->other = json_incref(json_array_get(array, i));
		read_fields(home_fields, home, home->other, NULL);
	}
}

static void read_site_risks(struct cluster_status *status, const json_t *safety)
{
	const char *name;
	json_t *value;

	json_object_foreach(json_object_get(safety, "alone"), name, value)
		(void)read_value(TYPE_NUMBER, value, &status_add_site(status, name)->files_alone);
	json_object_foreach(json_object_get(safety, "narrow_projects"), name, value)
		(void)read_value(TYPE_TEXT, value, &status_add_site(status, name)->narrow_project);
}

static void read_problems(struct cluster_status *status, struct problem_list *list, const json_t *array)
{
	if (array)
		LIST_BEGIN(list);
	status_take_problems(status, list, array);
}

static void read_texts(struct cluster_status *status, struct text_list *list, const json_t *array)
{
	if (array)
		LIST_BEGIN(list);
	status_take_texts(status, list, array);
}

struct cluster_status *status_from_json(json_t *o)
{
	struct cluster_status *status;
	json_t *lists;

	if (!o)
		return NULL;
	status = status_new();
	(void)json_object_update(status->other, o);
	json_decref(o);
	read_fields(cluster_fields, status, status->other, NULL);
	status->healthy = strcmp(status->health, HEALTH_WELL) == 0;
	lists = json_object();
	read_servers(status, detach(status, "servers", lists));
	read_votes(status, detach(status, "votes", lists));
	read_problems(status, &status->checks, detach(status, "checks", lists));
	read_problems(status, &status->problems, detach(status, "problems", lists));
	read_texts(status, &status->warnings, detach(status, "warnings", lists));
	read_texts(status, &status->notices, detach(status, "notices", lists));
	json_decref(lists);
	read_homes(status, json_object_get(status_section(status, "durability"), "homes"));
	read_site_risks(status, status_section(status, "safety"));
	status_take_rebuilding(status, status_section(status, "rebuilding"));
	return status;
}

/* --- to JSON --- */

json_t *servers_to_json(const struct server_list *servers)
{
	json_t *array = json_array();

	FOR_EACH_IN(s, servers)
		(void)json_array_append_new(array, write_fields(server_fields, s, s->other));
	return array;
}

static json_t *votes_to_json(const struct vote_list *votes)
{
	json_t *array = json_array();

	FOR_EACH_IN(v, votes)
		(void)json_array_append_new(array, write_fields(vote_fields, v, v->other));
	return array;
}

static json_t *homes_to_json(const struct home_list *homes)
{
	json_t *array = json_array();

	FOR_EACH_IN(home, homes)
		(void)json_array_append_new(array, write_fields(home_fields, home, home->other));
	return array;
}

json_t *problem_to_json(const struct status_problem *p)
{
	return write_fields(problem_fields, p, p->other);
}

static json_t *problems_to_json(const struct problem_list *problems)
{
	json_t *array = json_array();

	FOR_EACH_IN(p, problems)
		(void)json_array_append_new(array, problem_to_json(p));
	return array;
}

static json_t *texts_to_json(const struct text_list *texts)
{
	json_t *array = json_array();

	FOR_EACH_IN(text, texts)
		(void)json_array_append_new(array, admin_text(text));
	return array;
}

json_t *status_to_json(const struct cluster_status *status)
{
	json_t *o = write_fields(cluster_fields, status, status->other);

	if (status->servers.at)
		(void)json_object_set_new(o, "servers", servers_to_json(&status->servers));
	if (status->votes.at)
		(void)json_object_set_new(o, "votes", votes_to_json(&status->votes));
	if (status->homes.at)
		(void)json_object_set_new(json_object_get(o, "durability"), "homes",
		                          homes_to_json(&status->homes));
	if (status->checks.at)
		(void)json_object_set_new(o, "checks", problems_to_json(&status->checks));
	if (status->problems.at)
		(void)json_object_set_new(o, "problems", problems_to_json(&status->problems));
	if (status->warnings.at)
		(void)json_object_set_new(o, "warnings", texts_to_json(&status->warnings));
	if (status->notices.at)
		(void)json_object_set_new(o, "notices", texts_to_json(&status->notices));
	return o;
}
