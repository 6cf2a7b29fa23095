/* The part of msg.h with the fields of requests to the catalog, and of its replies. */
#pragma once

/* Fields of an inode as the catalog knows it. pages: how many of its PAGE_BYTES are stored, the rest
 * being holes; as of the last release, like the size. Times are ns since 1970 (wall clock of the
 * access server that made the change: shown to users, never decides anything). moved: the number of the
 * file's move that brought the replica to its site, 0: it was made there. watched: a client that is away
 * may return to the file, so reads through handles open for writing need an op_use first. generation:
 * how many takeovers and rollbacks the file has had. sharing: enum sharing. inherited: at most so many pages
 * of a snapshot or clone are stored by its base. */
#define INODE_FIELDS(X) \
	X(u64, ino) X(u32, mode) X(u32, uid) X(u32, gid) X(u32, nlink) X(u64, rdev) X(u64, size) \
	X(u64, pages) X(u64, atime) X(u64, mtime) X(u64, ctime) X(u64, epoch) X(u64, map) \
	X(u16, site0) X(u16, site1) X(u16, site2) X(u32, moved0) X(u32, moved1) X(u32, moved2) \
	X(u8, block_shift) X(u8, state) X(u8, watched, 26) X(u16, generation, 27) \
	X(u8, sharing, 27) X(u64, inherited, 27)
/* state: bits of enum inode_state */

/* First fields of every request to the catalog, and of every reply from it. slot/seq give
 * exactly-once (RFC 8881, 2.10.6): seq grows by one per new request in its slot. Queries that
 * change nothing carry slot 0xffff. */
#define OP_FIELDS(X) X(u64, session) X(u16, slot) X(u32, seq)
#define REPLY_FIELDS(X) X(u16, status) X(u64, session) X(u16, slot) X(u32, seq)

/* --- queries --- */

#define MSG_OP(X) OP_FIELDS(X)
#define MSG_STATFS(X) OP_FIELDS(X) X(u64, ino, 26)
/* passive: the question does not end the lapsed session of the file's holder. A lookup is then answered as for
 * an unclean file. For both kinds of file, q_inode gets an r_lease that grants nothing, and has `told` and
 * `quorums`. INODE_CLEAN in it says that the holder has not written. */
#define MSG_Q_LOOKUP(X) OP_FIELDS(X) X(u64, dir) X(span, name) X(u8, passive, 29)
#define MSG_Q_INODE(X) OP_FIELDS(X) X(u64, ino) X(u8, passive, 29)
#define MSG_INO(X) OP_FIELDS(X) X(u64, ino)
#define MSG_INO_NAME(X) OP_FIELDS(X) X(u64, ino) X(span, name)
#define MSG_READDIR(X) OP_FIELDS(X) X(u64, dir) X(u64, cookie) X(u32, bytes_max)
/* max: files that may be told of. */
#define MSG_MOVES_GET(X) OP_FIELDS(X) X(u32, max)
#define MSG_REPAIRS_GET(X) OP_FIELDS(X) X(u64, ino) X(u32, max)
#define MSG_MAP_GET(X) OP_FIELDS(X) X(u64, map)
#define MSG_INOS(X) OP_FIELDS(X) X(span, inos)

/* --- changes --- */

/* A new session for `server`; ends the server's older ones (same identity: the old process is
 * gone). addr: where peers reach it, "address:port". slot is 0xffff; seq numbers the openings of
 * one boot: a repeated (server, boot, seq) gets the session it got before, a lower seq nothing.
 * disk: the identity of its directory; of a core server drawn when that was formatted. opened (core): how many
 * processes opened it, this one included; start is the same once the disk was registered, 1 before. */
#define MSG_OP_SESSION(X) \
	OP_FIELDS(X) X(u32, server) X(u8, kind) X(u64, boot) X(u64, disk) X(u64, opened) X(u64, start) \
	X(u64, journal) X(u64, total) X(span, addr) X(span, site) STATE_FIELDS(X) X(span, machine, 26) \
	X(u64, receipt_key, 26) X(u16, project, 26) X(span, project_name, 26) /* access: 0 for all */ \
	X(u8, uncounted, 27) /* core: its disk still has one less than `opened` and `start` */
#define MSG_OP_SESSION_END(X) OP_FIELDS(X) X(u64, ended)
/* lease: enum lease_mode wanted on the new file. value: a symlink's target. Without a name: a file that
 * goes when its creator closes it, unless op_link gave it one. umask: void under a default ACL. */
#define MSG_OP_CREATE(X) \
	OP_FIELDS(X) X(u64, dir) X(span, name) X(u32, mode) X(u16, umask) X(u32, uid) X(u32, gid) X(u64, rdev) \
	X(u64, now) X(u8, block_shift) X(u8, lease) X(u16, home) X(span, value)
#define MSG_OP_LINK(X) OP_FIELDS(X) X(u64, ino) X(u64, dir) X(span, name) X(u64, now)
#define MSG_OP_UNLINK(X) OP_FIELDS(X) X(u64, dir) X(span, name) X(u8, rmdir) X(u64, now)
#define MSG_OP_RENAME(X) \
	OP_FIELDS(X) X(u64, dir) X(span, name) X(u64, new_dir) X(span, new_name) X(u32, flags) X(u64, now)
/* valid: bits of enum setattr_valid. Size and times of a file held exclusively travel with the
 * lease instead (op_release). With nothing but KILL bits ctime stays if nothing was to be taken. */
#define MSG_OP_SETATTR(X) \
	OP_FIELDS(X) X(u64, ino) X(u32, valid) X(u32, mode) X(u32, uid) X(u32, gid) X(u64, atime) \
	X(u64, mtime) X(u64, ctime)
#define MSG_OP_SETXATTR(X) \
	OP_FIELDS(X) X(u64, ino) X(span, name) X(span, value) X(u32, flags) X(u64, now)
/* repair = 1: asked for by the background repairer, yields at once. above: the highest seal the
 * asker met on a core server (0: none); a new epoch will be above it (trap A8d). use: enum file_use. */
#define MSG_OP_LEASE(X) OP_FIELDS(X) X(u64, ino) X(u8, mode) X(u8, repair) X(u64, above) X(u8, use, 26)
#define MSG_OP_USE(X) OP_FIELDS(X) X(u64, ino) X(u8, use)
/* Gives an exclusive lease back (to: what is kept, shared or none), with the attributes as of now
 * and the stale runs (stale.h). clean = 0: exceptions are left, the next grant recovers. shown: how
 * far core servers acknowledged to the holder, as in op_shown. told: size and times here are newer than all
 * attribute records up to this version. */
/* map != 0: the replica in site `from` is in site `move_to` (or the same) from now on, placed by that map, and
 * was made whole there but for the blocks that `stale` names. If that cannot be it goes nowhere. */
#define MSG_OP_RELEASE(X) \
	OP_FIELDS(X) X(u64, ino) X(u64, epoch) X(u8, to) X(u8, clean) X(u64, size) X(u64, pages) \
	X(u64, atime) X(u64, mtime) X(u64, ctime) X(ver, told) X(span, stale) X(span, shown) \
	X(u16, from) X(u16, move_to) X(u64, map) \
	X(u8, stamped, 27) X(u64, retained, 27) X(u64, limit, 27) /* limit: of a clone's base, as of `told` */
/* locks: those the old session held here, CATALOG_RECLAIM_LOCK_BYTES each (catalog.h): u64 owner,
 * u64 start, u64 end, u32 pid, u8 type, u8 flavour. epoch 0: no exclusive lease was held. role: enum
 * reclaim_role. */
#define MSG_OP_RECLAIM(X) \
	OP_FIELDS(X) X(u64, ino) X(u64, epoch) X(u64, old_session) X(span, locks) X(u8, role, 26)
/* [start, end], end inclusive; type: F_RDLCK, F_WRLCK, F_UNLCK; flavour, wait: see values.h. reader: with
 * LOCK_CLAIMS, the client does not have the file open for writing. */
#define MSG_LOCK(X) \
	OP_FIELDS(X) X(u64, ino) X(u64, owner) X(u64, start) X(u64, end) X(u32, pid) X(u8, type) \
	X(u8, flavour) X(u8, wait) X(u8, reader, 26)
/* ends: the session gives the turn back, if it has one. locks: then, all its locks on QEMU's bytes
 * (common/wire/external/qemu_locks.h), as in op_reclaim. */
#define MSG_OP_TURN(X) OP_FIELDS(X) X(u64, ino) X(u8, ends) X(span, locks)
#define MSG_OP_DRAIN(X) OP_FIELDS(X) X(u32, server) X(u8, drain) X(u8, confirmed, 26) /* drain 0: undo */
#define MSG_OP_QUORUMS(X) OP_FIELDS(X) X(span, files) /* quorum_change.h; r_hold.first: the policy's number */
#define MSG_OP_MACHINE(X) OP_FIELDS(X) X(span, machine) X(u64, receipt_key)
#define MSG_OP_HOST(X) OP_FIELDS(X) X(u32, server) X(span, machine) X(span, name) /* catalog/hosts.h */
#define MSG_OP_COMPRESSION(X) OP_FIELDS(X) X(u8, on)
#define MSG_OP_COPIES(X) OP_FIELDS(X) X(u8, copies)
#define MSG_OP_DISK_CLASS(X) OP_FIELDS(X) X(u32, server) X(span, class)
/* moving: class_change_bit() of the projects whose files still have to move by this map. */
#define MSG_OP_CLASSES_REACHED(X) OP_FIELDS(X) X(u64, map) X(u64, moving)
/* version: of the state that this one replaces; MOVED if that is another by now. report: empty for none. */
#define MSG_OP_DRILL(X) OP_FIELDS(X) X(u64, version) X(span, state) X(span, report)
#define MSG_OP_NOTIFY(X) OP_FIELDS(X) X(u64, version) X(span, state) /* as in op_drill */
#define MSG_OP_POLICY(X) OP_FIELDS(X) X(u8, go_on) X(u16, prefer) /* as in struct catalog_policy */
#define MSG_OP_POLICY_TIME(X) OP_FIELDS(X) X(u8, which) X(u32, seconds) /* which: enum policy_time */
#define MSG_OP_REBUILD(X) OP_FIELDS(X) X(u8, what) X(u32, server) X(u64, value) /* catalog/rebuild.h */
#define MSG_OP_SIDE(X) OP_FIELDS(X) X(u16, site) /* 0: the verdict is lifted */
#define MSG_OP_BALANCE(X) OP_FIELDS(X) X(u64, map) X(u8, what) /* enum balance_word (catalog.h) */
#define MSG_OP_SITE(X) OP_FIELDS(X) X(span, map) /* of the one site, without servers */
#define MSG_OP_FORGET(X) OP_FIELDS(X) X(u32, server)
#define MSG_OP_LEVEL(X) OP_FIELDS(X) X(u8, level) X(u64, timeline) /* which begins with it */
#define MSG_OP_AUDIT(X) OP_FIELDS(X)
#define MSG_OP_TIMELINE(X) OP_FIELDS(X) X(u64, timeline)
/* what: enum identity_word; addr: where the process with that identity was. */
#define MSG_OP_IDENTITY(X) OP_FIELDS(X) X(u32, server) X(u64, identity) X(u8, what) X(span, addr)
/* shown: per core server u32 server, u64 boot, u64 start, u64 journal (as in heartbeats). */
#define MSG_OP_SHOWN(X) OP_FIELDS(X) X(span, shown)
#define MSG_OP_REFUSED(X) OP_FIELDS(X) X(u16, refusal) /* enum status, but OK */
/* Moves that need no copying: the file is placed by `map` from now on (0: by the same one as before), by
 * which every replica stays where it is; from = to = 0. Or replica `from`, the home, and that in `to` change
 * places. OK, or EXISTS: it is so. */
#define MSG_OP_MOVE(X) OP_FIELDS(X) X(u64, ino) X(u16, from) X(u16, to) X(u64, map)
/* The directory is the session's alone until op_creates. ino 0: only ids. used: all ids below are used up. */
#define MSG_OP_HOLD(X) OP_FIELDS(X) X(u64, ino) X(u64, used)
/* files: new ones, regular ones held exclusively in epoch 1, and changes of names, in that order (new_file.h).
 * back: directories given back after that, 8 bytes each. */
#define MSG_OP_CREATES(X) OP_FIELDS(X) X(u16, home) X(span, files) X(span, back)
/* files: releases that are clean, with nothing stale (release.h). shown: as in op_release, for all. */
#define MSG_OP_RELEASES(X) OP_FIELDS(X) X(span, files) X(span, shown)

/* --- replies --- */

#define MSG_R_STATUS(X) REPLY_FIELDS(X)
/* meta = 1: the leader granted a shared metadata lease on the inode (and, for a lookup, on the
 * directory): it may be cached until recalled. lease: enum lease_mode granted on the data.
 * dir_meta = 1, in answers to changes of a name: the same lease on the directory, whose attributes
 * just after this change follow. moved: the inode that a rename moved, swapped: the other one of an
 * exchange (0: none). holder: the access server to ask for size and times from now on, if another one holds the
 * file; META_SIZE_AFAR: they are not told here. META_ALONE: nobody else has META, nor will before the session
 * gives `parent` back (quorum/requests/queries.c). */
#define MSG_R_INODE(X) \
	REPLY_FIELDS(X) X(u8, meta) X(u8, lease) X(u32, holder) INODE_FIELDS(X) X(u64, moved) X(u64, swapped) \
	X(u8, dir_meta) X(u32, dir_nlink) X(u64, dir_size) X(u64, dir_mtime) X(u64, dir_ctime) X(u64, parent)
#define MSG_R_BYTES(X) REPLY_FIELDS(X) X(u8, meta) X(u64, next) X(span, bytes)
/* start, with NO_SESSION: what the catalog remembers of an earlier process of this server; a server
 * without a disk of its own asks again with a higher one. */
#define MSG_R_SESSION(X) \
	REPLY_FIELDS(X) X(u64, given) X(u32, session_ms) X(u32, margin_ms) X(u64, map) \
	X(u64, files_complete_from) X(u64, start) X(u8, named, 26) /* the catalog took the machine's name */
/* recover (enum lease_recover), not 0: this is a recovery, with the new epoch; the holder must seal and
 * compare before it serves. Otherwise stale says what lags (stale.h), and size and times are the truth. */
/* grant: of a shared one; from the leader's term << 32 on, and the ids of recalls count with it: a lower one is
 * older. taken_by: with LOST, the server that was granted something of the file last. told: see op_release.
 * other_writer: with a new exclusive lease, another server has used the file as a writer since this one did. */
#define MSG_R_LEASE(X) \
	REPLY_FIELDS(X) X(u8, granted) X(u8, recover) X(u64, grant) X(u32, taken_by) X(ver, told) \
	X(u8, other_writer, 30) \
	INODE_FIELDS(X) X(span, stale) X(u16, quorums, 26) /* the file's list; 0: the usual one */ \
	PINNING_FIELDS(X) DURABILITY_FIELDS(X) /* with an exclusive lease, and in each answer to a reclaim */
#define MSG_R_LOCK(X) REPLY_FIELDS(X) X(u64, start) X(u64, end) X(u32, pid) X(u8, type)
/* no_room: neither used nor free, as the rest of a quota for which the core servers have no space.
 * trash: used, by deleted files that give way to writers. */
#define MSG_R_STATFS(X) \
	REPLY_FIELDS(X) X(u64, total) X(u64, free) X(u64, files) X(u64, files_max, 26) X(u64, no_room, 26) \
	X(u64, trash, 29)
/* [first, end): more ids for the session's new files, to be used in order, placed by `map`. meta = 1: with the
 * metadata lease on all the files. refused: those not entered, or not given back, REFUSED_FILE_BYTES each. */
#define MSG_R_HOLD(X) REPLY_FIELDS(X) X(u64, first) X(u64, end) X(u64, map) X(u8, meta) X(span, refused)

/* --- listings (last_known.h) --- */

/* `path` below `dir`, and `depth` levels of entries. cookie: KNOWN_CURSOR_BYTES, zeros at first. name: of an
 * extended attribute, or empty. The reply has the next cookie and then the records; next 1: there are more. */
#define MSG_Q_LAST_KNOWN(X) OP_FIELDS(X) X(u64, dir) X(span, path) X(u8, depth) X(span, cookie) X(span, name)
/* Those below `dir`, from that inode on, without its first `skip`. from 0: only the time. local 1: those that
 * are not the cluster's. */
#define MSG_Q_SCHEDULES(X) OP_FIELDS(X) X(u64, dir) X(u64, from) X(u32, skip) X(u8, local)
#define MSG_WRITER_CHECK(X) X(u64, id) X(span, inos)
#define MSG_WRITER_ANSWER(X) X(u64, id) X(span, files) /* WRITER_FILE_BYTES each */
