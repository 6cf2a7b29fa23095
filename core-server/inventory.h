/* Answers the questions of a restore (common/wire/inventory.h), while the server has no session. Pure. */
#pragma once

#include "common/wire/inventory.h"
#include "core-server/notes.h"
#include "core-server/replica/replica.h"

struct inventory {
	struct store *store;
	struct replica *replica;
	struct session *session;
	const struct notes *notes;

	struct inventory_bytes looked; /* the LOOK that is being read, or was last */
	struct look *look;
	unsigned looks, reading;
};

/* Appends the answer to *out. `stored`: the timeline that the disk remembers. -EAGAIN: ask again. -EBUSY: a
 * catalog serves. -EEXIST: it has seen that incarnation, or a later one. -EIO, -EINVAL. */
MUST_CHECK int inventory_answer(struct inventory *v, struct span question, uint64_t stored,
                                struct inventory_bytes *out);
void inventory_fini(struct inventory *v); /* after the store is closed */
