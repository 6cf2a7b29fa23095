/* Planted bugs of the FUSE layer. Each shows programs wrong data, and kernel_io must find it.
 * The tests name them by position: bit 0 of DISTCLOUD_FS_BUGS is the first. So add new ones at the end. */
#pragma once

#include "tests/planted/planted.h"

enum fs_bug {
	FS_BUGS = PLANTED_FUSE,
	FS_BUG_STORE,     /* the kernel is given data that may be overwritten already */
	FS_BUG_SIZES,     /* reads do not wait until the kernel has the right size */
	FS_BUG_UNCACHED,  /* the kernel keeps old pages after a write past the page cache */
	FS_BUG_OVERTAKEN, /* ... after a read that overtook a write through the cache */
	FS_BUG_LEFTOVERS, /* ... after a read that was answered while the lease was given up */
	FS_BUG_PIECES,    /* the pieces of one append are written in the order of their arrival */
	FS_BUG_UNDO,      /* undoing a failed write removes what others appended, too */
	FS_BUG_EARLY,     /* direct reads see a direct write before the old pages are gone */
	FS_REST_EARLY,    /* no bug, but rare: inodes rest as soon as they can (known_inodes_sys.c) */
	FS_FORGET_EARLY,  /* the same: the kernel may know a few thousand only (forget_sys.c) */
	FS_BUG_TAILS,     /* the kernel's zeros behind its size replace what another site wrote there */
	FS_BUG_ANSWERED_DONE, /* A17e: a successor drops a writeback that was answered and not carried out */
	FS_POISON, /* for the test of crash loops: a lookup of "poison" fails a CHECK; also VOLUME_POISON */
	FS_SLOW_READER,         /* no bug: some threads pause after they have read a write */
	FS_BUG_READERS_UNASKED, /* a piece of an append does not wait for one that such a thread has */
	FS_BUG_SIZE_TRUSTED,    /* ... if it lies within a size that the kernel has taken meanwhile */
};
