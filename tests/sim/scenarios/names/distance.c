/* Round trips that operations cost whose file this site knows nothing of, step by step as a kernel asks
 * for them. All sites are 10 ms apart (there and back) and nothing else takes time, so that time counts
 * the messages that wait for one another. Whoever comes to need more than its limit fails here. */
#include "tests/sim/scenarios/scenarios.h"

#include "access-server/volume/volume.h"

#define HALF (5 * NSEC_MSEC) /* half a round trip */
#define REST (3 * NSEC_MSEC) /* disks, servers within a site, the kernel */

/* In half round trips, of what the client has done since `begun`. */
static void most(struct client *cl, nsec_t begun, const char *who, const char *what, unsigned halves)
{
	nsec_t took = cl->c->w.now - begun;

	world_trace(&cl->c->w, "distance: %s: %s: %.1f round trips (%.1f ms), at most %.1f", who, what,
	            (double)(took / HALF) / 2, (double)took / NSEC_MSEC, (double)halves / 2);
	if (took > halves * HALF + REST)
		world_fail(&cl->c->w, "distance: %s: %s takes %.1f ms, %.1f round trips, instead of %.1f", who,
		           what, (double)took / NSEC_MSEC, (double)took / HALF / 2, (double)halves / 2);
}

/* What Linux asks for: open(2) looks the name up, and for the attributes again if they were not to last;
 * read(2) asks for them before it reads, if they did not. */
struct costs {
	const char *who;
	unsigned open, read, write, stat, again, taken;
};

static void kernel_stat(struct client *cl, uint32_t file)
{
	stage_expect(cl->c, stage_lookup_file(cl, file) == 0, "lookup");
	if (cl->req.attr_valid == 0)
		stage_expect(cl->c, stage_stat(cl, file, false) == 0, "stat");
}

static void kernel_open(struct client *cl, uint32_t file)
{
	kernel_stat(cl, file); /* for the permissions */
	stage_expect(cl->c, stage_open(cl, file) == 0, "open");
}

static void kernel_read(struct client *cl, uint32_t file)
{
	stage_expect(cl->c, stage_stat(cl, file, true) == 0, "size");
	stage_expect(cl->c, stage_read(cl, file, 0, 1) == 0, "read");
}

static void measure(struct client *cl, uint32_t file, const struct costs *m, bool writes)
{
	nsec_t begun = cl->c->w.now;

	cl->read_only = !writes;
	kernel_open(cl, file);
	cl->read_only = false;
	most(cl, begun, m->who, "open", m->open);
	begun = cl->c->w.now;
	if (writes) {
		stage_expect(cl->c, stage_write(cl, file, 0, 1, false) == 0, "write");
		most(cl, begun, m->who, "first write", m->write);
	} else {
		kernel_read(cl, file);
		most(cl, begun, m->who, "first read", m->read);
	}
}

/* A virtual machine comes here: its image is read and written, as programs do who opened it for both. */
static void take_over(struct client *cl, uint32_t file, const struct costs *m)
{
	nsec_t begun = cl->c->w.now;

	kernel_open(cl, file);
	kernel_read(cl, file);
	stage_expect(cl->c, stage_write(cl, file, 0, 1, false) == 0, "write");
	stage_expect(cl->c, stage_sync(cl, file) == 0, "fdatasync");
	most(cl, begun, m->who, "open, read, write and fdatasync", m->taken);
}

enum state {
	FREE,
	CLOSED, /* the lease is still there */
	OPEN,   /* to be written, as the image of a machine that runs there */
	DIRTY,  /* and with something in the buffer */
	STATES
};

/* A file of site 3 that the client's server has not heard of. */
static uint32_t prepare(struct client *holder, enum state state)
{
	uint32_t file = holder->c->hist.files;

	stage_expect(holder->c, stage_make(holder) == 0 && stage_write(holder, file, 0, 16, true) == 0, "make");
	if (state <= CLOSED)
		stage_expect(holder->c, stage_close(holder, file) == 0, "close");
	if (state == FREE)
		vol_give_back(holder->n->volume);
	stage_wait(holder->c, 2 * NSEC_SEC);
	if (state == DIRTY)
		stage_expect(holder->c, stage_write(holder, file, 0, 4, false) == 0, "unflushed write");
	return file;
}

static void measure_all(struct cluster *c, unsigned site, unsigned holder_site, const struct costs m[STATES])
{
	struct client *cl = stage_client(c, site), *holder = stage_client(c, holder_site);

	for (enum state s = FREE; s < STATES && !c->w.failed; s++) {
		nsec_t begun;
		uint32_t file = prepare(holder, s);

		measure(cl, file, &m[s], false);
		file = prepare(holder, s);
		measure(cl, file, &m[s], true);
		file = prepare(holder, s);
		begun = c->w.now;
		kernel_stat(cl, file);
		most(cl, begun, m[s].who, "stat", m[s].stat);
		if (s == DIRTY)
			stage_expect(c, stage_write(holder, file, 0, 4, false) == 0, "another write");
		begun = c->w.now;
		kernel_stat(cl, file);
		most(cl, begun, m[s].who, "stat again", m[s].again);
		file = prepare(holder, s);
		take_over(cl, file, &m[s]);
	}
}

/* Nobody has the directory for itself: that costs another recall, once. */
void shape_distance(struct shape *s)
{
	shape_three_sites(s);
	s->hold_after = UINT32_MAX;
	s->holds_max = 0;
	s->rests = false; /* mounts know what was used a moment ago */
}

/* In half round trips: open, first read, first write, stat, stat again, all of a takeover. */
void scenario_distance_leader(struct cluster *c)
{
	static const struct costs m[STATES] = {
		{"leader's site, nobody holds it", 0, 0, 4, 0, 0, 6},
		{"leader's site, held and closed", 2, 2, 4, 2, 2, 8},
		{"leader's site, held and open", 2, 4, 4, 2, 2, 8},
		{"leader's site, held with unflushed data", 4, 4, 4, 4, 2, 10},
	};
	struct node *leader = stage_start_led(c);

	stage_distances(c, HALF);
	stage_wait(c, 2 * NSEC_SEC);
	measure_all(c, leader->site, leader->site % 3 + 1u, m);
	stage_end(c);
}

void scenario_distance(struct cluster *c)
{
	static const struct costs m[STATES] = {
		{"elsewhere, nobody holds it", 2, 0, 6, 2, 0, 10},
		{"elsewhere, held and closed", 4, 2, 6, 4, 2, 14}, /* 12, unless the holder still reads it */
		{"elsewhere, held and open", 4, 4, 6, 4, 2, 12},
		{"elsewhere, held with unflushed data", 6, 4, 6, 6, 2, 14},
	};
	struct node *leader = stage_start_led(c);

	stage_distances(c, HALF);
	stage_wait(c, 2 * NSEC_SEC);
	measure_all(c, leader->site % 3 + 1u, (leader->site + 1u) % 3 + 1, m);
	stage_end(c);
}

/* Sites so far apart that shared leases, as short as a configuration may have them, lapse before each answer
 * to a heartbeat: none is valid for as long as the question for one takes. */
void scenario_distance_lapses(struct cluster *c)
{
	struct node *leader = stage_start_led(c);
	struct client *writer, *reader;

	stage_distances(c, 100 * NSEC_MSEC);
	stage_wait(c, 2 * NSEC_SEC);
	writer = stage_client(c, leader->site);
	reader = stage_client(c, leader->site % 3 + 1u);
	stage_expect(c, stage_open(writer, 1) == 0 && stage_write(writer, 1, 0, 1, true) == 0, "write");
	stage_expect(c, stage_open(reader, 1) == 0, "open");
	if (stage_read(reader, 1, 0, 1) != 0)
		world_fail(&c->w, "distance: a read far from the leader never gets a lease");
	stage_distances(c, HALF); /* now all read all, which takes turns where none can share */
	stage_end(c);
}

/* Two sites read and write one file all the time, as programs that go by locks do. Who is next waits for
 * messages, never for a timer: those begin at 50 ms, and a turn takes a few. */
void scenario_distance_turns(struct cluster *c)
{
	enum step { SIZE, READ, WRITE, STEPS };
	struct node *leader = stage_start_led(c);
	struct client *cl[2];
	unsigned step[2] = {SIZE, READ}, turns = 0;
	nsec_t begun[2] = {0, 0}, end;

	stage_distances(c, HALF / 10);
	stage_wait(c, 2 * NSEC_SEC);
	for (unsigned i = 0; i < 2; i++) {
		cl[i] = stage_client(c, (leader->site + i) % 3 + 1u);
		stage_expect(c, stage_open(cl[i], 1) == 0, "open");
		stage_expect(c, stage_write(cl[i], 1, i, 1, false) == 0, "first write");
	}
	end = c->w.now + 4 * NSEC_SEC;
	for (; c->w.now < end && !c->w.failed; stage_wait(c, NSEC_MSEC / 10)) {
		for (unsigned i = 0; i < 2; i++) {
			if (cl[i]->busy && c->w.now < begun[i] + 45 * NSEC_MSEC)
				continue;
			if (cl[i]->busy) {
				world_fail(&c->w, "distance: site %u waits for its turn to %s", cl[i]->n->site,
				           step[i] == WRITE ? "write" : "read");
				break;
			}
			begun[i] = c->w.now;
			step[i] = (step[i] + 1) % STEPS;
			turns += step[i] == WRITE;
			if (step[i] == SIZE)
				stage_begin_stat(cl[i], 1);
			else if (step[i] == READ)
				stage_begin_read(cl[i], 1, 1 - i, 1);
			else
				stage_begin_write(cl[i], 1, i, 1, false);
		}
	}
	world_trace(&c->w, "distance: %u turns in 4 s", turns);
	for (unsigned i = 0; i < 2; i++)
		stage_finish(cl[i], NSEC_SEC);
	stage_end(c);
}

/* How often a writer can sync in four seconds, with a reader that never pauses, or none. */
static unsigned syncs(struct client *writer, struct client *reader, uint32_t file)
{
	struct cluster *c = writer->c;
	const nsec_t end = c->w.now + 4 * NSEC_SEC;
	unsigned n = 0, reads = 0;

	for (; c->w.now < end && !c->w.failed; stage_wait(c, NSEC_MSEC / 10)) {
		if (!writer->busy) {
			stage_begin_write(writer, file, 0, 1, true);
			n++;
		}
		if (reader && !reader->busy) {
			if (reads++ % 2)
				stage_begin_read(reader, file, 0, 1);
			else
				stage_begin_stat(reader, file);
		}
	}
	stage_finish(writer, NSEC_SEC);
	if (reader)
		stage_finish(reader, NSEC_SEC);
	world_trace(&c->w, "distance: %u syncs beside %u reads", n, reads);
	if (reader && reads < 8)
		world_fail(&c->w, "distance: %u reads in 4 s beside a writer that syncs", reads);
	return n;
}

/* Looking does not disturb: who syncs keeps half of its rate. */
void scenario_distance_reader(struct cluster *c)
{
	struct node *leader = stage_start_led(c);
	struct client *writer, *reader;
	unsigned alone, watched;

	for (nsec_t half = HALF / 20; half <= HALF; half *= 20) {
		stage_distances(c, half);
		stage_wait(c, 2 * NSEC_SEC);
		writer = stage_client(c, leader->site);
		reader = stage_client(c, leader->site % 3 + 1u);
		stage_expect(c, stage_open(writer, 1) == 0 && stage_open(reader, 1) == 0, "open");
		alone = syncs(writer, NULL, 1);
		watched = syncs(writer, reader, 1);
		if (watched < alone / 2)
			world_fail(&c->w, "distance: %u syncs with a reader elsewhere, %u alone", watched,
			           alone);
	}
	stage_end(c);
}
