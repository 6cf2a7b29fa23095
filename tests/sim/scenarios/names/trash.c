/* The trash: random runs, and its traps T1 to T5. */
#include <stdlib.h>
#include <sys/stat.h>

#include "common/server/admin.h"
#include "hint-server/admin/private.h"
#include "hint-server/catalog/trash.h"
#include "tests/sim/clients/deleters.h"
#include "tests/sim/clients/tenants.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/mixed/mixed.h"
#include "tests/sim/operators/mover.h"
#include "tests/sim/operators/restorer.h"
#include "tests/sim/scenarios/local/steps.h"
#include "tests/sim/scenarios/scenarios.h"

#define TURN (5 * NSEC_MSEC)

/* --- at random --- */

void shape_trash(struct shape *s)
{
	s->names = s->lists = s->long_names = s->appends = s->locks = false;
	s->old_programs = s->upgrade = s->projects = false;
	s->clients = 0;
	s->disk_left = s->full_sites = 0;
	s->holds_max = s->holds_max ? 16 : 0;
	s->notes = s->seed % 3 == 0;
	s->trash_entries = s->seed % 7 == 0 ? 4 : 0;
}

static void work(struct cluster *c, nsec_t time)
{
	for (const nsec_t end = c->w.now + time; c->w.now < end; stage_wait(c, TURN)) {
		deleters_turn(c);
		stage_stop_if_failed(c);
	}
}

static void lose_catalog(struct cluster *c, struct restorer *r)
{
	check_trash_lose_catalog(c);
	restorer_lose_all(r);
	stage_wait(c, 2 * NSEC_SEC); /* faults that have begun pass */
	if (c->w.failed || !restorer_restore(r))
		return;
	run_start_clients(c);
	work(c, NSEC_SEC);
	c->quiet = true;
	restorer_finish(r);
}

void scenario_trash(struct cluster *c)
{
	const nsec_t time = c->shape.faults_for + 2 * NSEC_SEC,
		     copy_at = time / 8 * (1 + (nsec_t)(c->shape.seed / 3 % 7));
	const unsigned forgetting = c->shape.notes ? FAULT_WIPE | FAULT_ROLLBACK | FAULT_ROT : 0;
	static struct faults f; /* events point to it, also after a violation */
	struct client *cl = stage_start_at(c, 1);

	stage_expect(c, stage_call(cl, VOL_CREATE, c->root, "deleters") == 0, "a directory is made");
	deleters_begin(c, cl->req.attr.ino);
	c->deleters->restorer = c->shape.notes ? mixed_restore_prepare(c) : NULL;
	run_start_clients(c);
	faults_start(&f, c, faults_draw(c, FAULT_ALL & ~forgetting));
	mover_start(c);
	work(c, copy_at);
	while (c->deleters->restorer && !restorer_copy(c->deleters->restorer))
		work(c, 100 * NSEC_MSEC);
	work(c, time - copy_at);
	faults_heal(&f);
	if (c->deleters->restorer)
		lose_catalog(c, c->deleters->restorer);
	stage_stop_if_failed(c);
	c->quiet = true;
	faults_heal(&f);
	if (deleters_finish(c))
		stage_end(c);
}

/* --- one trap each --- */

void shape_trash_trap(struct shape *s)
{
	shape_three_sites(s);
	s->lists = s->long_names = s->old_programs = s->upgrade = s->moves = false;
	s->clients = 0;
}

static struct span span_of(const char *text)
{
	return (struct span){(const uint8_t *)text, (uint32_t)strlen(text)};
}

static void set_trash(struct cluster *c, uint32_t seconds)
{
	for (unsigned n = 0; !undeleter_set(c, seconds); n++) {
		must(c, n < 100, "the trash is set");
		stage_wait(c, 100 * NSEC_MSEC);
	}
}

/* Returns its handle. */
static uint64_t make_open(struct client *cl, const char *name, uint64_t *ino)
{
	must(cl->c,
	     mixed_call(cl, (struct vol_req){.op = VOL_CREATE,
	                                     .ino = cl->c->root,
	                                     .name = span_of(name),
	                                     .mode = S_IFREG | 0644}) == 0,
	     "a file is made");
	*ino = cl->req.attr.ino;
	return cl->req.out_handle;
}

static void close_file(struct client *cl, uint64_t ino, uint64_t handle)
{
	must(cl->c, mixed_call(cl, (struct vol_req){.op = VOL_CLOSE, .ino = ino, .handle = handle}) == 0,
	     "a close");
}

static void delete(struct client *cl, const char *name)
{
	must(cl->c, stage_call(cl, VOL_UNLINK, cl->c->root, name) == 0, "a file is deleted");
}

static struct catalog_inode inode_of(struct cluster *c, uint64_t ino)
{
	struct catalog_inode i;

	return catalog_inode(hint_catalog(stage_need_leader(c)->hint), ino, &i) ? i : (struct catalog_inode){0};
}

static void restore(struct cluster *c, uint64_t ino)
{
	undeleter_restore(c, ino);
	for (unsigned n = 0; inode_of(c, ino).fields.nlink == 0; n++) {
		must(c, n < 500, "it is restored");
		stage_wait(c, 10 * NSEC_MSEC);
	}
}

static bool status_has(struct cluster *c, const char *words)
{
	json_t *status = hint_status_json(stage_need_leader(c)->hint);
	char *text = json_dumps(status, JSON_COMPACT);
	const bool has = strstr(text, words) != NULL;

	free(text);
	json_decref(status);
	return has;
}

/* The answer comes in the round that asked for it, or with odd seeds in the next one. */
void scenario_t1(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1), *b = stage_client(c, 2);
	uint64_t ino, handle = make_open(a, "disk", &ino);
	struct stage_rule *late;

	close_file(a, ino, handle);
	stage_wait(c, 2 * NSEC_SEC);
	late = stage_delay(c, MSG_TYPE_orphan_answer, cluster_access_id(2), 0,
	                   c->shape.seed % 2 ? 4500 * NSEC_MSEC : 1500 * NSEC_MSEC);
	delete (a, "disk");
	must(c, stage_await_hit(c, late, 500, 10 * NSEC_MSEC), "site 2 says that it does not use the file");
	restore(c, ino);
	must(c,
	     stage_call(b, VOL_LOOKUP, c->root, "disk") == 0 &&
	             mixed_call(b, (struct vol_req){.op = VOL_OPEN, .ino = ino}) == 0,
	     "site 2 opens it");
	handle = b->req.out_handle;
	delete (a, "disk");
	stage_wait(c, 10 * NSEC_SEC);
	if (!inode_of(c, ino).deleted)
		world_fail(&c->w, "A15: an old answer has ended a file that is open");
	close_file(b, ino, handle);
	stage_end(c);
}

/* The leader's wall clock jumps ahead by a year, and another leader goes on with the trash's time. */
void scenario_t2(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1);
	uint64_t ino, handle = make_open(a, "disk", &ino);

	set_trash(c, 16);
	close_file(a, ino, handle);
	delete (a, "disk");
	stage_wait(c, 3 * NSEC_SEC);
	for (struct node *n = c->node; n < c->node + c->nodes; n++)
		n->wall_ahead += 365 * 86400 * NSEC_SEC;
	stage_wait(c, 6 * NSEC_SEC);
	stage_reboot(c, stage_need_leader(c)->id, true);
	stage_wait(c, 6 * NSEC_SEC);
	if (!inode_of(c, ino).kept)
		world_fail(&c->w, "trash: a file has gone before its time");
	stage_wait(c, 9 * NSEC_SEC);
	if (inode_of(c, ino).fields.ino)
		world_fail(&c->w, "P8: a new leader begins the trash's time again");
	stage_end(c);
}

/* A writer is cut off, and its file is deleted and kept. It returns. A temporary file is open too. */
void scenario_t3(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1), *b = stage_client(c, 2);
	uint64_t disk, temporary, of_disk = make_open(b, "disk.raw", &disk),
				  of_other = make_open(a, "tmp", &temporary);

	set_trash(c, 20);
	delete (a, "tmp");
	stage_cut_hints(c, cluster_access_id(2), true);
	delete (a, "disk.raw");
	stage_wait(c, 10 * NSEC_SEC);
	must(c, inode_of(c, disk).kept, "the file of a writer without a session is kept");
	stage_cut_hints(c, cluster_access_id(2), false);
	stage_wait(c, 50 * NSEC_SEC);
	if (!inode_of(c, disk).deleted)
		world_fail(&c->w, "A15: the trash has purged a file whose writer has returned");
	must(c, !status_has(c, "deleted-in-use"), "there is no warning in the first minute");
	stage_wait(c, 20 * NSEC_SEC);
	must(c, status_has(c, "/disk.raw was deleted, but is still in use") && !status_has(c, "/tmp"),
	     "the warning names the image alone");
	restore(c, disk);
	must(c, !status_has(c, "deleted-in-use"), "it ends with the restore");
	close_file(b, disk, of_disk);
	close_file(a, temporary, of_other);
	set_trash(c, 0);
	stage_end(c);
}

/* The round of questions began without the writer, and a slow answer ends it after the writer's reclaim. */
void scenario_t3_early(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1), *b = stage_client(c, 2);
	uint64_t disk, of_disk = make_open(b, "disk.raw", &disk);
	uint64_t temporary, of_other = make_open(a, "tmp", &temporary);
	struct stage_rule *answers;

	set_trash(c, 20);
	stage_cut_hints(c, cluster_access_id(2), true);
	close_file(a, temporary, of_other);
	delete (a, "tmp"); /* this ends the writer's session */
	stage_wait(c, 10 * NSEC_SEC);
	answers = stage_drop(c, MSG_TYPE_orphan_answer, cluster_access_id(3), 0);
	delete (a, "disk.raw");
	must(c, stage_await_hit(c, answers, 500, 10 * NSEC_MSEC), "a round begins");
	stage_cut_hints(c, cluster_access_id(2), false);
	stage_wait(c, 1500 * NSEC_MSEC);
	answers->times = 0;
	stage_wait(c, 50 * NSEC_SEC);
	if (!inode_of(c, disk).deleted)
		world_fail(&c->w, "T3: the trash has purged a file whose writer has returned");
	close_file(b, disk, of_disk);
	set_trash(c, 0);
	stage_end(c);
}

void shape_t4(struct shape *s)
{
	shape_trash_trap(s);
	s->trash_entries = 5;
}

/* An old image stays while a tree of small files is deleted. */
void scenario_t4(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1);
	uint64_t disk, handle = make_open(a, "disk", &disk), ino;

	set_trash(c, 1000);
	must(c,
	     mixed_call(a, (struct vol_req){.op = VOL_FALLOCATE,
	                                    .ino = disk,
	                                    .handle = handle,
	                                    .len = TRASH_SMALL_BYTES}) == 0,
	     "it gets a size");
	close_file(a, disk, handle);
	delete (a, "disk");
	stage_wait(c, 3 * NSEC_SEC);
	for (unsigned n = 0; n < 20; n++) {
		must(c, stage_call(a, VOL_CREATE, c->root, "link") == 0, "a link is made");
		ino = a->req.attr.ino;
		delete (a, "link");
	}
	stage_wait(c, 5 * NSEC_SEC);
	if (!inode_of(c, disk).kept || !inode_of(c, ino).kept)
		world_fail(&c->w, "trash: small files have pushed an image out, or the newest of them");
	must(c, catalog_trash_sum(stage_catalog(c), 0).entries == 5 && status_has(c, "trash-crowded"),
	     "the trash is at its limit, and says so");
	set_trash(c, 0);
	stage_end(c);
}

/* The ids that a member gets, added up, and how many. */
/* By the seed, the reader has to recover the file, and the core servers restart and so forget the purge. */
void scenario_t5(struct cluster *c)
{
	struct client *a = stage_start_written(c, 4), *b = stage_client(c, 2), *d = stage_client(c, 3);
	const uint64_t ino = c->hist.file[1].ino;
	const bool recovers = c->shape.seed & 2;

	set_trash(c, 20);
	b->read_only = true;
	must(c, stage_open(b, 1) == 0 && stage_read(b, 1, 0, 1) == 0, "the reader begins");
	stage_cut_hints(c, b->n->id, true);
	must(c, stage_write(a, 1, 1, 1, true) == 0, "a write");
	if (recovers) {
		stage_drop(c, MSG_TYPE_q_repair, 0, 0);
		stage_crash(c, a->n->id, true);
	} else {
		must(c, stage_close(a, 1) == 0, "a close");
	}
	must(c, stage_unlink_file(d, 1) == 0, "the file is deleted");
	c->hist.file[1].gone = true;
	stage_wait(c, 10 * NSEC_SEC);
	must(c, inode_of(c, ino).kept, "the file of a reader without a session is kept");
	stage_cut_hints(c, b->n->id, false);
	stage_wait(c, 3 * NSEC_SEC);
	must(c, stage_read(b, 1, 1, 1) == 0, "the reader goes on");
	stage_wait(c, 30 * NSEC_SEC);
	for (unsigned site = 1; site <= 3 && c->shape.seed & 1; site++)
		stage_reboot(c, cluster_core_id(site, 0), false);
	stage_wait(c, 2 * NSEC_SEC);
	const int rc = stage_read(b, 1, 2, 1);

	if (rc != (recovers ? 0 : -ESTALE))
		world_fail(&c->w, "T5: a read after the trash's time ends with %d", rc);
	stage_lift(c);
	(void)stage_close(b, 1);
	set_trash(c, 0);
	stage_end(c);
}

/* The reader's own access server holds the kept file, to rebuild a disk. */
void scenario_t5_repairer(struct cluster *c)
{
	struct client *a = stage_start_written(c, 4), *b = stage_client(c, 2);
	const uint64_t ino = c->hist.file[1].ino;

	set_trash(c, 60);
	b->read_only = true;
	must(c, stage_close(a, 1) == 0 && stage_open(b, 1) == 0, "the reader begins");
	stage_cut_hints(c, b->n->id, true);
	must(c, stage_unlink_file(a, 1) == 0, "the file is deleted");
	c->hist.file[1].gone = true;
	stage_wait(c, 10 * NSEC_SEC);
	stage_cut_hints(c, b->n->id, false);
	stage_drop(c, MSG_TYPE_q_repair, cluster_access_id(1), 0);
	stage_drop(c, MSG_TYPE_q_repair, cluster_access_id(3), 0);
	stage_drop(c, MSG_TYPE_install, 0, 0);
	stage_replace_disk(c, cluster_core_id(3, 0));
	for (unsigned n = 0; !inode_of(c, ino).holder; n++) {
		must(c, n < 4000, "its repair begins");
		stage_wait(c, 10 * NSEC_MSEC);
	}
	must(c, inode_of(c, ino).kept && stage_read(b, 1, 1, 1) == 0, "the reader goes on in the trash");
	stage_lift(c);
	stage_wait(c, 70 * NSEC_SEC);
	must(c, inode_of(c, ino).deleted && stage_read(b, 1, 2, 1) == 0, "T5: and keeps the file");
	(void)stage_close(b, 1);
	set_trash(c, 0);
	stage_end(c);
}

/* Site 2 has read the file after its deletion and closed it. It holds another one. */
void scenario_t5_cut(struct cluster *c)
{
	struct client *a = stage_start_written(c, 4), *b = stage_client(c, 2);
	const uint64_t ino = c->hist.file[1].ino, held = c->hist.file[0].ino;

	set_trash(c, 10);
	must(c, stage_open(b, 0) == 0 && stage_write(b, 0, 0, 1, true) == 0, "another file is written");
	const session_id_t session = inode_of(c, held).holder;

	must(c, stage_open(b, 1) == 0 && stage_unlink_file(a, 1) == 0, "the file is deleted while it is open");
	c->hist.file[1].gone = true;
	must(c, stage_write(a, 1, 0, 1, true) == 0 && stage_close(a, 1) == 0, "its writer ends");
	must(c, stage_read(b, 1, 0, 1) == 0 && stage_close(b, 1) == 0, "so does its reader");
	stage_wait(c, 5 * NSEC_SEC);
	must(c, inode_of(c, ino).kept, "it is kept");
	stage_cut_hints(c, b->n->id, true);
	stage_wait(c, 12 * NSEC_SEC);
	must(c, !inode_of(c, ino).fields.ino, "it is purged");
	stage_delay(c, MSG_TYPE_recall_ack, b->n->id, 0, NSEC_SEC);
	stage_cut_hints(c, b->n->id, false);
	stage_wait(c, 5 * NSEC_SEC);
	if (inode_of(c, held).holder != session)
		world_fail(&c->w, "S12: a purge has ended a session");
	stage_lift(c);
	set_trash(c, 0);
	stage_end(c);
}

static uint64_t listed(struct cluster *c, project_t member_of, size_t *n)
{
	LOCAL_ARENA(arena);
	struct admin_call call = {.ctx = stage_need_leader(c)->hint, .arena = &arena, .asker = member_of};
	struct trash_page page = {0};
	uint64_t sum = 0;

	trash_run_list(&call, &(struct trash_query){.path = ""}, &page);
	*n = page.entries.n;
	FOR_EACH_IN(entry, &page.entries)
		sum += entry->id;
	return sum;
}

static size_t omissions_listed(struct cluster *c, project_t member_of)
{
	LOCAL_ARENA(arena);
	struct admin_call call = {.ctx = stage_need_leader(c)->hint, .arena = &arena, .asker = member_of};
	struct omission_page page = {0};

	trash_run_omissions(&call, &(struct trash_query){.path = ""}, &page);
	return page.omissions.n;
}

void scenario_trash_projects(struct cluster *c)
{
	project_t project[3] = {0};
	struct client *a;
	uint64_t ino[3];
	size_t n;

	tenants_init(c);
	a = stage_start_at(c, 1);
	project[1] = tenants_create(c, "one", "");
	project[2] = tenants_create(c, "two", "");
	set_trash(c, 1000);
	for (unsigned k = 0; k < 3; k++) {
		must(c, stage_call(a, VOL_CREATE, project_root(project[k]), "link") == 0, "a link is made");
		ino[k] = a->req.attr.ino;
		must(c, stage_call(a, VOL_UNLINK, project_root(project[k]), "link") == 0, "and deleted");
	}
	stage_wait(c, 4 * NSEC_SEC);
	if (listed(c, project[1], &n) != ino[1] || listed(c, project[2], &n) != ino[2])
		world_fail(&c->w, "P11: a member's list has %zu entries, and not just its own", n);
	must(c, listed(c, 0, &n) && n == 3, "an administrator sees all");
	for (unsigned k = 0; k < 3; k++)
		undeleter_order(c, project[1], "trash-restore",
		                json_pack("{s:[I]}", "ids", (json_int_t)ino[k]));
	stage_wait(c, 2 * NSEC_SEC);
	for (unsigned k = 0; k < 3; k++)
		undeleter_order(c, project[2], "trash-purge",
		                json_pack("{s:[I], s:I}", "ids", (json_int_t)ino[k], "seen", INT64_MAX));
	stage_wait(c, 2 * NSEC_SEC);
	if (!inode_of(c, ino[0]).kept || inode_of(c, ino[1]).fields.nlink != 1 ||
	    inode_of(c, ino[2]).fields.ino)
		world_fail(&c->w, "P11: members' orders reach other projects, or not their own");
	if (omissions_listed(c, project[1]) != 0 || omissions_listed(c, project[2]) != 1 ||
	    omissions_listed(c, 0) != 1)
		world_fail(&c->w, "P11: a member sees the omissions of another project, or not its own");
	set_trash(c, 0);
	stage_end(c);
}
