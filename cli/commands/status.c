/* status, site list, server list. */
#include "cli/cert/cert.h"
#include "cli/commands/project.h"

#include "cli/commands/backup.h"
#include "cli/commands/drill.h"
#include "cli/commands/durability.h"

#include <stdio.h>

#define BAD_PAGES_SHOWN 20

static void print_votes(const json_t *status)
{
	json_t *v;
	size_t i;

	printf("votes:   ");
	json_array_foreach(json_object_get(status, "votes"), i, v)
		printf(" %" PRIu64 " (%s%s%s%s%s)", ctl_number(v, "id"), ctl_text(v, "site"),
		       json_is_true(json_object_get(v, "vote")) ? "" : ", no vote",
		       json_is_true(json_object_get(v, "heard")) ? "" : ", not heard",
		       json_is_true(json_object_get(v, "new")) ? ", new" : "",
		       json_is_true(json_object_get(v, "lags")) ? ", lags" : "");
	printf("; %" PRIu64 " more may fail\n", ctl_number(status, "margin"));
}

/* Changes that a voter may lack without a word. */
#define BEHIND_MAX 2048

static void print_copy(const json_t *vote, uint64_t commit)
{
	const json_t *copy = json_object_get(vote, "copy");
	uint64_t id = ctl_number(vote, "id"), log = ctl_number(vote, "log");
	uint64_t done = ctl_number(copy, "done"), total = ctl_number(copy, "total");

	if (copy && !total)
		printf("copy:     the catalog is being copied for hint server %" PRIu64 "\n", id);
	else if (copy && done < total)
		printf("copy:     hint server %" PRIu64 " has got %" PRIu64 " %% of the catalog's %s\n", id,
		       done * 100 / total, ctl_size_text(total));
	else if (copy && !log)
		printf("copy:     hint server %" PRIu64 " has got the catalog and puts it in place\n", id);
	else if (log && log + BEHIND_MAX < commit && json_is_true(json_object_get(vote, "heard")))
		printf("copy:     hint server %" PRIu64 " is %" PRIu64 " changes behind\n", id, commit - log);
}

/* It is known only while the server is up. */
static const char *cell_space(const json_t *row, const char *key)
{
	if (!ctl_is(row, "kind", "core"))
		return "-";
	return ctl_number(row, "total") > 0 ? cell_size(row, key) : "?";
}

static const char *cell_stale(const json_t *row, const char *key)
{
	return ctl_is(row, "kind", "access") ? cell_number(row, key) : "-";
}

/* A leader of 0.2.0 knows only the machines of core servers. */
static const char *cell_host(const json_t *row, const char *key)
{
	const char *host = ctl_text(row, json_object_get(row, key) ? key : "machine");

	return *host ? host : "?";
}

static const struct column server_columns[] = {
	{"ID", 6, 2, cell_number, "id"},
	{"KIND", -7, 1, ctl_text, "kind"},
	{"SITE", -14, 1, ctl_text, "site"},
	{"ADDRESS", -22, 1, ctl_text, "addr"},
	{"STATE", -7, 1, ctl_text, "state"},
	{"TOTAL", 10, 1, cell_space, "total"},
	{"FREE", 10, 1, cell_space, "free"},
	{"STALE", 7, 2, cell_stale, "stale_blocks"},
	{"HOST", 0, 0, cell_host, "host"},
	{0},
};

static void print_attention(const json_t *files)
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
	if (ctl_number(files, "stale") + ctl_number(files, "unclean") > i && i > 0)
		printf("file:     and others\n");
}

static void print_bad_pages(const json_t *status)
{
	const json_t *pages = json_object_get(status, "bad_pages");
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
		       ctl_number(b, "server"), ctl_place(problem_server(status, ctl_number(b, "server"))));
	}
}

/* Core servers of a site and their space, from the status' list. */
static json_t *site_summary(const json_t *site, const json_t *servers)
{
	json_int_t cores = 0, access = 0, hints = 0, up = 0, total = 0, free_bytes = 0;
	json_t *s;
	size_t i;

	json_array_foreach(servers, i, s) {
		if (strcmp(ctl_text(s, "site"), ctl_text(site, "name")) != 0)
			continue;
		bool core = strcmp(ctl_text(s, "kind"), "core") == 0;

		cores += core;
		access += strcmp(ctl_text(s, "kind"), "access") == 0;
		hints += strcmp(ctl_text(s, "kind"), "hint") == 0;
		up += strcmp(ctl_text(s, "state"), "up") == 0;
		total += core ? (json_int_t)ctl_number(s, "total") : 0;
		free_bytes += core ? (json_int_t)ctl_number(s, "free") : 0;
	}
	return json_pack("{s:I, s:s, s:I, s:I, s:I, s:I, s:I, s:I}", "id",
	                 (json_int_t)ctl_number(site, "id"), "name", ctl_text(site, "name"),
	                 "core_servers", cores, "access_servers", access, "hint_servers", hints, "up", up,
	                 "total", total, "free", free_bytes);
}

static json_t *summaries(const json_t *status)
{
	json_t *sites = json_array(), *s;
	size_t i;

	json_array_foreach(json_object_get(status, "sites"), i, s)
		json_array_append_new(sites, site_summary(s, json_object_get(status, "servers")));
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

static void judge_old_programs(json_t *status)
{
	const json_t *old = json_object_get(status, "old_programs");

	if (json_array_size(old) > 0)
		PROBLEM_ADD(status, RESTART_PENDING, .more = (unsigned)json_array_size(old) - 1,
		            .server = (server_id_t)json_integer_value(json_array_get(old, 0)));
}

/* Each release once, with the number of its servers if there are several. */
static void print_releases(const json_t *status)
{
	json_t *count = json_object(), *s, *n;
	unsigned known = 0;
	const char *release;
	size_t i;

	json_array_foreach(json_object_get(status, "servers"), i, s) {
		if (!json_object_get(s, "version"))
			continue;
		release = ctl_release_text(s);
		json_object_set_new(count, release, json_integer((json_int_t)ctl_number(count, release) + 1));
		known = MAX(known, (unsigned)ctl_number(s, "level_known"));
	}
	printf("release: ");
	json_object_foreach(count, release, n)
		if (json_object_size(count) == 1)
			printf(" %s,", release);
		else
			printf(" %s on %" PRIu64 " servers,", release, (uint64_t)json_integer_value(n));
	printf(" level %" PRIu64 "%s\n", ctl_number(status, "level"),
	       known > ctl_number(status, "level") ? "; the upgrade is not finished: see distcloud upgrade"
	                                           : "");
	json_decref(count);
}

static void print_snapshots(const json_t *snapshots)
{
	const uint64_t bytes = ctl_number(snapshots, "retained_bytes"), n = ctl_number(snapshots, "schedules");

	if (bytes || n)
		printf("retained: %s for snapshots and clones, with all copies; %" PRIu64 " schedule%s\n",
		       ctl_size_text(bytes), n, n == 1 ? "" : "s");
}

static void print_remedies(const json_t *status)
{
	json_t *p;
	size_t i;

	json_array_foreach(json_object_get(status, "checks"), i, p)
		if (problem_severity(p) >= SEVERITY_ERROR)
			printf("to do:    %s: %s\n", ctl_text(p, "text"), ctl_text(p, "remedy"));
}

static void print_status(const json_t *status)
{
	const json_t *files = json_object_get(status, "files"), *catalog = json_object_get(status, "catalog");
	json_t *w, *sites;
	size_t i;

	printf("health:   %s\n", ctl_text(status, "health"));
	print_remedies(status);
	drill_print_status(status);
	printf("leader:   hint server %" PRIu64 ", term %" PRIu64 ", log committed to %" PRIu64
	       ", map %" PRIu64 ", incarnation %" PRIu64 "\n", ctl_number(status, "leader"),
	       ctl_number(status, "term"), ctl_number(status, "commit"), ctl_number(status, "map"),
	       ctl_number(status, "incarnation"));
	print_releases(status);
	print_votes(status);
	json_array_foreach(json_object_get(status, "votes"), i, w)
		print_copy(w, ctl_number(status, "commit"));
	printf("files:    %" PRIu64 ", of them %" PRIu64 " with a write lease (open or not), %" PRIu64
	       " with stale replicas, %" PRIu64 " to recover, %" PRIu64 " deleted but open\n",
	       ctl_number(files, "total"), ctl_number(files, "held"), ctl_number(files, "stale"),
	       ctl_number(files, "unclean"), ctl_number(files, "orphans"));
	if (catalog)
		printf("catalog:  %s of %s\n", ctl_size_text(ctl_number(catalog, "used")),
		       ctl_size_text(ctl_number(catalog, "total")));
	ctl_print_backup(status);
	if (json_object_get(status, "io"))
		ctl_print_io(status);
	if (json_object_get(status, "safety"))
		printf("safety:   %s\n", ctl_text(json_object_get(status, "safety"), "text"));
	durability_print_status(status);
	print_snapshots(json_object_get(status, "snapshots"));
	print_attention(files);
	ctl_print_moves(json_object_get(status, "moves"), false);
	print_bad_pages(status);
	json_array_foreach(json_object_get(status, "warnings"), i, w)
		printf("warning:  %s\n", json_string_value(w));
	json_array_foreach(json_object_get(status, "notices"), i, w)
		printf("notice:   %s\n", json_string_value(w));
	putchar('\n');
	sites = summaries(status);
	table_print(site_columns, sites);
	json_decref(sites);
	putchar('\n');
	table_print_widened(server_columns, json_object_get(status, "servers"), "addr");
}

/* Takes over `status`. */
static enum ctl_exit member_status(struct ctl *c, json_t *status)
{
	enum ctl_exit code = strcmp(ctl_text(status, "health"), "healthy") == 0 ? CTL_OK : CTL_DEGRADED;

	if (!c->json)
		project_print_status(status);
	else if (ctl_print_json(status) != CTL_OK)
		code = CTL_FAILED;
	json_decref(status);
	return code;
}

static enum ctl_exit ctl_status(struct ctl *c, const char *unused UNUSED)
{
	json_t *status = ctl_get_status(c);
	enum ctl_exit code = CTL_OK;
	bool healthy;

	if (!status)
		return CTL_FAILED;
	if (json_object_get(status, "project"))
		return member_status(c, status);
	ctl_complete_problems(c, status);
	ctl_add_bad_pages(c, status, 0);
	healthy = strcmp(ctl_text(status, "health"), "healthy") == 0;
	ctl_add_releases(c, status);
	ctl_add_tls(c, status);
	ctl_add_overview(c, status);
	problems_of_servers(status);
	judge_old_programs(status);
	if (c->json)
		code = ctl_print_json(status);
	else
		print_status(status);
	json_decref(status);
	return code == CTL_OK && !healthy ? CTL_DEGRADED : code;
}

static void print_server_list(const json_t *servers)
{
	table_print_widened(server_columns, servers, "addr");
}

static enum ctl_exit ctl_server_list(struct ctl *c, const char *unused UNUSED)
{
	return ctl_show(c, &(struct shown){"status", "status", "servers", print_server_list}, NULL);
}

static enum ctl_exit ctl_site_list(struct ctl *c, const char *unused UNUSED)
{
	json_t *status = ctl_get_status(c), *sites;
	enum ctl_exit code = CTL_OK;

	if (!status)
		return CTL_FAILED;
	sites = summaries(status);
	if (c->json)
		code = ctl_print_json(sites);
	else
		table_print(site_columns, sites);
	json_decref(sites);
	json_decref(status);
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
