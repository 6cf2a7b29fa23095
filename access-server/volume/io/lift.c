/* Before a part of a clone's page is written or punched, the page is lifted: if it is inherited, it is read
 * from the base and written whole (trap S20). That changes nothing that a program could see, so it needs no
 * entry in the ledger, and a replay lifts the page again. */
#include "access-server/volume/io/ops.h"

static uint64_t start_of(const struct file *f, const struct vol_req *req)
{
	return req->flags & VOL_F_APPEND ? f->inode.current.size : req->off;
}

/* True if the page with that boundary inside is the clone's own. */
static bool edge_ready(struct file *f, struct vol_req *req, uint64_t edge, bool *taken)
{
	const uint64_t no = edge / file_block_bytes(f);
	const uint32_t page = (uint32_t)(edge % file_block_bytes(f) / PAGE_BYTES);
	struct block *b;
	int room = 1;

	if (edge % PAGE_BYTES == 0 || ALIGN_DOWN(edge, PAGE_BYTES) >= clone_limit(f) ||
	    block_owns(block_find(f, no), page))
		return true;
	if (*taken || !(b = block_known(f, no)))
		return false;
	if (req->op != VOL_WRITE && !(req->flags & VOL_F_REPLAY)) /* a write has seen to that */
		room = space_check(f, b->server, block_stale(f, b), PAGE_BYTES);
	if (room > 0)
		read_to_lift(f, b, page);
	else if (room == 0)
		(void)space_wait(f, req);
	else
		vol_complete(f->v, req, room);
	*taken = room <= 0;
	return false;
}

bool lift_edges(struct file *f, struct vol_req *req, uint64_t off, uint64_t end, bool *taken)
{
	bool first;

	*taken = false;
	if (!attr_note_base(f))
		return false;
	first = edge_ready(f, req, off, taken);
	return edge_ready(f, req, end, taken) && first;
}

static bool has_edge_in(const struct file *f, const struct vol_req *req, uint64_t page)
{
	const uint64_t off = start_of(f, req), end = off + (req->op == VOL_WRITE ? req->data.len : req->len);

	return vol_op_has(req->op, TRAIT_CHANGES_DATA) &&
	       ((off % PAGE_BYTES && off / PAGE_BYTES == page) ||
	        (end % PAGE_BYTES && end / PAGE_BYTES == page));
}

static void fail_waiting(struct file *f, uint64_t page, int rc)
{
	struct vol_req *req, *next;

	for (req = f->engine.waiting; req; req = next) {
		next = rs(req)->next;
		if (!has_edge_in(f, req, page))
			continue;
		req_remove(req);
		vol_complete(f->v, req, rc);
	}
}

/* Whatever has touched the page since the read began has made it the clone's own. */
void lift_read(struct file *f, uint64_t no, uint32_t page, struct slice data, int rc)
{
	const enum file_phase phase = f->lease.phase;
	struct block *b = block_find(f, no);

	file_wake(f);
	if (block_owns(b, page) || (phase != PHASE_IDLE && phase != PHASE_INVAL && phase != PHASE_DRAIN) ||
	    no * file_block_bytes(f) + page * PAGE_BYTES >= clone_limit(f))
		return;
	if (rc < 0) {
		fail_waiting(f, no * (file_block_bytes(f) / PAGE_BYTES) + page, rc);
	} else if (!data.buf) {
		block_own(b, page, page + 1);
	} else {
		iobuf_get(data.buf);
		writer_add(b, &(struct new_record){.op = WRITE_DATA, .off = page * PAGE_BYTES,
		                                   .len = PAGE_BYTES, .data = data, .unowed = true,
		                                   .reserved = true});
	}
}
