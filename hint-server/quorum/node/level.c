/* Every frame says which level its source knows, and a hint server of an older release erases that when it
 * relays one. So the leader never takes a server for newer than it is.
 *
 * The level rises by one log entry, when all hint servers and all servers with a live session know it. A server
 * that is away then is refused when it returns with the old release (common/net).
 *
 * A directory is always formatted at the oldest level: it may replace a voter's in a cluster that is still
 * there, and all voters have to start from the same catalog. A new cluster therefore raises its level by
 * itself, before it gives the first session. */
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "common/wire/catalog_requests.h"
#include "hint-server/quorum/hint_private.h"

#define REFUSED_SHOWN_FOR (5 * NSEC_SEC) /* it connects again every second */

void level_follow(struct hint *h)
{
	levels_learn(&h->env->levels, catalog_level(h->catalog));
}

bool level_admits(const struct hint *h, const struct msg *m)
{
	const unsigned level = catalog_level(h->catalog);

	if (m->knows && m->knows < level)
		return false;
	if (m->type == MSG_TYPE_op_session && m->op_session.applied && level < LEVEL_TIMELINES)
		return true; /* it waits until the level has risen, or is refused and told why (timeline.c) */
	return !h->leader || !msg_is_change(m->type) || m->level <= level;
}

static void propose(struct hint *h)
{
	struct msg op = {.type = MSG_TYPE_op_level, .level = h->env->levels.known};

	op.op_level = (struct msg_op_level){.slot = 0xffff, .level = op.level, .timeline = timeline_new_id(h)};
	h->level.proposed_in = h->leader_term;
	order_propose(h, &op);
}

static unsigned voter_knows(const struct hint *h, unsigned i)
{
	return h->config.voter[i].id == h->config.server ? h->env->levels.known : h->level.voter_knows[i];
}

bool level_start_new(struct hint *h)
{
	const unsigned newest = h->env->levels.known;

	if (!h->ready || catalog_level(h->catalog) >= newest || !catalog_is_unused(h->catalog))
		return false;
	if (h->level.proposed_in == h->leader_term)
		return true;
	for (unsigned i = 0; i < h->config.voters; i++)
		if (voter_knows(h, i) && voter_knows(h, i) < newest)
			return false;
	propose(h);
	return true;
}

enum status hint_raise_level(struct hint *h, server_id_t *culprit)
{
	const unsigned newest = h->env->levels.known;
	const struct sess *s, *next;

	if (!h->leader || !h->ready)
		return STATUS_NOT_LEADER;
	if (catalog_level(h->catalog) >= newest)
		return STATUS_EXISTS;
	for (unsigned i = 0; i < h->config.voters; i++) {
		*culprit = h->config.voter[i].id;
		if (!hint_is_there(h, i))
			return STATUS_BUSY;
		if (voter_knows(h, i) < newest && !PLANTED(HINT_BUG_LEVEL_VOTERS))
			return STATUS_NOT_PERMITTED;
	}
	HASH_ITER(hh, h->sessions, s, next) {
		*culprit = s->server;
		if (s->knows < newest && !sess_lapsed(h, s) && !PLANTED(HINT_BUG_LEVEL_SESSIONS))
			return s->knows && !relay_lost(h, s->server) ? STATUS_NOT_PERMITTED : STATUS_BUSY;
	}
	propose(h);
	return STATUS_OK;
}

static json_t *refusal(const struct hint *h, enum status s, server_id_t culprit)
{
	char *why;
	json_t *o;

	if (s == STATUS_NOT_LEADER)
		why = mem_printf("this hint server does not lead");
	else if (s == STATUS_NOT_PERMITTED)
		why = mem_printf("server %u runs an older release: install distcloud %s on its machine and "
		                 "restart it", culprit, level_version(h->env->levels.known));
	else if (relay_is_hint(h, culprit))
		why = mem_printf("hint server %u is not heard, and every hint server has to run the new "
		                 "release: start it, or replace it", culprit);
	else
		why = mem_printf("server %u has a session, but has not told this leader its release; repeat "
		                 "the command in a few seconds",
		                 culprit);
	o = admin_refuse(&s, s, why);
	admin_put_bool(o, "again", s == STATUS_BUSY);
	mem_free(why);
	return o;
}

json_t *level_run_finish(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	server_id_t culprit = 0;
	const enum status s = hint_raise_level(h, &culprit);
	json_t *o;

	(void)args;
	if (s != STATUS_OK && s != STATUS_EXISTS) {
		*status = s;
		return refusal(h, s, culprit);
	}
	o = json_object();
	admin_put_bool(o, "changed", s == STATUS_OK);
	admin_put(o, "level", h->env->levels.known);
	return o;
}

/* --- servers that are too old --- */

void hint_too_old(struct hint *h, server_id_t server)
{
	unsigned at = 0;

	for (unsigned i = 0; i < LEVEL_REFUSED_MAX && h->level.refused[at].server != server; i++)
		if (h->level.refused[i].server == server || h->level.refused[i].at < h->level.refused[at].at)
			at = i;
	h->level.refused[at].server = server;
	h->level.refused[at].at = hint_now(h);
}

void level_add_status(const struct hint *h, json_t *root, json_t *warnings)
{
	const unsigned level = catalog_level(h->catalog);

	admin_put(root, "level", level);
	for (unsigned i = 0; i < LEVEL_REFUSED_MAX; i++) {
		const server_id_t id = h->level.refused[i].server;
		char *text;

		if (!id || hint_now(h) > h->level.refused[i].at + REFUSED_SHOWN_FOR || relay_direct(h, id))
			continue;
		text = mem_printf("server %u runs an older release and is refused: install distcloud %s on its "
		                  "machine and restart it", id, level_version(level));
		(void)json_array_append_new(warnings, admin_text(text));
		mem_free(text);
	}
}
