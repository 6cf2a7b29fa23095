/* Bad retained pages. One after the other is read from another replica, at a pin that sees it, and installed
 * where it is bad. That changes no version, and is refused unless the checksum is the same. A page that cannot
 * be mended now is dropped: its core server reports it again. */
#include "access-server/volume/repair/work.h"
#include "common/base/trace.h"

#define PATIENCE (2 * NSEC_SEC)

struct mend {
	struct file *f;
	struct bad_page page[BAD_PAGES_MAX]; /* the last one is being mended */
	unsigned n;
	uint64_t at;
	unsigned tried; /* of the replicas, by nearness */
	struct rpc *rpc;
	struct vol_timer timer;
};

void mend_stop(struct file *f)
{
	struct mend *m = f->repair.mend;

	if (!m)
		return;
	rpc_cancel(m->rpc);
	timer_stop(f->v, &m->timer);
	mem_free(m);
	f->repair.mend = NULL;
}

static void read_next(struct mend *m);

static void page_ends(struct mend *m)
{
	struct file *f = m->f;

	m->tried = 0;
	if (--m->n > 0) {
		read_next(m);
		return;
	}
	mend_stop(f);
	resync_schedule(f, 0);
}

static bool on_installed(struct rpc *rpc, const struct msg *reply)
{
	struct mend *m = rpc->ctx;

	if (reply->install_reply.status == STATUS_BUSY || reply->install_reply.status == STATUS_PENDING)
		return false;
	if (reply->install_reply.status == STATUS_OK)
		repair_succeeded(m->f);
	page_ends(m);
	return true;
}

static bool on_read(struct rpc *rpc, const struct msg *reply)
{
	struct mend *m = rpc->ctx;
	const struct bad_page *p = &m->page[m->n - 1];
	const struct msg_read_reply *r = &reply->read_reply;
	struct msg install = {.type = MSG_TYPE_install, .dst = p->server, .payload = reply->payload};
	uint8_t set[BLOCK_PAGES_MAX / 8] = {0};

	if (r->status != STATUS_OK || r->at != m->at || r->off != p->page * PAGE_BYTES ||
	    reply->payload.len != PAGE_BYTES || !read_reply_good(m->f, r, reply->payload)) {
		read_next(m);
		return true;
	}
	bit_set(set, p->page);
	install.install = (struct msg_install){
		.block = p->block, .set = {set, p->page / 8 + 1}, .sums = r->sums,
		.stamped = (uint8_t)m->f->blocks.pinned->stamped, .mend = m->at};
	rpc_cancel(rpc);
	m->rpc = file_rpc(m->f, &install, on_installed, m, 0);
	return true;
}

static void read_next(struct mend *m)
{
	const struct bad_page *p = &m->page[m->n - 1];
	struct file *f = m->f;
	struct msg read = {.type = MSG_TYPE_read};
	server_id_t server[SLOTS];
	unsigned order[SLOTS];
	const unsigned n = replicas_by_nearness(f, p->block, order, server);

	rpc_cancel(m->rpc);
	m->rpc = NULL;
	m->at = pin_above(f->blocks.pinned->pins, p->stamp);
	m->tried += m->tried < n && server[order[m->tried]] == p->server;
	if (m->tried >= n || m->at == 0 || m->at > p->keep) { /* without a pin it is about to be pruned */
		page_ends(m);
		return;
	}
	read.dst = server[order[m->tried++]];
	read.read = (struct msg_read){.block = p->block, .off = p->page * PAGE_BYTES, .len = PAGE_BYTES,
	                              .at = m->at};
	m->rpc = file_rpc(f, &read, on_read, m, 0);
	timer_set(f->v, &m->timer, f->v->now + PATIENCE);
}

static void on_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	read_next(container_of(t, struct mend, timer));
}

void mend_add(struct file *f, const struct bad_page *page)
{
	struct mend *m = f->repair.mend;

	if (!block_is_stamped(f, page->block) || page->page >= file_block_bytes(f) / PAGE_BYTES ||
	    (m && m->n == BAD_PAGES_MAX))
		return;
	vol_log(f->v, "volume.bad_page", "file=%" PRIu64 " block=%" PRIu64 " server=%u: a retained page",
	        f->ino, page->block, page->server);
	TRACE("mend.begin file block page server", f->ino, page->block, page->page, page->server);
	if (!m) {
		m = f->repair.mend = mem_new(sizeof(*m));
		m->f = f;
		m->timer.fire = on_timer;
		timer_set(f->v, &m->timer, f->v->now);
	}
	for (unsigned i = m->n++; i > 0; i--)
		m->page[i] = m->page[i - 1];
	m->page[0] = *page;
}
