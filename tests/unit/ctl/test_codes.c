/* Exit codes of `distcloud`, on which scripts rely: with --json they are the same. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "cli/commands/commands.h"
#include "common/admin/verbs/server_files.h"
#include "common/admin/verbs/why.h"

extern const struct command command_why, command_file_recover;

static const struct config config = {.hints = 1, .hint = {{.id = 18, .addr = "127.1.0.8:7200", .vote = true}}};
static const char *leader, *access_server; /* what they say */

void ask_connect(struct ask *a, server_id_t server, const char *addr)
{
	(void)a;
	(void)server;
	(void)addr;
}

void ask_redial(struct ask *a, server_id_t server, const char *addr)
{
	ask_connect(a, server, addr);
}

bool ask_connected(struct ask *a, server_id_t server)
{
	(void)a;
	return server == 18 || server == 19;
}

const char *ask_why(const struct ask *a)
{
	(void)a;
	return "";
}

enum hello_no_reason ask_reason(const struct ask *a)
{
	(void)a;
	return HELLO_NO_OTHER;
}

void ask_pause(struct ask *a, nsec_t time)
{
	(void)a;
	(void)time;
}

static bool has_any_key(const struct schema *s, const json_t *o)
{
	for (const struct schema_field *f = s->fields; f < s->fields + s->n; f++)
		if (json_object_get(o, f->key ? f->key : f->member))
			return true;
	return false;
}

/* The tests name only the keys that matter. The others that a server always writes are added empty. */
static void complete(const struct schema *s, json_t *o)
{
	LOCAL_ARENA(a);

	for (const struct schema_field *f = s->fields; o && f < s->fields + s->n; f++) {
		json_t *value = json_object_get(o, f->key ? f->key : f->member);

		if (f->type == FIELD_INLINE && has_any_key(f->schema(), o))
			complete(f->schema(), o);
		if (f->type == FIELD_OBJECT)
			complete(f->schema(), value);
		for (size_t i = 0; f->type == FIELD_LIST && i < json_array_size(value); i++)
			complete(f->schema(), json_array_get(value, i));
	}
	json_object_update_missing_new(o, schema_encode(s, arena_alloc(&a, s->bytes), true));
}

int ask(struct ask *a, server_id_t via, const char *addr, server_id_t dst, const char *verb, json_t *args,
        nsec_t timeout, json_t **reply)
{
	static const struct admin_verb *const verbs[] = {
		&verb_why, &verb_waits, &verb_access_file, &verb_file_show, &verb_recover, &verb_scrub_report};
	const char *text = dst != SERVER_LEADER ? access_server : leader;

	(void)a;
	(void)via;
	(void)addr;
	(void)args;
	(void)timeout;
	if (strcmp(verb, "status") == 0)
		text = "{\"health\": \"healthy\", \"servers\": [{\"id\": 19, \"kind\": \"access\", "
		       "\"state\": \"up\", \"site\": \"\", \"addr\": \"\"}]}";
	*reply = json_loads(text, 0, NULL);
	cr_assert_not_null(*reply, "%s", text);
	for (unsigned i = 0; i < ARRAY_LEN(verbs); i++)
		if (strcmp(verb, verbs[i]->name) == 0)
			complete(verbs[i]->reply(), *reply);
	return 0;
}

static void ends_with(enum ctl_exit code, const struct command *command, bool accept)
{
	struct given_option options[2] = {{.name = accept ? "accept-loss" : NULL}};
	struct ctl c = {.config = &config, .config_path = "x.conf", .timeout = NSEC_SEC, .options = options};

	cr_assert_eq(command->run(&c, "/f"), code, "as text");
	c.json = true;
	cr_assert_eq(command->run(&c, "/f"), code, "as JSON");
}

Test(codes, why_tells_whether_something_is_wrong)
{
	leader = "{\"path\": \"/f\", \"ino\": 2}";
	access_server = "{}";
	ends_with(CTL_OK, &command_why, false);
	access_server = "{\"lost\": {\"why\": \"it was taken\", \"handles\": 0}}";
	ends_with(CTL_OK, &command_why, false);
	access_server = "{\"lost\": {\"why\": \"it was taken\", \"handles\": 2}}";
	ends_with(CTL_DEGRADED, &command_why, false);
	access_server = "{}";
	leader = "{\"path\": \"/f\", \"ino\": 2, \"unclean\": true}";
	ends_with(CTL_DEGRADED, &command_why, false);
	leader = "{\"path\": \"/f\", \"ino\": 2, \"lost_two_disks\": true}";
	ends_with(CTL_DEGRADED, &command_why, false);
	leader = "{\"path\": \"/f\", \"ino\": 2, \"damaged\": true}";
	ends_with(CTL_DEGRADED, &command_why, false);
	leader = "{\"path\": \"/d\", \"ino\": 2, \"project\": {\"files\": 9, \"files_max\": 9}}";
	ends_with(CTL_DEGRADED, &command_why, false);
	leader = "{\"path\": \"/f\", \"ino\": 2, \"project\": {\"bytes\": 9, \"throttled_permille\": 900}}";
	ends_with(CTL_OK, &command_why, false);
}

Test(codes, why_counts_a_long_wait_unless_it_is_for_a_lock)
{
	leader = "{\"path\": \"/f\", \"ino\": 2}";
	access_server = "{\"waits\": [{\"reason\": \"catalog\", \"fault\": true, \"ms\": 1500}]}";
	ends_with(CTL_OK, &command_why, false);
	access_server = "{\"waits\": [{\"reason\": \"catalog\", \"fault\": true, \"ms\": 9000}]}";
	ends_with(CTL_DEGRADED, &command_why, false);
	access_server = "{\"waits\": [{\"reason\": \"lock\", \"fault\": false, \"ms\": 9000}]}";
	ends_with(CTL_OK, &command_why, false);
	access_server = "{\"waiting_ms\": 9000}"; /* all that release 0.1.0 says */
	ends_with(CTL_DEGRADED, &command_why, false);
}

/* Two core servers report the same bad page. Returns the health. */
static const char *health_with(const char *sites, const char *block)
{
	static char file[200], report[200], health[200];
	struct ctl c = {.config = &config, .timeout = NSEC_SEC};
	json_t *answer = json_pack("{s:s, s:[], s:[{s:i, s:s}, {s:i, s:s}]}", "health", "healthy", "problems",
	                           "servers", "id", 18, "kind", "core", "id", 19, "kind", "core");
	struct cluster_status *status = status_from_json(ctl_arena(), answer);

	snprintf(file, sizeof(file), "{\"path\": \"/f\", \"block_bytes\": 65536, \"sites\": [%s]}", sites);
	snprintf(report, sizeof(report), "{\"bad\": [{\"ino\": 2, \"block\": %s, \"page\": 1}]}", block);
	leader = file;
	access_server = report;
	ctl_add_bad_pages(&c, status, 0);
	cr_assert_eq(status->bad_pages.n, 2);
	snprintf(health, sizeof(health), "%s", status->health);
	return health;
}

Test(codes, a_bad_page_is_lost_only_if_no_replica_is_left)
{
	cr_assert_str_eq(health_with("\"a\", \"b\"", "2"),
	                 "degraded: /f has pages that are bad on every replica, the first at byte 135168");
	cr_assert_str_eq(health_with("\"a\", \"b\", \"c\"", "2"), "healthy");
	cr_assert_str_eq(health_with("\"a\", \"b\"", "-1"), "healthy", "an attribute record");
}

Test(codes, file_recover_tells_whether_it_waits)
{
	leader = "{\"path\": \"/f\", \"ino\": 2, \"replicas\": [{\"state\": \"out of reach\"}], \"older\": []}";
	ends_with(CTL_DEGRADED, &command_file_recover, false);
	ends_with(CTL_OK, &command_file_recover, true);
	leader = "{\"path\": \"/f\", \"ino\": 2, \"refused\": \"nothing of it is lost\"}";
	ends_with(CTL_OK, &command_file_recover, false);
	ends_with(CTL_FAILED, &command_file_recover, true);
}

Test(codes, a_leader_of_0_3_0_names_no_path_of_a_home)
{
	static const char text[] = "{\"servers\": [18, 19], \"in_use\": 1, \"unrecovered\": 0}";
	struct status_home home;

	cr_assert(FROM_JSON_TEXT(status_home, ctl_arena(), text, strlen(text), &home));
	cr_assert_str_empty(home.path);
}
