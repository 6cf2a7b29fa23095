/* What a core server tells `distcloud` of a file. */
#include <criterion/criterion.h>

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
	enum status status = STATUS_OK;
	json_t *args, *next = NULL;
	const struct admin_handler *file = core_verbs;
	struct rig rig;

	while (strcmp(file->name, "file") != 0)
		file++;
	rig_init(&rig, 1, 64u << 20, &config);
	cr_assert_eq(rig_open(&rig), 0);
	for (uint64_t i = 0; i < BLOCKS; i++)
		cr_assert_eq(rig_write_sync(&rig, FILE, 2 * i, 0, page, sizeof(page), i + 1), 0);
	core.store = rig.store;
	do {
		json_t *answer;

		args = json_pack("{s:i, s:O?}", "ino", FILE, "from", next);
		answer = file->run(&core, args, &status);
		json_decref(next);
		next = json_incref(json_object_get(answer, "next"));
		blocks += (uint64_t)json_integer_value(json_object_get(answer, "blocks"));
		bytes += (uint64_t)json_integer_value(json_object_get(answer, "bytes"));
		json_decref(answer);
		json_decref(args);
		answers++;
	} while (next);
	cr_assert_eq(blocks, BLOCKS);
	cr_assert_eq(bytes, BLOCKS * sizeof(page));
	cr_assert_gt(answers, 1);
	rig_fini(&rig);
}
