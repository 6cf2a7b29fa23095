/* why: the requests that wait on access servers. Each server words its own reasons
 * (access-server/volume/wait.c); this adds what only the leader knows. A server of release 0.1.0 refuses the
 * question. */
#include "cli/commands/why.h"

#include "common/base/mem.h"

#include <stdio.h>

void why_locate(struct server_location *where, server_id_t id, const struct cluster_status *status)
{
	const struct status_server *s = status_find(status, id);

	if (s)
		FIELD_SET(where, site, s->site);
	if (s && (s->has.host || s->has.machine))
		FIELD_SET(where, host, server_host(s));
}

const char *why_where(const struct server_location *where)
{
	return ctl_server_place(&(struct status_server){.machine = where->has.host ? where->host : "",
	                                                .site = where->has.site ? where->site : ""});
}

/* The access server that waits for a lease may not know who has it, or may remember an earlier holder. */
static void name_holder(struct wait_entry *wait, const struct why_reply *why)
{
	const server_id_t holder = why->holder.id;

	if (strcmp(wait->reason, "lease") != 0 || wait->ino != why->ino || !holder || holder == wait->id)
		return;
	FIELD_CLEAR(wait, servers);
	LIST_NEW(ctl_arena(), &wait->servers, .id = holder, .kind = server_kind_name(SERVER_ACCESS),
	         .state = "");
}

static void take_waits(struct wait_entry_list *all, const struct wait_entry_list *told,
                       const struct status_server *server)
{
	FOR_EACH_IN(wait, told) {
		wait->id = server->id;
		FIELD_SET(&wait->where, site, server->site);
		LIST_APPEND(ctl_arena(), all, wait);
	}
}

static void on_answer(struct ctl *c UNUSED, const struct status_server *server, struct waits_reply *answer,
                      void *all)
{
	if (answer)
		take_waits(all, &answer->waits, server);
}

/* Servers without a session are asked too: all their requests wait. */
struct wait_entry_list why_ask_all(struct ctl *c, const struct cluster_status *status, const char *path,
                                   const struct why_reply *why)
{
	const struct file_request which = {.path = path, .ino = why->ino, .has = {.path = true, .ino = true}};
	struct wait_entry_list all = {0};

	CALL_ALL(c, &status->servers, SERVER_ACCESS, waits, &which, on_answer, &all);
	FOR_EACH_IN(wait, &all) {
		why_locate(&wait->where, wait->id, status);
		name_holder(wait, why);
		FOR_EACH_IN(culprit, &wait->servers)
			why_locate(&culprit->where, culprit->id, status);
	}
	return all;
}

/* --- without a leader --- */

static void ask_configured(struct ctl *c, const struct config *own, struct path_waits *out)
{
	struct arena *a = ctl_arena();
	const char *site = arena_utf8(a, config_site_name(own, own->own_site));
	const struct status_server s = {.id = own->id, .addr = arena_text(a, own->listen),
	                                .site = c->json ? site : arena_text(a, ctl_shown(site))};
	const struct file_request which = {.path = out->path, .has.path = true};
	struct waits_reply answer;

	if (!CALL_SERVER(c, &s, waits, &which, &answer))
		return;
	take_waits(&out->waits, &answer.waits, &s);
	take_waits(&out->other_waits, &answer.other_waits, &s);
	LIST_NEW(a, &out->asked, .id = s.id, .site = s.site, .addr = s.addr, .session = answer.session);
}

/* `name` is that of a line in [machine], or of a file beside the configuration. */
static void ask_named(struct ctl *c, const char *name, struct path_waits *out)
{
	struct config *own = mem_new(sizeof(*own));
	char file[CONFIG_PATH_MAX], wrong[512];

	config_find_file(c->config_path, name, file);
	if (config_load_server(own, file, name, SERVER_ACCESS, wrong, sizeof(wrong)) == 0)
		ask_configured(c, own, out);
	mem_free(own);
}

void why_ask_here(struct ctl *c, struct path_waits *out)
{
	const struct config *config = c->config;
	unsigned lines = 0;

	out->has.other_waits = true;
	for (unsigned i = 0; i < config->servers; i++)
		if (config->here[i].kind == SERVER_ACCESS) {
			ask_named(c, config->here[i].name, out);
			lines++;
		}
	if (config->kind == SERVER_ACCESS)
		ask_configured(c, config, out);
	else if (lines == 0)
		ask_named(c, "access", out);
}

/* --- printing --- */

static void print_culprit(const struct awaited_server *culprit, bool first)
{
	printf("%s %s server %" PRIu32 "%s", first ? ":" : ",", culprit->kind,
	       culprit->id, why_where(&culprit->where));
	if (*culprit->state)
		printf(" (%s)", culprit->state);
}

static void print_wait(const struct wait_entry *wait)
{
	const uint64_t requests = wait->requests;

	printf("- %s", wait->op);
	if (*wait->path)
		printf(" of %s", wait->path);
	else if (wait->ino)
		printf(" of inode %" PRIu64, wait->ino);
	printf(" on access server %" PRIu32 "%s has waited %.1f s", wait->id, why_where(&wait->where),
	       (double)wait->ms / 1000);
	if (requests > 1)
		printf(" (the oldest of %" PRIu64 " requests)", requests);
	printf("\n  %s: it waits for %s", wait->reason, wait->text);
	FOR_EACH_IN(culprit, &wait->servers)
		print_culprit(culprit, culprit == wait->servers.at[0]);
	printf("\n  to do: %s\n", wait->remedy);
}

void why_print_waits(const struct path_waits *all)
{
	FOR_EACH_IN(s, &all->asked)
		printf("- access server %" PRIu32 " in %s, on this machine, has %s\n", s->id, s->site,
		       s->session ? "a valid session"
		                  : "no valid session: it serves nothing until it reaches a leader");
	FOR_EACH_IN(wait, &all->waits)
		print_wait(wait);
	if (all->other_waits.n > 0)
		printf("requests for other files, or for files whose path is not cached:\n");
	FOR_EACH_IN(wait, &all->other_waits)
		print_wait(wait);
}
