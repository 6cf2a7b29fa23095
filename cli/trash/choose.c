/* Which entries of the trash a path means.
 *
 * A path may have been deleted several times, and may exist again. So entries belong together by the inode of
 * their directory, never by their paths, and of several with one name the newest counts. */
#include "cli/trash/private.h"

#include <stdlib.h>

struct row {
	json_t *json;
	uint64_t id, index;
	int depth;
	const char *path;
	bool chosen;
};

struct rows {
	struct row *at;     /* from the top down; of one path the newest first */
	struct row **by_id;
	size_t n;
};

static int from_the_top(const void *a, const void *b)
{
	const struct row *x = a, *y = b;
	const int order = x->depth != y->depth ? x->depth - y->depth : strcmp(x->path, y->path);

	if (order != 0)
		return order;
	return x->index != y->index ? (x->index < y->index) - (x->index > y->index)
	                            : (x->id < y->id) - (x->id > y->id);
}

static int by_id(const void *a, const void *b)
{
	const uint64_t x = (*(struct row *const *)a)->id, y = (*(struct row *const *)b)->id;

	return (x > y) - (x < y);
}

static struct rows rows_of(const json_t *list)
{
	const json_t *entries = json_object_get(list, "entries");
	struct rows r = {.n = json_array_size(entries)};

	r.at = mem_new_array(r.n + 1, sizeof(*r.at));
	r.by_id = mem_new_array(r.n + 1, sizeof(struct row *));
	for (size_t i = 0; i < r.n; i++) {
		json_t *o = json_array_get(entries, i);

		r.at[i] = (struct row){
			o,    ctl_number(o, "id"), ctl_number(o, "index"), row_depth(o), ctl_text(o, "path"),
			false};
		r.by_id[i] = &r.at[i];
	}
	qsort(r.at, r.n, sizeof(*r.at), from_the_top);
	qsort(r.by_id, r.n, sizeof(struct row *), by_id);
	return r;
}

static void rows_free(struct rows *r)
{
	mem_free(r->at);
	mem_free(r->by_id);
}

static struct row *find(const struct rows *r, uint64_t id)
{
	const struct row key = {.id = id}, *of_key = &key;
	struct row **found = bsearch(&of_key, r->by_id, r->n, sizeof(struct row *), by_id);

	return found ? *found : NULL;
}

static struct row *directory_of(const struct rows *r, const struct row *row)
{
	return find(r, ctl_number(row->json, "directory"));
}

/* --- restoring --- */

/* Deleted from the directory that has the path now, or from one that is still below it. */
static bool is_from_named(const struct row *row)
{
	return row->depth > 0 && !row_has(row->json, "directory_deleted") && !row_has(row->json, "superseded");
}

/* NULL: the path means the directory that has it now. That holds if something in it was deleted later than
 * any earlier directory of that path, as after a restore that was interrupted. */
static struct row *find_top(const struct rows *r, uint64_t id)
{
	struct row *top = NULL;

	if (id) {
		top = find(r, id);
		return top && top->depth == 0 ? top : NULL;
	}
	for (struct row *row = r->at; row < r->at + r->n; row++) {
		if (!top && row->depth == 0 && !row_has(row->json, "superseded"))
			top = row;
		if (top && is_from_named(row) && row->index > top->index)
			return NULL;
	}
	return top;
}

static int step_of(const json_t *row)
{
	if (ctl_is(row, "type", "directory"))
		return 0;
	return ctl_is(row, "type", "snapshot") ? 1 : 2;
}

bool same_step(const json_t *a, const json_t *b)
{
	return step_of(a) == step_of(b) && (step_of(a) > 0 || row_depth(a) == row_depth(b));
}

json_t *choose_to_restore(const json_t *list, uint64_t id)
{
	struct rows r = rows_of(list);
	struct row *top = find_top(&r, id);
	const bool named = !top && (!id || id == ctl_number(list, "named"));
	const struct row *last = NULL;
	json_t *chosen = json_array();

	for (struct row *row = top; row && !row->chosen; row = directory_of(&r, row))
		row->chosen = true;
	for (struct row *row = r.at; row < r.at + r.n; row++) {
		const struct row *dir = directory_of(&r, row);

		if (row->depth <= 0 || row_has(row->json, "superseded") ||
		    (last && strcmp(last->path, row->path) == 0))
			continue;
		row->chosen = dir ? dir->chosen : named && is_from_named(row);
		last = row->chosen ? row : last;
	}
	for (int step = 0; step < 3; step++)
		for (const struct row *row = r.at; row < r.at + r.n; row++)
			if (row->chosen && step_of(row->json) == step)
				(void)json_array_append(chosen, row->json);
	rows_free(&r);
	return chosen;
}

json_t *choose_reused(const json_t *chosen)
{
	json_t *reused = json_object();
	const json_t *row;
	char key[24];
	size_t i;

	json_array_foreach(chosen, i, row) {
		snprintf(key, sizeof(key), "%" PRIu64, ctl_number(row, "directory"));
		if (row_depth(row) > 0 && ctl_is(row, "type", "file") && row_has(row, "taken") &&
		    row_has(row, "directory_deleted"))
			(void)json_object_set_new(reused, key, json_true());
	}
	return reused;
}

/* --- purging --- */

json_t *choose_to_purge(const json_t *list, uint64_t id)
{
	struct rows r = rows_of(list);
	json_t *chosen = json_array();

	for (struct row *row = r.at; row < r.at + r.n; row++) {
		const struct row *dir = directory_of(&r, row);

		row->chosen =
			row->depth >= 0 && (!id || (row->depth == 0 ? row->id == id : dir && dir->chosen));
	}
	for (size_t i = r.n; i-- > 0;)
		if (r.at[i].chosen)
			(void)json_array_append(chosen, r.at[i].json);
	rows_free(&r);
	return chosen;
}
