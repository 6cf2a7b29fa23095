/* Connects the parts: messages go to the session or to the volume, and both get their ticks before the loop
 * sleeps. */
#include "access-server/access.h"
#include "access-server/memory_sys.h"

#include <stdlib.h>

#include "common/base/log.h"
#include "common/config/front_keys.h"

/* --- the volume's wishes --- */

static nsec_t on_rtt(void *ctx, server_id_t server)
{
	return net_rtt(((struct access *)ctx)->server.net, server);
}

static uint64_t on_position(void *ctx, server_id_t server)
{
	return net_position(((struct access *)ctx)->server.net, server);
}

static bool on_its_way(void *ctx, server_id_t server, uint64_t ino, uint64_t position)
{
	return net_on_its_way(((struct access *)ctx)->server.net, server, ino, position);
}

static void on_expedite(void *ctx, uint64_t ino)
{
	net_expedite(((struct access *)ctx)->server.net, ino);
}

static void on_log(void *ctx, const char *key, const char *text)
{
	(void)ctx;
	log_warn(key, "%s", text);
}

static void on_note(void *ctx, const char *key, const char *text)
{
	(void)ctx;
	log_info(key, "%s", text);
}

static const struct volume_ops volume_ops = {
	.rtt = on_rtt,
	.position = on_position,
	.on_its_way = on_its_way,
	.expedite = on_expedite,
	.log = on_log,
	.note = on_note,
};

/* --- the session's events: the volume's, which exists only after the session --- */

static void on_up(void *ctx, session_id_t given, session_id_t before, const struct msg_r_session *r)
{
	struct access *a = ctx;
	const struct config *c = &a->server.config;

	if (given == before)
		log_info("session.revived", "session %" PRIu64 " is valid again", given);
	else
		log_info("session.up", "session %" PRIu64 " opened: serving %s", given,
		         c->mount[0] ? c->mount : config_protocols(c).text);
	if (vol_session_ops.up)
		vol_session_ops.up(a->volume, given, before, r);
}

static void on_shared_void(void *ctx)
{
	struct access *a = ctx;

	if (vol_session_ops.shared_void)
		vol_session_ops.shared_void(a->volume);
}

static void on_stats(void *ctx, struct msg_heartbeat *hb)
{
	struct access *a = ctx;

	if (vol_session_ops.stats)
		vol_session_ops.stats(a->volume, hb);
}

static void on_recalls(void *ctx, struct span recalls)
{
	struct access *a = ctx;

	if (vol_session_ops.recalls)
		vol_session_ops.recalls(a->volume, recalls);
}

static void on_map_changed(void *ctx, uint64_t map)
{
	struct access *a = ctx;

	if (vol_session_ops.map_changed)
		vol_session_ops.map_changed(a->volume, map);
}

static const struct session_ops session_ops = {
	.up = on_up,
	.shared_void = on_shared_void,
	.stats = on_stats,
	.recalls = on_recalls,
	.map_changed = on_map_changed,
};

/* --- the network --- */

void access_recv(struct server *s, const struct msg *m)
{
	if (m->type == MSG_TYPE_leaving)
		access_asked_by_leaver((struct access *)s, m);
	else
		vol_recv(((struct access *)s)->volume, m);
}

static bool is_core(const struct access *a, server_id_t id)
{
	return a->volume && vol_knows_server(a->volume, id);
}

void access_peer_up(struct server *s, server_id_t peer)
{
	struct access *a = (struct access *)s;

	if (is_core(a, peer))
		vol_peer_up(a->volume, peer);
}

void access_peer_down(struct server *s, server_id_t peer)
{
	struct access *a = (struct access *)s;

	if (is_core(a, peer))
		vol_peer_down(a->volume, peer);
}

static bool known_later(const struct access *a, const struct map *map, server_id_t id)
{
	while ((map = vol_map_next(a->volume, map)))
		if (map_find_server(map, id))
			return true;
	return false;
}

/* Files may still be placed by older maps, so their servers are needed too. If a server is in several maps,
 * its newest address counts. */
static void connect_maps(struct access *a)
{
	const struct map *map = NULL;

	if (vol_maps(a->volume) == a->maps_connected)
		return;
	a->maps_connected = vol_maps(a->volume);
	while ((map = vol_map_next(a->volume, map)))
		for (unsigned i = 0; i < map->servers; i++)
			if (!known_later(a, map, map->server[i].id))
				net_connect(a->server.net, map->server[i].id, map->server[i].addr);
}

static void start_volume(struct access *a)
{
	const nsec_t follow_writer = a->server.config.follow_writer;
	struct volume_config config = {
		.server = a->server.config.id,
		.site = a->server.config.own_site,
		.project = a->server.config.project,
		.exports = a->server.config.nfs,
		.block_shift = a->server.config.block_shift,
		.buffer_bytes = a->server.config.buffer,
		.stale_after = a->server.config.stale_after,
		.follow_writer = follow_writer == NSEC_NEVER ? 0 : follow_writer,
		.copy_rate = a->server.config.move_rate,
		.ledger = a->server.ledger,
	};

	memcpy(config.project_name, a->server.config.project_name, PROJECT_NAME_BYTES);
	a->volume = vol_new(&a->server.env, a->server.session, &config, &volume_ops, a);
}

/* --- ticks --- */

#define FENCE_LOOK (100 * NSEC_MSEC)
#define STOP_LOOK (50 * NSEC_MSEC)

/* Carries out on_fence = error, or wait:TIME. Returns when to look again. */
static nsec_t obey_fence(struct access *a, nsec_t now)
{
	if (!a->server.config.fence_error)
		return NSEC_NEVER;
	if (session_valid(a->server.session)) {
		a->fenced_since = 0;
		return session_valid_until(a->server.session);
	}
	if (!a->fenced_since)
		a->fenced_since = now;
	if (now - a->fenced_since < a->server.config.fence_wait)
		return now + FENCE_LOOK;
	FOR_EACH_FRONT(a, f, fail_waiting)
		f->row->fail_waiting(f->self);
	return now + FENCE_LOOK;
}

static bool expects_request(const struct access *a, nsec_t now)
{
	FOR_EACH_FRONT(a, f, expects_request) {
		if (f->row->expects_request(f->self, now))
			return true;
	}
	return false;
}

nsec_t access_tick(struct server *s, nsec_t now)
{
	struct access *a = (struct access *)s;
	nsec_t due = NSEC_NEVER;

	if (a->phase < STOP_NET && a->volume) {
		due = session_tick(s->session, now);
		due = MIN(due, obey_fence(a, now));
		FOR_EACH_FRONT(a, f, tick)
			due = MIN(due, f->row->tick(f->self, now));
		due = MIN(due, vol_tick(a->volume, now));
		FOR_EACH_FRONT(a, f, tick_after)
			due = MIN(due, f->row->tick_after(f->self, now));
		due = MIN(due, iobuf_shared_tick(now));
		access_tell_standing(a, now);
		connect_maps(a);
	}
	s->expects = a->phase == STOP_NOT && expects_request(a, now);
	access_stop_step(a, now);
	return a->phase == STOP_NOT ? due : MIN(due, now + STOP_LOOK);
}

/* --- the start --- */

static int start_front_ends(struct access *a, char *why, size_t why_size)
{
	const struct access_kept *k = &a->kept;
	int rc = 0;

	a->front_env = (struct front_env){.server = &a->server, .volume = a->volume,
	                                  .has_keeper = k->socket >= 0, .keeper_flags = k->word.flags,
	                                  .restarted = k->successor,
	                                  .previous_died = k->word.died_at, .kept_fd = k->fd,
	                                  .saved_requests = k->memory.mount};
	for (const struct front_end *const *row = front_ends; *row && rc == 0; row++) {
		void *self = NULL;

		if ((*row)->enabled(&a->server.config) ||
		    ((*row)->has_remains && (*row)->has_remains(&a->front_env)))
			rc = (*row)->start(&a->front_env, &self, why, why_size);
		if (self)
			a->front[a->fronts++] = (struct started_front){*row, self};
	}
	return rc;
}

/* All that can fail. Nothing is sent or served yet. */
static int prepare(struct access *a, char *why, size_t why_size)
{
	struct server *s = &a->server;
	int rc;

	memory_divide(&s->config);
	rc = access_open_memory(a, why, why_size);
	if (rc == 0)
		rc = server_start_net(s, why, why_size);
	if (rc < 0)
		return rc;
	server_start_session(s, 0, 0, &session_ops, a);
	start_volume(a);
	return start_front_ends(a, why, why_size);
}

int access_start(struct server *s, char *why, size_t why_size)
{
	struct access *a = (struct access *)s;
	const int rc = prepare(a, why, why_size);

	if (rc < 0 && a->kept.successor) { /* an orderly stop would end the mount */
		log_error("server.start", "%s", why);
		exit(EXIT_FAILED);
	}
	a->stopped_well = !a->kept.successor && state_dir_take_stop(&s->dir);
	if (rc == 0)
		access_tell_ready(a);
	if (a->kept.successor)
		access_inherit(a);
	FOR_EACH_FRONT(a, f, serve)
		f->row->serve(f->self, a->kept.word.flags & KEEPER_CAREFUL);
	if (rc < 0)
		return rc;
	log_info("access.up", "%s %s, %s%s", server_listening(s), s->config.listen,
	         s->config.mount[0] ? "mounted on " : "not mounted", s->config.mount);
	return 0;
}
