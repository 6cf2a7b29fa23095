/* What the volume takes from the server around it: log, session and network. */
#include "access-server/volume/state.h"

#include <stdio.h>

void vol_log(struct volume *v, const char *key, const char *fmt, ...)
{
	char text[256];
	va_list ap;

	if (!v->ops->log)
		return;
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	v->ops->log(v->ctx, key, text);
}

bool vol_session_valid(struct volume *v)
{
	return session_valid(v->session);
}

bool vol_send(struct volume *v, struct msg *m)
{
	if (m->dst == SERVER_LEADER)
		m->via = session_via(v->session);
	return v->env->send(v->env, m) == 0;
}

void vol_send_recall_ack(struct volume *v, uint64_t ino, unsigned what, unsigned to, uint64_t id)
{
	struct msg m = {.type = MSG_TYPE_recall_ack, .dst = SERVER_LEADER};

	m.recall_ack.ino = ino;
	m.recall_ack.what = (uint8_t)what;
	m.recall_ack.to = (uint8_t)to;
	m.recall_ack.id = id;
	vol_send(v, &m);
}
