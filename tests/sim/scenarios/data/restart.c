/* An access server is killed while its keeper lives (P10, trap A17). A, B and C are those of sites 1 to 3. */
#include <fcntl.h>

#include "tests/sim/operators/shapes.h"
#include "tests/sim/scenarios/scenarios.h"

#define APPENDS 3 /* the file for them */
#define DISK_BYTES (1u << 30) /* the space that was granted to a predecessor stays reserved for some seconds */

static void nothing(struct client *cl)
{
	(void)cl;
}

/* --- between any two stores --- */

void shape_killed(struct shape *s)
{
	shape_three_sites(s);
	s->disk_bytes = DISK_BYTES;
}

void shape_killed_creates(struct shape *s)
{
	shape_creates(s);
	s->disk_bytes = DISK_BYTES;
}

static bool append(struct client *a, bool sync)
{
	client_append(a, APPENDS, sync, nothing);
	node_after(a->n);
	return stage_finish(a, STAGE_OP_MAX) == 0;
}

static bool round_writes(struct client *a, struct client *b)
{
	return stage_write(a, 1, 14, 3, false) == 0 && stage_write(a, 1, 15, 1, true) == 0 &&
	       stage_write(a, 1, 14, 1, false) == 0 && stage_read(b, 1, 14, 3) == 0;
}

/* The pages are dirtied under a shared lease, and their writeback waits for the exclusive one. */
static bool round_mapped(struct client *a, struct client *b)
{
	a->maps = true;
	return stage_write(b, 1, 14, 3, true) == 0 && stage_read(a, 1, 14, 3) == 0 &&
	       stage_write(a, 1, 15, 2, false) == 0 && stage_sync(a, 1) == 0 && stage_read(b, 1, 14, 3) == 0;
}

static bool round_appends(struct client *a, struct client *b)
{
	uint64_t end;

	if (!append(a, false) || !append(a, true))
		return false;
	end = a->req.out_off + a->req.out_len;
	a->c->appends += 2;
	return end == a->c->appends * 512u && stage_stat(b, APPENDS, false) == 0 && b->req.attr.size == end;
}

static bool round_cuts(struct client *a, struct client *b)
{
	return stage_truncate(a, 1, 1) == 0 && stage_write(a, 1, 15, 3, false) == 0 &&
	       stage_punch(a, 1, 16, 1) == 0 && stage_write(b, 1, 17, 1, true) == 0 &&
	       stage_read(a, 1, 0, 18) == 0;
}

static bool lock(struct client *cl, uint8_t type)
{
	client_lock(cl, 1, type, false, nothing);
	node_after(cl->n);
	return stage_finish(cl, STAGE_OP_MAX) == 0;
}

/* Closing gives the lock back in the background, so B waits for it. */
static bool round_locks(struct client *a, struct client *b)
{
	if (!lock(a, F_WRLCK) || stage_lock(b, 1) != -EAGAIN || !lock(a, F_UNLCK) || !lock(b, F_WRLCK) ||
	    !lock(b, F_UNLCK) || !lock(a, F_WRLCK) || stage_close(a, 1) != 0)
		return false;
	stage_begin_lock(b, 1);
	return stage_finish(b, STAGE_OP_MAX) == 0 && lock(b, F_UNLCK) && stage_open(a, 1) == 0;
}

static bool round_names(struct client *a, struct client *b)
{
	if (stage_lookup(a, 0) != -ENOENT || stage_create(a, 0) != 0 || stage_lookup(a, 1) != -ENOENT ||
	    stage_create(a, 1) != 0)
		return false;
	stage_begin_rename(a, 0, 1);
	return stage_finish(a, STAGE_OP_MAX) == 0 && stage_unlink(a, 1) == 0 && stage_lookup(b, 1) == -ENOENT;
}

/* Kills A before the first store of a round, then before the second of the next one, and so on. With an odd
 * seed the successor is killed as well, before it has gone far. */
static void sweep(struct cluster *c, bool (*round)(struct client *a, struct client *b))
{
	struct keeper *k;
	struct client *a, *b;
	unsigned at = 0, before;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_open(a, APPENDS) == 0 && stage_open(b, APPENDS) == 0, "open");
	k = &a->n->keeper;
	do {
		before = k->successors;
		k->kill_in = ++at;
		k->kill_next = c->shape.seed % 2 ? 1 + (at * 7 + (unsigned)c->shape.seed) % 40 : 0;
		if (!round(a, b))
			world_fail(&c->w, "P10: killed before store %u, A gives %d and B %d", at, a->rc, b->rc);
	} while (k->successors != before && !c->w.failed);
	k->kill_in = k->kill_next = 0;
	world_trace(&c->w, "restart: killed before each of %u stores", at - 1);
	stage_expect(c, at > 20, "a round makes stores");
	stage_end(c);
}

void scenario_a17_writes(struct cluster *c)
{
	sweep(c, round_writes);
}

void scenario_a17_mapped(struct cluster *c)
{
	sweep(c, round_mapped);
}

void scenario_a17_appends(struct cluster *c)
{
	sweep(c, round_appends);
}

void scenario_a17_cuts(struct cluster *c)
{
	sweep(c, round_cuts);
}

void scenario_a17_locks(struct cluster *c)
{
	sweep(c, round_locks);
}

void scenario_a17_names(struct cluster *c)
{
	sweep(c, round_names);
}

/* --- the session ends meanwhile --- */

/* A has acknowledged a write that no core server got, and is killed while it cannot reach the hint servers. */
static void killed_apart(struct cluster *c, struct client **a, struct client **b)
{
	stage_begin(c, 1, a, 2, b);
	stage_expect(c, stage_open(*a, 2) == 0 && stage_open(*b, 2) == 0, "open another");
	stage_expect(c, stage_write(*a, 1, 0, 1, true) == 0 && stage_write(*a, 2, 0, 1, true) == 0, "A writes");
	stage_drop(c, MSG_TYPE_write, cluster_access_id(1), 0);
	stage_expect(c, stage_write(*a, 1, 0, 1, false) == 0, "A writes, unheard");
	stage_cut_hints(c, cluster_access_id(1), true);
	keeper_kill(stage_access(c, 1));
	stage_lift(c);
}

void scenario_a17_taken(struct cluster *c)
{
	struct client *a, *b;

	killed_apart(c, &a, &b);
	stage_expect(c, stage_write(b, 1, 0, 1, true) == 0, "B takes the file");
	stage_cut_hints(c, cluster_access_id(1), false);
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, stage_read(b, 1, 0, 1) == 0 && stage_value(b) == c->last_value,
	             "A17: nothing is replayed");
	stage_expect(c, stage_sync(a, 1) == -EIO, "A9: A's handle is lost");
	stage_end(c);
}

void scenario_a17_reclaimed(struct cluster *c)
{
	struct client *a, *b;
	uint64_t written;

	killed_apart(c, &a, &b);
	written = c->last_value;
	stage_expect(c, stage_write(b, 2, 0, 1, true) == 0, "B takes the other file, which ends A's session");
	stage_cut_hints(c, cluster_access_id(1), false);
	stage_expect(c, stage_sync(a, 1) == 0, "P10: A goes on");
	stage_expect(c, stage_read(b, 1, 0, 1) == 0 && stage_value(b) == written, "P10: its write is there");
	stage_end(c);
}

/* --- entries leave in order, and with their size --- */

static enum simnet_verdict not_first_block(void *ctx, struct node *from, struct node *to UNUSED,
                                           const struct msg *m, nsec_t *delay UNUSED)
{
	const bool drops = *(bool *)ctx && m->type == MSG_TYPE_write && from->id == cluster_access_id(1);

	return drops && m->write.block == 0 ? SIMNET_DROP : SIMNET_PASS;
}

/* The successor repeats a small write, which waits to be merged, and then finds the next one damaged. */
void scenario_a17_damaged(struct cluster *c)
{
	struct client *a = stage_start_written(c, 48);

	stage_drop(c, MSG_TYPE_write, a->n->id, 0);
	stage_expect(c, stage_write(a, 1, 0, 1, false) == 0, "a small write");
	write_and_damage(a, 1, 32, PAGE_BYTES);
	keeper_kill(stage_access(c, 1));
	stage_lift(c);
	stage_expect(c, stage_sync(a, 1) == -EIO, "P7: the damage is reported");
	(void)stage_close(a, 1);
	stage_expect(c, stage_open(a, 1) == 0 && stage_write(a, 1, 1, 1, true) == 0,
	             "P6: the small write's block is written again");
	stage_end(c);
}

/* A hole over two blocks has reached only the second, and so has a later write into the hole. */
void scenario_a17_order(struct cluster *c)
{
	static bool dropping;
	struct client *a, *b;

	stage_begin(c, 1, &a, 2, &b);
	dropping = false;
	simnet_add_hook(&c->net, &(struct simnet_hook){not_first_block, &dropping});
	stage_expect(c, stage_write(a, 1, 14, 4, true) == 0, "A writes");
	dropping = true;
	stage_expect(c, stage_punch(a, 1, 14, 4) == 0 && stage_write(a, 1, 17, 1, false) == 0, "and again");
	stage_wait(c, 100 * NSEC_MSEC);
	keeper_kill(stage_access(c, 1));
	dropping = false;
	stage_expect(c, stage_read(a, 1, 17, 1) == 0 && stage_value(a) == c->last_value,
	             "P10: the write is there");
	stage_end(c);
}

/* All replicas have the data. The record of the new size is not due yet. */
void scenario_a17_size(struct cluster *c)
{
	struct client *a, *b;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_write(a, 1, 2, 1, false) == 0, "A writes");
	stage_wait(c, 100 * NSEC_MSEC);
	keeper_kill(stage_access(c, 1));
	stage_expect(c, stage_lookup_file(a, 1) == 0 && a->req.attr.size == 3 * PAGE_BYTES,
	             "P10: a lookup has its size");
	stage_expect(c, stage_read(b, 1, 2, 1) == 0 && stage_value(b) == c->last_value,
	             "P10: the write is there");
	stage_end(c);
}

/* --- names that are not entered --- */

/* A makes a file that the catalog does not hear of, and writes to it. Returns its index. */
static uint32_t make_unheard(struct cluster *c, struct client *a)
{
	uint32_t file;

	held_take_files(c, a);
	file = c->hist.files;
	stage_expect(c, stage_look_for(a, file) == -ENOENT, "no such name");
	stage_drop(c, MSG_TYPE_op_creates, cluster_access_id(1), 0);
	stage_expect(c, stage_look_for(a, FILES_MAX) == -ENOENT && stage_make_other(a, 5) == 0,
	             "make, unheard");
	stage_wait(c, 10 * NSEC_MSEC); /* that one is in a slot now, and the next one is not */
	stage_expect(c, stage_make(a) == 0 && stage_write(a, file, 0, 4, false) == 0, "make another");
	return file;
}

void scenario_a17_ids(struct cluster *c)
{
	struct client *a, *b;
	bool at_once = false;
	nsec_t began;
	uint32_t file;

	a = stage_start_at(c, 1);
	b = stage_client(c, 2);
	file = make_unheard(c, a);
	keeper_kill(stage_access(c, 1));
	stage_lift(c);
	stage_expect(c, stage_sync(a, file) == 0, "P10: the new file is synced");
	stage_expect(c, stage_open(b, file) == 0 && stage_read(b, file, 0, 4) == 0, "P10: and read elsewhere");
	stage_wait(c, NSEC_SEC);
	for (unsigned n = 0; n < 6 && !at_once; n++) {
		stage_expect(c, stage_look_for(a, c->hist.files) == -ENOENT, "no such name");
		began = c->w.now;
		stage_expect(c, stage_make(a) == 0, "make");
		at_once = c->w.now - began < NSEC_MSEC;
		stage_wait(c, NSEC_SEC / 4);
	}
	stage_expect(c, at_once, "the successor has inode numbers of its own");
	stage_end(c);
}

/* The new file replaces an old one, and its data reaches no core server. Then the whole machine dies. */
static void replaced(struct cluster *c, bool machine_dies)
{
	struct client *a, *b;
	uint32_t file;

	a = stage_start_at(c, 1);
	b = stage_client(c, 2);
	stage_drop(c, MSG_TYPE_write, cluster_access_id(1), 0);
	file = make_unheard(c, a);
	stage_expect(c, stage_rename_file(a, file, 1) == 0, "replace the old one");
	keeper_kill(stage_access(c, 1));
	stage_lift(c);
	if (machine_dies)
		stage_drop(c, MSG_TYPE_write, cluster_access_id(1), 0);
	stage_wait(c, NSEC_SEC);
	stage_crash(c, cluster_access_id(1), true);
	stage_expect(c, stage_lookup_file(b, 1) == 0, "there is a file");
	stage_expect(c, b->req.attr.ino == c->hist.file[machine_dies ? 1 : file].ino,
	             machine_dies ? "P4: the old one, not an empty one" : "P10: the new one");
	c->hist.file[machine_dies ? file : 1].gone = true;
	held_end(c);
}

void scenario_a17_replaced(struct cluster *c)
{
	replaced(c, true);
}

void scenario_a17_turns(struct cluster *c)
{
	replaced(c, false);
}

/* --- the pause --- */

#define IMAGES 50
/* from the death until the successor connects; bench/restarting measures it */
#define STARTS_IN (100 * NSEC_MSEC)

static void write_on(struct client *cl)
{
	struct cluster *c = cl->c;

	stage_expect(c, cl->rc == 0, "P10: no error");
	c->longest_sync = MAX(c->longest_sync, c->w.now - cl->begun);
	if (!c->quiet && !c->w.failed)
		(void)client_write(cl, cl->file, (uint32_t)(cl->ops * 7 % 48), 1, true, write_on);
}

/* Each image has a writer that syncs all the time. */
static void pause_at(struct cluster *c, nsec_t trip)
{
	const nsec_t limit = 200 * NSEC_MSEC + 16 * trip;
	struct client *writer[IMAGES];

	stage_start(c);
	for (unsigned i = 0; i < IMAGES; i++) {
		writer[i] = stage_client(c, 1);
		stage_expect(c, stage_make(writer[i]) == 0, "make an image");
		stage_expect(c, stage_write(writer[i], c->hist.files - 1, 0, 48, true) == 0, "fill it");
	}
	stage_distances(c, trip / 2);
	c->net.connect_takes = 2 * trip; /* TCP, and the greeting */
	stage_wait(c, 2 * NSEC_SEC);
	for (unsigned i = 0; i < IMAGES; i++)
		write_on(writer[i]);
	node_after(stage_access(c, 1));
	stage_wait(c, 5 * trip + world_between(&c->w, STREAM_FAULT, 0, trip));
	c->longest_sync = 0;
	stage_access(c, 1)->keeper.gap = STARTS_IN;
	keeper_kill(stage_access(c, 1));
	stage_wait(c, limit + trip);
	c->quiet = true;
	for (unsigned i = 0; i < IMAGES; i++)
		stage_expect(c, stage_finish(writer[i], NSEC_SEC) == 0, "P10: all go on");
	world_trace(&c->w, "restart: the longest pause is %" PRId64 " ms: %" PRId64 " ms and %.1f round trips",
	            c->longest_sync / NSEC_MSEC, STARTS_IN / NSEC_MSEC,
	            (double)(c->longest_sync - STARTS_IN) / (double)trip);
	stage_expect(c, c->longest_sync <= limit, "P10: the pause is 0.2 s and 16 round trips at most");
	stage_distances(c, NSEC_MSEC); /* or reading all images back takes about as long as the end allows */
	stage_end(c);
}

void shape_pause(struct shape *s)
{
	shape_killed(s);
	s->session_timeout = 5 * NSEC_SEC;
	s->shared_timeout = 800 * NSEC_MSEC;
	s->follow = 0;
	s->requests_max = s->exceptions_max = 0;
	s->full_size = true;
}

void scenario_p10_near(struct cluster *c)
{
	pause_at(c, 10 * NSEC_MSEC);
}

void scenario_p10_far(struct cluster *c)
{
	pause_at(c, 100 * NSEC_MSEC);
}

/* The link to the leader's site is cut, so the nearest hint server knows no leader. The third site has the way.
 * Successors that each had to find that out slowly would let the session end. */
void scenario_p10_detour(struct cluster *c)
{
	const nsec_t trip = 30 * NSEC_MSEC;
	const unsigned led = stage_start_led(c)->site, site = (led + (unsigned)c->shape.seed % 2) % 3 + 1;
	struct client *a = stage_client(c, site);

	stage_expect(c, stage_open(a, 1) == 0 && stage_write(a, 1, 0, 1, true) == 0, "A writes");
	stage_distances(c, trip / 2);
	c->net.connect_takes = 2 * trip;
	shapes_cut_link(c, led, site, true);
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, stage_need_leader(c)->site == led, "the leader stays");
	keeper_kill(a->n);
	stage_wait(c, 6 * trip); /* two to connect, two by the third site, one to check the term */
	stage_expect(c, session_valid(a->n->session), "P10: the successor has its session in six round trips");
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "P10: A goes on");
	shapes_cut_link(c, led, site, false);
	stage_end(c);
}
