/* Votes change (trap A18): the schedules in which libraft by itself errs. */
#include "tests/sim/scenarios/servers/votes.h"

#include "hint-server/raft/raft_change.h"
#include "hint-server/raft/raft_wire.h"

/* Which of Raft's messages with entries are lost. */
static struct {
	unsigned votes;      /* those with a change to so many votes, ... */
	server_id_t but_to;  /* ... unless they are for this server */
	server_id_t unaware; /* it gets none without a change, so it does not hear what is committed */
	server_id_t deaf;    /* it gets none at all */
} lost;

void shape_votes_four(struct shape *s)
{
	shape_votes_three(s);
	s->wan_ms_max = 5;
	s->hints = 4;
}

void shape_votes_five(struct shape *s)
{
	shape_votes_four(s);
	s->hints = 5;
}

/* Of the last change that it brings; 0: none. */
static unsigned votes_in(const struct raft_append_entries *a)
{
	struct hint_list list = {0};

	for (unsigned i = 0; i < a->n_entries; i++) {
		const struct span bytes = {a->entries[i].buf.base, (uint32_t)a->entries[i].buf.len};

		if (a->entries[i].type == RAFT_CHANGE && a->prev_log_index + i > 0)
			CHECK(raft_change_decode(bytes, a->prev_log_index + 1 + i, &list) == 0);
	}
	return hint_list_votes(&list);
}

static enum simnet_verdict judge(void *ctx UNUSED, struct node *from, struct node *to, const struct msg *m,
                                 nsec_t *delay UNUSED)
{
	struct raft_message rm;
	bool drop = false;

	if (m->type != MSG_TYPE_raft || raft_wire_decode(m->raft.bytes, from->id, &rm))
		return SIMNET_PASS;
	if (rm.type == RAFT_APPEND_ENTRIES) {
		const unsigned votes = votes_in(&rm.append_entries);

		drop = to->id == lost.deaf || (votes ? votes == lost.votes && to->id != lost.but_to
		                                     : to->id == lost.unaware);
	}
	raft_wire_free(&rm, true);
	return drop ? SIMNET_DROP : SIMNET_PASS;
}

static void lose_nothing(void)
{
	memset(&lost, 0, sizeof(lost));
}

/* The cluster is idle then: nothing but the story's changes goes into the log. */
static struct node *begin(struct cluster *c)
{
	lose_nothing();
	stage_start_led(c);
	simnet_add_hook(&c->net, &(struct simnet_hook){judge, NULL});
	stage_wait(c, 5 * NSEC_SEC);
	return stage_leader(c);
}

static void end(struct cluster *c)
{
	lose_nothing();
	stage_end(c);
}

/* Orders the wishes, until so many votes are in force at that server. */
static void until_votes(struct cluster *c, server_id_t at, unsigned votes)
{
	const nsec_t limit = c->w.now + 10 * NSEC_SEC;

	while (votes_status(c, at).voters != votes && c->w.now < limit && !c->w.failed) {
		if (c->voting.wishes && voting_order(c) == VOTE_UNDER_WAY)
			c->voting.wishes = 0;
		stage_wait(c, NSEC_MSEC);
	}
	stage_expect(c, votes_status(c, at).voters == votes, "the change is in that server's log");
}

/* A promotes B, and restarts before B has the entry. */
void scenario_votes_promoted(struct cluster *c)
{
	struct node *a = begin(c);

	if (!a)
		return;
	lost.votes = 2;
	voting_wish(c, cluster_spare_id(c, 1), HINT_GOAL_VOTE);
	until_votes(c, a->id, 2);
	stage_wait(c, 200 * NSEC_MSEC);
	node_crash(a, false);
	node_start(a);
	stage_expect(c, votes_next_leader(c, NULL) == a && votes_status(c, a->id).voters == 2,
	             "liveness: A is elected with the vote of B");
	end(c);
}

/* A follower gets a command and a change at once. */
void scenario_votes_inside(struct cluster *c)
{
	struct node *leader = begin(c);
	struct client *cl = stage_client(c, 1);

	if (!leader)
		return;
	lost.deaf = votes_follower(c, leader, 0);
	stage_expect(c, stage_make_other(cl, 1) == 0, "a command");
	stage_begin_sync_names(cl);
	stage_expect(c, stage_finish(cl, STAGE_OP_MAX) == 0, "it is committed");
	voting_wish(c, cluster_spare_id(c, 0), HINT_GOAL_NO_VOTE);
	votes_change(c, "a change");
	end(c);
}

/* F hears that the order is committed only with the demotion that follows it. A new leader overwrites that. */
void scenario_votes_undone(struct cluster *c)
{
	struct node *leader = begin(c);
	server_id_t f;

	if (!leader)
		return;
	f = lost.unaware = lost.but_to = votes_follower(c, leader, 0);
	lost.votes = 4;
	voting_wish(c, votes_follower(c, leader, 1), HINT_GOAL_NO_VOTE);
	until_votes(c, f, 4);
	node_crash(leader, false);
	stage_cut_hints(c, f, true);
	lose_nothing();
	stage_expect(c, votes_next_leader(c, leader), "the other three elect a leader");
	stage_wait(c, 2 * NSEC_SEC);
	stage_cut_hints(c, f, false);
	stage_wait(c, 2 * NSEC_SEC);
	end(c);
}

/* X and Y are to lose their votes. A demotes X, and nobody hears of it. B is elected with everything committed,
 * gets no entry to Y, and would demote that. Then A and Y would be a majority, and so would B and X. */
void scenario_votes_two_steps(struct cluster *c)
{
	struct node *a = begin(c);
	server_id_t b, x, y;
	bool x_first;

	if (!a)
		return;
	b = votes_follower(c, a, 0);
	x_first = cluster_find(c, votes_follower(c, a, 1)) < cluster_find(c, votes_follower(c, a, 2));
	x = votes_follower(c, a, x_first ? 1 : 2); /* of two alike, the first in the list is demoted */
	y = votes_follower(c, a, x_first ? 2 : 1);
	lost.votes = 3;
	stage_drop(c, MSG_TYPE_term_check_reply, 0, a->id); /* until all know that the order is committed */
	stage_wait(c, 1200 * NSEC_MSEC);
	voting_wish(c, x, HINT_GOAL_NO_VOTE);
	voting_wish(c, y, HINT_GOAL_NO_VOTE);
	(void)votes_until(c, VOTE_UNDER_WAY, NSEC_SEC);
	stage_wait(c, 200 * NSEC_MSEC);
	stage_lift(c);
	stage_drop(c, MSG_TYPE_term_check_reply, x, a->id);
	until_votes(c, a->id, 3);
	stage_wait(c, 200 * NSEC_MSEC);
	node_crash(a, false);
	stage_drop(c, MSG_TYPE_raft, x, y); /* so that neither of them wins */
	stage_drop(c, MSG_TYPE_raft, y, x);
	lose_nothing();
	lost.deaf = y;
	stage_expect(c, votes_next_leader(c, a) == cluster_find(c, b), "B leads");
	stage_wait(c, 200 * NSEC_MSEC);
	stage_cut(c, b, y, true);
	stage_wait(c, 2 * NSEC_SEC);
	stage_cut(c, a->id, b, true);
	stage_cut(c, a->id, x, true);
	lose_nothing();
	node_start(a);
	stage_wait(c, 3 * NSEC_SEC);
	end(c);
}

/* Of four voters only D would hear that it is demoted, and the leader fails. */
void scenario_votes_demoted(struct cluster *c)
{
	struct node *leader = begin(c);

	if (!leader)
		return;
	lost.votes = 3;
	lost.but_to = votes_follower(c, leader, 0);
	voting_wish(c, lost.but_to, HINT_GOAL_GONE);
	until_votes(c, leader->id, 3);
	stage_wait(c, 200 * NSEC_MSEC);
	node_crash(leader, true);
	lose_nothing();
	stage_expect(c, votes_next_leader(c, leader), "liveness: three of four elect a leader");
	end(c);
}
