/* Pages of a copy that are bad at its source.
 *
 * Any bytes that match the source's checksum are that page, wherever they are found. They are looked for
 * - in the writes that this holder still keeps: these may cover the whole page;
 * - at the other replicas, in whatever version the block has there, as it is or with those writes applied.
 * If nobody has the page it is lost: the target gets the checksum without the bytes, if the caller allows
 * that, so that nothing old is read there (P3, P7). A page is not lost while a replica has not been asked,
 * or has a newer version of the block: a write of a part of the page merged the rest of it into that
 * version.
 *
 * A lost page does not replace a readable one. The target's page is of another version, and must not be served.
 * But after a write to a part of the page, it is the last copy of the rest. So the copy fails, and that replica
 * stays stale until the page is written again, or until a flush or a recovery has no quorum without it. */
#include "access-server/volume/recovery/copy.h"

static bool any(const struct copy *c, enum page_state state)
{
	for (uint32_t p = c->first; p < c->first + c->pages; p++)
		if (c->page[p] == state)
			return true;
	return false;
}

void copy_note_lost(const struct copy *c)
{
	for (uint32_t p = c->first; c->bad && p < c->first + c->pages; p++)
		if ((c->page[p] == PAGE_BAD || c->page[p] == PAGE_KEPT) && history_page_is_live(c, p))
			unreadable_add(c->f, c->no, p);
}

/* True if this holder has written to the page since the source's version. */
static bool written_since(const struct copy *c, uint32_t p)
{
	const struct block *b = block_find(c->f, c->no);

	for (const struct record *r = b ? b->records : NULL; r; r = r->next)
		if (version_cmp(r->version, c->at) > 0 && r->off < (p + 1) * PAGE_BYTES &&
		    r->off + r->len > p * PAGE_BYTES)
			return true;
	return false;
}

/* True if the target may have refused a write to this page that a spare replica has taken. That replica is then
 * the source to take. */
static bool taken_elsewhere(const struct copy *c, uint32_t p)
{
	return c->whole && c->newer && written_since(c, p);
}

/* A flush does not wait for a replica that is away and can only have the source's page: that one keeps it. */
static bool waits_for_unasked(const struct copy *c)
{
	if (!c->completes_quorum || c->f->recovery.run)
		return c->unasked;
	for (uint32_t p = c->first; p < c->first + c->pages; p++)
		if (c->page[p] == PAGE_BAD && written_since(c, p))
			return c->unasked;
	return false;
}

static void probe_target(struct copy *c);

static bool on_target_page(struct rpc *rpc, const struct msg *m)
{
	struct copy *c = rpc->ctx;
	bool finished;

	if (!copy_take(rpc, m, &finished))
		return finished;
	c->began = c->f->v->now;
	c->page_at++;
	c->target_reads = m->read_reply.status != STATUS_BAD_PAGE;
	if (c->target_reads)
		copy_end(c, COPY_BAD);
	else
		probe_target(c);
	return true;
}

/* Reads the next page of the target that a lost one would replace. Installs if all of them are bad too. */
static void probe_target(struct copy *c)
{
	const struct span present = {c->present[TARGET], DIV_UP(block_len(c->f, c->no) / PAGE_BYTES, 8)};
	struct msg m;

	while (c->page_at < c->first + c->pages &&
	       (c->page[c->page_at] != PAGE_BAD || !bit_get(present, c->page_at)))
		c->page_at++;
	if (c->page_at == c->first + c->pages || c->completes_quorum) {
		copy_install(c);
		return;
	}
	m = copy_request(c, c->to, READ_REPAIR, c->page_at, 1);
	m.read.at = 0; /* a snapshot's state is installed over the live pages, too */
	c->rpc = file_rpc(c->f, &m, on_target_page, c, 0);
}

/* All spare replicas were asked. */
static void bad_pages_end(struct copy *c)
{
	for (uint32_t p = c->first; p < c->first + c->pages; p++)
		if (c->page[p] == PAGE_BAD && c->comparable && copy_same_sum(c, p) && !taken_elsewhere(c, p))
			c->page[p] = PAGE_KEPT;
	c->bad = !c->newer && (any(c, PAGE_BAD) || any(c, PAGE_KEPT));
	c->page_at = c->first;
	if (any(c, PAGE_BAD) && (!c->may_lose || waits_for_unasked(c) || c->newer))
		copy_end(c, COPY_BAD);
	else
		probe_target(c);
}

static void spare_next(struct copy *c);
static bool on_spare_page(struct rpc *rpc, const struct msg *m);

/* Applies the writes that are kept here to `page`. True if the result is the page that is wanted. */
static bool rebuilt(const struct copy *c, uint32_t p, uint8_t page[PAGE_BYTES])
{
	const struct block *b = block_find(c->f, c->no);
	uint32_t start = p * PAGE_BYTES;

	for (const struct record *r = b ? b->records : NULL; r; r = r->next) {
		uint32_t from = MAX(r->off, start), to = MIN(r->off + r->len, start + PAGE_BYTES);

		if (version_cmp(r->version, c->at) > 0)
			break;
		if (from >= to)
			continue;
		if (r->op == WRITE_ZERO)
			memset(page + (from - start), 0, to - from);
		else
			memcpy(page + (from - start), slice_data(r->data) + (from - r->off), to - from);
	}
	return page_sum(c->f->ino, c->no, p, page) == get_u64le(c->sums[SOURCE] + p * 8);
}

static bool keeps_writes(const struct copy *c)
{
	const struct block *b = block_find(c->f, c->no);

	return b && b->records;
}

static void rebuild_from_nothing(struct copy *c)
{
	uint8_t page[PAGE_BYTES];

	for (uint32_t p = c->first; p < c->first + c->pages && keeps_writes(c); p++) {
		memset(page, 0, sizeof(page));
		if (c->page[p] == PAGE_BAD && rebuilt(c, p, page))
			copy_got_page(c, p, page);
	}
}

/* Reads the next bad page that the spare replica may have. */
static void spare_page(struct copy *c)
{
	struct span fits = {c->fits, DIV_UP(block_len(c->f, c->no) / PAGE_BYTES, 8)};

	while (c->page_at < c->first + c->pages &&
	       (c->page[c->page_at] != PAGE_BAD || !bit_get(fits, c->page_at)))
		c->page_at++;
	if (c->page_at == c->first + c->pages)
		spare_next(c);
	else
		copy_read(c, c->spare_now, READ_REPAIR, c->page_at, 1, on_spare_page);
}

/* The checksum covers the file, block and page number as well as the bytes, so a match is certain. */
static void try_page(struct copy *c, uint32_t p, const uint8_t *data)
{
	uint8_t page[PAGE_BYTES];

	memcpy(page, data, sizeof(page));
	if (page_sum(c->f->ino, c->no, p, page) == get_u64le(c->sums[SOURCE] + p * 8) ||
	    (keeps_writes(c) && rebuilt(c, p, page)))
		copy_got_page(c, p, page);
}

static bool on_spare_page(struct rpc *rpc, const struct msg *m)
{
	struct copy *c = rpc->ctx;
	const struct msg_read_reply *r = &m->read_reply;
	uint32_t p = c->page_at;
	bool finished;

	if (!copy_take(rpc, m, &finished))
		return finished;
	c->began = c->f->v->now; /* each bad page takes a round trip, which the deadline does not allow for */
	c->unasked = c->unasked || (r->status != STATUS_OK && r->status != STATUS_BAD_PAGE);
	if (r->status == STATUS_OK && m->payload.len == PAGE_BYTES)
		try_page(c, p, slice_data(m->payload));
	c->page_at++;
	spare_page(c);
	return true;
}

static bool on_spare_sums(struct rpc *rpc, const struct msg *m)
{
	struct copy *c = rpc->ctx;
	const struct msg_read_reply *r = &m->read_reply;
	uint32_t pages = block_len(c->f, c->no) / PAGE_BYTES, at = 0;
	bool finished;

	if (!copy_take(rpc, m, &finished))
		return finished;
	memset(c->fits, 0, DIV_UP(pages, 8));
	/* A server without a session cannot answer, so it counts as missing. One that has lost the whole block
	 * says BAD_PAGE, and will never have the page. */
	c->unasked |= r->status != STATUS_OK && r->status != STATUS_UNKNOWN && r->status != STATUS_BAD_PAGE;
	c->newer = c->newer || (r->status == STATUS_OK && !c->step && !(c->passed_over >> c->spare_now & 1) &&
	                        rank_cmp((struct rank){r->closed, r->version},
	                                 (struct rank){c->at_closed, c->at}) > 0);
	for (uint32_t p = 0; p < pages && r->status == STATUS_OK; p++)
		if (bit_get(r->present, p) && (at + 1) * 8 <= r->sums.len &&
		    (memcmp(r->sums.p + at++ * 8, c->sums[SOURCE] + p * 8, 8) == 0 || keeps_writes(c)))
			bit_set(c->fits, p);
	c->page_at = c->first;
	spare_page(c);
	return true;
}

static void spare_next(struct copy *c)
{
	unsigned i = 0;

	while (i < SLOTS && (!(c->spare >> i & 1) || peer_get(c->f->v, c->server[i])->down))
		i++;
	if (i == SLOTS || !any(c, PAGE_BAD)) {
		c->unasked = c->unasked || c->spare != 0;
		bad_pages_end(c);
		return;
	}
	c->spare &= (uint8_t)~(1u << i);
	c->spare_now = i;
	copy_read(c, i, READ_SUMS_ONLY | READ_REPAIR, 0, block_len(c->f, c->no) / PAGE_BYTES,
	           on_spare_sums);
}

void copy_bad_pages(struct copy *c)
{
	if (c->whole && c->comparable && !c->step) /* the target's bad page may be another one */
		c->spare |= (uint8_t)(1u << c->to);
	rebuild_from_nothing(c);
	spare_next(c);
}
