/* The record of a file's list of quorums. op_quorums.c says when it changes. */
#include "hint-server/catalog/records/db.h"

slot_sets_t quorums_load(struct catalog *c, const struct inode *i)
{
	const struct key k = key1('q', i->ino);
	struct kv_span v;

	if (!(i->flags & INO_QUORUMS))
		return 0;
	if (!db_get(c, &k, &v) || v.len != 2) {
		db_corrupt(c);
		return 0;
	}
	return get_u16le(v.p);
}

uint64_t catalog_files_alone(struct catalog *c, uint16_t site)
{
	const struct key k = key1('Q', site);
	struct kv_span v;

	return db_get(c, &k, &v) && v.len == 8 ? get_u64le(v.p) : 0;
}

static void count_alone(struct catalog *c, uint16_t site, int files)
{
	const uint64_t n = catalog_files_alone(c, site) + (uint64_t)(int64_t)files;
	const struct key k = key1('Q', site);
	uint8_t bytes[8];

	put_u64le(bytes, n);
	if (n)
		db_put(c, &k, bytes, sizeof(bytes));
	else
		db_del(c, &k);
}

void quorums_store(struct catalog *c, struct inode *i, slot_sets_t list)
{
	const uint16_t *sites = INODE_SITES(i);
	const slot_sets_t before = quorums_load(c, i);
	const struct key k = key1('q', i->ino);
	uint8_t bytes[2];

	if (list == before)
		return;
	for (unsigned s = 0; s < SLOTS; s++) {
		const int more =
			quorums_depend_on(list, sites, sites[s]) - quorums_depend_on(before, sites, sites[s]);

		if (more && slots_first_in_site(sites, s))
			count_alone(c, sites[s], more);
	}
	put_u16le(bytes, list);
	if (list)
		db_put(c, &k, bytes, sizeof(bytes));
	else
		db_del(c, &k);
	i->flags = (uint16_t)(list ? i->flags | INO_QUORUMS : i->flags & ~INO_QUORUMS);
}
