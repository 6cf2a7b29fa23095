/* machine fenced: whether a cluster manager may start a machine's guests elsewhere.
 *
 * It touches no mount: opening an image would take it from a partitioned guest (trap H8). The leader knows
 * sessions and locks. Its leases prove no writer, since they outlast a close, so a server that has a session
 * and no lock is asked for its open files (trap H2). */
#include "cli/commands/commands.h"
#include "cli/rpc/machines.h"
#include "common/admin/verbs/fenced.h"
#include "common/admin/verbs/server_files.h"
#include "common/base/clock.h"

#include <stdio.h>

#define ASK_EVERY (250 * NSEC_MSEC)
#define LAST_ANSWER_WITHIN NSEC_SEC
#define SERVER_ANSWERS_WITHIN NSEC_SEC

/* clang-format off */
#define FENCED_RESULT_FIELDS(X) \
	X(FLAG, fenced) X(PATH, machine, DOC("as it was named")) X(TEXT, why) \
	X(LIST(fenced_server), servers, DOC("its access servers"))
SCHEMA(fenced_result, FENCED_RESULT_FIELDS);
/* clang-format on */

static const char *const state_text[] = {
	[FENCE_UNKNOWN] = "is in a state that this release does not know",
	[FENCE_LAPSED] = "has a lapsed session",
	[FENCE_ENDED] = "has no session",
	[FENCE_NO_LOCKS] = "holds no lock, and has no file open for writing",
	[FENCE_HOLDS_LOCKS] = "has a session and holds locks",
	[FENCE_WRITES] = "has a session and a file open for writing",
	[FENCE_SILENT] = "has a session, and does not tell whether it writes",
};

/* If several machines have the name, all of them have to be fenced. */
static struct fenced_request access_servers(const struct cluster_status *status,
                                            const struct machine_list *machines)
{
	const struct server_list servers = machines_to_fence(status, machines);
	struct fenced_request request = {0};

	FOR_EACH_IN(server, &servers)
		numbers_append(ctl_arena(), &request.servers, server->id);
	return request;
}

/* The server may be behind NAT, or cut off from the leader, but with a session it reaches some hint server.
 * Each round tries only one, since a silent server is most likely dead, and its session about to lapse.
 * Files that are open for writing come first in its answer. */
static enum fence_state ask_server(struct ctl *c, server_id_t server, unsigned silences)
{
	struct open_files open;
	bool answered;

	if (silences == 0) {
		answered = CALL_RELAYED(c, server, open_files, NULL, &open);
	} else {
		const struct config_hint *h = &c->config->hint[(silences - 1) % c->config->hints];

		answered = CALL_AT(c->ask, h->id, h->addr, server, SERVER_ANSWERS_WITHIN, open_files, NULL,
		                   &open, NULL) == 0;
	}
	if (!answered)
		return FENCE_SILENT;
	return open.files.n > 0 && open.files.at[0]->writing ? FENCE_WRITES : FENCE_NO_LOCKS;
}

/* `silences`: of the rounds so far, those in which a server has not answered. */
static void find_writers(struct ctl *c, struct fenced_reply *reply, unsigned *silences)
{
	bool is_silent = false;

	FOR_EACH_IN(server, &reply->servers) {
		if (server->state != FENCE_NO_LOCKS)
			continue;
		server->state = ask_server(c, server->id, *silences);
		reply->fenced &= server->state == FENCE_NO_LOCKS;
		is_silent |= server->state == FENCE_SILENT;
	}
	*silences += is_silent;
}

static const char *explain(const struct fenced_reply *reply)
{
	const char *text = "";

	FOR_EACH_IN(server, &reply->servers)
		text = arena_printf(ctl_arena(), "%s%saccess server %" PRIu32 " %s", text, *text ? "; " : "",
		                    server->id, state_text[server->state]);
	if (!reply->fenced)
		return arena_printf(ctl_arena(), "%s; distcloud image list shows the images in use", text);
	return *text ? text : "the machine has no access server";
}

static enum ctl_exit print_result(const struct ctl *c, const struct fenced_result *result)
{
	enum ctl_exit code = CTL_OK;

	if (c->json)
		code = PRINT_JSON(fenced_result, result);
	else
		printf("%s: %s\n", result->fenced ? "yes" : "no", result->why);
	return code == CTL_OK && !result->fenced ? CTL_DEGRADED : code;
}

/* The timeout is for all questions together, since the cluster manager has one of its own. */
static struct ctl *with_time_left(struct ctl *c, nsec_t until)
{
	c->timeout = MAX(until - clock_boottime(), LAST_ANSWER_WITHIN);
	return c;
}

static enum ctl_exit run(struct ctl *c, const char *name)
{
	const nsec_t until = clock_boottime() + c->timeout;
	const struct cluster_status *status = ctl_get_status(c);
	const struct certs_reply *certs = status ? ctl_get_certs(with_time_left(c, until)) : NULL;
	struct fenced_result result = {.machine = name};
	struct machine_list all, named;
	struct fenced_request request;
	unsigned silences = 0;

	if (!certs)
		return CTL_FAILED;
	all = machines_of(status, certs);
	named = machines_called(&all, name);
	if (named.n == 0) { /* trap H3 */
		result.why = "no machine has that name or address; see distcloud machine list";
		return print_result(c, &result);
	}
	request = access_servers(status, &named);
	for (;; ask_pause(c->ask, ASK_EVERY)) {
		CTL_ARENA_SCOPE;
		struct fenced_reply reply;

		if (!CALL_LEADER(with_time_left(c, until), fenced, &request, &reply))
			return CTL_FAILED;
		find_writers(c, &reply, &silences);
		if (!reply.fenced && clock_boottime() + ASK_EVERY < until)
			continue;
		result.fenced = reply.fenced;
		result.servers = reply.servers;
		result.why = explain(&reply);
		return print_result(c, &result);
	}
}

static const char help[] =
	"usage: distcloud machine fenced [--timeout TIME] NAME\n\n"
	"Tells a cluster manager whether the guests of the machine with this name or address may start\n"
	"elsewhere. The answer is yes if each of its access servers has lost its session, or holds no lock\n"
	"and has no file open for writing. It cannot see a guest that uses another machine's access server,\n"
	"as a client of NFS may, or storage outside the datastore.\n"
	"It fences nothing itself: a machine that returns goes on with the images that nobody has taken.\n"
	"It waits for a yes until the timeout, by default for 10 s.\n\n"
	"Exit code 0: yes; 1: no, or the machine is unknown; 2: no leader answers, or the cluster is below\n"
	"level 29.\n";

const struct command command_machine_fenced = {
	.words = "machine fenced",
	.effect = COMMAND_READS,
	.operands = "NAME",
	.summary = "whether a machine's guests may start elsewhere; it fences nothing",
	.help = help,
	.arguments_min = 1,
	.arguments_max = 1,
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(fenced_result),
	.run = run,
};
