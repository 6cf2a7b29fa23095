/* notify run, notify test: one look at the cluster, and the deliveries that follow from it. */
#include "cli/notify/private.h"

#include "cli/cert/cert.h"
#include "cli/commands/drill.h"
#include "cli/host/system.h"
#include "cli/notify/message.h"
#include "common/admin/limits.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/server/admin.h"

#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct run {
	struct ctl *c; /* its answers are escaped, also with --json */
	bool test;
	server_id_t id;
	char host[256];
	char *dir, *programs_dir;
	struct memory memory;
	json_t *cluster, *programs;
	json_t *told;       /* the marks of what is mailed now */
	json_t *deliveries; /* [{"way", "subject", "failure"}] */
	bool votes, failed;
};

/* 0: this machine has none. */
static server_id_t own_hint_server(const struct ctl *c)
{
	static struct config server;
	char file[CONFIG_PATH_MAX], why[512];

	for (unsigned i = 0; i < c->config->servers; i++)
		if (c->config->here[i].kind == SERVER_HINT)
			return c->config->here[i].id;
	config_find_file(c->config_path, "hint", file);
	return config_load_server(&server, file, NULL, SERVER_HINT, why, sizeof(why)) == 0 ? server.id : 0;
}

static const json_t *own_entry(const struct run *r)
{
	return ctl_entry(json_object_get(r->cluster, "voters"), r->id);
}

static bool has_vote_in_config(const struct run *r)
{
	for (unsigned i = 0; i < r->c->config->hints; i++)
		if (r->c->config->hint[i].id == r->id)
			return r->c->config->hint[i].vote;
	return false;
}

/* False: no leader answers. One before the end of the upgrade refuses, and programs are run all the same. */
static bool ask_cluster(struct run *r)
{
	json_t *args = r->test ? json_pack("{s:I}", "id", (json_int_t)(clock_wall() / 1000)) : NULL;
	const int rc = notify_step(r->c, r->test ? "test" : NULL, args, &r->cluster);

	if (rc == -EREMOTEIO && r->test)
		fail("%s", ctl_text(r->cluster, "error"));
	if (rc < 0) {
		json_decref(r->cluster);
		r->cluster = NULL;
	}
	return rc == 0 || rc == -EREMOTEIO;
}

/* With all the problems of distcloud status. */
static struct cluster_status *whole_status(struct ctl *c)
{
	struct cluster_status *status = ctl_get_status(c);

	if (!status)
		return NULL;
	ctl_complete_problems(c, status);
	ctl_add_bad_pages(c, status, 0);
	ctl_add_releases(c, status);
	ctl_add_tls(c, status);
	ctl_add_overview(c, status);
	problems_of_servers(status);
	return status;
}

static char *drill_in_words(const struct cluster_status *status)
{
	const json_t *last = json_object_get(status_section(status, "drill"), "last");
	char *text = NULL;
	size_t len;
	FILE *f = last ? open_memstream(&text, &len) : NULL;

	if (f) {
		drill_write_report(f, last);
		CHECK(fclose(f) == 0);
	}
	return text;
}

/* --- delivering --- */

static bool is_mail(const char *way)
{
	return strcmp(way, WAY_MAIL) == 0;
}

/* "", or why that way cannot even be tried. */
static const char *lack_of(const struct run *r, const char *way)
{
	return is_mail(way) ? deliver_mail_lacks() : ctl_text(r->programs, way);
}

static bool send_message(const struct run *r, const char *way, const json_t *message, struct failure *out)
{
	const json_t *addresses = json_object_get(r->memory.state, "mail");
	char *mail;
	bool good;

	snprintf(out->brief, sizeof(out->brief), "%s", lack_of(r, way));
	if (out->brief[0])
		return false;
	if (!is_mail(way))
		return deliver_to_program(r->programs_dir, way, message, out);
	mail = message_mail(message, addresses);
	good = deliver_mail(addresses, mail, out);
	mem_free(mail);
	return good;
}

static void deliver(struct run *r, const char *name)
{
	json_t *state = r->memory.state, *way = json_object_get(json_object_get(state, "ways"), name);
	json_t *message =
		message_make(r->c->config->name, r->host, way_events(way), json_object_get(state, "problems"));
	struct failure failure = {0};
	const bool good = send_message(r, name, message, &failure);
	char *shown = is_mail(name) ? mem_printf("mail") : mem_printf("%s/%s", r->programs_dir, name);

	if (good && is_mail(name))
		r->told = way_marks(way);
	way_done(way, r->memory.now, notify_minute(state), good ? NULL : failure.brief);
	r->failed |= !good;
	json_array_append_new(
		r->deliveries,
		json_pack("{s:o, s:s, s:o}", "way", admin_text(shown), "subject", ctl_text(message, "subject"),
	                  "failure",
	                  json_sprintf("%s%s%s", failure.brief, failure.said[0] ? ": " : "", failure.said)));
	mem_free(shown);
	json_decref(message);
}

static void look_and_deliver(struct run *r, bool led)
{
	struct cluster_status *status = led ? whole_status(r->c) : NULL;
	char *drill = drill_in_words(status);
	json_t *due, *name;
	size_t i;

	memory_tick(&r->memory);
	due = notify_decide(r->memory.state, &(struct look){.now = r->memory.now,
	                                                    .wall_ms = (int64_t)(clock_wall() / NSEC_MSEC),
	                                                    .id = r->id,
	                                                    .host = r->host,
	                                                    .cluster = r->cluster,
	                                                    .status = status,
	                                                    .programs = r->programs,
	                                                    .drill_report = drill,
	                                                    .test = r->test});
	/* The mail first: a program may hang. */
	json_array_foreach(due, i, name)
		if (is_mail(json_string_value(name)))
			deliver(r, WAY_MAIL);
	json_array_foreach(due, i, name)
		if (!is_mail(json_string_value(name)))
			deliver(r, json_string_value(name));
	json_decref(due);
	free(drill);
}

/* --- telling the leader --- */

static const char *first_failure(const struct run *r)
{
	const char *name;
	json_t *way;

	json_object_foreach(json_object_get(r->memory.state, "ways"), name, way) {
		if (*lack_of(r, name))
			return lack_of(r, name);
		if (*ctl_text(way, "failure"))
			return ctl_text(way, "failure");
	}
	return "";
}

/* If this does not arrive, another voter mails the same. Without mail or failures nothing is written. */
static void report(struct run *r, const char *failure)
{
	const json_t *own = own_entry(r), *age = json_object_get(own, "age_ms");
	const bool mails = json_array_size(json_object_get(r->cluster, "mail")) > 0;
	const bool is_due = mails && (!age || json_integer_value(age) > NOTIFY_REPORT_EVERY_MS);
	json_t *reply = NULL;

	if (!own || (!is_due && json_array_size(r->told) == 0 && ctl_is(own, "failure", failure)))
		return;
	if (notify_step(
		    r->c, "report",
		    json_pack("{s:I, s:s, s:O*}", "id", (json_int_t)r->id, "failure", failure, "told", r->told),
		    &reply) == -EREMOTEIO)
		fail("the leader does not take this machine's report: %s", ctl_text(reply, "error"));
	json_decref(reply);
}

/* --- the whole --- */

static size_t count_waiting(const json_t *state)
{
	const char *name;
	size_t n = 0;
	json_t *way;

	json_object_foreach(json_object_get(state, "ways"), name, way)
		n = MAX(n, json_object_size(way_events(way)));
	return n;
}

/* Returns how many events wait. The lock comes before the question, or its answer might be outdated. */
static size_t take_turn(struct run *r)
{
	json_t *state = r->memory.state;
	const bool led = ask_cluster(r);
	bool saved;

	r->votes = notify_take_vote(state, r->cluster, r->id, has_vote_in_config(r));
	r->programs = deliver_find_programs(r->programs_dir);
	notify_take_settings(state, r->cluster);
	if (r->votes && json_array_size(json_object_get(state, "mail")) + json_object_size(r->programs) > 0)
		look_and_deliver(r, led);
	else if (r->cluster)
		json_object_clear(state);
	saved = memory_save(&r->memory);
	r->failed |= !saved;
	report(r, *first_failure(r) || saved ? first_failure(r) : "it cannot save what it has sent");
	return count_waiting(state);
}

static void print_result(const struct run *r)
{
	const size_t others = json_array_size(json_object_get(r->cluster, "voters")) - (own_entry(r) != NULL);
	const json_t *one;
	size_t i;

	json_array_foreach(r->deliveries, i, one)
		if (*ctl_text(one, "failure"))
			fail("not sent by %s: %s", ctl_text(one, "way"), ctl_text(one, "failure"));
		else
			printf("sent by %s: %s\n", ctl_text(one, "way"), ctl_text(one, "subject"));
	if (r->test && !r->votes)
		puts("this machine has no vote, and sends nothing");
	else if (r->test && json_array_size(r->deliveries) == 0)
		puts("this machine has no program to run, and no addresses: distcloud notify set sets them");
	if (r->test && others)
		puts("the machines of the other voters send theirs within a minute; "
		     "distcloud notify show names those that fail");
}

/* A test that nobody can have sent has not passed. */
static bool is_in_vain(const struct run *r)
{
	return r->test && json_array_size(r->deliveries) == 0 && (r->votes || !r->cluster);
}

static enum ctl_exit look_once(struct ctl *c, bool test)
{
	struct run r = {.c = c, .test = test, .id = own_hint_server(c), .deliveries = json_array()};
	char *path = mem_printf("%s", c->config_path);
	const bool json = c->json;
	enum ctl_exit code = CTL_OK;
	size_t waiting = 0;

	c->json = false;
	r.dir = dirname(path);
	r.programs_dir = mem_printf("%s/" NOTIFY_PROGRAMS, r.dir);
	if (c->config->machine[0] || gethostname(r.host, sizeof(r.host) - 1) < 0)
		snprintf(r.host, sizeof(r.host), "%s", c->config->machine);
	if (!r.id && test) {
		(void)ask_cluster(&r);
	} else if (r.id && memory_open(&r.memory, r.dir, c->config->cluster, r.id)) {
		waiting = take_turn(&r);
		memory_close(&r.memory);
	} else if (r.id) {
		code = CTL_FAILED;
	}
	if (code == CTL_OK && json) {
		json_t *o = json_pack("{s:b, s:O, s:I}", "vote", r.votes, "deliveries", r.deliveries, "waiting",
		                      (json_int_t)waiting);

		code = ctl_print_json(o);
		json_decref(o);
	} else if (code == CTL_OK) {
		print_result(&r);
	}
	code = code == CTL_OK && (r.failed || is_in_vain(&r)) ? CTL_DEGRADED : code;
	json_decref(r.deliveries);
	json_decref(r.told);
	json_decref(r.programs);
	json_decref(r.cluster);
	mem_free(r.programs_dir);
	mem_free(path);
	return code;
}

static enum ctl_exit ctl_notify_run(struct ctl *c, const char *unused UNUSED)
{
	return look_once(c, false);
}

static enum ctl_exit ctl_notify_test(struct ctl *c, const char *unused UNUSED)
{
	return look_once(c, true);
}

const struct command command_notify_run = {
	.words = "notify run",
	.summary = "send what is due; the timer calls it",
	.help = "usage: distcloud notify run\n\n"
		"On a voter's machine, compares the cluster's problems with those of its last run, and sends\n"
		"what is due. Elsewhere it does nothing. distcloud-notify.timer calls it every 30 s; without\n"
		"systemd, let cron call it every minute. Exit code 1 if a delivery has failed.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_notify_run,
};

const struct command command_notify_test = {
	.words = "notify test",
	.summary = "send a test from each voter's machine",
	.help = "usage: distcloud notify test\n\n"
		"Sends a test by mail and to the programs in /etc/distcloud/notify.d: at once if this machine\n"
		"has a vote, and within a minute from the machines of the other voters. Exit code 1 if a\n"
		"delivery from this machine fails, or if it has nobody to tell.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_notify_test,
};
