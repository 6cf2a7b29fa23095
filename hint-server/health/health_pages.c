/* Pages that are bad on every replica, by the core servers' reports. */
#include "common/base/mem.h"
#include "hint-server/health/health.h"

#include <stdlib.h>

#define FILES_NAMED_MAX 20u

static int by_place(const void *a, const void *b)
{
	const struct report_page *x = a, *y = b;

	if (x->ino != y->ino)
		return x->ino < y->ino ? -1 : 1;
	if (x->block != y->block)
		return x->block < y->block ? -1 : 1;
	return (x->page > y->page) - (x->page < y->page);
}

/* Each page once for every server that has found it bad, sorted; mem_free() it. NULL: there is none.
 * The last report of a dead server counts, since its death mends nothing. The others show an overwrite. */
static struct report_page *collect(struct hint *h, size_t *n)
{
	struct report_page *all = NULL;
	struct catalog_server s = {0};
	struct hint_report r;

	*n = 0;
	while (catalog_server_next(h->catalog, s.id, &s)) {
		if (s.kind != SERVER_CORE || !report_of(h, s.id, &r) || !r.details->bad_pages ||
		    (!r.recent && hint_server_state(h, &s) == SERVER_DRAINED))
			continue;
		all = mem_resize(all, *n + r.details->bad_pages, sizeof(*all));
		memcpy(all + *n, r.details->bad_page, r.details->bad_pages * sizeof(*all));
		*n += r.details->bad_pages;
	}
	if (all)
		qsort(all, *n, sizeof(*all), by_place);
	return all;
}

/* An attribute record is never lost: a recovery makes a new one. Nor is an intent log, which only
 * repeats writes. */
static bool judge_page(struct hint *h, struct cluster_status *status, const struct report_page *p,
                       size_t servers)
{
	char path[HEALTH_PATH_BYTES];
	struct catalog_inode i;

	if (p->block >= BLOCK_LOG || !catalog_inode(h->catalog, p->ino, &i) ||
	    servers < slots_count(slots_used(health_file_sites(h, &i, (uint16_t[SLOTS]){0}))))
		return false;
	PROBLEM_ADD(status, PAGES_LOST, .ino = p->ino, .name = health_path(h, p->ino, path),
	            .n = (p->block << i.fields.block_shift) + (uint64_t)p->page * PAGE_BYTES);
	return true;
}

void health_judge_pages(struct hint *h, struct cluster_status *status)
{
	size_t n, same;
	struct report_page *all = collect(h, &n);
	uint64_t named = 0;
	unsigned files = 0;

	for (size_t i = 0; i < n && files < FILES_NAMED_MAX; i += same) {
		for (same = 1; i + same < n && by_place(&all[i], &all[i + same]) == 0; same++)
			continue;
		if (all[i].ino != named && judge_page(h, status, &all[i], same)) {
			named = all[i].ino;
			files++;
		}
	}
	mem_free(all);
}
