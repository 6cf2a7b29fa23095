/* Trap A9: handles whose file was taken by another, with its locks. */
#include "tests/sim/scenarios/scenarios.h"

/* The holder is cut off with unflushed data, C takes the file. Every call on the old handle fails,
 * also the second flush; a new one works. */
void scenario_a9(struct cluster *c)
{
	struct client *a, *b;

	stage_begin(c, 1, &a, 3, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "first write");
	stage_cut_cores(c, 1, true);
	stage_expect(c, stage_write(a, 1, 0, 1, false) == 0, "second write");
	stage_cut_hints(c, cluster_access_id(1), true);
	stage_expect(c, stage_write(b, 1, 1, 1, true) == 0, "C writes");
	stage_cut_cores(c, 1, false);
	stage_cut_hints(c, cluster_access_id(1), false);
	stage_wait(c, 2 * NSEC_SEC);
	stage_sync(a, 1);
	stage_sync(a, 1);
	stage_read(a, 1, 0, 1);
	stage_write(a, 1, 2, 1, false);
	stage_sync(a, 1);
	stage_end(c);
}

/* A is cut off and its session ends; C takes another file for it, and perhaps this one. */
static void end_session(struct cluster *c, struct client *other, uint32_t file)
{
	stage_cut_hints(c, cluster_access_id(1), true);
	stage_expect(c, stage_write(other, file, 1, 1, true) == 0, "C takes a file of A's");
}

static void heal_session(struct cluster *c)
{
	stage_cut_hints(c, cluster_access_id(1), false);
	stage_wait(c, 2 * NSEC_SEC);
}

/* A machine is started again in site 3 while its ghost in site 1 has the file open with neither lease
 * nor lock: the ghost must not join. Who only reads goes on. */
void scenario_a9_ghost(struct cluster *c)
{
	struct client *a, *b, *reader;

	a = stage_start_at(c, 1);
	reader = stage_client(c, 1);
	b = stage_client(c, 3);
	reader->read_only = true;
	stage_expect(c, stage_open(a, 1) == 0 && stage_open(a, 2) == 0 && stage_open(reader, 1) == 0 &&
	             stage_open(b, 1) == 0 && stage_open(b, 2) == 0, "open");
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "first write");
	stage_expect(c, stage_write(b, 1, 2, 1, true) == 0, "the lease goes to C");
	stage_expect(c, stage_write(a, 2, 0, 1, true) == 0, "A has another file");
	end_session(c, b, 2);
	stage_expect(c, stage_write(b, 1, 1, 1, true) == 0, "write of the machine started again");
	heal_session(c);
	/* C had the lease all the time: nothing was given to another since. */
	stage_expect(c, stage_read(a, 1, 1, 1) == 0, "the handle is good");
	stage_expect(c, stage_write(a, 2, 3, 1, false) == -EIO && stage_close(a, 2) == 0 &&
	             stage_open(a, 2) == 0 && stage_write(a, 2, 4, 1, true) == 0, "again");
	end_session(c, b, 2);
	stage_expect(c, stage_write(b, 1, 1, 1, true) == 0, "second write of the machine");
	heal_session(c);
	stage_expect(c, stage_read(reader, 1, 1, 1) == 0, "a handle that only reads is good");
	stage_expect(c, stage_write(a, 1, 3, 1, false) == -EIO, "A9: the ghost writes");
	stage_expect(c, stage_sync(a, 1) == -EIO, "A9: the ghost syncs");
	stage_expect(c, stage_close(a, 1) == 0 && stage_open(a, 1) == 0 &&
	             stage_write(a, 1, 4, 1, true) == 0, "a new handle works");
	stage_end(c);
}

void shape_nfs(struct shape *s)
{
	shape_three_sites(s);
	s->nfs = true;
}

/* The ghost has no handle in the volume, but a file handle of NFS, which is good for ever: its access server
 * has to know that it wrote. */
void scenario_a9_nfs(struct cluster *c)
{
	struct client *ghost, *machine;

	ghost = stage_start_at(c, 1);
	client_nfs_new(ghost, false);
	machine = stage_client(c, 3);
	stage_expect(c, stage_open(ghost, 1) == 0 && stage_open(machine, 1) == 0, "open");
	stage_expect(c, stage_write(ghost, 1, 0, 1, true) == 0, "first write");
	end_session(c, machine, 1);
	heal_session(c);
	stage_expect(c, stage_write(ghost, 1, 3, 1, false) == -ESTALE, "A9: the ghost writes");
	stage_expect(c, stage_sync(ghost, 1) == -ESTALE && stage_read(ghost, 1, 1, 1) == -ESTALE,
	             "A9: or goes on");
	stage_expect(c, stage_write(machine, 1, 2, 1, true) == 0, "the machine writes");
	stage_expect(c, stage_write(ghost, 1, 3, 1, false) == -ESTALE, "A9: the ghost writes later");
	stage_expect(c, stage_close(ghost, 1) == 0 && stage_open(ghost, 1) == 0 &&
	             stage_write(ghost, 1, 4, 1, true) == 0, "whoever looks it up again goes on");
	stage_end(c);
}

/* The link of an NFS client is cut, and its access server notices. */
static void is_cut_off(struct cluster *c, struct client *cl)
{
	bool missed = false;

	client_nfs_cut(cl);
	stage_wait(c, VOL_TIMES_AHEAD);
	for (unsigned i = 0; i < 100 && !missed; i++) {
		stage_wait(c, 100 * NSEC_MSEC);
		missed = client_nfs_missed(cl);
	}
	stage_expect(c, missed, "its server notices");
	stage_wait(c, NSEC_SEC);
}

/* It goes on at the next site's server: who it is now. */
static struct client *comes_back(struct cluster *c, struct client *cl)
{
	client_nfs_goes_on(cl);
	return c->client[c->clients - 1];
}

static struct client *moves_on(struct cluster *c, struct client *cl)
{
	cl->dead = true;
	return comes_back(c, cl);
}

static bool is_v4(struct cluster *c)
{
	return world_between(&c->w, STREAM_FAULT, 0, 2) == 0;
}

/* With version 4 it cannot claim the file, and has none to write to. */
static bool is_refused(int rc)
{
	return rc == -ESTALE || rc == -EIO;
}

/* Two machines on one host, which is cut off. One of them is started elsewhere. The host comes back by an
 * access server that knew nothing of all that. */
void scenario_a9_moved_on(struct cluster *c)
{
	struct client *host, *other;

	host = stage_start_at(c, 1);
	client_nfs_new(host, is_v4(c));
	other = stage_client(c, 3);
	client_nfs_new(other, is_v4(c));
	stage_expect(c, stage_open(host, 1) == 0 && stage_open(host, 2) == 0, "open");
	stage_expect(c, stage_write(host, 1, 0, 1, true) == 0 && stage_write(host, 2, 0, 1, false) == 0,
	             "two machines write their disks");
	is_cut_off(c, host);
	stage_expect(c, stage_open(other, 1) == 0 && stage_write(other, 1, 1, 1, true) == 0,
	             "one is started elsewhere");
	host = comes_back(c, host);
	stage_expect(c, stage_write(host, 2, 3, 1, true) == 0, "A9: the other one goes on");
	stage_expect(c, is_refused(stage_write(host, 1, 3, 1, false)), "A9: the ghost writes");
	stage_expect(c, is_refused(stage_read(host, 1, 3, 1)), "A9: or reads");
	host = moves_on(c, host);
	stage_expect(c, is_refused(stage_write(host, 1, 3, 1, false)), "A9: or goes on at yet another server");
	(void)stage_close(host, 1);
	stage_expect(c, stage_open(host, 1) == 0 && stage_write(host, 1, 4, 1, true) == 0,
	             "whoever looks it up again goes on");
	if (!host->nfs->v4) { /* who claims nothing at its first server, where it is still known */
		host = moves_on(c, host);
		stage_expect(c, stage_write(host, 1, 5, 1, true) == 0 && stage_write(host, 2, 5, 1, true) == 0,
		             "A9: also when he moves on");
	}
	stage_end(c);
}

/* The link is back before anybody else needs the files: also what is written then refuses nobody. */
void scenario_a9_came_back(struct cluster *c)
{
	struct client *host, *other;

	host = stage_start_at(c, 1);
	client_nfs_new(host, is_v4(c));
	other = stage_client(c, 3);
	stage_expect(c, stage_open(host, 1) == 0 && stage_open(host, 2) == 0 && stage_open(other, 1) == 0,
	             "open");
	stage_expect(c, stage_write(host, 1, 0, 1, true) == 0 && stage_write(host, 2, 0, 1, true) == 0,
	             "write");
	is_cut_off(c, host);
	host = comes_back(c, host);
	stage_expect(c, stage_read(host, 2, 0, 1) == 0, "it is back, and reads something else");
	stage_expect(c, stage_write(other, 1, 1, 1, true) == 0, "another one begins to write");
	stage_expect(c, stage_write(host, 1, 2, 1, true) == 0, "A9: it is no ghost");
	stage_wait(c, NSEC_SEC);
	stage_expect(c, stage_write(host, 2, 2, 1, true) == 0, "it goes on");
	is_cut_off(c, host);
	client_nfs_found(host);
	stage_wait(c, NSEC_SEC);
	stage_expect(c, stage_open(other, 2) == 0 && stage_write(other, 2, 3, 1, true) == 0,
	             "so does the other one");
	stage_expect(c, stage_write(host, 2, 4, 1, true) == 0, "A9: it had answered before");
	stage_end(c);
}

/* Two clients share a file. One is idle while its server dies, and also later, when it is cut off: nobody has
 * taken the file from it. With version 4 they must have taken turns before. */
void scenario_a9_shared(struct cluster *c)
{
	struct client *idle, *other;

	idle = stage_start_at(c, 1);
	client_nfs_new(idle, is_v4(c));
	other = stage_client(c, 3);
	client_nfs_new(other, is_v4(c));
	stage_expect(c, stage_open(idle, 1) == 0 && stage_write(idle, 1, 0, 1, true) == 0, "it writes");
	if (idle->nfs->v4)
		stage_expect(c, stage_open(other, 1) == 0 && stage_write(other, 1, 1, 1, true) == 0 &&
		             stage_close(other, 1) == 0 && stage_write(idle, 1, 0, 1, true) == 0, "in turn");
	stage_crash(c, idle->n->id, true);
	idle = c->client[c->clients - 1];
	stage_wait(c, 10 * NSEC_SEC);
	stage_expect(c, stage_open(other, 1) == 0 && stage_write(other, 1, 1, 1, true) == 0, "so does another");
	stage_expect(c, stage_write(idle, 1, 2, 1, true) == 0, "A9: the first one is still there");
	stage_expect(c, stage_write(other, 1, 1, 1, true) == 0 && stage_write(idle, 1, 2, 1, true) == 0,
	             "they take turns");
	is_cut_off(c, idle);
	stage_expect(c, stage_write(other, 1, 1, 1, true) == 0, "the other one goes on");
	idle = comes_back(c, idle);
	stage_expect(c, stage_write(idle, 1, 2, 1, true) == 0, "A9: and so does the first one");
	stage_end(c);
}

/* The server of an NFS client dies: who it is now. */
static struct client *loses_server(struct cluster *c, const struct client *cl)
{
	stage_crash(c, cl->n->id, true);
	return c->client[c->clients - 1];
}

void scenario_a9_claims(struct cluster *c)
{
	struct client *a, *b;

	a = stage_start_at(c, 1);
	client_nfs_new(a, true);
	b = stage_client(c, 3);
	stage_expect(c, stage_open(a, 0) == 0 && stage_open(b, 0) == 0, "open");
	stage_expect(c, stage_lock(a, 0) == 0 && stage_write(a, 0, 0, 1, true) == 0, "A locks and writes");
	a = loses_server(c, a);
	stage_expect(c, stage_write(a, 0, 1, 1, true) == 0, "A goes on elsewhere");
	stage_expect(c, stage_lock(b, 0) == -EAGAIN, "P3: with its lock");
	a = loses_server(c, a);
	stage_begin_lock(b, 0);
	stage_expect(c, stage_finish(b, 20 * NSEC_SEC) == 0, "B locks after the dead server's session");
	stage_begin_write(a, 0, 2, 1, true);
	stage_expect(c, is_refused(stage_finish(a, 30 * NSEC_SEC)) && !a->locked, "P3: A has lost its lock");
	(void)stage_close(a, 0);
	stage_expect(c, stage_open(a, 0) == 0 && stage_lock(a, 0) == -EAGAIN, "P3: it is B's");
	stage_end(c);
}

/* B has the lock for a moment only, before A claims it. */
void scenario_a9_passed_on(struct cluster *c)
{
	struct client *a, *b;

	a = stage_start_at(c, 1);
	client_nfs_new(a, true);
	b = stage_client(c, 3);
	stage_expect(c, stage_open(a, 0) == 0 && stage_open(b, 0) == 0, "open");
	stage_expect(c, stage_lock(a, 0) == 0 && stage_write(a, 0, 0, 1, true) == 0, "A locks and writes");
	a = loses_server(c, a);
	stage_begin_lock(b, 0);
	stage_expect(c, stage_finish(b, 20 * NSEC_SEC) == 0, "B locks after the dead server's session");
	stage_expect(c, stage_close(b, 0) == 0, "B unlocks");
	stage_wait(c, 200 * NSEC_MSEC);
	stage_expect(c, stage_write(a, 0, 2, 1, true) == -ESTALE, "P3: A has lost its lock");
	stage_expect(c, stage_write(a, 0, 2, 1, true) == -ESTALE, "P3: and does not write without it");
	stage_expect(c, stage_close(a, 0) == 0 && stage_open(a, 0) == 0 && stage_lock(a, 0) == 0 &&
	             stage_write(a, 0, 2, 1, true) == 0, "A locks again");
	stage_end(c);
}

/* The same with a lock that goes to site 3. */
void scenario_a9_lock(struct cluster *c)
{
	struct client *a = stage_start_at(c, 1), *b = stage_client(c, 3);

	stage_expect(c, stage_open(a, 0) == 0 && stage_open(b, 0) == 0, "open");
	stage_expect(c, stage_lock(a, 0) == 0 && stage_write(a, 0, 0, 1, true) == 0, "A locks and writes");
	stage_expect(c, stage_lock(b, 0) == -EAGAIN, "C is refused");
	stage_cut_hints(c, cluster_access_id(1), true);
	stage_begin_sync(a, 0);
	stage_expect(c, stage_write(b, 0, 1, 1, true) == 0, "C takes the lease");
	stage_expect(c, stage_lock(b, 0) == 0, "C locks");
	stage_expect(c, stage_write(b, 0, 1, 1, true) == 0, "C writes");
	heal_session(c);
	stage_finish(a, NSEC_SEC);
	stage_expect(c, stage_write(a, 0, 2, 1, false) == -EIO, "A9: the ghost writes without its lock");
	stage_expect(c, stage_read(a, 0, 1, 1) == -EIO && stage_sync(a, 0) == -EIO, "A9: or goes on");
	stage_end(c);
}

/* A waits for a lock when it is cut off, and is granted it in its next session, before it hears that its
 * file was taken: it works no more under that lock, and others get it. `sealed`: it has a write to send
 * again, and a core server is the first to tell. */
static void lock_late(struct cluster *c, bool sealed)
{
	struct stage_rule *late, *reclaim;
	struct client *a = stage_start_at(c, 1), *b = stage_client(c, 3);

	stage_expect(c, stage_open(a, 0) == 0 && stage_open(b, 0) == 0, "open");
	stage_expect(c, stage_write(a, 0, 0, 1, true) == 0 && stage_lock(b, 0) == 0, "A writes, C locks");
	stage_cut_cores(c, 1, sealed);
	stage_expect(c, stage_write(a, 0, 0, 1, false) == 0, "A writes again");
	/* It hears of the refusal only when its session ends: so it asks again just then. */
	late = stage_delay(c, MSG_TYPE_r_status, 0, cluster_access_id(1),
	                   world_between(&c->w, STREAM_FAULT, 1800 * NSEC_MSEC, 2000 * NSEC_MSEC));
	late->times = 1;
	stage_begin_lock(a, 0);
	stage_wait(c, 100 * NSEC_MSEC);
	stage_cut_hints(c, cluster_access_id(1), true);
	stage_expect(c, stage_write(b, 0, 1, 1, true) == 0, "C takes the lease");
	stage_expect(c, stage_close(b, 0) == 0 && stage_open(b, 0) == 0, "C closes");
	reclaim = stage_delay(c, MSG_TYPE_op_reclaim, cluster_access_id(1), 0, 500 * NSEC_MSEC);
	stage_cut_hints(c, cluster_access_id(1), false);
	stage_await_hit(c, reclaim, 200, 10 * NSEC_MSEC);
	stage_cut_cores(c, 1, false);
	stage_wait(c, 2 * NSEC_SEC);
	stage_expect(c, stage_finish(a, 3 * NSEC_SEC) == -EIO, "A9: A's handle is lost");
	stage_wait(c, NSEC_SEC);
	stage_expect(c, stage_lock(b, 0) == 0, "C gets the lock");
	stage_end(c);
}

void scenario_a9_lock_late(struct cluster *c)
{
	lock_late(c, false);
}

void scenario_a9_lock_sealed(struct cluster *c)
{
	lock_late(c, true);
}

/* C only read while A was cut off with a buffered write: that must not come after what was read. */
static enum simnet_verdict not_the_size(void *ctx, struct node *from, struct node *to UNUSED,
                                        const struct msg *m, nsec_t *delay UNUSED)
{
	const bool drops = *(bool *)ctx && m->type == MSG_TYPE_write && from->id == cluster_access_id(1);

	return drops && m->write.block == BLOCK_ATTR ? SIMNET_DROP : SIMNET_PASS;
}

/* A durable write extends the file, and nobody is told so yet. A buffered one lands below the new size, and is
 * flushed. The size is not, so a recovery cuts that write off. */
void scenario_a9_below_new_size(struct cluster *c)
{
	static bool dropping;
	struct client *a, *b, *extends;

	stage_begin(c, 1, &a, 1, &extends);
	b = stage_client(c, 3);
	b->read_only = true;
	stage_expect(c, stage_open(b, 1) == 0 && stage_write(a, 1, 0, 1, true) == 0, "first write");
	dropping = true;
	simnet_add_hook(&c->net, &(struct simnet_hook){not_the_size, &dropping});
	stage_begin_write(extends, 1, 8, 1, true);
	stage_expect(c, stage_write(a, 1, 4, 1, false) == 0, "the buffered write");
	stage_wait(c, 100 * NSEC_MSEC);
	stage_cut_hints(c, cluster_access_id(1), true);
	stage_expect(c, stage_read(b, 1, 0, 1) == 0, "C reads");
	dropping = false;
	heal_session(c);
	stage_expect(c, stage_finish(extends, STAGE_OP_MAX) != -ETIMEDOUT, "the durable write ends");
	stage_expect(c, stage_sync(a, 1) == -EIO, "A9: the write that was cut off is hidden");
	stage_end(c);
}

void scenario_a9_reader(struct cluster *c)
{
	struct client *a, *b;

	stage_begin(c, 1, &a, 3, &b);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "first write");
	stage_cut_cores(c, 1, true);
	stage_expect(c, stage_write(a, 1, 0, 1, false) == 0, "second write");
	stage_cut_hints(c, cluster_access_id(1), true);
	stage_expect(c, stage_read(b, 1, 0, 1) == 0, "C reads");
	stage_cut_cores(c, 1, false);
	heal_session(c);
	stage_expect(c, stage_sync(a, 1) == -EIO, "A9: the dropped write is hidden");
	stage_expect(c, stage_read(b, 1, 0, 1) == 0, "C reads again");
	stage_end(c);
}

/* C only read, and A had given the file back for it. A did not hear that this was taken, and its session ends
 * since C wants something else: nothing of this file is lost. A virtual machine would see its disk fail. */
void scenario_a9_released(struct cluster *c)
{
	struct client *a, *b;

	stage_begin(c, 1, &a, 3, &b);
	stage_expect(c, stage_open(a, 2) == 0 && stage_open(b, 2) == 0, "open another");
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0 && stage_write(a, 2, 0, 1, true) == 0, "A writes");
	stage_drop(c, MSG_TYPE_r_status, 0, cluster_access_id(1));
	stage_expect(c, stage_read(b, 1, 0, 1) == 0, "C reads");
	end_session(c, b, 2);
	stage_lift(c);
	heal_session(c);
	stage_expect(c, stage_write(a, 2, 3, 1, false) == -EIO, "the file that C took is lost");
	stage_expect(c, stage_write(a, 1, 1, 1, true) == 0, "the one it read is not");
	stage_expect(c, stage_read(b, 1, 1, 1) == 0, "C reads again");
	stage_end(c);
}
