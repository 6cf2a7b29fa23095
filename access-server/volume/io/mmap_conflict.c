/* Programs that share memory through a file, from several sites.
 *
 * What one site stores to a mapping reaches the others at msync, at a recall, or when the kernel writes
 * it. Programs that rely on each other's stores, as SQLite does in WAL mode, lose changes then. The kernel
 * reports a store long after it happened, so nobody can be refused. Instead the leader is told, once for
 * each lease, and warns sites that take turns.
 *
 * Reading such files into the page cache under the exclusive lease alone would keep all of SQLite's commits.
 * But where several sites read and write one without a pause, its pages leave before the programs that asked
 * for them have used them, and nobody gets on. */
#include "access-server/volume/io/ops.h"

#define PATH_SHOWN 160

void mapped_written(struct file *f)
{
	struct msg m = {.type = MSG_TYPE_mapped, .dst = SERVER_LEADER};

	if (f->io.mapped_grant == f->lease.grant)
		return;
	f->io.mapped_grant = f->lease.grant;
	m.mapped.ino = f->ino;
	(void)vol_send(f->v, &m);
}

void mapped_elsewhere(struct volume *v, const struct msg_mapped_elsewhere *m)
{
	uint32_t skip = m->path.len > PATH_SHOWN ? m->path.len - PATH_SHOWN : 0;

	vol_log(v, "volume.mapped", "file=%" PRIu64 " %s%.*s: programs here and on access server %u store to "
	        "mappings of it, and lose each other's changes", m->ino, skip ? "..." : "",
	        (int)(m->path.len - skip), (const char *)m->path.p + skip, m->other);
}
