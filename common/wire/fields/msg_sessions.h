/* The part of msg.h with the fields of heartbeats, and of what the leader or another access server asks of
 * the holder of a lease. */
#pragma once

/* A committed state of the catalog (trap A16): the leader's in an answer, otherwise the newest that the sender
 * has seen. applied 0: none. */
#define STATE_FIELDS(X) X(u64, timeline, 26) X(u64, applied, 26)

/* A core server's file system refuses writes. AT_START: since before this start was counted on the disk. */
enum starved { STARVED_NOT, STARVED_NOW, STARVED_AT_START };

/* Which disk is meant, if a core server has a data directory. */
enum which_disk { WHICH_DISK_ANY, WHICH_DISK_INDEX, WHICH_DISK_DATA };

/* start, journal (core): start counter, durable journal position. wall: the time there, for status.
 * For health: disk_ms, the age of its oldest disk operation; wait_ms, of its oldest request, which is about
 * wait_ino; unreached, the first of unreached_n core servers to which it has no connection. hints:
 * hint_list_tag() of the hint servers that it has learned; the reply has the list if that is another.
 * enum which_disk: free_disk limits `free`; stuck_disk is starved, or else has the oldest operation.
 * wait_blank: a core server has answered that it does not hold wait_ino completely. */
#define MSG_HEARTBEAT(X) /* copies, setback*: common/wire/setback.h */ \
	STATE_FIELDS(X) X(u64, session) X(u64, nonce) X(u8, kind) X(u64, start) X(u64, journal) X(u64, total) \
	X(u64, free) X(u64, stale_blocks) X(u64, dirty_bytes) X(u64, map) X(u64, wall) X(u32, disk_ms, 26) \
	X(u32, wait_ms, 26) X(u64, wait_ino, 26) X(u32, unreached, 26) X(u16, unreached_n, 26) \
	X(u64, hints, 26) X(u64, copies, 27) X(u8, setback, 27) X(u8, setback_moves, 27) \
	X(u32, setback_server, 27) X(u64, setback_ino, 27) X(u8, starved, 27) \
	X(u8, free_disk, 29) X(u8, stuck_disk, 29) X(u8, wait_blank, 30) \
	X(u32, behind_ms, 27) X(u64, behind_group, 27) /* its oldest commit that only the home has */
/* OK, NO_SESSION, OTHER_CATALOG, OLDER_CATALOG: sent after a majority confirmed the term in a round begun after
 * the heartbeat arrived. shared_ms: how long shared leases are good after the heartbeat was sent; those
 * of an older term are void. NOT_LEADER: it is passed on should there be a leader soon. FENCED: the verdict is
 * for the other site, and nothing is renewed. policy: catalog_policy.number. exports: see q_exports.
 * compress, links: as in catalog_policy. settings: see DURABILITY_FIELDS. scrub_every: seconds; 0: never. */
#define MSG_HEARTBEAT_REPLY(X) \
	X(u16, status) X(u64, session) X(u64, nonce) X(u64, term) X(u32, session_ms) X(u32, shared_ms) \
	X(u64, map) X(span, recalls) STATE_FIELDS(X) X(u32, policy, 26) X(span, hints, 26) X(u32, exports, 26) \
	X(u8, compress, 27) X(u32, settings, 27) X(u32, scrub_every, 28) X(u8, links, 30)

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
