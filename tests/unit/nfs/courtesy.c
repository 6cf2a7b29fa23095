/* Clients of version 4 that are silent for longer than their lease, and return. The test plays the catalog's
 * leader, with the catalog's table of locks. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "access-server/nfs/v4/compound.h"
#include "hint-server/catalog/leases/locks.h"
#include "tests/unit/names/world.h"
#include "tests/unit/nfs/calls.h"

#define INO ((uint64_t)5)
#define ELSEWHERE 99 /* the session of another access server */
#define BOTH (NFS4_SHARE_READ | NFS4_SHARE_WRITE)

static struct lock_table locks;
static struct msg_r_inode inode;
static bool inode_hangs, passed_on, marker_passed_on;
static unsigned left_claimable;
static void (*after_lock)(void); /* once, when the server was granted one */

static void begin(void)
{
	world_up();
	compounds_begin(&w.env, w.volume, w.session);
	client_up(1);
	lock_table_init(&locks);
	inode = (struct msg_r_inode){.ino = INO, .mode = S_IFREG | 0644, .nlink = 1, .state = INODE_CLEAN,
	                             .size = 4096, .mtime = 10, .ctime = 10, .epoch = 1, .block_shift = 22,
	                             .map = 1, .site0 = 1, .site1 = 2, .site2 = 3};
}

static void end(void)
{
	world_down();
	calls_end();
	lock_table_fini(&locks);
}

TestSuite(nfs_courtesy, .init = begin, .fini = end);

/* --- the leader --- */

static struct catalog_lock lock_in(const struct asked *a)
{
	const struct msg_op_lock *l = &a->m.op_lock;

	return (struct catalog_lock){w.given, l->owner, l->start, l->end, l->pid, l->type, l->flavour};
}

static void set_lock(struct asked *a)
{
	const struct catalog_lock want = lock_in(a);
	const bool claims = a->m.op_lock.wait == LOCK_CLAIMS;
	struct msg m = {.type = MSG_TYPE_r_status};
	void (*then)(void) = want.type == F_UNLCK ? NULL : after_lock;

	if (want.type != F_UNLCK && claims && (want.flavour == LOCK_MARKER ? marker_passed_on : passed_on))
		m.r_status.status = STATUS_LOST;
	else if (lock_table_conflict(&locks, &want))
		m.r_status.status = STATUS_AGAIN;
	else
		(void)lock_table_set(&locks, &want);
	left_claimable += want.type == F_UNLCK && claims;
	answer(a, &m);
	if (then) {
		after_lock = NULL;
		then();
	}
}

static void test_lock(struct asked *a)
{
	const struct catalog_lock want = lock_in(a), *blocker = lock_table_conflict(&locks, &want);

	answer(a, &(struct msg){.type = MSG_TYPE_r_lock, .r_lock.type = blocker ? blocker->type : F_UNLCK});
}

static void set_note(struct asked *a)
{
	static uint8_t note[AWAY_BYTES_MAX];
	const struct span value = a->m.op_setxattr.value;

	memcpy(note, value.p, value.len);
	w.note = (struct span){note, value.len};
	answer_inode(MSG_TYPE_op_setxattr, STATUS_OK, FILE_ROOT, S_IFDIR | 0755, false);
}

static bool answer_one(void)
{
	struct asked *a;

	if (w.mute)
		return false;
	if ((a = find_asked(MSG_TYPE_op_lock)))
		set_lock(a);
	else if ((a = find_asked(MSG_TYPE_q_getlk)))
		test_lock(a);
	else if ((a = find_asked(MSG_TYPE_op_setxattr)))
		set_note(a);
	else if (!inode_hangs && (a = find_asked(MSG_TYPE_q_inode)))
		answer(a, &(struct msg){.type = MSG_TYPE_r_inode, .r_inode = inode});
	return a != NULL;
}

static void serve(void)
{
	do {
		settle();
		w.len = 0;
	} while (answer_one());
}

static void go_on(unsigned seconds)
{
	for (unsigned i = 0; i < seconds; i++) {
		pass(NSEC_SEC);
		nfs_tick(server, w.now);
		serve();
	}
}

static void rival_locks(uint8_t type, uint64_t byte)
{
	const struct catalog_lock want = {.session = ELSEWHERE, .start = byte, .end = byte, .type = type};

	cr_assert_null(lock_table_conflict(&locks, &want));
	(void)lock_table_set(&locks, &want);
}

static unsigned held_here(void)
{
	unsigned n = 0;

	for (unsigned i = 0; i < locks.n; i++)
		n += locks.lock[i].session != ELSEWHERE && locks.lock[i].flavour != LOCK_MARKER;
	return n;
}

/* --- the client --- */

struct image {
	struct nfs4_stateid open, lock;
};

static struct sent *served(struct sent *s)
{
	serve();
	cr_assert(s->done);
	return s;
}
#define ON_FILE(...) served(SEND(TASK(putfh, .fh = fh_of(INO)), __VA_ARGS__))

static struct sent *open_file(uint32_t access, uint32_t deny)
{
	return ON_FILE(TASK(open, .access = access, .deny = deny, .owner = owner_named("open"),
	                    .claim = {.type = NFS4_CLAIM_FH}));
}

static void lock_bytes(struct image *im, const char *owner, uint32_t type, uint64_t from, uint64_t n)
{
	const bool first = im->lock.seqid == 0;
	struct sent *s = ON_FILE(TASK(lock, .type = type, .offset = from, .length = n,
	                              .locker = {.first = first, .stateid = first ? im->open : im->lock,
	                                         .owner = owner_named(owner)}));

	cr_assert_eq(s->status, NFS4_OK);
	im->lock = result(s, 2).lock.stateid;
}

/* With the locks that QEMU takes: read locks on single bytes. They make two ranges. */
static struct image qemu_opens(const char *owner, uint32_t access)
{
	struct image im = {.open = result(open_file(access, 0), 2).open.stateid};

	im.open.seqid = 0;
	lock_bytes(&im, owner, NFS4_LOCK_READ, 100, 1);
	lock_bytes(&im, owner, NFS4_LOCK_READ, 101, 1);
	lock_bytes(&im, owner, NFS4_LOCK_READ, 201, 1);
	return im;
}

static void lease_expires(void)
{
	go_on(LEASE_SEC + 2);
	cr_assert_eq(held_here(), 0, "others can have its locks");
}

/* Linux gives up its locks on all files when a flag says that some state is revoked. */
static void renews(void)
{
	struct sent *s = served(SEND(TASK(putrootfh)));

	cr_assert_eq(s->status, NFS4_OK);
	cr_assert_eq(result(s, 0).sequence.flags, 0);
}

/* A write of nothing passes all checks, and needs no core server. */
static enum nfs4_status writes(struct nfs4_stateid id)
{
	return ON_FILE(TASK(write, .stateid = id))->status;
}

static void has_lost(struct image im)
{
	cr_assert_eq(ON_FILE(TASK(read, .stateid = im.lock))->status, NFS4_STALE);
	cr_assert_eq(writes((struct nfs4_stateid){0}), NFS4_STALE);
	cr_assert_eq(held_here(), 0);
	renews();
}

/* --- nobody took the file --- */

Test(nfs_courtesy, a_client_goes_on_with_its_locks)
{
	struct image im = qemu_opens("a", BOTH);

	for (unsigned round = 1; round <= 2; round++) {
		go_on(LEASE_SEC - 1);
		cr_assert_eq(held_here(), 2);
		go_on(3);
		cr_assert_eq(held_here(), 0);
		cr_assert_eq(left_claimable, round, "it may come to another server");
		cr_assert_eq(writes(im.lock), NFS4_OK);
		cr_assert_eq(held_here(), 2);
		cr_assert(locks.lock[0].start == 100 && locks.lock[0].end == 101 && locks.lock[1].start == 201);
		renews();
	}
	cr_assert_eq(ON_FILE(TASK(close, .stateid = im.open))->status, NFS4_OK);
	cr_assert_eq(held_here(), 0);
	cr_assert_eq(server->v4.kept_locks, 0);
}

Test(nfs_courtesy, its_own_lock_owners_are_no_rivals)
{
	struct image a = qemu_opens("a", BOTH), b = qemu_opens("b", BOTH);

	lock_bytes(&b, "b", NFS4_LOCK_WRITE, 300, 10);
	lease_expires();
	renews();
	cr_assert_eq(held_here(), 5);
	cr_assert_eq(writes(a.lock), NFS4_OK);
	cr_assert_eq(writes(b.lock), NFS4_OK);
}

Test(nfs_courtesy, neither_chmod_nor_a_repair_takes_the_file)
{
	struct image im = qemu_opens("a", BOTH);

	lease_expires();
	inode.ctime++;
	cr_assert_eq(writes(im.lock), NFS4_OK);
	lease_expires();
	inode.epoch++;
	cr_assert_eq(writes(im.lock), NFS4_OK);
}

/* The site is cut off, and has given up its service address: the client cannot renew. */
Test(nfs_courtesy, it_outlives_a_partition_of_the_server)
{
	struct image im = qemu_opens("a", BOTH);
	struct sent *early;

	w.mute = true;
	go_on(LEASE_SEC + 20);
	early = SEND(TASK(putrootfh));
	go_on(10);
	cr_assert_eq(early->status, NFS4_DELAY);
	sequence_used--;
	w.mute = false;
	go_on(2);
	cr_assert_eq(writes(im.lock), NFS4_OK);
	cr_assert_eq(held_here(), 2);
}

/* A dead client does not keep the space of a file that is deleted. */
Test(nfs_courtesy, the_file_is_closed_meanwhile_and_kept_open_afterwards)
{
	struct image im = qemu_opens("a", BOTH);

	go_on(340);
	cr_assert_eq(writers_find(server, INO), 0);
	for (unsigned i = 0; i < 16; i++) {
		renews();
		go_on(20);
	}
	cr_assert_eq(held_here(), 2);
	cr_assert_eq(writes(im.lock), NFS4_OK);
}

/* --- somebody did --- */

Test(nfs_courtesy, a_writer_loses_what_another_has_written)
{
	struct image im = qemu_opens("a", BOTH);

	lease_expires();
	inode.mtime++;
	has_lost(im);
}

Test(nfs_courtesy, also_if_the_mtime_was_set_back)
{
	struct image im = qemu_opens("a", BOTH);

	lease_expires();
	inode.ctime++;
	inode.epoch++;
	has_lost(im);
}

/* A second QEMU that has not written yet. Its locks lie exactly under those of the client's owners. */
Test(nfs_courtesy, a_writer_loses_to_a_read_lock)
{
	struct image a = qemu_opens("a", BOTH), b = qemu_opens("b", BOTH);

	lease_expires();
	rival_locks(F_RDLCK, 101);
	has_lost(a);
	has_lost(b);
}

static void rival_starts(void)
{
	rival_locks(F_RDLCK, 201);
}

/* It did not see the client's lock on that byte, which came a moment later. */
Test(nfs_courtesy, a_rival_that_starts_during_the_return_is_seen)
{
	struct image im = qemu_opens("a", BOTH);

	lease_expires();
	after_lock = rival_starts;
	has_lost(im);
}

Test(nfs_courtesy, a_lock_that_the_catalog_has_passed_on_is_lost)
{
	struct image im = qemu_opens("a", BOTH);

	lease_expires();
	passed_on = true;
	has_lost(im);
}

Test(nfs_courtesy, a_template_is_lost_only_to_a_write)
{
	struct image im = qemu_opens("a", NFS4_SHARE_READ);

	lease_expires();
	rival_locks(F_RDLCK, 100);
	renews();
	cr_assert_eq(held_here(), 2);
	lease_expires();
	inode.mtime++;
	has_lost(im);
}

Test(nfs_courtesy, a_template_is_lost_to_a_conflicting_lock)
{
	struct image im = qemu_opens("a", NFS4_SHARE_READ);

	lease_expires();
	rival_locks(F_WRLCK, 201);
	has_lost(im);
}

/* It was idle, and does not know. */
Test(nfs_courtesy, what_it_has_lost_cannot_be_claimed_at_another_server)
{
	struct span note;

	qemu_opens("a", BOTH);
	lease_expires();
	rival_locks(F_RDLCK, 101);
	renews();
	note = w.note;
	world_down();
	calls_end();
	world_up();
	w.note = note;
	compounds_begin(&w.env, w.volume, w.session);
	client_known(1);
	cr_assert_eq(ON_FILE(TASK(open, .access = BOTH, .owner = owner_named("open"),
	                          .claim = {.type = NFS4_CLAIM_PREVIOUS}))->status, NFS4_STALE);
}

Test(nfs_courtesy, a_reader_without_a_lock_loses_nothing)
{
	cr_assert_eq(open_file(NFS4_SHARE_READ, 0)->status, NFS4_OK);
	lease_expires();
	inode.mtime++;
	rival_locks(F_WRLCK, 0);
	cr_assert_eq(ON_FILE(TASK(getattr))->status, NFS4_OK);
}

Test(nfs_courtesy, a_writer_without_a_lock_claims_its_marker)
{
	struct nfs4_stateid open;

	w.env.levels.cluster = LEVEL_USES;
	open = result(open_file(BOTH, 0), 2).open.stateid;
	cr_assert_eq(locks.n, 1);
	lease_expires();
	cr_assert(locks.n == 0 && left_claimable == 1);
	cr_assert_eq(writes(open), NFS4_OK);
	cr_assert_eq(locks.n, 1);
	lease_expires();
	marker_passed_on = true;
	cr_assert_eq(writes(open), NFS4_STALE);
	cr_assert_eq(ON_FILE(TASK(close, .stateid = open))->status, NFS4_OK);
	cr_assert(locks.n == 0 && !server->v4.markers);
}

Test(nfs_courtesy, an_open_gets_its_marker_when_the_level_rises)
{
	const struct nfs4_stateid open = result(open_file(BOTH, 0), 2).open.stateid;

	go_on(2);
	cr_assert_eq(locks.n, 0);
	w.env.levels.cluster = LEVEL_USES;
	go_on(2);
	cr_assert_eq(locks.n, 1);
	cr_assert_eq(ON_FILE(TASK(close, .stateid = open))->status, NFS4_OK);
	cr_assert_eq(locks.n, 0);
}

Test(nfs_courtesy, a_plain_reader_goes_on_beside_its_fenced_writer)
{
	struct image im = qemu_opens("a", BOTH);
	const struct sent *s = ON_FILE(TASK(open, .access = NFS4_SHARE_READ, .owner = owner_named("other user"),
	                                    .claim = {.type = NFS4_CLAIM_FH}));
	const struct nfs4_stateid reader = result(s, 2).open.stateid;

	lease_expires();
	inode.mtime++;
	cr_assert_eq(writes(im.lock), NFS4_STALE);
	cr_assert_eq(ON_FILE(TASK(read, .stateid = im.lock))->status, NFS4_IO);
	cr_assert_eq(ON_FILE(TASK(getattr))->status, NFS4_OK);
	cr_assert_eq(ON_FILE(TASK(close, .stateid = reader))->status, NFS4_OK);
	cr_assert_eq(ON_FILE(TASK(getattr))->status, NFS4_STALE);
	has_lost(im);
}

Test(nfs_courtesy, locks_on_a_file_that_it_was_refused_are_not_taken_again)
{
	const struct nfs_client_addr client = {.ip = {[15] = 1}};
	struct image im = qemu_opens("a", BOTH);

	lease_expires();
	writers_refuse(server, &client, INO, 1, LOSS_OF_ALL);
	has_lost(im);
}

Test(nfs_courtesy, locks_are_released_although_the_file_cannot_be_looked_at)
{
	struct image im = qemu_opens("a", BOTH);

	inode_hangs = true;
	go_on(LEASE_SEC + 18);
	cr_assert_eq(held_here(), 0);
	inode_hangs = false;
	has_lost(im);
}

/* --- it ends --- */

/* It comes back from another server, and claims its open. */
static struct sent *moves_back(uint8_t level)
{
	w.env.levels.cluster = level;
	client_known(1);
	return ON_FILE(TASK(open, .access = BOTH, .owner = owner_named("open"),
	                    .claim = {.type = NFS4_CLAIM_PREVIOUS}));
}

static enum nfs4_status claims_lock(const struct sent *open)
{
	return ON_FILE(TASK(lock, .type = NFS4_LOCK_READ, .reclaim = true, .offset = 100, .length = 1,
	                    .locker = {.first = true, .stateid = result(open, 2).open.stateid,
	                               .owner = owner_named("a")}))->status;
}

Test(nfs_courtesy, a_client_that_moves_back_claims_its_locks)
{
	qemu_opens("a", BOTH);
	lease_expires();
	inode.mtime++; /* its own write, through the other server */
	cr_assert_eq(claims_lock(moves_back(LEVEL_USES)), NFS4_OK);
	cr_assert_eq(held_here(), 1);
}

/* It names the id that it had at the other server first. Without that it only mounts once more. */
Test(nfs_courtesy, also_before_its_lease_has_expired)
{
	const struct task stray = TASK(create_session, .client = 2, .sequence = 1);

	qemu_opens("a", BOTH);
	cr_assert_eq(moves_back(LEVEL_USES)->status, NFS4_NO_GRACE);
	cr_assert_eq(held_here(), 2);
	cr_assert_eq(send_ops(&stray, 1)->status, NFS4_STALE_CLIENTID);
	cr_assert_eq(claims_lock(moves_back(LEVEL_USES)), NFS4_OK);
	cr_assert_eq(held_here(), 1);
}

Test(nfs_courtesy, unless_the_catalog_has_passed_them_on)
{
	qemu_opens("a", BOTH);
	lease_expires();
	passed_on = true;
	cr_assert_eq(claims_lock(moves_back(LEVEL_USES)), NFS4_STALE);
}

Test(nfs_courtesy, moving_back_does_not_undo_a_refusal)
{
	const struct nfs_client_addr client = {.ip = {[15] = 1}};

	qemu_opens("a", BOTH);
	lease_expires();
	writers_refuse(server, &client, INO, 1, LOSS_OF_ALL);
	cr_assert_eq(moves_back(LEVEL_USES)->status, NFS4_STALE);
}

/* A claim would not notice a rival's read locks or writes. */
Test(nfs_courtesy, at_the_previous_level_it_cannot_claim)
{
	qemu_opens("a", BOTH);
	lease_expires();
	cr_assert_eq(moves_back(LEVEL_USES - 1)->status, NFS4_NO_GRACE);
	cr_assert_eq(held_here(), 0);
	cr_assert_eq(HASH_COUNT(server->v4.states), 0);
}

static void reboots(void)
{
	client_known(2);
}

Test(nfs_courtesy, no_lock_stays_of_a_client_that_reboots_during_its_return)
{
	qemu_opens("a", BOTH);
	lease_expires();
	after_lock = reboots;
	(void)SEND(TASK(putrootfh));
	go_on(10);
	cr_assert_null(after_lock);
	cr_assert_eq(held_here(), 0);
	cr_assert_eq(server->v4.kept_locks, 0);
}

Test(nfs_courtesy, an_open_that_denies_others_gives_way)
{
	cr_assert_eq(open_file(BOTH, NFS4_SHARE_WRITE)->status, NFS4_OK);
	calls_from = 2;
	client_up(1);
	go_on(20);
	cr_assert_eq(open_file(BOTH, 0)->status, NFS4_SHARE_DENIED);
	go_on(20);
	cr_assert_eq(open_file(BOTH, 0)->status, NFS4_OK);
	cr_assert_eq(HASH_COUNT(server->v4.by_id), 1);
}

/* --- another user's reader with a lock, beside a writer --- */

static struct image reader_locks(enum nfs4_claim_type claim)
{
	const struct sent *s = ON_FILE(TASK(open, .access = NFS4_SHARE_READ, .owner = owner_named("other user"),
	                                    .claim = {.type = claim}));
	struct image im = {.open = result(s, 2).open.stateid};

	s = ON_FILE(TASK(lock, .type = NFS4_LOCK_READ, .reclaim = claim == NFS4_CLAIM_PREVIOUS, .offset = 500,
	                 .length = 1,
	                 .locker = {.first = true, .stateid = im.open, .owner = owner_named("r")}));
	im.lock = result(s, 2).lock.stateid;
	return im;
}

/* There are no core servers: a read that passes all checks waits in the volume, and is given up. */
static enum nfs4_status reads(struct nfs4_stateid id)
{
	struct sent *s = SEND(TASK(putfh, .fh = fh_of(INO)), TASK(read, .stateid = id));

	serve();
	if (s->done)
		return s->status;
	nfs_left(server, &s->call);
	cr_assert_eq(served(s)->status, NFS4_DELAY);
	return NFS4_OK;
}

static void server_is_replaced(void)
{
	const struct span note = w.note;

	world_down();
	calls_end();
	lock_table_fini(&locks);
	lock_table_init(&locks);
	world_up();
	w.env.levels.cluster = LEVEL_USES;
	w.note = note;
	compounds_begin(&w.env, w.volume, w.session);
	client_known(1);
}

static enum nfs4_status writer_claims(void)
{
	return ON_FILE(TASK(open, .access = BOTH, .owner = owner_named("open"),
	                    .claim = {.type = NFS4_CLAIM_PREVIOUS}))->status;
}

Test(nfs_courtesy, a_reader_keeps_its_lock_when_only_the_writer_has_lost)
{
	struct image writer, reader;

	w.env.levels.cluster = LEVEL_USES;
	writer = qemu_opens("a", BOTH);
	reader = reader_locks(NFS4_CLAIM_FH);
	lease_expires();
	rival_locks(F_RDLCK, 101);
	cr_assert_eq(writes(writer.lock), NFS4_STALE);
	cr_assert_eq(reads(writer.lock), NFS4_IO);
	cr_assert_eq(reads(reader.lock), NFS4_OK);
	cr_assert_eq(held_here(), 1);
	lock_bytes(&reader, "r", NFS4_LOCK_READ, 600, 1);

	server_is_replaced();
	cr_assert_eq(writer_claims(), NFS4_STALE);
	cr_assert_eq(reads(reader_locks(NFS4_CLAIM_PREVIOUS).lock), NFS4_OK);
	cr_assert_eq(held_here(), 1);
}

Test(nfs_courtesy, that_reader_loses_to_a_write_or_a_conflicting_lock)
{
	for (unsigned written = 0; written < 2; written++) {
		struct image writer, reader;

		w.env.levels.cluster = LEVEL_USES;
		writer = qemu_opens("a", BOTH);
		reader = reader_locks(NFS4_CLAIM_FH);
		lease_expires();
		if (written)
			inode.mtime++;
		else
			rival_locks(F_WRLCK, 500);
		has_lost(writer);
		cr_assert_eq(ON_FILE(TASK(free_stateid, .stateid = reader.lock))->status, NFS4_OK);
		cr_assert_eq(reads(reader.open), NFS4_STALE);

		server_is_replaced();
		cr_assert_eq(reads(reader_locks(NFS4_CLAIM_PREVIOUS).open), NFS4_STALE);
		end();
		begin();
	}
}

Test(nfs_courtesy, its_claim_is_judged_apart_from_the_writers)
{
	server_is_replaced();
	marker_passed_on = true;
	cr_assert_eq(writer_claims(), NFS4_STALE);
	cr_assert_eq(reads(reader_locks(NFS4_CLAIM_PREVIOUS).lock), NFS4_OK);
	server_is_replaced();
	passed_on = true;
	cr_assert_eq(writer_claims(), NFS4_STALE);
	cr_assert_eq(reads(reader_locks(NFS4_CLAIM_PREVIOUS).open), NFS4_STALE);
}

Test(nfs_courtesy, a_reader_that_has_given_up_its_lock_loses_nothing)
{
	const struct image writer = qemu_opens("a", BOTH);
	struct image reader = reader_locks(NFS4_CLAIM_FH);

	cr_assert_eq(ON_FILE(TASK(free_stateid, .stateid = reader.lock))->status, NFS4_OK);
	lease_expires();
	inode.mtime++;
	cr_assert_eq(writes(writer.lock), NFS4_STALE);
	cr_assert_eq(reads(reader.open), NFS4_OK);
	reader.lock.seqid = 0;
	lock_bytes(&reader, "r", NFS4_LOCK_READ, 600, 1);
	cr_assert_eq(reads(reader.lock), NFS4_OK);
}

/* The locks of a user's programs all belong to one open, and were lost with its writer. */
Test(nfs_courtesy, a_fenced_writer_does_not_become_a_reader)
{
	struct image im;

	w.env.levels.cluster = LEVEL_USES;
	im = qemu_opens("a", BOTH);
	lease_expires();
	rival_locks(F_RDLCK, 101);
	cr_assert_eq(ON_FILE(TASK(open_downgrade, .stateid = im.open, .access = NFS4_SHARE_READ))->status,
	             NFS4_OK);
	has_lost(im);
}

/* P8 */
Test(nfs_courtesy, the_client_that_is_silent_for_longest_makes_room)
{
	const uint64_t first = client_used;
	uint64_t second;

	qemu_opens("a", BOTH);
	go_on(2);
	calls_from = 2;
	client_up(1);
	second = client_used;
	qemu_opens("a", BOTH);
	lease_expires();
	for (unsigned i = 2; i < CLIENTS_MAX; i++) {
		struct nfs_client *c = mem_new(sizeof(*c));

		*c = (struct nfs_client){.id = 2 * i, .confirmed = true, .heard = w.now};
		HASH_ADD(hh, server->v4.by_id, id, sizeof(c->id), c);
	}
	calls_from = 3;
	client_up(1);
	cr_assert_null(client_find(server, first));
	cr_assert_not_null(client_find(server, second));
	cr_assert_eq(server->v4.kept_locks, 2);
}

Test(nfs_courtesy, locks_that_there_is_no_room_for_are_lost)
{
	struct image im = qemu_opens("a", BOTH);

	server->v4.kept_locks = KEPT_LOCKS_MAX - 1;
	lease_expires();
	has_lost(im);
}
