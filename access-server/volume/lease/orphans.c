/* Deleted files: whether this server still uses them (trap A15). */
#include "access-server/volume/lease/machine.h"

#define UNLINKED_KEPT (60 * NSEC_SEC)

/* True if something in the kernel uses the inode without a handle: a working directory, an O_PATH descriptor,
 * a bind mount. The kernel also remembers inodes that nobody uses. If it cannot be told to forget those, an
 * inode that was deleted long ago counts as unused, so that its space gets free. */
static bool fronts_use(const struct file *f)
{
	int rc = fronts_ask_unused(f);

	if (rc != -ENOTSUP)
		return rc > 0;
	return f->names.unlinked_at && f->engine.known &&
	       (!file_regular(f) || f->v->now < f->names.unlinked_at + UNLINKED_KEPT);
}

/* Other sites may still have the file open and read data that is on no replica yet. So the lease is given
 * back normally. Nothing is dropped until it is certain that the file was deleted. */
static bool file_give_up_orphan(struct file *f)
{
	if (f->engine.handles || f->engine.waiting || f->engine.ops || f->ledger.inherited || fronts_use(f))
		return false;
	if (names_may_be_ours(f->v, f->ino)) /* a lookup has overtaken the answer to the create */
		return false;
	f->lease.gone = true;
	f->lease.open_in = 0;
	revoke_disowned(f);
	meta_lease_drop(f);
	if (f->lease.mode == LEASE_EXCLUSIVE)
		lease_release(f, LEASE_NONE);
	file_put_if_unused(f);
	return true;
}

void file_deleted(struct file *f)
{
	f->lease.gone = true;
	if (!f->engine.handles) {
		gate_open(f);
		writer_drop(f);
		lease_none(f);
	} else if (f->lease.mode == LEASE_EXCLUSIVE && f->lease.phase != PHASE_RECLAIM) {
		/* The reclaim came between the leader's question to the others and the deletion. */
		lease_lost(f, "deleted while this server had no session", 0);
	}
}

static void answer_orphans(struct volume *v, uint64_t id, uint64_t seen, const uint8_t *inos, uint32_t len)
{
	struct msg reply = {.type = MSG_TYPE_orphan_answer, .dst = SERVER_LEADER, .id = id};

	reply.orphan_answer.session = session_id(v->session);
	reply.orphan_answer.seen = seen;
	reply.orphan_answer.inos = (struct span){inos, len};
	vol_send(v, &reply);
}

/* The leader asks which deleted inodes are in use here. Once this server has said that it does not use one,
 * it must not use it again. */
void orphan_check_arrived(struct volume *v, const struct msg *m)
{
	struct span in = m->orphan_check.inos;
	uint32_t len = 0;
	uint8_t *out;

	/* An answer only counts in the session that was asked. */
	if (m->orphan_check.session != session_id(v->session))
		return;
	out = mem_new(in.len ? in.len : 1);
	for (uint32_t i = 0; i + 8 <= in.len; i += 8) {
		uint64_t ino = get_u64le(in.p + i);
		struct file *f = fronts_find(v, ino);

		if (f ? !file_give_up_orphan(f) : names_may_be_ours(v, ino)) {
			if (f) {
				f->lease.orphan_of = m->orphan_check.session;
				f->lease.orphan_seen = m->orphan_check.seen;
			}
			continue;
		}
		memcpy(out + len, in.p + i, 8);
		len += 8;
	}
	if (len > 0)
		answer_orphans(v, m->id, m->orphan_check.seen, out, len);
	mem_free(out);
}

/* The leader has asked about this deleted inode, and the kernel does not use it any more. */
void orphan_forgotten(struct file *f)
{
	struct volume *v = f->v;
	const uint64_t seen = f->lease.orphan_seen;
	uint8_t ino[8];

	if (f->lease.orphan_of != session_id(v->session) || !file_give_up_orphan(f))
		return;
	put_u64le(ino, f->ino);
	answer_orphans(v, 0, seen, ino, sizeof(ino));
}

/* What is known here may be older than the deletion. Then the leader just asks again. */
void orphan_step(struct file *f)
{
	if (f->names.meta && f->inode.catalog.nlink > 0)
		f->lease.orphan_of = 0;
}

/* The catalog's answer to orphan_ask(). */
static void on_gone_asked(struct file *f, struct vol_req *req)
{
	bool since = !revoked_disowned_since(f, rs(req)->n);

	rs(req)->n = 0;
	if (since && !(f->inode.catalog.state & INODE_ORPHAN))
		f->lease.gone = false;
	else if (since)
		vol_complete(f->v, req, -ESTALE);
	if (!since || !f->lease.gone)
		file_requeue(f, req);
}

/* This server has said that it does not use the deleted file. But it may have got a name since, from the
 * trash or because it was created without one. Only the catalog knows. */
void orphan_ask(struct file *f, struct vol_req *req)
{
	rs(req)->n = ticket_take(f->v);
	inode_ask(f, req, on_gone_asked);
}
