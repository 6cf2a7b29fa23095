/* quorate: whether this machine's side of the cluster serves, for cluster managers that have to keep the same
 * side alive.
 *
 * It asks only this machine's own core and access servers, which know it from the answers to their heartbeats.
 * So it takes no longer when the leader is far away or gone. An access server that is being replaced cannot
 * answer, and its successor knows nothing at first. Then the predecessor's last word counts
 * (common/server/serving.h).
 *
 * One server that serves tells the side. But of several access servers each has its own session, and may lose
 * its guests' files alone, so all that run have to serve. One that is stopped, or is starting or stopping
 * without a session, has no files to lose, and a no would only stop the guests of the others. A machine's only
 * access server counts later, when its keeper's replacement has not helped (trap H14). */
#include "cli/commands/commands.h"
#include "cli/rpc/call.h"

#include <stdio.h>

#include "common/base/clock.h"
#include "common/server/serving.h"
#include "cli/host/system.h"

#define ALL_WITHIN (80 * NSEC_MSEC)
#define REPLACED_WITHIN (20 * NSEC_SEC) /* the keeper kills a hung server after 11 s */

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

static bool load_server(const struct ctl *c, const char *name, struct config *out)
{
	char file[CONFIG_PATH_MAX], why[512];

	config_find_file(c->config_path, name, file);
	return config_load_server(out, file, name, 0, why, sizeof(why)) == 0;
}

/* A server that hangs takes half of the time that is left. */
static enum side ask_machine(struct ctl *c, nsec_t until)
{
	static struct config server;
	enum side side = SIDE_UNASKED;

	for (unsigned i = 0; i < c->config->servers && side < SIDE_SERVES; i++) {
		enum side its = SIDE_UNASKED;

		if (load_server(c, c->config->here[i].name, &server))
			its = ask_one(c, &server,
			              (until - clock_boottime()) / (i + 1 < c->config->servers ? 2 : 1));
		side = MAX(side, its);
	}
	return side;
}

/* The last word comes first, since it takes no time however many servers there are, and however busy. */
static void check_access(struct ctl *c, const char *name, nsec_t until, struct quorate_result *result)
{
	static struct config server;
	enum side side;
	bool runs, counts;

	if (!load_server(c, name, &server) || serving_until(server.directory) > clock_boottime())
		return;
	side = ask_one(c, &server, (until - clock_boottime()) / 2);
	if (side == SIDE_SERVES)
		return;
	runs = side != SIDE_SILENT || files_in_use(server.directory);
	counts = side == SIDE_OUTVOTED || serving_until(server.directory) > 0;
	result->quorate &= !counts;
	result->why = arena_printf(ctl_arena(), "%s; but access server %" PRIu32 " (distcloud@%s) %s",
	                           result->why, server.id, name,
	                           !runs                 ? "does not run"
	                           : !counts             ? "has no session"
	                           : side == SIDE_SILENT ? "does not answer"
	                                                 : "is fenced");
}

static bool has_stayed_away(const struct ctl *c, const char *name)
{
	static struct config server;
	const nsec_t served = load_server(c, name, &server) ? serving_until(server.directory) : 0;

	return served > 0 && clock_boottime() > served + REPLACED_WITHIN;
}

static void check_all_access(struct ctl *c, nsec_t until, struct quorate_result *result)
{
	const struct config_here *all = c->config->here;
	unsigned n = 0;

	for (unsigned i = 0; i < c->config->servers; i++)
		n += all[i].kind == SERVER_ACCESS;
	for (unsigned i = 0; i < c->config->servers; i++)
		if (all[i].kind == SERVER_ACCESS && (n > 1 || has_stayed_away(c, all[i].name)))
			check_access(c, all[i].name, until, result);
}

static enum ctl_exit ctl_quorate(struct ctl *c, const char *none UNUSED)
{
	const nsec_t until = clock_boottime() + ALL_WITHIN;
	const enum side side = c->config->kind ? ask_one(c, c->config, ALL_WITHIN) : ask_machine(c, until);
	enum ctl_exit code = CTL_OK;
	struct quorate_result result = {.quorate = side == SIDE_SERVES, .why = words[side]};

	if (side == SIDE_UNASKED)
		return fail_with(CTL_FAILED,
		                 "%s names no core or access server of this machine: it has no side",
		                 c->config_path);
	if (side == SIDE_REFUSED)
		return CTL_FAILED;
	if (result.quorate && !c->config->kind)
		check_all_access(c, until, &result);
	if (c->json)
		code = PRINT_JSON(quorate_result, &result);
	else
		printf("%s: %s\n", result.quorate ? "yes" : "no", result.why);
	return code == CTL_OK && !result.quorate ? CTL_DEGRADED : code;
}

static const char quorate_help[] =
	"usage: distcloud quorate\n\n"
	"Says within 100 ms whether this machine's side serves, for corosync, keepalived or Pacemaker. It\n"
	"asks only this machine's core and access servers. Exit code 0: it serves; 1: it does not, or none\n"
	"of them answers; 2: the configuration has none, or the command lacks a certificate.\n"
	"Of several access servers, each one that has a session has to serve. A single one causes a no\n"
	"20 s after its session has expired.\n";

const struct command command_quorate = {
	.words = "quorate",
	.effect = COMMAND_READS,
	.summary = "whether this machine's side serves, by exit code and at once",
	.help = quorate_help,
	.flags = COMMAND_NO_HINTS, /* it has no time for a slow disk */
	.results = RESULT(quorate_result),
	.run = ctl_quorate,
};
