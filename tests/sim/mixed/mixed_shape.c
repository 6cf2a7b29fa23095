/* What a mixed run has. One feature changes the draw of another only where it needs that one. */
#include "tests/sim/mixed/mixed.h"

#include "tests/sim/operators/classing.h"
#include "tests/sim/operators/shapes.h"
#include "tests/support/chance.h"

#define HAS(s, name) (((s)->features & FEATURE(name)) != 0)

#define COLD_FIRST_SEED 1000454000u /* the kept seeds below it stay the same runs */
#define TWO_DISKS_FIRST_SEED 1000610000u
#define DATA_SYNCS_FIRST_SEED 1000616000u
#define RELAYS_FIRST_SEED 1000980000u

static unsigned below(struct random *r, unsigned n)
{
	return (unsigned)random_below(r, n);
}

static bool one_in(struct random *r, unsigned n)
{
	return below(r, n) == 0;
}

bool mixed_is(const struct run_options *o)
{
	return o->seed >= MIXED_FIRST_SEED && !o->scenario && !o->sites && !o->lasting && !o->hostile &&
	       !o->dense;
}

static uint64_t draw_features(struct random *r, const struct run_options *o)
{
	static const unsigned per_mille[] = {
#define X(name, text, runs) runs,
		FEATURE_LIST(X)
#undef X
	};
	uint64_t features = o->nfs * FEATURE(NFS) | o->lists * FEATURE(LISTS) | o->shapes * FEATURE(SMALL) |
	                    o->backups * FEATURE(LEASELESS) | o->restarts * FEATURE(RESTARTS) |
	                    o->upgrade * FEATURE(UPGRADE) | o->votes * FEATURE(VOTES) |
	                    o->projects * FEATURE(PROJECTS) | o->local * FEATURE(LOCAL) |
	                    o->snapshots * (FEATURE(SNAPSHOTS) | FEATURE(CLONES));
	struct random own;

	random_seed(&own, o->seed ^ 0x4eb01d); /* a kept seed without these features stays the same run */
	for (unsigned i = 0; i < FEATURES; i++)
		features |= (uint64_t)random_chance(i < FEATURE_REBUILD ? r : &own, per_mille[i]) << i;
	if (features & FEATURE(COMPRESSION))
		features |= FEATURE(LINKS);
	if (o->seed < COLD_FIRST_SEED)
		features &= ~(FEATURE(COLD) | FEATURE(STATS));
	if (o->seed < TWO_DISKS_FIRST_SEED)
		features &= ~FEATURE(TWO_DISKS);
	if (o->seed < RELAYS_FIRST_SEED)
		features &= ~FEATURE(RELAYS);
	return features;
}

/* Limits and times that are met seldom at their real values. */
static void draw_settings(struct shape *s, struct random *r)
{
	s->shared_timeout = 500 * NSEC_MSEC;
	s->lone_writers = one_in(r, 8);
	s->session_timeout = (s->lone_writers || HAS(s, TAKEOVER) || one_in(r, 2) ? 1 : 2) * NSEC_SEC;
	s->recover_after = below(r, 2) * NSEC_SEC;
	s->follow = one_in(r, 4) * NSEC_SEC;
	s->follow_writer = below(r, 2) * NSEC_SEC;
	s->backlog_bytes = one_in(r, 3) ? PAGE_BYTES << below(r, 5) : 0;
	s->disk_bytes = 64u << 20;
	s->requests_max = one_in(r, 4) * 6;
	s->holds_max = one_in(r, 7) * 16;
	s->exceptions_max = one_in(r, 3) * 2;
	s->hold_after = !one_in(r, 4);
	s->hold_rest = s->hold_after * NSEC_MSEC;
	s->load_max = one_in(r, 8) * 2;
	s->rests = one_in(r, 5);
	s->reports = one_in(r, 16);
	s->drift_ppm = below(r, 2) * 20000;
	s->wan_ms_max = 1 + below(r, one_in(r, 2) ? 10 : 50);
}

static void draw_servers(struct shape *s, struct random *r, bool rooms)
{
	s->sites = !one_in(r, 4) ? 3 : HAS(s, LINKS) ? 4 : 4 + below(r, 2);
	s->cores_per_site = one_in(r, 3) || (HAS(s, MOVES) && s->sites == 3) || HAS(s, REBUILD) ? 2 : 1;
	s->hints = s->sites == 5 && one_in(r, 2) ? 5 : 3;
	s->go_on = true;
	if (HAS(s, SMALL))
		shapes_draw(s, &(struct run_options){.seed = s->seed, .shapes = true, .rooms = rooms});
	s->moves = HAS(s, MOVES);
	s->added = s->moves && !s->small && one_in(r, 2);
	s->rebalance_after = s->moves || s->small || HAS(s, REBUILD) ? NSEC_SEC : 0;
	s->spares = HAS(s, VOTES) * 6;
	s->hints = HAS(s, VOTES) && one_in(r, 4) ? 1 : s->hints;
	s->upgrade = s->old_programs = HAS(s, UPGRADE);
	s->previous = s->upgrade && (s->small || HAS(s, PROJECTS) || HAS(s, RESTORE) || !one_in(r, 3));
	s->earlier = shape_draw_earlier(s->seed);
	s->projects = HAS(s, PROJECTS);
	s->members = s->projects;
	s->restarts = HAS(s, RESTARTS);
	s->notes = HAS(s, RESTORE);
	s->seek_ns = HAS(s, SEEKING) * (nsec_t)(1 + s->seed / 3 % 8) * NSEC_MSEC;
	s->data_apart = HAS(s, TWO_DISKS);
	s->cold_ns = HAS(s, COLD) ? shape_cold_ns(s->seed) : 0;
	s->disk_left = HAS(s, FULL) * (2u << 20);
	s->full_sites = !HAS(s, FULL) ? 0 : one_in(r, 3) ? ~(1u << 3) : UINT32_MAX;
}

static void draw_clients(struct shape *s, struct random *r)
{
	s->think = (10 + below(r, 60)) * NSEC_MSEC;
	s->nfs = HAS(s, NFS);
	s->nbd = HAS(s, NBD);
	s->clients = (unsigned)(HAS(s, MOUNT) + s->nfs);
	s->turn = s->nfs * below(r, 2) * NSEC_SEC;
	s->appends = HAS(s, MOUNT) && one_in(r, 3);
	s->locks = HAS(s, LOCKS);
	s->names = HAS(s, NAMES);
	s->nameless = one_in(r, 4);
	s->name_dirs = one_in(r, 7);
	s->names_turn = below(r, 2) * 1500 * NSEC_MSEC;
	s->lists = HAS(s, LISTS);
	s->long_names = s->lists && one_in(r, 2);
	s->snapshots = HAS(s, SNAPSHOTS) || HAS(s, CLONES);
	s->clone_thirds = !HAS(s, CLONES) ? 0 : HAS(s, SNAPSHOTS) ? 1 : 3;
	s->local_files = HAS(s, LOCAL) && one_in(r, 2);
	s->guest = HAS(s, TAKEOVER) || (HAS(s, LOCAL) && (!s->local_files || one_in(r, 4)));
	s->looking_site = HAS(s, LEASELESS) || one_in(r, 8) ? 2 : 0;
	s->scans = HAS(s, AHEAD);
	s->look_bytes = s->seeks = HAS(s, LEASELESS);
	s->clients = MAX(s->clients, s->look_bytes);
	/* Both need a file that one site keeps for a while. */
	s->writing_site = (s->local_files || HAS(s, LEASELESS)) && !one_in(r, 4);
	s->stats = HAS(s, STATS);
	s->only_stats_from = s->stats ? 2 + below(r, 3) : 0;
}

void mixed_shape(struct shape *s, const struct run_options *o)
{
	struct random r;

	random_seed(&r, o->seed ^ 0x313ed);
	*s = (struct shape){.seed = o->seed, .mixed = true};
	s->features = draw_features(&r, o);
	draw_settings(s, &r);
	draw_servers(s, &r, o->rooms);
	draw_clients(s, &r);
	classing_draw(s, o);
	s->features |= s->rooms * FEATURE(FOUR) | s->classes * FEATURE(CLASSES);
	s->faults_for = (HAS(s, TAKEOVER) || s->lone_writers ? 5 : 2 + below(&r, 2)) * NSEC_SEC +
	                below(&r, 2000) * NSEC_MSEC;
	s->data_syncs = o->seed >= DATA_SYNCS_FIRST_SEED && !one_in(&r, 3);
	if (HAS(s, RELAYS))
		s->relay_bytes = one_in(&r, 3) ? PAGE_BYTES / 2 : 1;
	if (o->until)
		s->faults_for = o->until;
}

void mixed_print(const struct run_options *o, struct met met)
{
	struct shape s;

	mixed_shape(&s, o);
	met_print("drawn:", (struct met){.features = s.features});
	met_print("met:", met);
}
