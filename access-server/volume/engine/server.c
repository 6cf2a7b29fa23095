/* What the volume takes from the server around it: log, session and network. */
#include "access-server/volume/state.h"

#include <stdio.h>

static PRINTF(4, 0) void say(struct volume *v, void (*to)(void *ctx, const char *key, const char *text),
                             const char *key, const char *fmt, va_list ap)
{
	char text[256];

	if (!to)
		return;
	vsnprintf(text, sizeof(text), fmt, ap);
	to(v->ctx, key, text);
}

void vol_log(struct volume *v, const char *key, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	say(v, v->ops->log, key, fmt, ap);
	va_end(ap);
}

void vol_note(struct volume *v, const char *key, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	say(v, v->ops->note, key, fmt, ap);
	va_end(ap);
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
