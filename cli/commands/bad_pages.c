/* The bad pages that status shows. */
#include "cli/commands/commands.h"
#include "cli/rpc/call.h"
#include "common/admin/verbs/files.h"

static void add_bad(struct ctl *c UNUSED, const struct status_server *server, struct scrub_reply *scrub,
                    void *ctx)
{
	struct cluster_status *status = ctx;

	if (scrub)
		FOR_EACH_IN(page, &scrub->bad)
			LIST_NEW(status->arena, &status->bad_pages, .server = server->id, .at = *page);
}

static size_t servers_with(const struct cluster_status *status, const struct scrub_page *page)
{
	size_t n = 0;

	FOR_EACH_IN(row, &status->bad_pages)
		n += row->at.ino == page->ino && row->at.block == page->block && row->at.page == page->page;
	return n;
}

static bool is_listed(const struct cluster_status *status, uint64_t ino)
{
	FOR_EACH_IN(p, &status->problems)
		if (p->code == PROBLEM_PAGES_LOST && p->ino == ino)
			return true;
	return false;
}

/* Sets `path` and `lost` in the rows of a file. An attribute record is never lost: a recovery makes a new one.
 * One that cannot read an intent log says so. */
static void judge_file(struct ctl *c, struct cluster_status *status, uint64_t ino)
{
	struct file_reply file;
	const bool found = TRY_LEADER(c, file_show, &(struct file_request){.ino = ino}, &file, NULL) == 0;
	const size_t replicas = file.data.sites.n;
	uint64_t at = UINT64_MAX;

	FOR_EACH_IN(row, &status->bad_pages) {
		if (row->at.ino != ino)
			continue;
		row->path = file.path;
		row->has.path = found;
		FIELD_SET(row, lost,
		          replicas && row->at.block < BLOCK_LOG && servers_with(status, &row->at) >= replicas);
		if (row->lost)
			at = MIN(at, row->at.block * file.data.block_bytes + row->at.page * PAGE_BYTES);
	}
	if (at != UINT64_MAX && !is_listed(status, ino))
		PROBLEM_ADD(status, PAGES_LOST, .ino = ino, .name = file.path, .n = at);
}

void ctl_add_bad_pages(struct ctl *c, struct cluster_status *status, uint64_t only)
{
	FIELD_SET(status, bad_pages, (struct status_bad_page_list){0});
	CALL_ALL(c, &status->servers, SERVER_CORE, scrub_report, NULL, add_bad, status);
	FOR_EACH_IN(row, &status->bad_pages)
		if (!row->has.lost && (!only || row->at.ino == only))
			judge_file(c, status, row->at.ino);
}
