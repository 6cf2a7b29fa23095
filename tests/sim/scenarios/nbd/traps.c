/* The traps of NBD (N1 to N10), and the promises that it could break by itself. */
#include <fcntl.h>

#include "common/wire/external/qemu_locks.h"
#include "tests/sim/scenarios/nbd/image.h"
#include "tests/sim/world/simlink.h"

#define SESSION_IS_OVER (8 * NSEC_SEC)

/* --- promises --- */

void scenario_nbd_durable(struct cluster *c)
{
	struct qemu q;

	image_start(&q, c);
	for (uint16_t fua = 0; fua <= NBD_FUA; fua++) {
		image_need(c, !image_put(&q, 1 + fua, fua) && (fua || !image_flush(&q)),
		           "a write is made durable");
		stage_cut_cores(c, 1, true);
		stage_crash(c, cluster_access_id(1), true);
		qemu_kill(&q);
		stage_cut_cores(c, 1, false);
		stage_restart(c, cluster_access_id(1));
		stage_wait(c, SESSION_IS_OVER);
		image_need(c, image_opens(&q, c, 1), "the guest starts again");
		image_check(&q, "P1");
	}
	qemu_quit(&q);
	image_end(c);
}

void scenario_nbd_lost(struct cluster *c)
{
	struct qemu old, new;

	image_start(&old, c);
	stage_cut_hints(c, cluster_access_id(1), true);
	stage_wait(c, SESSION_IS_OVER);
	image_need(c, image_opens(&new, c, 2) && !image_put(&new, 0, NBD_FUA),
	           "another host takes the guest over");
	qemu_quit(&new);
	stage_cut_hints(c, cluster_access_id(1), false);
	for (unsigned round = 0; round < 3; round++) {
		image_need(c, image_put(&old, 0, 0) == NBD_EIO && image_flush(&old) == NBD_EIO,
		           "A9: the old guest fails, also after it has reconnected");
		qemu_hang_up(&old);
		if (round == 1)
			keeper_kill(stage_access(c, 1));
		stage_wait(c, NSEC_SEC);
	}
	qemu_kill(&old);
	image_end(c);
}

/* --- speed --- */

void scenario_n1(struct cluster *c)
{
	struct qemu q;
	struct client *mount;

	image_start(&q, c);
	mount = stage_client(c, 1);
	for (unsigned round = 0; round < 3; round++) {
		unsigned waited = 0;

		image_need(c, !image_call(mount, (struct vol_req){.op = VOL_READ, .len = PAGE_BYTES}),
		           "the mount reads");
		image_need(
			c,
			qemu_begin(&q, (struct qemu_op){NBD_CMD_WRITE, 0, 0, 1, .value = image_model[0]})->busy,
			"P3: the next write waits for the mount");
		image_need(c, !qemu_finish(&q, &q.op[0]), "and ends");
		stage_wait(c, 100 * NSEC_MSEC);
		for (unsigned i = 0; i < 10; i++) {
			const nsec_t begun = c->w.now;

			image_need(c, !image_put(&q, i, 0), "a write");
			waited += c->w.now > begun;
		}
		image_need(c, waited < 5, "N1: later writes wait for nobody");
	}
	qemu_quit(&q);
	image_end(c);
}

#define LINK (100000000u / 8)
#define COPY_PAGES 32
#define COPY_DEPTH 12
#define COPY_WRITES 64 /* then it begins again */

void shape_n2(struct shape *s)
{
	shape_neighbours(s);
	shape_nbd(s);
	s->backlog_bytes = 0;
}

static void copy_on(struct qemu *q, unsigned *writes)
{
	const uint32_t page = IMAGE_PAGES + (*writes)++ % COPY_WRITES * COPY_PAGES;

	(void)qemu_begin(q, (struct qemu_op){NBD_CMD_WRITE, 0, page, COPY_PAGES, .value = *writes});
}

/* Returns the longest commit of the guest, which copies meanwhile. */
static nsec_t commit_beside(struct qemu *q, unsigned *copy, nsec_t time)
{
	const struct world *w = &q->n->c->w;
	const nsec_t until = w->now + time;
	nsec_t longest = 0, begun = 0;

	for (unsigned step = 0; (w->now < until || step % 2) && !w->failed; step++) {
		const struct qemu_op write = {NBD_CMD_WRITE, 0, 0, 1, .value = image_model[0]};
		const struct qemu_op flush = {.command = NBD_CMD_FLUSH};
		struct qemu_op *op;

		begun = step % 2 ? begun : w->now;
		op = qemu_begin(q, step % 2 ? flush : write);
		while (op->busy && !w->failed) {
			unsigned busy = 0;

			for (unsigned i = 0; i < QEMU_DEPTH; i++)
				busy += q->op[i].busy;
			if (busy <= COPY_DEPTH)
				copy_on(q, copy);
			else
				qemu_step(q);
		}
		longest = MAX(longest, w->now - begun);
	}
	return longest;
}

void scenario_n2(struct cluster *c)
{
	unsigned copy = 0;
	struct qemu q;
	nsec_t longest, begun;
	uint64_t rate;

	stage_start(c);
	stage_distances(c, 5 * NSEC_MSEC);
	simlink_start(c, LINK);
	image_make(c, (IMAGE_PAGES + COPY_WRITES * COPY_PAGES) * PAGE_BYTES);
	image_need(c, image_opens(&q, c, 1) && !image_put(&q, 0, 0) && !image_flush(&q), "the guest starts");
	(void)commit_beside(&q, &copy, NSEC_SEC);
	begun = c->w.now;
	rate = simlink_carried(c->net.links, 1, 2);
	longest = commit_beside(&q, &copy, NSEC_SEC);
	rate = (simlink_carried(c->net.links, 1, 2) - rate) * NSEC_SEC / (uint64_t)(c->w.now - begun);
	world_trace(&c->w, "n2: commits take up to %" PRId64 " ms, at %" PRIu64 " bytes a second",
	            longest / NSEC_MSEC, rate);
	image_need(c, longest < 150 * NSEC_MSEC, "N2: commits pass the guest's own copy");
	image_need(c, rate > LINK * 3 / 4, "N2: which still fills the link");
	for (unsigned i = 0; i < QEMU_DEPTH; i++)
		image_need(c, !qemu_finish(&q, &q.op[i]), "the copy ends");
	qemu_quit(&q);
	image_end(c);
}

/* --- restarts and broken connections --- */

void scenario_n3(struct cluster *c)
{
	struct qemu q;

	image_start(&q, c);
	stage_drop(c, MSG_TYPE_write, cluster_access_id(1), 0);
	image_need(c, !qemu_do(&q, (struct qemu_op){NBD_CMD_WRITE, 0, 0, 1, .value = 99}),
	           "a write stays in the buffer");
	stage_reboot(c, cluster_access_id(1), false);
	stage_lift(c);
	stage_wait(c, SESSION_IS_OVER);
	image_need(c, image_flush(&q) == NBD_EIO, "N3: no flush hides the lost write");
	qemu_kill(&q);
	image_end(c);
}

void scenario_n4(struct cluster *c)
{
	struct socket *old;
	struct qemu_op *first;
	struct qemu q;

	image_start(&q, c);
	old = q.socket;
	old->unread = true;
	first = qemu_begin(&q, (struct qemu_op){NBD_CMD_WRITE, 0, 0, 1, .value = ++c->last_value});
	qemu_hang_up(&q);
	for (unsigned i = 0; i < 100; i++)
		qemu_step(&q);
	if (!first->busy)
		image_need(c, !image_put(&q, 0, 0), "a later write");
	old->unread = false;
	node_after(q.n);
	if (first->busy)
		image_need(c, !qemu_finish(&q, first) && !image_put(&q, 0, 0),
		           "the repetition, and a later write");
	stage_wait(c, NSEC_SEC);
	image_check(&q, "N4");
	qemu_quit(&q);
	image_end(c);
}

void scenario_n5(struct cluster *c)
{
	struct qemu q, second;

	image_start(&q, c);
	for (unsigned restart = 0; restart < 2; restart++) {
		image_need(c, !image_put(&q, 1, 0), "a write");
		if (restart)
			keeper_kill(stage_access(c, 1));
		else
			qemu_hang_up(&q);
		stage_wait(c, SESSION_IS_OVER);
		image_need(c, !image_opens(&second, c, 2) && !image_opens(&second, c, 1),
		           "N5: an idle guest without a connection keeps its lock");
		image_check(&q, "P10");
	}
	qemu_kill(&q);
	image_need(c, image_opens(&second, c, 2), "the lock ends with its process");
	qemu_quit(&second);
	image_end(c);
}

/* --- one writer --- */

void scenario_n6(struct cluster *c)
{
	struct qemu q, second, third;

	image_start(&q, c);
	image_need(c, !image_opens(&second, c, 2), "N6: a guest that is started twice is refused");
	image_need(c, qemu_announce(stage_access(c, 1), IMAGE, "host2"), "a migration is announced");
	image_need(c, !image_opens(&second, c, 3) && !image_opens(&second, c, 1), "N6: for one host");
	image_need(c, image_opens(&second, c, 2), "where it may open");
	qemu_quit(&second);
	image_need(c, !image_opens(&second, c, 2), "N6: once");
	image_migrates(&second, c, 2);
	image_need(c, qemu_announce(stage_access(c, 3), IMAGE, "") && !image_opens(&third, c, 3),
	           "N6: an image has two writers at most");
	qemu_quit(&q);
	qemu_quit(&second);
	image_need(c, image_opens(&q, c, 1) && !image_opens(&third, c, 3),
	           "N6: an announcement ends with its source");
	image_need(c, qemu_announce(stage_access(c, 3), IMAGE, ""), "another one");
	stage_wait(c, 301 * NSEC_SEC);
	image_need(c, !image_opens(&third, c, 3), "N6: or after five minutes");
	image_need(c, !image_put(&q, 1, 0), "the guest runs on");
	qemu_quit(&q);
	image_end(c);
}

void scenario_n7(struct cluster *c)
{
	struct qemu q[2];

	image_start(&q[0], c);
	for (unsigned move = 0; move < 3; move++) {
		struct qemu *source = &q[move % 2], *target = &q[1 - move % 2];

		image_migrates(target, c, move < 2 ? 2 : 3);
		image_check(target, "P3");
		image_need(c, !image_put(source, 1, 0) && !image_put(target, 2, 0), "each writes in its turn");
		if (move == 2)
			keeper_kill(source->n);
		for (unsigned i = 0; i < 2; i++)
			image_need(c, image_put(source, 2, 0) == NBD_EPERM && !image_put(target, 3, 0),
			           "N7: the source does not write after the target");
		image_check(target, "N7");
		qemu_quit(source);
	}
	qemu_quit(&q[1]);
	image_end(c);
}

void scenario_n8(struct cluster *c)
{
	struct qemu source, target;

	image_start(&source, c);
	image_migrates(&target, c, 2);
	qemu_kill(&target);
	image_need(c, !image_put(&source, 1, 0), "N8: a target that has not written leaves no trace");
	for (unsigned site = 1; site <= 2; site++) {
		image_migrates(&target, c, site);
		image_need(c, !image_put(&target, 2, 0), "the target writes");
		qemu_quit(&target);
		image_need(c, !image_put(&source, 3, 0), "N8: the source goes on after the target's goodbye");
		image_check(&source, "P3");
	}
	image_migrates(&target, c, 2);
	image_need(c, !image_put(&target, 2, NBD_FUA), "the target writes");
	qemu_kill(&target);
	stage_wait(c, NSEC_SEC);
	image_need(c, image_put(&source, 3, 0) == NBD_EPERM, "N8: but not after its death");
	image_migrates(&target, c, 3);
	image_need(c, !image_put(&target, 2, 0), "another target writes");
	qemu_quit(&target);
	stage_wait(c, NSEC_SEC);
	image_need(c, image_put(&source, 3, 0) == NBD_EPERM, "N8: whatever later targets do");
	qemu_quit(&source);
	image_end(c);
}

static int on_byte(struct client *cl, enum vol_op op, uint64_t handle, uint8_t type, uint64_t byte)
{
	return image_call(cl, (struct vol_req){.op = op, .handle = handle,
	                                       .lock = {.owner = 7, .start = byte, .end = byte, .type = type}});
}

/* As QEMU opens a file for writing. Returns the handle, or 0 if it is refused. */
static uint64_t opens_on_mount(struct client *cl)
{
	uint64_t handle;

	image_need(cl->c, !image_call(cl, (struct vol_req){.op = VOL_OPEN}), "the mount opens the image");
	handle = cl->req.out_handle;
	image_need(cl->c, !on_byte(cl, VOL_SETLK, handle, F_RDLCK, QEMU_WRITES) &&
	                  !on_byte(cl, VOL_GETLK, handle, F_WRLCK, QEMU_FORBIDS_WRITES), "and locks it");
	if (cl->req.lock.type == F_UNLCK)
		return handle;
	image_need(cl->c, !image_call(cl, (struct vol_req){.op = VOL_CLOSE, .handle = handle}),
	           "and closes it");
	return 0;
}

void scenario_n9(struct cluster *c)
{
	struct client *mount;
	struct qemu q;
	uint64_t handle;

	image_start(&q, c);
	mount = stage_client(c, 2);
	image_need(c, !opens_on_mount(mount), "N9: a QEMU on a mount is refused beside an export");
	qemu_quit(&q);
	stage_wait(c, NSEC_SEC);
	handle = opens_on_mount(mount);
	image_need(c, handle, "it opens when that has ended");
	image_need(c,
	           qemu_announce(stage_access(c, 1), IMAGE, "") && !image_opens(&q, c, 1) &&
	                   !image_opens(&q, c, 2),
	           "N9: an export is refused beside it, whatever is announced");
	image_need(c, !image_call(mount, (struct vol_req){.op = VOL_CLOSE, .handle = handle}), "it ends");
	image_end(c);
}

void scenario_n10(struct cluster *c)
{
	struct qemu q;

	image_start(&q, c);
	qemu_quit(&q);
	image_need(c, !qemu_start(&q, stage_access(c, 1), IMAGE, "raw:/another") &&
	              !qemu_start(&q, stage_access(c, 1), IMAGE, "ro:" IMAGE),
	           "N10: an image's socket opens nothing else");
	image_end(c);
}
