/* The steps of the operator. */
#include "tests/sim/dense/private.h"

#include "hint-server/quorum/hint.h"
#include "tests/sim/clients/images.h"
#include "tests/sim/operators/classing.h"
#include "tests/sim/operators/restorer.h"
#include "tests/sim/operators/takeover.h"
#include "tests/sim/operators/upgrader.h"

static struct dense *restoring; /* the restorer's callback has no context */

static const char *class_name(uint32_t number)
{
	return number % 2 ? "bulk" : "default";
}

static void order_placement(struct dense *d, struct node *leader, const struct step *s)
{
	const unsigned level = catalog_level(hint_catalog(leader->hint));
	const struct node *n = dense_server(d, s->arg[0], SERVER_CORE);

	if (s->kind == STEP_DRAIN && n)
		(void)!hint_drain(leader->hint, n->id, d->c->shape.small ? DRAIN_CONFIRMED : DRAIN_SAFE);
	else if (s->kind == STEP_UNDRAIN && n)
		(void)!hint_drain(leader->hint, n->id, DRAIN_UNDO);
	else if (s->kind == STEP_COPIES && level >= LEVEL_FOUR_COPIES && s->arg[0] / 2 + s->arg[0] % 2 == 2)
		(void)!hint_set_copies(leader->hint, (uint8_t)s->arg[0]);
	else if (s->kind == STEP_LINKS && level >= LEVEL_RELAYS)
		(void)!hint_set_links(leader->hint, s->arg[0] % LINKS_POLICIES);
	else if (s->kind == STEP_DISK_CLASS && n && d->settings->classes && level >= LEVEL_DISK_CLASSES)
		(void)classing_set_disk(d->c, n->id, class_name(s->arg[1]));
	else if (s->kind == STEP_PROJECT_CLASS && d->settings->classes && level >= LEVEL_DISK_CLASSES)
		(void)classing_set_project(d->c, d->c->root_path + 1, class_name(s->arg[0]));
	if (leader->alive)
		node_after(leader);
}

static void move(struct dense *d, const struct step *s)
{
	struct node *host = dense_server(d, s->arg[0], SERVER_ACCESS);
	const struct view_file *f = dense_file(d, s->arg[1]);

	if (!f || !dense_is_awake(host) || !host->volume || !s->arg[2] || !s->arg[3] ||
	    s->arg[2] == s->arg[3] || MAX(s->arg[2], s->arg[3]) > d->c->shape.sites)
		return;
	d->moves = true;
	(void)vol_move(host->volume, f->ino, (uint16_t)s->arg[2], (uint16_t)s->arg[3], 0);
	node_after(host);
}

/* What only the home has confirmed is given up, which the history's checkers cannot judge. */
static void give_up_logs(struct dense *d)
{
	for (uint32_t file = 0; file < d->c->hist.files; file++)
		d->c->hist.file[file].given_up = true;
}

static void accept_loss(struct dense *d, struct node *leader, uint32_t file)
{
	const char *refusal;

	if (file >= d->c->hist.files)
		return;
	refusal = hint_accept_loss(leader->hint, d->c->hist.file[file].ino);
	world_trace(&d->c->w, "the loss of file %u: %s", file, refusal ? refusal : "accepted");
	d->accepted |= !refusal;
	if (!refusal && d->settings->local)
		give_up_logs(d);
	if (!refusal && d->c->restored) /* the invariant does not know what was committed before */
		d->c->hist.file[file].given_up = true;
	node_after(leader);
}

/* --- a restore --- */

static bool disturb_restore(struct restorer *r)
{
	struct dense *d = restoring;
	struct node *n = dense_server(d, d->restore.arg[1], SERVER_CORE);

	if (d->restore.kind == STEP_RESTORE_KILLED)
		return d->questions++ < d->restore.arg[0];
	if (d->questions++ == d->restore.arg[0] && n) {
		world_trace(&r->c->w, "a fault strikes the restore");
		node_crash(n, true);
	}
	return true;
}

static void copy_catalog(struct dense *d)
{
	if (d->c->wrong_catalog || !restorer_can_copy(d->c))
		return;
	if (!d->restorer)
		d->restorer = restorer_new(d->c);
	(void)restorer_copy(d->restorer);
}

/* P12 needs core servers with a quorum of every block, and the operator finishes an upgrade first. */
static void restore(struct dense *d, const struct step *s)
{
	struct cluster *c = d->c;

	if (!d->restorer || c->restored || d->beyond || d->accepted || d->spoiled || d->attributes_spoiled ||
	    d->settings->older || d->settings->local || d->settings->classes ||
	    hist_file_blocks(&c->hist) != FILE_BYTES >> FILE_BLOCK_SHIFT)
		return;
	d->beyond =
		d->disk_lost && s->kind == STEP_RESTORE_CUT; /* the absent server may count as a second one */
	restoring = d;
	d->restore = *s;
	d->restorer->before_question = s->kind == STEP_RESTORE ? NULL : disturb_restore;
	faults_end_all(d);
	restorer_lose_all(d->restorer);
	c->votes = (struct check_votes){0};
	stage_wait(c, 2 * NSEC_SEC);
	if (!c->w.failed && !restorer_restore(d->restorer) && !c->w.failed)
		stage_stop(c); /* the copy leads to too few core servers */
	c->restored = true;
	stage_wait(c, 100 * NSEC_MSEC);
}

bool operator_play(struct dense *d, const struct step *s)
{
	struct node *leader = dense_leader(d), *n = cluster_find(d->c, s->arg[0]);
	server_id_t culprit;

	if (s->kind == STEP_ADD && n && n->kind == SERVER_CORE && n->later) {
		n->later = false;
		node_start(n);
	} else if (s->kind == STEP_MOVE) {
		move(d, s);
	} else if (s->kind == STEP_ACCEPT_LOSS && leader) {
		accept_loss(d, leader, s->arg[0]);
	} else if (s->kind == STEP_TAKE_OVER && d->settings->local && takeover_order(d->c, d->c->root)) {
		give_up_logs(d);
	} else if (s->kind == STEP_UPGRADE && n && n->installed < WIRE_LEVEL &&
	           (dense_is_awake(n) || !n->alive)) {
		upgrader_install(n, WIRE_LEVEL);
	} else if (s->kind == STEP_RAISE_LEVEL && d->settings->older) {
		(void)upgrader_order(d->c, &culprit);
	} else if (s->kind == STEP_COPY_CATALOG) {
		copy_catalog(d);
	} else if (s->kind >= STEP_RESTORE) {
		restore(d, s);
	} else if (leader && s->kind <= STEP_PROJECT_CLASS) {
		order_placement(d, leader, s);
	}
	return true;
}
