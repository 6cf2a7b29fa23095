/* The part of msg.h with the fields of messages that any two servers exchange: greetings, pings, parts of
 * a payload, and administration. */
#pragma once

#define MSG_NONE(X)
/* identity: of its directory, drawn when that was first used; 0: none. addr: where it listens, for people.
 * wire_version: always WIRE_LEVEL_OLDEST; the frame's header has the levels. */
#define MSG_HELLO(X) X(u32, server) X(u8, kind) X(u64, cluster) X(u32, wire_version) X(u64, boot) \
	X(u64, identity) X(span, addr)
#define MSG_HELLO_OK(X) MSG_HELLO(X)
/* reason: enum hello_no_reason; cluster and wire_version: of the server that refuses. text: for people. */
#define MSG_HELLO_NO(X) X(u8, reason) X(u64, cluster) X(u32, wire_version) X(span, text)

/* At the level of its ping. arrived: when that did, by a clock of any origin. site: of who answers; 0: none.
 * calm: it has neither sent nor received a small write of late. */
#define MSG_PONG(X) X(u64, arrived, 26) X(u16, site, 27) X(u8, calm, 30)
/* `bytes` of a payload of `total` follow this frame, bare. After the last part of a lane comes the frame of
 * that `type` whose payload it is, with header and body only. compressed: if not 0, so many bytes follow
 * instead, which are one zstd frame (common/net/compressor.h). */
#define MSG_PART(X) X(u8, lane) X(u8, type) X(u32, total) X(u32, bytes) X(u32, compressed, 27)

#define MSG_LEAVING_REPLY(X) X(u8, needed) X(u64, unwritten) /* bytes */

#define MSG_ADMIN(X) \
	X(span, verb) X(span, json) X(u16, project, 26) /* of the sender's certificate */ \
	X(u32, cert, 29)    /* its id, or 0. The first receiver sets this and the next */ \
	X(span, sender, 29) /* the certificate's machine, or else the address */
#define MSG_ADMIN_REPLY(X) X(u16, status) X(span, json)
#define MSG_REPORT(X) X(u8, what) X(span, bytes) /* what: enum report_what (common/stats/report.h) */
