/* Problems of the stored data: replicas that lag, space, sites, and where files lie. */
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "hint-server/quorum/admin/health.h"
#include "hint-server/quorum/admin/private.h"

#define ATTENTION_PART 20 /* "nearly full" means less than one part in so many left */

bool health_serves(const char *state)
{
	return strcmp(state, "up") == 0 || strcmp(state, "draining") == 0 || strcmp(state, "drained") == 0;
}

static void judge_repairs(struct hint *h, json_t *list)
{
	struct problem p = {ABOUT_DATA, .remedy = "wait; if the number does not fall, mend the other problems"};
	struct catalog_server s = {0};
	uint64_t stale = 0;

	while (catalog_server_next(h->catalog, s.id, &s)) {
		const struct sess *sess = sessions_of_server(h, s.id);

		stale += sess ? sess->stats.stale_blocks : 0;
	}
	if (stale)
		health_add(list, &p, "%" PRIu64 " %s for repair", stale,
		           stale == 1 ? "block waits" : "blocks wait");
	p.remedy = "wait";
	if (catalog_refilling(h->catalog))
		health_add(list, &p, "the files of a new disk are being looked up");
}

/* Reported before writers get errors, for those who only look at exit codes. */
static void judge_space(struct hint *h, json_t *list)
{
	struct problem p = {ABOUT_SPACE, .remedy = "add space or core servers, or delete files"};
	struct catalog_server s = {0};

	while (catalog_server_next(h->catalog, s.id, &s)) {
		const struct sess *sess = sessions_of_server(h, s.id);
		bool needed = s.kind == SERVER_CORE && !(s.flags & CATALOG_SERVER_DRAINED);
		char *low = sess && needed ? space_low(sess, ATTENTION_PART) : NULL;

		p.server = s.id;
		if (low)
			health_add(list, &p, "%s", low);
		mem_free(low);
	}
}

static bool site_serves(struct hint *h, uint16_t site)
{
	struct catalog_server s = {0};
	bool cores = false;

	while (catalog_server_next(h->catalog, s.id, &s)) {
		if (s.kind != SERVER_CORE || s.site != site)
			continue;
		if (health_serves(hint_server_state(h, &s)))
			return true;
		cores = true;
	}
	return !cores;
}

/* A flush needs two sites of its file, unless the file has only one. */
static void judge_sites(struct hint *h, json_t *list)
{
	const struct problem p = {ABOUT_DATA, .remedy = "bring the core servers of a site back"};
	const struct map *map = catalog_map(h->catalog);
	char *names = NULL, *old;
	unsigned n = 0;

	for (unsigned i = 0; i < map->sites; i++) {
		if (site_serves(h, map->site[i].id))
			continue;
		old = names;
		names = old ? mem_printf("%s, %s", old, map->site[i].name)
		            : mem_printf("%s", map->site[i].name);
		mem_free(old);
		n++;
	}
	if (n >= 2)
		health_add(list, &p, "files with two replicas in %s wait", names);
	else if (n == 1 && sites_with_cores(map) == 2 && catalog_policy(h->catalog).go_on)
		health_add(list, &p, "%s does not serve: new writes have no second site", names);
	else if (n == 1 && sites_with_cores(map) == 2)
		health_add(list, &p, "every fsync waits for %s, since a flush needs two sites", names);
	mem_free(names);
}

static void judge_files(const json_t *files, json_t *list, bool three)
{
	const long long stale = json_integer_value(json_object_get(files, "stale"));
	const long long unclean = json_integer_value(json_object_get(files, "unclean"));
	const long long lost = json_integer_value(json_object_get(files, "lost"));
	struct problem p = {ABOUT_DATA, .remedy = "wait; if the number does not fall, mend the other problems"};

	if (stale)
		health_add(list, &p, "%lld files have a stale replica", stale);
	p.remedy = "wait, or open them";
	if (unclean)
		health_add(list, &p, "%lld files wait for recovery", unclean);
	p.remedy = "bring a lost disk back; if that is impossible, distcloud file recover PATH says what is "
	           "left";
	if (lost)
		health_add(list, &p, "%lld files lost %s (distcloud file recover)", lost,
		           three ? "two of their three disks" : "the disks that had their newest data");
}

/* Each call goes on where the last found nothing, until they have looked as far as `status` does. */
static void count_crowded_briefly(struct hint *h, json_t *files, unsigned files_max,
                                  struct catalog_crowded *out)
{
	struct admin_term *t = &h->leader->admin;

	catalog_count_crowded(h->catalog, t->uncrowded_to, files_max, out);
	if (out->files || !out->more || t->uncrowded + files_max >= FILES_COUNTED_MAX)
		return;
	t->uncrowded_to = out->last;
	t->uncrowded += files_max;
	admin_put_bool(files, "partial", true);
}

static void judge_placement(struct hint *h, json_t *files, json_t *list, unsigned files_max)
{
	const struct map *map = catalog_map(h->catalog);
	struct problem p = {ABOUT_PLACEMENT, .remedy = "format and start more core servers"};
	struct catalog_crowded crowded = {0};

	if (catalog_level(h->catalog) >= LEVEL_QUORUMS) { /* safety.c */
		admin_put(files, "crowded",
		          sites_with_cores(map) >= REPLICAS ? h->leader->jobs.moves.left.grow : 0);
		if (map->servers == 0)
			health_add(list, &p, "no file can be stored: there is no core server");
		return;
	}
	if (map->servers < REPLICAS)
		health_add(list, &p, "no file can be stored: a file needs %u core servers, and there are %u",
		           REPLICAS, map->servers);
	if (sites_with_cores(map) >= REPLICAS && files_max < FILES_COUNTED_MAX)
		count_crowded_briefly(h, files, files_max, &crowded);
	else if (sites_with_cores(map) >= REPLICAS)
		catalog_count_crowded(h->catalog, 0, files_max, &crowded);
	admin_put(files, "crowded", crowded.files);
	p.ino = crowded.first;
	p.remedy = "they were made before the third site had a core server: they move by themselves once "
	           "the upgrade is finished";
	if (crowded.files)
		health_add(list, &p,
		           "%s%" PRIu64 " files have two replicas in one site, although there are three "
		                        "sites",
		           crowded.more ? "at least " : "", crowded.files);
}

void health_judge_data(struct hint *h, json_t *files, json_t *problems, unsigned files_max)
{
	judge_repairs(h, problems);
	judge_space(h, problems);
	judge_sites(h, problems);
	judge_files(files, problems, sites_with_cores(catalog_map(h->catalog)) >= REPLICAS);
	judge_placement(h, files, problems, files_max);
}
