/* Which connection stands for a peer: dialing, greeting, and the choice between two.
 *
 * Both servers of a pair may dial. Of two connections of the same two processes the one dialed by
 * the server with the lower id stays; both sides see both, so both choose the same. The other one
 * retires: it sends what it has and is read to its end, unless it stalls. A connection of a new
 * process (`boot`) or a second one dialed by the same side replaces the old one, which is dead,
 * unless its greeting says that it comes for the sake of a certificate or of the local hop: then the old one
 * retires, too. */
#include "common/net/net_internal.h"

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"

#include <utlist.h>

#define BACKOFF_MIN (50 * NSEC_MSEC)
#define BACKOFF_MAX NSEC_SEC
/* Times the back-off: half a second at first, then longer. TCP repeats a lost first packet only after a
 * second. */
#define DIAL_FOR 10

struct peer *peer_find(const struct net *n, server_id_t id)
{
	struct peer *p;

	HASH_FIND(hh, n->peers, &id, sizeof(id), p);
	return p;
}

static struct peer *peer_add(struct net *n, server_id_t id)
{
	struct peer *p = peer_find(n, id);

	if (p)
		return p;
	p = mem_new(sizeof(*p));
	p->id = id;
	HASH_ADD(hh, n->peers, id, sizeof(p->id), p);
	return p;
}

static void drop_unused(struct net *n, struct peer *p)
{
	if (p->dial || p->active || p->dialing)
		return;
	HASH_DELETE(hh, n->peers, p);
	names_forget(p);
	mem_free(p);
}

void peer_free_all(struct net *n)
{
	struct peer *p, *next;

	HASH_ITER(hh, n->peers, p, next) {
		HASH_DELETE(hh, n->peers, p);
		names_forget(p);
		mem_free(p);
	}
}

/* --- dialing --- */

static void say_unreachable(const struct net *n, struct peer *p, const char *why)
{
	if (!p || p->told || p->active)
		return;
	p->told = true;
	if (!n->config.quiet)
		log_info("net.unreachable", "server %u at %s: %s; trying again", p->id, p->addr, why);
}

void peer_unreachable(struct conn *c, const char *why)
{
	say_unreachable(c->net, peer_find(c->net, c->peer), why);
}

static void dial(struct net *n, struct peer *p, nsec_t now)
{
	struct sockaddr_storage to;
	struct conn *c;
	int rc = names_target(n, p, now, &to);

	if (rc == -EAGAIN) {
		net_hurry(n);
		return;
	}
	p->backoff = p->backoff ? MIN(2 * p->backoff, BACKOFF_MAX) : BACKOFF_MIN;
	p->next_dial = now + p->backoff;
	if (rc < 0) {
		say_unreachable(n, p, "the name cannot be resolved");
		return;
	}
	c = conn_new(n, true);
	c->peer = p->id;
	c->small = p->small;
	snprintf(c->addr, sizeof(c->addr), "%s", p->addr);
	c->dial_for = p->backoff * DIAL_FOR;
	p->dialing = c;
	if (n->keys.context && (keys_demanded(n) || p->active || !p->clear))
		secure_begin(c);
	rc = conn_dial(c, &to);
	if (rc < 0) {
		peer_unreachable(c, uv_strerror(rc));
		conn_close(c);
	}
}

static bool needs_connection(const struct peer *p)
{
	return !p->active || (p->active->dialed && keys_outdated(p->active));
}

void peer_tick(struct net *n, nsec_t now)
{
	struct peer *p, *next;

	HASH_ITER(hh, n->peers, p, next) {
		if (!p->dial || p->dialing)
			continue;
		if (!needs_connection(p))
			hop_tick(n, p, now);
		else if (now >= p->next_dial)
			dial(n, p, now);
	}
}

void net_connect(struct net *n, server_id_t peer, const char *addr)
{
	struct conn *active, *dialing;
	struct peer *p;

	CHECK(peer != 0 && peer != n->config.server && !n->stopping);
	if (!names_valid(addr)) {
		log_warn("net.address", "server %u: \"%.80s\" is not an address and port", peer, addr);
		return;
	}
	p = peer_add(n, peer);
	if (p->dial && strcmp(p->addr, addr) == 0)
		return;
	p->dial = true;
	p->backoff = p->next_dial = 0;
	names_forget(p);
	snprintf(p->addr, sizeof(p->addr), "%s", addr);
	/* A connection that the peer opened stays, whatever its address. */
	active = p->active && p->active->dialed ? p->active : NULL;
	dialing = p->dialing;
	if (dialing)
		conn_close(dialing);
	if (active)
		conn_close(active);
	p = peer_find(n, peer); /* peer_down() may have disconnected it */
	if (p && p->dial && !p->active && !p->dialing)
		dial(n, p, clock_boottime());
}

void net_disconnect(struct net *n, server_id_t peer)
{
	struct peer *p = peer_find(n, peer);
	struct conn *active, *dialing;

	if (!p)
		return;
	active = p->active;
	dialing = p->dialing;
	/* Removed first, so that closing them calls nobody. */
	p->dial = false;
	p->active = p->dialing = NULL;
	drop_unused(n, p);
	if (active)
		conn_close(active);
	if (dialing)
		conn_close(dialing);
}

/* --- greeting --- */

/* A live process is heard at least once in so many ping intervals. */
#define PINGS_MISSED 2
#define REASON_BYTES NET_REASON_BYTES

/* True if another live process has this id. A process that was killed and started again finds the old
 * connection closed, or silent very soon. If it is known which directory has the id, a short silence proves
 * nothing: only that directory's process takes over the connection. */
static bool in_use(const struct conn *c, const struct msg_hello *h)
{
	const struct net *n = c->net;
	const struct peer *p = peer_find(n, h->server);
	const struct conn *old = p ? p->active : NULL;

	if (!old || old->boot == h->boot)
		return false;
	if (n->ops.owns)
		return old->identity == h->identity || !n->ops.owns(n->ctx, h->server, h->identity);
	return clock_boottime() - old->heard < PINGS_MISSED * n->config.idle_ping;
}

static void tell_rival(const struct net *n, const struct msg_hello *h)
{
	if (h->identity != 0 && n->ops.rival)
		n->ops.rival(n->ctx, h);
}

static const char *id_objection(const struct conn *c, const struct msg_hello *h)
{
	if (h->server == 0 || h->server == SERVER_LEADER)
		return "its server id is not one";
	if (h->server == c->net->config.server)
		return "its server id is also that of the server it talks to: check id in [server] of both";
	if (c->dialed && h->server != c->peer)
		return "another server answers at this address: check the configuration files";
	if (h->kind < SERVER_CORE || h->kind > SERVER_ADMIN)
		return "its kind is unknown";
	if (!c->dialed && !peer_find(c->net, h->server) && HASH_COUNT(c->net->peers) >= NET_PEERS_MAX)
		return "too many peers";
	return NULL;
}

/* The sentence is for both logs. A release of level 25 shows the text only with HELLO_NO_OTHER. */
static bool too_old(const struct net *n, const struct msg *m, char why[REASON_BYTES])
{
	const unsigned level = n->config.levels->cluster;

	if (m->knows >= level)
		return false;
	snprintf(why, REASON_BYTES, "%s runs release %s, and the cluster has been upgraded to level %u: "
	         "upgrade its machine to distcloud %s%s",
	         m->hello.kind == SERVER_ADMIN ? "the command" : "the server", level_version(m->knows), level,
	         level_version(level), m->hello.kind == SERVER_ADMIN ? "" : " and restart it");
	if (m->hello.kind != SERVER_ADMIN && n->ops.too_old)
		n->ops.too_old(n->ctx, m->hello.server);
	return true;
}

/* A hint server that was removed is revoked, too, but has to learn that it is to end. Without an identity the
 * question changes nothing. */
static void tell_if_removed(const struct conn *c, const struct msg_hello *h, enum hello_no_reason *reason,
                            char why[REASON_BYTES])
{
	const struct tls_name *name = keys_of_peer(c);
	const struct msg_hello bare = {.server = h->server, .kind = SERVER_HINT};
	enum hello_no_reason its = HELLO_NO_OTHER;
	const char *text;

	if (!name || name->kind != SERVER_HINT || name->id != h->server || !c->net->ops.object)
		return;
	text = c->net->ops.object(c->net->ctx, &bare, &its);
	if (text && its == HELLO_NO_IN_USE) {
		*reason = its;
		snprintf(why, REASON_BYTES, "%s", text);
	}
}

/* A new disk's certificate revokes that of the old one. A hint server should know that the old one has come. */
static void show_revoked_core(const struct conn *c, const struct msg_hello *h)
{
	const struct tls_name *name = keys_of_peer(c);
	enum hello_no_reason unused;

	if (name && name->cluster == c->net->config.cluster && name->kind == SERVER_CORE &&
	    h->kind == SERVER_CORE && name->id == h->server && c->net->ops.object)
		(void)c->net->ops.object(c->net->ctx, h, &unused);
}

/* False if the greeting is accepted, otherwise says why not. */
static bool objection(const struct conn *c, const struct msg *m, enum hello_no_reason *reason,
                      char why[REASON_BYTES])
{
	const struct msg_hello *h = &m->hello;
	const struct net *n = c->net;
	const char *text;

	*reason = HELLO_NO_OTHER;
	if (keys_objection(c, h->server, (enum server_kind)h->kind, why, REASON_BYTES)) {
		if (m->knows >= LEVEL_REASONS)
			*reason = keys_reason(c);
		tell_if_removed(c, h, reason, why);
		show_revoked_core(c, h);
		return true;
	}
	if (h->cluster != n->config.cluster) {
		*reason = HELLO_NO_CLUSTER;
		snprintf(why, REASON_BYTES, "it belongs to cluster %" PRIu64 ", the other side to cluster %"
		         PRIu64, h->cluster, n->config.cluster);
		return true;
	}
	if (h->wire_version != WIRE_LEVEL_OLDEST) {
		*reason = HELLO_NO_VERSION;
		snprintf(why, REASON_BYTES, "it speaks version %" PRIu32 " of the wire format, the other side "
		         "version %u", h->wire_version, WIRE_LEVEL_OLDEST);
		return true;
	}
	if (too_old(n, m, why)) {
		if (m->knows >= LEVEL_REASONS)
			*reason = HELLO_NO_RELEASE;
		return true;
	}
	text = id_objection(c, h);
	if (h->server == n->config.server && h->identity != n->config.identity)
		tell_rival(n, h);
	if (!text && n->ops.object)
		text = n->ops.object(n->ctx, h, reason);
	if (!text && in_use(c, h)) {
		*reason = HELLO_NO_IN_USE;
		tell_rival(n, h);
		snprintf(why, REASON_BYTES, "another process, at %s, has this server id, and this one came "
		         "with it at %.*s: give each server an id of its own",
		         peer_find(n, h->server)->active->addr,
		         (int)MIN(h->addr.len, NET_ADDR_MAX), (const char *)h->addr.p);
		return true;
	}
	snprintf(why, REASON_BYTES, "%s", text ? text : "");
	return text != NULL;
}

static void refuse(struct conn *c, server_id_t id, unsigned level, enum hello_no_reason reason,
                   const char *why)
{
	struct peer *p = c->dialed ? peer_find(c->net, c->peer) : NULL;

	c->net->stats.refused++;
	if (!p || !p->told)
		log_warn("net.refused", "server %u at %s refused: %s", id, c->addr, why);
	if (p)
		p->told = true;
	if (c->dialed)
		conn_close(c);
	else
		conn_refuse(c, level, reason, why);
}

/* Releases before level 25 read a hello_no that has their own version in its header. */
void peer_speaks_other_version(struct conn *c, unsigned version)
{
	const bool older = version > 0 && version < WIRE_LEVEL_OLDEST, dialed = c->dialed;
	const server_id_t id = c->peer;
	struct net *n = c->net;
	char why[REASON_BYTES];

	if (older)
		snprintf(why, sizeof(why), "a release with wire version %u cannot work with distcloud %s: stop "
		         "all servers, upgrade every machine, and start them again "
		         "(reference/release-notes.md in the manual)",
		         version, level_version(n->config.levels->known));
	else
		snprintf(why, sizeof(why), "it speaks version %u of the wire format, the other side version %u",
		         version, WIRE_LEVEL_OLDEST);
	refuse(c, id, older ? version : WIRE_LEVEL_OLDEST, older ? HELLO_NO_OTHER : HELLO_NO_VERSION, why);
	if (dialed && n->ops.refused)
		n->ops.refused(n->ctx, id, older ? HELLO_NO_RELEASE : HELLO_NO_VERSION, why);
}

/* True if a dial that has failed is no news: the old connection works, or the next dial is in the clear. */
static bool has_other_way(const struct conn *c)
{
	const struct peer *p = peer_find(c->net, c->peer);

	return c->tls.link && (!keys_demanded(c->net) || (p && p->active));
}

void peer_insecure(struct conn *c, enum hello_no_reason reason, const char *why)
{
	struct net *n = c->net;
	const server_id_t id = c->peer;

	if (!c->dialed) {
		n->stats.refused++;
		log_warn("net.stranger", "connection from %s closed: %s", c->addr, why);
		conn_give_up(c); /* the alert tells it why */
		return;
	}
	conn_flush(c);
	if (has_other_way(c)) {
		conn_close(c);
		return;
	}
	refuse(c, id, WIRE_LEVEL_OLDEST, reason, why);
	if (n->ops.refused)
		n->ops.refused(n->ctx, id, reason, why);
}

/* --- being refused --- */

/* Text from a stranger, made fit for the log. */
static void copy_printable(char *out, size_t size, struct span text)
{
	size_t len = MIN(text.len, size - 1);

	for (size_t i = 0; i < len; i++)
		out[i] = text.p[i] >= 32 && text.p[i] < 127 ? (char)text.p[i] : '?';
	out[len] = '\0';
}

static void reason_text(const struct net *n, const struct msg_hello_no *no, char why[REASON_BYTES])
{
	const char *path = n->config_path[0] ? n->config_path : "the configuration file";
	char theirs[320];

	switch (no->reason) {
	case HELLO_NO_CLUSTER:
		snprintf(why, REASON_BYTES, "it belongs to another cluster (theirs %" PRIu64 ", ours %" PRIu64
		         "): check id in [cluster] of %.100s", no->cluster, n->config.cluster, path);
		break;
	case HELLO_NO_VERSION:
		snprintf(why, REASON_BYTES, "it speaks another version of the wire format (theirs %" PRIu32
		         ", ours %u): run one release everywhere", no->wire_version, WIRE_LEVEL_OLDEST);
		break;
	case HELLO_NO_IN_USE:
		copy_printable(theirs, sizeof(theirs), no->text);
		snprintf(why, REASON_BYTES, "%s; check id = %" PRIu32 " in %.100s", theirs, n->config.server,
		         path);
		break;
	default:
		copy_printable(why, REASON_BYTES, no->text);
	}
}

/* Earlier releases have these reasons only in their words. */
static enum hello_no_reason reason_of(const struct msg *m, const char *why)
{
	if (m->knows >= LEVEL_REASONS || m->hello_no.reason != HELLO_NO_OTHER)
		return (enum hello_no_reason)m->hello_no.reason;
	if (strstr(why, "no certificate"))
		return HELLO_NO_UNCERTIFIED;
	if (strstr(why, "certificate"))
		return strstr(why, "is revoked") ? HELLO_NO_REVOKED : HELLO_NO_CERT;
	return strstr(why, "upgrade") ? HELLO_NO_RELEASE : HELLO_NO_OTHER;
}

void peer_refuses(struct conn *c, const struct msg *m)
{
	struct net *n = c->net;
	server_id_t id = c->peer;
	struct peer *p = peer_find(n, id);
	const struct tls_name *name = keys_of_peer(c);
	/* This ends the process, so with certificates only a hint server is believed. */
	const bool taken = m->hello_no.reason == HELLO_NO_IN_USE && (!name || name->kind == SERVER_HINT);
	char why[REASON_BYTES];

	if (!taken && has_other_way(c)) {
		conn_close(c);
		return;
	}
	reason_text(n, &m->hello_no, why);
	if (p && !p->told_refused && !n->config.quiet)
		log_warn("net.refused_by", "server %u at %s refuses this server: %s; trying again", id, c->addr,
		         why);
	if (p)
		p->told = p->told_refused = true;
	conn_close(c);
	if (taken && n->ops.in_use)
		n->ops.in_use(n->ctx, why);
	if (n->ops.refused)
		n->ops.refused(n->ctx, id, reason_of(m, why), why);
}

/* --- two connections --- */

static void set_active(struct peer *p, struct conn *c)
{
	struct net *n = c->net;

	p->active = c;
	c->base = n->queued;
	p->backoff = 0;
	p->clear = false;
	conn_set_up(c);
	if (p->told && !n->config.quiet)
		log_info("net.reached", "server %u at %s is connected again", p->id, c->addr);
	p->told = p->told_refused = false;
	if (c->small && !n->config.quiet)
		log_info("net.small", "server %u at %s gets small packets, since the connection before was "
		         "stuck: the link was down or lost many packets; if that repeats on a working link, "
		         "a tunnel on the way loses large ones: correct its MTU", p->id, c->addr);
}

static bool dialed_by_lower(const struct conn *c)
{
	server_id_t own = c->net->config.server;

	return (c->dialed ? own : c->peer) == MIN(own, c->peer);
}

/* The peer stays up: only the way changes. */
static bool take_over(struct peer *p, struct conn *c, struct conn *old)
{
	set_active(p, c);
	old->lingers = !c->dialed && !old->dialed;
	conn_retire(old);
	if (old->full) /* its sender waits to hear that it is drained */
		net_tell_up(c->net, c->peer);
	return c->state == CONN_UP;
}

bool peer_greeted(struct conn *c, const struct msg *m)
{
	const struct msg_hello *h = &m->hello;
	struct net *n = c->net;
	enum hello_no_reason reason;
	char why[REASON_BYTES];
	struct conn *old;
	struct peer *p;

	if (objection(c, m, &reason, why)) {
		refuse(c, h->server, WIRE_LEVEL_OLDEST, reason, why);
		return false;
	}
	if (c->dialed && h->kind == SERVER_HINT)
		levels_learn(n->config.levels, m->cluster_level);
	c->knows = m->knows;
	c->peer = h->server;
	p = peer_add(n, h->server);
	p->kind = c->kind = h->kind;
	c->boot = h->boot;
	c->identity = h->identity;
	if (p->dialing == c)
		p->dialing = NULL;
	old = p->active;
	if (old && old->boot == c->boot && old->dialed != c->dialed) {
		if (!dialed_by_lower(c)) {
			conn_retire(c);
			return true;
		}
		return take_over(p, c, old);
	}
	if (old && old->boot == c->boot && (c->dialed || m->id == HELLO_REPLACES))
		return take_over(p, c, old);
	set_active(p, c);
	if (old) {
		n->stats.reconnects++;
		conn_close(old);
		net_tell_down(n, c->peer);
	}
	/* peer_down() may have disconnected it. */
	if (c->state == CONN_UP)
		net_tell_up(n, c->peer);
	return c->state == CONN_UP;
}

void peer_lost(struct conn *c)
{
	struct net *n = c->net;
	struct peer *p = c->peer ? peer_find(n, c->peer) : NULL;
	bool was_active = p && p->active == c;

	if (!p)
		return;
	if (was_active)
		p->active = NULL;
	if (c->dialed && c->ungreeted && !p->active && !c->local.is)
		p->clear = c->tls.link != NULL;
	if (p->dialing == c) {
		p->dialing = NULL;
		p->failures += !(c->ungreeted && p->clear && !keys_demanded(n)); /* once more, in the clear */
	}
	if (c->stuck && !c->local.is)
		p->small = !c->small;
	if (was_active) {
		n->stats.reconnects += p->dial;
		p->breaks++;
		p->next_dial = clock_boottime() + BACKOFF_MIN;
		if (!n->stopping)
			net_hurry(n);
	}
	drop_unused(n, p);
	if (was_active && !n->stopping)
		net_tell_down(n, c->peer);
}
