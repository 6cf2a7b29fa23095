/* QEMU's locks at random: migrations that have to succeed, and races through faults that only one may win. */
#include "common/wire/external/qemu_locks.h"
#include "tests/sim/clients/racers.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/scenarios/migration/steps.h"

#define RACERS 5
#define RACE_FOR (20 * NSEC_SEC)
#define RACE_FAULTS (FAULT_CRASH | FAULT_SITE | FAULT_CUT | FAULT_PAUSE | FAULT_PACKETS | FAULT_SLOW)

static unsigned draw(struct cluster *c, unsigned below)
{
	return (unsigned)random_below(&c->w.stream[STREAM_OPERATOR], below);
}

/* One run in four has a level without turns. */
void shape_migrations(struct shape *s)
{
	shape_migration(s);
	s->old_programs = s->previous = s->seed % 4 == 1;
	shape_begin_below(s, LEVEL_TURNS);
	s->wan_ms_max = 50;
	s->regions = true;
}

void scenario_migrations(struct cluster *c)
{
	const unsigned disks = 1 + draw(c, QEMU_DISKS_MAX);
	struct mount_qemu *host[3];
	unsigned at = 0;

	guest_stage(c, draw(c, 3), 1 + draw(c, 3));
	for (unsigned i = 0; i < ARRAY_LEN(host); i++) {
		host[i] = guest_new(c, 1 + i, disks);
		host[i]->late_closes = 200;
		host[i]->at_once = draw(c, 2);
	}
	guest_must(host[0], QEMU_STARTS | QEMU_COMMITS, "a guest starts");
	c->net.faults.loss_permille = draw(c, 2) * 10;
	for (unsigned i = 0; i < 12; i++) {
		const unsigned to = (at + 1 + draw(c, 2)) % 3;

		guest_must(host[to], QEMU_OPENS, "the target waits");
		guest_must(host[at], QEMU_COMMITS, "the source goes on meanwhile");
		if (draw(c, 4)) {
			(void)guest_switch_over(host[at], host[to]);
			guest_must(host[at], QEMU_EXITS, "the source exits");
			at = to;
			continue;
		}
		guest_must(host[at], QEMU_GIVES_UP, "the source gives its disks up");
		if (draw(c, 2))
			guest_must(host[to], QEMU_RESUMES, "the target takes them");
		guest_must(host[to], QEMU_EXITS, "and is killed");
		guest_must(host[at], QEMU_RESUMES | QEMU_COMMITS,
		           "M1: the source of a cancelled migration goes on");
	}
	guest_end(c);
}

/* --- races --- */

void shape_lock_race(struct shape *s)
{
	shape_migrations(s);
	s->old_programs = s->previous = s->seed % 8 == 1;
	s->session_timeout = NSEC_SEC;
	s->shared_timeout = 500 * NSEC_MSEC;
	s->wan_ms_max = 2 + (unsigned)(s->seed % 29);
	s->follow = s->seed % 3 == 0 ? NSEC_SEC : 0;
	s->restarts = s->seed % 5 != 0;
}

/* With fewer rivals a guest wins more often, and with a turn. */
void scenario_lock_race(struct cluster *c)
{
	const unsigned racers = 3 + draw(c, RACERS - 2), disks = 1 + draw(c, 2);
	static struct faults faults; /* its events outlast a schedule that stops */
	struct racer racer[RACERS];
	nsec_t end;

	guest_stage(c, draw(c, 2), c->shape.follow ? 0 : 1 + draw(c, 3));
	for (unsigned i = 0; i < racers; i++) {
		racer[i] = (struct racer){.q = guest_new(c, 1 + i % 3, disks), .did = QEMU_EXITS};
		racer[i].q->late_closes = 200;
	}
	faults_start(&faults, c, faults_draw(c, RACE_FAULTS));
	for (end = c->w.now + RACE_FOR; c->w.now < end; stage_stop_if_failed(c)) {
		for (unsigned i = 0; i < racers; i++)
			racer_turn(&racer[i]);
		stage_wait(c, 2 * NSEC_MSEC);
	}
	faults_heal(&faults);
	guest_end(c);
}
