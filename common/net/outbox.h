/* What a connection sends next. Pure: frames leave through `tx`, and the owner brings time and pongs.
 *
 * Heartbeats, votes, acknowledgements and requests without data go out at once. File data waits in a fair
 * queue (common/schedule/fair.h) until the window (common/schedule/window.h) has room, and large payloads go
 * in parts, so that nothing stands behind more than a few milliseconds of other files' data. The requests
 * that change a file keep their order. Below LEVEL_PARTS everything goes out at once.
 *
 * File data is compressed as it leaves the queue, a part at a time. The window counts the bytes on the link,
 * and the queue those of the files. */
#pragma once

#include "common/net/compressor.h"
#include "common/net/tx.h"
#include "common/schedule/fair.h"
#include "common/schedule/window.h"

struct parcel;

struct outbox {                    /* read-only outside outbox.c, but for `tx` and `dst` */
	struct tx tx;
	server_id_t src, dst;          /* of the frames that it makes itself */
	const struct levels *levels;
	struct compressor *compressor; /* may be NULL */
	uint16_t peer_site;            /* by its pongs, so 0 for a release that cannot expand */
	struct fair_queue queue;
	struct window window;
	struct parcel *lane[WIRE_LANES]; /* those whose payload is sent in part */
	uint64_t lane_bytes;           /* the size of these payloads */
};

void outbox_init(struct outbox *o, server_id_t src, const struct levels *levels, struct compressor *z);
void outbox_fini(struct outbox *o);

/* 0, or -EAGAIN if about `limit` bytes are unsent. A file that has nothing waiting gets in up to twice that. */
MUST_CHECK int outbox_send(struct outbox *o, const struct msg *m, uint64_t limit, nsec_t now);
/* Somebody waits for the requests that change this file. */
void outbox_hurry(struct outbox *o, file_id_t file, nsec_t now);
void outbox_ping(struct outbox *o, nsec_t now);
void outbox_answer(struct outbox *o, const struct msg *ping, nsec_t now, bool calm); /* as in MSG_PONG */
/* `resent` and `rtt` are TCP's, as in struct window_answer. */
void outbox_answered(struct outbox *o, const struct msg *pong, nsec_t now, uint64_t wall, uint64_t resent,
                     nsec_t rtt);
void outbox_hold(struct outbox *o, uint64_t bytes, nsec_t now); /* as window_hold() */
void outbox_link_empty(struct outbox *o);                       /* as window_link_empty() */
/* Sends everything, whatever the window says: the connection is about to end. */
void outbox_empty(struct outbox *o);

uint64_t outbox_unsent(const struct outbox *o);
/* tx.added when the oldest request about the file that still waits was given; UINT64_MAX: none waits. */
uint64_t outbox_waits_since(const struct outbox *o, file_id_t file);
