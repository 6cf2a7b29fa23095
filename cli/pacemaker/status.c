/* ha status: whether a failover would work now. The checks are those of assessment.py. */
#include "cli/pacemaker/helper.h"

#include <stdio.h>

/* clang-format off */
#define HA_GUEST_FIELDS(X) X(TEXT, name) X(TEXT, host, DOC("empty if it does not run")) X(FLAG, at_risk)
SCHEMA(ha_guest, HA_GUEST_FIELDS);
#define HA_LOSS_FIELDS(X) X(TEXT, kind, DOC("host or site")) X(TEXT, name) X(FLAG, at_risk)
SCHEMA(ha_loss, HA_LOSS_FIELDS);
#define HA_PROBLEM_FIELDS(X) \
	X(TEXT, code, DOC("as in distcloud-ha(8)")) X(TEXT, text) X(TEXT, remedy) \
	X(FLAG, lasting, DOC("it does not end by itself")) X(TEXTS, guests, DOC("those that it puts at risk"))
SCHEMA(ha_problem, HA_PROBLEM_FIELDS);
#define HA_STATUS_FIELDS(X) \
	X(FLAG, at_risk, DOC("a guest is, or Pacemaker cannot be asked")) X(LIST(ha_guest), guests) \
	X(LIST(ha_loss), losses) X(LIST(ha_problem), problems)
SCHEMA(ha_status, HA_STATUS_FIELDS);
/* clang-format on */

static const char *cell_verdict(const void *at_risk)
{
	return *(const bool *)at_risk ? "at risk" : "would work";
}

static const char *cell_host(const void *row)
{
	const struct ha_guest *guest = row;

	return *guest->host ? guest->host : "-";
}

static const char *cell_loss(const void *row)
{
	const struct ha_loss *loss = row;

	return cell_printf("%s %s", loss->kind, loss->name);
}

static const struct table_column guest_columns[] = {
	{"GUEST", -12, 2, CELL(ha_guest, name), .grows = true},
	{"HOST", -12, 2, .cell = cell_host, .grows = true},
	{"FAILOVER", 0, 0, CELL_BY(cell_verdict, ha_guest, at_risk)},
	{0},
};

static const struct table_column loss_columns[] = {
	{"LOSS OF", -26, 2, .cell = cell_loss, .grows = true},
	{"FAILOVER", 0, 0, CELL_BY(cell_verdict, ha_loss, at_risk)},
	{0},
};

static void print_status(const struct ha_status *status)
{
	printf("failover: %s\n", status->at_risk    ? "at risk"
	                         : status->guests.n ? "would work"
	                                            : "no guest is protected");
	FOR_EACH_IN(problem, &status->problems)
		printf("%s  %s\n  to do:  %s\n", problem->lasting ? "problem:" : "warning:", problem->text,
		       problem->remedy);
	if (status->guests.n > 0) {
		putchar('\n');
		table_print_list(guest_columns, &status->guests);
	}
	if (status->losses.n > 0) {
		putchar('\n');
		table_print_list(loss_columns, &status->losses);
	}
}

static enum ctl_exit run(struct ctl *c, const char *none UNUSED)
{
	enum ctl_exit code = CTL_OK;
	struct ha_status status;
	const char *json;

	if (!ha_run_helper(c, "status", NULL, NULL, &json))
		return CTL_FAILED;
	if (!FROM_JSON_TEXT(ha_status, ctl_arena(), json, strlen(json), &status))
		return fail_with(CTL_FAILED, "distcloud-ha is of another release: install distcloud again");
	if (c->json)
		code = PRINT_JSON(ha_status, &status);
	else
		print_status(&status);
	return code == CTL_OK && status.at_risk ? CTL_DEGRADED : code;
}

const struct command command_ha_status = {
	.words = "ha status",
	.effect = COMMAND_READS,
	.summary = "whether a failover of the protected guests would work now",
	.help = "usage: distcloud ha status\n\n"
		"Says for each protected guest, and for the loss of each host and site, whether a failover\n"
		"would work now, and names each remedy. It asks all hypervisors by ssh. distcloud-ha(8) lists\n"
		"the checks. Exit code 1 if a guest is at risk.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(ha_status),
	.run = run,
};
