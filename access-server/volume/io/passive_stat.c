/* A passive stat: size and times of a file whose writer is absent, without the recovery that would fence that
 * writer (trap A9). It takes no lease, seals nothing and ends no session.
 *
 *   the leader names the replicas --> each is asked for the attribute record --> the leader is asked again
 *
 * Invariants (P3, P4):
 * - The replicas that count meet every listed quorum, and the highest rank wins, as in a recovery. So the size
 *   includes all that was synced. A flush that changes the size is never confirmed by an intent log alone, so
 *   the file's home is not needed.
 * - Their answers count only if the leader afterwards names the same epoch and placement. A server that the
 *   file has left would answer that there is no record.
 * - The winner may be on one replica only, and the writer may return with more. So the answer is `inexact`: it
 *   is kept nowhere, and is not given while this server has a handle of the file. */
#include "access-server/volume/io/passive_stat.h"

#include "common/wire/snapshot.h"

#define ASK_AGAIN (500 * NSEC_MSEC) /* while replicas are missing: the writer may be back */

enum verdict { VERDICT_WAIT, VERDICT_CATALOG, VERDICT_RECORD, VERDICT_RECOVER };

struct passive_stat {
	struct passive_stat *prev, *next;
	struct file *f;
	struct vol_req *req;
	struct msg_r_lease inode; /* the leader's first answer, whose spans are not used */
	slot_sets_t quorums;      /* 0: the map is missing, and no replica was asked yet */
	unsigned slots, ranked;   /* the file's, and those that have told their rank */
	struct rpc *rpc[SLOTS];
	server_id_t blank[SLOTS]; /* these have answered that their disk is new */
	struct rank winner;
	bool readable; /* `record` is the winner's */
	struct attr_record record;
	bool sealed; /* a replica knows a later epoch than the leader has named */
	enum verdict verdict;
	struct session_call call;
	bool asking;
	struct vol_timer timer;
};

bool passive_stat_allowed(const struct file *f, struct vol_req *req)
{
	return req->flags & VOL_F_PASSIVE && !(rs(req)->flags & REQ_RECOVERS) && !f->engine.handles &&
	       f->v->env->levels.cluster >= LEVEL_PASSIVE_STAT;
}

static void stop_asking(struct passive_stat *p)
{
	for (unsigned i = 0; i < SLOTS; i++) {
		rpc_cancel(p->rpc[i]);
		p->rpc[i] = NULL;
	}
	if (p->asking)
		session_cancel(p->f->v->session, &p->call);
	p->asking = false;
	timer_stop(p->f->v, &p->timer);
}

static void passive_stat_free(struct passive_stat *p)
{
	stop_asking(p);
	DL_DELETE(p->f->io.passive_stats, p);
	file_op_ends(p->f);
	mem_free(p);
}

/* --- the leader --- */

static bool is_unchanged(const struct msg_r_lease *a, const struct msg_r_lease *b)
{
	return b->status == STATUS_OK && a->ino == b->ino && a->epoch == b->epoch && a->state == b->state &&
	       version_eq(a->told, b->told) && a->quorums == b->quorums && a->map == b->map &&
	       a->site0 == b->site0 && a->site1 == b->site1 && a->site2 == b->site2 && a->moved0 == b->moved0 &&
	       a->moved1 == b->moved1 && a->moved2 == b->moved2;
}

/* The record does not count the pages, so their number is the catalog's. It is at least one, since archivers
 * take a file without blocks for one hole. */
static void complete(struct passive_stat *p, const struct msg_r_lease *inode)
{
	struct msg_r_inode *a = &p->req->attr;

	*a = (struct msg_r_inode){0};
#define X(kind, name, ...) a->name = inode->name;
	INODE_FIELDS(X)
#undef X
	if (p->verdict == VERDICT_RECORD) {
		a->size = p->record.size;
		a->atime = p->record.atime;
		a->mtime = p->record.mtime;
		a->ctime = MAX(a->ctime, p->record.ctime);
		a->pages = MIN(MAX(a->pages, (uint64_t)1), DIV_UP(a->size, PAGE_BYTES));
	}
	a->pages = inode_pages_shown(a);
	p->req->inexact = true;
	vol_complete(p->f->v, p->req, 0);
}

static void ask_replicas(struct passive_stat *p);

static void on_leader(struct session_call *call, const struct msg *m)
{
	struct passive_stat *p = container_of(call, struct passive_stat, call);
	struct file *f = p->f;

	p->asking = false;
	if (!m || m->type != MSG_TYPE_r_lease || !is_unchanged(&p->inode, &m->r_lease) ||
	    !passive_stat_allowed(f, p->req) || f->lease.mode != LEASE_NONE) {
		file_requeue(f, p->req);
	} else if (p->verdict == VERDICT_WAIT) {
		ask_replicas(p);
		return;
	} else if (p->verdict == VERDICT_RECOVER) {
		rs(p->req)->flags |= REQ_RECOVERS;
		file_requeue(f, p->req);
	} else {
		complete(p, &m->r_lease);
	}
	passive_stat_free(p);
	file_wake(f);
}

static void ask_leader(struct passive_stat *p)
{
	const struct msg m = {.type = MSG_TYPE_q_inode, .q_inode = {.ino = p->f->ino, .passive = 1}};

	CHECK(!p->asking);
	p->asking = true;
	p->call.done = on_leader;
	session_call(p->f->v->session, &p->call, &m);
}

static void on_timer(struct volume *v UNUSED, struct vol_timer *t)
{
	ask_leader(container_of(t, struct passive_stat, timer));
}

/* --- the replicas --- */

static bool all_answered(const struct passive_stat *p)
{
	for (unsigned i = 0; i < SLOTS; i++)
		if ((p->slots & ~p->ranked) >> i & 1 && !p->blank[i])
			return false;
	return true;
}

/* Only a recovery can do without the newest record, or with a catalog that is behind the seals (trap A8). */
static enum verdict judge(const struct passive_stat *p)
{
	if (p->sealed)
		return VERDICT_RECOVER;
	if (!slots_meet(p->ranked, p->quorums))
		return VERDICT_WAIT;
	if (version_cmp(p->winner.version, p->inode.told) <= 0)
		return VERDICT_CATALOG;
	if (p->readable)
		return VERDICT_RECORD;
	return all_answered(p) ? VERDICT_RECOVER : VERDICT_WAIT;
}

/* A question to the leader that is under way is older than the last reply, and so confirms nothing. */
static void decide(struct passive_stat *p, enum verdict verdict)
{
	p->verdict = verdict;
	if (verdict == VERDICT_WAIT)
		return;
	stop_asking(p);
	ask_leader(p);
}

/* Returns false if the replica has a record that cannot be read. */
static bool take_record(struct passive_stat *p, unsigned slot, const struct msg *m)
{
	const struct msg_read_reply *r = &m->read_reply;
	const struct rank rank = {r->closed, r->version};
	struct attr_record record;

	p->ranked |= 1u << slot;
	if (rank_cmp(rank, p->winner) > 0) {
		p->readable &= version_eq(rank.version, p->winner.version);
		p->winner = rank;
	}
	if (r->status != STATUS_OK || m->payload.len != PAGE_BYTES || !read_reply_good(p->f, r, m->payload) ||
	    attr_record_decode(slice_data(m->payload), PAGE_BYTES, &record) < 0)
		return version_eq(rank.version, VERSION_NONE);
	if (version_eq(rank.version, p->winner.version)) {
		p->record = record;
		p->readable = true;
	}
	return true;
}

static bool on_replica(struct rpc *rpc, const struct msg *m)
{
	struct passive_stat *p = rpc->ctx;
	const struct msg_read_reply *r = &m->read_reply;
	const unsigned slot = rpc->tag;

	if (m->type != MSG_TYPE_read_reply || r->file != p->f->ino || r->block != BLOCK_ATTR)
		return false;
	peer_answered(p->f->v, m, r->status);
	p->sealed |= r->seal > p->inode.epoch;
	p->blank[slot] = r->status == STATUS_UNKNOWN ? m->src : 0;
	if ((r->status == STATUS_OK || r->status == STATUS_BAD_PAGE) && take_record(p, slot, m))
		p->rpc[slot] = NULL;
	decide(p, judge(p));
	return !p->rpc[slot];
}

static void ask_replicas(struct passive_stat *p)
{
	struct volume *v = p->f->v;
	const struct msg_r_lease *i = &p->inode;
	const uint32_t moved[SLOTS] = {i->moved0, i->moved1, i->moved2};
	const struct map *map = maps_get(v, i->map);
	const uint16_t *site = INODE_SLOTS(map, i);
	server_id_t server[SLOTS];

	timer_set(v, &p->timer, v->now + (map ? ASK_AGAIN : ASK_AGAIN / 10));
	if (p->quorums || !map || map_place(map, site, i->ino, BLOCK_ATTR, server) < 0)
		return;
	p->quorums = i->quorums ? i->quorums : quorums_usual((struct map_layout){map, site});
	p->slots = slots_used(site);
	for (unsigned k = 0; k < SLOTS && server[k]; k++) {
		struct msg m = {.type = MSG_TYPE_read, .dst = server[k]};

		m.read = (struct msg_read){
			.file = i->ino,
			.map = placement_id(i->map, moved[__builtin_ctz(slots_in_site(site, site[k]))]),
			.epoch = i->epoch,
			.block = BLOCK_ATTR,
			.block_shift = i->block_shift,
			.flags = READ_RANK,
			.len = PAGE_BYTES,
		};
		p->rpc[k] = rpc_start(v, &m, on_replica, p, k);
	}
}

/* --- entry points --- */

void passive_stat_start(struct file *f, struct vol_req *req, const struct msg_r_lease *inode)
{
	struct passive_stat *p = mem_new(sizeof(*p));

	p->f = f;
	p->req = req;
	p->inode = *inode;
	p->timer.fire = on_timer;
	DL_APPEND(f->io.passive_stats, p);
	file_op_begins(f);
	if (inode->state & INODE_CLEAN)
		decide(p, VERDICT_CATALOG);
	else
		ask_replicas(p);
}

static struct passive_stat *find(const struct file *f, const struct vol_req *req)
{
	struct passive_stat *p;

	DL_SEARCH_SCALAR(f->io.passive_stats, p, req, req);
	return p;
}

enum wait_reason passive_stat_waits(const struct file *f, const struct vol_req *req, server_id_t blank[SLOTS])
{
	const struct passive_stat *p = find(f, req);

	if (!p)
		return WAIT_UNKNOWN;
	memcpy(blank, p->blank, sizeof(p->blank));
	return p->verdict != VERDICT_WAIT ? WAIT_CATALOG : p->quorums ? WAIT_RECOVERY : WAIT_MAP;
}

bool passive_stat_interrupt(struct file *f, struct vol_req *req)
{
	struct passive_stat *p = find(f, req);

	if (!p)
		return false;
	passive_stat_free(p);
	rs(req)->flags |= REQ_INTERRUPTED;
	file_requeue(f, req);
	return true;
}

void passive_stat_file_free(struct file *f)
{
	while (f->io.passive_stats)
		passive_stat_free(f->io.passive_stats);
}
