/* Blocks of a file held here: where they are, which version they have, and learning it.
 *
 * Invariants:
 * - a block without records is settled: every replica without a stale bit has `version`; only such
 *   a block may be evicted (LRU). Its version then moves to evicted.c. Once it is forgotten there too, a LIST
 *   of any clean replica brings it back;
 * - while a file is being scanned none of its blocks is evicted, and while a version is being learnt it is not
 *   forgotten, so a late answer never replaces newer knowledge. */
#include "access-server/volume/blocks/writer.h"

#define LEARN_AHEAD 64       /* versions that an answer should bring */
#define LEARN_RANGE_MAX 1024 /* blocks that a question covers */
#define LEARNS_MAX 16
#define EVICT_MAX 8192 /* blocks dropped in one call: more than can be added between two */
#define EVICT_KEPT 1024 /* gives up after finding so many that must stay */

struct learn {
	struct learn *prev, *next;
	struct file *f;
	uint64_t no;           /* the block that is wanted */
	unsigned tried;        /* bits: replicas that could not answer */
	unsigned asking;       /* which replica is asked; SLOTS: none */
	bool cut_short;        /* an answer has ended before `no` */
	struct rpc *rpc;
	struct vol_timer timer; /* when to try the next replica */
};

struct block *block_find(struct file *f, uint64_t no)
{
	struct block *b;

	HASH_FIND(hh, f->blocks.table, &no, sizeof(no), b);
	return b;
}

static uint64_t block_count(const struct file *f)
{
	return DIV_UP(f->inode.current.size, file_block_bytes(f));
}

/* For the many files of one block, a chunk of evicted.c would take more memory than the blocks do. */
static bool keeps_evicted(const struct file *f)
{
	return block_count(f) > 1;
}

static bool has_edge_in(struct vol_req *list, const struct block *b)
{
	const uint64_t bytes = file_block_bytes(b->f);

	for (struct vol_req *req = list; req; req = rs(req)->next) {
		const uint64_t off = req->flags & VOL_F_APPEND ? b->f->inode.current.size : req->off;
		const uint64_t end = off + (req->op == VOL_WRITE ? req->data.len : req->len);

		if (vol_op_has(req->op, TRAIT_CHANGES_DATA) && (off / bytes == b->no || end / bytes == b->no))
			return true;
	}
	return false;
}

/* A change of a clone must know at one moment that the pages at both its edges are not inherited (io/lift.c).
 * Eviction forgets that, so the request could read each of them again while it loses the other. */
static bool is_awaited_edge(const struct block *b)
{
	return b->own && (has_edge_in(b->f->engine.waiting, b) || has_edge_in(b->f->blocks.no_room, b));
}

/* A release has to record a new size or times that were set, even if no replica can tell the record's version
 * by then (trap A7). The end of a replay may set them too. */
static bool is_awaited_record(const struct block *b)
{
	const struct file *f = b->f;

	return b->no == BLOCK_ATTR && (f->inode.size_dirty || f->inode.times_set || f->ledger.inherited);
}

/* Called between events, when no function has a pointer to a block. Blocks that must stay are moved to the
 * end of the list, so that the next call begins with others. That includes all blocks of a file that is being
 * scanned. */
void blocks_evict(struct volume *v)
{
	const unsigned max = v->config.clean_blocks_max;
	unsigned kept = 0;

	for (unsigned n = 0; v->blocks.clean_n > max && n < EVICT_MAX && kept < EVICT_KEPT; n++) {
		struct block *b = v->blocks.clean_lru;
		struct file *f = b->f;

		if ((f->blocks.learns && !keeps_evicted(f)) || f->blocks.scans || b->retain || b->lifts ||
		    is_awaited_edge(b) || is_awaited_record(b) || space_waits(f)) {
			DL_DELETE(v->blocks.clean_lru, b);
			DL_APPEND(v->blocks.clean_lru, b);
			kept++;
		} else {
			f->blocks.all_known = false;
			if (b->known && keeps_evicted(f))
				evicted_add(b);
			block_drop(b);
		}
	}
	evicted_trim(v);
}

static void on_block_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	block_timer(container_of(t, struct block, timer));
}

struct block *block_get(struct file *f, uint64_t no)
{
	struct block *b = block_find(f, no);
	struct volume *v = f->v;

	if (b)
		return b;
	b = mem_new(sizeof(*b));
	b->f = f;
	b->no = no;
	b->timer.fire = on_block_timer;
	CHECK(file_place(f, no, b->server));
	HASH_ADD(hh, f->blocks.table, no, sizeof(no), b);
	table_grow_early(&b->hh);
	DL_APPEND(v->blocks.clean_lru, b);
	v->blocks.clean_n++;
	evicted_restore(b);
	return b;
}

void block_clean(struct block *b)
{
	struct volume *v = b->f->v;

	CHECK(!b->records);
	block_coalesced(b);
	timer_stop(v, &b->timer);
	CHECK(v->blocks.dirty_n > 0);
	DL_DELETE(v->blocks.dirty, b);
	v->blocks.dirty_n--;
	DL_APPEND(v->blocks.clean_lru, b);
	v->blocks.clean_n++;
}

void block_drop(struct block *b)
{
	struct volume *v = b->f->v;

	CHECK(!b->records);
	timer_stop(v, &b->timer);
	CHECK(v->blocks.clean_n > 0);
	DL_DELETE(v->blocks.clean_lru, b);
	v->blocks.clean_n--;
	HASH_DEL(b->f->blocks.table, b);
	mem_free(b->own);
	mem_free(b);
}

void blocks_drop(struct file *f)
{
	struct block *b, *next;

	HASH_ITER(hh, f->blocks.table, b, next)
		block_drop(b);
	evicted_drop(f);
	f->blocks.all_known = false;
}

/* --- learning versions of a file granted clean --- */

static void learn_next(struct learn *l);

static void learn_end(struct learn *l)
{
	struct file *f = l->f;

	timer_stop(f->v, &l->timer);
	rpc_cancel(l->rpc);
	DL_DELETE(f->blocks.learns, l);
	mem_free(l);
}

void block_learnt(struct block *b, struct version version, uint32_t pages)
{
	if (b->known)
		return;
	b->known = true;
	b->version = b->freed = b->pages_at = version;
	b->pages = pages;
	b->retained_known |= version_eq(version, VERSION_NONE);
}

/* Takes over versions from the answer of server `s` about blocks first to last. This includes blocks that
 * nobody asked for, if `s` has a clean replica of them. */
static void take_list(struct file *f, server_id_t s, uint64_t first, uint64_t last,
                      const struct msg_list_reply *r)
{
	uint32_t at = 0;

	for (uint64_t no = first;; no++) {
		const uint8_t *e = r->entries.p + at;
		struct version version = VERSION_NONE;
		server_id_t server[SLOTS];
		uint32_t pages = 0, retained = 0;

		if (r->more && no >= r->next)
			break;
		if (at + LIST_ENTRY_BYTES <= r->entries.len && get_u64le(e) == no) {
			version = (struct version){get_u64le(e + 8), get_u64le(e + 16)};
			pages = get_u32le(e + 33);
			retained = listed_retained(r, at);
			at += LIST_ENTRY_BYTES;
		}
		if (!evicted_has(f, no) && file_place(f, no, server)) {
			uint8_t mask = stale_mask(f, no, server);

			for (unsigned i = 0; i < SLOTS; i++)
				if (server[i] == s && !(mask >> i & 1)) {
					block_learnt(block_get(f, no), version, pages);
					retained_listed(block_get(f, no), version, retained);
				}
		}
		if (no == last)
			break;
	}
}

static bool on_learn_list(struct rpc *rpc, const struct msg *m)
{
	struct learn *l = rpc->ctx;
	struct file *f = l->f;
	struct msg_list_reply r = m->list_reply;
	uint64_t first = rpc->m.list.first, last = rpc->m.list.last;

	if (r.status == STATUS_BUSY)
		return false;
	peer_answered(f->v, m, r.status);
	if (r.status == STATUS_OK) {
		take_list(f, m->src, first, last, &r);
		if (r.more && r.next <= l->no && first < l->no) {
			l->cut_short = true;
			learn_next(l);
			return true;
		}
		learn_end(l);
		file_wake(f);
		return true;
	}
	if (r.status == STATUS_UNKNOWN)
		lag_note_blank(f, m->src);
	l->tried |= 1u << l->asking;
	learn_next(l);
	return true;
}

static void on_learn_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	struct learn *l = container_of(t, struct learn, timer);

	if (l->asking < SLOTS)
		l->tried |= 1u << l->asking;
	learn_next(l);
}

/* How many blocks to ask for. A server has only its share of the site's replicas, so a site with more servers
 * needs a longer range for as many versions. */
static uint64_t learn_range(const struct file *f, unsigned slot)
{
	const uint16_t site = f->blocks.site[slot];
	uint64_t servers = 0, range;

	for (unsigned k = 0; k < f->blocks.map->servers; k++)
		servers += f->blocks.map->server[k].site == site;
	range = MIN(LEARN_AHEAD * servers / slots_count(slots_in_site(f->blocks.site, site)), block_count(f));
	return MIN(MAX(range, (uint64_t)LEARN_AHEAD), (uint64_t)LEARN_RANGE_MAX);
}

/* Where the question about block `no` begins. In a large file that is a multiple of the range, so that
 * scattered questions neither overlap nor leave gaps. As in learn_last(), it covers no block that lags. */
static uint64_t learn_first(const struct file *f, uint64_t no, unsigned slot, uint64_t range)
{
	const unsigned slots = slots_in_site(f->blocks.site, f->blocks.site[slot]);
	const uint64_t first = no - no % range;
	struct stale_run run;

	if (block_count(f) <= LEARN_AHEAD)
		return no;
	for (uint64_t at = first; stale_next(&f->blocks.stale, at, &run) && run.first < no; at = run.last + 1) {
		if (run.mask & slots)
			return no;
		if (run.last >= no)
			break;
	}
	return first;
}

/* Where the question about block `no` ends: at `last`, or before the first block that lags in that site. The
 * answer may lack it, and arrive after its repair. */
static uint64_t learn_last(const struct file *f, uint64_t no, unsigned slot, uint64_t last)
{
	const unsigned slots = slots_in_site(f->blocks.site, f->blocks.site[slot]);
	struct stale_run run = {.last = no};

	while (run.last < last && stale_next(&f->blocks.stale, run.last + 1, &run) && run.first <= last)
		if (run.mask & slots)
			return run.first - 1;
	return last;
}

static void learn_next(struct learn *l)
{
	struct file *f = l->f;
	struct msg m = {.type = MSG_TYPE_list};
	unsigned order[SLOTS], n, i = 0;
	server_id_t server[SLOTS];
	uint64_t range;

	rpc_cancel(l->rpc);
	l->rpc = NULL;
	timer_set(f->v, &l->timer, f->v->now + 100 * NSEC_MSEC);
	l->asking = SLOTS;
	n = replicas_by_nearness(f, l->no, order, server);
	if (n == 0)
		return;
	while (i < n && (l->tried >> order[i] & 1))
		i++;
	if (i == n) {
		l->tried = 0; /* begins anew after a while, since servers may be back by then */
		return;
	}
	l->asking = order[i];
	m.dst = server[l->asking];
	range = l->no >= BLOCK_LOG ? 1 : learn_range(f, l->asking);
	m.list.first = l->cut_short ? l->no : learn_first(f, l->no, l->asking, range);
	m.list.last = learn_last(f, l->no, l->asking, m.list.first + (range - 1));
	m.list.max = LEARN_RANGE_MAX;
	f->v->stats.version_lists++;
	l->rpc = file_rpc(f, &m, on_learn_list, l, 0);
	timer_set(f->v, &l->timer, f->v->now + MAX(4 * peer_rtt(f->v, m.dst), 100 * NSEC_MSEC));
}

struct block *block_known(struct file *f, uint64_t no)
{
	struct block *b = block_find(f, no);
	struct learn *l;
	unsigned n = 0;

	if (b && b->known)
		return b;
	if (evicted_has(f, no))
		return block_get(f, no);
	if (f->blocks.all_known) {
		b = block_get(f, no);
		block_learnt(b, VERSION_NONE, 0);
		return b;
	}
	DL_FOREACH(f->blocks.learns, l) {
		/* A question about an earlier block may bring this one too, but only if the same server has
		 * it. */
		if (l->no == no)
			return NULL;
		n++;
	}
	if (n >= LEARNS_MAX)
		return NULL;
	l = mem_new(sizeof(*l));
	l->f = f;
	l->no = no;
	l->timer.fire = on_learn_timer;
	DL_APPEND(f->blocks.learns, l);
	learn_next(l);
	return NULL;
}

bool learns_cover(const struct file *f, uint64_t first, uint64_t last)
{
	const struct learn *l;

	DL_FOREACH(f->blocks.learns, l)
		if (l->rpc && l->rpc->m.list.first <= last && first <= l->rpc->m.list.last)
			return true;
	return false;
}

void learns_cancel(struct file *f)
{
	while (f->blocks.learns)
		learn_end(f->blocks.learns);
}
