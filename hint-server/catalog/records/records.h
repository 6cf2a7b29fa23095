/* The records of the catalog. Not for other modules.
 *
 * Every record is a key of one letter and big-endian numbers, so that keys sort as their numbers
 * do, and a little-endian value:
 *
 *   m                   meta: identity, counters, applied index
 *   M version           an encoded map (map.h)          n version   how many files it places
 *   v server            a server as remembered          s session   an open session
 *   r session slot      a slot: sequence, cached reply
 *   i ino               an inode                        d dir name  entry: cookie, ino, type
 *   c dir cookie        the same entry in readdir order: ino, type, name
 *   x ino name          extended attribute              y ino       a symlink's target
 *   t ino               stale map (stale.h)             l ino       locks, markers and turns
 *   h session ino       holds it exclusively            k session ino  has locks on it
 *   o ino               orphan; "n": never named        u ino       wants repair: unclean or stale
 *   e session           ended, still named by index h and by inodes it held (expired_leases.c)
 *   a ino               its loss was accepted           b server    new disk: how far files are marked
 *   f session           ids that it may make files with (op_delegation.c)
 *   g ino               locks of ended sessions that may be claimed (reclaimable_locks.c)
 *   G ino               all locks of ended sessions, until somebody gets a conflicting one (the same file)
 *   j server identity   a directory that has the server's id, had it, or is refused (op_identity.c)
 *   Z, z id             the cluster's CA; the certificate of a server or an administrator (op_cert.c)
 *   J 0, J hash         the last number that a joining machine got; a token (op_token.c)
 *   T, T id             the present timeline, earlier ones (op_timeline.c)
 *   q ino               its list of quorums, unless that is the usual one (op_quorums.c)
 *   Q site              how many of these lists have a quorum within the site
 *   P 0, P 1            the policy and the verdict; compression is on (op_policy.c)
 *   P 2+which           a time of the policy that was set (enum policy_time)
 *   P 256               how large writes travel between sites, if that was set
 *   A 0, A server       the pause of rebuilds; its usage and how long it is dead (op_rebuild.c)
 *   N server            the machine of a core server    K server    the keys of its receipts
 *   N server 1          the machine and the host name of any server (op_host.c)
 *   4 server            the class of a core server (op_class.c)
 *   V 0, V server       the hint servers, one that was removed (hints.c)
 *   W 0, W number       how many projects there are, a project (op_project.c)
 *   X number, Y number session  what a project uses, a loan of its quota (op_usage.c)
 *   S 0, S ino          how often local durability was set; a group (op_durability.c)
 *   L ino, H group ino  the file's intent log, and the logs of a group (op_log.c)
 *   B ino             the base of a snapshot or clone  p origin epoch a pin (pins.c)
 *   U origin ino      that file uses a pin of it     w ino          its pins are due at the core servers
 *   C dir, E dir        it has schedules of the cluster; it has others, or a rollback (schedules.c)
 *   I ino, O dir ino    a deleted inode's last name     1, 2        the trash's queues and sums (deleted.c)
 *   3 0, 3 dir name     what the trash cannot bring back (omissions.c)
 *   F 0, F number       the state of drills, a report (op_drill.c)
 *   9 0                 the state of notifications (op_notify.c)
 *   R 0, D ino          the last restore; a file in which it found gaps (op_restore.c), or that
 *                     is a snapshot or clone of one whose loss was accepted */
#pragma once

#include "common/base/bytes.h"
#include "hint-server/catalog/catalog.h"

#define FORMAT_VERSION 10 /* at WIRE_LEVEL_OLDEST; one more with each level, so that older programs refuse it */
#define SERVER_PAST_BOOTS 8
#define SERVER_PAST_DISKS 8
#define COOKIE_FIRST 3 /* 0: start, 1: after ".", 2: after ".." */
#define ID_COUNTER_BITS 48

#define KEY_BYTES_MAX (9 + NAME_BYTES_MAX + 1) /* room for the key next after the longest */

struct key {
	uint8_t bytes[KEY_BYTES_MAX];
	size_t len;
};

/* --- records: lists of (kind, name), as in msg.h --- */

/* balance: the map up to which files may be moved only to be spread (op_balance). */
#define META_RECORD(X) \
	X(u32, format) X(u64, cluster) X(u64, incarnation) X(u64, next_file) X(u64, next_session) \
	X(u64, map) X(u64, map_files) X(u64, applied) X(u64, inodes) X(u64, files) X(u64, orphans) \
	X(u64, repairs) X(u64, sessions) X(u32, session_ms) X(u32, margin_ms) X(u32, shared_ms) \
	X(u32, sweep) X(u64, balance) X(u8, balance_off)

/* It begins with what replies tell (INODE_FIELDS), but does not grow with them. state: as of when it was
 * stored, by whatever release; see reply_derive().
 * cookie: of the entry added last (directories). taken_by: server that was last granted a lease or
 * lock, at taken_index; other_index: when last another server was (A9, "lost handles"). lost_by:
 * session that held the exclusive lease when it ended, until somebody is granted it. */
#define INODE_RECORD(X) \
	X(u64, ino) X(u32, mode) X(u32, uid) X(u32, gid) X(u32, nlink) X(u64, rdev) X(u64, size) \
	X(u64, pages) X(u64, atime) X(u64, mtime) X(u64, ctime) X(u64, epoch) X(u64, map) \
	X(u16, site0) X(u16, site1) X(u16, site2) X(u32, moved0) X(u32, moved1) X(u32, moved2) \
	X(u8, block_shift) X(u8, state) \
	X(u64, holder) X(u64, parent) X(u16, flags) X(u64, cookie) X(u32, taken_by) \
	X(u64, taken_index) X(u64, other_index) X(u64, lost_by) X(u32, xattr_names) \
	X(u32, xattr_values) X(u64, told_epoch) X(u64, told_n)

#define INODE_STATE_AT 107 /* the offset of `state` in that */

/* The inode's record goes on with these, unless they only repeat taken_* (uses.c). They are like those, for
 * writes (wrote) and for writes or reads through a handle open for writing (used). */
#define INODE_USES(X) \
	X(u32, wrote_by) X(u64, wrote_index) X(u64, wrote_other) \
	X(u32, used_by) X(u64, used_index) X(u64, used_other) X(u8, watched)

/* It ends with these if it has any `sharing` (pins.c). pinning: enum inode_pinning. whole: the pins
 * up to this epoch were on all replicas, and no disk was replaced since. same: the pinned epoch since which it
 * was not written; 0: none. */
#define INODE_SHARING(X) \
	X(u8, sharing) X(u8, pinning) X(u64, inherited) X(u64, retained) X(u64, whole) X(u64, same)

#define SESSION_RECORD(X) X(u64, id) X(u32, server) X(u8, kind) X(u64, boot) X(u64, index)

/* began: the journal when the present boot registered; UINT64_MAX: on a new disk. */
#define SERVER_RECORD(X) \
	X(u32, id) X(u8, kind) X(u8, flags) X(u16, site) X(u64, boot) X(u64, start) X(u64, journal) \
	X(u64, total) X(u64, complete_from) X(u64, session) X(u64, disk) X(u64, opened) X(u64, began)

#define X(kind, name) FIELD_##kind(name)
struct meta {
	META_RECORD(X)
};
struct inode {
	INODE_RECORD(X)
	INODE_USES(X)
	uint16_t generation; /* follows in the record, unless it is 0 */
	INODE_SHARING(X)
};
struct session_record {
	SESSION_RECORD(X)
	project_t project; /* follows in the record, unless it is 0 */
};
struct server_record {
	SERVER_RECORD(X)
	struct ended_session {
		session_id_t id;
		uint64_t index; /* of the log entry that ended the session */
	} ended[CATALOG_ENDED_MAX]; /* newest first; 0: none */
	uint64_t past[SERVER_PAST_BOOTS]; /* earlier boots, newest first; 0: none */
	uint64_t past_disk[SERVER_PAST_DISKS]; /* the same of disks that were replaced */
	char addr[ADDR_TEXT_MAX];
	/* The first journal position that the present disk lacked after each of `past`; 0: not known.
	 * Unless all are 0, they follow the address and a zero byte in the record. */
	uint64_t past_lacked[SERVER_PAST_BOOTS];
};
#undef X

enum inode_flag { /* of struct inode */
	INO_UNCLEAN = 1,   /* the next grant is a recovery */
	INO_RECOVER = 2,   /* the holder's grant was one, and is not done */
	INO_STALE = 4,     /* has a stale map */
	INO_LISTED = 8,    /* in the repair index; inode_store()'s own */
	INO_REFILL_0 = 16, /* replica 0 has a new disk, and the stale map does not show it yet */
	INO_REFILL = 7 * INO_REFILL_0, /* ... or 1, or 2 */
	INO_CAPS = 128,    /* has security.capability */
	INO_ACL = 256,
	INO_DEFAULT_ACL = 512,
	INO_QUORUMS = 1024, /* has a list of quorums */
	INO_DAMAGED = 2048,
	INO_UNWRITTEN = 4096, /* its last holder took it to restore a replica, and announced no write */
	INO_LOG = 8192,       /* has an intent log */
	INO_ACCEPTING = 16384, /* with INO_RECOVER: the grant came after the operator had accepted a loss */
	INO_DISK_CAME = 32768, /* a disk was replaced during this hold, perhaps at the target of a move */
};

enum inode_pinning {
	PIN_DUE = 1,     /* not all core servers are known to have its list of pins */
	PIN_UNTOLD = 2,  /* that list has changed since the last exclusive grant */
	PIN_KEPT = 4, /* it was deleted and nobody has it open: it stays only for its pins, and is no orphan */
	PIN_FREE = 8,    /* ... and its live pages are still to be freed */
	PIN_DOUBTED = 16, /* its stale map may lack something until a holder has reported it clean (trap S11) */
	PIN_LISTED = 32, /* in index 'w'; inode_store()'s own */
};

struct entry {
	uint64_t cookie;
	uint64_t ino;
	uint8_t type; /* mode >> 12 */
};
