/* An account opens with the first request in its project, and closes a minute after the last. */
#include "access-server/volume/state.h"

#define TICK_EVERY (250 * NSEC_MSEC)
#define IDLE_AFTER (60 * NSEC_SEC)

struct account *account_find(const struct volume *v, project_t project)
{
	struct account *a;

	HASH_FIND(hh, v->projects.accounts, &project, sizeof(project), a);
	return a;
}

static void account_free(struct volume *v, struct account *a)
{
	if (a->quota.asking)
		session_cancel(v->session, &a->quota.call);
	if (a->limits.asking)
		session_cancel(v->session, &a->limits.call);
	timer_stop(v, &a->timer);
	timer_stop(v, &a->limits.timer);
	HASH_DEL(v->projects.accounts, a);
	mem_free(a);
}

static void on_tick(struct volume *v, struct vol_timer *t)
{
	struct account *a = container_of(t, struct account, timer);
	const bool idle = v->now >= a->used_at + IDLE_AFTER;
	const bool settled = quota_tick(a, idle) & limits_tick(a);

	if (idle && settled)
		account_free(v, a);
	else
		timer_set(v, t, v->now + TICK_EVERY);
}

struct account *account_use(struct volume *v, project_t project)
{
	struct account *a = account_find(v, project);

	if (!a) {
		a = mem_new(sizeof(*a));
		a->v = v;
		a->project = project;
		a->timer.fire = on_tick;
		limits_init(a);
		HASH_ADD(hh, v->projects.accounts, project, sizeof(project), a);
		timer_set(v, &a->timer, v->now + TICK_EVERY);
	}
	a->used_at = v->now;
	return a;
}

void projects_fini(struct volume *v)
{
	while (v->projects.accounts)
		account_free(v, v->projects.accounts);
	if (v->projects.exports.asking)
		session_cancel(v->session, &v->projects.exports.call);
	mem_free(v->projects.exports.export);
}
