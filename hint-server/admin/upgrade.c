/* Finishes an upgrade: raises the level when every server knows the new one (node/level.c). */
#include "common/admin/status/problems.h"
#include "common/base/mem.h"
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

static json_t *refusal(const struct hint *h, enum status s, server_id_t culprit)
{
	char *why;
	json_t *o;

	if (s == STATUS_NOT_LEADER)
		why = mem_printf("this hint server does not lead");
	else if (s == STATUS_NOT_PERMITTED)
		why = mem_printf("server %u runs an older release: install distcloud %s on its machine and "
		                 "restart it", culprit, level_version(h->env->levels.known));
	else if (voters_find(h, culprit))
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

void level_add_status(const struct hint *h, struct cluster_status *status)
{
	const unsigned level = catalog_level(h->catalog);

	STATUS_SET(status, level, level);
	for (unsigned i = 0; i < LEVEL_REFUSED_MAX; i++) {
		const server_id_t id = h->node.too_old[i].server;

		if (!id || hint_now(h) > h->node.too_old[i].at + REFUSED_SHOWN_FOR || relay_direct(h, id))
			continue;
		PROBLEM_ADD(status, RELEASE_REFUSED, .server = id, .detail = level_version(level));
	}
}
