/* Opens for writing in the catalog (trap A9). A client that has a file open for writing has a marker on it
 * (catalog/leases/markers.c), and claims that with its open at the next server. The claim is refused if
 * somebody else has taken the file meanwhile, whether the client has locks or not.
 *
 *   none --OPEN, or claimed--> alone --others write, and the client is heard afterwards--> shared
 *    ^                          |  ^                                                        |
 *    +--CLOSE, lease expires----+  +--------------------nobody else writes any more---------+
 *
 * OPEN is answered when the marker is set. One that creates the file does not wait, but the answer to the first
 * change does: until then the client has done nothing that an OPEN after its return could not do, too. */
#include "access-server/nfs/v4/compound.h"

#include <errno.h>
#include <fcntl.h>

#include "common/base/hash.h"

#define LOOK_EVERY (10 * NSEC_SEC) /* for other writers; longer if there are very many markers */
#define ASKS_PER_TICK 256

enum { NONE = F_UNLCK, ALONE = F_WRLCK, SHARED = F_RDLCK };

/* Of a client and a file handle. It has one request at a time. */
struct marker {
	UT_hash_handle hh;
	struct marker_key {
		uint64_t client, ino, era;
	} key;
	struct nfs *n;
	struct nfs_client_addr addr;
	uint64_t owner;
	uint32_t pid;
	unsigned users;  /* opens, and compounds that wait */
	uint8_t held;    /* in the catalog */
	uint64_t handle; /* ... through this one of the volume, with which it is lost */
	uint8_t verdict; /* to be set when the client is heard after `judged`; NONE: nothing */
	nsec_t judged;
	nsec_t since;    /* it was set, or the client last wrote alone */
	uint64_t epoch;  /* of the client's last write; 0: there was none */
	nsec_t due;      /* the next look, or the next attempt to set it */
	bool away;       /* the client's lease has expired */
	bool claims;     /* the client had it before */
	bool leaves;     /* when it is released, the client may claim it later */
	bool prompted;   /* the look follows a write of the client, which is therefore alive */
	bool busy, awaited;
	struct vol_req req;
};

static nsec_t now_of(const struct marker *m)
{
	return m->n->env->now(m->n->env);
}

static bool is_admitted(const struct marker *m)
{
	return writers_admit(m->n, &m->addr, m->key.ino, (uint32_t)m->key.era);
}

/* --- requests to the volume --- */

static void on_done(struct vol_req *req);

static void ask(struct marker *m, enum vol_op op, uint8_t type, bool claim)
{
	m->req = (struct vol_req){
		.op = op, .ino = m->key.ino, .flags = VOL_F_MARKER | (claim ? VOL_F_CLAIM : 0u),
		.handle = type == NONE ? 0 : m->handle, .done = on_done,
		.lock = {.owner = m->owner, .end = UINT64_MAX, .pid = m->pid, .type = type}};
	m->busy = true;
	m->verdict = NONE;
	vol_submit(m->n->v, &m->req);
}

static void look_later(struct marker *m)
{
	const nsec_t all = (nsec_t)HASH_COUNT(m->n->v4.markers) * 2 * NSEC_SEC / ASKS_PER_TICK;

	m->due = now_of(m) + MAX(all, m->held == SHARED ? m->n->config.shared_for / 2 : LOOK_EVERY);
}

static void judge(struct marker *m, bool others_write)
{
	if (others_write)
		m->verdict = SHARED;
	else if (m->held == SHARED)
		m->verdict = ALONE;
	m->judged = m->prompted ? 0 : now_of(m);
	m->prompted = false;
}

/* The catalog knows of writers at other servers. There are none while this one has the lease. */
static void look(struct marker *m)
{
	look_later(m);
	if (writers_others_wrote(m->n, &m->addr, m->key.ino, m->since))
		judge(m, true);
	else if (m->held == SHARED || m->prompted || !vol_has_write_lease(m->n->v, m->key.ino))
		ask(m, VOL_GETLK, ALONE, false);
}

static bool may_ask(struct marker *m)
{
	uint64_t handle;

	if (m->n->env->levels.cluster < LEVEL_USES || !is_admitted(m))
		return false;
	handle = writers_find(m->n, m->key.ino);
	if (handle != m->handle)
		m->held = NONE;
	m->handle = handle;
	return handle != 0;
}

/* Frees a marker that has no users, once it is released. */
static void advance(struct marker *m)
{
	const struct nfs_client *c = client_find(m->n, m->key.client);

	if (m->busy)
		return;
	if ((m->users == 0 || m->away) && m->held != NONE) {
		m->held = NONE;
		ask(m, VOL_SETLK, NONE, m->away || m->leaves);
	} else if (m->users == 0) {
		HASH_DEL(m->n->v4.markers, m);
		mem_free(m);
	} else if (m->away || !c || !may_ask(m)) {
		return;
	} else if (m->held == NONE) {
		if (now_of(m) >= m->due)
			ask(m, VOL_SETLK, ALONE, m->claims);
	} else {
		if (m->verdict == NONE && now_of(m) >= m->due)
			look(m);
		if (m->verdict != NONE && c->heard > m->judged)
			ask(m, VOL_SETLK, m->verdict, false);
	}
}

/* The same, and what it asks for is waited for. */
static void advance_now(struct marker *m)
{
	m->due = 0;
	advance(m);
	m->awaited = m->busy;
}

/* A file that has too many locks goes on without a marker, until there is room. */
static void was_set(struct marker *m, int rc)
{
	if (rc == -ESTALE && m->claims) {
		writers_refuse(m->n, &m->addr, m->key.ino, 0, LOSS_OF_WRITERS);
		writers_refuse(m->n, &m->addr, m->key.ino, (uint32_t)m->key.era + 1, LOSS_OF_WRITERS);
	}
	if (rc == 0) {
		m->held = m->req.lock.type;
		m->since = now_of(m);
	}
	m->claims = false;
	look_later(m);
}

static void proc_await(struct op *op)
{
	if (op->of->marker->awaited)
		serve_park(op, proc_await);
	else
		serve_end(op, NFS3_OK);
}

static void wake(struct marker *m)
{
	struct op *op, *next;

	m->awaited = false;
	DL_FOREACH_SAFE(m->n->serve.ops, op, next)
		if (op->waits == proc_await && op->of->marker == m)
			serve_end(op, NFS3_OK);
	courtesy_claimed(m->n, m->key.client, m->key.ino);
}

static void on_done(struct vol_req *req)
{
	struct marker *m = container_of(req, struct marker, req);

	m->busy = false;
	if (req->op == VOL_SETLK && req->lock.type != NONE)
		was_set(m, req->rc);
	else if (req->op == VOL_GETLK && req->rc == 0)
		judge(m, req->lock.type != F_UNLCK);
	m->prompted &= m->due == 0;
	if (m->users == 0) {
		advance(m);
		return;
	}
	advance(m);
	if (m->busy || !m->awaited)
		return;
	m->users++;
	wake(m);
	marker_put(m, m->leaves);
}

/* --- opens --- */

struct marker *marker_get(struct compound *co, const struct nfs3_fh *fh, bool claims)
{
	const struct nfs_client *c = client_find(co->n, co->client);
	struct marker_key key = {.client = co->client};
	struct marker *m;
	uint32_t era;

	if (!c || handle_read(co->n, fh, &key.ino, &era) != NFS3_OK)
		return NULL;
	key.era = era;
	HASH_FIND(hh, co->n->v4.markers, &key, sizeof(key), m);
	if (!m) {
		m = mem_new(sizeof(*m));
		m->key = key;
		m->n = co->n;
		m->owner = client_lock_owner(c, hash64_seeded(&era, sizeof(era), c->id));
		m->pid = (uint32_t)hash64_seeded(&era, sizeof(era), ~c->who) | LOCK_PID_CLAIMABLE;
		m->held = m->verdict = NONE;
		HASH_ADD(hh, co->n->v4.markers, key, sizeof(key), m);
	}
	m->addr = co->call->from;
	m->users++;
	if (m->held == NONE) {
		m->claims |= claims;
		m->epoch = 0;
		advance_now(m);
	}
	return m;
}

void marker_put(struct marker *m, bool leaves)
{
	if (!m)
		return;
	CHECK(m->users > 0);
	m->users--;
	m->leaves = leaves;
	advance(m);
}

void marker_await(struct compound *co, void (*then)(struct compound *co, enum nfs4_status status))
{
	if (co->marker && co->marker->awaited)
		compound_step_alone(co, NFS3_PROC_null, proc_await, then);
	else
		then(co, NFS4_OK);
}

/* --- changes --- */

/* What is done is not asked for again. */
static void change_awaited(struct compound *co, enum nfs4_status status)
{
	if (status == NFS4_DELAY && !co->left) {
		marker_await(co, change_awaited);
		return;
	}
	compound_next(co, status);
}

/* Each exclusive lease has the next epoch. */
static bool took_turns(struct marker *m)
{
	const uint64_t before = m->epoch;
	struct vol_file_stats file;

	if (vol_get_held(m->n->v, m->key.ino, &file))
		m->epoch = file.epoch;
	return before && (m->epoch > before + 1 || writers_others_wrote(m->n, &m->addr, m->key.ino, m->since));
}

void marker_changed(struct compound *co, enum nfs4_status status)
{
	const struct state *open = status == NFS4_OK ? state_number(co->n, co->open) : NULL;
	struct marker *m = open ? open->marker : NULL;

	if (m && took_turns(m) && m->held == ALONE) {
		m->prompted = true;
		m->judged = 0;
		advance_now(m);
	} else if (m && m->held == ALONE) {
		m->since = now_of(m);
	}
	if (!m || !m->awaited) {
		compound_next(co, status);
		return;
	}
	co->marker = m;
	m->users++;
	marker_await(co, change_awaited);
}

/* --- clients whose lease has expired --- */

void marker_leave(struct marker *m)
{
	m->away = true;
	advance(m);
}

void marker_return(struct marker *m)
{
	if (!m->away)
		return;
	m->away = false;
	m->claims = m->held == NONE;
	advance_now(m);
}

bool marker_awaited(const struct marker *m)
{
	return m->awaited;
}

/* --- life --- */

void markers_tick(struct nfs *n)
{
	struct marker *m, *next;
	unsigned asked = 0;

	HASH_ITER(hh, n->v4.markers, m, next) {
		if (m->busy || m->users == 0)
			continue;
		advance(m);
		if (m->busy && ++asked == ASKS_PER_TICK)
			return;
	}
}

void markers_free(struct nfs *n)
{
	struct marker *m, *next;

	HASH_ITER(hh, n->v4.markers, m, next) {
		HASH_DEL(n->v4.markers, m);
		mem_free(m);
	}
}
