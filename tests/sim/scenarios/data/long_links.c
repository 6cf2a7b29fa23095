/* One writer or reader fills a fast, long link. The simulator has no TCP, so this is what the servers achieve
 * where its buffers suffice. Every byte is really copied, so a run has one link, which its seed selects. */
#include "tests/sim/scenarios/scenarios.h"

#include "common/base/mem.h"
#include "common/topology/capacity.h"
#include "tests/sim/clients/load.h"
#include "tests/sim/world/simlink.h"

#define MIB (1u << 20)
#define GBIT ((uint64_t)1000000000 / 8)
#define READ_BYTES (MIB / 4)
#define THINK (20 * 1000)      /* between two reads */
#define PERIOD (8 * NSEC_SEC) /* each begins with a drain of the connections' windows */
#define RAMP_TRIPS_MAX 60
#define MEASURED_TRIPS 48 /* writes settle in bursts of several round trips */

struct link {
	uint64_t rate; /* bytes a second */
	nsec_t rtt;
};

static const struct link links[] = {
	{10 * GBIT, 10 * NSEC_MSEC},
	{10 * GBIT, 30 * NSEC_MSEC},
	{25 * GBIT, 30 * NSEC_MSEC},
};

void shape_long_link(struct shape *s)
{
	shape_neighbours(s);
	s->cores_per_site = 1;
	s->disk_bytes = (uint64_t)100 << 30;
}

static uint64_t bytes_per_trip(const struct link *l)
{
	return l->rate * (uint64_t)l->rtt / NSEC_SEC;
}

/* The disks are faster than the link. */
static void begin(struct cluster *c)
{
	iobuf_budget_set((uint64_t)2 << 30); /* all servers share it here */
	stage_start(c);
	c->shape.block_shift = BLOCK_SHIFT_DEFAULT;
	stage_reboot(c, cluster_access_id(1), false);
	for (unsigned site = 1; site <= c->shape.sites; site++)
		sim_disk_set_faults(stage_core(c, site, 0)->disk, &(struct sim_disk_faults){.read_ns = 10000,
		                                                                            .write_ns = 10000,
		                                                                            .sync_ns = 10000,
		                                                                            .byte_ps = 50});
	stage_distances(c, NSEC_MSEC);
	stage_wait(c, 2 * NSEC_SEC);
}

static void limit_links(struct cluster *c, const struct link *l)
{
	stage_distances(c, l->rtt / 2);
	simlink_start(c, l->rate);
	stage_wait(c, PERIOD - c->w.now % PERIOD + NSEC_SEC);
	stage_stop_if_failed(c);
}

static void expect_share(struct cluster *c, const struct link *l, uint64_t percent, unsigned least,
                         const char *who)
{
	world_trace(&c->w, "long link: %s gets %" PRIu64 " %% of %" PRIu64 " Gbit/s at %" PRId64 " ms", who,
	            percent, l->rate / GBIT, l->rtt / NSEC_MSEC);
	if (percent < least)
		world_fail(&c->w, "long link: %s gets %" PRIu64 " %%, less than %u", who, percent, least);
}

/* --- writing --- */

/* What has left the write buffer is on all replicas. Returns percent of the link. */
static uint64_t written_share(struct cluster *c, const struct link *l, struct load *copy, unsigned trips)
{
	struct vol_stats before, after;
	uint64_t accepted;

	vol_get_stats(stage_access(c, 1)->volume, &before);
	load_lap(copy);
	stage_wait(c, trips * l->rtt);
	vol_get_stats(stage_access(c, 1)->volume, &after);
	accepted = load_lap(copy).rate * trips * (uint64_t)l->rtt / NSEC_SEC + before.buffered_bytes;
	return 100 * (accepted - MIN(accepted, after.buffered_bytes)) / (trips * bytes_per_trip(l));
}

static uint64_t reserved_at(struct cluster *c, unsigned site)
{
	struct store_space space;

	store_get_space(stage_core(c, site, 0)->store, &space);
	return space.granted;
}

void scenario_long_link(struct cluster *c)
{
	static const struct load_kind kind = {MIB, 1, false, 0, 32 * MIB};
	const struct link *l = &links[(c->shape.seed - 1) % ARRAY_LEN(links)];
	struct load *copy;

	begin(c);
	limit_links(c, l);
	copy = load_start(stage_access(c, 1), &kind);
	for (unsigned trips = 0; trips < RAMP_TRIPS_MAX && written_share(c, l, copy, 4) < 90;)
		trips += 4; /* a single round trip can have a burst of acknowledgements */
	stage_wait(c, MEASURED_TRIPS / 2 * l->rtt); /* the windows still grow */
	expect_share(c, l, written_share(c, l, copy, MEASURED_TRIPS), 90, "a writer");
	load_stop(copy);
	if (2 * bytes_per_trip(l) > CAPACITY_PROMISED)
		stage_expect(c, reserved_at(c, 2) > CAPACITY_PROMISED, "the promise has grown");
	stage_wait(c, 13 * NSEC_SEC);
	stage_expect(c, reserved_at(c, 2) <= CAPACITY_PROMISED, "B7: an idle host returns what it has added");
	load_end(copy, stage_access(c, 2));
	stage_end(c);
}

/* --- reading --- */

struct reader {
	struct vol_req req; /* first */
	struct node *n;
	uint64_t ino, off, end;
};

struct read_event {
	struct node_event ev; /* first */
	struct reader *r;
};

static void read_soon(struct reader *r);

static void on_read(struct vol_req *req)
{
	struct reader *r = (struct reader *)req;

	stage_expect(r->n->c, req->rc == 0 && req->out_len == READ_BYTES, "a read succeeds");
	iobuf_put(req->out.buf);
	r->off += READ_BYTES;
	if (r->off < r->end)
		read_soon(r);
}

static void read_next(struct node *n, struct node_event *ev)
{
	struct reader *r = ((struct read_event *)ev)->r;

	r->req = (struct vol_req){
		.op = VOL_READ, .ino = r->ino, .off = r->off, .len = READ_BYTES, .done = on_read};
	vol_submit(n->volume, &r->req);
}

static void read_soon(struct reader *r)
{
	struct read_event *e = mem_new(sizeof(*e));

	*e = (struct read_event){.ev.run = read_next, .r = r};
	node_event_at(r->n, r->n->c->w.now + THINK, &e->ev);
}

/* Reads on at depth 1, as much as the link carries in `trips`. Returns percent of the link. */
static uint64_t read_share(struct reader *r, const struct link *l, unsigned trips)
{
	struct world *w = &r->n->c->w;
	const nsec_t began = w->now;

	r->end = r->off + trips * bytes_per_trip(l);
	read_soon(r);
	while (r->off < r->end && !w->failed && w->now < began + 60 * NSEC_SEC)
		world_run(w, w->now + 5 * THINK);
	stage_expect(r->n->c, r->off >= r->end, "the reads end");
	stage_stop_if_failed(r->n->c);
	return (uint64_t)(100 * trips * l->rtt / (w->now - began));
}

static uint64_t bytes_ahead(const struct reader *r)
{
	struct vol_stats stats;

	vol_get_stats(r->n->volume, &stats);
	return stats.read_ahead - stats.read_ahead_unused;
}

/* The reader's site has lost its core server. At 30 ms the budget of read-ahead is the limit. In the end it
 * jumps back, and needs the part of the budget that its abandoned stream holds. */
void scenario_long_link_reads(struct cluster *c)
{
	const struct link *l = &links[c->shape.seed % 3 == 0];
	const struct load_kind kind = {MIB, 1, false, 0, (uint32_t)ALIGN_UP(13 * bytes_per_trip(l), MIB)};
	const uint64_t budget = ACCESS_BUFFER_BYTES(c->shape) / 8;
	const unsigned least = bytes_per_trip(l) < budget ? 90 : 80;
	uint64_t share = 0;
	static struct reader r; /* after a violation the volume may still have its request */
	struct load *file;

	begin(c);
	file = load_start(stage_access(c, 1), &kind);
	while (load_size(file) < kind.file_bytes && !c->w.failed && c->w.now < 60 * NSEC_SEC)
		stage_wait(c, NSEC_MSEC);
	load_stop(file);
	stage_wait(c, NSEC_SEC);
	stage_crash(c, cluster_core_id(1, 0), false);
	limit_links(c, l);
	r = (struct reader){.n = stage_access(c, 1), .ino = load_ino(file)};
	/* The connection's window opens during the first passes. */
	for (unsigned passes = 0; passes < 5 && share < least; passes++) {
		uint64_t before;

		stage_wait(c, PERIOD);
		before = bytes_ahead(&r);
		r.off = 0;
		read_share(&r, l, 5);
		share = read_share(&r, l, 6);
		stage_expect(c, bytes_ahead(&r) <= before + r.off + budget, "read-ahead keeps its budget");
	}
	expect_share(c, l, share, least, "a reader");
	r.off = 0;
	read_share(&r, l, 4);
	expect_share(c, l, read_share(&r, l, 4), least - 15, "a reader that has jumped");
	stage_restart(c, cluster_core_id(1, 0));
	load_end(file, r.n);
	stage_end(c);
}
