/* Decides about a change that waits: it is proposed, refused, answered without the log, or waits on. */
#include "common/base/mem.h"
#include "hint-server/catalog/inventory.h"
#include "hint-server/quorum/requests/private.h"

#include <sys/stat.h>

#define SERVERS_WITHIN (10 * NSEC_SEC)
#define DISKS_WITHIN   (2 * NSEC_SEC)
#define SITES_WITHIN (600 * NSEC_SEC)

/* --- the shared lease that needs no log entry --- */

static bool is_only_for_pins(struct hint *h, const struct catalog_inode *i)
{
	struct catalog_history history;

	return i->fields.nlink == 0 && catalog_history(h->catalog, i->fields.ino, &history) && history.kept;
}

static bool shared_suffices(struct hint *h, const struct request *r, struct catalog_inode *i)
{
	const struct msg_op_lease *op = &r->m.op_lease;

	return r->m.type == MSG_TYPE_op_lease && op->mode == LEASE_SHARED &&
	       catalog_inode(h->catalog, op->ino, i) && S_ISREG(i->fields.mode) && !i->holder &&
	       !i->unclean && !i->damaged && op->above <= i->fields.epoch && !is_only_for_pins(h, i);
}

static void grant_shared(struct hint *h, struct request *r, const struct catalog_inode *i)
{
	struct sess *s = sess_find(h, r->m.request.session);
	struct msg m = {.type = MSG_TYPE_r_lease};
	struct msg_r_lease *l = &m.r_lease;
	struct stale_map stale;
	uint8_t *runs;
	size_t len;

	if (!s || !lease_grant_unlogged(h, s, &r->m)) {
		request_finish_status(h, r, STATUS_BUSY);
		return;
	}
	stale_init(&stale);
	(void)catalog_stale(h->catalog, i->fields.ino, &stale);
	len = stale_encoded_bytes(&stale);
	runs = mem_new(len + 1);
	stale_encode(&stale, runs);
	*l = (struct msg_r_lease){.status = STATUS_OK, .session = r->m.request.session,
	                          .slot = r->m.request.slot, .seq = r->m.request.seq,
	                          .granted = LEASE_SHARED, .grant = hint_new_id(h),
	                          .stale = {runs, (uint32_t)len}};
#define u8(name) l->name = i->fields.name;
#define u16(name) l->name = i->fields.name;
#define u32(name) l->name = i->fields.name;
#define u64(name) l->name = i->fields.name;
#define X(kind, name, ...) kind(name)
	INODE_FIELDS(X)
#undef X
#undef u8
#undef u16
#undef u32
#undef u64
	request_finish(h, r, &m);
	mem_free(runs);
	stale_fini(&stale);
}

/* --- refusals and waits --- */

/* A refusal that might be different a moment later goes through the log, in the request's slot. Otherwise a
 * late copy of the request could be carried out after its sender was told that it was refused. */
static void refuse(struct hint *h, struct request *r, enum status status)
{
	const struct msg_request head = r->m.request;

	claim_end(h, &r->claim);
	r->m.type = MSG_TYPE_op_refused;
	r->m.op_refused = (struct msg_op_refused){head.session, head.slot, head.seq, (uint16_t)status};
	mem_free(r->body);
	r->body_len = msg_body_bytes(&r->m);
	r->body = mem_new(r->body_len);
	msg_encode_body(&r->m, r->body);
	request_propose(h, r);
}

/* 0: go on; otherwise the status to answer with; -EAGAIN: wait. */
static int check_session(struct hint *h, struct request *r)
{
	struct catalog_session c;

	if (r->own)
		return 0;
	if (r->m.type == MSG_TYPE_op_session)
		return registration_check(h, r);
	if (!catalog_session(h->catalog, r->m.request.session, &c) || c.server != r->m.src ||
	    !sess_find(h, c.id))
		return request_confirmed(h, r) ? STATUS_NO_SESSION : -EAGAIN;
	if (request_strays(h, r))
		return STATUS_NOT_PERMITTED;
	return sess_find(h, c.id)->ending || timeline_holds_back(h, c.id) ? -EAGAIN : 0;
}

/* True if the file had better wait for more core servers, so that it is as safe from the start as the
 * configured sites allow. Right after an election or a registration others may be about to come: the cluster
 * has just been started, and for the first time if it has no files yet. If the file could not be stored at all,
 * a configured site without core servers is waited for much longer. */
static bool servers_come(struct hint *h, const struct msg *op)
{
	const struct map *m = catalog_map(h->catalog);
	const bool storable = m->servers >= (catalog_level(h->catalog) >= LEVEL_QUORUMS ? 1 : SITES_WANTED);
	nsec_t until = MAX(h->leader->since, h->leader->jobs.moves.map_since);
	struct catalog_stats have;

	if (op->type != MSG_TYPE_op_create || !S_ISREG(op->op_create.mode))
		return false;
	catalog_get_stats(h->catalog, &have);
	if (storable && have.files)
		return false;
	if (sites_with_cores(m) < MIN((unsigned)SITES_WANTED, m->sites))
		until += storable ? SERVERS_WITHIN : SITES_WITHIN;
	else if (m->servers < SITES_WANTED)
		until += storable ? DISKS_WITHIN : SERVERS_WITHIN;
	else
		return false;
	if (hint_now(h) >= until)
		return false;
	hint_wake(h, until);
	return true;
}

void change_run(struct hint *h, struct request *r)
{
	struct catalog_inode inode;
	int rc = check_session(h, r);
	bool shared;

	if (rc == -EAGAIN)
		return;
	if (rc) {
		request_finish_status(h, r, (enum status)rc);
		return;
	}
	if (r->m.type != MSG_TYPE_op_session && catalog_repeated(h->catalog, &r->m, &h->requests.scratch)) {
		request_finish(h, r, &h->requests.scratch.m);
		return;
	}
	if (reserve_refuses(h, &r->m)) {
		refuse(h, r, STATUS_NO_SPACE);
		return;
	}
	if (servers_come(h, &r->m) || reserve_waits(h, &r->m))
		return;
	if (hooks_of(&r->m)->busy && hooks_of(&r->m)->busy(h, &r->m)) {
		refuse(h, r, STATUS_BUSY);
		return;
	}
	if (hooks_of(&r->m)->waits && hooks_of(&r->m)->waits(h, r))
		return;
	claim_find(h, &r->claim, &r->m, r->arrival);
	shared = shared_suffices(h, r, &inode);
	if (!claim_clear(h, &r->claim, !shared))
		return;
	if (claim_collides(h, &r->claim) || lock_waits_for_end(h, &r->m))
		return;
	if (shared) {
		if (!lease_drain_lapses(h) && (lease_read_suffices(h, r) || request_confirmed(h, r)))
			grant_shared(h, r, &inode);
		return;
	}
	if (lease_was_unlogged(h, &r->m)) {
		request_finish_status(h, r, STATUS_BUSY);
		return;
	}
	if (hooks_of(&r->m)->judge)
		hooks_of(&r->m)->judge(h, &r->m);
	request_propose(h, r);
}
