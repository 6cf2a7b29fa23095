/* The loss of the catalog in a mixed run. A restore takes names and settings back to the copy, so the checkers
 * that follow them give their verdict before, and begin anew. */
#include "tests/sim/mixed/mixed.h"

#include "hint-server/quorum/hint.h"
#include "tests/sim/checks/check_projects.h"
#include "tests/sim/clients/deleters.h"
#include "tests/sim/operators/renting.h"
#include "tests/sim/operators/restorer.h"
#include "tests/sim/scenarios/local/steps.h"

struct restorer *mixed_restore_prepare(struct cluster *c)
{
	uint64_t applied = 0;
	struct restorer *r;

	must(c, !mixed_call(stage_client(c, 1), (struct vol_req){.op = VOL_SYNC, .ino = c->root}), "a sync");
	for (const struct node *n = c->node; n < c->node + c->nodes; n++) /* the leader may be changing */
		applied = MAX(applied, n->hint ? stage_hint_status(n).applied : 0);
	r = restorer_new(c);
	r->oldest = applied;
	return r;
}

static void forget_names(struct cluster *c)
{
	history_check_names(&c->hist, &c->w);
	c->hist.name_ops = c->hist.name_events = 0;
	memset(c->standing, 0, sizeof(c->standing));
	memset(c->unknown_since, 0, sizeof(c->unknown_since));
	c->dir = 0; /* so no clients start */
}

/* The old one goes to the depot with what it has. */
static void renew_names(struct cluster *c)
{
	const struct span name = {(const uint8_t *)"dir", 3};
	struct client *cl = stage_client(c, 1);

	must(c, mixed_call(cl, (struct vol_req){.op = VOL_RENAME, .ino = c->root, .name = name,
	                                        .new_ino = c->depot, .new_name = name}) == 0 &&
	        stage_call(cl, VOL_CREATE, c->root, "dir") == 0, "P12: directories can be renamed and made");
	c->dir = cl->req.attr.ino;
}

/* The generations of its disks tell the guest of takeovers, and go back to the copy as well. */
static void note_takeovers(struct cluster *c)
{
	for (const struct node *n = c->node; n < c->node + c->nodes; n++) {
		unsigned generations = 0, found = 0;
		struct catalog_inode i;

		for (uint32_t file = 0; n->hint && file < VM_DISKS; file++)
			if (catalog_inode(hint_catalog(n->hint), vm_ino(file), &i)) {
				generations += i.fields.generation;
				found++;
			}
		if (found == VM_DISKS)
			vm_note_generations(generations);
	}
}

static void tell_guest(const struct restorer *r)
{
	bool accepted = false;

	for (uint32_t file = 0; file < VM_FILES; file++) {
		const unsigned findings = restorer_findings(r, vm_ino(file));

		accepted |= file < VM_DISKS && findings & 1u << RESTORE_ACCEPTED;
		if (findings & 1u << RESTORE_GUESSED)
			vm_size_guessed(file);
	}
	vm_restored(accepted);
}

bool mixed_restore(struct restorer *r)
{
	struct cluster *c = r->c;

	if (c->shape.guest)
		note_takeovers(c);
	if (c->deleters)
		check_trash_lose_catalog(c);
	restorer_lose_all(r);
	forget_names(c);
	renting_lose_catalog(c);
	c->votes = (struct check_votes){0};
	stage_wait(c, 2 * NSEC_SEC); /* faults that have begun pass */
	if (c->w.failed || !restorer_restore(r))
		return false;
	c->restored = true;
	projects_restored(c, hint_catalog(stage_hint(c, 1)->hint));
	if (c->shape.guest)
		tell_guest(r);
	renew_names(c);
	return true;
}
