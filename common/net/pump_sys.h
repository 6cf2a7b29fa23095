/* Threads that move the bytes of connections. A pump is one socket while a thread has it: the thread encrypts
 * and writes what the owner gives it, and reads and decrypts ahead. It knows nothing of frames.
 *
 * Without encryption a pump only writes, since reading ahead would add a copy and save nothing. All functions
 * are for the owner's thread. Threads start when they are needed, and sleep without a timer. */
#pragma once

#include "common/net/records.h"

#define PUMP_THREADS_MAX 4u
#define PUMPS_PER_THREAD 32u

struct pump;
struct pumps;

unsigned pumps_threads_wanted(void); /* one processor is left for the owner, so this may be 0 */
/* wake() is called on any of the threads, when a pump has something for the owner. */
struct pumps *pumps_new(unsigned threads, void (*wake)(void *ctx), void *ctx);
void pumps_free(struct pumps *all); /* no pump runs any more */

struct pump_config {
	int fd;
	struct tls_link *link; /* NULL: no encryption. It and `wire` are the thread's until pump_stop() */
	struct tx *wire;       /* takes the link's output */
	uint64_t rekey_bytes;
};
struct pump *pump_start(struct pumps *all, const struct pump_config *c); /* NULL: no thread can take it */
/* Waits for the step that the thread may be making. The pump's news and what it has decrypted remain. */
void pump_stop(struct pump *p);
void pump_free(struct pump *p); /* it is stopped */

/* Hands over the pieces from number `first` on. They have to stay until they are reported as taken. */
void pump_give(struct pump *p, const struct tx *from, unsigned first);

struct pump_news {
	uint64_t taken;             /* of the given bytes, since the last news */
	uint64_t written, received; /* on the socket, likewise */
	uint64_t unwritten;         /* taken, and still in `wire` */
	bool ended;                 /* the socket or TLS has failed, or the peer has closed: it does no more */
};
/* `waits`: wake() follows as soon as more is taken or written. Otherwise that is no reason for it. */
void pump_get_news(struct pump *p, bool waits, struct pump_news *out);
/* How many decrypted bytes it has put there; 0: there are none now; -EPROTO: see tls_why(). After 0, fewer
 * than `needed` bytes may be no reason for wake(). */
MUST_CHECK int pump_read(struct pump *p, uint8_t *to, size_t len, size_t needed);
