/* The steps of programs. Each host has two, which do their steps in order while the script goes on. */
#include "tests/sim/dense/private.h"

#include "tests/sim/clients/images.h"

#define HANGS_AFTER (300 * NSEC_MSEC)
#define IMAGES_MOST 4u

static struct dense *dense; /* clients' callbacks have no context */

static void work(struct program *p);

static struct program *program_of(const struct client *cl)
{
	struct program *p = dense->program[cl->n->site];

	return p + (p->client != cl);
}

static void next_step(struct client *cl)
{
	struct program *p = program_of(cl);

	cl->errors = cl->rc < 0;
	if (p->queued > 0)
		memmove(p->queue, p->queue + 1, --p->queued * sizeof(*p->queue));
	work(p);
}

/* Snapshots may be refused, and a step may name one that is gone. */
static void image_done(struct client *cl)
{
	cl->rc = 0;
	next_step(cl);
}

static void clone_read(struct client *cl)
{
	struct image *clone = program_of(cl)->clone;

	if (cl->rc == 0 && clone->bytes && clone->file == NO_FILE && cl->c->hist.files < DENSE_FILES_MAX &&
	    !cl->c->quiet)
		(void)image_becomes_file(cl->c, clone);
	image_done(cl);
}

static void cloned(struct client *cl)
{
	if (cl->rc == 0)
		image_examine(cl, program_of(cl)->clone, NULL, clone_read);
	else
		image_done(cl);
}

static void handle_changed(struct client *cl)
{
	if (cl->rc < 0 && cl->req.op == VOL_OPEN) {
		next_step(cl);
		return;
	}
	cl->errors = 0;
	work(program_of(cl));
}

static struct image *snapshot_numbered(struct cluster *c, uint32_t number)
{
	struct image *i = c->images && number < c->images->n ? &c->images->image[number] : NULL;

	return i && i->state == IMAGE_MADE && !i->clone ? i : NULL;
}

/* False: there is nothing to do. */
static bool begin_image_step(struct program *p, const struct step *s)
{
	struct client *cl = p->client;
	struct cluster *c = cl->c;
	const struct image_source file = {.file = s->arg[1]};
	struct image *i = snapshot_numbered(c, s->arg[1]);
	const bool may_take = file.file < c->hist.files && !c->hist.file[file.file].gone &&
	                      hist_file_blocks(&c->hist) == FILE_BYTES >> FILE_BLOCK_SHIFT;

	if (s->kind == STEP_SNAPSHOT && may_take && images_of(c)->n < IMAGES_MOST)
		(void)images_take(cl, &file, 1, false, image_done);
	else if (s->kind == STEP_CLONE && may_take && images_of(c)->n < IMAGES_MOST)
		p->clone = images_take(cl, &file, 1, true, cloned);
	else if (s->kind == STEP_READ_SNAPSHOT && i)
		image_examine(cl, i, NULL, image_done);
	else if (s->kind == STEP_DELETE_SNAPSHOT && i)
		image_delete(cl, i, image_done);
	else
		return false;
	return true;
}

static bool begin_file_step(struct client *cl, const struct step *s)
{
	const uint32_t file = s->arg[1], unit = s->arg[2], units = s->arg[3];
	const struct history *h = &cl->c->hist;

	if (file >= h->files || h->file[file].gone || (uint64_t)unit + units > hist_file_units(h, file) ||
	    ((s->kind <= STEP_READ || s->kind == STEP_SEEK) && units == 0) ||
	    (s->kind == STEP_CLOSE && !cl->handle[file]))
		return false;
	if (s->kind == STEP_CLOSE)
		client_close(cl, file, next_step);
	else if (cl->errors && cl->handle[cl->file]) /* that handle may be lost, and only a new one works */
		client_close(cl, cl->file, handle_changed);
	else if (!cl->handle[file])
		client_open(cl, file, handle_changed);
	else if (s->kind == STEP_WRITE || s->kind == STEP_WRITE_SYNC)
		(void)client_write(cl, file, unit, units, s->kind == STEP_WRITE_SYNC, next_step);
	else if (s->kind == STEP_PUNCH)
		client_punch(cl, file, unit, units, next_step);
	else if (s->kind == STEP_READ)
		client_read(cl, file, unit, units, next_step);
	else if (s->kind == STEP_SEEK)
		client_seek(cl, file, unit, units, next_step);
	else if (s->kind == STEP_TRUNCATE)
		client_truncate(cl, file, unit, next_step);
	else if (s->kind == STEP_SYNC)
		client_sync(cl, file, next_step);
	else
		client_stat(cl, file, 0, next_step);
	return true;
}

static void work(struct program *p)
{
	if (p->client->c->quiet)
		p->queued = 0;
	for (; p->queued > 0; memmove(p->queue, p->queue + 1, --p->queued * sizeof(*p->queue)))
		if (p->queue->kind >= STEP_SNAPSHOT ? begin_image_step(p, p->queue)
		                                    : begin_file_step(p->client, p->queue))
			return;
}

static bool is_busy(const struct program *p)
{
	return p->client && !p->client->dead && p->client->busy;
}

bool programs_play(struct dense *d, const struct step *s)
{
	struct node *host = dense_server(d, s->arg[0], SERVER_ACCESS);
	struct program *p;

	if (s->kind > STEP_DELETE_SNAPSHOT)
		return false;
	if (!dense_is_awake(host) || !host->volume)
		return true;
	dense = d;
	p = d->program[host->site];
	p += is_busy(p) && d->c->w.now > p->client->begun + HANGS_AFTER;
	if ((!p->client || p->client->dead) && clients_have_room(d->c))
		*p = (struct program){.client = stage_client(d->c, host->site)};
	if (!p->client || p->client->dead || p->queued == QUEUED_MAX)
		return true;
	p->queue[p->queued++] = *s;
	if (p->queued == 1)
		work(p);
	node_after(host);
	return true;
}

/* Those that hang already do not count. */
bool programs_are_idle(const struct dense *d)
{
	for (unsigned site = 1; site <= d->c->shape.sites; site++)
		for (const struct program *p = d->program[site]; p < d->program[site] + 2; p++)
			if (is_busy(p) && d->c->w.now < p->client->begun + 10 * HANGS_AFTER)
				return false;
	return true;
}
