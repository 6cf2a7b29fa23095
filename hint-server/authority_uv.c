#include "hint-server/hint_server.h"

#include "common/admin/limits.h"
#include "common/admin/verbs/join.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/tls/keyring.h"
#include "common/tls/token.h"
#include "hint-server/catalog/certs.h"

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

bool authority_run_new(struct admin_call *call, const struct no_fields *in UNUSED, struct new_ca *out)
{
	struct hint_server *h = call->ctx;
	struct server *s = &h->server;
	const struct keyring *ring = server_keyring(s);
	struct catalog *catalog = hint_certs(h->hint);
	struct tls_cert ca;
	struct tls_key key;

	out->again = !catalog;
	if (out->again)
		return true;
	follow_catalog(h, catalog);
	if (ring->trust.mode != TLS_OFF)
		return admin_reject(call, STATUS_EXISTS, "the cluster has a CA already");
	if (!ring->has_ca_key && tls_key_new(&key) == 0)
		server_set_ca_key(s, &key);
	if (!ring->has_ca_key || tls_ca_new(&ring->ca_key, s->config.cluster, clock_wall() / NSEC_SEC, &ca) < 0)
		return admin_reject(call, STATUS_INVALID, "OpenSSL makes no key or certificate");
	out->again = !server_keys_stored(s);
	if (!out->again)
		out->ca = (struct span){arena_dup(call->arena, ca.der, ca.len), ca.len};
	return true;
}

static struct signed_cert certify(struct hint_server *h, struct arena *a, server_id_t id, struct span key)
{
	struct catalog *catalog = hint_certs(h->hint);
	struct tls_cert cert;
	uint8_t *bytes;

	if (catalog)
		follow_catalog(h, catalog);
	if (!catalog || !sign(h, catalog, id, key, &cert))
		return (struct signed_cert){.again = true};
	bytes = arena_alloc(a, TRUST_BYTES_MAX);
	return (struct signed_cert){
		.cert = {arena_dup(a, cert.der, cert.len), cert.len},
		.trust = {bytes, (uint32_t)trust_encode(&server_keyring(&h->server)->trust, bytes)}};
}

bool authority_run_sign(struct admin_call *call, const struct cert_request *in, struct signed_cert *out)
{
	*out = certify(call->ctx, call->arena, in->id, in->key);
	return true;
}

/* --- machines that join --- */

/* Completes the leader's word that the catalog has the key. */
static void welcome(struct hint_server *h, struct arena *a, struct span key, struct join_answer *answer)
{
	struct join_welcome *w = &answer->welcome;

	answer->admin_cert = certify(h, a, w->admin, key);
	if (w->project)
		w->access = certify(h, a, w->number * IDS_OF_MACHINE + ACCESS_DIGIT, key);
	w->cluster = h->server.config.cluster;
	w->name = h->server.config.name;
	if (answer->admin_cert.again) /* the CA's key is on its way here */
		FIELD_CLEAR(answer, welcome);
}

void authority_join(struct server *s, const char *addr, struct span asks, struct msg_join_reply *reply)
{
	struct hint_server *h = (struct hint_server *)s;
	struct arena *a = &h->authority.answer;
	struct join_answer answer = {
		.error = "the cluster does not understand this request: install its release of distcloud",
		.code = "INVALID"};
	struct join_request r;
	const char *text;

	arena_free(a);
	if (join_request_decode(asks, &r) >= 0)
		answer = hint_join(h->hint, a, &r);
	if (answer.welcome.admin)
		welcome(h, a, (struct span){r.key, sizeof(r.key)}, &answer);
	if (answer.admin_cert.cert.len > 0)
		log_info("join.accepted", "machine %s at %s has shown a valid token", r.machine, addr);
	if (answer.error)
		log_warn("join.refused", "%s: %s", addr, answer.error);
	text = TO_JSON_TEXT(join_answer, a, &answer, JSON_COMPACT);
	reply->status = answer.error ? STATUS_NOT_PERMITTED : STATUS_OK;
	reply->bytes = (struct span){(const uint8_t *)text, (uint32_t)strlen(text)};
}
