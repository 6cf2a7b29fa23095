/* LAST_KNOWN, and what a writer adds to it (common/wire/listings/last_known.h). No cache or lease changes. */
#include "access-server/volume/names/name_cache.h"

#include "access-server/volume/rights.h"
#include "common/wire/listings/last_known.h"
#include "common/wire/snapshot.h"

static void on_records(struct name_op *op, const struct msg *m)
{
	const struct msg_r_bytes *r = &m->r_bytes;
	int rc = vol_status_errno(m->r_status.status);

	if (rc == 0 && (m->type != MSG_TYPE_r_bytes || r->bytes.len < KNOWN_CURSOR_BYTES ||
	                r->bytes.len > KNOWN_CURSOR_BYTES + KNOWN_RECORDS_BYTES))
		rc = -EIO;
	if (op->req && rc == 0) {
		names_give_bytes(op->req, r->bytes);
		op->req->out_off = r->next;
	}
	op_end(op, rc);
}

/* The leader checks no permissions on its way through the directories, so it is for root alone. */
void names_last_known(struct volume *v, struct vol_req *req)
{
	struct name_op *op;

	if (req->who->uid != 0) {
		vol_complete(v, req, -EPERM);
		return;
	}
	if (v->env->levels.cluster < LEVEL_LAST_KNOWN) {
		req->out_len = REFUSED_LEVEL;
		vol_complete(v, req, 0);
		return;
	}
	op = op_new(v, req, on_records);
	op->records = mem_dup(req->value.p, req->value.len); /* the caller may be interrupted */
	op->ask = (struct msg){.type = MSG_TYPE_q_last_known};
	op->ask.q_last_known = (struct msg_q_last_known){
		.dir = req->ino,
		.path = {op->records + KNOWN_CURSOR_BYTES, req->value.len - KNOWN_CURSOR_BYTES},
		.depth = (uint8_t)req->len,
		.cookie = {op->records, KNOWN_CURSOR_BYTES},
		.name = op->name,
	};
	op_send(op);
}

static bool knows_size(const struct file *f)
{
	return f && f->inode.known && f->lease.mode == LEASE_EXCLUSIVE && f->lease.phase != PHASE_RECOVER &&
	       !f->lease.unserved;
}

void writer_check_arrived(struct volume *v, const struct msg_writer_check *q)
{
	struct msg m = {.type = MSG_TYPE_writer_answer, .dst = SERVER_LEADER};
	uint8_t *files, *p;

	if (v->env->levels.cluster < LEVEL_LAST_KNOWN || q->inos.len > 8 * KNOWN_FILES_MAX)
		return;
	p = files = mem_new_array(q->inos.len / 8 + 1, WRITER_FILE_BYTES);
	for (uint32_t at = 0; at + 8 <= q->inos.len; at += 8) {
		struct file *f = file_find(v, get_u64le(q->inos.p + at));
		struct msg_r_inode a;

		if (!knows_size(f))
			continue;
		file_fill_attr(f, &a);
		put_u64le(p, f->ino);
		put_u64le(p + 8, a.size);
		put_u64le(p + 16, a.pages * PAGE_BYTES);
		put_u64le(p + 24, a.mtime);
		put_u64le(p + 32, a.ctime);
		p[40] = file_open_here(v, f->ino, 0);
		p += WRITER_FILE_BYTES;
	}
	m.writer_answer = (struct msg_writer_answer){q->id, {files, (uint32_t)(p - files)}};
	vol_send(v, &m);
	mem_free(files);
}
