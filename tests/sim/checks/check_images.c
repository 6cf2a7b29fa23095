#include "tests/sim/checks/check_images.h"

#include "common/base/mem.h"
#include "core-server/store/store.h"
#include "hint-server/catalog/catalog.h"
#include "tests/sim/checks/check_replicas.h"
#include "tests/sim/clients/content.h"
#include "tests/sim/scenarios/stage.h"

#define TRIES 30
#define PAUSE (500 * NSEC_MSEC)
#define REPAIR_PAUSE (2 * NSEC_SEC) /* a snapshot recovers nothing, and background repair looks that often */
#define PRUNED_MAX (90 * NSEC_SEC)

static bool is_zero(const uint8_t *bytes, uint64_t from, uint64_t to)
{
	return from >= to || (bytes[from] == 0 && memcmp(bytes + from, bytes + from + 1, to - from - 1) == 0);
}

static bool page_is_zero(const struct image *i, unsigned page)
{
	return is_zero(i->bytes, (uint64_t)page * PAGE_BYTES, (uint64_t)(page + 1) * PAGE_BYTES);
}

static bool may_refuse(const struct cluster *c, unsigned refusal)
{
	switch (refusal) {
	case REFUSED_GONE:
	case REFUSED_DEPTH:
		return true;
	case REFUSED_LEVEL: /* a new cluster begins at the oldest level, too */
		return c->shape.old_programs ? shape_first_level(&c->shape) < LEVEL_SNAPSHOTS
		                             : c->shape.upgrade;
	case REFUSED_UNCLEAN:
	case REFUSED_SILENT:
	case REFUSED_SLOW:
	case REFUSED_DAMAGED:
		return !c->calm;
	default:
		return false;
	}
}

void check_image_refused(struct client *cl, struct image *i)
{
	const unsigned refusal = image_job(cl)->refusal;

	if (i->ended || !may_refuse(cl->c, refusal))
		world_fail(&cl->c->w, "P13: %s is refused with %u%s", i->name, refusal,
		           i->ended ? ", and is there" : "");
	i->state = IMAGE_REFUSED;
}

void check_image_found(struct client *cl, const struct image *i, uint64_t ino)
{
	if (i->state == IMAGE_REFUSED || (i->ino && i->ino != ino))
		world_fail(&cl->c->w, "P13: %s was refused or is another file, and client %u finds %" PRIu64,
		           i->name, cl->id, ino);
}

uint64_t *image_values(struct cluster *c, const struct image *i)
{
	const struct hist_file *f = &c->hist.file[i->source];
	uint64_t *values = mem_new_array(FILE_BYTES / f->unit_bytes, sizeof(*values));

	for (uint32_t at = 0; at < FILE_BYTES; at += CHUNK_BYTES) {
		const uint64_t v = content_read(i->bytes + at, hist_family(&c->hist, i->source),
		                                f->append ? 0 : at / CHUNK_BYTES);

		if (v == CONTENT_GARBAGE || (at % f->unit_bytes && v != values[at / f->unit_bytes]))
			world_fail(&c->w, "P7: %s has bytes at %u that no write left there", i->name, at);
		values[at / f->unit_bytes] = v;
	}
	return values;
}

/* The instant of one call is not before the latest write that any of its images shows (trap S13). */
static void narrow(struct cluster *c, const struct image *i, uint64_t value)
{
	struct history *h = &c->hist;
	const struct images *all = c->images;
	uint32_t write = i->read;

	while (write < h->ops && (h->op[write].type != HIST_WRITE || h->op[write].value != value))
		write++;
	for (const struct image *o = i->first; value && o < all->image + all->n && o->first == i->first; o++) {
		if (write == h->ops || o->like || (o->ended && write + 1 >= o->ended))
			continue;
		h->op[o->read].follows = MAX(h->op[o->read].follows, write);
		h->op[write].leads = true;
	}
}

static void tell_history(struct cluster *c, const struct image *i)
{
	struct hist_op *read = &c->hist.op[i->read], *stat = read + 1;
	uint64_t latest = 0;

	read->units = FILE_BYTES / c->hist.file[i->source].unit_bytes;
	read->values = image_values(c, i);
	stat->type = HIST_STAT;
	stat->value = i->size;
	for (uint32_t u = 0; u < read->units; u++)
		latest = MAX(latest, read->values[u]);
	narrow(c, i, latest);
}

static void compare(struct client *cl, const struct image_job *job, const struct image *copy)
{
	uint32_t at = 0;

	if (job->size == copy->size && memcmp(job->bytes, copy->bytes, FILE_BYTES) == 0)
		return;
	while (at < FILE_BYTES && job->bytes[at] == copy->bytes[at])
		at++;
	world_fail(&cl->c->w, "P13: client %u on %u reads %s (%" PRIu64 ", epoch %" PRIu64 " of %" PRIu64
	           "), and it differs from the full copy at %u; sizes %" PRIu64 " and %" PRIu64, cl->id,
	           cl->n->id, job->image->name, job->image->ino, job->point.epoch, job->point.origin, at,
	           job->size, copy->size);
}

void check_image_read(struct client *cl, struct image_job *job, uint64_t pages)
{
	struct image *i = job->image;
	uint64_t with_data = 0;

	if (i->bytes || i->like)
		compare(cl, job, i->bytes ? i : i->like);
	if (i->bytes)
		return;
	cl->c->met.features |= i->clone ? FEATURE(CLONES) : FEATURE(SNAPSHOTS);
	i->bytes = job->bytes;
	job->bytes = NULL;
	i->size = job->size;
	i->point = job->point;
	if (!i->like && i->source != NO_FILE)
		tell_history(cl->c, i);
	for (unsigned page = 0; page < FILE_BYTES / PAGE_BYTES; page++)
		with_data += !page_is_zero(i, page);
	if (with_data && !pages)
		world_fail(&cl->c->w, "P13: %s has data, and stat tells of no pages", i->name);
}

void check_image_hole(struct client *cl, const struct image *i, uint64_t from, uint64_t to)
{
	if (!is_zero(i->bytes, from, MIN(to, FILE_BYTES)))
		world_fail(&cl->c->w, "P13: SEEK_DATA in %s skips data, from %" PRIu64 " to %" PRIu64, i->name,
		           from, to);
}

void check_image_changes(struct client *cl, const struct image_job *job)
{
	const struct image *i = job->image, *since = job->since;

	for (unsigned page = 0; (uint64_t)page * PAGE_BYTES < i->size; page++) {
		const size_t at = (size_t)page * PAGE_BYTES, len = MIN(i->size - at, PAGE_BYTES);
		const bool same =
			since ? memcmp(i->bytes + at, since->bytes + at, len) == 0 : page_is_zero(i, page);

		if (job->changed[page] == PAGE_SAME ? !same
		                                    : job->changed[page] == PAGE_HOLE && !page_is_zero(i, page))
			world_fail(&cl->c->w, "P13: changes of %s since %s: page %u is told as %u", i->name,
			           since ? since->name : "the beginning", page, job->changed[page]);
	}
}

/* --- the end of a run --- */

static void nothing(struct client *cl)
{
	(void)cl;
}

static int finish(struct client *cl)
{
	node_after(cl->n);
	if (stage_finish(cl, 3 * STAGE_OP_MAX) == -ETIMEDOUT && cl->busy)
		world_fail(&cl->c->w, "liveness: client %u on %u waits for op %d on %" PRIu64, cl->id,
		           cl->n->id, (int)cl->req.op, cl->req.ino);
	return cl->c->w.failed ? 0 : cl->rc;
}

static bool again(struct client *cl, unsigned *tries, const char *what, const struct image *i)
{
	if (++*tries == TRIES)
		world_fail(&cl->c->w, "P13: %s %s on %u fails with %d, refusal %u", what, i->name, cl->n->id,
		           cl->rc, image_job(cl)->refusal);
	stage_wait(cl->c, image_job(cl)->refusal == REFUSED_UNCLEAN ? REPAIR_PAUSE : PAUSE);
	return !cl->c->w.failed;
}

static void verify(struct client *cl, struct image *i)
{
	unsigned tries = 0;
	int rc;

	if (i->file != NO_FILE || i->damaged || cl->c->w.failed)
		return;
	do {
		image_examine(cl, i, NULL, nothing);
		rc = finish(cl);
		if (rc == -EIO && i->may_lack_page)
			return;
	} while (rc < 0 && (i->state == IMAGE_MADE || rc != -ENOENT) && again(cl, &tries, "reading", i));
}

static void take_last(struct client *cl)
{
	struct image_source from[3];
	const struct image *i;
	unsigned tries = TRIES - 6, n = 0;

	for (uint32_t f = 0; f < ARRAY_LEN(from); f++)
		if (!cl->c->hist.file[f].gone)
			from[n++] = (struct image_source){.file = f};
	if (n == 0)
		return;
	do
		i = images_take(cl, from, n, false, nothing);
	while (finish(cl) < 0 && again(cl, &tries, "taking", i));
}

bool images_verify(struct cluster *c)
{
	struct images *all = c->images;

	for (unsigned site = 1; all && site <= MIN(c->shape.sites, 3u) && !c->w.failed; site++) {
		struct client *cl = stage_client(c, site);

		if (site == 1 && c->shape.snapshots && (!c->shape.upgrade || c->shape.mixed))
			take_last(cl);
		for (struct image *i = all->image; i < all->image + all->n; i++)
			if (i->state == IMAGE_MADE || site == 1)
				verify(cl, i);
	}
	return !c->w.failed;
}

/* The first core server that retains pages of a file which no other one reads from; NULL: none. */
static const struct node *retains(struct cluster *c, uint64_t *ino)
{
	struct catalog *catalog = stage_catalog(c);
	struct store_block at;
	uint64_t user;

	for (const struct node *n = c->node; n < c->node + c->nodes; n++) {
		if (n->kind != SERVER_CORE || !n->serving)
			continue;
		for (const struct image *i = c->images->image; i < c->images->image + c->images->n; i++) {
			*ino = i->point.origin;
			if (!*ino || (catalog && catalog_user_next(catalog, *ino, 0, &user)))
				continue;
			for (uint64_t block = 0; block < FILE_BYTES >> FILE_BLOCK_SHIFT; block++)
				if (store_get_block(n->store, *ino, block, &at) && at.retained)
					return n;
		}
	}
	return NULL;
}

static bool is_pruned(struct cluster *c)
{
	uint64_t ino;

	return retains(c, &ino) == NULL;
}

/* An unlink that was never synced may have been lost, so all are repeated. */
static void delete_all(struct client *cl)
{
	struct images *all = cl->c->images;

	for (struct image *i = all->image; i < all->image + all->n && !cl->c->w.failed; i++) {
		unsigned tries = 0;

		if (i->state == IMAGE_REFUSED || (i->state == IMAGE_MADE && i->file != NO_FILE))
			continue;
		do
			image_delete(cl, i, nothing);
		while (finish(cl) < 0 && cl->rc != -ENOENT && again(cl, &tries, "deleting", i));
	}
}

bool images_end(struct cluster *c)
{
	const struct images *all = c->images;
	uint64_t ino;

	if (!all || c->w.failed)
		return !c->w.failed;
	for (const struct image *i = all->image; i < all->image + all->n; i++)
		for (unsigned f = 0; f < c->hist.files && i->state == IMAGE_MADE && !i->damaged; f++)
			if (c->hist.file[f].ino == i->point.origin)
				replicas_check_epoch(c, f, i->point.epoch);
	delete_all(stage_client(c, 1));
	if (!cluster_wait(c, PRUNED_MAX, is_pruned) && !c->w.failed) {
		const struct node *n = retains(c, &ino);

		world_fail(&c->w, "P13: server %u retains pages of %" PRIu64 " that nobody needs", n->id, ino);
	}
	return !c->w.failed;
}
