/* Trap A9 in the catalog: ranges of locks, the owners of one client, and the moment at which the level rises.
 * The simulator's scenarios a9-* have the rule as a whole. */
#include "tests/unit/catalog/world.h"

#define HOST_1 ((uint64_t)1 << 32)
#define HOST_2 ((uint64_t)2 << 32)

static uint64_t f;

static void setup(void)
{
	world_setup();
	f = make(w.a, FILE_ROOT, "f", S_IFREG);
}

TestSuite(catalog_uses, .init = setup, .fini = world_teardown);

static void raise_level(void)
{
	struct msg op = {.type = MSG_TYPE_op_level, .level = LEVEL_USES, .op_level.level = LEVEL_USES};

	cr_assert_eq(apply(&op), STATUS_OK);
}

static enum status at_level(struct msg op)
{
	op.level = (uint8_t)catalog_level(w.cat);
	return apply(&op);
}

/* A lease of the second server, which it gives back. */
static void other_has(enum file_use use)
{
	cr_assert_eq(at_level((struct msg){.type = MSG_TYPE_op_lease, .op_lease = {
		.session = w.b, .ino = f, .mode = LEASE_EXCLUSIVE, .use = (uint8_t)use}}), STATUS_OK);
	cr_assert_eq(release(w.b, f, inode_of(f).fields.epoch, true), STATUS_OK);
}

static void other_had_lock(uint8_t type, uint64_t byte)
{
	cr_assert_eq(lock(w.b, f, 7, type, byte, byte), STATUS_OK);
	cr_assert_eq(lock(w.b, f, 7, F_UNLCK, byte, byte), STATUS_OK);
}

/* The first server has a read lock on byte 100 when its session ends. Returns that session. */
static session_id_t leaves(void)
{
	const session_id_t old = w.a;

	cr_assert_eq(lock(w.a, f, 1, F_RDLCK, 100, 100), STATUS_OK);
	cr_assert_eq(end_session(w.a), STATUS_OK);
	w.a = open_session(101, SERVER_ACCESS, 1);
	return old;
}

static enum status reclaim(session_id_t old, enum reclaim_role role)
{
	uint8_t l[CATALOG_RECLAIM_LOCK_BYTES] = {[0] = 1, [8] = 100, [16] = 100, [28] = F_RDLCK};

	return at_level((struct msg){.type = MSG_TYPE_op_reclaim, .op_reclaim = {
		.session = w.a, .ino = f, .old_session = old, .locks = {l, sizeof(l)}, .role = (uint8_t)role}});
}

static enum status nfs_lock(session_id_t s, uint64_t owner, uint8_t wait, bool reader)
{
	return at_level((struct msg){.type = MSG_TYPE_op_lock, .op_lock = {
		.session = s, .ino = f, .owner = owner, .start = 100, .end = 100, .type = F_RDLCK, .wait = wait,
		.pid = LOCK_PID_CLAIMABLE | (uint32_t)(owner >> 24 | owner), .reader = reader}});
}

Test(catalog_uses, only_a_lock_in_the_same_range_conflicts)
{
	session_id_t old;

	raise_level();
	old = leaves();
	other_had_lock(F_WRLCK, 101);
	other_had_lock(F_RDLCK, 100);
	cr_assert_eq(reclaim(old, RECLAIM_ANY), STATUS_LOST, "a request of level 25");
	cr_assert_eq(reclaim(old, RECLAIM_WRITER), STATUS_OK);
	old = leaves();
	other_had_lock(F_WRLCK, 100);
	cr_assert_eq(reclaim(old, RECLAIM_READER), STATUS_LOST);
}

Test(catalog_uses, a_reclaim_whose_answer_was_lost_can_be_repeated_in_the_next_session)
{
	session_id_t old;

	raise_level();
	old = leaves();
	other_has(USE_LOOK);
	cr_assert_eq(reclaim(old, RECLAIM_WRITER), STATUS_OK);
	(void)leaves();
	cr_assert_eq(reclaim(old, RECLAIM_WRITER), STATUS_OK);
}

Test(catalog_uses, a_file_is_watched_until_its_first_use)
{
	raise_level();
	(void)leaves();
	other_has(USE_LOOK);
	cr_assert(inode_of(f).fields.watched);
	other_has(USE_READ);
	cr_assert_not(inode_of(f).fields.watched);
}

Test(catalog_uses, a_lease_of_level_25_counts_as_a_write)
{
	const session_id_t old = leaves();

	other_has(USE_LOOK);
	raise_level();
	cr_assert_eq(reclaim(old, RECLAIM_READER), STATUS_LOST);
}

Test(catalog_uses, and_so_does_a_request_in_the_form_of_level_25)
{
	struct msg op = {.type = MSG_TYPE_op_lease, .level = WIRE_LEVEL_OLDEST,
	                 .op_lease = {.session = w.b, .ino = f, .mode = LEASE_EXCLUSIVE}};
	session_id_t old;

	raise_level();
	old = leaves();
	cr_assert_eq(apply(&op), STATUS_OK);
	cr_assert_eq(reclaim(old, RECLAIM_READER), STATUS_LOST);
}

Test(catalog_uses, locks_of_a_session_that_ended_at_level_25_left_no_record)
{
	const session_id_t old = leaves();

	raise_level();
	other_had_lock(F_WRLCK, 100);
	cr_assert_eq(reclaim(old, RECLAIM_READER), STATUS_LOST);
}

Test(catalog_uses, a_client_whose_server_ended_before_the_raise_claims_what_nobody_used)
{
	cr_assert_eq(nfs_lock(w.a, HOST_1, LOCK_AT_ONCE, false), STATUS_OK);
	cr_assert_eq(end_session(w.a), STATUS_OK);
	raise_level();
	other_has(USE_LOOK);
	cr_assert_eq(nfs_lock(w.b, HOST_1, LOCK_CLAIMS, false), STATUS_OK);
}

Test(catalog_uses, but_not_what_somebody_had_at_level_25)
{
	cr_assert_eq(nfs_lock(w.a, HOST_1, LOCK_AT_ONCE, false), STATUS_OK);
	cr_assert_eq(end_session(w.a), STATUS_OK);
	other_has(USE_LOOK);
	raise_level();
	cr_assert_eq(nfs_lock(w.b, HOST_1, LOCK_CLAIMS, false), STATUS_LOST);
}

Test(catalog_uses, other_owners_of_the_same_client_do_not_fence)
{
	raise_level();
	cr_assert_eq(nfs_lock(w.a, HOST_1 + 1, LOCK_AT_ONCE, false), STATUS_OK);
	cr_assert_eq(nfs_lock(w.b, HOST_1 + 2, LOCK_CLAIMS, false), STATUS_OK);
	cr_assert_eq(nfs_lock(w.b, HOST_2 + 1, LOCK_CLAIMS, false), STATUS_LOST);
	cr_assert_eq(nfs_lock(w.b, HOST_2 + 1, LOCK_CLAIMS, true), STATUS_OK);
}

/* Read locks are claimed at once, and the dead server's session ends when the client writes. */
static void own_writes(bool raised_before)
{
	if (raised_before)
		raise_level();
	cr_assert_eq(nfs_lock(w.a, HOST_1, LOCK_AT_ONCE, false), STATUS_OK);
	cr_assert_eq(nfs_lock(w.b, HOST_1, LOCK_CLAIMS, false), STATUS_OK);
	cr_assert_eq(end_session(w.a), STATUS_OK);
	other_has(USE_WRITE);
	if (!raised_before)
		raise_level();
	cr_assert_eq(end_session(w.b), STATUS_OK);
	cr_assert_eq(nfs_lock(open_session(101, SERVER_ACCESS, 1), HOST_1, LOCK_CLAIMS, false), STATUS_OK);
}

Test(catalog_uses, a_client_is_not_fenced_by_its_own_writes)
{
	own_writes(true);
}

Test(catalog_uses, nor_by_those_of_level_25)
{
	own_writes(false);
}

/* --- markers --- */

static enum status marker(session_id_t s, uint64_t host, uint8_t wait)
{
	return at_level((struct msg){.type = MSG_TYPE_op_lock, .op_lock = {
		.session = s, .ino = f, .owner = host, .type = F_WRLCK, .flavour = LOCK_MARKER, .wait = wait,
		.pid = LOCK_PID_CLAIMABLE | (uint32_t)(host >> 32)}});
}

Test(catalog_uses, a_marker_needs_the_level_and_is_no_lock)
{
	struct catalog_lock shown;
	session_id_t old;

	cr_assert_eq(marker(w.b, HOST_2, 0), STATUS_INVALID);
	raise_level();
	cr_assert_eq(marker(w.a, HOST_1, 0), STATUS_OK);
	old = leaves();
	cr_assert_eq(marker(w.b, HOST_2, 0), STATUS_OK);
	cr_assert_eq(catalog_locks(w.cat, f, &shown, 1), 0);
	cr_assert_eq(marker(w.a, HOST_1, LOCK_CLAIMS), STATUS_OK);
	cr_assert_eq(reclaim(old, RECLAIM_WRITER), STATUS_OK);
}

Test(catalog_uses, a_claim_leaves_nothing_at_the_former_server)
{
	raise_level();
	cr_assert_eq(marker(w.a, HOST_1, 0), STATUS_OK);
	cr_assert_eq(nfs_lock(w.a, HOST_1, 0, true), STATUS_OK);
	cr_assert_eq(marker(w.b, HOST_1, LOCK_CLAIMS), STATUS_OK);
	cr_assert_eq(nfs_lock(w.b, HOST_1, LOCK_CLAIMS, true), STATUS_OK);
	cr_assert_eq(end_session(w.b), STATUS_OK);
	w.b = open_session(102, SERVER_ACCESS, 2);
	other_has(USE_WRITE);
	cr_assert_eq(marker(w.b, HOST_1, LOCK_CLAIMS), STATUS_LOST);
	cr_assert_eq(nfs_lock(w.b, HOST_1, LOCK_CLAIMS, true), STATUS_LOST);
}
