/* For tables of uthash that may get hundreds of thousands of entries.
 *
 * uthash doubles a table in one go and touches every entry for it, which takes 50 ms with 200,000. So such a
 * table gets its final size while that is still cheap, in steps that are some turns of the loop apart. */
#pragma once

#include <uthash.h>

#define TABLE_LARGE 8192u     /* entries */
#define TABLE_STEP 3000u
#define TABLE_BUCKETS 262144u /* enough for half a million, in 4 MiB */

/* To be called after HASH_ADD(), with the handle of the new entry. */
static inline void table_grow_early(UT_hash_handle *added)
{
	UT_hash_table *t = added->tbl;

	if (t->num_items >= TABLE_LARGE && t->num_buckets < TABLE_BUCKETS && t->num_items % TABLE_STEP == 0)
		HASH_EXPAND_BUCKETS(hh, t, unused);
}
