/* Derives what a request waits for (wait.h). It reads the state of all rooms and writes nothing, so it must not
 * use lookups that touch a cache, such as file_find() and node_find().
 *
 * The branches follow the code that parks requests: where several things are missing, the reason is the one
 * that this code tests first. */
#include "access-server/volume/wait.h"

#include "access-server/volume/io/remote.h"
#include "access-server/volume/names/deleg.h"
#include "access-server/volume/io/leaseless.h"
#include "access-server/volume/io/passive_stat.h"
#include "access-server/volume/locks/lock_table.h"
#include "access-server/volume/recovery/recovery_run.h"

#define CHECK_CORES "start these core servers, or repair their disks or network; distcloud status says which"
#define CHECK_LEADER "check the leader's disk and log, and the hint servers in distcloud status"

static const struct wait_name names[WAIT_REASONS] = {
	[WAIT_UNKNOWN] = {"unknown", 0, "something that has no name",
	                  "report this bug, with the trace that the access server logs on SIGUSR1"},
	[WAIT_LOOP] = {"loop", 0, "the access server's event loop",
	               "check whether the access server is stopped, swapped out or short of processor time"},
	[WAIT_SHUTDOWN] = {"shutdown", 0, "the access server to shut down, which accepts no more changes",
	                   "end the program; the request fails when the mount is gone"},
	[WAIT_SESSION] = {"session", 0, "a valid session: no leader answers the access server's heartbeats",
	                  "start the hint servers, or repair the network to a majority of them"},
	[WAIT_RECLAIM] = {"reclaim", SERVER_HINT, "the leader to confirm lease and locks of an ended session",
	                  CHECK_LEADER},
	[WAIT_CATALOG] = {"catalog", SERVER_HINT, "a reply from the leader, which may have to recall leases",
	                  CHECK_LEADER},
	[WAIT_DELEGATION] = {"delegation", SERVER_HINT, "the leader's reply about a directory delegation",
	                     CHECK_LEADER},
	[WAIT_WRITEBACK] = {"writeback", SERVER_HINT, "asynchronous changes of names to reach the catalog",
	                    CHECK_LEADER},
	[WAIT_MAP] = {"map", SERVER_HINT, "the cluster map that places the file",
	              "look for volume.placement in the access server's log; otherwise check the leader"},
	[WAIT_LOCK] = {"lock", 0, "another program to release its lock",
	               "nothing is wrong with the cluster; the program that has the lock has to release it"},
	[WAIT_LEASE] = {"lease", SERVER_ACCESS, "the lease, which the leader has to recall from its holder",
	                "wait: a holder that makes no progress loses its session; its log says what keeps it"},
	[WAIT_INVALIDATION] = {"invalidation", 0, "the kernel to invalidate its cache of the file",
	                       "look for other requests that keep its pages locked, and at the kernel's log"},
	[WAIT_RECALL] = {"recall", SERVER_CORE, "a recall of the lease, which first settles all I/O",
	                 CHECK_CORES},
	[WAIT_RELEASE] = {"release", SERVER_HINT, "the leader to confirm the release of the lease",
	                  CHECK_LEADER},
	[WAIT_RECOVERY] = {"recovery", SERVER_CORE, "the file's recovery, which needs more replicas of a block",
	                   "start these core servers; if their disks are lost: distcloud file recover"},
	[WAIT_HOLDER] = {"holder", SERVER_ACCESS, "size or data of a file that another access server writes",
	                 "check that access server; the leader is asked instead if it stays silent"},
	[WAIT_VERSION] = {"version", SERVER_CORE, "a replica to report the version of a block", CHECK_CORES},
	[WAIT_SPACE] = {"space", SERVER_CORE, "two replicas to reserve space",
	                "start these core servers or repair their network; if one is full, free space there"},
	[WAIT_BUFFER] = {"buffer", SERVER_CORE, "space in the write buffer, which replicas have to drain",
	                 CHECK_CORES},
	[WAIT_FLUSH] = {"flush", SERVER_CORE, "two replicas to store what was written", CHECK_CORES},
	[WAIT_TRUNCATE] = {"truncate", SERVER_CORE, "an earlier truncate to become durable", CHECK_CORES},
	[WAIT_READ] = {"read", SERVER_CORE, "a replica to send the data", CHECK_CORES},
	[WAIT_SCAN] = {"scan", SERVER_CORE, "the replicas to list the file's blocks", CHECK_CORES},
	[WAIT_ORDER] = {"order", 0, "an earlier append, or the writeback of mapped pages",
	                "see what the earlier write to this file waits for"},
	[WAIT_RESTART] = {"restart", 0, "the access server to complete what was under way before its restart",
	                  "wait; if it lasts, see what distcloud status says of the core and hint servers"},
	[WAIT_QUOTA] = {"quota", SERVER_HINT, "the leader to lend more of the project's quota", CHECK_LEADER},
	[WAIT_LIMIT] = {"limit", 0, "its turn under the project's limit of operations or bytes a second",
	                "nothing is wrong with the cluster; distcloud project set changes the limits"},
	[WAIT_GROUP] = {"group", SERVER_CORE, "earlier commits with local durability to reach another site",
	                CHECK_CORES},
	[WAIT_HOME] = {"home", SERVER_CORE, "the file's last commits, which only its home may have",
	               "start these core servers, and nothing is lost; or give those commits up: "
	               "distcloud durability takeover"},
	[WAIT_BASE] = {"base", SERVER_CORE, "the file that this snapshot or clone was made from", CHECK_CORES},
};

const struct wait_name *vol_wait_name(enum wait_reason reason)
{
	CHECK(reason < WAIT_REASONS);
	return &names[reason];
}

static const struct req_state *state_of(const struct vol_req *req)
{
	return (const struct req_state *)(const void *)req->backend;
}

static struct file *file_peek(struct volume *v, uint64_t ino)
{
	struct file *f;

	HASH_FIND(hh, v->engine.files, &ino, sizeof(ino), f);
	return f;
}

static const struct peer *peer_peek(struct volume *v, server_id_t id)
{
	const struct peer *p;

	HASH_FIND(hh, v->rpc.peers, &id, sizeof(id), p);
	return p;
}

/* --- culprits. Each function does nothing if `c` is NULL. --- */

static void blame(struct wait_culprits *c, server_id_t id, const char *state)
{
	if (!c || !id || c->n == WAIT_CULPRITS_MAX)
		return;
	for (unsigned i = 0; i < c->n; i++)
		if (c->server[i].id == id)
			return;
	c->server[c->n++] = (struct wait_culprit){id, state};
}

/* `otherwise` is its state if it is connected and refuses nothing. */
static void blame_core(struct wait_culprits *c, struct volume *v, server_id_t id, const char *otherwise)
{
	const struct peer *p = c ? peer_peek(v, id) : NULL;

	if (!id) /* an empty slot */
		return;
	if (!p || !p->connected)
		blame(c, id, "disconnected");
	else
		blame(c, id, p->refused_at ? "refusing" : otherwise);
}

/* The replicas that do not count for the record yet. */
static void blame_record(struct wait_culprits *c, const struct record *r)
{
	for (unsigned i = 0; c && r && i < SLOTS; i++) {
		const struct block *b = r->b;

		if (block_stale(b->f, b) >> i & 1)
			blame_core(c, b->f->v, b->server[i], "stale");
		else if (version_cmp(b->durable[i], r->version) < 0 && !record_awaits_relay(r, i))
			blame_core(c, b->f->v, b->server[i], b->no_space >> i & 1 ? "full" : "pending");
	}
}

static void blame_replicas(struct wait_culprits *c, struct file *f, uint64_t no)
{
	server_id_t server[SLOTS];

	if (!c || !file_place(f, no, server))
		return;
	for (unsigned i = 0; i < SLOTS; i++)
		blame_core(c, f->v, server[i], stale_mask(f, no, server) >> i & 1 ? "stale" : "pending");
}

static uint64_t file_asked_about(const struct msg *m)
{
	switch ((int)m->type) {
	case MSG_TYPE_read: return m->read.file;
	case MSG_TYPE_list: return m->list.file;
	case MSG_TYPE_seal: return m->seal.file;
	case MSG_TYPE_install: return m->install.file;
	case MSG_TYPE_close: return m->close.file;
	default: return 0;
	}
}

/* The core servers that owe a reply about the file. */
static void blame_asked(struct wait_culprits *c, const struct file *f)
{
	for (const struct rpc *rpc = f->v->rpc.rpcs; c && rpc; rpc = rpc->hh.next)
		if (file_asked_about(&rpc->m) == f->ino)
			blame_core(c, f->v, rpc->m.dst, "pending");
}

static uint64_t first_block(const struct file *f, const struct vol_req *req)
{
	return (req->flags & VOL_F_APPEND ? f->inode.current.size : req->off) / file_block_bytes(f);
}

static uint64_t last_block(const struct file *f, const struct vol_req *req)
{
	const uint64_t off = req->flags & VOL_F_APPEND ? f->inode.current.size : req->off;
	const uint64_t len = req->op == VOL_WRITE ? req->data.len : MIN(req->len, 1ull << BLOCK_SHIFT_MAX);

	return (off + MAX(len, 1u) - 1) / file_block_bytes(f);
}

/* --- reasons with their culprits --- */

static enum wait_reason for_leader(struct volume *v, enum wait_reason reason, struct wait_culprits *c)
{
	blame(c, session_leader(v->session), "");
	return reason;
}

static enum wait_reason for_replies(struct file *f, const struct vol_req *req, enum wait_reason reason,
                                    struct wait_culprits *c)
{
	blame_asked(c, f);
	if (c && c->n == 0) /* all have refused, and are asked again after a pause */
		blame_replicas(c, f, first_block(f, req));
	return reason;
}

static enum wait_reason for_base(struct file *f, struct wait_culprits *c)
{
	for (const struct rpc *rpc = f->v->rpc.rpcs; c && rpc; rpc = rpc->hh.next)
		if (view_names(f, rpc->m.type == MSG_TYPE_changes ? rpc->m.changes.file
		                                                  : file_asked_about(&rpc->m)))
			blame_core(c, f->v, rpc->m.dst, "pending");
	return WAIT_BASE;
}

static enum wait_reason for_home(struct file *f, struct wait_culprits *c)
{
	server_id_t server[SLOTS];

	for (unsigned i = 0; c && i < SLOTS && file_place(f, BLOCK_LOG, server); i++)
		if (f->recovery.log_home >> i & 1)
			blame_core(c, f->v, server[i],
			           f->recovery.log_waits == LOG_WAITS_BLANK ? "blank" : "pending");
	return WAIT_HOME;
}

/* `keeper` has the intent log that is waited for; NULL: it has none any more. */
static enum wait_reason for_group(const struct file *keeper, struct wait_culprits *c)
{
	const struct block *log = keeper ? block_find((struct file *)(uintptr_t)keeper, BLOCK_LOG) : NULL;

	if (keeper && keeper->recovery.log_waits && keeper->recovery.log_home)
		return for_home((struct file *)(uintptr_t)keeper, c);
	if (log && log->records)
		blame_record(c, log->records->prev);
	return WAIT_GROUP;
}

static enum wait_reason for_recovery(struct file *f, struct wait_culprits *c)
{
	if (f->recovery.log_waits && f->recovery.log_home)
		return for_home(f, c);
	for (unsigned k = 0; c && f->recovery.run && k < f->recovery.run->servers; k++)
		if (f->recovery.run->server[k].state == REC_BLANK)
			blame(c, f->recovery.run->server[k].id, "blank");
	for (unsigned k = 0; c && k < f->blocks.unsynced_n; k++)
		blame_core(c, f->v, f->blocks.unsynced[k], "stale");
	blame_asked(c, f);
	return WAIT_RECOVERY;
}

bool vol_wait_has_blank(struct volume *v, uint64_t ino)
{
	const struct file *f = file_find(v, ino);

	for (unsigned k = 0; f && f->recovery.run && k < f->recovery.run->servers; k++)
		if (f->recovery.run->server[k].state == REC_BLANK)
			return true;
	return f && f->blocks.disk_lost && f->blocks.unsynced_n > 0;
}

static enum wait_reason for_space(struct file *f, const struct vol_req *req, struct wait_culprits *c)
{
	for (uint64_t no = first_block(f, req); c && no <= last_block(f, req); no++) {
		server_id_t server[SLOTS];

		for (unsigned i = 0; i < SLOTS && file_place(f, no, server); i++) {
			const struct peer *p = peer_peek(f->v, server[i]);

			if (stale_mask(f, no, server) >> i & 1)
				blame_core(c, f->v, server[i], "stale");
			else if (!p || p->granted < block_cost(0, req->data.len))
				blame_core(c, f->v, server[i], p && p->no_space ? "full" : "pending");
		}
	}
	return WAIT_SPACE;
}

static enum wait_reason for_buffer(struct file *f, struct wait_culprits *c)
{
	blame_record(c, f->blocks.relayed && f->blocks.unflushed ? f->blocks.unflushed : f->blocks.kept);
	if (c && c->n == 0 && f->v->blocks.dirty) /* other files fill it */
		blame_record(c, f->v->blocks.dirty->records);
	return WAIT_BUFFER;
}

static enum wait_reason for_version(struct file *f, const struct vol_req *req, struct wait_culprits *c)
{
	for (uint64_t no = first_block(f, req); req->op == VOL_WRITE && no <= last_block(f, req); no++) {
		const struct block *b = block_find(f, no);

		if (!b || !b->known) {
			blame_replicas(c, f, no);
			return WAIT_VERSION;
		}
	}
	blame_replicas(c, f, BLOCK_ATTR);
	return WAIT_VERSION;
}

/* --- the queues of a file --- */

/* As file_admits(). WAIT_UNKNOWN: the phase lets the request run. */
static enum wait_reason in_phase(struct file *f, const struct vol_req *req, struct wait_culprits *c)
{
	const enum need need = op_need(f, req);

	switch (f->lease.phase) {
	case PHASE_IDLE:
		if (file_given_up(f) && (need != NEED_NOTHING || (req->op != VOL_FSYNC && req->op != VOL_OPEN)))
			return WAIT_RECALL;
		break;
	case PHASE_ASK:
		if (f->lease.again) /* all that waited during the recall goes on waiting for the next epoch */
			return for_leader(f->v, WAIT_CATALOG, c);
		break;
	case PHASE_INVAL:
		if (need == NEED_NOTHING ? req->op != VOL_FSYNC
		                         : file_given_up(f) ||
		                           (need == NEED_EXCLUSIVE && f->lease.mode != LEASE_EXCLUSIVE))
			return WAIT_INVALIDATION;
		break;
	case PHASE_DRAIN:
	case PHASE_SETTLE:
		blame_record(c, f->blocks.kept);
		if (f->lease.unserved || f->lease.again)
			return for_recovery(f, c);
		blame_asked(c, f);
		return WAIT_RECALL;
	case PHASE_RELEASE:
		return for_leader(f->v, WAIT_RELEASE, c);
	case PHASE_RECOVER:
		return f->blocks.map ? for_recovery(f, c) : for_leader(f->v, WAIT_MAP, c);
	case PHASE_RECLAIM:
		return for_leader(f->v, WAIT_RECLAIM, c);
	}
	if (need == NEED_NOTHING)
		return WAIT_UNKNOWN;
	if (f->lease.mode < (need == NEED_SHARED ? LEASE_SHARED : LEASE_EXCLUSIVE)) {
		blame(c, file_held_remotely(f) ? f->names.holder : 0, "");
		return WAIT_LEASE;
	}
	return f->blocks.map ? WAIT_UNKNOWN : for_leader(f->v, WAIT_MAP, c);
}

static bool needs_missing_servers(struct file *f, const struct vol_req *req)
{
	if (!f->recovery.partial || req->op == VOL_FSYNC)
		return false;
	if (req->op != VOL_READ && req->op != VOL_WRITE)
		return true;
	if (req->op == VOL_WRITE &&
	    (req->flags & VOL_F_APPEND || req->off + req->data.len > f->inode.current.size))
		return true;
	for (uint64_t no = first_block(f, req); no <= last_block(f, req); no++)
		if (recovery_block_waits(f, no))
			return true;
	return false;
}

/* All replicas have the oldest record, but the leader has yet to list a quorum among them. */
static bool awaits_list(struct file *f)
{
	return f->blocks.unflushed && file_list_varies(f) && record_slots(f->blocks.unflushed) == file_slots(f);
}

/* As run_one() and the operations that it tries. */
static enum wait_reason not_admitted(struct file *f, const struct vol_req *req, struct wait_culprits *c)
{
	const bool resumes =
		f->ledger.inherited && (f->lease.phase == PHASE_IDLE || f->lease.phase == PHASE_ASK);
	const enum wait_reason phase = resumes ? WAIT_RESTART : in_phase(f, req, c);

	if (resumes && f->recovery.log_waits)
		return for_recovery(f, c);
	if (phase != WAIT_UNKNOWN)
		return phase;
	if (needs_missing_servers(f, req))
		return for_recovery(f, c);
	if (f->lease.announcing && req->op != VOL_FSYNC)
		return for_leader(f->v, WAIT_CATALOG, c);
	if ((req->op == VOL_SETATTR || req->op == VOL_OPEN) &&
	    (f->inode.trim_from != UINT64_MAX || f->blocks.gate)) {
		if (awaits_list(f))
			return for_leader(f->v, WAIT_CATALOG, c);
		blame_record(c, f->blocks.unflushed);
		return WAIT_TRUNCATE;
	}
	if (vol_op_has(req->op, TRAIT_READS_DATA) && view_busy(f))
		return for_base(f, c);
	if (req->op == VOL_READ && f->io.ahead && f->io.reads) { /* it is being read ahead */
		if (clone_limit(f))
			(void)for_base(f, c);
		return for_replies(f, req, WAIT_READ, c);
	}
	if (f->blocks.learns)
		return for_version(f, req, c);
	if (state_of(req)->flags & (REQ_GROWS | REQ_PORTION) &&
	    !file_flushed(f, MIN(state_of(req)->n, f->blocks.n))) {
		blame_record(c, f->blocks.unflushed);
		return WAIT_FLUSH;
	}
	if (f->io.reads && clone_limit(f)) { /* a page is being lifted */
		blame_asked(c, f);
		return for_base(f, c);
	}
	return req->op == VOL_WRITE && quota_waits(f) ? for_leader(f->v, WAIT_QUOTA, c) : WAIT_UNKNOWN;
}

/* Until the file's records up to `n` are flushed. WAIT_UNKNOWN: they are. */
static enum wait_reason not_flushed(struct file *f, uint64_t n, struct wait_culprits *c)
{
	if (file_flushed(f, n))
		return WAIT_UNKNOWN;
	if (f->lease.phase == PHASE_RECLAIM)
		return for_leader(f->v, WAIT_RECLAIM, c);
	if (awaits_list(f))
		return for_leader(f->v, WAIT_CATALOG, c);
	if (f->blocks.unflushed->held)
		return for_group(gate_keeper(f), c);
	blame_record(c, f->blocks.unflushed);
	return WAIT_FLUSH;
}

/* As flush_check(): the first request of the queue holds up the others. */
static enum wait_reason not_durable(struct file *f, const struct vol_req *req, struct wait_culprits *c)
{
	const enum wait_reason reason = not_flushed(f, MAX(state_of(req)->n, state_of(f->io.flushing)->n), c);

	if (reason != WAIT_UNKNOWN)
		return reason;
	if (f->names.in_doubt)
		return for_leader(f->v, WAIT_RECLAIM, c);
	return deleg_of(f->v)->queue ? for_leader(f->v, WAIT_WRITEBACK, c) : WAIT_UNKNOWN;
}

static enum wait_reason for_passive_stat(struct file *f, const struct vol_req *req, struct wait_culprits *c)
{
	server_id_t blank[SLOTS];
	const enum wait_reason reason = passive_stat_waits(f, req, blank);

	if (reason != WAIT_RECOVERY)
		return reason == WAIT_UNKNOWN ? reason : for_leader(f->v, reason, c);
	for (unsigned i = 0; i < SLOTS; i++)
		blame(c, blank[i], "blank");
	blame_asked(c, f);
	return reason;
}

/* A request that is in no queue belongs to an operation that runs. */
static enum wait_reason running(struct file *f, const struct vol_req *req, struct wait_culprits *c)
{
	const struct req_state *s = state_of(req);

	if (s->flags & REQ_IN_CALL)
		return for_leader(f->v, WAIT_CATALOG, c);
	if (s->op && req->op == VOL_READ && read_waits_for_base(req))
		return for_base(f, c);
	if (s->op)
		return for_replies(f, req, req->op == VOL_READ ? WAIT_READ : WAIT_SCAN, c);
	for (const struct leaseless_op *op = f->io.leaseless ? f->io.leaseless->ops : NULL; op; op = op->next)
		if (op->req == req) {
			blame(c, f->names.holder, "");
			return WAIT_HOLDER;
		}
	if (!remote_asked_of(f->v, req))
		return for_passive_stat(f, req, c);
	blame(c, remote_asked_of(f->v, req), "");
	return WAIT_HOLDER;
}

static enum wait_reason at_file(struct file *f, const struct vol_req *req, struct wait_culprits *c)
{
	struct vol_req *const *list = state_of(req)->list;

	if (!list)
		return running(f, req, c);
	if (list == &f->engine.waiting)
		return not_admitted(f, req, c);
	if (list == &f->io.flushing)
		return not_durable(f, req, c);
	if (list == &f->blocks.no_room)
		return for_buffer(f, c);
	return list == &f->v->blocks.unpromised ? for_space(f, req, c) : WAIT_UNKNOWN;
}

/* --- the queues of the volume --- */

static enum wait_reason for_sync(struct volume *v, const struct vol_req *req, struct wait_culprits *c)
{
	struct file *f = file_peek(v, sync_waits_for(req));

	if (!f)
		return deleg_of(v)->queue ? for_leader(v, WAIT_WRITEBACK, c) : WAIT_LOOP;
	if (f->lease.phase == PHASE_RELEASE)
		return for_leader(v, WAIT_RELEASE, c);
	if (f->lease.phase == PHASE_RECLAIM)
		return for_leader(v, WAIT_RECLAIM, c);
	if (f->blocks.unflushed)
		return not_flushed(f, f->blocks.n, c);
	if (!f->blocks.map)
		return for_leader(v, WAIT_MAP, c);
	return f->blocks.learns ? for_version(f, req, c) : WAIT_LOOP;
}

static enum wait_reason for_lock(struct volume *v, const struct lock_op *op, struct wait_culprits *c)
{
	const struct file *f = file_peek(v, op->lock.ino);

	if (op->queued && f && f->lease.phase == PHASE_RECLAIM)
		return for_leader(v, WAIT_RECLAIM, c);
	return op->refused ? WAIT_LOCK : for_leader(v, WAIT_CATALOG, c);
}

/* As may_deliver(). */
static enum wait_reason for_delivery(struct volume *v, const struct vol_req *req, struct wait_culprits *c)
{
	const struct file *f = file_peek(v, req->op == VOL_CREATE ? req->attr.ino : req->ino);

	return f && f->lease.phase == PHASE_RECLAIM ? for_leader(v, WAIT_RECLAIM, c) : WAIT_LOOP;
}

static bool asks_about_delegation(struct volume *v, struct vol_req *const *list)
{
	for (const struct held_dir *d = deleg_of(v)->dirs; list && d; d = d->hh.next)
		if (list == &d->asking)
			return true;
	return false;
}

/* A rename that flushes its file first waits for whatever that flush waits for. */
static const struct vol_req *acting_for(const struct vol_req *req)
{
	const struct name_op *op = state_of(req)->names[2];

	return op && op->sync.done ? &op->sync : req;
}

enum wait_reason vol_wait_reason(struct volume *v, const struct vol_req *given, struct wait_culprits *c)
{
	const struct vol_req *req = state_of(given)->parked ? given : acting_for(given);
	const struct req_state *s = state_of(req);

	if (c)
		c->n = 0;
	if (s->parked)
		return (enum wait_reason)s->parked;
	if (s->list == &v->too_late)
		return WAIT_SHUTDOWN;
	if (!vol_session_valid(v)) /* no reply leaves without it, whatever else is missing */
		return WAIT_SESSION;
	if (s->list == &v->engine.fenced)
		return WAIT_LOOP;
	if (limits_hold(v, req))
		return account_find(v, file_project(req->ino))->limits.known ? WAIT_LIMIT
		                                                             : for_leader(v, WAIT_CATALOG, c);
	if (s->list == &v->local.waiting)
		return for_group(file_peek(v, req->ino) ? gate_keeper(file_peek(v, req->ino)) : NULL, c);
	if (s->list == &v->inherit.waiting)
		return WAIT_RESTART;
	if (s->list == &v->engine.done)
		return for_delivery(v, req, c);
	if (s->list == &v->telling)
		return WAIT_INVALIDATION;
	if (s->list == &v->io.syncing)
		return for_sync(v, req, c);
	if (s->names[1])
		return for_lock(v, s->names[1], c);
	if (s->names[2])
		return for_leader(v, WAIT_CATALOG, c);
	if (s->f)
		return at_file(s->f, req, c);
	return asks_about_delegation(v, s->list) ? for_leader(v, WAIT_DELEGATION, c) : WAIT_UNKNOWN;
}

/* --- the requests, and their paths --- */

const struct vol_req *vol_wait_next(const struct volume *v, const struct vol_req *after)
{
	struct req_state *s = after ? state_of(after)->newer : v->timed;

	return s ? container_of(s, struct vol_req, backend) : NULL;
}

nsec_t vol_wait_time(const struct volume *v, const struct vol_req *req)
{
	return v->env->now(v->env) - state_of(req)->since;
}

/* An expired entry will do: a server that is cut off has no others. */
static bool last_name(struct volume *v, uint64_t ino, uint64_t *dir, struct span *name)
{
	const struct made *m = deleg_find_new(v, ino);
	const struct file *f = file_peek(v, ino);

	for (const struct item *i = f ? f->names.items : NULL; i; i = i->also_next)
		if (i->life == i->node->life) {
			*dir = i->node->ino;
			*name = item_name(i);
			return true;
		}
	if (!m || m->f.name.len == 0)
		return false;
	*dir = m->f.dir;
	*name = m->f.name;
	return true;
}

static bool names_an_entry(const struct vol_req *req)
{
	return req->name.len > 0 && req->op != VOL_GETXATTR && req->op != VOL_SETXATTR &&
	       req->op != VOL_REMOVEXATTR;
}

/* The path grows from the end of the buffer, whose size also ends a cycle of outdated names. */
const char *vol_wait_path(struct volume *v, const struct vol_req *req, char buffer[WAIT_PATH_BYTES])
{
	char *p = buffer + WAIT_PATH_BYTES - 1;
	struct span name = req->name;
	uint64_t ino = req->ino;

	*p = '\0';
	for (bool named = names_an_entry(req); named || ino != FILE_ROOT; named = false) {
		if ((!named && !names_own_root(v, &ino, &name) && !last_name(v, ino, &ino, &name)) ||
		    (size_t)(p - buffer) <= name.len)
			return "";
		p -= name.len;
		memcpy(p, name.p, name.len);
		*--p = '/';
	}
	return *p ? p : "/";
}
