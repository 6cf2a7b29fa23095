#include <stdio.h>

#include "access-server/volume/volume.h"
#include "common/base/mem.h"
#include "tests/sim/checks/check_waits.h"
#include "tests/sim/clients/client.h"
#include "tests/sim/world/cluster.h"
#include "tests/sim/world/machine.h"
#include "tests/sim/world/simlink.h"
#include "tests/sim/clients/tenants.h"

/* The session is made before the volume that it reports to. */

static void on_up(void *ctx, session_id_t given, session_id_t before, const struct msg_r_session *r)
{
	vol_session_ops.up(((struct node *)ctx)->volume, given, before, r);
}

static void on_shared_void(void *ctx)
{
	vol_session_ops.shared_void(((struct node *)ctx)->volume);
}

static void on_stats(void *ctx, struct msg_heartbeat *hb)
{
	vol_session_ops.stats(((struct node *)ctx)->volume, hb);
}

static void on_recalls(void *ctx, struct span recalls)
{
	vol_session_ops.recalls(((struct node *)ctx)->volume, recalls);
}

static void on_map(void *ctx, uint64_t map)
{
	vol_session_ops.map_changed(((struct node *)ctx)->volume, map);
}

static const struct session_ops session_ops = {
        .up = on_up,
        .shared_void = on_shared_void,
        .stats = on_stats,
        .recalls = on_recalls,
        .map_changed = on_map,
};

/* --- the kernel: drops its pages some time later, and waits for those that reads hold locked --- */

struct invalidated {
	struct node_event ev;
	uint64_t ino, cookie;
	uint32_t process;
	bool pages;
};

static void invalidate(void *ctx, uint64_t ino, uint64_t off, uint64_t len, uint64_t cookie);

static bool page_locked(const struct node *n, uint64_t ino)
{
	for (unsigned i = 0; i < n->c->clients; i++) {
		const struct client *cl = n->c->client[i];

		if (cl->n == n && client_on_mount(cl) && !cl->dead && cl->busy && cl->req.op == VOL_READ &&
		    cl->req.ino == ino)
			return true;
	}
	return false;
}

static void run_invalidated(struct node *n, struct node_event *ev)
{
	const struct invalidated *i = (struct invalidated *)ev;

	client_lists_forget(n->c, n, i->ino);
	if (i->process != n->keeper.process)
		return;
	if (i->pages && page_locked(n, i->ino))
		invalidate(n, i->ino, 0, 0, i->cookie);
	else
		vol_invalidated(n->volume, i->cookie);
}

static void invalidate(void *ctx, uint64_t ino, uint64_t off, uint64_t len, uint64_t cookie)
{
	struct node *n = ctx;
	struct invalidated *i = mem_new(sizeof(*i));

	(void)len;
	i->ino = ino;
	i->pages = off != VOL_ATTRIBUTES_ONLY;
	i->cookie = cookie;
	i->process = n->keeper.process;
	i->ev.run = run_invalidated;
	node_event_at(n, n->c->w.now + world_between(&n->c->w, STREAM_CLIENT, 1000, NSEC_MSEC), &i->ev);
}

static void invalidate_entry(void *ctx, uint64_t dir, struct span name, uint64_t cookie)
{
	(void)name;
	invalidate(ctx, dir, VOL_ATTRIBUTES_ONLY, 0, cookie);
}

static nsec_t rtt(void *ctx, server_id_t server)
{
	struct node *n = ctx;
	const struct node *peer = cluster_find(n->c, server);

	return peer ? 2 * n->c->net.latency[n->site][peer->site] : 0;
}

/* A disk that went back, or whose last record has rotted, may be serving before anybody has noticed. */
static bool may_differ(const struct cluster *c, const char *text)
{
	const char *named = strstr(text, "server=");
	unsigned id = 0;

	CHECK(named && sscanf(named, "server=%u", &id) == 1);
	for (const struct node *n = c->node; n < c->node + c->nodes; n++)
		if (n->went_back || (n->rotted && n->id == id))
			return true;
	return c->replicas_altered;
}

static void on_log(void *ctx, const char *key, const char *text)
{
	struct node *n = ctx;
	uint64_t ino;

	world_trace(&n->c->w, "%u log %s: %s", n->id, key, text);
	if (strncmp(key, "volume.replica", strlen("volume.replica")) == 0 && !may_differ(n->c, text))
		world_fail(&n->c->w, "P7: a scrub finds replicas different that should be equal: %s", text);
	if (strcmp(key, "volume.lost") == 0 && !n->keeper.left && sscanf(text, "file=%" SCNu64, &ino) == 1)
		history_loss(&n->c->hist, n->index << 16 | n->life, ino);
}

static uint64_t position(void *ctx, server_id_t server)
{
	struct node *n = ctx;

	return n->c->net.links ? simlink_position(n->c->net.links, n, cluster_find(n->c, server)) : 0;
}

static bool on_its_way(void *ctx, server_id_t server, uint64_t ino, uint64_t at)
{
	struct node *n = ctx;

	return simlink_on_its_way(n->c->net.links, n, cluster_find(n->c, server), ino, at);
}

static void expedite(void *ctx, uint64_t ino)
{
	struct node *n = ctx;

	simlink_expedite(n->c->net.links, n, ino);
}

static const struct volume_ops volume_ops = {
        .rtt = rtt,
        .position = position,
        .on_its_way = on_its_way,
        .expedite = expedite,
        .log = on_log,
        .note = on_log,
};
static const struct front_ops front_ops = {
        .invalidate = invalidate,
        .invalidate_entry = invalidate_entry,
        .expire_entry = invalidate_entry,
};

void access_begin(struct node *n)
{
	const struct nfs_config nfs = {.cluster = CLUSTER_ID, .clients = "",
	                               .shared_for = n->c->shape.turn / 4};
	struct session_config session;
	struct volume_config volume = {
	        .server = n->id,
	        .site = n->site,
	        .project = n->project,
	        .block_shift = n->c->shape.block_shift ? n->c->shape.block_shift : FILE_BLOCK_SHIFT,
	        .buffer_bytes = ACCESS_BUFFER_BYTES(n->c->shape),
	        .backlog_bytes = n->c->shape.backlog_bytes,
	        .relay_bytes = n->c->shape.relay_bytes,
	        .relay_backlog = 8 * n->c->shape.relay_bytes,
	        .journal_slack_bytes = n->c->shape.full_size ? 0 : 1u << 20,
	        .follow_writer = n->c->shape.follow_writer,
	        .held_max = n->c->shape.held_max,
	        .repairs_max = n->c->shape.repairs_max,
	        .exceptions_max = n->c->shape.exceptions_max,
	        .turn_blocks = n->c->shape.exceptions_max ? 1 : 0,
	        .clean_blocks_max = n->c->shape.evicts ? 1 : 0,
	        .evicted_blocks_max = n->c->shape.evicts && n->c->shape.seed % 2 ? 256 : 0,
	        .turn_items = n->c->shape.seed % 2 ? 1 : 0,
	        .dirents_bytes = n->c->shape.lists ? 1 : 0, /* as few as there can be */
	        .hold_after = n->c->shape.hold_after,
	        .load_max = n->c->shape.load_max,
	        .hold_rest = n->c->shape.hold_rest,
	        .look_bytes = n->c->shape.look_bytes,
	        .ledger = n->keeper.ledger,
	};

	memcpy(volume.project_name, n->project_name, sizeof(volume.project_name));
	node_session_config(n, &session);
	session.ledger = n->keeper.ledger;
	n->session = session_new(&n->env, &session, &session_ops, n);
	n->volume = vol_new(&n->env, n->session, &volume, &volume_ops, n);
	n->front = (struct front){.ops = &front_ops, .ctx = n};
	vol_front_add(n->volume, &n->front);
	if (n->c->shape.nfs)
		n->nfs = nfs_new(&n->env, n->volume, n->session, &nfs);
	machine_server_begins(n);
}

void access_start(struct node *n)
{
	keeper_start(n);
	access_begin(n);
	n->serving = true;
	if (n->tenant)
		tenants_started(n);
	else
		clients_start(n->c, n);
}

void access_note_met(const struct node *n)
{
	struct vol_stats stats;

	vol_get_stats(n->volume, &stats);
	n->c->met.features |= (stats.read_ahead > stats.read_ahead_unused) * FEATURE(AHEAD);
	n->c->met.features |= (stats.leaseless > 0) * FEATURE(LEASELESS) | (stats.logged > 0) * FEATURE(LOCAL) |
	                      (stats.moves > 0) * FEATURE(MOVES) |
	                      (n->keeper.successors > 0) * FEATURE(RESTARTS);
}

void access_end(struct node *n)
{
	struct vol_stats stats;

	access_note_met(n);
	vol_get_stats(n->volume, &stats);
	n->c->leaseless += stats.leaseless;
	n->c->compared += stats.compared;
	vol_free(n->volume);
	if (n->nfs)
		nfs_free(n->nfs);
	n->nfs = NULL;
	machine_server_ends(n);
	session_free(n->session);
	n->volume = NULL;
	n->session = NULL;
}

void access_stop(struct node *n)
{
	clients_die(n->c, n);
	access_end(n);
	keeper_stop(n);
}

void access_recv(struct node *n, const struct msg *m)
{
	if (!session_recv(n->session, m))
		vol_recv(n->volume, m);
}

void access_peer(struct node *n, server_id_t peer, bool up)
{
	const struct node *p = cluster_find(n->c, peer);

	if (p->kind == SERVER_HINT && !up)
		session_hint_down(n->session, peer);
	if (p->kind == SERVER_HINT && up && n->keeper.successors > 0)
		session_hint_up(n->session, peer);
	if (up)
		vol_peer_up(n->volume, peer);
	else
		vol_peer_down(n->volume, peer);
}

/* The FUSE mount does that with inodes that nobody has used for long. Here it may happen at any time. */
static void let_rest(struct node *n)
{
	for (unsigned i = 0; n->c->shape.rests && i < n->c->clients; i++) {
		const struct client *cl = n->c->client[i];

		if (cl->n == n && client_on_mount(cl) && !cl->dead && !cl->busy && cl->req.ino)
			(void)vol_evict(n->volume, &n->front, cl->req.ino);
	}
}

nsec_t access_tick(struct node *n, nsec_t now)
{
	nsec_t a = session_tick(n->session, now), b, nfs;

	machine_before_tick(n);
	b = vol_tick(n->volume, now);
	check_waits(n, b <= now);
	nfs = n->nfs ? nfs_tick(n->nfs, now) : NSEC_NEVER;
	a = MIN(a, machine_tick(n, now));
	vol_check(n->volume);
	let_rest(n);
	if (vol_maps(n->volume) != n->maps_seen) {
		n->maps_seen = vol_maps(n->volume);
		simnet_update(&n->c->net);
	}
	return MIN(MIN(a, b), nfs);
}

bool cluster_access_knows(const struct node *access, const struct node *core)
{
	return access->alive && access->volume && vol_knows_server(access->volume, core->id);
}
