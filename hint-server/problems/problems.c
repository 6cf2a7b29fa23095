/* Words a problem by its row, and adds it to a status. */
#include "hint-server/problems/private.h"

#include <stdio.h>

#include "common/base/mem.h"
#include "common/server/admin.h"

#define SHELL_SAFE "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

static const struct row {
	const char *code;
	enum severity severity;
	enum problem_about about;
	const char *text, *remedy;
} rows[] = {
#define X(name, code, severity, about, text, remedy) {code, SEVERITY_##severity, ABOUT_##about, text, remedy},
	PROBLEMS(X)
#undef X
};

const char *problem_code_name(enum problem_code code)
{
	return rows[code].code;
}

bool problem_is(const json_t *check, enum problem_code code)
{
	return strcmp(text_of(check, "code"), rows[code].code) == 0;
}

const char *severity_name(enum severity s)
{
	static const char *const names[] = {"notice", "warning", "error", "critical"};

	return names[s];
}

enum severity problem_severity(const json_t *check)
{
	for (enum severity s = SEVERITY_NOTICE; s <= SEVERITY_CRITICAL; s++)
		if (strcmp(text_of(check, "severity"), severity_name(s)) == 0)
			return s;
	return SEVERITY_ERROR; /* one that a later release has added */
}

const json_t *problem_server(const json_t *status, uint64_t id)
{
	const json_t *s;
	size_t i;

	json_array_foreach(json_object_get(status, "servers"), i, s)
		if (number_of(s, "id") == id)
			return s;
	return NULL;
}

/* --- the fields of a text; each is a new string --- */

static const char *kind_of(const json_t *status, const struct problem *p)
{
	return p->kind ? p->kind : text_of(problem_server(status, p->server), "kind");
}

static const char *host_of(const json_t *status, const struct problem *p)
{
	return p->host ? p->host : text_of(problem_server(status, p->server), "host");
}

static char *name_server(const json_t *status, server_id_t id, const char *kind)
{
	const json_t *s = problem_server(status, id);
	const char *host = text_of(s, "host"), *site = text_of(s, "site");
	const bool has_site = *site && strcmp(site, "?") != 0;

	kind = kind ? kind : text_of(s, "kind");
	return mem_printf("%s%sserver %u%s%s", kind, *kind ? " " : "", id,
	                  *host ? " on " : has_site ? " in " : "", *host ? host : has_site ? site : "");
}

static char *retire_command(const char *kind, server_id_t id)
{
	const char *verb = *kind == 'c' ? "server drain" : *kind == 'a' ? "server forget" : "vote remove";

	return mem_printf("%s %u", verb, id);
}

/* Remedies are pasted into a shell, and a machine chooses its own name. */
static char *host_field(const char *host, bool remedy)
{
	const bool safe = *host && *host != '-' && !host[strspn(host, SHELL_SAFE)];

	return mem_printf("%s", safe || !remedy ? host : "NAME");
}

static char *field(const json_t *status, const struct problem *p, const char *key, bool remedy)
{
	const char *const plain[][2] = {
		{"site", p->site}, {"name", p->name}, {"other", p->other}, {"detail", p->detail}};
	const char *bar = strchr(key, '|');

	if (bar)
		return p->n == 1 ? mem_printf("%.*s", (int)(bar - key), key) : mem_printf("%s", bar + 1);
	for (unsigned i = 0; i < ARRAY_LEN(plain); i++)
		if (strcmp(key, plain[i][0]) == 0)
			return mem_printf("%s", plain[i][1] ? plain[i][1] : "");
	if (strcmp(key, "server") == 0)
		return name_server(status, p->server, p->kind);
	if (strcmp(key, "peer") == 0)
		return name_server(status, p->peer, NULL);
	if (strcmp(key, "host") == 0 && remedy && p->member)
		return mem_printf("%" PRIu32, p->member);
	if (strcmp(key, "host") == 0)
		return host_field(host_of(status, p), remedy);
	if (strcmp(key, "retire") == 0)
		return retire_command(kind_of(status, p), p->server);
	if (strcmp(key, "or_more") == 0)
		return mem_printf("%s", p->more ? " or more" : "");
	if (strcmp(key, "more") == 0)
		return p->more ? mem_printf(" and %u more", p->more) : mem_printf("%s", "");
	CHECK(strcmp(key, "id") == 0 || strcmp(key, "n") == 0);
	return mem_printf("%" PRIu64, *key == 'n' ? p->n : p->server);
}

/* Only the row's own braces are fields: those in a file's name stay. */
static json_t *fill(const json_t *status, const struct problem *p, const char *form, bool remedy)
{
	json_t *done = json_string("");

	while (*form) {
		const bool is_field = *form == '{';
		const size_t len = strcspn(form + is_field, "{}");
		char *piece = mem_printf("%.*s", (int)len, form + is_field);
		char *value = is_field ? field(status, p, piece, remedy) : NULL;
		json_t *utf8 = admin_path(is_field ? value : piece), *before = done;

		done = json_sprintf("%s%s", json_string_value(before), json_string_value(utf8));
		form += len + (is_field ? 2 : 0);
		json_decref(before);
		json_decref(utf8);
		mem_free(value);
		mem_free(piece);
	}
	return done;
}

/* --- entries --- */

json_t *problem_check(const json_t *status, const struct problem *p)
{
	const struct row *r = &rows[p->code];
	const char *culprit = p->server ? "{server}" : p->name ? "{name}" :
	                      p->code == PROBLEM_MACHINE_DOWN ? "{host}" : "{site}";

	return json_pack("{s:s, s:s, s:o, s:o, s:o, s:I}", "code", r->code, "severity",
	                 severity_name(r->severity), "text", fill(status, p, r->text, false), "remedy",
	                 fill(status, p, r->remedy, true), "culprit", fill(status, p, culprit, false), "server",
	                 (json_int_t)p->server);
}

static json_t *problem_json(const json_t *status, const struct problem *p, json_t *check)
{
	static const char *const names[] = {
		[ABOUT_VOTES] = "votes", [ABOUT_DATA] = "data", [ABOUT_ACCESS] = "access",
		[ABOUT_SPACE] = "space", [ABOUT_PLACEMENT] = "placement", [ABOUT_PROJECT] = "project",
	};
	const char kind = *kind_of(status, p);
	enum problem_about about = rows[p->code].about;
	json_t *o = json_copy(check);

	CHECK(about != ABOUT_NOTHING);
	if (about == ABOUT_SERVER)
		about = kind == 'h' ? ABOUT_VOTES : kind == 'a' ? ABOUT_ACCESS : ABOUT_DATA;
	admin_put_text(o, "about", names[about]);
	admin_put_text(o, "host", host_of(status, p));
	admin_put(o, "peer", p->peer);
	admin_put(o, "ino", p->ino);
	admin_put_text(o, "site", p->site ? p->site : "");
	return o;
}

static void add_to_health(json_t *status, const json_t *check)
{
	const char *health = text_of(status, "health"), *text = text_of(check, "text");

	(void)json_object_set_new(status, "health",
	                          strcmp(health, "healthy") == 0 ? json_sprintf(HEALTH_DEGRADED "%s", text)
	                                                         : json_sprintf("%s; %s", health, text));
}

void problems_sum_up(json_t *status)
{
	const json_t *check;
	size_t i;

	admin_put_text(status, "health", "healthy");
	json_array_foreach(json_object_get(status, "checks"), i, check)
		if (problem_severity(check) >= SEVERITY_ERROR)
			add_to_health(status, check);
}

void problems_begin(json_t *status)
{
	static const char *const lists[] = {"checks", "problems", "warnings", "notices"};

	for (unsigned i = 0; i < ARRAY_LEN(lists); i++)
		if (!json_object_get(status, lists[i]))
			(void)json_object_set_new(status, lists[i], json_array());
	if (!json_object_get(status, "health"))
		admin_put_text(status, "health", "healthy");
}

void problem_add(json_t *status, const struct problem *p)
{
	const enum severity severity = rows[p->code].severity;
	json_t *check = problem_check(status, p);
	const char *remedy = text_of(check, "remedy");

	problems_begin(status);
	if (severity >= SEVERITY_ERROR) {
		(void)json_array_append_new(json_object_get(status, "problems"),
		                            problem_json(status, p, check));
		add_to_health(status, check);
	} else {
		(void)json_array_append_new(
			json_object_get(status, severity == SEVERITY_WARNING ? "warnings" : "notices"),
			json_sprintf("%s%s%s", text_of(check, "text"), *remedy ? ": " : "", remedy));
	}
	(void)json_array_append_new(json_object_get(status, "checks"), check);
}
