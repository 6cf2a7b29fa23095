#include "access-server/fuse/inodes/evicted_inodes.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/mem.h"

#define PLACES_MIN 64

/* Places from `half` on have taken over a part of those below. */
static size_t place_of(const struct resting *t, uint64_t ino)
{
	size_t at = (size_t)hash64(&ino, sizeof(ino)) & (2 * t->half - 1);

	return at < t->places ? at : at - t->half;
}

static void put(struct resting *t, struct rested *r)
{
	struct rested **at = &t->place[place_of(t, r->ino)];

	r->next = *at;
	*at = r;
}

static void grow(struct resting *t)
{
	struct rested *r, *next;

	if (t->places == 2 * t->half) {
		t->half = t->half ? 2 * t->half : PLACES_MIN;
		t->place = mem_resize(t->place, 2 * t->half, sizeof(struct rested *));
	}
	if (t->places == 0) {
		memset(t->place, 0, t->half * sizeof(struct rested *));
		t->places = t->half;
		return;
	}
	r = t->place[t->places - t->half];
	t->place[t->places - t->half] = t->place[t->places] = NULL;
	t->places++;
	for (; r; r = next) {
		next = r->next;
		put(t, r);
	}
}

void resting_add(struct resting *t, struct rested *r)
{
	if (t->n == t->places)
		grow(t);
	t->n++;
	put(t, r);
}

static struct rested **find(const struct resting *t, uint64_t ino)
{
	struct rested **at;

	if (t->n == 0)
		return NULL;
	for (at = &t->place[place_of(t, ino)]; *at; at = &(*at)->next)
		if ((*at)->ino == ino)
			return at;
	return NULL;
}

struct rested *resting_take(struct resting *t, uint64_t ino)
{
	struct rested **at = find(t, ino), *r = at ? *at : NULL;

	if (!r)
		return NULL;
	*at = r->next;
	if (--t->n == 0)
		resting_free(t);
	return r;
}

bool resting_has(const struct resting *t, uint64_t ino)
{
	return find(t, ino) != NULL;
}

void resting_free(struct resting *t)
{
	for (size_t i = 0; i < t->places && t->n; i++)
		while (t->place[i]) {
			struct rested *r = t->place[i];

			t->place[i] = r->next;
			mem_free(r);
		}
	mem_free(t->place);
	*t = (struct resting){0};
}
