/* Questions to servers themselves, not to the leader. */
#include "cli/rpc/rpc.h"

#include "common/base/clock.h"
#include "common/wire/level.h"

#include <stdio.h>

#define ANSWERS_WITHIN (2 * NSEC_SEC)
#define RELAYED_WITHIN NSEC_SEC
#define CONNECTED_WITHIN (500 * NSEC_MSEC)
#define CONNECTED_WITHIN_TLS (750 * NSEC_MSEC) /* three round trips instead of two */
#define PAUSE (10 * NSEC_MSEC)

/* `kind` NULL: any. */
static bool is_of(const json_t *server, const char *kind)
{
	return !kind || strcmp(ctl_text(server, "kind"), kind) == 0;
}

static json_t *answer_or_null(const struct ctl *c, int rc, json_t *answer)
{
	ctl_escape_answer(c, answer);
	if (rc == 0)
		return answer;
	json_decref(answer);
	return NULL;
}

json_t *ctl_ask_relayed(struct ctl *c, server_id_t id, const char *verb, json_t *args)
{
	for (const struct config_hint *h = c->config->hint; h < c->config->hint + c->config->hints; h++) {
		json_t *answer = NULL;
		int rc;

		if (!ask_connected(c->ask, h->id))
			continue;
		rc = ask(c->ask, h->id, h->addr, id, verb, args, RELAYED_WITHIN, &answer);
		if (rc != -EPERM)
			return answer_or_null(c, rc, answer);
		json_decref(answer);
	}
	return NULL;
}

/* At the private address of another site there may be nobody, or another server. */
static json_t *ask_one(struct ctl *c, const json_t *server, bool dial, const char *verb, json_t *args)
{
	const server_id_t id = (server_id_t)ctl_number(server, "id");
	json_t *answer = NULL;
	const int rc = dial ? ask(c->ask, id, ctl_text(server, "addr"), id, verb, args, ANSWERS_WITHIN, &answer)
	                    : -EHOSTUNREACH;

	if ((rc != -EHOSTUNREACH && rc != -EPERM) || !is_of(server, "access") || !ctl_server_runs(server))
		return answer_or_null(c, rc, answer);
	json_decref(answer);
	return ctl_ask_relayed(c, id, verb, args);
}

json_t *ctl_ask_server(struct ctl *c, const json_t *server, const char *verb, json_t *args)
{
	return ask_one(c, server, true, verb, args);
}

/* Connects to all of them at once, and does not ask those that are not connected soon. A server without a
 * session may answer all the same. */
static void connect_all(struct ctl *c, const json_t *servers, const char *kind)
{
	const bool tls = c->keys && c->keys->ring.cert.len > 0;
	nsec_t until = clock_boottime() + (tls ? CONNECTED_WITHIN_TLS : CONNECTED_WITHIN);
	bool waits = true;
	json_t *s;
	size_t i;

	json_array_foreach(servers, i, s)
		if (is_of(s, kind))
			ask_connect(c->ask, (server_id_t)ctl_number(s, "id"), ctl_text(s, "addr"));
	while (waits && clock_boottime() < until) {
		waits = false;
		json_array_foreach(servers, i, s)
			waits |= is_of(s, kind) && !ask_connected(c->ask, (server_id_t)ctl_number(s, "id"));
		if (waits)
			ask_pause(c->ask, PAUSE);
	}
}

void ctl_ask_all(struct ctl *c, const json_t *servers, const char *kind, const char *verb, json_t *args,
                 void (*each)(struct ctl *c, const json_t *server, json_t *answer, void *ctx), void *ctx)
{
	json_t *s;
	size_t i;

	connect_all(c, servers, kind);
	json_array_foreach(servers, i, s) {
		if (!is_of(s, kind))
			continue;
		bool there = ask_connected(c->ask, (server_id_t)ctl_number(s, "id"));
		json_t *answer = ask_one(c, s, there, verb, args);

		each(c, s, answer, ctx);
		json_decref(answer);
	}
}

static void add_release(struct ctl *c, const json_t *server, json_t *answer, void *ctx)
{
	static const char *const keys[] = {"version", "commit", "level_known", "old_program", "up_seconds",
	                                   "unreached_hints", "keeper", "tls", "http_any_name"};
	json_t *status = ctx, *s;
	size_t i;

	(void)c;
	json_array_foreach(json_object_get(status, "servers"), i, s) {
		if (s != server || !answer)
			continue;
		json_object_set_new(s, "level_known", json_integer(WIRE_LEVEL_OLDEST)); /* 0.1.0 does not say */
		for (unsigned k = 0; k < ARRAY_LEN(keys); k++)
			if (json_object_get(answer, keys[k]))
				json_object_set(s, keys[k], json_object_get(answer, keys[k]));
		json_object_set(s, "site_configured", json_object_get(answer, "site"));
	}
	if (json_is_true(json_object_get(answer, "old_program")))
		json_array_append(json_object_get(status, "old_programs"), json_object_get(server, "id"));
}

void ctl_add_releases(struct ctl *c, json_t *status)
{
	json_t *running = json_array(), *s;
	size_t i;

	json_array_foreach(json_object_get(status, "servers"), i, s)
		if (ctl_server_runs(s))
			json_array_append(running, s);
	json_object_set_new(status, "old_programs", json_array());
	if (!json_object_get(status, "level"))
		json_object_set_new(status, "level", json_integer(WIRE_LEVEL_OLDEST));
	ctl_ask_all(c, running, NULL, "stats", NULL, add_release, status);
	json_decref(running);
}

bool ctl_server_runs(const json_t *server)
{
	const char *state = ctl_text(server, "state");

	return strcmp(state, "up") == 0 || strcmp(state, "draining") == 0 ||
	       (strcmp(state, "drained") == 0 && ctl_number(server, "total") > 0);
}

const char *ctl_release_text(const json_t *server)
{
	static char text[80];
	const char *version = ctl_text(server, "version"), *commit = ctl_text(server, "commit");

	snprintf(text, sizeof(text), *commit ? "%.30s (%.30s)" : "%.30s", *version ? version : "?", commit);
	return text;
}
