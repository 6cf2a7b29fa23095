#include "access-server/fuse/inodes/evicted_inodes.h"

#include <criterion/criterion.h>

#include "common/base/mem.h"
#include "common/base/random.h"

#define INODES 20000

static struct resting table;

static void add(uint64_t ino)
{
	struct rested *r = mem_new(sizeof(*r));

	r->ino = ino;
	r->lookups = (uint32_t)ino + 1;
	resting_add(&table, r);
}

static bool take(uint64_t ino)
{
	struct rested *r = resting_take(&table, ino);

	if (!r)
		return false;
	cr_assert_eq(r->ino, ino);
	cr_assert_eq(r->lookups, (uint32_t)ino + 1);
	mem_free(r);
	return true;
}

/* Added and taken at random, while the table grows, and grows anew after it was empty. */
Test(resting, finds_each_inode_until_it_is_taken)
{
	static bool there[INODES];
	struct random r;

	random_seed(&r, 7);
	for (unsigned round = 0; round < 3; round++) {
		for (unsigned i = 0; i < 10 * INODES; i++) {
			uint64_t ino = random_below(&r, INODES);

			cr_assert_eq(resting_has(&table, ino), there[ino]);
			if (there[ino])
				cr_assert(take(ino));
			else
				add(ino);
			there[ino] = !there[ino];
		}
		for (uint64_t ino = 0; ino < INODES; ino++) {
			cr_assert_eq(take(ino), there[ino]);
			there[ino] = false;
		}
		cr_assert_eq(table.n, 0);
		cr_assert_null(table.place);
	}
	for (uint64_t ino = 0; ino < 100; ino++)
		add(ino);
	resting_free(&table);
	cr_assert_not(resting_has(&table, 5));
}
