/* Copies of the catalog: made of this server's, or taken in its place. What may wait for a disk runs on the
 * store's thread for copies, one thing at a time. */
#pragma once

#include "hint-server/raft/transfer_recv.h"
#include "hint-server/raft/transfer_send.h"

struct hint;

struct copies {
	struct image *exporting;        /* being made; it contains at least */
	uint64_t exporting_from;        /* ... the entries up to this one */
	struct image_part loading;
	struct {                        /* one takes the place of the catalog */
		enum { INSTALL_NONE, INSTALL_DUE, INSTALL_PREPARING, INSTALL_PREPARED } step;
		uint64_t index, term;
		int rc;
	} install;
};

extern const struct snapshots_ops copies_out_ops; /* ctx: struct hint */
extern const struct incoming_ops copies_in_ops;
/* The catalog becomes the copy that was received: voter_ops.install(). */
void copies_install(void *ctx, uint64_t index, uint64_t term);
bool copies_needed(const struct hint *h); /* another voter gets one, or did and has not followed yet */
nsec_t copies_tick(struct hint *h, nsec_t now);
