#include "core-server/store/format/grains.h"

#include "common/base/mem.h"

void grains_add(struct grains *g, uint64_t loc, uint64_t pages)
{
	g->pages += pages;
	if (g->n && g->v[g->n - 1].loc + g->v[g->n - 1].pages == loc) {
		g->v[g->n - 1].pages += pages;
		return;
	}
	if (g->n == g->max) {
		g->max = g->max ? g->max * 2 : 64;
		g->v = mem_resize(g->v, g->max, sizeof(*g->v));
	}
	g->v[g->n++] = (struct grain){loc, pages};
}

void grains_move(struct grains *to, struct grains *from)
{
	for (size_t i = 0; i < from->n; i++)
		grains_add(to, from->v[i].loc, from->v[i].pages);
	grains_clear(from);
}

void grains_clear(struct grains *g)
{
	g->n = 0;
	g->pages = 0;
}

void grains_shorten(struct grains *g, uint64_t pages)
{
	struct grain *last = &g->v[g->n - 1];

	last->pages -= pages;
	g->pages -= pages;
	g->n -= last->pages == 0;
}
