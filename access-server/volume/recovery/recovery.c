/* Recovery: the last holder ended uncleanly, and this grant has a new epoch E (traps A1, A2, A3, A7).
 *
 *   GATHER  SEAL(E) to every core server of the file's sites, LIST from each that is sealed and
 *           complete. A server counts only then. When every block can be decided, a last
 *           server gets 150 ms; when some do, the others go on without them after 300 ms.
 *   COPY    per block the highest rank among the servers that count; if those that have it
 *           contain no quorum, it is copied whole to another (recovery_decide.c)
 *   LOG     the intent log, if the file has one (recovery_log.c)
 *   ATTR    the attribute record: size, times, the pending trim
 *   CLOSE   `closed` = E durable on them, except for blocks on which a server is not proven equal, and
 *           for every block that waits, with a record or without, up to the size or that of a snapshot
 *
 * Invariants:
 * - seals count per block, never per site;
 * - a winner, once decided in this epoch, is never decided again: if the servers it was decided with
 *   go away before it is closed, the lease is given back unclean and another epoch recovers;
 * - nothing is served before its block is closed on a listed quorum (recovery_quorums.c);
 * - every other replica is stale (a bit, or its server is in file_blocks.unsynced) until compared;
 * - a server without the file (a new disk) counts for nothing, unless the operator accepted what is lost
 *   (file_recovery.accept): then it counts as one that never had a block of which it has no record, once some
 *   site has
 *   all its servers here with what they had, and the others had time to come; it gets a copy of every block
 *   before that is served, so that from then on all is as ever;
 * - a block with too few known replicas waits, and while there is one the file is unclean and
 *   does not grow. Above the size only snapshots have something to wait for: the record was decided.
 *   Blocks that wait are named one by one, so a file of very many blocks waits as a whole. */
#include <stdlib.h>

#include "access-server/volume/recovery/recovery_run.h"
#include "common/base/trace.h"

#define PATIENCE (150 * NSEC_MSEC)
#define PATIENCE_PARTIAL (300 * NSEC_MSEC)
#define PATIENCE_ACCEPT (3 * NSEC_SEC)
#define PATIENCE_BLANK (3 * NSEC_SEC)
#define NO_PROGRESS (3 * NSEC_SEC)

struct rec_server *rec_server(struct recovery *r, server_id_t id)
{
	for (unsigned k = 0; k < r->servers; k++)
		if (r->server[k].id == id)
			return &r->server[k];
	return NULL;
}

void rec_progress(struct recovery *r)
{
	r->copy_failed = false;
	timer_set(r->f->v, &r->deadline, r->f->v->now + NO_PROGRESS);
}

/* --- GATHER --- */

static bool attr_is_decided(struct recovery *r)
{
	server_id_t server[SLOTS];
	unsigned mask = 0;

	if (!file_place(r->f, BLOCK_ATTR, server))
		return false;
	for (unsigned i = 0; i < SLOTS; i++) {
		struct rec_server *s = rec_server(r, server[i]);

		if (s && rec_counts(s))
			mask |= 1u << i;
	}
	return rec_decides(r->f, mask);
}

static bool attr_all_told(struct recovery *r)
{
	server_id_t server[SLOTS];

	if (!file_place(r->f, BLOCK_ATTR, server))
		return false;
	for (unsigned i = 0; i < SLOTS; i++) {
		struct rec_server *s = rec_server(r, server[i]);

		if (s && !rec_counts(s) && s->state != REC_BLANK)
			return false;
	}
	return true;
}

void rec_attr_wait(struct recovery *r)
{
	struct file *f = r->f;

	vol_log(f->v, "volume.attr_record",
	        "file=%" PRIu64 ": its newest attribute record is unreadable where it is known: waiting "
	        "for all servers that may have it", f->ino);
	f->recovery.attr_wait_all = true;
	recovery_fail(f);
}

bool rec_partial(struct recovery *r)
{
	return rec_some_wait(r, false);
}

/* The blocks that may have data: those below `size`, and those that a snapshot keeps after a truncation. */
static uint64_t blocks_in_use(const struct file *f, uint64_t size)
{
	const struct span pins = f->blocks.pinned ? f->blocks.pinned->pins : (struct span){0};

	for (unsigned i = 0; i < pins.len / PIN_BYTES; i++)
		size = MAX(size, pin_at(pins, i).size);
	return DIV_UP(size, file_block_bytes(f));
}

/* True if the file has too many blocks to recover without the missing servers. A CLOSE has to name every
 * block that waits, even one that no server has a record of, and has room for a limited number. */
static bool too_large(struct recovery *r, uint64_t size)
{
	struct file *f = r->f;
	uint64_t blocks = blocks_in_use(f, MAX(size, f->inode.current.size));

	for (unsigned k = 0; k < r->servers; k++) {
		const struct rec_server *s = &r->server[k];

		blocks = MAX(blocks, s->left);
		for (unsigned i = s->n; i > 0 && rec_counts(s); i--)
			if (s->entry[i - 1].no < BLOCK_LOG) {
				blocks = MAX(blocks, s->entry[i - 1].no + 1);
				break;
			}
	}
	return blocks > f->v->config.exceptions_max / 2;
}

static bool is_not_whole(const void *r, server_id_t id)
{
	const struct rec_server *s = rec_server((struct recovery *)r, id);

	return !s || !rec_counts(s) || !s->complete;
}

/* True if all servers of one replica are here and complete, so that there is a copy of every block. Replicas
 * within one site share its servers, so there any that has the block will do. */
static bool one_is_left(const struct recovery *r)
{
	TRACE("recovery.accepts file epoch", r->f->ino, r->f->lease.epoch, 0, 0);
	if (!sites_distinct(r->f->blocks.site))
		return !(slots_left(file_layout(r->f), is_not_whole, r) & slot_set(0));
	for (unsigned i = 0; i < SLOTS && r->f->blocks.site[i]; i++) {
		bool whole = true;

		for (unsigned k = 0; k < r->servers; k++)
			if (r->server[k].sites >> i & 1)
				whole = whole && rec_counts(&r->server[k]) && r->server[k].complete;
		if (whole)
			return true;
	}
	return false;
}

void rec_consider(struct recovery *r)
{
	struct volume *v = r->f->v;
	bool all = true;

	if (r->phase != REC_GATHER)
		return;
	for (unsigned k = 0; k < r->servers; k++)
		all = all && (rec_counts(&r->server[k]) || r->server[k].state == REC_BLANK);
	if (rec_widens(r)) {
		timer_stop(v, &r->patience);
		return;
	}
	if (!attr_is_decided(r) || (r->f->recovery.attr_wait_all && !attr_all_told(r)))
		return;
	if (r->f->recovery.accept && !one_is_left(r))
		return;
	if (!all && r->f->recovery.accept && !too_large(r, 0)) {
		timer_set_sooner(v, &r->patience, v->now + PATIENCE_ACCEPT);
	} else if (all && r->f->recovery.whole && rec_partial(r)) {
		/* Blank disks will fail this attempt like the last one, and each costs two log entries. */
		timer_set_sooner(v, &r->patience, v->now + PATIENCE_BLANK);
	} else if (all) {
		timer_stop(v, &r->patience);
		rec_decide(r);
	} else if (rec_log_expects_home(r) && !rec_some_wait(r, false)) {
		timer_set_sooner(v, &r->patience, v->now + PATIENCE_ACCEPT);
	} else if (!rec_some_wait(r, false)) {
		timer_set_sooner(v, &r->patience, v->now + PATIENCE);
	} else if (!r->patience.slot && !r->f->recovery.whole && !too_large(r, 0)) {
		timer_set(v, &r->patience, v->now + PATIENCE_PARTIAL);
	}
}

static bool on_seal(struct rpc *rpc, const struct msg *m)
{
	struct rec_server *s = rpc->ctx;
	struct file *f = s->r->f;
	const struct msg_seal_reply *r = &m->seal_reply;

	if (r->status == STATUS_STALE && f->ledger.inherited) /* the predecessor has let it be deleted */
		file_report(f, OUTCOME_DELETED);
	if (r->status != STATUS_OK)
		return false;
	s->rpc = NULL;
	rpc_cancel(rpc);
	s->complete = r->complete;
	s->boot = r->boot;
	s->disconnects = peer_get(f->v, s->id)->disconnects;
	if (r->complete || f->recovery.accept) {
		rec_list(s);
		return true;
	}
	s->state = REC_BLANK;
	rec_consider(s->r);
	return true;
}

static void seal_send(struct rec_server *s)
{
	struct file *f = s->r->f;
	struct msg m = {.type = MSG_TYPE_seal, .dst = s->id};

	s->rpc = file_rpc(f, &m, on_seal, s, 0);
}

/* --- ATTR, and the end --- */

/* Writes zeros where recovery has to cut off data: after a pending trim, and beyond the size. */
static void zero_block(struct file *f, const struct rec_block *rb, const struct attr_record *a)
{
	uint64_t bytes = file_block_bytes(f), start = rb->no * bytes, from = start + bytes;
	struct block *b = block_find(f, rb->no);
	struct new_record zeros = {.op = WRITE_ZERO};

	if (a->trim_from < from && version_cmp(rb->winner.version, a->trim_at) < 0)
		from = MAX(a->trim_from, start);
	if (f->inode.current.size < from)
		from = MAX(f->inode.current.size, start);
	if (from % PAGE_BYTES)
		unreadable_edge_recall(f, rb->no, rb->winner.version);
	if (from % PAGE_BYTES && unreadable_has(f, rb->no, (uint32_t)(from - start) / PAGE_BYTES))
		from = ALIGN_UP(from, PAGE_BYTES); /* it cannot be written in part */
	zeros.off = (uint32_t)(from - start);
	zeros.len = (uint32_t)(start + bytes - from);
	if (from == start + bytes || !b)
		return;
	TRACE("recovery.cuts file block epoch", f->ino, rb->no, f->lease.epoch, 0);
	writer_add(b, &zeros);
}

static void log_accepted(struct recovery *r)
{
	struct file *f = r->f;
	struct rec_block *rb, *next;
	uint64_t blocks = 0, alone = 0;

	HASH_ITER(hh, r->blocks, rb, next) {
		blocks += rb->no < BLOCK_LOG;
		alone += rb->no < BLOCK_LOG && (rb->left & (rb->left - 1)) == 0;
	}
	vol_log(f->v, "volume.loss_accepted",
	        "file=%" PRIu64 " epoch=%" PRIu64 ": recovered from what is left, by the operator's word: %"
	        PRIu64 " of its %" PRIu64 " blocks had one replica; what only the others had is lost",
	        f->ino, f->lease.epoch, alone, blocks);
	f->recovery.accept = false;
}

struct recovery *recovery_adopt(struct file *f)
{
	struct recovery *r = f->recovery.run;
	struct rec_block *rb, *next;

	f->recovery.accepted = f->recovery.accept;
	if (f->recovery.accept)
		log_accepted(r);

	for (unsigned k = 0; k < r->servers; k++)
		if (r->server[k].state != REC_CLOSED)
			lag_add_unsynced(f, r->server[k].id);
	HASH_ITER(hh, r->blocks, rb, next)
		for (unsigned i = 0; !rb->waits && i < SLOTS && rb->server[i]; i++)
			if (!(rb->good >> i & 1) && !lag_unsynced(f, rb->server[i]) &&
			    !lag_mark_stale(f, rb->no, i))
				lag_add_unsynced(f, rb->server[i]);
	f->recovery.run = NULL;
	f->recovery.whole = f->recovery.attr_wait_all = false;
	f->recovery.log_waits = (uint8_t)rec_log_waits(r);
	f->recovery.partial = f->recovery.refused_n > 0 || f->recovery.log_waits || rec_some_wait(r, true);
	lag_set_unclean(f, f->recovery.partial);
	TRACE("recovery.done file epoch partial log_waits", f->ino, f->lease.epoch, f->recovery.partial,
	      f->recovery.log_waits);
	/* As a proof would. Otherwise one block that lags elsewhere makes the release unclean (trap A8). */
	for (unsigned k = 0; k < r->servers && !f->recovery.partial; k++)
		if (r->server[k].state == REC_BLANK && !r->server[k].complete)
			lag_note_lost_disk(f);
	inode_recovered(f, &r->attr);
	clone_lower(f, r->attr.size);
	return r;
}

void recovery_apply(struct recovery *r)
{
	struct file *f = r->f;
	const struct attr_record *a = &r->attr;
	uint64_t pages = rec_left_pages(r);
	struct rec_block *rb, *next;

	HASH_ITER(hh, r->blocks, rb, next) {
		if (rb->no < BLOCK_LOG)
			pages += rb->pages;
		if (!rb->waits)
			block_learnt(block_get(f, rb->no), rb->winner.version, rb->pages);
	}
	/* Blocks that wait may have pages on servers that did not answer (trap J3). */
	usage_set(f, f->recovery.partial ? MAX(pages, f->inode.catalog.pages) : pages);
	if (!f->recovery.partial && !rec_left(r, 0))
		blocks_all_known(f);
	writer_mark_recovery(f, r->met_full);
	rec_log_replay(r);
	HASH_ITER(hh, r->blocks, rb, next)
		if (!rb->waits && !f->recovery.log_waits && !rb->holes && rb->no < BLOCK_LOG &&
		    !version_eq(rb->winner.version, VERSION_NONE))
			zero_block(f, rb, a);
	/* If this server dies too, the next recovery must not find a larger size while old data beyond the
	 * size is still there. So no record with a larger size is sent before these zeros are flushed. The
	 * price: the first fsync of a file that grows right after a recovery takes one more round trip. */
	writer_set_gate(f);
	/* While blocks wait the trim stays pending: the recovery that decides them needs it. */
	if (a->trim_from != UINT64_MAX)
		trim_resume(f, a);
	/* Nothing repairs a block that waits, so a write to it might never be flushed. */
	if ((r->attr_lost || r->attr_doubt) && !recovery_block_waits(f, BLOCK_ATTR))
		attr_dirty(f, true);
	f->v->stats.recoveries++;
	if (f->repair.only || f->blocks.unsynced_n || !stale_empty(&f->blocks.stale))
		resync_schedule(f, f->repair.only ? 0 : NSEC_SEC);
	recovery_free(r);
}

static void attr_ask(struct recovery *r);
static void rec_close(struct recovery *r);

static void attr_of_catalog(struct recovery *r)
{
	struct file *f = r->f;

	r->attr = (struct attr_record){f->inode.current.size,
	                               f->inode.current.atime,
	                               f->inode.current.mtime,
	                               f->inode.current.ctime,
	                               UINT64_MAX,
	                               VERSION_NONE};
}

/* True if the catalog was told size and times after this record was written. */
static bool told_since(const struct file *f, struct version record)
{
	return version_eq(record, VERSION_NONE) || version_cmp(record, f->inode.reported) <= 0;
}

/* The newest attribute record is lost. Goes on with the one in r->attr, of version `at`, or with the
 * catalog's size if that is newer. Blocks that were written later show that the file reached at least to
 * their end, and must not be cut off. */
static void attr_found(struct recovery *r, struct version at)
{
	struct file *f = r->f;
	struct rec_block *rb, *next;
	bool told = told_since(f, at);

	TRACE("recovery.attr_lost file epoch told", f->ino, f->lease.epoch, told, 0);
	if (told) {
		attr_of_catalog(r);
		at = f->inode.reported;
	}
	HASH_ITER(hh, r->blocks, rb, next)
		if (rb->no < BLOCK_LOG && rb->pages > 0 && version_cmp(rb->winner.version, at) > 0)
			r->attr.size = MAX(r->attr.size, (rb->no + 1) * file_block_bytes(f));
	vol_log(f->v, "volume.attr_record",
	        "file=%" PRIu64 ": no replica can read its newest attribute record; going on with %s, size %"
	        PRIu64 ": what changed size and times last is lost", f->ino,
	        told ? "the catalog's" : "an older one", r->attr.size);
}

/* `lost`: the newest record is, or may be; r->attr is of version `at`. */
static void attr_end(struct recovery *r, bool lost, struct version at)
{
	r->attr_known = true;
	r->attr_search = lost;
	r->attr_at = at;
	rec_close(r);
}

static bool on_attr(struct rpc *rpc, const struct msg *m)
{
	struct recovery *r = rpc->ctx;
	struct file *f = r->f;
	const struct msg_read_reply *reply = &m->read_reply;
	struct base base;

	/* A server whose store has failed starts again, and may have the only copy. */
	if (reply->status == STATUS_FENCED || reply->status == STATUS_BUSY ||
	    (reply->status == STATUS_DISK && file_list_varies(f)))
		return false;
	r->attr_rpc = NULL;
	rpc_cancel(rpc);
	if (reply->status != STATUS_OK || m->payload.len != PAGE_BYTES ||
	    !read_reply_good(f, reply, m->payload) ||
	    attr_record_decode(slice_data(m->payload), PAGE_BYTES, &r->attr) < 0) {
		vol_log(f->v, "volume.attr_record",
			"file=%" PRIu64 " server=%u: attribute record unreadable", f->ino, m->src);
		attr_ask(r);
		return true;
	}
	note_recovered(f, slice_data(m->payload));
	if (attr_base_decode(slice_data(m->payload), &base) == 0)
		clone_lower(f, base.layer[0].limit);
	attr_end(r, r->attr_lost || r->attr_doubt, reply->version);
	return true;
}

static void attr_ask(struct recovery *r)
{
	struct file *f = r->f;
	uint64_t no = BLOCK_ATTR;
	struct rec_block *rb;
	struct msg m = {.type = MSG_TYPE_read};
	unsigned i = 0;

	HASH_FIND(hh, r->blocks, &no, sizeof(no), rb);
	if (told_since(f, rb->winner.version)) {
		attr_of_catalog(r);
		attr_end(r, r->attr_doubt, rb->winner.version);
		return;
	}
	/* Older records are only used if the newest one cannot be read anywhere. */
	r->attr_lost = (rb->good & ~r->attr_tried) == 0;
	if (r->attr_lost && !f->recovery.attr_wait_all && rb->known != file_slots(f)) {
		rec_attr_wait(r);
		return;
	}
	while (i < SLOTS && (!((r->attr_lost ? rb->known | rb->unreadable : rb->good) >> i & 1) ||
	                        (r->attr_tried >> i & 1)))
		i++;
	if (i == SLOTS) {
		attr_end(r, true, VERSION_NONE);
		return;
	}
	r->attr_tried |= 1u << i;
	m.dst = rb->server[i];
	m.read.block = BLOCK_ATTR;
	m.read.flags = (uint8_t)copy_source_flags(f);
	m.read.len = PAGE_BYTES;
	m.read.min = r->attr_lost ? VERSION_NONE : rb->winner.version;
	r->attr_rpc = file_rpc(f, &m, on_attr, r, 0);
}

/* --- CLOSE --- */

/* True if every decided block is closed on a quorum. This must also hold for blocks
 * without a record, so servers that have not answered may only be in one site. */
static bool closed_enough(struct recovery *r)
{
	struct rec_block *rb, *next;

	if (rec_some_wait(r, true))
		return false;
	HASH_ITER(hh, r->blocks, rb, next) {
		unsigned mask = 0;

		for (unsigned i = 0; i < SLOTS; i++) {
			struct rec_server *s = rec_server(r, rb->server[i]);

			if ((rb->good >> i & 1) && s && s->state == REC_CLOSED)
				mask |= 1u << i;
		}
		if (!rb->waits && !rec_holds(r->f, mask))
			return false;
	}
	return true;
}

static void closed_look(struct recovery *r, bool patient)
{
	bool all = true;

	for (unsigned k = 0; k < r->servers; k++)
		all = all && !rec_open(&r->server[k]);
	if (!all && (patient || !closed_enough(r)))
		return;
	timer_stop(r->f->v, &r->patience);
	for (unsigned k = 0; k < r->servers; k++) {
		rpc_cancel(r->server[k].rpc);
		r->server[k].rpc = NULL;
	}
	file_report(r->f, OUTCOME_RECOVERED);
}

static bool on_closed(struct rpc *rpc, const struct msg *m)
{
	struct rec_server *s = rpc->ctx;
	struct recovery *r = s->r;
	const struct msg_close_reply *reply = &m->close_reply;

	if (reply->status == STATUS_MOVED && rpc->m.close.boot) { /* it may have another disk (trap A8) */
		recovery_fail(r->f);
		return true;
	}
	if (reply->status != STATUS_OK)
		return false;
	s->rpc = NULL;
	rpc_cancel(rpc);
	s->state = REC_CLOSED;
	rec_progress(r);
	timer_set_sooner(r->f->v, &r->patience, r->f->v->now + PATIENCE);
	closed_look(r, true);
	return true;
}

static int by_number(const void *a, const void *b)
{
	uint64_t x = get_u64le(a), y = get_u64le(b);

	return x < y ? -1 : x > y;
}

/* Appends the blocks of the server that wait and have no record on any server here. They must not be closed,
 * because missing servers may have them. Returns how many. */
static uint32_t waiting_blocks(struct recovery *r, server_id_t id, uint8_t **bytes, uint32_t n)
{
	struct file *f = r->f;
	const uint64_t blocks = blocks_in_use(f, r->attr.size);
	uint32_t added = 0;

	if (!rec_partial(r))
		return 0;
	for (uint64_t no = 0; no < blocks; no++) {
		server_id_t server[SLOTS];
		struct rec_block *rb;
		unsigned known = 0, mine = 0;

		HASH_FIND(hh, r->blocks, &no, sizeof(no), rb);
		if (rb || !file_place(f, no, server))
			continue;
		for (unsigned i = 0; i < SLOTS; i++) {
			struct rec_server *s = rec_server(r, server[i]);

			known |= s && rec_counts(s) ? 1u << i : 0;
			mine |= server[i] == id;
		}
		if (!mine || rec_decides(f, known))
			continue;
		*bytes = mem_resize(*bytes, n + added + 1, 8);
		put_u64le(*bytes + 8 * (n + added++), no);
	}
	return added;
}

static void close_send(struct recovery *r, struct rec_server *s)
{
	struct file *f = r->f;
	struct msg m = {.type = MSG_TYPE_close, .dst = s->id};
	uint8_t *bytes = mem_new_array(HASH_COUNT(r->blocks) + 1, 8);
	struct rec_block *rb, *next;
	uint32_t n = 0;

	HASH_ITER(hh, r->blocks, rb, next)
		for (unsigned i = 0; i < SLOTS; i++)
			if (rb->server[i] == s->id && (rb->waits || !(rb->good >> i & 1)))
				put_u64le(bytes + 8 * n++, rb->no);
	n += waiting_blocks(r, s->id, &bytes, n);
	qsort(bytes, n, 8, by_number);
	m.close.complete = s->state == REC_EMPTY;
	m.close.boot = m.close.complete ? s->boot : 0;
	m.close.exceptions = (struct span){bytes, n * 8};
	s->rpc = file_rpc(f, &m, on_closed, s, 0);
	mem_free(bytes);
}

/* The next recovery does not go on without the missing servers. */
static void wait_as_whole(struct recovery *r)
{
	TRACE("recovery.waits_whole file epoch", r->f->ino, r->f->lease.epoch, 0, 0);
	r->f->recovery.whole = true;
	recovery_fail(r->f);
}

/* True if a server that the close would call complete may have got another disk since its seal. A later copy
 * gives that disk the seal too, but not the earlier copies (trap A8). */
static bool may_have_lost_copies(struct recovery *r)
{
	for (const struct rec_server *s = r->server; s < r->server + r->servers; s++)
		if (s->state == REC_EMPTY && s->disconnects != peer_get(r->f->v, s->id)->disconnects)
			return true;
	return false;
}

static unsigned servers_missing(const struct recovery *r)
{
	unsigned n = 0;

	for (const struct rec_server *s = r->server; s < r->server + r->servers; s++)
		n += !rec_open(s) || !s->complete;
	return n;
}

static void rec_close(struct recovery *r)
{
	if (may_have_lost_copies(r)) {
		recovery_fail(r->f);
		return;
	}
	if (r->attr_search && rec_partial(r)) {
		wait_as_whole(r); /* a block that waits may be the one that tells the size */
		return;
	}
	if (r->attr_search && rec_list_rest(r, 0))
		return; /* each block may tell how far the file reached */
	if (r->attr_search)
		attr_found(r, r->attr_at);
	r->attr_search = false;
	if (rec_list_rest(r, MIN(r->attr.size, r->attr.trim_from) / file_block_bytes(r->f)))
		return; /* recovery_apply() writes zeros there */
	if (rec_partial(r) && too_large(r, r->attr.size)) {
		wait_as_whole(r);
		return;
	}
	rec_leave_sources(r);
	r->phase = REC_CLOSE;
	TRACE("recovery.close file epoch size missing", r->f->ino, r->f->lease.epoch, r->attr.size,
	      servers_missing(r));
	for (unsigned k = 0; k < r->servers; k++) {
		struct rec_server *s = &r->server[k];

		if (!rec_open(s))
			continue;
		close_send(r, s);
	}
	closed_look(r, true);
}

void rec_copied(struct recovery *r)
{
	r->phase = REC_ATTR;
	if (rec_log_reads(r))
		return;
	if (r->attr_known)
		rec_close(r);
	else
		attr_ask(r);
}

/* --- life --- */

static void on_patience(struct volume *v UNUSED, struct vol_timer *t)
{
	struct recovery *r = container_of(t, struct recovery, patience);

	if (r->phase == REC_GATHER)
		rec_decide(r);
	else if (r->phase == REC_CLOSE)
		closed_look(r, false);
}

static void on_deadline(struct volume *v UNUSED, struct vol_timer *t)
{
	struct recovery *r = container_of(t, struct recovery, deadline);

	/* Sealing may take any time, since nothing is decided yet. On a slow link one block takes longer than
	 * this in every epoch, so a copy gets as long as its own timer allows. */
	if (r->phase == REC_GATHER || rec_copies_travel(r)) {
		rec_progress(r);
		return;
	}
	rec_log_timed_out(r);
	recovery_fail(r->f);
}

void recovery_start(struct file *f)
{
	struct volume *v = f->v;
	struct recovery *r;
	server_id_t *id;

	if (!f->blocks.map)
		return; /* the file's step calls this again when the map is here */
	CHECK(!f->recovery.run && !f->blocks.records);
	f->recovery.refused_n = 0;
	f->recovery.closes = file_list(f);
	f->recovery.meets = f->recovery.accept ? 0 : file_list(f);
	r = f->recovery.run = mem_new(sizeof(*r));
	r->f = f;
	r->patience.fire = on_patience;
	r->deadline.fire = on_deadline;
	id = mem_new_array(f->blocks.map->servers, sizeof(*id));
	r->servers = file_servers(f, id, f->blocks.map->servers, -1);
	r->server = mem_new_array(r->servers, sizeof(*r->server));
	for (unsigned k = 0; k < r->servers; k++) {
		struct rec_server *s = &r->server[k];

		s->r = r;
		s->id = id[k];
		for (unsigned i = 0; i < SLOTS; i++)
			if (map_find_server(f->blocks.map, s->id)->site == f->blocks.site[i])
				s->sites |= 1u << i;
		seal_send(s);
	}
	mem_free(id);
	timer_set(v, &r->deadline, v->now + NO_PROGRESS);
}

void recovery_free(struct recovery *r)
{
	struct rec_block *rb, *next;

	timer_stop(r->f->v, &r->patience);
	timer_stop(r->f->v, &r->deadline);
	timer_stop(r->f->v, &r->turn);
	timer_stop(r->f->v, &r->retry);
	timer_stop(r->f->v, &r->widen);
	rpc_cancel(r->attr_rpc);
	rec_log_free(r);
	while (r->copies) {
		struct copy *c = r->copies;

		DL_DELETE(r->copies, c);
		copy_free(c);
	}
	for (unsigned k = 0; k < r->servers; k++) {
		rpc_cancel(r->server[k].rpc);
		mem_free(r->server[k].entry);
		mem_free(r->server[k].these);
	}
	HASH_ITER(hh, r->blocks, rb, next) {
		HASH_DEL(r->blocks, rb);
		mem_free(rb);
	}
	mem_free(r->server);
	mem_free(r);
}

void recovery_abort(struct file *f)
{
	struct recovery *r = f->recovery.run;

	f->recovery.run = NULL;
	if (r)
		recovery_free(r);
}

void recovery_ordered(struct file *f, const struct msg_r_lease *grant)
{
	f->recovery.accept = grant->recover == RECOVER_ACCEPT;
	f->recovery.log = grant->log;
	f->recovery.log_home = grant->home & SLOTS_ALL;
}

void recovery_lease_ends(struct file *f)
{
	f->recovery.accepted = false;
	recovery_abort(f);
	writer_mark_recovery(f, false);
	f->recovery.partial = false;
	f->recovery.log_waits = LOG_WAITS_NOT;
}

void recovery_file_free(struct file *f)
{
	recovery_abort(f);
	mem_free(f->recovery.refused);
}

void recovery_fail(struct file *f)
{
	recovery_abort(f);
	file_report(f, OUTCOME_RECOVERY_FAILED);
}

static bool is_refused(const struct file *f, uint64_t no)
{
	for (unsigned i = 0; i < f->recovery.refused_n; i++)
		if (f->recovery.refused[i] == no)
			return true;
	return false;
}

/* True if too few of the block's servers took part in recovery, so that it waits for another one. */
bool recovery_block_waits(struct file *f, uint64_t no)
{
	server_id_t server[SLOTS];
	unsigned mask = 0;

	if (!f->recovery.partial || !file_place(f, no, server))
		return false;
	for (unsigned i = 0; i < SLOTS && server[i]; i++)
		if (!lag_unsynced(f, server[i]))
			mask |= 1u << i;
	return !rec_decides(f, mask) || is_refused(f, no) || f->recovery.log_waits;
}

bool recovery_refuses(const struct file *f, uint64_t off, uint64_t end)
{
	uint64_t bytes = file_block_bytes(f);

	for (unsigned i = 0; i < f->recovery.refused_n && f->recovery.partial; i++)
		if (f->recovery.refused[i] * bytes < end && (f->recovery.refused[i] + 1) * bytes > off)
			return true;
	return false;
}

void recovery_refuse(struct file *f, uint64_t no)
{
	f->recovery.refused =
	    mem_resize(f->recovery.refused, f->recovery.refused_n + 1, sizeof(*f->recovery.refused));
	f->recovery.refused[f->recovery.refused_n++] = no;
	TRACE("recovery.refuse file block", f->ino, no, 0, 0);
	vol_log(f->v, "volume.refused",
	        "file=%" PRIu64 " block=%" PRIu64 ": its newest version is unreadable, and a replica that "
	        "could tell whether it counts is missing: I/O there fails until it is back", f->ino, no);
}
