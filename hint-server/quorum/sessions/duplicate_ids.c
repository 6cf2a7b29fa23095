/* Which of several processes with one server id is the server: the one whose directory the catalog knows,
 * by a random identity.
 *
 *   the known directory                  is welcome, at once
 *   another one, and the server is away  takes its place, and the previous one is refused from then on
 *   another one, and the server lives    is refused for good: heartbeats prove that it lived afterwards
 *
 * A server is away when it was not heard for as long as a session is valid. Until one or the other is
 * certain nothing is decided, and the newcomer asks again: a server with a new directory that starts right
 * after its predecessor has ended must not be taken for a copy. All servers connect to all hint servers,
 * so the leader knows of them. A new directory therefore waits up to one session length. */
#include "common/base/mem.h"
#include "common/admin/verbs/cluster.h"
#include "common/admin/status/problems.h"
#include "hint-server/quorum/state.h"

#include <stdio.h>
#include <stdlib.h>

#define TOLD_FOR (600 * NSEC_SEC)
#define GAP (3 * NSEC_SEC)   /* longer than the time between two attempts */
#define LATE NSEC_SEC        /* messages of a dead process have almost always arrived by then */
#define BEATS_PROVE 5u       /* and hardly ever so many of them */
#define LOOK_EVERY (500 * NSEC_MSEC)

static void propose(struct hint *h, server_id_t server, uint64_t identity, enum identity_word what,
                    const char *addr)
{
	struct msg op = {.type = MSG_TYPE_op_identity};

	op.op_identity = (struct msg_op_identity){
		.slot = 0xffff, .server = server, .identity = identity, .what = (uint8_t)what,
		.addr = {(const uint8_t *)addr, (uint32_t)strlen(addr)},
	};
	propose_own(h, &op);
	hint_wake(h, hint_now(h));
}

/* The address of the server that has the id, as far as it is known. */
static const char *address_of(struct hint *h, server_id_t server, struct catalog_server *s)
{
	const struct hint_voter *v = voters_find(h, server);
	const char *addr = v ? v->addr : catalog_server(h->catalog, server, s) ? s->addr : "";

	return v || addr[0] ? addr : "another address";
}

/* --- who came --- */

/* What a stranger says, as text. */
static void copy_addr(char out[ADDR_TEXT_MAX], struct span addr)
{
	uint32_t len = MIN(addr.len, ADDR_TEXT_MAX - 1);

	for (uint32_t i = 0; i < len; i++)
		out[i] = addr.p[i] > ' ' && addr.p[i] <= '~' ? (char)addr.p[i] : '?';
	out[len] = '\0';
}

static struct duplicate *find(struct hint *h, server_id_t server, uint64_t identity)
{
	struct duplicate *oldest = &h->sessions.duplicates[0];

	for (unsigned i = 0; i < DUPLICATES_MAX; i++) {
		struct duplicate *r = &h->sessions.duplicates[i];

		if (r->server == server && r->identity == identity)
			return r;
		if (r->at < oldest->at)
			oldest = r;
	}
	*oldest = (struct duplicate){.server = server, .identity = identity};
	return oldest;
}

void duplicates_add(struct hint *h, server_id_t server, uint64_t identity, struct span addr)
{
	const struct sess *s = h->leader->elected ? sessions_of_server(h, server) : NULL;
	struct duplicate *r = find(h, server, identity);
	nsec_t now = hint_now(h);

	if (!r->at || now - r->at > GAP) {
		r->since = now;
		r->nonce = s ? s->stats.nonce : 0;
		r->beats = 0;
		r->decided = false;
	}
	r->at = now;
	r->successor = h->started && !h->node.failed &&
	               catalog_identity(h->catalog, server, identity) == CATALOG_IDENTITY_OTHER;
	copy_addr(r->addr, addr);
	hint_wake(h, now + LOOK_EVERY);
}

/* A copy of the leader itself only connects to the other hint servers: they report it. */
static void tell_leader(struct hint *h, const struct msg_hello *hello)
{
	struct msg m = {.type = MSG_TYPE_admin, .src = h->config.server, .dst = hello->server};
	char addr[ADDR_TEXT_MAX];
	const struct rival_request request = {.identity = hello->identity, .addr = addr};
	const char *text;
	LOCAL_ARENA(a);

	copy_addr(addr, hello->addr);
	text = TO_JSON_TEXT(rival_request, &a, &request, JSON_COMPACT);
	m.admin.verb = (struct span){(const uint8_t *)verb_rival.name, (uint32_t)strlen(verb_rival.name)};
	m.admin.json = (struct span){(const uint8_t *)text, (uint32_t)strlen(text)};
	(void)h->env->send(h->env, &m);
}

/* A process that was restarted can meet its predecessor's connection, but only for a moment. A copy comes
 * again and again. */
static void note_process(struct duplicate *r, uint64_t boot, nsec_t now)
{
	if (r->boot == boot && now >= r->boot_since + LATE) {
		r->insisted = now;
	} else if (r->boot != boot && (!r->boot || now >= MAX(r->boot_since, r->insisted) + GAP)) {
		r->boot = boot;
		r->boot_since = now;
	}
}

void hint_rival(struct hint *h, const struct msg_hello *hello)
{
	duplicates_add(h, hello->server, hello->identity, hello->addr);
	note_process(find(h, hello->server, hello->identity), hello->boot, hint_now(h));
	if (!h->leader->elected && hello->server == voter_leader(h->voter))
		tell_leader(h, hello);
}

void duplicates_forget(struct hint *h, server_id_t server)
{
	for (unsigned i = 0; i < DUPLICATES_MAX; i++)
		if (h->sessions.duplicates[i].server == server)
			h->sessions.duplicates[i] = (struct duplicate){0};
}

void duplicates_shift(struct hint *h, nsec_t late)
{
	for (unsigned i = 0; i < DUPLICATES_MAX; i++)
		h->sessions.duplicates[i].since += late;
}

/* --- core and access servers: heartbeats prove that they live --- */

void duplicates_heard(struct hint *h, const struct sess *s, uint64_t nonce, nsec_t arrived)
{
	for (unsigned i = 0; i < DUPLICATES_MAX; i++) {
		struct duplicate *r = &h->sessions.duplicates[i];

		if (r->server != s->server || nonce <= r->nonce || arrived > r->at + GAP)
			continue;
		r->nonce = nonce;
		r->beats += arrived > r->since + LATE;
		if (r->beats < BEATS_PROVE || r->decided ||
		    catalog_identity(h->catalog, r->server, r->identity) != CATALOG_IDENTITY_OTHER)
			continue;
		r->decided = true;
		propose(h, r->server, r->identity, IDENTITY_REFUSE, r->addr);
	}
}

/* --- hint servers: they have no session, and register here --- */

static void judge_voter(struct hint *h, struct duplicate *r, const struct hint_voter *v)
{
	nsec_t now = hint_now(h), heard = v->self ? now : v->heard;
	nsec_t silent_since = MAX(MAX(heard, r->since), h->leader->since);

	if (r->decided || now - r->at > GAP ||
	    catalog_identity(h->catalog, r->server, r->identity) != CATALOG_IDENTITY_OTHER)
		return;
	if (heard > r->since + 2 * LATE) {
		r->decided = true;
		propose(h, r->server, r->identity, IDENTITY_REFUSE, r->addr);
	} else if (!relay_direct(h, r->server) && now - silent_since > h->node.session_timeout) {
		r->decided = true;
		propose(h, r->server, r->identity, IDENTITY_TAKES, r->addr);
	}
}

/* Those that nobody has taken note of yet: of a new cluster, or one whose last release knew no identities. */
static void register_voters(struct hint *h)
{
	FOR_EACH_VOTER(h, v) {
		uint64_t identity = v->self ? h->config.identity : v->identity;

		if (identity && catalog_identity(h->catalog, v->id, identity) == CATALOG_IDENTITY_NONE)
			propose(h, v->id, identity, IDENTITY_TAKES, v->addr);
	}
}

nsec_t duplicates_tick(struct hint *h, nsec_t now)
{
	if (!h->leader->ready || !h->config.identity)
		return NSEC_NEVER;
	if (now < h->leader->sessions.duplicates_due)
		return h->leader->sessions.duplicates_due;
	h->leader->sessions.duplicates_due = now + LOOK_EVERY;
	register_voters(h);
	for (unsigned i = 0; i < DUPLICATES_MAX; i++) {
		const struct hint_voter *v = voters_find(h, h->sessions.duplicates[i].server);

		if (h->sessions.duplicates[i].server && v)
			judge_voter(h, &h->sessions.duplicates[i], v);
	}
	return h->leader->sessions.duplicates_due;
}

/* --- greetings --- */

static void note_disk(struct hint *h, const struct msg_hello *hello, bool replaced)
{
	struct duplicate *r;

	for (unsigned i = 0; i < DUPLICATES_MAX; i++)
		if (h->sessions.duplicates[i].server == hello->server)
			h->sessions.duplicates[i].replaced = false;
	if (!replaced)
		return;
	r = find(h, hello->server, hello->identity);
	r->replaced = true;
	r->at = hint_now(h);
}

/* Without TLS it greets once, and stays connected. With TLS it is refused, and comes again and again. */
bool duplicates_on_replaced_disk(const struct hint *h, server_id_t server)
{
	for (unsigned i = 0; i < DUPLICATES_MAX; i++) {
		const struct duplicate *r = &h->sessions.duplicates[i];

		if (r->server == server && r->replaced)
			return hint_now(h) < r->at + TOLD_FOR || relay_direct(h, server);
	}
	return false;
}

static void refused_text(struct hint *h, const struct msg_hello *hello, char *why, size_t size)
{
	struct catalog_server s;
	char addr[ADDR_TEXT_MAX];

	copy_addr(addr, hello->addr);
	snprintf(why, size, "server %u ran at %s when this one came with its id, at %s: give it an id of "
	         "its own, or say distcloud server forget %u",
	         hello->server, address_of(h, hello->server, &s), addr, hello->server);
}

enum hint_greeting hint_greeting(struct hint *h, const struct msg_hello *hello, char *why, size_t size)
{
	enum catalog_identity known;
	struct catalog_server s;

	if (!h->node.failed && members_refuse(h, hello, why, size))
		return HINT_GREETING_REFUSED;
	if (hello->identity && !h->started)
		voters_met(h, hello);
	if (!hello->identity || !h->started || h->node.failed)
		return HINT_GREETING_GOOD;
	known = catalog_identity(h->catalog, hello->server, hello->identity);
	if (hello->kind == SERVER_CORE)
		note_disk(h, hello, known == CATALOG_IDENTITY_REPLACED);
	switch (known) {
	case CATALOG_IDENTITY_REFUSED:
		refused_text(h, hello, why, size);
		return HINT_GREETING_REFUSED;
	case CATALOG_IDENTITY_REPLACED:
		if (hello->kind == SERVER_CORE) /* it is told when it asks for a session */
			return HINT_GREETING_GOOD;
		snprintf(why, size, "another directory has the id of server %u since, at %s: give this one an "
		         "id of its own, or empty its directory", hello->server,
		         address_of(h, hello->server, &s));
		return HINT_GREETING_REFUSED;
	case CATALOG_IDENTITY_OTHER:
		if (hello->kind != SERVER_HINT)
			return HINT_GREETING_GOOD; /* the leader decides when it asks for a session */
		hint_rival(h, hello);
		snprintf(why, size, "hint server %u had another directory: this one takes its place once "
		         "that one has not been heard for %" PRId64 " s", hello->server,
		         h->node.session_timeout / NSEC_SEC);
		return HINT_GREETING_LATER;
	case CATALOG_IDENTITY_NONE:
	case CATALOG_IDENTITY_OWN:
		break;
	}
	voters_met(h, hello);
	return HINT_GREETING_GOOD;
}

bool hint_owns(struct hint *h, server_id_t server, uint64_t identity)
{
	return h->started && !h->node.failed &&
	       catalog_identity(h->catalog, server, identity) == CATALOG_IDENTITY_OWN;
}

/* --- what the operator sees --- */

static void add_refused(struct hint *h, struct cluster_status *status)
{
	struct catalog_refused r = {0};
	struct catalog_server s;

	while (catalog_refused_next(h->catalog, &r)) {
		const char *own = address_of(h, r.server, &s);

		LIST_NEW(status->arena, &status->refused, .id = r.server, .addr = status_keep(status, r.addr),
		         .server_addr = status_keep(status, own));
		PROBLEM_ADD(status, DUPLICATE_ID, .server = r.server, .name = r.addr, .other = own);
	}
	status->has.refused = true;
}

/* The copy has been set up anew. */
static bool has_other_server(struct hint *h, const struct duplicate *r)
{
	struct catalog_server s = {0};

	FOR_EACH_VOTER(h, v)
		if (v->id != r->server && strcmp(v->addr, r->addr) == 0 && hint_is_there(h, v))
			return true;
	while (catalog_server_next(h->catalog, s.id, &s))
		if (s.id != r->server && s.session && strcmp(s.addr, r->addr) == 0)
			return true;
	return false;
}

/* Two processes with the same directory: a copy, or a machine that was reset. Nothing shows which one is
 * right. */
void duplicates_warn(struct hint *h, struct cluster_status *status)
{
	struct catalog_server s;

	add_refused(h, status);
	for (unsigned i = 0; i < DUPLICATES_MAX; i++) {
		const struct duplicate *r = &h->sessions.duplicates[i];

		if (r->server && !r->successor && r->insisted && hint_now(h) < r->insisted + TOLD_FOR &&
		    hint_owns(h, r->server, r->identity) && !has_other_server(h, r))
			PROBLEM_ADD(status, DUPLICATE_DIRECTORY, .server = r->server, .name = r->addr,
			            .other = address_of(h, r->server, &s));
	}
}
