/* The traps of migration and of lock turns (M1 to M10). The leader is in site 3. */
#include <fcntl.h>

#include "hint-server/catalog/catalog.h"
#include "tests/sim/scenarios/migration/steps.h"

#define HALF_TRIP (10 * NSEC_MSEC)
#define SESSION_IS_OVER (7 * NSEC_SEC)

static void begin(struct cluster *c)
{
	stage_distances(c, HALF_TRIP);
	guest_stage(c, true, 3);
}

/* The second one starts if it can. Whoever may then commit does so in turns, for the checker. */
static void let_both_write(struct mount_qemu *first, struct mount_qemu *second)
{
	if (guest_finish(second, STAGE_OP_MAX) == 0)
		(void)guest_do(second, QEMU_COMMITS);
	(void)guest_do(first, QEMU_COMMITS);
}

static void expect_refused(struct mount_qemu *first, unsigned site)
{
	struct mount_qemu *second = guest_new(first->c, site, 1);

	mount_qemu_begin(second, QEMU_STARTS);
	let_both_write(first, second);
	guest_need(first->c, second->rc == -EAGAIN && first->rc == 0,
	           "the second start fails, and the first runs on");
	guest_must(second, QEMU_EXITS, "the second one exits");
}

/* It runs, and its host has not been able to tell the catalog of its locks. */
static struct mount_qemu *running_untold(struct cluster *c, unsigned site, unsigned steps)
{
	struct mount_qemu *q = guest_new(c, site, 1);

	guest_must(q, QEMU_OPENS | (steps & QEMU_SHARES ? 0 : QEMU_REOPENS), "a guest opens its image");
	if (steps & QEMU_SHARES) {
		mount_qemu_begin(q, steps);
		stage_wait(c, HALF_TRIP);
	}
	stage_drop(c, MSG_TYPE_op_turn, cluster_access_id(site), 0);
	guest_need(c, (steps & QEMU_SHARES ? guest_finish(q, NSEC_SEC) : guest_do(q, steps)) == 0, "it locks");
	guest_need(c, guest_locks(c, LOCK_TURN) == 1, "under a turn");
	return q;
}

static struct mount_qemu *writer_untold(struct cluster *c, unsigned site)
{
	return running_untold(c, site, (QEMU_RESUMES & ~QEMU_REOPENS) | QEMU_COMMITS);
}

static void cut_host(struct cluster *c, unsigned site, bool cut)
{
	stage_cut_hints(c, cluster_access_id(site), cut);
}

static int call(struct client *cl, struct vol_req req)
{
	cl->req = req;
	cl->req.ino = guest_images[0].ino;
	return stage_submit(cl);
}

static uint64_t open_image(struct client *cl, unsigned flags)
{
	guest_need(cl->c, call(cl, (struct vol_req){.op = VOL_OPEN, .flags = flags}) == 0, "open");
	return cl->req.out_handle;
}

static void close_image(struct client *cl, uint64_t handle)
{
	guest_need(cl->c, call(cl, (struct vol_req){.op = VOL_CLOSE, .handle = handle}) == 0, "close");
}

/* The host stays cut off. */
static void end_session(struct cluster *c, unsigned site)
{
	const struct vol_req test = {.op = VOL_GETLK, .lock = {.end = UINT64_MAX, .type = F_WRLCK}};

	cut_host(c, site, true);
	stage_wait(c, SESSION_IS_OVER);
	guest_need(c, call(stage_client(c, 3), test) == 0, "a test ends the session");
}

static struct vol_req byte_lock(uint64_t handle, uint64_t byte, uint8_t type)
{
	return (struct vol_req){.op = VOL_SETLK,
	                        .ino = guest_images[0].ino,
	                        .handle = handle,
	                        .lock = {.owner = 7, .start = byte, .end = byte, .type = type}};
}

void scenario_m1(struct cluster *c)
{
	struct mount_qemu *source, *target;

	begin(c);
	source = guest_running(c, 1, 1);
	target = guest_new(c, 2, 1);
	guest_must(target, QEMU_OPENS, "the target waits");
	stage_wait(c, NSEC_SEC);
	stage_drop(c, MSG_TYPE_op_turn, cluster_access_id(1), 0)->times = 3;
	(void)guest_switch_over(source, target);
	expect_refused(target, 1);
	guest_end(c);
}

void scenario_m2(struct cluster *c)
{
	struct mount_qemu *first, *second;

	begin(c);
	first = writer_untold(c, 1);
	second = guest_new(c, 2, 1);
	mount_qemu_begin(second, QEMU_STARTS);
	if (guest_finish(second, 2 * SESSION_IS_OVER) == -ETIMEDOUT) /* no clock ends the turn */
		stage_lift(c);
	let_both_write(first, second);
	guest_need(c, second->rc == -EAGAIN && first->rc == 0, "the second start fails, and the first runs on");
	guest_end(c);
}

void scenario_m2_running(struct cluster *c)
{
	struct mount_qemu *first;

	begin(c);
	first = guest_running(c, 1, 1);
	expect_refused(first, 1); /* while the turn lasts */
	expect_refused(first, 2);
	expect_refused(first, 1);
	guest_end(c);
}

/* Another program locks a byte among QEMU's, so there is no turn, and the second handle's locks are covered. */
static uint64_t prevent_turns(struct client *other)
{
	struct vol_req lock = {.op = VOL_SETLK, .lock = {.start = 150, .end = 150, .type = F_RDLCK}};

	lock.handle = open_image(other, VOL_F_READ_ONLY);
	guest_need(other->c, call(other, lock) == 0, "another program locks");
	return lock.handle;
}

void scenario_m3(struct cluster *c)
{
	struct client *other;
	uint64_t handle;

	begin(c);
	other = stage_client(c, 3);
	handle = prevent_turns(other);
	expect_refused(guest_running(c, 1, 1), 2);
	close_image(other, handle);
	guest_end(c);
}

static void unheeded(struct client *cl UNUSED)
{
}

/* Unlocks wait for the end of a turn: that of a close, and that of a call which is interrupted. */
void scenario_m3_unlocks(struct cluster *c)
{
	struct client *cl, *other;
	uint64_t first, second, others;

	begin(c);
	cl = stage_client(c, 1);
	other = stage_client(c, 2);
	first = open_image(cl, 0);
	second = open_image(cl, 0);
	others = open_image(other, 0);
	guest_need(c, call(cl, byte_lock(first, 5000, F_WRLCK)) == 0, "a lock");
	guest_need(c, call(cl, byte_lock(first, 101, F_RDLCK)) == 0, "and one that begins a turn");
	close_image(cl, first);
	guest_need(c, call(cl, byte_lock(second, 3000, F_WRLCK)) == 0, "the owner locks between the two");
	stage_wait(c, NSEC_SEC);
	guest_need(c, call(other, byte_lock(others, 3000, F_WRLCK)) == -EAGAIN,
	           "the close takes no later lock");

	guest_need(c, call(cl, byte_lock(second, 101, F_RDLCK)) == 0, "another turn");
	stage_wait(c, NSEC_SEC + HALF_TRIP);
	cl->req = byte_lock(second, 101, F_UNLCK);
	client_submit(cl, unheeded);
	vol_interrupt(cl->n->volume, &cl->req);
	node_after(cl->n);
	guest_need(c, stage_finish(cl, NSEC_SEC) == -EINTR, "an unlock is interrupted while the turn ends");
	close_image(cl, second);
	close_image(other, others);
	guest_end(c);
}

/* Between the locks of the second handle and the message that tells them. */
static void kill_server_in_start(struct cluster *c, unsigned turns)
{
	struct mount_qemu *q = guest_new(c, 1, 1);

	guest_must(q, QEMU_OPENS | QEMU_REOPENS | QEMU_TESTS | QEMU_RELOCKS, "a guest locks");
	guest_need(c, guest_locks(c, LOCK_TURN) == turns, "with a turn or without");
	keeper_kill(stage_access(c, 1));
	guest_must(q, QEMU_SETTLES | QEMU_LOADS | QEMU_COMMITS, "it runs on");
	expect_refused(q, 2);
	guest_must(q, QEMU_EXITS, "it exits");
	stage_wait(c, NSEC_SEC);
}

void scenario_m4(struct cluster *c)
{
	struct client *other;
	uint64_t handle;

	begin(c);
	other = stage_client(c, 3);
	handle = prevent_turns(other);
	kill_server_in_start(c, 0);
	close_image(other, handle);
	stage_wait(c, NSEC_SEC);
	kill_server_in_start(c, 1);
	guest_end(c);
}

/* The session ends under the turn: once with nobody else there, and once with a second guest. */
void scenario_m5(struct cluster *c)
{
	struct mount_qemu *first, *second;

	begin(c);
	first = writer_untold(c, 1);
	cut_host(c, 1, true);
	stage_wait(c, SESSION_IS_OVER);
	second = guest_new(c, 2, 1);
	guest_must(second, QEMU_OPENS | QEMU_EXITS, "a look ends the session");
	stage_lift(c);
	cut_host(c, 1, false);
	guest_must(first, QEMU_COMMITS, "M5: locks that were not told are reclaimed");
	expect_refused(first, 2);
	guest_must(first, QEMU_EXITS, "the guest exits");
	stage_wait(c, NSEC_SEC);

	first = writer_untold(c, 1);
	cut_host(c, 1, true);
	mount_qemu_begin(second, QEMU_STARTS);
	guest_need(c, guest_finish(second, STAGE_OP_MAX) == 0, "a guest starts when that session has ended");
	stage_lift(c);
	cut_host(c, 1, false);
	let_both_write(first, second);
	guest_need(c, second->rc == 0 && first->rc == -EIO, "and the old one is fenced");
	guest_end(c);
}

/* The old host returns when the new one has its turn, and no lock yet. */
void scenario_m5_reclaim(struct cluster *c)
{
	struct mount_qemu *first, *second;
	struct stage_rule *lock, *end;

	begin(c);
	first = guest_running(c, 1, 1);
	stage_wait(c, NSEC_SEC);
	cut_host(c, 1, true);
	stage_wait(c, SESSION_IS_OVER);
	second = guest_new(c, 2, 1);
	guest_must(second, QEMU_OPENS, "a look ends the session");
	lock = stage_drop(c, MSG_TYPE_op_lock, cluster_access_id(2), 0);
	stage_drop(c, MSG_TYPE_op_reclaim, cluster_access_id(1), 0);
	cut_host(c, 1, false);
	stage_wait(c, 2 * NSEC_SEC);
	mount_qemu_begin(second, QEMU_RESUMES);
	stage_wait(c, 6 * HALF_TRIP);
	guest_need(c, guest_locks(c, LOCK_TURN) == 1 && lock->hits > 0, "the turn comes before the lock");
	stage_lift(c);
	end = stage_drop(c, MSG_TYPE_op_lock, cluster_access_id(2), 0);
	stage_wait(c, 400 * NSEC_MSEC);
	end->times = 0;
	let_both_write(first, second);
	guest_need(c, (first->rc == 0) != (second->rc == 0), "one of the two runs");
	guest_end(c);
}

/* Another program takes all the locks that a file may have, before those of the turn are told. */
void scenario_m5_refused(struct cluster *c)
{
	struct vol_req lock = {.op = VOL_SETLK};
	struct mount_qemu *first, *second;
	struct client *other;

	begin(c);
	other = stage_client(c, 3);
	lock.handle = open_image(other, VOL_F_READ_ONLY);
	first = writer_untold(c, 1);
	lock.lock.type = F_RDLCK;
	lock.lock.start = 1000;
	lock.lock.end = UINT64_MAX;
	for (int rc = call(other, lock); rc == 0; rc = call(other, lock)) {
		lock.lock.type = F_UNLCK;
		lock.lock.start = lock.lock.end = lock.lock.start + 2;
	}
	guest_need(c, other->rc == -ENOLCK, "the file has too many locks");
	stage_lift(c);
	stage_wait(c, NSEC_SEC);
	close_image(other, lock.handle);
	stage_wait(c, NSEC_SEC);
	second = guest_new(c, 2, 1);
	mount_qemu_begin(second, QEMU_STARTS);
	let_both_write(first, second);
	guest_need(c, second->rc == 0 && first->rc == -EIO, "the guest whose locks were refused is fenced");
	guest_end(c);
}

/* The guest is started again on its own host, which is cut off while the second one repeats its test. */
void scenario_m5_neighbour(struct cluster *c)
{
	struct mount_qemu *first, *second;

	begin(c);
	first = guest_running(c, 1, 1);
	stage_wait(c, NSEC_SEC);
	second = guest_new(c, 1, 1);
	mount_qemu_begin(second, QEMU_STARTS);
	stage_wait(c, NSEC_SEC);
	end_session(c, 1);
	stage_drop(c, MSG_TYPE_op_reclaim, cluster_access_id(1), 0)->times = 1;
	cut_host(c, 1, false);
	let_both_write(first, second);
	guest_need(c, second->rc == -EAGAIN && first->rc == 0, "the second start fails, and the first runs on");
	guest_end(c);
}

static void expect_reads(struct mount_qemu *clone, const char *what)
{
	const struct vol_req read = {.op = VOL_READ, .handle = clone->disk[0].handle[0], .len = PAGE_BYTES};

	guest_need(clone->c, call(stage_client(clone->c, clone->site), read) == 0, what);
}

/* Clones' hosts are away, with their locks on the template told or not, while another one gets a turn. */
void scenario_m6(struct cluster *c)
{
	struct mount_qemu *told, *untold;

	begin(c);
	told = guest_new(c, 1, 1);
	guest_must(told, QEMU_OPENS | QEMU_SHARES, "a clone starts");
	stage_wait(c, NSEC_SEC);
	end_session(c, 1);
	untold = running_untold(c, 2, QEMU_SHARES);
	cut_host(c, 2, true);
	guest_must(guest_new(c, 3, 1), QEMU_OPENS | QEMU_SHARES, "a third clone starts");
	stage_lift(c);
	cut_host(c, 1, false);
	cut_host(c, 2, false);
	expect_reads(told, "M6: a turn fences no reader of a template");
	expect_reads(untold, "M6: nor is one fenced whose own turn has ended with its session");
	guest_end(c);
}

/* Without a turn each makes six calls to the catalog. The first one's turn may cost the others four more. */
void scenario_m7(struct cluster *c)
{
	struct mount_qemu *clone[3];
	nsec_t until;

	begin(c);
	for (unsigned i = 0; i < ARRAY_LEN(clone); i++) {
		clone[i] = guest_new(c, 1 + i, 1);
		guest_must(clone[i], QEMU_OPENS, "a clone opens its template");
	}
	for (unsigned i = 0; i < ARRAY_LEN(clone); i++)
		mount_qemu_begin(clone[i], QEMU_SHARES);
	until = c->w.now + 10 * 4 * HALF_TRIP;
	for (unsigned i = 0; i < ARRAY_LEN(clone); i++)
		guest_need(c, guest_finish(clone[i], until - c->w.now) == 0,
		           "M7: no clone waits long for a turn");
	guest_end(c);
}

void scenario_m8(struct cluster *c)
{
	struct mount_qemu *away, *info;

	begin(c);
	away = guest_running(c, 1, 1);
	stage_wait(c, 3 * NSEC_SEC);
	cut_host(c, 1, true);
	stage_wait(c, SESSION_IS_OVER);
	guest_must(guest_new(c, 3, 1), QEMU_OPENS | QEMU_EXITS, "a look recovers the image");
	info = guest_new(c, 2, 1);
	guest_must(info, QEMU_OPENS | QEMU_SHARES, "qemu-img info locks the image under a turn");
	stage_wait(c, NSEC_SEC);
	guest_must(info, QEMU_EXITS, "and exits");
	stage_wait(c, NSEC_SEC);
	cut_host(c, 1, false);
	guest_must(away, QEMU_COMMITS, "M8: that fences no guest that is away");
	guest_end(c);
}

void scenario_m9(struct cluster *c)
{
	struct vol_req cut = {.op = VOL_SETATTR, .valid = VOL_ATTR_SIZE};
	struct client *cl;
	uint64_t tail;

	begin(c);
	cl = stage_client(c, 1);
	tail = open_image(cl, VOL_F_READ_ONLY);
	for (unsigned i = 0; i < 5; i++) {
		cut.handle = open_image(cl, 0);
		cut.size += PAGE_BYTES;
		guest_need(c, call(cl, cut) == 0, "a script makes the file longer");
		close_image(cl, cut.handle);
		stage_wait(c, 10 * HALF_TRIP);
		guest_need(c, vol_has_write_lease(cl->n->volume, guest_images[0].ino),
		           "M9: it keeps its lease");
	}
	close_image(cl, tail);
	guest_end(c);
}

/* The second start is repeating its test when the switchover comes, on each host in turn. */
void scenario_m10(struct cluster *c)
{
	struct mount_qemu *source, *target, *second;

	begin(c);
	source = guest_running(c, 1, 1);
	for (unsigned site = 1; site <= 3; site++, source = target) {
		target = guest_new(c, 3 - source->site, 1);
		second = guest_new(c, site, 1);
		guest_must(target, QEMU_OPENS, "the target waits");
		stage_wait(c, NSEC_SEC);
		mount_qemu_begin(second, QEMU_STARTS);
		stage_wait(c, world_between(&c->w, STREAM_OPERATOR, 900 * NSEC_MSEC, 2 * NSEC_SEC));
		guest_must(source, QEMU_GIVES_UP, "the source gives its disk up");
		stage_wait(c, 10 * HALF_TRIP);
		mount_qemu_begin(target, QEMU_RESUMES | QEMU_COMMITS);
		guest_need(c, guest_finish(second, STAGE_OP_MAX) == -EAGAIN, "M10: the second start fails");
		guest_must(second, QEMU_EXITS, "and exits");
		guest_need(c, guest_finish(target, STAGE_OP_MAX) == 0, "M10: the guest runs on its target");
		guest_must(source, QEMU_EXITS, "the source exits");
	}
	guest_end(c);
}
