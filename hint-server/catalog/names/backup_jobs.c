#include "hint-server/catalog/backup_jobs.h"

#include "hint-server/catalog/records/db.h"

void catalog_backup_jobs(struct catalog *c, project_t project, void (*each)(void *ctx, struct span value),
                         void *ctx)
{
	const struct span prefix = {(const uint8_t *)BACKUP_JOB_XATTR, sizeof(BACKUP_JOB_XATTR) - 1};
	struct key k = key_name('x', project_root(project), prefix);
	const size_t common = k.len;
	struct kv_span v;

	for (; db_seek(c, &k, common, &v); k.bytes[k.len++] = 0)
		if (v.len <= BACKUP_JOB_BYTES)
			each(ctx, (struct span){v.p, (uint32_t)v.len});
}
