/* The schedules of snapshots below a directory, and the cluster's time: the pages of q_schedules and of
 * IOCTL_SCHEDULES. A page only says where to look. Whoever acts on it reads the directory's attributes again.
 *
 * It begins with u64 the time in s since 1970, and the `from` (u64) and `skip` (u32) of the next page;
 * `from` 0: this is the last. A record is u64 the directory's inode, u8 whether the schedule has had a turn,
 * and three spans behind their lengths as u32: the path below the directory that was asked, and the name and
 * value of the attribute (common/admin/schedule.h). They come by inode. */
#pragma once

#include "common/wire/level.h"

#define SCHEDULE_PAGE_HEAD_BYTES 20
#define SCHEDULE_PAGE_BYTES 15000 /* an ioctl's argument is below 16 KiB */
