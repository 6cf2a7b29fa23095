/* status, site list, server list. */
#include "cli/cert/cert.h"
#include "cli/commands/project.h"

#include "cli/commands/commands.h"
#include "cli/commands/drill.h"
#include "cli/commands/durability.h"
#include "cli/trash/trash.h"

#include "common/server/admin.h"

#include <stdio.h>

#define BAD_PAGES_SHOWN 20

static void print_votes(const struct cluster_status *status)
{
	printf("votes:   ");
	FOR_EACH_IN(v, &status->votes)
		printf(" %" PRIu32 " (%s%s%s%s%s)", v->id, v->site, v->vote ? "" : ", no vote",
		       v->heard ? "" : ", not heard", v->is_new ? ", new" : "", v->lags ? ", lags" : "");
	printf("; %" PRIu64 " more may fail\n", status->margin);
}

/* Changes that a voter may lack without a word. */
#define BEHIND_MAX 2048

static void print_copy(const struct status_vote *v, uint64_t commit)
{
	const bool copy = v->has.copy_total;
	const uint64_t id = v->id, log = v->log, done = v->copy_done, total = v->copy_total;

	if (copy && !total)
		printf("copy:     the catalog is being copied for hint server %" PRIu64 "\n", id);
	else if (copy && done < total)
		printf("copy:     hint server %" PRIu64 " has got %" PRIu64 " %% of the catalog's %s\n", id,
		       done * 100 / total, ctl_size_text(total));
	else if (copy && !log)
		printf("copy:     hint server %" PRIu64 " has got the catalog and puts it in place\n", id);
	else if (log && log + BEHIND_MAX < commit && v->heard)
		printf("copy:     hint server %" PRIu64 " is %" PRIu64 " changes behind\n", id, commit - log);
}

static const struct column server_columns[] = {
	{"ID", 6, 2, cell_number, "id"},
	{"KIND", -7, 1, ctl_text, "kind"},
	{"SITE", -14, 1, ctl_text, "site"},
	{"ADDRESS", -22, 1, ctl_text, "addr"},
	{"STATE", -7, 1, ctl_text, "state"},
	{"TOTAL", 10, 1, ctl_text, "total"},
	{"FREE", 10, 1, ctl_text, "free"},
	{"STALE", 7, 2, ctl_text, "stale_blocks"},
	{"HOST", 0, 0, ctl_text, "host"},
	{0},
};

/* It is known only while the server is up. */
static const char *space_text(const struct status_server *s, uint64_t bytes)
{
	if (s->kind != SERVER_CORE)
		return "-";
	return s->total > 0 ? ctl_size_text(bytes) : "?";
}

static void print_servers(const struct server_list *servers)
{
	json_t *rows = json_array();

	FOR_EACH_IN(s, servers) {
		const char *stale = s->kind == SERVER_ACCESS ? cell_printf("%" PRIu64, s->stale_blocks) : "-";
		json_t *row = json_pack("{s:I, s:s, s:s, s:s, s:s}", "id", (json_int_t)s->id, "kind",
		                        server_kind_text(s), "site", s->site, "addr", s->addr, "state",
		                        server_state_text(s));

		admin_put_text(row, "total", space_text(s, s->total));
		admin_put_text(row, "free", space_text(s, s->free));
		admin_put_text(row, "stale_blocks", stale);
		admin_put_text(row, "host", *server_host(s) ? server_host(s) : "?");
		json_array_append_new(rows, row);
	}
	table_print_widened(server_columns, rows, "addr");
	json_decref(rows);
}

static void print_attention(const struct cluster_status *status, const json_t *files)
{
	json_t *f;
	size_t i;

	json_array_foreach(json_object_get(files, "attention"), i, f) {
		const char *path = ctl_text(f, "path");

		printf("file:     %s, inode %" PRIu64 ", epoch %" PRIu64 ":%s%s%s%s\n",
		       *path ? path : "(no name known)", ctl_number(f, "ino"), ctl_number(f, "epoch"),
		       json_is_true(json_object_get(f, "stale")) ? " stale" : "",
		       json_is_true(json_object_get(f, "unclean")) ? " to recover" : "",
		       json_is_true(json_object_get(f, "alone")) ? " (written in one site alone)" : "",
		       json_is_true(json_object_get(f, "lost")) ? ", two of its three disks are lost" : "");
	}
	if (status->files_stale + status->files_unclean > i && i > 0)
		printf("file:     and others\n");
}

static void print_bad_pages(const struct cluster_status *status)
{
	const json_t *pages = status_section(status, "bad_pages");
	json_t *b;
	size_t i;

	json_array_foreach(pages, i, b) {
		const char *path = ctl_text(b, "path");

		if (i == BAD_PAGES_SHOWN) {
			printf("bad page: and %zu others\n", json_array_size(pages) - i);
			break;
		}
		printf("bad page: %s, inode %" PRIu64 ", ", *path ? path : "(no name known)",
		       ctl_number(b, "ino"));
		if (ctl_number(b, "block") == BLOCK_LOG)
			printf("intent log");
		else
			printf("block %" PRIu64, ctl_number(b, "block"));
		printf(", page %" PRIu64 ", on core server %" PRIu64 "%s\n", ctl_number(b, "page"),
		       ctl_number(b, "server"),
		       ctl_server_place(status_lookup(status, ctl_number(b, "server"))));
	}
}

/* Core servers of a site and their space, from the status' list. */
static json_t *site_summary(const json_t *site, const struct server_list *servers)
{
	json_int_t cores = 0, access = 0, hints = 0, up = 0, total = 0, free_bytes = 0;

	FOR_EACH_IN(s, servers) {
		if (strcmp(s->site, ctl_text(site, "name")) != 0)
			continue;
		bool core = s->kind == SERVER_CORE;

		cores += core;
		access += s->kind == SERVER_ACCESS;
		hints += s->kind == SERVER_HINT;
		up += state_is_in_service(s->state);
		total += core ? (json_int_t)s->total : 0;
		free_bytes += core ? (json_int_t)s->free : 0;
	}
	return json_pack("{s:I, s:s, s:I, s:I, s:I, s:I, s:I, s:I}", "id",
	                 (json_int_t)ctl_number(site, "id"), "name", ctl_text(site, "name"),
	                 "core_servers", cores, "access_servers", access, "hint_servers", hints, "up", up,
	                 "total", total, "free", free_bytes);
}

static json_t *summaries(const struct cluster_status *status)
{
	json_t *sites = json_array(), *s;
	size_t i;

	json_array_foreach(status_section(status, "sites"), i, s)
		json_array_append_new(sites, site_summary(s, &status->servers));
	return sites;
}

static const struct column site_columns[] = {
	{"ID", 6, 2, cell_number, "id"},
	{"SITE", -14, 1, ctl_text, "name"},
	{"CORE", 5, 1, cell_number, "core_servers"},
	{"ACCESS", 7, 1, cell_number, "access_servers"},
	{"HINT", 5, 1, cell_number, "hint_servers"},
	{"UP", 4, 1, cell_number, "up"},
	{"TOTAL", 10, 1, cell_size, "total"},
	{"FREE", 10, 0, cell_size, "free"},
	{0},
};

static void judge_old_programs(struct cluster_status *status)
{
	const json_t *old = status_section(status, "old_programs");

	if (json_array_size(old) > 0)
		PROBLEM_ADD(status, RESTART_PENDING, .more = (unsigned)json_array_size(old) - 1,
		            .server = (server_id_t)json_integer_value(json_array_get(old, 0)));
}

/* Each release once, with the number of its servers if there are several. */
static void print_releases(const struct cluster_status *status)
{
	json_t *count = json_object(), *n;
	unsigned known = 0;
	const char *release;

	FOR_EACH_IN(s, &status->servers) {
		if (!s->has.version)
			continue;
		release = ctl_release_text(s->version, s->commit);
		json_object_set_new(count, release, json_integer((json_int_t)ctl_number(count, release) + 1));
		known = MAX(known, (unsigned)s->level_known);
	}
	printf("release: ");
	json_object_foreach(count, release, n)
		if (json_object_size(count) == 1)
			printf(" %s,", release);
		else
			printf(" %s on %" PRIu64 " servers,", release, (uint64_t)json_integer_value(n));
	printf(" level %" PRIu64 "%s\n", status->level,
	       known > status->level ? "; the upgrade is not finished: see distcloud upgrade" : "");
	json_decref(count);
}

static void print_snapshots(const json_t *snapshots)
{
	const uint64_t bytes = ctl_number(snapshots, "retained_bytes"), n = ctl_number(snapshots, "schedules");

	if (bytes || n)
		printf("retained: %s for snapshots and clones, with all copies; %" PRIu64 " schedule%s\n",
		       ctl_size_text(bytes), n, n == 1 ? "" : "s");
}

static void print_remedies(const struct cluster_status *status)
{
	FOR_EACH_IN(p, &status->checks)
		if (p->severity >= SEVERITY_ERROR)
			printf("to do:    %s: %s\n", p->text, p->remedy);
}

static void print_backup(const struct cluster_status *status)
{
	const json_t *b = status_section(status, "backup"), *nightly = status_section(status, "guest_backups");
	const uint64_t guests = ctl_number(nightly, "guests"), jobs = ctl_number(nightly, "jobs");

	if (ctl_number(b, "time_ms"))
		printf("backup:   of the catalog only, not of the files' data: %s old, on %" PRIu64 " of %"
		       PRIu64 " core servers\n", age_text(AGE_ELAPSED, ctl_number(b, "age_seconds")),
		       ctl_number(b, "copies"), ctl_number(b, "core_servers"));
	else if (b)
		puts("backup:   no core server has a backup of the catalog yet");
	if (nightly)
		printf("guests:   %" PRIu64 " %s backed up in the last run of %" PRIu64 " nightly job%s\n",
		       guests, guests == 1 ? "was" : "were", jobs, jobs == 1 ? "" : "s");
}

static void print_status(const struct cluster_status *status)
{
	const json_t *files = status_section(status, "files");
	json_t *sites;

	printf("health:   %s\n", status->health);
	print_remedies(status);
	drill_print_status(status);
	printf("leader:   hint server %" PRIu32 ", term %" PRIu64 ", log committed to %" PRIu64 ", map %" PRIu64
	       ", incarnation %" PRIu64 "\n",
	       status->leader, status->term, status->commit, ctl_number(status->other, "map"),
	       ctl_number(status->other, "incarnation"));
	print_releases(status);
	print_votes(status);
	FOR_EACH_IN(v, &status->votes)
		print_copy(v, status->commit);
	printf("files:    %" PRIu64 ", of them %" PRIu64 " with a write lease (open or not), %" PRIu64
	       " with stale replicas, %" PRIu64 " to recover, %" PRIu64 " deleted but open\n",
	       status->files, ctl_number(files, "held"), status->files_stale, status->files_unclean,
	       ctl_number(files, "orphans"));
	if (status->has.catalog_bytes)
		printf("catalog:  %s of %s\n", ctl_size_text(status->catalog_used),
		       ctl_size_text(status->catalog_bytes));
	print_backup(status);
	if (status_section(status, "io"))
		ctl_print_io(status->other);
	if (status->has.safety)
		printf("safety:   %s\n", status->safety);
	durability_print_status(status);
	print_snapshots(status_section(status, "snapshots"));
	trash_print_status(status);
	print_attention(status, files);
	ctl_print_moves(status_section(status, "moves"), false);
	print_bad_pages(status);
	FOR_EACH_IN(w, &status->warnings)
		printf("warning:  %s\n", w);
	FOR_EACH_IN(w, &status->notices)
		printf("notice:   %s\n", w);
	putchar('\n');
	sites = summaries(status);
	table_print(site_columns, sites);
	json_decref(sites);
	putchar('\n');
	print_servers(&status->servers);
}

static enum ctl_exit print_and_release(json_t *value)
{
	const enum ctl_exit code = ctl_print_json(value);

	json_decref(value);
	return code;
}

/* Takes over `status`. */
static enum ctl_exit member_status(struct ctl *c, struct cluster_status *status)
{
	enum ctl_exit code = status->healthy ? CTL_OK : CTL_DEGRADED;

	if (!c->json)
		project_print_status(status);
	else if (print_and_release(status_to_json(status)) != CTL_OK)
		code = CTL_FAILED;
	status_free(status);
	return code;
}

static enum ctl_exit ctl_status(struct ctl *c, const char *unused UNUSED)
{
	struct cluster_status *status = ctl_get_status(c);
	enum ctl_exit code = CTL_OK;
	bool healthy;

	if (!status)
		return CTL_FAILED;
	if (status_section(status, "project"))
		return member_status(c, status);
	ctl_complete_problems(c, status);
	ctl_add_bad_pages(c, status, 0);
	healthy = status->healthy;
	ctl_add_releases(c, status);
	ctl_add_tls(c, status);
	ctl_add_overview(c, status);
	problems_of_servers(status);
	judge_old_programs(status);
	if (c->json)
		code = print_and_release(status_to_json(status));
	else
		print_status(status);
	status_free(status);
	return code == CTL_OK && !healthy ? CTL_DEGRADED : code;
}

static enum ctl_exit ctl_server_list(struct ctl *c, const char *unused UNUSED)
{
	struct cluster_status *status = ctl_get_status(c);
	enum ctl_exit code = CTL_OK;

	if (!status)
		return CTL_FAILED;
	if (c->json)
		code = print_and_release(servers_to_json(&status->servers));
	else
		print_servers(&status->servers);
	status_free(status);
	return code;
}

static enum ctl_exit ctl_site_list(struct ctl *c, const char *unused UNUSED)
{
	struct cluster_status *status = ctl_get_status(c);
	json_t *sites;
	enum ctl_exit code = CTL_OK;

	if (!status)
		return CTL_FAILED;
	sites = summaries(status);
	if (c->json)
		code = ctl_print_json(sites);
	else
		table_print(site_columns, sites);
	json_decref(sites);
	status_free(status);
	return code;
}

static const char status_help[] =
	"usage: distcloud status\n\n"
	"Shows the cluster as its leader sees it: whether it is healthy, or what is missing; the leader, its\n"
	"term, map and incarnation; the votes, and how many more may fail; files by state, and the first\n"
	"that are stale (a replica is behind) or have to be recovered (their writer died), with the epoch of\n"
	"their lease; sites and servers with their space. Exit code 1 unless it is healthy.\n";

const struct command command_status = {
	.words = "status",
	.summary = "the cluster: votes, leader, files, sites, servers, space",
	.help = status_help,
	.run = ctl_status,
};

const struct command command_site_list = {
	.words = "site list",
	.summary = "sites and their space",
	.help = "usage: distcloud site list\n\n"
	        "Lists the sites, their servers, how many of these are up, and their space.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_site_list,
};

static const char server_list_help[] =
	"usage: distcloud server list\n\n"
	"Lists the servers and their state: up; draining, drained; lapsed (not heard in time, but its\n"
	"session may come back); ended (without a session); blank (its disk lost what it had); silent (a\n"
	"hint server that is not heard).\n";

const struct command command_server_list = {
	.words = "server list",
	.summary = "servers and their state",
	.help = server_list_help,
	.run = ctl_server_list,
};
