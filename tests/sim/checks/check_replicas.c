#include "tests/sim/checks/check_replicas.h"

#include <stdio.h>
#include <stdlib.h>

#include "access-server/volume/volume.h"
#include "common/base/mem.h"
#include "core-server/store/store.h"
#include "hint-server/catalog/catalog.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/operators/mover.h"
#include "tests/sim/operators/shapes.h"
#include "tests/sim/scenarios/stage.h"

#define BLOCKS(c) (hist_file_blocks(&(c)->hist) + 1) /* with the attribute record */
#define LEADER_MAX (20 * NSEC_SEC)

/* The catalog of the leader. NULL: nobody leads, or only just, and may not know yet where files went under
 * earlier leaders. */
static struct catalog *newest(struct cluster *c)
{
	struct node *leader = stage_leader(c);
	struct hint_status s;

	if (!leader)
		return NULL;
	hint_get_status(leader->hint, &s);
	return s.ready ? hint_catalog(leader->hint) : NULL;
}

static bool is_known(struct cluster *c)
{
	return newest(c) != NULL;
}

static uint64_t block_number(const struct cluster *c, unsigned i)
{
	return i == BLOCKS(c) - 1 ? BLOCK_ATTR : i;
}

static bool find_replicas(struct cluster *c, unsigned file, uint64_t block, struct node *out[SLOTS])
{
	struct catalog *now = newest(c);
	uint64_t ino = c->hist.file[file].ino;
	struct catalog_inode f;
	struct map *m = NULL;
	server_id_t id[SLOTS];
	int rc;

	if (!now || !catalog_inode(now, ino, &f) || catalog_map_get(now, f.fields.map, &m) < 0)
		return false;
	rc = map_place(m, INODE_SLOTS(m, &f.fields), ino, block, id);
	map_free(m);
	if (rc < 0)
		return false;
	for (unsigned i = 0; i < SLOTS; i++) {
		out[i] = cluster_find(c, id[i] ? id[i] : id[0]); /* the first stands in for an empty slot */
		if (!out[i] || !out[i]->serving)
			return false;
	}
	return true;
}

static struct version version_at(const struct node *n, uint64_t ino, uint64_t block)
{
	struct store_block b;

	return store_get_block(n->store, ino, block, &b) ? b.version : VERSION_NONE;
}

static bool block_settled(struct cluster *c, unsigned file, uint64_t block, char *out, size_t size)
{
	struct node *n[SLOTS];
	uint64_t ino = c->hist.file[file].ino;
	struct version v[SLOTS];

	if (!find_replicas(c, file, block, n)) {
		snprintf(out, size, "file %u block %" PRIu64 ": a server is not up", file, block);
		return false;
	}
	for (unsigned i = 0; i < SLOTS; i++)
		v[i] = version_at(n[i], ino, block);
	if (version_eq(v[0], v[1]) && version_eq(v[0], v[2])) {
		if (version_eq(v[0], v[3]))
			return true;
		snprintf(out, size, "file %u block %" PRIu64 ": the fourth copy differs", file, block);
		return false;
	}
	snprintf(out, size, "file %u (%" PRIu64 ") block %" PRIu64 ": server %u has (%" PRIu64 ",%" PRIu64
	         "), %u (%" PRIu64 ",%" PRIu64 "), %u (%" PRIu64 ",%" PRIu64 ")", file, ino, block,
	         n[0]->id, v[0].epoch, v[0].n, n[1]->id, v[1].epoch, v[1].n, n[2]->id, v[2].epoch, v[2].n);
	return false;
}

bool replicas_settled(struct cluster *c)
{
	char text[300];

	if (!is_known(c) || !mover_look(c) || mover_left(c) || !shapes_settled(c, text, sizeof(text)))
		return false;
	for (unsigned f = 0; f < c->hist.files; f++) {
		for (unsigned b = 0; b < BLOCKS(c) && !c->hist.file[f].gone; b++) {
			if (!block_settled(c, f, block_number(c, b), text, sizeof(text)))
				return false;
		}
	}
	return true;
}

void replicas_differ(struct cluster *c, char *out, size_t size)
{
	out[0] = 0;
	if (is_known(c))
		(void)shapes_settled(c, out, size);
	if (mover_left(c))
		snprintf(out, size, "inode %" PRIu64 " has to leave a drained core server", mover_left(c));
	for (unsigned f = 0; f < c->hist.files; f++) {
		for (unsigned b = 0; b < BLOCKS(c) && !c->hist.file[f].gone; b++) {
			if (!block_settled(c, f, block_number(c, b), out, size))
				return;
		}
	}
}

/* --- bytes --- */

struct block_read {
	struct store_read r;    /* first */
	struct node *n;
	uint64_t stamps[(1u << FILE_BLOCK_SHIFT) / PAGE_BYTES];
	bool done;
};

static void on_read(struct store_read *r)
{
	((struct block_read *)r)->done = true;
}

static void start_read(struct block_read *b, struct node *n, uint64_t ino, uint64_t block, uint64_t epoch)
{
	memset(b, 0, sizeof(*b));
	b->n = n;
	b->r.file = ino;
	b->r.block = block;
	b->r.block_shift = FILE_BLOCK_SHIFT;
	b->r.len = block == BLOCK_ATTR ? PAGE_BYTES : 1u << FILE_BLOCK_SHIFT;
	b->r.sums_only = true;
	b->r.epoch = epoch;
	b->r.stamps = block == BLOCK_ATTR ? NULL : b->stamps;
	b->r.done = on_read;
	store_read(n->store, &b->r);
	node_after(n);
}

static void end_read(struct block_read *b)
{
	free(b->r.sums);
	iobuf_put(b->r.data.buf);
}

static bool same_bytes(const struct store_read *a, const struct store_read *b)
{
	if (a->stamps && memcmp(a->stamps, b->stamps, a->len / PAGE_BYTES * sizeof(*a->stamps)) != 0)
		return false;
	if (a->present_pages != b->present_pages)
		return false;
	if (memcmp(a->present, b->present, a->len / PAGE_BYTES / 8 + 1) != 0)
		return false;
	return a->present_pages == 0 || memcmp(a->sums, b->sums, 8 * a->present_pages) == 0;
}

static bool all_done(const struct block_read *r, unsigned n)
{
	while (n > 0 && r[n - 1].done)
		n--;
	return n == 0;
}

static void check_block(struct cluster *c, unsigned file, uint64_t block, uint64_t epoch)
{
	static struct block_read r[SLOTS];
	struct node *n[SLOTS];
	uint64_t ino = c->hist.file[file].ino;
	nsec_t until = c->w.now + 5 * NSEC_SEC;

	if (!find_replicas(c, file, block, n))
		return;
	const unsigned slots = n[SITES_WANTED] != n[0] ? SLOTS : SITES_WANTED;

	for (unsigned i = 0; i < slots; i++)
		start_read(&r[i], n[i], ino, block, epoch);
	while (!all_done(r, slots) && c->w.now < until && !c->w.failed)
		world_run(&c->w, c->w.now + NSEC_MSEC);
	if (c->w.failed)
		return;
	CHECK(all_done(r, slots));
	for (unsigned i = 0; i < slots && epoch; i++)
		if (r[i].r.result == -ENODATA && !version_eq(version_at(n[i], ino, block), VERSION_NONE))
			world_fail(&c->w,
			           "P13: file %u block %" PRIu64 ": server %u lacks pages of epoch %" PRIu64,
			           file, block, n[i]->id, epoch);
	for (unsigned i = 1; i < slots && !r[0].r.result; i++) {
		if (r[i].r.result == 0 && version_eq(r[i].r.at.version, r[0].r.at.version) &&
		    !same_bytes(&r[0].r, &r[i].r))
			world_fail(&c->w, "P3: file %u block %" PRIu64 ": servers %u and %u hold different"
			           " bytes under version (%" PRIu64 ",%" PRIu64 "), for epoch %" PRIu64, file,
			           block, n[0]->id, n[i]->id, r[0].r.at.version.epoch, r[0].r.at.version.n,
			           epoch);
	}
	for (unsigned i = 0; i < slots; i++)
		end_read(&r[i]);
}

/* --- what stat says is stored --- */

static bool answered;

static void on_attr(struct vol_req *req)
{
	(void)req;
	answered = true;
}

/* Asks the first mount that serves, as stat(2) would. */
static bool ask_attr(struct cluster *c, struct vol_req *req)
{
	nsec_t until = c->w.now + 10 * NSEC_SEC;
	struct node *n = NULL;

	for (unsigned i = 0; i < c->nodes && !n; i++)
		if (c->node[i].kind == SERVER_ACCESS && c->node[i].alive)
			n = &c->node[i];
	CHECK(n);
	req->op = VOL_GETATTR;
	req->done = on_attr;
	req->front = &n->front;
	answered = false;
	vol_submit(n->volume, req);
	node_after(n);
	while (!answered && c->w.now < until && !c->w.failed)
		world_run(&c->w, c->w.now + NSEC_MSEC);
	if (!answered && !c->w.failed)
		world_fail(&c->w, "liveness: no answer to a stat of %" PRIu64, req->ino);
	return !c->w.failed && req->rc == 0;
}

static void check_pages(struct cluster *c, unsigned file)
{
	static struct vol_req req; /* a late answer still finds it */
	uint64_t ino = c->hist.file[file].ino, stored = 0;

	for (unsigned b = 0; b < BLOCKS(c) - 1; b++) {
		struct node *n[SLOTS];
		struct store_block at, newest = {0};

		if (!find_replicas(c, file, b, n))
			return;
		for (unsigned i = 0; i < SLOTS; i++) /* one may have just moved, and be empty */
			if (store_get_block(n[i]->store, ino, b, &at) &&
			    version_cmp(at.version, newest.version) > 0)
				newest = at;
		stored += newest.pages;
	}
	req = (struct vol_req){.ino = ino};
	if (ask_attr(c, &req) &&
	    (c->hist.file[file].first ? req.attr.pages < stored : req.attr.pages != stored))
		world_fail(&c->w, "file %u (%" PRIu64 "): stat tells of %" PRIu64 " pages, the replicas"
		           " hold %" PRIu64, file, ino, req.attr.pages, stored);
}

/* What is checked takes time, in which another leader may come. */
static bool goes_on(struct cluster *c)
{
	if (!cluster_wait(c, LEADER_MAX, is_known) && !c->w.failed)
		world_fail(&c->w, "liveness: nobody knows where files lie");
	return !c->w.failed;
}

void replicas_check(struct cluster *c)
{
	for (unsigned f = 0; f < c->hist.files && !c->w.failed; f++) {
		for (unsigned b = 0; b < BLOCKS(c) && !c->hist.file[f].gone && goes_on(c); b++)
			check_block(c, f, block_number(c, b), 0);
		if (!c->hist.file[f].gone && goes_on(c))
			check_pages(c, f);
	}
}

void replicas_check_epoch(struct cluster *c, unsigned file, uint64_t epoch)
{
	for (unsigned b = 0; b < BLOCKS(c) - 1 && goes_on(c); b++)
		check_block(c, file, b, epoch);
}
