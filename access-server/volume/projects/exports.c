/* The networks whose NFS clients get a project. Heartbeats tell when the list has changed. */
#include "access-server/volume/state.h"

static void on_exports(struct session_call *call, const struct msg *m)
{
	struct exports *e = container_of(call, struct exports, call);
	const struct span *bytes = m ? &m->r_bytes.bytes : NULL;

	e->asking = false;
	if (!m || m->type != MSG_TYPE_r_bytes || m->r_bytes.status != STATUS_OK)
		return;
	e->version = (uint32_t)m->r_bytes.next;
	e->export = mem_resize(e->export, bytes->len / EXPORT_BYTES + 1, sizeof(*e->export));
	e->n = 0;
	for (uint32_t at = 0; at + EXPORT_BYTES <= bytes->len; at += EXPORT_BYTES) {
		e->export[e->n].project = get_u16le(bytes->p + at);
		e->n += prefix_decode(bytes->p + at + 2, &e->export[e->n].network);
	}
}

void exports_tick(struct volume *v)
{
	struct exports *e = &v->projects.exports;

	if (e->asking || e->version >= session_exports(v->session) || !vol_session_valid(v))
		return;
	e->asking = true;
	e->call.done = on_exports;
	session_call(v->session, &e->call, &(struct msg){.type = MSG_TYPE_q_exports});
}

project_t vol_exported_to(const struct volume *v, uint8_t family, const uint8_t addr[16])
{
	const struct exports *e = &v->projects.exports;

	for (unsigned i = 0; i < e->n; i++)
		if (prefix_holds(&e->export[i].network, family, addr))
			return e->export[i].project;
	return 0;
}

project_t vol_project(const struct volume *v)
{
	return v->config.project;
}
