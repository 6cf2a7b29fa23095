/* What a client of the kind CLIENT_IMAGES does next. */
#include "tests/sim/clients/images.h"

#define FILES_MOST 9 /* of the history, with the clones that are written */
#define ALIVE_MOST 14
#define IMAGES_LEFT 20 /* for when all is well again */

static uint32_t draw(struct client *cl, uint32_t below)
{
	return (uint32_t)random_below(&cl->c->w.stream[STREAM_CLIENT], below);
}

static bool is_excused(struct client *cl)
{
	const struct image_job *job = image_job(cl);

	if (cl->req.op != VOL_SNAPSHOT)
		return job->image->state != IMAGE_MADE ||
		       (cl->rc == -ENOENT && !cl->req.handle && !cl->c->calm);
	return cl->rc == -EAGAIN;
}

static void rest(struct client *cl)
{
	if (cl->rc == 0)
		cl->errors = 0;
	else if (!is_excused(cl))
		client_failed(cl, "work with a snapshot or clone");
	client_wake(cl, world_between(&cl->c->w, STREAM_CLIENT, 0,
	                              draw(cl, 3) ? cl->c->shape.think * 4 : NSEC_SEC) +
	                        (cl->errors ? 20 * NSEC_MSEC : 0));
}

static bool is_alive(const struct image *i)
{
	return i->state == IMAGE_MADE;
}

static bool is_unwritten(const struct image *i)
{
	return i->state != IMAGE_REFUSED && i->state != IMAGE_DELETED && i->file == NO_FILE;
}

static bool is_read_snapshot(const struct image *i)
{
	return is_alive(i) && !i->clone && i->bytes;
}

static bool is_read_clone(const struct image *i)
{
	return is_alive(i) && i->clone && i->file == NO_FILE && i->source != NO_FILE && i->bytes;
}

static bool is_unread(const struct image *i)
{
	return is_alive(i) && !i->bytes;
}

/* NULL: there is none. */
static struct image *pick(struct client *cl, bool (*fits)(const struct image *i), unsigned *count)
{
	struct images *all = images_of(cl->c);
	struct image *picked = NULL;

	*count = 0;
	for (struct image *i = all->image; i < all->image + all->n; i++)
		if (fits(i) && draw(cl, ++*count) == 0)
			picked = i;
	return picked;
}

static void take(struct client *cl)
{
	const struct images *all = images_of(cl->c);
	const struct history *h = &cl->c->hist;
	const bool clones = draw(cl, 3) < cl->c->shape.clone_thirds;
	const bool other = all->other && (!cl->c->shape.mixed || draw(cl, 2));
	const uint32_t files = other ? all->others : h->files, first = draw(cl, files);
	struct image_source from[IMAGES_AT_ONCE] = {{.file = NO_FILE}};
	unsigned n = 0, count;

	if (clones && draw(cl, 2))
		from[0].image = pick(cl, is_read_snapshot, &count);
	if (from[0].image && (from[0].image->source == NO_FILE || !h->file[from[0].image->source].append))
		n = 1;
	for (unsigned k = 0, want = n ? 0 : 1 + draw(cl, 2) * draw(cl, IMAGES_AT_ONCE); k < want; k++) {
		const uint32_t f = (first + k) % files;

		if (other)
			from[n++] = (struct image_source){NO_FILE, NULL, all->other(f)};
		else if (!h->file[f].gone && !(clones && h->file[f].append))
			from[n++] = (struct image_source){.file = f};
	}
	if (n)
		(void)images_take(cl, from, n, clones, rest);
	else
		client_rest(cl);
}

/* Mostly with an earlier snapshot of the same file, which may have been deleted. After one that a restore has
 * lost, writes may bear no stamps. */
static void examine(struct client *cl, struct image *i)
{
	const struct images *all = images_of(cl->c);
	const struct image *since = NULL;
	unsigned count = 1;

	for (const struct image *o = all->image; o < all->image + all->n && i->bytes; o++)
		if (!o->clone && !o->damaged && o->bytes && o->point.origin == i->point.origin &&
		    o->point.epoch < i->point.epoch && draw(cl, ++count) < 2)
			since = o;
	image_examine(cl, i, since, rest);
}

void client_step_images(struct client *cl)
{
	const uint32_t dice = draw(cl, 100);
	unsigned alive, count;
	struct image *any = pick(cl, is_alive, &alive), *i = pick(cl, is_read_clone, &count);

	if (i && cl->c->hist.files < FILES_MOST)
		(void)image_becomes_file(cl->c, i);
	if (dice < 35 && alive < ALIVE_MOST && images_of(cl->c)->n + IMAGES_LEFT < IMAGES_MAX) {
		take(cl);
	} else if (dice < 45 && any && any->bytes) {
		image_job(cl)->image = any;
		image_delete(cl, any, rest);
	} else if ((dice < 75 && (i = pick(cl, is_unread, &count))) || (i = pick(cl, is_unwritten, &count))) {
		examine(cl, i);
	} else {
		client_rest(cl);
	}
}
