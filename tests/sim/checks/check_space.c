#include "tests/sim/checks/check_space.h"

#include <stdio.h>

#include "access-server/volume/volume.h"
#include "core-server/store/store.h"
#include "tests/sim/clients/client.h"

/* How long a mount may still believe that a server is full: until it asks again, and its question or
 * the answer may be late, lost and repeated. */
#define BELIEF_MAX (6 * NSEC_SEC)

/* How many replica sites of the file have a server whose disk was full while the operation ran. */
static unsigned full_sites(const struct client *cl, const struct hist_file *f)
{
	const struct cluster *c = cl->c;
	/* Else it is one of names, which may be anywhere, or moves about: with an operator or its writer. */
	bool known = f->ino == cl->req.ino && !c->shape.moves && !c->shape.follow_writer &&
	             !(c->shape.features & FEATURE(REBUILD));
	uint64_t sites = 0;

	for (unsigned i = 0; i < c->nodes; i++) {
		const struct node *n = &c->node[i];
		bool ours = n->site == f->site[0] || n->site == f->site[1] || n->site == f->site[2];

		if (n->kind == SERVER_CORE && (ours || !known) && n->full_until &&
		    n->full_until > cl->begun - BELIEF_MAX)
			sites |= 1ULL << n->site;
	}
	return (unsigned)__builtin_popcountll(sites);
}

/* Whether those that were not full were too few depends on who heard whom: a scenario looks at that. */
static bool voter_full(const struct client *cl)
{
	const struct cluster *c = cl->c;

	for (unsigned i = 0; i < c->nodes; i++)
		if (c->node[i].kind == SERVER_HINT && c->node[i].full_until > cl->begun - BELIEF_MAX &&
		    c->node[i].full_until)
			return true;
	return false;
}

void check_space(const struct client *cl)
{
	const struct history *h = &cl->c->hist;

	if (cl->rc != -ENOSPC)
		return;
	if ((cl->req.op == VOL_CREATE || cl->req.op == VOL_LINK || cl->req.op == VOL_SNAPSHOT) &&
	    voter_full(cl))
		return;
	if (cl->nbd && client_changes(cl) && voter_full(cl))
		return; /* the first change of a migration's target sets an extended attribute */
	/* A cut through a page that a clone has inherited writes that page. */
	if (cl->req.op != VOL_WRITE && !(client_changes(cl) && h->file[cl->file].first)) {
		world_fail(&cl->c->w, "P8: client %u on %u: op %d of inode %" PRIu64 " fails with ENOSPC,"
		           " which is for writes", cl->id, cl->n->id, (int)cl->req.op, cl->req.ino);
		return;
	}
	/* Of two sites both are needed. */
	if (full_sites(cl, &h->file[cl->file]) < (cl->c->shape.small ? 1 : MIN(2u, cl->c->shape.sites - 1)))
		world_fail(&cl->c->w, "P8: client %u on %u: a write to file %u fails with ENOSPC and two"
		           " of its replicas have space", cl->id, cl->n->id, cl->file);
}

static uint64_t promised(const struct node *core)
{
	struct store_space space;

	store_get_space(core->store, &space);
	return space.granted;
}

static uint64_t counted_on(const struct cluster *c, const struct node *core)
{
	uint64_t bytes = 0;

	for (unsigned i = 0; i < c->nodes; i++)
		if (c->node[i].kind == SERVER_ACCESS && c->node[i].alive)
			bytes += vol_promised(c->node[i].volume, core->id);
	return bytes;
}

/* The first core server of which it is not so; NULL: none. */
static const struct node *disagrees(const struct cluster *c)
{
	for (unsigned i = 0; i < c->nodes; i++) {
		const struct node *n = &c->node[i];

		if (n->kind == SERVER_CORE && n->alive && n->serving && promised(n) != counted_on(c, n))
			return n;
	}
	return NULL;
}

bool space_agreed(struct cluster *c)
{
	return disagrees(c) == NULL;
}

void space_tell(struct cluster *c, char *out, size_t size)
{
	const struct node *n = disagrees(c);

	if (n)
		snprintf(out, size, "server %u promised %" PRIu64 " bytes, and %" PRIu64 " are counted on",
		         n->id, promised(n), counted_on(c, n));
}
