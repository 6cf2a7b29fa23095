/* The leader's part in snapshots: when to give one up, who has a file open before its rollback, and the leases
 * of readers on the places of their origins. */
#include "common/base/mem.h"
#include "common/wire/snapshot.h"
#include "hint-server/quorum/requests/private.h"

#define SNAPSHOT_WITHIN (3 * NSEC_SEC)
#define LOOK_AGAIN (100 * NSEC_MSEC)

/* --- op_snapshot --- */

/* A snapshot must not cost anybody a session or a recovery (trap S12). So it recalls only from holders that can
 * obey, and takes its recalls back when it gives up. */
static enum snapshot_refusal obstacle(struct hint *h, uint64_t ino)
{
	struct catalog_inode i;

	if (!catalog_inode(h->catalog, ino, &i))
		return REFUSED_NOT;
	if (i.holder)
		return evidence_can_release(h, &i) ? REFUSED_NOT : REFUSED_SILENT;
	return i.unclean && !i.damaged ? REFUSED_UNCLEAN : REFUSED_NOT;
}

static bool is_held(struct hint *h, uint64_t ino)
{
	struct catalog_inode i;

	return catalog_inode(h->catalog, ino, &i) && i.holder;
}

bool snapshot_waits(struct hint *h, struct request *r)
{
	struct msg_op_snapshot *op = &r->m.op_snapshot;
	struct snapshot_file file[SNAPSHOT_FILES_MAX];
	const unsigned n = snapshot_files_take(op->files, file);
	const nsec_t now = hint_now(h);

	if (op->refusal || n == 0)
		return false;
	r->since = r->since ? r->since : now;
	hint_wake(h, now + LOOK_AGAIN);
	for (unsigned k = 0; k <= n && !op->refusal; k++) {
		const uint64_t ino = k < n ? file[k].source : op->dir;

		if (file_project(ino) != file_project(op->dir))
			continue;
		op->refusal = (uint8_t)obstacle(h, ino);
		if (!op->refusal && now >= r->since + SNAPSHOT_WITHIN && is_held(h, ino))
			op->refusal = REFUSED_SLOW;
		op->which = (uint8_t)(op->refusal && k < n ? k : 0);
	}
	if (op->refusal) {
		claim_withdraw(h, &r->claim);
		request_amend(h, r);
	}
	return false;
}

/* --- op_fence --- */

static bool has_closed(const struct request *r, session_id_t id)
{
	for (unsigned k = 0; k < r->closed_n; k++)
		if (r->closed[k] == id)
			return true;
	return false;
}

/* An expired session is ended, so that its server cannot go on with the file after the rollback (trap A9). Only
 * the file's owner can cause that. */
bool fence_waits(struct hint *h, struct request *r)
{
	const struct msg_op_fence *op = &r->m.op_fence;
	const bool asks = hint_now(h) >= r->attr_resend_at;
	struct sess *s, *next;
	struct catalog_inode i;
	bool waits = false;

	if (!catalog_inode(h->catalog, op->ino, &i) ||
	    (i.fields.uid != op->uid && !(op->flags & SNAPSHOT_PRIVILEGED)))
		return false;
	if (op->open_at)
		return false;
	r->attr_id = r->attr_id ? r->attr_id : hint_new_id(h);
	HASH_ITER(hh, h->leader->sessions.table, s, next) {
		struct msg m = {.type = MSG_TYPE_open_check, .dst = s->server};

		if (s->kind != SERVER_ACCESS || s->id == op->session || !project_sees(s->project, op->ino) ||
		    has_closed(r, s->id))
			continue;
		waits = true;
		m.open_check = (struct msg_open_check){.session = s->id, .ino = op->ino, .id = r->attr_id};
		if (!s->ending && sess_lapsed(h, s))
			sess_end(h, s);
		else if (asks)
			relay_send(h, &m);
	}
	if (asks)
		r->attr_resend_at = hint_now(h) + LOOK_AGAIN;
	if (waits) {
		claim_end(h, &r->claim);
		hint_wake(h, r->attr_resend_at);
	}
	return waits;
}

void fence_answer(struct hint *h, const struct msg *m)
{
	const struct msg_open_answer *a = &m->open_answer;
	const struct sess *s = sess_find(h, a->session);
	struct request *r;

	DL_FOREACH(h->leader->requests.waiting, r) {
		if (r->m.type != MSG_TYPE_op_fence || r->attr_id != a->id || r->m.op_fence.ino != a->ino ||
		    !s || s->server != m->src || has_closed(r, s->id))
			continue;
		r->closed = mem_resize(r->closed, r->closed_n + 1, sizeof(*r->closed));
		r->closed[r->closed_n++] = s->id;
		if (a->open) {
			r->m.op_fence.open_at = s->server;
			request_amend(h, r);
		}
		hint_retry(h, RETRY_ALL);
	}
}

/* --- q_base --- */

void base_grant(struct hint *h, struct msg_r_base *reply)
{
	const struct sess *s = sess_find(h, reply->session);
	struct catalog_inode origin;
	struct base b;

	if (reply->status != STATUS_OK || reply->places.len == 0 || base_decode(reply->base, &b) < 0)
		return;
	for (const struct layer *l = b.layer; l < b.layer + b.layers; l++) {
		if (!lease_may_place(h, s, l->origin) || !lease_grant(h, s, l->origin, RECALL_PLACE))
			reply->status = STATUS_BUSY;
		/* Only its release can end the doubt. */
		if (catalog_inode(h->catalog, l->origin, &origin) && origin.doubted && origin.holder &&
		    evidence_can_release(h, &origin))
			lease_ask_back_doubted(h, l->origin, &origin);
	}
}
