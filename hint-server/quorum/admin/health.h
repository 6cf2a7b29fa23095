/* Finds the problems of the cluster. Each is a row of problems/table.h. */
#pragma once

#include "common/admin/status/problems.h"
#include "hint-server/quorum/hint.h"

#define FILES_COUNTED_MAX 20000u /* at 2 us each, while others wait */
#define HEALTH_PATH_BYTES 512

/* Adds them to a status that has its servers and files. Looks at so many inodes. With fewer than
 * FILES_COUNTED_MAX it sets `partial` while it may have missed a problem. */
void health_judge(struct hint *h, struct cluster_status *status, unsigned files_max);
/* Returns `out`: the file's path, or "inode N" if that would take long to find. */
const char *health_path(struct hint *h, uint64_t ino, char out[HEALTH_PATH_BYTES]);
/* The same without the remark that it was deleted. */
const char *health_former_path(struct hint *h, uint64_t ino, char out[HEALTH_PATH_BYTES]);

/* --- health_data.c --- */
/* What follows the text of a problem to name an enum which_disk; "" for a server with one disk. */
const char *health_which_disk(unsigned which);
/* Space, sites and files; sets `files_crowded`. */
void health_judge_data(struct hint *h, struct cluster_status *status, unsigned files_max);

/* --- health_local.c; project 0: of the whole cluster --- */
/* Also adds "durability". */
void health_judge_local(struct hint *h, struct cluster_status *status, project_t project);
const char *health_local_exception(struct hint *h, project_t project); /* to follow a text on safety; or "" */

/* --- health_snapshots.c; likewise --- */
/* Also adds "snapshots". */
void health_judge_snapshots(struct hint *h, struct cluster_status *status, project_t project);
bool health_rollback_interrupted(struct hint *h, uint64_t ino);

/* --- health_backups.c; likewise --- */
/* Also adds "guest_backups", if there is a job. */
void health_judge_backups(struct hint *h, struct cluster_status *status, project_t project);

/* --- health_rebuild.c --- */
void health_judge_rebuilds(struct hint *h, struct cluster_status *status);

/* --- health_trash.c; likewise --- */
/* Comes after the problems of files. */
void health_judge_trash(struct hint *h, struct cluster_status *status, project_t project, unsigned files_max);

/* --- health_drill.c --- */
/* Comes last. Adds "drill", and gives "drill": true to the problems that a drill has caused. */
void health_judge_drills(struct hint *h, struct cluster_status *status);

/* --- notify.c --- */
void health_judge_notify(struct hint *h, struct cluster_status *status);

/* --- health_pages.c, health_stalls.c --- */
void health_judge_stalls(struct hint *h, struct cluster_status *status);
void health_judge_pages(struct hint *h, struct cluster_status *status);

/* --- health_scrubs.c --- */
void health_judge_scrubs(struct hint *h, struct cluster_status *status);
