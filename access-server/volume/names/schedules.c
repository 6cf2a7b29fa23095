/* SCHEDULES (common/wire/listings/schedule_pages.h). No cache or lease changes. */
#include "access-server/volume/names/name_cache.h"

#include "access-server/volume/rights.h"
#include "common/wire/listings/schedule_pages.h"
#include "common/wire/snapshot.h"

static void on_page(struct name_op *op, const struct msg *m)
{
	const struct msg_r_bytes *r = &m->r_bytes;
	int rc = vol_status_errno(m->r_status.status);

	if (rc == 0 && (m->type != MSG_TYPE_r_bytes || r->bytes.len < SCHEDULE_PAGE_HEAD_BYTES ||
	                r->bytes.len > SCHEDULE_PAGE_BYTES))
		rc = -EIO;
	if (op->req && rc == 0)
		names_give_bytes(op->req, r->bytes);
	op_end(op, rc);
}

/* The leader checks no permissions, so others than root only get the time. */
void names_schedules(struct volume *v, struct vol_req *req)
{
	struct name_op *op;

	if (v->env->levels.cluster < LEVEL_SCHEDULES) {
		req->out_len = REFUSED_LEVEL;
		vol_complete(v, req, 0);
		return;
	}
	if (req->who->uid != 0 && req->off != 0) {
		vol_complete(v, req, -EPERM);
		return;
	}
	op = op_new(v, req, on_page);
	op->ask = (struct msg){.type = MSG_TYPE_q_schedules};
	op->ask.q_schedules = (struct msg_q_schedules){
		.dir = req->ino, .from = req->off, .skip = (uint32_t)req->len, .local = req->valid != 0};
	op_send(op);
}
