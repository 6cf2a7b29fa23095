/* What status says of faults that leave every server running. */
#include <stdio.h>

#include "hint-server/quorum/hint.h"
#include "tests/sim/faults/lasting.h"
#include "tests/sim/scenarios/scenarios.h"

#define EVERY (100 * NSEC_MSEC)

void shape_health(struct shape *s)
{
	shape_default_timers(s);
	s->wan_ms_max = 5;
	s->cores_per_site = 1;
	s->old_programs = false;
}

/* `format` has the server's id and its site. */
static void expect_problem(struct cluster *c, const char *format, server_id_t id)
{
	char words[100];

	snprintf(words, sizeof(words), format, id, cluster_find(c, id)->site);
	stage_expect(c, *health_problem(c, words), words);
}

/* A syncs one write after the other. */
static void work(struct cluster *c, struct client *a, nsec_t length)
{
	for (const nsec_t end = c->w.now + length; c->w.now < end && !c->w.failed;
	     lasting_watch(c, EVERY, EVERY))
		if (!a->busy)
			stage_begin_write(a, 1, 0, 1, true);
}

static struct client *begin(struct cluster *c)
{
	struct client *a = stage_start_written(c, 4);

	work(c, a, 15 * NSEC_SEC);
	stage_expect(c, c->health.healthy > 0, "it is healthy at first");
	return a;
}

void scenario_health_new_disk(struct cluster *c)
{
	begin(c);
	lasting_replace_disk(stage_core(c, 3, 0));
	lasting_watch(c, 15 * NSEC_SEC, 5 * NSEC_MSEC);
	stage_expect(c, !*health_problem(c, ""), "it is healthy once the disk is filled");
	stage_end(c);
}

void scenario_health_voter(struct cluster *c)
{
	struct client *a = begin(c);
	struct node *hung;

	hung = stage_hint(c, stage_leader(c)->site % 3 + 1);
	lasting_hang_disk(hung);
	work(c, a, 20 * NSEC_SEC);
	expect_problem(c, "the log of hint server %u in site%u has lagged", hung->id);
	stage_end(c);
}

void scenario_health_disk(struct cluster *c)
{
	struct client *a = begin(c);

	lasting_hang_disk(stage_core(c, 2, 0));
	lasting_hang_disk(stage_core(c, 3, 0));
	work(c, a, 15 * NSEC_SEC);
	stage_expect(c, c->health.named > 0, "the writer waits");
	expect_problem(c, "the disk of core server %u in site%u has not answered", cluster_core_id(3, 0));
	expect_problem(c, "a program on access server %u in site%u has waited", a->n->id);
	stage_end(c);
}

void scenario_health_port(struct cluster *c)
{
	struct client *a = begin(c);

	lasting_block_data_port(a->n);
	work(c, a, 15 * NSEC_SEC);
	stage_expect(c, c->health.named > 0, "the writer waits");
	expect_problem(c, "access server %u in site%u cannot reach core server 211", a->n->id);
	stage_end(c);
}

/* The two hint servers that do not lead cannot reach each other: nobody could be elected. */
void scenario_health_votes_apart(struct cluster *c)
{
	server_id_t one, other;

	begin(c);
	one = cluster_hint_id(stage_leader(c)->site % 3 + 1);
	other = cluster_hint_id((stage_leader(c)->site + 1u) % 3 + 1);
	stage_cut(c, one, other, true);
	stage_wait(c, 6 * NSEC_SEC);
	expect_problem(c, "hint server %u in site%u cannot reach hint server", one);
	stage_end(c);
}

void shape_health_grown(struct shape *s)
{
	shape_health(s);
	s->cores_per_site = 2;
}

/* The core servers come one site after the other, and the files are made before the third. */
void scenario_health_grown(struct cluster *c)
{
	struct client *maker;
	char words[100];

	for (unsigned i = 0; i < c->nodes; i++)
		c->node[i].later = c->node[i].kind == SERVER_CORE;
	cluster_start(c);
	stage_heed_rules(c);
	for (unsigned site = 1; site <= 3; site++) {
		for (unsigned i = 0; i < 2; i++) {
			stage_core(c, site, i)->later = false;
			stage_restart(c, cluster_core_id(site, i));
		}
		stage_wait(c, 5 * NSEC_SEC);
		if (site == 1)
			stage_expect(c, !*health_problem(c, ""), "two core servers can store files");
		if (site != 2)
			continue;
		maker = client_new(c, stage_access(c, 1), CLIENT_MAKER);
		client_wake(maker, 0);
		stage_wait(c, 15 * NSEC_SEC);
		stage_expect(c, maker->finished && !*health_problem(c, ""),
		             "two sites have all that they allow");
		for (unsigned i = 0; i < 2; i++) /* or the files would grow at once */
			stage_drop(c, MSG_TYPE_seal, 0, cluster_core_id(3, i));
	}
	lasting_watch(c, NSEC_SEC, EVERY);
	snprintf(words, sizeof(words), "%u files are not yet as safe as new files", c->hist.files);
	stage_expect(c, *health_problem(c, words), words);
	stage_end(c);
}

/* A file that is open and has no name does not move, so it stays in one site when the others come. */
void scenario_health_nameless(struct cluster *c)
{
	struct client *a;
	uint32_t file;

	for (unsigned i = 0; i < c->nodes; i++)
		c->node[i].later = c->node[i].kind == SERVER_CORE && c->node[i].site != 1;
	a = stage_start_at(c, 1);
	file = c->hist.files;
	stage_expect(c, stage_make_nameless(a) == 0 && stage_write(a, file, 0, 1, true) == 0, "a write");
	for (struct node *n = c->node; n < c->node + c->nodes; n++) {
		if (n->later) {
			n->later = false;
			stage_restart(c, n->id);
		}
	}
	stage_wait(c, 40 * NSEC_SEC);
	stage_expect(c, *health_problem(c, "1 file is not yet as safe as new files"), "P1: status counts it");
	stage_expect(c, *health_problem(c, "it is deleted but open"), "and says why it stays");
	stage_expect(c, stage_link(a, file) == 0, "it gets a name");
	stage_wait(c, 15 * NSEC_SEC);
	stage_expect(c, !*health_problem(c, ""), "then it gets its copies");
	stage_end(c);
}
