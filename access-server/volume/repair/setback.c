/* Tells the leader why a repair, a move or a recovery does not get on (common/wire/setback.h). The work is
 * tried again and again, perhaps by other access servers, so only the latest failure is kept here. */
#include "access-server/volume/repair/work.h"

#define TOLD_FOR NSEC_SEC
#define RECOVERY_TURN_EVERY (7 * NSEC_SEC)

static void note(struct volume *v, struct setback s)
{
	v->repair.setback = s;
	v->repair.setback_until = v->now + TOLD_FOR;
}

void setback_repair(struct file *f, enum setback_cause cause, server_id_t server)
{
	note(f->v, (struct setback){cause, false, f->ino, server});
}

void setback_move(struct file *f, enum setback_cause cause, server_id_t server)
{
	if (!f->repair.to_move.follows)
		note(f->v, (struct setback){cause, true, f->ino, server});
}

enum setback_cause setback_of_server(struct volume *v, server_id_t server)
{
	const struct peer *p = peer_get(v, server);

	return p->down ? SETBACK_UNREACHED : p->no_space ? SETBACK_NO_SPACE : SETBACK_REFUSED;
}

/* A heartbeat has room for one setback. A recovery's comes several times a second, and would hide the others.
 * So it gives way to them, except for a short turn. */
static bool recovery_is_told(const struct volume *v, nsec_t now)
{
	return v->recovery.no_space.ino && now < v->recovery.no_space.at + TOLD_FOR &&
	       v->env->levels.cluster >= LEVEL_RECOVERY_SETBACK &&
	       (now >= v->repair.setback_until || now % RECOVERY_TURN_EVERY < TOLD_FOR * 3 / 4);
}

void setback_report(const struct volume *v, struct msg_heartbeat *hb)
{
	const struct setback recovery = {SETBACK_RECOVERY_SPACE, false, v->recovery.no_space.ino,
	                                 v->recovery.no_space.server};
	const nsec_t now = v->env->now(v->env);
	const struct setback *s = recovery_is_told(v, now) ? &recovery : &v->repair.setback;

	hb->copies = v->recovery.copies_done;
	if (s != &recovery && now >= v->repair.setback_until)
		return;
	hb->setback = (uint8_t)s->cause;
	hb->setback_moves = s->moves;
	hb->setback_server = s->server;
	hb->setback_ino = s->ino;
}
