/* notify set, notify unset, notify show. */
#include "cli/notify/private.h"

#include "cli/host/system.h"
#include "common/admin/limits.h"
#include "common/admin/mail_address.h"
#include "common/base/clock.h"
#include "common/server/admin.h"

#include <stdio.h>

#define AGAIN_AFTER (50 * NSEC_MSEC)

static const struct command_option option_after = {.name = "after", .has_value = true};

int notify_step(struct ctl *c, const char *step, json_t *args, json_t **reply)
{
	const nsec_t end = clock_boottime() + c->timeout;
	int rc;

	if (step)
		admin_put_text(args, "step", step);
	while ((rc = ctl_ask_leader(c, "notify", args, reply)) == -EREMOTEIO &&
	       ctl_is(*reply, "code", "MOVED") && clock_boottime() < end) {
		json_decref(*reply);
		*reply = NULL;
		ask_pause(c->ask, AGAIN_AFTER);
	}
	json_decref(args);
	return rc;
}

static const char *cell_state(const json_t *voter, const char *key UNUSED)
{
	const json_t *age = json_object_get(voter, "age_ms");

	if (!notify_flag(voter, "heard"))
		return "its hint server is down";
	if (*ctl_text(voter, "failure"))
		return cell_printf("fails: %s", ctl_text(voter, "failure"));
	if (json_integer_value(age) > 2 * NOTIFY_REPORT_EVERY_MS)
		return "has stopped looking for problems";
	return age ? "ok" : "has not looked for problems yet";
}

static const struct column columns[] = {
	{"VOTER", 6, 2, cell_number, "id"},
	{"MACHINE", -16, 1, ctl_text, "host"},
	{"STATE", 0, 0, cell_state, NULL},
	{0},
};

static void print_settings(const json_t *cluster)
{
	const json_t *mail = json_object_get(cluster, "mail"), *one;
	const nsec_t after = notify_number(cluster, "after_s") * NSEC_SEC;
	char time[3][TIME_TEXT_BYTES];
	size_t i;

	printf("mail:  ");
	json_array_foreach(mail, i, one)
		printf(" %s", json_string_value(one));
	printf("%s\nafter:  %s if critical, %s for an error, %s for a warning\n",
	       i ? "" : " nobody; distcloud notify set ADDRESS sets that", time_format(after / 5, time[0]),
	       time_format(after, time[1]), time_format(after * 3, time[2]));
}

static enum ctl_exit order(struct ctl *c, const char *step, json_t *args)
{
	json_t *cluster = NULL;
	const int rc = notify_step(c, step, args, &cluster);
	const bool mails = json_array_size(json_object_get(cluster, "mail")) > 0;
	enum ctl_exit code = rc == 0 ? CTL_OK : CTL_FAILED;

	json_object_del(cluster, "told");
	json_object_del(cluster, "test");
	if (rc == -EREMOTEIO) {
		fail("%s", ctl_text(cluster, "error"));
	} else if (rc == 0 && c->json) {
		code = ctl_print_json(cluster);
	} else if (rc == 0) {
		print_settings(cluster);
		if (mails && step)
			puts("each voter's machine needs a sendmail that delivers; "
			     "distcloud notify test tries them");
		if (mails && !step) {
			putchar('\n');
			table_print(columns, json_object_get(cluster, "voters"));
		}
	}
	json_decref(cluster);
	return code;
}

static bool read_after(const struct ctl *c, nsec_t *out)
{
	return time_parse(ctl_value(c, &option_after), out) && *out >= NSEC_SEC && *out % NSEC_SEC == 0 &&
	       *out <= NOTIFY_AFTER_MAX_S * NSEC_SEC;
}

static const char *check_set(const struct ctl *c)
{
	static char text[400];
	nsec_t after;

	if (!c->arguments[0] && !ctl_has(c, &option_after))
		return "a mail address is missing";
	if (ctl_has(c, &option_after) && !read_after(c, &after))
		return "--after takes whole seconds, up to a day, such as 90s or 10min";
	for (char **address = c->arguments; *address; address++) {
		if (notify_is_address(*address))
			continue;
		snprintf(text, sizeof(text),
		         "\"%.200s\" is no mail address: write each as name@example.org or root, with blanks "
		         "between them",
		         ctl_shown(*address));
		return text;
	}
	return NULL;
}

static enum ctl_exit ctl_notify_set(struct ctl *c, const char *first)
{
	json_t *args = first ? json_pack("{s:[]}", "mail") : json_object();
	nsec_t after;

	for (char **address = c->arguments; *address; address++)
		json_array_append_new(json_object_get(args, "mail"), json_string(*address));
	if (ctl_has(c, &option_after) && read_after(c, &after))
		notify_put(args, "after_s", after / NSEC_SEC);
	return order(c, "set", args);
}

static enum ctl_exit ctl_notify_unset(struct ctl *c, const char *unused UNUSED)
{
	return order(c, "set", json_pack("{s:[]}", "mail"));
}

static enum ctl_exit ctl_notify_show(struct ctl *c, const char *unused UNUSED)
{
	return order(c, NULL, NULL);
}

const struct command command_notify_set = {
	.words = "notify set",
	.operands = "ADDRESS...",
	.summary = "mail these addresses when a problem begins or ends",
	.help = "usage: distcloud notify set [--after TIME] [ADDRESS...]\n\n"
		"Replaces the cluster's mail addresses, of which it may have 16. The voters' machines send\n"
		"through their sendmail, and also run the programs in their /etc/distcloud/notify.d.\n"
		"--after is how long an error has to last before it is told: 5min unless it is set. A\n"
		"critical problem waits a fifth of that, and a warning three times as long.\n",
	.arguments_max = NOTIFY_ADDRESSES_MAX,
	.options = OPTIONS(&option_after),
	.flags = COMMAND_WHOLE_CLUSTER,
	.check = check_set,
	.run = ctl_notify_set,
};

const struct command command_notify_unset = {
	.words = "notify unset",
	.summary = "mail nobody",
	.help = "usage: distcloud notify unset\n\n"
		"Removes the cluster's mail addresses. The programs in /etc/distcloud/notify.d go on.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_notify_unset,
};

const struct command command_notify_show = {
	.words = "notify show",
	.summary = "who is mailed, and whether each voter's machine can send",
	.help = "usage: distcloud notify show\n\n"
		"Shows the mail addresses, the delays, and what each voter's machine has reported last.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_notify_show,
};
