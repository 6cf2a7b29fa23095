/* Recovery, the lists: which blocks the servers have, and in which version.
 *
 * Writes tell the core servers what all replicas have (MSG_WRITE), and a recovery asks for newer blocks only.
 * So it takes as long as what was being written, not as the file is large. For the others:
 *
 * - a block that no server lists is the same on all of them, and is closed with the file (trap A1);
 * - a block that some server lists is asked for at those that left it out: their version may be the winner;
 * - blocks at the end of the file, or cut off by a trim, are listed whole, since recovery writes zeros there;
 * - everything is listed whole if a server was not told, since it may lack older blocks; if blocks may have to
 *   wait, which are named one by one; and if no replica can tell how many pages the file has.
 *
 * After the decision has begun, a server that takes part in it has to answer what it is still asked. If it does
 * not, or has less than it had told, this recovery ends, and another epoch begins. */
#include "access-server/volume/recovery/recovery_run.h"

#define LIST_MAX 4096
#define ENTRIES_MAX (16u << 20)

static void ask(struct rec_server *s, uint64_t from);

static unsigned lower_bound(const struct rec_entry *entry, unsigned n, uint64_t no)
{
	unsigned low = 0, high = n;

	while (low < high) {
		unsigned mid = low + (high - low) / 2;

		if (entry[mid].no < no)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

const struct rec_entry *rec_find(const struct rec_server *s, uint64_t no)
{
	unsigned at = lower_bound(s->entry, s->n, no);

	return at < s->n && s->entry[at].no == no ? &s->entry[at] : NULL;
}

static void add_entries(struct rec_server *s, struct span entries)
{
	for (uint32_t at = 0; at + LIST_ENTRY_BYTES <= entries.len; at += LIST_ENTRY_BYTES) {
		const uint8_t *e = entries.p + at;

		if (s->n == s->capacity) {
			s->capacity = s->capacity ? 2 * s->capacity : 64;
			s->entry = mem_resize(s->entry, s->capacity, sizeof(*s->entry));
		}
		s->entry[s->n++] = (struct rec_entry){
			get_u64le(e), {get_u64le(e + 24), {get_u64le(e + 8), get_u64le(e + 16)}}, e[32] & 1,
			get_u32le(e + 33)};
	}
}

/* Merges what a later list told with what came before it. Blocks of both stay as they were: they may have been
 * decided, and copied, since. */
static void merge(struct rec_server *s)
{
	struct rec_entry *old = s->entry, *new = old + s->listed, *end = old + s->n;
	struct rec_entry *all = mem_new_array(s->n + 1, sizeof(*all));
	unsigned n = 0;

	while (old < s->entry + s->listed || new < end) {
		if (new == end || (old < s->entry + s->listed && old->no <= new->no)) {
			new += new < end && new->no == old->no;
			all[n++] = *old++;
			continue;
		}
		s->left_pages -= MIN(s->left_pages, new->pages);
		all[n++] = *new++;
	}
	mem_free(s->entry);
	s->entry = all;
	s->capacity = s->n + 1;
	s->n = s->listed = n;
}

/* How many of the blocks in s->these are in one question. */
static unsigned these_asked(const struct rec_server *s)
{
	return MIN(s->these_n - s->these_told, (unsigned)LIST_MAX);
}

/* An answer after the decision has begun. */
static void on_more(struct rec_server *s, const struct msg_list_reply *l)
{
	struct recovery *r = s->r;

	if (l->status != STATUS_OK || s->n > 2 * ENTRIES_MAX ||
	    (s->these_n && l->entries.len != these_asked(s) * LIST_ENTRY_BYTES)) {
		recovery_fail(r->f);
		return;
	}
	rec_progress(r);
	s->these_told += these_asked(s);
	if (s->these_told < s->these_n || (!s->these_n && l->more)) {
		ask(s, l->next);
		return;
	}
	merge(s);
	s->these_n = s->these_told = 0;
	s->more = false;
	for (unsigned k = 0; k < r->servers; k++)
		if (r->server[k].more)
			return;
	rec_decide_more(r);
}

static bool on_list(struct rpc *rpc, const struct msg *m)
{
	struct rec_server *s = rpc->ctx;
	struct file *f = s->r->f;
	const struct msg_list_reply *l = &m->list_reply;

	if (l->status == STATUS_STALE && f->ledger.inherited) /* it was collected since the seal */
		file_report(f, OUTCOME_DELETED);
	if (l->status != STATUS_OK && l->status != STATUS_UNKNOWN)
		return false;
	s->rpc = NULL;
	rpc_cancel(rpc);
	add_entries(s, l->entries);
	if (s->more) {
		on_more(s, l);
		return true;
	}
	if ((l->status == STATUS_UNKNOWN && !f->recovery.accept) || s->n > ENTRIES_MAX + 1) {
		s->state = REC_BLANK;
		rec_consider(s->r);
		return true;
	}
	s->told = s->told && l->told;
	s->left = MAX(s->left, l->left);
	s->uncounted = s->uncounted || l->pages == UINT64_MAX;
	s->left_pages += s->uncounted ? 0 : l->pages;
	if (l->more) {
		ask(s, l->next);
		return true;
	}
	s->listed = s->n;
	s->closed = s->complete ? l->closed : 0;
	s->state = s->complete && l->status == STATUS_OK ? REC_READY : REC_EMPTY;
	rec_consider(s->r);
	return true;
}

static void ask(struct rec_server *s, uint64_t from)
{
	struct file *f = s->r->f;
	struct msg m = {.type = MSG_TYPE_list, .dst = s->id};

	m.list.first = from;
	m.list.last = BLOCK_ATTR;
	m.list.max = LIST_MAX;
	m.list.what = s->newer ? LIST_NEWER : LIST_ALL;
	if (s->these_n) {
		m.list.what = LIST_THESE;
		m.list.these = (struct span){s->these + 8 * (size_t)s->these_told, 8 * these_asked(s)};
	}
	s->rpc = file_rpc(f, &m, on_list, s, 0);
}

void rec_list(struct rec_server *s)
{
	const struct file *f = s->r->f;

	s->state = REC_LISTING;
	s->newer = s->told = !f->recovery.accept && !(f->inode.catalog.state & INODE_STALE);
	ask(s, 0);
}

bool rec_left(const struct recovery *r, uint64_t from)
{
	for (unsigned k = 0; k < r->servers; k++)
		if (r->server[k].left > from)
			return true;
	return false;
}

bool rec_list_rest(struct recovery *r, uint64_t from)
{
	bool any = false;

	for (unsigned k = 0; k < r->servers; k++) {
		struct rec_server *s = &r->server[k];

		if (!rec_open(s) || s->left <= from)
			continue;
		s->left = from;
		s->newer = false;
		s->more = any = true;
		ask(s, from);
	}
	if (any)
		rec_progress(r);
	return any;
}

/* Pages of the blocks that nobody listed, as the servers of one replica tell; false: some of them do not. */
static bool left_pages(const struct recovery *r, unsigned replica, uint64_t *pages)
{
	unsigned replicas = 1; /* of each block in this site */

	*pages = 0;
	if (!r->f->blocks.site[replica])
		return false;
	for (unsigned k = 0; k < r->servers; k++) {
		const struct rec_server *s = &r->server[k];

		if (!(s->sites >> replica & 1))
			continue;
		if ((!rec_open(s) && s->state != REC_CLOSED) || !s->complete || s->uncounted)
			return false;
		*pages += s->left_pages;
		replicas = (unsigned)__builtin_popcount(s->sites);
	}
	*pages /= replicas;
	return true;
}

uint64_t rec_left_pages(const struct recovery *r)
{
	uint64_t pages = 0;

	for (unsigned i = 0; i < SLOTS; i++)
		if (left_pages(r, i, &pages))
			return pages;
	return 0;
}

bool rec_lists_lack(struct recovery *r)
{
	uint64_t pages;
	bool whole = true, any = false;

	for (unsigned i = 0; i < SLOTS; i++)
		whole = whole && !left_pages(r, i, &pages);
	whole = whole || rec_partial(r);
	for (unsigned k = 0; k < r->servers; k++)
		whole = whole || (rec_open(&r->server[k]) && !r->server[k].told);
	for (unsigned k = 0; k < r->servers && whole; k++) {
		struct rec_server *s = &r->server[k];

		if (!rec_open(s) || s->left == 0)
			continue;
		s->n = s->listed = 0;
		s->left = s->left_pages = 0;
		s->newer = s->uncounted = false;
		s->state = REC_LISTING;
		ask(s, 0);
		any = true;
	}
	if (any)
		timer_stop(r->f->v, &r->patience);
	return any;
}

bool rec_note_left_out(struct recovery *r, const struct rec_block *rb)
{
	bool any = false;

	for (unsigned i = 0; i < SLOTS && rb->no < BLOCK_LOG; i++) {
		struct rec_server *s = rec_server(r, rb->server[i]);

		if (!s || !rec_open(s) || s->left <= rb->no || rec_find(s, rb->no))
			continue;
		if (s->these_n == s->these_max) {
			s->these_max = s->these_max ? 2 * s->these_max : 64;
			s->these = mem_resize(s->these, s->these_max, 8);
		}
		put_u64le(s->these + 8 * (size_t)s->these_n++, rb->no);
		any = true;
	}
	return any;
}

static int by_number(const void *a, const void *b)
{
	uint64_t x = get_u64le(a), y = get_u64le(b);

	return x < y ? -1 : x > y;
}

bool rec_list_left_out(struct recovery *r)
{
	bool any = false;

	for (unsigned k = 0; k < r->servers; k++) {
		struct rec_server *s = &r->server[k];

		if (!s->these_n)
			continue;
		qsort(s->these, s->these_n, 8, by_number);
		s->more = any = true;
		ask(s, 0);
	}
	return any;
}
