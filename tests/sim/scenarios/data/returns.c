/* Trap A9: which clients go on when they return, by what others did meanwhile. Each story is told in three
 * ways: of a mount that is cut off, of an NFS client whose access server is, and of one whose access server
 * dies. */
#include "tests/sim/scenarios/scenarios.h"

enum way { MOUNT, NFS_CUT, NFS_DIES };

/* The old host is in site 1, everybody else in site 3. */
struct story {
	struct cluster *c;
	enum way way;
	struct client *host;
	uint32_t file;
	bool unlocked; /* the old host takes no locks */
};

#define SPARE 0 /* a file that the old host's server holds: who writes it ends that server's session */

void shape_returns(struct shape *s)
{
	shape_nfs(s);
	s->old_programs = s->upgrade = false;
	s->clients = s->lists = 0; /* none come with a server that starts again */
}

void shape_sharers(struct shape *s)
{
	shape_returns(s);
	s->turn = 160 * NSEC_SEC; /* a file counts as shared for a quarter of that */
}

static void expect(const struct story *s, bool ok, const char *what)
{
	static const char *const way[] = {"mount", "NFS, cut off", "NFS, server dies"};

	if (!ok)
		world_fail(&s->c->w, "A9 (%s): %s", way[s->way], what);
}

static struct client *opens(const struct story *s, unsigned site, bool nfs, bool read_only)
{
	struct client *cl = stage_client(s->c, site);

	cl->read_only = read_only;
	if (nfs)
		client_nfs_new(cl, true);
	stage_expect(s->c, stage_open(cl, s->file) == 0, "open");
	return cl;
}

/* By NFS or on a mount. */
static struct client *other_opens(const struct story *s, bool read_only)
{
	return opens(s, 3, world_between(&s->c->w, STREAM_FAULT, 0, 2) == 0, read_only);
}

static void writes_spare(struct cluster *c, unsigned site)
{
	struct client *cl = stage_client(c, site);

	stage_expect(c, stage_open(cl, SPARE) == 0 && stage_write(cl, SPARE, 0, 1, true) == 0 &&
	             stage_close(cl, SPARE) == 0, "the spare file is written");
}

/* As QEMU does: a read lock, whether it writes or not. */
static void host_starts(struct story *s, bool read_only)
{
	s->host = opens(s, 1, s->way != MOUNT, read_only);
	stage_expect(s->c, (s->unlocked || stage_read_lock(s->host, s->file) == 0) &&
	             stage_read(s->host, s->file, 0, 1) == 0 &&
	             (read_only || stage_write(s->host, s->file, 0, 1, true) == 0), "the machine starts");
	writes_spare(s->c, 1);
}

static void cut_site(struct cluster *c, bool cut)
{
	stage_cut_hints(c, cluster_access_id(1), cut);
	stage_cut_cores(c, 1, cut);
}

static void host_leaves(struct story *s)
{
	if (s->way == NFS_DIES) {
		stage_crash(s->c, cluster_access_id(1), true);
		s->host = s->c->client[s->c->clients - 1];
	} else {
		cut_site(s->c, true);
	}
}

static void session_ends(struct story *s)
{
	host_leaves(s);
	writes_spare(s->c, 3);
}

static void host_starts_and_leaves(struct story *s, bool read_only)
{
	host_starts(s, read_only);
	session_ends(s);
}

static void host_returns(struct story *s)
{
	if (s->way == NFS_DIES)
		stage_restart(s->c, cluster_access_id(1));
	else
		cut_site(s->c, false);
	stage_wait(s->c, 2 * NSEC_SEC);
}

static bool is_fenced(int rc)
{
	return rc == -EIO || rc == -ESTALE;
}

static void host_is_fenced(struct story *s, const char *what)
{
	host_returns(s);
	expect(s, is_fenced(s->host->read_only ? stage_read(s->host, s->file, 0, 1)
	                                       : stage_write(s->host, s->file, 1, 1, true)), what);
	(void)stage_close(s->host, s->file);
}

static void closes(const struct story *s, struct client *cl)
{
	stage_expect(s->c, stage_close(cl, s->file) == 0, "close");
	stage_wait(s->c, 200 * NSEC_MSEC); /* its locks go in the background */
}

static void tell(struct cluster *c, void (*story)(struct story *s))
{
	stage_start(c);
	for (enum way way = MOUNT; way <= NFS_DIES && !c->w.failed; way++) {
		struct story s = {c, way, NULL, 1, false};

		story(&s);
		stage_wait(c, 200 * NSEC_MSEC);
	}
	stage_end(c);
}

/* --- a writer is fenced --- */

static void written(struct story *s)
{
	struct client *other;

	host_starts_and_leaves(s, false);
	other = other_opens(s, false);
	stage_expect(s->c, stage_stat(other, s->file, false) == 0, "a look recovers the file");
	stage_expect(s->c, stage_write(other, s->file, 2, 1, true) == 0, "and then it is written");
	closes(s, other);
	host_is_fenced(s, "the old host writes after the new one");
}

void scenario_a9_written(struct cluster *c)
{
	tell(c, written);
}

static void paused(struct story *s)
{
	struct client *other;

	host_starts_and_leaves(s, false);
	other = other_opens(s, false);
	stage_expect(s->c, stage_read_lock(other, s->file) == 0, "a second machine starts paused");
	host_is_fenced(s, "the old host writes beside a paused machine");
	expect(s, stage_write(other, s->file, 2, 1, true) == 0, "the new machine cannot write");
	closes(s, other);
}

void scenario_a9_paused(struct cluster *c)
{
	tell(c, paused);
}

static void read_by_writer(struct story *s)
{
	struct client *backup, *other;

	host_starts_and_leaves(s, false);
	backup = opens(s, 2, false, true);
	stage_expect(s->c, stage_read(backup, s->file, 0, 1) == 0, "a backup recovers the file");
	closes(s, backup);
	other = other_opens(s, false);
	stage_expect(s->c, stage_read(other, s->file, 0, 1) == 0, "a machine without locks reads it");
	host_is_fenced(s, "the old host writes what another machine has cached");
	closes(s, other);
}

void scenario_a9_read_by_writer(struct cluster *c)
{
	tell(c, read_by_writer);
}

/* A look recovers a file while the host has acknowledged a write, or a truncate, that is not flushed. */
static void unflushed(struct story *s)
{
	struct client *reader, *other;

	if (s->way == NFS_DIES)
		return; /* the client sends its unstable writes again */
	for (unsigned truncates = 0; truncates < 2; truncates++) {
		host_starts(s, false);
		reader = opens(s, 1, false, true);
		stage_expect(s->c, stage_stat(reader, s->file, false) == 0, "its attributes are cached");
		host_leaves(s);
		stage_expect(s->c, (truncates && s->way == MOUNT ? stage_truncate(s->host, s->file, 40)
		                    : stage_write(s->host, s->file, 0, 1, false)) == 0, "it is acknowledged");
		other = other_opens(s, true);
		stage_expect(s->c, stage_read(other, s->file, 0, 1) == 0, "a backup reads");
		host_is_fenced(s, "the old host goes on without what it had written");
		expect(s, stage_read(reader, s->file, 0, 1) == 0, "a reader without a lock is fenced");
		expect(s, stage_sync(reader, s->file) == -EIO, "its fsync hides the loss");
		closes(s, reader);
		closes(s, other);
	}
}

void scenario_a9_unflushed(struct cluster *c)
{
	tell(c, unflushed);
}

/* Another client of the old host's server wrote the file before, and now only reads it. */
static void former_writer(struct story *s)
{
	struct client *reader, *other;

	if (s->way == NFS_DIES)
		return;
	reader = opens(s, 1, s->way == NFS_CUT, false);
	stage_expect(s->c, stage_write(reader, s->file, 0, 1, true) == 0, "it writes");
	closes(s, reader);
	reader->read_only = true;
	stage_expect(s->c, stage_open(reader, s->file) == 0, "it opens the file to read");
	host_starts_and_leaves(s, false);
	other = other_opens(s, false);
	stage_expect(s->c, stage_write(other, s->file, 2, 1, true) == 0, "the file is taken");
	closes(s, other);
	host_is_fenced(s, "the old host writes after the new one");
	expect(s, stage_read(reader, s->file, 0, 1) == 0, "a reader without a lock is fenced");
	closes(s, reader);
}

void scenario_a9_former_writer(struct cluster *c)
{
	tell(c, former_writer);
}

/* --- a writer goes on --- */

/* The second time a durable write is under way when the site is cut off. */
static void looked_at(struct story *s)
{
	struct client *other;

	host_starts(s, false);
	for (unsigned busy = 0; busy < (s->way == NFS_DIES ? 1u : 2u); busy++) {
		host_leaves(s);
		if (busy)
			stage_begin_write(s->host, s->file, 3, 1, true);
		other = other_opens(s, true);
		stage_expect(s->c, stage_stat(other, s->file, false) == 0 &&
		             stage_read_lock(other, s->file) == 0 && stage_read(other, s->file, 0, 1) == 0,
		             "ls -l, and a backup");
		closes(s, other);
		host_returns(s);
		expect(s, !busy || stage_finish(s->host, STAGE_OP_MAX) == 0,
		       "a look fails a write that waited");
		expect(s,
		       stage_write(s->host, s->file, 1, 1, true) == 0 &&
		               stage_read(s->host, s->file, 3, 1) == 0,
		       "a look fences a synced disk");
		other = other_opens(s, false);
		expect(s, s->unlocked || stage_lock(other, s->file) == -EAGAIN, "the host has lost its lock");
		closes(s, other);
	}
	closes(s, s->host);
}

void scenario_a9_looked_at(struct cluster *c)
{
	tell(c, looked_at);
}

/* --- the same without locks --- */

static void unlocked(struct story *s)
{
	static void (*const story[])(struct story *s) = {written, paused, read_by_writer, looked_at};

	s->unlocked = true;
	for (unsigned i = 0; i < ARRAY_LEN(story) && s->way != MOUNT && !s->c->w.failed; i++)
		story[i](s);
}

void scenario_a9_unlocked(struct cluster *c)
{
	tell(c, unlocked);
}

static bool writes(const struct story *s, struct client *cl)
{
	return stage_write(cl, s->file, cl->id % 4, 1, true) == 0;
}

/* Its access server lives, and the rival begins before the lease of the old host expires, or after. */
void scenario_a9_unlocked_silent(struct cluster *c)
{
	stage_start(c);
	for (unsigned i = 0; i < 4 && !c->w.failed; i++) {
		struct story s = {c, NFS_CUT, NULL, 1, true};
		const bool early = i & 1, moves = i & 2;
		struct client *other;

		host_starts(&s, false);
		client_nfs_cut(s.host);
		stage_wait(c, (early ? 1 : 33) * NSEC_SEC);
		other = other_opens(&s, false);
		stage_expect(c, writes(&s, other), "the machine is started elsewhere");
		stage_wait(c, (early && !moves ? 33 : 1) * NSEC_SEC);
		if (moves) {
			client_nfs_goes_on(s.host);
			s.host = c->client[c->clients - 1];
		} else {
			client_nfs_found(s.host);
		}
		expect(&s, is_fenced(stage_write(s.host, s.file, 1, 1, true)), "the old host writes");
		(void)stage_close(s.host, s.file);
		closes(&s, other);
	}
	stage_end(c);
}

/* The host takes turns with another writer, or is heard after that one has written. When that was long ago, it
 * writes alone again. */
void scenario_a9_sharers(struct cluster *c)
{
	enum { TURNS, SAME_SERVER, IDLE, LONG_AGO };

	stage_start(c);
	for (unsigned i = TURNS; i <= LONG_AGO && !c->w.failed; i++) {
		struct story s = {c, NFS_DIES, NULL, 1, true};
		struct client *other;

		host_starts(&s, false);
		other = i == SAME_SERVER ? opens(&s, 1, true, false) : other_opens(&s, false);
		stage_expect(c, writes(&s, other) && (i == IDLE || writes(&s, s.host)), "both write");
		closes(&s, other);
		other->dead = true; /* only the host goes on when their server dies */
		for (unsigned k = 0; k < (i == IDLE ? 2u : i == LONG_AGO ? 3u : 0u); k++) {
			stage_wait(c, 12 * NSEC_SEC);
			stage_expect(c, stage_stat(s.host, s.file, false) == 0, "the host is heard");
		}
		stage_wait(c, i < IDLE ? 0 : 2 * NSEC_SEC);
		session_ends(&s);
		other = other_opens(&s, false);
		stage_expect(c, writes(&s, other), "the other one goes on");
		host_returns(&s);
		expect(&s, writes(&s, s.host) == (i != LONG_AGO),
		       i == LONG_AGO ? "a file is shared for ever" : "a client that shares it is refused");
		(void)stage_close(s.host, s.file);
		closes(&s, other);
	}
	stage_end(c);
}

/* --- a template --- */

/* Another client of the old host's server reads the file under a lock, and the writer loses it to a lock. */
static void beside_writer(struct story *s)
{
	struct client *reader, *other;

	if (s->way == NFS_DIES)
		return;
	reader = opens(s, 1, s->way == NFS_CUT, true);
	stage_expect(s->c, stage_read_lock(reader, s->file) == 0, "it locks");
	host_starts_and_leaves(s, false);
	other = other_opens(s, false);
	stage_expect(s->c, stage_read_lock(other, s->file) == 0, "a second machine starts paused");
	host_is_fenced(s, "the old host writes beside a paused machine");
	expect(s, stage_read(reader, s->file, 0, 1) == 0, "a reader with a lock is fenced with the writer");
	closes(s, other);
	other = other_opens(s, false);
	expect(s, stage_lock(other, s->file) == -EAGAIN, "the reader has lost its lock");
	closes(s, other);
	closes(s, reader);
}

void scenario_a9_beside_writer(struct cluster *c)
{
	tell(c, beside_writer);
}

static void clone_starts(struct story *s)
{
	struct client *clone, *other;

	host_starts_and_leaves(s, true);
	clone = other_opens(s, true);
	other = other_opens(s, false);
	stage_expect(s->c, stage_read_lock(clone, s->file) == 0 && stage_read(clone, s->file, 0, 1) == 0 &&
	             stage_read(other, s->file, 0, 1) == 0, "a clone starts elsewhere, and a writer reads");
	host_returns(s);
	expect(s, stage_read(s->host, s->file, 0, 1) == 0, "a clone elsewhere takes the template away");
	closes(s, clone);
	expect(s, stage_lock(other, s->file) == -EAGAIN, "the host has lost its lock");
	closes(s, other);
	closes(s, s->host);
}

void scenario_a9_template(struct cluster *c)
{
	tell(c, clone_starts);
}

static void template_taken(struct story *s)
{
	for (unsigned writes = 0; writes < 2; writes++) {
		struct client *other, *reader;

		host_starts(s, true);
		reader = s->way == NFS_DIES ? NULL : opens(s, 1, s->way == NFS_CUT, true);
		session_ends(s);
		other = other_opens(s, false);
		stage_expect(s->c, (writes ? stage_write(other, s->file, 0, 1, true)
		                           : stage_lock(other, s->file)) == 0, "the template is taken");
		closes(s, other);
		host_is_fenced(s, writes ? "a clone reads a changed template" : "a lock was passed on");
		expect(s, !reader || stage_read(reader, s->file, 0, 1) == 0,
		       "a reader without a lock is fenced");
	}
}

void scenario_a9_template_taken(struct cluster *c)
{
	tell(c, template_taken);
}
