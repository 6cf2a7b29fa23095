#include "tests/sim/history/check_cut.h"

#include <inttypes.h>
#include <stdio.h>

void cut_start(struct cut_history *h, const uint64_t base[CUT_CELLS])
{
	for (uint32_t i = 0; i < CUT_CELLS; i++)
		h->cell[i] = (struct cut_cell){.base = base[i], .last = CUT_NEVER};
	h->stamp = h->changes = 0;
	h->old_read[0] = 0;
}

uint64_t cut_newest(const struct cut_history *h, uint32_t cell)
{
	return h->cell[cell].last == CUT_NEVER ? h->cell[cell].base : h->change[h->cell[cell].last].value;
}

uint32_t cut_stamp(struct cut_history *h)
{
	return ++h->stamp;
}

void cut_change(struct cut_history *h, uint32_t cell, uint64_t value, nsec_t now)
{
	CHECK(h->changes < CUT_CHANGES_MAX);
	h->change[h->changes] = (struct cut_change){.value = value, .cell = cell, .before = h->cell[cell].last,
	                                            .begun = h->stamp, .returned = CUT_NEVER,
	                                            .confirmed = CUT_NEVER, .begun_at = now};
	h->cell[cell].last = h->changes++;
}

static void confirm(const struct cut_history *h, struct cut_change *c, nsec_t now)
{
	c->confirmed = h->stamp;
	c->confirmed_at = now;
}

void cut_return(struct cut_history *h, uint32_t first, uint32_t n, bool confirms, nsec_t now)
{
	(void)cut_stamp(h);
	for (struct cut_change *c = h->change + first; c < h->change + first + n; c++) {
		c->returned = h->stamp;
		if (confirms)
			confirm(h, c, now);
	}
}

void cut_flush(struct cut_history *h, uint32_t cell, uint32_t cells, uint32_t begun, nsec_t now)
{
	(void)cut_stamp(h);
	for (uint32_t i = cell; i < cell + cells; i++)
		for (uint32_t k = h->cell[i].last; k != CUT_NEVER && h->change[k].confirmed == CUT_NEVER;
		     k = h->change[k].before)
			if (h->change[k].returned < begun)
				confirm(h, &h->change[k], now);
}

/* --- one cell --- */

/* The newest change that explains a value, of those that began before the cut. */
struct source {
	bool exists;
	uint32_t change;                  /* CUT_NEVER: the base */
	const struct cut_change *missing; /* of the later ones, the first to be confirmed; NULL: none was */
	const struct cut_change *newest;  /* ... and the last to begin that was confirmed */
	bool seen;                        /* another site has read a later one */
};

static struct source source_of(const struct cut_history *h, uint32_t cell, uint64_t value, uint32_t cut)
{
	struct source s = {.change = h->cell[cell].last};

	for (; s.change != CUT_NEVER; s.change = h->change[s.change].before) {
		const struct cut_change *c = &h->change[s.change];

		if (c->value == value && c->begun < cut)
			break;
		s.seen |= c->seen;
		if (c->confirmed == CUT_NEVER)
			continue;
		s.newest = s.newest ? s.newest : c;
		s.missing = s.missing && s.missing->confirmed < c->confirmed ? s.missing : c;
	}
	s.exists = s.change != CUT_NEVER || h->cell[cell].base == value;
	return s;
}

void cut_read(struct cut_history *h, uint32_t cell, uint64_t value, uint32_t begun)
{
	const struct source s = source_of(h, cell, value, CUT_NEVER);

	if (h->cell[cell].unknown)
		return;
	if (!s.exists || (s.missing && s.missing->confirmed < begun))
		snprintf(h->old_read, sizeof(h->old_read),
		         "another site reads the old value %" PRIu64 " in cell %u", value, cell);
	else if (value && s.change != CUT_NEVER)
		h->change[s.change].seen = true;
}

/* --- all cells --- */

static int broken(char *why, const char *rule, uint32_t cell, uint64_t found, const struct cut_change *missing)
{
	const int len = snprintf(why, CUT_WHY_BYTES, "%s: cell %u has %" PRIu64, rule, cell, found);

	if (missing)
		snprintf(why + len, CUT_WHY_BYTES - (size_t)len,
		         "; %" PRIu64 " in cell %u was confirmed at %" PRId64 " us", missing->value,
		         missing->cell, missing->confirmed_at / 1000);
	return -1;
}

/* Moves the cut back until it is before all that is missing. *first: whose confirmation it is; NULL: none's. */
static int find_cut(const struct cut_history *h, const uint64_t *found, bool taken_over,
                    const struct cut_change **first, char *why)
{
	for (uint32_t i = 0; i < CUT_CELLS; i++) {
		const uint32_t cut = *first ? (*first)->confirmed : CUT_NEVER;
		const struct cut_cell *cell = &h->cell[i];
		const struct source s = source_of(h, i, found[i], cell->strict ? CUT_NEVER : cut);

		if (cell->unknown)
			continue;
		if (!s.exists && source_of(h, i, found[i], CUT_NEVER).exists)
			return broken(why, "a change is there without one that was confirmed before it", i,
			              found[i], *first);
		if (!s.exists)
			return broken(why, "what the guest found at its start is gone", i, found[i], NULL);
		if (s.seen)
			return broken(why, "what another site has read is gone", i, found[i], s.missing);
		if (s.missing && (!taken_over || cell->strict))
			return broken(why, "a confirmed change is gone without a takeover", i, found[i],
			              s.missing);
		if (s.missing && s.missing->confirmed < cut) {
			*first = s.missing;
			i = UINT32_MAX; /* all cells once more */
		}
	}
	return 0;
}

int cut_check(const struct cut_history *h, const uint64_t found[CUT_CELLS], bool taken_over, nsec_t lag,
              char why[CUT_WHY_BYTES])
{
	const struct cut_change *first = NULL;
	int dropped = 0;

	if (h->old_read[0] && !taken_over) {
		snprintf(why, CUT_WHY_BYTES, "%s", h->old_read);
		return -1;
	}
	if (find_cut(h, found, taken_over, &first, why) < 0)
		return -1;
	for (uint32_t i = 0; first && i < CUT_CELLS; i++) {
		const struct source s = source_of(h, i, found[i], first->confirmed);

		if (h->cell[i].unknown || h->cell[i].strict || !s.newest)
			continue;
		if (s.newest->begun_at > first->confirmed_at + lag)
			return broken(why, "a takeover drops more than the lag", i, found[i], s.newest);
		dropped++;
	}
	return dropped;
}
