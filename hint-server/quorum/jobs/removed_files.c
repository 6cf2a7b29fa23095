/* Tells core servers at once which files are gone, since whoever deletes a file wants its space back. It
 * is a hint: they ask before they delete (trap A15), and a server that misses it finds the files in its
 * walk over all that it has. */
#include "common/base/bytes.h"
#include "hint-server/quorum/state.h"

void removed_files_add(struct hint *h, uint64_t ino)
{
	if (!h->leader->ready || h->leader->jobs.removed.n == REMOVED_MAX)
		return;
	put_u64le(h->leader->jobs.removed.inos + (size_t)h->leader->jobs.removed.n++ * 8, ino);
	hint_wake(h, hint_now(h));
}

void removed_files_tell(struct hint *h)
{
	struct msg m = {.type = MSG_TYPE_forget};
	struct sess *s, *next;

	if (h->leader->jobs.removed.n == 0)
		return;
	m.forget.files = (struct span){h->leader->jobs.removed.inos, h->leader->jobs.removed.n * 8};
	HASH_ITER(hh, h->leader->sessions.table, s, next) {
		m.dst = s->server;
		if (s->kind == SERVER_CORE)
			relay_send(h, &m);
	}
	h->leader->jobs.removed.n = 0;
}
