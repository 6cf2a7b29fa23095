/* The catalog's index of the directories that have schedules or rollbacks (common/admin/schedule.h). */
#pragma once

#include "common/admin/schedule.h"
#include "common/wire/listings/schedule_pages.h"
#include "hint-server/catalog/catalog.h"

bool schedule_is_live(struct catalog *c, uint64_t dir); /* false: it is deleted, so nothing runs or warns */
/* The next directory that may have schedules of that kind, and those schedules. */
bool catalog_scheduled_next(struct catalog *c, bool of_cluster, uint64_t after, uint64_t *dir);
void catalog_schedules_in(struct catalog *c, uint64_t dir, bool of_cluster,
                          void (*each)(void *ctx, const struct schedule *s), void *ctx);
/* Those that cover one file of the directory: its own, the directory's, and the parent's for each guest. */
void catalog_schedules_of(struct catalog *c, uint64_t dir, const char *file,
                          void (*each)(void *ctx, const struct schedule *s), void *ctx);
/* Calls each() for the schedules of that project; 0: of all. Looks at `most` attributes of each kind. */
void catalog_schedules(struct catalog *c, project_t project, unsigned most,
                       void (*each)(void *ctx, const struct schedule *s), void *ctx);

/* The same for those disks that still have ROLLBACK_ENDING. Any user may have written the attribute. */
void catalog_rollbacks(struct catalog *c, project_t project, unsigned most,
                       void (*each)(void *ctx, uint64_t dir, const char *file, uint64_t ino), void *ctx);
