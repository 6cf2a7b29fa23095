/* Clients of version 4 and their sessions. They are remembered here only: a client whose server has died, or
 * that comes from another one, is told that its session is unknown (BADSESSION, STALE_CLIENTID). It then makes
 * itself known and claims again what it has open and locked. Nobody else has to wait for that: locks are the
 * catalog's, and free only when the dead server's session has ended.
 *
 *   EXCHANGE_ID --> known --CREATE_SESSION--> confirmed --RECLAIM_COMPLETE--> complete
 *
 * A client whose lease has expired keeps what it has (courtesy.c), until its room here is needed. */
#include <inttypes.h>
#include <stdio.h>

#include "access-server/nfs/v4/compound.h"
#include "common/base/hash.h"

#define LEASE (LEASE_SEC * NSEC_SEC)
/* Without a tick for so long the server itself was asleep, and heard nobody. */
#define SLEPT (5 * NSEC_SEC)
#define MESSAGE_BYTES_MAX ((1u << 20) + (16u << 10))
#define MESSAGE_BYTES_MIN 1024

enum exchange_flags { /* EXCHANGE_ID */
	EXCHANGE_NO_PNFS = 0x10000, EXCHANGE_UPDATE = 0x40000000, EXCHANGE_CONFIRMED = (int)0x80000000,
};

/* --- who is there --- */

struct nfs_client *client_find(const struct nfs *n, uint64_t id)
{
	struct nfs_client *c;

	HASH_FIND(hh, n->v4.by_id, &id, sizeof(id), c);
	return c;
}

struct nfs_session *nfs_session_find(const struct nfs *n, const struct nfs4_session_id *id)
{
	struct nfs_session *s;

	HASH_FIND(hh, n->v4.sessions, id, sizeof(*id), s);
	return s;
}

struct nfs_client *nfs_session_client(const struct nfs *n, const struct nfs4_session_id *id)
{
	const struct nfs_session *s = nfs_session_find(n, id);

	return s ? client_find(n, s->client) : NULL;
}

void nfs_session_end(struct nfs *n, struct nfs_client *c, struct nfs_session *s)
{
	struct nfs_session **at = &c->sessions;

	while (*at != s)
		at = &(*at)->next;
	CHECK(c->sessions_n > 0);
	*at = s->next;
	c->sessions_n--;
	HASH_DEL(n->v4.sessions, s);
	slots_free(s);
	mem_free(s);
}

static void note_lapse(struct nfs *n, const struct nfs_client *c);
static void forget_lapse(struct nfs *n, const struct nfs_client *c);

void client_end(struct nfs *n, struct nfs_client *c)
{
	if (c->presence != CLIENT_PRESENT)
		note_lapse(n, c);
	courtesy_end(c);
	while (c->sessions)
		nfs_session_end(n, c, c->sessions);
	while (c->states)
		state_end(n, c->states);
	HASH_DEL(n->v4.by_id, c);
	mem_free(c);
}

static struct nfs_client *find_key(const struct nfs *n, uint64_t key, bool confirmed)
{
	struct nfs_client *c, *next;

	HASH_ITER(hh, n->v4.by_id, c, next)
		if (c->key == key && c->confirmed == confirmed)
			return c;
	return NULL;
}

/* Two hosts may have the same name. And what a client reaches by two addresses is two servers for it: one of
 * them may move to another machine. */
static uint64_t key_of(const struct compound *co)
{
	const struct span name = co->a.exchange_id.owner;
	const struct nfs_call *c = co->call;
	uint64_t key = hash64_seeded(c->from.ip, sizeof(c->from.ip), co->n->boot);

	key = hash64_seeded(c->to.ip, sizeof(c->to.ip), key);
	return hash64_seeded(name.p, name.len, key);
}

bool clients_evict(struct nfs *n, bool with_states)
{
	struct nfs_client *c, *next, *oldest = NULL;

	HASH_ITER(hh, n->v4.by_id, c, next)
		if (c->presence == CLIENT_SILENT && with_states == (c->states != NULL) &&
		    (!oldest || c->heard < oldest->heard))
			oldest = c;
	if (oldest)
		client_end(n, oldest);
	return oldest != NULL;
}

/* Those that never had a session go first, then those that have nothing to lose. */
static bool make_room(struct nfs *n)
{
	struct nfs_client *c, *next;

	if (HASH_COUNT(n->v4.by_id) < CLIENTS_MAX)
		return true;
	HASH_ITER(hh, n->v4.by_id, c, next) {
		if (!c->confirmed) {
			client_end(n, c);
			return true;
		}
	}
	return clients_evict(n, false) || clients_evict(n, true);
}

static struct nfs_client *client_new(struct compound *co, uint64_t key)
{
	struct nfs *n = co->n;
	struct nfs_client *c = find_key(n, key, false);

	if (c)
		client_end(n, c);
	if (!make_room(n))
		return NULL;
	c = mem_new(sizeof(*c));
	c->id = n->env->random(n->env) | 1;
	c->key = key;
	c->to = co->call->to;
	c->verifier = co->a.exchange_id.verifier;
	c->who = hash64_seeded(co->a.exchange_id.owner.p, co->a.exchange_id.owner.len, c->verifier);
	c->heard = n->env->now(n->env);
	HASH_ADD(hh, n->v4.by_id, id, sizeof(c->id), c);
	return c;
}

/* --- EXCHANGE_ID --- */

/* Every server of the cluster has the same scope: what is claimed at one was another's. */
static void tell_client(struct compound *co, const struct nfs_client *c)
{
	const uint8_t *ip = co->call->to.ip;
	char *scope = (char *)co->text, *major = scope + 64;
	int len = snprintf(major, 64, "distcloud %016" PRIx64 " at ", co->n->config.cluster);

	for (unsigned i = 0; i < sizeof(co->call->to.ip); i++)
		len += snprintf(major + len, 3, "%02x", ip[i]);
	(void)snprintf(scope, 64, "distcloud %016" PRIx64, co->n->config.cluster);
	co->r.exchange_id.client = c->id;
	co->r.exchange_id.sequence = c->sequence + 1;
	co->r.exchange_id.flags = EXCHANGE_NO_PNFS | (c->confirmed ? (uint32_t)EXCHANGE_CONFIRMED : 0);
	co->r.exchange_id.scope = (struct span){co->text, (uint32_t)strlen(scope)};
	co->r.exchange_id.server_major = (struct span){co->text + 64, (uint32_t)len};
	compound_next(co, NFS4_OK);
}

/* A courtesy client that makes itself known has been at another server, and what it has by now is not known
 * here. It begins anew. So does one that has strayed. Any other asks because it mounts once more. */
void op_exchange_id(struct compound *co)
{
	const __typeof__(co->a.exchange_id) *a = &co->a.exchange_id;
	const uint64_t key = key_of(co);
	struct nfs_client *c = find_key(co->n, key, true);
	const bool same = c && c->verifier == a->verifier && c->presence == CLIENT_PRESENT && !c->strayed;

	if (a->protect != NFS4_PROTECT_NONE) {
		compound_next(co, NFS4_INVAL);
	} else if (a->flags & EXCHANGE_UPDATE && !same) {
		compound_next(co, c ? NFS4_NOT_SAME : NFS4_NOENT);
	} else if (same || (c = client_new(co, key))) {
		tell_client(co, c);
	} else {
		compound_next(co, NFS4_DELAY);
	}
}

/* --- sessions --- */

static struct nfs4_channel channel_of(const struct nfs4_channel *asked)
{
	return (struct nfs4_channel){
		.request_max = MIN(asked->request_max, MESSAGE_BYTES_MAX),
		.response_max = MIN(asked->response_max, MESSAGE_BYTES_MAX),
		.cached_max = MIN(asked->cached_max, (uint32_t)KEPT_BYTES_MAX),
		.ops_max = MIN(asked->ops_max, (uint32_t)OPS_MAX),
		.requests_max = MIN(MAX(asked->requests_max, 1u), (uint32_t)SLOTS_MAX),
	};
}

/* A client is back from another server, and will claim what it has now. From LEVEL_USES on the catalog knows
 * whether somebody else has taken a file that it had locked or open for writing; this server does not. */
static void come_back(struct nfs *n, struct nfs_client *c, struct nfs_client *former)
{
	const struct state *s;

	DL_FOREACH(former->states, s)
		if (s->open || s->marker)
			writers_forgive(n, &former->addr, s->use.ino, s->era);
	former->presence = CLIENT_SILENT;
	client_end(n, former);
	forget_lapse(n, c);
}

/* Otherwise it has started anew if there was another one: nobody uses any more what that one had open. */
static void confirm(struct nfs *n, struct nfs_client *c)
{
	struct nfs_client *former = c->confirmed ? NULL : find_key(n, c->key, true);

	if (former && former->verifier == c->verifier && n->env->levels.cluster >= LEVEL_USES &&
	    (former->presence == CLIENT_SILENT || former->strayed))
		come_back(n, c, former);
	else if (former)
		client_end(n, former);
	if (!c->confirmed)
		c->since = n->env->now(n->env);
	c->confirmed = true;
}

static struct nfs_session *nfs_session_new(struct nfs *n, struct nfs_client *c)
{
	struct nfs_session *s = mem_new(sizeof(*s));
	const uint64_t number = n->env->random(n->env);

	if (c->sessions_n == SESSIONS_MAX) {
		struct nfs_session *oldest = c->sessions;

		while (oldest->next)
			oldest = oldest->next;
		nfs_session_end(n, c, oldest);
	}
	memcpy(s->id.data, &c->id, sizeof(c->id));
	memcpy(s->id.data + sizeof(c->id), &number, sizeof(number));
	s->client = c->id;
	s->next = c->sessions;
	c->sessions = s;
	c->sessions_n++;
	HASH_ADD(hh, n->v4.sessions, id, sizeof(s->id), s);
	return s;
}

/* A client that comes from another server first asks for a session under the number that it had there. */
static void note_strays(const struct compound *co)
{
	const struct nfs_client_addr *from = &co->call->from;
	struct nfs_client *c, *next;

	HASH_ITER(hh, co->n->v4.by_id, c, next)
		if (c->confirmed && memcmp(c->addr.ip, from->ip, sizeof(from->ip)) == 0 &&
		    memcmp(c->to.ip, co->call->to.ip, sizeof(c->to.ip)) == 0)
			c->strayed = true;
}

void op_create_session(struct compound *co)
{
	const __typeof__(co->a.create_session) *a = &co->a.create_session;
	struct nfs_client *c = client_find(co->n, a->client);
	struct nfs_session *s;

	if (!c) {
		if (co->n->env->levels.cluster >= LEVEL_USES)
			note_strays(co);
		compound_next(co, NFS4_STALE_CLIENTID);
	} else if (a->sequence == c->sequence && c->sequence > 0) { /* it comes again */
		co->r = c->created;
		compound_next(co, NFS4_OK);
	} else if (a->sequence != c->sequence + 1) {
		compound_next(co, NFS4_SEQ_MISORDERED);
	} else if (MIN(a->fore.request_max, a->fore.response_max) < MESSAGE_BYTES_MIN) {
		compound_next(co, NFS4_TOOSMALL);
	} else {
		confirm(co->n, c);
		s = nfs_session_new(co->n, c);
		c->sequence++;
		c->heard = co->n->env->now(co->n->env);
		co->r.create_session.session = s->id;
		co->r.create_session.sequence = a->sequence;
		co->r.create_session.fore = channel_of(&a->fore);
		co->r.create_session.back = channel_of(&a->back);
		s->slots_n = co->r.create_session.fore.requests_max;
		c->created = co->r;
		compound_next(co, NFS4_OK);
	}
}

void op_destroy_session(struct compound *co)
{
	struct nfs_session *s = nfs_session_find(co->n, &co->a.destroy_session.session);

	if (s)
		nfs_session_end(co->n, client_find(co->n, s->client), s);
	compound_next(co, s ? NFS4_OK : NFS4_BADSESSION);
}

/* Any connection may be used with any session. There are no calls back to the client. */
void op_bind_conn_to_session(struct compound *co)
{
	enum { FORE = 1, BACK = 2 };
	const __typeof__(co->a.bind_conn_to_session) *a = &co->a.bind_conn_to_session;

	co->r.bind_conn_to_session.session = a->session;
	co->r.bind_conn_to_session.direction = FORE;
	if (!nfs_session_find(co->n, &a->session))
		compound_next(co, NFS4_BADSESSION);
	else
		compound_next(co, a->direction == BACK ? NFS4_INVAL : NFS4_OK);
}

void op_backchannel_ctl(struct compound *co)
{
	compound_next(co, NFS4_OK);
}

/* --- leases that ended --- */

static uint64_t *lapsed(struct nfs *n, uint64_t key)
{
	uint64_t *all = n->v4.lapsed;

	for (unsigned i = 0; i < LAPSED_MAX; i++)
		if (all[i] == key)
			return &all[i];
	return NULL;
}

bool client_may_claim(struct nfs *n, const struct nfs_client *c)
{
	return !c->complete && !lapsed(n, c->key);
}

/* Others may have had its locks since. It takes this for a new start of the server, and would claim them. */
static void note_lapse(struct nfs *n, const struct nfs_client *c)
{
	struct nfs_v4 *all = &n->v4;

	if (c->states && !lapsed(n, c->key))
		all->lapsed[all->lapsed_at++ % LAPSED_MAX] = c->key;
}

static void forget_lapse(struct nfs *n, const struct nfs_client *c)
{
	uint64_t *key = lapsed(n, c->key);

	if (key)
		*key = 0;
}

/* --- the client itself --- */

void op_destroy_clientid(struct compound *co)
{
	struct nfs_client *c = client_find(co->n, co->a.destroy_clientid.client);

	if (!c) {
		compound_next(co, NFS4_STALE_CLIENTID);
	} else if (c->sessions || c->states || c->busy > 0) {
		compound_next(co, NFS4_CLIENTID_BUSY);
	} else {
		client_end(co->n, c);
		compound_next(co, NFS4_OK);
	}
}

void op_reclaim_complete(struct compound *co)
{
	struct nfs_client *c = client_find(co->n, co->client);

	if (!c || co->a.reclaim_complete.one_fs) {
		compound_next(co, c ? NFS4_OK : NFS4_EXPIRED);
	} else if (c->complete) {
		compound_next(co, NFS4_COMPLETE_ALREADY);
	} else {
		c->complete = co->n->env->now(co->n->env);
		forget_lapse(co->n, c);
		compound_next(co, NFS4_OK);
	}
}

/* --- leases --- */

void clients_tick(struct nfs *n, nsec_t now)
{
	const nsec_t since = now - n->v4.looked;
	const nsec_t slept = n->v4.looked && since > SLEPT ? since : 0;
	struct nfs_client *c, *next;

	n->v4.looked = now;
	n->v4.session_for = MAX(n->v4.session_for, session_valid_until(n->session) - now);
	HASH_ITER(hh, n->v4.by_id, c, next) {
		c->heard += slept;
		if (c->presence != CLIENT_PRESENT || c->busy > 0 || now <= c->heard + LEASE)
			continue;
		if (c->complete) {
			courtesy_begin(n, c);
		} else {
			c->presence = CLIENT_SILENT;
			client_end(n, c);
		}
	}
	courtesy_tick(n, now);
	markers_tick(n);
}

void clients_free(struct nfs *n)
{
	struct nfs_client *c, *next;
	struct state *s;

	HASH_ITER(hh, n->v4.by_id, c, next) {
		DL_FOREACH(c->states, s) { /* locks and markers ended with the volume */
			s->open = 0;
			s->marker = NULL;
		}
		client_end(n, c);
	}
	courtesy_free(n);
	markers_free(n);
}
