/* What the status of an earlier leader lacks. One of 0.2.0 has no codes. One of 0.1.0 has no list of problems,
 * and does not know that a core server has started again: it shows one as up until the session of the process
 * before has lapsed, even if the new one has an empty disk. */
#include "cli/rpc/call.h"

#include "common/base/mem.h"
#include "common/server/admin.h"

#include <stdlib.h>

#define REMEDY "see the manual's table of problems; a leader of 0.2.0 names the remedy"

/* It has its problems only in the text of "health", each beginning with its server if it has one. */
static void problems_from_text(struct cluster_status *status)
{
	const size_t head = strlen(HEALTH_DEGRADED);
	const char *p = strncmp(status->health, HEALTH_DEGRADED, head) == 0 ? status->health + head : NULL;

	status->has.problems = true;
	while (p) {
		const char *end = strstr(p, "; "), *space = strchr(p, ' ');
		const bool named = space && strncmp(space, " server ", 8) == 0;
		char *text = mem_printf("%.*s", (int)(end ? (size_t)(end - p) : strlen(p)), p);
		struct status_problem *one = status_new_problem(status);

		STATUS_SET_TEXT(status, one, text, text);
		FIELD_SET(one, remedy, REMEDY);
		FIELD_SET(one, server, named ? (server_id_t)strtoul(space + 8, NULL, 10) : 0);
		FIELD_SET(one, about,
		           !named      ? ABOUT_DATA
		           : *p == 'h' ? ABOUT_VOTES
		           : *p == 'a' ? ABOUT_ACCESS
		                       : ABOUT_DATA);
		LIST_APPEND(status->arena, &status->problems, one);
		mem_free(text);
		p = end ? end + 2 : NULL;
	}
}

static void add_checks(struct cluster_status *status)
{
	status->has.checks = true;
	FOR_EACH_IN(one, &status->problems) {
		const struct problem p = {PROBLEM_OLD_PROBLEM, .server = one->server, .detail = one->text,
		                          .other = one->remedy};
		struct status_problem *check = problem_check(status, &p);

		FIELD_SET(one, code, check->code);
		FIELD_SET(one, severity, check->severity);
		FIELD_SET(one, culprit, check->culprit);
		LIST_APPEND(status->arena, &status->checks, check);
	}
	FOR_EACH_IN(text, &status->warnings) {
		const struct problem p = {PROBLEM_OLD_WARNING, .detail = text};

		LIST_APPEND(status->arena, &status->checks, problem_check(status, &p));
	}
}

static bool is_named(const struct cluster_status *status, const struct status_server *server)
{
	FOR_EACH_IN(p, &status->problems)
		if (p->server == server->id)
			return true;
	return false;
}

static void compare_session(struct ctl *c UNUSED, const struct status_server *server,
                            struct server_stats *stats, void *status)
{
	if (server->state == SERVER_DRAINED || is_named(status, server))
		return;
	/* Where this machine cannot reach a core server, the leader's word stands. */
	if (stats && (!stats->session.valid || stats->session.id != server->session))
		PROBLEM_ADD(status, CORE_DOWN, .server = server->id);
}

void ctl_complete_problems(struct ctl *c, struct cluster_status *status)
{
	const bool listed = status->has.problems;

	if (!listed)
		problems_from_text(status);
	if (!status->has.checks)
		add_checks(status);
	if (!listed)
		CALL_ALL(c, &status->servers, SERVER_CORE, stats, NULL, compare_session, status);
}

/* The refusals of 0.1.0 and 0.2.0 have no code. */
bool refusal_lacks_verb(const struct admin_refusal *refusal)
{
	static const char head[] = "this server knows the verbs";

	if (refusal->has.code)
		return strcmp(refusal->code, ADMIN_UNKNOWN_VERB) == 0;
	return strncmp(refusal->error, head, sizeof(head) - 1) == 0;
}
