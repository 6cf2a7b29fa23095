/* A backup reads, from its own site's replica, a file that another site writes (volume/io/leaseless.c). Each
 * schedule sets a trap for one condition; the checkers of the history tell whether the reader fell into it. */
#include "tests/sim/scenarios/scenarios.h"

#include "access-server/volume/volume.h"

#define IMAGE 1
#define BLOCK 16 /* units */
#define HALF (5 * NSEC_MSEC)
#define WRITER 1 /* sites */
#define READER 2
#define THIRD 3

struct backup {
	struct cluster *c;
	struct client *writer, *reader;
	uint64_t epoch;
};

void shape_backup(struct shape *s)
{
	shape_distance(s);
	s->old_programs = false;
	s->look_bytes = 1;
}

static uint64_t epoch(const struct backup *b)
{
	struct vol_file_stats s = {0};

	(void)vol_get_held(b->writer->n->volume, b->c->hist.file[IMAGE].ino, &s);
	return s.epoch;
}

static void writes(struct backup *b, uint32_t unit, uint32_t units, bool sync)
{
	stage_expect(b->c, stage_write(b->writer, IMAGE, unit, units, sync) == 0, "the guest writes");
}

static void reads(struct backup *b, uint32_t unit, uint32_t units)
{
	stage_expect(b->c, stage_read(b->reader, IMAGE, unit, units) == 0, "the backup reads");
	stage_expect(b->c, b->reader->req.as_of_seq != 0, "the backup needs no lease");
}

/* The first read is a look. After it the times that the holder tells are durable beforehand, so that answers
 * wait for no flush on their account. */
static void warm_up(struct backup *b)
{
	for (unsigned i = 0; i < 2; i++)
		stage_expect(b->c, stage_stat(b->reader, IMAGE, false) == 0, "the backup is told the size");
	stage_expect(b->c, stage_read(b->reader, IMAGE, 0, 1) == 0, "the backup looks");
	stage_wait(b->c, 10 * HALF);
	reads(b, 0, 2 * BLOCK);
	b->epoch = epoch(b);
}

static void begin(struct cluster *c, struct backup *b)
{
	stage_start(c);
	stage_distances(c, HALF);
	stage_wait(c, 2 * NSEC_SEC);
	*b = (struct backup){c, stage_client(c, WRITER), stage_client(c, READER), 0};
	b->reader->read_only = true;
	b->reader->asks = c->shape.seed % 2;
	stage_expect(c, stage_open(b->writer, IMAGE) == 0, "open");
	writes(b, 0, 2 * BLOCK, true);
	writes(b, 0, 2 * BLOCK, true);
	stage_expect(c, stage_open(b->reader, IMAGE) == 0, "open");
	warm_up(b);
	stage_stop_if_failed(c);
}

static void end(struct backup *b)
{
	stage_expect(b->c, epoch(b) == b->epoch, "the lease stays");
	stage_end(b->c);
}

/* --- P3 --- */

/* The versions and the size of the last read are still there. */
void scenario_backup_again(struct cluster *c)
{
	struct backup b;

	begin(c, &b);
	stage_pass_by(c, WRITER, READER);
	writes(&b, 3, 1, true);
	reads(&b, 0, BLOCK);
	writes(&b, 2 * BLOCK, 4, true);
	reads(&b, 2 * BLOCK, BLOCK);
	end(&b);
}

/* The reader's replica misses a write, and is marked as stale later. */
void scenario_backup_lags(struct cluster *c)
{
	struct backup b;

	begin(c, &b);
	stage_pass_by(c, WRITER, READER);
	writes(&b, 3, 1, true);
	reads(&b, 0, BLOCK);
	stage_wait(c, 3 * NSEC_SEC / 2);
	reads(&b, 0, BLOCK);
	end(&b);
}

/* It has the write with the same number, of the epoch before. */
void scenario_backup_epoch(struct cluster *c)
{
	struct client *other;
	struct backup b;

	begin(c, &b);
	other = stage_client(c, THIRD);
	stage_expect(c, stage_open(other, IMAGE) == 0, "open");
	stage_expect(c, stage_write(other, IMAGE, 3, 1, true) == 0, "another site takes over");
	stage_wait(c, 10 * HALF);
	stage_pass_by(c, WRITER, READER);
	writes(&b, 3, 1, true);
	stage_expect(c, stage_stat(b.reader, IMAGE, false) == 0, "the backup hears of the holder");
	reads(&b, 0, BLOCK);
	stage_end(c);
}

/* Its disk is new, and the holder has not noticed. */
void scenario_backup_blank(struct cluster *c)
{
	struct node *core = stage_core(c, READER, 0);
	struct backup b;

	begin(c, &b);
	stage_cut(c, cluster_access_id(WRITER), core->id, true);
	stage_replace_disk(c, core->id);
	for (unsigned i = 0; i < 8; i++) {
		stage_wait(c, NSEC_SEC / 2);
		writes(&b, BLOCK, 1, true);
		stage_expect(c, stage_read(b.reader, IMAGE, 0, BLOCK) == 0, "the backup reads");
	}
	reads(&b, 0, BLOCK);
	stage_end(c);
}

/* The file is cut and grows again. The zeros are on their way, and do not reach the reader's replica. */
void scenario_backup_cut(struct cluster *c)
{
	struct backup b;

	begin(c, &b);
	stage_pass_by(c, WRITER, READER);
	stage_delay(c, MSG_TYPE_write, cluster_access_id(WRITER), cluster_core_id(THIRD, 0), 4 * HALF);
	stage_expect(c, stage_truncate(b.writer, IMAGE, 4) == 0, "cut");
	writes(&b, 2 * BLOCK, 1, false);
	reads(&b, 0, 2 * BLOCK);
	end(&b);
}

/* --- P4 --- */

/* Changes reach the reader's replica alone. */
static void one_replica(struct cluster *c)
{
	stage_pass_by(c, WRITER, WRITER);
	stage_pass_by(c, WRITER, THIRD);
}

/* The writer dies while the backup may still be waiting, and the file is recovered without that replica. */
static void writer_dies(struct backup *b)
{
	struct cluster *c = b->c;
	struct client *other = stage_client(c, THIRD);

	stage_finish(b->reader, 40 * HALF);
	stage_crash(c, cluster_access_id(WRITER), true);
	stage_crash(c, cluster_core_id(READER, 0), true);
	stage_lift(c);
	stage_expect(c, stage_open(other, IMAGE) == 0, "open");
	stage_expect(c, stage_read(other, IMAGE, 0, 2 * BLOCK) == 0, "another site recovers it");
	stage_expect(c, stage_finish(b->reader, STAGE_OP_MAX) == 0, "the backup goes on");
	stage_end(c);
}

void scenario_backup_unflushed(struct cluster *c)
{
	struct backup b;

	begin(c, &b);
	one_replica(c);
	writes(&b, 3, 1, false);
	stage_wait(c, 4 * HALF);
	stage_begin_read(b.reader, IMAGE, 0, BLOCK);
	writer_dies(&b);
}

/* The write comes between the holder's answer and the read of the replica. */
void scenario_backup_newer(struct cluster *c)
{
	struct backup b;

	begin(c, &b);
	one_replica(c);
	stage_delay(c, MSG_TYPE_read, cluster_access_id(READER), 0, 10 * HALF);
	stage_begin_read(b.reader, IMAGE, 0, BLOCK);
	stage_wait(c, 3 * HALF);
	writes(&b, 3, 1, false);
	writer_dies(&b);
}

void scenario_backup_hole(struct cluster *c)
{
	struct backup b;

	begin(c, &b);
	one_replica(c);
	stage_expect(c, stage_punch(b.writer, IMAGE, 0, BLOCK) == 0, "punch");
	stage_begin_seek(b.reader, IMAGE, 0, BLOCK);
	writer_dies(&b);
}

/* --- what it costs --- */

static uint64_t crossed; /* bytes of data that went to the reader's access server from other sites */

static enum simnet_verdict count_crossing(void *ctx UNUSED, struct node *from, struct node *to,
                                          const struct msg *m, nsec_t *delay UNUSED)
{
	if (from->site != to->site && m->dst == cluster_access_id(READER))
		crossed += m->payload.len;
	return SIMNET_PASS;
}

/* The guest commits to the first block without a pause for two seconds. Returns how often. */
static unsigned commits(struct backup *b, unsigned *backup_reads)
{
	struct cluster *c = b->c;
	unsigned n = 0;

	for (nsec_t end = c->w.now + 2 * NSEC_SEC; c->w.now < end && !c->w.failed; stage_wait(c, HALF / 50)) {
		if (!b->writer->busy)
			stage_begin_write(b->writer, IMAGE, n++ % 2, 1, true);
		if (backup_reads && b->reader->busy && c->w.now > b->reader->begun + 8 * HALF)
			world_fail(&c->w, "backup: a read takes more than four round trips");
		if (backup_reads && !b->reader->busy)
			stage_begin_read(b->reader, IMAGE, (*backup_reads)++ % 2 * BLOCK, BLOCK);
	}
	stage_finish(b->writer, NSEC_SEC);
	stage_finish(b->reader, NSEC_SEC);
	return n;
}

void scenario_backup(struct cluster *c)
{
	unsigned alone, beside, n = 0;
	struct backup b;
	uint64_t asked;

	begin(c, &b);
	alone = commits(&b, NULL);
	crossed = 0;
	simnet_add_hook(&c->net, &(struct simnet_hook){count_crossing, NULL});
	beside = commits(&b, &n);
	world_trace(&c->w, "backup: %u commits alone, %u beside %u reads; %" PRIu64 " bytes crossed", alone,
	            beside, n, crossed);
	stage_expect(c, beside >= alone - alone / 20, "the guest keeps its pace");
	/* Every other read is of the block that is being written. */
	stage_expect(c, n >= 80 && crossed <= n / 2 * (2 * PAGE_BYTES + 512), "only what was written crosses");
	stage_begin_seek(b.reader, IMAGE, 0, BLOCK);
	stage_expect(c, stage_finish(b.reader, 6 * HALF) == 0 && b.reader->req.seek_off == 0, "SEEK_DATA");
	stage_expect(c, epoch(&b) == b.epoch, "the lease stays");

	/* A backup that began while the guest was idle has a lease, and gives it up once. */
	stage_wait(c, 6 * NSEC_SEC);
	stage_expect(c, stage_read(b.reader, IMAGE, 0, BLOCK) == 0, "the backup reads an idle file");
	asked = c->net.count[MSG_TYPE_peer_attr];
	stage_expect(c, stage_read(b.reader, IMAGE, 0, BLOCK) == 0 && !b.reader->req.no_cache &&
	                c->net.count[MSG_TYPE_peer_attr] == asked, "that is cached");
	writes(&b, 0, 1, true);
	b.epoch = epoch(&b);
	for (unsigned i = 0; i < 4; i++) {
		stage_expect(c, stage_read(b.reader, IMAGE, 0, BLOCK) == 0, "the backup goes on");
		writes(&b, 0, 1, true);
	}
	end(&b);
}

/* The guest appends in each round trip. Who reads up to the end gets there all the same. */
void scenario_backup_grows(struct cluster *c)
{
	uint32_t written = 0, read = 0;
	struct backup b;

	begin(c, &b);
	stage_expect(c, stage_truncate(b.writer, IMAGE, 0) == 0 && stage_sync(b.writer, IMAGE) == 0, "cut");
	for (; !c->w.failed; stage_wait(c, HALF / 50)) {
		if (!b.writer->busy)
			stage_begin_write(b.writer, IMAGE, written++, 1, true);
		stage_expect(c, written < 3 * BLOCK, "the backup finds the end");
		if (b.reader->busy || written < 3)
			continue;
		if (read > 0 && b.reader->req.out_len == 0)
			break;
		read = read > 0 ? (uint32_t)((b.reader->req.off + b.reader->req.out_len) / PAGE_BYTES) : 1;
		stage_begin_read(b.reader, IMAGE, read, BLOCK);
	}
	stage_finish(b.writer, NSEC_SEC);
	stage_expect(c, epoch(&b) == b.epoch + 1, "the lease goes once");
	stage_end(c);
}
