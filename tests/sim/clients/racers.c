#include "tests/sim/clients/racers.h"

static unsigned draw(struct cluster *c, unsigned below)
{
	return (unsigned)random_below(&c->w.stream[STREAM_OPERATOR], below);
}

/* A guest may be paused between any two of its steps, for longer than a session lasts. */
static unsigned next_steps(struct cluster *c, const struct racer *r)
{
	if (r->did & QEMU_EXITS)
		return draw(c, 2) ? QEMU_OPENS : QEMU_STARTS;
	if (r->q->rc || draw(c, 25) == 0)
		return QEMU_EXITS;
	if (r->did & (QEMU_LOADS | QEMU_COMMITS))
		return draw(c, 8) ? QEMU_COMMITS : QEMU_GIVES_UP;
	if (r->did & QEMU_RELOCKS)
		return QEMU_SETTLES | QEMU_LOADS;
	if (r->did & QEMU_TESTS)
		return QEMU_RELOCKS;
	if (r->did & QEMU_REOPENS)
		return QEMU_TESTS;
	return draw(c, 4) ? QEMU_RESUMES : QEMU_REOPENS;
}

void racer_turn(struct racer *r)
{
	struct cluster *c = r->q->c;

	if (mount_qemu_busy(r->q) || mount_qemu_closing(r->q))
		return;
	if (!r->due)
		r->due = c->w.now + draw(c, draw(c, 10) ? 30 : 2000) * NSEC_MSEC;
	if (c->w.now < r->due)
		return;
	r->due = 0;
	r->did = next_steps(c, r);
	mount_qemu_begin(r->q, r->did);
}
