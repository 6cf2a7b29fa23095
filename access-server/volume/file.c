/* A file's life: each room sets up its part, and frees it. */
#include "access-server/volume/top.h"

void file_init(struct file *f)
{
	blocks_file_init(f, repair_on_timer);
	inode_init(f, releases_on_attr_timer);
	quorums_file_init(f);
	local_file_init(f);
	lease_init(f);
}

void file_destroy(struct file *f)
{
	io_file_free(f);
	quota_file_free(f);
	recovery_file_free(f);
	repair_lease_ends(f);
	lease_fini(f);
	quorums_lease_ends(f);
	local_lease_ends(f);
	blocks_file_free(f);
	inode_lease_ends(f);
	note_free(f);
	file_ledger_free(f);
	names_file_free(f);
	file_not_alone(f);
	locks_file_free(f);
	mem_free(f->path);
	file_free(f);
}

void reap(struct volume *v)
{
	struct file *f;

	while ((f = reap_next(v)))
		if (!f->engine.known && !f->names.statahead && file_unused(f))
			file_destroy(f);
}
