/* What the status of a leader of 0.1.0 lacks: its problems as a list, and the knowledge that a core server has
 * started again. It shows one as up until the session of the process before has lapsed, even if the new one has
 * an empty disk. */
#include "hint-server/ctl/commands.h"

#include "common/base/mem.h"

#include <stdlib.h>

#define REMEDY "see the manual's table of problems; a leader of 0.2.0 names the remedy"
#define RESTARTED "if it has just been restarted or replaced, wait; otherwise see its log"

/* It has its problems only in the text of "health", each beginning with its server if it has one. */
static json_t *problems_from_text(const char *health)
{
	json_t *list = json_array();
	const char *p = strncmp(health, CTL_UNWELL, strlen(CTL_UNWELL)) == 0 ? health + strlen(CTL_UNWELL)
	                                                                     : NULL;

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

static void add_unheard(json_t *status, uint64_t server)
{
	char *text = mem_printf("core server %" PRIu64 " is not heard", server);

	ctl_add_problem(status, text, RESTARTED, server, 0);
	mem_free(text);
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
		add_unheard(status, ctl_number(server, "id"));
}

void ctl_complete_problems(struct ctl *c, json_t *status)
{
	if (json_object_get(status, "problems"))
		return;
	json_object_set_new(status, "problems", problems_from_text(ctl_text(status, "health")));
	ctl_ask_all(c, json_object_get(status, "servers"), "core", "stats", NULL, compare_session, status);
}
