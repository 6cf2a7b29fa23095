/* Servers that register, on the leader: whether a process may take the place of the one that is known.
 *
 * The word of a dead process may come late, and shows no more than that of a new one. What tells them apart is
 * the session of the living one. So registrations of one server are judged one after the other: what is under
 * way may give it that session. */
#include "hint-server/quorum/requests/private.h"

static bool has_another(const struct request *list, const struct msg_op_session *op)
{
	const struct request *r;

	DL_FOREACH(list, r)
		if (r->m.type == MSG_TYPE_op_session && r->m.op_session.server == op->server &&
		    (r->m.op_session.boot != op->boot || r->m.op_session.start != op->start))
			return true;
	return false;
}

/* True if the catalog is just taking up another process of this server, or other words of this one. */
static bool another_comes(const struct hint *h, const struct msg_op_session *op)
{
	return has_another(h->leader->requests.proposed, op);
}

/* True for what an access server said before it was told to come with a higher counter, and did. Taken up, it
 * would set the counter back: then a late word of a dead process could pass for the newest one, and the living
 * one would be refused for good. */
static bool said_before(struct hint *h, const struct msg_op_session *op)
{
	struct catalog_server known;

	return op->kind != SERVER_CORE && catalog_server(h->catalog, op->server, &known) &&
	       known.boot == op->boot && op->start < known.start;
}

/* True if another disk or directory is registered for this server, and has a live session. The new process
 * may run with a copy of the server's configuration. Or this is a late message of a new disk that was
 * replaced before it was registered. If it were accepted, the live process would be refused for good. A
 * genuine successor asks again, and the other session lapses soon. */
static bool other_disk_serves(struct hint *h, const struct msg_op_session *op)
{
	const struct sess *s = sessions_of_server(h, op->server);
	struct catalog_server known;

	if (!s || sess_lapsed(h, s) || !catalog_server(h->catalog, op->server, &known) ||
	    known.disk == op->disk || known.kind != op->kind ||
	    (op->kind != SERVER_CORE && (!known.disk || !op->disk)))
		return false;
	duplicates_add(h, op->server, op->disk, op->addr);
	return true;
}

/* True if a core server's disk shows less than that of the process which has a live session. It may be a late
 * message of a predecessor, or come from a copy of the disk. Logged, it would end the session of a disk that
 * serves. If the disk did go back, its process asks again, and the other session lapses soon. */
static bool later_process_serves(struct hint *h, const struct msg_op_session *op)
{
	const struct sess *s = sessions_of_server(h, op->server);

	return s && !sess_lapsed(h, s) && catalog_disk_went_back(h->catalog, op);
}

/* A disk that was reset to when it was new looks like a late message of a dead process, and is accepted only
 * if the server has no session. A lapsed session ends only when somebody needs what it has: here its
 * successor does. A late message arrives sooner than that, and only once. */
static bool ends_lapsed(struct hint *h, const struct msg_op_session *op)
{
	const struct sess *s = sessions_of_server(h, op->server);
	struct catalog_server known;

	if (op->kind != SERVER_CORE || op->start > 1 || !s ||
	    hint_now(h) < s->deadline + h->node.session_timeout ||
	    !catalog_server(h->catalog, op->server, &known) || known.boot == op->boot)
		return false;
	sess_end(h, sess_find(h, s->id));
	return true;
}

static int check_catalog(struct hint *h, struct request *r)
{
	const struct msg_op_session *op = &r->m.op_session;
	enum status why = timeline_judge_opening(h, op);

	if (why == STATUS_OK && r->m.level > catalog_level(h->catalog)) /* a level never falls */
		why = STATUS_OLDER_CATALOG;
	if (why == STATUS_OK) {
		r->unconfirmed = false;
		return 0;
	}
	if (!request_confirmed(h, r))
		return -EAGAIN;
	timeline_note_refused(h, op->server, op->kind, why);
	return (int)why;
}

int registration_check(struct hint *h, struct request *r)
{
	const struct msg_op_session *op = &r->m.op_session;
	int rc;

	if (op->server != r->m.src)
		return STATUS_INVALID;
	if (level_start_new(h) || another_comes(h, op))
		return -EAGAIN;
	rc = check_catalog(h, r);
	if (rc)
		return rc;
	if (said_before(h, op) || other_disk_serves(h, op) ||
	    (op->kind == SERVER_ACCESS && evidence_outvoted(h, op->server))) /* it would reclaim its files */
		return STATUS_BUSY;
	if (ends_lapsed(h, op))
		return -EAGAIN;
	return positions_went_back(h, op) || later_process_serves(h, op) ? STATUS_DISK : 0;
}
