/* Which entries of the trash a path means.
 *
 * A path may have been deleted several times, and may exist again. So entries belong together by the inode of
 * their directory, never by their paths, and of several with one name the newest counts. */
#include "cli/trash/private.h"

#include <stdlib.h>

static int from_the_top(const void *a, const void *b)
{
	const struct trash_entry *x = ((const struct trash_node *)a)->entry;
	const struct trash_entry *y = ((const struct trash_node *)b)->entry;
	const int order = x->depth != y->depth ? (int)(x->depth - y->depth) : strcmp(x->path, y->path);

	if (order != 0)
		return order;
	return x->index != y->index ? (x->index < y->index) - (x->index > y->index)
	                            : (x->id < y->id) - (x->id > y->id);
}

static int compare_id(const void *id, const void *slot)
{
	const uint64_t x = *(const uint64_t *)id, y = (*(struct trash_node *const *)slot)->entry->id;

	return (x > y) - (x < y);
}

static int by_id(const void *a, const void *b)
{
	return compare_id(&((const struct trash_node *)a)->entry->id, &b);
}

/* From the top down; of one path the newest first. */
static struct trash_nodes nodes_of(const struct trash_page *list)
{
	struct trash_nodes nodes = {0};

	FOR_EACH_IN(entry, &list->entries)
		LIST_NEW(ctl_arena(), &nodes, .entry = entry);
	list_sort(&nodes, by_id);
	FOR_EACH_IN(node, &nodes) {
		struct trash_node **found =
			bsearch(&node->entry->directory, nodes.at, nodes.n, sizeof(void *), compare_id);

		node->directory = found ? *found : NULL;
	}
	list_sort(&nodes, from_the_top);
	return nodes;
}

/* --- restoring --- */

/* Deleted from the directory that has the path now, or from one that is still below it. */
static bool is_from_named(const struct trash_entry *e)
{
	return e->depth > 0 && !e->directory_deleted && !e->superseded;
}

/* NULL: the path means the directory that has it now. That holds if something in it was deleted later than
 * any earlier directory of that path, as after a restore that was interrupted. */
static struct trash_node *find_top(const struct trash_nodes *nodes, uint64_t id)
{
	struct trash_node *top = NULL;

	FOR_EACH_IN(node, nodes) {
		const struct trash_entry *e = node->entry;

		if (!top && e->depth == 0 && (id ? e->id == id : !e->superseded))
			top = node;
		if (top && !id && is_from_named(e) && e->index > top->entry->index)
			return NULL;
	}
	return top;
}

static int step_of(const struct trash_entry *e)
{
	return e->type == TRASH_DIRECTORY ? 0 : e->type == TRASH_SNAPSHOT ? 1 : 2;
}

bool same_step(const struct trash_entry *a, const struct trash_entry *b)
{
	return step_of(a) == step_of(b) && (step_of(a) > 0 || a->depth == b->depth);
}

struct trash_nodes choose_to_restore(const struct trash_page *list, uint64_t id)
{
	struct trash_nodes nodes = nodes_of(list), chosen = {0};
	struct trash_node *top = find_top(&nodes, id);
	const bool named = !top && (!id || id == list->named);
	const struct trash_entry *last = NULL;

	for (struct trash_node *node = top; node && !node->chosen; node = node->directory)
		node->chosen = true;
	FOR_EACH_IN(node, &nodes) {
		const struct trash_entry *e = node->entry;

		if (e->depth <= 0 || e->superseded || (last && strcmp(last->path, e->path) == 0))
			continue;
		node->chosen = node->directory ? node->directory->chosen : named && is_from_named(e);
		last = node->chosen ? e : last;
		if (node->chosen && node->directory && e->type == TRASH_FILE && e->taken &&
		    e->directory_deleted)
			node->directory->reused = true;
	}
	for (int step = 0; step < 3; step++)
		FOR_EACH_IN(node, &nodes)
			if (node->chosen && step_of(node->entry) == step)
				LIST_APPEND(ctl_arena(), &chosen, node);
	return chosen;
}

/* --- what a restore lacks --- */

static int by_path(const void *a, const void *b)
{
	return strcmp(((const struct trash_node *)a)->entry->path, ((const struct trash_node *)b)->entry->path);
}

static int compare_path(const void *path, const void *slot)
{
	return strcmp(path, (*(struct trash_node *const *)slot)->entry->path);
}

struct restore_scope {
	struct trash_nodes by_id, by_path; /* the chosen ones */
	const struct trash_entry *top;     /* the one that had the path itself; NULL: none */
	uint64_t newest;                   /* the last of their deletions, at or below the path */
	uint64_t id;
	bool named;   /* the path means the directory that has it now */
};

static bool is_chosen(const struct restore_scope *s, uint64_t id)
{
	return s->by_id.n > 0 && bsearch(&id, s->by_id.at, s->by_id.n, sizeof(void *), compare_id);
}

/* Of several with one path the newest counts, whether it is still there or not. */
static bool is_outdated(const struct restore_scope *s, const struct trash_omission *o)
{
	if (o->why == OMITTED_UNLISTED || s->by_path.n == 0)
		return false;
	struct trash_node **same = bsearch(o->path, s->by_path.at, s->by_path.n, sizeof(void *), compare_path);
	const struct trash_entry *e = same ? (*same)->entry : NULL;

	return e && (e->index > o->index || (e->index == o->index && e->id >= o->id));
}

static bool is_missing(const struct restore_scope *s, const struct trash_omission *o)
{
	if (is_outdated(s, o))
		return false;
	if (o->depth <= 0) /* the path, or a directory above it, was deleted again after what comes back */
		return s->id ? o->id == s->id && s->by_id.n == 0 : o->index > s->newest;
	if (o->directory_deleted)
		return is_chosen(s, o->directory);
	return s->named || (!s->id && s->top && o->index > s->top->index);
}

struct trash_omission_list choose_missing(const struct trash_page *list, const struct trash_nodes *chosen,
                                          const struct trash_omission_list *omissions, uint64_t id)
{
	struct restore_scope s = {.id = id};
	struct trash_omission_list missing = {0};

	FOR_EACH_IN(node, chosen) {
		LIST_APPEND(ctl_arena(), &s.by_id, node);
		LIST_APPEND(ctl_arena(), &s.by_path, node);
		s.top = node->entry->depth == 0 ? node->entry : s.top;
		s.newest = MAX(s.newest, node->entry->depth >= 0 ? node->entry->index : 0);
	}
	list_sort(&s.by_id, by_id);
	list_sort(&s.by_path, by_path);
	s.named = !s.top && (!id || id == list->named);
	FOR_EACH_IN(o, omissions)
		if ((o->depth >= 0 || chosen->n > 0 || !list->was_restored) && is_missing(&s, o))
			LIST_APPEND(ctl_arena(), &missing, o);
	return missing;
}

/* --- purging --- */

struct trash_nodes choose_to_purge(const struct trash_page *list, uint64_t id)
{
	struct trash_nodes nodes = nodes_of(list), chosen = {0};

	FOR_EACH_IN(node, &nodes) {
		const struct trash_entry *e = node->entry;
		const bool in_chosen = node->directory && node->directory->chosen;

		node->chosen = e->depth >= 0 && (!id || (e->depth == 0 ? e->id == id : in_chosen));
	}
	for (size_t i = nodes.n; i-- > 0;)
		if (nodes.at[i]->chosen)
			list_append(ctl_arena(), &chosen, nodes.at[i]);
	return chosen;
}
