/* Trap J3 with quotas of real sizes, for which the simulator would have to store the data. */
#include "hint-server/catalog/projects.h"
#include "tests/unit/catalog/world.h"

#define GEO 1
#define WRITERS 10
#define MIB_PAGES ((uint64_t)256)

struct writer {
	session_id_t session;
	uint64_t ino, pages, loan;
};

TestSuite(catalog_quota, .init = world_setup, .fini = world_teardown);

static enum status at_level(struct msg op)
{
	op.level = LEVEL_PROJECTS;
	op.request.slot = op.type == MSG_TYPE_op_project ? 0xffff : 0;
	return apply(&op);
}

static void begin(struct writer *all, uint64_t quota)
{
	cr_assert_eq(at_level((struct msg){.type = MSG_TYPE_op_level, .op_level.level = LEVEL_PROJECTS}),
	             STATUS_OK);
	cr_assert_eq(at_level((struct msg){.type = MSG_TYPE_op_project, .op_project = {
		.what = PROJECT_CREATE, .name = text("geo"), .given = SETTING_QUOTA, .quota_pages = quota}}),
		STATUS_OK);
	for (unsigned i = 0; i < WRITERS; i++) {
		all[i] = (struct writer){.session = open_session(200 + i, SERVER_ACCESS, 200 + i)};
		all[i].ino = make(all[i].session, project_root(GEO), (char[]){(char)('a' + i), 0}, S_IFREG);
		cr_assert_eq(lease(all[i].session, all[i].ino, LEASE_EXCLUSIVE), STATUS_OK);
	}
}

/* It writes as many whole MiB as it was lent, and asks for all that it can get. False: it is refused. */
static bool write_on(struct writer *x)
{
	uint8_t file[USAGE_BYTES];

	x->pages += x->loan / MIB_PAGES * MIB_PAGES;
	put_u64le(file, x->ino);
	put_u64le(file + 8, inode_of(x->ino).fields.epoch);
	put_u64le(file + 16, x->pages);
	cr_assert_eq(at_level((struct msg){.type = MSG_TYPE_op_usage, .op_usage = {
		.session = x->session, .project = GEO, .keep = x->loan % MIB_PAGES, .need = MIB_PAGES,
		.want = UINT64_MAX, .files = {file, sizeof(file)}}}), STATUS_OK);
	x->loan = w.reply.m.r_loan.pages;
	return x->loan >= MIB_PAGES;
}

/* The first writer dies with the largest loan, of which it has used nothing, and is never recovered. */
static void fill(uint64_t quota)
{
	struct writer all[WRITERS];
	uint64_t stored = 0;

	begin(all, quota);
	cr_assert(write_on(&all[0]));
	cr_assert_eq(end_session(all[0].session), STATUS_OK);
	for (unsigned i = 0; write_on(&all[1 + i % (WRITERS - 1)]); i++)
		;
	for (unsigned i = 1; i < WRITERS; i++)
		stored += all[i].pages;
	cr_assert_geq(stored, quota - MAX(quota / 100, 64 * MIB_PAGES), "the first is refused too early");
	for (unsigned i = 1; i < WRITERS; i++)
		stored += all[i].loan;
	cr_assert_leq(stored + all[0].loan, quota);
}

/* What it has written by the old loan is known only with its next report. */
Test(catalog_quota, stays_lent_to_an_ended_session_until_a_reclaimed_file_is_reported)
{
	struct writer all[WRITERS];
	session_id_t old;

	begin(all, 8 * MIB_PAGES);
	cr_assert(write_on(&all[0]));
	old = all[0].session;
	cr_assert_eq(end_session(old), STATUS_OK);
	all[0].session = open_session(200, SERVER_ACCESS, 200);
	cr_assert_eq(at_level((struct msg){.type = MSG_TYPE_op_reclaim, .op_reclaim = {
		.session = all[0].session, .old_session = old, .ino = all[0].ino, .epoch = 1}}), STATUS_OK);
	while (write_on(&all[1]))
		;
	cr_assert_eq(all[1].pages, 7 * MIB_PAGES);
	all[0].loan = 0;
	(void)write_on(&all[0]);
	cr_assert_eq(catalog_lent(w.cat, GEO), all[0].loan);
}

Test(catalog_quota, of_one_gib_is_reached_although_a_writer_has_died)
{
	fill(1024 * MIB_PAGES);
}

Test(catalog_quota, so_is_one_whose_hundredth_is_64_mib)
{
	fill(6400 * MIB_PAGES);
}

Test(catalog_quota, and_one_of_two_tib)
{
	fill((2 << 20) * MIB_PAGES);
}
