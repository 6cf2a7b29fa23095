/* Words for what the trash cannot bring back. */
#include "cli/trash/private.h"

#define NAMED_MAX 20

static const char *const why_early[] = {
	[OMITTED_SPACE] = "a disk had less than 15 % of its space left",
	[OMITTED_QUOTA] = "less than 15 % of its project's quota was left",
	[OMITTED_CATALOG] = "the catalog was nearly full",
	[OMITTED_CROWDED] = "the trash had too many entries",
};

bool omission_was_given_up(const struct trash_omission *o)
{
	return o->why < ARRAY_LEN(why_early) && why_early[o->why];
}

static const char *path_shown(const struct ctl *c, const char *path)
{
	return c->json ? ctl_shown(path) : path;
}

static const char *link_text(const struct ctl *c, const struct trash_omission *o)
{
	if (o->other_gone)
		return "was a hard link, and the file is gone for good under its other name";
	if (!o->other_path[0])
		return arena_printf(
			ctl_arena(),
			"was a hard link, and lives on under another name: find MOUNT -inum %" PRIu64
			" shows it, and ln gives it this one back",
			o->id);
	return arena_printf(ctl_arena(), "was a hard link, and lives on as %s%s ln gives it this name back",
	                    path_shown(c, o->other_path),
	                    o->other_deleted ? " in the trash; restore that, and" : ";");
}

static const char *fate_text(const struct ctl *c, const struct trash_omission *o)
{
	struct arena *a = ctl_arena();
	const char *at = o->purged_ms ? arena_printf(a, " at %s", date_text(DATE_SECOND, o->purged_ms)) : "";

	if (omission_was_given_up(o))
		return arena_printf(a, "was given up%s, since %s", at, why_early[o->why]);
	if (o->why == OMITTED_LINKED)
		return link_text(c, o);
	if (o->why == OMITTED_EXPIRED)
		return arena_printf(a, "expired%s", at);
	if (o->why == OMITTED_PURGED)
		return arena_printf(a, "was purged%s by distcloud trash purge", at);
	return o->why == OMITTED_TRASH_OFF ? "was not kept, since the trash was off" : "is gone for good";
}

const char *omission_text(const struct ctl *c, const struct trash_omission *o)
{
	const char *deleted = date_text(DATE_SECOND, o->deleted_ms), *path = path_shown(c, o->path);
	const char *entries = o->entries == 1 ? "entry" : "entries", *with = "";

	if (o->why == OMITTED_UNLISTED)
		return arena_printf(ctl_arena(),
		                    "%s lacks %" PRIu64
		                    " more %s, deleted since %s; the list had no room for names",
		                    path, o->entries, entries, deleted);
	if (o->entries > 0)
		with = arena_printf(ctl_arena(), " with %" PRIu64 " %s", o->entries, entries);
	return arena_printf(ctl_arena(), "%s, deleted%s at %s, %s", path, with, deleted, fate_text(c, o));
}

/* Files before snapshots, since a guest's snapshots would hide its disk. */
static int by_rank(const void *a, const void *b)
{
	const struct trash_omission *x = a, *y = b;
	const int order = (x->type == TRASH_SNAPSHOT) - (y->type == TRASH_SNAPSHOT);

	if (order != 0 || x->depth != y->depth)
		return order ? order : (int)(x->depth - y->depth);
	return strcmp(x->path, y->path);
}

struct text_list omission_lines(const struct ctl *c, struct trash_omission_list *all)
{
	struct text_list lines = {0};
	uint64_t rest = 0;

	list_sort(all, by_rank);
	FOR_EACH_IN(o, all) {
		if (lines.n < NAMED_MAX)
			LIST_APPEND(ctl_arena(), &lines, omission_text(c, o));
		else
			rest += (o->why != OMITTED_UNLISTED) + o->entries;
	}
	if (rest > 0)
		LIST_APPEND(ctl_arena(), &lines,
		            arena_printf(ctl_arena(), "and %" PRIu64 " more; --json lists all that is known",
		                         rest));
	return lines;
}
