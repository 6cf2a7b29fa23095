/* The checksums of a copy's next step are read while the pages of this one travel. What a pin sees never
 * changes, so the answer keeps. A step then takes one round trip to a far source, and not two. */
#include "access-server/volume/recovery/copy.h"

static struct span keep(struct span s)
{
	return (struct span){s.len ? mem_dup(s.p, s.len) : NULL, s.len};
}

static void reply_free(struct msg_read_reply *r)
{
	if (!r)
		return;
	mem_free((void *)(uintptr_t)r->present.p);
	mem_free((void *)(uintptr_t)r->sums.p);
	mem_free((void *)(uintptr_t)r->stamps.p);
	mem_free(r);
}

/* After a refusal the step asks for itself. */
static bool on_ahead(struct rpc *rpc, const struct msg *m)
{
	struct copy_ahead *a = &((struct copy *)rpc->ctx)->ahead;

	a->rpc = NULL;
	if (m->read_reply.status != STATUS_OK)
		return true;
	a->reply = mem_dup(&m->read_reply, sizeof(*a->reply));
	a->reply->present = keep(a->reply->present);
	a->reply->sums = keep(a->reply->sums);
	a->reply->stamps = keep(a->reply->stamps);
	return true;
}

void ahead_ask(struct copy *c, uint64_t step)
{
	const uint32_t pages = block_len(c->f, c->no) / PAGE_BYTES;
	struct msg m = copy_request(c, c->from, READ_SUMS_ONLY | READ_STAMPS, 0, pages);

	ahead_drop(c);
	if (!step)
		return;
	m.read.at = c->ahead.step = step;
	c->ahead.rpc = file_rpc(c->f, &m, on_ahead, c, 0);
}

bool ahead_take(struct copy *c)
{
	const struct copy_ahead a = c->ahead;

	if (a.step != c->step || !(a.rpc || a.reply)) {
		ahead_drop(c);
		return false;
	}
	c->ahead = (struct copy_ahead){0};
	if (a.rpc) {
		c->rpc = a.rpc;
		c->rpc->done = copy_on_source_sums;
	} else {
		copy_source_sums(c, &(struct msg){.src = c->server[c->from], .read_reply = *a.reply});
		reply_free(a.reply);
	}
	return true;
}

void ahead_drop(struct copy *c)
{
	rpc_cancel(c->ahead.rpc);
	reply_free(c->ahead.reply);
	c->ahead = (struct copy_ahead){0};
}
