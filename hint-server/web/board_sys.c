#include "hint-server/web/board.h"

#include <pthread.h>

#include "common/base/mem.h"

struct board {
	pthread_mutex_t lock; /* of `newest` and all `users`; the event loop only tries it */
	struct posted *newest;
	uint64_t posts;
};

static void posted_free(struct posted *p)
{
	if (p)
		view_free(p->view);
	mem_free(p);
}

struct board *board_new(void)
{
	struct board *b = mem_new(sizeof(*b));

	pthread_mutex_init(&b->lock, NULL);
	return b;
}

void board_free(struct board *b)
{
	posted_free(b->newest);
	pthread_mutex_destroy(&b->lock);
	mem_free(b);
}

void board_post(struct board *b, struct view *v)
{
	struct posted *unused = mem_dup(&(struct posted){v, ++b->posts, 1}, sizeof(*unused));

	if (pthread_mutex_trylock(&b->lock) == 0) {
		struct posted *old = b->newest;

		b->newest = unused;
		unused = old && --old->users == 0 ? old : NULL;
		pthread_mutex_unlock(&b->lock);
	}
	posted_free(unused);
}

struct posted *board_take(struct board *b)
{
	struct posted *p;

	pthread_mutex_lock(&b->lock);
	if ((p = b->newest))
		p->users++;
	pthread_mutex_unlock(&b->lock);
	return p;
}

void board_release(struct board *b, struct posted *p)
{
	bool last;

	pthread_mutex_lock(&b->lock);
	last = --p->users == 0;
	pthread_mutex_unlock(&b->lock);
	if (last)
		posted_free(p);
}
