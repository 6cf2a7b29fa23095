/* notify run, notify test: one look at the cluster, and the deliveries that follow from it. */
#include "cli/notify/private.h"

#include "cli/cert/cert.h"
#include "cli/commands/drill.h"
#include "cli/host/system.h"
#include "common/admin/limits.h"
#include "common/base/clock.h"

#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define DELIVERY_FIELDS(X) \
	X(TEXT, way, DOC("mail, or a program")) \
	X(TEXT, subject) \
	X(TEXT, failure) X(TEXTS, addresses, OPTIONAL, DOC("of the mails that had this outcome"))
SCHEMA(delivery, DELIVERY_FIELDS);
#define NOTIFY_RESULT_FIELDS(X) \
	X(FLAG, vote) X(LIST(delivery), deliveries) X(NUMBER, waiting, DOC("events that are not sent yet"))
SCHEMA(notify_result, NOTIFY_RESULT_FIELDS);

struct run {
	struct ctl *c; /* its answers are escaped, also with --json */
	bool test;
	server_id_t id;
	char host[256];
	char *dir, *programs_dir;
	struct memory memory;
	const struct notify_settings *cluster; /* NULL: the leader has given none */
	const struct cluster_status *status; /* likewise */
	struct program_list programs;
	struct notify_order report; /* for the leader */
	struct notify_result result;
	bool failed;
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
	const struct notify_order test = {.step = NOTIFY_STEP_TEST, .id = (int64_t)(clock_wall() / 1000)};
	struct notify_settings *cluster = arena_alloc(ctl_arena(), sizeof(*cluster));
	struct admin_refusal refusal;
	const int rc = notify_ask(r->c, r->test ? &test : NULL, cluster, &refusal);

	if (rc == -EREMOTEIO && r->test)
		fail("%s", refusal.error);
	/* So a machine learns that it was removed while it was off: no leader will ever tell it. */
	if (rc == -EKEYREVOKED)
		FIELD_SET(&r->memory.state, vote, false);
	r->cluster = rc == 0 ? cluster : NULL;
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

static const char *drill_in_words(const struct cluster_status *status)
{
	char *text, *copy;
	size_t len;
	FILE *f = status && status->drill.has.last ? open_memstream(&text, &len) : NULL;

	if (!f)
		return NULL;
	drill_write_report(f, &status->drill.last);
	CHECK(fclose(f) == 0);
	copy = arena_text(ctl_arena(), text);
	free(text);
	return copy;
}

/* --- delivering --- */

/* "", or why that channel cannot even be tried. */
static const char *lack_of(const struct run *r, const struct channel *channel)
{
	const struct notify_program *program = MAP_FIND(&r->programs, channel->name);

	return channel_is_mail(channel) ? deliver_mail_lacks() : program ? program->unsafe : "";
}

static struct notify_message message_of(const struct run *r, const struct notify_event_list *events)
{
	return message_make(r->c->config->name, r->host, events, &r->memory.state.problems, r->status);
}

/* Mails to several addresses with the same outcome are one delivery. */
static void note_delivery(struct run *r, struct delivery delivery, const struct failure *failure)
{
	delivery.failure = arena_printf(ctl_arena(), "%s%s%s", failure->brief, failure->said[0] ? ": " : "",
	                                failure->said);
	r->failed |= *delivery.failure != '\0';
	FOR_EACH_IN(known, &r->result.deliveries) {
		if (strcmp(known->way, delivery.way) != 0 || strcmp(known->subject, delivery.subject) != 0 ||
		    strcmp(known->failure, delivery.failure) != 0)
			continue;
		FOR_EACH_IN(address, &delivery.addresses)
			LIST_APPEND(ctl_arena(), &known->addresses, address);
		return;
	}
	LIST_APPEND(ctl_arena(), &r->result.deliveries, arena_dup(ctl_arena(), &delivery, sizeof(delivery)));
}

static const char *send_mail(void *ctx, const char *address, const struct notify_event_list *events)
{
	struct run *r = ctx;
	const struct notify_message message = message_of(r, events);
	struct delivery delivery = {.way = "mail", .subject = message.subject};
	struct failure failure = {0};

	snprintf(failure.brief, sizeof(failure.brief), "%s", deliver_mail_lacks());
	if (!failure.brief[0])
		deliver_mail(address, message_mail(&message, address), r->memory.state.mail.n, &failure);
	LIST_APPEND(ctl_arena(), &delivery.addresses, address);
	note_delivery(r, delivery, &failure);
	return failure.brief[0] ? arena_text(ctl_arena(), failure.brief) : NULL;
}

static void run_program(struct run *r, struct channel *channel)
{
	const struct notify_message message = message_of(r, &channel->events);
	const char *path = arena_printf(ctl_arena(), "%s/%s", r->programs_dir, channel->name);
	struct failure failure = {0};

	snprintf(failure.brief, sizeof(failure.brief), "%s", lack_of(r, channel));
	if (!failure.brief[0])
		deliver_to_program(r->programs_dir, channel->name, &message, &failure);
	channel_done(channel, r->memory.now, notify_minute(&r->memory.state),
	             failure.brief[0] ? failure.brief : NULL);
	note_delivery(r, (struct delivery){.way = path, .subject = message.subject}, &failure);
}

/* The monitor's warnings come with the overview, and those of certificates with the mode of TLS. */
static bool lacks_warnings(const struct cluster_status *status)
{
	return status && ((status->level >= LEVEL_REPORTS && !status->has.io) || !status->has.tls);
}

static void look_and_deliver(struct run *r, bool led)
{
	const struct cluster_status *status = led ? whole_status(r->c) : NULL;
	struct channel_list due;

	memory_tick(&r->memory);
	due = notify_decide(&r->memory.state, &(struct look){.now = r->memory.now,
	                                                     .wall_ms = (int64_t)(clock_wall() / NSEC_MSEC),
	                                                     .id = r->id,
	                                                     .host = r->host,
	                                                     .cluster = r->cluster,
	                                                     .status = status,
	                                                     .programs = r->programs,
	                                                     .drill_report = drill_in_words(status),
	                                                     .test = r->test,
	                                                     .lacks_warnings = lacks_warnings(status)});
	/* The mail first: a program may hang. */
	r->status = status;
	r->report.told = addresses_send(&r->memory.state, &due, r->memory.now, send_mail, r);
	FOR_EACH_IN(channel, &due)
		if (!channel_is_mail(channel))
			run_program(r, channel);
}

/* --- telling the leader --- */

static const char *first_failure(const struct run *r)
{
	FOR_EACH_IN(channel, &r->memory.state.channels) {
		if (*lack_of(r, channel))
			return lack_of(r, channel);
		if (*channel->failure)
			return channel->failure;
	}
	return "";
}

/* If this does not arrive, another voter mails the same. Without mail or failures nothing is written. */
static void report(struct run *r, const char *failure)
{
	const struct notify_voter *own = notify_find_voter(r->cluster, r->id);
	const bool is_due =
		own && r->cluster->mail.n > 0 && (!own->has.age_ms || own->age_ms > NOTIFY_REPORT_EVERY_MS);
	struct admin_refusal refusal;

	if (!own || (!is_due && r->report.told.n == 0 && strcmp(own->failure, failure) == 0))
		return;
	r->report.step = NOTIFY_STEP_REPORT;
	r->report.id = r->id;
	FIELD_SET(&r->report, failure, failure);
	if (notify_ask(r->c, &r->report, &(struct notify_settings){0}, &refusal) == -EREMOTEIO)
		fail("the leader does not take this machine's report: %s", refusal.error);
}

/* --- the whole --- */

/* The lock comes before the question, or its answer might be outdated. */
static void look_locked(struct run *r)
{
	struct notify_state *state = &r->memory.state;
	const bool led = ask_cluster(r);
	bool saved;

	r->result.vote = notify_take_vote(state, r->cluster, r->id, has_vote_in_config(r));
	r->programs = deliver_find_programs(r->programs_dir);
	notify_take_settings(state, r->cluster);
	if (r->result.vote && state->mail.n + r->programs.n > 0)
		look_and_deliver(r, led);
	else if (r->cluster)
		*state = (struct notify_state){0};
	saved = memory_save(&r->memory);
	r->failed |= !saved;
	report(r, *first_failure(r) || saved ? first_failure(r) : "it cannot save what it has sent");
	FOR_EACH_IN(channel, &state->channels)
		r->result.waiting = MAX(r->result.waiting, channel->events.n);
}

/* Addresses are named only if the outcome is not that of all. */
static const char *way_text(const struct run *r, const struct delivery *delivery)
{
	const char *text = delivery->way;

	for (size_t i = 0; i < delivery->addresses.n && delivery->addresses.n < r->memory.state.mail.n; i++)
		text = arena_printf(ctl_arena(), "%s%s %s", text, i ? "," : " to", delivery->addresses.at[i]);
	return text;
}

static void print_result(const struct run *r)
{
	const bool others =
		r->cluster && r->cluster->voters.n > (notify_find_voter(r->cluster, r->id) ? 1u : 0u);

	FOR_EACH_IN(one, &r->result.deliveries)
		if (*one->failure)
			fail("not sent by %s: %s", way_text(r, one), one->failure);
		else
			printf("sent by %s: %s\n", way_text(r, one), one->subject);
	if (r->test && !r->result.vote)
		puts("this machine has no vote, and sends nothing");
	else if (r->test && r->result.deliveries.n == 0)
		puts("this machine has no program to run, and no addresses: distcloud notify set sets them");
	if (r->test && others)
		puts("the machines of the other voters send theirs within a minute; "
		     "distcloud notify show names those that fail");
}

/* A test that nobody can have sent has not passed. */
static bool is_in_vain(const struct run *r)
{
	return r->test && r->result.deliveries.n == 0 && (r->result.vote || !r->cluster);
}

static enum ctl_exit look_once(struct ctl *c, bool test)
{
	struct run r = {.c = c, .test = test, .id = own_hint_server(c)};
	const bool json = c->json;

	c->json = false;
	r.dir = dirname(arena_text(ctl_arena(), c->config_path));
	r.programs_dir = arena_printf(ctl_arena(), "%s/" NOTIFY_PROGRAMS, r.dir);
	if (c->config->machine[0] || gethostname(r.host, sizeof(r.host) - 1) < 0)
		snprintf(r.host, sizeof(r.host), "%s", c->config->machine);
	if (!r.id && test) {
		(void)ask_cluster(&r);
	} else if (r.id && memory_open(&r.memory, r.dir, c->config->cluster, r.id)) {
		look_locked(&r);
		memory_close(&r.memory);
	} else if (r.id) {
		return CTL_FAILED;
	}
	if (!json)
		print_result(&r);
	else
		PRINT_JSON(notify_result, &r.result);
	return r.failed || is_in_vain(&r) ? CTL_DEGRADED : CTL_OK;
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
	.effect = COMMAND_ROUTINE,
	.summary = "send what is due; the timer calls it",
	.help = "usage: distcloud notify run\n\n"
		"On a voter's machine, compares the cluster's problems with those of its last run, and sends\n"
		"what is due. Elsewhere it does nothing. distcloud-notify.timer calls it every 30 s; without\n"
		"systemd, let cron call it every minute. Exit code 1 if a delivery has failed.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.results =
		RESULTS({schema_notify_result, NULL}, {schema_notify_message, "A program in notify.d reads"}),
	.run = ctl_notify_run,
};

const struct command command_notify_test = {
	.words = "notify test",
	.effect = COMMAND_CHANGES,
	.summary = "send a test from each voter's machine",
	.help = "usage: distcloud notify test\n\n"
		"Sends a test by mail and to the programs in /etc/distcloud/notify.d: at once if this machine\n"
		"has a vote, and within a minute from the machines of the other voters. Exit code 1 if a\n"
		"delivery from this machine fails, or if it has nobody to tell.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(notify_result),
	.run = ctl_notify_test,
};
