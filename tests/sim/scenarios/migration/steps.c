#include "tests/sim/scenarios/migration/steps.h"

#include <stdio.h>

#include "hint-server/catalog/catalog.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/faults/faults.h"

#define PROCESSES_MAX 16
#define POLL (NSEC_MSEC / 10)

struct mount_image guest_images[QEMU_DISKS_MAX];
static struct mount_qemu processes[PROCESSES_MAX];
static unsigned processes_n;

void shape_migration(struct shape *s)
{
	shape_default_timers(s);
	s->old_programs = s->moves = s->nfs = s->projects = s->restarts = s->rests = false;
	s->follow = s->follow_writer = s->recover_after = 0;
	s->clients = s->drift_ppm = s->holds_max = s->requests_max = s->hold_after = 0;
}

void guest_need(struct cluster *c, bool ok, const char *what)
{
	stage_expect(c, ok, what);
	stage_stop_if_failed(c);
}

/* The leader hands over while the third voter is down. */
static void lead_from(struct cluster *c, unsigned site)
{
	for (unsigned tries = 0; !stage_leads(stage_hint(c, site)); tries++) {
		struct node *leader = stage_need_leader(c);
		const server_id_t third = cluster_hint_id(1 + 2 + 3 - site - leader->site);

		guest_need(c, tries < 10, "the leader moves");
		stage_crash(c, third, false);
		stage_wait(c, 2 * NSEC_SEC);
		hint_stepdown(leader->hint);
		node_after(leader);
		stage_wait(c, NSEC_SEC);
		stage_restart(c, third);
		stage_wait(c, 2 * NSEC_SEC);
	}
}

void guest_stage(struct cluster *c, bool qcow2, unsigned leader)
{
	struct client *maker = stage_start_at(c, 1);

	processes_n = 0;
	for (unsigned i = 0; i < QEMU_DISKS_MAX; i++) {
		guest_need(c, stage_make_other(maker, i) == 0, "an image is made");
		guest_images[i] = (struct mount_image){.ino = maker->req.ino, .qcow2 = qcow2};
		snprintf(guest_images[i].name, sizeof(guest_images[i].name), "other%u", i);
	}
	if (leader)
		lead_from(c, leader);
	stage_wait(c, 2 * NSEC_SEC);
}

struct mount_qemu *guest_new(struct cluster *c, unsigned site, unsigned disks)
{
	struct mount_qemu *q = &processes[processes_n++];

	CHECK(processes_n <= PROCESSES_MAX);
	mount_qemu_init(q, c, site, guest_images, disks);
	return q;
}

struct mount_qemu *guest_running(struct cluster *c, unsigned site, unsigned disks)
{
	struct mount_qemu *q = guest_new(c, site, disks);

	guest_must(q, QEMU_STARTS | QEMU_COMMITS, "a guest starts");
	return q;
}

int guest_finish(struct mount_qemu *q, nsec_t limit)
{
	struct cluster *c = q->c;
	const nsec_t until = c->w.now + limit;

	while (mount_qemu_busy(q) && c->w.now < until && !c->w.failed)
		stage_wait(c, POLL);
	stage_stop_if_failed(c);
	return mount_qemu_busy(q) ? -ETIMEDOUT : q->rc;
}

int guest_do(struct mount_qemu *q, unsigned steps)
{
	guest_need(q->c, !mount_qemu_busy(q), "the guest's last steps have ended");
	mount_qemu_begin(q, steps);
	return guest_finish(q, STAGE_OP_MAX);
}

void guest_must(struct mount_qemu *q, unsigned steps, const char *what)
{
	const int rc = guest_do(q, steps);

	if (rc)
		world_fail(&q->c->w, "scenario: %s: in site %u that gives %d", what, q->site, rc);
	stage_stop_if_failed(q->c);
}

nsec_t guest_switch_over(struct mount_qemu *source, struct mount_qemu *target)
{
	struct cluster *c = source->c;
	const nsec_t began = c->w.now;
	const unsigned disks = target->disks;

	guest_must(source, QEMU_GIVES_UP, "the source gives its disks up");
	if (!target->at_once)
		stage_wait(c, c->net.latency[source->site][target->site]);
	guest_must(target, QEMU_RESUMES, "M1: the target of a migration runs");
	target->disks = 1;
	guest_must(target, QEMU_COMMITS, "and commits");
	target->disks = disks;
	return c->w.now - began;
}

unsigned guest_locks(struct cluster *c, unsigned flavour)
{
	static struct catalog_lock lock[CATALOG_LOCKS_PER_FILE_MAX];
	struct catalog *catalog = stage_catalog(c);
	unsigned count = 0;

	guest_need(c, catalog != NULL, "a leader");
	for (unsigned i = 0; i < QEMU_DISKS_MAX; i++)
		for (unsigned n = catalog_locks(catalog, guest_images[i].ino, lock, ARRAY_LEN(lock)); n > 0;
		     n--)
			count += lock[n - 1].flavour == flavour;
	return count;
}

void guest_end(struct cluster *c)
{
	struct faults none = {.c = c};
	struct mount_qemu *last;

	stage_lift(c);
	faults_heal(&none);
	for (unsigned i = 0; i < processes_n; i++) {
		guest_need(c, guest_finish(&processes[i], 3 * STAGE_OP_MAX) != -ETIMEDOUT,
		           "liveness: QEMU's calls end");
		(void)guest_do(&processes[i], QEMU_EXITS);
	}
	for (unsigned site = 1; site <= 3; site++) {
		stage_wait(c, 2 * NSEC_SEC);
		last = guest_running(c, site, QEMU_DISKS_MAX);
		guest_must(last, QEMU_EXITS, "and exits");
	}
	stage_wait(c, 3 * NSEC_SEC);
	guest_need(c, !mount_qemu_closing(last) && guest_locks(c, LOCK_POSIX) + guest_locks(c, LOCK_TURN) == 0,
	           "no lock and no turn stays");
	stage_end(c);
}
