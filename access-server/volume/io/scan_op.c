/* Operations that begin with a scan of the blocks: truncate, punching a hole, SEEK. */
#include "access-server/volume/io/ops.h"

void scan_op_end(struct scan_op *op)
{
	timer_stop(op->f->v, &op->timer);
	rpc_cancel(op->rpc);
	if (op->scan)
		scan_free(op->scan);
	DL_DELETE(op->f->io.scan_ops, op);
	if (op->req)
		rs(op->req)->op = NULL;
	mem_free(op->base.all);
	mem_free(op);
}

bool scan_op_goes_on(struct scan_op *op)
{
	struct file *f = op->f;
	struct vol_req *req = op->req;
	enum need need = op_need(f, req);

	if (f->lease.epoch == op->epoch &&
	    file_lease_good(f, need == NEED_SHARED ? LEASE_SHARED : LEASE_EXCLUSIVE))
		return true;
	scan_op_end(op);
	file_requeue(f, req);
	return false;
}

static void on_scanned(struct scan *s)
{
	struct scan_op *op = s->ctx;
	struct file *f = op->f;

	if (scan_op_goes_on(op))
		op->run(op);
	file_wake(f);
}

struct scan_op *scan_op_new(struct file *f, struct vol_req *req, void (*run)(struct scan_op *op))
{
	struct scan_op *op = mem_new(sizeof(*op));

	op->f = f;
	op->req = req;
	op->epoch = f->lease.epoch;
	op->run = run;
	rs(req)->op = op;
	DL_APPEND(f->io.scan_ops, op);
	return op;
}

void scan_op_start(struct file *f, struct vol_req *req, uint64_t first, uint64_t last,
		   void (*run)(struct scan_op *op))
{
	scan_op_more(scan_op_new(f, req, run), first, last);
}

void scan_op_more(struct scan_op *op, uint64_t first, uint64_t last)
{
	if (op->scan)
		scan_free(op->scan);
	op->scan = scan_start(op->f, first, last, on_scanned, op);
	if (op->scan->finished)
		op->run(op);
}

void scans_abort(struct file *f)
{
	while (f->io.scan_ops) {
		struct vol_req *req = f->io.scan_ops->req;

		scan_op_end(f->io.scan_ops);
		file_requeue(f, req);
	}
}

bool scan_op_interrupt(struct file *f, struct vol_req *req)
{
	struct scan_op *op;

	DL_FOREACH(f->io.scan_ops, op)
		if (op->req == req) {
			scan_op_end(op);
			rs(req)->flags |= REQ_INTERRUPTED;
			vol_complete(f->v, req, -EINTR);
			file_wake(f);
			return true;
		}
	return false;
}
