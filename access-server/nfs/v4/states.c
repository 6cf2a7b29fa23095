/* What clients have open, and who locks for them: each is a state with a number, which is in the stateid that
 * the client names it by.
 *
 * Opens that deny something to others hold among the clients of this server. */
#include "access-server/nfs/v4/compound.h"

#include <fcntl.h>

#include "common/base/bytes.h"
#include "common/base/hash.h"

/* --- stateids --- */

struct nfs4_stateid stateid_of(const struct nfs *n, const struct state *s)
{
	struct nfs4_stateid id = {.seqid = s->seqid};

	put_u32le(id.other, (uint32_t)n->boot);
	put_u64le(id.other + 4, s->number);
	return id;
}

static bool is_filled(const struct nfs4_stateid *id, uint8_t with)
{
	for (unsigned i = 0; i < sizeof(id->other); i++)
		if (id->other[i] != with)
			return false;
	return true;
}

/* All zeros: no open; all ones: the same, for reading. */
static bool is_special(const struct nfs4_stateid *id)
{
	return (id->seqid == 0 && is_filled(id, 0)) || (id->seqid == UINT32_MAX && is_filled(id, UINT8_MAX));
}

struct state *state_number(const struct nfs *n, uint64_t number)
{
	struct state *s;

	HASH_FIND(hh, n->v4.states, &number, sizeof(number), s);
	return s;
}

static enum nfs4_status find_of(const struct compound *co, const struct nfs4_stateid *id, struct state **out)
{
	struct state *s = state_number(co->n, get_u64le(id->other + 4));

	if (!s || s->use.client != co->client || get_u32le(id->other) != (uint32_t)co->n->boot)
		return NFS4_BAD_STATEID;
	if (id->seqid != 0 && id->seqid != s->seqid)
		return id->seqid < s->seqid ? NFS4_OLD_STATEID : NFS4_BAD_STATEID;
	*out = s;
	return NFS4_OK;
}

enum nfs4_status state_find(struct compound *co, const struct nfs4_stateid *id, bool special,
                            struct state **out)
{
	*out = NULL;
	if (id->seqid == 1 && is_filled(id, 0)) /* the one that the compound got last */
		id = &co->stateid;
	if (is_special(id))
		return special ? NFS4_OK : NFS4_BAD_STATEID;
	return find_of(co, id, out);
}

enum nfs4_status state_is_here(const struct compound *co, const struct state *s)
{
	enum nfs4_status status;
	uint32_t era;
	uint64_t ino;

	if (!co->fh.len)
		return NFS4_NOFILEHANDLE;
	status = (enum nfs4_status)handle_read(co->n, &co->fh, &ino, &era);
	return status == NFS4_OK && s->use.ino != ino ? NFS4_BAD_STATEID : status;
}

/* Without an open of its own: as if it denied nothing. */
static enum nfs4_status anybody_may(const struct compound *co, enum nfs4_share access)
{
	uint32_t era;
	uint64_t ino;

	if (!co->fh.len || handle_read(co->n, &co->fh, &ino, &era) != NFS3_OK)
		return NFS4_NOFILEHANDLE;
	return share_check(co->n, ino, NULL, access, 0) == NFS4_OK ? NFS4_OK : NFS4_LOCKED;
}

static bool lost_locks(struct nfs *n, const struct state *open)
{
	const enum loss loss = open->locker == LOCKER_READS ? LOSS_OF_ALL : LOSS_OF_WRITERS;
	const struct nfs_client *c = open->locker == LOCKER_NONE ? NULL : client_find(n, open->use.client);

	return c && open->lock_era < writers_era_after(n, &c->addr, open->use.ino, loss);
}

bool state_is_good_reader(struct nfs *n, const struct state *open)
{
	return open->access == NFS4_SHARE_READ && !lost_locks(n, open);
}

enum nfs4_status state_allows(struct compound *co, const struct nfs4_stateid *id, enum nfs4_share access,
                              bool *opened)
{
	struct state *s;
	enum nfs4_status status = state_find(co, id, true, &s);

	*opened = false;
	if (status != NFS4_OK || !s)
		return status != NFS4_OK ? status : anybody_may(co, access);
	status = state_is_here(co, s);
	if (status == NFS4_OK && s->open)
		s = state_number(co->n, s->open);
	if (status != NFS4_OK)
		return status;
	*opened = (s->access & access) != 0;
	co->open = s->number;
	co->stale_from = s->stale_from;
	co->by_reader = state_is_good_reader(co->n, s);
	co->by_writer = (s->access & NFS4_SHARE_WRITE) != 0;
	return *opened || access == NFS4_SHARE_READ ? NFS4_OK : NFS4_OPENMODE;
}

/* --- readers on a client that is refused --- */

static bool has_good_reader(const struct compound *co, uint64_t ino, uint32_t era)
{
	const struct nfs_client *c = client_find(co->n, co->client);

	for (const struct state *s = c ? c->states : NULL; s; s = s->next)
		if (s->use.ino == ino && s->era == era && state_is_good_reader(co->n, s))
			return true;
	return false;
}

/* GETATTR, ACCESS and LOCKT name no open. When they or a READ are answered STALE, Linux ends the file for all
 * its programs. So beside a reader that goes on, the writer's READ gets another error. */
enum nfs3_status compound_refusal(const struct compound *co, uint64_t ino, uint32_t era)
{
	switch (co->op) {
	case NFS4_OP_read:
	case NFS4_OP_seek:
		return co->by_reader ? NFS3_OK : has_good_reader(co, ino, era) ? NFS3_IO : NFS3_STALE;
	case NFS4_OP_lock:
		return co->by_reader ? NFS3_OK : NFS3_STALE;
	case NFS4_OP_getattr:
	case NFS4_OP_access:
	case NFS4_OP_lockt:
		return has_good_reader(co, ino, era) ? NFS3_OK : NFS3_STALE;
	case NFS4_OP_open:
		return co->a.open.claim.type == NFS4_CLAIM_PREVIOUS && !(co->a.open.access & NFS4_SHARE_WRITE)
		               ? NFS3_OK
		               : NFS3_STALE;
	default:
		return NFS3_STALE;
	}
}

/* --- their life --- */

/* A new lock has nothing to do with the losses before it; one that is claimed has. */
static void open_gets_owner(struct compound *co, struct state *open)
{
	open->locks++;
	if (open->locker != LOCKER_NONE)
		return;
	open->locker = open->access & NFS4_SHARE_WRITE ? LOCKER_WRITES : LOCKER_READS;
	open->lock_era = open->era;
	if (open->locker == LOCKER_READS && !co->a.lock.reclaim)
		open->lock_era = MAX(open->era, writers_era(co->n, &co->call->from, open->use.ino));
}

/* An open that has lost its locks stays fenced. */
static void open_loses_owner(struct nfs *n, struct state *open)
{
	if (--open->locks == 0 && !lost_locks(n, open))
		open->locker = LOCKER_NONE;
}

static struct state *state_new(struct compound *co, const struct state_use *use, struct state *open)
{
	struct nfs_v4 *all = &co->n->v4;
	struct nfs_client *c = client_find(co->n, co->client);
	struct state *s;

	if (!c || (HASH_COUNT(all->states) >= STATES_MAX && !clients_evict(co->n, true)))
		return NULL;
	s = mem_new(sizeof(*s));
	s->number = ++all->next_state;
	s->use = *use;
	if (open) {
		s->open = open->number;
		open_gets_owner(co, open);
	}
	HASH_ADD(hh, all->states, number, sizeof(s->number), s);
	HASH_ADD(used, all->uses, use, sizeof(s->use), s);
	DL_APPEND(c->states, s);
	return s;
}

uint64_t client_lock_owner(const struct nfs_client *c, uint64_t hash)
{
	return (c->who & LOCK_OWNER_CLIENT) | (hash & ~LOCK_OWNER_CLIENT);
}

struct state_use state_use(const struct compound *co, const struct nfs3_fh *fh, struct span owner, bool locks)
{
	const struct nfs_client *c = client_find(co->n, co->client);
	uint32_t era = 0;
	uint64_t ino = 0, hash;

	(void)handle_read(co->n, fh, &ino, &era); /* without a handle the operation fails later */
	hash = hash64_seeded(owner.p, owner.len, co->client + !locks + 2 * (uint64_t)era);
	return (struct state_use){co->client, ino, locks && c ? client_lock_owner(c, hash) : hash};
}

/* By which the catalog knows the owner again when it comes from another server. */
static uint32_t pid_of(const struct compound *co, struct span owner)
{
	const struct nfs_client *c = client_find(co->n, co->client);

	return (uint32_t)hash64_seeded(owner.p, owner.len, c->who) | LOCK_PID_CLAIMABLE;
}

struct state *state_get(struct compound *co, const struct nfs3_fh *fh, struct span owner, struct state *open)
{
	const struct state_use use = state_use(co, fh, owner, open != NULL);
	struct state *s;

	HASH_FIND(used, co->n->v4.uses, &use, sizeof(use), s);
	if (s)
		return s;
	s = state_new(co, &use, open);
	if (s && open)
		s->pid = pid_of(co, owner);
	return s;
}

struct state *state_known(const struct compound *co, const struct nfs3_fh *fh, struct span owner)
{
	const struct state_use use = state_use(co, fh, owner, false);
	struct state *s;

	HASH_FIND(used, co->n->v4.uses, &use, sizeof(use), s);
	return s;
}

static void hold_to_write(struct nfs *n, struct state *s, bool on)
{
	if (on != s->held_to_write)
		writers_hold_to_write(n, &client_find(n, s->use.client)->addr, s->use.ino, on);
	s->held_to_write = on;
}

void state_hold(struct nfs *n, struct state *s)
{
	if (!s->held)
		writers_hold(n, &client_find(n, s->use.client)->addr, s->use.ino);
	s->held = true;
	hold_to_write(n, s, (s->access & NFS4_SHARE_WRITE) != 0);
}

void state_unhold(struct nfs *n, struct state *s)
{
	const struct nfs_client *c = client_find(n, s->use.client);

	if (s->held)
		writers_unhold(n, &c->addr, s->use.ino, c->presence == CLIENT_PRESENT);
	s->held = false;
	hold_to_write(n, s, false);
}

void state_share(struct nfs *n, struct state *s, uint32_t access, uint32_t deny)
{
	n->v4.denying += (deny != 0) - (unsigned)(s->deny != 0);
	s->access = (uint8_t)access;
	s->deny = (uint8_t)deny;
	s->seqid++;
	if (access & NFS4_SHARE_WRITE) {
		if (s->locker == LOCKER_READS)
			s->locker = LOCKER_WRITES;
		state_hold(n, s);
		return;
	}
	marker_put(s->marker, false);
	s->marker = NULL;
	if (s->held_to_write) {
		state_unhold(n, s);
		writers_closed(n, s->use.ino);
	}
}

void state_unlock(struct nfs *n, uint64_t ino, uint64_t owner, bool silent)
{
	struct vol_req *req = background_new(n, VOL_SETLK, ino);

	req->flags = silent ? VOL_F_CLAIM : 0;
	req->lock.pid = LOCK_PID_CLAIMABLE;
	req->lock.owner = owner;
	req->lock.end = UINT64_MAX;
	req->lock.type = F_UNLCK;
	background_submit(n, req);
}

static void drop(struct nfs *n, struct state *s)
{
	struct nfs_client *c = client_find(n, s->use.client);
	struct state *open = state_number(n, s->open);

	CHECK(!open || open->locks > 0);
	CHECK(!s->deny || n->v4.denying > 0);
	if (open)
		open_loses_owner(n, open);
	if (s->open)
		state_unlock(n, s->use.ino, s->use.owner, c->presence != CLIENT_PRESENT);
	marker_put(s->marker, c->presence != CLIENT_PRESENT);
	state_unhold(n, s);
	n->v4.denying -= s->deny != 0;
	DL_DELETE(c->states, s);
	HASH_DELETE(used, n->v4.uses, s);
	HASH_DEL(n->v4.states, s);
	mem_free(s);
}

/* With an open end the locks that belong to it. */
void state_end(struct nfs *n, struct state *s)
{
	struct state *other, *next;

	if (s->locks > 0)
		DL_FOREACH_SAFE(client_find(n, s->use.client)->states, other, next)
			if (other->open == s->number)
				drop(n, other);
	drop(n, s);
}

/* --- operations --- */

void op_close(struct compound *co)
{
	struct state *s;
	enum nfs4_status status = state_find(co, &co->a.close.stateid, false, &s);

	if (status == NFS4_OK && s->open)
		status = NFS4_BAD_STATEID;
	if (status == NFS4_OK) {
		state_share(co->n, s, 0, 0);
		state_end(co->n, s);
	}
	/* As RFC 8881 (18.2.4) wants it: nobody can use it. */
	co->r.close.stateid.seqid = UINT32_MAX;
	compound_next(co, status);
}

void op_open_downgrade(struct compound *co)
{
	const __typeof__(co->a.open_downgrade) *a = &co->a.open_downgrade;
	const uint32_t access = a->access & (NFS4_SHARE_READ | NFS4_SHARE_WRITE);
	struct state *s;
	enum nfs4_status status = state_find(co, &a->stateid, false, &s);

	if (status == NFS4_OK && s->open)
		status = NFS4_BAD_STATEID;
	if (status == NFS4_OK && (!access || access & ~(uint32_t)s->access || a->deny & ~(uint32_t)s->deny))
		status = NFS4_INVAL;
	if (status == NFS4_OK) {
		state_share(co->n, s, access, a->deny);
		co->stateid = co->r.open_downgrade.stateid = stateid_of(co->n, s);
	}
	compound_next(co, status);
}

void op_test_stateid(struct compound *co)
{
	const struct span ids = co->a.test_stateid.stateids;
	struct xdr_in in = xdr_in(ids.p, ids.len);
	struct xdr_out out = xdr_out(co->text, sizeof(co->text));

	while (in.left > 0) {
		struct nfs4_stateid id = {.seqid = xdr_get_u32(&in)};
		struct state *s;

		xdr_get_fixed(&in, id.other, sizeof(id.other));
		xdr_put_u32(&out, state_find(co, &id, false, &s));
	}
	co->r.test_stateid.statuses = (struct span){co->text, (uint32_t)out.len};
	compound_next(co, out.bad ? NFS4_REP_TOO_BIG : NFS4_OK);
}

void op_free_stateid(struct compound *co)
{
	struct state *s;
	enum nfs4_status status = state_find(co, &co->a.free_stateid.stateid, false, &s);

	if (status == NFS4_OK && !s->open)
		status = NFS4_LOCKS_HELD;
	if (status == NFS4_OK)
		state_end(co->n, s);
	compound_next(co, status);
}

/* Delegations are never given. */
void op_delegreturn(struct compound *co)
{
	compound_next(co, NFS4_BAD_STATEID);
}

/* --- shares --- */

/* The client of an open that is in the way; a courtesy client only if there is no other. */
static struct nfs_client *in_the_way(const struct nfs *n, uint64_t ino, const struct state *own,
                                     uint32_t access, uint32_t deny)
{
	struct nfs_client *c = NULL;
	struct state *s, *next;

	HASH_ITER(hh, n->v4.states, s, next) {
		if (s == own || s->use.ino != ino || s->open || !(s->deny & access || s->access & deny))
			continue;
		c = client_find(n, s->use.client);
		if (c->presence != CLIENT_SILENT)
			break;
	}
	return c;
}

enum nfs4_status share_check(struct nfs *n, uint64_t ino, const struct state *own, uint32_t access,
                             uint32_t deny)
{
	struct nfs_client *c;

	if (!deny && n->v4.denying == 0)
		return NFS4_OK;
	while ((c = in_the_way(n, ino, own, access, deny)) && c->presence == CLIENT_SILENT)
		client_end(n, c);
	return c ? NFS4_SHARE_DENIED : NFS4_OK;
}
