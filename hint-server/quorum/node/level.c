/* Every frame says which level its source knows, and a hint server of an older release erases that when it
 * relays one. So the leader never takes a server for newer than it is.
 *
 * The level rises by one log entry, when all hint servers and all servers with a live session know it. A server
 * that is away then is refused when it returns with the old release (common/net).
 *
 * A directory is always formatted at the oldest level: it may replace a voter's in a cluster that is still
 * there, and all voters have to start from the same catalog. A new cluster therefore raises its level by
 * itself, as far as its hint servers can follow, before it gives the first session. */
#include "common/base/hash.h"
#include "common/wire/catalog_requests.h"
#include "hint-server/quorum/state.h"

void level_follow(struct hint *h)
{
	levels_learn(&h->env->levels, catalog_level(h->catalog));
	h->env->compress = catalog_policy(h->catalog).compress;
}

bool level_admits(const struct hint *h, const struct msg *m)
{
	const unsigned level = catalog_level(h->catalog);

	if (m->knows && m->knows < level)
		return false;
	if (m->type == MSG_TYPE_op_session && m->op_session.applied && level < m->level)
		return true; /* it waits until the level has risen, or is refused and told why (timeline.c) */
	return !h->leader->elected || !msg_is_change(m->type) || m->level <= level;
}

/* Copies of a directory share all that is stored, but not the nanosecond in which they lead. */
uint64_t timeline_new_id(const struct hint *h)
{
	const uint64_t parts[] = {h->env->wall(h->env), (uint64_t)hint_now(h), h->config.server};

	return hash64(parts, sizeof(parts)) | 1;
}

struct msg level_raise(struct hint *h, unsigned level)
{
	struct msg op = {.type = MSG_TYPE_op_level, .level = (uint8_t)level};

	op.op_level = (struct msg_op_level){.slot = 0xffff, .level = op.level, .timeline = timeline_new_id(h)};
	h->leader->level_proposed = op.level;
	return op;
}

bool level_start_new(struct hint *h)
{
	unsigned level = h->env->levels.known;
	struct msg op;

	if (!h->leader->ready || !catalog_is_unused(h->catalog))
		return false;
	if (h->leader->level_proposed > catalog_level(h->catalog))
		return true;
	FOR_EACH_VOTER(h, v)
		if (v->knows && v->knows < level)
			level = v->knows;
	if (catalog_level(h->catalog) >= level)
		return false;
	op = level_raise(h, level);
	propose_own(h, &op);
	hint_wake(h, hint_now(h));
	return true;
}

/* --- servers that are too old --- */

void hint_too_old(struct hint *h, server_id_t server)
{
	unsigned at = 0;

	for (unsigned i = 0; i < LEVEL_REFUSED_MAX && h->node.too_old[at].server != server; i++)
		if (h->node.too_old[i].server == server || h->node.too_old[i].at < h->node.too_old[at].at)
			at = i;
	h->node.too_old[at].server = server;
	h->node.too_old[at].at = hint_now(h);
}
