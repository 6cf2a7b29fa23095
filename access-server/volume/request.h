/* A request of a front end to the volume: one file operation, with its arguments and its results.
 *
 * front.h says how to submit it, and operations.h lists the operations. They are those of FUSE's low-level
 * interface. Block I/O needs only LOOKUP, OPEN, READ, WRITE, FSYNC, FALLOCATE, SEEK and CLOSE, and the fields
 * that are not marked as optional. */
#pragma once

#include "access-server/volume/operations.h"
#include "common/wire/msg.h"

struct front;
struct result;
struct who;

/* Each comment begins with the operations that take the flag. */
enum vol_flags {
	/* as the flags of the system calls */
	VOL_F_APPEND = 1 << 0,     /* WRITE: at the end of the file; `off` is ignored */
	VOL_F_DSYNC = 1 << 1,      /* WRITE: durable before the reply (FUA); FSYNC: as fdatasync(2) */
	VOL_F_SYNC = 1 << 2,       /* WRITE: the same, and the file's times too */
	VOL_F_EXCL = 1 << 4,       /* CREATE: -EEXIST if the name exists */
	VOL_F_TRUNC = 1 << 11,     /* OPEN: truncate to size 0 */
	VOL_F_READ_ONLY = 1 << 13, /* OPEN, CREATE: a handle for reading only. SETLK with VOL_F_CLAIM: */
	                           /* the client has the file open for reading only */
	VOL_F_KEEP_SIZE = 1 << 7,  /* FALLOCATE: FALLOC_FL_KEEP_SIZE */
	VOL_F_PUNCH = 1 << 8,      /* FALLOCATE: FALLOC_FL_PUNCH_HOLE */
	VOL_F_ZERO_RANGE = 1 << 9, /* FALLOCATE: FALLOC_FL_ZERO_RANGE */
	VOL_F_SEEK_DATA = 1 << 10, /* SEEK: SEEK_DATA; without it SEEK_HOLE */
	VOL_F_KILL_SUID = 1 << 12, /* WRITE, SETATTR of the size: clear setuid and setgid */
	VOL_F_PLUS = 1 << 14,      /* READDIR: with attributes, as READDIRPLUS */
	VOL_F_WAIT = 1 << 5,       /* SETLK: block until the lock is free */
	VOL_F_FLOCK = 1 << 6,      /* SETLK, GETLK: a lock of flock(2), not of fcntl(2) */

	/* for a front end with a page cache */
	VOL_F_WRITEBACK = 1 << 3,     /* WRITE: dirty mapped pages; runs even while the lease is recalled */
	VOL_F_READ_FOLLOWS = 1 << 15, /* GETATTR: a READ of the file comes next (see `prefetch`) */
	VOL_F_NEEDS_LEASE = 1 << 18,  /* READ: the data will be reused without revalidation, as by mmap(2) */
	VOL_F_UNDO = 1 << 16,         /* SETATTR of the size: roll back a failed extending write. Truncates */
	                              /* only if the file still has the size `len`; otherwise -EINTR */
	VOL_F_PASSIVE = 1 << 21,      /* LOOKUP, GETATTR: an absent writer keeps its session and its file, */
	                              /* and the answer may be `inexact` */

	/* for a front end whose clients can fail over to another server */
	VOL_F_CLAIM = 1 << 19,     /* SETLK: take over the owner's lock from another server; -ESTALE if */
	                           /* somebody else has had it since. With F_UNLCK: the owner is */
	                           /* unreachable, and may claim the lock later */
	VOL_F_MARKER = 1 << 27,    /* SETLK, GETLK: no lock, but a record that a client has the file open */
	                           /* for writing (LOCK_MARKER) */
	VOL_F_BY_WRITER = 1 << 24, /* READ without a handle: the client has the file open for writing */
	VOL_F_RESUMED = 1 << 26,   /* READDIR: the listing may have begun on another server */
	VOL_F_STANDBY = 1 << 28,   /* SETLK with VOL_F_WAIT: an election, so the wait is no stall */

	/* after a restart (front.h) */
	VOL_F_RESUBMITTED = 1 << 29, /* any: the previous process had this `id`, and may have executed it */

	/* only for the volume's own requests */
	VOL_F_FOR_REMOTE = 1 << 17, /* READ, SEEK: for another server, under this server's lease */
	VOL_F_REPLAY = 1 << 30,     /* a change that is replayed from the ledger */
	VOL_F_NOT_LOCAL = 1 << 20,  /* FSYNC: the intent log does not do */
};

#define VOL_XATTR_KILL_SGID 8 /* in `xattr_flags`: clear setgid as well */

/* SETATTR: what to set. The lower six bits are SETATTR_MODE to SETATTR_CTIME of enum setattr_valid. */
enum vol_attr_valid {
	VOL_ATTR_SIZE = 64,
	VOL_ATTR_ATIME_NOW = 128,
	VOL_ATTR_MTIME_NOW = 256,
};

/* Saves a round trip when another server is writing the file: its reply to a GETATTR with VOL_F_READ_FOLLOWS
 * brings data too. Copy this struct into the READ of the same system call, and use it for no later one. */
struct vol_prefetch {
	uint64_t off;      /* in: the range that will probably be read; len 0: unknown */
	uint32_t len;
	struct slice data; /* out: that range, up to the end of the file; the caller owns one reference */
	uint64_t size;     /* out: of the file at that moment */
	uint64_t ticket;   /* private to the volume */
};

/* Zero it, then set the arguments. The struct, and the memory that its spans point to, must stay unchanged
 * until done() is called. Every operation may fail with -EIO on a lost handle (vol_handle_lost()), and with
 * -EINTR after vol_interrupt(). */
struct vol_req {
	/* --- arguments --- */
	enum vol_op op;
	unsigned flags;          /* enum vol_flags */
	struct front *front;     /* the submitter; NULL: the reply is not cached */
	void (*done)(struct vol_req *req);
	uint64_t ino;            /* the file, or the directory that has `name` */
	uint64_t handle;         /* from OPEN or CREATE; 0: none, as for truncate(2) */
	uint64_t off, len;       /* READ, WRITE, FALLOCATE: in bytes. SEEK: `off` is the start. */
	                         /* READDIR: the cookie, and the size of the caller's buffer */
	struct slice data;       /* WRITE: the volume takes its own reference */
	struct span name;        /* LOOKUP, CREATE, LINK, UNLINK, RMDIR, RENAME, *XATTR. CREATE with an */
	                         /* empty name makes an unnamed file, as O_TMPFILE does */
	uint64_t new_ino;        /* LINK: the file to link. RENAME: the target directory */
	struct span new_name;    /* RENAME */
	uint32_t rename_flags;   /* RENAME_NOREPLACE, RENAME_EXCHANGE */
	struct span value;       /* SETXATTR: the value. CREATE: the target of a symbolic link */
	                         /* LAST_KNOWN: cursor and path; `len` is the depth, `name` the attribute */
	uint32_t xattr_flags;    /* XATTR_CREATE, XATTR_REPLACE, VOL_XATTR_KILL_SGID */
	uint32_t mode, uid, gid; /* CREATE, SETATTR */
	uint32_t umask;          /* CREATE: applied to `mode`, unless the directory has a default ACL */
	const struct who *who;   /* SNAPSHOT, FENCE, LAST_KNOWN: the caller (rights.h) */
	uint64_t rdev;           /* CREATE of a device */
	unsigned valid;          /* SETATTR: enum vol_attr_valid */
	uint64_t size, atime, mtime; /* SETATTR; times in ns since 1970 */
	struct {                 /* SETLK, GETLK. GETLK returns the conflicting lock here */
		uint64_t owner;
		uint64_t start, end; /* the first byte and the last */
		uint32_t pid;    /* with LOCK_PID_CLAIMABLE the owner may claim the lock at another server */
		uint8_t type;    /* F_RDLCK, F_WRLCK, F_UNLCK */
	} lock;

	/* --- optional arguments --- */
	uint64_t id;             /* not 0: the request, and a handle that it opens, survive a restart */
	const uint8_t *client;   /* for statistics: the client's IPv6 or IPv4-mapped address; NULL: local */
	uint64_t data_sum;       /* WRITE: of `data` as it arrived (write_sum.h); 0: when it is submitted */
	uint64_t *page_sums;     /* WRITE, not NULL: those that `data_sum` is made of. Without `data_sum`: */
	                         /* space for write_sum_pages() of them, which saves passes over the data */
	uint32_t stale_from;     /* ROUTE_FILE, not 0: -ESTALE from this `generation` of the file on */
	uint64_t in_epoch;       /* WRITE, FALLOCATE, not 0: only under the lease of this epoch. Otherwise */
	                         /* -EAGAIN, with the epoch of the lease that it has taken in `attr` */
	uint64_t seek_end;       /* SEEK, not 0: it may stop at or behind this offset, as if it had found it */
	nsec_t opened_at;        /* FSYNC of a directory, not 0: when the program opened it. -EIO if a lost */
	                         /* change has been reported since */
	bool beside_flushes;     /* WRITE: its client writes on while it waits for a flush (blocks/buffer.c) */
	struct vol_prefetch prefetch; /* GETATTR, and then READ */
	uint64_t since_seq;      /* READ: the `seq` of an earlier request of the same system call. The data */
	                         /* need only be as new as that request, which can save a round trip */

	/* --- results --- */
	int rc;                  /* 0, or a negative errno */
	struct msg_r_inode attr; /* LOOKUP, GETATTR, SETATTR, CREATE, LINK: the attributes (INODE_FIELDS). */
	                         /* UNLINK: only `ino` and `state`; ino 0: the inode is not cached here. */
	                         /* RENAME: only `ino`, of what was moved; 0: nothing changed */
	uint64_t out_handle;     /* OPEN, CREATE */
	struct slice out;        /* READ, READLINK, READDIR, *XATTR: the caller owns one reference */
	uint64_t out_len;        /* READ, WRITE: bytes transferred */
	uint64_t out_off;        /* WRITE: where the data went, for VOL_F_APPEND */
	uint64_t seek_off;       /* SEEK: where the data or the hole begins */
	uint64_t replaced_ino;   /* RENAME: the inode that had the target name; 0: none that is cached here */
	uint8_t replaced_state;  /* RENAME: of that inode; INODE_ORPHAN if it was its last name */
	uint64_t exchanged_ino;  /* RENAME with RENAME_EXCHANGE: the inode that now has the old name */
	uint64_t size_before;    /* FALLOCATE, and SETATTR or OPEN that set the size */
	struct msg_r_statfs statfs; /* STATFS */

	/* --- optional results, for a front end that caches --- */
	nsec_t attr_valid;       /* how long `attr` may be cached; at most 0.5 s */
	nsec_t entry_valid;      /* the same for the name: LOOKUP (also with -ENOENT), CREATE, LINK */
	bool keep_cache;         /* OPEN: cached data of the file is still valid */
	bool no_cache;           /* READ, WRITE: do not cache this data; no invalidation would follow */
	bool remote;             /* another server has the write lease. READ: it may be changing this data. */
	                         /* With `attr`: each READ will cost a round trip to that server */
	bool inexact;            /* GETATTR with VOL_F_PASSIVE: size and times have what was synced, and are */
	                         /* only to be shown. Never while this server has a handle of the file */
	bool privs_cleared;      /* the change removed setuid, setgid or file capabilities */
	uint64_t seq;            /* sequence number of the request; set by vol_submit() */
	uint64_t as_of_seq;      /* READ without a lease: `out` and `attr` are at least as new as the request */
	                         /* with this `seq`; otherwise 0 */

	/* --- private to the volume --- */
	struct result *result;   /* until vol_reply_sent() */
	uint64_t sum;            /* WRITE: the checksum that `data` must have when it becomes records */
	bool sum_by_pages;       /* WRITE: that is made of `page_sums` */
	void *backend[15];       /* a struct req_state; engine/engine.h asserts that it fits */
};

/* These carry out the ioctls of common/wire/ioctls.h. `out_len` is an enum snapshot_refusal, and `out_off` has
 * the file and the server that caused it.
 *
 *   SNAPSHOT   ino: the directory. value: as op_snapshot.files. valid: enum snapshot_flag. who, mode, umask
 *   ORIGIN     out: a struct ioctl_origin
 *   CHANGES    off; value: a struct ioctl_point. out: struct ioctl_range each. seek_off: where to go on
 *   FENCE      handle: the one that may stay open. who */
#define VOL_REFUSED_WHICH(req) ((uint32_t)((req)->out_off >> 32))
#define VOL_REFUSED_SERVER(req) ((uint32_t)(req)->out_off)

/* READDIR returns records of this form: u64 ino, u64 cookie of the next record, u32 file type (S_IFMT bits),
 * u16 length of the name, the name. r_dirents on the wire is the same. */
#define DIRENT_HEAD_BYTES 22
/* With VOL_F_PLUS this follows each record, and each entry counts as DIRENT_KERNEL_BYTES() against `len`. */
struct vol_dirent_plus {
	struct msg_r_inode attr; /* ino 0: not known. Otherwise it counts as a LOOKUP of the entry */
	nsec_t attr_valid, entry_valid;
};
#define DIRENT_KERNEL_BYTES(name_len) (152 + ALIGN_UP((name_len), 8))
