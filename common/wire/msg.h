/* Every message of distcloud, described once.
 *
 * The lists below generate the structs, the encoder, the decoder with its bounds checks, the
 * trace printer (msg.c) and the fuzz target. Little-endian. A frame on a connection is
 *
 *   header  48 bytes: magic, level, type, source, destination, request id, body length, payload
 *           length, XXH3 of body and payload, the newest level that the source knows (u8), in
 *           greetings the cluster's level (u8), two bytes of zero, XXH32 of the header
 *   body    the fields in the order of the list; a span is u32 length + bytes
 *   payload bulk data, page-aligned in memory at the receiver
 *
 * Frames are routed by their destination server: hint servers pass on what is not for them
 * (SERVER_LEADER goes to the catalog's leader), so a reply finds its way back by itself.
 * A reply carries the request's id. Whoever sent a request that is lost sends it again. */
#pragma once
#include "common/base/iobuf.h"
#include "common/base/types.h"
#include "common/schedule/priority.h"
#include "common/wire/level.h"
#include "common/wire/msg_backup.h"
#include "common/wire/msg_hints.h"
#include "common/wire/msg_projects.h"
#include "common/wire/msg_tls.h"
#include "common/wire/status.h"
#include "common/wire/values.h"

#define WIRE_HEADER_BYTES 48
#define WIRE_BODY_BYTES_MAX (4u << 20)
#define WIRE_PAYLOAD_BYTES_MAX (1u << BLOCK_SHIFT_MAX)
#define WIRE_LANES 32 /* payloads that may be on their way in parts on one connection, ... */
#define WIRE_LANE_BYTES_MAX WIRE_PAYLOAD_BYTES_MAX /* ... and their size together */

/* Fields of an inode as the catalog knows it. pages: how many of its PAGE_BYTES are stored, the rest
 * being holes; as of the last release, like the size. Times are ns since 1970 (wall clock of the
 * access server that made the change: shown to users, never decides anything). moved: the number of the
 * file's move that brought the replica to its site, 0: it was made there. watched: a client that is away
 * may return to the file, so reads through handles open for writing need an op_use first. */
#define INODE_FIELDS(X) \
	X(u64, ino) X(u32, mode) X(u32, uid) X(u32, gid) X(u32, nlink) X(u64, rdev) X(u64, size) \
	X(u64, pages) X(u64, atime) X(u64, mtime) X(u64, ctime) X(u64, epoch) X(u64, map) \
	X(u16, site0) X(u16, site1) X(u16, site2) X(u32, moved0) X(u32, moved1) X(u32, moved2) \
	X(u8, block_shift) X(u8, state) X(u8, watched, 26)
/* state: bits of enum inode_state */

/* First fields of every request to the catalog, and of every reply from it. slot/seq give
 * exactly-once (RFC 8881, 2.10.6): seq grows by one per new request in its slot. Queries that
 * change nothing carry slot 0xffff. */
#define OP_FIELDS(X) X(u64, session) X(u16, slot) X(u32, seq)
#define REPLY_FIELDS(X) X(u16, status) X(u64, session) X(u16, slot) X(u32, seq)

/* A committed state of the catalog (trap A16): the leader's in an answer, otherwise the newest that the sender
 * has seen. applied 0: none. */
#define STATE_FIELDS(X) X(u64, timeline, 26) X(u64, applied, 26)

/* M(NAME, number, FIELDS): struct msg_<lower name>; FIELDS(X) lists X(kind, name), kinds u8 u16
 * u32 u64 ver span. Comments give meaning; [payload] marks bulk data.
 *
 * A message or field that is newer than WIRE_LEVEL_OLDEST names its level as a further argument:
 * X(u32, rate, 26). Such a field may stand anywhere; below its level it is not sent and reads as zero. */
#define MSG_LIST(M) \
	/* --- connection --- */ \
	M(hello, 1, MSG_HELLO) \
	M(hello_ok, 2, MSG_HELLO_OK) \
	M(ping, 3, MSG_NONE) \
	M(pong, 4, MSG_PONG) \
	M(hello_no, 5, MSG_HELLO_NO) /* instead of hello_ok; the connection ends */ \
	M(leaving, 6, MSG_NONE) /* core or hint server to access server: told to end; is it still needed? */ \
	M(leaving_reply, 7, MSG_LEAVING_REPLY) \
	M(part, 8, MSG_PART, 26) \
	/* --- data path: access server to core server --- */ \
	M(write, 10, MSG_WRITE) \
	M(write_reply, 11, MSG_WRITE_REPLY) \
	M(read, 12, MSG_READ) \
	M(read_reply, 13, MSG_READ_REPLY) \
	M(seal, 14, MSG_SEAL) \
	M(seal_reply, 15, MSG_SEAL_REPLY) \
	M(list, 16, MSG_LIST_BLOCKS) \
	M(list_reply, 17, MSG_LIST_REPLY) \
	M(install, 18, MSG_INSTALL) \
	M(install_reply, 19, MSG_WRITE_REPLY) \
	M(close, 20, MSG_CLOSE) \
	M(close_reply, 21, MSG_CLOSE_REPLY) \
	M(space, 22, MSG_SPACE) \
	M(space_reply, 23, MSG_SPACE_REPLY) \
	M(forget, 24, MSG_FORGET) \
	M(bad_page, 25, MSG_BAD_PAGE) /* core server to access server, unasked */ \
	/* --- admin: a verb and JSON both ways --- */ \
	M(admin, 30, MSG_ADMIN) \
	M(admin_reply, 31, MSG_ADMIN_REPLY) \
	M(report, 32, MSG_REPORT, 26) /* to hint servers, unasked and unanswered */ \
	/* --- sessions --- */ \
	M(heartbeat, 40, MSG_HEARTBEAT) \
	M(heartbeat_reply, 41, MSG_HEARTBEAT_REPLY) \
	/* --- between hint servers --- */ \
	M(raft, 50, MSG_RAFT) \
	M(term_check, 51, MSG_TERM_CHECK) \
	M(term_check_reply, 52, MSG_TERM_CHECK) \
	M(snapshot_chunk, 53, MSG_SNAPSHOT_CHUNK) \
	M(snapshot_ack, 54, MSG_SNAPSHOT_ACK) \
	M(link_check, 55, MSG_LINK_CHECK, 26) /* unanswered */ \
	/* --- leader to access server, unasked; answered by the message named --- */ \
	M(recall, 60, MSG_RECALL) /* recall_ack; an exclusive lease by op_release */ \
	M(recall_ack, 61, MSG_RECALL) \
	M(holder_attr, 62, MSG_HOLDER_ATTR) \
	M(holder_attr_reply, 63, MSG_HOLDER_ATTR_REPLY) \
	M(orphan_check, 64, MSG_INOS) /* which of these are open there? */ \
	M(orphan_answer, 65, MSG_INOS) /* those that are NOT open, and will not be */ \
	M(lock_ready, 66, MSG_LOCK_READY) /* a waiting lock may be asked for again */ \
	M(peer_attr, 67, MSG_PEER_ATTR) /* as holder_attr, from another access server */ \
	M(peer_attr_reply, 68, MSG_PEER_ATTR_REPLY) \
	M(mapped, 69, MSG_MAPPED) /* a program there stores to a mapping of the file */ \
	M(mapped_elsewhere, 70, MSG_MAPPED_ELSEWHERE) /* and so does a program on another server */ \
	M(spare_check, 71, MSG_INOS) /* are the shared leases on these needed? SPARE_CHECK_MAX at most */ \
	M(spare_answer, 72, MSG_INOS) /* those that were given up */ \
	MSG_TLS(M) MSG_BACKUPS(M) \
	MSG_QUERIES(M) \
	MSG_CHANGES(M, M) \
	/* --- catalog: replies --- */ \
	MSG_PROJECT_REPLIES(M) \
	M(r_status, 130, MSG_R_STATUS) \
	M(r_inode, 131, MSG_R_INODE) \
	M(r_dirents, 132, MSG_R_BYTES) \
	M(r_bytes, 133, MSG_R_BYTES) \
	M(r_session, 134, MSG_R_SESSION) \
	M(r_lease, 135, MSG_R_LEASE) \
	M(r_lock, 136, MSG_R_LOCK) \
	M(r_statfs, 137, MSG_R_STATFS) \
	M(r_hold, 138, MSG_R_HOLD)

/* Questions to the catalog (catalog_requests.h). The leader answers them. */
#define MSG_QUERIES(M) \
	MSG_PROJECT_QUERIES(M) \
	M(q_lookup, 80, MSG_DIR_NAME) /* -> r_inode */ \
	M(q_inode, 81, MSG_INO) /* -> r_inode */ \
	M(q_readdir, 82, MSG_READDIR) /* -> r_dirents; "." and ".." come first, next 0 at the end */ \
	M(q_readlink, 83, MSG_INO) /* -> r_bytes */ \
	M(q_getxattr, 84, MSG_INO_NAME) /* -> r_bytes */ \
	M(q_listxattr, 85, MSG_INO) /* -> r_bytes: names, each ended by NUL */ \
	M(q_getlk, 86, MSG_LOCK) /* -> r_lock */ \
	M(q_map, 87, MSG_MAP_GET) /* -> r_bytes: map.h encoding */ \
	M(q_files, 88, MSG_INOS) /* collector: Q_FILES_BYTES each -> r_bytes, what may go */ \
	M(q_repair, 89, MSG_REPAIRS_GET) /* what lags above ino: -> r_bytes, u64 each; next 0: no more */ \
	M(q_statfs, 90, MSG_STATFS) /* -> r_statfs, of the project of that inode */ \
	M(q_stale, 91, MSG_INO) /* -> r_bytes: stale runs (stale.h) */ \
	M(q_inodes, 92, MSG_INOS) /* -> r_bytes: per inode that may be cached u16 length, r_inode body */ \
	M(q_move, 93, MSG_MOVES_GET) /* what the asker should move next: -> r_bytes, Q_MOVE_BYTES each */

/* Changes of the catalog, which are logged. M: other servers request them. L: the leader alone makes them. */
#define MSG_CHANGES(M, L) \
	M(op_session, 100, MSG_OP_SESSION) /* -> r_session */ \
	L(op_session_end, 101, MSG_OP_SESSION_END) \
	M(op_create, 102, MSG_OP_CREATE) /* any type -> r_inode, with an exclusive lease if asked */ \
	M(op_link, 103, MSG_OP_LINK) /* -> r_inode */ \
	M(op_unlink, 104, MSG_OP_UNLINK) /* -> r_inode of what lost a link */ \
	M(op_rename, 105, MSG_OP_RENAME) /* -> r_inode of what was replaced, or ino 0 */ \
	M(op_setattr, 106, MSG_OP_SETATTR) /* -> r_inode */ \
	M(op_setxattr, 107, MSG_OP_SETXATTR) /* -> r_status; flags as in catalog.h */ \
	M(op_lease, 108, MSG_OP_LEASE) /* -> r_lease; only exclusive ones and recoveries are logged */ \
	M(op_release, 109, MSG_OP_RELEASE) /* -> r_status */ \
	M(op_reclaim, 110, MSG_OP_RECLAIM) /* -> r_lease or LOST */ \
	M(op_lock, 111, MSG_LOCK) /* -> r_status; type F_UNLCK unlocks */ \
	L(op_orphan_gone, 112, MSG_INOS) /* nobody has them open */ \
	L(op_drain, 113, MSG_OP_DRAIN) /* a core server leaves the map, or comes back */ \
	L(op_shown, 114, MSG_OP_SHOWN) /* what core servers' heartbeats showed */ \
	L(op_refused, 115, MSG_OP_REFUSED) /* in place of a change; no copy of it happens */ \
	M(op_move, 116, MSG_OP_MOVE) /* -> r_status; another map or home, nothing is copied */ \
	L(op_accept, 117, MSG_INO) /* the operator accepts what is lost of a file */ \
	L(op_balance, 118, MSG_OP_BALANCE) /* files may be spread over all core servers */ \
	M(op_hold, 119, MSG_OP_HOLD) /* -> r_hold: a directory for oneself, and ids for new files */ \
	M(op_creates, 120, MSG_OP_CREATES) /* -> r_hold: what was made and removed in such directories */ \
	M(op_releases, 121, MSG_OP_RELEASES) /* -> r_hold: many releases that nobody waits for */ \
	L(op_site, 122, MSG_OP_SITE) /* a site that the cluster was not formatted with */ \
	L(op_forget, 123, MSG_OP_FORGET) /* an access server is not to come back */ \
	MSG_TLS_CHANGES(L) MSG_PROJECT_CHANGES(M, L) MSG_RESTORE_CHANGES(L) \
	L(op_identity, 124, MSG_OP_IDENTITY) /* whose a server's id is */ \
	L(op_level, 125, MSG_OP_LEVEL, 26) /* raises the cluster's level */ \
	M(op_use, 126, MSG_OP_USE, 26) /* -> r_status: a use that the lease was not asked for */ \
	M(op_quorums, 145, MSG_OP_QUORUMS, 26) /* -> r_hold: other lists of quorums for held files */ \
	M(op_machine, 146, MSG_OP_MACHINE, 26) /* -> r_status: of a core server that registered without */ \
	L(op_policy, 147, MSG_OP_POLICY, 26)   /* whether one of two sites may go on alone */ \
	L(op_side, 148, MSG_OP_SIDE, 26)       /* which one does, while the link between them is cut */ \
	L(op_timeline, 129, MSG_OP_TIMELINE, 26) /* begins one, after all hint servers have started */

#define MSG_NONE(X)
/* identity: of its directory, drawn when that was first used; 0: none. addr: where it listens, for people.
 * wire_version: always WIRE_LEVEL_OLDEST; the frame's header has the levels. */
#define MSG_HELLO(X) X(u32, server) X(u8, kind) X(u64, cluster) X(u32, wire_version) X(u64, boot) \
	X(u64, identity) X(span, addr)
#define MSG_HELLO_OK(X) MSG_HELLO(X)
/* reason: enum hello_no_reason; cluster and wire_version: of the server that refuses. text: for people. */
#define MSG_HELLO_NO(X) X(u8, reason) X(u64, cluster) X(u32, wire_version) X(span, text)

/* At the level of its ping. arrived: when that did, by a clock of any origin. */
#define MSG_PONG(X) X(u64, arrived, 26)
/* `bytes` of a payload of `total` follow this frame, bare. After the last part of a lane comes the frame of
 * that `type` whose payload it is, with header and body only. */
#define MSG_PART(X) X(u8, lane) X(u8, type) X(u32, total) X(u32, bytes)

#define MSG_LEAVING_REPLY(X) X(u8, needed) X(u64, unwritten) /* bytes */

/* `map` in requests for a file: placement_id() of the replica asked (map.h).
 *
 * A write of one block. op: enum write_op. DATA: [payload] of `len` bytes for [off, off+len);
 * sums: XXH3 (page_sum()) of each page that lies wholly inside, 8 bytes each, in order.
 * ZERO: no payload; pages wholly inside become holes. `prev` is the version the block must have.
 * `all`, if not 0: all replicas of every block have what was written before (epoch, all); see LIST_NEWER.
 * `paid`: bytes of the sender's grant that this write uses up; a write without a promise must not use up what
 * was promised meanwhile for others. */
#define MSG_WRITE(X) \
	X(u64, file) X(u64, map) X(u64, epoch) X(u64, block) X(u8, block_shift) X(u8, op) \
	X(u32, off) X(u32, len) X(ver, prev) X(ver, version) X(u64, all) X(u32, paid) X(span, sums)
/* Sent when durable (or refused). `durable`: the block's version on this server's disk; with OK
 * everything up to it is durable. `seal`: the file's seal there. `space`: bytes of new grant.
 * `journal`: the durable journal position, and `boot` the process, as in op_session. `pages`: of the
 * block at `durable` that are stored, no holes. `receipt`: for `journal`, if the file is a project's. */
#define MSG_WRITE_REPLY(X) \
	X(u16, status) X(u64, file) X(u64, block) X(ver, asked) X(ver, durable) X(u64, closed) \
	X(u64, seal) X(u64, space) X(u32, pages) X(u64, boot) X(u64, journal) X(u64, receipt, 26)
/* Whole pages covering [off, off+len) (multiples of PAGE_BYTES). flags: enum read_flags.
 * min: refuse with GAP below this version. epoch: the reader's lease epoch. */
#define MSG_READ(X) \
	X(u64, file) X(u64, map) X(u64, epoch) X(u64, block) X(u8, block_shift) X(u8, flags) \
	X(u32, off) X(u32, len) X(ver, min)
/* present: one bit per page asked for, bit 0 of byte 0 first; sums: 8 bytes and [payload] PAGE_BYTES
 * for each present page, in order. Absent pages are zeros. */
#define MSG_READ_REPLY(X) \
	X(u16, status) X(u64, file) X(u64, block) X(u32, off) X(u32, len) X(ver, version) \
	X(u64, closed) X(u64, seal) X(span, present) X(span, sums)
#define MSG_SEAL(X) X(u64, file) X(u64, map) X(u64, epoch)
/* closed: the file record's; blocks: how many the server has of the file (without ATTR), up to 64. */
#define MSG_SEAL_REPLY(X) \
	X(u16, status) X(u64, file) X(u64, epoch) X(u64, seal) X(u64, closed) X(u64, blocks) \
	X(u8, complete)
/* Blocks in [first, last] that the server has a record of, in order, at most `max`; ATTR last. what: enum
 * list_what. LIST_THESE: the blocks in `these`, 8 bytes each, with a record or without. */
#define MSG_LIST_BLOCKS(X) \
	X(u64, file) X(u64, map) X(u64, epoch) X(u64, first) X(u64, last) X(u32, max) X(u8, what) X(span, these)
/* entries: LIST_ENTRY_BYTES each, see below. next: first block not covered; meaningless
 * when more == 0. With UNKNOWN the entries are what is there, and nothing follows from absence. LIST_NEWER:
 * told 0: nothing was left out; left: one past the last block that was; pages: of all those, if known. */
#define MSG_LIST_REPLY(X) \
	X(u16, status) X(u64, file) X(u64, seal) X(u64, closed) X(u64, next) X(u8, more) X(u8, told) \
	X(u64, left) X(u64, pages) X(span, entries)
/* Repair or recovery copy, by the holder of `epoch`. Only if the block still has (old, old_closed):
 * pages with a bit in `set` come from [payload] with `sums`, pages with a bit in `zero` become
 * holes, others stay; the block becomes `version`, `closed`. `lost`: of `set`, pages that no replica can
 * read any more; their payload is filler, and reads give BAD_PAGE until they are written anew. */
#define MSG_INSTALL(X) \
	X(u64, file) X(u64, map) X(u64, epoch) X(u64, block) X(u8, block_shift) X(ver, old) \
	X(u64, old_closed) X(ver, version) X(u64, closed) X(span, set) X(span, zero) X(span, lost) X(span, sums)
/* closed := epoch for every block of the file on this server but exceptions (8 bytes each,
 * ascending), blocks without a record included. complete = 1: the server now holds the file
 * completely. */
#define MSG_CLOSE(X) X(u64, file) X(u64, map) X(u64, epoch) X(u8, complete) X(span, exceptions)
#define MSG_CLOSE_REPLY(X) X(u16, status) X(u64, file) X(u64, epoch) X(u64, seal)
#define MSG_SPACE(X) X(u64, want) X(u64, unused) X(u64, paid) /* the last two: replica/space.c */
#define MSG_SPACE_REPLY(X) X(u16, status) X(u64, granted) X(u64, free) X(u64, total)
/* A hint that these files, 8 bytes each, are gone: the server asks the catalog before it deletes anything. */
#define MSG_FORGET(X) X(span, files)
/* A page here fails its checksum, and no holder has repaired it yet. Sent now and then, to one after the
 * other of the access servers that ask for data here. */
#define MSG_BAD_PAGE(X) X(u64, file) X(u64, block) X(u32, page)

#define MSG_ADMIN(X) X(span, verb) X(span, json) X(u16, project, 26) /* of the sender's certificate */
#define MSG_ADMIN_REPLY(X) X(u16, status) X(span, json)
#define MSG_REPORT(X) X(u8, what) X(span, bytes) /* what: enum report_what (common/stats/report.h) */

/* start, journal (core): start counter, durable journal position. wall: the time there, for status.
 * For health: disk_ms, the age of its oldest disk operation; wait_ms, of its oldest request, which is about
 * wait_ino; unreached, the first of unreached_n core servers to which it has no connection. hints:
 * hint_list_tag() of the hint servers that it has learned; the reply has the list if that is another. */
#define MSG_HEARTBEAT(X) /* copies, setback*: common/wire/setback.h */ \
	STATE_FIELDS(X) X(u64, session) X(u64, nonce) X(u8, kind) X(u64, start) X(u64, journal) X(u64, total) \
	X(u64, free) X(u64, stale_blocks) X(u64, dirty_bytes) X(u64, map) X(u64, wall) X(u32, disk_ms, 26) \
	X(u32, wait_ms, 26) X(u64, wait_ino, 26) X(u32, unreached, 26) X(u16, unreached_n, 26) \
	X(u64, hints, 26) X(u64, copies, 27) X(u8, setback, 27) X(u8, setback_moves, 27) \
	X(u32, setback_server, 27) X(u64, setback_ino, 27)
/* OK, NO_SESSION, OTHER_CATALOG, OLDER_CATALOG: sent after a majority confirmed the term in a round begun after
 * the heartbeat arrived. shared_ms: how long shared leases are good after the heartbeat was sent; those
 * of an older term are void. NOT_LEADER: it is passed on should there be a leader soon. FENCED: the verdict is
 * for the other site, and nothing is renewed. policy: catalog_policy.number. exports: see q_exports. */
#define MSG_HEARTBEAT_REPLY(X) \
	X(u16, status) X(u64, session) X(u64, nonce) X(u64, term) X(u32, session_ms) X(u32, shared_ms) \
	X(u64, map) X(span, recalls) STATE_FIELDS(X) X(u32, policy, 26) X(span, hints, 26) X(u32, exports, 26)

/* what: enum recall_what. to: enum lease_mode. id tells recalls of one file apart. */
#define MSG_RECALL(X) X(u64, ino) X(u8, what) X(u8, to) X(u64, id)
/* id 0: nobody waits for the answer, but a file that is not in use any more should be given back. */
#define MSG_HOLDER_ATTR(X) X(u64, ino) X(u64, id)
/* len > 0: that many bytes of the file as well; fewer at its end. The reply says how many, and has them as
 * [payload] without the zeros at their end. along: they are welcome, but it may leave them out. what: enum
 * peer_what. */
#define MSG_PEER_ATTR(X) \
	X(u64, ino) X(u64, id) X(u64, off) X(u32, len) X(u8, along) X(u8, what, 26) X(span, sums, 26)
#define MSG_HOLDER_ATTR_REPLY(X) X(u16, status) X(u64, ino) X(u64, id) X(u64, size) X(u64, pages) \
	X(u64, atime) X(u64, mtime) X(u64, ctime) X(u8, writes) /* somebody there has it open for that */ \
	X(u32, bytes)
/* what, off: of the question; PEER_BYTES if it was declined. lends: the file may be read without a lease. */
#define MSG_PEER_ATTR_REPLY(X) MSG_HOLDER_ATTR_REPLY(X) \
	X(u8, lends, 26) X(u8, what, 26) X(u64, off, 26) X(u64, epoch, 26) X(u64, pos, 26) X(u8, more, 26)
#define MSG_MAPPED(X) X(u64, ino)
#define MSG_MAPPED_ELSEWHERE(X) X(u64, ino) X(u32, other) X(span, path)
#define MSG_LOCK_READY(X) X(u64, ino) X(u64, owner)

#define MSG_OP(X) OP_FIELDS(X)
#define MSG_STATFS(X) OP_FIELDS(X) X(u64, ino, 26)
#define MSG_DIR_NAME(X) OP_FIELDS(X) X(u64, dir) X(span, name)
#define MSG_INO(X) OP_FIELDS(X) X(u64, ino)
#define MSG_INO_NAME(X) OP_FIELDS(X) X(u64, ino) X(span, name)
#define MSG_READDIR(X) OP_FIELDS(X) X(u64, dir) X(u64, cookie) X(u32, bytes_max)
/* max: files that may be told of. */
#define MSG_MOVES_GET(X) OP_FIELDS(X) X(u32, max)
#define MSG_REPAIRS_GET(X) OP_FIELDS(X) X(u64, ino) X(u32, max)
#define MSG_MAP_GET(X) OP_FIELDS(X) X(u64, map)
#define MSG_INOS(X) OP_FIELDS(X) X(span, inos)
/* A new session for `server`; ends the server's older ones (same identity: the old process is
 * gone). addr: where peers reach it, "address:port". slot is 0xffff; seq numbers the openings of
 * one boot: a repeated (server, boot, seq) gets the session it got before, a lower seq nothing.
 * disk: the identity of its directory; of a core server drawn when that was formatted. opened (core): how many
 * processes opened it, this one included; start is the same once the disk was registered, 1 before. */
#define MSG_OP_SESSION(X) \
	OP_FIELDS(X) X(u32, server) X(u8, kind) X(u64, boot) X(u64, disk) X(u64, opened) X(u64, start) \
	X(u64, journal) X(u64, total) X(span, addr) X(span, site) STATE_FIELDS(X) X(span, machine, 26) \
	X(u64, receipt_key, 26) X(u16, project, 26) X(span, project_name, 26) /* access: 0 for all */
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
	X(u16, from) X(u16, move_to) X(u64, map)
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
#define MSG_OP_DRAIN(X) OP_FIELDS(X) X(u32, server) X(u8, drain) X(u8, confirmed, 26) /* drain 0: undo */
#define MSG_OP_QUORUMS(X) OP_FIELDS(X) X(span, files) /* quorum_change.h; r_hold.first: the policy's number */
#define MSG_OP_MACHINE(X) OP_FIELDS(X) X(span, machine) X(u64, receipt_key)
#define MSG_OP_POLICY(X) OP_FIELDS(X) X(u8, go_on) X(u16, prefer) /* as in struct catalog_policy */
#define MSG_OP_SIDE(X) OP_FIELDS(X) X(u16, site) /* 0: the verdict is lifted */
#define MSG_OP_BALANCE(X) OP_FIELDS(X) X(u64, map) X(u8, what) /* enum balance_word (catalog.h) */
#define MSG_OP_SITE(X) OP_FIELDS(X) X(span, map) /* of the one site, without servers */
#define MSG_OP_FORGET(X) OP_FIELDS(X) X(u32, server)
#define MSG_OP_LEVEL(X) OP_FIELDS(X) X(u8, level) X(u64, timeline) /* which begins with it */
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
 * older. taken_by: with LOST, the server that was granted something of the file last. told: see op_release. */
#define MSG_R_LEASE(X) \
	REPLY_FIELDS(X) X(u8, granted) X(u8, recover) X(u64, grant) X(u32, taken_by) X(ver, told) \
	INODE_FIELDS(X) X(span, stale) X(u16, quorums, 26) /* the file's list; 0: the usual one */
#define MSG_R_LOCK(X) REPLY_FIELDS(X) X(u64, start) X(u64, end) X(u32, pid) X(u8, type)
/* no_room: neither used nor free, as the rest of a quota for which the core servers have no space. */
#define MSG_R_STATFS(X) \
	REPLY_FIELDS(X) X(u64, total) X(u64, free) X(u64, files) X(u64, files_max, 26) X(u64, no_room, 26)
/* [first, end): more ids for the session's new files, to be used in order, placed by `map`. meta = 1: with the
 * metadata lease on all the files. refused: those not entered, or not given back, REFUSED_FILE_BYTES each. */
#define MSG_R_HOLD(X) REPLY_FIELDS(X) X(u64, first) X(u64, end) X(u64, map) X(u8, meta) X(span, refused)

enum msg_type {
#define M(name, number, fields, ...) MSG_TYPE_##name = (number),
	MSG_LIST(M)
#undef M
	MSG_TYPE_MAX = 180
};

#define FIELD_u8(name) uint8_t name;
#define FIELD_u16(name) uint16_t name;
#define FIELD_u32(name) uint32_t name;
#define FIELD_u64(name) uint64_t name;
#define FIELD_ver(name) struct version name;
#define FIELD_span(name) struct span name;
#define X(kind, name, ...) FIELD_##kind(name)
#define M(name, number, fields, ...) struct msg_##name { fields(X) };
MSG_LIST(M)
#undef M
struct msg_request { OP_FIELDS(X) };
#undef X

/* A decoded message. Spans point into memory of who made it (the frame, when received) and live as
 * long as that: a callee that keeps one copies it. The payload is a slice without a reference of
 * its own: a callee that keeps it takes one with iobuf_get(). */
struct msg {
	enum msg_type type;
	server_id_t src;
	server_id_t dst;
	server_id_t via; /* not on the wire. Sending: the neighbour to hand it to; 0: dst itself.
	                    Received: the neighbour it came from, so a reply's via is the request's */
	uint8_t level; /* the form that it has or gets on the wire; 0: the newest */
	uint8_t knows; /* the newest level that its source speaks */
	uint8_t cluster_level; /* greetings only: as far as the source knows */
	enum priority priority; /* not on the wire. Sending: of file data, in the connection's queue */
	uint64_t id; /* request id; a reply repeats it */
	struct slice payload;
	union {
#define M(name, number, fields, ...) struct msg_##name name;
		MSG_LIST(M)
#undef M
		struct msg_request request; /* the head that every op_* and q_* begins with */
	};
};

/* Frame length of `m` without its payload: header and body. */
size_t msg_head_bytes(const struct msg *m);
/* Writes header and body (msg_head_bytes()) to `out`; the payload follows it on the wire. */
void msg_encode(const struct msg *m, uint8_t *out);

struct frame_info {
	uint16_t type; /* as the peer says: any number */
	uint16_t level; /* set also with ERR_VERSION */
	uint32_t body_bytes;
	uint32_t payload_bytes;
};
/* Checks a header. 0, ERR_CORRUPT (magic, checksum, sizes), ERR_VERSION. */
MUST_CHECK int msg_decode_header(const uint8_t head[WIRE_HEADER_BYTES], struct frame_info *out);
/* Decodes a whole frame; spans of *m point into `body`. ERR_CORRUPT with nothing to undo. */
MUST_CHECK int msg_decode(const uint8_t head[WIRE_HEADER_BYTES], const uint8_t *body,
                          struct slice payload, struct msg *m);

/* The body alone, for the catalog's log and cached replies: type u8, level u8 (0: the oldest), then the
 * fields. Whoever stores or sends a body sets m->level first. */
size_t msg_body_bytes(const struct msg *m);
void msg_encode_body(const struct msg *m, uint8_t *out);
MUST_CHECK int msg_decode_body(const uint8_t *p, size_t len, struct msg *m);
/* The file of a request that has to keep its order among those that change that file; 0: it is none. */
file_id_t msg_changed_file(const struct msg *m);
const char *msg_type_name(enum msg_type type);
unsigned msg_type_level(enum msg_type type); /* the level that introduced it */
/* One readable line, for traces: "write file=7 block=3 ...". Returns snprintf's length. */
int msg_print(const struct msg *m, char *out, size_t size);

/* Checksum of one 4 KiB page, bound to its place (T10 DIF's idea): a page returned for another
 * file, block or page number never verifies. Never 0, which stands for a hole. */
uint64_t page_sum(file_id_t file, uint64_t block, uint32_t page, const void *data);
