/* wait: until guests can start on this machine. distcloud-wait.service runs it before the hypervisors.
 *
 * It never touches the mount, where a call could outlast the limit. The access server's session tells that the
 * catalog answers (common/server/serving.h), and the leader's status that the data is there. */
#include "cli/commands/commands.h"

#include <stdio.h>
#include <unistd.h>

#include "cli/host/system.h"
#include "common/base/clock.h"
#include "common/server/serving.h"

#define LOOK_EVERY (500 * NSEC_MSEC)
#define LEADER_WITHIN (4 * NSEC_SEC)
#define LACK_BYTES 512

#define WAIT_RESULT_FIELDS(X) X(FLAG, ready) X(TEXT, why, DOC("why not"))
SCHEMA(wait_result, WAIT_RESULT_FIELDS);

static PRINTF(2, 3) bool lacks(char lack[LACK_BYTES], const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(lack, LACK_BYTES, fmt, ap);
	va_end(ap);
	return false;
}

/* --- the data --- */

/* A new leader calls all servers up until their sessions run out. Only one that it has heard has a size. */
static bool cores_are_known(const struct server_list *servers, char lack[LACK_BYTES])
{
	FOR_EACH_IN(s, servers)
		if (server_has_data(s) && server_runs(s) && s->total == 0)
			return lacks(lack, "core server %" PRIu32 "%s is not heard yet", s->id,
			             ctl_server_place(s));
	return true;
}

static bool has_logs(const struct cluster_status *status, const struct status_server *core)
{
	FOR_EACH_IN(home, &status->durability.homes)
		if (numbers_have(&home->servers, core->id))
			return true;
	return false;
}

/* A block needs two of its three replicas. They are in three sites, or on three disks of the only one. Of
 * four, one in each site is enough. With local durability, the
 * last commits are in the guest's own site alone. */
static bool cores_suffice(const struct cluster_status *status, server_id_t access, char lack[LACK_BYTES])
{
	const struct server_list *servers = &status->servers;
	const struct status_server *down = NULL;
	const char *own = status_lookup(status, access)->site, *site = NULL;
	struct server_list gone = {0};
	bool one_site = true, any_runs = false;

	FOR_EACH_IN(s, servers) {
		if (!server_has_data(s))
			continue;
		one_site &= !site || strcmp(s->site, site) == 0;
		site = s->site;
		any_runs |= server_runs(s);
		if (!server_runs(s))
			LIST_APPEND(ctl_arena(), &gone, s);
	}
	FOR_EACH_IN(s, &gone) {
		if (down && (one_site || strcmp(s->site, down->site) != 0) &&
		    !ctl_both_sites_keep_a_copy(status, &gone))
			return lacks(lack, "core servers %" PRIu32 " and %" PRIu32 " are down", down->id,
			             s->id);
		if (!any_runs || (strcmp(s->site, own) == 0 && has_logs(status, s)))
			return lacks(lack, "core server %" PRIu32 "%s is down", s->id, ctl_server_place(s));
		down = s;
	}
	return true;
}

/* With two data sites, the policy and the last writes decide whether one is enough. */
static bool policy_allows(const struct cluster_status *status, char lack[LACK_BYTES])
{
	FOR_EACH_IN(p, &status->problems)
		if (p->code == PROBLEM_FLUSHES_WAIT || p->code == PROBLEM_ALONE_SITE_DOWN)
			return lacks(lack, "%s", p->text);
	return true;
}

/* --- the whole --- */

static bool has_session(const struct config *access, char lack[LACK_BYTES])
{
	return serving_until(access->directory) > clock_boottime() ||
	       lacks(lack, "access server %" PRIu32 " does not run, or reaches no majority of the voters",
	             access->id);
}

/* Guests may use any access server of [machine], unless it serves only NFS, or is not meant to run. */
static bool others_have_sessions(const struct ctl *c, char lack[LACK_BYTES])
{
	char file[CONFIG_PATH_MAX], why[512];
	static struct config other;

	for (unsigned i = 0; !c->config->kind && i < c->config->servers; i++) {
		const struct config_here *here = &c->config->here[i];

		if (here->kind != SERVER_ACCESS)
			continue;
		config_find_file(c->config_path, here->name, file);
		if (config_load_server(&other, file, here->name, SERVER_ACCESS, why, sizeof(why)) < 0)
			return lacks(lack, "%s", why);
		if ((other.mount[0] || other.nbd) && !has_session(&other, lack) &&
		    (files_in_use(other.directory) || !service_is_disabled(c->config_path, here->name)))
			return false;
	}
	return true;
}

/* A machine without a certificate for commands has only its sessions to go by. */
static bool answers(struct ctl *c, const struct config *access, char lack[LACK_BYTES])
{
	struct cluster_status *status;
	CTL_ARENA_SCOPE;

	if (!has_session(access, lack) || !others_have_sessions(c, lack))
		return false;
	status = ctl_get_status(c);
	if (!status)
		return ask_blames_cert(ask_reason(c->ask)) || lacks(lack, "the leader does not answer");
	return cores_are_known(&status->servers, lack) && cores_suffice(status, access->id, lack) &&
	       policy_allows(status, lack);
}

/* The one that is called access, or else the first. */
static bool load_access(const struct ctl *c, struct config *out)
{
	const char *name = "access";
	char file[CONFIG_PATH_MAX], why[512];
	bool named = false;

	if (c->config->kind == SERVER_ACCESS) {
		*out = *c->config;
		return true;
	}
	for (unsigned i = 0; i < c->config->servers; i++) {
		const char *its = c->config->here[i].name;

		if (c->config->here[i].kind == SERVER_ACCESS && (!named || strcmp(its, "access") == 0)) {
			name = its;
			named = true;
		}
	}
	config_find_file(c->config_path, name, file);
	return config_load_server(out, file, named ? name : NULL, SERVER_ACCESS, why, sizeof(why)) == 0 ||
	       fail("found no access server of this machine to wait for: %s", why);
}

static enum ctl_exit ctl_wait(struct ctl *c, const char *none UNUSED)
{
	const nsec_t limit = c->timeout, end = clock_boottime() + limit;
	char lack[LACK_BYTES], told[LACK_BYTES] = "";
	static struct config server;
	enum ctl_exit code = CTL_OK;
	bool ready;

	if (!load_access(c, &server))
		return CTL_FAILED;
	if (access(server.directory, R_OK | X_OK) < 0 && errno == EACCES &&
	    !fail("%s: %s; run this as root", ctl_shown(server.directory), err_text(-EACCES)))
		return CTL_FAILED;
	c->timeout = MIN(limit, LEADER_WITHIN);
	while (!(ready = answers(c, &server, lack)) && clock_boottime() < end) {
		if (strcmp(lack, told) != 0)
			ctl_warn("waiting: %s", lack);
		memcpy(told, lack, sizeof(told));
		ask_pause(c->ask, LOOK_EVERY);
	}
	if (c->json)
		code = PRINT_JSON(wait_result,
		                  (&(struct wait_result){.ready = ready, .why = ready ? "" : lack}));
	else if (ready)
		puts("the datastore answers");
	else
		printf("the datastore does not answer after %g s: %s; see distcloud status, and then start "
		       "the guests by hand\n",
		       (double)limit / NSEC_SEC, lack);
	return code == CTL_OK && !ready ? CTL_DEGRADED : code;
}

const struct command command_wait = {
	.words = "wait",
	.effect = COMMAND_READS,
	.summary = "until the datastore answers on this machine, as guests do at boot",
	.help = "usage: distcloud wait [--timeout TIME]\n\n"
		"Waits until this machine's access servers reach a majority of the voters, and enough core\n"
		"servers run for guests to read and commit. distcloud-wait.service runs this at boot, before\n"
		"Proxmox VE and libvirt start guests. Exit code 1 if the time is over first.\n",
	.results = RESULT(wait_result),
	.run = ctl_wait,
};
