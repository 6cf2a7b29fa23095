#include "tests/sim/checks/check_waits.h"

#include "access-server/volume/wait.h"
#include "tests/sim/world/cluster.h"

/* With few requests all are checked after every tick. A load has thousands, and gets fewer checks. */
#define FEW 8
#define PAUSE_PER_REQUEST (NSEC_MSEC / 4)

/* The holder of a lease is not always known, and a recall or recovery may be between two steps, also
 * that of a log at whose gate others wait. */
static bool needs_culprit(enum wait_reason reason)
{
	return vol_wait_name(reason)->kind && reason != WAIT_LEASE && reason != WAIT_HOLDER &&
	       reason != WAIT_RECALL && reason != WAIT_RECOVERY && reason != WAIT_BUFFER &&
	       reason != WAIT_SPACE && reason != WAIT_GROUP && reason != WAIT_BASE;
}

static void check_request(struct node *n, const struct vol_req *req, bool again)
{
	struct wait_culprits culprits;
	const enum wait_reason reason = vol_wait_reason(n->volume, req, &culprits);
	const struct wait_name *name = vol_wait_name(reason);

	if (reason == WAIT_UNKNOWN || (reason == WAIT_LOOP && !again))
		world_fail(&n->c->w, "server %u cannot name what its %s of file %" PRIu64 " waits for", n->id,
		           vol_op_name(req->op), req->ino);
	if (culprits.n == 0 && needs_culprit(reason))
		world_fail(&n->c->w, "server %u blames nobody for the wait \"%s\" of its %s of file %" PRIu64,
		           n->id, name->key, vol_op_name(req->op), req->ino);
	for (unsigned i = 0; i < culprits.n; i++) {
		const struct node *culprit = cluster_find(n->c, culprits.server[i].id);

		if (!culprit || culprit->kind != name->kind)
			world_fail(&n->c->w, "server %u blames server %u for the wait \"%s\"", n->id,
			           culprits.server[i].id, name->key);
	}
}

void check_waits(struct node *n, bool again)
{
	const struct vol_req *req = NULL;
	unsigned requests = 0;

	if (n->c->w.now < n->waits_due)
		return;
	for (; (req = vol_wait_next(n->volume, req)); requests++)
		check_request(n, req, again);
	if (requests > FEW)
		n->waits_due = n->c->w.now + requests * PAUSE_PER_REQUEST;
}
