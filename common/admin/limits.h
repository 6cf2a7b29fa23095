/* Limits, defaults and names on which `distcloud` and the hint servers have to agree. */
#pragma once

/* The attribute in which a backup job notes its result (hint-server/catalog/backup_jobs.h). */
#define BACKUP_JOB_XATTR "trusted.distcloud.backup." /* the name goes on with a hash of machine and path */
#define BACKUP_JOB_TEXT_BYTES 400
#define BACKUP_JOB_BYTES 2048

#define DRILL_LEASE_MS 30000u  /* whoever runs a drill renews it every few seconds */

#define GROUP_LAG_MS_MAX 60000 /* of local durability */

/* The machine with the number N has the server ids from 10 N to 10 N + 9. */
#define IDS_OF_MACHINE 10
#define ACCESS_DIGIT 9 /* the last one of its access server's id */

#define NOTIFY_ADDRESSES_MAX 16
#define NOTIFY_MARKS_MAX 400       /* of mailed events; one that has no mark is mailed by each voter */
#define NOTIFY_MARK_BYTES 17       /* with the final zero */
#define NOTIFY_AFTER_DEFAULT_S 300 /* as the alert DistcloudDegraded */
#define NOTIFY_AFTER_MAX_S 86400
#define NOTIFY_REPORT_EVERY_MS 1800000 /* a voter's machine says so often that it looks for problems */

#define REBUILD_AFTER_USUAL_S 3600
#define REBUILD_PAUSE_MAX_S (30 * 86400)
