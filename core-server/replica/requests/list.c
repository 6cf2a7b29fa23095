/* Lists: the blocks of a file that this server has something to say of.
 *
 * These are the blocks with a record and those that the file's `closed` does not count for (the
 * exceptions of the last MSG_CLOSE): leaving out one of the latter would tell a reader that its
 * absence was closed with the rest.
 *
 * A recovery asks for LIST_NEWER. Then blocks are left out that a write of the holder called equal on all
 * replicas (store_all), unless they are exceptions or damaged. Nothing is left out if the file was placed anew
 * since: the server may lack blocks that belong here by now. Nor if the server has restarted since, and may
 * have forgotten blocks that the others leave out. Nor if there are few blocks, which saves the holder a second
 * question.
 *
 * UNKNOWN: the file is not held completely, or a block in the range is lost to damage (it is listed as
 * never written). The entries then help a holder to see what must be replaced, and count for nothing
 * else: above all nothing follows from what is not among them. */
#include "core-server/replica/internal.h"

#define LOOKS_MAX 65536 /* blocks that one request passes: some milliseconds */
#define LOOKS_COLD 16384 /* ... or 400 pages of a cold index */

struct list {
	struct replica *r;
	const struct msg_list *q;
	const struct store_file *rec;
	struct version all;        /* blocks up to it are left out, */
	bool leaves_out;           /* ... if this is true */
	struct msg_list_reply *reply;
	uint8_t *entries, *retained;
	bool retains;              /* one of those numbers is not 0 */
	uint32_t n, room, max;
	unsigned exception;        /* the next one to come */
	unsigned looks, looks_max;
	nsec_t end;
};

static void put_entry(struct list *l, uint64_t block, const struct store_block *b)
{
	uint8_t *p;

	if (l->n == l->room) {
		l->room = MIN(l->max, l->room == 0 ? 64 : l->room * 2);
		l->entries = mem_resize(l->entries, l->room, LIST_ENTRY_BYTES);
		l->retained = mem_resize(l->retained, l->room, 4);
	}
	put_u32le(l->retained + (size_t)l->n * 4, b->retained);
	l->retains = l->retains || b->retained > 0;
	p = l->entries + (size_t)l->n++ * LIST_ENTRY_BYTES;
	put_u64le(p, block);
	put_u64le(p + 8, b->version.epoch);
	put_u64le(p + 16, b->version.n);
	put_u64le(p + 24, store_closed_of(l->rec, block, b));
	p[32] = b->holes ? LIST_HOLES : 0;
	put_u32le(p + 33, b->pages);
	if (b->damaged)
		l->reply->status = STATUS_UNKNOWN;
}

/* False: the reply is full, and the next one begins with this block. */
static bool has_room(struct list *l, uint64_t block)
{
	if (l->n < l->max && l->looks++ < l->looks_max && (l->looks == 1 || !replica_is_past(l->r, l->end)))
		return true;
	l->reply->more = 1;
	l->reply->next = block;
	return false;
}

static const struct store_block no_record = {.version = VERSION_NONE, .holes = true};

/* Exceptions below `block` have no record. */
static bool pass_exceptions(struct list *l, uint64_t block)
{
	const struct store_file *rec = l->rec;

	for (; l->exception < rec->exceptions && rec->exception[l->exception] < block; l->exception++) {
		if (!has_room(l, rec->exception[l->exception]))
			return false;
		put_entry(l, rec->exception[l->exception], &no_record);
	}
	return true;
}

static bool on_block(void *ctx, uint64_t block, const struct store_block *b)
{
	struct list *l = ctx;
	bool excepted;

	if (!pass_exceptions(l, block) || !has_room(l, block))
		return false;
	excepted = l->exception < l->rec->exceptions && l->rec->exception[l->exception] == block;
	l->exception += excepted;
	if (!l->leaves_out || excepted || b->damaged || block >= BLOCK_LOG ||
	    version_cmp(b->version, l->all) > 0) {
		put_entry(l, block, b);
		return true;
	}
	l->reply->left = block + 1;
	l->reply->pages += b->pages;
	return true;
}

static void list_range(struct list *l)
{
	const struct store_file *rec = l->rec;
	uint64_t last = l->q->last;

	l->end = replica_walk_end(l->r);
	l->looks_max = store_is_cold(l->r->store) ? LOOKS_COLD : LOOKS_MAX;
	while (l->exception < rec->exceptions && rec->exception[l->exception] < l->q->first)
		l->exception++;
	store_walk_blocks(l->r->store, l->q->file, l->q->first, last, on_block, l);
	if (l->reply->more || !pass_exceptions(l, last))
		return;
	if (l->exception < rec->exceptions && rec->exception[l->exception] == last && has_room(l, last))
		put_entry(l, last, &no_record);
}

static void list_these(struct list *l)
{
	struct span these = l->q->these;

	for (uint32_t at = 0; at < these.len; at += 8) {
		uint64_t block = get_u64le(these.p + at);
		struct store_block b;

		put_entry(l, block, store_get_block(l->r->store, l->q->file, block, &b) ? &b : &no_record);
	}
}

/* The durable record with its own copy of the exceptions: the store's last until its next call. */
static struct store_file durable_record(struct replica *r, file_id_t file)
{
	struct store_file rec;

	(void)file_durable(r, file, &rec);
	if (rec.exceptions > 0)
		rec.exception = mem_dup(rec.exception, rec.exceptions * sizeof(*rec.exception));
	else
		rec.exception = NULL;
	return rec;
}

static bool count_block(void *ctx, uint64_t block UNUSED, const struct store_block *b UNUSED)
{
	unsigned *left = ctx;

	return --*left > 0;
}

/* Finds out what may be left out. */
static void all_have(struct list *l, const struct file_state *f)
{
	struct store_all all = store_get_all(l->r->store, f->file);
	unsigned few = l->r->config.list_few + 1;

	if (all.map != f->rec.map || version_eq(all.version, VERSION_NONE))
		return;
	l->all = all.version;
	l->reply->told = 1;
	store_walk_blocks(l->r->store, f->file, 0, BLOCK_ATTR, count_block, &few);
	l->leaves_out = few == 0;
}

static bool check_list(const struct msg_list *q)
{
	if (!check_file(q->file) || q->first > q->last || q->max == 0 || q->what > LIST_THESE)
		return false;
	return q->these.len % 8 == 0 && q->these.len / 8 <= MIN(q->max, (uint32_t)LIST_ENTRIES_MAX);
}

void list_fetch(struct replica *r, const struct msg_list *q, struct kv_fetch *f)
{
	const unsigned looks = q->what == LIST_NEWER ? LOOKS_COLD : MIN(q->max, (uint32_t)LOOKS_COLD);

	if (!check_list(q))
		return;
	store_fetch_file(r->store, f, q->file);
	if (q->what == LIST_THESE)
		store_fetch_blocks(r->store, f, q->file, q->these);
	else
		store_fetch_walk(r->store, f, q->file, q->first, q->last, looks);
	if (q->what == LIST_NEWER && (q->first > 0 || q->last < BLOCK_ATTR))
		store_fetch_walk(r->store, f, q->file, 0, BLOCK_ATTR, r->config.list_few + 1);
}

void replica_list(struct replica *r, const struct msg *m)
{
	const struct msg_list *q = &m->list;
	struct msg out = {.type = MSG_TYPE_list_reply};
	struct msg_list_reply *reply = &out.list_reply;
	struct store_file rec = {0};
	struct file_state *f = NULL;
	struct list l = {.r = r, .q = q, .rec = &rec, .reply = reply};
	enum status s = STATUS_INVALID;

	l.max = MIN(q->max, (uint32_t)LIST_ENTRIES_MAX);
	if (check_list(q))
		s = replica_admit(r, q->file, q->map, q->epoch, &f);
	if (s == STATUS_OK && !file_complete(r, f))
		s = STATUS_UNKNOWN;
	if (s == STATUS_OK && q->what == LIST_NEWER)
		all_have(&l, f);
	reply->file = q->file;
	if (s != STATUS_INVALID && s != STATUS_DISK) {
		rec = durable_record(r, q->file);
		reply->seal = rec.seal;
		reply->closed = rec.closed;
	}
	reply->status = (uint16_t)s;
	if (s == STATUS_OK || s == STATUS_UNKNOWN) {
		if (q->what == LIST_THESE)
			list_these(&l);
		else
			list_range(&l);
	}
	if (reply->left > 0 && !f->rec.tidy)
		reply->pages = UINT64_MAX; /* not known: some of them may belong elsewhere */
	reply->entries = (struct span){l.entries, l.n * LIST_ENTRY_BYTES};
	if (l.retains)
		reply->retained = (struct span){l.retained, l.n * 4};
	if (l.retains && !replica_knows_stamps(r))
		*reply = (struct msg_list_reply){.status = STATUS_FENCED, .file = q->file};
	if (reply->status != STATUS_OK)
		(void)replica_refuse(r, (enum status)reply->status);
	replica_reply(r, origin_of(m), &out);
	mem_free(l.entries);
	mem_free(l.retained);
	mem_free(rec.exception);
	file_put_idle(r, NULL);
}
