/* The nightly jobs of `distcloud backup`. Each notes its last result in an extended attribute of the root of
 * its mount, which only root can write, and which outlives the guests' directories. The catalog treats it as
 * any other attribute.
 *
 * The value is a struct backup_job_record as JSON. */
#pragma once

#include "common/admin/limits.h"
#include "hint-server/catalog/catalog.h"

#define BACKUP_JOB_LATE_S (36 * 3600) /* a night with a new chain ends hours later than the one before */

/* Of one project; 0: of the default one. Root on a member may have written anything. */
void catalog_backup_jobs(struct catalog *c, project_t project, void (*each)(void *ctx, struct span value),
                         void *ctx);
