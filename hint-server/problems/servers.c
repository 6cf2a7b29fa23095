/* Warnings that only a server itself knows of. `distcloud status` asks the servers, and the leader has their
 * reports for the page and the metrics. */
#include "hint-server/problems/private.h"

#include <stdio.h>

#define CONNECTED_SECONDS 5 /* after a start, servers have found each other by then */

/* One hint server is enough for a core or access server, until that one fails. */
static void judge_unreached_hints(json_t *status, const json_t *s, server_id_t id)
{
	const json_t *peer;
	size_t i;

	if (strcmp(text_of(s, "kind"), "hint") == 0 || number_of(s, "up_seconds") < CONNECTED_SECONDS)
		return;
	json_array_foreach(json_object_get(s, "unreached_hints"), i, peer) {
		const json_t *hint = problem_server(status, (uint64_t)json_integer_value(peer));

		if (number_of(hint, "up_seconds") >= CONNECTED_SECONDS)
			PROBLEM_ADD(status, HINT_UNREACHABLE, .server = id,
			            .peer = (server_id_t)number_of(hint, "id"),
			            .detail = text_of(hint, "addr"));
	}
}

/* Programs on its mount have not noticed, so nobody else would tell. */
static void judge_keeper(json_t *status, const json_t *keeper, server_id_t id)
{
	const uint64_t minutes = number_of(keeper, "crashed_ms_ago") / 60000;
	char crashes[24];

	snprintf(crashes, sizeof(crashes), "%" PRIu64, number_of(keeper, "crashes"));
	if (json_is_true(json_object_get(keeper, "runs_previous")))
		PROBLEM_ADD(status, ACCESS_FELL_BACK, .server = id);
	if (number_of(keeper, "crashes") > 0 && minutes < EVENT_SHOWN_MINUTES)
		PROBLEM_ADD(status, ACCESS_CRASHED, .server = id, .n = minutes, .detail = crashes);
}

static void judge_site(json_t *status, const json_t *s, server_id_t id)
{
	const char *site = text_of(s, "site"), *configured = text_of(s, "site_configured");

	if (strcmp(text_of(s, "kind"), "core") == 0 && *configured && strcmp(site, configured) != 0)
		PROBLEM_ADD(status, CORE_OTHER_SITE, .server = id, .name = site, .other = configured);
}

void problems_of_servers(json_t *status)
{
	const json_t *s;
	size_t i;

	json_array_foreach(json_object_get(status, "servers"), i, s) {
		const server_id_t id = (server_id_t)number_of(s, "id");

		judge_unreached_hints(status, s, id);
		judge_keeper(status, json_object_get(s, "keeper"), id);
		judge_site(status, s, id);
		if (json_is_true(json_object_get(s, "http_any_name")))
			PROBLEM_ADD(status, HTTP_ANY_NAME, .server = id);
	}
}
