/* What belongs to files as a whole: installed blocks, seals, lists, and what goes when they are deleted. */
#include <criterion/criterion.h>

#include "common/kv/kv_ops.h"
#include "core-server/store/format/format.h"
#include "tests/unit/store/suite.h"

#define FILE 42
#define PAGES 16

static uint8_t got[65536];

TestSuite(store_files, .init = suite_setup, .fini = suite_teardown);

Test(store_files, installs_pages_version_and_closed_at_once)
{
	uint8_t set[2] = {0x06, 0}, zero[2] = {0x01, 0x80};
	uint64_t sums[2] = {page_sum(FILE, 2, 1, page), page_sum(FILE, 2, 2, page + 4096)};
	uint64_t exception[] = {1, 2, 9};
	struct store_file rec = {.seal = 4, .closed = 4, .exceptions = 3, .exception = exception};
	struct iobuf *b = rig_data(page, 8192);
	struct store_req file = {.op = STORE_FILE, .file = FILE, .record = &rec};
	struct store_req r = {.op = STORE_INSTALL, .file = FILE, .block = 2, .block_shift = 16,
	                      .data = {b, 0, 8192}, .sums = (uint8_t *)sums, .set = {set, 2},
	                      .zeroed = {zero, 2}, .version = {3, 9}, .closed = 4, .seal = 4};
	struct store_block at;

	rig_fill(got, sizeof(got), 2);
	cr_assert_eq(rig_write_sync(&rig, FILE, 2, 0, got, 65536, 1), 0);
	cr_assert_eq(rig_do(&rig, &file), 0);
	cr_assert_eq(rig_do(&rig, &r), 0);
	memcpy(page + 8192, page + 4096, 4096);
	memmove(page + 4096, page, 4096);
	memset(page, 0, 4096);
	memcpy(page + 12288, got + 12288, 65536 - 12288 - 4096);
	memset(page + 15 * 4096, 0, 4096);
	for (unsigned i = 0; i < 2; i++) {
		cr_assert_eq(rig_read(&rig, FILE, 2, 0, got, 65536, &at), 0);
		cr_assert_eq(memcmp(got + 12288, page + 12288, 65536 - 12288), 0);
		cr_assert_eq(at.version.epoch, 3);
		cr_assert_eq(at.version.n, 9);
		cr_assert_eq(at.closed, 4);
		cr_assert(store_get_file(rig.store, FILE, &rec));
		cr_assert_eq(rec.exceptions, 2, "the block is no exception any more");
		cr_assert_eq(rec.exception[1], 9);
		cr_assert_eq(rig_crash(&rig), 0);
	}
	iobuf_put(b);
}

Test(store_files, keeps_a_seal_of_a_file_without_blocks_and_never_lowers_it)
{
	struct store_file rec = {.seal = 9, .complete = true}, out;
	struct store_req r = {.op = STORE_FILE, .file = 77, .record = &rec};

	cr_assert_eq(rig_do(&rig, &r), 0);
	rec.seal = 5;
	cr_assert_eq(rig_do(&rig, &r), 0);
	cr_assert_eq(rig_crash(&rig), 0);
	cr_assert(store_get_file(rig.store, 77, &out));
	cr_assert_eq(out.seal, 9);
	cr_assert(out.complete);
	cr_assert_eq(store_next_file(rig.store, 0), 77);
	cr_assert_eq(store_next_file(rig.store, 77), 0);
}

Test(store_files, lists_blocks_from_journal_and_index_in_order)
{
	static const uint64_t first[] = {3, 9, 200}, second[] = {0, 5, 10, BLOCK_ATTR};
	static const uint64_t all[] = {0, 3, 5, 9, 10, 200, BLOCK_ATTR};
	uint64_t block, from = 0;
	struct store_block at;

	for (unsigned i = 0; i < 3; i++)
		cr_assert_eq(rig_write_sync(&rig, FILE, first[i], 0, page, 4096, i + 1), 0);
	cr_assert_eq(rig_checkpoint(&rig), 0);
	for (unsigned i = 0; i < 4; i++)
		cr_assert_eq(rig_write_sync(&rig, FILE, second[i], 0, page, 4096, i + 10), 0);
	cr_assert_eq(rig_write_sync(&rig, FILE + 1, 1, 0, page, 4096, 1), 0);
	for (unsigned i = 0; i < ARRAY_LEN(all); i++, from = block + 1) {
		cr_assert(store_next_block(rig.store, FILE, from, &block, &at));
		cr_assert_eq(block, all[i]);
		cr_assert(at.exists);
	}
	cr_assert_not(store_next_block(rig.store, FILE, 201, &block, &at) && block != BLOCK_ATTR);
	cr_assert_eq(store_next_file(rig.store, FILE), FILE + 1);
}

Test(store_files, forgets_a_deleted_file_and_gives_its_space_back)
{
	struct store_space before, after;
	struct store_req r = {.op = STORE_DELETE, .file = FILE};
	struct store_file f;
	uint64_t block;
	struct store_block at;

	cr_assert_eq(rig_write_sync(&rig, 1, 0, 0, page, 65536, 1), 0);
	cr_assert_eq(rig_checkpoint(&rig), 0);
	store_get_space(rig.store, &before);
	for (unsigned i = 0; i < 40; i++)
		cr_assert_eq(rig_write_sync(&rig, FILE, i, 0, page, i % 2 ? 65536 : 8192, i + 1), 0);
	cr_assert_eq(rig_checkpoint(&rig), 0);
	cr_assert_eq(rig_write_sync(&rig, FILE, 50, 0, page, 4096, 60), 0);
	cr_assert_eq(rig_do(&rig, &r), 0);
	for (unsigned i = 0; i < 3; i++) {
		cr_assert_not(store_get_file(rig.store, FILE, &f));
		cr_assert_not(store_next_block(rig.store, FILE, 0, &block, &at));
		cr_assert_eq(store_next_file(rig.store, 1), 0);
		if (i == 0)
			cr_assert_eq(rig_crash(&rig), 0);
		else
			cr_assert_eq(rig_checkpoint(&rig), 0);
	}
	store_get_space(rig.store, &after);
	cr_assert_eq(after.free, before.free);
}

static unsigned seeks;
static const struct kv_ops *unseen;

static int seen_seek(struct kv *kv, struct kv_span from, size_t prefix, struct kv_span *key,
                     struct kv_span *value)
{
	seeks++;
	return unseen->seek(kv, from, prefix, key, value);
}

/* Nothing else goes on in the server while a checkpoint looks for what is left of a file. */
Test(store_files, removes_a_large_file_in_as_many_steps_as_it_has_parts)
{
	enum { BLOCKS = 600 };
	struct store_req r = {.op = STORE_DELETE, .file = FILE};
	struct kv_ops ops = *rig.index.below->ops;

	for (unsigned i = 0; i < BLOCKS; i++)
		cr_assert_eq(rig_write_sync(&rig, FILE, i, 0, page, 4096, i + 1), 0);
	cr_assert_eq(rig_checkpoint(&rig), 0);
	unseen = rig.index.below->ops;
	ops.seek = seen_seek;
	rig.index.below->ops = &ops;
	cr_assert_eq(rig_do(&rig, &r), 0);
	cr_assert_eq(rig_checkpoint(&rig), 0);
	rig.index.below->ops = unseen;
	cr_assert_leq(seeks, 10 * BLOCKS, "%u", seeks);
}

static bool has_tables(void)
{
	struct kv_span k, v;

	return kv_seek_prefix(rig.kv, (struct kv_span){"L", 1}, 1, &k, &v) == 0;
}

/* Writers need the journal sooner than a file of many GiB is removed from the index. */
Test(store_files, cuts_the_journal_before_a_large_file_is_removed)
{
	struct store_req r = {.op = STORE_DELETE, .file = FILE};
	struct store_config few = config;
	struct store_space before, after;
	struct store_file f;

	few.commit_tables = 4;
	few.remove_commits = 2;
	rig_fini(&rig);
	rig_init(&rig, 1, 64u << 20, &few);
	cr_assert_eq(rig_open(&rig), 0);
	store_get_space(rig.store, &before);
	for (unsigned i = 0; i < 100; i++)
		cr_assert_eq(rig_write_sync(&rig, FILE, i, 0, page, 4096, i + 1), 0);
	cr_assert_eq(rig_checkpoint(&rig), 0);
	cr_assert_eq(rig_do(&rig, &r), 0);
	for (unsigned i = 0; i < 3; i++) {
		cr_assert_eq(rig_checkpoint(&rig), 0);
		cr_assert(has_tables());
		cr_assert_eq(rig_crash(&rig), 0);
		cr_assert_not(store_get_file(rig.store, FILE, &f));
	}
	rig_sleep(&rig, 60 * NSEC_SEC);
	cr_assert_not(has_tables(), "it goes on by itself");
	cr_assert_eq(store_tick(rig.store, rig.now), NSEC_NEVER);
	store_get_space(rig.store, &after);
	cr_assert_eq(after.free, before.free);
}

Test(store_files, forgets_a_dropped_block_and_gives_its_space_back)
{
	struct store_req r = {.op = STORE_DROP, .file = FILE, .block = 1};
	struct store_space before, after;
	struct store_block at;
	uint64_t block;

	cr_assert_eq(rig_write_sync(&rig, FILE, 0, 0, page, 65536, 1), 0);
	cr_assert_eq(rig_write_sync(&rig, FILE, 2, 0, page, 8192, 2), 0);
	cr_assert_eq(rig_checkpoint(&rig), 0);
	store_get_space(rig.store, &before);
	cr_assert_eq(rig_write_sync(&rig, FILE, 1, 0, page, 65536, 3), 0);
	cr_assert_eq(rig_checkpoint(&rig), 0);
	cr_assert_eq(rig_write_sync(&rig, FILE, 1, 4096, page, 4096, 4), 0);
	cr_assert_eq(rig_do(&rig, &r), 0);
	for (unsigned i = 0; i < 3; i++) {
		cr_assert_not(store_get_block(rig.store, FILE, 1, &at));
		cr_assert(store_next_block(rig.store, FILE, 1, &block, &at));
		cr_assert_eq(block, 2);
		if (i == 0)
			cr_assert_eq(rig_crash(&rig), 0);
		else
			cr_assert_eq(rig_checkpoint(&rig), 0);
	}
	store_get_space(rig.store, &after);
	cr_assert_eq(after.free, before.free);
	cr_assert_eq(rig_write_sync(&rig, FILE, 1, 0, page, 4096, 5), 0);
	cr_assert(store_get_block(rig.store, FILE, 1, &at) && at.pages == 1);
}

Test(store_files, remembers_the_deletions_that_it_is_to_note)
{
	for (file_id_t file = FILE; file < FILE + 3; file++)
		cr_assert_eq(rig_write_sync(&rig, file, 0, 0, page, 4096, 1), 0);
	cr_assert_eq(rig_do(&rig, &(struct store_req){.op = STORE_DELETE, .file = FILE + 1}), 0);
	for (file_id_t file = FILE; file <= FILE + 2; file += 2) {
		struct store_req r = {.op = STORE_DELETE, .file = file, .block = STORE_DELETE_NOTED};

		cr_assert_not(store_has_deleted(rig.store, file));
		cr_assert_eq(rig_do(&rig, &r), 0);
		for (unsigned step = 0; step < 4; step++) {
			cr_assert(store_has_deleted(rig.store, FILE) && store_has_deleted(rig.store, file));
			cr_assert_eq(step == 1 ? rig_checkpoint(&rig) : rig_crash(&rig), 0);
		}
	}
	cr_assert_not(store_has_deleted(rig.store, FILE + 1));
	cr_assert_not(store_has_deleted(rig.store, FILE + 1024));
}

static bool may_have_logs(void)
{
	struct superblock sb;

	cr_assert_eq(format_get_super(rig.kv, &sb), 0);
	return sb.raised;
}

/* L11: 0.2.0 would take the log for data. The power fails after each step of the first write of one. */
Test(store_files, takes_another_format_before_its_first_intent_log)
{
	struct store_block at;
	bool answered = false;

	for (unsigned steps = 0; !answered; steps++) {
		struct rig_write *log;

		suite_teardown();
		suite_setup();
		cr_assert_eq(rig_write_sync(&rig, FILE, BLOCK_ATTR, 0, page, 4096, 1), 0);
		cr_assert_eq(rig_checkpoint(&rig), 0);
		cr_assert_eq(rig_write_sync(&rig, FILE, 0, 0, page, 4096, 2), 0);
		cr_assert_not(may_have_logs());
		log = rig_write(&rig, FILE, BLOCK_LOG, 0, page, 4096, 3);
		for (unsigned i = 0; i < steps && !log->answered; i++)
			cr_assert(rig_step(&rig));
		answered = log->answered;
		cr_assert_eq(rig_crash(&rig), 0);
		mem_free(log);
		if (store_get_block(rig.store, FILE, BLOCK_LOG, &at))
			cr_assert(may_have_logs(), "after %u steps", steps);
		else
			cr_assert_not(answered);
	}
	cr_assert_eq(rig_checkpoint(&rig), 0);
	cr_assert(may_have_logs());
}
