/* When a page that was replaced may be used again. That is only when (1) the change that replaced it is durable
 * and checkpointed, so no record that may be replayed refers to it, and (2) every read that could refer to it
 * has ended. Pages the kv refers to (`committed`) are found when the checkpoint rewrites their leaf; pages
 * replaced before the kv ever knew them are listed in `next`. */
#include "core-server/store/state.h"

void guard_begin(struct store *s, struct read_guard *g)
{
	g->seq = s->space.read_seq++;
	DL_APPEND(s->space.guards, g);
}

bool guard_clear(const struct store *s, uint64_t seq)
{
	return !s->space.guards || s->space.guards->seq >= seq;
}

bool guard_awaited(const struct store *s, const struct read_guard *g)
{
	return g->seq < s->space.cut_seq || (s->space.limbo.n && g->seq < s->space.limbo_seq);
}

/* Limbo, as far as readers allow. */
static void release(struct store *s)
{
	struct space *sp = &s->space;

	if (!sp->limbo.n || !guard_clear(s, sp->limbo_seq))
		return;
	for (size_t i = 0; i < sp->limbo.n; i++)
		space_unmark(s, sp->limbo.v[i].loc, sp->limbo.v[i].pages);
	grains_clear(&sp->limbo);
	holes_choose(s);
}

void guard_end(struct store *s, struct read_guard *g)
{
	DL_DELETE(s->space.guards, g);
	release(s);
	if (s->checkpoints.running || s->writes.no_space)
		store_kick(s);
}

/* A durable change replaced the page. */
void space_supersede(struct store *s, uint64_t loc)
{
	if (space_committed(s, loc))
		s->space.superseded += !s->replay;
	else
		grains_add(&s->space.next, loc, 1);
}

void space_note_deleted(struct store *s, uint64_t pages)
{
	s->space.deleted += pages;
}

void space_cut(struct store *s)
{
	s->space.cut_seq = s->space.read_seq;
	grains_move(&s->space.cut, &s->space.next);
	s->space.cutting = s->space.superseded;
	s->space.superseded = s->space.deleted = 0;
}

void space_cut_found(struct store *s)
{
	s->space.cutting -= s->space.cutting > 0;
}

void space_give_back(struct store *s, uint64_t loc, uint64_t pages)
{
	grains_add(&s->space.cut, loc, pages);
}

void space_cut_done(struct store *s)
{
	if (s->space.cut.n)
		s->space.limbo_seq = s->space.read_seq;
	grains_move(&s->space.limbo, &s->space.cut);
	s->space.cutting = 0;
	release(s);
}

bool space_coming(const struct store *s)
{
	const struct space *sp = &s->space;

	return sp->superseded || sp->next.n || sp->cut.n || sp->limbo.n || sp->holes.going.n;
}
