/* upgrade: who runs which release, the next step, and whether it is safe now; --finish raises the level.
 *
 * The servers themselves are asked for their releases, since a leader of 0.1.0 knows nothing of them. Whether
 * the level may rise is for the leader alone to decide (quorum/node/level.c). */
#include "cli/commands/commands.h"

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/wire/level.h"

#include <stdio.h>

/* After a restart it takes writers a second to notice what the server has missed, and a heartbeat to say so. */
#define SETTLE_SECONDS 2
#define ASK_AGAIN_AFTER (200 * NSEC_MSEC)

enum action { ACTION_NONE, ACTION_RESTART, ACTION_FINISH };

struct plan {
	unsigned level, newest; /* of the cluster; of the newest release that is in sight */
	enum action action;
	const struct status_server *server; /* to restart */
	bool safe;
	char *why;
};

/* Of a server that did not answer nothing is known. */
static bool is_old(const struct status_server *server, unsigned newest)
{
	return server->has.version && server->level_known < newest;
}

/* The leader comes last among hint servers, so that leadership moves once, and to the new release. Access
 * servers come last of all, since one without a keeper means moving guests. */
static unsigned rank(const struct cluster_status *status, const struct status_server *server)
{
	if (server->kind == SERVER_HINT)
		return server->id == status->leader;
	return server->kind == SERVER_CORE ? 2 : 3;
}

static const struct status_server *just_started(const struct cluster_status *status)
{
	FOR_EACH_IN(s, &status->servers)
		if (s->has.up_seconds && s->up_seconds < SETTLE_SECONDS)
			return s;
	return NULL;
}

/* One that may come back with the old release. */
static const struct status_server *first_unknown(const struct cluster_status *status)
{
	FOR_EACH_IN(s, &status->servers)
		if (!s->has.version && s->state != SERVER_DRAINED)
			return s;
	return NULL;
}

static void judge(const struct cluster_status *status, struct plan *p)
{
	const struct status_server *started = just_started(status), *unknown = first_unknown(status);

	p->safe = false;
	if (p->action == ACTION_RESTART && started) {
		p->why = mem_printf("%s server %" PRIu32 " has only just started", server_kind_text(started),
		                    started->id);
	} else if (p->action == ACTION_RESTART && p->server->keeper) {
		p->safe = true;
		p->why = mem_printf(
			"systemctl restart keeps its mount: programs and NFS clients only pause, and no "
			"virtual machine has to move");
	} else if (p->action == ACTION_RESTART) {
		p->safe = ctl_may_stop(status, p->server, &p->why);
	} else if (p->action == ACTION_FINISH && unknown) {
		p->why = mem_printf("%s server %" PRIu32 " does not answer, so its release is not known: "
		                    "start it. Once the upgrade is finished, an old release is refused",
		                    server_kind_text(unknown), unknown->id);
	} else if (p->action == ACTION_FINISH) {
		p->safe = true;
		p->why = mem_printf("every server runs the new release; afterwards none can go back");
	} else if (unknown) {
		p->safe = true;
		p->why = mem_printf("the cluster has the newest level, but %s server %" PRIu32 " is away: it "
		                    "is refused if it runs an older release (distcloud status)",
		                    server_kind_text(unknown), unknown->id);
	} else {
		p->safe = true;
		p->why = mem_printf("no server waits for a restart, and the cluster has the newest level");
	}
}

static struct plan make_plan(const struct cluster_status *status)
{
	struct plan p = {.level = (unsigned)status->level, .newest = WIRE_LEVEL};

	FOR_EACH_IN(s, &status->servers)
		p.newest = MAX(p.newest, (unsigned)s->level_known);
	FOR_EACH_IN(s, &status->servers)
		if ((is_old(s, p.newest) || s->old_program) &&
		    (!p.server || rank(status, s) < rank(status, p.server)))
			p.server = s;
	p.action = p.server ? ACTION_RESTART : p.level < p.newest ? ACTION_FINISH : ACTION_NONE;
	judge(status, &p);
	return p;
}

static const char *needs(const struct status_server *server, unsigned newest)
{
	if (server->old_program)
		return "restart";
	if (is_old(server, newest))
		return "package, restart";
	return server->has.version ? "-" : "?";
}

static const char *cell_release(const json_t *row, const char *key UNUSED)
{
	return ctl_release_text(ctl_text(row, "version"), ctl_text(row, "commit"));
}

static const struct column columns[] = {
	{"ID", 6, 2, cell_number, "id"},
	{"KIND", -7, 1, ctl_text, "kind"},
	{"SITE", -14, 1, ctl_text, "site"},
	{"ADDRESS", -22, 1, ctl_text, "addr"},
	{"STATE", -8, 1, ctl_text, "state"},
	{"RELEASE", -16, 1, cell_release, NULL},
	{"NEEDS", 0, 0, ctl_text, "needs"},
	{0},
};

static void print_plan(const struct cluster_status *status, const struct plan *p)
{
	json_t *rows = servers_to_json(&status->servers);

	printf("level:    %u (distcloud %s)%s\n", p->level, level_version(p->level),
	       p->level < p->newest ? "; any server can go back until the upgrade is finished" : "");
	if (p->action == ACTION_RESTART)
		printf("next:     %srestart %s server %" PRIu32 " at %s%s\n",
		       p->server->old_program ? "" : "install the new package, then ",
		       server_kind_text(p->server), p->server->id, p->server->addr,
		       ctl_server_place(p->server));
	else
		printf("next:     %s\n", p->action == ACTION_FINISH ? "distcloud upgrade --finish" : "nothing");
	if (p->action == ACTION_NONE)
		printf("done:     %s\n\n", p->why);
	else
		printf("safe now: %s, %s\n\n", p->safe ? "yes" : "no", p->why);
	for (size_t k = 0; k < status->servers.n; k++)
		json_object_set_new(json_array_get(rows, k), "needs",
		                    json_string(needs(status->servers.at[k], p->newest)));
	table_print_widened(columns, rows, "addr");
	json_decref(rows);
}

static enum ctl_exit show(const struct ctl *c, const struct cluster_status *status, const struct plan *p)
{
	static const char *const action[] = {"none", "restart", "finish"};
	enum ctl_exit code = CTL_OK;

	if (c->json) {
		json_t *o = json_pack("{s:i, s:i, s:o, s:s, s:o?, s:b, s:s}", "level", (int)p->level,
		                      "level_newest", (int)p->newest, "servers",
		                      servers_to_json(&status->servers), "next", action[p->action], "server",
		                      p->server ? json_integer(p->server->id) : NULL, "safe", p->safe, "why",
		                      p->why);

		code = ctl_print_json(o);
		json_decref(o);
	} else {
		print_plan(status, p);
	}
	return code == CTL_OK && !p->safe ? CTL_DEGRADED : code;
}

/* --- finishing --- */

#define CANNOT "the upgrade cannot be finished: "

/* True, with a message, if a server is known to run the old release. */
static bool say_old(const struct cluster_status *status, unsigned newest)
{
	char *ids = NULL;

	FOR_EACH_IN(s, &status->servers)
		if (is_old(s, newest)) {
			char *more = mem_printf("%s%s%" PRIu32, ids ? ids : "", ids ? ", " : "", s->id);

			mem_free(ids);
			ids = more;
		}
	if (!ids)
		return false;
	fail(CANNOT "the old release still runs on server %s; distcloud upgrade says what to do next", ids);
	mem_free(ids);
	return true;
}

/* A new leader has to hear every server first. */
static int order_level(struct ctl *c, json_t **reply)
{
	const nsec_t end = clock_boottime() + c->timeout;
	int rc;

	while ((rc = ctl_ask_leader(c, "upgrade-finish", NULL, reply)) == -EREMOTEIO &&
	       json_is_true(json_object_get(*reply, "again")) && clock_boottime() < end) {
		json_decref(*reply);
		ask_pause(c->ask, ASK_AGAIN_AFTER);
	}
	return rc;
}

static void say_finished(const struct cluster_status *status, const json_t *reply)
{
	const unsigned level = (unsigned)ctl_number(reply, "level");
	const struct status_server *unknown = first_unknown(status);

	if (!json_is_true(json_object_get(reply, "changed"))) {
		printf("nothing to do: the cluster is at level %u already\n", level);
		return;
	}
	printf("the cluster is at level %u (distcloud %s); older releases are refused from now on\n", level,
	       level_version(level));
	if (unknown)
		printf("%s server %" PRIu32 " did not answer: make sure that its machine has the new package\n",
		       server_kind_text(unknown), unknown->id);
}

static enum ctl_exit finish(struct ctl *c, const struct cluster_status *status, const struct plan *p)
{
	enum ctl_exit code = CTL_FAILED;
	json_t *reply = NULL;
	int rc;

	if (p->level < p->newest && say_old(status, p->newest))
		return CTL_FAILED;
	rc = order_level(c, &reply);
	if (rc == -EREMOTEIO) {
		fail(CANNOT "%s", ctl_text(reply, "error"));
	} else if (rc == 0 && c->json) {
		code = ctl_print_json(reply);
	} else if (rc == 0) {
		say_finished(status, reply);
		code = CTL_OK;
	}
	json_decref(reply);
	return code;
}

static const struct command_option option_finish = {.name = "finish"};

static enum ctl_exit ctl_upgrade(struct ctl *c, const char *unused UNUSED)
{
	struct cluster_status *status = ctl_get_status(c);
	enum ctl_exit code;
	struct plan plan;

	if (!status)
		return CTL_FAILED;
	ctl_complete_problems(c, status);
	ctl_add_releases(c, status);
	plan = make_plan(status);
	code = ctl_has(c, &option_finish) ? finish(c, status, &plan) : show(c, status, &plan);
	mem_free(plan.why);
	status_free(status);
	return code;
}

static const char upgrade_help[] =
	"usage: distcloud upgrade [--finish]\n\n"
	"Shows the cluster's level, which release each server runs, the next step of an upgrade, and whether\n"
	"it is safe now; exit code 1 if it is not. It restarts nothing. --finish raises the level once every\n"
	"server runs the new release; no server can go back afterwards.\n"
	"See how-to/upgrade.md in the manual.\n";

const struct command command_upgrade = {
	.words = "upgrade",
	.summary = "who runs which release, and what to restart next; --finish ends it",
	.help = upgrade_help,
	.options = OPTIONS(&option_finish),
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_upgrade,
};
