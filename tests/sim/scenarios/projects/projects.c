/* Projects: their life, their quotas and their sites (traps J1 to J5). */
#include "tests/sim/scenarios/scenarios.h"

#include <stdio.h>
#include <sys/stat.h>

#include "hint-server/catalog/loans.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/checks/check_projects.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/scenarios/scenarios.h"
#include "tests/sim/clients/tenants.h"

#define MIB_PAGES 256u
#define WRITERS 10
#define QUOTA_PAGES (24 * MIB_PAGES)
#define QUOTA "'quota_bytes': 25165824"
#define ENDLESS UINT32_MAX
#define NAME(text) ((struct span){(const uint8_t *)(text), (uint32_t)strlen(text)})

void shape_projects(struct shape *s)
{
	shape_three_sites(s);
	s->members = 1;
	s->clients = 0;
	s->old_programs = s->rests = false;
	s->requests_max = s->holds_max = 0;
	s->recover_after = NSEC_SEC;
	s->disk_bytes = 256u << 20;
}

static struct catalog *catalog(struct cluster *c)
{
	while (!stage_leader(c))
		stage_wait(c, 10 * NSEC_MSEC);
	return hint_catalog(stage_leader(c)->hint);
}

static struct project_usage usage(struct cluster *c, project_t p)
{
	struct project_usage u = {0};

	if (!c->w.failed)
		catalog_usage(catalog(c), p, &u);
	return u;
}

static void end(struct cluster *c)
{
	tenants_rest(c);
	projects_check_end(c);
	stage_end(c);
}

static void await_files(struct cluster *c, unsigned files)
{
	for (unsigned i = 0; i < 1000 && c->tenants->files < files; i++)
		stage_wait(c, 10 * NSEC_MSEC);
	stage_expect(c, c->tenants->files >= files, "files are written");
}

static void lose_leader(struct cluster *c)
{
	struct node *leader = stage_leader(c);

	stage_expect(c, leader, "a leader");
	if (!leader)
		return;
	node_crash(leader, true);
	projects_watch(c, NSEC_SEC / 2);
	node_start(leader);
}

/* The request to go on with: it has the new file's number and handle. */
static struct vol_req make(struct node *n, uint64_t dir, const char *name, uint32_t kind, int *rc)
{
	const struct vol_req *made = tenants_call(n, (struct vol_req){.op = VOL_CREATE,
	                                                              .ino = dir,
	                                                              .name = NAME(name),
	                                                              .mode = kind | 0755,
	                                                              .flags = VOL_F_EXCL});

	*rc = made->rc;
	return (struct vol_req){.ino = made->attr.ino, .handle = made->out_handle};
}

static int act(struct node *n, struct vol_req file, enum vol_op op, uint64_t page, uint64_t pages,
               unsigned flags)
{
	file.op = op;
	file.off = page * PAGE_BYTES;
	file.len = pages * PAGE_BYTES;
	file.flags = flags;
	return tenants_call(n, file)->rc;
}

static int call_name(struct node *n, enum vol_op op, uint64_t dir, const char *name)
{
	return tenants_call(n, (struct vol_req){.op = op, .ino = dir, .name = NAME(name)})->rc;
}

/* Makes a file, writes a page durably, and removes it. Returns the time until that page was durable. */
static nsec_t first_write(struct node *n, uint64_t dir)
{
	const nsec_t began = n->c->w.now;
	int rc;
	const struct vol_req file = make(n, dir, "first", S_IFREG, &rc);
	const bool written = rc == 0 && act(n, file, VOL_WRITE, 0, 1, VOL_F_SYNC) == 0;
	const nsec_t took = n->c->w.now - began;

	stage_expect(n->c, written && act(n, file, VOL_CLOSE, 0, 0, 0) == 0 &&
	                   call_name(n, VOL_UNLINK, dir, "first") == 0, "a file is written");
	return took;
}

/* --- life --- */

void scenario_project_new(struct cluster *c)
{
	nsec_t began, took;
	project_t p;

	tenants_begin(c, 0);
	stage_distances(c, 15 * NSEC_MSEC);
	began = c->w.now;
	p = tenants_create(c, "geo", QUOTA ", 'iops': 1000");
	took = c->w.now - began + 30 * NSEC_MSEC; /* the command is in another site than the leader */
	took += first_write(tenants_join(c, (unsigned)(c->shape.seed % 3), p, "geo"), project_root(p));
	world_trace(&c->w, "projects: the first write is durable after %" PRId64 " ms", took / NSEC_MSEC);
	if (took > NSEC_SEC)
		world_fail(&c->w, "projects: the first write is durable after %" PRId64 " ms",
		           took / NSEC_MSEC);
	end(c);
}

struct cost {
	uint64_t messages, entries; /* at rest */
	nsec_t write;
};

static struct cost cost(struct cluster *c)
{
	struct hint_status before, after;
	struct cost cost;

	stage_wait(c, 3 * NSEC_SEC);
	hint_get_status(stage_leader(c)->hint, &before);
	cost.messages = c->net.sent;
	stage_wait(c, 10 * NSEC_SEC);
	hint_get_status(stage_leader(c)->hint, &after);
	cost.messages = c->net.sent - cost.messages;
	cost.entries = after.applied - before.applied;
	cost.write = first_write(stage_access(c, 1), FILE_ROOT);
	return cost;
}

void scenario_project_thousand(struct cluster *c)
{
	struct cost none, many;
	char name[16];

	c->shape.follow = 0;
	tenants_begin(c, 0);
	stage_distances(c, NSEC_MSEC);
	(void)cost(c); /* what the start has left to do */
	none = cost(c);
	for (unsigned i = 0; i < 1000 && !c->w.failed; i++) {
		snprintf(name, sizeof(name), "p%u", i);
		tenants_create(c, name, QUOTA ", 'iops': 1000");
	}
	many = cost(c);
	if (many.messages > none.messages * 21 / 20 || many.entries > none.entries ||
	    many.write > none.write + 5 * NSEC_MSEC)
		world_fail(&c->w,
		           "projects: a thousand cost %" PRIu64 " messages, %" PRIu64 " entries, %" PRId64
		           " ns; none %" PRIu64 ", %" PRIu64 ", %" PRId64,
		           many.messages, many.entries, many.write, none.messages, none.entries, none.write);
	end(c);
}

static bool removed(struct cluster *c)
{
	return stage_leader(c) && catalog_projects(catalog(c)).count == 0;
}

static bool members_are_gone(struct cluster *c)
{
	struct catalog_server s;

	for (const struct node *n = c->node; n < c->node + c->nodes && stage_leader(c); n++)
		if (n->project && catalog_server(catalog(c), n->id, &s) && s.session)
			return false;
	return stage_leader(c) != NULL;
}

/* Nothing waits for this member, so only the removal can end its session. */
static void remove_and_switch_off(struct cluster *c)
{
	struct node *n = tenants_join(c, 2, tenants_create(c, "bio", ""), "bio");

	stage_wait(c, 2 * NSEC_SEC);
	stage_expect(c, !members_are_gone(c), "the member has a session");
	stage_expect(c, tenants_order(c, PROJECT_REMOVE, "bio", "") == STATUS_OK, "it is removed");
	stage_wait(c, c->shape.session_timeout / 2); /* it says that it does not use the directory */
	tenants_leave(n);
	if (!cluster_wait(c, 2 * c->shape.session_timeout + NSEC_SEC, members_are_gone))
		world_fail(&c->w, "P11: a member of a removed project keeps its session");
}

/* A member goes on writing, and the leader dies in the middle. That the space comes back is checked as for
 * any deleted file. */
void scenario_project_remove(struct cluster *c)
{
	struct node *n;
	project_t p;
	int rc;

	tenants_begin(c, 0);
	p = tenants_create(c, "geo", "");
	n = tenants_join(c, 0, p, "geo");
	make(n, make(n, project_root(p), "a", S_IFDIR, &rc).ino, "b", S_IFDIR, &rc);
	tenants_write(n, 4, false);
	tenants_write(tenants_join(c, 1, p, "geo"), ENDLESS, false);
	await_files(c, 5);
	stage_expect(c, tenants_order(c, PROJECT_REMOVE, "geo", "") == STATUS_NOT_EMPTY, "it is not empty");
	stage_expect(c,
	             call_name(stage_access(c, 2), VOL_RMDIR, FILE_ROOT, "geo") == -EPERM,
	             "rmdir removes no project");
	stage_expect(c, tenants_order(c, PROJECT_PURGE, "geo", "") == STATUS_OK, "it is being removed");
	lose_leader(c);
	if (!cluster_wait(c, 30 * NSEC_SEC, removed))
		world_fail(&c->w, "liveness: a project is not removed");
	tenants_leave(n);
	tenants_leave(cluster_member(c, 1));
	for (unsigned i = 0; i < c->tenants->files; i++)
		c->tenants->file[i].removed = true;
	stage_expect(c, c->w.failed || tenants_create(c, "geo", "") != p, "its number is not used again");
	remove_and_switch_off(c);
	end(c);
}

/* --- J1, J2 --- */

/* The member's own volume refuses that, so the question is put to the leader past it. */
void scenario_j1(struct cluster *c)
{
	struct msg m = {.type = MSG_TYPE_q_statfs};
	project_t own, other;
	struct node *n;

	tenants_begin(c, 0);
	own = tenants_create(c, "geo", "");
	other = tenants_create(c, "bio", "");
	n = tenants_join(c, 0, own, "geo");
	first_write(n, project_root(own));
	stage_expect(c,
	             tenants_call(n, (struct vol_req){.op = VOL_GETATTR, .ino = project_root(other)})->rc < 0 &&
	                     tenants_call(n, (struct vol_req){.op = VOL_GETATTR, .ino = FILE_ROOT})->rc < 0,
	             "a member's mount refuses foreign files");
	m.q_statfs = (struct msg_q_statfs){.session = session_id(n->session), .ino = project_root(own)};
	stage_expect(c, tenants_ask(c, n->id, m) == STATUS_OK, "a member asks about its project");
	m.q_statfs.ino = project_root(other);
	if (tenants_ask(c, n->id, m) != STATUS_NOT_PERMITTED)
		world_fail(&c->w, "P11: the leader tells a member of another project");
	end(c);
}

/* A project's ids are above those of all files of the default project, also of later ones. */
void scenario_j2(struct cluster *c)
{
	struct node *n;
	project_t p;

	tenants_begin(c, 0);
	p = tenants_create(c, "geo", "");
	n = tenants_join(c, 0, p, "geo");
	tenants_write(n, 20, false);
	await_files(c, 3);
	tenants_rest(c);
	stage_replace_disk(c, cluster_core_id(2, 0));
	end(c);
}

/* --- J3, J4 --- */

void shape_j3(struct shape *s)
{
	shape_projects(s);
	s->members = 4;
	s->recover_after = 4 * NSEC_SEC;
}

static project_t begin_writers(struct cluster *c)
{
	project_t p;

	tenants_begin(c, 20);
	stage_distances(c, 15 * NSEC_MSEC);
	p = tenants_create(c, "geo", QUOTA);
	for (unsigned i = 0; i < WRITERS && p; i++)
		tenants_write(tenants_join(c, i, p, "geo"), ENDLESS, false);
	return p;
}

/* The checker allows no page beyond the quota. */
static void expect_full(struct cluster *c, project_t p, unsigned first_writer)
{
	const uint64_t stored = projects_stored(c, p);

	world_trace(&c->w, "projects: the writers stop at %" PRIu64 " of %u pages", stored, QUOTA_PAGES);
	if (stored < QUOTA_PAGES - QUOTA_PAGES / 100 - WRITERS * 16)
		world_fail(&c->w, "P11: the writers stop at %" PRIu64 " of %u pages", stored, QUOTA_PAGES);
	for (unsigned i = first_writer; i < WRITERS; i++)
		stage_expect(c, c->tenants->writer[cluster_member(c, i)->index].refused,
		             "every writer gets ENOSPC");
}

void scenario_j3(struct cluster *c)
{
	const project_t p = begin_writers(c);
	uint64_t stored[60];

	for (unsigned i = 0; i < ARRAY_LEN(stored) && p && !c->w.failed; i++) {
		stored[i] = projects_stored(c, p);
		if (i >= 15 && usage(c, p).pages < stored[i - 15])
			world_fail(&c->w, "P11: the usage is older than 1.5 s");
		projects_watch(c, NSEC_SEC / 10);
	}
	expect_full(c, p, 0);
	end(c);
}

/* One writer uses up its loan, and dies before it can report that. Its file waits long for recovery. */
void scenario_j3_dies(struct cluster *c)
{
	const project_t p = begin_writers(c);
	struct node *dying = cluster_member(c, 0);

	while (p && !c->w.failed && c->tenants->writer[dying->index].pages < 32)
		stage_wait(c, NSEC_MSEC);
	stage_drop(c, MSG_TYPE_op_usage, dying->id, 0);
	projects_watch(c, NSEC_SEC / 2);
	lose_leader(c);
	tenants_leave(dying);
	projects_watch(c, c->shape.session_timeout + c->shape.recover_after + 4 * NSEC_SEC);
	expect_full(c, p, 1);
	end(c);
}

/* One writer dies with a loan that it has not used. Its guest is started on another host, and only reads. */
void scenario_j3_heir(struct cluster *c)
{
	struct node *dying = cluster_member(c, 0), *heir = stage_access(c, 2);
	struct vol_req image = {.op = VOL_OPEN};
	project_t p;

	c->shape.recover_after = 0;
	p = begin_writers(c);
	while (p && !c->w.failed && c->tenants->writer[dying->index].pages < 32)
		stage_wait(c, NSEC_MSEC);
	tenants_write(dying, 0, false);
	projects_watch(c, NSEC_SEC);
	tenants_leave(dying);
	image.ino = c->tenants->file[c->tenants->writer[dying->index].file].ino;
	image.handle = tenants_call(heir, image)->out_handle;
	stage_expect(c, act(heir, image, VOL_READ, 0, 1, 0) == 0, "the file is taken over");
	iobuf_put(c->tenants->call.out.buf);
	projects_watch(c, 3 * NSEC_SEC);
	expect_full(c, p, 1);
	stage_expect(c, act(heir, image, VOL_CLOSE, 0, 0, 0) == 0, "close");
	end(c);
}

void shape_j3_partial(struct shape *s)
{
	shape_j3(s);
	s->cores_per_site = 2;
	s->recover_after = 0;
	s->exceptions_max = 0;
}

/* Cuts `n` off from the core servers in sites 1 and 2 that do not have the file's attribute record. */
static void cut_from_blocks(struct node *n, uint64_t ino, bool cut)
{
	struct cluster *c = n->c;
	struct catalog_layout file;
	struct catalog_inode i;
	server_id_t attr[SLOTS];

	stage_expect(c, catalog_inode(catalog(c), ino, &i) && catalog_layout(catalog(c), &i, &file) &&
	                map_place(file.map, file.site, ino, BLOCK_ATTR, attr) == 0, "the file has a place");
	for (unsigned k = 0; k < SLOTS; k++)
		for (unsigned core = 0; core < 2 && (file.site[k] == 1 || file.site[k] == 2); core++)
			if (stage_core(c, file.site[k], core)->id != attr[k])
				stage_cut(c, n->id, stage_core(c, file.site[k], core)->id, cut);
}

/* A writer that does not reach site 3 syncs a large file, and dies before it can report the end of it. Another
 * writer fills the quota, and keeps asking for more. The file's next host reaches no copy of some blocks. */
void scenario_j3_partial(struct cluster *c)
{
	struct node *heir = stage_access(c, 2), *dying;
	struct vol_req image = {.op = VOL_OPEN};
	const struct tenant_writer *w;
	project_t p;

	tenants_begin(c, 17);
	p = tenants_create(c, "geo", QUOTA);
	dying = tenants_join(c, 0, p, "geo");
	w = &c->tenants->writer[dying->index];
	for (unsigned core = 0; core < 2; core++)
		stage_cut(c, dying->id, stage_core(c, 3, core)->id, true);
	tenants_write(dying, ENDLESS, false);
	while (!c->w.failed && w->pages < QUOTA_PAGES * 2 / 3)
		stage_wait(c, NSEC_MSEC);
	stage_drop(c, MSG_TYPE_op_usage, dying->id, 0);
	projects_watch(c, NSEC_SEC / 2);
	stage_expect(c, projects_stored(c, p) > usage(c, p).pages, "the end of the file is not reported");
	tenants_leave(dying);
	tenants_write(tenants_join(c, 1, p, "geo"), ENDLESS, false);
	projects_watch(c, 5 * NSEC_SEC);
	stage_expect(c, c->tenants->writer[cluster_member(c, 1)->index].refused, "the quota is reached");

	image.ino = c->tenants->file[w->file].ino;
	cut_from_blocks(heir, image.ino, true);
	image.handle = tenants_call(heir, image)->out_handle;
	stage_expect(c, act(heir, image, VOL_GETATTR, 0, 0, 0) == 0, "the file is taken over");
	projects_watch(c, 3 * NSEC_SEC);

	cut_from_blocks(heir, image.ino, false);
	projects_watch(c, 8 * NSEC_SEC);
	stage_expect(c, usage(c, p).pages >= projects_stored(c, p) &&
	                usage(c, p).pages + catalog_lent(catalog(c), p) <= QUOTA_PAGES,
	             "a full recovery counts the file, and frees the loan");
	stage_expect(c, act(heir, image, VOL_CLOSE, 0, 0, 0) == 0, "close");
	end(c);
}

static void fill_names(struct node *n, uint64_t dir, unsigned room)
{
	char name[16];
	int rc = 0;

	for (unsigned i = 0; i <= room && !n->c->w.failed; i++) {
		snprintf(name, sizeof(name), "d%u", i);
		make(n, dir, name, S_IFDIR, &rc);
		if (rc != (i < room ? 0 : -ENOSPC))
			world_fail(&n->c->w, "P11: with room for %u files, number %u gives %d", room, i + 1,
			           rc);
	}
	stage_expect(n->c, call_name(n, VOL_RMDIR, dir, "d0") == 0, "rmdir at the limit");
	stage_wait(n->c, 4 * NSEC_SEC); /* nobody has it open, which a new leader asks later */
	make(n, dir, name, S_IFDIR, &rc);
	stage_expect(n->c, rc == 0, "which makes room");
}

void scenario_j4(struct cluster *c)
{
	struct msg_r_statfs df;
	struct vol_req image;
	struct node *n;
	project_t p;
	uint64_t page = 0;
	int rc;

	tenants_begin(c, 0);
	p = tenants_create(c, "geo", "'quota_bytes': 1048576, 'files_max': 10");
	n = tenants_join(c, 0, p, "geo");
	image = make(n, project_root(p), "image", S_IFREG, &rc);
	while (page < 4 * MIB_PAGES && (rc = act(n, image, VOL_WRITE, page, 1, 0)) == 0)
		page += 2; /* every block keeps holes */
	stage_expect(c, rc == -ENOSPC && page == 2 * MIB_PAGES, "the last page of the quota is used");
	stage_expect(c, act(n, image, VOL_FSYNC, 0, 0, 0) == 0, "what was accepted is flushed");
	df = tenants_call(n, (struct vol_req){.op = VOL_STATFS, .ino = project_root(p)})->statfs;
	stage_expect(c, df.total == 1 << 20 && df.free == 0 && df.files == 1 && df.files_max == 10, "df");
	if (act(n, image, VOL_WRITE, 2, 1, VOL_F_DSYNC) != 0)
		world_fail(&c->w, "P11: at its quota a project cannot overwrite");
	stage_expect(c, act(n, image, VOL_WRITE, 3, 1, 0) == -ENOSPC, "a hole is not filled");
	stage_expect(c, act(n, image, VOL_FALLOCATE, 16, 16, VOL_F_PUNCH | VOL_F_KEEP_SIZE) == 0, "a discard");
	stage_expect(c, act(n, image, VOL_WRITE, 3, 1, VOL_F_DSYNC) == 0, "it makes room at once");
	stage_expect(c, tenants_order(c, PROJECT_SET, "geo", "'quota_bytes': 2097152") == STATUS_OK,
	             "a new quota");
	stage_wait(c, NSEC_SEC / 5);
	stage_expect(c, act(n, image, VOL_WRITE, page, 128, VOL_F_DSYNC) == 0, "it can be used");
	fill_names(n, project_root(p), 9);
	stage_expect(c, act(n, image, VOL_CLOSE, 0, 0, 0) == 0 &&
	                call_name(n, VOL_UNLINK, project_root(p), "image") == 0, "the image goes");
	end(c);
}

/* --- J5 --- */

void shape_j5(struct shape *s)
{
	shape_projects(s);
	s->sites = 5;
	s->hold_after = 1;
}

static void set_sites(struct cluster *c, project_t p, const char *name, const char *sites)
{
	char settings[80];

	snprintf(settings, sizeof(settings), "'sites': [%s]", sites);
	projects_sites_change(c, p);
	stage_expect(c, tenants_order(c, PROJECT_SET, name, settings) == STATUS_OK, "other sites");
}

/* The member holds a directory, and makes files there by the old list until it has fetched the new map. */
void scenario_j5(struct cluster *c)
{
	struct vol_req dir, file;
	struct node *n;
	project_t p;
	int rc;

	tenants_begin(c, 0);
	p = tenants_create(c, "geo", "'sites': ['site1', 'site2', 'site3']");
	n = tenants_join(c, 0, p, "geo");
	dir = make(n, project_root(p), "held", S_IFDIR, &rc);
	for (char name[] = "d0"; name[1] < '4'; name[1]++)
		make(n, dir.ino, name, S_IFDIR, &rc);
	stage_wait(c, NSEC_SEC / 20);
	(void)act(n, dir, VOL_GETATTR, 0, 0, 0); /* as kernels do */
	(void)call_name(n, VOL_LOOKUP, dir.ino, "late");
	for (unsigned site = 1; site <= c->shape.hints; site++)
		stage_delay(c, 0, cluster_hint_id(site), n->id, 300 * NSEC_MSEC);
	set_sites(c, p, "geo", "'site3', 'site4', 'site5'");
	projects_watch(c, 1);
	file = make(n, dir.ino, "late", S_IFREG, &rc);
	stage_expect(c, act(n, file, VOL_WRITE, 0, 1, VOL_F_SYNC) == 0 && act(n, file, VOL_CLOSE, 0, 0, 0) == 0,
	             "a file is written");
	c->tenants->file[c->tenants->files++] = (struct tenant_file){.ino = file.ino, .synced = 1};
	projects_watch(c, 1);
	stage_expect(c, c->w.failed || catalog_outside(catalog(c), p) > 0, "files are made by the old list");
	stage_lift(c);
	end(c);
}

/* The files were written under the leases that move them, so their blocks could be left to the repair. */
void scenario_j5_two(struct cluster *c)
{
	const nsec_t until = 60 * NSEC_SEC;
	project_t p;

	tenants_begin(c, 0);
	p = tenants_create(c, "geo", "'sites': ['site1', 'site2', 'site3']");
	tenants_write(tenants_join(c, 0, p, "geo"), 20, false);
	await_files(c, 2);
	tenants_rest(c);
	set_sites(c, p, "geo", "'site3', 'site4', 'site5'");
	while (!c->w.failed && catalog_outside(catalog(c), p) > 0 && c->w.now < until)
		stage_wait(c, NSEC_MSEC);
	stage_replace_disk(c, cluster_core_id(3, 0));
	end(c);
}

static enum status drain_site(struct cluster *c, uint16_t site)
{
	struct node *leader = stage_leader(c);
	const enum status status = leader ? hint_drain_site(leader->hint, site, DRAIN_CONFIRMED)
	                                  : STATUS_NOT_LEADER;

	if (leader)
		node_after(leader);
	projects_watch(c, NSEC_SEC);
	return status;
}

/* The project is narrowed to two sites, loses one of them to a drain, and grows when it may use more. */
void scenario_j5_drain(struct cluster *c)
{
	project_t p;

	tenants_begin(c, 0);
	p = tenants_create(c, "geo", "");
	tenants_write(tenants_join(c, 0, p, "geo"), 40, false);
	await_files(c, 3);
	set_sites(c, p, "geo", "'site4', 'site5'");
	projects_watch(c, NSEC_SEC / 4);
	tenants_rest(c);
	projects_check_end(c);
	stage_expect(c, drain_site(c, 5) == STATUS_OK, "one of its sites is drained");
	projects_check_end(c);
	if (drain_site(c, 4) == STATUS_OK)
		world_fail(&c->w, "P11: the last site of a project is drained");
	set_sites(c, p, "geo", "'site2', 'site3', 'site4'");
	end(c);
}

/* --- drawn from the seed --- */

void shape_projects_faults(struct shape *s)
{
	s->sites = 4 + (unsigned)(s->seed % 2);
	s->hints = 3;
	s->members = 1;
	s->clients = s->full_sites = 0;
	s->old_programs = s->moves = s->added = s->names = s->appends = s->locks = s->lone_writers = false;
	s->recover_after = s->rebalance_after = NSEC_SEC;
}

static void draw_sites(struct cluster *c, project_t p, const char *name)
{
	const unsigned first = (unsigned)random_below(&c->w.stream[STREAM_OPERATOR], c->shape.sites);
	char sites[64];

	snprintf(sites, sizeof(sites), "'site%u', 'site%u', 'site%u'", 1 + first,
	         1 + (first + 1) % c->shape.sites, 1 + (first + 2) % c->shape.sites);
	set_sites(c, p, name, sites);
}

/* Two projects at their quotas, one of them limited, and their sites change while all faults happen. */
void scenario_projects(struct cluster *c)
{
	static const char *const name[] = {"geo", "bio"};
	struct faults f;
	project_t p[2];

	tenants_begin(c, 0);
	p[0] = tenants_create(c, name[0], "'quota_bytes': 786432, 'iops': 20");
	p[1] = tenants_create(c, name[1], c->shape.seed % 3 ? "'quota_bytes': 1048576" : "'files_max': 8");
	draw_sites(c, p[0], name[0]);
	for (unsigned i = 0; i < c->shape.sites && !c->w.failed; i++)
		tenants_write(tenants_join(c, i, p[i % 2], name[i % 2]), 64, true);
	faults_start(&f, c, faults_draw(c, FAULT_ALL));
	for (unsigned i = 0; i < 4 && !c->w.failed; i++) {
		projects_watch(c, c->shape.faults_for / 3);
		if (i % 3 != c->shape.seed % 3)
			draw_sites(c, p[i % 2], name[i % 2]);
	}
	faults_heal(&f);
	end(c);
}
