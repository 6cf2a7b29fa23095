#include "cli/base/ctl.h"

#include "common/base/mem.h"

static struct arena outermost, *current = &outermost;

struct arena *ctl_arena(void)
{
	return current;
}

struct arena *ctl_arena_push(void)
{
	struct arena *outer = current;

	current = mem_new(sizeof(*current));
	return outer;
}

void ctl_arena_pop(struct arena **outer)
{
	arena_free(current);
	mem_free(current);
	current = *outer;
}
