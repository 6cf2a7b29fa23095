#include "core-server/replica/replica.h"
#include "core-server/store/store.h"
#include "common/base/mem.h"
#include "common/session/session.h"
#include "tests/sim/world/cluster.h"
#include "tests/sim/world/core_damage.h"
#include "tests/sim/world/sim_disk.h"
#include "tests/sim/world/sim_kv_damage.h"
#include "tests/sim/world/simrelay.h"

static nsec_t store_now(void *ctx)
{
	return node_clock(ctx);
}

static void configure(struct node *n, struct store_config *out)
{
	*out = (struct store_config){
	        .journal_bytes = n->c->shape.full_size ? 32u << 20 : 2u << 20,
	        .cache_bytes = n->c->shape.full_size ? 32u << 20 : 1u << 20,
	        .large_bytes = 64u << 10,
	        .window_bytes = n->site % 2 ? 256u << 10 : 2u << 20,
	        .has_data_directory = n->disk->data_apart,
	        .now = store_now,
	        .ctx = n,
	};
}

static void on_up(void *ctx, session_id_t given, session_id_t before, const struct msg_r_session *r)
{
	struct node *n = ctx;

	(void)given;
	(void)before;
	n->complete_from = r->files_complete_from;
}

static void on_shared_void(void *ctx)
{
	(void)ctx;
}

static void on_stats(void *ctx, struct msg_heartbeat *hb)
{
	struct node *n = ctx;
	struct store_space space;

	store_get_space(n->store, &space);
	hb->start = replica_shown_start(n->replica);
	hb->journal = store_journal_position(n->store);
	hb->starved = (uint8_t)replica_starved(n->replica);
	hb->stale_blocks = replica_unrepaired(n->replica);
	hb->disk_ms = (uint32_t)(disk_oldest(n->disk, node_clock(n)) / NSEC_MSEC);
	hb->total = space.total + ((uint64_t)n->gib << 30);
	hb->free = space.free + space.coming + ((uint64_t)n->gib << 30);
}

static void on_recalls(void *ctx, struct span recalls)
{
	(void)ctx;
	(void)recalls;
}

static void on_map(void *ctx, uint64_t map)
{
	((struct node *)ctx)->map_seen = map;
}

static const struct session_ops ops = {
        .up = on_up,
        .shared_void = on_shared_void,
        .stats = on_stats,
        .recalls = on_recalls,
        .map_changed = on_map,
};

/* Its superblock has done so together with its sum. Only the journal can show that. */
static bool index_went_back(const struct node *n)
{
	return n->kv.damaged && strstr(store_why(n->store), "are of different times");
}

static void on_open(void *ctx, int rc)
{
	struct node *n = ctx;
	struct replica_config config = {
	        .server = n->id,
	        .exceptions_max = n->c->shape.exceptions_max,
	        .bad_max = n->c->shape.bad_max,
	        .list_few = (n->site + n->id) % 4 ? 1 : 4,
	        .dial = simrelay_dial,
	        .ctx = n,
	};
	struct session_config session;

	if (sim_kv_mark(&n->kv))
		return;
	if ((rc == ERR_CORRUPT && (n->files_damaged || index_went_back(n))) ||
	    (rc == -ENOENT && n->kv.damaged)) {
		node_format_soon(n);
		return;
	}
	if (rc == -EIO) {
		node_restart_soon(n);
		return;
	}
	if (rc == -ESTALE && n->one_disk_went_back)
		return;
	if (rc < 0) {
		world_fail(&n->c->w, "P1: core server %u does not open its store: %d %s", n->id, rc,
		           store_why(n->store));
		return;
	}
	n->serving = true;
	node_session_config(n, &session);
	session.disk = store_disk_id(n->store);
	session.opened = store_start_counter(n->store) + store_uncounted(n->store);
	session.journal = store_journal_position(n->store);
	session.seen = n->seen;
	config.boot = session.boot;
	config.receipt_key = session.receipt_key = ~session.boot;
	if (n->c->shape.notes && n->c->wrong_catalog)
		levels_learn(&n->env.levels, WIRE_LEVEL); /* as from the restored hint server's greeting */
	n->session = session_new(&n->env, &session, &ops, n);
	n->replica = replica_new(&n->env, n->store, &config);
	replica_set_catalog(n->replica, n->session);
	/* The record outlasts a wiped disk here, so the replica has to see that it is another disk's. */
	if (n->scrub_record &&
	    replica_scrub_resume(n->replica, n->scrub_record, n->scrub_record_bytes) == ERR_CORRUPT)
		world_fail(&n->c->w, "core server %u cannot read the record of its scrub", n->id);
	if (core_is_damaged(n) && n->c->disks_healed) /* the final checks need the damage to be found */
		replica_scrub(n->replica);
	n->inventory = (struct inventory){.store = n->store, .replica = n->replica, .session = n->session,
	                                  .notes = &n->notes};
	for (const struct node *peer = n->c->node; peer < n->c->node + n->c->nodes; peer++)
		if (n->c->net.pair[n->index][peer->index].up)
			core_peer(n, peer->id, true);
}

void core_start(struct node *n)
{
	struct store_config config;
	int rc;

	if (n->began_marked) {
		node_format_soon(n);
		return;
	}
	configure(n, &config);
	if (n->blank) {
		rc = store_format(n->disk, n->kv.kv, CLUSTER_ID, n->id, &config);
		CHECK(rc == 0);
		n->blank = false;
		if (n->life == 1 && !n->c->disks_healed && n->c->shape.full_sites >> n->site & 1)
			core_fill(n, n->c->shape.disk_left);
		check_wire_forget(&n->c->wire, n->id);
	}
	store_open(&n->store, n->disk, n->kv.kv, CLUSTER_ID, n->id, &config, on_open, n);
}

void core_stop(struct node *n)
{
	if (n->store)
		store_close(n->store);
	inventory_fini(&n->inventory);
	notes_stop(&n->notes);
	if (n->replica) {
		replica_set_catalog(n->replica, NULL);
		replica_free(n->replica);
	}
	if (n->session)
		session_free(n->session);
	n->store = NULL;
	n->replica = NULL;
	n->session = NULL;
}

void core_recv(struct node *n, const struct msg *m)
{
	if (n->serving && !session_recv(n->session, m))
		replica_recv(n->replica, m);
}

void core_peer(struct node *n, server_id_t peer, bool up)
{
	if (!n->serving)
		return;
	if (up) {
		if (cluster_find(n->c, peer)->kind == SERVER_ACCESS)
			replica_peer_up(n->replica, peer);
		return;
	}
	session_hint_down(n->session, peer);
	replica_peer_down(n->replica, peer);
}

static void keep_scrub_record(struct node *n)
{
	const bool room = n->full_until != NSEC_NEVER;
	size_t len;
	uint8_t *record = replica_scrub_record(n->replica, &len);

	if (!record)
		return;
	replica_scrub_recorded(n->replica, room);
	mem_free(room ? n->scrub_record : record);
	if (room) {
		n->scrub_record = record;
		n->scrub_record_bytes = len;
	}
}

nsec_t core_tick(struct node *n, nsec_t now)
{
	nsec_t due = n->store ? store_tick(n->store, now) : NSEC_NEVER, t;

	if (!n->serving)
		return due;
	t = session_tick(n->session, now);
	due = MIN(due, t);
	n->seen = session_seen(n->session);
	if (n->c->shape.notes) {
		t = notes_tick(&n->notes, &n->env, n->session, n->map_seen);
		due = MIN(due, t);
	}
	replica_set_session(n->replica, session_valid_until(n->session), n->complete_from);
	t = replica_tick(n->replica, now);
	keep_scrub_record(n);
	return MIN(due, t);
}

bool core_disk_failed(const struct node *n)
{
	return n->serving && (replica_disk_failed(n->replica) || store_failed(n->store));
}

void core_fill(struct node *n, uint64_t left)
{
	world_trace(&n->c->w, "disk of %u is full but for %" PRIu64 " bytes", n->id, left);
	sim_disk_leave_for_data(n->disk, left);
	n->full_until = NSEC_NEVER;
}

void core_unfill(struct node *n)
{
	if (n->full_until != NSEC_NEVER)
		return;
	world_trace(&n->c->w, "disk of %u has space again", n->id);
	if (n->disk->data_apart)
		sim_disk_set_data_bytes(n->disk, n->c->shape.disk_bytes);
	else
		sim_disk_set_bytes(n->disk, n->c->shape.disk_bytes);
	n->full_until = n->c->w.now;
}
