/* A restore holds its chain against retention, while runs go on beside it.
 *
 * Each chain has one byte of an empty file, at a hash of its guest and its name. A restore takes a read lock on
 * that byte, and a deletion a write lock. The target's own lock is in another file, since NFS turns flock()
 * into a lock of all bytes. No file of a run is locked, since NFS and SMB cannot delete a file that is open. */
#include "cli/backup/private.h"

#include <stdlib.h>

#define CHAIN_LOCKS_FILE OWN_PREFIX "restore.lock"

int chain_locks_open(const struct target *t)
{
	const int fd = plain_touch(t->fd, CHAIN_LOCKS_FILE, INDEX_FILE);

	return fd >= 0 ? fd : plain_open(t->fd, CHAIN_LOCKS_FILE); /* enough for a restore */
}

/* False only if somebody else has it. */
static bool lock_chain(int locks, int command, short type, const char *guest, const char *chain)
{
	struct flock lock = {.l_type = type, .l_whence = SEEK_SET, .l_len = 1};
	char hash[MARK_BYTES];

	mark_make(guest, chain, hash, sizeof(hash));
	lock.l_start = (off_t)(strtoul(hash, NULL, 16) / 4); /* some servers have offsets of 31 bits */
	return locks < 0 || fcntl(locks, command, &lock) == 0 || (errno != EAGAIN && errno != EACCES);
}

void chain_lock_for_restore(int locks, const char *guest, const char *chain)
{
	(void)lock_chain(locks, F_OFD_SETLKW, F_RDLCK, guest, chain);
}

bool chain_lock_for_deletion(int locks, const char *guest, const char *chain)
{
	return lock_chain(locks, F_OFD_SETLK, F_WRLCK, guest, chain);
}
