/* why: the requests that wait on access servers. Each server words its own reasons
 * (access-server/volume/wait.c); this adds what only the leader knows. A server of release 0.1.0 refuses the
 * question. */
#include "cli/commands/why.h"

#include "common/base/mem.h"
#include "common/server/admin.h"

#include <stdio.h>

void why_add_place(json_t *server, const struct cluster_status *status)
{
	const struct status_server *s = status_find(status, ctl_number(server, "id"));

	if (!server || !s)
		return;
	json_object_set_new(server, "site", json_string(s->site));
	if (s->has.host || s->has.machine)
		admin_put_text(server, "host", server_host(s));
}

/* The access server that waits for a lease may not know who has it, or may remember an earlier holder. */
static void name_holder(json_t *wait, const json_t *why)
{
	const json_int_t holder = (json_int_t)ctl_number(json_object_get(why, "holder"), "id");

	if (strcmp(ctl_text(wait, "reason"), "lease") != 0 || ctl_number(wait, "ino") != ctl_number(why, "ino"))
		return;
	if (holder && (uint64_t)holder != ctl_number(wait, "id"))
		json_object_set_new(
			wait, "servers",
			json_pack("[{s:I, s:s, s:s}]", "id", holder, "kind", "access", "state", ""));
}

static void take_waits(json_t *why, const char *key, const json_t *answer, const struct status_server *server,
                       const struct cluster_status *status)
{
	json_t *wait, *culprit;
	size_t i, k;

	json_array_foreach(json_object_get(answer, key), i, wait) {
		json_object_set_new(wait, "id", json_integer(server->id));
		json_object_set_new(wait, "site", json_string(server->site));
		why_add_place(wait, status);
		name_holder(wait, why);
		json_array_foreach(json_object_get(wait, "servers"), k, culprit)
			why_add_place(culprit, status);
		json_array_append(json_object_get(why, key), wait);
	}
}

struct asking {
	const struct cluster_status *status;
	json_t *why;
};

static void on_answer(struct ctl *c UNUSED, const struct status_server *server, json_t *answer, void *ctx)
{
	const struct asking *a = ctx;

	take_waits(a->why, "waits", answer, server, a->status);
}

/* Servers without a session are asked too: all their requests wait. */
void why_ask_all(struct ctl *c, const struct cluster_status *status, json_t *args, json_t *why)
{
	json_object_set_new(why, "waits", json_array());
	admin_put(args, "ino", ctl_number(why, "ino"));
	ctl_ask_all(c, &status->servers, SERVER_ACCESS, "waits", args, on_answer,
	            &(struct asking){status, why});
}

/* --- without a leader --- */

static void ask_configured(struct ctl *c, const struct config *own, json_t *args, json_t *why)
{
	json_t *server = json_object(), *answer;
	struct status_server entry = {.id = own->id, .addr = own->listen};

	admin_put(server, "id", own->id);
	admin_put_text(server, "site", config_site_name(own, own->own_site));
	ctl_escape_answer(c, server);
	admin_put_text(server, "addr", own->listen);
	entry.site = ctl_text(server, "site");
	answer = ctl_ask_server(c, &entry, "waits", args);
	if (json_object_get(answer, "session")) {
		take_waits(why, "waits", answer, &entry, NULL);
		take_waits(why, "other_waits", answer, &entry, NULL);
		json_object_set(server, "session", json_object_get(answer, "session"));
		json_array_append(json_object_get(why, "asked"), server);
	}
	json_decref(answer);
	json_decref(server);
}

/* `name` is that of a line in [machine], or of a file beside the configuration. */
static void ask_named(struct ctl *c, const char *name, json_t *args, json_t *why)
{
	struct config *own = mem_new(sizeof(*own));
	char file[CONFIG_PATH_MAX], wrong[512];

	config_find_file(c->config_path, name, file);
	if (config_load_server(own, file, name, SERVER_ACCESS, wrong, sizeof(wrong)) == 0)
		ask_configured(c, own, args, why);
	mem_free(own);
}

void why_ask_here(struct ctl *c, json_t *args, json_t *why)
{
	const struct config *config = c->config;
	unsigned lines = 0;

	json_object_set_new(why, "asked", json_array());
	json_object_set_new(why, "waits", json_array());
	json_object_set_new(why, "other_waits", json_array());
	for (unsigned i = 0; i < config->servers; i++)
		if (config->here[i].kind == SERVER_ACCESS) {
			ask_named(c, config->here[i].name, args, why);
			lines++;
		}
	if (config->kind == SERVER_ACCESS)
		ask_configured(c, config, args, why);
	else if (lines == 0)
		ask_named(c, "access", args, why);
}

/* --- printing --- */

static void print_culprit(const json_t *culprit, bool first)
{
	printf("%s %s server %" PRIu64 "%s", first ? ":" : ",", ctl_text(culprit, "kind"),
	       ctl_number(culprit, "id"), ctl_place(culprit));
	if (*ctl_text(culprit, "state"))
		printf(" (%s)", ctl_text(culprit, "state"));
}

static void print_wait(const json_t *wait)
{
	const uint64_t requests = ctl_number(wait, "requests");
	json_t *culprit;
	size_t i;

	printf("- %s", ctl_text(wait, "op"));
	if (*ctl_text(wait, "path"))
		printf(" of %s", ctl_text(wait, "path"));
	else if (ctl_number(wait, "ino"))
		printf(" of inode %" PRIu64, ctl_number(wait, "ino"));
	printf(" on access server %" PRIu64 "%s has waited %.1f s", ctl_number(wait, "id"), ctl_place(wait),
	       (double)ctl_number(wait, "ms") / 1000);
	if (requests > 1)
		printf(" (the oldest of %" PRIu64 " requests)", requests);
	printf("\n  %s: it waits for %s", ctl_text(wait, "reason"), ctl_text(wait, "text"));
	json_array_foreach(json_object_get(wait, "servers"), i, culprit)
		print_culprit(culprit, i == 0);
	printf("\n  to do: %s\n", ctl_text(wait, "remedy"));
}

void why_print_waits(const json_t *why)
{
	json_t *one;
	size_t i;

	json_array_foreach(json_object_get(why, "asked"), i, one)
		printf("- access server %" PRIu64 " in %s, on this machine, has %s\n", ctl_number(one, "id"),
	               ctl_text(one, "site"),
	               json_is_true(json_object_get(one, "session"))
	                       ? "a valid session"
	                       : "no valid session: it serves nothing until it reaches a leader");
	json_array_foreach(json_object_get(why, "waits"), i, one)
		print_wait(one);
	if (json_array_size(json_object_get(why, "other_waits")) > 0)
		printf("requests for other files, or for files whose path is not cached:\n");
	json_array_foreach(json_object_get(why, "other_waits"), i, one)
		print_wait(one);
}

unsigned why_wrong_waits(const json_t *why)
{
	unsigned n = 0;
	json_t *wait;
	size_t i;

	json_array_foreach(json_object_get(why, "waits"), i, wait)
		n += json_is_true(json_object_get(wait, "fault")) && ctl_number(wait, "ms") >= WAIT_TOLD_MS;
	return n;
}
