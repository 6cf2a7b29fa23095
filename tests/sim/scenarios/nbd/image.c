#include "tests/sim/scenarios/nbd/image.h"

#include <sys/stat.h>

#define NAME ((struct span){(const uint8_t *)"disk", 4})
#define END_MAX (30 * NSEC_SEC)

uint64_t image_model[IMAGE_PAGES];
static uint64_t ino;

void shape_nbd(struct shape *s)
{
	shape_killed(s);
	s->nbd = true;
	s->old_programs = s->moves = s->nfs = s->projects = s->restarts = false;
	s->clients = 0;
	s->session_timeout = 5 * NSEC_SEC;
}

void image_need(struct cluster *c, bool ok, const char *what)
{
	stage_expect(c, ok, what);
	stage_stop_if_failed(c);
}

static void nothing(struct client *cl UNUSED)
{
}

int image_call(struct client *cl, struct vol_req req)
{
	cl->req = req;
	cl->req.ino = req.ino ? req.ino : ino;
	client_submit(cl, nothing);
	node_after(cl->n);
	return stage_finish(cl, STAGE_OP_MAX);
}

void image_make(struct cluster *c, uint64_t bytes)
{
	struct client *cl = stage_client(c, 3);
	uint64_t handle;

	memset(image_model, 0, sizeof(image_model));
	image_need(c, !image_call(cl, (struct vol_req){.op = VOL_CREATE, .ino = FILE_ROOT, .name = NAME,
	                                               .mode = S_IFREG | 0644}), "the image is made");
	ino = cl->req.attr.ino;
	handle = cl->req.out_handle;
	image_need(
		c,
		!image_call(cl, (struct vol_req){.op = VOL_SETATTR, .valid = VOL_ATTR_SIZE, .size = bytes}) &&
			!image_call(cl, (struct vol_req){.op = VOL_FSYNC, .handle = handle}) &&
			!image_call(cl, (struct vol_req){.op = VOL_CLOSE, .handle = handle}),
		"it gets its size");
}

static bool no_clients(struct cluster *c)
{
	for (unsigned site = 1; site <= c->shape.sites; site++)
		if (machine_clients(stage_access(c, site)) > 0)
			return false;
	return true;
}

void image_end(struct cluster *c)
{
	struct qemu q;

	image_need(c, cluster_wait(c, END_MAX, no_clients), "P8: clients go with their processes");
	image_need(c, qemu_start(&q, stage_access(c, 3), "ro:" IMAGE, NULL), "a reader opens it");
	image_check(&q, "P1");
	qemu_quit(&q);
	image_need(c, image_opens(&q, c, 2), "nobody has left a lock behind");
	qemu_quit(&q);
	image_need(c, cluster_wait(c, END_MAX, no_clients), "P8: and with their goodbyes");
	image_need(c,
	           !image_call(stage_client(c, 3),
	                       (struct vol_req){.op = VOL_UNLINK, .ino = FILE_ROOT, .name = NAME}),
	           "the image is removed");
	stage_end(c);
}

bool image_opens(struct qemu *q, struct cluster *c, unsigned site)
{
	return qemu_start(q, stage_access(c, site), IMAGE, IMAGE);
}

void image_start(struct qemu *q, struct cluster *c)
{
	stage_start(c);
	image_make(c, IMAGE_PAGES * PAGE_BYTES);
	image_need(c, image_opens(q, c, 1) && !image_put(q, 0, 0) && !image_flush(q), "the guest starts");
}

void image_migrates(struct qemu *target, struct cluster *c, unsigned site)
{
	image_need(c, qemu_announce(stage_access(c, site), IMAGE, "") && image_opens(target, c, site),
	           "the target of an announced migration opens the image");
}

int image_put(struct qemu *q, uint32_t page, uint16_t flags)
{
	const uint64_t value = ++q->n->c->last_value;
	const int error = qemu_do(q, (struct qemu_op){NBD_CMD_WRITE, flags, page, 1, .value = value});

	if (!error)
		image_model[page] = value;
	return error;
}

int image_flush(struct qemu *q)
{
	return qemu_do(q, (struct qemu_op){.command = NBD_CMD_FLUSH});
}

void image_check(struct qemu *q, const char *promise)
{
	struct qemu_op *read = qemu_begin(q, (struct qemu_op){.command = NBD_CMD_READ, .pages = IMAGE_PAGES});
	struct cluster *c = q->n->c;

	image_need(c, qemu_finish(q, read) == 0, "the image is read");
	for (unsigned i = 0; i < IMAGE_PAGES; i++)
		if (read->got[i] != image_model[i])
			world_fail(&c->w, "%s: page %u of the image has write %" PRIu64 ", and not %" PRIu64,
			           promise, i, read->got[i], image_model[i]);
	stage_stop_if_failed(c);
}
