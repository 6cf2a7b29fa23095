/* How long it takes until many small files are whole again that a site missed writes of, or took no part in
 * the recovery of. All sites are 10 ms apart (there and back) and nothing else takes time, so that what is
 * done one after the other shows. */
#include "access-server/volume/volume.h"
#include "tests/sim/scenarios/scenarios.h"

#define HALF (5 * NSEC_MSEC)
#define MANY 200
#define HEALED_MAX (3500 * NSEC_MSEC) /* one after the other takes twice as long; who is late asks after 2 s */
#define USED_MAX (100 * NSEC_MSEC) /* of a file that others hold: names/distance.c */

void shape_healing(struct shape *s)
{
	shape_distance(s);
	s->requests_max = 0;
	s->follow = 0; /* nobody waits for a new leader */
	s->catalog_room = 1u << 20;
	s->think = NSEC_MSEC; /* there is much to read at the end */
}

/* In the catalog: they lag, or are to be recovered. */
static unsigned stale_files(struct cluster *c)
{
	unsigned n = 0;

	for (uint32_t file = 0; file < c->hist.files; file++)
		n += stage_lags(c, file);
	return n;
}

/* As `distcloud status` counts: those, and what lags of files that are held. */
static unsigned lagging(struct cluster *c)
{
	struct vol_stats s;
	unsigned n = stale_files(c);

	for (unsigned site = 1; site <= c->shape.sites; site++) {
		vol_get_stats(stage_access(c, site)->volume, &s);
		n += (unsigned)s.stale_blocks;
	}
	return n;
}

static void make_many(struct client *cl)
{
	struct cluster *c = cl->c;

	for (unsigned n = 0; n < MANY && !c->w.failed; n++)
		stage_expect(c, stage_make(cl) == 0 && stage_write(cl, c->hist.files - 1, 0, 1, true) == 0 &&
		             stage_close(cl, c->hist.files - 1) == 0, "a file");
}

/* Site 3 is away while site 1 makes many files. */
static void begin(struct cluster *c, struct client **a)
{
	stage_start(c);
	stage_distances(c, HALF);
	*a = stage_client(c, 1);
	simnet_cut_site(&c->net, 3, true);
	stage_wait(c, 3 * NSEC_SEC);
	make_many(*a);
	stage_wait(c, 2 * NSEC_SEC);
	stage_stop_if_failed(c);
}

static void give_back_all(struct client *cl)
{
	struct cluster *c = cl->c;

	vol_give_back(cl->n->volume);
	for (unsigned i = 0; i < 100 && !vol_gave_back(cl->n->volume); i++)
		stage_wait(c, 100 * NSEC_MSEC);
	stage_expect(c, stale_files(c) >= MANY && vol_gave_back(cl->n->volume), "files lag that nobody holds");
}

static bool healed(struct cluster *c)
{
	return stage_leader(c) && lagging(c) == 0;
}

static void heals(struct cluster *c, nsec_t begun)
{
	nsec_t took;

	while (!healed(c) && c->w.now < begun + 10 * HEALED_MAX && !c->w.failed)
		stage_wait(c, 10 * NSEC_MSEC);
	took = c->w.now - begun;
	world_trace(&c->w, "healing: took %.2f s", (double)took / NSEC_SEC);
	if (took > HEALED_MAX)
		world_fail(&c->w, "P8: %u files are whole again after %.2f s, not within %.2f s", MANY,
		           (double)took / NSEC_SEC, (double)HEALED_MAX / NSEC_SEC);
}

void scenario_heal_idle(struct cluster *c)
{
	struct client *a;

	begin(c, &a);
	give_back_all(a);
	simnet_cut_site(&c->net, 3, false);
	heals(c, c->w.now);
	stage_end(c);
}

/* Somebody uses them meanwhile, one after the other: he waits no longer than for a file that others hold. */
void scenario_heal_used(struct cluster *c)
{
	nsec_t begun, longest = 0, back;
	struct client *a, *b;
	uint32_t file;

	begin(c, &a);
	b = stage_client(c, 2);
	give_back_all(a);
	simnet_cut_site(&c->net, 3, false);
	back = c->w.now;
	for (file = c->hist.files - 1; !healed(c) && file > c->hist.files - MANY && !c->w.failed; file--) {
		stage_expect(c, stage_open(b, file) == 0, "open");
		begun = c->w.now;
		stage_expect(c, stage_write(b, file, 0, 1, true) == 0, "write");
		longest = MAX(longest, c->w.now - begun);
	}
	world_trace(&c->w, "healing: %u writes meanwhile, the longest %.1f ms", c->hist.files - file,
	            (double)longest / NSEC_MSEC);
	if (longest > USED_MAX)
		world_fail(&c->w, "P6: a write waits %.1f ms for repair", (double)longest / NSEC_MSEC);
	heals(c, back);
	stage_end(c);
}

/* The leases for the repair are granted, and only successors hear of them. Nobody else repairs a held file. */
void scenario_heal_killed(struct cluster *c)
{
	const struct stage_rule *grants;
	struct client *a;

	begin(c, &a);
	give_back_all(a);
	grants = stage_drop(c, MSG_TYPE_r_lease, 0, 0);
	simnet_cut_site(&c->net, 3, false);
	stage_await_hit(c, grants, 500, 10 * NSEC_MSEC);
	stage_expect(c, grants->hits > 0, "a grant is lost");
	for (unsigned site = 1; site <= c->shape.sites; site++)
		keeper_kill(stage_access(c, site));
	stage_lift(c);
	heals(c, c->w.now);
	stage_end(c);
}

/* All mounts die while they repair them. What each had under repair is recovered once it is back. */
void scenario_heal_dies(struct cluster *c)
{
	struct client *a;
	unsigned left;

	begin(c, &a);
	give_back_all(a);
	simnet_cut_site(&c->net, 3, false);
	for (unsigned i = 0; i < 4000 && (!stage_leader(c) || stale_files(c) > MANY - MANY / 8); i++)
		stage_wait(c, NSEC_MSEC);
	left = stale_files(c);
	for (unsigned site = 1; site <= c->shape.sites; site++)
		stage_crash(c, cluster_access_id(site), site % 2);
	stage_expect(c, left > MANY / 4 && left < MANY, "some are repaired");
	for (unsigned site = 1; site <= c->shape.sites; site++)
		stage_restart(c, cluster_access_id(site));
	stage_wait(c, 2 * c->shape.session_timeout);
	heals(c, c->w.now);
	stage_end(c);
}

/* The writer dies with the files that it holds: they are recovered and repaired once it is back without having
 * asked for them. */
void scenario_heal_dead(struct cluster *c)
{
	struct client *a;

	begin(c, &a);
	simnet_cut_site(&c->net, 3, false);
	stage_reboot(c, a->n->id, false);
	stage_wait(c, 2 * c->shape.session_timeout);
	heals(c, c->w.now);
	stage_end(c);
}

/* Site 1 is cut off with the files that it made. Site 2 reads them, and takes them over for that. */
void scenario_heal_taken(struct cluster *c)
{
	struct client *a, *b;

	stage_start(c);
	stage_distances(c, HALF);
	a = stage_client(c, 1);
	b = stage_client(c, 2);
	make_many(a);
	simnet_cut_site(&c->net, 1, true);
	for (uint32_t file = c->hist.files - MANY; file < c->hist.files; file++)
		stage_expect(c, stage_open(b, file) == 0 && stage_read(b, file, 0, 1) == 0 &&
		             stage_close(b, file) == 0, "read elsewhere");
	stage_expect(c, lagging(c) >= MANY, "site 1 lags");
	simnet_cut_site(&c->net, 1, false);
	heals(c, c->w.now);
	stage_end(c);
}
