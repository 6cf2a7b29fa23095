/* project create, set, remove, list and show. */
#include "cli/commands/project.h"

#include "common/base/clock.h"
#include "common/server/admin.h"

#include <stdio.h>
#include <stdlib.h>

#define ASK_EVERY (100 * NSEC_MSEC)
#define REFUSALS_END (150 * NSEC_MSEC) /* more than REFUSAL_HOLDS in access-server/volume/projects/quota.c */
#define AMOUNT_MAX ((uint64_t)1 << 62)

bool project_take_option(struct project_options *o, int option, const char *value)
{
	if (option < OPTION_QUOTA || option > OPTION_DELETE)
		return false;
	if (option == OPTION_DELETE)
		return o->delete_files = true;
	o->setting[option - OPTION_QUOTA] = value;
	return o->settings = true;
}

const char *project_give_up_nfs(struct project_options *o)
{
	const char *value = o->setting[OPTION_NFS - OPTION_QUOTA];

	o->setting[OPTION_NFS - OPTION_QUOTA] = NULL;
	o->settings = false;
	for (unsigned i = 0; i < ARRAY_LEN(o->setting); i++)
		o->settings |= o->setting[i] != NULL;
	return value;
}

/* --- settings --- */

/* "2T", "2TiB" or "none". `thousand`: what K stands for. NULL: it is none of these. */
static json_t *amount(const char *text, uint64_t thousand)
{
	static const char units[] = "KMGTP";
	const char *unit;
	uint64_t n;
	char *end;

	if (strcmp(text, "none") == 0)
		return json_integer(0);
	if (text[0] < '0' || text[0] > '9')
		return NULL;
	n = strtoull(text, &end, 10);
	unit = *end ? strchr(units, *end == 'k' ? 'K' : *end) : NULL;
	for (const char *u = units; unit && u <= unit; u++)
		n = n > AMOUNT_MAX / thousand ? UINT64_MAX : n * thousand;
	end += unit != NULL;
	if (n == 0 || n > AMOUNT_MAX || (*end && (!unit || thousand != 1024 || strcmp(end, "iB") != 0)))
		return NULL;
	return json_integer((json_int_t)n);
}

/* Words between commas; `nothing` stands for an empty list. */
static json_t *words(const char *text, const char *nothing)
{
	json_t *list = json_array();

	for (size_t len; strcmp(text, nothing) != 0 || json_array_size(list) > 0; text += len + 1) {
		len = strcspn(text, ",");
		if (len == 0 || json_array_append_new(list, json_stringn(text, len)) < 0) {
			json_decref(list);
			return NULL;
		}
		if (!text[len])
			break;
	}
	return list;
}

static bool add_settings(const struct project_options *o, json_t *args)
{
	static const struct {
		const char *option, *key;
		uint64_t thousand;   /* 0: it is a list, */
		const char *nothing; /* ... and this is the word for none */
		const char *example;
	} rows[ARRAY_LEN(o->setting)] = {
		{"quota", "quota_bytes", 1024, "none",
		 "a whole number with K, M, G, T or P, such as 500G or 2T"},
		{"files", "files_max", 1000, "none", "a whole number such as 5000 or 1M"},
		{"iops", "iops", 1000, "none", "a whole number such as 20000 or 20K"},
		{"rate", "rate", 1024, "none", "whole bytes a second, with K, M or G, such as 500M"},
		{"sites", "sites", 0, "all", "names such as osaka,nara,sapporo"},
		{"nfs", "nfs", 0, "none", "networks such as 10.7.0.0/24,10.8.0.0/24"},
	};

	for (unsigned i = 0; i < ARRAY_LEN(rows); i++) {
		const char *text = o->setting[i];

		if (!text)
			continue;
		json_t *value = rows[i].thousand ? amount(text, rows[i].thousand)
		                                 : words(text, rows[i].nothing);

		if (json_object_set_new(args, rows[i].key, value) == 0)
			continue;
		fprintf(stderr, "distcloud: --%s %s: use %s, or %s\n", rows[i].option, ctl_shown(text),
		        rows[i].example, rows[i].nothing);
		return false;
	}
	return true;
}

/* --- asking --- */

/* 0, or as ctl_ask_leader(). A refusal is told unless `quiet`. Takes over `args`. */
static int ask_about(struct ctl *c, const char *verb, const char *name, json_t *args, bool quiet,
                     json_t **reply)
{
	int rc;

	*reply = NULL;
	admin_put_text(args, "name", name);
	rc = ctl_ask_leader(c, verb, args, reply);
	json_decref(args);
	if (rc == -EREMOTEIO && !quiet)
		fprintf(stderr, "distcloud: project %s: %s\n", ctl_shown(name), ctl_text(*reply, "error"));
	return rc;
}

static enum ctl_exit order(struct ctl *c, enum project_word what, const char *name)
{
	json_t *args = json_pack("{s:i, s:I}", "what", (int)what, "nonce", (json_int_t)(clock_wall() >> 1)),
	       *reply;
	int rc;

	if (!add_settings(c->project, args)) {
		json_decref(args);
		return CTL_USAGE;
	}
	rc = ask_about(c, "project", name, args, false, &reply);
	json_decref(reply);
	return rc == 0 ? CTL_OK : CTL_FAILED;
}

enum ctl_exit ctl_project_show(struct ctl *c, const char *name)
{
	enum ctl_exit code = CTL_OK;
	json_t *project;

	if (ask_about(c, "project-show", name, json_object(), false, &project) < 0)
		code = CTL_FAILED;
	else if (c->json)
		code = ctl_print_json(project);
	else
		project_print(project);
	json_decref(project);
	return code;
}

enum ctl_exit ctl_project_list(struct ctl *c, const char *unused UNUSED)
{
	json_t *reply = NULL;
	const int rc = ctl_ask_leader(c, "project-list", NULL, &reply);
	enum ctl_exit code = rc == 0 ? CTL_OK : CTL_FAILED;

	if (rc == -EREMOTEIO)
		fprintf(stderr, "distcloud: project list: %s\n", ctl_text(reply, "error"));
	else if (rc == 0 && c->json)
		code = ctl_print_json(json_object_get(reply, "projects"));
	else if (rc == 0)
		project_print_list(json_object_get(reply, "projects"));
	json_decref(reply);
	return code;
}

enum ctl_exit ctl_project_create(struct ctl *c, const char *name)
{
	const enum ctl_exit code = order(c, PROJECT_CREATE, name);

	return code == CTL_OK ? ctl_project_show(c, name) : code;
}

/* Until no hypervisor makes files by the old list any more (trap J5). If one is silent, show says so. */
static void wait_for_members(struct ctl *c, const char *name)
{
	const nsec_t until = clock_boottime() + c->timeout;

	for (;;) {
		json_t *project;
		const int rc = ask_about(c, "project-show", name, json_object(), true, &project);
		const bool waits = rc == 0 && json_is_true(json_object_get(project, "old_sites_in_use"));

		json_decref(project);
		if (!waits || clock_boottime() > until)
			return;
		ask_pause(c->ask, ASK_EVERY);
	}
}

enum ctl_exit ctl_project_set(struct ctl *c, const char *name)
{
	enum ctl_exit code;

	if (!c->project->settings) {
		fputs("distcloud: project set needs a setting; see distcloud project set --help\n", stderr);
		return CTL_USAGE;
	}
	code = order(c, PROJECT_SET, name);
	if (code == CTL_OK && c->project->setting[OPTION_SITES - OPTION_QUOTA])
		wait_for_members(c, name);
	/* Access servers repeat ENOSPC for a moment, so a guest that is resumed next would pause again. */
	if (code == CTL_OK && c->project->setting[0] /* --quota */)
		ask_pause(c->ask, REFUSALS_END);
	return code == CTL_OK ? ctl_project_show(c, name) : code;
}

/* For as long as its files become fewer. The leader goes on without this command. */
static enum ctl_exit wait_until_gone(struct ctl *c, const char *name)
{
	uint64_t least = UINT64_MAX;
	nsec_t until = 0;

	for (;;) {
		json_t *project;
		const int rc = ask_about(c, "project-show", name, json_object(), true, &project);
		const bool goes = json_is_true(json_object_get(project, "removing"));
		const uint64_t files = ctl_number(project, "files");

		json_decref(project);
		if (!goes)
			return rc == 0 || rc == -EREMOTEIO ? CTL_OK : CTL_FAILED;
		if (files < least)
			until = clock_boottime() + c->timeout;
		least = MIN(least, files);
		if (clock_boottime() > until) {
			fprintf(stderr,
			        "distcloud: project %s still has %" PRIu64 " files, and the cluster goes on "
			        "deleting them; see distcloud project show\n",
			        ctl_shown(name), files);
			return CTL_DEGRADED;
		}
		ask_pause(c->ask, ASK_EVERY);
	}
}

enum ctl_exit ctl_project_remove(struct ctl *c, const char *name)
{
	enum ctl_exit code = order(c, c->project->delete_files ? PROJECT_PURGE : PROJECT_REMOVE, name);
	json_t *o;

	if (code != CTL_OK || (code = wait_until_gone(c, name)) == CTL_FAILED)
		return code;
	o = json_pack("{s:o, s:b}", "name", admin_text(name), "removed", code == CTL_OK);
	if (c->json && ctl_print_json(o) != CTL_OK)
		code = CTL_FAILED;
	else if (!c->json && code == CTL_OK)
		printf("project %s is removed; its space comes back in the background\n", ctl_shown(name));
	json_decref(o);
	return code;
}
