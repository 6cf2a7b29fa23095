/* Whether a lease was revoked while the reply that grants it was in flight. */
#include "access-server/volume/state.h"

uint64_t vol_recall_seq(struct volume *v)
{
	return v->engine.recall_seq;
}

bool vol_recalled_since(struct volume *v, uint64_t ino, uint64_t seq)
{
	struct file *f = file_find(v, ino);

	return (f && f->engine.recall_seq > seq) || v->engine.recall_unknown > seq || spared_since(v, ino, seq);
}

/* A leader that was replaced, but has not noticed yet, may answer (requests/lease_read.c). Its answer
 * is correct, but the next leader does not know of the leases in it, and would not recall them. So they are
 * ignored, as if they had been recalled. */
uint64_t vol_answer_seq(const struct volume *v, const struct msg *m, uint64_t seq)
{
	bool leads = m && m->src == session_leader(v->session);

	return leads || PLANTED(VOLUME_BUG_ANY_LEADER) ? seq : 0;
}
