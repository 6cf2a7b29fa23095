/* Finishes an upgrade: raises the level when every server knows the new one (node/level.c). */
#include "common/admin/status/problems.h"
#include "common/server/admin.h"
#include "hint-server/admin/private.h"

#define REFUSED_SHOWN_FOR (5 * NSEC_SEC) /* it connects again every second */

enum status hint_raise_level(struct hint *h, server_id_t *culprit)
{
	const unsigned newest = h->env->levels.known;
	const struct sess *s, *next;
	struct msg op;

	if (!h->leader->elected || !h->leader->ready)
		return STATUS_NOT_LEADER;
	if (catalog_level(h->catalog) >= newest)
		return STATUS_EXISTS;
	FOR_EACH_VOTER(h, v) {
		*culprit = v->id;
		if (!hint_is_there(h, v))
			return STATUS_BUSY;
		if (v->knows < newest)
			return STATUS_NOT_PERMITTED;
	}
	HASH_ITER(hh, h->leader->sessions.table, s, next) {
		*culprit = s->server;
		if (s->knows < newest && !sess_lapsed(h, s))
			return s->knows && !relay_lost(h, s->server) ? STATUS_NOT_PERMITTED : STATUS_BUSY;
	}
	op = level_raise(h, newest);
	order_propose(h, &op);
	return STATUS_OK;
}

bool level_run_finish(struct admin_call *call, const struct no_fields *in UNUSED, struct upgrade_finished *out)
{
	struct hint *h = call->ctx;
	server_id_t culprit = 0;
	const enum status s = hint_raise_level(h, &culprit);

	*out = (struct upgrade_finished){.changed = s == STATUS_OK, .level = h->env->levels.known};
	if (s == STATUS_OK || s == STATUS_EXISTS)
		return true;
	FIELD_SET(&call->refusal, again, s == STATUS_BUSY);
	if (s == STATUS_NOT_LEADER)
		return admin_reject(call, s, "this hint server does not lead");
	if (s == STATUS_NOT_PERMITTED)
		return admin_reject(call, s, "server %u runs an older release: install distcloud %s on its "
		                    "machine and restart it", culprit, level_version(h->env->levels.known));
	if (voters_find(h, culprit))
		return admin_reject(call, s, "hint server %u is not heard, and every hint server has to run "
		                    "the new release: start it, or replace it", culprit);
	return admin_reject(call, s, "server %u has a session, but has not told this leader its release; "
	                    "repeat the command in a few seconds", culprit);
}

void level_add_status(const struct hint *h, struct cluster_status *status)
{
	const unsigned level = catalog_level(h->catalog);

	FIELD_SET(status, level, level);
	for (unsigned i = 0; i < LEVEL_REFUSED_MAX; i++) {
		const server_id_t id = h->node.too_old[i].server;

		if (!id || hint_now(h) > h->node.too_old[i].at + REFUSED_SHOWN_FOR || relay_direct(h, id))
			continue;
		PROBLEM_ADD(status, RELEASE_REFUSED, .server = id, .detail = level_version(level));
	}
}
