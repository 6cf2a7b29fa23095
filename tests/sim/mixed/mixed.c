/* The phases of a mixed run. Guests and operators that need no event of their own take turns. */
#include "tests/sim/mixed/mixed.h"

#include <sys/stat.h>

#include "common/net/compressor.h"
#include "core-server/replica/replica.h"
#include "hint-server/catalog/rebuild.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/checks/check_projects.h"
#include "tests/sim/checks/check_rebuilds.h"
#include "tests/sim/clients/content.h"
#include "tests/sim/clients/deleters.h"
#include "tests/sim/clients/guests.h"
#include "tests/sim/clients/images.h"
#include "tests/sim/clients/tenants.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/faults/voter_damage.h"
#include "tests/sim/operators/classing.h"
#include "tests/sim/operators/mover.h"
#include "tests/sim/operators/renting.h"
#include "tests/sim/operators/restorer.h"
#include "tests/sim/operators/shapes.h"
#include "tests/sim/operators/upgrader.h"
#include "tests/sim/scenarios/local/story.h"
#include "tests/sim/world/simlink.h"

#define HAS(c, name) (((c)->shape.features & FEATURE(name)) != 0)
#define ORDER_TURNS 10               /* between two looks of the operators */
#define AFTER_UPGRADE (2500 * NSEC_MSEC) /* faults go on, for what has only then begun to work */
#define FOR_TAKEOVER (4 * NSEC_SEC)      /* ... and until there has been one */
#define FOR_REBUILD (6 * NSEC_SEC)       /* ... or a rebuild has begun, */
#define IN_REBUILD NSEC_SEC              /* ... and a little longer */
#define AFTER_RESTORE (1500 * NSEC_MSEC)
#define SETTING_MAX (60 * NSEC_SEC)

/* It outlives a schedule that is stopped, as events point to its faults. */
static struct mixed {
	struct cluster *c;
	struct faults faults;
	unsigned classes, turns;
	struct story story;
	struct restorer *restorer;
	nsec_t copy_at;        /* NSEC_NEVER: it has one */
	nsec_t space_at;       /* disks that were full from the start get space; 0: there are none */
	nsec_t risen_at;       /* all hint servers have the new level; 0: not yet */
	uint64_t hints;        /* version of their list when the votes began to change */
	bool guest_is_local;
	struct node *dead;     /* the core server that is left for the leader to rebuild */
} mixed;

static unsigned draw(struct cluster *c, unsigned below)
{
	return (unsigned)random_below(&c->w.stream[STREAM_OPERATOR], below);
}

static struct node *awake_leader(struct cluster *c)
{
	struct node *leader = stage_leader(c);

	return leader && leader->paused_until <= c->w.now && !leader->helds ? leader : NULL;
}

static void nothing(struct client *cl UNUSED)
{
}

int mixed_call(struct client *cl, struct vol_req req)
{
	cl->req = req;
	client_submit(cl, nothing);
	node_after(cl->n);
	return stage_finish(cl, STAGE_OP_MAX);
}

/* --- the beginning --- */

/* The history's checkers know no takeover, which a lost disk would need for files with local durability. */
static unsigned allowed_faults(const struct shape *s)
{
	const bool changes = s->notes || s->features & FEATURE(REBUILD);
	const bool survives = !s->small || (shapes_survive_disk(s) && !changes);

	return survives && !s->local_files ? FAULT_ALL : FAULT_ALL & ~(unsigned)FAULTS_OF_LIARS;
}

static void make_depot(struct cluster *c)
{
	struct client *cl = stage_client(c, 1);

	must(c, stage_call(cl, VOL_CREATE, c->root, DEPOT) == 0, "the depot is made");
	c->depot = cl->req.attr.ino;
}

static void add_deleters(struct cluster *c)
{
	struct client *cl = stage_client(c, 1);

	must(c, stage_call(cl, VOL_CREATE, c->depot, "deleters") == 0, "a directory is made");
	deleters_begin(c, cl->req.attr.ino);
}

static void install_guest(struct mixed *m)
{
	struct cluster *c = m->c;

	story_begin(&m->story, c, HAS(c, TAKEOVER));
	vm_install(c, m->story.lag);
	vm_work((6 + draw(c, 30)) * NSEC_MSEC);
	m->story.called_at = c->w.now;
	if (!c->shape.snapshots)
		return;
	images_of(c)->other = vm_ino;
	images_of(c)->others = VM_FILES;
}

/* The disks have had little space from the start. What the first files have left of it goes to one more. */
static void fill_disks(struct mixed *m)
{
	struct cluster *c = m->c;
	struct client *cl = stage_client(c, 1);
	struct vol_req req = {.op = VOL_CREATE, .ino = c->depot, .name = {(const uint8_t *)"ballast", 7},
	                      .mode = S_IFREG | 0644};

	must(c, mixed_call(cl, req) == 0, "the ballast is made");
	req = (struct vol_req){.op = VOL_WRITE, .ino = cl->req.attr.ino, .handle = cl->req.out_handle,
	                       .len = 1u << FILE_BLOCK_SHIFT};
	for (; cl->rc == 0 && req.off < c->shape.disk_left; req.off += req.len) {
		cl->data = iobuf_new_reserve(1u << FILE_BLOCK_SHIFT);
		memset(cl->data->data, 'b', req.len);
		req.data = (struct slice){cl->data, 0, (uint32_t)req.len};
		must(c, mixed_call(cl, req) == 0 || cl->rc == -ENOSPC, "it is written");
	}
	req = (struct vol_req){.op = VOL_CLOSE, .ino = req.ino, .handle = req.handle};
	must(c, mixed_call(cl, req) == 0, "and closed");
	m->space_at = c->w.now + world_between(&c->w, STREAM_OPERATOR, 0, c->shape.faults_for);
}

static void begin(struct mixed *m)
{
	struct cluster *c = m->c;

	m->classes = faults_draw(c, allowed_faults(&c->shape));
	if (draw(c, 5) < 2) /* with few classes more work gets done between the faults */
		m->classes &= faults_draw(c, FAULT_ALL);
	c->last_value = HAS(c, COMPRESSION) ? CONTENT_SHRINKS : 0;
	(void)run_until_made(c);
	stage_stop_if_failed(c);
	c->calm = false;
	make_depot(c);
	if (HAS(c, TRASH))
		add_deleters(c);
	if (c->shape.guest)
		install_guest(m);
	mixed_qemu_begin(c);
	if (HAS(c, FULL))
		fill_disks(m);
	renting_start(c, m->classes);
	if (HAS(c, RESTORE))
		m->restorer = mixed_restore_prepare(c);
	m->copy_at = c->w.now + world_between(&c->w, STREAM_OPERATOR, 0, c->shape.faults_for);
	if (HAS(c, LINKS))
		simlink_start(c, 1250000u << draw(c, 4));
	c->met = (struct met){0};
	run_start_clients(c);
	faults_start(&m->faults, c, m->classes);
	mover_start(c);
	upgrader_start(c);
}

/* --- turns --- */

static bool has_risen(struct cluster *c)
{
	const struct node *leader = stage_leader(c);

	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->kind == SERVER_HINT && !n->spare && n->env.levels.cluster < WIRE_LEVEL)
			return false;
	return leader && catalog_level(hint_catalog(leader->hint)) == WIRE_LEVEL;
}

static uint64_t hints_version(struct cluster *c)
{
	struct hint_list list = {0};

	if (stage_leader(c))
		catalog_hints(stage_catalog(c), &list);
	return list.version;
}

static void watch_level(struct mixed *m)
{
	struct cluster *c = m->c;

	if (m->risen_at || !has_risen(c))
		return;
	m->risen_at = c->w.now;
	m->hints = hints_version(c);
	c->met.features |= c->shape.upgrade * FEATURE(UPGRADE);
	voting_start(c);
	if (!m->restorer)
		voter_damage_start(c);
}

/* Groups do not nest, so beside the guest's the files are groups of their own. */
static bool set_local_files(struct cluster *c, nsec_t lag)
{
	if (!c->shape.guest)
		return takeover_set(c, "/", lag, 0);
	return takeover_set(c, "/f1", lag, 0) && takeover_set(c, "/f2", lag, 0);
}

static void set_compression(struct cluster *c)
{
	struct node *leader = awake_leader(c);

	if (!leader)
		return;
	if (hint_set_compression(leader->hint, draw(c, 10) > 0) == STATUS_OK)
		world_trace(&c->w, "the operator changes compression");
	node_after(leader);
}

static void set_links(struct cluster *c)
{
	struct node *leader = awake_leader(c);

	if (!leader || draw(c, 4) > 0)
		return;
	if (hint_set_links(leader->hint, draw(c, draw(c, 3) ? LINKS_DIRECT : LINKS_POLICIES)) == STATUS_OK)
		world_trace(&c->w, "the operator changes the policy for links");
	node_after(leader);
}

/* True if the catalog has it. */
static bool set_to_a_second(struct node *leader, enum policy_time which)
{
	const enum status s = hint_set_policy_time(leader->hint, which, 1);

	node_after(leader);
	return s == STATUS_EXISTS;
}

/* The comparisons of a scrub in every second take leases all the time, so the voters would never be level. */
static void end_scrubs(struct cluster *c)
{
	struct node *leader = awake_leader(c);

	if (!leader)
		return;
	(void)!hint_set_policy_time(leader->hint, POLICY_SCRUB_EVERY, 24 * 3600);
	node_after(leader);
}

static void watch_scrubs(struct cluster *c)
{
	struct node *leader = awake_leader(c);
	struct report_scrub scrub;

	if (leader)
		(void)set_to_a_second(leader, POLICY_SCRUB_EVERY);
	for (const struct node *n = c->node; n < c->node + c->nodes; n++) {
		if (!n->replica)
			continue;
		replica_scrub_report(n->replica, &scrub);
		c->met.features |= (scrub.completed_ms > 0) * FEATURE(SCRUB);
	}
}

/* A disk dies once the leader knows how much it has. It stays off, unless a fault restarts it. */
static void watch_rebuilds(struct mixed *m)
{
	struct cluster *c = m->c;
	struct node *leader = awake_leader(c);
	const struct map *map;

	if (!leader || !set_to_a_second(leader, POLICY_REBUILD_AFTER))
		return;
	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		if (rebuilds_flags(c, n->id) & CATALOG_SERVER_GIVEN_UP)
			c->met.features |= FEATURE(REBUILD);
	map = catalog_map(hint_catalog(leader->hint));
	const struct map_server *s = &map->server[draw(c, map->servers)];

	if (m->dead || map_site_servers(map, s->site) < 2 || !cluster_find(c, s->id)->alive ||
	    !catalog_disk(hint_catalog(leader->hint), s->id).known)
		return;
	m->dead = cluster_find(c, s->id);
	world_trace(&c->w, "%u dies, and nobody comes", s->id);
	node_crash(m->dead, true);
}

static void give_orders(struct mixed *m)
{
	struct cluster *c = m->c;

	if (c->shape.guest && !m->guest_is_local)
		m->guest_is_local = takeover_set(c, VM_PATH, m->story.lag, m->story.takeover_s);
	if (c->shape.local_files)
		(void)set_local_files(c, NSEC_SEC);
	if (HAS(c, COMPRESSION))
		set_compression(c);
	if (HAS(c, RELAYS))
		set_links(c);
	if (HAS(c, SCRUB))
		watch_scrubs(c);
	if (HAS(c, REBUILD))
		watch_rebuilds(m);
}

static void give_space(struct mixed *m)
{
	m->space_at = 0;
	for (struct node *n = m->c->node; n < m->c->node + m->c->nodes; n++)
		if (n->kind == SERVER_CORE)
			core_unfill(n);
}

static void turn(struct mixed *m)
{
	struct cluster *c = m->c;

	if (m->turns++ % ORDER_TURNS == 0) {
		watch_level(m);
		if (m->risen_at)
			give_orders(m);
		if (m->space_at && c->w.now >= m->space_at)
			give_space(m);
		if (c->shape.projects)
			projects_look(c);
		if (m->restorer && c->w.now >= m->copy_at && restorer_copy(m->restorer))
			m->copy_at = NSEC_NEVER;
	}
	if (c->shape.guest)
		story_turn(&m->story);
	nbd_guests_turn(c);
	mixed_qemu_turn();
	if (c->deleters)
		deleters_turn(c);
	stage_wait(c, STORY_TURN);
	stage_stop_if_failed(c);
}

static void turn_until(struct mixed *m, nsec_t until)
{
	while (m->c->w.now < until)
		turn(m);
}

static bool awaits_takeover(const struct mixed *m)
{
	return HAS(m->c, TAKEOVER) && m->guest_is_local && !takeover_last(m->c, vm_group());
}

static bool awaits_rebuild(const struct mixed *m)
{
	return HAS(m->c, REBUILD) && m->risen_at && !(m->c->met.features & FEATURE(REBUILD));
}

static void under_faults(struct mixed *m)
{
	struct cluster *c = m->c;
	const nsec_t began = c->w.now, time = c->shape.faults_for;

	for (unsigned third = 1; third <= 3; third++) {
		turn_until(m, began + time * third / 3);
		renting_act(c, third);
	}
	while (c->shape.upgrade && !m->risen_at && c->w.now < began + 2 * time)
		turn(m);
	if (c->shape.upgrade && m->risen_at)
		turn_until(m, m->risen_at + AFTER_UPGRADE);
	for (const nsec_t until = c->w.now + FOR_TAKEOVER; c->w.now < until && awaits_takeover(m);)
		turn(m);
	for (const nsec_t until = c->w.now + FOR_REBUILD; c->w.now < until && awaits_rebuild(m);)
		turn(m);
	if (c->met.features & FEATURE(REBUILD))
		turn_until(m, c->w.now + IN_REBUILD);
}

/* --- the end --- */

static bool tenants_have_synced(const struct tenants *t)
{
	for (unsigned i = 0; t && i < t->files; i++)
		if (t->file[i].synced)
			return true;
	return false;
}

static uint64_t links_met(const struct cluster *c)
{
	uint64_t met = (c->net.forwarded > 0) * FEATURE(RELAYS);

	for (const struct node *n = c->node; c->net.links && n < c->node + c->nodes; n++) {
		const struct compressor_stats *bytes = &simlink_compressor(c->net.links, n)->stats;

		met |= (bytes->after < bytes->before) * FEATURE(COMPRESSION) |
		       (simlink_carried(c->net.links, n->site, 1) > 0) * FEATURE(LINKS);
	}
	return met;
}

static bool has_four_replicas(struct cluster *c)
{
	struct catalog_layout file;
	struct catalog_inode i;

	for (uint32_t f = 0; f < c->hist.files; f++)
		if (stage_inode(c, f, &i) && catalog_layout(stage_catalog(c), &i, &file) &&
		    slots_are_four(file.site))
			return true;
	return false;
}

/* Others are noted as they happen. What works only once all is well again does not count. */
static void note_met(const struct mixed *m)
{
	struct cluster *c = m->c;

	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->volume)
			access_note_met(n);
		else if (n->kv.fetcher.ended > 0)
			c->met.features |= FEATURE(COLD);
	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->disk && n->disk->data_apart && c->wire.acks > 0)
			c->met.features |= FEATURE(TWO_DISKS);
	c->met.features |= has_four_replicas(c) * FEATURE(FOUR) | classing_in_effect(c) * FEATURE(CLASSES);
	c->met.features |= links_met(c) | tenants_have_synced(c->tenants) * FEATURE(PROJECTS) |
	                   (c->shape.small && c->wire.acks > 0) * FEATURE(SMALL) |
	                   (c->shape.seek_ns && c->wire.acks > 0) * FEATURE(SEEKING) |
	                   (c->shape.guest && takeover_last(c, vm_group())) * FEATURE(TAKEOVER) |
	                   (c->shape.spares && m->risen_at && hints_version(c) > m->hints) * FEATURE(VOTES);
	c->met_under_faults = c->met;
}

static bool has_copy(struct cluster *c UNUSED)
{
	return restorer_copy(mixed.restorer);
}

/* Clients and guests work for a moment before the restore is ended. False: the run ends here. */
static bool restore(struct mixed *m)
{
	struct cluster *c = m->c;

	must(c, m->copy_at == NSEC_NEVER || cluster_wait(c, STAGE_OP_MAX, has_copy), "a copy can be made");
	m->copy_at = NSEC_NEVER;
	if (!mixed_restore(m->restorer))
		return false;
	c->met_under_faults.features |= FEATURE(RESTORE);
	c->quiet = false;
	run_start_clients(c);
	for (const nsec_t until = c->w.now + AFTER_RESTORE; c->w.now < until; stage_wait(c, STORY_TURN)) {
		if (c->shape.guest)
			story_watch_guest(&m->story);
		nbd_guests_turn(c);
		mixed_qemu_turn();
		if (c->deleters)
			deleters_turn(c);
		stage_stop_if_failed(c);
	}
	c->quiet = true;
	faults_heal(&m->faults); /* a core server may have died for its drain */
	restorer_finish(m->restorer);
	return !c->w.failed;
}

static bool files_are_usual(struct cluster *c)
{
	return set_local_files(c, 0);
}

static void end_guests(struct mixed *m)
{
	struct cluster *c = m->c;

	nbd_guests_end(c);
	stage_stop_if_failed(c);
	mixed_qemu_end(c, m->restorer);
	if (!c->shape.guest)
		return;
	must(c, !c->shape.local_files || cluster_wait(c, SETTING_MAX, files_are_usual), "the setting is made");
	home_finish(c, m->classes & FAULTS_OF_LIARS);
}

static void end(struct mixed *m)
{
	struct cluster *c = m->c;

	note_met(m);
	faults_heal(&m->faults);
	c->quiet = true;
	m->story.home = 0;
	if (!voter_damage_finish(c))
		return;
	if (c->shape.guest && !m->restorer)
		vm_work(0);
	/* A restore finds the tenants at work, unless it has to wait for the operators. */
	if (!m->restorer || c->shape.upgrade || c->shape.spares)
		must(c, upgrader_finish(c) && voting_rest(c) && renting_finish(c) && voting_finish(c),
		     "the operators finish");
	if (m->restorer && (!restore(m) || !renting_finish(c)))
		return;
	end_guests(m);
	if (!deleters_finish(c) || !run_heal(c) || !renting_check(c))
		return;
	if (HAS(c, SCRUB))
		end_scrubs(c);
	if (!run_converge(c))
		return;
	run_go_on(c);
	if (!c->shape.projects && !c->shape.local_files && draw(c, 5) == 0)
		guests_run(c, m->classes & FAULT_ROT);
}

static void play(struct cluster *c UNUSED)
{
	begin(&mixed);
	under_faults(&mixed);
	end(&mixed);
}

void mixed_run(struct cluster *c)
{
	mixed = (struct mixed){.c = c};
	stage_play(c, play);
	if (mixed.restorer)
		restorer_free(mixed.restorer);
	c->last_value %= CONTENT_SHRINKS;
}
