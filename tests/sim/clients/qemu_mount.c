#include "tests/sim/clients/qemu_mount.h"

#include <fcntl.h>

#include "common/base/bytes.h"

enum action { LOOKUP, OPEN, STAT, PROBE, LOCK, UNLOCK, TEST, CLOSE, LOAD, COMMIT };
enum { READER, WRITER };
enum format { ANY, QCOW2, RAW };

static const struct call {
	enum qemu_step step;
	enum format format;
	enum action action;
	unsigned handle, byte;
} calls[] = {
	{QEMU_OPENS, ANY, LOOKUP, READER, 0},      {QEMU_OPENS, ANY, OPEN, READER, 0},
	{QEMU_OPENS, ANY, STAT, READER, 0},        {QEMU_OPENS, ANY, PROBE, READER, 0},

	{QEMU_REOPENS, QCOW2, LOCK, READER, 100},  {QEMU_REOPENS, ANY, STAT, READER, 0},
	{QEMU_REOPENS, ANY, LOOKUP, WRITER, 0},    {QEMU_REOPENS, ANY, OPEN, WRITER, 0},
	{QEMU_REOPENS, ANY, PROBE, WRITER, 0},

	{QEMU_TESTS, RAW, LOCK, READER, 100},      {QEMU_TESTS, ANY, LOCK, READER, 101},
	{QEMU_TESTS, QCOW2, LOCK, READER, 103},    {QEMU_TESTS, QCOW2, LOCK, READER, 201},
	{QEMU_TESTS, QCOW2, LOCK, READER, 203},    {QEMU_TESTS, ANY, TEST, READER, 200},
	{QEMU_TESTS, ANY, TEST, READER, 201},      {QEMU_TESTS, QCOW2, TEST, READER, 203},
	{QEMU_TESTS, QCOW2, TEST, READER, 101},    {QEMU_TESTS, QCOW2, TEST, READER, 103},

	{QEMU_RELOCKS, ANY, LOCK, WRITER, 100},    {QEMU_RELOCKS, ANY, LOCK, WRITER, 101},
	{QEMU_RELOCKS, QCOW2, LOCK, WRITER, 103},  {QEMU_RELOCKS, QCOW2, LOCK, WRITER, 201},
	{QEMU_RELOCKS, QCOW2, LOCK, WRITER, 203},

	{QEMU_SETTLES, ANY, CLOSE, READER, 0},

	{QEMU_LOADS, RAW, LOCK, WRITER, 201},      {QEMU_LOADS, RAW, TEST, WRITER, 200},
	{QEMU_LOADS, RAW, TEST, WRITER, 201},      {QEMU_LOADS, RAW, TEST, WRITER, 101},
	{QEMU_LOADS, ANY, LOAD, WRITER, 0},

	{QEMU_COMMITS, ANY, COMMIT, WRITER, 0},

	{QEMU_GIVES_UP, ANY, LOOKUP, READER, 0},   {QEMU_GIVES_UP, ANY, OPEN, READER, 0},
	{QEMU_GIVES_UP, ANY, PROBE, READER, 0},    {QEMU_GIVES_UP, QCOW2, LOCK, READER, 100},
	{QEMU_GIVES_UP, ANY, CLOSE, WRITER, 0},    {QEMU_GIVES_UP, ANY, UNLOCK, READER, 101},
	{QEMU_GIVES_UP, ANY, UNLOCK, READER, 201},

	{QEMU_SHARES, ANY, LOCK, READER, 100},     {QEMU_SHARES, ANY, LOCK, READER, 201},
	{QEMU_SHARES, ANY, LOCK, READER, 203},     {QEMU_SHARES, ANY, TEST, READER, 200},
	{QEMU_SHARES, ANY, TEST, READER, 101},     {QEMU_SHARES, ANY, TEST, READER, 103},

	{QEMU_EXITS, ANY, CLOSE, READER, 0},       {QEMU_EXITS, ANY, CLOSE, WRITER, 0},
};

static nsec_t moment(struct mount_qemu *q, nsec_t most)
{
	return world_between(&q->c->w, STREAM_CLIENT, 5000, most);
}

/* --- the kernel --- */

static void on_closed(struct client *cl)
{
	struct mount_qemu *q = cl->qemu;

	memmove(q->close, q->close + 1, --q->closing * sizeof(*q->close));
	client_wake(cl, 0);
}

static void kernel_step(struct client *cl)
{
	const struct mount_qemu *q = cl->qemu;

	if (q->closing == 0)
		return;
	cl->req = (struct vol_req){.op = VOL_CLOSE, .ino = q->close[0].ino, .handle = q->close[0].handle};
	client_submit(cl, on_closed);
}

/* Now and then QEMU's next calls overtake it. */
static void close_later(struct mount_qemu *q, struct qemu_disk *d, unsigned which)
{
	if (!d->handle[which])
		return;
	CHECK(q->closing < ARRAY_LEN(q->close));
	q->close[q->closing++] = (struct qemu_close){d->image->ino, d->handle[which]};
	d->handle[which] = 0;
	client_wake(q->kernel,
	            world_chance(&q->c->w, STREAM_CLIENT, q->late_closes) ? moment(q, NSEC_MSEC) : 0);
}

/* --- QEMU --- */

static bool is_made(const struct mount_qemu *q, const struct call *call)
{
	const bool locks = call->action == LOCK || call->action == UNLOCK || call->action == TEST;

	return q->steps & call->step && (call->step >= QEMU_LOADS) == q->second_pass &&
	       !(locks && q->no_locks) && call->format != (q->disk[q->at_disk].image->qcow2 ? RAW : QCOW2);
}

static void check_commit(struct mount_qemu *q, struct qemu_disk *d)
{
	struct world *w = &q->c->w;
	const struct writer_write write = {d->guest, d->since, q->thread->begun, w->now};
	const uint64_t other = check_writers_note(&d->image->writers, write);

	if (other)
		world_fail(w, "two writers: guest %" PRIu64 " in site %u writes %s after guest %" PRIu64 " has",
		           d->guest, q->site, d->image->name, other);
	d->image->committed = MAX(d->image->committed, q->value);
}

static void check_load(struct mount_qemu *q, const struct vol_req *req)
{
	const uint64_t found = req->out_len >= 8 ? get_u64le(slice_data(req->out)) : 0;

	if (found < q->value)
		world_fail(&q->c->w, "P1: the guest in site %u finds %" PRIu64 " in %s, not %" PRIu64, q->site,
		           found, q->disk[q->at_disk].image->name, q->value);
}

static void on_answer(struct client *cl)
{
	struct mount_qemu *q = cl->qemu;
	struct qemu_disk *d = &q->disk[q->at_disk];
	const struct call *call = &calls[q->at_call++];

	q->rc = !cl->rc && call->action == TEST && cl->req.lock.type != F_UNLCK ? -EAGAIN : cl->rc;
	if (q->rc) {
		q->steps = 0;
		return;
	}
	if (call->action == OPEN)
		d->handle[call->handle] = cl->req.out_handle;
	if (call->action == TEST || (call->action == OPEN && q->no_locks)) {
		d->guest = ++q->c->last_value;
		d->since = q->c->w.now;
	}
	if (call->action == LOAD)
		check_load(q, &cl->req);
	if (call->action == COMMIT)
		check_commit(q, d);
	client_wake(cl, moment(q, 50000));
}

static void fill_lock(struct vol_req *req, const struct call *call)
{
	req->op = call->action == TEST ? VOL_GETLK : VOL_SETLK;
	req->lock.owner = req->handle; /* of the open file description */
	req->lock.start = req->lock.end = call->byte;
	req->lock.type = call->action == TEST ? F_WRLCK : call->action == LOCK ? F_RDLCK : F_UNLCK;
	req->lock.pid = 1000;
}

static void fill_commit(struct mount_qemu *q, struct client *cl)
{
	cl->data = iobuf_new_reserve(PAGE_BYTES);
	memset(cl->data->data, 0, PAGE_BYTES);
	q->value = ++q->c->last_value;
	put_u64le(cl->data->data, q->value);
	cl->req.op = VOL_WRITE;
	cl->req.flags = VOL_F_DSYNC;
	cl->req.len = PAGE_BYTES;
	cl->req.data = (struct slice){cl->data, 0, PAGE_BYTES};
}

static void make(struct mount_qemu *q, const struct call *call)
{
	const struct qemu_disk *d = &q->disk[q->at_disk];
	struct vol_req *req = &q->thread->req;

	*req = (struct vol_req){.ino = d->image->ino, .handle = d->handle[call->handle]};
	switch (call->action) {
	case LOOKUP:
		*req = (struct vol_req){.op = VOL_LOOKUP, .ino = cluster_depot(q->c)};
		req->name = (struct span){(const uint8_t *)d->image->name, (uint32_t)strlen(d->image->name)};
		break;
	case OPEN:
		req->op = VOL_OPEN;
		req->flags = call->handle == READER ? VOL_F_READ_ONLY : 0;
		break;
	case STAT:
		req->op = VOL_GETATTR;
		break;
	case PROBE:
	case LOAD:
		req->op = VOL_READ;
		req->len = PAGE_BYTES;
		q->value = d->image->committed;
		break;
	case LOCK:
	case UNLOCK:
	case TEST:
		fill_lock(req, call);
		break;
	case COMMIT:
		fill_commit(q, q->thread);
		break;
	case CLOSE:
		CHECK(!"the kernel does that");
	}
	client_submit(q->thread, on_answer);
}

/* False: this pass has no more calls. */
static bool make_next(struct mount_qemu *q)
{
	for (; q->at_disk < q->disks; q->at_disk++, q->at_call = 0) {
		for (; q->at_call < ARRAY_LEN(calls); q->at_call++) {
			const struct call *call = &calls[q->at_call];

			if (!is_made(q, call))
				continue;
			if (call->action != CLOSE) {
				make(q, call);
				return true;
			}
			close_later(q, &q->disk[q->at_disk], call->handle);
			q->at_call++;
			client_wake(q->thread, moment(q, 50000));
			return true;
		}
	}
	return false;
}

static void thread_step(struct mount_qemu *q)
{
	while (q->steps && !make_next(q)) {
		q->steps = q->second_pass ? 0 : q->steps;
		q->second_pass = true;
		q->at_disk = 0;
	}
}

void client_step_qemu(struct client *cl)
{
	if (cl == cl->qemu->kernel)
		kernel_step(cl);
	else
		thread_step(cl->qemu);
}

/* --- for its caller --- */

void mount_qemu_init(struct mount_qemu *q, struct cluster *c, unsigned site, struct mount_image *image,
                     unsigned disks)
{
	*q = (struct mount_qemu){.c = c, .site = site, .disks = disks};
	CHECK(disks <= QEMU_DISKS_MAX);
	for (unsigned i = 0; i < disks; i++)
		q->disk[i].image = &image[i];
}

bool mount_qemu_busy(struct mount_qemu *q)
{
	if (q->thread && q->thread->dead) {
		for (unsigned i = 0; i < q->disks; i++)
			q->disk[i] = (struct qemu_disk){.image = q->disk[i].image};
		q->thread = q->kernel = NULL;
		q->steps = q->closing = 0;
		q->rc = -EHOSTDOWN;
	}
	return q->steps != 0;
}

bool mount_qemu_closing(const struct mount_qemu *q)
{
	return q->closing > 0 && !q->kernel->dead;
}

void mount_qemu_begin(struct mount_qemu *q, unsigned steps)
{
	struct node *host = cluster_find(q->c, cluster_access_id(q->site));

	CHECK(!mount_qemu_busy(q));
	if (!q->thread && (!(steps & QEMU_OPENS) || !host->alive || !clients_have_room(q->c))) {
		q->rc = -EHOSTDOWN;
		return;
	}
	if (!q->thread) {
		q->thread = client_new(q->c, host, CLIENT_QEMU);
		q->kernel = client_new(q->c, host, CLIENT_QEMU);
		q->thread->qemu = q->kernel->qemu = q;
	}
	q->rc = 0;
	q->steps = steps;
	q->at_disk = q->at_call = 0;
	q->second_pass = false;
	client_wake(q->thread, 0);
}
