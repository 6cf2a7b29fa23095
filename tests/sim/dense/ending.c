/* The end of a dense run. All faults end, the operator applies the manual's remedies for what was destroyed
 * beyond the promises, and then every host has to read everything. */
#include "tests/sim/dense/private.h"

#include "common/admin/status/status.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/clients/images.h"
#include "tests/sim/faults/voter_damage.h"
#include "tests/sim/operators/mover.h"
#include "tests/sim/operators/restorer.h"
#include "tests/sim/operators/upgrader.h"

#define WAIT_MAX (40 * NSEC_SEC)
#define HEALTHY_MAX (40 * NSEC_SEC)
#define PATIENCE (5 * NSEC_SEC) /* then the operator looks for a remedy */
#define REMEDIES_MAX 16u        /* the leader may take 50 s to call a recovery stalled */

/* --- remedies --- */

static void give_up_file(struct dense *d, uint32_t file)
{
	struct cluster *c = d->c;

	world_trace(&c->w, "only a rescue could get file %u back, so the run ends", file);
	stage_stop(c);
}

static void apply_remedies(struct dense *d)
{
	if (d->settings->local)
		dense_play(d, (struct step){.kind = STEP_TAKE_OVER});
	for (uint32_t file = 0; file < d->c->hist.files; file++) {
		if (damage_blocks_recovery(d, file) &&
		    (d->disk_lies || damage_left_nothing(d, d->c->hist.file[file].ino)))
			give_up_file(d, file);
		dense_play(d, (struct step){STEP_ACCEPT_LOSS, {file}});
	}
}

/* A clone becomes a file of the history only when its maker has read it, and ceases to be one when the images
 * are given up. */
static void accept_loss_of_clone(struct dense *d, uint64_t ino)
{
	struct node *leader = stage_leader(d->c);
	const char *refusal;

	for (uint32_t file = 0; file < d->c->hist.files; file++)
		if (d->c->hist.file[file].ino == ino && !d->c->hist.file[file].gone)
			return;
	if (!leader)
		return;
	refusal = hint_accept_loss(leader->hint, ino);
	world_trace(&d->c->w, "the loss of the clone: %s", refusal ? refusal : "accepted");
	d->accepted |= !refusal;
	if (refusal && damage_left_nothing(d, ino))
		give_up_file(d, d->c->hist.files);
	node_after(leader);
}

/* As stage_finish(), but beyond the promises the operator helps. */
static int finish(struct dense *d, struct client *cl)
{
	int rc = stage_finish(cl, d->beyond ? PATIENCE : WAIT_MAX);

	for (unsigned n = 0; rc == -ETIMEDOUT && d->beyond && n < REMEDIES_MAX && !d->c->w.failed; n++) {
		apply_remedies(d);
		accept_loss_of_clone(d, cl->req.ino);
		rc = stage_finish(cl, PATIENCE);
	}
	if (rc == -ETIMEDOUT)
		world_fail(&d->c->w, "liveness: client %u on %u waits for op %d on %" PRIu64 " %s", cl->id,
		           cl->n->id, (int)cl->req.op, cl->req.ino,
		           d->beyond ? "after all remedies" : "though all is well");
	stage_stop_if_failed(d->c);
	return rc;
}

static void nothing(struct client *cl UNUSED)
{
}

static void overwrite_lost_pages(struct dense *d, struct client *cl, uint32_t file);

static bool has_lost_page(const struct dense *d, uint32_t file)
{
	for (uint32_t page = 0; page < ARRAY_LEN(d->page[file]); page++)
		if (d->page[file][page].lost)
			return true;
	return false;
}

/* With a new handle for each attempt, since a write to a lost page may have failed the old one. */
static void use(struct dense *d, struct client *cl, const struct step *s)
{
	const uint32_t file = s->arg[1];
	int rc = -EIO;

	for (unsigned n = 0; rc < 0 && n < REMEDIES_MAX; n++) {
		stage_wait(d->c, MIN(n * n * NSEC_SEC / 4, PATIENCE));
		if (n > 1 && d->beyond)
			apply_remedies(d);
		if (n > 1 && s->kind == STEP_READ && d->settings->local && d->accepted)
			overwrite_lost_pages(d, cl, file); /* the discarded intent log may have had that */
		client_open(cl, file, nothing);
		node_after(cl->n);
		if ((rc = finish(d, cl)) < 0)
			continue;
		if (s->kind == STEP_READ)
			stage_begin_read(cl, file, s->arg[2], s->arg[3]);
		else
			stage_begin_write(cl, file, s->arg[2], s->arg[3], true);
		rc = finish(d, cl);
		client_close(cl, file, nothing);
		node_after(cl->n);
		(void)finish(d, cl);
	}
	if (rc == -EIO && d->beyond && has_lost_page(d, file) &&
	    damage_left_nothing(d, d->c->hist.file[file].ino))
		give_up_file(d, file); /* a block with a bad page waits for a loss that cannot be accepted */
	if (rc < 0)
		world_fail(&d->c->w, "liveness: unit %u of file %u cannot be %s: %d", s->arg[2], file,
		           s->kind == STEP_READ ? "read" : "written", rc);
	stage_stop_if_failed(d->c);
}

static void overwrite_lost_pages(struct dense *d, struct client *cl, uint32_t file)
{
	const uint32_t units = hist_file_units(&d->c->hist, file);
	const uint32_t page_units = PAGE_BYTES / d->c->hist.file[file].unit_bytes;

	for (uint32_t page = 0; page < units / page_units; page++)
		if (d->page[file][page].lost)
			use(d, cl, &(struct step){STEP_WRITE_SYNC, {0, file, page * page_units, page_units}});
}

static void mend_file(struct dense *d, struct client *cl, uint32_t file)
{
	const uint32_t units = hist_file_units(&d->c->hist, file);

	overwrite_lost_pages(d, cl, file);
	for (unsigned n = 0; n < REMEDIES_MAX && (d->beyond || d->accepted); n++) {
		use(d, cl, &(struct step){STEP_READ, {0, file, 0, units}});
		if (!d->beyond || !damage_blocks_recovery(d, file))
			return;
		stage_wait(d->c, PATIENCE); /* a clean file is repaired meanwhile */
		if (damage_blocks_recovery(d, file))
			apply_remedies(d);
	}
}

static bool is_given_up(const struct history *h)
{
	for (uint32_t file = 0; file < h->files; file++)
		if (h->file[file].given_up)
			return true;
	return false;
}

/* Snapshots of a file whose loss was accepted are marked as damaged, and their clones with them. */
static void give_up_images(struct dense *d)
{
	struct cluster *c = d->c;

	if (!c->images || !(d->beyond || d->accepted || damage_risks_images(d) || is_given_up(&c->hist)))
		return;
	for (const struct image *i = c->images->image; i < c->images->image + c->images->n; i++)
		if (i->file != NO_FILE)
			c->hist.file[i->file].gone = true;
	c->images->n = 0;
	d->keeps_garbage = true;
}

/* A page that a file has lost with a dropped version is lost in its later snapshots, too. */
static void excuse_images(struct cluster *c, uint32_t file)
{
	const uint32_t family = hist_family(&c->hist, file);

	for (struct image *i = c->images->image; i < c->images->image + c->images->n; i++)
		i->may_lack_page |= i->source != NO_FILE && hist_family(&c->hist, i->source) == family;
}

static unsigned disks_replaced(struct cluster *c)
{
	unsigned count = 0;

	FOR_EACH_NODE(c, n, SERVER_CORE)
		count += n->replaced;
	return count;
}

static void mend(struct dense *d)
{
	struct cluster *c = d->c;
	struct client *cl;

	if (!d->beyond && !d->accepted && !d->spoiled && !d->attributes_spoiled && !is_given_up(&c->hist))
		return;
	/* Until the leader has heard of a lost disk, a drain may still leave a file on that one alone. And a
	 * writer that returns may yet expose a disk that has gone back, beside another lost one. */
	if ((c->shape.small && d->disk_lost) || (d->disk_lies && disks_replaced(c) > 1))
		stage_wait(c, 3 * c->shape.session_timeout);
	for (uint32_t file = 0; file < c->hist.files && c->images; file++)
		if (has_lost_page(d, file))
			excuse_images(c, file);
	damage_note_single_copies(d);
	give_up_images(d);
	cl = stage_client(c, 1 + d->settings->seed % c->shape.sites);
	for (uint32_t file = 0; file < c->hist.files; file++)
		if (!c->hist.file[file].gone)
			mend_file(d, cl, file);
	for (unsigned i = 0; i < c->clients; i++)
		if (!c->client[i]->dead)
			(void)finish(d, c->client[i]);
}

/* --- a healthy cluster loses a site --- */

static bool is_healthy(struct cluster *c)
{
	return stage_status_says(c, HEALTH_WELL);
}

static bool survives_site(struct cluster *c)
{
	struct catalog *catalog = stage_catalog(c);
	const unsigned sites = map_safety(catalog_map(catalog)).sites;

	return sites >= SITES_WANTED || (sites == 2 && catalog_policy(catalog).go_on);
}

static void lose_site(struct dense *d, unsigned site)
{
	struct cluster *c = d->c;
	struct client *cl;

	if (d->spoiled || d->attributes_spoiled || d->beyond || d->settings->local || c->restored)
		return;
	stage_wait(c, 3 * c->shape.session_timeout); /* until the leader has heard of the last faults */
	if (!cluster_wait(c, HEALTHY_MAX, is_healthy) || !survives_site(c))
		return;
	world_trace(&c->w, "status is healthy, and site %u is switched off", site);
	for (struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->site == site)
			node_crash(n, true);
	cl = stage_client(c, site == 1 ? 2 : 1);
	for (uint32_t file = 0; file < c->hist.files; file++) {
		if (c->hist.file[file].gone)
			continue;
		use(d, cl, &(struct step){STEP_READ, {0, file, 0, hist_file_units(&c->hist, file)}});
		use(d, cl, &(struct step){STEP_WRITE_SYNC, {0, file, 0, 1}});
	}
	faults_end_all(d);
}

void ending_play(struct dense *d)
{
	struct cluster *c = d->c;

	faults_end_all(d);
	c->quiet = true;
	if (c->restored)
		restorer_finish(d->restorer);
	if (c->w.failed || !voter_damage_finish(c) || !upgrader_finish(c))
		return;
	mover_start(c); /* now it only lets the files go where they belong */
	mend(d);
	if (d->settings->last_site && d->settings->last_site <= c->shape.sites)
		lose_site(d, d->settings->last_site);
	if (run_heal(c) && d->settings->converges && !d->keeps_garbage)
		(void)run_converge(c);
}
