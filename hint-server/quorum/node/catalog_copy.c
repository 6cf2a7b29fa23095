#include "hint-server/quorum/node/catalog_copy.h"

#include "common/base/trace.h"
#include "hint-server/quorum/hint_private.h"

#define AGAIN (10 * NSEC_MSEC) /* if the thread was busy */
#define BEHIND_MAX 1024        /* entries that a voter may lack which has caught up */

/* Where the store has a thread for it, fn() runs there. */
static int start(struct hint *h, int (*fn)(struct kv *kv, void *arg), void *arg,
                 void (*done)(void *ctx, int rc))
{
	int rc;

	if (h->failed)
		return -EIO;
	if (kv_copying(h->kv))
		return -EBUSY;
	rc = kv_copy_start(h->kv, fn, arg, done, h);
	if (rc == -EBUSY) {
		hint_commit_wait(h);
		rc = h->failed ? -EIO : kv_copy_start(h->kv, fn, arg, done, h);
	}
	return rc;
}

/* --- a copy for another voter --- */

/* Commits go on meanwhile, so only the image itself says up to where it goes. */
static int find_index(struct image *im, struct kv *kv)
{
	struct catalog *c;
	struct kv *copy;
	int rc = image_open(im, kv, &copy);

	if (rc)
		return rc;
	rc = catalog_open(&c, copy);
	if (rc == 0) {
		im->index = catalog_applied(c);
		catalog_close(c);
	}
	kv_close(copy);
	return rc;
}

static int export(struct kv *kv, void *arg)
{
	struct hint *h = arg;
	int rc = image_export(h->copies.exporting, kv, h->config.snapshot_dir);

	if (rc == 0)
		rc = find_index(h->copies.exporting, kv);
	image_unlink(h->copies.exporting);
	return rc;
}

static void on_exported(void *ctx, int rc)
{
	struct hint *h = ctx;
	struct image *im = h->copies.exporting;

	if (rc == 0) {
		im->term = rlog_term_of(voter_log(h->voter), im->index);
		rc = im->term ? 0 : -ESTALE; /* the log had to be trimmed */
	}
	h->copies.exporting = NULL;
	snapshots_exported(h->snapshots, rc);
	hint_wake(h, hint_now(h));
}

static int on_export(void *ctx, struct image *im)
{
	struct hint *h = ctx;
	int rc;

	h->copies.exporting = im;
	h->copies.exporting_from = h->applied_durable;
	rc = start(h, export, h, on_exported);
	if (rc)
		h->copies.exporting = NULL;
	return rc;
}

static int load(struct kv *kv UNUSED, void *part)
{
	image_part_load(part);
	return 0;
}

static void on_loaded(void *ctx, int rc UNUSED)
{
	struct hint *h = ctx;

	image_part_close(&h->copies.loading);
	snapshots_loaded(h->snapshots);
	hint_wake(h, hint_now(h));
}

static int on_load(void *ctx, const struct image *im, uint64_t off, size_t len)
{
	struct hint *h = ctx;
	int rc;

	if (kv_copying(h->kv))
		return -EBUSY;
	image_part_open(&h->copies.loading, im, off, len);
	rc = start(h, load, &h->copies.loading, on_loaded);
	if (rc)
		image_part_close(&h->copies.loading);
	return rc;
}

const struct snapshots_ops copies_out_ops = {hint_send, on_export, on_load};

/* --- a copy from the leader --- */

static int work(struct kv *kv UNUSED, void *incoming)
{
	return incoming_work(incoming);
}

static void on_worked(void *ctx, int rc)
{
	struct hint *h = ctx;

	if (rc && rc != -ENOSPC && rc != -EDQUOT)
		hint_fail(h, rc, "a snapshot from the leader could not be written");
	incoming_worked(h->incoming, rc);
	hint_wake(h, hint_now(h));
}

static int on_work(void *ctx)
{
	struct hint *h = ctx;

	return start(h, work, h->incoming, on_worked);
}

static void on_received(void *ctx, server_id_t from, uint64_t leader_term, uint64_t index,
                        uint64_t term)
{
	struct hint *h = ctx;

	voter_snapshot_received(h->voter, from, leader_term, index, term);
}

const struct incoming_ops copies_in_ops = {hint_send, on_work, on_received};

/* --- in place of the catalog --- */

/* Questions about the old one are answered until the new one is there. */
void copies_install(void *ctx, uint64_t index, uint64_t term)
{
	struct hint *h = ctx;

	if (h->in_batch)
		catalog_abort(h->catalog);
	h->in_batch = false;
	h->batch_entries = 0;
	h->batch_bytes = 0; /* otherwise batch_closed() would stop everything for ever */
	h->copies.install.step = INSTALL_DUE;
	h->copies.install.index = index;
	h->copies.install.term = term;
	hint_wake(h, hint_now(h));
}

static int prepare(struct kv *kv, void *im)
{
	return image_prepare(im, kv);
}

static void on_prepared(void *ctx, int rc)
{
	struct hint *h = ctx;

	h->copies.install.rc = rc;
	h->copies.install.step = INSTALL_PREPARED;
	hint_wake(h, hint_now(h));
}

static void begin_install(struct hint *h)
{
	const struct image *im = incoming_image(h->incoming, h->copies.install.index, h->copies.install.term);

	h->copies.install.step = INSTALL_PREPARING;
	if (!im)
		on_prepared(h, -ENOENT);
	else if (start(h, prepare, (void *)(uintptr_t)im, on_prepared))
		h->copies.install.step = INSTALL_DUE;
}

static void finish_install(struct hint *h)
{
	uint64_t index = h->copies.install.index;
	int rc = h->copies.install.rc;

	if (rc == 0)
		rc = image_import(incoming_image(h->incoming, index, h->copies.install.term), h->kv);
	if (rc == 0)
		rc = catalog_reload(h->catalog);
	if (rc == 0 && catalog_applied(h->catalog) != index)
		rc = ERR_CORRUPT;
	if (rc == 0) {
		hint_take_times(h);
		level_follow(h);
	}
	incoming_drop(h->incoming);
	h->copies.install.step = INSTALL_NONE;
	h->committing_bytes = 0;
	h->applied_durable = h->checkpoint_at = index;
	TRACE("hint.installed index rc", index, rc, 0, 0);
	voter_installed(h->voter, rc);
}

bool copies_needed(const struct hint *h)
{
	return h->copies.exporting || snapshots_need(h->snapshots) < UINT64_MAX;
}

/* Entries are kept for a voter that gets a copy until it has followed. */
static void see_who_follows(struct hint *h)
{
	for (unsigned i = 0; i < h->config.voters; i++) {
		server_id_t id = h->config.voter[i].id;

		if (id != h->config.server && voter_match(h->voter, id) + BEHIND_MAX >= voter_last(h->voter) &&
		    voter_match(h->voter, id) >= snapshots_need(h->snapshots))
			snapshots_over(h->snapshots, id);
	}
}

nsec_t copies_tick(struct hint *h, nsec_t now)
{
	nsec_t next;

	if (h->copies.install.step == INSTALL_DUE && !kv_committing(h->kv) && !kv_copying(h->kv))
		begin_install(h);
	if (h->copies.install.step == INSTALL_PREPARED)
		finish_install(h);
	if (h->leader && snapshots_need(h->snapshots) < UINT64_MAX)
		see_who_follows(h);
	next = MIN(snapshots_tick(h->snapshots, now), incoming_tick(h->incoming, now));
	return h->copies.install.step == INSTALL_DUE ? MIN(next, now + AGAIN) : next;
}
