/* distcloud disk set: another class for disks that are in use. */
#include "cli/commands/commands.h"

#include "common/admin/verbs/classes.h"
#include "common/topology/classes.h"

#include <stdio.h>

bool ctl_class_is_valid(const struct ctl *c)
{
	const char *name = ctl_value(c, &option_class);

	return !name || class_parse(name, &(struct disk_class){{0}}) ||
	       fail("--class %s: %s", ctl_shown(name), CLASS_NAME_RULE);
}

/* Site by site. Each disk makes a map, and a file passes those of one site in a single move: so it never has to
 * fit on the first disk of a class alone. */
static bool find_disks(struct ctl *c, struct disk_class_order *order)
{
	const struct cluster_status *status = ctl_get_status(c);
	struct server_list named = {0};

	if (!status)
		return false;
	for (unsigned i = 0; c->arguments[i]; i++) {
		const struct status_server *server = ctl_find_core(c, status, c->arguments[i]);

		if (!server)
			return false;
		LIST_APPEND(ctl_arena(), &named, status_find(status, server->id));
	}
	FOR_EACH_IN(site, &status->all_sites)
		FOR_EACH_IN(server, &named)
			if (strcmp(server->site, site->name) == 0)
				numbers_append(ctl_arena(), &order->servers, server->id);
	return true;
}

static enum ctl_exit run(struct ctl *c, const char *first UNUSED)
{
	struct disk_class_order order = {.class = ctl_value(c, &option_class), .dry_run = true};
	struct class_estimate estimate;

	if (!order.class)
		return fail_with(CTL_USAGE, "disk set needs --class NAME; see distcloud disk set --help");
	if (!ctl_class_is_valid(c))
		return CTL_USAGE;
	if (!find_disks(c, &order) || !CALL_LEADER(c, disk_set_class, &order, &estimate))
		return CTL_FAILED;
	if (estimate.changed) {
		fprintf(c->json ? stderr : stdout,
		        "with the class %s, about %s of replicas move to other disks\n", order.class,
		        ctl_size_text(estimate.bytes));
		if (*estimate.crossing)
			ctl_warn("%s", estimate.crossing);
		if (!ctl_confirm(c))
			return CTL_DEGRADED;
		order.dry_run = false;
		if (!CALL_LEADER(c, disk_set_class, &order, &(struct class_estimate){0}))
			return CTL_FAILED;
	}
	if (c->json)
		return PRINT_JSON(class_estimate, &estimate);
	puts(estimate.changed
	             ? "the class is set. New files follow it at once; distcloud rebalance status says "
	               "when the others move"
	             : "nothing to do, it is so already");
	return CTL_OK;
}

static const char help[] =
	"usage: distcloud disk set [--yes] --class NAME DISK...\n\n"
	"Gives disks another class, such as nvme or bulk. DISK is the id of any core server, or the name of\n"
	"one on this machine. Replicas then move to the disks of their project's class, while guests run.\n"
	"The command estimates how much moves, refuses what cannot fit, and asks; --yes answers for a\n"
	"script. Name all disks at once, since the first of a class may be too small by itself.\n";

const struct command command_disk_set = {
	.words = "disk set",
	.effect = COMMAND_CHANGES,
	.operands = "DISK...",
	.summary = "change the class of disks",
	.help = help,
	.arguments_min = 1,
	.arguments_max = ARGUMENTS_ANY,
	.takes_list = true,
	.options = OPTIONS(&option_yes, &option_class),
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(class_estimate),
	.run = run,
};
