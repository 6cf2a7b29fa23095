#include "hint-server/monitor/summary.h"

#include <stdio.h>

#include "common/base/mem.h"
#include "common/base/text.h"

static void code_summary(struct coder *c, struct summary *s)
{
#define X(name) code_number(c, &s->name);
	SUMMARY_NUMBERS(X)
#undef X
	CODE_TEXT(c, s->safety);
	code_count(c, &s->listed, SUMMARY_PROBLEMS_MAX);
	for (unsigned i = 0; i < s->listed; i++) {
		CODE_TEXT(c, s->problem[i].text);
		CODE_TEXT(c, s->problem[i].remedy);
	}
	code_count(c, &s->warnings, SUMMARY_WARNINGS_MAX);
	for (unsigned i = 0; i < s->warnings; i++)
		CODE_TEXT(c, s->warning[i]);
}

static void code_entry(struct coder *c, struct roster_entry *e)
{
	code_id(c, &e->id);
	code_count(c, &e->kind, SERVER_HINT);
	CODE_TEXT(c, e->site);
	code_flag(c, &e->up);
	code_flag(c, &e->drained);
	code_flag(c, &e->lags);
}

static uint64_t number(const json_t *o, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(o, key));
}

static const char *text(const json_t *o, const char *key)
{
	const char *s = json_string_value(json_object_get(o, key));

	return s ? s : "";
}

static bool ends_with(const char *whole, const char *end)
{
	return strlen(whole) >= strlen(end) && strcmp(whole + strlen(whole) - strlen(end), end) == 0;
}

static const char *site_of(const json_t *status, uint64_t id)
{
	const json_t *server;
	size_t i;

	json_array_foreach(json_object_get(status, "servers"), i, server)
		if (number(server, "id") == id && strcmp(text(server, "site"), "?") != 0)
			return text(server, "site");
	return "";
}

/* `status` has a table of servers beside its problems, and scripts know its words. Here a problem stands alone,
 * so it gets the server's site, plain words for its state, and its id in the command. */
static void add_problem(struct summary *s, const json_t *status, const json_t *problem)
{
	const uint64_t id = number(problem, "server");
	const char *said = text(problem, "text"), *remedy = text(problem, "remedy"), *rest;
	const char *site = site_of(status, id);
	char name[32], words[1024];

	snprintf(name, sizeof(name), "server %" PRIu64 " ", id);
	rest = strstr(said, name);
	if (rest && *site) {
		const bool silent = ends_with(said, " is lapsed") || ends_with(said, " is ended");

		rest += strlen(name);
		snprintf(words, sizeof(words), "%.*sin %s %s", (int)(rest - said), said, site,
		         silent ? "does not answer" : rest);
		said = words;
	}
	text_escape(s->problem[s->listed].text, sizeof(s->problem[0].text), said);
	if (ends_with(remedy, "server drain") || ends_with(remedy, "server forget")) {
		snprintf(words, sizeof(words), "%s %" PRIu64, remedy, id);
		remedy = words;
	}
	text_escape(s->problem[s->listed++].remedy, sizeof(s->problem[0].remedy), remedy);
}

static void fill_summary(struct summary *s, const json_t *status)
{
	const json_t *files = json_object_get(status, "files"), *catalog = json_object_get(status, "catalog");
	const json_t *problems = json_object_get(status, "problems"), *one;
	const json_t *warnings = json_object_get(status, "warnings");
	const json_t *safety = json_object_get(status, "safety");

	*s = (struct summary){
		.leader = number(status, "leader"), .term = number(status, "term"),
		.margin = number(status, "margin"), .problems = json_array_size(problems),
		.files = number(files, "total"), .files_stale = number(files, "stale"),
		.files_unclean = number(files, "unclean"), .files_lost = number(files, "lost"),
		.files_to_move = number(json_object_get(status, "moves"), "files_left"),
		.files_alone = number(files, "alone"), .files_growing = number(files, "growing"),
		.copies = number(safety, "copies"),
		.verdict = *text(json_object_get(safety, "policy"), "verdict") != '\0',
		.partial = json_is_true(json_object_get(files, "partial")),
		.catalog_used = number(catalog, "used"), .catalog_bytes = number(catalog, "total"),
	};
	text_escape(s->safety, sizeof(s->safety), text(safety, "text"));
	while (s->listed < SUMMARY_PROBLEMS_MAX && (one = json_array_get(problems, s->listed)))
		add_problem(s, status, one);
	for (; s->warnings < SUMMARY_WARNINGS_MAX && (one = json_array_get(warnings, s->warnings));
	     s->warnings++)
		text_escape(s->warning[s->warnings], sizeof(s->warning[0]), json_string_value(one));
}

static bool vote_lags(const json_t *status, server_id_t id)
{
	const json_t *v;
	size_t i;

	json_array_foreach(json_object_get(status, "votes"), i, v)
		if (number(v, "id") == id)
			return json_is_true(json_object_get(v, "heard")) &&
			       (json_is_true(json_object_get(v, "lags")) ||
			        json_is_true(json_object_get(v, "new")));
	return false;
}

void summary_write(struct coder *c, const json_t *status)
{
	const json_t *servers = json_object_get(status, "servers");
	unsigned n = (unsigned)MIN(json_array_size(servers), (size_t)SERVERS_MAX);
	struct summary s;

	fill_summary(&s, status);
	code_summary(c, &s);
	code_count(c, &n, SERVERS_MAX);
	for (unsigned i = 0; i < n; i++) {
		const json_t *server = json_array_get(servers, i);
		const char *kind = text(server, "kind"), *state = text(server, "state");
		struct roster_entry e = {
			.id = (server_id_t)number(server, "id"),
			.kind = kind[0] == 'c' ? SERVER_CORE : kind[0] == 'a' ? SERVER_ACCESS : SERVER_HINT,
			.up = strcmp(state, "up") == 0 || strcmp(state, "draining") == 0,
			.drained = strcmp(state, "drained") == 0,
		};

		e.lags = e.kind == SERVER_HINT && vote_lags(status, e.id);
		text_escape(e.site, sizeof(e.site), text(server, "site"));
		code_entry(c, &e);
	}
}

struct roster_entry *summary_read(struct span bytes, struct summary *out, unsigned *entries)
{
	struct coder c = coder_reader(bytes);
	struct roster_entry *roster;

	*out = (struct summary){0};
	*entries = 0;
	code_summary(&c, out);
	code_count(&c, entries, SERVERS_MAX);
	roster = mem_new_array(*entries + 1, sizeof(*roster));
	for (unsigned i = 0; i < *entries; i++)
		code_entry(&c, &roster[i]);
	if (cursor_done(&c.in))
		return roster;
	mem_free(roster);
	return NULL;
}
