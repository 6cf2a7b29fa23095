#include "hint-server/backup_turns.h"

#define SILENT_AFTER (7 * NSEC_SEC) /* a core server asks every 5 s at least */

static struct backup_taker *find(struct backup_turns *t, server_id_t id)
{
	for (struct backup_taker *k = t->taker; k < t->taker + t->takers; k++)
		if (k->id == id)
			return k;
	return NULL;
}

static struct backup_taker *add(struct backup_turns *t, server_id_t id)
{
	struct backup_taker *k = t->taker;

	if (t->takers < ARRAY_LEN(t->taker))
		k += t->takers++;
	else
		for (struct backup_taker *o = t->taker; o < t->taker + t->takers; o++)
			k = o->heard < k->heard ? o : k;
	*k = (struct backup_taker){.id = id};
	return k;
}

/* It has the image, is fetching it, or has waited longer. */
static bool goes_before(const struct backup_taker *o, const struct backup_taker *k, uint64_t image_ms,
                        nsec_t now)
{
	const bool heard = now - o->heard < SILENT_AFTER;

	if (o->offered_ms == image_ms)
		return o->whole || (heard && o->fetching);
	return heard && !o->fetching && o->turn < k->turn;
}

bool backup_turns_offer(struct backup_turns *t, server_id_t id, uint16_t site, uint64_t image_ms, nsec_t now)
{
	struct backup_taker *k = find(t, id);

	if (!k)
		k = add(t, id);
	k->site = site;
	k->heard = now;
	k->fetching = false;
	if (k->offered_ms == image_ms)
		return true; /* it may try again, but holds up nobody */
	for (const struct backup_taker *o = t->taker; k->turn && o < t->taker + t->takers; o++)
		if (o->site == site && goes_before(o, k, image_ms, now))
			return false;
	k->turn = ++t->turns;
	k->offered_ms = image_ms;
	k->fetching = true;
	k->whole = false;
	return true;
}

void backup_turns_part(struct backup_turns *t, server_id_t id, uint64_t image_ms, bool last, nsec_t now)
{
	struct backup_taker *k = find(t, id);

	if (!k)
		return;
	k->heard = now;
	k->whole = last && k->offered_ms == image_ms;
}
