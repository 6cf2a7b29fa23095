/* Lock turns in the catalog: who gets one, who waits, and what its end may tell. The simulator's scenarios m*
 * have the protocol as a whole. */
#include "common/wire/external/qemu_locks.h"
#include "tests/unit/catalog/world.h"

static uint64_t f;

static enum status at_level(struct msg op)
{
	op.level = (uint8_t)catalog_level(w.cat);
	return apply(&op);
}

static void setup(void)
{
	struct msg op = {.type = MSG_TYPE_op_level, .level = LEVEL_TURNS, .op_level.level = LEVEL_TURNS};

	world_setup();
	f = make(w.a, FILE_ROOT, "f", S_IFREG);
	cr_assert_eq(apply(&op), STATUS_OK);
}

TestSuite(catalog_turns, .init = setup, .fini = world_teardown);

static enum status begin(session_id_t s)
{
	return at_level((struct msg){.type = MSG_TYPE_op_turn, .op_turn = {.session = s, .ino = f}});
}

static enum status end_with(session_id_t s, struct span locks)
{
	return at_level((struct msg){.type = MSG_TYPE_op_turn,
	                             .op_turn = {.session = s, .ino = f, .ends = 1, .locks = locks}});
}

static enum status end(session_id_t s, uint8_t owner, uint8_t type, uint8_t first, uint8_t last)
{
	const uint8_t l[CATALOG_RECLAIM_LOCK_BYTES] = {[0] = owner, [8] = first, [16] = last, [28] = type};

	return end_with(s, (struct span){l, sizeof(l)});
}

/* All locks as text: "session:owner start-end", where a turn has the owner T. */
static void expect(const char *want)
{
	struct catalog_lock l[8];
	const unsigned n = catalog_locks(w.cat, f, l, ARRAY_LEN(l));
	char got[200] = "";
	size_t len = 0;

	for (unsigned i = 0; i < n; i++)
		len += (size_t)snprintf(got + len, sizeof(got) - len, "%s%c:%c %d-%d", i ? ", " : "",
		                        l[i].session == w.a ? 'a' : 'b',
		                        l[i].flavour == LOCK_TURN ? 'T' : '0' + (int)l[i].owner,
		                        (int)l[i].start, (int)l[i].end);
	cr_assert_str_eq(got, want);
}

Test(catalog_turns, need_the_bytes_free_of_others)
{
	cr_assert_eq(lock(w.b, f, 1, F_RDLCK, 100, 100), STATUS_OK);
	cr_assert_eq(lock(w.b, f, 1, F_RDLCK, 203, 203), STATUS_OK);
	cr_assert_eq(begin(w.a), STATUS_AGAIN);
	cr_assert_eq(lock(w.b, f, 1, F_UNLCK, 203, 203), STATUS_OK);
	cr_assert_eq(begin(w.a), STATUS_OK);
	cr_assert_eq(begin(w.b), STATUS_AGAIN);
	expect("b:1 100-100, a:T 101-204");
}

Test(catalog_turns, hold_up_only_what_depends_on_them)
{
	struct msg test = {.type = MSG_TYPE_q_getlk,
	                   .q_getlk = {.session = w.b, .ino = f, .end = UINT64_MAX, .type = F_WRLCK}};

	cr_assert_eq(begin(w.a), STATUS_OK);
	cr_assert_eq(query(&test), STATUS_BUSY);
	cr_assert_eq(lock(w.b, f, 1, F_RDLCK, 201, 201), STATUS_BUSY);
	cr_assert_eq(lock(w.b, f, 1, F_RDLCK, 100, 100), STATUS_OK);
	cr_assert_eq(lock(w.b, f, 1, F_WRLCK, 205, 300), STATUS_OK);
	cr_assert_eq(lock(w.b, f, 1, F_UNLCK, 0, UINT64_MAX), STATUS_OK);
	cr_assert_eq(end_session(w.a), STATUS_OK);
	cr_assert_eq(lock(w.b, f, 1, F_RDLCK, 201, 201), STATUS_OK);
	expect("b:1 201-201");
}

Test(catalog_turns, their_end_replaces_the_locks_on_these_bytes_only)
{
	cr_assert_eq(lock(w.a, f, 1, F_RDLCK, 99, 100), STATUS_OK);
	cr_assert_eq(lock(w.b, f, 1, F_RDLCK, 100, 100), STATUS_OK);
	cr_assert_eq(begin(w.a), STATUS_OK);
	cr_assert_eq(end(w.a, 2, F_RDLCK, 100, 101), STATUS_OK);
	expect("a:1 99-99, a:2 100-101, b:1 100-100");
}

Test(catalog_turns, without_one_only_covered_locks_are_taken)
{
	cr_assert_eq(lock(w.a, f, 1, F_RDLCK, 100, 101), STATUS_OK);
	cr_assert_eq(end(w.a, 2, F_RDLCK, 100, 102), STATUS_LOST);
	cr_assert_eq(end(w.b, 2, F_RDLCK, 100, 100), STATUS_LOST);
	expect("a:1 100-101");
	cr_assert_eq(end(w.a, 2, F_RDLCK, 100, 100), STATUS_OK);
	expect("a:2 100-100");
}

Test(catalog_turns, nonsense_changes_nothing)
{
	struct msg direct = {.type = MSG_TYPE_op_lock,
	                     .op_lock = {.session = w.b, .ino = f, .type = F_WRLCK, .flavour = LOCK_TURN}};

	cr_assert_eq(at_level(direct), STATUS_INVALID);
	cr_assert_eq(begin(w.a), STATUS_OK);
	cr_assert_eq(end(w.a, 1, F_WRLCK, 101, 101), STATUS_INVALID);
	cr_assert_eq(end(w.a, 1, F_RDLCK, 103, 101), STATUS_INVALID);
	cr_assert_eq(end(w.a, 1, F_RDLCK, 201, 205), STATUS_INVALID);
	cr_assert_eq(end_with(w.a, text("short")), STATUS_INVALID);
	expect("a:T 101-204");
}
