#include "hint-server/monitor/summary.h"

#include <stdio.h>

#include "common/base/mem.h"
#include "common/base/text.h"

/* Below LEVEL_PROBLEMS there are only texts, in these sizes. */
#define OLD_PROBLEMS_MAX 6u
#define OLD_WARNINGS_MAX 3u
#define OLD_TEXT_BYTES 256
#define OLD_REMEDY_BYTES 160
#define OLD_WARNING_BYTES 320

static void code_checks(struct coder *c, struct checks *list)
{
	code_count(c, &list->n, SUMMARY_CHECKS_MAX);
	code_id(c, &list->unlisted);
	for (struct check *k = list->check; k < list->check + list->n; k++) {
		CODE_TEXT(c, k->code);
		code_count(c, &k->severity, SEVERITY_CRITICAL);
		code_id(c, &k->server);
		CODE_TEXT(c, k->culprit);
		CODE_TEXT(c, k->text);
		CODE_TEXT(c, k->remedy);
	}
}

static void code_cut(struct coder *c, char *text, size_t size)
{
	char cut[OLD_WARNING_BYTES];

	code_text(c, c->writes ? text_escape(cut, size, text) : text, size);
}

static void code_old_checks(struct coder *c, struct checks *list, bool warnings)
{
	const unsigned most = warnings ? OLD_WARNINGS_MAX : OLD_PROBLEMS_MAX;

	list->n = MIN(list->n, most);
	code_count(c, &list->n, most);
	for (struct check *k = list->check; k < list->check + list->n; k++) {
		const size_t len = strlen(k->text);

		if (warnings && k->remedy[0])
			snprintf(k->text + len, sizeof(k->text) - len, ": %s", k->remedy);
		code_cut(c, k->text, warnings ? OLD_WARNING_BYTES : OLD_TEXT_BYTES);
		if (!warnings)
			code_cut(c, k->remedy, OLD_REMEDY_BYTES);
		text_escape(k->code, sizeof(k->code),
		            problem_code_name(warnings ? PROBLEM_OLD_WARNING : PROBLEM_OLD_PROBLEM));
		k->severity = warnings ? SEVERITY_WARNING : SEVERITY_ERROR;
	}
}

static void code_summary(struct coder *c, struct summary *s)
{
#define X(name) code_number(c, &s->name);
	SUMMARY_NUMBERS(X)
#undef X
	CODE_TEXT(c, s->safety);
	code_old_checks(c, &s->listed, false);
	code_old_checks(c, &s->warnings, true);
}

static void code_since_problems(struct coder *c, struct summary *s)
{
	code_checks(c, &s->listed);
	code_checks(c, &s->warnings);
	code_number(c, &s->local_groups);
	code_number(c, &s->local_waiting);
	code_number(c, &s->local_behind_ms);
	code_number(c, &s->drills.scheduled);
	code_number(c, &s->drills.running);
	code_number(c, &s->drills.passed_ms);
	code_number(c, &s->drills.stall_ms);
	code_number(c, &s->drills.recovery_ms);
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

static void take_check(struct check *out, const json_t *check)
{
	out->severity = problem_severity(check);
	out->server = (server_id_t)number(check, "server");
	text_escape(out->code, sizeof(out->code), text(check, "code"));
	text_escape(out->culprit, sizeof(out->culprit), text(check, "culprit"));
	text_escape(out->text, sizeof(out->text), text(check, "text"));
	text_escape(out->remedy, sizeof(out->remedy), text(check, "remedy"));
}

/* Marks up to `room` more checks of this severity, and returns how many. once: one of each code. */
static unsigned choose(const json_t *checks, bool *marked, unsigned room, unsigned severity, bool once)
{
	json_t *codes = json_object(), *check;
	unsigned n = 0;
	size_t i;

	json_array_foreach(checks, i, check) {
		if (n == room || marked[i] || problem_severity(check) != severity ||
		    (once && json_object_get(codes, text(check, "code"))))
			continue;
		(void)json_object_set_new(codes, text(check, "code"), json_true());
		marked[i] = true;
		n++;
	}
	json_decref(codes);
	return n;
}

void checks_take(struct checks *out, const json_t *status, enum severity least, enum severity most)
{
	const json_t *checks = json_object_get(status, "checks"), *check;
	bool *marked = mem_new_array(json_array_size(checks) + 1, sizeof(*marked));
	unsigned room = SUMMARY_CHECKS_MAX;
	size_t i;

	for (int once = 1; once >= 0; once--)
		for (int severity = (int)most; severity >= (int)least; severity--)
			room -= choose(checks, marked, room, (unsigned)severity, once);
	out->n = out->unlisted = 0;
	json_array_foreach(checks, i, check) {
		if (marked[i])
			take_check(&out->check[out->n++], check);
		else
			out->unlisted += problem_severity(check) >= least && problem_severity(check) <= most;
	}
	mem_free(marked);
}

static void fill_summary(struct summary *s, const json_t *status)
{
	const json_t *files = json_object_get(status, "files"), *catalog = json_object_get(status, "catalog");
	const json_t *problems = json_object_get(status, "problems");
	const json_t *safety = json_object_get(status, "safety");
	const json_t *local = json_object_get(status, "durability");
	const json_t *drill = json_object_get(status, "drill"), *passed = json_object_get(drill, "passed");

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
		.local_groups = number(local, "groups"), .local_waiting = number(local, "waiting_files"),
		.local_behind_ms = number(local, "behind_ms"),
		.drills = {!!json_object_get(drill, "schedule"), !!json_object_get(drill, "running"),
		           number(passed, "time_ms"), number(passed, "stall_ms"),
		           number(passed, "recovery_ms")},
	};
	text_escape(s->safety, sizeof(s->safety), text(safety, "text"));
}

static void take_checks(struct summary *s, const json_t *status)
{
	checks_take(&s->listed, status, SEVERITY_ERROR, SEVERITY_CRITICAL);
	checks_take(&s->warnings, status, SEVERITY_WARNING, SEVERITY_WARNING);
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

/* From LEVEL_PROBLEMS on the old lists are empty, and the checks follow the roster. */
void summary_write(struct coder *c, const json_t *status, unsigned level)
{
	const json_t *servers = json_object_get(status, "servers");
	unsigned n = (unsigned)MIN(json_array_size(servers), (size_t)SERVERS_MAX);
	struct summary s;

	fill_summary(&s, status);
	if (level < LEVEL_PROBLEMS)
		take_checks(&s, status);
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
	if (level < LEVEL_PROBLEMS)
		return;
	take_checks(&s, status);
	code_since_problems(c, &s);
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
	if (c.in.left > 0) {
		code_since_problems(&c, out);
	} else if (out->listed.n == OLD_PROBLEMS_MAX && out->problems > OLD_PROBLEMS_MAX) {
		out->listed.unlisted = (unsigned)(out->problems - OLD_PROBLEMS_MAX);
	}
	if (cursor_done(&c.in))
		return roster;
	mem_free(roster);
	return NULL;
}
