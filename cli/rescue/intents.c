/* A file's intent log (trap L11): writes that were confirmed, and that its data blocks may lack.
 *
 * The log is chosen like any block, and applied as a recovery does (recovery_log.c in the access server). But
 * one site confirms by it alone, and the disks do not say which. So all its replicas have to be seen. No log
 * confirms anything before a quorum has pages of it, so a file without a sign of one needs no more disks than
 * usual. */
#include "cli/rescue/private.h"

#include <stdlib.h>

#include "hint-server/catalog/durability.h"

static bool catalog_has_sign(struct catalog *c, file_id_t ino)
{
	struct catalog_group group;
	struct catalog_log log;

	return c && (catalog_log(c, ino, &log) || catalog_group_of(c, ino, &group));
}

/* The log has just been chosen. */
static bool may_lack_commits(const struct rescue *r, const struct plan *p)
{
	const bool empty = r->choice.n == 0 || r->choice.candidate[0].pages == 0;
	bool sign = catalog_has_sign(r->latest, p->ino) || catalog_has_sign(r->catalog, p->ino);

	for (const struct holding *h = p->holding; h < p->holding + r->disks; h++)
		sign |= h->at.pages > 0 || h->at.damaged;
	if (!sign || (empty && r->all_current))
		return false;
	return p->where.layouts ? !layouts_are_all_seen(r, p, BLOCK_LOG) : !r->all_current;
}

static int by_block(const void *a, const void *b)
{
	const struct intent *x = a, *y = b;

	return x->block != y->block ? (x->block < y->block ? -1 : 1) : version_cmp(x->version, y->version);
}

/* All or nothing: what follows a bad page may depend on it. */
static bool read_from(struct rescue *r, struct plan *p, struct bare *disk)
{
	const struct block_name name = {p->ino, BLOCK_LOG, p->shift, 0};
	const uint32_t bytes = intent_log_bytes(p->shift);

	if (!bare_read(disk, name, 0, bytes / PAGE_BYTES, &r->pages))
		return false;
	for (uint32_t at = 0; at < bytes; at += PAGE_BYTES)
		if (!r->pages.present[at / PAGE_BYTES])
			memset(r->pages.data + at, 0, PAGE_BYTES);
	intents_read(&p->intents, (struct span){r->pages.data, bytes}, p->shift);
	if (p->intents.n > 0)
		qsort(p->intents.all, p->intents.n, sizeof(*p->intents.all), by_block);
	return true;
}

void intents_find(struct rescue *r, struct plan *p)
{
	const struct candidate *best = r->choice.candidate, *k = best;

	plan_choose(r, p, BLOCK_LOG);
	if (may_lack_commits(r, p))
		p->outcome.remarks |= REMARK_HOME_UNSEEN;
	while (k < best + r->choice.n && k->pages && !read_from(r, p, k->disk))
		k++;
	if (k > best && (k == best + r->choice.n || !version_eq(k->rank.version, best->rank.version)))
		p->outcome.remarks |= REMARK_LOG_DAMAGED;
}

/* The first one of that block or a later one. */
static size_t first_from(const struct plan *p, uint64_t block)
{
	size_t low = 0, high = p->intents.n;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (p->intents.all[middle].block < block)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

uint64_t intents_next_block(const struct plan *p, uint64_t from)
{
	const size_t at = first_from(p, from);

	return at < p->intents.n ? p->intents.all[at].block : BLOCK_ATTR;
}

static void apply(const struct intent *i, struct pages *to)
{
	for (uint32_t at = i->off, len; at < i->off + i->len; at += len) {
		bool *present = &to->present[at / PAGE_BYTES];

		len = MIN(i->off + i->len - at, PAGE_BYTES - at % PAGE_BYTES);
		if (i->op == WRITE_ZERO) {
			*present &= len < PAGE_BYTES;
			if (*present)
				memset(to->data + at, 0, len);
			continue;
		}
		if (!*present)
			memset(to->data + ALIGN_DOWN(at, PAGE_BYTES), 0, PAGE_BYTES);
		memcpy(to->data + at, i->data + (at - i->off), len);
		*present = true;
	}
}

/* A copy that has stopped at a pin has left the state that the first later intent follows. */
static bool follows(const struct intent *i, struct version version)
{
	return version_eq(i->prev, version) ||
	       (version.n == 0 && i->prev.epoch < version.epoch && version.epoch < i->version.epoch);
}

struct version intents_apply(const struct plan *p, uint64_t block, struct version version, struct pages *to)
{
	for (size_t at = first_from(p, block); at < p->intents.n && p->intents.all[at].block == block; at++) {
		const struct intent *i = &p->intents.all[at];

		if (!follows(i, version))
			continue;
		if (to)
			apply(i, to);
		version = i->version;
	}
	return version;
}
