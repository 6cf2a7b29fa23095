/* What the hint servers gather, and the incidents that they record. */
#include <stdio.h>

#include "hint-server/monitor/monitor.h"
#include "tests/sim/scenarios/scenarios.h"

#define SETTLED (12 * NSEC_SEC) /* by then all hint servers have the one record of an incident */

void shape_reports(struct shape *s)
{
	shape_health(s);
	s->sites = s->hints = 3;
	s->reports = true;
	s->follow = 0;
}

/* 7 + 12 * (7 + 1) = 103 servers */
void shape_reports_large(struct shape *s)
{
	shape_reports(s);
	s->sites = 12;
	s->hints = 7;
	s->cores_per_site = 7;
}

static void work(struct cluster *c, struct client *a, nsec_t length)
{
	for (const nsec_t end = c->w.now + length; c->w.now < end && !c->w.failed;
	     stage_wait(c, 100 * NSEC_MSEC))
		if (!a->busy)
			stage_begin_write(a, 1, 0, 1, true);
}

static struct client *begin(struct cluster *c)
{
	struct client *a = stage_start_written(c, 4);

	work(c, a, 4 * NSEC_SEC);
	return a;
}

static void expect_view(struct cluster *c, const struct node *hint, enum view_state state, unsigned heard)
{
	struct view *v = monitor_view(hint->monitor);
	unsigned n = 0;

	for (unsigned i = 0; i < v->servers; i++)
		n += v->server[i].heard;
	if (v->state != state || n != heard || v->servers != c->nodes)
		world_fail(&c->w, "hint server %u hears %u of %u servers, not %u of %u, and says: %s", hint->id,
		           n, v->servers, heard, c->nodes, v->sentence);
	view_free(v);
}

static void expect_whole_cluster(struct cluster *c, const struct node *hint)
{
	struct view *v = monitor_view(hint->monitor);
	const struct host_report *first = v->hosts ? v->host[0].report : NULL;

	expect_view(c, hint, VIEW_WELL, c->nodes);
	stage_expect(c, v->sites == c->shape.sites && v->hosts == c->shape.sites, "all sites and hypervisors");
	stage_expect(c, v->rate.ops[IO_WRITE] >= 5 && v->rate.ops[IO_WRITE] <= 11, "ten writes a second");
	stage_expect(c, first && first->images && first->image[0].rate.bytes[IO_WRITE], "the busiest image");
	for (unsigned i = 0; i < v->sites * v->sites; i++) {
		const unsigned a = i / v->sites + 1, b = i % v->sites + 1;

		if (v->link[i].rtt_ns != 2 * (uint64_t)c->net.latency[a][b])
			world_fail(&c->w, "hint server %u has %" PRIu64 " ns from site %u to %u", hint->id,
			           v->link[i].rtt_ns, a, b);
	}
	view_free(v);
}

/* Every hint server has `n` records, and the same newest one, which has these words. */
static void expect_incidents(struct cluster *c, unsigned n, const char *words, enum loss_verdict loss)
{
	const struct incident *list[JOURNAL_SLOTS], *first = NULL;

	for (const struct node *h = c->node; h < c->node + c->nodes && !c->w.failed; h++) {
		const unsigned has = h->journal ? journal_list(h->journal, 0, list) : n;

		if (has != n)
			world_fail(&c->w, "hint server %u has %u incidents, not %u: %s", h->id, has, n,
			           has ? list[0]->text : "");
		if (has != n || n == 0 || !h->journal)
			continue;
		first = first ? first : list[0];
		if (!strstr(list[0]->text, words) || list[0]->loss != loss || list[0]->author != first->author)
			world_fail(&c->w, "hint server %u has \"%s\" by %u, not \"%s\" with the verdict %d",
			           h->id, list[0]->text, list[0]->author, words, loss);
	}
	if (first && loss == LOSS_UNKNOWN)
		stage_expect(c, strstr(first->text, "lost is not known."), "it says that the loss is unknown");
	if (first)
		world_trace(&c->w, "incident: %s", first->text);
}

void scenario_reports_gather(struct cluster *c)
{
	struct client *a = begin(c);
	const struct node *lone = stage_hint(c, 2);
	const unsigned in_a_site = c->shape.cores_per_site + 2;

	for (const struct node *h = c->node; h < c->node + c->nodes; h++)
		if (h->monitor)
			expect_whole_cluster(c, h);
	expect_incidents(c, 0, "", LOSS_NONE);
	simnet_cut_site(&c->net, 2, true);
	work(c, a, 6 * NSEC_SEC);
	expect_view(c, lone, VIEW_CUT_OFF, in_a_site);
	expect_view(c, stage_hint(c, 3), VIEW_PROBLEM, c->nodes - in_a_site);
	simnet_cut_site(&c->net, 2, false);
	work(c, a, SETTLED);
	expect_whole_cluster(c, lone);
	expect_incidents(c, 1, "site2 did not answer.", LOSS_NONE);
	stage_end(c);
}

static uint64_t committed(struct cluster *c)
{
	struct hint_status status = {0};

	if (stage_leader(c))
		hint_get_status(stage_leader(c)->hint, &status);
	return status.commit;
}

void scenario_reports_calm(struct cluster *c)
{
	struct client *a = begin(c);
	uint64_t before;

	stage_wait(c, 60 * NSEC_SEC);
	before = committed(c);
	stage_wait(c, 30 * NSEC_SEC);
	stage_expect(c, before > 0 && committed(c) == before, "reports add nothing to the catalog's log");
	if (stage_leader(c))
		hint_stepdown(stage_leader(c)->hint);
	work(c, a, SETTLED);
	expect_incidents(c, 0, "", LOSS_NONE);
	stage_end(c);
}

static void outage(struct cluster *c, struct client *a, server_id_t id)
{
	stage_crash(c, id, false);
	work(c, a, 4 * NSEC_SEC);
	stage_restart(c, id);
	work(c, a, SETTLED);
}

static void expect_headline(struct cluster *c, const char *words)
{
	struct view *v = monitor_view(stage_hint(c, 1)->monitor);

	if (strcmp(v->sentence, words) != 0)
		world_fail(&c->w, "the headline is \"%s\", not \"%s\"", v->sentence, words);
	view_free(v);
}

/* One dead core server is harmless, and two stop the writes. */
static void two_cores_die(struct cluster *c, struct client *a, unsigned incidents)
{
	stage_crash(c, cluster_core_id(2, 0), false);
	work(c, a, 8 * NSEC_SEC);
	expect_headline(c, "Needs attention: core server 211 in site2 is down; start it with its disk "
	                   "mounted, or repair its network; if its disk has failed, mount a new one and run "
	                   "distcloud disk replace 211 on its machine; if it is gone for good: distcloud "
	                   "server drain 211.");
	stage_crash(c, cluster_core_id(3, 0), false);
	work(c, a, 8 * NSEC_SEC);
	expect_headline(c, "Programs wait, and some data has only one reachable copy: bring back core server "
	                   "211 in site2 and core server 311 in site3, which do not answer. Format none of "
	                   "them.");
	stage_restart(c, cluster_core_id(2, 0));
	stage_restart(c, cluster_core_id(3, 0));
	work(c, a, 2 * SETTLED);
	expect_incidents(c, incidents + 2, "Core server 311 in site3 restarted. It did not answer for ",
	                 LOSS_NONE);
}

static void directory_waits(struct cluster *c, struct client *a, unsigned incidents)
{
	uint64_t dir;

	stage_expect(c, stage_finish(a, STAGE_OP_MAX) == 0 && stage_call(a, VOL_CREATE, FILE_ROOT, "d") == 0,
	             "a directory is made");
	dir = a->req.attr.ino;
	stage_wait(c, SETTLED);
	for (unsigned site = 1; site <= 3; site++)
		(void)stage_delay(c, MSG_TYPE_op_create, cluster_access_id(2), cluster_hint_id(site),
		                  2 * NSEC_SEC);
	stage_expect(c, stage_call(stage_client(c, 2), VOL_CREATE, dir, "d") == 0, "and one in it");
	stage_lift(c);
	stage_wait(c, SETTLED);
	expect_incidents(c, incidents + 1, "1 directory waited", LOSS_NONE);
}

static void access_server_stands_still(struct cluster *c, unsigned incidents)
{
	node_pause(stage_access(c, 2), c->w.now + 16 * NSEC_SEC);
	stage_wait(c, 16 * NSEC_SEC + 2 * SETTLED);
	expect_incidents(c, incidents + 1, "Programs on access server 251 in site2, which did not answer for 1",
	                 LOSS_NONE);
}

void scenario_reports_wording(struct cluster *c)
{
	struct client *a = begin(c);

	two_cores_die(c, a, 0);
	directory_waits(c, a, 2);
	access_server_stands_still(c, 3);
	stage_end(c);
}

void scenario_reports_incidents(struct cluster *c)
{
	struct client *a = begin(c), *b;

	outage(c, a, cluster_core_id(3, 0));
	expect_incidents(c, 1, "Core server 311 in site3 restarted.", LOSS_NONE);

	(void)stage_drop(c, MSG_TYPE_write, cluster_access_id(1), 0);
	work(c, a, 2 * NSEC_SEC);
	stage_lift(c);
	work(c, a, SETTLED);
	expect_incidents(c, 2, " s on access server 151 in site1, for two replicas", LOSS_NONE);

	outage(c, a, stage_leader(c) ? stage_leader(c)->id : cluster_hint_id(1));
	work(c, a, 10 * NSEC_SEC); /* its journal is not kept here, so it gets all records from the others */
	expect_incidents(c, 3, "took over as the leader", LOSS_NONE);

	b = stage_client(c, 3);
	stage_expect(c, stage_finish(a, STAGE_OP_MAX) == 0 && stage_write(a, 1, 0, 1, false) == 0, "a write");
	simnet_cut_site(&c->net, 1, true);
	stage_expect(c, stage_open(b, 1) == 0 && stage_write(b, 1, 0, 1, true) == 0,
	             "another site takes the file");
	simnet_cut_site(&c->net, 1, false);
	stage_wait(c, SETTLED + 4 * NSEC_SEC);
	expect_incidents(c, 4, "1 image in use on access server 151 in site1 was taken over", LOSS_SOME);

	outage(c, b, cluster_access_id(2));
	expect_incidents(c, 5, "Access server 251 in site2 restarted.", LOSS_UNKNOWN);
	stage_end(c);
}

struct happening {
	const char *words;
	enum loss_verdict loss;
	nsec_t began, ended;
};

/* Every hint server has a record of each, the oldest first, with its times to a second. */
static void expect_events(struct cluster *c, const struct happening *event, unsigned n)
{
	const struct incident *list[JOURNAL_SLOTS];

	for (struct node *h = c->node; h < c->node + c->nodes && !c->w.failed; h++) {
		const unsigned has = h->journal ? journal_list(h->journal, 0, list) : 0;
		const int64_t offset = h->journal ? (int64_t)h->env.wall(&h->env) - c->w.now : 0;

		for (unsigned i = 0; i < has; i++)
			world_trace(&c->w, "incident at %u: %s", h->id, list[i]->text);
		if (h->journal && has != n)
			world_fail(&c->w, "hint server %u has %u incidents, not %u", h->id, has, n);
		for (unsigned i = 0; i < has && has == n; i++) {
			const struct incident *found = list[n - 1 - i];
			const int64_t late = found->began_ms - (event[i].began + offset) / NSEC_MSEC;
			const int64_t longer = found->ended_ms - (event[i].ended + offset) / NSEC_MSEC;

			if (!strstr(found->text, event[i].words) || found->loss != event[i].loss ||
			    MAX(late, -late) > 1200 || MAX(longer, -longer) > 1500)
				world_fail(&c->w,
				           "incident %u is \"%s\", not \"%s\" with the verdict %d; its times "
				           "are off by %" PRId64 " and %" PRId64 " ms",
				           i, found->text, event[i].words, event[i].loss, late, longer);
		}
	}
}

static struct happening replace_access_server(struct cluster *c, struct client *a, nsec_t then)
{
	const struct happening e = {"Access server 151 in site1 restarted.", LOSS_NONE, c->w.now, c->w.now};

	keeper_kill(a->n);
	work(c, a, then);
	return e;
}

static void site_power(struct cluster *c, unsigned site, bool on, struct client *a, nsec_t between)
{
	const server_id_t id[] = {cluster_access_id(site), cluster_core_id(site, 0), cluster_hint_id(site)};

	for (unsigned i = 0; i < ARRAY_LEN(id); i++) {
		on ? stage_restart(c, id[i]) : stage_crash(c, id[i], false);
		work(c, a, between);
	}
}

/* An upgrade, a reboot and a dead site follow each other closely, and more happens while that is away. */
void scenario_reports_apart(struct cluster *c)
{
	struct client *a = begin(c);
	struct happening event[12], *next = event, *dead;

	for (unsigned i = 0; i < 6; i++)
		*next++ = replace_access_server(c, a, 900 * NSEC_MSEC);
	work(c, a, 2 * NSEC_SEC); /* outages of two servers that begin closer together may be one */
	*next++ = (struct happening){"Core server 211 in site2 restarted.", LOSS_NONE, c->w.now,
	                             c->w.now + NSEC_SEC}; /* its peers may need so long to connect again */
	stage_reboot(c, cluster_core_id(2, 0), false);
	work(c, a, 3 * NSEC_SEC);

	*next = (struct happening){"site2 did not answer.", LOSS_UNKNOWN, c->w.now, 0};
	site_power(c, 2, false, a, 3 * NSEC_SEC);
	site_power(c, 2, true, a, 0);
	next++->ended = c->w.now;
	work(c, a, 4 * NSEC_SEC);

	dead = next++;
	*dead = (struct happening){"site3 did not answer.", LOSS_UNKNOWN, c->w.now, 0};
	site_power(c, 3, false, a, 0);
	work(c, a, 20 * NSEC_SEC);
	*next++ = replace_access_server(c, a, 20 * NSEC_SEC);
	site_power(c, 3, true, a, 0);
	dead->ended = c->w.now;
	work(c, a, 4 * SETTLED);
	expect_events(c, event, (unsigned)(next - event));
	stage_end(c);
}

static void forget(struct cluster *c, struct client *a, server_id_t id)
{
	struct node *leader = stage_need_leader(c);
	bool pardoned;

	stage_expect(c, hint_forget(leader->hint, id, &pardoned) == STATUS_OK, "it can be forgotten");
	node_after(leader);
	work(c, a, 2 * SETTLED);
}

/* One hypervisor is removed while its incident goes on, and one long after that has its record. */
void scenario_reports_removed(struct cluster *c)
{
	struct client *a = begin(c);
	struct view *v;

	stage_crash(c, cluster_access_id(2), true);
	work(c, a, 20 * NSEC_SEC);
	forget(c, a, cluster_access_id(2));
	expect_incidents(c, 1, "Access server 251 in site2 did not answer.", LOSS_UNKNOWN);
	v = monitor_view(stage_hint(c, 1)->monitor);
	stage_expect(c, v->servers == c->nodes - 1, "the page and the metrics no longer have it");
	view_free(v);

	stage_crash(c, cluster_access_id(3), true);
	stage_wait(c, 620 * NSEC_SEC);
	expect_incidents(c, 2, "Access server 351 in site3 did not answer.", LOSS_UNKNOWN);
	forget(c, a, cluster_access_id(3));
	expect_incidents(c, 3, "Access server 351 in site3 had its session expired.", LOSS_UNKNOWN);
}

/* As when the successor of a dead machine joins before that is removed. */
void scenario_reports_newcomer(struct cluster *c)
{
	struct client *a = begin(c);
	const server_id_t late = stage_hint(c, stage_need_leader(c) == stage_hint(c, 1) ? 3 : 1)->id;
	const struct incident *list[JOURNAL_SLOTS];

	stage_crash(c, cluster_access_id(2), true);
	work(c, a, 20 * NSEC_SEC);
	stage_reboot(c, late, false);
	work(c, a, 20 * NSEC_SEC);
	forget(c, a, cluster_access_id(2));
	expect_incidents(c, 2, "restarted.", LOSS_NONE);
	if (journal_list(stage_hint(c, 2)->journal, 0, list) == 2)
		stage_expect(c, list[1]->loss == LOSS_UNKNOWN && strstr(list[1]->text, "did not answer"),
		             "the outage keeps its record");
}

/* First one after the other, which is no outage of all. */
void scenario_reports_hints_down(struct cluster *c)
{
	const struct incident *list[JOURNAL_SLOTS];
	struct client *a = begin(c);

	for (unsigned site = 1; site <= 3; site++) {
		outage(c, a, cluster_hint_id(site));
		work(c, a, 10 * NSEC_SEC);
		expect_incidents(c, site, "restarted.", LOSS_NONE);
		stage_expect(c, c->w.failed || (journal_list(stage_hint(c, site)->journal, 0,
		                                             list) && !strstr(list[0]->text, "were down")),
		             "the others ran");
	}
	if (c->w.failed)
		return;
	for (unsigned site = 1; site <= 3; site++)
		stage_crash(c, cluster_hint_id(site), false);
	stage_wait(c, 20 * NSEC_SEC);
	for (unsigned site = 1; site <= 3; site++) {
		stage_restart(c, cluster_hint_id(site));
		stage_wait(c, 3 * NSEC_SEC);
	}
	stage_wait(c, 2 * SETTLED);
	expect_incidents(c, 1, "hint servers were down.", LOSS_UNKNOWN);
	stage_expect(c,
	             c->w.failed || (journal_list(stage_hint(c, 1)->journal, 0, list) &&
	                             list[0]->ended_ms - list[0]->began_ms >= 20000),
	             "it has the whole time");
	stage_end(c);
}

static void expect_warning(struct cluster *c, const char *words)
{
	struct view *v = monitor_view(stage_hint(c, 1)->monitor);

	if (v->warnings.n != (words != NULL) || (words && !strstr(v->warnings.check[0].text, words)))
		world_fail(&c->w, "%u warnings, the first \"%s\", instead of \"%s\"", v->warnings.n,
		           v->warnings.check[0].text, words ? words : "");
	view_free(v);
}

void scenario_reports_slow_link(struct cluster *c)
{
	const nsec_t usual = c->net.latency[2][3];

	begin(c);
	c->net.latency[2][3] = c->net.latency[3][2] = 40 * NSEC_MSEC;
	stage_wait(c, 20 * NSEC_SEC);
	expect_warning(c, NULL);
	stage_wait(c, 15 * NSEC_SEC);
	expect_warning(c, "the link between site2 and site3 is slow, with a round trip of 80 ms");
	c->net.latency[2][3] = c->net.latency[3][2] = usual;
	stage_wait(c, 3 * NSEC_SEC);
	expect_warning(c, NULL);
	stage_end(c);
}

void shape_reports_grown(struct shape *s)
{
	shape_reports(s);
	s->cores_per_site = 2;
}

/* The only file that is badly placed comes after more directories than the leader looks at in a second. */
void scenario_reports_crowded(struct cluster *c)
{
	struct node *late[] = {stage_core(c, 3, 0), stage_core(c, 3, 1)};
	struct client *a;
	bool named = false;

	late[0]->later = late[1]->later = true;
	cluster_start(c);
	stage_heed_rules(c);
	stage_wait(c, 30 * NSEC_SEC);
	a = stage_client(c, 1);
	for (unsigned i = 0; i < 600 && !c->w.failed; i++) {
		char name[16];

		snprintf(name, sizeof(name), "d%u", i);
		stage_expect(c, stage_call(a, VOL_CREATE, FILE_ROOT, name) == 0, "a directory is made");
	}
	stage_expect(c, stage_make_other(a, 1) == 0, "a file is made");
	stage_wait(c, 10 * NSEC_SEC);
	for (unsigned i = 0; i < ARRAY_LEN(late); i++) {
		stage_drop(c, MSG_TYPE_seal, 0, late[i]->id); /* or the file would grow at once */
		late[i]->later = false;
		node_start(late[i]);
	}
	stage_wait(c, 1500 * NSEC_MSEC);
	for (unsigned i = 0; i < 20 && !c->w.failed; i++) {
		struct view *v = monitor_view(stage_hint(c, 1)->monitor);

		stage_expect(c, v->state != VIEW_WELL, "the page does not say that all is well");
		named |= strstr(v->sentence, "1 file is not yet as safe as new files") != NULL;
		view_free(v);
		stage_wait(c, 500 * NSEC_MSEC);
	}
	stage_expect(c, named, "the page names the file");
}
