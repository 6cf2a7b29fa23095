#include "tests/sim/history/check_writers.h"

uint64_t check_writers_note(struct check_writers *c, struct writer_write w)
{
	const bool same = c->newest[0].guest == w.guest;
	const struct writer_write other = c->newest[same];

	if (w.begun >= c->newest[0].begun) {
		c->newest[1] = other;
		c->newest[0] = w;
	} else if (!same && w.begun >= c->newest[1].begun) {
		c->newest[1] = w;
	}
	return other.begun > w.since && other.done < w.begun ? other.guest : 0;
}
