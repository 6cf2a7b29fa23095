#include "tests/sim/scenarios/snapshots/shots.h"

static struct {
	bool on;
	server_id_t to;
} withheld;

void shape_shots(struct shape *s)
{
	shape_three_sites(s);
	s->old_programs = s->previous = s->moves = false;
	s->clients = s->looking_site = s->exceptions_max = 0;
}

void shape_shots_four(struct shape *s)
{
	shape_shots(s);
	s->sites = 4;
}

void shape_shots_patient(struct shape *s)
{
	shape_shots(s);
	s->session_timeout = 20 * NSEC_SEC;
}

void shots_need(struct cluster *c, bool ok, const char *what)
{
	stage_expect(c, ok, what);
	stage_stop_if_failed(c);
}

static void nothing(struct client *cl)
{
	(void)cl;
}

static int finish(struct client *cl)
{
	node_after(cl->n);
	return stage_finish(cl, STAGE_OP_MAX);
}

struct image *shots_try(struct client *cl, const struct image_source *from, unsigned n, bool clones)
{
	struct image *i = images_take(cl, from, n, clones, nothing);

	shots_need(cl->c, finish(cl) != -ETIMEDOUT, "the call for a snapshot returns");
	return i;
}

struct image *shots_snapshot(struct client *cl, uint32_t file)
{
	struct image *i = shots_try(cl, &(struct image_source){.file = file}, 1, false);

	shots_need(cl->c, cl->rc == 0, "a snapshot");
	return i;
}

uint32_t shots_clone(struct client *cl, uint32_t file, struct image **image)
{
	struct image *i = shots_try(cl, &(struct image_source){.file = file}, 1, true);

	shots_need(cl->c, cl->rc == 0, "a clone");
	shots_read(cl, i);
	shots_need(cl->c, stage_open(cl, image_becomes_file(cl->c, i)) == 0, "the clone is opened");
	if (image)
		*image = i;
	return i->file;
}

int shots_examine(struct client *cl, struct image *i, const struct image *since)
{
	image_examine(cl, i, since, nothing);
	return finish(cl);
}

void shots_read(struct client *cl, struct image *i)
{
	shots_need(cl->c, shots_examine(cl, i, NULL) == 0, "a snapshot or clone is read");
}

void shots_delete(struct client *cl, struct image *i)
{
	image_delete(cl, i, nothing);
	shots_need(cl->c, finish(cl) == 0, "a snapshot or clone is deleted");
}

static void have_open(struct client *cl, uint32_t file)
{
	shots_need(cl->c, cl->handle[file] || stage_open(cl, file) == 0, "open");
}

void shots_write(struct client *cl, uint32_t file, uint32_t unit, uint32_t units)
{
	have_open(cl, file);
	shots_need(cl->c, stage_write(cl, file, unit, units, true) == 0, "a write");
}

void shots_read_file(struct client *cl, uint32_t file)
{
	have_open(cl, file);
	shots_need(cl->c, stage_read(cl, file, 0, FILE_BYTES / cl->c->hist.file[file].unit_bytes) == 0 &&
	                  stage_stat(cl, file, false) == 0, "a file is read");
}

void shots_await_repair(struct cluster *c, uint32_t file)
{
	stage_wait(c, 3 * NSEC_SEC);
	for (unsigned i = 0; i < 60 && stage_lags(c, file); i++)
		stage_wait(c, NSEC_SEC / 2);
	shots_need(c, !stage_lags(c, file), "the file is repaired");
}

static enum simnet_verdict judge(void *ctx, struct node *from, struct node *to, const struct msg *m,
                                 nsec_t *delay)
{
	(void)ctx, (void)from, (void)delay;
	return withheld.on && m->type == MSG_TYPE_install && m->install.block < BLOCK_LOG &&
	       m->install.version.n != 0 && (!withheld.to || withheld.to == to->id) ? SIMNET_DROP : SIMNET_PASS;
}

void shots_withhold_last(struct cluster *c, server_id_t to)
{
	withheld.on = true;
	withheld.to = to;
	simnet_add_hook(&c->net, &(struct simnet_hook){judge, NULL});
}

void shots_withhold_nothing(void)
{
	withheld.on = false;
}
