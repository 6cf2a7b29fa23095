/* Questions, answered by the leader after the read index (trap A14: followers answer none). If nothing
 * stands against it, the answer brings a shared lease, so that the next question is answered from the
 * asker's cache. */
#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "common/base/trace.h"
#include "hint-server/catalog/leftovers.h"
#include "hint-server/quorum/requests/private.h"

#include <sys/stat.h>

#define ATTR_RESEND (100 * NSEC_MSEC)
#define ATTR_PAUSE (10 * NSEC_MSEC) /* the release is on its way: do not ask without a pause */

static bool is_file(const struct msg_r_inode *i)
{
	return S_ISREG(i->mode);
}

/* --- directories that one access server has for itself: it knows of files that the catalog does not, and may
 * have removed others --- */

/* Finds the directory that decides what is true of the inode: itself, or that in which a file got its last
 * name. Returns who has it for itself, or 0. */
static session_id_t hidden_by(struct hint *h, const struct catalog_inode *c, uint64_t *dir)
{
	struct catalog_inode d;

	*dir = S_ISDIR(c->fields.mode) ? c->fields.ino : c->parent;
	if (S_ISDIR(c->fields.mode))
		return c->holder;
	if (c->fields.nlink == 0 || !catalog_inode(h->catalog, c->parent, &d) || !S_ISDIR(d.fields.mode))
		return 0;
	return d.holder;
}

/* True if that is another session than the asker's. */
static bool hides(session_id_t by, session_id_t asker)
{
	return by && by != asker;
}

/* True if the session has the file's directory for itself, and nobody else knows the file's attributes, nor
 * will before the directory has been given back. */
static bool is_alone(struct hint *h, const struct sess *s, const struct catalog_inode *c, session_id_t by)
{
	return !S_ISDIR(c->fields.mode) && !c->unclean && !c->lost_by &&
	       hint_now(h) >= h->leader->leases.grace_until && by == s->id &&
	       !lease_others(h, c->fields.ino, s->id);
}

/* Grants META on what the reply shows, and DATA on a clean file that nobody writes. */
static void grant_inode(struct hint *h, struct request *r, struct msg_r_inode *i)
{
	struct sess *s = sess_find(h, i->session);
	struct catalog_inode c;
	bool lookup = r->m.type == MSG_TYPE_q_lookup;
	bool found = i->status == STATUS_OK;
	unsigned what = RECALL_META;
	session_id_t by = 0;
	uint64_t dir;

	if (!s || (!found && !(lookup && i->status == STATUS_NOT_FOUND)))
		return;
	if (lookup && !lease_may_grant(h, s, r->m.q_lookup.dir))
		return;
	if (found) {
		if (!lease_may_grant(h, s, i->ino) || !catalog_inode(h->catalog, i->ino, &c))
			return;
		by = hidden_by(h, &c, &dir);
		if ((is_file(i) && c.unclean) || (c.holder && c.holder != s->id) || hides(by, s->id))
			return;
		if (is_file(i) && !c.holder && !(i->state & INODE_STALE))
			what |= RECALL_DATA;
		if (!lease_grant(h, s, i->ino, what))
			return;
	}
	if (lookup && !lease_grant(h, s, r->m.q_lookup.dir, RECALL_META))
		return;
	i->meta = found && is_alone(h, s, &c, by) ? META_ALONE : 1;
	i->parent = found ? c.parent : 0;
	if (what & RECALL_DATA)
		i->lease = LEASE_SHARED;
}

static void grant_dirents(struct hint *h, struct request *r, struct msg_r_dirents *d)
{
	struct sess *s = sess_find(h, d->session);

	if (d->status == STATUS_OK && lease_may_grant(h, s, r->m.q_readdir.dir) &&
	    lease_grant(h, s, r->m.q_readdir.dir, RECALL_META))
		d->meta = 1;
}

/* The holder of a file changes size and times, and may clear capabilities. All other attributes change in the
 * catalog, which recalls the lease. Kernels cache an ACL until they are told otherwise, and libvirt asks for
 * the SELinux label of each image. */
static bool holder_may_change(const struct msg *m, const struct catalog_inode *i)
{
	static const char caps[] = "security.capability";
	const struct span *name = &m->q_getxattr.name;

	return m->type == MSG_TYPE_q_listxattr || !S_ISREG(i->fields.mode) ||
	       (name->len == sizeof(caps) - 1 && memcmp(name->p, caps, sizeof(caps) - 1) == 0);
}

/* Grants META on extended attributes, or on the fact that there is none of that name. Not if a holder may
 * change them by itself. */
static void grant_bytes(struct hint *h, struct request *r, struct msg_r_bytes *b)
{
	struct sess *s = sess_find(h, b->session);
	uint64_t ino = r->m.q_getxattr.ino;
	struct catalog_inode c;

	if (r->m.type != MSG_TYPE_q_getxattr && r->m.type != MSG_TYPE_q_listxattr)
		return;
	if ((b->status == STATUS_OK || b->status == STATUS_NO_ATTR) && lease_may_grant(h, s, ino) &&
	    catalog_inode(h->catalog, ino, &c) &&
	    (!c.holder || c.holder == s->id || !holder_may_change(&r->m, &c)) &&
	    lease_grant(h, s, ino, RECALL_META))
		b->meta = 1;
}

/* --- attributes of a file that somebody writes (trap B10) --- */

static void ask_holder(struct hint *h, struct request *r, const struct sess *holder, uint64_t ino)
{
	struct msg m = {.type = MSG_TYPE_holder_attr, .dst = holder->server};

	if (hint_now(h) < r->attr_resend_at) {
		hint_wake(h, r->attr_resend_at);
		return;
	}
	if (!r->attr_id)
		r->attr_id = hint_new_id(h);
	if (!r->attr_since)
		r->attr_since = hint_now(h);
	/* The holder flushes before it answers. If it cannot, it is recalled, as for a reader (trap B3). */
	if (hint_now(h) >= r->attr_since + h->node.session_timeout)
		lease_ask_back(h, ino, holder->id);
	r->attr_resend_at = hint_now(h) + ATTR_RESEND;
	hint_wake(h, r->attr_resend_at);
	m.holder_attr = (struct msg_holder_attr){ino, r->attr_id};
	relay_send(h, &m);
}

/* The holder's session, if it is alive. NULL: it has ended or is about to, and requests can go on soon. */
static struct sess *holder_lives(struct hint *h, session_id_t id)
{
	struct sess *s = sess_find(h, id);

	if (!s || s->ending)
		return NULL;
	if (sess_lapsed(h, s)) {
		sess_end(h, s);
		return NULL;
	}
	hint_wake(h, s->deadline);
	return s;
}

/* The asker is the holder, perhaps without knowing it yet. The catalog's attributes are older than its lease,
 * and may be older than what a dead holder flushed before. So they must not look like the holder's own. */
static void holder_knows(const struct hint *h, struct msg_r_inode *i)
{
	struct catalog_inode c;

	if (i->status == STATUS_OK && is_file(i) && catalog_inode(h->catalog, i->ino, &c) &&
	    c.holder == i->session)
		i->state &= (uint8_t)~INODE_HELD;
}

/* --- passive questions, which leave an absent writer its session and its epoch (trap A9) --- */

bool writer_is_absent(struct hint *h, uint64_t ino, session_id_t asker)
{
	struct catalog_inode c;
	const struct sess *s;

	if (!catalog_inode(h->catalog, ino, &c) || !is_file(&c.fields) || c.holder == asker)
		return false;
	if (!c.holder)
		return c.unclean;
	s = sess_find(h, c.holder);
	return s && sess_lapsed(h, s);
}

/* True if `found`, which had the catalog's answer, is ready to be sent. It grants no lease. */
static bool answers_passively(struct hint *h, const struct msg *q, struct catalog_reply *found)
{
	const bool lookup = q->type == MSG_TYPE_q_lookup;
	struct msg_r_inode *i = &found->m.r_inode;

	if (found->m.type != MSG_TYPE_r_inode || !(lookup ? q->q_lookup.passive : q->q_inode.passive) ||
	    i->status != STATUS_OK || !writer_is_absent(h, i->ino, i->session))
		return false;
	if (!lookup)
		return catalog_query_passive(h->catalog, q, found);
	i->state &= (uint8_t)~INODE_HELD;
	return true;
}

/* --- q_inodes: attributes of a directory's entries, those that come with a lease --- */

/* The asker will want the attributes of these files next, one after the other. A holder that has closed such
 * a file gives it back when it is asked for attributes. So all holders are asked now, without waiting for
 * answers. */
static void ask_ahead(struct hint *h, const struct msg_r_inode *i)
{
	struct msg m = {.type = MSG_TYPE_holder_attr};
	struct catalog_inode c;
	struct sess *holder;

	if (!is_file(i) || !catalog_inode(h->catalog, i->ino, &c) || !c.holder || c.holder == i->session)
		return;
	holder = sess_find(h, c.holder);
	if (!holder || holder->ending || sess_lapsed(h, holder)) /* a listing ends no session (trap S12) */
		return;
	m.dst = holder->server;
	m.holder_attr = (struct msg_holder_attr){i->ino, 0};
	relay_send(h, &m);
}

/* Grants the asker a lease on what the catalog knows about a file that somebody else writes, and names the
 * holder, whom it can then ask directly for size and times. False: no lease can be granted. */
static bool names_holder(struct hint *h, const struct request *r, const struct sess *holder,
                         struct msg_r_inode *i)
{
	struct sess *s = sess_find(h, i->session);
	uint64_t dir = r->m.type == MSG_TYPE_q_lookup ? r->m.q_lookup.dir : i->ino;

	if (!lease_may_grant(h, s, i->ino) || !lease_may_grant(h, s, dir) ||
	    !lease_grant(h, s, i->ino, RECALL_META) || !lease_grant(h, s, dir, RECALL_META))
		return false;
	i->meta = 1;
	i->holder = holder->server;
	return true;
}

/* After a lookup the asker will want the attributes. The holder is only asked whether it still needs the
 * file. */
static bool lookup_names_holder(struct hint *h, const struct request *r, struct msg_r_inode *i)
{
	struct catalog_inode c;
	const struct sess *holder;

	if (r->m.type != MSG_TYPE_q_lookup || i->status != STATUS_OK || !is_file(i) ||
	    !catalog_inode(h->catalog, i->ino, &c) || !c.holder || c.holder == i->session)
		return false;
	holder = holder_lives(h, c.holder);
	if (!holder || !names_holder(h, r, holder, i))
		return false;
	i->meta = META_SIZE_AFAR;
	ask_ahead(h, i);
	return true;
}

static bool inode_leased(struct hint *h, struct request *r, uint64_t ino, struct msg *out)
{
	struct catalog_reply *found = &h->requests.scratch;
	struct msg q = r->m;

	q.type = MSG_TYPE_q_inode;
	q.q_inode.ino = ino;
	if (catalog_query(h->catalog, &q, found) || found->m.r_inode.status != STATUS_OK)
		return false;
	out->r_inode = found->m.r_inode;
	holder_knows(h, &out->r_inode);
	grant_inode(h, r, &out->r_inode);
	if (!out->r_inode.meta)
		ask_ahead(h, &out->r_inode);
	return out->r_inode.meta;
}

static void answer_inodes(struct hint *h, struct request *r)
{
	const struct span inos = r->m.q_inodes.inos;
	/* The question may be older than the level, and than a clone that it names (trap S23). */
	const uint8_t level = r->m.level ? (uint8_t)MAX((unsigned)r->m.level, catalog_level(h->catalog)) : 0;
	struct msg reply = {.type = MSG_TYPE_r_bytes}, one = {.type = MSG_TYPE_r_inode, .level = level};
	size_t each = 2 + msg_body_bytes(&one);
	uint32_t n = MIN(inos.len / 8, (uint32_t)Q_INODES_MAX), used = 0;
	uint8_t *p = mem_new(n * each + 1);

	for (uint32_t k = 0; k < n; k++) {
		if (!inode_leased(h, r, get_u64le(inos.p + 8 * k), &one))
			continue;
		put_u16le(p + used, (uint16_t)(each - 2));
		msg_encode_body(&one, p + used + 2);
		used += (uint32_t)each;
	}
	reply.r_bytes = (struct msg_r_bytes){.status = STATUS_OK, .session = r->m.q_inodes.session,
	                                     .slot = r->m.q_inodes.slot, .seq = r->m.q_inodes.seq,
	                                     .bytes = {p, used}};
	request_finish(h, r, &reply);
	mem_free(p);
}

/* --- questions that wait --- */

/* True: the request waits until the directory's holder has given it back. */
static bool dir_waits(struct hint *h, const struct request *r, uint64_t ino)
{
	struct catalog_inode c;
	session_id_t by;
	uint64_t dir;

	if (!catalog_inode(h->catalog, ino, &c))
		return false;
	by = hidden_by(h, &c, &dir);
	if (!hides(by, r->m.request.session))
		return false;
	if (holder_lives(h, by))
		lease_ask_back(h, dir, by);
	return true;
}

/* Ends sessions of absent servers that could still enter such files, once they have been away for long
 * enough. */
static void end_makers(struct hint *h, struct span files)
{
	for (uint32_t at = 0; at + Q_FILES_BYTES <= files.len; at += Q_FILES_BYTES) {
		session_id_t id = catalog_id_owner(h->catalog, get_u64le(files.p + at));
		struct sess *s = id ? sess_find(h, id) : NULL;

		if (s && !s->ending && sess_lapsed(h, s) && reclaim_grace_over(h, id))
			sess_end(h, s);
	}
}

static bool question_waits(struct hint *h, const struct request *r)
{
	uint64_t ino;

	if (r->m.type == MSG_TYPE_q_lookup)
		return dir_waits(h, r, r->m.q_lookup.dir) ||
		       (catalog_lookup(h->catalog, r->m.q_lookup.dir, r->m.q_lookup.name, &ino) &&
		        dir_waits(h, r, ino));
	if (r->m.type == MSG_TYPE_q_readdir)
		return dir_waits(h, r, r->m.q_readdir.dir);
	if (r->m.type == MSG_TYPE_q_inode)
		return dir_waits(h, r, r->m.q_inode.ino);
	return lock_waits_for_end(h, &r->m);
}

/* True: the request waits for the holder's answer, or for its end. */
static bool holder_decides(struct hint *h, struct request *r, const struct msg_r_inode *i)
{
	struct catalog_inode c;
	struct sess *holder;

	if (i->status != STATUS_OK || !is_file(i) || !catalog_inode(h->catalog, i->ino, &c) ||
	    !c.holder || c.holder == i->session)
		return false;
	holder = holder_lives(h, c.holder);
	if (holder)
		ask_holder(h, r, holder, i->ino);
	return true;
}

void query_attr_reply(struct hint *h, const struct msg *m)
{
	struct catalog_reply *found = &h->requests.scratch;
	const struct msg_holder_attr_reply *a = &m->holder_attr_reply;
	struct request *r, *tmp;

	DL_FOREACH_SAFE(h->leader->requests.waiting, r, tmp) {
		struct msg_r_inode *i;
		struct catalog_inode c;
		const struct sess *s;

		if (!r->attr_id || r->attr_id != a->id)
			continue;
		if (a->status != STATUS_OK || catalog_query(h->catalog, &r->m, found) ||
		    found->m.type != MSG_TYPE_r_inode || found->m.r_inode.ino != a->ino ||
		    !catalog_inode(h->catalog, a->ino, &c) || !(s = sess_find(h, c.holder)) ||
		    s->server != m->src || question_waits(h, r)) {
			r->attr_id = 0; /* the state has changed, or will: start again */
			r->attr_resend_at = a->status == STATUS_OK ? 0 : hint_now(h) + ATTR_PAUSE;
			hint_retry(h, RETRY_ALL);
			return;
		}
		i = &found->m.r_inode;
		i->size = a->size;
		i->pages = a->pages;
		i->atime = a->atime;
		i->mtime = a->mtime;
		i->ctime = MAX(i->ctime, a->ctime);
		(void)names_holder(h, r, s, i);
		request_finish(h, r, &found->m);
		return;
	}
}

/* --- */

static bool session_known(struct hint *h, struct request *r)
{
	struct catalog_session c;
	session_id_t id = r->m.request.session;

	return catalog_session(h->catalog, id, &c) && c.server == r->m.src;
}

static bool job_answers(struct hint *h, const struct msg *q, struct msg *reply)
{
	if (q->type == MSG_TYPE_q_repair)
		repairs_answer(h, q, reply);
	else if (q->type == MSG_TYPE_q_move)
		moves_answer(h, q, reply);
	else if (q->type == MSG_TYPE_q_share)
		shares_answer(h, q, reply);
	else
		return false;
	return true;
}

static bool tell_space(struct hint *h, const struct msg_q_statfs *q, struct msg_r_statfs *r)
{
	const project_t member_of = sess_project(h, q->session);
	const project_t project = member_of ? member_of : file_project(q->ino);
	const struct map_rule rule = map_rule_of(catalog_map(h->catalog), project);

	if (!space_told(h, &rule, r))
		return false;
	if (project)
		space_of_project(h, project, r);
	if (catalog_level(h->catalog) >= LEVEL_STATFS_TRASH)
		r->trash = catalog_trash_sum(h->catalog, project).pages * PAGE_BYTES;
	return true;
}

static int ask_catalog(struct hint *h, const struct msg *q)
{
	if (q->type == MSG_TYPE_q_files && space_stops_moves(sess_find(h, q->q_files.session)))
		return catalog_query_files_of_full(h->catalog, q, &h->requests.scratch);
	return catalog_query(h->catalog, q, &h->requests.scratch);
}

bool query_run(struct hint *h, struct request *r)
{
	struct msg *reply = &h->requests.scratch.m;
	int rc;

	if (!lease_read_suffices(h, r) && !request_confirmed(h, r))
		return false;
	r->unconfirmed = false; /* also if it has waited for a round that it needs no more */
	if (!session_known(h, r)) {
		*reply = (struct msg){.type = MSG_TYPE_r_status};
		reply->r_status = (struct msg_r_status){STATUS_NO_SESSION, r->m.request.session,
		                                        r->m.request.slot, r->m.request.seq};
		request_finish(h, r, reply);
		return true;
	}
	if (request_strays(h, r)) {
		request_finish_status(h, r, STATUS_NOT_PERMITTED);
		return true;
	}
	if (timeline_holds_back(h, r->m.request.session))
		return false;
	if (job_answers(h, &r->m, reply)) {
		request_finish(h, r, reply);
		return true;
	}
	if (r->m.type == MSG_TYPE_q_inodes) {
		answer_inodes(h, r);
		return true;
	}
	if (r->m.type == MSG_TYPE_q_schedules) {
		schedules_answer(h, r);
		return true;
	}
	if (r->m.type == MSG_TYPE_q_last_known)
		return last_known_run(h, r);
	if (question_waits(h, r))
		return false;
	if (r->m.type == MSG_TYPE_q_durability)
		takeovers_asked(h, &r->m.q_durability);
	if (r->m.type == MSG_TYPE_q_files)
		end_makers(h, r->m.q_files.inos);
	rc = ask_catalog(h, &r->m);
	if (rc) {
		hint_fail(h, rc, "the catalog cannot be read");
		return false;
	}
	if (r->m.type == MSG_TYPE_q_files && reply->r_bytes.status == STATUS_OK)
		reply->r_bytes.bytes.len = deletions_keep_checked(
			h, (uint8_t *)(uintptr_t)reply->r_bytes.bytes.p, reply->r_bytes.bytes.len);
	if (answers_passively(h, &r->m, &h->requests.scratch)) {
		request_finish(h, r, reply);
		return true;
	}
	if (reply->type == MSG_TYPE_r_inode && !lookup_names_holder(h, r, &reply->r_inode)) {
		if (holder_decides(h, r, &reply->r_inode) ||
		    (reply->r_inode.status == STATUS_OK && dir_waits(h, r, reply->r_inode.ino)))
			return false;
		holder_knows(h, &reply->r_inode);
		grant_inode(h, r, &reply->r_inode);
	} else if (reply->type == MSG_TYPE_r_dirents) {
		grant_dirents(h, r, &reply->r_dirents);
	} else if (reply->type == MSG_TYPE_r_bytes) {
		grant_bytes(h, r, &reply->r_bytes);
	} else if (reply->type == MSG_TYPE_r_base) {
		base_grant(h, &reply->r_base);
	} else if (reply->type == MSG_TYPE_r_statfs && !tell_space(h, &r->m.q_statfs, &reply->r_statfs)) {
		return false;
	}
	request_finish(h, r, reply);
	return true;
}
