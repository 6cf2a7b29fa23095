/* What the cluster's shape is worth, in words: what the next failure would cost, which files depend on one
 * site, and which are not yet as safe as new ones. */
#include "common/base/mem.h"
#include "hint-server/health/health.h"

#define FOUR_COPIES(part, without_site) \
	"four copies, two in each of two sites: if one " part " fails, flushes still reach both sites; if a " \
	"site fails, " without_site
#define OTHER_GOES_ON "the other goes on alone with two copies; writes made meanwhile would be lost with it"
#define FSYNC_WAITS "nothing is lost, and fsync waits until it is back"

static const char *describe(struct map_safety n, bool go_on)
{
	if (n.copies == SLOTS && n.machines == SLOTS)
		return go_on ? FOUR_COPIES("machine", OTHER_GOES_ON) : FOUR_COPIES("machine", FSYNC_WAITS);
	if (n.copies == SLOTS)
		return go_on ? FOUR_COPIES("disk", OTHER_GOES_ON) : FOUR_COPIES("disk", FSYNC_WAITS);
	if (n.copies <= 1)
		return n.copies ? "one copy: if this disk fails, everything is lost"
		                : "no copy: there is no core server";
	if (n.sites == SITES_WANTED)
		return "three copies in three sites: if one site fails, nothing is lost and the others go on";
	if (n.sites == 2 && go_on)
		return "copies in two sites: if one fails, the other goes on alone; writes made while a site "
		       "is away would be lost with the other site";
	if (n.sites == 2)
		return "copies in two sites: if one fails, nothing is lost, and fsync waits until it is back";
	if (n.machines == 1)
		return n.copies == 2 ? "two copies on one machine: if a disk fails, fsync waits; if this "
		                       "machine is lost, everything is lost"
		                     : "three copies on one machine: one disk may fail; if this machine is "
		                       "lost, everything is lost";
	if (n.machines == 2)
		return "copies on two machines in one site: if one fails, nothing is lost, and fsync waits "
		       "until it is back; if the site is lost, everything is lost";
	return "three copies on three machines in one site: one machine may fail; if the site is lost, "
	       "everything is lost";
}

/* Below LEVEL_QUORUMS the map knows no machines, and a file has three copies or none. */
/* Only a cluster with exactly two data sites lets one go on alone. */
const char *safety_in(struct hint *h, uint64_t sites)
{
	const struct map *map = catalog_map(h->catalog);

	return describe(map_safety_in(map, sites),
	                catalog_policy(h->catalog).go_on && sites_with_cores(map) == 2);
}

static const char *describe_now(struct hint *h, struct map_safety n)
{
	if (catalog_level(h->catalog) < LEVEL_QUORUMS && n.copies < SITES_WANTED)
		return "no file can be stored until there are three core servers, or the upgrade is finished";
	if (catalog_level(h->catalog) < LEVEL_QUORUMS && n.sites == 1)
		return "all core servers are in one site: both copies of a flush may be on one machine";
	return describe(n, catalog_policy(h->catalog).go_on);
}

char *safety_drain_costs(struct hint *h, server_id_t server, uint16_t site, server_id_t replaced_by,
                         bool *by_silence)
{
	const struct map *map = catalog_map(h->catalog);
	const struct map_server *one = map_find_server(map, server);
	const struct map_safety now = map_safety(map), then = catalog_safety_without(h->catalog, server, site);
	const struct map_safety had = replaced_by ? catalog_safety_without(h->catalog, replaced_by, 0) : now;
	const bool go_on = catalog_policy(h->catalog).go_on;

	*by_silence = false;
	if (!h->leader->ready || catalog_level(h->catalog) < LEVEL_QUORUMS || then.copies == 0)
		return NULL;
	if (one && had.copies == SLOTS && then.sites == 2 && then.copies < SLOTS)
		return mem_printf("files would have three copies instead of four, and only one in %s",
		                  hint_site_name(h, one->site));
	if (one && had.copies == SLOTS && then.sites == 2 && then.machines < had.machines)
		return mem_printf("both copies in %s would be on one machine", hint_site_name(h, one->site));
	if (then.sites < had.sites || then.machines < had.machines || then.copies < had.copies)
		return mem_printf("files would have %s", describe(then, go_on));
	*by_silence = true;
	if (one && (now.sites == 2 ? !go_on : now.sites == 1 && now.machines == 2) &&
	    evidence_silent(h, one, SILENT_AFTER) && !four_copies_can_spare(h, one))
		return mem_printf("core server %u does not answer, so until its files have moved, their "
		                  "flushes would be confirmed on one %s", server,
		                  now.sites == 2 ? "site" : "machine");
	if (one && evidence_silent(h, one, SILENT_AFTER) && moves_may_need(h, server))
		return mem_printf("core server %u does not answer, so flushes of files that are still gaining "
		                  "copies might be confirmed on one site or disk", server);
	return NULL;
}

/* --- one site alone --- */

static bool is_away(struct hint *h, uint16_t site)
{
	const uint16_t verdict = catalog_policy(h->catalog).verdict;

	return h->leader->elected &&
	       ((verdict && verdict != site) || evidence_site_silent(h, site, 2 * SILENT_AFTER));
}

/* `other`: the second data site, if there are two. */
static void judge_alone(struct hint *h, uint16_t site, uint16_t other, uint64_t n,
                        struct cluster_status *status)
{
	const char *name = hint_site_name(h, site);

	if (is_away(h, site))
		PROBLEM_ADD(status, ALONE_SITE_DOWN, .site = name, .n = n);
	else if (other && is_away(h, other))
		PROBLEM_ADD(status, ALONE_OTHER_DOWN, .site = name, .n = n, .other = hint_site_name(h, other));
	else
		PROBLEM_ADD(status, ALONE, .site = name, .n = n);
}

static uint64_t judge_sites_alone(struct hint *h, struct cluster_status *status)
{
	const struct map *map = catalog_map(h->catalog);
	uint16_t two[2];
	const bool are_two = catalog_two_sites(h->catalog, two);
	uint64_t all = 0;

	for (unsigned i = 0; i < map->sites; i++) {
		const uint16_t site = map->site[i].id;
		const uint64_t n = catalog_files_alone(h->catalog, site);

		if (n == 0)
			continue;
		LIST_NEW(status->arena, &status->alone_by_site, .name = status_keep(status, map->site[i].name),
		         .value = n);
		judge_alone(h, site, are_two ? two[two[0] == site] : 0, n, status);
		all += n;
	}
	status->has.alone_by_site = true;
	return all;
}

static void judge_link_checks(struct hint *h, struct cluster_status *status)
{
	uint16_t two[2];

	if (!catalog_policy(h->catalog).go_on || !catalog_two_sites(h->catalog, two))
		return;
	for (unsigned i = 0; i < 2; i++)
		if (!links_checked(h, two[i]))
			PROBLEM_ADD(status, LINK_UNCHECKED, .name = hint_site_name(h, two[i]));
}

void safety_judge_verdict(struct hint *h, struct cluster_status *status)
{
	const uint16_t verdict = catalog_policy(h->catalog).verdict;
	uint16_t two[2];

	if (verdict && catalog_two_sites(h->catalog, two))
		PROBLEM_ADD(status, LINK_CUT, .name = hint_site_name(h, two[0]),
		            .other = hint_site_name(h, two[1]), .detail = hint_site_name(h, verdict));
}

/* --- the policy --- */

struct cluster_policy policy_describe(struct hint *h, struct arena *a, struct catalog_policy policy)
{
	uint16_t two[2];
	const bool applies = catalog_two_sites(h->catalog, two);
	struct cluster_policy out = {
		.alone = policy.go_on ? ALONE_POLICY_GO_ON : ALONE_POLICY_WAIT,
		.prefer = arena_text(a,
	                             hint_site_name(h, applies ? two[policy.prefer == two[1]] : policy.prefer)),
		.verdict = arena_text(a, hint_site_name(h, policy.verdict)),
		.applies = applies,
		.compression = policy.compress ? COMPRESSION_POLICY_ON : COMPRESSION_POLICY_OFF,
	};

	if (catalog_level(h->catalog) >= LEVEL_POLICY_TIMES) {
		FIELD_SET(&out, scrub_every_s, policy.time[POLICY_SCRUB_EVERY].seconds);
		FIELD_SET(&out, rebuild_after_s, policy.time[POLICY_REBUILD_AFTER].seconds);
		FIELD_SET(&out, trash_s, policy.time[POLICY_TRASH].seconds);
	}
	if (catalog_level(h->catalog) >= LEVEL_FOUR_COPIES)
		four_copies_describe(h, a, catalog_map(h->catalog)->four_copies, &out);
	if (catalog_level(h->catalog) >= LEVEL_RELAYS)
		FIELD_SET(&out, links, policy.links == LINKS_PAIRS    ? LINKS_POLICY_PAIRS
		                       : policy.links == LINKS_DIRECT ? LINKS_POLICY_DIRECT
		                                                      : LINKS_POLICY_UPLINK);
	return out;
}

/* --- the sum --- */

static void judge_growth(struct hint *h, struct cluster_status *status)
{
	const struct moves *m = &h->leader->jobs.moves;
	const bool gain_fourth = map_has_four_copies(catalog_map(h->catalog)) && !moves_have_four_copies(h);

	FIELD_SET(status, files_growing,
	          m->left.grow + m->left.ungrown + (gain_fourth ? m->left.files : m->left.gaining));
	if (status->files_growing)
		PROBLEM_ADD(status, FILES_GROWING, .n = status->files_growing);
	else if (h->leader->elected && m->counted != catalog_map(h->catalog)->version &&
	         catalog_may_grow(h->catalog))
		PROBLEM_ADD(status, FILES_UNCOUNTED);
}

/* For each site, a project that uses it and has fewer sites than the cluster gives to other files. */
static void add_narrow_projects(struct hint *h, struct cluster_status *status, unsigned sites)
{
	const struct map *map = catalog_map(h->catalog);
	struct catalog_project p;

	for (const struct map_rule *r = map->rule; r < map->rule + map->rules; r++) {
		if (map_safety_in(map, r->sites).sites >= sites || !catalog_project(h->catalog, r->project, &p))
			continue;
		for (const struct map_site *s = map->site; s < map->site + map->sites; s++) {
			struct site_project *entry = MAP_FIND(&status->narrow_projects, s->name);

			if (!(r->sites >> (s->id - 1) & 1))
				continue;
			if (!entry)
				entry = LIST_NEW(status->arena, &status->narrow_projects,
				                 .site = status_keep(status, s->name));
			entry->project = status_keep(status, p.name);
		}
	}
	status->has.narrow_projects = true;
}

/* Copies serve nobody without a majority of the votes. Returns what has to follow the shape's promise. */
static const char *votes_caveat(struct hint *h, struct map_safety n, struct arena *a)
{
	const struct map *map = catalog_map(h->catalog);
	const char *needed = NULL;
	unsigned votes = 0;

	FOR_EACH_VOTER(h, v)
		votes += v->vote;
	if (votes == 1)
		return ". One machine has the only vote: while it is down nothing is served, and with its "
		       "catalog all names are lost";
	for (const struct map_site *s = map->site; n.sites > 1 && s < map->site + map->sites; s++) {
		unsigned others = 0;

		FOR_EACH_VOTER(h, v)
			others += v->vote && hint_voter_site(h, v) != s->id;
		if (others <= votes / 2)
			needed = needed ? arena_printf(a, "%s or %s", needed, s->name) : s->name;
	}
	return needed ? arena_printf(a, ". Without %s too few votes are left, and nothing is served", needed)
	              : "";
}

/* What the next failure costs is less than the shape promises while anything is amiss with the data. A stall
 * takes no copy away: if its file lacks one, that is a problem of its own. */
static char *sum_up(struct hint *h, struct map_safety n, const struct status_problem_list *problems,
                    const char *caveat)
{
	const char *shape = describe_now(h, n), *first = NULL;

	FOR_EACH_IN(p, problems) {
		if (*p->site)
			return mem_printf("%s; if %s is lost now, those writes are lost", p->text, p->site);
		if (!first && !problem_is_stall(p) && (p->about == ABOUT_DATA || p->about == ABOUT_PLACEMENT))
			first = p->text;
	}
	return mem_printf("%s%s%s%s%s", shape, health_local_exception(h, 0),
	                  first ? ". At present it is less: " : "", first ? first : "", caveat);
}

static void judge_four_copies(struct hint *h, struct cluster_status *status, unsigned files_max)
{
	uint16_t two[2];

	four_copies_judge(h, status);
	if (!catalog_two_sites(h->catalog, two) || is_away(h, two[0]) == is_away(h, two[1]))
		return;
	const char *outlook = four_copies_judge_alone(h, status, two[is_away(h, two[0])], files_max);

	STATUS_SET_TEXT(status, status, safety, arena_printf(status->arena, "%s%s", status->safety, outlook));
}

void safety_judge(struct hint *h, struct cluster_status *status, unsigned files_max)
{
	const struct map_safety n = map_safety(catalog_map(h->catalog));
	const char *caveat = votes_caveat(h, n, status->arena);
	char *text;

	FIELD_SET(status, files_alone, judge_sites_alone(h, status));
	judge_link_checks(h, status);
	judge_growth(h, status);
	if (n.sites == 1 || n.sites == 2)
		PROBLEM_ADD(status, FEW_SITES,
		            .detail = arena_printf(status->arena, "%s%s", describe_now(h, n), caveat));
	text = sum_up(h, n, &status->problems, caveat);
	STATUS_SET_TEXT(status, status, safety, text);
	mem_free(text);
	if (n.copies == SLOTS)
		judge_four_copies(h, status, files_max);
	add_narrow_projects(h, status, n.sites);
	FIELD_SET(status, copies, n.copies);
	FIELD_SET(status, machines, n.machines);
	FIELD_SET(status, sites, n.sites);
	FIELD_SET(status, policy, policy_describe(h, status->arena, catalog_policy(h->catalog)));
}
