#include "tests/sim/history/check_listing.h"

#include <sys/stat.h>

static bool is(struct span a, struct span b)
{
	return a.len == b.len && memcmp(a.p, b.p, a.len) == 0;
}

static const char *add_dots(const struct listing *l, const struct listing_entry *e)
{
	if (l->dotless || e->name.len != l->entries + 1)
		return "the dots come first, and once";
	if (e->ino != (e->name.len == 1 ? l->self : l->parent))
		return e->name.len == 1 ? "\".\" is another directory" : "\"..\" is another directory";
	return e->type && e->type != S_IFDIR ? "dots that are no directory" : NULL;
}

static const char *add_name(struct listing *l, const struct listing_entry *e)
{
	unsigned n = 0;

	while (n < NAMES_MAX && l->names[n].len && !is(l->names[n], e->name))
		n++;
	if (n == NAMES_MAX || !l->names[n].len)
		return "a name that was never made";
	if (e->ino == 0)
		return "a name without an inode";
	if (e->type && l->type && e->type != l->type)
		return "a name of another type";
	l->again |= (uint8_t)((l->ino[n] != 0) << n);
	l->ino[n] = e->ino;
	l->last = n;
	return NULL;
}

const char *listing_add(struct listing *l, const struct listing_entry *e)
{
	const bool dots = e->name.len <= 2 && memcmp(e->name.p, "..", e->name.len) == 0;
	const char *wrong;

	if (e->cookie <= l->cookie)
		return "a place that does not rise";
	if (!dots && !l->dotless && l->entries < 2)
		return "a name before the dots";
	l->last = NAMES_MAX;
	wrong = dots ? add_dots(l, e) : add_name(l, e);
	l->cookie = e->cookie;
	l->entries++;
	return wrong;
}

const char *listing_end(const struct listing *l)
{
	return !l->dotless && l->entries < 2 ? "no dots" : NULL;
}
