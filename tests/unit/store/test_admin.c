/* What a core server tells `distcloud` of a file. */
#include <criterion/criterion.h>

#include "common/admin/verbs/server_files.h"
#include "core-server/core.h"
#include "tests/unit/store/rig.h"

#define FILE 42

static const struct store_config config = {.journal_bytes = 4 << 20, .cache_bytes = 4 << 20};

/* A server that counts a million blocks in one go answers nobody for seconds. */
Test(core_admin, counts_a_large_file_in_several_answers)
{
	enum { BLOCKS = 5000 };
	static struct core core;
	static uint8_t page[4096];
	uint64_t blocks = 0, bytes = 0, answers = 0;
	const struct admin_handler *file =
		admin_find(core_verbs, CORE_VERBS, (struct span){(const uint8_t *)"file", 4});
	struct core_file_request request = {.ino = FILE};
	struct rig rig;

	rig_init(&rig, 1, 64u << 20, &config);
	cr_assert_eq(rig_open(&rig), 0);
	for (uint64_t i = 0; i < BLOCKS; i++)
		cr_assert_eq(rig_write_sync(&rig, FILE, 2 * i, 0, page, sizeof(page), i + 1), 0);
	core.store = rig.store;
	do {
		struct core_file answer = {0};

		cr_assert(file->answer(&(struct admin_call){.ctx = &core}, &request, &answer));
		request.from = answer.stored.next;
		blocks += answer.stored.blocks;
		bytes += answer.stored.bytes;
		answers++;
	} while (request.from);
	cr_assert_eq(blocks, BLOCKS);
	cr_assert_eq(bytes, BLOCKS * sizeof(page));
	cr_assert_gt(answers, 1);
	rig_fini(&rig);
}
