/* Core and hint servers that are told to end go on serving while an access server needs them (leave.h). */
#include "common/server/server_uv.h"

#include "common/base/clock.h"
#include "common/base/log.h"

#define PEERS_MAX 4096
#define RETIRE_POLL (20 * NSEC_MSEC)

void server_leave(struct server *s)
{
	leave_begin(&s->leave, clock_boottime());
	server_wake(s);
}

/* Logged once, and only if it takes a while. */
static void say_needed(struct server *s, nsec_t now)
{
	const struct leave_peer *p = leave_needed_by(&s->leave);

	if (!p || s->said_needed || now < s->leave.since + 2 * LEAVE_LOOK)
		return;
	s->said_needed = true;
	log_info("server.needed", "going on for at most %d s: access server %" PRIu32 " still has %" PRIu64
	         " bytes to write", (int)(LEAVE_WITHIN / NSEC_SEC), p->id, p->unwritten);
}

nsec_t server_leave_tick(struct server *s, nsec_t now)
{
	static server_id_t id[PEERS_MAX];
	const struct leave_peer *p;
	unsigned n = 0;
	bool retired;
	nsec_t due;

	if (!s->leave.since || s->stopping)
		return NSEC_NEVER;
	if (s->net && !s->net_stopping)
		n = net_peers_up(s->net, SERVER_ACCESS, id, PEERS_MAX);
	due = leave_tick(&s->leave, &s->env, id, n, now);
	say_needed(s, now);
	retired = !s->ops->retire || s->ops->retire(s);
	if (due != NSEC_NEVER || !retired)
		return MIN(due, now + RETIRE_POLL);
	p = leave_needed_by(&s->leave);
	if (p)
		log_warn("server.late", "ending, although access server %" PRIu32 " still has %" PRIu64
		         " bytes to write", p->id, p->unwritten);
	server_stop(s, EXIT_STOPPED);
	return now;
}
