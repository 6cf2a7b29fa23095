/* Blocks of a file held here: where they are, which version they have, and learning it.
 *
 * Invariants:
 * - a block without records is settled: every replica without a stale bit has `version`; only such
 *   a block may be forgotten (LRU), since a LIST of any clean replica brings its version back;
 * - while something is being learnt or scanned in a file none of its blocks is forgotten, so a late
 *   answer never replaces newer knowledge. */
#include "access-server/volume/blocks/writer.h"

#define LEARN_AHEAD 64
#define LEARNS_MAX 16
#define EVICT_MAX 8192 /* blocks dropped in one call: more than can be added between two */
#define EVICT_KEPT 1024 /* gives up after finding so many that must stay */

struct learn {
	struct learn *prev, *next;
	struct file *f;
	uint64_t no;           /* the block that is wanted */
	unsigned tried;        /* bits: replicas that could not answer */
	unsigned asking;       /* which replica is asked; REPLICAS: none */
	struct rpc *rpc;
	struct vol_timer timer; /* when to try the next replica */
};

struct block *block_find(struct file *f, uint64_t no)
{
	struct block *b;

	HASH_FIND(hh, f->blocks.table, &no, sizeof(no), b);
	return b;
}

/* Called between events, when no function has a pointer to a block. Blocks that must stay are moved to the
 * end of the list, so that the next call begins with others. That includes all blocks of a file that is being
 * scanned. */
void blocks_evict(struct volume *v)
{
	unsigned kept = 0;

	for (unsigned n = 0; v->blocks.clean_n > BLOCKS_CLEAN_MAX && n < EVICT_MAX && kept < EVICT_KEPT; n++) {
		struct block *b = v->blocks.clean_lru;

		if (b->f->blocks.learns || b->f->blocks.scans || b->retain || b->lifts) {
			DL_DELETE(v->blocks.clean_lru, b);
			DL_APPEND(v->blocks.clean_lru, b);
			kept++;
		} else {
			b->f->blocks.all_known = false;
			block_drop(b);
		}
	}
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
		server_id_t server[REPLICAS];
		uint32_t pages = 0, retained = 0;

		if (r->more && no >= r->next)
			break;
		if (at + LIST_ENTRY_BYTES <= r->entries.len && get_u64le(e) == no) {
			version = (struct version){get_u64le(e + 8), get_u64le(e + 16)};
			pages = get_u32le(e + 33);
			retained = listed_retained(r, at);
			at += LIST_ENTRY_BYTES;
		}
		if (file_place(f, no, server)) {
			uint8_t mask = stale_mask(f, no, server);

			for (unsigned i = 0; i < REPLICAS; i++)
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

	if (l->asking < REPLICAS)
		l->tried |= 1u << l->asking;
	learn_next(l);
}

/* Where the question about block `no` ends: before the first block that lags in that site. The answer may lack
 * it, and arrive after its repair. */
static uint64_t learn_last(const struct file *f, uint64_t no, unsigned slot)
{
	const uint64_t last = no >= BLOCK_LOG ? no : no + LEARN_AHEAD - 1;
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
	unsigned order[REPLICAS], n, i = 0;
	server_id_t server[REPLICAS];

	rpc_cancel(l->rpc);
	l->rpc = NULL;
	timer_set(f->v, &l->timer, f->v->now + 100 * NSEC_MSEC);
	l->asking = REPLICAS;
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
	m.list.first = l->no;
	m.list.last = learn_last(f, l->no, l->asking);
	m.list.max = LEARN_AHEAD;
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

void learns_cancel(struct file *f)
{
	while (f->blocks.learns)
		learn_end(f->blocks.learns);
}
