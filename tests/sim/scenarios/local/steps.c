#include "tests/sim/scenarios/local/steps.h"

#include "core-server/store/store.h"
#include "hint-server/catalog/durability.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/world/sim_disk.h"

#define WAITS_FOR (8 * NSEC_SEC)
#define ORDER_EVERY (300 * NSEC_MSEC)
#define END_MAX (60 * NSEC_SEC)
#define WARM_TRIES 40
#define END_TRIES 4

static struct withheld rules[4];
static unsigned rules_n;

void must(struct cluster *c, bool ok, const char *what)
{
	stage_expect(c, ok, what);
	stage_stop_if_failed(c);
}

/* --- writes and copies that do not arrive --- */

static bool matches(const struct withheld *w, const struct msg *m)
{
	const bool write = m->type == MSG_TYPE_write;
	const uint64_t block = write ? m->write.block : m->install.block;
	const unsigned part = block == BLOCK_ATTR ? ATTR : block == BLOCK_LOG ? LOG : 1u << block;

	if ((write ? m->write.file : m->install.file) != vm_ino(w->file) || !(w->parts & part))
		return false;
	if (!write)
		return true;
	return (!w->unit || m->write.off == w->unit % VM_BLOCK_UNITS * VM_UNIT_BYTES) && !w->but_writes &&
	       !(w->but_intents && m->write.again);
}

static enum simnet_verdict judge(void *ctx UNUSED, struct node *from UNUSED, struct node *to,
                                 const struct msg *m, nsec_t *delay UNUSED)
{
	for (unsigned i = 0; i < rules_n && (m->type == MSG_TYPE_write || m->type == MSG_TYPE_install); i++)
		if (rules[i].sites >> to->site & 1 && matches(&rules[i], m))
			return SIMNET_DROP;
	return SIMNET_PASS;
}

void withhold(struct withheld w)
{
	CHECK(rules_n < ARRAY_LEN(rules));
	rules[rules_n++] = w;
}

void withhold_nothing(void)
{
	rules_n = 0;
}

/* --- the beginning --- */

void shape_local(struct shape *s)
{
	shape_three_sites(s);
	s->old_programs = s->moves = false;
	s->clients = 0;
	s->recover_after = 0;
	s->follow = 0;
	s->exceptions_max = 0;
}

void shape_local_two_cores(struct shape *s)
{
	shape_local(s);
	s->cores_per_site = 2;
}

void home_set(struct cluster *c, nsec_t lag, unsigned takeover_s)
{
	const nsec_t until = c->w.now + END_MAX;

	while (!takeover_set(c, VM_PATH, lag, takeover_s)) {
		must(c, c->w.now < until, "the setting is made");
		stage_wait(c, ORDER_EVERY);
	}
}

void home_install(struct cluster *c, nsec_t lag, unsigned takeover_s)
{
	withhold_nothing();
	simnet_add_hook(&c->net, &(struct simnet_hook){judge, NULL});
	vm_install(c, lag);
	home_set(c, lag, takeover_s);
}

void home_warm(struct cluster *c, uint32_t file)
{
	for (unsigned tries = 0;; tries++) {
		const nsec_t begun = c->w.now;

		must(c, vm_do((struct vm_op){VM_COMMIT, file, 60, 1}) == 0, "a commit");
		if (c->w.now < begun + HALF_TRIP)
			break;
		must(c, tries < WARM_TRIES, "P14: commits return without another site");
		stage_wait(c, 5 * HALF_TRIP);
	}
	stage_wait(c, 5 * HALF_TRIP);
}

void home_warm_all(struct cluster *c)
{
	for (uint32_t file = 0; file < VM_DISKS; file++)
		home_warm(c, file);
}

void home_start(struct cluster *c, nsec_t lag, unsigned takeover_s)
{
	stage_start(c);
	stage_distances(c, HALF_TRIP);
	home_install(c, lag, takeover_s);
	home_warm_all(c);
}

/* --- steps --- */

void commit(struct cluster *c, uint32_t file, uint32_t unit)
{
	must(c, stage_finish(vm_begin((struct vm_op){VM_COMMIT, file, unit, 1}), HALF_TRIP) == 0,
	     "P14: a commit returns without another site");
}

void commit_at_home(struct cluster *c)
{
	withhold((struct withheld){.file = 0, .parts = ALL_PARTS, .sites = ANYWHERE & ~(1u << vm_site())});
	commit(c, 0, 1);
}

void power(struct cluster *c, unsigned site, bool on)
{
	for (struct node *n = c->node; n < c->node + c->nodes; n++) {
		if (n->site == site && on && !n->alive)
			node_start(n);
		else if (n->site == site && !on && n->alive)
			node_crash(n, true);
	}
}

void take_over(struct cluster *c)
{
	const nsec_t until = c->w.now + END_MAX;

	while (!takeover_order(c, vm_group())) {
		must(c, c->w.now < until, "a takeover is possible");
		stage_wait(c, ORDER_EVERY);
	}
	stage_wait(c, ORDER_EVERY);
}

void starts(struct cluster *c, unsigned site)
{
	vm_boot(site);
	must(c, vm_await(STAGE_OP_MAX), "P14: the guest starts without a takeover");
}

void waits(struct cluster *c, unsigned site)
{
	vm_boot(site);
	must(c, !vm_await(WAITS_FOR) && vm_state() == VM_STARTS, "P14: the guest waits for its home");
}

void starts_by_takeover(struct cluster *c, unsigned site)
{
	const unsigned dropped = vm_counts().dropped;

	withhold_nothing();
	waits(c, site);
	take_over(c);
	must(c, vm_await(STAGE_OP_MAX), "P14: the guest starts after a takeover");
	must(c, vm_counts().dropped > dropped, "the takeover drops a commit");
}

static bool is_log(void *ctx UNUSED, const uint8_t *page)
{
	return memcmp(page, "dilg", 4) == 0; /* intent_log.c */
}

void rot_logs(struct cluster *c, unsigned site)
{
	struct node *core = stage_core(c, site, 0);

	stage_wait(c, 40 * NSEC_SEC); /* until a checkpoint has them in the data file */
	core->rotted = true;
	must(c, sim_disk_rot_if(core->disk, "data", is_log, NULL) > 0, "the log rots");
}

/* --- the end --- */

static bool place(struct cluster *c, uint32_t file, uint64_t block, server_id_t id[SLOTS])
{
	struct catalog *catalog = stage_catalog(c);
	struct catalog_layout layout;
	struct catalog_inode i;

	return catalog && catalog_inode(catalog, vm_ino(file), &i) && catalog_layout(catalog, &i, &layout) &&
	       map_place(layout.map, layout.site, vm_ino(file), block, id) == 0;
}

server_id_t replica_of(struct cluster *c, uint32_t file, uint64_t block, unsigned site)
{
	server_id_t id[SLOTS];

	must(c, place(c, file, block, id), "the leader knows the file");
	for (unsigned i = 0; i < SLOTS && id[i]; i++)
		if (cluster_find(c, id[i])->site == site)
			return id[i];
	return 0;
}

static bool block_settled(struct cluster *c, uint32_t file, uint64_t block)
{
	struct store_block b[SLOTS] = {0};
	server_id_t id[SLOTS];

	if (!place(c, file, block, id))
		return false;
	for (unsigned i = 0; i < SLOTS && id[i]; i++) {
		const struct node *n = cluster_find(c, id[i]);

		if (!n->serving)
			return false;
		if (!store_get_block(n->store, vm_ino(file), block, &b[i]))
			b[i] = (struct store_block){0};
		if (!version_eq(b[i].version, b[0].version) || (block == BLOCK_LOG && b[i].pages > 0))
			return false;
	}
	return true;
}

static bool all_settled(struct cluster *c)
{
	static const uint64_t blocks[] = {0, 1, 2, BLOCK_LOG, BLOCK_ATTR};

	for (uint32_t file = 0; file < VM_FILES; file++)
		for (unsigned i = 0; i < ARRAY_LEN(blocks); i++)
			if (!block_settled(c, file, blocks[i]))
				return false;
	return true;
}

bool home_has_logs(struct cluster *c)
{
	struct catalog *catalog = stage_catalog(c);
	struct catalog_log log;

	return !catalog || catalog_any_log_next(catalog, 0, &log);
}

static bool has_no_logs(struct cluster *c)
{
	return !home_has_logs(c);
}

void give_up_rotten_logs(struct cluster *c)
{
	struct node *leader = stage_leader(c);
	struct catalog_log log;
	const char *refused = NULL;
	bool rotted = false;

	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		rotted |= n->rotted;
	for (uint32_t file = 0; leader && rotted && file < VM_FILES; file++) {
		if (!catalog_log(hint_catalog(leader->hint), vm_ino(file), &log) || log.home)
			continue;
		refused = hint_accept_loss(leader->hint, vm_ino(file));
		node_after(leader);
		if (refused)
			continue;
		world_trace(&c->w, "the operator accepts the loss of file %u's log", file);
		vm_restored(true);
	}
}

/* Its handles may be lost with a session that ended before all was well. */
static void start_at_last(struct cluster *c, bool disk_lost)
{
	const nsec_t until = c->w.now + END_MAX;

	for (unsigned tries = 0; tries < END_TRIES; tries++) {
		vm_boot(1 + (unsigned)((c->shape.seed + tries) % c->shape.sites));
		while (!vm_await(2 * NSEC_SEC) && vm_state() == VM_STARTS) {
			must(c, c->w.now < until, "P14: the guest starts when all is well again");
			if (disk_lost && !takeover_order(c, vm_group()))
				give_up_rotten_logs(c);
		}
		for (uint32_t file = 0; file < VM_FILES && vm_state() == VM_RUNS; file++)
			must(c, vm_do((struct vm_op){VM_COMMIT, file, 0, 1}) != -ETIMEDOUT, "a commit ends");
		if (vm_state() == VM_RUNS)
			return;
		stage_wait(c, NSEC_SEC); /* so long a mount remembers that a disk was full */
	}
	must(c, false, "the guest fails again and again when all is well");
}

void home_finish(struct cluster *c, bool disk_lost)
{
	stage_stop_if_failed(c);
	vm_work(0);
	faults_heal(&(struct faults){.c = c});
	c->quiet = true;
	start_at_last(c, disk_lost);
	home_set(c, 0, 0);
	must(c, cluster_wait(c, END_MAX, has_no_logs), "P14: the logs go with the setting");
	vm_halt();
	stage_wait(c, A_WHILE);
	for (uint32_t file = 0; file < VM_FILES; file++) { /* the host gives its leases back */
		struct client *reader = vm_peek(vm_site() % c->shape.sites + 1, file, 0, true);

		must(c, !reader || stage_finish(reader, END_MAX) == 0, "another site reads when all is well");
	}
	must(c, cluster_wait(c, END_MAX, all_settled),
	     "the guest's replicas become equal, and its logs are freed");
}

void home_end(struct cluster *c, bool disk_lost)
{
	home_finish(c, disk_lost);
	stage_end(c);
}
