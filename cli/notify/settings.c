/* notify set, notify unset, notify show. */
#include "cli/notify/private.h"

#include "cli/host/system.h"
#include "common/admin/limits.h"
#include "common/admin/mail_address.h"
#include "common/base/clock.h"

#include <stdio.h>

#define AGAIN_AFTER (50 * NSEC_MSEC)

static const struct command_option option_after = {.name = "after", .has_value = true};
static const struct command_option option_remind = {.name = "remind", .has_value = true};

int notify_ask(struct ctl *c, const struct notify_order *in, struct notify_settings *out,
               struct admin_refusal *refusal)
{
	const nsec_t end = clock_boottime() + c->timeout;
	int rc;

	while ((rc = TRY_LEADER(c, notify, in, out, refusal)) == -EREMOTEIO &&
	       strcmp(refusal->code, "MOVED") == 0 && clock_boottime() < end)
		ask_pause(c->ask, AGAIN_AFTER);
	return rc;
}

static const char *cell_state(const void *row)
{
	const struct notify_voter *voter = row;

	if (!voter->heard)
		return "its hint server is down";
	if (*voter->failure)
		return cell_printf("fails: %s", voter->failure);
	if (voter->age_ms > 2 * NOTIFY_REPORT_EVERY_MS)
		return "has stopped looking for problems";
	return voter->has.age_ms ? "ok" : "has not looked for problems yet";
}

static const struct table_column columns[] = {
	{"VOTER", 6, 2, CELL(notify_voter, id)},
	{"MACHINE", -16, 1, CELL(notify_voter, host)},
	{"STATE", 0, 0, .cell = cell_state},
	{0},
};

static void print_settings(const struct notify_settings *cluster)
{
	const nsec_t after = cluster->after_s * NSEC_SEC;
	char time[3][TIME_TEXT_BYTES];

	printf("mail:  ");
	FOR_EACH_IN(address, &cluster->mail)
		printf(" %s", address);
	printf("%s\nafter:  %s if critical, %s for an error, %s for a warning\n",
	       cluster->mail.n ? "" : " nobody; distcloud notify set ADDRESS sets that",
	       time_format(after / 5, time[0]), time_format(after, time[1]), time_format(after * 3, time[2]));
	if (cluster->remind_s > 0)
		printf("remind: of open errors every %s\n", time_format(cluster->remind_s * NSEC_SEC, time[0]));
	else if (cluster->has.remind_s)
		puts("remind: off");
}

/* `change` may be NULL. */
static enum ctl_exit order(struct ctl *c, const struct notify_order *change)
{
	struct notify_settings cluster;
	struct admin_refusal refusal;
	const int rc = notify_ask(c, change, &cluster, &refusal);

	if (rc < 0)
		return rc == -EREMOTEIO ? fail_with(CTL_FAILED, "%s", refusal.error) : CTL_FAILED;
	if (c->json)
		return PRINT_JSON(notify_settings, &cluster);
	print_settings(&cluster);
	if (cluster.mail.n > 0 && change)
		puts("each voter's machine needs a sendmail that delivers; distcloud notify test tries them");
	if (cluster.mail.n > 0 && !change) {
		putchar('\n');
		table_print_list(columns, &cluster.voters);
	}
	return CTL_OK;
}

static bool read_after(const struct ctl *c, nsec_t *out)
{
	return time_parse(ctl_value(c, &option_after), out) && *out >= NSEC_SEC && *out % NSEC_SEC == 0 &&
	       *out <= NOTIFY_AFTER_MAX_S * NSEC_SEC;
}

/* 0: off. */
static bool read_remind(const struct ctl *c, nsec_t *out)
{
	*out = 0;
	return strcmp(ctl_value(c, &option_remind), "off") == 0 ||
	       (time_parse(ctl_value(c, &option_remind), out) && *out >= NSEC_SEC && *out % NSEC_SEC == 0 &&
	        *out <= NOTIFY_REMIND_MAX_S * NSEC_SEC);
}

static const char *check_set(const struct ctl *c)
{
	static char text[400];
	nsec_t after, remind;

	if (!c->arguments[0] && !ctl_has(c, &option_after) && !ctl_has(c, &option_remind))
		return "a mail address is missing";
	if (ctl_has(c, &option_remind) && !read_remind(c, &remind))
		return "--remind takes off, or whole seconds up to a week, such as 12h or 1d";
	if (ctl_has(c, &option_after) && !read_after(c, &after))
		return "--after takes whole seconds, up to a day, such as 90s or 10min";
	for (char **address = c->arguments; *address; address++) {
		if (notify_is_address(*address))
			continue;
		snprintf(text, sizeof(text),
		         "\"%.200s\" is no mail address: write each as name@example.org or root, with blanks "
		         "or commas between them",
		         ctl_shown(*address));
		return text;
	}
	return NULL;
}

static enum ctl_exit ctl_notify_set(struct ctl *c, const char *first UNUSED)
{
	struct notify_order change = {.step = NOTIFY_STEP_SET};
	struct notify_settings cluster;
	struct admin_refusal refusal;
	nsec_t after, remind;

	if (ctl_has(c, &option_remind) && read_remind(c, &remind)) {
		/* A leader of 0.4.0 would ignore it, and make the other changes. */
		const int rc = notify_ask(c, NULL, &cluster, &refusal);

		if (rc < 0)
			return rc == -EREMOTEIO ? fail_with(CTL_FAILED, "%s", refusal.error) : CTL_FAILED;
		if (!cluster.has.remind_s)
			return fail_with(CTL_FAILED, NOTIFY_NO_REMINDERS);
		FIELD_SET(&change, remind_s, remind / NSEC_SEC);
	}
	for (char **address = c->arguments; *address; address++)
		LIST_APPEND(ctl_arena(), &change.mail, *address);
	if (ctl_has(c, &option_after) && read_after(c, &after))
		change.after_s = after / NSEC_SEC;
	return order(c, &change);
}

static enum ctl_exit ctl_notify_unset(struct ctl *c, const char *unused UNUSED)
{
	return order(c, &(struct notify_order){.step = NOTIFY_STEP_SET, .has.mail = true});
}

static enum ctl_exit ctl_notify_show(struct ctl *c, const char *unused UNUSED)
{
	return order(c, NULL);
}

const struct command command_notify_set = {
	.words = "notify set",
	.effect = COMMAND_CHANGES,
	.operands = "ADDRESS...",
	.summary = "mail these addresses when a problem begins or ends",
	.help = "usage: distcloud notify set [--after TIME] [--remind TIME|off] [ADDRESS...]\n\n"
		"Replaces the cluster's mail addresses, of which it may have 16. The voters' machines send\n"
		"through their sendmail, and also run the programs in their /etc/distcloud/notify.d.\n"
		"--after is how long an error has to last before it is told: 5min unless it is set. A\n"
		"critical problem waits a fifth of that, and a warning three times as long.\n"
		"--remind is how often errors and critical problems that last are mailed again: 1d unless it\n"
		"is set.\n",
	.arguments_max = NOTIFY_ADDRESSES_MAX,
	.takes_list = true,
	.options = OPTIONS(&option_after, &option_remind),
	.flags = COMMAND_WHOLE_CLUSTER,
	.check = check_set,
	.results = RESULT(notify_settings),
	.run = ctl_notify_set,
};

const struct command command_notify_unset = {
	.words = "notify unset",
	.effect = COMMAND_CHANGES,
	.summary = "mail nobody",
	.help = "usage: distcloud notify unset\n\n"
		"Removes the cluster's mail addresses. The programs in /etc/distcloud/notify.d go on.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(notify_settings),
	.run = ctl_notify_unset,
};

const struct command command_notify_show = {
	.words = "notify show",
	.effect = COMMAND_READS,
	.summary = "who is mailed, and whether each voter's machine can send",
	.help = "usage: distcloud notify show\n\n"
		"Shows the mail addresses, the delays, and what each voter's machine has reported last.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(notify_settings),
	.run = ctl_notify_show,
};
