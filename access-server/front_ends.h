/* A front end as the program sees it: one row of the table in front_ends.c. The program starts, ticks and stops
 * its front ends through these functions only. volume/front.h is the other half: how a front end does I/O.
 *
 * All functions run on the event loop, and get the pointer that start() stored in *self. Each step is taken for
 * all front ends, in the order of the table, before the next one begins. */
#pragma once

#include "access-server/keeper/keeper.h"
#include "access-server/volume/front.h"
#include "common/server/server_uv.h"

/* What the program gives to its front ends. It stays valid until free(). */
struct front_env {
	struct server *server;  /* has the configuration, the event loop and the session */
	struct volume *volume;
	/* For a restart without downtime (keeper/keeper.h): */
	bool has_keeper;        /* a parent process holds descriptors and memory for the next server */
	unsigned keeper_flags;  /* enum keeper_flag */
	bool restarted;         /* this process has taken over from another, */
	nsec_t previous_died;   /* ... which ended then */
	const int *kept_fd;     /* what the keeper held, by enum kept; -1: nothing */
	void *saved_requests;   /* the mount's part of the shared memory */
};

/* Ends a step of the shutdown. To be called once, at once or later. */
typedef void front_done(void *ctx);

struct front_end {
	/* --- required --- */

	/* Of its section in `distcloud server show`. Also its key in the configuration. */
	const char *name;
	bool (*enabled)(const struct config *c);
	/* Opens sockets or mounts. Returns 0, or a negative errno with a message in `why`. If it has set *self,
	 * it goes through the shutdown and free() even after a failure. */
	int (*start)(const struct front_env *env, void **self, char *why, size_t why_size);
	/* The last call. The volume is gone, and its unfinished requests will get no done(). */
	void (*free)(void *self);

	/* --- all others may be NULL --- */

	/* True if it has to start although it is not enabled, to end what its predecessor has left. */
	bool (*has_remains)(const struct front_env *env);

	/* --- while it serves --- */

	/* Before the loop sleeps, and before the volume's tick. Returns when to call it at the latest, or
	 * NSEC_NEVER. */
	nsec_t (*tick)(void *self, nsec_t now);
	/* The same after the volume's tick, in which requests complete: the place to send replies. */
	nsec_t (*tick_after)(void *self, nsec_t now);
	/* True if a request is about to arrive, so that the loop should poll for a moment and not sleep. */
	bool (*expects_request)(void *self, nsec_t now);
	/* The server is fenced, and on_fence asks for errors: fail waiting requests. Called repeatedly. */
	void (*fail_waiting)(void *self);
	/* An administrator wants its cache of the inode dropped. */
	void (*invalidate)(void *self, uint64_t ino);

	/* --- reports --- */

	/* Fills in its section of common/admin/verbs/stats.h, which includes its connections(). */
	void (*report)(void *self, struct server_stats *out);
	/* How many clients are connected. `distcloud leave` refuses while there are any. */
	uint64_t (*connections)(void *self);
	/* Whether the client with this address (vol_req.client) is connected and responds. */
	bool (*has_client)(void *self, const uint8_t address[16]);
	/* Complete the reports to the hint servers: that of the server, and that of its machine. */
	void (*report_server)(void *self, struct server_report *r);
	void (*report_machine)(void *self, struct host_report *r);

	/* --- shutdown, in this order --- */

	/* Takes no more requests, and closes its connections. The shutdown goes on meanwhile: only the freeing
	 * of the volume waits for `done`. */
	void (*stop)(void *self, front_done *done, void *ctx);
	/* For a write-back cache: submits its dirty data, then calls `done`. Returns false, and does not call
	 * it, if there is no cache to flush. */
	bool (*flush)(void *self, front_done *done, void *ctx);
	/* The flush has timed out: fail what it waits for. Called until the flush is done. */
	void (*abort_flush)(void *self);
	/* Acknowledged writes that the volume has not taken yet. The shutdown waits until there are none. */
	uint64_t (*dirty_bytes)(void *self);
	/* The volume has written its data and released its leases, or has given up. Ends what had to stay for
	 * that. The connections to the cluster close after `done`. */
	void (*close)(void *self, front_done *done, void *ctx);

	/* --- restart without downtime. Without these, clients lose their connections and handles --- */

	/* Fills in the descriptors that the keeper is to hold, by enum kept. */
	void (*keep)(void *self, int fd[KEPT_KINDS]);
	/* Returns the front that may have cached the files of the previous process's handles. Only one front
	 * end may have this and the next function. Another one notes its handles in rows of its own. */
	struct front *(*handle_owner)(void *self);
	/* Takes over the saved requests, and later calls vol_resubmit_done(). With `blame` it fails the one at
	 * which the previous process crashed, and returns true if there was one. */
	bool (*inherit)(void *self, bool blame);
	/* Follows every start, after inherit() if there was a restart: begins to read requests. `careful`:
	 * crashes repeat, so saved requests are to run one at a time. */
	void (*serve)(void *self, bool careful);
};

extern const struct front_end *const front_ends[]; /* ends with NULL */
