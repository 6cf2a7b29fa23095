#include "hint-server/hint_server.h"

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/tls/keyring.h"
#include "common/tls/token.h"
#include "hint-server/catalog/certs.h"

#include <stdlib.h>

#define TIDY_EVERY (250 * NSEC_MSEC)

/* --- the trust --- */

static void send_trust(struct hint_server *h, const server_id_t *peer, unsigned peers)
{
	struct server *s = &h->server;
	const struct trust *t = &server_keyring(s)->trust;
	struct msg m = {.type = MSG_TYPE_trust};
	uint8_t *bytes;

	if (t->version == 0 || s->env.levels.cluster < LEVEL_TLS)
		return;
	bytes = mem_new(TRUST_BYTES_MAX);
	m.trust.bytes = (struct span){bytes, (uint32_t)trust_encode(t, bytes)};
	for (unsigned i = 0; i < peers; i++) {
		m.dst = peer[i];
		(void)s->env.send(&s->env, &m); /* whoever misses it says so in its next enrol */
	}
	mem_free(bytes);
}

void authority_peer_up(struct hint_server *h, server_id_t peer)
{
	send_trust(h, &peer, 1);
}

static void follow_catalog(struct hint_server *h, struct catalog *catalog)
{
	struct catalog_tls tls;
	struct trust *t;

	catalog_tls(catalog, &tls);
	if (tls.version <= server_keyring(&h->server)->trust.version)
		return;
	t = mem_new(sizeof(*t));
	catalog_trust(catalog, t);
	server_set_trust(&h->server, t);
	mem_free(t);
}

void authority_tick(struct hint_server *h, nsec_t now)
{
	const struct keyring *ring = server_keyring(&h->server);
	struct catalog *catalog = hint_certs(h->hint);
	struct authority *a = &h->authority;
	server_id_t peer[SERVERS_MAX];

	if (!catalog)
		return;
	if (a->applied != h->said.applied)
		follow_catalog(h, catalog);
	a->applied = h->said.applied;
	for (unsigned kind = SERVER_CORE; a->sent != ring->trust.version && kind <= SERVER_ADMIN; kind++)
		send_trust(h, peer, net_peers_up(h->server.net, kind, peer, ARRAY_LEN(peer)));
	a->sent = ring->trust.version;
	if (ring->trust.mode == TLS_OFF || now < a->tidy_at)
		return;
	a->tidy_at = now + TIDY_EVERY;
	hint_found_trust(h->hint, &ring->trust);
	hint_end_revoked(h->hint);
	hint_age_tokens(h->hint);
}

/* --- signing --- */

/* False unless the catalog has this key for the id, under the CA whose key is here. */
static bool sign(struct hint_server *h, struct catalog *catalog, server_id_t id, struct span key,
                 struct tls_cert *out)
{
	const struct keyring *ring = server_keyring(&h->server);
	struct tls_name name = {.cluster = h->server.config.cluster, .id = id};
	struct catalog_cert cert;
	struct catalog_tls tls;

	catalog_tls(catalog, &tls);
	if (!ring->has_ca_key || !tls_cert_eq(&tls.ca, &ring->trust.ca) || !catalog_cert(catalog, id, &cert) ||
	    cert_is_revoked(&cert) || key.len != TLS_KEY_BYTES || memcmp(key.p, cert.key, TLS_KEY_BYTES) != 0)
		return false;
	name.kind = cert.kind;
	name.generation = cert.generation;
	name.project = cert.project;
	memcpy(name.machine, cert.machine, sizeof(name.machine));
	memcpy(name.key, cert.key, sizeof(name.key));
	return tls_sign(&tls.ca, &ring->ca_key, &name, cert.issued, out) == 0;
}

/* --- servers --- */

/* The generation of the certificate that the neighbour has shown; 0: none. */
static uint32_t proven_by(struct hint_server *h, server_id_t id)
{
	const struct keyring *ring = server_keyring(&h->server);
	const struct tls_name *name = net_peer_cert(h->server.net, id);

	if (id == h->server.config.id)
		return keyring_has_valid_cert(ring) ? ring->name.generation : 0;
	return name ? name->generation : 0;
}

/* Its catalog may lag, and the server may have lost the key that it was renewing with. */
static bool has_to_renew(struct catalog *catalog, const struct msg *m)
{
	struct catalog_cert cert;

	return catalog_cert(catalog, m->src, &cert) && cert.renew &&
	       (cert_is_pending(&cert) ? m->enrol.generation < cert.generation
	                               : m->enrol.generation == cert.generation);
}

/* *m is of another hint server, which has proven that. */
static void follow_votes(struct hint_server *h, const struct msg *m, struct msg_enrol_reply *reply)
{
	struct server *s = &h->server;
	const struct keyring *ring = server_keyring(s);

	if (!ring->has_ca_key)
		return;
	if (!(m->enrol.flags & ENROL_HAS_CA_KEY)) {
		if (hint_has_vote(h->hint, m->src))
			reply->ca_key = (struct span){ring->ca_key.secret, TLS_KEY_BYTES};
	} else if (m->src == h->said.leader_id && !hint_has_vote(h->hint, s->config.id)) {
		log_info("tls.ca_key", "has no vote, and deletes the CA's key");
		server_set_ca_key(s, NULL);
	}
}

void authority_enrol(struct hint_server *h, const struct msg *m)
{
	struct server *s = &h->server;
	struct catalog *catalog = hint_certs(h->hint);
	const bool self = m->src == s->config.id;
	struct msg answer = {.type = MSG_TYPE_enrol_reply, .src = s->config.id, .dst = m->src, .via = m->src};
	struct msg_enrol_reply *reply = &answer.enrol_reply;
	const uint32_t proven = proven_by(h, m->src);
	struct tls_cert cert;

	if (m->src != m->via || !catalog)
		return;
	if (m->enrol.trust < server_keyring(s)->trust.version)
		send_trust(h, &m->src, 1);
	hint_enrol(h->hint, m, proven);
	reply->generation = m->enrol.generation;
	reply->renew = has_to_renew(catalog, m);
	if ((m->enrol.flags & ENROL_WANTS) && sign(h, catalog, m->src, m->enrol.key, &cert))
		reply->cert = (struct span){cert.der, cert.len};
	if (!self && proven && net_peer_kind(s->net, m->src) == SERVER_HINT)
		follow_votes(h, m, reply);
	if (self)
		(void)server_keys_recv(s, &answer);
	else if (reply->renew || reply->cert.len > 0 || reply->ca_key.len > 0)
		(void)s->env.send(&s->env, &answer);
}

/* --- administrators --- */

static json_t *again(void)
{
	return json_pack("{s:b}", "again", true);
}

json_t *authority_run_new(void *ctx, const json_t *args UNUSED, enum status *status)
{
	struct hint_server *h = ctx;
	struct server *s = &h->server;
	const struct keyring *ring = server_keyring(s);
	struct catalog *catalog = hint_certs(h->hint);
	struct tls_cert ca;
	struct tls_key key;
	json_t *o;

	if (!catalog)
		return again();
	follow_catalog(h, catalog);
	if (ring->trust.mode != TLS_OFF)
		return admin_refuse(status, STATUS_EXISTS, "the cluster has a CA already");
	if (!ring->has_ca_key && tls_key_new(&key) == 0)
		server_set_ca_key(s, &key);
	if (!ring->has_ca_key || tls_ca_new(&ring->ca_key, s->config.cluster, clock_wall() / NSEC_SEC, &ca) < 0)
		return admin_refuse(status, STATUS_INVALID, "OpenSSL makes no key or certificate");
	if (!server_keys_stored(s))
		return again();
	o = json_object();
	admin_put_hex(o, "ca", ca.der, ca.len);
	return o;
}

json_t *authority_run_sign(void *ctx, const json_t *args, enum status *status UNUSED)
{
	struct hint_server *h = ctx;
	struct catalog *catalog = hint_certs(h->hint);
	const server_id_t id = (server_id_t)json_integer_value(json_object_get(args, "id"));
	uint8_t key[TLS_KEY_BYTES], *bytes;
	struct tls_cert cert;
	json_t *o;

	if (catalog)
		follow_catalog(h, catalog);
	if (!catalog || !sign(h, catalog, id, admin_get_hex(args, "key", key, sizeof(key)), &cert))
		return again();
	o = json_object();
	bytes = mem_new(TRUST_BYTES_MAX);
	admin_put_hex(o, "cert", cert.der, cert.len);
	admin_put_hex(o, "trust", bytes, trust_encode(&server_keyring(&h->server)->trust, bytes));
	mem_free(bytes);
	return o;
}

/* --- machines that join --- */

/* Takes over `o`, the leader's word that the catalog has the key. */
static json_t *welcome(struct hint_server *h, const struct join_request *r, json_t *o)
{
	json_t *args = json_pack("{s:O}", "id", json_object_get(o, "admin")), *cert;

	admin_put_hex(args, "key", r->key, sizeof(r->key));
	cert = authority_run_sign(h, args, NULL);
	if (json_object_get(o, "access")) { /* a member may not order one */
		json_object_set(args, "id", json_object_get(o, "access"));
		json_object_set_new(o, "access", authority_run_sign(h, args, NULL));
	}
	json_decref(args);
	if (!json_object_get(cert, "cert")) { /* the CA's key is on its way here */
		json_decref(o);
		return cert;
	}
	json_object_update_new(o, cert);
	admin_put(o, "cluster", h->server.config.cluster);
	admin_put_text(o, "name", h->server.config.name);
	return o;
}

void authority_join(struct server *s, const char *addr, struct span asks, struct msg_join_reply *reply)
{
	struct hint_server *h = (struct hint_server *)s;
	enum status status = STATUS_OK;
	struct join_request r;
	json_t *o;

	if (join_request_decode(asks, &r) < 0)
		o = admin_refuse(&status, STATUS_INVALID, "the cluster does not understand this request: "
		                 "install its release of distcloud");
	else
		o = hint_join(h->hint, &r);
	if (json_object_get(o, "admin"))
		o = welcome(h, &r, o);
	if (json_object_get(o, "cert"))
		log_info("join.accepted", "machine %s at %s has shown a valid token", r.machine, addr);
	if (json_object_get(o, "error")) {
		status = STATUS_NOT_PERMITTED;
		log_warn("join.refused", "%s: %s", addr, json_string_value(json_object_get(o, "error")));
	}
	free(h->authority.answer);
	h->authority.answer = json_dumps(o, JSON_COMPACT);
	json_decref(o);
	reply->status = (uint16_t)status;
	if (h->authority.answer)
		reply->bytes = (struct span){(const uint8_t *)h->authority.answer,
		                             (uint32_t)strlen(h->authority.answer)};
}
