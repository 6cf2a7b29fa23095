/* Requests of sessions on the leader, in order of arrival:
 *
 *   query:  waiting --(its round confirmed, applied up to the commit index at arrival)--> answered
 *   change: waiting --(nobody caches what it touches, nothing in flight collides)--> submitting
 *           --(one raft step for all of this turn)--> proposed --(applied)--> answered
 *
 * No timer delays either. Requests that are lost with the leadership are sent again by their sessions;
 * slots make that harmless (B5). Beyond `requests_max` waiting requests, further ones are dropped and not
 * refused: a refused sender could later learn that a copy was carried out after all. Requests that many
 * others may wait for still find a place. */
#include "common/base/mem.h"
#include "common/base/trace.h"
#include "common/wire/catalog_requests.h"
#include "common/wire/new_file.h"
#include "common/wire/release.h"
#include "hint-server/quorum/hint_private.h"
#include "hint-server/quorum/sessions/disk_positions.h"

#include <fcntl.h>
#include <sys/stat.h>

#define SUBMIT_MAX 256
#define COMMAND_BYTES_MAX (3u << 20)

/* --- life --- */

static struct request **list_of(struct hint *h, const struct request *r)
{
	return r->state == REQUEST_WAITING ? &h->waiting
	     : r->state == REQUEST_SUBMITTING ? &h->submitting : &h->proposed;
}

static void move_to(struct hint *h, struct request *r, enum request_state state)
{
	DL_DELETE(*list_of(h, r), r);
	r->state = state;
	DL_APPEND(*list_of(h, r), r);
}

static struct request *request_new(struct hint *h, const struct msg *m)
{
	struct request *r = mem_new(sizeof(*r));

	r->body_len = msg_body_bytes(m);
	r->body = mem_new(r->body_len);
	msg_encode_body(m, r->body);
	CHECK(msg_decode_body(r->body, r->body_len, &r->m) == 0);
	r->m.src = m->src;
	r->m.via = m->via;
	r->m.id = m->id;
	r->arrival = ++h->arrivals;
	r->state = REQUEST_WAITING;
	DL_APPEND(h->waiting, r);
	h->requests++;
	return r;
}

/* What it touches may be changed by others again. */
static void changes_end(struct request *r)
{
	for (unsigned i = 0; i < r->touches; i++) {
		CHECK(r->touched[i]->changes > 0);
		r->touched[i]->changes--;
	}
}

static void request_free(struct hint *h, struct request *r)
{
	CHECK(h->requests > 0);
	if (r->state != REQUEST_WAITING) {
		changes_end(r);
		CHECK(!room_grows(&r->m) || h->growing_bytes >= r->body_len);
		if (room_grows(&r->m))
			h->growing_bytes -= r->body_len;
	}
	lease_release_claims(h, r);
	if (r->keyed)
		HASH_DELETE(hh_slot, h->by_slot, r);
	if (r->index)
		HASH_DELETE(hh_index, h->by_index, r);
	DL_DELETE(*list_of(h, r), r);
	h->requests--;
	mem_free(r->body);
	mem_free(r);
}

void request_finish(struct hint *h, struct request *r, struct msg *reply)
{
	bool change = msg_is_change(r->m.type);

	if (reply && reply->type && !r->internal)
		relay_reply(h, reply, &r->m);
	if (r->order)
		order_applied(h, r->order, (enum status)reply->r_status.status);
	request_free(h, r);
	h->dirty |= change; /* no request waits for a query */
}

static void finish_status(struct hint *h, struct request *r, enum status status)
{
	struct msg m = {.type = r->m.type == MSG_TYPE_op_session ? MSG_TYPE_r_session
	                                                         : MSG_TYPE_r_status};

	m.r_status = (struct msg_r_status){(uint16_t)status, r->m.request.session,
	                                   r->m.request.slot, r->m.request.seq};
	request_finish(h, r, &m);
}

void requests_drop(struct hint *h, bool tell)
{
	while (h->waiting && tell)
		finish_status(h, h->waiting, STATUS_NOT_LEADER);
	while (h->waiting)
		request_free(h, h->waiting);
	/* Only the new leader knows whether these happen. Their sessions will ask it. */
	while (h->submitting)
		request_free(h, h->submitting);
	while (h->proposed)
		request_free(h, h->proposed);
}

/* --- arrival --- */

/* A query has no slot, and keeps its id when it is repeated. */
static struct slot_key key_of(const struct msg *m)
{
	return (struct slot_key){m->request.session, msg_is_query(m->type) ? m->id | (uint64_t)1 << 63
	                                                                         : m->request.slot};
}

/* True if the request repeats one that is waiting. The answer then goes to the newer copy. */
static bool join_earlier(struct hint *h, const struct msg *m)
{
	struct slot_key key = key_of(m);
	struct request *old;

	HASH_FIND(hh_slot, h->by_slot, &key, sizeof(key), old);
	if (!old)
		return false;
	if (old->m.request.seq == m->request.seq) {
		old->m.src = m->src;
		old->m.via = m->via;
		old->m.id = m->id;
		return true;
	}
	if (old->m.request.seq > m->request.seq)
		return true; /* a late copy of a request that was answered long ago */
	HASH_DELETE(hh_slot, h->by_slot, old);
	old->keyed = false;
	return false;
}

/* True if the session asks about a file that it holds, even if it does not know that it does. */
static bool from_holder(struct hint *h, const struct msg *m)
{
	uint64_t ino = m->type == MSG_TYPE_op_lease ? m->op_lease.ino
	             : m->type == MSG_TYPE_op_setattr ? m->op_setattr.ino : 0;
	struct catalog_inode i;

	return ino && catalog_inode(h->catalog, ino, &i) && i.holder == m->request.session;
}

/* Requests that many others may wait for are accepted even when others take all places. So are changes that
 * were made already: a sender that missed the answer may hold, without knowing it, what others wait for. */
static bool others_wait_for(struct hint *h, const struct msg *m)
{
	return m->type == MSG_TYPE_op_session || m->type == MSG_TYPE_op_release ||
	       m->type == MSG_TYPE_op_releases || m->type == MSG_TYPE_op_reclaim ||
	       m->type == MSG_TYPE_op_use || m->type == MSG_TYPE_op_creates || m->type == MSG_TYPE_q_map ||
	       from_holder(h, m) || (msg_is_change(m->type) && catalog_repeated(h->catalog, m, &h->scratch));
}

static bool has_place(struct hint *h, const struct msg *m)
{
	unsigned max = h->config.requests_max;

	return h->requests < max || (h->requests < 2 * max && others_wait_for(h, m));
}

void requests_arrive(struct hint *h, const struct msg *m)
{
	struct request *r;
	struct msg refusal = {.type = MSG_TYPE_r_status};

	refusal.r_status = (struct msg_r_status){STATUS_INVALID, m->request.session,
	                                         m->request.slot, m->request.seq};
	if (!msg_from_server(m->type) || msg_body_bytes(m) > COMMAND_BYTES_MAX) {
		relay_reply(h, &refusal, m);
		return;
	}
	if (!level_admits(h, m) || (m->type != MSG_TYPE_op_session && join_earlier(h, m)))
		return;
	if (!has_place(h, m)) {
		/* Dropped without an answer, so that it will be repeated. If the sender were told that it was
		 * refused, a late copy of the request could still be carried out. */
		refusal.r_status.status = STATUS_BUSY;
		if (PLANTED(HINT_BUG_REFUSES_UNLOGGED))
			relay_reply(h, &refusal, m);
		return;
	}
	follow_count(h, m);
	r = request_new(h, m);
	if (m->type != MSG_TYPE_op_session) {
		r->key = key_of(m);
		r->keyed = true;
		HASH_ADD(hh_slot, h->by_slot, key, sizeof(r->key), r);
	}
	r->commit = voter_commit(h->voter);
	h->news = true;
}

/* True if this server was certainly the leader when the request arrived, and has applied everything committed
 * until then. */
bool request_confirmed(struct hint *h, struct request *r)
{
	if (!r->round) {
		r->round = read_index_join(&h->reads);
		r->commit = voter_commit(h->voter);
	}
	r->unconfirmed = h->reads.confirmed < r->round || catalog_applied(h->catalog) < r->commit;
	return !r->unconfirmed;
}

/* --- what a change waits for --- */

static uint64_t name_hash(uint64_t dir, struct span name)
{
	uint64_t x = 0xcbf29ce484222325u ^ dir;

	for (uint32_t i = 0; i < name.len; i++)
		x = (x ^ name.p[i]) * 0x100000001b3u;
	return x ? x : 1;
}

static void find_names(struct request *r)
{
	const struct msg *m = &r->m;

	r->names = 0;
	if (m->type == MSG_TYPE_op_create) {
		if (m->op_create.name.len > 0)
			r->name[r->names++] = name_hash(m->op_create.dir, m->op_create.name);
	} else if (m->type == MSG_TYPE_op_link) {
		r->name[r->names++] = name_hash(m->op_link.dir, m->op_link.name);
	} else if (m->type == MSG_TYPE_op_unlink) {
		r->name[r->names++] = name_hash(m->op_unlink.dir, m->op_unlink.name);
	} else if (m->type == MSG_TYPE_op_rename) {
		r->name[r->names++] = name_hash(m->op_rename.dir, m->op_rename.name);
		r->name[r->names++] = name_hash(m->op_rename.new_dir, m->op_rename.new_name);
	}
}

/* True for a directory that only gains or loses an entry: changes of other names in it can run at the same
 * time. */
static bool is_parent(const struct msg *m, uint64_t ino)
{
	switch ((unsigned)m->type) {
	case MSG_TYPE_op_create:
		return ino == m->op_create.dir;
	case MSG_TYPE_op_link:
		return ino == m->op_link.dir;
	case MSG_TYPE_op_unlink:
		return ino == m->op_unlink.dir;
	case MSG_TYPE_op_rename:
		return ino == m->op_rename.dir || ino == m->op_rename.new_dir;
	default:
		return false;
	}
}

static bool collides(const struct request *a, const struct request *b)
{
	for (unsigned i = 0; i < a->names; i++)
		for (unsigned j = 0; j < b->names; j++)
			if (a->name[i] == b->name[j])
				return true;
	for (unsigned i = 0; i < a->touches; i++)
		for (unsigned j = 0; j < b->touches; j++)
			if (a->touch[i].ino == b->touch[j].ino &&
			    !(is_parent(&a->m, a->touch[i].ino) && is_parent(&b->m, a->touch[i].ino)))
				return true;
	return false;
}

/* A change that is not applied yet may alter which leases this one has to recall. */
static bool in_flight_collides(struct hint *h, const struct request *r)
{
	struct request *o;
	bool any = false;

	for (unsigned i = 0; i < r->touches; i++)
		any |= r->touched[i]->changes > 0;
	if (!any)
		return false;
	DL_FOREACH(h->submitting, o)
		if (collides(r, o))
			return true;
	DL_FOREACH(h->proposed, o)
		if (collides(r, o))
			return true;
	return false;
}

/* In a busy directory there is always a change of some entry under way. A change of the directory itself
 * would wait for ever if later ones did not wait for it. op_hold makes nobody wait. */
static void claim_changing(struct request *r)
{
	for (unsigned i = 0; i < r->touches && r->m.type != MSG_TYPE_op_hold; i++) {
		struct ilease *il = r->touched[i];

		if (il->changes && !is_parent(&r->m, il->ino) &&
		    (!il->claim || il->claim->arrival > r->arrival))
			il->claim = r;
	}
}

static void find_touches(struct hint *h, struct request *r)
{
	unsigned i = 0;

	lease_release_claims(h, r);
	r->touches = catalog_touches(h->catalog, &r->m, r->touch);
	find_names(r);
	if (r->m.type != MSG_TYPE_op_lease)
		return;
	while (i < r->touches && r->touch[i].ino != r->m.op_lease.ino)
		i++;
	if (i == r->touches)
		r->touch[r->touches++] = (struct catalog_touch){.ino = r->m.op_lease.ino};
	/* a writer also changes size and times, without asking */
	if (r->touch[i].what & RECALL_DATA)
		r->touch[i].what |= RECALL_META;
}

/* --- the shared lease that needs no log entry --- */

static bool shared_suffices(struct hint *h, const struct request *r, struct catalog_inode *i)
{
	const struct msg_op_lease *op = &r->m.op_lease;

	return r->m.type == MSG_TYPE_op_lease && op->mode == LEASE_SHARED &&
	       catalog_inode(h->catalog, op->ino, i) && S_ISREG(i->fields.mode) && !i->holder &&
	       !i->unclean && op->above <= i->fields.epoch;
}

/* True for a copy of a request that was answered without the log. Its session has long gone on, or repeats it
 * because the answer was lost. What was granted then may not be available any more, and an exclusive lease
 * would be one that nobody knows about. */
static bool was_unlogged(struct hint *h, const struct request *r)
{
	const struct sess *s = sess_find(h, r->m.request.session);

	return r->m.type == MSG_TYPE_op_lease && s && s->unlogged && r->key.slot < CATALOG_SLOTS &&
	       r->m.request.seq <= s->unlogged[r->key.slot];
}

static void note_unlogged(struct sess *s, const struct request *r)
{
	if (r->key.slot >= CATALOG_SLOTS)
		return;
	if (!s->unlogged)
		s->unlogged = mem_new_array(CATALOG_SLOTS, sizeof(*s->unlogged));
	s->unlogged[r->key.slot] = MAX(s->unlogged[r->key.slot], r->m.request.seq);
}

static void grant_shared(struct hint *h, struct request *r, const struct catalog_inode *i)
{
	struct sess *s = sess_find(h, r->m.request.session);
	struct msg m = {.type = MSG_TYPE_r_lease};
	struct msg_r_lease *l = &m.r_lease;
	struct stale_map stale;
	uint8_t *runs;
	size_t len;

	if (!s || !lease_grant(h, s, i->fields.ino, RECALL_DATA)) {
		finish_status(h, r, STATUS_BUSY);
		return;
	}
	note_unlogged(s, r);
	s->granted_via = r->m.via;
	stale_init(&stale);
	(void)catalog_stale(h->catalog, i->fields.ino, &stale);
	len = stale_encoded_bytes(&stale);
	runs = mem_new(len + 1);
	stale_encode(&stale, runs);
	*l = (struct msg_r_lease){.status = STATUS_OK, .session = r->m.request.session,
	                          .slot = r->m.request.slot, .seq = r->m.request.seq,
	                          .granted = LEASE_SHARED, .grant = ++h->next_id,
	                          .stale = {runs, (uint32_t)len}};
#define u8(name) l->name = i->fields.name;
#define u16(name) l->name = i->fields.name;
#define u32(name) l->name = i->fields.name;
#define u64(name) l->name = i->fields.name;
#define X(kind, name, ...) kind(name)
	INODE_FIELDS(X)
#undef X
#undef u8
#undef u16
#undef u32
#undef u64
	request_finish(h, r, &m);
	mem_free(runs);
	stale_fini(&stale);
}

/* --- proposing --- */

/* Requests that wait for this lease need not wait until the release is applied. */
static void note_release(struct hint *h, const struct msg *m)
{
	struct ilease *il;

	HASH_FIND(hh, h->ileases, &m->op_release.ino, sizeof(m->op_release.ino), il);
	if (!il || m->op_release.to != LEASE_NONE)
		return;
	il->releasing = m->op_release.session;
	h->dirty = true;
}

static void each_release(struct hint *h, const struct msg *m, void (*f)(struct hint *h, const struct msg *m))
{
	struct cursor c = {m->op_releases.files.p, m->op_releases.files.len, false};
	struct msg one;

	if (m->type == MSG_TYPE_op_release)
		f(h, m);
	while (m->type == MSG_TYPE_op_releases && release_take(&c, m->op_releases.session, &one))
		f(h, &one);
}

/* The release was applied, or refused: then its holder has to be asked again. */
static void release_over(struct hint *h, const struct msg *m)
{
	struct ilease *il;

	HASH_FIND(hh, h->ileases, &m->op_release.ino, sizeof(m->op_release.ino), il);
	if (il && m->op_release.to == LEASE_NONE)
		il->releasing = 0;
	repairs_over(h, m->op_release.ino);
}

static void propose(struct hint *h, struct request *r)
{
	each_release(h, &r->m, note_release);
	move_to(h, r, REQUEST_SUBMITTING);
	if (room_grows(&r->m))
		h->growing_bytes += r->body_len;
	for (unsigned i = 0; i < r->touches; i++)
		r->touched[i]->changes++;
}

struct request *requests_internal(struct hint *h, const struct msg *op)
{
	struct msg m = *op;
	struct request *r;

	if (!m.level)
		m.level = (uint8_t)catalog_level(h->catalog);
	r = request_new(h, &m);
	r->internal = true;
	propose(h, r);
	return r;
}

/* A refusal that might be different a moment later goes through the log, in the request's slot. Otherwise a
 * late copy of the request could be carried out after its sender was told that it was refused. */
static void refuse(struct hint *h, struct request *r, enum status status)
{
	const struct msg_request head = r->m.request;

	if (PLANTED(HINT_BUG_REFUSES_UNLOGGED)) {
		finish_status(h, r, status);
		return;
	}
	lease_release_claims(h, r);
	r->touches = 0;
	r->m.type = MSG_TYPE_op_refused;
	r->m.op_refused = (struct msg_op_refused){head.session, head.slot, head.seq, (uint16_t)status};
	mem_free(r->body);
	r->body_len = msg_body_bytes(&r->m);
	r->body = mem_new(r->body_len);
	msg_encode_body(&r->m, r->body);
	propose(h, r);
}

/* 0: go on; otherwise the status to answer with; -EAGAIN: wait. */
static int check_session(struct hint *h, struct request *r)
{
	struct catalog_session c;

	if (r->m.type == MSG_TYPE_op_session)
		return registering_check(h, r);
	if (!catalog_session(h->catalog, r->m.request.session, &c) || c.server != r->m.src ||
	    !sess_find(h, c.id))
		return request_confirmed(h, r) ? STATUS_NO_SESSION : -EAGAIN;
	return sess_find(h, c.id)->ending || timeline_holds_back(h, c.id) ? -EAGAIN : 0;
}

/* True for a move of a file whose holder is absent and may come back (reclaim_grace.c): it has to find the file
 * unchanged. */
static bool moves_absent(struct hint *h, const struct request *r)
{
	struct catalog_inode i;
	const struct sess *s;

	if (r->m.type != MSG_TYPE_op_move || !catalog_inode(h->catalog, r->m.op_move.ino, &i) || !i.holder)
		return false;
	s = sess_find(h, i.holder);
	return !s || s->ending || sess_lapsed(h, s);
}

/* True if others use the directory or wait for it: then nobody can have it for itself. */
static bool holds_shared(struct hint *h, const struct request *r)
{
	session_id_t mine = r->m.request.session;
	struct catalog_inode i;

	if (r->m.type != MSG_TYPE_op_hold)
		return false;
	if (catalog_inode(h->catalog, r->m.op_hold.ino, &i) && i.holder && i.holder != mine)
		return true;
	return lease_others(h, r->m.op_hold.ino, mine);
}

static void run_change(struct hint *h, struct request *r)
{
	struct catalog_inode inode;
	int rc = check_session(h, r);
	bool shared;

	if (rc == -EAGAIN)
		return;
	if (rc) {
		finish_status(h, r, (enum status)rc);
		return;
	}
	if (r->m.type != MSG_TYPE_op_session && catalog_repeated(h->catalog, &r->m, &h->scratch)) {
		request_finish(h, r, &h->scratch.m);
		return;
	}
	if (room_refuses(h, &r->m)) {
		refuse(h, r, STATUS_NO_SPACE);
		return;
	}
	if (room_waits(h, &r->m))
		return;
	if (moves_absent(h, r) || holds_shared(h, r)) {
		refuse(h, r, STATUS_BUSY);
		return;
	}
	find_touches(h, r);
	shared = shared_suffices(h, r, &inode);
	if (!lease_clear_for(h, r, !shared || PLANTED(HINT_BUG_GRACE_FOR_ALL)))
		return;
	if (in_flight_collides(h, r)) {
		claim_changing(r);
		return;
	}
	if (lock_waits_for_end(h, &r->m))
		return;
	if (shared) {
		if (!parting_lapses(h) && (request_at_once(h, r) || request_confirmed(h, r)))
			grant_shared(h, r, &inode);
		return;
	}
	if (was_unlogged(h, r)) {
		finish_status(h, r, STATUS_BUSY);
		return;
	}
	propose(h, r);
}

/* Thousands of requests may wait for a dead holder, or for readers of an earlier leader. Looking at all of
 * them for each new request would keep the leader busy for seconds. */
void requests_run(struct hint *h)
{
	struct request *r, *tmp;

	while ((h->dirty || h->news) && h->ready) {
		const bool all = h->dirty;

		h->dirty = h->news = false;
		DL_FOREACH_SAFE(h->waiting, r, tmp) {
			if (!all && r->looked_at && !r->unconfirmed)
				continue;
			if (msg_is_query(r->m.type)) {
				turn_query(h, r);
			} else {
				r->looked_at = true;
				run_change(h, r);
			}
		}
	}
}

void requests_submit(struct hint *h)
{
	struct span command[SUBMIT_MAX];
	struct request *r, *tmp;
	uint64_t index;
	unsigned n = 0;

	if (!h->submitting)
		return;
	DL_FOREACH(h->submitting, r) {
		if (n == SUBMIT_MAX)
			break;
		command[n++] = (struct span){r->body, (uint32_t)r->body_len};
	}
	index = voter_submit(h->voter, n, command);
	if (!index) {
		hint_wake(h, hint_now(h) + 10 * NSEC_MSEC); /* leadership is being handed over */
		return;
	}
	DL_FOREACH_SAFE(h->submitting, r, tmp) {
		if (n-- == 0) {
			requests_submit(h);
			return;
		}
		move_to(h, r, REQUEST_PROPOSED);
		r->index = index++;
		HASH_ADD(hh_index, h->by_index, index, sizeof(r->index), r);
	}
}

/* --- applied --- */

/* The one directory in which the change added, removed or replaced an entry; 0: none, or two. */
static uint64_t changed_dir(const struct msg *op)
{
	switch ((unsigned)op->type) {
	case MSG_TYPE_op_create:
		return op->op_create.name.len > 0 ? op->op_create.dir : 0;
	case MSG_TYPE_op_link:
		return op->op_link.dir;
	case MSG_TYPE_op_unlink:
		return op->op_unlink.dir;
	case MSG_TYPE_op_rename:
		return op->op_rename.dir == op->op_rename.new_dir ? op->op_rename.dir : 0;
	default:
		return 0;
	}
}

/* The sender of such a change will ask for the directory's attributes next. */
static void grant_dir(struct hint *h, struct sess *s, const struct msg *op, struct msg_r_inode *r)
{
	uint64_t dir = changed_dir(op);
	struct catalog_inode i;

	if (!dir || !lease_may_grant(h, s, dir) || !catalog_inode(h->catalog, dir, &i) ||
	    !lease_grant(h, s, dir, RECALL_META))
		return;
	r->dir_meta = 1;
	r->dir_nlink = i.fields.nlink;
	r->dir_size = i.fields.size;
	r->dir_mtime = i.fields.mtime;
	r->dir_ctime = i.fields.ctime;
}

/* Whoever created the files knew only an older map. The search for files that have to move did not see them,
 * so it has to start again. */
static void look_for_moves(struct hint *h, const struct msg_op_creates *op)
{
	struct cursor c = {op->files.p, op->files.len, false};
	struct new_file f = {0};
	struct catalog_inode i;

	while (new_file_take(&c, &f) && !S_ISREG(f.mode))
		;
	if (!S_ISREG(f.mode) || !catalog_inode(h->catalog, f.ino, &i) ||
	    i.fields.map == catalog_map(h->catalog)->version)
		return;
	moves_reset(h);
	hint_wake(h, hint_now(h));
}

/* Grants META on the new files: their creator has cached them all along, and nobody else knows them. */
static void grant_new(struct hint *h, struct sess *s, const struct msg_op_creates *op, struct msg_r_hold *r)
{
	struct cursor c = {op->files.p, op->files.len, false};
	struct new_file f;

	r->meta = 1;
	while (new_file_take(&c, &f))
		if (new_file_made(&f))
			r->meta &= lease_may_grant(h, s, f.ino) && lease_grant(h, s, f.ino, RECALL_META);
}

/* Grants what comes with the reply, beyond what the catalog itself decided. */
static void grant_with_reply(struct hint *h, const struct msg *op, struct msg *reply)
{
	struct sess *s = sess_find(h, op->request.session);
	bool ok = reply->type && reply->r_status.status == STATUS_OK;

	if (!s || !ok)
		return;
	if (op->type == MSG_TYPE_op_release && op->op_release.to == LEASE_SHARED)
		lease_granted(h, s, op->op_release.ino, RECALL_DATA);
	if (reply->type == MSG_TYPE_r_lease && reply->r_lease.granted == LEASE_SHARED) {
		lease_granted(h, s, reply->r_lease.ino, RECALL_DATA);
		reply->r_lease.grant = ++h->next_id;
	}
	if (reply->type == MSG_TYPE_r_lease && reply->r_lease.granted == LEASE_EXCLUSIVE)
		lease_exclusive_granted(h, s, reply->r_lease.ino);
	if ((op->type == MSG_TYPE_op_create || op->type == MSG_TYPE_op_setattr ||
	     op->type == MSG_TYPE_op_link) && lease_may_grant(h, s, reply->r_inode.ino)) {
		struct catalog_inode i;

		if (catalog_inode(h->catalog, reply->r_inode.ino, &i) &&
		    (!i.holder || i.holder == s->id) && !i.unclean)
			reply->r_inode.meta = lease_grant(h, s, i.fields.ino, RECALL_META);
	}
	if (op->type == MSG_TYPE_op_creates && reply->type == MSG_TYPE_r_hold)
		grant_new(h, s, &op->op_creates, &reply->r_hold);
	if (reply->type == MSG_TYPE_r_inode)
		grant_dir(h, s, op, &reply->r_inode);
}

/* The map by which the change places a file that may have to move further; 0: none. A file without a name
 * does not move. */
static uint64_t placed_by(const struct msg *op, const struct msg *reply)
{
	if (op->type == MSG_TYPE_op_release)
		return op->op_release.map;
	if (op->type == MSG_TYPE_op_move)
		return op->op_move.map;
	return op->type == MSG_TYPE_op_link && reply->r_status.status == STATUS_OK && reply->r_inode.nlink == 1
	               ? reply->r_inode.map : 0;
}

void requests_applied(struct hint *h, uint64_t index, const struct msg *op,
                      struct catalog_reply *reply)
{
	struct request *r;
	struct msg_r_session *given = &reply->m.r_session;

	if (op->type == MSG_TYPE_op_session && reply->m.type == MSG_TYPE_r_session &&
	    given->status == STATUS_OK)
		sess_add(h, given->given, op->op_session.server, op->op_session.kind);
	if (op->type == MSG_TYPE_op_shown)
		shown_logged(h);
	each_release(h, op, release_over);
	if (placed_by(op, &reply->m))
		moves_placed(h, placed_by(op, &reply->m));
	if (op->type == MSG_TYPE_op_lock) {
		bool waits = op->op_lock.wait == LOCK_WAITS && reply->m.r_status.status == STATUS_AGAIN;

		if (!waits)
			lock_wait_forget(h, op->op_lock.session, op->op_lock.ino, op->op_lock.owner);
		else if (!lock_wait_add(h, op))
			reply->m.r_status.status = STATUS_DEADLOCK;
	}
	if (op->type == MSG_TYPE_op_creates)
		look_for_moves(h, &op->op_creates);
	HASH_FIND(hh_index, h->by_index, &index, sizeof(index), r);
	if (r) {
		/* its own change has to be over before it is granted anything */
		changes_end(r);
		lease_release_claims(h, r);
		r->touches = 0;
	}
	grant_with_reply(h, op, &reply->m);
	if (r)
		request_finish(h, r, &reply->m);
	h->dirty = true;
}
