#include "access-server/volume/evidence.h"

#include "access-server/volume/top.h"

#include <utlist.h>

static struct vol_req *req_of(struct req_state *s)
{
	return container_of(s, struct vol_req, backend);
}

void evidence_begin(struct volume *v, struct vol_req *req)
{
	struct req_state *s = rs(req);

	/* Waiting for another program's lock is no fault. */
	if (req->op == VOL_SETLK && req->flags & VOL_F_WAIT)
		return;
	s->since = v->now;
	DL_APPEND2(v->timed, s, older, newer);
}

void evidence_end(struct volume *v, struct vol_req *req)
{
	struct req_state *s = rs(req);

	if (!s->older)
		return;
	DL_DELETE2(v->timed, s, older, newer);
	s->older = NULL;
}

void evidence_report(struct volume *v, struct msg_heartbeat *hb)
{
	if (v->timed) {
		hb->wait_ms = (uint32_t)MIN((v->env->now(v->env) - v->timed->since) / NSEC_MSEC,
		                            (nsec_t)UINT32_MAX);
		hb->wait_ino = req_of(v->timed)->ino;
	}
	for (unsigned i = 0; v->rpc.newest && i < v->rpc.newest->servers; i++) {
		const server_id_t id = v->rpc.newest->server[i].id;
		const struct peer *p;

		HASH_FIND(hh, v->rpc.peers, &id, sizeof(id), p);
		if ((!p || !p->connected) && hb->unreached_n++ == 0)
			hb->unreached = id;
	}
}

nsec_t vol_waiting(struct volume *v, uint64_t ino)
{
	for (struct req_state *s = v->timed; s; s = s->newer)
		if (req_of(s)->ino == ino)
			return v->env->now(v->env) - s->since;
	return 0;
}
