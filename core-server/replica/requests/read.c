/* Reads: durable state only, with the version of the very state the pages come from.
 *
 * A read that names a version which is accepted but not durable waits for it a little: the holder
 * reads its own writes. The reply carries the seal; a reader of a lower epoch is refused (A10). The reader of a
 * snapshot has no epoch: what it sees never changes. */
#include "core-server/replica/internal.h"

#define PROGRESS_LOOK (10 * NSEC_MSEC)

static void answer(struct read_state *s, enum status status)
{
	struct replica *r = s->r;
	struct store_read *rd = &s->rd;
	struct durable d = {0};
	struct msg m = {.type = MSG_TYPE_read_reply, .priority = s->priority};
	struct msg_read_reply *reply = &m.read_reply;
	uint8_t *stamps = NULL;

	if (status != STATUS_DISK && status != STATUS_INVALID)
		d = block_durable(r, rd->file, rd->block);
	/* A copy may have overtaken the read, and its `closed` would let the old version win (trap A1). */
	if (s->rank && status == STATUS_OK && !version_eq(d.block.version, rd->at.version))
		status = STATUS_BUSY;
	/* As in a list, a block that is lost to damage tells nothing of its version. */
	if (s->rank && d.block.damaged)
		status = STATUS_UNKNOWN;
	*reply = (struct msg_read_reply){
		.status = (uint16_t)status,
		.file = rd->file,
		.block = rd->block,
		.off = rd->off,
		.len = rd->len,
		.version = d.block.version,
		.closed = d.closed,
		.seal = d.seal,
		.at = rd->epoch,
	};
	if (status == STATUS_BAD_PAGE) {
		reply->off = rd->bad_page * PAGE_BYTES;
		reply->len = PAGE_BYTES;
	} else if (status == STATUS_OK && s->copy) {
		r->stats.reads++;
	} else if (status == STATUS_OK) {
		reply->version = rd->at.version;
		reply->present = (struct span){rd->present, DIV_UP(rd->len / PAGE_BYTES, 8)};
		for (uint32_t i = 0; i < rd->present_pages; i++)
			put_u64le((uint8_t *)&rd->sums[i], rd->sums[i]);
		reply->sums = (struct span){(const uint8_t *)rd->sums, 8 * rd->present_pages};
		if (!rd->sums_only)
			m.payload = rd->data;
		if (rd->stamps) {
			stamps = mem_new_array(rd->len / PAGE_BYTES, STAMP_RUN_BYTES);
			reply->stamps.p = stamps;
			reply->stamps.len = stamps_encode(rd->stamps, rd->len / PAGE_BYTES, stamps);
			reply->next = rd->next;
		}
		r->stats.reads++;
	} else {
		(void)replica_refuse(r, status);
	}
	replica_reply(r, s->from, &m);
	mem_free(stamps);
}

static void read_free(struct read_state *s)
{
	CHECK(s->r->n_reads > 0);
	s->r->n_reads--;
	iobuf_put(s->rd.data.buf);
	free(s->rd.sums); /* made by the store with malloc */
	mem_free(s->rd.stamps);
	mem_free(s->rd.wanted);
	mem_free(s->copy);
	mem_free(s);
}

static bool lags(const struct read_state *s, const struct file_state *f, struct version version)
{
	return !s->repair && block_may_lag(f, s->rd.block, version, s->rd.epoch);
}

/* Session, seal and map may have changed while the disk was busy. */
static enum status judge_result(struct read_state *s)
{
	struct replica *r = s->r;
	struct file_state *f;
	enum status status = replica_read_status(r, s->rd.result);

	if (status == STATUS_BAD_PAGE)
		scrub_note_bad(r, s->rd.file, s->rd.block, s->rd.bad_page, s->rd.bad);
	if (status != STATUS_OK && status != STATUS_NOT_FOUND)
		return status;
	if (replica_fenced(r))
		return STATUS_FENCED;
	f = file_get(r, s->rd.file);
	if (f == NULL)
		return STATUS_BUSY;
	if (f->gone)
		return STATUS_STALE;
	if (s->epoch < f->rec.seal)
		return STATUS_SEALED;
	if (!file_complete(r, f) && !(s->repair && s->rd.at.exists))
		return STATUS_UNKNOWN;
	return version_cmp(s->rd.at.version, s->min) < 0 || lags(s, f, s->rd.at.version) ? STATUS_GAP : status;
}

static void on_read(struct store_read *rd)
{
	struct read_state *s = container_of(rd, struct read_state, rd);
	struct replica *r = s->r;
	enum status status;

	DL_DELETE(r->reading, s);
	status = judge_result(s);
	answer(s, status == STATUS_OK && s->copy ? forward_copy_send(r, s->copy, rd) : status);
	read_free(s);
	file_put_idle(r, NULL);
}

static void start(struct read_state *s)
{
	s->rd.done = on_read;
	s->due = s->r->env->now(s->r->env) + PROGRESS_LOOK;
	DL_APPEND(s->r->reading, s);
	store_read(s->r->store, &s->rd);
}

/* Starts, parks or refuses a read, depending on what is durable and what is accepted. */
static void consider(struct read_state *s, const struct file_state *f)
{
	struct replica *r = s->r;

	if (version_cmp(block_durable(r, s->rd.file, s->rd.block).block.version, s->min) >= 0) {
		start(s);
		return;
	}
	if (version_cmp(block_tip(r, f, s->rd.block).version, s->min) >= 0) {
		DL_APPEND(r->parked, s);
		return;
	}
	answer(s, STATUS_GAP);
	read_free(s);
}

static struct read_state *read_new(struct replica *r, const struct msg *m)
{
	const struct msg_read *q = &m->read;
	struct read_state *s = mem_new(sizeof(*s));

	r->n_reads++;
	s->r = r;
	s->from = origin_of(m);
	s->epoch = q->at && !q->epoch ? EPOCH_ANY : q->epoch;
	s->min = q->min;
	s->repair = (q->flags & READ_REPAIR) != 0;
	s->rank = (q->flags & READ_RANK) != 0;
	s->priority = q->flags & READ_BACKGROUND ? PRIORITY_BACKGROUND : PRIORITY_WAITED;
	s->due = r->env->now(r->env) + READ_WAIT;
	s->rd.file = q->file;
	s->rd.block = q->block;
	s->rd.block_shift = q->block_shift;
	s->rd.off = q->off;
	s->rd.len = q->len;
	s->rd.epoch = q->at;
	s->rd.sums_only = (q->flags & READ_SUMS_ONLY) != 0;
	s->rd.unchecked = (q->flags & READ_UNCHECKED) != 0;
	s->rd.background = s->priority == PRIORITY_BACKGROUND;
	return s;
}

/* Its sender repeats a read that takes long. Doing it again would make the disk slower still (trap B14). */
static struct read_state *under_way(const struct replica *r, const struct msg *m)
{
	struct read_state *s;

	DL_FOREACH(r->reading, s)
		if (s->from.id == m->id && s->from.peer == m->src)
			return s;
	return NULL;
}

/* `copy` is NULL, or the request for which `m` reads the pages. */
static void serve_read(struct replica *r, const struct msg *m, const struct msg *copy)
{
	const struct msg_read *q = &m->read;
	const bool valid = check_read(m) && (!copy || (copy->copy.forward && q->wanted.len > 0));
	struct file_state *f = NULL;
	struct read_state *s = under_way(r, m);
	enum status status = STATUS_INVALID;

	if (s && !r->disk_failed && !replica_fenced(r)) {
		s->from = origin_of(m); /* the first one's relay may be gone */
		return;
	}
	s = read_new(r, m);
	if (valid)
		status = replica_admit(r, q->file, q->map, s->epoch, &f);
	if (status == STATUS_OK && s->repair && s->rd.sums_only)
		f->copied_behind = s->rd.background;
	if (status == STATUS_OK && !file_complete(r, f) && !s->repair)
		status = STATUS_UNKNOWN;
	if (status == STATUS_OK && r->n_reads > READS_MAX)
		status = STATUS_BUSY;
	if (status == STATUS_OK && (q->at || q->flags & READ_STAMPS) && !replica_knows_stamps(r))
		status = STATUS_FENCED;
	/* Also now: the copy that ends the exception may overtake the read. */
	if (status == STATUS_OK && q->at && lags(s, f, block_durable(r, q->file, q->block).block.version))
		status = STATUS_GAP;
	if (status != STATUS_OK) {
		answer(s, status);
		read_free(s);
		return;
	}
	if (q->flags & READ_STAMPS)
		s->rd.stamps = mem_new_array(q->len / PAGE_BYTES, sizeof(*s->rd.stamps));
	if (q->wanted.len > 0)
		s->rd.wanted = mem_dup(q->wanted.p, q->wanted.len);
	if (copy)
		s->copy = forward_copy_new(copy);
	consider(s, f);
	file_put_idle(r, f);
}

void replica_read(struct replica *r, const struct msg *m)
{
	serve_read(r, m, NULL);
}

void replica_copy(struct replica *r, const struct msg *m)
{
	const struct msg read = {.type = MSG_TYPE_read, .src = m->src, .via = m->via, .id = m->id,
	                         .read = forward_copy_read(&m->copy)};

	serve_read(r, &read, m);
}

/* A change of the block became durable, or failed. */
void replica_reads_retry(struct replica *r, file_id_t file, uint64_t block)
{
	struct read_state *s, *next, *again = NULL;
	const struct file_state *f;

	DL_FOREACH_SAFE(r->parked, s, next) {
		if (s->rd.file != file || s->rd.block != block)
			continue;
		DL_DELETE(r->parked, s);
		DL_APPEND(again, s);
	}
	if (again == NULL)
		return;
	f = file_get(r, file);
	DL_FOREACH_SAFE(again, s, next) {
		DL_DELETE(again, s);
		if (f != NULL) {
			consider(s, f);
			continue;
		}
		answer(s, STATUS_BUSY);
		read_free(s);
	}
}

/* Another replica would take as many seeks, so the reader does not ask one while it hears this (trap B14). */
static nsec_t tell_progress(struct replica *r, nsec_t now)
{
	struct read_state *s;

	if (!r->reading || r->env->levels.cluster < LEVEL_PROGRESS)
		return NSEC_NEVER;
	if (now < r->progress_due)
		return r->progress_due;
	DL_FOREACH(r->reading, s) {
		struct msg m = {.type = MSG_TYPE_read_reply, .read_reply.status = STATUS_PENDING};

		if (now < s->due || replica_fenced(r) || !store_read_progresses(r->store, &s->rd))
			continue;
		s->due = now + READ_PROGRESS_EVERY;
		replica_reply(r, s->from, &m);
	}
	return r->progress_due = now + PROGRESS_LOOK;
}

/* Gives up on versions that did not become durable in time. */
nsec_t replica_reads_tick(struct replica *r, nsec_t now)
{
	const nsec_t progress = tell_progress(r, now);
	struct read_state *s;

	while ((s = r->parked) != NULL && s->due <= now) {
		DL_DELETE(r->parked, s);
		answer(s, STATUS_GAP);
		read_free(s);
	}
	return MIN(progress, r->parked != NULL ? r->parked->due : NSEC_NEVER);
}

void replica_reads_free(struct replica *r)
{
	struct read_state *s, *next;

	DL_FOREACH_SAFE(r->parked, s, next)
		read_free(s);
	DL_FOREACH_SAFE(r->reading, s, next)
		read_free(s);
	r->parked = r->reading = NULL;
}
