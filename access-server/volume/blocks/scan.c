/* Which blocks of [first, last] exist, and in which version. All servers of the file's sites are
 * asked. The scan ends as soon as a clean replica has spoken for each block of the range: either one site
 * without a stale bit there, all of whose servers answered, or so many servers that no block is stale on all
 * of them. Nothing is inferred from a server that did not answer. A block that becomes stale meanwhile may
 * be in no answer that counts. So its version is known here by then, or the replica has only a bad page and
 * still counts. No block is evicted during a scan.
 *
 * An answer is judged by the replicas that were stale then, and the other servers may never answer. So the scan
 * begins again when a repair has made those that have answered enough. */
#include <stdlib.h>

#include "access-server/volume/blocks/writer.h"

#define LIST_MAX 4096
#define LOOK_EVERY (500 * NSEC_MSEC)

struct scan_server {
	struct scan *s;
	server_id_t id;
	unsigned sites;  /* bits: replica sites it is in */
	bool unknown;    /* it has answered that it does not have the file completely */
	uint64_t from;
	bool answered;
	bool doubted;    /* its disk may have gone back when it did (trap A8) */
	unsigned lagged; /* bits: those in `sites` that had a stale bit in the range when it answered */
	struct rpc *rpc;
};

unsigned file_servers(struct file *f, server_id_t *out, unsigned max, int site_index)
{
	unsigned n = 0;

	for (unsigned k = 0; k < f->blocks.map->servers && n < max; k++)
		for (unsigned i = 0; i < SLOTS; i++)
			if ((site_index < 0 || (int)i == site_index) &&
			    f->blocks.map->server[k].site == f->blocks.site[i]) {
				out[n++] = f->blocks.map->server[k].id;
				break;
			}
	return n;
}

static void entry_add(struct scan *s, struct scan_entry e)
{
	if (s->n == s->capacity) {
		s->capacity = s->capacity ? 2 * s->capacity : 64;
		s->entry = mem_resize(s->entry, s->capacity, sizeof(*s->entry));
	}
	s->entry[s->n++] = e;
}

static int by_no(const void *a, const void *b)
{
	const struct scan_entry *x = a, *y = b;

	return x->no < y->no ? -1 : x->no > y->no;
}

/* True if it is faster to look up each block of the range than to go through all known blocks. */
static bool is_short(const struct file *f, uint64_t first, uint64_t last)
{
	return last - first < HASH_COUNT(f->blocks.table);
}

static void add_known(struct scan *s, const struct block *b)
{
	if (b && b->no >= s->first && b->no <= s->last && b->known && !version_eq(b->version, VERSION_NONE))
		entry_add(s, (struct scan_entry){b->no, false, b->pages, b->version, RETAINED_UNKNOWN});
}

/* Keeps one entry per block, the newest. If this server knows the version itself, that is the right one. */
static void merge_entries(struct scan *s)
{
	struct file *f = s->f;
	struct block *b, *next;
	unsigned n = 0;

	if (is_short(f, s->first, s->last))
		for (uint64_t k = 0; k <= s->last - s->first; k++)
			add_known(s, block_find(f, s->first + k));
	else
		HASH_ITER(hh, f->blocks.table, b, next)
			add_known(s, b);
	if (s->n == 0)
		return;
	qsort(s->entry, s->n, sizeof(*s->entry), by_no);
	for (unsigned i = 0; i < s->n; i++) {
		if (n == 0 || s->entry[n - 1].no != s->entry[i].no) {
			s->entry[n++] = s->entry[i];
			continue;
		}
		/* A server that was away may not have pruned yet. */
		s->entry[i].retained = s->entry[n - 1].retained = MIN(s->entry[i].retained,
		                                                      s->entry[n - 1].retained);
		if (version_cmp(s->entry[i].version, s->entry[n - 1].version) >= 0) {
			bool holes = s->entry[i].holes && s->entry[n - 1].holes;

			s->entry[n - 1] = s->entry[i];
			s->entry[n - 1].holes = holes;
		}
	}
	s->n = n;
}

static bool site_clean(struct scan *s, unsigned i)
{
	struct stale_run run;
	uint64_t from = s->first;

	while (stale_next(&s->f->blocks.stale, from, &run) && run.first <= s->last) {
		if (run.mask >> i & 1)
			return false;
		if (run.last >= s->last)
			break;
		from = run.last + 1;
	}
	return true;
}

static bool cannot_tell(const void *scan, server_id_t id);

/* A doubted answer is the last resort, when no other server is left to wait for. */
static bool has_spoken(const struct scan *s, const struct scan_server *ss)
{
	struct volume *v = s->f->v;

	for (const struct scan_server *o = s->server; ss->doubted && o < s->server + s->servers; o++)
		if (!o->answered && !cannot_tell(s, o->id) && !peer_unwell(v, o->id) &&
		    !peer_may_have_gone_back(v, o->id))
			return false;
	return ss->answered;
}

static bool is_missing(const void *scan, server_id_t id)
{
	const struct scan *s = scan;

	for (unsigned k = 0; k < s->servers; k++)
		if (s->server[k].id == id)
			return !has_spoken(s, &s->server[k]);
	return true;
}

/* `anew`: if the same servers answered now. */
static bool enough(struct scan *s, bool anew)
{
	const slot_sets_t masks = anew ? lag_masks(s->f, s->first, s->last) : s->masks;

	for (unsigned i = 0; i < SLOTS; i++) {
		bool all = true, any = false, lagged = false;

		for (unsigned k = 0; k < s->servers; k++)
			if (s->server[k].sites >> i & 1) {
				any = true;
				all = all && has_spoken(s, &s->server[k]);
				lagged = lagged || (s->server[k].lagged >> i & 1);
			}
		/* If the site had a stale bit when it answered, the answer is incomplete, even if the bit was
		 * cleared since. */
		if (any && all && (anew || !lagged) && site_clean(s, i))
			return true;
	}
	return !(slot_sets_without(slots_left(file_layout(s->f), is_missing, s), masks) & slot_set(0));
}

static void quiet(struct scan *s)
{
	timer_stop(s->f->v, &s->timer);
	for (unsigned k = 0; k < s->servers; k++) {
		rpc_cancel(s->server[k].rpc);
		s->server[k].rpc = NULL;
	}
}

/* Bits: the replicas whose version of the block may be outdated. */
static uint8_t outdated(struct file *f, uint64_t no, const server_id_t server[SLOTS])
{
	const uint8_t mask = stale_mask(f, no, server);
	const struct block *b = mask ? block_find(f, no) : NULL;

	return b && !b->known ? (uint8_t)(mask & ~b->only_bad) : mask;
}

static void take_entries(struct scan_server *ss, const struct msg_list_reply *r)
{
	struct scan *s = ss->s;
	struct file *f = s->f;

	for (uint32_t at = 0; at + LIST_ENTRY_BYTES <= r->entries.len; at += LIST_ENTRY_BYTES) {
		const uint8_t *e = r->entries.p + at;
		uint64_t no = get_u64le(e);
		server_id_t server[SLOTS];
		uint8_t mask;

		if (no < s->first || no > s->last || !file_place(f, no, server))
			continue;
		mask = outdated(f, no, server);
		for (unsigned i = 0; i < SLOTS; i++)
			if (server[i] == ss->id && !(mask >> i & 1))
				entry_add(s, (struct scan_entry){
						     no, e[32] & 1, get_u32le(e + 33),
						     {get_u64le(e + 8), get_u64le(e + 16)},
						     listed_retained(r, at)});
	}
}

/* At the question and at the answer: a repair may end between them. */
static void note_lag(struct scan_server *ss)
{
	struct scan *s = ss->s;

	s->masks |= lag_masks(s->f, s->first, s->last);
	for (unsigned i = 0; i < SLOTS; i++)
		if ((ss->sites >> i & 1) && !site_clean(s, i))
			ss->lagged |= 1u << i;
}

static bool cannot_tell(const void *scan, server_id_t id)
{
	const struct scan *s = scan;

	for (const struct scan_server *ss = s->server; ss < s->server + s->servers; ss++)
		if (ss->id == id && ss->unknown)
			return true;
	return lag_unsynced(s->f, id);
}

bool scan_is_stuck(const struct scan *s)
{
	return !s->finished &&
	       (slots_left(file_layout(s->f), cannot_tell, s) & slot_set(0) || lag_lacks_replica(s->f));
}

static void server_ask(struct scan_server *ss);

static bool on_list(struct rpc *rpc, const struct msg *m)
{
	struct scan_server *ss = rpc->ctx;
	struct scan *s = ss->s;
	struct file *f = s->f;
	const struct msg_list_reply *r = &m->list_reply;

	ss->unknown = r->status == STATUS_UNKNOWN;
	if (ss->unknown && f->lease.mode == LEASE_SHARED && !lag_unsynced(f, ss->id))
		lag_note_blank(f, ss->id);
	/* The server may have turned out not to count since it was asked. Then it is asked again. */
	if (r->status != STATUS_OK || lag_unsynced(f, ss->id))
		return false;
	ss->rpc = NULL;
	rpc_cancel(rpc);
	ss->doubted |= peer_may_have_gone_back(f->v, ss->id);
	take_entries(ss, r);
	note_lag(ss);
	if (r->more && r->next > ss->from && r->next <= s->last) {
		ss->from = r->next;
		server_ask(ss);
		return true;
	}
	ss->answered = true;
	if (!enough(s, false)) {
		timer_set_sooner(f->v, &s->timer, f->v->now + LOOK_EVERY);
		return true;
	}
	quiet(s);
	merge_entries(s);
	s->finished = true;
	s->done(s);
	return true;
}

static void server_ask(struct scan_server *ss)
{
	struct file *f = ss->s->f;
	struct msg m = {.type = MSG_TYPE_list, .dst = ss->id};

	note_lag(ss);
	m.list.first = ss->from;
	m.list.last = ss->s->last;
	m.list.max = LIST_MAX;
	ss->rpc = file_rpc(f, &m, on_list, ss, 0);
}

static void on_timer(struct volume *v, struct vol_timer *t)
{
	struct scan *s = container_of(t, struct scan, timer);

	if (!enough(s, true)) {
		if (s->f->lease.mode == LEASE_SHARED && scan_is_stuck(s))
			lag_note_stuck(s->f);
		timer_set(v, t, v->now + LOOK_EVERY);
		return;
	}
	quiet(s);
	s->n = 0;
	s->masks = 0;
	for (struct scan_server *ss = s->server; ss < s->server + s->servers; ss++) {
		*ss = (struct scan_server){.s = s, .id = ss->id, .sites = ss->sites, .from = s->first};
		server_ask(ss);
	}
}

/* True if no server has to be asked. */
static bool knows_all(struct file *f, uint64_t first, uint64_t last)
{
	const struct block *b;

	/* It has no blocks of its own. So no new disk is resynced for it, and in time all may be blank. */
	if (file_is_snapshot(f))
		return true;
	if (f->blocks.all_known || !is_short(f, first, last))
		return f->blocks.all_known;
	for (uint64_t k = 0; k <= last - first; k++) {
		b = block_find(f, first + k);
		if (!b || !b->known)
			return false;
	}
	return true;
}

static struct scan *start(struct file *f, uint64_t first, uint64_t last, bool asks,
                          void (*done)(struct scan *s), void *ctx)
{
	struct scan *s = mem_new(sizeof(*s));
	unsigned n = f->blocks.map->servers;
	server_id_t *id;

	s->f = f;
	s->first = first;
	s->last = last;
	s->done = done;
	s->ctx = ctx;
	s->timer.fire = on_timer;
	DL_APPEND(f->blocks.scans, s);
	if (!asks) {
		merge_entries(s);
		s->finished = true;
		return s;
	}
	id = mem_new_array(n, sizeof(*id));
	s->servers = file_servers(f, id, n, -1);
	s->server = mem_new_array(s->servers, sizeof(*s->server));
	for (unsigned k = 0; k < s->servers; k++) {
		const struct map_server *server = map_find_server(f->blocks.map, id[k]);

		s->server[k].s = s;
		s->server[k].id = id[k];
		s->server[k].from = first;
		for (unsigned i = 0; i < SLOTS; i++)
			if (server->site == f->blocks.site[i])
				s->server[k].sites |= 1u << i;
		server_ask(&s->server[k]);
	}
	mem_free(id);
	return s;
}

/* The result may be there at once (finished); done() is then not called. */
struct scan *scan_start(struct file *f, uint64_t first, uint64_t last, void (*done)(struct scan *s), void *ctx)
{
	return start(f, first, last, !knows_all(f, first, last), done, ctx);
}

struct scan *scan_start_listed(struct file *f, void (*done)(struct scan *s), void *ctx)
{
	return start(f, 0, BLOCK_LOG - 1, true, done, ctx);
}

void scan_free(struct scan *s)
{
	quiet(s);
	DL_DELETE(s->f->blocks.scans, s);
	mem_free(s->server);
	mem_free(s->entry);
	mem_free(s);
}

struct block *scan_block(struct file *f, const struct scan_entry *e)
{
	struct block *b = block_get(f, e->no);

	block_learnt(b, e->version, e->pages);
	retained_listed(b, e->version, e->retained);
	return b;
}
