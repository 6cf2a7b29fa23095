/* A dead machine or site is one problem, however many servers it has. */
#include "hint-server/problems/private.h"

#include "common/base/mem.h"

#define NAMED_MAX 8 /* servers or machines in one text */

/* A site, or one machine of it. */
struct place {
	const char *site, *host; /* host NULL: the whole site */
};

static bool is_in(const json_t *server, struct place at)
{
	return strcmp(text_of(server, "site"), at.site) == 0 &&
	       (!at.host || strcmp(text_of(server, "host"), at.host) == 0);
}

/* The server of which the check says only that it is down; NULL: it says something else. */
static const json_t *server_down(const json_t *status, const json_t *check)
{
	if (!problem_is(check, PROBLEM_CORE_DOWN) && !problem_is(check, PROBLEM_CORE_DOWN_DRAINING) &&
	    !problem_is(check, PROBLEM_ACCESS_DOWN) && !problem_is(check, PROBLEM_HINT_DOWN))
		return NULL;
	return problem_server(status, number_of(check, "server"));
}

static bool is_down_in(const json_t *status, const json_t *check, struct place at)
{
	const json_t *server = server_down(status, check);

	return server && is_in(server, at);
}

/* True if it has several servers, and all are down. Nobody misses a drained one. */
static bool is_dead(const json_t *status, struct place at)
{
	unsigned servers = 0, down = 0;
	const json_t *o;
	size_t i;

	json_array_foreach(json_object_get(status, "servers"), i, o)
		servers += is_in(o, at) && strcmp(text_of(o, "state"), "drained") != 0;
	json_array_foreach(json_object_get(status, "checks"), i, o)
		down += is_down_in(status, o, at);
	return down > 1 && down >= servers;
}

/* The keys of `names`, after `what`; mem_free() it. */
static char *enumerate(const char *what, json_t *names)
{
	char *text = mem_printf("%s%s", what, json_object_size(names) > 1 ? "s" : "");
	const char *name;
	unsigned n = 0;
	json_t *unused;

	json_object_foreach(names, name, unused) {
		char *before = text;

		text = n == NAMED_MAX ? mem_printf("%s and %zu more", before, json_object_size(names) - n)
		                      : mem_printf("%s%s %s", before, n ? "," : "", name);
		mem_free(before);
		if (n++ == NAMED_MAX)
			break;
	}
	return text;
}

static bool has_namesake(const json_t *status, struct place at, const char *host)
{
	const json_t *s;
	size_t i;

	json_array_foreach(json_object_get(status, "servers"), i, s)
		if (*host && !is_in(s, at) && strcmp(text_of(s, "host"), host) == 0)
			return true;
	return false;
}

/* A site is described by its machines, if they are known, and a machine by its servers. */
static json_t *check_of(const json_t *status, struct place at)
{
	struct problem p = {at.host ? PROBLEM_MACHINE_DOWN : PROBLEM_SITE_DOWN, .site = at.site, .host = ""};
	json_t *hosts = json_object(), *ids = json_object(), *s, *check;
	server_id_t first = 0;
	char *detail;
	size_t i;

	json_array_foreach(json_object_get(status, "servers"), i, s) {
		if (!is_in(s, at) || strcmp(text_of(s, "state"), "drained") == 0)
			continue;
		char *id = mem_printf("%" PRIu64, number_of(s, "id"));

		(void)json_object_set_new(ids, id, json_true());
		(void)json_object_set_new(hosts, text_of(s, "host"), json_true());
		p.host = json_object_size(hosts) == 1 ? text_of(s, "host") : "";
		first = first ? first : (server_id_t)number_of(s, "id");
		mem_free(id);
	}
	p.member = has_namesake(status, at, p.host) ? first : 0;
	p.detail = detail =
		at.host || json_object_get(hosts, "") ? enumerate("server", ids) : enumerate("machine", hosts);
	check = problem_check(status, &p);
	mem_free(detail);
	json_decref(hosts);
	json_decref(ids);
	return check;
}

/* The new check takes the place of check `first`, which is the first that it replaces. */
static void merge(json_t *status, size_t first, struct place at)
{
	json_t *checks = json_object_get(status, "checks");

	(void)json_array_set_new(checks, first, check_of(status, at));
	for (size_t i = json_array_size(checks) - 1; i > first; i--)
		if (is_down_in(status, json_array_get(checks, i), at))
			(void)json_array_remove(checks, i);
}

void problems_merge(json_t *status)
{
	const json_t *check;
	size_t i;

	json_array_foreach(json_object_get(status, "checks"), i, check) {
		const json_t *server = server_down(status, check);
		const struct place site = {text_of(server, "site"), NULL};
		const struct place machine = {site.site, text_of(server, "host")};

		if (server && strcmp(site.site, "?") != 0 && is_dead(status, site))
			merge(status, i, site);
		else if (server && *machine.host && is_dead(status, machine))
			merge(status, i, machine);
	}
	problems_sum_up(status);
}
