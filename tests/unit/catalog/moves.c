#include "hint-server/catalog/leftovers.h"
#include "tests/unit/catalog/world.h"

TestSuite(catalog_moves, .init = world_setup, .fini = world_teardown);

static enum status go(session_id_t s, uint64_t ino, uint16_t from, uint16_t to, uint64_t map)
{
	struct msg op = {
		.type = MSG_TYPE_op_move,
		.op_move = {.session = s, .ino = ino, .from = from, .to = to, .map = map},
	};

	return apply(&op);
}

static void drain(server_id_t server, bool on)
{
	struct msg op = {
		.type = MSG_TYPE_op_drain,
		.op_drain = {.server = server, .drain = on, .slot = 0xffff},
	};

	cr_assert_eq(apply(&op), STATUS_OK);
}

/* The home changes places with another replica; nothing is copied, and saying it again changes nothing. */
Test(catalog_moves, home_becomes_another_replica)
{
	uint64_t f = make(w.a, FILE_ROOT, "f", S_IFREG);
	struct catalog_inode i = inode_of(f);
	uint16_t home = i.fields.site0, other = i.fields.site2;

	cr_assert_eq(go(w.a, f, home, other, 0), STATUS_OK);
	i = inode_of(f);
	cr_assert_eq(i.fields.site0, other);
	cr_assert_eq(i.fields.site2, home);
	cr_assert_not(i.fields.state & INODE_STALE);
	cr_assert_eq(go(w.a, f, home, other, 0), STATUS_EXISTS);
	cr_assert_eq(go(w.a, f, i.fields.site1, home, 0), STATUS_INVALID, "two replicas in one site");
}

/* P1: nothing changes under a holder, and no replica goes where it was not made whole. */
Test(catalog_moves, are_refused_while_held_and_without_a_copy)
{
	uint64_t f = make_held(w.a, "f");
	struct catalog_inode i = inode_of(f);

	cr_assert_eq(go(w.a, f, i.fields.site0, i.fields.site1, 0), STATUS_BUSY, "its own holder neither");
	cr_assert_eq(go(w.b, f, i.fields.site0, i.fields.site1, 0), STATUS_BUSY);
	cr_assert_eq(release(w.a, f, 1, false), STATUS_OK);
	cr_assert_eq(go(w.b, f, i.fields.site0, i.fields.site1, 0), STATUS_BUSY, "not before it is recovered");
	cr_assert_eq(go(w.b, f, i.fields.site0, 9, 0), STATUS_INVALID);
	cr_assert_eq(go(w.b, FILE_ROOT, 1, 2, 0), STATUS_INVALID);
	cr_assert_eq(go(w.b, f + 100, 1, 2, 0), STATUS_STALE);
}

static enum status release_to(uint64_t ino, uint16_t from, uint16_t to, uint64_t map, unsigned stale)
{
	uint8_t bytes[STALE_RUN_BYTES];
	struct stale_map lacks;
	struct msg op = {
		.type = MSG_TYPE_op_release,
		.op_release = {.session = w.a, .ino = ino, .epoch = inode_of(ino).fields.epoch, .clean = 1,
		               .from = from, .move_to = to, .map = map},
	};

	stale_init(&lacks);
	cr_assert_eq(stale_set(&lacks, 3, 5, stale), 0);
	stale_encode(&lacks, bytes);
	stale_fini(&lacks);
	op.op_release.stale = (struct span){bytes, sizeof(bytes)};
	return apply(&op);
}

static unsigned replica_in(uint64_t ino, uint16_t site)
{
	struct catalog_inode i = inode_of(ino);

	return i.fields.site0 == site ? 0 : i.fields.site1 == site ? 1 : 2;
}

/* The replica of a drained server goes to the other one of its site with the release, and lacks what that
 * says. */
Test(catalog_moves, a_release_moves_within_a_site)
{
	uint64_t f = make_held(w.a, "f"), map = inode_of(f).fields.map;
	struct catalog_move m;
	unsigned k = replica_in(f, 3);
	struct stale_map lacks;

	cr_assert_not(catalog_move_wanted(w.cat, f, &m));
	drain(6, true);
	cr_assert(catalog_move_wanted(w.cat, f, &m));
	cr_assert_eq(m.from, 3);
	cr_assert_eq(m.to, 3);
	cr_assert_eq(m.map, map + 1);
	cr_assert_eq(release_to(f, 3, 3, m.map, k), STATUS_OK);
	cr_assert_eq(inode_of(f).fields.map, m.map);
	cr_assert_not(catalog_move_wanted(w.cat, f, &m));
	stale_init(&lacks);
	cr_assert(catalog_stale(w.cat, f, &lacks));
	cr_assert_eq(stale_get(&lacks, 4), 1u << k);
	cr_assert_eq(stale_get(&lacks, 6), 0);
	stale_fini(&lacks);
	world_check();
}

static enum status forget(server_id_t server)
{
	struct msg op = {.type = MSG_TYPE_op_forget, .op_forget = {.server = server, .slot = 0xffff}};

	return apply(&op);
}

/* One that has a place is missed. */
Test(catalog_moves, a_core_server_is_forgotten_if_it_was_told_to_leave)
{
	struct catalog_server s;

	cr_assert_eq(forget(6), STATUS_NOT_EMPTY);
	drain(6, true);
	cr_assert_eq(forget(6), STATUS_BUSY, "it runs");
	cr_assert_eq(end_session(catalog_session_of(w.cat, 6)), STATUS_OK);
	cr_assert_eq(forget(6), STATUS_OK);
	cr_assert(catalog_server_next(w.cat, 5, &s));
	cr_assert_eq(s.id, 101);
	cr_assert_eq(register_core(6, 2000, 2, 0), STATUS_OK, "it is known again");
	cr_assert(catalog_server_next(w.cat, 5, &s));
	cr_assert_eq(s.id, 6);
	world_check();
}

/* P1: the release leaves out what the replica lacks in the site that it leaves. If it does not, all of it is
 * to be compared. */
Test(catalog_moves, a_replica_that_does_not_go_lags)
{
	uint64_t f = make_held(w.a, "f"), map = inode_of(f).fields.map;
	unsigned k = replica_in(f, 3);
	struct stale_map lacks;

	cr_assert_eq(release_to(f, 3, 9, map, k), STATUS_OK, "there is no such site");
	stale_init(&lacks);
	cr_assert(catalog_stale(w.cat, f, &lacks));
	cr_assert_eq(stale_get(&lacks, 0), 1u << k);
	cr_assert_eq(stale_get(&lacks, BLOCK_ATTR), 1u << k);
	stale_fini(&lacks);
	world_check();
}

/* P1: where another replica lacks something, or would lie elsewhere as well, the release is only a release. */
Test(catalog_moves, a_release_moves_nothing_that_would_lag)
{
	uint64_t f = make_held(w.a, "f"), map = inode_of(f).fields.map;
	unsigned k = replica_in(f, 3);
	struct catalog_move m;

	drain(6, true);
	drain(5, true);
	cr_assert(catalog_move_wanted(w.cat, f, &m));
	cr_assert_eq(m.map, map + 1, "one step after the other");
	cr_assert_eq(release_to(f, 3, 3, map + 2, k), STATUS_OK);
	cr_assert_eq(inode_of(f).fields.map, map, "two replicas at once");
	cr_assert_eq(inode_of(f).holder, 0);
	f = make_held(w.a, "g");
	drain(5, false);
	drain(4, true);
	map = inode_of(f).fields.map;
	cr_assert(catalog_move_wanted(w.cat, f, &m));
	cr_assert_eq(release_to(f, m.from, m.to, m.map, (replica_in(f, m.from) + 1) % 3), STATUS_OK);
	cr_assert_eq(inode_of(f).fields.map, map, "another one lags");
	world_check();
}

/* A server's return brings back where blocks lie: only the map's number is left to change. */
Test(catalog_moves, maps_change_without_a_copy_if_all_lies_where_it_lay)
{
	uint64_t f = make(w.a, FILE_ROOT, "f", S_IFREG), map = inode_of(f).fields.map;

	drain(6, true);
	cr_assert_eq(go(w.a, f, 0, 0, map + 1), STATUS_INVALID);
	drain(6, false);
	cr_assert_eq(go(w.a, f, 0, 0, map + 3), STATUS_NOT_FOUND);
	cr_assert_eq(go(w.a, f, 0, 0, map + 2), STATUS_OK);
	cr_assert_eq(inode_of(f).fields.map, map + 2);
	cr_assert_eq(go(w.a, f, 0, 0, map + 2), STATUS_EXISTS);
	cr_assert_eq(go(w.a, f, 0, 0, map), STATUS_NOT_FOUND, "forgotten: nothing is placed by it");
	world_check();
}

static enum status balance(enum balance_word what, uint64_t map)
{
	struct msg op = {
		.type = MSG_TYPE_op_balance,
		.op_balance = {.what = (uint8_t)what, .map = map, .slot = 0xffff},
	};

	return apply(&op);
}

/* Files wait with every new map, until somebody says so; the leader's word is less than the operator's. */
Test(catalog_moves, wait_for_a_word_when_a_core_server_comes)
{
	uint64_t map = catalog_map(w.cat)->version;

	cr_assert_eq(catalog_balance(w.cat), CATALOG_BALANCE_WAITS);
	cr_assert_eq(balance(BALANCE_DUE, map - 1), STATUS_MOVED, "of an older map");
	cr_assert_eq(balance(BALANCE_DUE, map), STATUS_OK);
	cr_assert_eq(balance(BALANCE_START, map), STATUS_EXISTS);
	cr_assert_eq(catalog_balance(w.cat), CATALOG_BALANCE_ON);
	cr_assert_eq(register_core(7, 70, 1, 0), STATUS_OK);
	cr_assert_eq(catalog_balance(w.cat), CATALOG_BALANCE_WAITS);
	cr_assert_eq(balance(BALANCE_STOP, 0), STATUS_OK);
	cr_assert_eq(balance(BALANCE_DUE, map + 1), STATUS_EXISTS);
	cr_assert_eq(catalog_balance(w.cat), CATALOG_BALANCE_OFF);
	cr_assert_eq(balance(BALANCE_START, map + 1), STATUS_OK);
	cr_assert_eq(catalog_balance(w.cat), CATALOG_BALANCE_ON);
	cr_assert_eq(balance((enum balance_word)9, map + 1), STATUS_INVALID);
}

/* What the asking core server may delete of the file; *what: enum q_files_what. False: nothing. */
static bool may_go(server_id_t server, uint64_t ino, uint64_t seal, uint64_t tidy, unsigned *what)
{
	uint8_t asked[Q_FILES_BYTES];
	struct msg q = {
		.type = MSG_TYPE_q_files,
		.q_files = {.session = catalog_session_of(w.cat, server), .inos = {asked, sizeof(asked)}},
	};
	const struct span *answer = &w.reply.m.r_bytes.bytes;

	put_u64le(asked, ino);
	put_u64le(asked + 8, seal);
	put_u64le(asked + 16, tidy);
	cr_assert_eq(query(&q), STATUS_OK);
	if (answer->len == 0)
		return false;
	cr_assert_eq(answer->len, Q_FILES_ANSWER_BYTES);
	*what = (unsigned)(get_u64le(answer->p) >> Q_FILES_WHAT_SHIFT);
	cr_assert_eq(get_u64le(answer->p + 8), inode_of(ino).fields.map);
	cr_assert_eq(get_u64le(answer->p + 16), catalog_map(w.cat)->version);
	cr_assert_eq(get_u16le(answer->p + 24), inode_of(ino).fields.site0);
	return true;
}

/* A replica is spread over a core server that came. Then the old ones of its site, and the new one, are told
 * where the blocks lie; nobody is told that may count on what is there. */
Test(catalog_moves, spread_and_say_what_may_go)
{
	uint64_t f = make_held(w.a, "f"), map = inode_of(f).fields.map, epoch = inode_of(f).fields.epoch;
	struct catalog_move m;
	unsigned what = 9;

	cr_assert_not(may_go(1, f, epoch, map, &what), "all lies where it belongs");
	cr_assert_eq(register_core(7, 70, 1, 0), STATUS_OK);
	cr_assert(catalog_move_wanted(w.cat, f, &m));
	cr_assert(m.spread && m.from == 1 && m.to == 1 && m.map == map + 1);
	cr_assert(may_go(7, f, epoch - 1, 0, &what), "it was made there in an older epoch");
	cr_assert_eq(what, Q_FILES_PLACED, "it is to go there, so all is not gone from there");
	cr_assert_eq(release_to(f, 1, 1, m.map, replica_in(f, 1)), STATUS_OK);
	cr_assert_eq(inode_of(f).fields.map, m.map);
	cr_assert_not(may_go(1, f, epoch, map, &what), "the new replica lacks something");
	cr_assert_eq(lease(w.b, f, LEASE_EXCLUSIVE), STATUS_OK);
	cr_assert_eq(release(w.b, f, epoch + 1, true), STATUS_OK);
	cr_assert(may_go(1, f, epoch, map, &what));
	cr_assert_eq(what, Q_FILES_PLACED);
	cr_assert_not(may_go(1, f, epoch, m.map, &what), "it went already");
	cr_assert_not(may_go(1, f, epoch + 5, map, &what), "sealed by somebody that is not known");
	cr_assert_eq(lease(w.a, f, LEASE_EXCLUSIVE), STATUS_OK);
	cr_assert(may_go(1, f, epoch + 2, map, &what));
	cr_assert_eq(what, Q_FILES_HELD);
	drain(7, true);
	cr_assert(catalog_move_wanted(w.cat, f, &m) && !m.spread);
	world_check();
}

/* The lag may be that of the drained server, and end only with the move. */
Test(catalog_moves, the_heir_of_a_drained_server_may_tidy_a_file_that_lags)
{
	uint64_t f = make_held(w.a, "f"), epoch = inode_of(f).fields.epoch;
	unsigned what = 9;

	cr_assert_eq(release_to(f, 0, 0, 0, replica_in(f, 1)), STATUS_OK);
	cr_assert_eq(register_core(7, 70, 1, 0), STATUS_OK);
	cr_assert_not(may_go(7, f, epoch, 0, &what));
	drain(1, true);
	cr_assert(may_go(7, f, epoch, 0, &what));
	cr_assert_eq(what, Q_FILES_PLACED);
	cr_assert_not(may_go(1, f, epoch, 0, &what), "the drained one keeps all");
}

/* The newest map in the answer to a full core server 1; UINT64_MAX: nothing may go. */
static uint64_t newest_told_to_full(uint64_t ino)
{
	uint8_t asked[Q_FILES_BYTES] = {0};
	const struct msg q = {
		.type = MSG_TYPE_q_files,
		.q_files = {.session = catalog_session_of(w.cat, 1), .inos = {asked, sizeof(asked)}},
	};
	const struct span *answer = &w.reply.m.r_bytes.bytes;

	put_u64le(asked, ino);
	put_u64le(asked + 8, inode_of(ino).fields.epoch);
	cr_assert_eq(catalog_query_files_of_full(w.cat, &q, &w.reply), 0);
	return answer->len ? get_u64le(answer->p + 16) : UINT64_MAX;
}

/* Its repair may wait for that space. Once a later map exists, a holder may count on what is there. */
Test(catalog_moves, a_full_server_may_tidy_a_file_that_lags)
{
	uint64_t f = make_held(w.a, "f"), map = inode_of(f).fields.map;
	struct msg raise = {.type = MSG_TYPE_op_level, .level = LEVEL_MOVE_REFUSED,
	                    .op_level.level = LEVEL_MOVE_REFUSED};
	unsigned what = 9;

	cr_assert_eq(apply(&raise), STATUS_OK);
	cr_assert_eq(register_core(7, 70, 1, 0), STATUS_OK);
	cr_assert_eq(release_to(f, 1, 1, map + 1, replica_in(f, 1)), STATUS_OK);
	cr_assert_not(may_go(1, f, inode_of(f).fields.epoch, 0, &what));
	cr_assert_eq(newest_told_to_full(f), 0);
	cr_assert_eq(register_core(8, 80, 1, 0), STATUS_OK);
	cr_assert_eq(newest_told_to_full(f), map + 2);
	drain(1, true);
	cr_assert_eq(newest_told_to_full(f), UINT64_MAX, "a drained one keeps all");
}

/* An O_TMPFILE may get a name after its core server got a new disk. */
Test(catalog_moves, a_nameless_file_is_refilled_like_others)
{
	struct msg op = {
		.type = MSG_TYPE_op_create,
		.op_create = {.session = w.a, .dir = FILE_ROOT, .mode = S_IFREG | 0644, .now = NOW, .home = 1,
		              .block_shift = 22},
	};
	uint64_t f;

	cr_assert_eq(apply(&op), STATUS_OK);
	f = w.reply.m.r_inode.ino;
	for (server_id_t s = 1; s <= 6; s++)
		cr_assert_eq(register_disk(s, 800 + s, 2000 + s, 1, 0), STATUS_OK);
	cr_assert_not(catalog_refilling(w.cat));
	cr_assert_eq(hard_link(w.a, f, FILE_ROOT, "f"), STATUS_OK);
	cr_assert(to_repair(f));
}

static enum status add_site(uint16_t id, const char *name, const char *prefix)
{
	struct map *with = map_new(0);
	uint8_t bytes[200];
	struct msg op = {.type = MSG_TYPE_op_site, .op_site = {.slot = 0xffff}};

	with->version = 1;
	with->sites = 1;
	with->site[0] = (struct map_site){.id = id, .prefixes = 1};
	snprintf(with->site[0].name, sizeof(with->site[0].name), "%s", name);
	cr_assert_eq(prefix_parse(prefix, &with->site[0].prefix[0]), 0);
	cr_assert_leq(map_encoded_bytes(with), sizeof(bytes));
	map_encode(with, bytes);
	op.op_site.map = (struct span){bytes, (uint32_t)map_encoded_bytes(with)};
	map_free(with);
	return apply(&op);
}

static enum status come_from_sendai(server_id_t id)
{
	struct msg op = {
		.type = MSG_TYPE_op_session,
		.op_session = {.server = id, .kind = SERVER_CORE, .boot = id, .disk = id, .start = 1,
		               .slot = 0xffff, .total = (uint64_t)1 << 34, .addr = text("127.4.0.1:7100")},
	};

	return apply(&op);
}

Test(catalog_moves, core_servers_come_from_a_site_that_was_added)
{
	uint64_t version = catalog_map(w.cat)->version;

	cr_assert_eq(come_from_sendai(7), STATUS_NOT_FOUND);
	cr_assert_eq(add_site(4, "nara", "127.4.0.0/16"), STATUS_BUSY, "the name is another's");
	cr_assert_eq(add_site(3, "sendai", "127.4.0.0/16"), STATUS_BUSY, "the number");
	cr_assert_eq(add_site(4, "sendai", "127.2.0.0/16"), STATUS_BUSY, "the prefix");
	cr_assert_eq(add_site(0, "sendai", "127.4.0.0/16"), STATUS_INVALID);
	cr_assert_eq(catalog_map(w.cat)->version, version);
	cr_assert_eq(add_site(4, "sendai", "127.4.0.0/16"), STATUS_OK);
	cr_assert_eq(add_site(4, "sendai", "127.4.0.0/16"), STATUS_EXISTS);
	cr_assert_eq(catalog_map(w.cat)->version, version + 1);
	cr_assert_eq(come_from_sendai(7), STATUS_OK);
	cr_assert_eq(map_find_server(catalog_map(w.cat), 7)->site, 4);
}

static void raise_level(void)
{
	struct msg op = {.type = MSG_TYPE_op_level, .level = LEVEL_NAMED_SITES,
	                 .op_level.level = LEVEL_NAMED_SITES};

	cr_assert_eq(apply(&op), STATUS_OK);
}

/* Core server 4 starts again. Returns its site. */
static uint16_t start_in(const char *site, uint64_t disk, uint64_t start)
{
	struct msg op = {
		.type = MSG_TYPE_op_session,
		.op_session = {.server = 4, .kind = SERVER_CORE, .boot = 900 + start, .disk = disk,
		               .start = start, .opened = start, .journal = 1u << 30, .slot = 0xffff,
		               .total = (uint64_t)100 << 30, .addr = text("10.0.0.4:7100"), .site = text(site)},
	};
	struct catalog_server s;

	cr_assert_eq(apply(&op), STATUS_OK);
	cr_assert(catalog_server(w.cat, 4, &s));
	return s.site;
}

Test(catalog_moves, a_core_server_keeps_its_site_while_it_may_have_replicas)
{
	struct msg drain = {.type = MSG_TYPE_op_drain, .op_drain = {.slot = 0xffff, .server = 4, .drain = 1}};

	cr_assert_eq(start_in("nara", 7, 10), 3, "as at level 25");
	raise_level();
	cr_assert_eq(start_in("kanazawa", 7, 11), 3);
	cr_assert_eq(map_find_server(catalog_map(w.cat), 4)->site, 3);
	cr_assert_eq(start_in("kanazawa", 8, 1), 2, "a new disk");
	cr_assert_eq(apply(&drain), STATUS_OK);
	cr_assert_eq(start_in("hiroshima", 8, 2), 1, "drained");
}

Test(catalog_moves, named_sites_need_no_prefix_of_their_own)
{
	const struct map_site bare = {.id = 5, .name = "kobe"};

	cr_assert_eq(catalog_can_add_site(w.cat, &bare), STATUS_INVALID);
	raise_level();
	cr_assert_eq(catalog_can_add_site(w.cat, &bare), STATUS_OK);
	cr_assert_eq(add_site(4, "sendai", "127.2.0.0/16"), STATUS_OK);
}

static void drain_confirmed(server_id_t server)
{
	struct msg op = {
		.type = MSG_TYPE_op_drain,
		.op_drain = {.server = server, .drain = true, .confirmed = true, .slot = 0xffff},
	};

	cr_assert_eq(apply(&op), STATUS_OK);
}

/* A file on server 1 has to reach server 3. The step by way of 1 and 2 works while the file is written. */
Test(catalog_moves, no_step_goes_by_a_drained_server_that_is_dead)
{
	struct catalog_server second;
	struct catalog_move m;
	uint64_t f;

	world_teardown();
	world_open_kv(kv_new_mem());
	raise_level();
	cr_assert_eq(register_core(1, 1, 1, 0), STATUS_OK);
	w.a = open_session(101, SERVER_ACCESS, 1);
	f = make(w.a, FILE_ROOT, "f", S_IFREG);
	cr_assert_eq(register_core(2, 2, 1, 0), STATUS_OK);
	drain_confirmed(1);
	cr_assert_eq(register_core(3, 3, 1, 0), STATUS_OK);
	drain_confirmed(2);
	cr_assert(catalog_move_wanted(w.cat, f, &m));
	cr_assert_eq(m.map, inode_of(f).fields.map + 1);
	cr_assert(catalog_server(w.cat, 2, &second));
	cr_assert_eq(end_session(second.session), STATUS_OK);
	cr_assert(catalog_move_wanted(w.cat, f, &m));
	cr_assert_eq(m.map, catalog_map(w.cat)->version);
}
