/* Questions that the leader answers without first asking a majority whether it still leads. That saves a
 * round trip.
 *
 * It does so for as long as a shared lease would be valid that it granted when the last round began in
 * which a majority confirmed it. No later leader lets a change of names or attributes through before that
 * time is over (grace.c), so this leader's catalog is still the truth: it relies on it as a reader relies
 * on its cache. This is the leader lease of Raft, section 6.4.1 of Ongaro's dissertation, made of the
 * lease that exists already. (A leader that hands over as planned answers nothing more once it has said that
 * the next one need not wait: lease_drain.c.)
 *
 * Some things are not held up by that wait, and need a round all the same:
 * - a change that this leader has proposed and not seen applied: the next leader may have found it in its
 *   log and told its sender that it is done;
 * - what a holder gave back or made: size and times of a file that the asker holds, as far as is known
 *   here, and names and links in a directory that it has for itself;
 * - that a writer is absent: it may have returned to the next leader;
 * - sessions, locks, and anything about deleting for good. */
#include "common/base/bytes.h"
#include "hint-server/quorum/requests/private.h"

#include <sys/stat.h>

static bool undisturbed(struct hint *h, uint64_t ino)
{
	struct ilease *il = lease_find(h, ino);

	return !il || !il->changes;
}

/* An attribute that is missing here may have been set by the holder since. */
static bool tells_xattr(struct hint *h, uint64_t ino)
{
	struct catalog_inode c;

	return undisturbed(h, ino) && catalog_inode(h->catalog, ino, &c);
}

static bool tells_inode(struct hint *h, uint64_t ino, session_id_t asker)
{
	struct catalog_inode c, dir;

	if (!undisturbed(h, ino) || !catalog_inode(h->catalog, ino, &c) || c.holder == asker)
		return false;
	return S_ISDIR(c.fields.mode) || !catalog_inode(h->catalog, c.parent, &dir) || dir.holder != asker;
}

/* Which of them exist and can be leased is found out when they are answered. */
static bool tells_inodes(struct hint *h, struct span inos, session_id_t asker)
{
	struct catalog_inode c;

	for (uint32_t at = 0; at + 8 <= inos.len; at += 8) {
		uint64_t ino = get_u64le(inos.p + at);

		if (!undisturbed(h, ino) || (catalog_inode(h->catalog, ino, &c) && c.holder == asker))
			return false;
	}
	return true;
}

static bool tells(struct hint *h, const struct msg *q)
{
	session_id_t asker = q->request.session;
	uint64_t ino;

	switch ((unsigned)q->type) {
	case MSG_TYPE_q_lookup:
		return tells_inode(h, q->q_lookup.dir, asker) &&
		       (!catalog_lookup(h->catalog, q->q_lookup.dir, q->q_lookup.name, &ino) ||
		        tells_inode(h, ino, asker));
	case MSG_TYPE_q_inode:
		if (q->q_inode.passive && writer_is_absent(h, q->q_inode.ino, asker))
			return false;
		return tells_inode(h, q->q_inode.ino, asker);
	case MSG_TYPE_q_readdir:
		return tells_inode(h, q->q_readdir.dir, asker);
	case MSG_TYPE_q_getxattr:
		return tells_xattr(h, q->q_getxattr.ino);
	case MSG_TYPE_q_listxattr:
		return tells_xattr(h, q->q_listxattr.ino);
	case MSG_TYPE_q_inodes:
		return tells_inodes(h, q->q_inodes.inos, asker);
	case MSG_TYPE_q_readlink:
	case MSG_TYPE_op_lease: /* a shared one, if no change of the file is under way (change_run()) */
		return true;
	default:
		return false;
	}
}

bool lease_read_suffices(struct hint *h, const struct request *r)
{
	struct catalog_session c;

	return read_index_fresh(&h->leader->reads, hint_now(h) - h->node.shared_timeout) &&
	       catalog_applied(h->catalog) >= r->commit &&
	       catalog_session(h->catalog, r->m.request.session, &c) && c.server == r->m.src &&
	       tells(h, &r->m);
}
