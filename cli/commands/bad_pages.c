/* The bad pages that status shows. */
#include "cli/commands/commands.h"

static void add_bad(struct ctl *c, const struct status_server *server, json_t *answer, void *list)
{
	json_t *b, *row;
	size_t i;

	(void)c;
	json_array_foreach(json_object_get(answer, "bad"), i, b) {
		row = json_deep_copy(b);
		json_object_set_new(row, "server", json_integer((json_int_t)server->id));
		json_array_append_new(list, row);
	}
}

/* NULL: it has no name, or the leader does not answer. */
static json_t *file_of(struct ctl *c, uint64_t ino)
{
	json_t *args = json_pack("{s:I}", "ino", (json_int_t)ino), *file = NULL;
	const int rc = ctl_ask_leader(c, "file-show", args, &file);

	json_decref(args);
	if (rc == 0)
		return file;
	json_decref(file);
	return NULL;
}

static bool same(const json_t *a, const json_t *b, const char *key)
{
	return ctl_number(a, key) == ctl_number(b, key);
}

static size_t servers_with(const json_t *list, const json_t *page)
{
	json_t *row;
	size_t i, n = 0;

	json_array_foreach(list, i, row)
		n += same(row, page, "ino") && same(row, page, "block") && same(row, page, "page");
	return n;
}

static bool is_listed(const struct cluster_status *status, const json_t *page)
{
	FOR_EACH_IN(p, &status->problems)
		if (p->code == PROBLEM_PAGES_LOST && p->ino == ctl_number(page, "ino"))
			return true;
	return false;
}

/* Adds "path" and "lost" to the rows of the file of `first`. An attribute record is never lost: a recovery
 * makes a new one. One that cannot read an intent log says so. */
static void judge_file(struct ctl *c, struct cluster_status *status, const json_t *list, const json_t *first)
{
	json_t *file = file_of(c, ctl_number(first, "ino")), *row;
	const size_t replicas = json_array_size(json_object_get(file, "sites"));
	uint64_t at = UINT64_MAX;
	size_t i;

	json_array_foreach(list, i, row) {
		if (!same(row, first, "ino"))
			continue;
		const uint64_t block = ctl_number(row, "block"), page = ctl_number(row, "page");
		const bool lost = replicas > 0 && block < BLOCK_LOG && servers_with(list, row) >= replicas;

		json_object_set(row, "path", file ? json_object_get(file, "path") : json_null());
		json_object_set_new(row, "lost", json_boolean(lost));
		if (lost)
			at = MIN(at, block * ctl_number(file, "block_bytes") + page * PAGE_BYTES);
	}
	if (at != UINT64_MAX && !is_listed(status, first))
		PROBLEM_ADD(status, PAGES_LOST, .ino = ctl_number(first, "ino"), .name = ctl_text(file, "path"),
		            .n = at);
	json_decref(file);
}

void ctl_add_bad_pages(struct ctl *c, struct cluster_status *status, uint64_t only)
{
	json_t *list = json_array(), *row;
	size_t i;

	ctl_ask_all(c, &status->servers, SERVER_CORE, "scrub-report", NULL, add_bad, list);
	json_array_foreach(list, i, row)
		if (!json_object_get(row, "lost") && (!only || ctl_number(row, "ino") == only))
			judge_file(c, status, list, row);
	json_object_set_new(status->other, "bad_pages", list);
}
