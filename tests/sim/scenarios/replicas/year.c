/* A year without an operator, with short periods. Guests write all the time. In each month a page rots and
 * something else happens, and at its end every file has three good copies again. */
#include <stdlib.h>
#include <sys/stat.h>

#include "core-server/store/store.h"
#include "tests/sim/checks/check_replicas.h"
#include "tests/sim/clients/guests.h"
#include "tests/sim/mixed/mixed.h"
#include "tests/sim/scenarios/replicas/unattended.h"

#define DISKS 4 /* in each site, on */
#define MACHINES 2
#define IDLE_FILES 4
#define BLOCK_UNITS ((1u << FILE_BLOCK_SHIFT) / PAGE_BYTES)
#define SCRUB_EVERY_S 6
#define BALLAST_BYTES (42u << 20)
#define REBOOT (AFTER / 2)
#define WHOLE_MAX (90 * NSEC_SEC)

struct year {
	struct unattended u;
	uint32_t first_idle;
	unsigned deaths, returns;
};

void shape_year(struct shape *s)
{
	shape_three_sites(s);
	s->small = true; /* for its machines */
	s->cores_per_site = DISKS;
	for (unsigned i = 0; i < SMALL_SITES; i++) {
		s->cores[i] = DISKS;
		s->machines[i] = MACHINES;
	}
	s->old_programs = s->moves = false;
	s->clients = 0;
	s->disk_bytes = 24u << 20;
	s->recover_after = s->rebalance_after = NSEC_SEC;
}

static unsigned draw(struct cluster *c, unsigned below)
{
	return (unsigned)random_below(&c->w.stream[STREAM_OPERATOR], below);
}

static bool is_in_use(struct year *y, const struct node *n)
{
	return map_find_server(catalog_map(hint_catalog(unattended_leader(&y->u)->hint)), n->id);
}

static struct node *any_disk(struct year *y, unsigned site)
{
	struct node *n;

	do
		n = stage_core(y->u.c, site, draw(y->u.c, DISKS));
	while (!n->alive || !is_in_use(y, n));
	return n;
}

static unsigned any_site(struct year *y)
{
	return 1 + draw(y->u.c, SMALL_SITES);
}

/* The first machine of a site also has its hint and access server. Disks that are dead for good stay so. */
static void switch_machine(struct year *y, unsigned site, unsigned machine, bool on)
{
	struct cluster *c = y->u.c;

	world_trace(&c->w, "machine %u of site %u goes %s", machine, site, on ? "on" : "off");
	for (struct node *n = c->node; n < c->node + c->nodes; n++) {
		const unsigned its = n->kind == SERVER_CORE ? (n->id - cluster_core_id(site, 0)) % MACHINES : 0;

		if (n->site != site || its != machine || n->later)
			continue;
		if (on)
			node_start(n);
		else
			node_crash(n, true);
	}
}

/* --- what happens in a month --- */

/* One site after the other, so that each keeps a disk on both machines. */
static server_id_t kill_for_good(struct year *y)
{
	struct node *n = any_disk(y, 1 + (unsigned)(y->u.c->shape.seed + y->deaths++) % SMALL_SITES);

	world_trace(&y->u.c->w, "%u dies for good", n->id);
	node_crash(n, true);
	n->later = true;
	return n->id;
}

static void disk_dies(struct year *y)
{
	const server_id_t id = kill_for_good(y);

	unattended_pass(&y->u, REBOOT);
	unattended_says(&y->u, PROBLEM_REBUILD_WAITS, id, "will be rebuilt in");
	unattended_rebuilds(&y->u, id);
	unattended_change_leader(&y->u);
	unattended_says(&y->u, PROBLEM_REBUILT, id, "is dead");
}

static void disk_dies_among_elections(struct year *y)
{
	const server_id_t id = kill_for_good(y);
	const unsigned begun = y->u.check.begun;

	for (unsigned terms = 0; y->u.check.begun == begun; terms++) {
		if (terms == 10)
			world_fail(&y->u.c->w, "liveness: each leader begins the time of a dead disk anew");
		unattended_change_leader(&y->u);
		(void)unattended_leader(&y->u);
		unattended_pass(&y->u, AFTER / 2);
	}
	unattended_rebuilds(&y->u, id);
}

static void machine_dies_and_returns(struct year *y)
{
	const unsigned site = any_site(y), machine = y->returns++ % MACHINES;

	switch_machine(y, site, machine, false);
	for (unsigned i = machine; i < DISKS; i += MACHINES)
		unattended_rebuilds(&y->u, cluster_core_id(site, i));
	switch_machine(y, site, machine, true);
	for (unsigned i = machine; i < DISKS; i += MACHINES)
		if (!stage_core(y->u.c, site, i)->later)
			unattended_takes_back(&y->u, cluster_core_id(site, i));
}

static void reboot(struct year *y, unsigned site, unsigned machine)
{
	switch_machine(y, site, machine, false);
	unattended_pass(&y->u, REBOOT + NSEC_SEC);
	switch_machine(y, site, machine, true);
	unattended_pass(&y->u, REBOOT);
}

static void all_reboot_in_turn(struct year *y)
{
	for (unsigned i = 0; i < SMALL_SITES * MACHINES; i++)
		reboot(y, 1 + i / MACHINES, i % MACHINES);
}

static void one_reboots_often(struct year *y)
{
	const unsigned site = any_site(y);

	for (unsigned i = 0; i < 4; i++)
		reboot(y, site, 1);
}

/* One of its machines is slower to start. */
static void site_is_dark(struct year *y)
{
	const unsigned site = any_site(y);

	switch_machine(y, site, 0, false);
	switch_machine(y, site, 1, false);
	unattended_refuses(&y->u, PROBLEM_REBUILD_HELD, "no other disk of its site works");
	switch_machine(y, site, 0, true);
	unattended_pass(&y->u, REBOOT);
	switch_machine(y, site, 1, true);
}

static void clock_jumps_in_a_reboot(struct year *y)
{
	const unsigned site = any_site(y);
	struct node *leader = unattended_leader(&y->u);

	switch_machine(y, site, 1, false);
	unattended_pass(&y->u, 3 * NSEC_SEC);
	leader->wall_ahead = NSEC_SEC * 365 * 86400;
	unattended_pass(&y->u, 2 * NSEC_SEC);
	switch_machine(y, site, 1, true);
	leader->wall_ahead = 0;
}

static void two_die_at_once(struct year *y)
{
	const unsigned site = any_site(y);
	const server_id_t first = any_disk(y, site)->id, second = any_disk(y, 1 + site % SMALL_SITES)->id;

	stage_crash(y->u.c, first, true);
	stage_crash(y->u.c, second, true);
	unattended_refuses(&y->u, PROBLEM_REBUILD_BLOCKED, "is down too");
	stage_restart(y->u.c, second);
	unattended_rebuilds(&y->u, first);
	unattended_takes_back(&y->u, first);
}

static void second_dies_in_a_rebuild(struct year *y)
{
	const unsigned site = any_site(y);
	const server_id_t first = any_disk(y, site)->id, second = any_disk(y, 1 + site % SMALL_SITES)->id;

	stage_drop(y->u.c, MSG_TYPE_q_move, 0, 0);
	stage_crash(y->u.c, first, true);
	unattended_await(&y->u, first, CATALOG_SERVER_GIVEN_UP, CATALOG_SERVER_GIVEN_UP, "is not given up");
	unattended_says(&y->u, PROBLEM_REBUILD_RUNNING, first, "is being rebuilt");
	stage_crash(y->u.c, second, true);
	unattended_refuses(&y->u, PROBLEM_REBUILD_BLOCKED, "is still being rebuilt");
	stage_restart(y->u.c, second);
	unattended_pass(&y->u, REBOOT);
	stage_lift(y->u.c);
	unattended_rebuilds(&y->u, first);
	unattended_takes_back(&y->u, first);
}

static void call(struct client *cl, struct vol_req req)
{
	must(cl->c, mixed_call(cl, req) == 0, "a call for the ballast");
}

/* A large file leaves the other disks too little to spare, until it is deleted. */
static void disk_dies_in_a_full_site(struct year *y)
{
	struct cluster *c = y->u.c;
	struct client *cl = stage_client(c, 3);
	struct vol_req req = {.op = VOL_CREATE,
	                      .ino = c->root,
	                      .name = {(const uint8_t *)"ballast", 7},
	                      .mode = S_IFREG | 0644};
	server_id_t id;

	call(cl, req);
	req = (struct vol_req){.op = VOL_WRITE,
	                       .ino = cl->req.attr.ino,
	                       .handle = cl->req.out_handle,
	                       .len = 1u << FILE_BLOCK_SHIFT};
	for (; req.off < BALLAST_BYTES; req.off += req.len) {
		cl->data = iobuf_new_reserve(1u << FILE_BLOCK_SHIFT);
		memset(cl->data->data, 'b', req.len);
		req.data = (struct slice){cl->data, 0, (uint32_t)req.len};
		call(cl, req);
	}
	call(cl, (struct vol_req){.op = VOL_CLOSE, .ino = req.ino, .handle = req.handle});
	unattended_pass(&y->u, 3 * NSEC_SEC);
	id = kill_for_good(y);
	unattended_refuses(&y->u, PROBLEM_REBUILD_BLOCKED, "too little space");
	must(c, stage_call(cl, VOL_UNLINK, c->root, "ballast") == 0, "the ballast is deleted");
	unattended_rebuilds(&y->u, id);
}

static void nothing_else(struct year *y)
{
	unattended_pass(&y->u, AFTER);
}

/* --- bad pages --- */

struct probe {
	struct store_read read; /* first */
	bool done;
};

static void on_read(struct store_read *r)
{
	((struct probe *)r)->done = true;
}

static struct node *replica(struct year *y, uint32_t file, uint64_t block, unsigned site)
{
	struct catalog *catalog = hint_catalog(unattended_leader(&y->u)->hint);
	struct catalog_layout layout;
	server_id_t id[SLOTS];
	struct catalog_inode i;
	unsigned k = 0;

	CHECK(catalog_inode(catalog, y->u.c->hist.file[file].ino, &i) && catalog_layout(catalog, &i, &layout));
	CHECK(map_place(layout.map, layout.site, i.fields.ino, block, id) == 0);
	while (k + 1 < SITES_WANTED && layout.site[k] != site)
		k++;
	return cluster_find(y->u.c, id[k]);
}

/* From the store itself, so no server learns of a bad page by it. */
static bool is_good(struct year *y, uint32_t file, uint64_t block, unsigned site)
{
	static struct probe p;
	struct cluster *c = y->u.c;
	struct node *n = replica(y, file, block, site);

	p = (struct probe){.read = {.file = c->hist.file[file].ino,
	                            .block = block,
	                            .block_shift = FILE_BLOCK_SHIFT,
	                            .len = 1u << FILE_BLOCK_SHIFT,
	                            .done = on_read}};
	store_read(n->store, &p.read);
	node_after(n);
	for (; !p.done; stage_stop_if_failed(c))
		stage_wait(c, NSEC_MSEC);
	free(p.read.sums);
	iobuf_put(p.read.data.buf);
	return p.read.result == 0;
}

static bool all_good(struct year *y)
{
	for (uint32_t file = y->first_idle; file < y->first_idle + IDLE_FILES; file++)
		for (unsigned i = 0; i < SMALL_SITES * (FILE_BYTES >> FILE_BLOCK_SHIFT); i++)
			if (!is_good(y, file, i / SMALL_SITES, 1 + i % SMALL_SITES))
				return false;
	return true;
}

/* In a file that nobody reads. */
static void rot(struct year *y)
{
	struct cluster *c = y->u.c;
	const uint32_t file = y->first_idle + draw(c, IDLE_FILES), unit = draw(c, FILE_BYTES / PAGE_BYTES);
	const unsigned site = any_site(y);

	stage_rot(c, replica(y, file, unit / BLOCK_UNITS, site)->id, file, unit);
	must(c, !is_good(y, file, unit / BLOCK_UNITS, site), "a page is bad");
}

/* --- the year --- */

static void make_idle_files(struct year *y, struct client *cl)
{
	struct cluster *c = cl->c;

	y->first_idle = c->hist.files;
	for (uint32_t file = y->first_idle; file < y->first_idle + IDLE_FILES; file++) {
		must(c, stage_make(cl) == 0, "a file is made");
		c->hist.file[file].unit_bytes = PAGE_BYTES;
		c->hist.file[file].append = false;
		for (uint32_t unit = 0; unit < FILE_BYTES / PAGE_BYTES; unit += BLOCK_UNITS)
			must(c, stage_write(cl, file, unit, BLOCK_UNITS, true) == 0, "it is written");
		must(c, stage_close(cl, file) == 0, "and closed");
	}
}

/* A power cut can bring some of it back for a while. A disk that died then would count as full. */
static bool ballast_is_gone(const struct cluster *c)
{
	struct store_space space;

	for (const struct node *n = c->node; n < c->node + c->nodes; n++) {
		if (n->kind != SERVER_CORE || !n->alive || !n->serving)
			continue;
		store_get_space(n->store, &space);
		if (space.free + space.coming < space.total / 2)
			return false;
	}
	return true;
}

static void become_whole(struct year *y, unsigned month)
{
	struct cluster *c = y->u.c;
	char text[300];

	unattended_pass(&y->u, REBOOT);
	for (const nsec_t until = c->w.now + WHOLE_MAX; c->w.now < until; unattended_pass(&y->u, NSEC_SEC / 4))
		if (guests_whole(c) && !*health_problem(c, "") && ballast_is_gone(c) && all_good(y))
			return;
	replicas_differ(c, text, sizeof(text));
	world_fail(&c->w, "liveness: after month %u: %s%s%s", month, text, health_problem(c, ""),
	           guests_whole(c) && !all_good(y) ? "a bad page is not repaired" : "");
	stage_stop_if_failed(c);
}

void scenario_year(struct cluster *c)
{
	void (*months[])(struct year *y) = {disk_dies,
	                                    disk_dies_among_elections,
	                                    disk_dies_in_a_full_site,
	                                    machine_dies_and_returns,
	                                    all_reboot_in_turn,
	                                    one_reboots_often,
	                                    site_is_dark,
	                                    clock_jumps_in_a_reboot,
	                                    two_die_at_once,
	                                    second_dies_in_a_rebuild,
	                                    machine_dies_and_returns,
	                                    nothing_else};
	struct year y = {0};

	make_idle_files(&y, stage_start_at(c, 3));
	unattended_begin(&y.u, c);
	unattended_policy(&y.u, POLICY_SCRUB_EVERY, SCRUB_EVERY_S);
	y.u.guests = true;
	become_whole(&y, 0);
	for (unsigned month = 0; month < ARRAY_LEN(months); month++) {
		const unsigned next = month + draw(c, (unsigned)ARRAY_LEN(months) - month);

		world_trace(&c->w, "month %u", month + 1);
		rot(&y);
		months[next](&y);
		months[next] = months[month];
		become_whole(&y, month + 1);
	}
	replicas_check(c);
	for (struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->later)
			unattended_says(&y.u, PROBLEM_REBUILT, n->id, "is dead");
	stage_end(c);
}
