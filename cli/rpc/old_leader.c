/* What the status of an earlier leader lacks. One of 0.2.0 has no codes. One of 0.1.0 has no list of problems,
 * and does not know that a core server has started again: it shows one as up until the session of the process
 * before has lapsed, even if the new one has an empty disk. */
#include "cli/rpc/rpc.h"

#include "common/server/admin.h"

#include <stdlib.h>

#define REMEDY "see the manual's table of problems; a leader of 0.2.0 names the remedy"

/* It has its problems only in the text of "health", each beginning with its server if it has one. */
static json_t *problems_from_text(const char *health)
{
	const size_t head = strlen(HEALTH_DEGRADED);
	json_t *list = json_array();
	const char *p = strncmp(health, HEALTH_DEGRADED, head) == 0 ? health + head : NULL;

	while (p) {
		const char *end = strstr(p, "; "), *space = strchr(p, ' ');
		const bool named = space && strncmp(space, " server ", 8) == 0;
		const char *about = !named ? "data" : *p == 'h' ? "votes" : *p == 'a' ? "access" : "data";
		const json_int_t server = named ? (json_int_t)strtoul(space + 8, NULL, 10) : 0;

		json_array_append_new(list, json_pack("{s:s%, s:s, s:I, s:s}", "text", p,
		                                      end ? (size_t)(end - p) : strlen(p), "about", about,
		                                      "server", server, "remedy", REMEDY));
		p = end ? end + 2 : NULL;
	}
	return list;
}

static void add_checks(json_t *status)
{
	json_t *checks = json_array(), *one;
	size_t i;

	json_array_foreach(json_object_get(status, "problems"), i, one) {
		const struct problem p = {PROBLEM_OLD_PROBLEM, .server = (server_id_t)ctl_number(one, "server"),
		                          .detail = ctl_text(one, "text"), .other = ctl_text(one, "remedy")};
		json_t *check = problem_check(status, &p);

		json_object_update_missing(one, check);
		json_array_append_new(checks, check);
	}
	json_array_foreach(json_object_get(status, "warnings"), i, one) {
		const struct problem p = {PROBLEM_OLD_WARNING, .detail = json_string_value(one)};

		json_array_append_new(checks, problem_check(status, &p));
	}
	json_object_set_new(status, "checks", checks);
}

static bool is_named(const json_t *status, const json_t *server)
{
	json_t *p;
	size_t i;

	json_array_foreach(json_object_get(status, "problems"), i, p)
		if (ctl_number(p, "server") == ctl_number(server, "id"))
			return true;
	return false;
}

static void compare_session(struct ctl *c, const json_t *server, json_t *answer, void *status)
{
	const json_t *session = json_object_get(answer, "session");

	(void)c;
	if (strcmp(ctl_text(server, "state"), "drained") == 0 || is_named(status, server))
		return;
	/* Where this machine cannot reach a core server, the leader's word stands. */
	if (answer && (!json_is_true(json_object_get(session, "valid")) ||
	               ctl_number(session, "id") != ctl_number(server, "session")))
		PROBLEM_ADD(status, CORE_DOWN, .server = (server_id_t)ctl_number(server, "id"));
}

void ctl_complete_problems(struct ctl *c, json_t *status)
{
	const bool listed = json_object_get(status, "problems");

	if (!listed)
		json_object_set_new(status, "problems", problems_from_text(ctl_text(status, "health")));
	if (!json_object_get(status, "checks"))
		add_checks(status);
	if (!listed)
		ctl_ask_all(c, json_object_get(status, "servers"), "core", "stats", NULL, compare_session,
		            status);
}

/* The refusals of 0.1.0 and 0.2.0 have no code. */
bool ctl_lacks_verb(const json_t *refusal)
{
	static const char head[] = "this server knows the verbs";

	if (json_object_get(refusal, "code"))
		return strcmp(ctl_text(refusal, "code"), ADMIN_UNKNOWN_VERB) == 0;
	return strncmp(ctl_text(refusal, "error"), head, sizeof(head) - 1) == 0;
}
