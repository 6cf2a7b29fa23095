#include "tests/sim/checks/check_refused.h"

#include "common/base/mem.h"
#include "tests/sim/clients/client.h"

/* Its server has lost the file, with all who wrote it there. */
static bool is_lost(const struct history *h, const struct client *cl)
{
	for (unsigned i = 0; i < h->losses; i++)
		if (h->loss[i].mount == cl->mount && h->loss[i].file == cl->file)
			return true;
	return false;
}

/* Version 3 cannot punch a hole, so a program on the server's own mount does that for the client. */
static bool is_of_other(const struct client *cl, const struct hist_op *op)
{
	const struct client *other = cl->c->client[op->client];

	return !other->nfs || other->nfs->who != cl->nfs->who || (!cl->nfs->v4 && op->value == 0 && !op->cut);
}

/* Since it was cut off for the first time. */
static bool others_wrote(const struct history *h, const struct client *cl)
{
	uint32_t *begun = mem_new_array(h->ops + 1, sizeof(*begun));
	uint32_t *returned = mem_new_array(h->ops + 1, sizeof(*returned));
	bool wrote = false;

	history_stamps(h, begun, returned);
	for (uint32_t i = 0; i < h->ops && !wrote; i++) {
		const struct hist_op *op = &h->op[i];

		wrote = op->type == HIST_WRITE && op->file == cl->file && returned[i] > cl->nfs->cut &&
		        is_of_other(cl, op);
	}
	mem_free(begun);
	mem_free(returned);
	return wrote;
}

void check_refused(const struct client *cl)
{
	const struct history *h = &cl->c->hist;

	if (cl->kind == CLIENT_NAMES || h->file[cl->file].gone || cl->nfs->unclaimed || is_lost(h, cl) ||
	    cl->nfs->lapsed || (cl->nfs->cut && others_wrote(h, cl)))
		return;
	world_fail(&cl->c->w, "A9: client %u on %u is refused file %u, which nobody took from it", cl->id,
	           cl->n->id, cl->file);
}
