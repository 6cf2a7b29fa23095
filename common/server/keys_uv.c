/* A server's certificate and the cluster's trust: loaded from its directory, asked for, and stored.
 *
 * While the cluster has a CA, the server tells every hint server once a second what it has and wants. The
 * leader records a wanted key, and any hint server with the CA's key then answers with the certificate. Nobody
 * remembers a question, so whatever is lost or killed is simply repeated, if need be with another key.
 *
 * A trust counts at once. A certificate is used only once it is stored: using it revokes the one before. Files
 * are written by another thread, since the disk may be busy or hang. It also reads them back now and then, so
 * that damage is known before the next start. */
#include "common/server/server_uv.h"

#include <stdio.h>

#include "common/admin/verbs/stats.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/text.h"
#include "common/tls/keyring.h"

#define ASK_SOON (50 * NSEC_MSEC) /* after a change; then half as often each time */
#define ASK_EVERY NSEC_SEC
#define AUDIT_EVERY (10 * NSEC_SEC)

struct server_keys {
	struct server *server;
	char dir[CONFIG_PATH_MAX + 8];
	char machine[TLS_MACHINE_BYTES];
	struct keyring ring;     /* in use */
	bool wants;              /* a certificate for `next_key`, ... */
	struct tls_key next_key;
	struct tls_cert next;    /* ... which has come, and is not stored yet */
	nsec_t ask_at, ask_after;
	bool votes;              /* at the last tick */

	unsigned unstored;       /* parts of `ring` */
	uint64_t stored_version;
	nsec_t store_at;         /* after a failure */
	char failure[WHY_BYTES]; /* "": the last attempt went well */
	struct {                 /* the other thread's while `parts` is not 0 */
		uv_work_t work;
		unsigned parts;
		struct keyring ring;
		int rc;
		char why[WHY_BYTES];
	} job;

	nsec_t audit_at;
	char damage[WHY_BYTES];  /* "": the files are good */
	struct {                 /* the other thread's while `runs`; never beside `job` */
		uv_work_t work;
		bool runs;
		struct keyring found;
		int rc;
		char why[WHY_BYTES];
	} audit;
};

static void changed(struct server_keys *k)
{
	struct server *s = k->server;

	if (s->ops->keys_change)
		s->ops->keys_change(s, &k->ring);
	if (s->net && !s->net_stopping && net_set_keys(s->net, &k->ring) < 0)
		log_error("tls.failed", "OpenSSL does not take the certificate in %s", k->dir);
	k->ask_at = 0;
	k->ask_after = ASK_SOON;
	server_wake(s);
}

/* --- storing --- */

static void store(uv_work_t *work)
{
	struct server_keys *k = container_of(work, struct server_keys, job.work);

	k->job.rc = keyring_save(&k->job.ring, k->job.parts, k->dir, k->job.why, sizeof(k->job.why));
}

static void use_next(struct server_keys *k)
{
	if (keyring_set_cert(&k->ring, &k->next, &k->next_key) == 0)
		log_info("tls.certificate", "has certificate %" PRIu32 " now", k->ring.name.generation);
	k->next.len = 0;
	k->wants = false;
}

static void on_stored(uv_work_t *work, int status UNUSED)
{
	struct server_keys *k = container_of(work, struct server_keys, job.work);
	const unsigned parts = k->job.parts;

	clock_awake();
	k->job.parts = 0;
	if (k->job.rc < 0) {
		if (!k->failure[0])
			log_error("tls.store", "%s; trying again", k->job.why);
		memcpy(k->failure, k->job.why, sizeof(k->failure));
		k->unstored |= parts;
		k->store_at = clock_boottime() + ASK_EVERY;
		return;
	}
	k->failure[0] = '\0';
	if (parts == KEYRING_ALL)
		k->damage[0] = '\0';
	k->stored_version = k->job.ring.trust.version;
	if (k->next.len > 0 && tls_cert_eq(&k->next, &k->job.ring.cert))
		use_next(k);
	changed(k);
}

static nsec_t store_tick(struct server_keys *k, nsec_t now)
{
	if (k->unstored && k->server->dir.foreign)
		snprintf(k->failure, sizeof(k->failure), "%.300s is another server's now", k->dir);
	if (!k->unstored || k->job.parts || k->audit.runs || k->server->dir.foreign)
		return NSEC_NEVER;
	if (now < k->store_at)
		return k->store_at;
	k->job.parts = k->unstored;
	k->unstored = 0;
	k->job.ring = k->ring;
	if (k->next.len > 0)
		CHECK(keyring_set_cert(&k->job.ring, &k->next, &k->next_key) == 0); /* as in take_cert() */
	CHECK(uv_queue_work(&k->server->loop, &k->job.work, store, on_stored) == 0);
	return NSEC_NEVER;
}

bool server_keys_stored(const struct server *s)
{
	return !s->keys->unstored && !s->keys->job.parts;
}

/* --- reading --- */

static bool is_own(const struct server *s, const struct tls_name *name)
{
	return name->cluster == s->config.cluster && name->id == s->config.id && name->kind == s->config.kind;
}

/* *out is empty after a failure. */
static int load(const struct server *s, const char *dir, struct keyring *out, char what[WHY_BYTES])
{
	const int rc = keyring_load(out, dir, what, WHY_BYTES);

	if (rc < 0 || out->cert.len == 0 || is_own(s, &out->name))
		return rc;
	snprintf(what, WHY_BYTES, "%.300s has the certificate of %s %" PRIu32 " of cluster %" PRIu64, dir,
	         tls_kind_name(out->name.kind), out->name.id, out->name.cluster);
	memset(out, 0, sizeof(*out));
	return -EINVAL;
}

static void audit(uv_work_t *work)
{
	struct server_keys *k = container_of(work, struct server_keys, audit.work);

	k->audit.rc = load(k->server, k->dir, &k->audit.found, k->audit.why);
}

/* What readable files lack of the keys in use; NULL: nothing. distcloud cert issue writes newer ones. */
static const char *lack_of(const struct keyring *found, const struct keyring *ring)
{
	if (ring->trust.mode == TLS_OFF)
		return NULL;
	if (found->trust.version == 0)
		return "trust is missing";
	if (found->cert.len == 0)
		return "cert.pem is missing, or is not signed by the cluster's CA";
	if (found->name.generation < ring->name.generation)
		return "cert.pem is an earlier certificate";
	return ring->has_ca_key && !found->has_ca_key ? "ca.pem is missing, or is not the CA's key" : NULL;
}

/* A server without a valid certificate is named for that, and gets all files anew with its next one. */
static bool can_audit(const struct server_keys *k)
{
	return server_keys_stored(k->server) && k->ring.trust.version > 0 &&
	       (k->ring.trust.mode == TLS_OFF || keyring_has_valid_cert(&k->ring));
}

static void on_audited(uv_work_t *work, int status UNUSED)
{
	struct server_keys *k = container_of(work, struct server_keys, audit.work);
	const char *lack = lack_of(&k->audit.found, &k->ring);
	const bool known = k->damage[0];

	clock_awake();
	k->audit.runs = false;
	k->damage[0] = '\0';
	if (can_audit(k) && k->audit.rc < 0)
		memcpy(k->damage, k->audit.why, sizeof(k->damage));
	else if (can_audit(k) && lack)
		snprintf(k->damage, sizeof(k->damage), "%.300s/%s", k->dir, lack);
	if (k->damage[0] && !known)
		log_warn("tls.damaged", "%s; distcloud status has the remedy", k->damage);
	k->audit_at = clock_boottime() + (k->damage[0] ? ASK_EVERY : AUDIT_EVERY);
	server_wake(k->server);
}

static nsec_t audit_tick(struct server_keys *k, nsec_t now)
{
	if (k->audit.runs || !can_audit(k))
		return NSEC_NEVER;
	if (now < k->audit_at)
		return k->audit_at;
	k->audit.runs = true;
	CHECK(uv_queue_work(&k->server->loop, &k->audit.work, audit, on_audited) == 0);
	return NSEC_NEVER;
}

static nsec_t files_tick(struct server_keys *k, nsec_t now)
{
	const nsec_t store_at = store_tick(k, now), audit_at = audit_tick(k, now);

	return MIN(store_at, audit_at);
}

/* --- what hint servers say --- */

const struct keyring *server_keyring(const struct server *s)
{
	return &s->keys->ring;
}

void server_set_trust(struct server *s, const struct trust *t)
{
	struct server_keys *k = s->keys;
	const bool other_ca = !tls_cert_eq(&t->ca, &k->ring.trust.ca);

	if (t->version <= k->ring.trust.version)
		return;
	if (t->mode != k->ring.trust.mode)
		log_info("tls.mode", "TLS is %s", tls_mode_name(t->mode));
	k->unstored |= keyring_adopt(&k->ring, t);
	if (other_ca) {
		k->unstored |= KEYRING_CERT;
		k->next.len = 0;
		k->wants = false;
	}
	changed(k);
}

void server_set_ca_key(struct server *s, const struct tls_key *key)
{
	struct server_keys *k = s->keys;

	k->ring.has_ca_key = key != NULL;
	k->ring.ca_key = key ? *key : (struct tls_key){0};
	k->unstored |= KEYRING_CA_KEY;
	changed(k);
}

static void take_trust(struct server *s, struct span bytes)
{
	struct trust *t = mem_new(sizeof(*t));

	if (trust_decode(bytes, t) == 0)
		server_set_trust(s, t);
	mem_free(t);
}

static void take_cert(struct server_keys *k, struct span der)
{
	struct tls_name name;
	struct tls_cert cert;

	if (!k->wants || k->next.len > 0 || !tls_cert_set(&cert, der) ||
	    tls_cert_read(&cert, &k->ring.trust.ca, &name) < 0 || !is_own(k->server, &name) ||
	    memcmp(name.key, k->next_key.public, TLS_KEY_BYTES) != 0)
		return;
	k->next = cert;
	k->unstored |= KEYRING_ALL; /* so that a renewal mends all files */
}

static void want(struct server_keys *k)
{
	if (k->wants)
		return;
	k->wants = tls_key_new(&k->next_key) == 0;
	if (!k->wants) {
		log_error("tls.failed", "OpenSSL makes no key");
		return;
	}
	k->ask_at = 0;
	k->ask_after = ASK_SOON;
}

static void take_reply(struct server *s, const struct msg_enrol_reply *r)
{
	struct server_keys *k = s->keys;
	struct tls_key key;

	if (r->cert.len > 0)
		take_cert(k, r->cert);
	if (r->renew && r->generation == k->ring.name.generation)
		want(k);
	if (s->config.kind == SERVER_HINT && !k->ring.has_ca_key && tls_key_of_secret(r->ca_key, &key) == 0 &&
	    tls_cert_has_key(&k->ring.trust.ca, &key)) {
		log_info("tls.ca_key", "has the CA's key now");
		server_set_ca_key(s, &key);
	}
}

bool server_keys_recv(struct server *s, const struct msg *m)
{
	if (m->type != MSG_TYPE_trust && m->type != MSG_TYPE_enrol_reply)
		return false;
	if (m->src != m->via || (m->src != s->config.id && net_peer_kind(s->net, m->via) != SERVER_HINT))
		return true;
	if (m->type == MSG_TYPE_trust)
		take_trust(s, m->trust.bytes);
	else
		take_reply(s, &m->enrol_reply);
	return true;
}

/* --- asking --- */

static void ask(struct server *s)
{
	const struct server_keys *k = s->keys;
	struct msg m = {.type = MSG_TYPE_enrol, .src = s->config.id};
	server_id_t hint[CONFIG_HINTS_MAX];
	const unsigned hints = net_peers_up(s->net, SERVER_HINT, hint, ARRAY_LEN(hint));
	struct net_secured secured;

	net_get_secured(s->net, &secured);
	m.enrol = (struct msg_enrol){
		.trust = k->ring.trust.version,
		.kind = (uint8_t)s->config.kind,
		.generation = k->ring.name.generation,
		.flags = (uint8_t)((k->wants ? ENROL_WANTS : 0) | (secured.outdated ? 0 : ENROL_SETTLED) |
		                   (k->ring.has_ca_key && server_keys_stored(s) ? ENROL_HAS_CA_KEY : 0)),
		.key = {k->wants ? k->next_key.public : k->ring.key.public, TLS_KEY_BYTES},
		.machine = {(const uint8_t *)k->machine, (uint32_t)strlen(k->machine)},
	};
	for (unsigned i = 0; i < hints; i++) {
		m.dst = hint[i];
		(void)s->env.send(&s->env, &m); /* it is repeated */
	}
	m.dst = m.via = s->config.id;
	if (s->config.kind == SERVER_HINT)
		s->ops->recv(s, &m);
}

/* Until a new voter has the CA's key, a single disk may have it. */
static void follow_vote(struct server_keys *k)
{
	const struct hint_entry *own = server_hint(k->server, k->server->config.id);
	const bool votes = own && own->vote;

	if (votes && !k->votes) {
		k->ask_at = 0;
		k->ask_after = ASK_SOON;
	}
	k->votes = votes;
}

nsec_t server_keys_tick(struct server *s, nsec_t now)
{
	struct server_keys *k = s->keys;

	if (!k || s->stopping)
		return NSEC_NEVER;
	if (k->ring.trust.mode == TLS_OFF || s->env.levels.cluster < LEVEL_TLS)
		return files_tick(k, now);
	follow_vote(k);
	if (now >= k->ask_at) {
		if (!keyring_has_valid_cert(&k->ring))
			want(k);
		k->ask_at = now + k->ask_after;
		k->ask_after = MIN(2 * k->ask_after, ASK_EVERY);
		ask(s);
	}
	return MIN(files_tick(k, now), k->ask_at);
}

/* --- life --- */

static void say_remedy(const struct server *s, const char *what, bool runs, char *why, size_t why_size)
{
	if (s->config.project && runs)
		snprintf(why, why_size, "%.400s; have an administrator run distcloud cert renew %" PRIu32, what,
		         s->config.id);
	else if (s->config.project)
		snprintf(why, why_size,
		         "%.300s; " KEYRING_MEMBER_REMEDY ", or run distcloud cert issue %" PRIu32
		         " with an administrator's certificate",
		         what, s->config.id);
	else
		snprintf(why, why_size, "%.400s; distcloud cert issue %" PRIu32 " makes these files anew", what,
		         s->config.id);
}

/* k->ring has what the files say, which may be newer: from distcloud cert issue. Where they are behind the
 * predecessor, they are written again. `damage`: NULL if they could be read. */
static void inherit(struct server_keys *k, const struct keyring *before, const char *damage)
{
	struct keyring *ring = mem_dup(before, sizeof(*before));
	const struct keyring *found = &k->ring;

	(void)keyring_adopt(ring, &found->trust);
	if (found->cert.len > 0 && found->name.generation >= ring->name.generation)
		(void)!keyring_set_cert(ring, &found->cert, &found->key); /* unless its CA is an earlier one */
	if (damage || found->trust.version < ring->trust.version || !tls_cert_eq(&found->cert, &ring->cert)) {
		log_warn("tls.inherited", "%s%s: going on with the keys of the last process",
		         damage ? damage : k->dir, damage ? "" : " has no keys, or older ones");
		k->unstored = KEYRING_ALL;
	}
	k->ring = *ring;
	mem_free(ring);
}

int server_keys_open(struct server *s, char *why, size_t why_size)
{
	struct server_keys *k = mem_new(sizeof(*k));
	char what[WHY_BYTES];
	int rc;

	s->keys = k;
	k->server = s;
	k->ask_after = ASK_SOON;
	k->audit_at = clock_boottime() + AUDIT_EVERY;
	snprintf(k->dir, sizeof(k->dir), "%s/" KEYRING_BELOW, s->config.directory);
	keyring_machine(k->machine);
	rc = load(s, k->dir, &k->ring, what);
	k->stored_version = k->ring.trust.version;
	if (s->inherited_keys) {
		inherit(k, s->inherited_keys, rc < 0 ? what : NULL);
		rc = 0;
	}
	if (rc == 0 && (rc = net_set_keys(s->net, &k->ring)) < 0)
		snprintf(what, sizeof(what), "OpenSSL does not take the certificate in %.300s", k->dir);
	if (rc < 0)
		say_remedy(s, what, false, why, why_size);
	else if (s->ops->keys_change)
		s->ops->keys_change(s, &k->ring);
	if (rc == 0 && k->ring.trust.mode == TLS_DEMANDED && !keyring_has_valid_cert(&k->ring)) {
		say_remedy(s, "TLS is demanded, and this server has no valid certificate", false, what,
		           sizeof(what));
		log_error("tls.missing", "%s", what);
	}
	return rc;
}

int server_keys_check(const struct server *s, char *why, size_t why_size)
{
	char *dir = mem_printf("%s/" KEYRING_BELOW, s->config.directory), what[WHY_BYTES];
	struct keyring *ring = mem_new(sizeof(*ring));
	int rc = load(s, dir, ring, what);

	if (rc == 0 && ring->trust.mode == TLS_DEMANDED && ring->cert.len == 0) {
		snprintf(what, sizeof(what), "%.300s has no certificate", dir);
		rc = -ENOKEY;
	}
	if (rc < 0)
		say_remedy(s, what, true, why, why_size);
	mem_free(ring);
	mem_free(dir);
	return rc;
}

void server_keys_close(struct server *s)
{
	mem_free(s->keys);
	s->keys = NULL;
}

void server_keys_report(const struct server *s, struct report_keys *out)
{
	const struct server_keys *k = s->keys;
	struct net_secured secured;

	if (!k)
		return;
	net_get_secured(s->net, &secured);
	out->in_use = k->ring.trust.mode != TLS_OFF;
	out->generation = keyring_has_valid_cert(&k->ring) ? k->ring.name.generation : 0;
	out->outdated = secured.clear + secured.outdated;
	out->ca_key = out->in_use && k->ring.has_ca_key;
	text_escape(out->failure, sizeof(out->failure), k->failure);
	text_escape(out->damage, sizeof(out->damage), can_audit(k) ? k->damage : "");
}

struct stats_tls server_keys_stats(const struct server *s)
{
	const struct server_keys *k = s->keys;
	struct net_secured secured;

	net_get_secured(s->net, &secured);
	return (struct stats_tls){
		.mode = tls_mode_name(k->ring.trust.mode), .stored_version = k->stored_version,
		.generation = keyring_has_valid_cert(&k->ring) ? k->ring.name.generation : 0,
		.ca_key = k->ring.has_ca_key && k->ring.trust.mode != TLS_OFF,
		.encrypted = secured.encrypted, .clear = secured.clear, .local = secured.local,
		.outdated = secured.outdated, .failure = k->failure,
	};
}
