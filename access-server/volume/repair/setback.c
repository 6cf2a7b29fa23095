/* Tells the leader why a repair, a move or a recovery does not get on (common/wire/setback.h). The work is
 * tried again and again, perhaps by other access servers, so only the latest failure is kept here. */
#include "access-server/volume/repair/work.h"

#define TOLD_FOR NSEC_SEC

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

void setback_report(const struct volume *v, struct msg_heartbeat *hb)
{
	const struct setback recovery = {SETBACK_RECOVERY_SPACE, false, v->recovery.no_space.ino,
	                                 v->recovery.no_space.server};
	const nsec_t recovery_until = recovery.ino && v->env->levels.cluster >= LEVEL_RECOVERY_SETBACK
	                                      ? v->recovery.no_space.at + TOLD_FOR
	                                      : 0;
	const struct setback *s = recovery_until > v->repair.setback_until ? &recovery : &v->repair.setback;

	hb->copies = v->recovery.copies_done;
	if (v->env->now(v->env) >= MAX(recovery_until, v->repair.setback_until))
		return;
	hb->setback = (uint8_t)s->cause;
	hb->setback_moves = s->moves;
	hb->setback_server = s->server;
	hb->setback_ino = s->ino;
}
