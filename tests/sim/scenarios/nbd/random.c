/* A guest whose access servers are killed at any store to their ledgers, whose connections break, and which
 * migrates and is started twice. It meets no error, and reads what it was last told is written (P10). */
#include "tests/sim/scenarios/nbd/image.h"

#define RANGES 8 /* one request at a time in each */
#define RANGE_PAGES (IMAGE_PAGES / RANGES)
#define TRIES_MAX 6

static unsigned draw(struct cluster *c, unsigned below)
{
	return (unsigned)world_between(&c->w, STREAM_FAULT, 0, below - 1);
}

static struct qemu_op draw_op(struct cluster *c, unsigned range)
{
	static const enum nbd_command commands[] = {NBD_CMD_WRITE, NBD_CMD_WRITE,       NBD_CMD_WRITE,
	                                            NBD_CMD_READ,  NBD_CMD_READ,        NBD_CMD_FLUSH,
	                                            NBD_CMD_TRIM,  NBD_CMD_WRITE_ZEROES};
	struct qemu_op op = {.command = commands[draw(c, ARRAY_LEN(commands))]};

	if (op.command == NBD_CMD_FLUSH)
		return op;
	op.page = range * RANGE_PAGES + draw(c, RANGE_PAGES);
	op.pages = 1 + draw(c, (range + 1) * RANGE_PAGES - op.page);
	op.flags = op.command != NBD_CMD_READ && draw(c, 4) == 0 ? NBD_FUA : 0;
	op.value = op.command == NBD_CMD_WRITE ? ++c->last_value : 0;
	return op;
}

static void judge(struct cluster *c, const struct qemu_op *op)
{
	if (op->error || op->busy)
		world_fail(&c->w, "P10: command %d at page %u ends with %d", op->command, op->page, op->error);
	for (uint32_t i = 0; i < op->pages; i++) {
		if (op->command != NBD_CMD_READ)
			image_model[op->page + i] = op->value;
		else if (op->got[i] != image_model[op->page + i])
			world_fail(&c->w, "P10: page %u has write %" PRIu64 ", and not %" PRIu64, op->page + i,
			           op->got[i], image_model[op->page + i]);
	}
	stage_stop_if_failed(c);
}

/* `breaks`: its connection may. An op that ends at once leaves its place to the next one. */
static void burst(struct qemu *q, unsigned ranges, bool breaks)
{
	struct cluster *c = q->n->c;
	struct qemu_op *op[RANGES] = {0};

	for (unsigned i = 0; i < ranges; i++) {
		op[i] = qemu_begin(q, draw_op(c, i));
		if (breaks && draw(c, 12) == 0)
			qemu_hang_up(q);
		for (unsigned k = 0; k <= i; k++) {
			if (op[k] && i == ranges - 1)
				(void)qemu_finish(q, op[k]);
			if (op[k] && (i == ranges - 1 || !op[k]->busy)) {
				judge(c, op[k]);
				op[k] = NULL;
			}
		}
	}
}

/* A handshake that its server does not live to answer fails, and the administrator tries again. */
static void migrate(struct qemu *source, struct qemu *target, unsigned site)
{
	struct cluster *c = source->n->c;

	for (unsigned tries = 0;
	     !qemu_announce(stage_access(c, site), IMAGE, "") || !image_opens(target, c, site);)
		image_need(c, ++tries < TRIES_MAX, "the target opens the image");
	burst(source, 2, false);
	image_need(c, !image_flush(source) && !image_put(target, draw(c, IMAGE_PAGES), 0), "the guest moves");
}

void scenario_nbd(struct cluster *c)
{
	struct qemu both[2], *q = &both[0], *other = &both[1];

	image_start(q, c);
	for (unsigned round = 0; round < 60; round++) {
		const unsigned site = 1 + draw(c, 3), what = draw(c, 12);

		if (draw(c, 3) == 0)
			(draw(c, 2) ? q->n : stage_access(c, site))->keeper.kill_in = 1 + draw(c, 80);
		burst(q, RANGES, true);
		if (what == 0) {
			image_need(c, !image_opens(other, c, site), "N6: a second start is refused");
		} else if (what == 1 && qemu_start(other, stage_access(c, site), "ro:" IMAGE, NULL)) {
			image_check(other, "P3");
			qemu_quit(other);
		} else if (what <= 3) {
			struct qemu *source = q;

			migrate(source, other, site);
			q = other;
			other = source;
			image_need(c, what == 2 || image_put(source, 0, 0) == NBD_EPERM,
			           "N7: the source is fenced");
			(draw(c, 2) ? qemu_quit : qemu_kill)(source);
		}
	}
	for (unsigned site = 1; site <= 3; site++)
		stage_access(c, site)->keeper.kill_in = 0;
	qemu_quit(q);
	image_end(c);
}

/* The server of the target dies before each store in turn, from the announcement to the first write. */
void scenario_nbd_killed(struct cluster *c)
{
	struct qemu both[2];
	unsigned at = 0, before;
	struct keeper *k;

	image_start(&both[0], c);
	do {
		struct qemu *source = &both[at % 2], *target = &both[1 - at % 2];

		k = &stage_access(c, 2 - at % 2)->keeper;
		before = k->successors;
		k->kill_in = 1 + (unsigned)c->shape.seed % 3 + 3 * at++;
		migrate(source, target, 1 + at % 2);
		k->kill_in = 0;
		image_need(c, image_put(source, 0, 0) == NBD_EPERM, "N7: the source is fenced");
		qemu_quit(source);
		image_check(target, "P10");
	} while (k->successors != before);
	image_need(c, at > 10, "a migration makes stores");
	qemu_quit(&both[at % 2]);
	image_end(c);
}
