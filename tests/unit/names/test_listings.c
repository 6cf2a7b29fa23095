/* Listings of directories: how often the leader is asked, and that none is old. */
#include "tests/unit/names/world.h"

#include <criterion/criterion.h>
#include <sys/stat.h>

#include "common/base/bytes.h"
#include "common/topology/map.h"

#define DIR_MODE (S_IFDIR | 0755)

TestSuite(listings, .init = world_up, .fini = world_down);

static uint32_t put_record(uint8_t *p, uint64_t ino, uint64_t next, const char *name)
{
	put_u64le(p, ino);
	put_u64le(p + 8, next);
	put_u32le(p + 16, S_IFREG);
	put_u16le(p + 20, (uint16_t)strlen(name));
	memcpy(p + 22, name, strlen(name));
	return 22 + (uint32_t)strlen(name);
}

static uint32_t three_records(uint8_t *p)
{
	uint32_t n = put_record(p, 11, 1, "a");

	n += put_record(p + n, 12, 2, "b");
	return n + put_record(p + n, 13, 3, "c");
}

Test(listings, one_page_serves_many_small_readdirs)
{
	uint8_t page[100];

	readdir(1, 0, 50);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, three_records(page), true, 0);
	settle();
	readdir(1, 2, 50);
	readdir(1, 3, 50);
	readdir(1, 0, 25);
	expect("ask readdir 1 cookie 0\n"
	       "done readdir: 46 bytes\n"
	       "done readdir: 23 bytes\n"
	       "done readdir: 0 bytes\n"
	       "done readdir: 23 bytes\n");
}

static uint32_t put_inode_of(uint8_t *p, struct msg_r_inode r)
{
	struct msg m = {.type = MSG_TYPE_r_inode, .r_inode = r};
	size_t len = msg_body_bytes(&m);

	put_u16le(p, (uint16_t)len);
	msg_encode_body(&m, p + 2);
	return 2 + (uint32_t)len;
}

static uint32_t put_inode(uint8_t *p, uint64_t ino)
{
	return put_inode_of(p, (struct msg_r_inode){.ino = ino, .mode = DIR_MODE, .meta = 1});
}

/* One question for all entries; those that the leader gave no lease on are asked for again. */
Test(listings, a_listing_with_attributes_asks_once_for_all_that_are_not_cached)
{
	uint8_t page[100], inodes[1000];
	uint32_t n;

	readdir_plus(1, 0, 4096);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, three_records(page), true, 0);
	n = put_inode(inodes, 11);
	n += put_inode(inodes + n, 12);
	answer_bytes(MSG_TYPE_q_inodes, STATUS_OK, inodes, n, false, 0);
	settle();
	lookup(1, "b"); /* the listing brought it */
	readdir_plus(1, 0, 4096);
	answer_bytes(MSG_TYPE_q_inodes, STATUS_OK, inodes, 0, false, 0);
	settle();
	w.len = 0;
	readdir_plus(1, 0, 160); /* room for one, and that is cached */
	cr_assert_not_null(strstr(w.trace, "done readdir"), "%s", w.trace);
	cr_assert_null(find_asked(MSG_TYPE_q_lookup));
}

/* `ls -l` looks at each entry after it has listed them all. */
Test(listings, attributes_are_asked_for_ahead_of_who_looks_at_one_entry_after_the_other)
{
	uint8_t page[100], inodes[1000];
	uint32_t n;

	readdir(1, 0, 4096);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, three_records(page), true, 0);
	lookup(1, "a");
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 11, S_IFDIR | 0755, true);
	cr_assert_null(find_asked(MSG_TYPE_q_inodes), "one look is no walk");
	lookup(1, "b");
	n = put_inode(inodes, 12);
	n += put_inode(inodes + n, 13);
	answer_bytes(MSG_TYPE_q_inodes, STATUS_OK, inodes, n, false, 0);
	settle();
	w.len = 0;
	lookup(1, "c");
	expect("done lookup: 13 known\n");
}

/* `du` has read the whole listing when another site makes a file there. */
Test(listings, a_listing_that_was_recalled_is_fetched_again_for_who_goes_on_looking)
{
	uint8_t page[100], inodes[1000];
	const uint32_t bytes = three_records(page);

	readdir(1, 0, 4096);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, bytes, true, 0);
	recall_meta(1, 77);
	pass(5 * NSEC_MSEC);
	for (unsigned n = 0; n < 3; n++) {
		lookup(1, (const char *[]){"x", "y", "a"}[n]);
		answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 20 + n, DIR_MODE, true);
	}
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, bytes, true, 0);
	settle();
	cr_assert_null(find_asked(MSG_TYPE_q_inodes), "not from the beginning");
	lookup(1, "b");
	answer_bytes(MSG_TYPE_q_inodes, STATUS_OK, inodes, put_inode(inodes, 13), false, 0);
	settle();
	w.len = 0;
	lookup(1, "c");
	expect("done lookup: 13\n");
}

Test(listings, looks_alone_fetch_no_listing)
{
	for (unsigned n = 0; n < 3; n++) {
		lookup(1, (const char *[]){"a", "b", "c"}[n]);
		answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 11 + n, DIR_MODE, true);
	}
	cr_assert_null(find_asked(MSG_TYPE_q_readdir));
}

Test(listings, a_page_that_is_not_the_last_is_followed_by_another)
{
	uint8_t page[100];

	readdir(1, 0, 100);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, three_records(page), true, 3);
	settle();
	readdir(1, 3, 100);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, put_record(page, 14, 4, "d"), true, 0);
	settle();
	readdir(1, 4, 100);
	expect("ask readdir 1 cookie 0\n"
	       "done readdir: 69 bytes\n"
	       "ask readdir 1 cookie 3\n"
	       "done readdir: 23 bytes\n"
	       "done readdir: 0 bytes\n");
}

/* Somebody else is changing the directory: "a" is gone by the time of the second page, and nobody had a lease
 * to be told by. */
Test(listings, a_page_from_before_the_lease_is_not_served_under_it)
{
	uint8_t page[100];

	readdir(1, 0, 100);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, three_records(page), false, 3);
	settle();
	readdir(1, 3, 100);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, put_record(page, 14, 4, "d"), true, 0);
	settle();
	readdir(1, 0, 100);
	cr_assert(find_asked(MSG_TYPE_q_readdir), "the first page is fetched anew");
}

Test(listings, a_listing_without_a_lease_is_fetched_afresh_from_the_beginning)
{
	uint8_t page[100];

	readdir(1, 0, 30);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, three_records(page), false, 0);
	settle();
	readdir(1, 1, 30);
	readdir(1, 0, 30);
	expect("ask readdir 1 cookie 0\n"
	       "done readdir: 23 bytes\n"
	       "done readdir: 23 bytes\n"
	       "ask readdir 1 cookie 0\n");
}

Test(listings, one_that_began_on_another_server_goes_on_only_with_a_leased_page)
{
	uint8_t page[100];

	readdir(1, 0, 30);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, three_records(page), false, 0);
	settle();
	readdir_resumed(1, 1, 30);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, put_record(page, 14, 4, "d"), true, 0);
	settle();
	readdir_resumed(1, 1, 30);
	expect("ask readdir 1 cookie 0\n"
	       "done readdir: 23 bytes\n"
	       "ask readdir 1 cookie 1\n"
	       "done readdir: 23 bytes\n"
	       "done readdir: 23 bytes\n");
}

Test(listings, a_change_of_our_own_drops_the_listing)
{
	uint8_t page[100];

	readdir(1, 0, 100);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, three_records(page), true, 0);
	settle();
	create(1, "d", DIR_MODE, VOL_F_EXCL);
	answer_inode(MSG_TYPE_op_create, STATUS_OK, 6, DIR_MODE, true);
	settle();
	readdir(1, 0, 100);
	expect("ask readdir 1 cookie 0\n"
	       "done readdir: 69 bytes\n"
	       "ask create 1/d lease 0\n"
	       "done create: 6 known\n"
	       "ask readdir 1 cookie 0\n");
}

/* P9: a listing of broken records ends, it does not harm. */
Test(listings, a_broken_listing_is_cut_short)
{
	uint8_t page[100];
	uint32_t n = three_records(page);

	put_u16le(page + 23 + 20, 60000);
	readdir(1, 0, 100);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, n, true, 0);
	settle();
	expect("ask readdir 1 cookie 0\n"
	       "done readdir: 23 bytes\n");
}

/* The answer left the leader before the name was made, and comes after it. */
Test(listings, one_that_a_change_of_our_own_overtook_begins_no_other)
{
	uint8_t page[100];

	lookup(1, "a"); /* brings a lease */
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 11, DIR_MODE, true);
	settle();
	readdir(1, 0, 100);
	create(1, "d", DIR_MODE, VOL_F_EXCL);
	answer_inode(MSG_TYPE_op_create, STATUS_OK, 6, DIR_MODE, true);
	settle();
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, three_records(page), true, 0);
	settle();
	readdir(1, 0, 100);
	expect("ask lookup 1/a\n"
	       "done lookup: 11 known\n"
	       "ask readdir 1 cookie 0\n"
	       "ask create 1/d lease 0\n"
	       "done create: 6 known\n"
	       "done readdir: 69 bytes\n"
	       "ask readdir 1 cookie 0\n");
}

/* Two programs list a directory that others change: what the first one asked for before the second one began is
 * too old for that. */
Test(listings, one_that_began_later_does_not_go_on_with_an_older_page)
{
	uint8_t page[100];

	readdir(1, 3, 100);
	readdir(1, 0, 100);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, put_record(page, 14, 4, "d"), false, 0);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, three_records(page), false, 3);
	settle();
	readdir(1, 3, 100);
	expect("ask readdir 1 cookie 3\n"
	       "ask readdir 1 cookie 0\n"
	       "done readdir: 23 bytes\n"
	       "done readdir: 69 bytes\n"
	       "ask readdir 1 cookie 3\n");
}

/* With attributes, entries come into the cache of names. */
Test(listings, one_that_a_removal_overtook_does_not_bring_the_name_back)
{
	uint8_t page[100];

	lookup(1, "a");
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 11, DIR_MODE, true);
	settle();
	readdir_plus(1, 0, 4096);
	named(VOL_UNLINK, 1, "a");
	answer_status(MSG_TYPE_op_unlink, STATUS_OK);
	lookup(1, "b"); /* another name of the same inode, whose attributes are known then */
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 11, DIR_MODE, true);
	settle();
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, put_record(page, 11, 1, "a"), true, 0);
	settle();
	w.len = 0;
	lookup(1, "a");
	expect("done lookup: No such file or directory\n");
}

static uint32_t put_map(uint8_t *p)
{
	struct map *map = map_new(3);
	size_t len;

	map->version = 1;
	map->sites = map->servers = 3;
	for (unsigned i = 0; i < 3; i++) {
		map->site[i].id = (uint16_t)(i + 1);
		map->server[i] = (struct map_server){.id = 10 * i + 11, .site = (uint16_t)(i + 1), .weight = 1};
	}
	len = map_encoded_bytes(map);
	map_encode(map, p);
	map_free(map);
	return (uint32_t)len;
}

/* The leader refuses a reader for a moment, and meanwhile a listing brings what it waits for. */
Test(listings, who_waits_for_a_lease_takes_the_one_that_a_listing_brought)
{
	const struct msg_r_inode leased = {.ino = 11, .mode = S_IFREG | 0644, .nlink = 1, .lease = LEASE_SHARED,
	                                   .state = INODE_CLEAN, .block_shift = 22, .map = 1, .site0 = 1,
	                                   .site1 = 2, .site2 = 3};
	uint8_t page[100], bytes[4096];

	lookup(1, "a");
	answer_inode(MSG_TYPE_q_lookup, STATUS_OK, 11, S_IFREG | 0644, false);
	answer_bytes(MSG_TYPE_q_map, STATUS_OK, bytes, put_map(bytes), false, 0);
	plain(VOL_READ, 11, 0, 0);
	answer_status(MSG_TYPE_op_lease, STATUS_BUSY);
	settle();
	readdir_plus(1, 0, 4096);
	answer_bytes(MSG_TYPE_q_readdir, STATUS_OK, page, put_record(page, 11, 1, "a"), true, 0);
	answer_bytes(MSG_TYPE_q_inodes, STATUS_OK, bytes, put_inode_of(bytes, leased), false, 0);
	pass(100 * NSEC_MSEC);
	cr_assert_not_null(strstr(w.trace, "done read\n"), "%s", w.trace);
}
