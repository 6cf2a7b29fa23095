/* The part of msg.h with the fields of messages between access servers and core servers. */
#pragma once

/* `map` in requests for a file: placement_id() of the replica asked (map.h).
 *
 * A write of one block. op: enum write_op. DATA: [payload] of `len` bytes for [off, off+len);
 * sums: XXH3 (page_sum()) of each page that lies wholly inside, 8 bytes each, in order.
 * ZERO: no payload; pages wholly inside become holes. `prev` is the version the block must have.
 * `all`, if not 0: all replicas of every block have what was written before (epoch, all); see LIST_NEWER.
 * `paid`: bytes of the sender's grant that this write uses up; a write without a promise must not use up what
 * was promised meanwhile for others. `again`: from the intent log, so `version` is of an earlier epoch.
 *
 * stamped: enum stamping. The data pages that a stamped write touches get the stamp version.epoch. keep: the
 * newest pinned epoch below that, or 0. A page or hole with a stamp below `keep` is retained first. ZERO leaves
 * holes as they are, with one exception: in a clone, one with stamp 0 that lies wholly inside is stamped.
 * inherited: so many bytes of a clone's block show its base; DATA for a part of a page with stamp 0 that begins
 * below them is INVALID. So is a change without `stamped` of a block that has stamps.
 *
 * forward, not 0: the receiver also forwards the write to that core server, with `forward_map` and
 * `forward_paid` as its `map` and `paid` (msg_relay.h). */
#define MSG_WRITE(X) \
	X(u64, file) X(u64, map) X(u64, epoch) X(u64, block) X(u8, block_shift) X(u8, op) \
	X(u32, off) X(u32, len) X(ver, prev) X(ver, version) X(u64, all) X(u32, paid) X(span, sums) \
	X(u8, again, 27) X(u8, stamped, 27) X(u64, keep, 27) X(u32, inherited, 27) \
	X(u32, forward, 30) X(u64, forward_map, 30) X(u32, forward_paid, 30) X(span, voucher, 30)
/* Sent when durable (or refused). `durable`: the block's version on this server's disk; with OK
 * everything up to it is durable. `seal`: the file's seal there. `space`: bytes of new grant.
 * `journal`: the durable journal position, and `boot` the process, as in op_session. `pages`: of the
 * block at `durable` that are stored, no holes. `receipt`: for `journal`, if the file is a project's. */
#define MSG_WRITE_REPLY(X) \
	X(u16, status) X(u64, file) X(u64, block) X(ver, asked) X(ver, durable) X(u64, closed) \
	X(u64, seal) X(u64, space) X(u32, pages) X(u64, boot) X(u64, journal) X(u64, receipt, 26) \
	X(u32, retained, 27) /* pages with data of the block that only pinned epochs see */
/* Whole pages covering [off, off+len) (multiples of PAGE_BYTES). flags: enum read_flags.
 * min: refuse with GAP below this version. epoch: the reader's lease epoch.
 *
 * at, not 0: the pages as that pinned epoch sees them. With epoch 0 it needs no lease, and ignores the seal.
 * GAP: the block is an exception of the last close, and its version is older than `at`; not with READ_REPAIR.
 * NOT_FOUND: a page was overwritten since, and is not retained.
 *
 * wanted, not empty: one bit per page of the range. The others are not read, and count as absent in the reply.
 * Not with READ_STAMPS, and only from LEVEL_WANTED on. */
#define MSG_READ(X) \
	X(u64, file) X(u64, map) X(u64, epoch) X(u64, block) X(u8, block_shift) X(u8, flags) \
	X(u32, off) X(u32, len) X(ver, min) X(u64, at, 27) X(span, wanted, 28)
/* present: one bit per page asked for, bit 0 of byte 0 first; sums: 8 bytes and [payload] PAGE_BYTES
 * for each present page, in order. Absent pages are zeros. version, closed: of the live block, also with `at`.
 * With READ_STAMPS: `stamps` of all pages asked for (snapshot.h), and with `at` also `next`, the last epoch
 * that surely sees the same pages; 0: they are all live. at: repeats the request's.
 *
 * PENDING, from LEVEL_PROGRESS on: a large read takes long, but the disk works at a healthy pace. It is sent
 * every READ_PROGRESS_EVERY while that is so, has no other field, and the answer follows. */
#define READ_PROGRESS_EVERY (100 * NSEC_MSEC)
#define MSG_READ_REPLY(X) \
	X(u16, status) X(u64, file) X(u64, block) X(u32, off) X(u32, len) X(ver, version) \
	X(u64, closed) X(u64, seal) X(span, present) X(span, sums) \
	X(span, stamps, 27) X(u64, next, 27) X(u64, at, 27)
#define MSG_SEAL(X) X(u64, file) X(u64, map) X(u64, epoch)
/* closed: the file record's; blocks: how many the server has of the file (without ATTR), up to 64. */
#define MSG_SEAL_REPLY(X) \
	X(u16, status) X(u64, file) X(u64, epoch) X(u64, seal) X(u64, closed) X(u64, blocks) \
	X(u8, complete) X(u64, boot, 30)
/* Blocks in [first, last] that the server has a record of, in order, at most `max`; ATTR last. what: enum
 * list_what. LIST_THESE: the blocks in `these`, 8 bytes each, with a record or without. */
#define MSG_LIST_BLOCKS(X) \
	X(u64, file) X(u64, map) X(u64, epoch) X(u64, first) X(u64, last) X(u32, max) X(u8, what) X(span, these)
/* entries: LIST_ENTRY_BYTES each, see below. next: first block not covered; meaningless
 * when more == 0. With UNKNOWN the entries are what is there, and nothing follows from absence. LIST_NEWER:
 * told 0: nothing was left out; left: one past the last block that was; pages: of all those, if known. */
#define MSG_LIST_REPLY(X) \
	X(u16, status) X(u64, file) X(u64, seal) X(u64, closed) X(u64, next) X(u8, more) X(u8, told) \
	X(u64, left) X(u64, pages) X(span, entries) \
	X(span, retained, 27) /* a u32 for each entry, as in write_reply; empty if all are 0 */
/* Repair or recovery copy, by the holder of `epoch`. Only if the block still has (old, old_closed):
 * pages with a bit in `set` come from [payload] with `sums`, pages with a bit in `zero` become
 * holes, others stay; the block becomes `version`, `closed`. `lost`: of `set`, pages that no replica can
 * read any more; their payload is filler, and reads give BAD_PAGE until they are written anew.
 *
 * stamped, keep: as in a write. stamps: of the whole block; they count for the pages in `set` and `zero`. A
 * page is retained if its stamp is below `keep` and the new one is above. step: the copy goes on, so `closed`
 * and the block's exception stay as they are. mend, not 0: only replaces the bytes of the pages in `set` that
 * this epoch sees under the same sums. Versions and `closed` are ignored then; MOVED: none matches. */
#define MSG_INSTALL(X) \
	X(u64, file) X(u64, map) X(u64, epoch) X(u64, block) X(u8, block_shift) X(ver, old) \
	X(u64, old_closed) X(ver, version) X(u64, closed) X(span, set) X(span, zero) X(span, lost) \
	X(span, sums) X(u8, stamped, 27) X(u64, keep, 27) X(span, stamps, 27) X(u8, step, 27) X(u64, mend, 27) \
	X(span, voucher, 30)
/* closed := epoch for every block of the file on this server but exceptions (8 bytes each, ascending), blocks
 * without a record included. complete = 1: the server now holds the file completely. boot, not 0: that of the
 * seal's reply, which stands for the disk. MOVED: the server has another. */
#define MSG_CLOSE(X) X(u64, file) X(u64, map) X(u64, epoch) X(u8, complete) X(span, exceptions) X(u64, boot, 30)
#define MSG_CLOSE_REPLY(X) X(u16, status) X(u64, file) X(u64, epoch) X(u64, seal)
#define MSG_SPACE(X) X(u64, want) X(u64, unused) X(u64, paid) /* the last two: replica/requests/space.c */
#define MSG_SPACE_REPLY(X) X(u16, status) X(u64, granted) X(u64, free) X(u64, total)
/* A hint that these files, 8 bytes each, are gone: the server asks the catalog before it deletes anything. */
#define MSG_FORGET(X) X(span, files)
/* A page here fails its checksum, and no holder has repaired it yet. Sent now and then, to one after the
 * other of the access servers that ask for data here. keep, not 0: it is retained for the epochs in
 * (stamp, keep]. */
#define MSG_BAD_PAGE(X) X(u64, file) X(u64, block) X(u32, page) X(u64, stamp, 27) X(u64, keep, 27)
/* A scrub asks for the file's replicas to be compared. acquire: nobody holds the file, so its lease may be
 * taken for that. result: enum compare_result. server: with COMPARE_DIVERGED, one that differs. The request's
 * id is the file, since a reply with COMPARE_AGAIN may name none. */
#define MSG_COMPARE(X) X(u64, file) X(u8, acquire)
#define MSG_COMPARE_REPLY(X) X(u64, file) X(u8, result) X(u32, server)
