/* The copy of a stamped block replays its history (traps S5 to S8).
 *
 * For each pin between the versions of target and source it installs the source's pages as of that pin, with
 * the version (pin, 0). The live pages come last. The target retains pages as it does for a write, so each step
 * leaves a state that the block really had, and the copy may stop anywhere. */
#include "access-server/volume/recovery/copy.h"

static struct span pins_of(const struct copy *c)
{
	return block_is_stamped(c->f, c->no) ? c->f->blocks.pinned->pins : (struct span){0};
}

bool history_take_stamps(struct copy *c, unsigned which, const struct msg_read_reply *r)
{
	const uint32_t pages = block_len(c->f, c->no) / PAGE_BYTES;

	if (!block_is_stamped(c->f, c->no))
		return true;
	mem_free(c->stamps[which]);
	c->stamps[which] = mem_new_array(pages, sizeof(uint64_t));
	c->same_until = r->next;
	return r->status != STATUS_OK ||
	       (r->at == c->step && stamps_decode(r->stamps, pages, c->stamps[which]) == 0);
}

static uint64_t next_pin(const struct copy *c)
{
	return pin_above(pins_of(c), MAX(c->old.epoch, c->replayed));
}

bool history_may_differ(const struct copy *c)
{
	return next_pin(c) != 0;
}

static bool step_next(struct copy *c)
{
	const uint64_t pin = next_pin(c);

	c->step = pin < c->live ? pin : 0;
	return c->step != 0;
}

bool history_begins(struct copy *c)
{
	c->live = c->at.epoch;
	if (!step_next(c))
		return false;
	mem_free(c->live_stamps);
	c->live_stamps = mem_dup(c->stamps[SOURCE], block_len(c->f, c->no) / PAGE_BYTES * sizeof(uint64_t));
	copy_read_source(c);
	return true;
}

bool history_page_is_live(const struct copy *c, uint32_t p)
{
	return !c->step || (c->stamps[SOURCE] && c->stamps[SOURCE][p] == c->live_stamps[p]);
}

uint64_t history_step_after(const struct copy *c)
{
	const uint64_t pin = c->same_until ? pin_above(pins_of(c), c->same_until) : 0;

	return pin < c->live ? pin : 0;
}

/* The source has told up to which epoch pins see the same pages. */
void history_goes_on(struct copy *c, bool installed)
{
	uint64_t *stamps = c->stamps[TARGET];

	if (installed)
		c->old = c->at;
	memcpy(c->sums[TARGET], c->sums[SOURCE], block_len(c->f, c->no) / PAGE_BYTES * 8);
	c->stamps[TARGET] = c->stamps[SOURCE];
	c->stamps[SOURCE] = stamps;
	c->comparable = true;
	c->whole = false;
	c->missed = 0;
	c->replayed = c->same_until ? c->same_until : UINT64_MAX;
	c->sent += c->wanted;
	(void)step_next(c);
	copy_read_source(c);
}

/* A restore has brought back a pin whose pages are gone (trap S16). The target must not make up others. */
void history_lacks(struct copy *c)
{
	c->missed = c->missed ? c->missed : c->step;
	c->replayed = c->step;
	(void)step_next(c);
	copy_read_source(c);
}

void history_install(const struct copy *c, struct msg_install *m)
{
	const struct pinned *p = c->f->blocks.pinned;
	const uint32_t pages = block_len(c->f, c->no) / PAGE_BYTES;
	uint8_t *runs;

	m->stamped = (uint8_t)p->stamped;
	if (c->no >= BLOCK_LOG)
		return;
	runs = mem_new_array(pages, STAMP_RUN_BYTES);
	m->stamps = (struct span){runs, stamps_encode(c->stamps[SOURCE], pages, runs)};
	m->keep = pin_below(p->pins, c->missed ? c->missed : c->at.epoch);
	if (c->step) {
		m->step = 1;
		m->closed = c->old_closed;
	}
}
