/* What certificates decide: who is let in, and which connections have to end or be replaced.
 *
 * While TLS is only offered, a dial that fails with TLS is followed by one in the clear. A connection is
 * outdated if either end would now make it with another certificate. Its dialer then opens a second one, and
 * the first retires (net_peer_uv.c): the peer stays up, and nothing is lost. */
#include "common/net/net_internal.h"

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/tls/keyring.h"
#include "common/wire/senders.h"

#include <utlist.h>

#define OUTDATED_FOR (10 * NSEC_SEC) /* then it is closed: its dialer cannot replace it */

int net_set_keys(struct net *n, const struct keyring *k)
{
	static const struct tls_cert none;
	struct net_keys *keys = &n->keys;
	/* With a revoked one it is told why it is refused, unless it can get in without. */
	const struct tls_cert *cert =
		keyring_has_valid_cert(k) || k->trust.mode == TLS_DEMANDED ? &k->cert : &none;

	keys->trust = k->trust;
	net_hurry(n);
	if (tls_cert_eq(cert, &keys->cert))
		return 0;
	tls_context_free(keys->context);
	keys->context = cert->len > 0 ? tls_context_new(&k->trust.ca, cert, &k->key) : NULL;
	keys->cert = keys->context ? *cert : none;
	keys->changes++;
	return keys->context || cert->len == 0 ? 0 : -EIO;
}

bool keys_demanded(const struct net *n)
{
	return n->keys.trust.mode == TLS_DEMANDED || n->config.join_ca;
}

const struct tls_name *keys_of_peer(const struct conn *c)
{
	return c->tls.shaken ? tls_peer(c->tls.link) : NULL;
}

static bool is_revoked(const struct conn *c)
{
	const struct tls_name *name = keys_of_peer(c);

	return name && trust_revokes(&c->net->keys.trust, name->id, name->generation);
}

bool keys_admit(const struct conn *c)
{
	return c->tls.link ? !is_revoked(c) : !keys_demanded(c->net);
}

/* --- who is let in --- */

static void say_missing(server_id_t id, enum server_kind kind, char *why, size_t size)
{
	if (kind == SERVER_ADMIN)
		snprintf(why, size,
		         "TLS is demanded, and the command has no certificate: run it as root, or see "
		         "distcloud cert issue --help");
	else
		snprintf(why, size, "TLS is demanded, and server %" PRIu32 " has no certificate: run distcloud "
		         "cert issue %" PRIu32 " on its machine, and restart it", id, id);
}

bool keys_objection(const struct conn *c, server_id_t id, enum server_kind kind, char *why, size_t size)
{
	const struct tls_name *name = keys_of_peer(c);
	const bool admin = kind == SERVER_ADMIN;

	if (!name && !c->tls.link && !keys_demanded(c->net))
		return false;
	if (!name)
		say_missing(id, kind, why, size);
	else if (name->cluster != c->net->config.cluster)
		snprintf(why, size, "its certificate is for cluster %" PRIu64, name->cluster);
	else if (name->kind != kind || (admin ? id < ADMIN_ID_FIRST : id != name->id))
		snprintf(why, size, "it claims to be %s %" PRIu32 ", but has the certificate of %s %" PRIu32,
		         tls_kind_name(kind), id, tls_kind_name(name->kind), name->id);
	else if (is_revoked(c))
		snprintf(why, size,
		         "the certificate of %s %" PRIu32 " is revoked: see distcloud cert issue --help",
		         tls_kind_name(name->kind), name->id);
	else
		return false;
	return true;
}

enum hello_no_reason keys_reason(const struct conn *c)
{
	return !keys_of_peer(c) ? HELLO_NO_UNCERTIFIED : is_revoked(c) ? HELLO_NO_REVOKED : HELLO_NO_CERT;
}

bool keys_dialed_objection(const struct conn *c, char *why, size_t size)
{
	const struct tls_name *name = keys_of_peer(c);

	if (c->net->config.join_ca) {
		snprintf(why, size, "it is no hint server");
		return name->kind != SERVER_HINT;
	}
	if (name->kind != SERVER_ADMIN)
		return keys_objection(c, c->peer, name->kind, why, size);
	snprintf(why, size, "it has the certificate of an administrator");
	return true;
}

const struct tls_name *net_peer_cert(const struct net *n, server_id_t peer)
{
	const struct peer *p = peer_find(n, peer);
	const struct conn *c = p ? p->active : NULL;

	return c && c->tls.keys == n->keys.changes && !is_revoked(c) ? keys_of_peer(c) : NULL;
}

/* --- what has to go --- */

static bool uses_old_keys(const struct conn *c)
{
	return c->tls.link && c->tls.keys != c->net->keys.changes;
}

bool keys_outdated(const struct conn *c)
{
	return c->tls.link ? uses_old_keys(c) || c->tls.peer_changed : c->net->keys.context != NULL;
}

void keys_peer_changed(struct conn *c)
{
	struct peer *p = peer_find(c->net, c->peer);

	c->tls.peer_changed = true;
	if (p && p->active == c) {
		p->next_dial = 0;
		net_hurry(c->net);
	}
}

static void ask_to_redial(struct conn *c)
{
	struct net *n = c->net;
	struct msg m = {.type = MSG_TYPE_redial, .src = n->config.server, .dst = c->peer};

	if (c->dialed || c->tls.asked_for == n->keys.changes || n->config.levels->cluster < LEVEL_TLS)
		return;
	c->tls.asked_for = n->keys.changes;
	levels_stamp(n->config.levels, n->config.server, &m);
	conn_queue(c, &m);
}

bool keys_tick(struct conn *c, nsec_t now)
{
	const char *why = NULL;

	if (c->state != CONN_UP && c->state != CONN_RETIRED)
		return true;
	if (c->state == CONN_UP && keys_outdated(c)) {
		c->tls.outdated_since = c->tls.outdated_since ? c->tls.outdated_since : now;
		ask_to_redial(c);
	}
	if (is_revoked(c))
		why = "its certificate is revoked";
	else if (!c->tls.link && keys_demanded(c->net))
		why = "it is in the clear, and TLS is demanded now";
	else if (uses_old_keys(c) && c->tls.outdated_since && now > c->tls.outdated_since + OUTDATED_FOR)
		why = "it uses an earlier certificate of this server";
	if (!why)
		return true;
	if (!c->net->config.quiet)
		log_warn("net.closed", "connection with server %u at %s closed: %s", c->peer, c->addr, why);
	conn_close(c);
	return false;
}

void net_get_secured(const struct net *n, struct net_secured *out)
{
	const struct conn *c;

	*out = (struct net_secured){0};
	DL_FOREACH(n->conns, c) {
		if ((c->state != CONN_UP && c->state != CONN_RETIRED) || c->peer >= ADMIN_ID_FIRST)
			continue;
		out->clear += !c->tls.link;
		out->encrypted += secure_encrypts(c);
		out->local += c->tls.ended;
		out->outdated += uses_old_keys(c);
		out->rekeyed += c->tls.link ? tls_rekeyed(c->tls.link) : 0;
	}
}
