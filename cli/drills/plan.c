/* Which servers a drill breaks, and all reasons why it must not. */
#include "cli/drills/private.h"

#include "cli/rpc/machines.h"
#include "common/wire/level.h"

#include <unistd.h>

#define LENGTH_LEAST_MS 5000u /* the cluster has to notice it */
#define LENGTH_USUAL_MS 30000u
#define STALL_USUAL_MS 5000u
#define DATA_SITES 3u

const struct command_option option_drill_site = {.name = "site", .has_value = true};
const struct command_option option_server = {.name = "server", .has_value = true};
const struct command_option option_fault = {.name = "fault", .has_value = true};
const struct command_option option_length = {.name = "length", .has_value = true};
const struct command_option option_stall = {.name = "stall", .has_value = true};

/* --- settings --- */

/* 0: it is no duration. */
static uint64_t ms_of(const char *text)
{
	nsec_t time;

	return time_parse(text, &time) ? (uint64_t)(time / NSEC_MSEC) : 0;
}

const char *settings_check(const struct ctl *c)
{
	const char *server = ctl_value(c, &option_server), *fault = ctl_value(c, &option_fault);
	const char *length = ctl_value(c, &option_length), *stall = ctl_value(c, &option_stall);

	if (ctl_values(c, &option_server, NULL, 0) + ctl_values(c, &option_drill_site, NULL, 0) > 1)
		return "a drill has one --server or one --site";
	if (server && !machine_parse_id(server))
		return "--server takes the number of a core or hint server";
	if (fault && strcmp(fault, "pause") != 0 && strcmp(fault, "kill") != 0)
		return "--fault takes pause or kill";
	if (length && (ms_of(length) < LENGTH_LEAST_MS || ms_of(length) > LENGTH_MOST_MS))
		return "--length takes a duration from 5s to 2min";
	return stall && !ms_of(stall) ? "--stall takes a duration such as 500ms or 5s" : NULL;
}

struct drill_settings settings_given(const struct ctl *c, const struct drill_settings *base)
{
	const char *site = ctl_value(c, &option_drill_site), *server = ctl_value(c, &option_server);
	const char *fault = ctl_value(c, &option_fault), *length = ctl_value(c, &option_length);
	const char *stall = ctl_value(c, &option_stall);
	struct drill_settings o = {.fault = "pause", .length_ms = LENGTH_USUAL_MS,
	                           .stall_limit_ms = STALL_USUAL_MS};

	if (base)
		o = *base;
	if (site || server) {
		FIELD_CLEAR(&o, site);
		FIELD_CLEAR(&o, server);
	}
	if (site)
		FIELD_SET(&o, site, site);
	if (server)
		FIELD_SET(&o, server, machine_parse_id(server));
	if (fault)
		FIELD_SET(&o, fault, fault);
	if (length)
		FIELD_SET(&o, length_ms, ms_of(length));
	if (stall)
		FIELD_SET(&o, stall_limit_ms, ms_of(stall));
	return o;
}

/* --- the cluster --- */

static bool find_mount(const struct ctl *c, struct drill_plan *p)
{
	static struct config server;
	char file[CONFIG_PATH_MAX], why[512];

	for (const struct config_here *here = c->config->here; here < c->config->here + c->config->servers;
	     here++) {
		config_find_file(c->config_path, here->name, file);
		if (here->kind != SERVER_ACCESS ||
		    config_load_server(&server, file, here->name, 0, why, sizeof(why)) < 0 || !server.mount[0])
			continue;
		p->access = here->id;
		memcpy(p->mount, server.mount, sizeof(p->mount));
		return true;
	}
	return fail_into(p->why, "this machine does not mount the datastore by its [machine], so it cannot "
	                 "measure: use another one");
}

static bool is_upgraded(const struct cluster_status *status)
{
	const uint64_t level = status->level;

	FOR_EACH_IN(s, &status->servers)
		if (s->level_known > level || s->old_program)
			return false;
	return level >= WIRE_LEVEL;
}

static bool cluster_allows(const struct cluster_status *status, char why[WHY_BYTES])
{
	const uint64_t sites = status->sites;

	if (!is_upgraded(status))
		return fail_into(why, "an upgrade is not finished; distcloud upgrade says what to do next");
	if (status->drill.has.running)
		return fail_into(why, "another drill is running, from %s", status->drill.running.outline.host);
	if (sites < DATA_SITES)
		return fail_into(why, "it needs three sites with data, and the cluster has %" PRIu64, sites);
	if (!status->healthy)
		return fail_into(why, "the cluster is not healthy: %s",
		                 status->problems.n > 0 ? status->problems.at[0]->text : "");
	FOR_EACH_IN(o, &status->servers)
		if (o->state == SERVER_DRAINING)
			return fail_into(why, "core server %" PRIu32 " is being drained", o->id);
	FOR_EACH_IN(check, &status->checks)
		if (check->code == PROBLEM_VOTES_CHANGING)
			return fail_into(why, "%s", check->text);
	return true;
}

/* --- the targets --- */

static const struct status_home *home_around(const struct cluster_status *status, uint64_t server)
{
	const char *site = status_lookup(status, server)->site;

	FOR_EACH_IN(home, &status->durability.homes)
		for (unsigned k = 0; k < home->servers.n; k++)
			if (strcmp(status_lookup(status, home->servers.at[k])->site, site) == 0)
				return home;
	return NULL;
}

bool is_in_a_home(const struct cluster_status *status, uint64_t server)
{
	return home_around(status, server) != NULL;
}

/* A leader of 0.3.0 names no path. */
static bool refuse_home(const char *site, const char *path, char why[WHY_BYTES])
{
	return fail_into(why,
	                 "%s is a home of local durability%s%.160s, which bars the whole site from drills: "
	                 "choose a target elsewhere with --site or --server, or run distcloud durability "
	                 "set PATH default for each path that distcloud durability show has there", site,
	                 *path ? " for " : "", path);
}

static bool keeps_majority(const struct cluster_status *status, const struct server_list *targets)
{
	unsigned votes = 0, left = 0;

	FOR_EACH_IN(v, &status->votes) {
		const bool vote = v->vote;

		votes += vote;
		left += vote && !servers_find(targets, v->id);
	}
	return left > votes / 2;
}

/* ok-to-stop also says yes to a stop that can never be harmless. Nobody has to have a drill. */
static bool targets_allow(const struct cluster_status *status, const struct server_list *targets,
                          char why[WHY_BYTES])
{
	char *verdict;
	const bool ok = ctl_may_stop_all(status, targets, &verdict) || fail_into(why, "%s", verdict);

	mem_free(verdict);
	if (!ok)
		return false;
	if (!keeps_majority(status, targets))
		return fail_into(why, "the other hint servers have no majority of the votes");
	FOR_EACH_IN(s, targets) {
		const struct status_home *home = home_around(status, s->id);
		const char *site = s->site, *narrow = status_narrow_project(status, site);

		if (home)
			return refuse_home(site, home->path, why);
		if (s->kind == SERVER_CORE && *narrow)
			return fail_into(why, "project %s has fewer than three sites, and needs %s", narrow,
			                 site);
	}
	return true;
}

bool drill_is_breakable(const struct status_server *server)
{
	return server->kind != SERVER_ACCESS && state_is_in_service(server->state);
}

static bool choose_named(const struct drill_settings *settings, struct drill_plan *p)
{
	const char *site = settings->site;

	FOR_EACH_IN(s, &p->status->servers)
		if (drill_is_breakable(s) &&
		    (settings->has.site
		             ? strcmp(s->site, ctl_shown(site)) == 0 || strcmp(s->site, site) == 0
		             : s->id == settings->server))
			LIST_APPEND(ctl_arena(), &p->targets, s);
	if (p->targets.n > 0)
		return targets_allow(p->status, &p->targets, p->why);
	if (settings->has.site)
		return fail_into(p->why, "no site %s has core or hint servers; see distcloud site list", site);
	return fail_into(p->why, "%" PRIu64 " is no core or hint server in use; see distcloud server list",
	                 settings->server);
}

/* The one that may be broken and comes next after the last drill's, by their ids. */
static bool choose_next(struct drill_plan *p)
{
	const struct number_list *last = &p->status->drill.last.outline.targets;
	const server_id_t after = last->n > 0 ? (server_id_t)last->at[0] : 0;
	struct status_server *best = NULL;

	FOR_EACH_IN(s, &p->status->servers) {
		struct server_list one = status_only(p->status, s->id);

		if (drill_is_breakable(s) && targets_allow(p->status, &one, p->why) &&
		    (!best || (server_id_t)(s->id - after - 1) < (server_id_t)(best->id - after - 1)))
			best = s;
	}
	if (!best)
		return false;
	p->why[0] = '\0';
	LIST_APPEND(ctl_arena(), &p->targets, best);
	return true;
}

static void describe(const struct drill_settings *settings, struct drill_plan *p)
{
	const struct status_server *first = p->targets.n > 0 ? p->targets.at[0] : NULL;
	const char *fault = settings->fault;
	char what[WHY_BYTES];

	if (settings->has.site)
		fail_into(what, "%s of the core and hint servers in %s", fault, settings->site);
	else if (first)
		fail_into(what, "%s of %s server %" PRIu32 "%s", fault, server_kind_text(first), first->id,
		          ctl_server_place(first));
	else
		fail_into(what, "%s of a server", fault);
	snprintf(p->what, sizeof(p->what), "%.199s", what);
}

/* --- the whole --- */

bool drill_plan(struct ctl *c, const struct drill_settings *settings, struct drill_plan *p)
{
	bool good;

	*p = (struct drill_plan){0};
	(void)gethostname(p->host, sizeof(p->host) - 1);
	p->host[strcspn(p->host, ".")] = '\0';
	p->status = ctl_get_status(c);
	if (p->status)
		ctl_add_releases(c, p->status);
	good = (p->status || fail_into(p->why, "the leader does not answer")) &&
	       cluster_allows(p->status, p->why) && find_mount(c, p) &&
	       (settings->has.site || settings->has.server ? choose_named(settings, p) : choose_next(p));
	describe(settings, p);
	return good;
}

bool drill_wake(struct ctl *c, const struct status_server *server, char why[WHY_BYTES])
{
	const server_id_t id = server->id;
	struct admin_refusal refusal;
	const int rc = CALL_AT(c->ask, id, server->addr, id, LEADER_WITHIN, drill_wake, NULL,
	                       &(struct no_fields){0}, &refusal);

	if (rc == -EREMOTEIO)
		fail_into(why, "%s server %" PRIu32 "%s takes no part in drills (%s); run systemctl start "
		          "distcloud-fault.socket there", server_kind_text(server), id,
		          ctl_server_place(server), refusal.error);
	else if (rc < 0)
		fail_into(why, "%s server %" PRIu32 "%s does not answer this machine", server_kind_text(server),
		          id, ctl_server_place(server));
	return rc == 0;
}
