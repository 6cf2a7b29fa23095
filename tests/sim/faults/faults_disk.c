/* Faults of disks: slow, full, rotting, failing, replaced. Only those of one site may lie (P1: the
 * loss of one); full or slow may be any, and a voter whose disk fails only ends. */
#include "tests/sim/faults/faults_internal.h"

#include "core-server/store/store.h"
#include "tests/sim/checks/check_committed.h"
#include "tests/sim/world/core_damage.h"
#include "tests/sim/world/sim_disk.h"
#include "tests/sim/world/sim_kv_damage.h"

#define CORE_DAMAGE_FIRST_SEED 1000660000u /* the kept seeds below it stay the same runs */

void faults_heal_disk(struct node *n)
{
	struct sim_disk_faults none = {.tear_bytes = 512};

	if (!n->disk)
		return;
	node_set_disk_faults(n, &none);
	if (n->kind == SERVER_HINT)
		hint_fill(n, UINT64_MAX);
	core_unfill(n);
}

static void fast_again(struct faults *f, unsigned a, unsigned b)
{
	struct sim_disk_faults none = {.tear_bytes = 512};

	(void)b;
	node_set_disk_faults(&f->c->node[a], &none);
}

static void has_space(struct faults *f, unsigned a, unsigned b)
{
	(void)b;
	core_unfill(&f->c->node[a]);
}

static void catalog_gets_space(struct faults *f, unsigned a, unsigned b)
{
	(void)b;
	hint_fill(&f->c->node[a], UINT64_MAX);
}

/* The file systems of one voter, of all but one, or of all. */
static void fill_voters(struct faults *f)
{
	uint64_t how = draw(f, 3), left = draw(f, 2) ? draw(f, 3 * HINT_RESERVE) : 0;
	unsigned one = 1 + (unsigned)draw(f, f->c->shape.hints);
	nsec_t length = draw_length(f) + draw_length(f);

	for (unsigned i = 1; i <= f->c->shape.hints; i++) {
		struct node *n = cluster_find(f->c, cluster_hint_id(i));

		if (how == 2 || (i == one) == (how == 0)) {
			f->c->met.faults |= FAULT_FULL;
			hint_fill(n, left);
			faults_later(f, length, catalog_gets_space, n->index, 0);
		}
	}
}

/* The disks of one core server, of the others than one site, or of all. */
void faults_fill(struct faults *f)
{
	uint64_t how = draw(f, 3), left = draw(f, 3) ? draw(f, 600u << 10) : 0;
	unsigned one = (unsigned)draw(f, f->c->nodes);
	uint16_t spared = (uint16_t)(1 + draw(f, f->c->shape.sites));
	nsec_t length = draw_length(f) + draw_length(f);

	if (draw(f, 3) == 0) {
		fill_voters(f);
		return;
	}
	for (unsigned i = 0; i < f->c->nodes; i++) {
		struct node *n = &f->c->node[i];

		bool chosen = how == 0 ? i == one : how == 2 || n->site != spared;

		if (n->kind != SERVER_CORE || n->blank || !chosen)
			continue;
		f->c->met.faults |= FAULT_FULL;
		core_fill(n, left);
		faults_later(f, length, has_space, i, 0);
	}
}

void faults_slow(struct faults *f)
{
	unsigned a = (unsigned)draw(f, f->c->nodes), b = (unsigned)draw(f, f->c->nodes);
	nsec_t length = draw_length(f);

	if (f->c->node[a].disk && draw(f, 2)) {
		struct sim_disk_faults d = {.tear_bytes = 512, .jitter_percent = 50};

		d.slow_sync_permille = (unsigned)draw(f, 1001);
		d.slow_sync_ns = world_between(&f->c->w, STREAM_FAULT, NSEC_MSEC, 2 * NSEC_SEC);
		if (f->c->shape.mixed && d.slow_sync_permille % 3 == 0)
			d = (struct sim_disk_faults){.tear_bytes = 512, .serial = true,
			                             .seek_ns = d.slow_sync_ns / 100};
		world_trace(&f->c->w, "disk of %u is slow", f->c->node[a].id);
		node_set_disk_faults(&f->c->node[a], &d);
		faults_later(f, length, fast_again, a, 0);
		return;
	}
	f->c->net.pair[a][b].slow = world_between(&f->c->w, STREAM_FAULT, NSEC_MSEC, NSEC_SEC);
	faults_later(f, length, faults_mend, a, b);
}

/* A core server in the site whose disks may lie. In a small cluster it is always the same one. */
static struct node *draw_core(struct faults *f)
{
	const struct shape *s = &f->c->shape;

	return cluster_find(f->c,
	                    cluster_core_id(f->site, s->small ? (unsigned)(s->seed % s->cores[f->site - 1])
	                                                            : (unsigned)draw(f, s->cores_per_site)));
}

void faults_rot(struct faults *f)
{
	struct node *n = draw_core(f);
	unsigned pages = sim_disk_rot(n->disk, "data", 1 + (unsigned)draw(f, 4));

	n->rotted = true;
	if (pages && !core_may_damage_journal(n))
		check_committed_end_rots(n);
	f->c->met.faults |= pages ? FAULT_ROT : 0;
	world_trace(&f->c->w, "%u pages rot on %u", pages, n->id);
}

static void fail_next(struct faults *f, struct node *n)
{
	bool write = draw(f, 4) == 0;

	if (!n->alive)
		return;
	f->c->met.faults |= n->kind == SERVER_CORE ? FAULT_SYNC : FAULT_VOTE;
	world_trace(&f->c->w, "next %s of %u fails", write ? "write" : "fsync", n->id);
	if (write)
		sim_disk_fail_next_write(n->disk);
	else
		sim_disk_fail_next_sync(n->disk);
}

void faults_fail_core(struct faults *f)
{
	fail_next(f, draw_core(f));
}

void faults_fail_vote(struct faults *f)
{
	const unsigned hints = f->c->shape.hints, i = (unsigned)draw(f, hints + f->c->shape.spares);
	const server_id_t id = i < hints ? cluster_hint_id(1 + i) : cluster_spare_id(f->c, i - hints);

	fail_next(f, cluster_find(f->c, id));
}

/* What it acknowledged since its last answered heartbeat nobody could know of: for half a second
 * before its power goes it takes no writes, and its heartbeats are answered. */
static void roll_back(struct faults *f, unsigned a, unsigned b)
{
	struct node *n = &f->c->node[a];
	nsec_t now = node_clock(n), told;

	(void)b;
	for (unsigned i = 0; i < f->c->nodes; i++) {
		if (f->c->node[i].kind == SERVER_ACCESS)
			simnet_cut(&f->c->net, i, a, false);
	}
	if (!n->alive || !n->serving || !n->image)
		return;
	told = session_valid_until(n->session) - f->c->shape.session_timeout * 9 / 10;
	if (told < now - 300 * NSEC_MSEC || n->paused_until > f->c->w.now)
		return;
	node_crash(n, true);
	world_trace(&f->c->w, "disk of %u goes back to its old image", n->id);
	f->c->met.faults |= FAULT_ROLLBACK;
	node_restore(n);
	faults_later(f, draw_length(f), faults_restart, a, 0);
}

static void quiesce(struct faults *f, unsigned a, unsigned b)
{
	(void)b;
	for (unsigned i = 0; i < f->c->nodes; i++) {
		if (f->c->node[i].kind == SERVER_ACCESS)
			simnet_cut(&f->c->net, i, a, true);
	}
	faults_later(f, 600 * NSEC_MSEC, roll_back, a, 0);
}

static void restart_now(struct faults *f, unsigned a, unsigned b)
{
	node_crash(&f->c->node[a], false);
	faults_restart(f, a, b);
}

/* It is tried until the server is in a state for it. */
static void damage_core(struct faults *f, unsigned a, unsigned in_index)
{
	static const char letters[] = INDEX_DAMAGE_LETTERS;
	struct node *n = &f->c->node[a];
	const uint32_t any = (uint32_t)draw(f, UINT32_MAX);

	if (!in_index && core_may_damage_journal(n)) {
		core_damage_journal(n, any % JOURNAL_DAMAGES, any);
		faults_later(f, draw_length(f), faults_restart, a, 0);
	} else if (in_index && core_may_damage_index(n) &&
	           core_damage_index(n, letters[draw(f, sizeof(letters) - 1)], any, any)) {
		faults_later(f, draw_length(f), restart_now, a, 0); /* which empties its cache */
	} else {
		faults_later(f, 20 * NSEC_MSEC, damage_core, a, in_index);
		return;
	}
	f->c->met.faults |= in_index ? FAULT_WIPE : FAULT_ROLLBACK;
}

static void on_checkpoint(void *ctx UNUSED, int rc UNUSED)
{
}

/* Small stores have few checkpoints, and their index would be nearly empty. */
static void fill_index(struct faults *f, unsigned a, unsigned again)
{
	struct node *n = &f->c->node[a];

	if (n->serving && n->paused_until <= f->c->w.now && !n->helds && !node_disk_failed(n)) {
		sim_kv_remember(&n->kv);
		store_checkpoint(n->store, on_checkpoint, NULL);
		node_after(n);
	}
	faults_later(f, 200 * NSEC_MSEC, again ? fill_index : damage_core, a, !again);
}

void faults_replace(struct faults *f, bool wipe)
{
	struct node *n = draw_core(f);

	if (f->replaced || !n->serving)
		return;
	f->replaced = true;
	if (f->c->shape.seed >= CORE_DAMAGE_FIRST_SEED && f->c->shape.mixed && draw(f, 2)) {
		(wipe ? fill_index : damage_core)(f, n->index, wipe);
		return;
	}
	if (!wipe) {
		node_remember(n);
		faults_later(f, world_between(&f->c->w, STREAM_FAULT, 200 * NSEC_MSEC, 3 * NSEC_SEC), quiesce,
		      n->index, 0);
		return;
	}
	node_crash(n, true);
	world_trace(&f->c->w, "disk of %u is replaced by an empty one", n->id);
	f->c->met.faults |= FAULT_WIPE;
	node_wipe(n);
	faults_later(f, draw_length(f), faults_restart, n->index, 0);
}

