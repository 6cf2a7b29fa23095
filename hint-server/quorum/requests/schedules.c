/* q_schedules: a page of schedules from the catalog as it is (common/wire/listings/schedule_pages.h). */
#include "common/base/mem.h"
#include "hint-server/catalog/path.h"
#include "hint-server/catalog/schedules.h"
#include "hint-server/quorum/requests/private.h"

#define PATH_BYTES 4096
#define ENTRIES_OF_PATH 100000u /* looked at, for one path */
#define WORK_OF_PAGE 20000u     /* entries; a directory counts as WORK_OF_DIR more */
#define WORK_OF_DIR 20u

struct page {
	uint8_t bytes[SCHEDULE_PAGE_BYTES];
	uint32_t len;
	bool full;
	char top[PATH_BYTES], path[PATH_BYTES];
	const char *below; /* the part of `path` behind `top` */
	uint32_t seen, skip; /* schedules of this directory */
};

static uint8_t *put_text(uint8_t *p, const char *text)
{
	const uint32_t len = (uint32_t)strlen(text);

	put_u32le(p, len);
	memcpy(p + 4, text, len);
	return p + 4 + len;
}

static void add(void *ctx, const struct schedule *s)
{
	char name[NAME_BYTES_MAX + 1], value[SCHEDULE_VALUE_BYTES];
	struct page *page = ctx;
	uint8_t *p = page->bytes + page->len;
	size_t len;

	if (page->full || page->seen++ < page->skip || !schedule_name(s, name))
		return;
	len = 9 + 3 * 4 + strlen(page->below) + strlen(name) + schedule_value(s, value);
	page->full = page->len + len > sizeof(page->bytes);
	if (page->full)
		return;
	put_u64le(p, s->dir);
	p[8] = s->has_run;
	put_text(put_text(put_text(p + 9, page->below), name), value);
	page->len += (uint32_t)len;
	page->skip = page->seen;
}

static bool is_below(struct page *page)
{
	const size_t len = strcmp(page->top, "/") == 0 ? 0 : strlen(page->top);

	if (strncmp(page->path, page->top, len) != 0 || (page->path[len] && page->path[len] != '/'))
		return false;
	page->below = page->path + len + (page->path[len] == '/');
	return true;
}

/* Returns the directory with which the next page begins; 0: there is none. */
static uint64_t fill(struct catalog *c, const struct msg_q_schedules *q, struct page *page)
{
	const project_t project = file_project(q->dir);
	uint64_t dir = MAX(q->from, project ? project_root(project) : 1) - 1;
	unsigned work = 0;

	while (catalog_scheduled_next(c, !q->local, dir, &dir) && project_sees(project, dir)) {
		unsigned left = ENTRIES_OF_PATH;

		page->seen = 0;
		page->skip = dir == q->from ? q->skip : 0;
		if (work >= WORK_OF_PAGE)
			return dir;
		if (schedule_is_live(c, dir) && catalog_path_of(c, dir, page->path, PATH_BYTES, &left) == 0 &&
		    is_below(page))
			catalog_schedules_in(c, dir, !q->local, add, page);
		if (page->full)
			return dir;
		work += WORK_OF_DIR + ENTRIES_OF_PATH - left;
	}
	return 0;
}

void schedules_answer(struct hint *h, struct request *r)
{
	const struct msg_q_schedules *q = &r->m.q_schedules;
	struct page *page = mem_new(sizeof(*page));
	struct msg reply = {.type = MSG_TYPE_r_bytes};
	unsigned left = ENTRIES_OF_PATH;

	page->len = SCHEDULE_PAGE_HEAD_BYTES;
	if (q->from && catalog_path_of(h->catalog, q->dir, page->top, PATH_BYTES, &left) != 0) {
		request_finish_status(h, r, STATUS_NOT_FOUND);
		mem_free(page);
		return;
	}
	put_u64le(page->bytes, clocks_time_s(h));
	put_u64le(page->bytes + 8, q->from ? fill(h->catalog, q, page) : 0);
	put_u32le(page->bytes + 16, page->skip);
	reply.r_bytes = (struct msg_r_bytes){.status = STATUS_OK,
	                                     .session = q->session,
	                                     .slot = q->slot,
	                                     .seq = q->seq,
	                                     .bytes = {page->bytes, page->len}};
	request_finish(h, r, &reply);
	mem_free(page);
}
