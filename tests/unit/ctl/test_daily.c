/* Which servers are one machine, which may stop together, and how a disk's line comes and goes. */
#include "cli/rpc/machines.h"
#include "cli/commands/commands.h"

#include "common/base/mem.h"
#include "cli/setup/edit.h"

#include <criterion/criterion.h>
#include <stdio.h>

/* Each server is "id kind site address machine", with - for no name. Hint servers vote. */
static struct cluster_status *status_of(const char *const *lines, unsigned machines)
{
	json_t *servers = json_array(), *votes = json_array();

	for (; *lines; lines++) {
		char kind[16], site[16], addr[32], name[32];
		int id;

		cr_assert_eq(sscanf(*lines, "%d %15s %15s %31s %31s", &id, kind, site, addr, name), 5);
		json_array_append_new(servers, json_pack("{s:i, s:s, s:s, s:s, s:s, s:s}", "id", id, "kind",
		                                         kind, "site", site, "addr", addr, "state", "up",
		                                         "machine", name[0] == '-' ? "" : name));
		if (kind[0] == 'h')
			json_array_append_new(votes, json_pack("{s:i, s:b}", "id", id, "vote", true));
	}
	return status_from_json(ctl_arena(),
	                        json_pack("{s:o, s:o, s:[], s:{s:i, s:i}}", "servers", servers, "votes", votes,
	                                  "problems", "safety", "copies", 3, "machines", (int)machines));
}

/* "11 18|21" for two machines. */
static const char *called(const char *const *lines, const char *name)
{
	struct cluster_status *status = status_of(lines, 3);
	struct machine_list all = machines_of(status, NULL), found = machines_called(&all, name);
	static char text[128];
	size_t len = 0;

	text[0] = '\0';
	for (size_t i = 0; i < found.n; i++)
		for (size_t k = 0; k < found.at[i]->servers.n; k++)
			len += (size_t)snprintf(text + len, sizeof(text) - len, "%s%" PRIu32,
			                        k   ? " "
			                        : i ? "|"
			                            : "",
			                        found.at[i]->servers.at[k]->id);
	return text;
}

Test(machines, clones_and_predecessors_are_machines_of_their_own)
{
	static const char *const servers[] = {
		"11 core a 10.0.0.1:7100 st",    "19 access a 10.0.0.1:7300 st",
		"10011 core a 10.0.0.1:7101 st", "21 core a 10.0.0.2:7100 st-2",
		"29 access a 10.0.0.2:7300 st",  "39 access a 10.0.0.3:7300 hv",
		"49 access a 10.0.0.3:7300 hv",  NULL,
	};

	cr_assert_str_eq(called(servers, "st"), "11 19 10011");
	cr_assert_str_eq(called(servers, "ST-2"), "21 29");
	cr_assert_str_eq(called(servers, "hv"), "39|49");
	cr_assert_str_eq(called(servers, "s"), "");
	cr_assert_str_eq(called(servers, ""), "");
}

Test(machines, a_further_access_server_with_any_id_belongs_to_a_renamed_machine_behind_nat)
{
	static const char *const servers[] = {
		"5 access a 10.0.0.2:7301 -", "21 core a 192.0.2.1:7100 st-2", "29 access a 10.0.0.2:7300 -",
		NULL,
	};
	struct cluster_status *status = status_of(servers, 1);
	struct certs_reply certs = {0};
	struct machine_list all;

	FOR_EACH_IN(server, &status->servers) {
		server->host = server->kind == SERVER_CORE ? "st-2" : "st";
		LIST_NEW(ctl_arena(), &certs.certs, .id = server->id, .machine = "st");
	}
	all = machines_of(status, &certs);
	cr_assert_eq(all.n, 1);
	cr_assert_str_eq(all.at[0]->name, "st-2");
}

Test(machines, servers_without_a_name_go_by_their_address_within_a_site)
{
	static const char *const servers[] = {
		"1 core a 10.0.0.1:7100 st1.example", "2 core a 10.0.0.2:7100 st2.example",
		"3 core b 10.0.0.1:7100 far",         "101 hint a 10.0.0.1:7200 -",
		"5 access a 10.0.0.9:7300 -",         NULL,
	};

	cr_assert_str_eq(called(servers, "st1"), "1 101");
	cr_assert_str_eq(called(servers, "far"), "3");
	cr_assert_str_eq(called(servers, "10.0.0.9"), "5");
}

Test(machines, an_ipv6_address_is_the_same_in_every_spelling)
{
	static const char *const servers[] = {
		"1 core a [fd00:0::A]:7100 -", "101 hint a [fd00::a]:7200 -",
		"2 core a [fd00::a:1]:7100 -", NULL,
	};

	cr_assert_str_eq(called(servers, "fd00::a"), "1 101");
	cr_assert_str_eq(called(servers, "[FD00:0:0:0:0:0:0:000a]"), "1 101");
	cr_assert_str_eq(called(servers, "fd00::"), "");
}

/* Each server is "id kind address machine host-name certificate state" in one site, with - for no name. Without
 * a host name it has no record. A certificate that begins with + is a member's. */
static struct machine_list find_recorded(const char *const *lines, const char *name,
                                         const struct cluster_status **status)
{
	json_t *servers = json_array();
	struct certs_reply certs = {0};
	struct machine_list all;

	for (; *lines; lines++) {
		char kind[16], addr[32], machine[16], host[16], cert[16], state[16];
		json_t *server;
		int id;

		cr_assert_eq(sscanf(*lines, "%d %15s %31s %15s %15s %15s %15s", &id, kind, addr, machine, host,
		                    cert, state),
		             7);
		server = json_pack("{s:i, s:s, s:s, s:s, s:s, s:s, s:s}", "id", id, "kind", kind, "site", "a",
		                   "addr", addr, "state", state, "machine", machine + (machine[0] == '-'),
		                   "host", host + (host[0] == '-'));
		if (host[0] != '-')
			json_object_set_new(server, "host_name", json_string(host));
		json_array_append_new(servers, server);
		LIST_NEW(ctl_arena(), &certs.certs, .id = (server_id_t)id, .project = cert[0] == '+',
		         .machine = arena_text(ctl_arena(), cert + (cert[0] == '+')));
	}
	*status = status_from_json(ctl_arena(), json_pack("{s:o}", "servers", servers));
	all = machines_of(*status, &certs);
	return machines_called(&all, name);
}

static const char *to_fence(const char *const *lines, const char *name)
{
	const struct cluster_status *status;
	const struct machine_list found = find_recorded(lines, name, &status);
	const struct server_list servers = machines_to_fence(status, &found);
	const char *text = "";

	FOR_EACH_IN(server, &servers)
		text = arena_printf(ctl_arena(), "%s%s%" PRIu32, text, *text ? " " : "", server->id);
	return text;
}

static const char *recorded_as(const char *const *lines, const char *name)
{
	const struct cluster_status *status;
	const struct machine_list found = find_recorded(lines, name, &status);
	const char *text = "";

	FOR_EACH_IN(machine, &found)
		for (size_t k = 0; k < machine->servers.n; k++)
			text = arena_printf(ctl_arena(), "%s%s%" PRIu32, text, k ? " " : *text ? "|" : "",
			                    machine->servers.at[k]->id);
	return text;
}

Test(machines, a_disk_leaves_its_machine_whatever_its_id_and_certificate_say)
{
	static const char *const joined[] = {
		"31 core 10.0.0.4:7100 m4 m4 m3 up", "38 hint 10.0.0.3:7200 m3 m3 m3 silent",
		"39 access 10.0.0.3:7300 m3 m3 m3 lapsed", "49 access 10.0.0.4:7300 m4 m4 m4 up", NULL};
	static const char *const by_hand[] = {"1 core 10.0.0.4:7100 m4 m4 m3 up",
	                                      "3 access 10.0.0.3:7300 - m3 m3 lapsed",
	                                      "4 access 10.0.0.4:7300 - m4 m4 up", NULL};
	static const char *const behind_nat[] = {"31 core 192.0.2.1:7100 m4 m4 m3 up",
	                                         "39 access 10.0.0.3:7300 m3 m3 m3 lapsed",
	                                         "49 access 10.0.0.4:7300 m4 m4 m4 up", NULL};
	static const char *const same_address[] = {"31 core 10.0.0.3:7100 m3-4 m3 m3 up",
	                                           "38 hint 10.0.0.3:7200 m3 m3 m3 silent",
	                                           "49 access 10.0.0.3:7300 m3-4 m3 m3 up", NULL};

	cr_assert_str_eq(recorded_as(joined, "m3"), "38 39");
	cr_assert_str_eq(recorded_as(joined, "m4"), "31 49");
	cr_assert_str_eq(recorded_as(by_hand, "m3"), "3");
	cr_assert_str_eq(recorded_as(by_hand, "m4"), "1 4");
	cr_assert_str_eq(recorded_as(behind_nat, "m3"), "39");
	cr_assert_str_eq(recorded_as(behind_nat, "m4"), "31 49");
	cr_assert_str_eq(recorded_as(same_address, "m3"), "38");
	cr_assert_str_eq(recorded_as(same_address, "m3-4"), "31 49");
}

Test(machines, no_name_of_a_machine_leaves_out_an_access_server_that_runs_there)
{
	static const char *const unrecorded[] = {"21 core 192.0.2.1:7100 new new old up",
	                                         "29 access 10.0.0.2:7300 - - old up", NULL};
	static const char *const half_renamed[] = {"5 access 10.0.0.2:7301 old new old up",
	                                           "21 core 10.0.0.2:7100 new new old up",
	                                           "29 access 10.0.0.2:7300 old new old up", NULL};
	static const char *const named_disk[] = {"21 core 192.0.2.1:7100 shelf st st up",
	                                         "29 access 10.0.0.2:7300 - st st up", NULL};

	cr_assert_str_eq(recorded_as(unrecorded, "new"), "21 29");
	cr_assert_str_eq(recorded_as(half_renamed, "new"), "5 21 29");
	cr_assert_str_eq(recorded_as(half_renamed, "old"), "5 21 29");
	cr_assert_str_eq(recorded_as(named_disk, "shelf"), "21 29");
}

Test(machines, an_access_server_that_may_run_on_a_machine_under_another_name_has_to_be_fenced_too)
{
	static const char *const partitioned[] = {"21 core 10.0.0.2:7100 new new old silent",
	                                          "29 access 10.0.0.2:7300 old new old silent", NULL};
	static const char *const behind_nat[] = {"21 core 192.0.2.1:7100 new new old up",
	                                         "29 access 10.0.0.2:7300 old new old up", NULL};
	static const char *const reinstalled[] = {"39 access 10.0.0.3:7300 m3 m3 m3 lapsed",
	                                          "49 access 10.0.0.3:7300 m3-4 m3 m3 up", NULL};

	cr_assert_str_eq(to_fence(partitioned, "new"), "29");
	cr_assert_str_eq(to_fence(behind_nat, "new"), "29");
	cr_assert_str_eq(to_fence(reinstalled, "m3"), "39 49");
}

Test(machines, no_other_machine_keeps_a_dead_one_from_being_fenced)
{
	static const char *const one_image[] = {"31 core 10.0.0.4:7100 m-4 m m silent",
	                                        "39 access 10.0.0.3:7300 m m m up",
	                                        "49 access 10.0.0.4:7300 m-4 m m silent", NULL};
	static const char *const same_address[] = {"1 core 10.0.0.3:7100 m4 m4 m3 up",
	                                           "3 access 10.0.0.3:7300 m3 m3 m3 lapsed",
	                                           "4 access 10.0.0.3:7300 m4 m4 m4 up", NULL};

	cr_assert_str_eq(to_fence(one_image, "m"), "39");
	cr_assert_str_eq(to_fence(one_image, "m-4"), "49");
	cr_assert_str_eq(to_fence(same_address, "m3"), "3");
}

Test(machines, a_member_is_not_found_by_the_address_or_certificate_of_another_machine)
{
	static const char *const servers[] = {"19 access 10.0.0.1:7300 st.example st st lapsed",
	                                      "59 access 10.0.0.1:7301 10.0.0.1 own +st up", NULL};
	static const char *const unrecorded[] = {"19 access 10.0.0.1:7300 - - st up",
	                                         "59 access 10.0.0.5:7300 - - +st up", NULL};

	cr_assert_str_eq(recorded_as(servers, "st"), "19");
	cr_assert_str_eq(recorded_as(servers, "10.0.0.1"), "19");
	cr_assert_str_eq(recorded_as(servers, "own"), "59");
	cr_assert_str_eq(recorded_as(unrecorded, "st"), "19|59");
}

/* `which`: a bit for each line. */
static bool may_stop_in(const struct cluster_status *status, unsigned which, const char *words)
{
	struct server_list stopped = {0};
	char *why;
	bool ok;

	for (size_t i = 0; i < status->servers.n; i++)
		if (which >> i & 1)
			list_append(ctl_arena(), &stopped, status->servers.at[i]);
	ok = ctl_may_stop_all(status, &stopped, &why);
	cr_assert_not_null(strstr(why, words), "%s", why);
	mem_free(why);
	return ok;
}

static bool may_stop(const char *const *lines, unsigned machines, unsigned which, const char *words)
{
	return may_stop_in(status_of(lines, machines), which, words);
}

Test(may_stop, servers_are_judged_together)
{
	static const char *const sites[] = {
		"11 core a 10.1.0.1:7100 a1", "12 core a 10.1.0.2:7100 a2",
		"21 core b 10.2.0.1:7100 b1", "31 core c 10.3.0.1:7100 c1",
		"18 hint a 10.1.0.1:7200 -",  "17 hint a 10.1.0.2:7200 -",
		"28 hint b 10.2.0.1:7200 -",  NULL,
	};
	static const char *const room[] = {
		"11 core a 10.1.0.1:7100 a1",
		"12 core a 10.1.0.1:7101 a1",
		"21 core a 10.1.0.2:7100 a2",
		"31 core a 10.1.0.3:7100 a3",
		NULL,
	};
	static const char *const alone[] = {
		"11 core a 10.1.0.1:7100 a1",
		"12 core a 10.1.0.1:7101 a1",
		"13 core a 10.1.0.1:7102 a1",
		NULL,
	};

	cr_assert(may_stop(sites, 3, 0x13, "2 of 3 votes remain, a majority; every block has two other"));
	cr_assert_not(may_stop(sites, 3, 0x33, "only 1 of 3 votes"));
	cr_assert_not(may_stop(sites, 3, 0x05, "one site at a time"));
	cr_assert(may_stop(room, 3, 0x3, "two other replicas"));
	cr_assert_not(may_stop(room, 3, 0x5, "one machine at a time"));
	cr_assert_not(may_stop(alone, 1, 0x3, "one disk at a time"));
	cr_assert(may_stop(alone, 1, 0x7, "all reads and writes wait"));
}

static void add_problem(struct cluster_status *status, const char *code, int server)
{
	json_t *one = json_pack("{s:s, s:s, s:s, s:i}", "code", code, "text", code, "about",
	                        strcmp(code, "disk-hangs") == 0 ? "server" : "data", "server", server);

	FROM_JSON(status_problem, status->arena, one, LIST_NEW(status->arena, &status->problems, 0));
	json_decref(one);
}

static void keep_problems(struct cluster_status *status, size_t n)
{
	status->problems.n = n;
	status->problems.at[n] = NULL;
}

static bool core_may_stop(const struct cluster_status *status, server_id_t id)
{
	char *why;
	const bool ok = ctl_may_stop(status, status_find(status, id), &why);

	mem_free(why);
	return ok;
}

Test(may_stop, a_dead_disk_need_not_wait_for_its_own_repair)
{
	static const char *const cores[] = {
		"11 core a 10.1.0.1:7100 a1", "21 core b 10.2.0.1:7100 b1", "31 core c 10.3.0.1:7100 c1", NULL,
	};
	struct cluster_status *status = status_of(cores, 3);

	add_problem(status, "blocks-stale", 0);
	add_problem(status, "files-stale", 0);
	add_problem(status, "core-unreachable", 21);
	cr_assert_not(core_may_stop(status, 21), "it serves, and another replica may be the stale one");
	add_problem(status, "disk-hangs", 21);
	cr_assert(core_may_stop(status, 21));
	cr_assert_not(core_may_stop(status, 11));
	add_problem(status, "core-down", 31);
	cr_assert_not(core_may_stop(status, 21), "it may be needed");
	keep_problems(status, 0);
	add_problem(status, "blocks-stale", 0);
	add_problem(status, "disk-hangs", 21);
	add_problem(status, "disk-hangs", 31);
	cr_assert_not(core_may_stop(status, 21), "another disk hangs, too");
	keep_problems(status, 2);
	add_problem(status, "core-full", 21);
	cr_assert_not(core_may_stop(status, 21), "it only waits for room");
}

Test(may_stop, not_while_files_still_get_their_copies)
{
	static const char *const cores[] = {"11 core a 10.1.0.1:7100 a1", "12 core a 10.1.0.1:7101 a1",
	                                    "13 core a 10.1.0.1:7102 a1", NULL};
	struct cluster_status *status = status_of(cores, 1);

	status->copies = 3;
	cr_assert(may_stop_in(status, 0x01, "two other replicas"));
	add_problem(status, "files-growing", 0);
	status->problems.at[0]->about = ABOUT_PLACEMENT;
	cr_assert_not(may_stop_in(status, 0x01, "files-growing"));
	cr_assert(may_stop_in(status, 0x07, "it has all copies"));
}

Test(may_stop, four_copies_spare_one_machine_once_all_files_have_them)
{
	static const char *const cores[] = {
		"11 core a 10.1.0.1:7100 a1", "12 core a 10.1.0.1:7101 a1", "21 core a 10.1.0.2:7100 a2",
		"31 core b 10.2.0.1:7100 b1", "32 core b 10.2.0.1:7101 b1", NULL,
	};
	struct cluster_status *status = status_of(cores, 3);

	status->copies = 4;
	LIST_APPEND(status->arena, &status->two_copies_in, "a");
	LIST_APPEND(status->arena, &status->two_copies_in, "b");
	cr_assert(may_stop_in(status, 0x03, "flushes still reach both sites"));
	cr_assert(may_stop_in(status, 0x08, "flushes still reach both sites"));
	cr_assert(may_stop_in(status, 0x05, "fsync waits"));
	cr_assert(may_stop_in(status, 0x18, "both copies in b"));
	cr_assert_not(may_stop_in(status, 0x09, "one site at a time"));
	add_problem(status, "files-growing", 0);
	status->problems.at[0]->about = ABOUT_PLACEMENT;
	cr_assert_not(may_stop_in(status, 0x03, "files-growing"));
	keep_problems(status, 0);
	add_problem(status, "blocks-stale", 0);
	cr_assert_not(may_stop_in(status, 0x03, "blocks-stale"));
}

#define HEAD                                                                                                   \
	"[cluster]\r\nid = 1\r[site a]\nid = 1\nprefixes = 10.0.0.0/8\n[hint 18]\naddress = 10.0.0.1:7200\n"

static struct config parsed;

static char *with_core(const char *text)
{
	char why[256];

	cr_assert_eq(config_parse(&parsed, text, "", "x", why, sizeof(why)), 0, "%s", why);
	return edit_add_core(text, &parsed, "core3", 13, "/c");
}

Test(edit, a_key_is_set_in_its_own_section_and_keeps_its_comment)
{
	static const struct {
		const char *before, *after;
	} cases[] = {
		{"[server core2]\ndirectory = /a",
	         "[server core2]\ndirectory = /a\n[server core]\ndirectory = /n\n"},
		{"[Server core] # x\r\ndata_directory = /b\r\n",
	         "[Server core] # x\ndirectory = /n\r\ndata_directory = /b\r\n"},
		{"[server core]\n# directory = /x\n Directory=\"/a #b\"  ; mine\n[server core2]\ncache = 1",
	         "[server core]\n# directory = /x\n Directory=/n  ; mine\n[server core2]\ncache = 1"},
	};

	for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
		char *text = edit_set(cases[i].before, "server core", "directory", "/n");

		cr_assert_str_eq(text, cases[i].after);
		cr_assert_eq(edit_has(cases[i].before, "server core", "directory"), i == 2);
		mem_free(text);
	}
}

Test(edit, a_line_comes_and_goes_and_the_rest_stays)
{
	static const char text[] = HEAD "[machine]\ncore = 11 /a # old\ncore2 = 12 /b\nhint = 18\n"
					" [SERVER core]\ncache = 1MiB\n\n[server core2]\ncache = 2MiB";
	char *added = with_core(text), *removed = edit_remove_server(text, &parsed.here[0]);
	char *unended = with_core(HEAD "[machine]\nhint = 18");

	cr_assert_not_null(strstr(added, "# old\ncore2 = 12 /b\ncore3 = 13 /c\nhint = 18\n"), "%s", added);
	cr_assert_str_eq(removed, HEAD "[machine]\n# core = 11 /a # old\ncore2 = 12 /b\nhint = 18\n"
	                               "#  [SERVER core]\n# cache = 1MiB\n\n[server core2]\ncache = 2MiB");
	cr_assert_str_eq(unended, HEAD "[machine]\nhint = 18\ncore3 = 13 /c");
	mem_free(unended);
	mem_free(removed);
	mem_free(added);
}
