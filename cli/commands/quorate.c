/* quorate: whether this machine's side of the cluster serves, for cluster managers that have to keep the same
 * side alive.
 *
 * It asks only this machine's own core and access servers, which know it from the answers to their heartbeats.
 * So it takes no longer when the leader is far away or gone. An access server that is being replaced cannot
 * answer, and its successor knows nothing at first. Then the predecessor's last word counts
 * (common/server/serving.h). */
#include "cli/commands/commands.h"
#include "cli/rpc/call.h"

#include <stdio.h>

#include "common/base/clock.h"
#include "common/server/serving.h"
#include "cli/host/system.h"

#define ALL_WITHIN (80 * NSEC_MSEC)

#define QUORATE_RESULT_FIELDS(X) X(FLAG, quorate) X(TEXT, why)
SCHEMA(quorate_result, QUORATE_RESULT_FIELDS);

/* The last one counts most. */
enum side { SIDE_UNASKED, SIDE_SILENT, SIDE_REFUSED, SIDE_FENCED, SIDE_SERVES, SIDE_OUTVOTED };

static const char *const words[] = {
	[SIDE_SILENT] = "no core or access server of this machine answers",
	[SIDE_FENCED] = "this machine's servers do not reach a majority of the votes",
	[SIDE_SERVES] = "this machine's side serves",
	[SIDE_OUTVOTED] = "the link between the two sites was cut, and the other site goes on",
};

static enum side ask_one(struct ctl *c, const struct config *server, nsec_t timeout)
{
	struct server_stats stats;
	enum side side = SIDE_SILENT;

	if (server->kind != SERVER_CORE && server->kind != SERVER_ACCESS)
		return SIDE_UNASKED;
	if (!host_has_address(server->listen)) /* on a clone the original would answer */
		return SIDE_SILENT;
	if (timeout > 0 &&
	    CALL_AT(c->ask, server->id, server->listen, server->id, timeout, stats, NULL, &stats, NULL) == 0) {
		side = stats.session.outvoted ? SIDE_OUTVOTED : stats.session.valid ? SIDE_SERVES : SIDE_FENCED;
	} else if (timeout > 0 && ask_blames_cert(ask_reason(c->ask))) {
		fail("server %" PRIu32 " cannot be asked: %s", server->id, ask_why(c->ask));
		side = SIDE_REFUSED;
	}
	if ((side == SIDE_SILENT || side == SIDE_FENCED) && server->kind == SERVER_ACCESS &&
	    serving_until(server->directory) > clock_boottime())
		return SIDE_SERVES;
	return side;
}

/* A server that hangs takes half of the time that is left. */
static enum side ask_machine(struct ctl *c)
{
	const nsec_t until = clock_boottime() + ALL_WITHIN;
	static struct config server;
	enum side side = SIDE_UNASKED;

	for (unsigned i = 0; i < c->config->servers && side < SIDE_SERVES; i++) {
		const char *name = c->config->here[i].name;
		char file[CONFIG_PATH_MAX], why[512];
		enum side its = SIDE_UNASKED;

		config_find_file(c->config_path, name, file);
		if (config_load_server(&server, file, name, 0, why, sizeof(why)) == 0)
			its = ask_one(c, &server,
			              (until - clock_boottime()) / (i + 1 < c->config->servers ? 2 : 1));
		side = MAX(side, its);
	}
	return side;
}

static enum ctl_exit ctl_quorate(struct ctl *c, const char *none UNUSED)
{
	const enum side side = c->config->kind ? ask_one(c, c->config, ALL_WITHIN) : ask_machine(c);
	enum ctl_exit code = CTL_OK;
	const struct quorate_result result = {.quorate = side == SIDE_SERVES, .why = words[side]};

	if (side == SIDE_UNASKED)
		return fail_with(CTL_FAILED,
		                 "%s names no core or access server of this machine: it has no side",
		                 c->config_path);
	if (side == SIDE_REFUSED)
		return CTL_FAILED;
	if (c->json)
		code = PRINT_JSON(quorate_result, &result);
	else
		printf("%s: %s\n", side == SIDE_SERVES ? "yes" : "no", words[side]);
	return code == CTL_OK && side != SIDE_SERVES ? CTL_DEGRADED : code;
}

static const char quorate_help[] =
	"usage: distcloud quorate\n\n"
	"Says within 100 ms whether this machine's side serves, for corosync, keepalived or Pacemaker. It\n"
	"asks only this machine's core and access servers. Exit code 0: it serves; 1: it does not, or none\n"
	"of them answers; 2: the configuration has none, or the command lacks a certificate.\n";

const struct command command_quorate = {
	.words = "quorate",
	.summary = "whether this machine's side serves, by exit code and at once",
	.help = quorate_help,
	.flags = COMMAND_NO_HINTS, /* it has no time for a slow disk */
	.results = RESULT(quorate_result),
	.run = ctl_quorate,
};
