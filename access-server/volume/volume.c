/* Entry points: dispatch of operations and messages, the tick, the session's events. */
#include "access-server/volume/evidence.h"
#include "access-server/volume/inspect_local.h"
#include "access-server/volume/io/passive_stat.h"
#include "access-server/volume/top.h"
#include "common/config/keys.h"
#include "common/topology/capacity.h"

#define HELD_MAX 20000       /* exclusive leases that are kept while nobody uses the files */
#define TURN_BLOCKS 4096
#define TURN_ITEMS 4096
#define EXCEPTIONS_MAX 65536 /* what a core server accepts in one CLOSE */
#define DEFAULT_BACKLOG (4u << 20)
#define DEFAULT_RELAY_BYTES (64u << 10)
#define DEFAULT_RELAY_BACKLOG (2u << 20)
#define DEFAULT_BUFFER ((uint64_t)256 << 20)

/* --- life --- */

/* Each answer of the catalog is an event. */
static void before_answer(void *ctx)
{
	vol_enter(ctx);
}

static void after_answer(void *ctx)
{
	vol_step(ctx);
}

struct volume *vol_new(struct env *env, struct session *session, const struct volume_config *c,
                       const struct volume_ops *ops, void *ctx)
{
	struct volume *v = mem_new(sizeof(*v));

	v->env = env;
	v->session = session;
	v->config = *c;
	v->ops = ops;
	v->ctx = ctx;
	v->now = env->now(env);
	if (v->config.block_shift == 0)
		v->config.block_shift = BLOCK_SHIFT_DEFAULT;
	if (v->config.buffer_bytes == 0)
		v->config.buffer_bytes = DEFAULT_BUFFER;
	if (v->config.backlog_bytes == 0)
		v->config.backlog_bytes = DEFAULT_BACKLOG;
	if (v->config.relay_bytes == 0)
		v->config.relay_bytes = DEFAULT_RELAY_BYTES;
	if (v->config.relay_backlog == 0)
		v->config.relay_backlog = DEFAULT_RELAY_BACKLOG;
	if (v->config.journal_slack_bytes == 0)
		v->config.journal_slack_bytes = CAPACITY_PROMISED;
	if (v->config.exceptions_max == 0)
		v->config.exceptions_max = EXCEPTIONS_MAX;
	if (v->config.dirents_bytes == 0)
		v->config.dirents_bytes = NAMES_DIRENTS_BYTES;
	if (v->config.clean_blocks_max == 0)
		v->config.clean_blocks_max = BLOCKS_CLEAN_MAX;
	if (v->config.evicted_blocks_max == 0)
		v->config.evicted_blocks_max = BLOCKS_EVICTED_MAX;
	if (v->config.turn_blocks == 0)
		v->config.turn_blocks = TURN_BLOCKS;
	if (v->config.turn_items == 0)
		v->config.turn_items = TURN_ITEMS;
	if (v->config.held_max == 0)
		v->config.held_max = HELD_MAX;
	if (v->config.repairs_max == 0 || v->config.repairs_max > REPAIRS_MAX)
		v->config.repairs_max = REPAIRS_MAX;
	if (v->config.stale_after == 0)
		v->config.stale_after = config_defaults.stale_after;
	if (v->config.repair_every == 0)
		v->config.repair_every = 2 * NSEC_SEC;
	rpc_init(v);
	ledger_room_init(v);
	session_set_brackets(session, before_answer, after_answer, v);
	names_init(v);
	locks_init(v);
	deleg_init(v);
	blocks_init(v);
	repair_init(v);
	return v;
}

void vol_free(struct volume *v)
{
	struct file *f, *next;

	session_set_brackets(v->session, NULL, NULL, NULL);
	repair_fini(v);
	HASH_ITER(hh, v->engine.files, f, next)
		holder_forget(f); /* nobody is asked anything any more */
	HASH_ITER(hh, v->engine.files, f, next)
		file_destroy(f);
	gates_fini(v);
	loss_reports_free(v);
	fronts_fini(v);
	inherit_fini(v);
	deleg_fini(v);
	releases_fini(v);
	quorums_fini(v);
	projects_fini(v);
	names_fini(v);
	locks_fini(v);
	peers_free(v);
	routes_free(v);
	maps_free(v);
	req_calls_free(v);
	remote_free(v);
	holder_free(v);
	revoke_free(v);
	wait_log_free(v);
	images_free(v);
	timers_free(v);
	mem_free(v);
}

/* Attributes and names in the kernel expire by themselves: they were never valid for longer than the shared
 * leases. */
void vol_shared_void(struct volume *v)
{
	struct file *f;

	v->shared_until = 0;
	revoke_all_shared(v); /* answers under way bring none */
	/* These answers wait for a valid session, and then their attributes are too old. */
	for (struct vol_req *req = v->engine.done; req; req = rs(req)->next)
		req->attr_valid = req->entry_valid = 0;
	FILES_ACTIVE(v, f)
		file_expire(f);
	names_shared_void(v);
}

void vol_enter(struct volume *v)
{
	nsec_t until;

	v->now = v->env->now(v->env);
	/* An expired shared lease is lost for good, even if heartbeats go on: the leader may have let
	 * somebody write meanwhile. */
	if (v->shared_until && v->now >= v->shared_until)
		vol_shared_void(v);
	until = session_shared_until(v->session);
	if (until <= v->now)
		return;
	/* Leases in answers to earlier questions do not count, because the leader may have forgotten them
	 * while none were valid. */
	if (!v->shared_until)
		revoke_all_shared(v);
	v->shared_until = until;
}

/* --- requests --- */

static struct file *file_of(struct volume *v, struct vol_req *req)
{
	struct file *f = file_get(v, req->ino);

	rs(req)->f = f;
	front_knows(f, req);
	return f;
}

static void vol_dispatch(struct volume *v, struct vol_req *req)
{
	if (!project_sees(v->config.project, req->ino) && req->op != VOL_SYNC) {
		vol_complete(v, req, -ESTALE); /* asking for it would end the connection */
		return;
	}
	if (v->inherit.successor && inherit_takes(v, req))
		return;
	if (file_project(req->ino) && !limits_admit(v, req))
		return;
	if (local_holds_back(v, req))
		return;
	switch (vol_op_route(req->op)) {
	case ROUTE_FILE:
		file_enqueue(file_of(v, req), req);
		break;
	case ROUTE_NAMES:
		names_submit(v, req);
		break;
	case ROUTE_LOCKS:
		locks_submit(v, req);
		break;
	case ROUTE_HANDLE:
		(req->op == VOL_CLOSE ? close_submit : flush_submit)(file_of(v, req), req);
		break;
	case ROUTE_SYNC:
		sync_submit(v, req);
		break;
	}
}

void vol_submit(struct volume *v, struct vol_req *req)
{
	vol_enter(v);
	memset(req->backend, 0, sizeof(req->backend));
	req->rc = 0;
	req->out = (struct slice){0};
	req->out_len = req->seek_off = req->replaced_ino = req->exchanged_ino = 0;
	req->replaced_state = 0;
	req->attr_valid = req->entry_valid = 0;
	req->keep_cache = req->remote = req->inexact = false;
	req->seq = ++v->last_seq;
	req->as_of_seq = 0;
	if (req->op == VOL_WRITE)
		write_checksum(v, req);
	evidence_begin(v, req);
	if (req->flags & VOL_F_RESUBMITTED && inherit_claims(v, req))
		rs(req)->f = NULL; /* it belongs to the locks */
	else if (v->ending && unwritten_too_late(v, req))
		req_push(&v->too_late, req);
	else if (req->op == VOL_CLOSE || vol_session_valid(v))
		vol_dispatch(v, req);
	else if (!inherit_gates_first(v, req))
		req_defer(v, req);
	vol_step(v);
}

static void interrupt(struct volume *v, struct vol_req *req)
{
	struct req_state *s = rs(req);

	if (s->list == &v->engine.done || s->list == &v->telling) {
		/* The result is certain and need not wait for a valid session any more. */
		s->flags |= REQ_INTERRUPTED;
		if (!vol_session_valid(v) && req->rc == 0 && (req->op == VOL_READ || req->op == VOL_GETATTR)) {
			iobuf_put(req->out.buf);
			req->out = (struct slice){0};
			req->rc = -EINTR;
		}
		return;
	}
	if (s->list) {
		if (s->list == &v->io.syncing)
			mem_free(s->op);
		req_remove(req);
		s->flags |= REQ_INTERRUPTED;
		vol_complete(v, req, -EINTR);
		return;
	}
	if (s->f && (req_call_interrupt(v, req) || remote_interrupt(v, req) || leaseless_interrupt(s->f, req)))
		return;
	if (s->f && (read_interrupt(s->f, req) || scan_op_interrupt(s->f, req)))
		return;
	if (s->f && passive_stat_interrupt(s->f, req))
		return;
	if (!names_interrupt(v, req))
		locks_interrupt(v, req);
}

void vol_interrupt(struct volume *v, struct vol_req *req)
{
	vol_enter(v);
	interrupt(v, req);
	vol_step(v);
}

void vol_invalidated(struct volume *v, uint64_t cookie)
{
	vol_enter(v);
	if (cookie & COOKIE_NAMES)
		names_invalidated(v, cookie);
	else if (cookie & COOKIE_FRONTS)
		fronts_answered(v, cookie);
	else
		recall_invalidated(v, cookie);
	vol_step(v);
}

void vol_forget(struct volume *v, struct front *front, uint64_t ino)
{
	struct file *f;

	vol_enter(v);
	f = file_find(v, ino);
	if (f) {
		front_forgets(f, front);
		if (f->lease.orphan_of)
			orphan_forgotten(f);
		file_put_if_unused(f);
	}
	vol_step(v);
}

void vol_will_write(struct volume *v, uint64_t ino)
{
	struct file *f;

	vol_enter(v);
	f = file_find(v, ino);
	if (f && vol_session_valid(v))
		file_report(f, OUTCOME_WILL_WRITE);
	vol_step(v);
}

/* --- messages --- */

static void recall(struct volume *v, uint64_t ino, unsigned what, unsigned to, uint64_t id)
{
	if (what == RECALL_PLACE) {
		views_recalled(v, ino);
		vol_send_recall_ack(v, ino, what, to, id);
	} else if (!inherit_defers_recall(v, ino, what)) {
		recall_arrived(v, ino, what, to, id);
	} else if (what & RECALL_HELD && v->now < v->inherit.believed_until) { /* or its session could end */
		vol_send_recall_ack(v, ino, RECALL_DATA | RECALL_HELD, to, id);
	}
}

static void end_if_sealed(struct sealed s)
{
	if (s.f)
		lease_sealed(s.f, s.seal);
}

void vol_recv(struct volume *v, const struct msg *m)
{
	vol_enter(v);
	switch ((int)m->type) {
	case MSG_TYPE_write_reply:
		end_if_sealed(rpc_awaits(v, m->id) ? rpc_recv(v, m) : writer_recv(v, m));
		break;
	case MSG_TYPE_read_reply:
	case MSG_TYPE_seal_reply:
	case MSG_TYPE_list_reply:
	case MSG_TYPE_install_reply:
	case MSG_TYPE_close_reply:
	case MSG_TYPE_space_reply:
	case MSG_TYPE_pins_reply:
	case MSG_TYPE_changes_reply:
		end_if_sealed(rpc_recv(v, m));
		break;
	case MSG_TYPE_route_reply:
		route_answered(v, m);
		break;
	case MSG_TYPE_recall:
		recall(v, m->recall.ino, m->recall.what, m->recall.to, m->recall.id);
		break;
	case MSG_TYPE_holder_attr:
	case MSG_TYPE_peer_attr:
		holder_attr_arrived(v, m);
		break;
	case MSG_TYPE_mapped_elsewhere:
		mapped_elsewhere(v, &m->mapped_elsewhere);
		break;
	case MSG_TYPE_peer_attr_reply:
		remote_recv(v, m);
		break;
	case MSG_TYPE_orphan_check:
		if (!inherit_defers_orphans(v))
			orphan_check_arrived(v, m);
		break;
	case MSG_TYPE_spare_check:
		if (v->now >= v->inherit.believed_until)
			spare_check_arrived(v, m);
		break;
	case MSG_TYPE_open_check:
		open_check_arrived(v, &m->open_check);
		break;
	case MSG_TYPE_writer_check:
		writer_check_arrived(v, &m->writer_check);
		break;
	case MSG_TYPE_lock_ready:
		locks_ready(v, &m->lock_ready);
		break;
	case MSG_TYPE_compare:
		compare_requested(v, m);
		break;
	case MSG_TYPE_bad_page:
		bad_page_reported(v, m);
		break;
	default:
		break; /* a message for another part of the server */
	}
	vol_step(v);
}

void vol_peer_up(struct volume *v, server_id_t peer)
{
	vol_enter(v);
	peer_connected(v, peer);
	writer_peer_up(v, peer);
	repair_peer_up(v, peer);
	quorums_peer_changed(v);
	vol_step(v);
}

void vol_peer_down(struct volume *v, server_id_t peer)
{
	vol_enter(v);
	releases_peer_down(v, peer);
	peer_disconnected(v, peer);
	routes_peer_down(v, peer);
	proofs_peer_down(v, peer);
	fill_peer_down(v, peer);
	quorums_peer_changed(v);
	vol_step(v);
}

bool vol_move(struct volume *v, uint64_t ino, uint16_t from, uint16_t to, uint64_t map)
{
	bool begun;

	vol_enter(v);
	begun = move_begin(v, ino, from, to, map);
	vol_step(v);
	return begun;
}

#define FENCE_WARNING (300 * NSEC_MSEC)

/* Returns when to tell the kernel that the session may end. Heartbeats put that off. */
static nsec_t fence_at(struct volume *v)
{
	nsec_t until = session_valid_until(v->session);

	if (until == 0)
		return NSEC_NEVER;
	if (v->now < until - FENCE_WARNING) {
		v->fence_told = false;
		return until - FENCE_WARNING;
	}
	if (!v->fence_told)
		lease_fencing(v);
	v->fence_told = true;
	return NSEC_NEVER;
}

static void dispatch_deferred(struct volume *v, struct vol_req *req)
{
	evidence_resume(v, req);
	vol_dispatch(v, req);
	vol_step(v);
}

nsec_t vol_tick(struct volume *v, nsec_t now UNUSED)
{
	struct file *f;
	nsec_t fence;

	vol_enter(v);
	deferred_run(v, dispatch_deferred);
	fence = fence_at(v);
	vol_step(v);
	while ((f = entries_pressing(v)))
		attr_hurry(f);
	timers_run(v, vol_step);
	if (v->blocks.crowded || v->blocks.unpromised)
		buffer_retry(v, vol_step);
	local_tick(v);
	vol_step(v);
	vol_sync_check(v);
	wait_log_tick(v);
	meter_tick(v);
	deliver(v);
	vol_step(v);
	reap(v);
	idle_files_tick(v, file_may_idle);
	blocks_evict(v);
	lease_bound(v);
	if (v->inherit.successor)
		inherit_tick(v);
	vol_step(v);
	repair_tick(v);
	if (v->config.exports)
		exports_tick(v);
	session_commit(v->session);
	/* Requests that wait for a valid session need no timer: a heartbeat's answer wakes them. */
	if (more_to_deliver(v) || (v->engine.fenced && vol_session_valid(v)) || entries_press(v))
		return v->now;
	return MIN(MIN(timers_due(v), fence), v->shared_until ? v->shared_until : NSEC_NEVER);
}

/* --- the session's events --- */

static void on_up(void *ctx, session_id_t given, session_id_t before, const struct msg_r_session *r)
{
	struct volume *v = ctx;

	vol_enter(v);
	maps_want_newest(v, r->map);
	maps_session_up(v);
	if (before && before != given) {
		groups_new_session(v);
		deleg_lost(v);
		vol_shared_void(v);
		lease_session_ended(v, before);
	}
	vol_step(v);
}

static void on_shared_void(void *ctx)
{
	struct volume *v = ctx;

	vol_enter(v);
	vol_shared_void(v);
	vol_step(v);
}

/* Counting takes a millisecond or more if very many files are held, which is too much for each heartbeat. */
#define STALE_COUNTED_FOR NSEC_SEC

static void on_stats(void *ctx, struct msg_heartbeat *hb)
{
	struct volume *v = ctx;
	nsec_t now = v->env->now(v->env);
	struct vol_stats s;

	if (now >= v->stale_counted_until) {
		vol_get_stats(v, &s);
		v->stale_blocks = s.stale_blocks;
		v->stale_counted_until = now + STALE_COUNTED_FOR;
	}
	hb->stale_blocks = v->stale_blocks;
	hb->dirty_bytes = v->blocks.buffered;
	evidence_report(v, hb);
	setback_report(v, hb);
	hb->behind_ms = (uint32_t)DIV_UP(vol_behind(v, &hb->behind_group), NSEC_MSEC);
	hb->map = v->rpc.newest ? v->rpc.newest->version : 0;
}

static void on_recalls(void *ctx, struct span recalls)
{
	struct volume *v = ctx;
	struct cursor c = {recalls.p, recalls.len, false};

	vol_enter(v);
	while (c.left >= 18) {
		uint64_t ino = cursor_u64(&c);
		uint8_t what = cursor_u8(&c), to = cursor_u8(&c);

		recall(v, ino, what, to, cursor_u64(&c));
	}
	vol_step(v);
}

static void on_map_changed(void *ctx, uint64_t map)
{
	struct volume *v = ctx;

	vol_enter(v);
	maps_want_newest(v, map);
	vol_step(v);
}

const struct session_ops vol_session_ops = {
	.up = on_up,
	.shared_void = on_shared_void,
	.stats = on_stats,
	.recalls = on_recalls,
	.map_changed = on_map_changed,
};

const struct map *vol_map(const struct volume *v)
{
	return v->rpc.newest;
}
