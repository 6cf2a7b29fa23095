/* An answer can make an earlier, unanswered request a suspect. That one's own answer then proves that it was
 * judged later:
 *
 *   the later request                      the earlier one                  has to be answered
 *   a write gets GAP                       the write that it follows        with anything but OK
 *   a write is acknowledged                a seal of a higher epoch         with anything but OK
 *   a seal is answered with OK             a write of a lower epoch         never
 *
 * A request that has arrived twice is left out, since nobody can tell which copy an answer belongs to. */
#include "tests/sim/checks/check_order.h"

#include <utlist.h>

#include "common/base/mem.h"
#include "tests/sim/world/cluster.h"

struct order_request {
	server_id_t core, peer;
	unsigned life;
	uint64_t id;
	unsigned arrivals, answers;
	bool is_seal;
	file_id_t file;
	uint64_t epoch, block;
	struct version prev, version;
	const char *overtaken_by; /* NULL: it is no suspect */
	struct order_request *prev_request, *next_request;
};

static void forget(struct check_order *o, struct order_request *r)
{
	DL_DELETE2(o->requests, r, prev_request, next_request);
	mem_free(r);
}

static struct order_request *find(struct check_order *o, const struct node *core, server_id_t peer, uint64_t id)
{
	struct order_request *r, *next;

	DL_FOREACH_SAFE2(o->requests, r, next, next_request) {
		if (r->core == core->id && r->life != core->life)
			forget(o, r);
		else if (r->core == core->id && r->peer == peer && r->id == id)
			return r;
	}
	return NULL;
}

void check_order_arrived(struct cluster *c, const struct node *at, const struct msg *m)
{
	struct order_request *r;

	if (!at->kv.fetcher.reader || m->dst != at->id || !at->serving ||
	    (m->type != MSG_TYPE_write && m->type != MSG_TYPE_seal))
		return;
	r = find(&c->order, at, m->src, m->id);
	if (r) {
		r->arrivals++;
		return;
	}
	r = mem_new(sizeof(*r));
	*r = (struct order_request){
		.core = at->id, .peer = m->src, .life = at->life, .id = m->id, .arrivals = 1};
	r->is_seal = m->type == MSG_TYPE_seal;
	r->file = msg_changed_file(m);
	r->epoch = r->is_seal ? m->seal.epoch : m->write.epoch;
	if (!r->is_seal) {
		r->block = m->write.block;
		r->prev = m->write.prev;
		r->version = m->write.version;
	}
	DL_APPEND2(c->order.requests, r, prev_request, next_request);
}

static const char *suspicion(const struct order_request *earlier, const struct order_request *r,
                             unsigned status)
{
	if (r->is_seal)
		return status == STATUS_OK && !earlier->is_seal && earlier->epoch < r->epoch ? "a seal" : NULL;
	if (earlier->is_seal)
		return status == STATUS_OK && earlier->epoch > r->epoch ? "a write of a lower epoch" : NULL;
	if (status == STATUS_GAP && earlier->block == r->block && version_eq(earlier->version, r->prev))
		return "the next write of its block";
	return NULL;
}

static void judge(struct cluster *c, const struct order_request *r, unsigned status)
{
	const bool by_seal = r->overtaken_by && strcmp(r->overtaken_by, "a seal") == 0;

	if (r->overtaken_by && (status == STATUS_OK || by_seal))
		world_fail(&c->w, "order: on server %u a %s of file %" PRIu64 " was overtaken by %s", r->core,
		           r->is_seal ? "seal" : "write", r->file, r->overtaken_by);
	for (struct order_request *e = c->order.requests; e != r; e = e->next_request) {
		const char *by = e->core == r->core && e->file == r->file ? suspicion(e, r, status) : NULL;

		if (by)
			e->overtaken_by = by;
	}
}

void check_order_sent(struct cluster *c, const struct node *from, const struct msg *m)
{
	struct order_request *r;

	if (m->src != from->id || (m->type != MSG_TYPE_write_reply && m->type != MSG_TYPE_seal_reply))
		return;
	r = find(&c->order, from, m->dst, m->id);
	if (!r)
		return;
	if (r->arrivals == 1)
		judge(c, r, r->is_seal ? m->seal_reply.status : m->write_reply.status);
	if (++r->answers == r->arrivals)
		forget(&c->order, r);
}

void check_order_fini(struct check_order *o)
{
	while (o->requests)
		forget(o, o->requests);
}
