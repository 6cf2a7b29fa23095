/* Which of the given disks were still their servers' at the end (trap A8).
 *
 * A disk cannot know that it was replaced, or that it is an old copy. The newest catalog may know, and so may a
 * later disk of the same server: each remembers how many files there were when it joined. */
#include "cli/rescue/private.h"

#include "common/base/mem.h"

static void ask_catalog(struct catalog *c, const struct bare *b, struct tenure *t)
{
	const uint64_t id = store_disk_id(b->store);
	struct catalog_server s;

	if (!catalog_server(c, b->server, &s))
		return;
	t->listed = s.disk == id;
	t->may_be_successor = !t->listed || s.flags & CATALOG_SERVER_BLANK;
	if (b->complete_from != s.complete_from)
		t->retired = b->complete_from < s.complete_from;
	else
		t->retired = !t->listed && catalog_knows_disk(c, b->server, id);
	t->retired |= t->listed && store_journal_position(b->store) < s.journal;
}

static bool is_other_disk(const struct bare *a, const struct bare *b)
{
	return a->server == b->server && store_disk_id(a->store) != store_disk_id(b->store);
}

static uint16_t site_of(const struct rescue *r, server_id_t id)
{
	for (unsigned i = r->maps; i-- > 0;)
		if (map_find_server(r->map[i], id))
			return map_find_server(r->map[i], id)->site;
	return 0;
}

static bool is_given(const struct rescue *r, server_id_t id, bool listed)
{
	for (unsigned i = 0; i < r->disks; i++)
		if (r->disk[i].server == id && !r->tenure[i].retired && !bare_trouble(&r->disk[i]) &&
		    (!listed || r->tenure[i].listed))
			return true;
	return false;
}

bool tenure_is_listed(const struct rescue *r, server_id_t id)
{
	return is_given(r, id, true);
}

static bool are_all_given(const struct rescue *r)
{
	const struct map *newest = r->maps ? r->map[r->maps - 1] : NULL;

	for (unsigned i = 0; newest && i < newest->servers; i++)
		if (!is_given(r, newest->server[i].id, false))
			return false;
	return newest != NULL;
}

void tenure_judge(struct rescue *r)
{
	r->tenure = mem_new_array(r->disks, sizeof(*r->tenure));
	for (unsigned i = 0; i < r->disks; i++) {
		const struct bare *b = &r->disk[i];
		struct tenure *t = &r->tenure[i];

		t->site = site_of(r, b->server);
		if (r->latest)
			ask_catalog(r->latest, b, t);
		for (const struct bare *other = r->disk; other < r->disk + r->disks; other++) {
			t->may_be_successor |= is_other_disk(b, other);
			t->retired |= is_other_disk(b, other) && other->complete_from > b->complete_from;
		}
	}
	for (unsigned i = 0; i < r->disks; i++)
		for (unsigned k = 0; k < r->disks; k++)
			r->tenure[i].has_rival |=
				is_other_disk(&r->disk[i], &r->disk[k]) && !r->tenure[k].retired;
	r->all_current = are_all_given(r);
}
