/* The lock of a server's directory (state_dir.h). A killed server keeps it until its last thread has ended,
 * which is later than kill(1) returns. */
#pragma once

/* flock() with LOCK_EX or LOCK_SH. Waits two seconds for a holder to end, then gives -EWOULDBLOCK. */
int dir_lock_take(int fd, int how);
