/* Votes change while everything runs (trap A18): what the hint server has to get right around Raft. */
#include "tests/sim/scenarios/servers/votes.h"

#define CHANGE_MAX (20 * NSEC_SEC)
#define STALL_MAX NSEC_SEC

void shape_votes_three(struct shape *s)
{
	shape_default_timers(s);
	s->old_programs = false;
	s->hints = 3;
	s->spares = 6;
	s->follow = 0;
}

void shape_votes_one(struct shape *s)
{
	shape_votes_three(s);
	s->hints = 1;
	s->wan_ms_max = 5;
	s->session_timeout = 6 * NSEC_SEC;
	s->shared_timeout = 2 * NSEC_SEC; /* an election takes less */
}

enum vote_answer votes_until(struct cluster *c, enum vote_answer wanted, nsec_t limit)
{
	const nsec_t end = c->w.now + limit;
	enum vote_answer answer;

	while ((answer = voting_order(c)) != wanted && c->voting.wishes && c->w.now < end && !c->w.failed)
		stage_wait(c, 5 * NSEC_MSEC);
	return answer;
}

void votes_change(struct cluster *c, const char *what)
{
	stage_expect(c, votes_until(c, VOTE_DONE, CHANGE_MAX) == VOTE_DONE, what);
	c->voting.wishes = 0;
}

struct hint_status votes_status(struct cluster *c, server_id_t id)
{
	const struct node *n = cluster_find(c, id);
	struct hint_status s = {0};

	if (n->hint)
		hint_get_status(n->hint, &s);
	return s;
}

struct node *votes_next_leader(struct cluster *c, const struct node *old)
{
	const nsec_t end = c->w.now + 5 * NSEC_SEC;

	for (; c->w.now < end && !c->w.failed; stage_wait(c, NSEC_MSEC))
		if (stage_leader(c) && stage_leader(c) != old)
			return stage_leader(c);
	return NULL;
}

server_id_t votes_follower(struct cluster *c, const struct node *leader, unsigned i)
{
	const unsigned place = (leader->id - 1) / 100;

	return cluster_hint_id(1 + (place + i) % c->shape.hints);
}

static void move(struct cluster *c, server_id_t from, server_id_t to)
{
	voting_wish(c, from, HINT_GOAL_GONE);
	voting_wish(c, to, HINT_GOAL_VOTE);
}

/* The first two spares, which lie in sites 2 and 3. */
static void wish_two(struct cluster *c, enum hint_goal goal)
{
	voting_wish(c, cluster_spare_id(c, 1), goal);
	voting_wish(c, cluster_spare_id(c, 2), goal);
}

/* --- nobody waits --- */

/* Two sites rename in one directory, so that each rename goes through the log. */
struct work {
	struct cluster *c;
	struct client *by[2];
	nsec_t since[2];
	unsigned done[2];
};

static void work_on(struct work *w, const char *what)
{
	for (unsigned i = 0; i < 2; i++) {
		const unsigned back = w->done[i] % 2;

		if (w->c->w.now - w->since[i] >= STALL_MAX)
			world_fail(&w->c->w, "P6: a rename has waited for a second while %s", what);
		if (w->by[i]->busy)
			continue;
		w->since[i] = w->c->w.now;
		w->done[i]++;
		stage_begin_rename(w->by[i], 1 + 2 * i + back, 2 + 2 * i - back);
	}
	stage_wait(w->c, 2 * NSEC_MSEC);
}

static void change_at_work(struct work *w, const char *what)
{
	struct cluster *c = w->c;
	enum vote_answer answer = VOTE_AGAIN;
	const unsigned wishes = c->voting.wishes;
	nsec_t end = c->w.now + CHANGE_MAX;

	while (c->voting.wishes && c->w.now < end && !c->w.failed) {
		answer = voting_order(c);
		work_on(w, what);
	}
	stage_expect(c, answer == VOTE_DONE, what);
	c->voting.wishes = 0;
	for (unsigned i = 0; i < wishes; i++) /* real servers close these connections */
		if (c->voting.wish[i].goal == HINT_GOAL_GONE)
			stage_cut_hints(c, c->voting.wish[i].id, true);
	for (end = c->w.now + 2 * STALL_MAX; c->w.now < end && !c->w.failed;)
		work_on(w, what);
}

/* In the end none of the configured hint servers is left. */
void scenario_votes_stall(struct cluster *c)
{
	struct node *first = stage_start_led(c);
	struct work w = {c, .by = {stage_client(c, 1), stage_client(c, 2)}};
	server_id_t spare[6];

	for (unsigned i = 0; i < ARRAY_LEN(spare); i++)
		spare[i] = cluster_spare_id(c, i);
	c->net.faults.fifo = true; /* as TCP does; reordered, hundreds of writes to one block take seconds */
	stage_expect(c, stage_create(w.by[0], 1) == 0 && stage_create(w.by[1], 3) == 0, "create");
	w.since[0] = w.since[1] = c->w.now;
	move(c, votes_follower(c, first, 0), spare[0]);
	change_at_work(&w, "a follower's vote moves");
	voting_lose(cluster_find(c, votes_follower(c, first, 1)));
	move(c, votes_follower(c, first, 1), spare[1]);
	change_at_work(&w, "a lost voter is replaced");
	move(c, first->id, spare[2]);
	change_at_work(&w, "the leader's vote moves");
	voting_lose(first);
	for (unsigned i = 0, stays = stage_leader(c) && stage_leader(c)->id == spare[0]; i < 3; i++)
		if (i != stays)
			voting_wish(c, spare[i], HINT_GOAL_GONE);
	change_at_work(&w, "three votes become one");
	voting_wish(c, spare[3], HINT_GOAL_VOTE);
	voting_wish(c, spare[4], HINT_GOAL_VOTE);
	change_at_work(&w, "one vote becomes three");
	stage_expect(c, votes_status(c, spare[3]).voters == 3 && w.done[0] > 20, "three votes, and work");
	stage_crash(c, cluster_core_id(1, 0), true); /* it starts with the list in its directory */
	stage_end(c);
}

/* A server that does not run gets no vote, or the cluster would stop. Other orders wait; one calls it off. */
void scenario_votes_refused(struct cluster *c)
{
	struct node *leader = stage_start_led(c);
	const server_id_t absent = cluster_spare_id(c, 1);
	struct client *cl = stage_client(c, 1);

	voting_wish(c, leader->id, HINT_GOAL_GONE);
	stage_expect(c, votes_until(c, VOTE_DONE, CHANGE_MAX) == VOTE_REFUSED, "the last vote stays");
	voting_wish(c, absent, HINT_GOAL_VOTE);
	voting_lose(cluster_find(c, absent));
	stage_expect(c, votes_until(c, VOTE_DONE, 3 * NSEC_SEC) == VOTE_UNDER_WAY, "the change waits");
	stage_expect(c, stage_create(cl, 1) == 0, "the cluster works meanwhile");
	c->voting.wishes = 0;
	voting_wish(c, cluster_spare_id(c, 2), HINT_GOAL_VOTE);
	stage_expect(c, votes_until(c, VOTE_DONE, CHANGE_MAX) == VOTE_REFUSED, "one change at a time");
	voting_wish(c, absent, HINT_GOAL_GONE);
	votes_change(c, "it is called off");
	voting_wish(c, cluster_spare_id(c, 2), HINT_GOAL_VOTE);
	voting_wish(c, cluster_spare_id(c, 3), HINT_GOAL_VOTE);
	votes_change(c, "three votes");
	stage_crash(c, cluster_spare_id(c, 2), false);
	stage_wait(c, 2 * NSEC_SEC);
	voting_wish(c, cluster_spare_id(c, 3), HINT_GOAL_GONE);
	stage_expect(c, votes_until(c, VOTE_DONE, CHANGE_MAX) == VOTE_REFUSED, "the working majority stays");
	stage_end(c);
}

/* --- leases --- */

static void begin_reading(struct cluster *c, struct client **a, struct client **b)
{
	stage_begin(c, 1, a, 2, b);
	stage_expect(c, stage_write(*b, 1, 0, 1, true) == 0 && stage_read(*a, 1, 0, 1) == 0, "A reads");
	stage_stop_if_failed(c);
}

static void read_on(struct cluster *c, struct client *a)
{
	if (!a->busy)
		stage_begin_read(a, 1, 0, 1);
	stage_wait(c, 2 * NSEC_MSEC);
}

/* The first hint server's site is cut off with the reader A in it, and B writes. */
static void cut_off(struct cluster *c, struct client *a, struct client *b)
{
	nsec_t end = c->w.now + 8 * NSEC_SEC;

	simnet_cut_site(&c->net, 1, true);
	stage_begin_write(b, 1, 0, 1, true);
	while (b->busy && c->w.now < end && !c->w.failed)
		read_on(c, a);
	stage_expect(c, !b->busy, "the two new voters go on");
	for (end = c->w.now + 2 * NSEC_SEC; c->w.now < end && !c->w.failed;)
		read_on(c, a);
}

/* The leader began alone. It must not go on confirming itself. */
void scenario_votes_rounds(struct cluster *c)
{
	struct client *a, *b;

	begin_reading(c, &a, &b);
	wish_two(c, HINT_GOAL_VOTE);
	votes_change(c, "three votes");
	for (const nsec_t end = c->w.now + 4 * NSEC_SEC; c->w.now < end && !c->w.failed;)
		read_on(c, a);
	cut_off(c, a, b);
	stage_end(c);
}

/* The first question to each spare passes, and its answer takes long. */
static enum simnet_verdict ask_once(void *ctx, struct node *from, struct node *to, const struct msg *m,
                                    nsec_t *delay)
{
	bool *asked = ctx;

	if (from->c->voting.finishing)
		return SIMNET_PASS;
	if (m->type == MSG_TYPE_term_check_reply && to->id == cluster_hint_id(1))
		*delay += 1500 * NSEC_MSEC;
	if (m->type != MSG_TYPE_term_check || from->id != cluster_hint_id(1))
		return SIMNET_PASS;
	if (asked[to->site])
		return SIMNET_DROP;
	asked[to->site] = true;
	return SIMNET_PASS;
}

/* Two quick changes: the next leader's majority has nobody who took part in the last round. */
void scenario_votes_grace(struct cluster *c)
{
	static bool asked[4];
	struct client *a, *b;

	memset(asked, 0, sizeof(asked));
	begin_reading(c, &a, &b);
	wish_two(c, HINT_GOAL_NO_VOTE);
	votes_change(c, "two servers without a vote");
	stage_wait(c, 3 * NSEC_SEC);
	stage_drop(c, MSG_TYPE_term_check, cluster_hint_id(1), 0);
	stage_wait(c, 1200 * NSEC_MSEC); /* earlier answers do not count any more */
	stage_lift(c);
	simnet_add_hook(&c->net, &(struct simnet_hook){ask_once, asked});
	wish_two(c, HINT_GOAL_VOTE);
	for (const nsec_t end = c->w.now + CHANGE_MAX; c->voting.wishes && c->w.now < end && !c->w.failed;) {
		(void)voting_order(c);
		read_on(c, a);
	}
	cut_off(c, a, b);
	stage_end(c);
}

/* --- servers that are new, were away, or come back --- */

/* It was formatted with other sites, and the leader still has its whole log. */
void scenario_votes_beginning(struct cluster *c)
{
	stage_start_led(c);
	wish_two(c, HINT_GOAL_VOTE);
	votes_change(c, "three votes");
	stage_end(c);
}

/* J has a vote although its file says otherwise. It loses what only it and the leader have. */
void scenario_votes_erased(struct cluster *c)
{
	const server_id_t a = cluster_hint_id(1), j = cluster_spare_id(c, 1), b = cluster_spare_id(c, 2);
	struct client *cl;

	stage_start_led(c);
	cl = stage_client(c, 1);
	wish_two(c, HINT_GOAL_VOTE);
	votes_change(c, "three votes");
	stage_cut_hints(c, b, true);
	stage_expect(c, stage_create(cl, 1) == 0 && stage_unlink(cl, 1) == 0, "changes without B");
	stage_begin_sync_names(cl);
	stage_expect(c, stage_finish(cl, STAGE_OP_MAX) == 0, "they are synced");
	stage_crash(c, a, false);
	stage_replace_disk(c, j);
	stage_cut_hints(c, b, false);
	stage_expect(c, !votes_next_leader(c, NULL), "P1: no leader without the server that has the changes");
	stage_end(c);
}

/* The first machine is erased and formatted with its old file, which names only itself. */
void scenario_votes_alone(struct cluster *c)
{
	struct node *first = stage_start_led(c);
	bool named = false;

	wish_two(c, HINT_GOAL_VOTE);
	votes_change(c, "three votes");
	stage_wait(c, NSEC_SEC);
	node_crash(first, true);
	node_wipe(first);
	for (unsigned i = 0; i < c->nodes; i++)
		stage_cut(c, first->id, c->node[i].id, true);
	first->alone = true;
	node_start(first);
	stage_expect(c, votes_next_leader(c, NULL) && stage_leads(first), "both clusters have a leader");
	stage_wait(c, NSEC_SEC);
	stage_cut_hints(c, first->id, false);
	for (unsigned i = 0; i < 40 && !named; i++, stage_wait(c, 50 * NSEC_MSEC))
		named = stage_status_says(c, "101 in site1 was formatted as a cluster of its own");
	stage_expect(c, named, "A18: it does not count, and status names it");
	node_crash(first, true);
	node_wipe(first);
	first->alone = false;
	first->knows_all = true;
	stage_end(c);
}

/* A voter sleeps while both others are replaced, and knows nobody who could lead. */
void scenario_votes_slept(struct cluster *c)
{
	struct node *leader = stage_start_led(c);
	server_id_t sleeper;

	stage_wait(c, NSEC_SEC);
	sleeper = votes_follower(c, leader, 0);
	stage_crash(c, sleeper, false);
	move(c, votes_follower(c, leader, 1), cluster_spare_id(c, 0));
	votes_change(c, "one is replaced");
	move(c, leader->id, cluster_spare_id(c, 1));
	votes_change(c, "the other is replaced");
	stage_end(c);
}

/* A lost voter is replaced, and comes back with its old list. */
void scenario_votes_removed(struct cluster *c)
{
	struct node *leader = stage_start_led(c);
	struct msg_hello hello = {.kind = SERVER_HINT};
	char why[VOTE_WHY_BYTES];
	uint64_t term;

	hello.server = votes_follower(c, leader, 0);
	stage_crash(c, hello.server, true);
	move(c, hello.server, cluster_spare_id(c, 0));
	votes_change(c, "it is replaced");
	term = votes_status(c, leader->id).term;
	stage_restart(c, hello.server);
	stage_wait(c, 4 * NSEC_SEC);
	stage_expect(c, stage_leads(leader) && votes_status(c, leader->id).term == term, "it disturbs nobody");
	stage_expect(c, hint_greeting(leader->hint, &hello, why, sizeof(why)) == HINT_GREETING_REFUSED &&
	                        strstr(why, "removed"), "A18: it is refused, and told why");
	voting_wish(c, hello.server, HINT_GOAL_VOTE);
	stage_expect(c, votes_until(c, VOTE_DONE, CHANGE_MAX) == VOTE_REFUSED, "A18: its id is not used again");
	stage_end(c);
}
