/* The trash in the status: its size, why it gives way, kept files that cause problems, and deleted images
 * that are still in use. */
#include "hint-server/health/health.h"
#include "hint-server/health/loss.h"

#define IMAGES_NAMED_MAX 20u

static void judge_images(struct hint *h, struct cluster_status *status, project_t project)
{
	const struct images_in_use *all = &h->leader->jobs.images;
	const struct image_in_use *found[IMAGES_IN_USE_MAX];
	char path[HEALTH_PATH_BYTES];
	unsigned n = 0;

	for (const struct image_in_use *image = all->at; image < all->at + all->n; image++)
		if (project_sees(project, image->ino) && images_in_use_long(h, image))
			found[n++] = image;
	for (unsigned k = 0; k < MIN(n, IMAGES_NAMED_MAX); k++)
		PROBLEM_ADD(status, DELETED_IN_USE, .ino = found[k]->ino,
		            .name = health_former_path(h, found[k]->ino, path),
		            .more = k + 1 == IMAGES_NAMED_MAX ? n - IMAGES_NAMED_MAX : 0);
}

static void judge_causes(struct hint *h, struct cluster_status *status, project_t project)
{
	static const char *const why[] = {
		[TRASH_SPACE] = "a disk had less than 15 % of its space left",
		[TRASH_QUOTA] = "less than 15 % of its quota was left",
		[TRASH_CATALOG] = "the catalog was nearly full",
	};
	struct catalog_project p;
	struct catalog_trash t;
	unsigned told = 0;

	for (unsigned from = project; catalog_trash_from(h->catalog, from, &t); from = t.project + 1u) {
		if (project && t.project != project)
			return;
		if (t.cause == TRASH_QUOTA && catalog_project(h->catalog, t.project, &p))
			PROBLEM_ADD(status, TRASH_OVER_QUOTA, .name = p.name, .detail = why[t.cause]);
		else if (t.cause == TRASH_CROWDED && !(told >> t.cause & 1))
			PROBLEM_ADD(status, TRASH_CROWDED, .n = h->config.trash_entries_max);
		else if ((t.cause == TRASH_SPACE || t.cause == TRASH_CATALOG) && !(told >> t.cause & 1))
			PROBLEM_ADD(status, TRASH_GIVES_WAY, .detail = why[t.cause]);
		told |= 1u << t.cause;
	}
}

/* --- kept files that are in the way --- */

struct culprit {
	uint64_t ino;
	const char *why;
};

static void suspect(struct hint *h, struct culprit *c, project_t project, uint64_t ino, const char *why)
{
	struct catalog_deleted d;

	if (!c->ino && project_sees(project, ino) && catalog_deleted(h->catalog, ino, &d) && d.kept)
		*c = (struct culprit){ino, why};
}

static void judge_culprits(struct hint *h, struct cluster_status *status, project_t project, unsigned most)
{
	const uint64_t first = project ? project_root(project) : 0;
	struct catalog_log log = {.ino = first};
	char path[HEALTH_PATH_BYTES];
	struct culprit c = {0};
	struct catalog_inode i;
	uint64_t ino = first;

	for (unsigned moves = 0; moves < 2; moves++) {
		const struct setback s = stalls_find(h, moves);

		if (s.cause != SETBACK_NONE)
			suspect(h, &c, project, s.ino, moves ? "its move is stalled" : "its repair is stalled");
	}
	FOR_EACH_IN(p, &status->problems)
		if (p->code == PROBLEM_PAGES_LOST)
			suspect(h, &c, project, p->ino, "it has lost pages");
	for (unsigned n = 0; n < most && catalog_damaged_next(h->catalog, ino, &ino); n++)
		suspect(h, &c, project, ino, "it is damaged");
	for (unsigned n = 0; n < most && catalog_any_log_next(h->catalog, log.ino, &log); n++)
		if (takeovers_find(h, &log).state >= LOG_HOME_SILENT)
			suspect(h, &c, project, log.ino, "it waits for its home");
	ino = first;
	for (unsigned n = 0; status->files_lost && n < most && catalog_repair_next(h->catalog, ino, &ino); n++)
		if (catalog_inode(h->catalog, ino, &i) && i.kept && hint_file_lost(h, &i))
			suspect(h, &c, project, ino, "it has lost too many disks");
	if (c.ino)
		PROBLEM_ADD(status, TRASH_IN_THE_WAY, .ino = c.ino, .name = health_former_path(h, c.ino, path),
		            .detail = c.why);
}

void health_judge_trash(struct hint *h, struct cluster_status *status, project_t project, unsigned files_max)
{
	struct catalog_trash sum;

	if (catalog_level(h->catalog) < LEVEL_TRASH)
		return;
	sum = catalog_trash_sum(h->catalog, project);
	FIELD_SET(status, trash_keep_s, catalog_policy(h->catalog).time[POLICY_TRASH].seconds);
	FIELD_SET(status, trash_entries, sum.entries);
	FIELD_SET(status, trash_bytes, sum.pages * PAGE_BYTES);
	judge_images(h, status, project);
	judge_causes(h, status, project);
	if (sum.entries > 0)
		judge_culprits(h, status, project, files_max);
}
