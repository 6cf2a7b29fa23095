/* Trap A8 with a project's member, which is not trusted to say how far a core server has acknowledged. */
#include "common/wire/receipt.h"
#include "hint-server/catalog/catalog_image.h"
#include "hint-server/catalog/projects.h"
#include "tests/support/image_memory.h"
#include "tests/unit/catalog/world.h"

#define CORE 1
#define KEY(boot) ((uint64_t)(boot) * 77)

TestSuite(catalog_receipts, .init = world_setup, .fini = world_teardown);

static enum status at_level(struct msg op, uint16_t slot)
{
	op.level = LEVEL_PROJECTS;
	op.request.slot = slot;
	return apply(&op);
}

static enum status core_starts(uint64_t boot, uint64_t start, uint64_t journal)
{
	return at_level((struct msg){.type = MSG_TYPE_op_session, .op_session = {
		.server = CORE, .kind = SERVER_CORE, .boot = boot, .disk = 7, .opened = start, .start = start,
		.journal = journal, .total = (uint64_t)100 << 30, .addr = text("127.1.0.1:7000"),
		.receipt_key = KEY(boot)}}, 0xffff);
}

static session_id_t begin(void)
{
	cr_assert_eq(at_level((struct msg){.type = MSG_TYPE_op_level, .op_level.level = LEVEL_PROJECTS}, 0),
	             STATUS_OK);
	cr_assert_eq(at_level((struct msg){.type = MSG_TYPE_op_project, .op_project = {
		.what = PROJECT_CREATE, .name = text("geo")}}, 0xffff), STATUS_OK);
	cr_assert_eq(core_starts(2001, 5, 900), STATUS_OK);
	cr_assert_eq(at_level((struct msg){.type = MSG_TYPE_op_session, .op_session = {
		.server = 200, .kind = SERVER_ACCESS, .boot = 1, .start = 1, .project = 1,
		.project_name = text("geo")}}, 0xffff), STATUS_OK);
	return w.reply.m.r_session.given;
}

static struct catalog_server shows(session_id_t member, uint64_t boot, uint64_t journal, uint64_t receipt)
{
	uint8_t bytes[CATALOG_SHOWN_BYTES];
	struct catalog_server s;

	put_u32le(bytes, CORE);
	put_u64le(bytes + 4, boot);
	put_u64le(bytes + 12, receipt);
	put_u64le(bytes + 20, journal);
	cr_assert_eq(at_level((struct msg){.type = MSG_TYPE_op_releases, .op_releases = {
		.session = member, .shown = {bytes, sizeof(bytes)}}}, 0), STATUS_OK);
	cr_assert(catalog_server(w.cat, CORE, &s));
	return s;
}

Test(catalog_receipts, a_position_counts_only_with_its_receipt)
{
	const session_id_t member = begin();
	const uint64_t receipt = receipt_make(KEY(2001), 2001, 1000);
	struct catalog_server s;

	cr_assert_eq(shows(member, 2001, 1000, 0).journal, 900);
	cr_assert_eq(shows(member, 2001, 1000, receipt_make(0, 2001, 1000)).journal, 900);
	cr_assert_eq(shows(member, 2001, 1001, receipt).journal, 900);
	s = shows(member, 2001, 1000, receipt);
	cr_assert_eq(s.journal, 1000);
	cr_assert_eq(s.start, 5);
}

Test(catalog_receipts, an_image_has_no_key)
{
	struct catalog_image im = {0};
	uint8_t key[8], *bytes;

	(void)begin();
	put_u64le(key, KEY(2001));
	cr_assert_eq(catalog_image_encode(w.kv, &im, &bytes), 0);
	cr_assert_null(memmem(bytes, im.bytes, key, sizeof(key)));
	mem_free(bytes);
}

Test(catalog_receipts, so_does_that_of_the_process_before)
{
	const session_id_t member = begin();

	cr_assert_eq(core_starts(2002, 6, 950), STATUS_OK);
	cr_assert_eq(core_starts(2002, 6, 950), STATUS_OK, "sent twice");
	cr_assert_neq(shows(member, 2001, 1000, 0).session, 0);
	cr_assert_eq(shows(member, 2001, 1000, receipt_make(KEY(2001), 2001, 1000)).session, 0);
}
