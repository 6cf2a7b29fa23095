/* One writer for an image, also while it migrates (traps N6 to N9).
 *
 * Opening. A writer locks QEMU's two bytes, and tests them as QEMU does. If they are free, it takes a seat. If
 * they are not, it may join the writer in the other seat as the *target* of a migration, provided that an
 * announcement names that *source* and this host. It uses the announcement up.
 *
 * Writing. Before its first change, a target sets the *mark* of the source's seat to the source's id. Every
 * change names the lease epoch under which its client has last found no mark of its own. The source can write
 * after the target only under a new lease, so it looks again and stops. The handover of the lease has made all
 * its earlier writes durable.
 *
 * Leaving. A target that says goodbye while the source is still there flushes, and removes the mark.
 *
 * Announcement and marks are extended attributes of the image. Only the holder of one seat changes the mark of
 * the other, and ids are not used again, so old values do no harm. */
#include "access-server/nbd/state.h"
#include "common/base/hash.h"
#include "common/wire/external/qemu_locks.h"

#include <fcntl.h>
#include <stdio.h>

#define ANNOUNCEMENT "trusted.distcloud.nbd.target" /* u64 the ids in both seats, u64 until when, the host */
#define ANNOUNCEMENT_HEAD 24
#define ANNOUNCED_FOR (300 * NSEC_SEC)
#define NEIGHBOUR_AGAIN (2 * NSEC_MSEC)

static struct vol_req lock_req(enum vol_op op, uint64_t owner, uint8_t type, uint64_t first, uint64_t last)
{
	return (struct vol_req){.op = op, .lock = {.owner = owner, .start = first, .end = last, .type = type}};
}

static void set_lock(struct client *cl, uint8_t type, uint64_t first, uint64_t last,
                     void (*then)(struct step *))
{
	struct vol_req req = lock_req(VOL_SETLK, cl->is->id, type, first, last);

	req.lock.pid = (uint32_t)cl->is->pid & ~LOCK_PID_CLAIMABLE;
	client_step(cl, req, then);
}

static void test_lock(struct client *cl, uint64_t first, uint64_t last, void (*then)(struct step *))
{
	client_step(cl, lock_req(VOL_GETLK, cl->is->id, F_WRLCK, first, last), then);
}

/* The id of the writer that a test has found; 0: none. */
static uint64_t seated(const struct vol_req *req)
{
	return req->rc == 0 && req->lock.type == F_WRLCK && nbd_is_seat(req->lock.start)
	               ? req->lock.end - req->lock.start
	               : 0;
}

static struct vol_req mark_req(enum vol_op op, unsigned seat)
{
	return (struct vol_req){.op = op, .name = span_of(seat ? "trusted.distcloud.nbd.fenced1"
	                                                       : "trusted.distcloud.nbd.fenced0")};
}

static uint64_t mark_of(const struct vol_req *req)
{
	return req->rc == 0 && req->out.len == 8 ? get_u64le(slice_data(req->out)) : 0;
}

static unsigned other_seat(const struct client *cl)
{
	return 1u - cl->is->seat;
}

/* --- opening --- */

static void lock_begin(struct client *cl);

/* Its last writer may have said goodbye a moment ago, or another one may be opening it just now. */
static void on_unlocked(struct step *s)
{
	struct client *cl = client_of(s);

	if (s->req.rc < 0)
		client_failed(cl, s->req.rc);
	else if (!client_try_again(cl, lock_begin))
		client_refuse(cl, "%s; distcloud why PATH names it", cl->obstacle);
}

static void blocked(struct client *cl, const char *obstacle)
{
	cl->obstacle = obstacle;
	cl->is->source = cl->is->fences = 0;
	set_lock(cl, F_UNLCK, 0, UINT64_MAX, on_unlocked);
}

/* True if the step has succeeded. `taken` is the error that means `obstacle`. */
static bool passed(struct step *s, int taken, const char *obstacle)
{
	const int rc = s->req.rc;

	if (rc == taken)
		blocked(client_of(s), obstacle);
	else if (rc < 0)
		client_failed(client_of(s), rc);
	return rc == 0;
}

static const char locked[] = "another program has locked it, such as a QEMU on a mount";
static const char unannounced[] =
	"it has a writer by NBD, and no migration to this host is announced (distcloud nbd migrate; to look at "
	"it, use distcloud nbd uri --read-only)";

/* If an earlier target has fenced the source and died, that is for good. */
static void on_old_mark(struct step *s)
{
	struct client *cl = client_of(s);

	if (s->req.rc < 0 && s->req.rc != -ENODATA) {
		client_failed(cl, s->req.rc);
		return;
	}
	if (mark_of(&s->req) == cl->is->source)
		cl->is->source = cl->is->fences = 0;
	client_locked(cl);
}

static void on_used_up(struct step *s)
{
	if (passed(s, -ENODATA, unannounced))
		client_step(client_of(s), mark_req(VOL_GETXATTR, other_seat(client_of(s))), on_old_mark);
}

static void on_seated(struct step *s)
{
	struct client *cl = client_of(s);

	if (!passed(s, -EAGAIN, "it has two writers by NBD, of a migration that has not ended"))
		return;
	if (!cl->is->source)
		client_locked(cl);
	else
		client_step(cl, (struct vol_req){.op = VOL_REMOVEXATTR, .name = span_of(ANNOUNCEMENT)},
		            on_used_up);
}

static void take_seat(struct client *cl)
{
	set_lock(cl, F_WRLCK, NBD_SEAT(cl->is->seat), NBD_SEAT(cl->is->seat) + cl->is->id, on_seated);
}

static bool announces(const struct client *cl, struct slice value)
{
	const struct nbd *n = cl->step.n;
	const uint8_t *p = slice_data(value);
	char host[NBD_HOST_MAX + 1], own[16];

	if (value.len <= ANNOUNCEMENT_HEAD || get_u64le(p + 8 * other_seat(cl)) != cl->is->source ||
	    get_u64le(p + 16) < n->env->wall(n->env))
		return false;
	snprintf(host, sizeof(host), "%.*s", (int)(value.len - ANNOUNCEMENT_HEAD), p + ANNOUNCEMENT_HEAD);
	snprintf(own, sizeof(own), "%" PRIu32, n->config.server);
	return strcmp(host, own) == 0 || n->ops->is_this_host(n->ctx, host);
}

static void on_announcement(struct step *s)
{
	struct client *cl = client_of(s);

	if (!passed(s, -ENODATA, unannounced))
		return;
	if (announces(cl, s->req.out))
		take_seat(cl);
	else
		blocked(cl, unannounced);
}

/* Whoever has a seat has kept all other writers out since, and this client does so from now on. */
static void on_seats_tested(struct step *s)
{
	struct client *cl = client_of(s);

	if (!passed(s, -EAGAIN, locked))
		return;
	if (!seated(&s->req)) {
		blocked(cl, locked);
		return;
	}
	cl->is->source = cl->is->fences = seated(&s->req);
	cl->is->seat = s->req.lock.start == NBD_SEAT(0);
	client_step(cl, (struct vol_req){.op = VOL_GETXATTR, .name = span_of(ANNOUNCEMENT)}, on_announcement);
}

static void on_bytes_tested(struct step *s)
{
	if (!passed(s, -EAGAIN, locked))
		return;
	if (s->req.lock.type == F_UNLCK)
		take_seat(client_of(s));
	else
		test_lock(client_of(s), NBD_SEAT(0), NBD_SEAT(1), on_seats_tested);
}

static void on_second_byte(struct step *s)
{
	if (passed(s, -EAGAIN, locked))
		test_lock(client_of(s), QEMU_WRITES, QEMU_FORBIDS_WRITES, on_bytes_tested);
}

static void on_first_byte(struct step *s)
{
	if (passed(s, -EAGAIN, locked))
		set_lock(client_of(s), F_RDLCK, QEMU_FORBIDS_WRITES, QEMU_FORBIDS_WRITES, on_second_byte);
}

static void lock_begin(struct client *cl)
{
	cl->is->seat = 0;
	set_lock(cl, F_RDLCK, QEMU_WRITES, QEMU_WRITES, on_first_byte);
}

void writer_lock(struct client *cl)
{
	struct env *env = cl->step.n->env;

	cl->is->id = 1 + env->random(env) % (NBD_SEAT_BYTES - 1);
	lock_begin(cl);
}

/* --- announcing --- */

static struct question *question_of(struct step *s)
{
	return container_of(s, struct question, walk.step);
}

static void on_announced(struct step *s)
{
	question_announced(question_of(s), s->req.rc);
}

static void announce(struct question *q)
{
	struct nbd *n = q->c->n;

	if (!q->host[0])
		snprintf(q->host, sizeof(q->host), "%" PRIu32, n->config.server);
	put_u64le(q->value, q->writer[0]);
	put_u64le(q->value + 8, q->writer[1]);
	put_u64le(q->value + 16, n->env->wall(n->env) + ANNOUNCED_FOR);
	memcpy(q->value + ANNOUNCEMENT_HEAD, q->host, strlen(q->host));
	step_begin(&q->walk.step,
	           (struct vol_req){.op = VOL_SETXATTR, .ino = q->walk.attr.ino, .name = span_of(ANNOUNCEMENT),
	                            .value = {q->value, ANNOUNCEMENT_HEAD + (uint32_t)strlen(q->host)}},
	           on_announced);
}

static void look_at_seat(struct question *q, unsigned seat, void (*then)(struct step *s))
{
	struct vol_req req = lock_req(VOL_GETLK, 0, F_WRLCK, NBD_SEAT(seat), NBD_SEAT(seat));

	req.ino = q->walk.attr.ino;
	step_begin(&q->walk.step, req, then);
}

static void on_second_seat(struct step *s)
{
	struct question *q = question_of(s);

	q->writer[1] = seated(&s->req);
	if (s->req.rc == 0 && (q->writer[0] || q->writer[1]))
		announce(q);
	else
		question_announced(q, s->req.rc);
}

static void on_first_seat(struct step *s)
{
	question_of(s)->writer[0] = seated(&s->req);
	if (s->req.rc == 0)
		look_at_seat(question_of(s), 1, on_second_seat);
	else
		question_announced(question_of(s), s->req.rc);
}

/* The source of the last migration may not have left yet, so both seats count. */
void writer_announce(struct question *q)
{
	look_at_seat(q, 0, on_first_seat);
}

/* --- writing --- */

static void submit(struct client *cl, struct piece *p)
{
	p->req.in_epoch = cl->epoch;
	cl->changes++;
	piece_submit(p);
}

static void check_ends(struct client *cl, int rc)
{
	cl->checking = false;
	while (cl->parked) {
		struct piece *p = cl->parked;

		DL_DELETE2(cl->parked, p, parked_prev, parked_next);
		if (rc < 0)
			piece_end(p, rc);
		else
			submit(cl, p);
	}
}

static void look_for_mark(struct client *cl);

/* When a migration fails, the source goes on while the target is still leaving. */
static void on_mark(struct step *s)
{
	struct client *cl = client_of(s);

	if (s->req.rc < 0 && s->req.rc != -ENODATA) {
		check_ends(cl, s->req.rc);
		return;
	}
	if (mark_of(&s->req) != cl->is->id) {
		cl->epoch = cl->asked;
		cl->fenced = false;
		cl->tries = 0;
		check_ends(cl, 0);
		return;
	}
	cl->epoch = EPOCH_NONE;
	if (!cl->fenced && client_try_again(cl, look_for_mark))
		return;
	if (!cl->fenced)
		nbd_log(s->n, "nbd.migrated",
		        "process %" PRIu64 " may not write %.400s any more: the target of a "
		        "migration has written it",
		        cl->is->pid, cl->export.path);
	cl->fenced = true;
	check_ends(cl, -EPERM);
}

static void look_for_mark(struct client *cl)
{
	cl->asked = cl->seen;
	client_step(cl, mark_req(VOL_GETXATTR, cl->is->seat), on_mark);
}

/* A source on this server has the same lease. So it is told, and its running changes end first. */
static void fence_neighbour(struct client *cl)
{
	struct client *other;

	DL_FOREACH(cl->step.n->clients, other) {
		if (other->is->ino != cl->is->ino || other->is->id != cl->is->fences)
			continue;
		other->epoch = other->asked = EPOCH_NONE;
		if (other->changes > 0) {
			client_after(cl, NEIGHBOUR_AGAIN, fence_neighbour);
			return;
		}
	}
	cl->is->fences = 0;
	client_keep(cl);
	look_for_mark(cl);
}

static void on_marked(struct step *s)
{
	if (s->req.rc < 0)
		check_ends(client_of(s), s->req.rc);
	else
		fence_neighbour(client_of(s));
}

/* A source that has lost its seat with its session is fenced by the locks of this client (trap A9). */
static void on_source_tested(struct step *s)
{
	struct client *cl = client_of(s);
	struct vol_req req = mark_req(VOL_SETXATTR, other_seat(cl));

	if (seated(&s->req) != cl->is->fences) {
		on_marked(s);
		return;
	}
	put_u64le(cl->value, cl->is->fences);
	req.value = (struct span){cl->value, sizeof(cl->value)};
	client_step(cl, req, on_marked);
}

static void test_source(struct client *cl, void (*then)(struct step *s))
{
	test_lock(cl, NBD_SEAT(other_seat(cl)), NBD_SEAT(other_seat(cl)), then);
}

static void park(struct client *cl, struct piece *p)
{
	if (p->req.op == VOL_WRITE && !p->req.data_sum) { /* it may wait here for long (P7) */
		p->req.data_sum = hash64(slice_data(p->req.data), p->req.data.len);
		p->req.page_sums = NULL;
	}
	DL_APPEND2(cl->parked, p, parked_prev, parked_next);
	if (cl->checking)
		return;
	cl->checking = true;
	if (!cl->is->fences) {
		look_for_mark(cl);
		return;
	}
	vol_will_write(cl->step.n->v, cl->is->ino);
	test_source(cl, on_source_tested);
}

/* One that is fenced looks for the mark first, or each of its tries would take the lease from the target. */
void writer_change(struct piece *p)
{
	struct client *cl = p->c->client;

	if (cl->checking || cl->fenced || cl->is->fences)
		park(cl, p);
	else
		submit(cl, p);
}

bool writer_changed(struct piece *p)
{
	struct client *cl = p->c->client;

	cl->changes--;
	if (p->req.rc != -EAGAIN)
		return true;
	if (p->req.op == VOL_WRITE) { /* its data may have changed while it has waited for the lease (P7) */
		p->req.data_sum = p->req.sum;
		p->req.page_sums = p->req.sum_by_pages ? p->req.page_sums : NULL;
	}
	cl->seen = p->req.attr.epoch;
	if (cl->seen == cl->epoch)
		writer_change(p);
	else
		park(cl, p);
	return false;
}

/* --- leaving --- */

static void on_unmarked(struct step *s)
{
	client_close(client_of(s));
}

static void on_flushed(struct step *s)
{
	if (s->req.rc < 0)
		client_close(client_of(s));
	else
		client_step(client_of(s), mark_req(VOL_REMOVEXATTR, other_seat(client_of(s))), on_unmarked);
}

static void on_source_found(struct step *s)
{
	if (seated(&s->req) != client_of(s)->is->source)
		client_close(client_of(s));
	else
		client_step(client_of(s), (struct vol_req){.op = VOL_FSYNC, .flags = VOL_F_DSYNC}, on_flushed);
}

void writer_leave(struct client *cl)
{
	if (cl->is->source)
		test_source(cl, on_source_found);
	else
		client_close(cl);
}
