/* Shared leases that this server can do without.
 *
 * The leader has room for a limited number of each session's. Somebody who walks through a large tree gets
 * 30,000 a second, so the leader asks about the oldest, a thousand at a time (quorum/leases/trim.c).
 * Those of inodes that nobody uses and of which the kernel believes nothing end here at once, as if they had
 * expired, and the answer names them. All others stay.
 *
 * An answer of the catalog that is still under way may grant a lease that was just given up. So the last
 * answers are kept, and count as recalls (revoked_since()). */
#include "access-server/volume/lease/machine.h"
#include "access-server/volume/names/deleg.h"

#define UNUSED_FOR NSEC_SEC /* a directory, after the last entry that was told has run out */

static bool give_up(struct volume *v, uint64_t ino)
{
	struct file *f = file_find(v, ino);
	struct node *n = node_find(v, ino);

	if (f && (!file_may_idle(f) || f->names.statahead || f->names.alone_in || file_believed(f)))
		return false;
	if (held_find(v, ino) || (n && (n->pins || v->now < n->believed_until + UNUSED_FOR)))
		return false;
	/* The kernel keeps an ACL until it is told, or until it checks a name that it knows. */
	if (f && f->engine.acl_cached)
		fronts_invalidate(v, ino, VOL_ATTRIBUTES_ONLY, 0);
	if (f)
		file_expire(f);
	if (n)
		node_drop(v, n);
	views_recalled(v, ino);
	return true;
}

void spare_check_arrived(struct volume *v, const struct msg *m)
{
	const struct span asked = m->spare_check.inos;
	struct msg answer = {.type = MSG_TYPE_spare_answer, .dst = SERVER_LEADER, .id = m->id};
	uint64_t *inos;
	uint8_t *bytes;
	uint32_t n = 0;

	if (m->spare_check.session != session_id(v->session))
		return;
	inos = mem_new_array(asked.len / 8 + 1, sizeof(*inos));
	bytes = mem_new(asked.len + 1);
	for (uint32_t at = 0; at + 8 <= asked.len && n < SPARE_CHECK_MAX; at += 8) {
		inos[n] = get_u64le(asked.p + at);
		put_u64le(bytes + 8 * (size_t)n, inos[n]);
		n += give_up(v, inos[n]);
	}
	answer.spare_answer.session = m->spare_check.session;
	answer.spare_answer.inos = (struct span){bytes, 8 * n};
	if (n > 0) {
		revoke_trimmed(v, inos, n);
		vol_send(v, &answer);
	} else {
		mem_free(inos);
	}
	mem_free(bytes);
}
