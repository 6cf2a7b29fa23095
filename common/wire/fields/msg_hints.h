/* The part of msg.h with the fields of messages between hint servers. */
#pragma once

#define MSG_RAFT(X) X(span, bytes) X(u64, origin, 26) /* of the sender's hint_list.h; 0: none yet */
/* In answers room: whether the catalog there can grow (quorum/node/reserve.c); commit: how far the log is
 * committed, from the leader where it ends; older_ms: when an earlier term than the answer's was confirmed last
 * (leases/grace.c); wall: as in heartbeats; addr: where it listens. over: the leader that asks has let all
 * shared leases run out, and grants none in this term any more (lease_drain.c). unreached: a hint server
 * to which it has no connection; 0: none. origin: as in raft. proven: it may use a vote (rejoin.h).
 * site: as in hint_list.h. used: percent of its file system, rounded up; 0: not known. */
#define MSG_TERM_CHECK(X) X(u64, term) X(u64, nonce) X(u64, commit) X(u8, room) X(u32, older_ms) X(u64, seed) \
	X(u64, wall) X(span, addr) X(u8, over) X(u32, unreached, 26) X(u64, origin, 26) X(u8, proven, 26) \
	X(u16, site, 26) X(u8, used, 30)
#define MSG_SNAPSHOT_CHUNK(X) /* from LEVEL_PARTS on the chunk is the [payload], and `bytes` is empty */ \
	X(u64, term) X(u64, index) X(u64, snapshot_term) X(u64, total) X(u64, off) X(span, bytes)
#define MSG_SNAPSHOT_ACK(X) X(u64, term) X(u64, index) X(u64, off)
#define MSG_LINK_CHECK(X) X(u64, deaf) X(u64, steady) X(u8, young) /* see quorum/node/site_links.c */
#define MSG_AUDIT_DIGEST(X) X(u64, index) X(u64, digest) X(u8, asks) /* see quorum/node/audit_digests.c */
