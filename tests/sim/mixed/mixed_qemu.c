/* QEMU's locks in a mixed run: racers on the mounts of three sites, whose images are in the depot. */
#include "tests/sim/mixed/mixed.h"

#include <stdio.h>
#include <sys/stat.h>

#include "tests/sim/clients/racers.h"
#include "tests/sim/operators/restorer.h"
#include "tests/sim/scenarios/local/steps.h"

#define RACERS_MAX 4
#define IMAGES_MAX 2
#define END_MAX (40 * NSEC_SEC)
#define STARTS_MAX 20 /* at the end, half a second apart */

static struct race {
	unsigned racers, images;
	struct mount_image image[IMAGES_MAX];
	struct mount_qemu process[RACERS_MAX];
	struct racer racer[RACERS_MAX];
} race;

static unsigned draw(struct cluster *c, unsigned below)
{
	return (unsigned)random_below(&c->w.stream[STREAM_OPERATOR], below);
}

static void make_image(struct client *cl, struct mount_image *image)
{
	const struct span name = {(const uint8_t *)image->name, (uint32_t)strlen(image->name)};
	struct vol_req req = {.op = VOL_CREATE, .ino = cl->c->depot, .name = name, .mode = S_IFREG | 0644};

	must(cl->c, mixed_call(cl, req) == 0, "an image is made");
	image->ino = cl->req.attr.ino;
	req = (struct vol_req){.op = VOL_CLOSE, .ino = image->ino, .handle = cl->req.out_handle};
	must(cl->c, mixed_call(cl, req) == 0, "and closed");
	must(cl->c, mixed_call(cl, (struct vol_req){.op = VOL_SYNC, .ino = cl->c->depot}) == 0, "and synced");
}

void mixed_qemu_begin(struct cluster *c)
{
	struct client *maker;

	race = (struct race){0};
	if (!(c->shape.features & FEATURE(QEMU)))
		return;
	maker = stage_client(c, 1);
	race.racers = 2 + draw(c, RACERS_MAX - 1);
	race.images = draw(c, 4) ? 1 : IMAGES_MAX;
	for (unsigned i = 0; i < race.images; i++) {
		race.image[i].qcow2 = draw(c, 2);
		snprintf(race.image[i].name, sizeof(race.image[i].name), "qemu%u", i);
		make_image(maker, &race.image[i]);
	}
	for (unsigned i = 0, first = draw(c, 3); i < race.racers; i++) {
		mount_qemu_init(&race.process[i], c, 1 + (first + i) % 3, race.image, race.images);
		race.process[i].late_closes = 200;
		race.racer[i] = (struct racer){.q = &race.process[i], .did = QEMU_EXITS};
	}
}

void mixed_qemu_turn(void)
{
	for (unsigned i = 0; i < race.racers; i++)
		racer_turn(&race.racer[i]);
}

static bool all_idle(struct cluster *c UNUSED)
{
	for (unsigned i = 0; i < race.racers; i++)
		if (mount_qemu_busy(&race.process[i]) || mount_qemu_closing(&race.process[i]))
			return false;
	return true;
}

static void await_all(struct cluster *c)
{
	if (!cluster_wait(c, END_MAX, all_idle))
		world_fail(&c->w, "liveness: a QEMU on a mount hangs when all is well again");
	stage_stop_if_failed(c);
}

static void exit_all(struct cluster *c)
{
	await_all(c);
	for (unsigned i = 0; i < race.racers; i++)
		mount_qemu_begin(&race.process[i], QEMU_EXITS);
	await_all(c);
}

/* The restore has reported that, and the operator has deleted it. */
static bool an_image_is_unusable(const struct restorer *r)
{
	for (unsigned u = 0; r && u < r->unusables; u++)
		for (unsigned i = 0; i < race.images; i++)
			if (r->unusable[u].ino == race.image[i].ino)
				return true;
	return false;
}

/* Locks may be those of a session that has yet to expire, and the host's own session may be ending. */
static void start_alone(struct cluster *c, struct mount_qemu *last)
{
	for (unsigned starts = 1;; starts++) {
		int rc;

		mount_qemu_begin(last, QEMU_STARTS | QEMU_COMMITS);
		await_all(c);
		rc = last->rc;
		exit_all(c);
		if (rc == 0)
			return;
		if (starts == STARTS_MAX)
			world_fail(&c->w, "liveness: QEMU in site %u gets only %d when all is well again",
			           last->site, rc);
		stage_wait(c, 500 * NSEC_MSEC);
		stage_stop_if_failed(c);
	}
}

/* The second host ends a lease that began with a recovery, and so keeps moved blocks from being freed
 * (collect_moved.c). */
void mixed_qemu_end(struct cluster *c, const struct restorer *r)
{
	if (!race.racers)
		return;
	exit_all(c);
	for (unsigned i = 0; i < 2 && !an_image_is_unusable(r) && clients_have_room(c); i++)
		start_alone(c, &race.process[i]);
}
