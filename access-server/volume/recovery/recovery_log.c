/* Recovery, the intent log (docs/internals/local-durability.md).
 *
 * The log is decided and copied like any block, but it also needs a replica of the home (traps L2, L7). Without
 * one it waits, and all data waits with it: only size and times are served, which are never logged. The blocks
 * are closed all the same, and keep their versions until a later recovery has the log.
 *
 * An intent is written again if its block has the version that it follows (trap L3). It keeps its own version,
 * so a recovery that dies half way hides nothing from the next one (trap L4). The file need not wait for these
 * records: the log is closed on a quorum, and stays until they are flushed. */
#include "access-server/volume/recovery/recovery_run.h"

#define READ_BYTES (1u << 20)
#define LATE_MAX 3 /* each timeout divides that by four, since a slow link may never bring it in time */

static unsigned home(const struct recovery *r)
{
	return r->f->recovery.accept ? 0 : r->f->recovery.log_home;
}

static bool met(const struct recovery *r, unsigned slots)
{
	return !home(r) || slots & home(r);
}

bool rec_log_confirmed(const struct recovery *r, unsigned slots)
{
	return home(r) && (slots & home(r)) == home(r);
}

/* The slots of the log whose servers are in that state. */
static unsigned slots_in(struct recovery *r, enum rec_state state)
{
	server_id_t server[SLOTS];
	unsigned slots = 0;

	CHECK(file_place(r->f, BLOCK_LOG, server));
	for (unsigned i = 0; i < SLOTS && server[i]; i++)
		slots |= (unsigned)(rec_server(r, server[i])->state == state) << i;
	return slots;
}

bool rec_log_decides(struct recovery *r, unsigned slots)
{
	return met(r, slots);
}

bool rec_log_expects_home(struct recovery *r)
{
	server_id_t server[SLOTS];
	bool any = false;

	if (!home(r) || met(r, slots_in(r, REC_READY)))
		return false;
	CHECK(file_place(r->f, BLOCK_LOG, server));
	for (unsigned i = 0; i < SLOTS; i++)
		if ((home(r) & ~slots_in(r, REC_BLANK)) >> i & 1)
			any = any || !peer_get(r->f->v, server[i])->down;
	return any;
}

enum log_wait rec_log_waits(struct recovery *r)
{
	if (!r->f->recovery.log || !block_of(r, BLOCK_LOG)->waits)
		return LOG_WAITS_NOT;
	if (r->log.bad && !home(r) && r->f->v->env->levels.cluster >= LEVEL_LOG_UNREADABLE)
		return LOG_WAITS_UNREADABLE;
	if (r->log.bad)
		return LOG_WAITS_BAD_PAGE;
	return rec_log_confirmed(r, slots_in(r, REC_BLANK)) ? LOG_WAITS_BLANK : LOG_WAITS_SILENT;
}

/* --- reading it --- */

static void read_more(struct recovery *r);

static void drop_pages(struct rec_log *l)
{
	mem_free((void *)(uintptr_t)l->pages.p);
	l->pages = (struct span){0};
	l->at = 0;
}

/* The lists may have left out the blocks that it names. */
static void read_all(struct recovery *r)
{
	struct rec_log *l = &r->log;

	intents_read(&l->intents, l->pages, r->f->inode.catalog.block_shift);
	drop_pages(l);
	l->read = true;
	r->f->recovery.log_late = 0;
	for (size_t k = 0; k < l->intents.n; k++)
		(void)block_of(r, l->intents.all[k].block);
	rec_decide_more(r);
}

static void unusable(struct recovery *r, const char *why)
{
	struct file *f = r->f;

	intents_free(&r->log.intents);
	vol_log(f->v, "volume.intent_log", "file=%" PRIu64 ": %s; %s", f->ino, why,
	        f->recovery.accept ? "its last commits are lost" : "the file waits");
	r->log.read = r->log.bad = true;
	block_of(r, BLOCK_LOG)->waits = !f->recovery.accept;
	rec_copied(r);
}

static void read_nearest(struct recovery *r)
{
	const struct rec_block *rb = block_of(r, BLOCK_LOG);
	struct rec_log *l = &r->log;
	struct volume *v = r->f->v;

	drop_pages(l);
	l->slot = SLOTS;
	for (unsigned i = 0; i < SLOTS; i++)
		if ((rb->good & ~l->tried) >> i & 1 &&
		    (l->slot == SLOTS || peer_rtt(v, rb->server[i]) < peer_rtt(v, rb->server[l->slot])))
			l->slot = i;
	if (l->slot == SLOTS)
		unusable(r, "no replica can read its intent log");
	else
		read_more(r);
}

static bool on_read(struct rpc *rpc, const struct msg *m)
{
	struct recovery *r = rpc->ctx;
	struct rec_log *l = &r->log;
	const struct msg_read_reply *reply = &m->read_reply;
	/* A disk may have been replaced since it got its copy. */
	const bool blank = reply->status == STATUS_UNKNOWN && r->f->recovery.accept;
	uint8_t *pages;

	if (reply->status != STATUS_BAD_PAGE && !blank &&
	    (reply->status != STATUS_OK || reply->off != l->at || reply->len != rpc->m.read.len ||
	     !version_eq(reply->version, rpc->m.read.min)))
		return false;
	l->rpc = NULL;
	l->at += rpc->m.read.len;
	rpc_cancel(rpc);
	rec_progress(r);
	if (reply->status != STATUS_OK || !read_reply_good(r->f, reply, m->payload)) {
		l->tried |= 1u << l->slot;
		read_nearest(r);
		return true;
	}
	pages = mem_resize((void *)(uintptr_t)l->pages.p, (size_t)l->pages.len + m->payload.len + 1, 1);
	if (m->payload.len > 0)
		memcpy(pages + l->pages.len, slice_data(m->payload), m->payload.len);
	l->pages = (struct span){pages, l->pages.len + m->payload.len};
	if (l->at < intent_log_bytes(r->f->inode.catalog.block_shift))
		read_more(r);
	else
		read_all(r);
	return true;
}

static void read_more(struct recovery *r)
{
	const struct rec_block *rb = block_of(r, BLOCK_LOG);
	struct msg m = {.type = MSG_TYPE_read, .dst = rb->server[r->log.slot]};

	m.read.block = BLOCK_LOG;
	m.read.flags = (uint8_t)copy_source_flags(r->f);
	m.read.off = r->log.at;
	m.read.len = MIN(intent_log_bytes(r->f->inode.catalog.block_shift),
	                 READ_BYTES >> 2 * r->f->recovery.log_late);
	m.read.min = rb->winner.version;
	r->log.rpc = file_rpc(r->f, &m, on_read, r, 0);
}

/* True if the last replays have all ended at a lost page (trap L7). Below that level the operator could not
 * end the wait. */
static bool replay_is_refused(struct recovery *r)
{
	if (r->f->v->env->levels.cluster < LEVEL_LOG_UNREADABLE)
		return false;
	for (const struct intent *i = r->log.intents.all; i < r->log.intents.all + r->log.intents.n; i++) {
		const struct rec_block *rb = block_of(r, i->block);

		if (!rb->waits && version_cmp(rb->winner.version, i->version) < 0 &&
		    unreadable_stops_replay(r->f, i->version, rb->known, r->f->recovery.accept))
			return true;
	}
	return false;
}

bool rec_log_reads(struct recovery *r)
{
	if (replay_is_refused(r)) {
		unusable(r, "its intent log writes a part of a page that no replica can read");
		return true;
	}
	if (!r->f->recovery.log || r->log.read || block_of(r, BLOCK_LOG)->waits ||
	    block_of(r, BLOCK_LOG)->pages == 0)
		return false;
	read_nearest(r);
	return true;
}

void rec_log_timed_out(struct recovery *r)
{
	if (r->log.rpc && r->f->recovery.log_late < LATE_MAX)
		r->f->recovery.log_late++;
}

/* --- writing it again --- */

/* A copy that has stopped half way leaves the state of a pin under the version (pin, 0). The first write after
 * the pin follows that, too. */
static bool intent_follows(const struct intent *i, struct version has)
{
	return version_eq(has, i->prev) ||
	       (has.n == 0 && i->prev.epoch < has.epoch && has.epoch < i->version.epoch);
}

void rec_log_replay(struct recovery *r)
{
	for (const struct intent *i = r->log.intents.all; i < r->log.intents.all + r->log.intents.n; i++) {
		struct new_record w =
			{.op = i->op, .off = i->off, .len = i->len, .again = i->version, .unowed = true};
		struct rec_block *rb = block_of(r, i->block);

		if (rb->waits || !intent_follows(i, rb->winner.version) ||
		    i->version.epoch >= r->f->lease.epoch)
			continue;
		if (i->op == WRITE_DATA) {
			w.data = (struct slice){iobuf_new_reserve(i->len), 0, i->len};
			memcpy(w.data.buf->data, i->data, i->len);
		}
		writer_add(block_find(r->f, i->block), &w);
		rb->winner.version = i->version;
		rb->holes = false;
	}
}

void rec_log_free(struct recovery *r)
{
	rpc_cancel(r->log.rpc);
	drop_pages(&r->log);
	intents_free(&r->log.intents);
}
