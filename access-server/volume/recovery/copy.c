/* Copies one block from one replica to another (copy.h):
 *
 *   checksums of the target -> checksums of the source -> the pages that differ -> INSTALL
 *
 * If there is little to compare, the source sends its pages together with the checksums. Pages that are
 * bad at the source are looked for elsewhere (copy_salvage.c). A source in another site may send the pages to
 * the target itself (copy_forward.c).
 *
 * Invariants:
 * - everything that is installed has the checksums of one version of the source; if a wanted page changed
 *   between the steps, all are read once more, with their checksums in the same answer;
 * - the target accepts the copy only if it has not changed since the first step (INSTALL checks that);
 * - a target that outranks the source is left alone;
 * - while a held block is copied its records are kept, so that whatever follows the copied version can be
 *   sent after it. */
#include "access-server/volume/recovery/copy.h"

#define GIVE_UP (5 * NSEC_SEC)
#define GIVE_UP_SLOW (60 * NSEC_SEC)
#define SLOW (500 * NSEC_MSEC) /* a server that takes longer to answer has a slow link or a slow disk */
#define RATE_LEAST (1u << 20) /* bytes a second; a slower copy is given up */
#define RATE_UNSCHEDULED (64u << 20) /* the default limit at a level at which copies cannot yield */
#define AT_ONCE_BYTES (64u << 10) /* sending that much is cheaper than another round trip */
#define COPIES_MAX 64
#define COPIES_BYTES_MAX (32u << 20)
#define COPIES_BYTES_MIN (8u << 20)
#define CHARGE_LEAST_SHARE 16 /* so these are exceeded as many times at most, if all steps turn large at once */
#define COPIES_TAKE NSEC_SEC /* background copies under way, at the rate at which they end */
#define WATCH_EVERY (100 * NSEC_MSEC)
#define ROUTE_WAIT (10 * NSEC_MSEC)
#define BUSY_PAUSE (100 * NSEC_MSEC)
#define AHEAD (20 * NSEC_MSEC) /* small copies may begin a little too early */

uint32_t block_len(const struct file *f, uint64_t no)
{
	return no == BLOCK_ATTR ? PAGE_BYTES : (uint32_t)file_block_bytes(f);
}

/* In a small file only the bytes up to its end have to be copied. */
static uint32_t bytes_needed(const struct file *f, uint64_t no)
{
	uint32_t bytes = block_len(f, no);
	uint64_t start = no * file_block_bytes(f);

	if (no >= BLOCK_LOG || start >= f->inode.current.size)
		return bytes;
	return (uint32_t)MIN(f->inode.current.size - start, bytes);
}

bool copy_has_place(const struct file *f, uint64_t no, enum priority priority)
{
	const struct volume *v = f->v;
	uint64_t most = COPIES_BYTES_MAX;

	if (priority != PRIORITY_WAITED)
		most = MIN(most, MAX(meter_read(v->recovery.copied, COPIES_TAKE, v->now), COPIES_BYTES_MIN));
	return v->recovery.copies == 0 ||
	       (v->recovery.copies < COPIES_MAX && v->recovery.copy_bytes + bytes_needed(f, no) <= most);
}

nsec_t copy_pause(const struct volume *v, unsigned busy_copies)
{
	if (v->blocks.buffered > v->config.buffer_bytes / 2 && v->recovery.copies >= busy_copies)
		return BUSY_PAUSE;
	return v->recovery.copies_paid > v->now + AHEAD ? v->recovery.copies_paid - v->now : 0;
}

void copy_pay(const struct copy *c)
{
	struct volume *v = c->f->v;
	uint64_t rate = v->config.copy_rate, bytes = ((uint64_t)c->wanted + c->sent) * PAGE_BYTES;

	if (!rate && v->env->levels.cluster < LEVEL_PARTS)
		rate = RATE_UNSCHEDULED;
	if (rate)
		v->recovery.copies_paid =
		    MAX(v->recovery.copies_paid, v->now) + (nsec_t)(bytes * NSEC_SEC / rate);
}

/* Its first step brings nearly all pages. To count them only at the end would keep others from beginning. */
static void count_as_copied(struct copy *c, uint64_t bytes)
{
	struct volume *v = c->f->v;

	bytes = MIN(bytes, (uint64_t)c->bytes - c->counted);
	meter_add(&v->recovery.copied, bytes, COPIES_TAKE, v->now);
	c->counted += (uint32_t)bytes;
}

void copy_end(struct copy *c, enum copy_result result)
{
	struct volume *v = c->f->v;

	timer_stop(v, &c->timer);
	if (result == COPY_DONE) {
		count_as_copied(c, c->bytes);
		v->recovery.copies_done++;
	}
	c->done(c, result);
}

void copy_free(struct copy *c)
{
	struct block *b = c->retains ? block_find(c->f, c->no) : NULL;

	timer_stop(c->f->v, &c->timer);
	rpc_cancel(c->rpc);
	rpc_cancel(c->forwarded);
	ahead_drop(c);
	if (b)
		b->retain--;
	c->f->v->recovery.copies--;
	c->f->v->recovery.copy_bytes -= c->charge;
	for (unsigned k = 0; k < 2; k++) {
		mem_free(c->present[k]);
		mem_free(c->sums[k]);
		mem_free(c->stamps[k]);
	}
	iobuf_put(c->data);
	mem_free(c->live_stamps);
	mem_free(c->page);
	mem_free(c->fits);
	mem_free(c->slot);
	c->f->v->recovery.copies_ended++;
	mem_free(c);
}

/* Stores the checksums of an answer by page number. The answer has only those of pages that exist. */
static void spread(struct copy *c, unsigned which, const struct msg_read_reply *r)
{
	uint32_t pages = block_len(c->f, c->no) / PAGE_BYTES, at = 0;

	mem_free(c->present[which]);
	mem_free(c->sums[which]);
	c->present[which] = mem_new(DIV_UP(pages, 8));
	c->sums[which] = mem_new_array(pages, 8);
	for (uint32_t p = 0; p < pages; p++)
		if (bit_get(r->present, p) && (at + 1) * 8 <= r->sums.len) {
			bit_set(c->present[which], p);
			memcpy(c->sums[which] + p * 8, r->sums.p + at++ * 8, 8);
		}
}

/* Notes how many pages are stored. If the acknowledgements of a write were lost, st_blocks depends on
 * this. */
static void tell_pages(struct block *b, const struct msg_read_reply *r)
{
	uint32_t pages = 0;

	for (uint32_t i = 0; i < r->present.len; i++)
		pages += (uint32_t)__builtin_popcount(r->present.p[i]);
	if (b)
		usage_reported(b, r->version, pages);
}

bool copy_same_sum(const struct copy *c, uint32_t p)
{
	if (c->stamps[SOURCE] && c->stamps[SOURCE][p] != c->stamps[TARGET][p])
		return false;
	return memcmp(c->sums[SOURCE] + p * 8, c->sums[TARGET] + p * 8, 8) == 0;
}

static bool source_has(const struct copy *c, uint32_t p)
{
	return c->present[SOURCE][p / 8] >> p % 8 & 1;
}

/* A slow replica that has become stale may still get the holder's own records before the source does. That
 * needs no recovery. If it has moved since it was read, the next try sees to what. */
static enum copy_result outranked(const struct copy *c)
{
	const struct block *b = block_find(c->f, c->no);
	const uint64_t epoch = c->f->lease.epoch;

	if (!b || b->version.epoch != epoch || version_cmp(c->at, b->version) >= 0)
		return COPY_AHEAD;
	return c->old.epoch == epoch || version_cmp(c->old, c->at) <= 0 ? COPY_AGAIN : COPY_AHEAD;
}

/* --- the last step --- */

bool copy_on_installed(struct rpc *rpc, const struct msg *m)
{
	struct copy *c = rpc->ctx;
	const struct msg_write_reply *r = (const struct msg_write_reply *)&m->install_reply;
	unsigned status = m->install_reply.status;

	if (status == STATUS_FENCED || status == STATUS_BUSY || status == STATUS_PENDING)
		return false;
	c->rpc = NULL;
	rpc_cancel(rpc);
	if (status == STATUS_OK)
		peer_acknowledged(c->f->v, m->src, r);
	space_copy_answered(c->f->v, m->src, status);
	c->stepped |= status == STATUS_OK && c->step;
	if (status == STATUS_OK && c->step)
		count_as_copied(c, (uint64_t)c->wanted * PAGE_BYTES);
	if (status == STATUS_OK && c->step)
		history_goes_on(c, true);
	else if (status == STATUS_OK)
		copy_end(c, COPY_DONE);
	else if (status == STATUS_AHEAD)
		copy_end(c, outranked(c));
	else if (status == STATUS_BAD_PAGE && !c->whole)
		copy_end(c, COPY_BAD);
	else
		copy_end(c, COPY_AGAIN);
	return true;
}

/* Moves the wanted pages to the front of the buffer. Unreadable ones become zeros. */
static uint32_t gather_pages(struct copy *c)
{
	uint32_t pages = block_len(c->f, c->no) / PAGE_BYTES, n = 0;

	for (uint32_t p = 0; p < pages; p++) {
		if (c->page[p] == PAGE_GOT)
			memmove(c->data->data + n++ * PAGE_BYTES, c->data->data + c->slot[p] * PAGE_BYTES,
			        PAGE_BYTES);
		else if (c->page[p] == PAGE_BAD)
			memset(c->data->data + n++ * PAGE_BYTES, 0, PAGE_BYTES);
	}
	return n;
}

void copy_install_fill(const struct copy *c, enum page_state sent, struct msg_install *m)
{
	const uint32_t pages = block_len(c->f, c->no) / PAGE_BYTES, bytes = DIV_UP(pages, 8);
	uint8_t *set = mem_new(bytes), *zero = mem_new(bytes), *lost = mem_new(bytes);
	uint8_t *sums = mem_new_array(pages, 8);
	uint32_t n = 0;

	for (uint32_t p = 0; p < pages; p++) {
		if (c->page[p] == PAGE_ZERO)
			bit_set(zero, p);
		if (c->page[p] != sent && c->page[p] != PAGE_BAD)
			continue;
		bit_set(set, p);
		memcpy(sums + n++ * 8, c->sums[SOURCE] + p * 8, 8);
		if (c->page[p] == PAGE_BAD)
			bit_set(lost, p);
	}
	m->block = c->no;
	m->old = c->old;
	m->old_closed = c->old_closed;
	m->version = c->at;
	m->closed = c->closed ? c->closed : c->at_closed;
	m->set = (struct span){set, bytes};
	m->zero = (struct span){zero, bytes};
	m->lost = (struct span){lost, bytes};
	m->sums = (struct span){sums, n * 8};
	if (c->f->blocks.pinned)
		history_install(c, m);
}

void copy_install_free(struct msg_install *m)
{
	const struct span spans[] = {m->stamps, m->set, m->zero, m->lost, m->sums};

	for (size_t i = 0; i < ARRAY_LEN(spans); i++)
		mem_free((void *)(uintptr_t)spans[i].p);
}

void copy_install(struct copy *c)
{
	struct msg m = {.type = MSG_TYPE_install, .dst = c->server[c->to], .priority = c->priority};
	const uint32_t n = gather_pages(c);

	copy_install_fill(c, PAGE_GOT, &m.install);
	if (n > 0)
		m.payload = (struct slice){c->data, 0, n * PAGE_BYTES};
	c->rpc = file_rpc(c->f, &m, copy_on_installed, c, 0);
	copy_install_free(&m.install);
}

/* --- reading --- */

/* A new disk serves its blocks only to a repair. Once a loss is accepted it may have the winner: from a resync
 * that did not end, or from an earlier attempt of this recovery. */
unsigned copy_source_flags(const struct file *f)
{
	return f->recovery.run && f->recovery.accept ? READ_REPAIR : 0;
}

struct msg copy_request(const struct copy *c, unsigned replica, unsigned flags, uint32_t first, uint32_t pages)
{
	struct msg m = {.type = MSG_TYPE_read, .dst = c->server[replica], .priority = c->priority};

	if (c->priority == PRIORITY_BACKGROUND && c->f->v->env->levels.cluster >= LEVEL_PARTS)
		flags |= READ_BACKGROUND;
	m.read.at = c->step;
	m.read.block = c->no;
	m.read.flags = (uint8_t)(flags | copy_source_flags(c->f));
	m.read.off = first * PAGE_BYTES;
	m.read.len = pages * PAGE_BYTES;
	return m;
}

void copy_read(struct copy *c, unsigned replica, unsigned flags, uint32_t first, uint32_t pages,
               bool (*done)(struct rpc *rpc, const struct msg *m))
{
	const unsigned stamps = block_is_stamped(c->f, c->no) ? READ_STAMPS : 0;
	const struct msg m = copy_request(c, replica, flags | stamps, first, pages);

	c->rpc = file_rpc(c->f, &m, done, c, 0);
}

/* The time that a source has spent on scattered pages does not count (trap B14). */
static void note_progress(struct copy *c)
{
	if (c->rpc)
		c->began = MAX(c->began, c->rpc->progressed);
}

/* Checks an answer. False: the caller returns *finished at once, since the answer does not help or the copy
 * has ended. */
bool copy_take(struct rpc *rpc, const struct msg *m, bool *finished)
{
	struct copy *c = rpc->ctx;
	const struct msg_read_reply *r = &m->read_reply;

	*finished = false;
	if (r->status == STATUS_BUSY)
		return false;
	peer_answered(c->f->v, m, r->status);
	note_progress(c);
	*finished = true;
	c->rpc = NULL;
	rpc_cancel(rpc);
	return true;
}

/* True if the wanted pages have the checksums that were sent before. INSTALL uses those. */
static bool as_listed(const struct copy *c, const struct msg_read_reply *r)
{
	uint32_t at = 0;

	if (r->off != c->page_at * PAGE_BYTES || r->len != (c->page_end - c->page_at) * PAGE_BYTES)
		return false;
	for (uint32_t p = c->page_at; p < c->page_end; p++) {
		const bool present = bit_get(r->present, p - c->page_at);

		if (c->page[p] == PAGE_WANTED &&
		    (!present || memcmp(r->sums.p + at * 8, c->sums[SOURCE] + p * 8, 8) != 0))
			return false;
		at += present;
	}
	return true;
}

void copy_got_page(struct copy *c, uint32_t p, const uint8_t *data)
{
	memcpy(c->data->data + c->slot[p] * PAGE_BYTES, data, PAGE_BYTES);
	c->page[p] = PAGE_GOT;
}

/* --- pages of the source --- */

static bool on_data(struct rpc *rpc, const struct msg *m);
static void read_source(struct copy *c);

/* Below LEVEL_WANTED the source also sends the pages in between. */
static void read_wanted(struct copy *c)
{
	const uint32_t pages = c->page_end - c->page_at;
	struct msg m = copy_request(c, c->from, 0, c->page_at, pages);
	uint8_t wanted[BLOCK_PAGES_MAX / 8] = {0};

	for (uint32_t i = 0; i < pages; i++)
		if (c->page[c->page_at + i] == PAGE_WANTED)
			bit_set(wanted, i);
	if (c->f->v->env->levels.cluster >= LEVEL_WANTED)
		m.read.wanted = (struct span){wanted, DIV_UP(pages, 8)};
	c->rpc = file_rpc(c->f, &m, on_data, c, 0);
}

/* Reads from the next wanted page up to the next one that is bad. */
static void read_more(struct copy *c)
{
	uint32_t last = c->first + c->pages;

	while (c->page_at < last && c->page[c->page_at] != PAGE_WANTED)
		c->page_at++;
	if (c->page_at == last) {
		copy_bad_pages(c);
		return;
	}
	c->page_end = c->page_at + 1;
	while (c->page_end < last && c->page[c->page_end] != PAGE_BAD && c->page[c->page_end] != PAGE_SKIPPED)
		c->page_end++;
	read_wanted(c);
}

void copy_read_pages(struct copy *c)
{
	if (!c->data)
		c->data = iobuf_new_reserve(c->wanted * PAGE_BYTES);
	read_more(c);
}

static void transfer_pages(struct copy *c)
{
	if (c->pages == 0)
		copy_install(c);
	else if (!forward_pages(c))
		copy_read_pages(c);
}

static bool bad_page_told(struct copy *c, uint32_t off)
{
	uint32_t p = off / PAGE_BYTES;

	if (p < c->page_at || p >= c->page_end)
		return false;
	c->page[p] = c->page[p] == PAGE_WANTED ? PAGE_BAD : PAGE_SKIPPED;
	return true;
}

static void got_pages(struct copy *c, const struct msg *m)
{
	uint32_t at = 0;

	for (uint32_t p = c->page_at; p < c->page_end; p++) {
		if (c->page[p] == PAGE_WANTED)
			copy_got_page(c, p, slice_data(m->payload) + at * PAGE_BYTES);
		at += bit_get(m->read_reply.present, p - c->page_at);
	}
	c->page_at = c->page_end;
}

static void forget_source(struct copy *c)
{
	iobuf_put(c->data);
	mem_free(c->page);
	mem_free(c->fits);
	mem_free(c->slot);
	c->data = NULL;
	c->page = c->fits = NULL;
	c->slot = NULL;
	c->first = c->pages = c->wanted = 0;
}

/* A wanted page was written between the two steps. Checksums and data are now read together, because a
 * page that is written all the time could never be copied in two steps. */
static void read_overtaken(struct copy *c)
{
	c->again = c->at_once = true;
	c->route = NULL;
	forget_source(c);
	read_source(c);
}

static nsec_t time_for(const struct copy *c)
{
	return GIVE_UP + (nsec_t)(c->bytes * NSEC_SEC / RATE_LEAST);
}

void copy_read_source(struct copy *c)
{
	forget_source(c);
	c->at_once = c->again = c->unasked = c->newer = c->bad = false;
	c->spare = c->spares;
	c->began = c->f->v->now;
	timer_set(c->f->v, &c->timer, c->began + (c->spares_link ? WATCH_EVERY : time_for(c)));
	if (!ahead_take(c))
		read_source(c);
}

/* What a pin sees never changes. */
static bool same_state(const struct copy *c, const struct msg_read_reply *r)
{
	return c->step ? r->status != STATUS_OK || r->at == c->step : version_eq(r->version, c->at);
}

static bool on_data(struct rpc *rpc, const struct msg *m)
{
	struct copy *c = rpc->ctx;
	const struct msg_read_reply *r = &m->read_reply;
	bool finished;

	if (!copy_take(rpc, m, &finished))
		return finished;
	if (r->status == STATUS_BAD_PAGE && same_state(c, r) && bad_page_told(c, r->off)) {
		read_more(c);
		return true;
	}
	/* In whatever version: a page with the listed checksum is the listed page. */
	if (r->status == STATUS_OK && read_reply_good(c->f, r, m->payload) && as_listed(c, r)) {
		got_pages(c, m);
		read_more(c);
	} else if (r->status == STATUS_OK && !same_state(c, r) && !c->again) {
		read_overtaken(c);
	} else if (r->status == STATUS_BAD_PAGE || (r->status == STATUS_OK && same_state(c, r))) {
		copy_end(c, COPY_BAD);
	} else {
		copy_end(c, COPY_AGAIN);
	}
	return true;
}

/* Finds out what to do with each page, and the range [first, first + pages) that has to be read. */
static void differences(struct copy *c)
{
	uint32_t pages = block_len(c->f, c->no) / PAGE_BYTES;

	c->page = mem_new(pages);
	c->fits = mem_new(DIV_UP(pages, 8));
	c->slot = mem_new_array(pages, sizeof(*c->slot));
	c->first = c->pages = c->wanted = 0;
	for (uint32_t p = 0; p < pages; p++) {
		if (!c->whole && copy_same_sum(c, p))
			continue;
		c->page[p] = source_has(c, p) ? PAGE_WANTED : PAGE_ZERO;
		if (c->page[p] == PAGE_ZERO)
			continue;
		if (c->pages == 0)
			c->first = p;
		c->pages = p - c->first + 1;
		c->slot[p] = (uint16_t)c->wanted++;
	}
	c->page_at = c->first;
}

static void read_source(struct copy *c)
{
	copy_read(c, c->from, c->at_once ? 0 : READ_SUMS_ONLY, 0, block_len(c->f, c->no) / PAGE_BYTES,
	          copy_on_source_sums);
}

/* Takes all pages from an answer that has data and checksums. */
static void take_all(struct copy *c, const struct msg *m)
{
	CHECK(!c->route);
	c->data = iobuf_new_reserve(c->wanted * PAGE_BYTES);
	c->page_at = 0;
	c->page_end = block_len(c->f, c->no) / PAGE_BYTES;
	got_pages(c, m);
	c->page_at = c->first + c->pages;
}

static bool any_differs(const struct copy *c)
{
	for (uint32_t p = 0; p < block_len(c->f, c->no) / PAGE_BYTES; p++)
		if (c->page[p] != PAGE_LEAVE)
			return true;
	return false;
}

/* Small steps take round trips and little else, so more copies of that kind can run at once. */
static void charge_step(struct copy *c)
{
	struct volume *v = c->f->v;
	const uint32_t before = c->charge;

	if (!c->eased || v->env->levels.cluster < LEVEL_WANTED)
		return;
	c->charge = MIN(c->bytes, MAX(c->wanted * PAGE_BYTES, c->bytes / CHARGE_LEAST_SHARE));
	v->recovery.copy_bytes = v->recovery.copy_bytes - before + c->charge;
	if (c->charge < before)
		c->eased(c);
}

static void step_compare(struct copy *c, const struct msg_read_reply *r)
{
	c->at = (struct version){c->step, 0};
	spread(c, SOURCE, r);
	differences(c);
	charge_step(c);
	ahead_ask(c, history_step_after(c));
	if (any_differs(c))
		transfer_pages(c);
	else
		history_goes_on(c, false);
}

/* The oldest version that the target may get. One that has lost the block counts in recoveries again with this
 * copy, and cannot refuse to go back. So it needs all that it may have helped to flush (trap A21). */
static struct version least_version(const struct copy *c, const struct block *b)
{
	if (!c->forgot || !b->records)
		return b->freed;
	return b->unflushed ? b->unflushed->before : b->records->prev->version;
}

void copy_source_sums(struct copy *c, const struct msg *m)
{
	const struct msg_read_reply *r = &m->read_reply;
	struct rank source, target = {c->old_closed, c->old};
	struct block *b = block_find(c->f, c->no);

	if (c->at_once && (r->status == STATUS_BAD_PAGE ||
	                   (r->status == STATUS_OK && !read_reply_good(c->f, r, m->payload)))) {
		c->at_once = false; /* reading only the checksums shows which page is bad */
		read_source(c);
		return;
	}
	if (r->status == STATUS_UNKNOWN && c->f->lease.mode == LEASE_EXCLUSIVE)
		lag_note_blank(c->f, m->src);
	if (c->step && r->status == STATUS_NOT_FOUND) {
		history_lacks(c);
		return;
	}
	if (r->status != STATUS_OK || (b && version_cmp(r->version, least_version(c, b)) < 0) ||
	    !history_take_stamps(c, SOURCE, r)) {
		copy_end(c, r->status == STATUS_BAD_PAGE ? COPY_BAD : COPY_AGAIN);
		return;
	}
	if (c->step) {
		step_compare(c, r);
		return;
	}
	c->at = r->version;
	c->at_closed = r->closed;
	/* Equal versions have equal bytes, whichever of the two was recovered or copied since. */
	if (version_eq(c->at, c->old))
		c->at_closed = MAX(r->closed, c->old_closed);
	source = (struct rank){MAX(c->at_closed, c->closed), r->version};
	if (rank_cmp(source, target) < 0) {
		copy_end(c, outranked(c));
		return;
	}
	if (history_begins(c))
		return;
	spread(c, SOURCE, r);
	tell_pages(b, r);
	/* Nothing to copy. But if `closed` has to rise on the target, INSTALL is needed all the same (trap
	 * A1). A stamped block may be an exception there, and serves no later snapshot as long as it is. */
	if (version_eq(c->at, c->old) && !c->whole && c->closed == 0 && c->old_closed >= c->at_closed &&
	    !c->stamps[SOURCE]) {
		copy_end(c, COPY_DONE);
		return;
	}
	differences(c);
	if (c->charge < c->bytes)
		charge_step(c);
	if (c->pages > 0 && c->at_once)
		take_all(c, m);
	transfer_pages(c);
}

bool copy_on_source_sums(struct rpc *rpc, const struct msg *m)
{
	struct copy *c = rpc->ctx;
	bool finished;

	if (copy_take(rpc, m, &finished))
		copy_source_sums(c, m);
	return finished;
}

static bool on_target_sums(struct rpc *rpc, const struct msg *m)
{
	struct copy *c = rpc->ctx;
	const struct msg_read_reply *r = &m->read_reply;
	bool finished;

	if (!copy_take(rpc, m, &finished))
		return finished;
	/* A blank server has no record of the block. One with a bad page gets all pages. */
	if ((r->status != STATUS_OK && r->status != STATUS_UNKNOWN && r->status != STATUS_BAD_PAGE) ||
	    !history_take_stamps(c, TARGET, r)) {
		copy_end(c, COPY_AGAIN);
		return true;
	}
	c->comparable = r->status == STATUS_OK;
	c->forgot = r->status == STATUS_BAD_PAGE;
	c->whole = c->whole || !c->comparable;
	c->old = r->version;
	c->old_closed = r->closed;
	spread(c, TARGET, &(struct msg_read_reply){0});
	if (r->status == STATUS_OK)
		spread(c, TARGET, r);
	c->at_once = (c->bytes <= AT_ONCE_BYTES || version_eq(c->old, VERSION_NONE)) && !c->route &&
	             !history_may_differ(c);
	read_source(c);
	return true;
}

static void give_up(struct copy *c)
{
	if (c->forwarded)
		route_close(c->f->v, c->route, "a forwarded repair is late");
	copy_end(c, COPY_AGAIN);
}

/* Gives up a copy from or to a server that hangs, so that others can begin. But if all servers are slow, it
 * goes on: otherwise copies would begin again and again, and none would ever end. */
static void on_copy_timer(struct volume *v, struct vol_timer *t)
{
	struct copy *c = container_of(t, struct copy, timer);
	const struct rpc *awaited;
	const struct peer *p;

	if (c->spares_link && !forward_goes_on(c)) {
		copy_end(c, COPY_DROPPED);
		return;
	}
	awaited = c->rpc ? c->rpc : c->forwarded;
	p = awaited ? peer_get(v, awaited->m.dst) : NULL;
	note_progress(c);
	if (v->now < c->began + time_for(c) ||
	    (p && v->now < c->began + GIVE_UP_SLOW && p->lag >= SLOW && v->now < p->answered + GIVE_UP))
		timer_set(v, t, v->now + (c->spares_link ? WATCH_EVERY : NSEC_SEC));
	else
		give_up(c);
}

static void on_route_timer(struct volume *v, struct vol_timer *t)
{
	struct copy *c = container_of(t, struct copy, timer);

	if (!forward_choose(c)) {
		timer_set(v, t, v->now + ROUTE_WAIT);
		return;
	}
	c->timer.fire = on_copy_timer;
	c->began = v->now;
	timer_set(v, t, c->began + (c->spares_link ? WATCH_EVERY : time_for(c)));
	c->spares = c->spare;
	copy_read(c, c->to, READ_SUMS_ONLY | READ_REPAIR, 0, block_len(c->f, c->no) / PAGE_BYTES,
	          on_target_sums);
}

void copy_start(struct copy *c)
{
	struct file *f = c->f;

	f->v->recovery.copies++;
	c->charge = c->bytes = bytes_needed(f, c->no);
	f->v->recovery.copy_bytes += c->charge;
	CHECK(file_place(f, c->no, c->server));
	if (c->into)
		c->server[c->to] = c->into;
	if (f->lease.mode == LEASE_EXCLUSIVE) {
		block_get(f, c->no)->retain++;
		c->retains = true;
	}
	c->timer.fire = on_route_timer;
	on_route_timer(f->v, &c->timer);
}
