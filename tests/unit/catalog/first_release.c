/* Records as release 4a15d32 stored them, where they differ from those of level 25. */
#include "tests/unit/catalog/world.h"

TestSuite(catalog_first_release, .init = world_setup, .fini = world_teardown);

#define STATE_AT 107 /* in an inode's record */

/* Written by that release for the change in create_f(). */
static const uint8_t old_slot[177] = {
	0x01, 0x00, 0x00, 0x00, 0x83, 0x00, 0x00, 0x00, 0x07, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0x00,
	0x00, 0x00, 0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0x00,
	0xa4, 0x81, 0x00, 0x00, 0x0a, 0x00, 0x00, 0x00, 0x14, 0x00, 0x00, 0x00, 0x01, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0xe8, 0x03, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0xe8, 0x03, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0xe8, 0x03, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x06, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x02, 0x00, 0x01, 0x00, 0x03, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
	0x00, 0x00, 0x16, 0x01,
};

static struct msg create_f(void)
{
	return (struct msg){
		.type = MSG_TYPE_op_create,
		.op_create = {.session = w.a, .seq = 1, .dir = FILE_ROOT, .name = text("f"),
		              .mode = S_IFREG | 0644, .uid = 10, .gid = 20, .now = NOW, .home = 2},
	};
}

static struct kv_span key_of(uint8_t key[17], char letter, uint64_t number)
{
	memset(key, 0, 17);
	key[0] = (uint8_t)letter;
	put_u64be(key + 1, number);
	return (struct kv_span){key, letter == 'r' ? 17 : 9}; /* slot 0 */
}

static void put(char letter, uint64_t number, const void *value, size_t len)
{
	uint8_t key[17];

	cr_assert_eq(kv_begin(w.kv), 0);
	cr_assert_eq(kv_put(w.kv, key_of(key, letter, number), (struct kv_span){value, len}), 0);
	cr_assert_eq(kv_commit(w.kv), 0);
}

static struct kv_span get(char letter, uint64_t number)
{
	struct kv_span value;
	uint8_t key[17];

	cr_assert_eq(kv_get(w.kv, key_of(key, letter, number), &value), 0);
	return value;
}

/* A request that was sent again may be in the log twice. If the voter was stopped between the two entries,
 * today's code applies the second. */
Test(catalog_first_release, a_repeated_change_gets_the_reply_in_its_slot)
{
	struct msg op = create_f();
	char first[600], again[600];

	cr_assert_eq(apply(&op), STATUS_OK);
	msg_print(&w.reply.m, first, sizeof(first));
	put('r', w.a, old_slot, sizeof(old_slot));
	cr_assert_eq(apply(&op), STATUS_OK);
	msg_print(&w.reply.m, again, sizeof(again));
	cr_assert_str_eq(again, first);
	cr_assert_eq(get('r', w.a).len, sizeof(old_slot), "the slot stays as it is");
}

Test(catalog_first_release, a_reply_of_another_length_is_corrupt)
{
	struct msg op = create_f();

	put('r', w.a, old_slot, sizeof(old_slot) - 1);
	cr_assert_eq(catalog_apply(w.cat, w.index + 1, &op, &w.reply), ERR_CORRUPT);
	cr_assert_eq(catalog_reload(w.cat), 0);
}

static uint8_t stored_state(uint64_t ino)
{
	return ((const uint8_t *)get('i', ino).p)[STATE_AT];
}

static uint64_t make_with_attribute(void)
{
	const uint64_t ino = make(w.a, FILE_ROOT, "f", S_IFREG);
	struct msg op = {
		.type = MSG_TYPE_op_setxattr,
		.op_setxattr = {.session = w.a, .ino = ino, .name = text("user.a"), .value = text("b")},
	};
	uint8_t record[512];
	struct kv_span now;

	cr_assert_eq(apply(&op), STATUS_OK);
	cr_assert_eq(stored_state(ino), INODE_CLEAN | INODE_XATTRS);
	now = get('i', ino);
	memcpy(record, now.p, now.len);
	record[STATE_AT] = INODE_CLEAN;
	put('i', ino, record, now.len);
	return ino;
}

Test(catalog_first_release, every_answer_shows_that_a_file_has_attributes)
{
	const uint64_t ino = make_with_attribute();
	struct msg by_number = {.type = MSG_TYPE_q_inode, .q_inode.ino = ino};
	struct msg by_name = {.type = MSG_TYPE_q_lookup, .q_lookup = {.dir = FILE_ROOT, .name = text("f")}};
	struct msg op = create_f();

	cr_assert(inode_of(ino).fields.state & INODE_XATTRS);
	cr_assert_eq(query(&by_number), STATUS_OK);
	cr_assert(w.reply.m.r_inode.state & INODE_XATTRS);
	cr_assert_eq(query(&by_name), STATUS_OK);
	cr_assert(w.reply.m.r_inode.state & INODE_XATTRS);
	cr_assert_eq(lease(w.b, ino, LEASE_SHARED), STATUS_OK);
	cr_assert(w.reply.m.r_lease.state & INODE_XATTRS);
	op.op_create.seq = 0;
	for (unsigned i = 0; i < 2; i++) { /* then from the slot */
		cr_assert_eq(apply(&op), STATUS_EXISTS);
		cr_assert(w.reply.m.r_inode.state & INODE_XATTRS);
	}
	cr_assert_eq(stored_state(ino), INODE_CLEAN, "as a voter of level 25 leaves it");
}
