/* The leader's side of a snapshot: streams its catalog to voters that lag behind the log.
 *
 * Pure but for image.h. Chunks are pipelined within a window and acknowledged by offset, so a
 * transfer goes on where it stood after a lost message or a broken connection. Nothing holds a read
 * transaction while the stream lasts (trap B11): the catalog is copied first. transfer_recv.h is the other
 * side. */
#pragma once

#include "common/base/env.h"
#include "common/wire/msg.h"
#include "hint-server/raft/image.h"
#include "hint-server/raft/voter.h"

#define SNAPSHOT_WINDOW_MAX (4u << 20) /* bytes on their way to a voter */

struct snapshots;

struct snapshots_ops {
	void (*send)(void *ctx, const struct msg *m);
	/* Begins to export the state machine as of its last commit or a later one; snapshots_exported()
	 * follows, with its index and term, perhaps at once. An error: not now. */
	int (*export)(void *ctx, struct image *im);
	/* Begins to read a part of the image from the disk, so that image_read() has it; snapshots_loaded()
	 * follows, perhaps at once. An error: not now. */
	int (*load)(void *ctx, const struct image *im, uint64_t off, size_t len);
};

struct snapshots *snapshots_new(struct env *env, const struct snapshots_ops *ops, void *ctx);
void snapshots_free(struct snapshots *s);

/* `peer` needs an image, at `oldest` or later. */
void snapshots_start(struct snapshots *s, server_id_t peer, uint64_t term, uint64_t oldest);
/* The connection to this voter is back: what was on its way is lost. */
void snapshots_again(struct snapshots *s, server_id_t peer);
void snapshots_exported(struct snapshots *s, int rc, uint64_t index, uint64_t term);
void snapshots_loaded(struct snapshots *s); /* tick again */
void snapshots_ack(struct snapshots *s, const struct msg *m);
void snapshots_stop(struct snapshots *s); /* no longer the leader */
/* Voters that receive an image, or did a moment ago, need log entries above this index. UINT64_MAX: there is
 * none. */
uint64_t snapshots_need(const struct snapshots *s);
/* How far it is. False: the voter gets none. *total is 0 while the image is made. */
bool snapshots_progress(const struct snapshots *s, server_id_t peer, uint64_t *done, uint64_t *total);
/* This voter has everything now. The image goes with the last one that needed it. */
void snapshots_over(struct snapshots *s, server_id_t peer);

nsec_t snapshots_tick(struct snapshots *s, nsec_t now);
