/* Clock, random numbers and messages for the protocol cores; connections; which part gets which message. */
#include "common/server/server_uv.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/program.h"

/* --- the world, for the protocol cores --- */

static nsec_t env_now(struct env *env)
{
	(void)env;
	return clock_boottime();
}

static uint64_t env_wall(struct env *env)
{
	(void)env;
	return clock_wall();
}

static int env_send(struct env *env, const struct msg *m)
{
	struct server *s = container_of(env, struct server, env);

	return s->net ? net_send(s->net, m) : -ENOTCONN;
}

static uint64_t env_random(struct env *env)
{
	return random_u64(&container_of(env, struct server, env)->random);
}

void server_env_init(struct server *s)
{
	s->env = (struct env){env_now, env_wall, env_send, env_random,
	                      .levels = levels_at_start(this_release.level)};
}

/* --- messages --- */

static bool is_question(const struct server *s, const struct msg *m)
{
	return m->dst == s->config.id &&
	       (s->session || admin_find(s->ops->verbs, s->ops->n_verbs, m->admin.verb));
}

/* False if it is no question for this part. */
static bool answer_admin(struct server *s, const struct msg *m)
{
	struct msg reply;
	char *json = server_probe_answer(s, m, &reply);

	if (!json && !is_question(s, m))
		return false;
	if (!json)
		json = admin_answer(s->ops->verbs, s->ops->n_verbs, s, s->env.levels.cluster, m, &reply);
	reply.src = s->config.id;
	reply.dst = m->src;
	reply.via = m->via;
	reply.id = m->id;
	if (net_send(s->net, &reply) != 0)
		log_debug("admin.lost", "the answer to %" PRIu32 " could not be sent", m->src);
	free(json);
	return true;
}

#define REFUSED_AGAIN (60 * NSEC_SEC) /* logged no more often; it asks three times a second */

static bool is_news(struct server *s, enum status status)
{
	nsec_t now = clock_boottime();

	if (status == s->refused && now < s->refused_said + REFUSED_AGAIN)
		return false;
	s->refused = status;
	s->refused_said = now;
	return true;
}

static bool is_wrong_catalog(enum status status)
{
	return status == STATUS_OTHER_CATALOG || status == STATUS_OLDER_CATALOG;
}

static void say_wrong_catalog(struct server *s)
{
	const enum status why = session_refusal(s->session);

	if (why == STATUS_OK && is_wrong_catalog(s->refused))
		s->refused = STATUS_OK;
	if (why == STATUS_OK || !is_news(s, why))
		return;
	log_error(
		"session.catalog", "not serving: %s (%s). Put back their latest directories, or %s",
		status_text(why),
		why == STATUS_OTHER_CATALOG ? "it does not know this server: were they formatted anew?"
					    : "this server has seen a later state",
		s->config.kind == SERVER_CORE
			? "restore the catalog as how-to/restore.md says, and run distcloud catalog rejoin "
			  "here. With this catalog new files would show the data of old ones. Nothing here was "
			  "changed"
			: "stop this server and start it, which ends its mount and drops what it has not "
			  "flushed; "
			  "a reload or systemctl restart keeps its session. After a restore, distcloud catalog "
			  "rejoin does that");
}

static void say_refused(struct server *s, enum status status)
{
	const char *why = status_text(status), *what_to_do = "";

	if (status == STATUS_BUSY && session_outvoted(s->session)) /* session.link_cut has said why */
		return;
	if (is_wrong_catalog(status) || !is_news(s, status))
		return;
	if (status == STATUS_BUSY) {
		why = "another directory has its id, and its process was heard a moment ago";
		what_to_do = "; if that process has ended, this one takes its place in a few seconds";
	}
	if (status == STATUS_DISK && s->config.kind == SERVER_ACCESS)
		why = "another directory has taken its id, or had it when this server came: give it an id of "
		      "its own, or run distcloud server forget";
	else if (status == STATUS_DISK)
		what_to_do = "; its disk shows an older state than before, or another disk has taken its id: "
			     "keep its files until distcloud status says healthy, and rebuild it meanwhile";
	if (status == STATUS_NOT_FOUND) {
		why = "its address is in no site that the cluster knows";
		what_to_do = "; see distcloud site add";
	}
	if (status == STATUS_NOT_PERMITTED) {
		why = "the cluster has no project with the number and name in its configuration";
		what_to_do = "; see distcloud project list";
	}
	if (status == STATUS_INVALID) {
		why = "a server of another kind has its id";
		what_to_do = ": core, access and hint servers share their numbers; give each an id of its own";
	}
	log_warn("session.refused", "the catalog gives this server no session: %s%s", why, what_to_do);
	if (status == STATUS_DISK && s->config.kind == SERVER_CORE)
		server_say_rebuild(s);
}

/* A server without a disk learns from its first refusal how often it was started, and asks again. */
static bool only_told_its_start(const struct server *s, const struct msg *m)
{
	return s->config.kind == SERVER_ACCESS && m->r_session.status == STATUS_NO_SESSION;
}

static void on_recv(void *ctx, const struct msg *m)
{
	struct server *s = ctx;

	if (s->net_stopping || s->failed_disk || server_keys_recv(s, m))
		return;
	if (m->type == MSG_TYPE_admin && answer_admin(s, m))
		return;
	if (m->type == MSG_TYPE_leaving_reply && m->dst == s->config.id) {
		leave_answered(&s->leave, m);
		return;
	}
	if (!s->session) {
		s->ops->recv(s, m);
		return;
	}
	if (m->dst != s->config.id || m->type == MSG_TYPE_report)
		return;
	if (session_is_answered_by(s->session, m) && m->r_session.status != STATUS_OK &&
	    !only_told_its_start(s, m)) {
		say_refused(s, (enum status)m->r_session.status);
		if (m->r_session.status == STATUS_DISK && s->config.kind == SERVER_ACCESS) {
			s->id_taken = true;
			server_wake(s);
		}
	}
	const bool was_outvoted = session_outvoted(s->session);

	if (!session_recv(s->session, m)) {
		s->ops->recv(s, m);
		return;
	}
	if (!was_outvoted && session_outvoted(s->session))
		log_warn("session.link_cut", "not serving: the link to the other site was cut, and that site "
		         "goes on. Repair the link, and this server returns by itself");
	say_wrong_catalog(s);
	if (s->ops->session_heard)
		s->ops->session_heard(s);
}

/* --- connections --- */

static void on_peer_up(void *ctx, server_id_t peer)
{
	struct server *s = ctx;

	if (s->net_stopping)
		return;
	if (server_hint(s, peer))
		s->in_use_since = 0;
	if (s->session && server_hint(s, peer))
		session_hint_up(s->session, peer);
	else
		s->ops->peer_up(s, peer);
}

static void on_peer_down(void *ctx, server_id_t peer)
{
	struct server *s = ctx;

	if (s->net_stopping)
		return;
	if (s->session && server_hint(s, peer))
		session_hint_down(s->session, peer);
	else
		s->ops->peer_down(s, peer);
}

static void on_rival(void *ctx, const struct msg_hello *h)
{
	struct server *s = ctx;

	if (s->ops->rival && !s->net_stopping)
		s->ops->rival(s, h);
}

static void on_too_old(void *ctx, server_id_t id)
{
	struct server *s = ctx;

	if (s->ops->too_old && !s->net_stopping)
		s->ops->too_old(s, id);
}

static void on_stranger(void *ctx, const char *addr, const struct msg_join *m, struct msg_join_reply *reply)
{
	struct server *s = ctx;

	if (!s->net_stopping)
		s->ops->stranger(s, addr, m->bytes, reply);
}

static bool on_owns(void *ctx, server_id_t id, uint64_t identity)
{
	struct server *s = ctx;

	return !s->net_stopping && s->ops->owns(s, id, identity);
}

#define IN_USE_FOR (4 * NSEC_SEC)

/* A killed predecessor would be silent by now, so this process runs with a copy of another server's
 * configuration. It must not wait until that server is away and take its place. */
static void on_in_use(void *ctx, const char *why)
{
	struct server *s = ctx;
	nsec_t now = clock_boottime();

	if (!s->in_use_since)
		s->in_use_since = now;
	if (s->id_taken || now < s->in_use_since + IN_USE_FOR)
		return;
	log_error("server.id", "ending: %s. If this machine is a clone, run distcloud leave here", why);
	s->id_taken = true;
	server_wake(s);
}

/* Only known hint servers may speak for the catalog. Another hint server may not know a new one yet. */
static const char *on_greeting(void *ctx, const struct msg_hello *h, enum hello_no_reason *reason)
{
	struct server *s = ctx;
	bool hint = server_hint(s, h->server) != NULL;

	if (h->kind == SERVER_HINT && !hint &&
	    (s->config.kind != SERVER_HINT || s->env.levels.cluster < LEVEL_VOTES))
		return "it says that it is a hint server, and the configuration here names none with its id";
	if (h->kind != SERVER_HINT && hint)
		return "its server id is that of a hint server: give each server an id of its own";
	return s->ops->greeting && !s->net_stopping ? s->ops->greeting(s, h, reason) : NULL;
}

static void say_deaf(const struct server *s, int rc, char *why, size_t why_size)
{
	snprintf(why, why_size, "cannot listen on %s: %s%s", s->config.listen, err_text(rc),
	         rc == -EADDRINUSE ? "; another process does: stop it, or give this server a port of its own"
	                           : "");
}

/* Where the site has no prefixes, only this machine is known to be in it. */
static bool on_in_site(void *ctx, const char *addr)
{
	const struct config *c = &((const struct server *)ctx)->config;
	char own[ADDR_TEXT_MAX], other[ADDR_TEXT_MAX];
	uint16_t port;

	if (c->own_site && map_site_of(c->site, c->sites, addr) == c->own_site)
		return true;
	return config_split_address(c->listen, own, sizeof(own), &port) == 0 &&
	       config_split_address(addr, other, sizeof(other), &port) == 0 && strcmp(own, other) == 0;
}

static void on_deaf(void *ctx, int rc)
{
	struct server *s = ctx;
	char why[WHY_BYTES];

	say_deaf(s, rc, why, sizeof(why));
	log_error("server.deaf", "%s", why);
	server_stop(s, EXIT_FAILED);
}

int server_start_net(struct server *s, char *why, size_t why_size)
{
	const struct net_ops ops = {
		.recv = on_recv,
		.peer_up = on_peer_up,
		.peer_down = on_peer_down,
		.object = on_greeting,
		.owns = s->ops->owns ? on_owns : NULL,
		.rival = on_rival,
		.too_old = on_too_old,
		.in_use = on_in_use,
		.deaf = on_deaf,
		.in_site = on_in_site,
		.stranger = s->ops->stranger ? on_stranger : NULL,
	};
	char host[ADDR_TEXT_MAX];
	uint16_t port;
	struct net_config config = {
		.server = s->config.id,
		.kind = s->config.kind,
		.cluster = s->config.cluster,
		.boot = s->boot,
		.levels = &s->env.levels,
		.compress = &s->env.compress,
		.site = s->config.own_site,
		.identity = s->identity,
		.addr = s->config.advertise,
		.bind_addr = host,
		.config_path = s->config_path,
	};
	int rc = config_split_address(s->config.listen, host, sizeof(host), &port);

	if (rc == 0)
		rc = net_new(&s->net, &s->loop, &config, &ops, s);
	if (rc == 0 && server_keys_open(s, why, why_size) < 0)
		return -EINVAL;
	if (rc == 0 && !s->failed_disk)
		rc = net_listen(s->net, s->config.listen);
	if (rc < 0) {
		say_deaf(s, rc, why, why_size);
		return rc;
	}
	if (s->config.kind == SERVER_CORE && !s->failed_disk && (rc = net_listen_locally(s->net)) < 0)
		log_warn("net.no_local", "cannot listen on a unix socket: %s; access servers of this machine "
		         "use TCP, which costs more with TLS", err_text(rc));
	for (const struct config_here *h = s->config.here; h < s->config.here + s->config.servers; h++)
		net_add_shortcut(s->net, h->id, h->advertise, h->listen);
	server_hints_start(s);
	return 0;
}

const char *server_listening(const struct server *s)
{
	return net_listens(s->net) ? "listening on" : "waiting for";
}

/* Without any name the server counts as a machine of its own. */
static void name_machine(const struct config *c, char out[MACHINE_NAME_MAX])
{
	size_t len = MACHINE_NAME_MAX;

	if (c->machine[0])
		memcpy(out, c->machine, MACHINE_NAME_MAX);
	else if (uv_os_gethostname(out, &len) < 0)
		out[0] = '\0';
}

void server_start_session(struct server *s, uint64_t opened, uint64_t journal, const struct session_ops *ops,
                          void *ctx)
{
	struct session_config config = {
		.server = s->config.id,
		.kind = s->config.kind,
		.boot = s->boot,
		.disk = s->identity,
		.opened = opened,
		.journal = journal,
		.receipt_key = s->config.kind == SERVER_CORE ? s->receipt_key : 0,
		.seen = s->seen,
		.ledger = s->ledger,
		.project = s->config.project,
		.level_needed = s->config.data_directory[0] ? LEVEL_DATA_DIRECTORY : 0,
		.hints = s->hints.list.n,
	};

	_Static_assert(HINT_LIST_MAX <= SESSION_HINTS_MAX, "all hint servers fit");
	_Static_assert(sizeof(config.addr) >= ADDR_TEXT_MAX, "the address fits");
	memcpy(config.addr, s->config.advertise, ADDR_TEXT_MAX);
	memcpy(config.project_name, s->config.project_name, PROJECT_NAME_BYTES);
	if (s->config.own_site != 0)
		snprintf(config.site, sizeof(config.site), "%s",
		         config_site_name(&s->config, s->config.own_site));
	if (s->config.kind == SERVER_CORE)
		name_machine(&s->config, config.machine);
	for (unsigned i = 0; i < config.hints; i++)
		config.hint[i] = s->hints.list.entry[i].id;
	s->session = session_new(&s->env, &config, ops, ctx);
}

static void on_net_gone(void *ctx)
{
	struct server *s = ctx;

	s->net = NULL;
	s->net_gone(s);
}

void server_stop_net(struct server *s, void (*done)(struct server *s))
{
	s->net_stopping = true;
	s->net_gone = done;
	if (s->net_stops_at)
		return; /* server_report_tick() calls again */
	if (s->net)
		net_stop(s->net, on_net_gone);
	else
		done(s);
}
