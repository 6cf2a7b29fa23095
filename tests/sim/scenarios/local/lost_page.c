/* Trap L7: the intent log has a confirmed write that no replica can take, since it covers a part of a bad page.
 * The guest (vm.h) reads all of its disks at each start, so these use a file of the history. */
#include "tests/sim/clients/qemu.h"
#include "tests/sim/scenarios/local/steps.h"

#define BAD_PAGE 3
#define PAGE_UNITS 8 /* of file 0 */
#define FILE_UNITS (8 * PAGE_UNITS)
#define WARM_COMMITS 10
#define STARTS_MAX 5

static void warm(struct cluster *c, struct client *writer)
{
	for (unsigned i = 0; i < WARM_COMMITS; i++) {
		must(c, stage_write(writer, 0, 0, PAGE_UNITS, true) == 0, "a commit");
		stage_wait(c, A_WHILE);
	}
}

/* Returns its writer in site 1. */
static struct client *start_with_file(struct cluster *c)
{
	struct client *writer;

	stage_start(c);
	stage_distances(c, HALF_TRIP);
	for (unsigned n = 0; !takeover_set(c, "/f0", LAG, 0); n++) {
		must(c, n < 100, "the setting is made");
		stage_wait(c, A_WHILE);
	}
	writer = stage_client(c, 1);
	must(c, stage_open(writer, 0) == 0 && stage_write(writer, 0, 0, FILE_UNITS, true) == 0,
	     "the first write");
	stage_wait(c, 40 * NSEC_SEC); /* until a checkpoint has it in the data file */
	warm(c, writer);
	return writer;
}

static void commit_to_bad_page(struct cluster *c, struct client *writer, unsigned bad_sites)
{
	for (unsigned site = 1; site <= bad_sites; site++)
		stage_rot(c, cluster_core_id(site, 0), 0, BAD_PAGE);
	stage_begin_write(writer, 0, BAD_PAGE * PAGE_UNITS + 1, 1, true);
	must(c, stage_finish(writer, HALF_TRIP) == 0, "P14: a commit returns without another site");
}

/* Returns a program whose read waits. Those before it fail, while their host learns of the page. */
static struct client *start_until_one_waits(struct cluster *c, unsigned site)
{
	for (unsigned n = 0;; n++) {
		struct client *cl = stage_client(c, site);

		must(c, n < STARTS_MAX, "L7: the file waits instead of failing again and again");
		if (stage_open(cl, 0) != 0)
			continue;
		stage_begin_read(cl, 0, BAD_PAGE * PAGE_UNITS, 1);
		if (stage_finish(cl, STAGE_OP_MAX) == -ETIMEDOUT)
			return cl;
		stage_wait(c, 5 * NSEC_SEC);
	}
}

/* After the takeover. */
static void end_by_accepting(struct cluster *c, unsigned site)
{
	struct client *cl;

	stage_wait(c, 5 * NSEC_SEC);
	cl = start_until_one_waits(c, site);
	stage_accept_loss(c, 0);
	must(c, stage_finish(cl, STAGE_OP_MAX) == -EIO, "P7: the page is still lost");
	for (unsigned n = 0;; n++) {
		must(c, n < STARTS_MAX, "P7: a write of the whole page repairs it");
		stage_wait(c, 5 * NSEC_SEC);
		cl = stage_client(c, site);
		if (stage_open(cl, 0) == 0 && stage_write(cl, 0, BAD_PAGE * PAGE_UNITS, PAGE_UNITS, true) == 0)
			break;
	}
	must(c, stage_read(cl, 0, 0, FILE_UNITS) == 0, "all can be read");
	stage_end(c);
}

/* With odd seeds the next programs start in another site. With half of them, the third replica lags. */
void scenario_l7_lost_page(struct cluster *c)
{
	const unsigned site = 1 + c->shape.seed % 2;
	const bool lags = c->shape.seed / 2 % 2;
	struct client *cl = start_with_file(c);

	if (lags) {
		stage_crash(c, cluster_core_id(3, 0), false);
		warm(c, cl);
	}
	commit_to_bad_page(c, cl, 3);
	if (lags)
		stage_restart(c, cluster_core_id(3, 0));
	stage_wait(c, 5 * NSEC_SEC);
	(void)start_until_one_waits(c, site);
	must(c, takeover_order(c, c->hist.file[0].ino), "a takeover is offered");
	end_by_accepting(c, site);
}

void shape_local_nbd(struct shape *s)
{
	shape_local(s);
	s->nbd = true;
	s->restarts = false;
}

/* No kernel holds the inode between two starts on NBD, so their host frees what it has of the file. */
void scenario_l7_lost_page_nbd(struct cluster *c)
{
	static struct qemu q;
	const unsigned site = 1 + (unsigned)(c->shape.seed % 3);
	const struct qemu_op read = {.command = NBD_CMD_READ, .page = BAD_PAGE, .pages = 1};
	struct client *cl = start_with_file(c);

	commit_to_bad_page(c, cl, 3);
	for (unsigned n = 0;; n++) {
		must(c, n < STARTS_MAX, "L7: the file waits instead of failing again and again");
		stage_wait(c, (c->shape.seed % 2 ? 5 : 100) * NSEC_SEC);
		if (qemu_start(&q, stage_access(c, site), "raw:/f0", NULL) && qemu_do(&q, read) == -ETIMEDOUT)
			break;
		qemu_kill(&q);
	}
	must(c, takeover_order(c, c->hist.file[0].ino), "a takeover is offered");
	qemu_kill(&q);
	end_by_accepting(c, site);
}

static void must_return(struct cluster *c, struct client *cl)
{
	stage_restart(c, cluster_core_id(3, 0));
	must(c, stage_finish(cl, STAGE_OP_MAX) != -ETIMEDOUT, "L7: the wait ends without the operator");
	stage_wait(c, 5 * NSEC_SEC); /* a read does not wait for the repair of a stale replica */
	cl = stage_client(c, 1);
	must(c, stage_open(cl, 0) == 0 && stage_read(cl, 0, 0, FILE_UNITS) == 0, "P14: the commit is there");
	stage_end(c);
}

/* Returns a program that waits for the only replica with the good page. */
static struct client *wait_for_third(struct cluster *c)
{
	struct client *cl = start_with_file(c);

	stage_crash(c, cluster_core_id(3, 0), false);
	warm(c, cl);
	commit_to_bad_page(c, cl, 2);
	stage_wait(c, 5 * NSEC_SEC);
	return start_until_one_waits(c, 1);
}

void scenario_l7_page_returns(struct cluster *c)
{
	must_return(c, wait_for_third(c));
}

/* The replica takes part in a recovery, and goes away before anybody has read its page. */
void scenario_l7_page_returns_twice(struct cluster *c)
{
	const server_id_t third = cluster_core_id(3, 0);
	struct client *cl = wait_for_third(c);

	(void)stage_drop(c, MSG_TYPE_read_reply, third, 0);
	stage_restart(c, third);
	stage_wait(c, 5 * NSEC_SEC);
	stage_crash(c, third, false);
	stage_lift(c);
	(void)stage_finish(cl, STAGE_OP_MAX);
	must_return(c, start_until_one_waits(c, 1));
}
