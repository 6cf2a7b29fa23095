/* Drawn sequences of metadata calls, most of which site 1 answers before the catalog knows of them. The
 * result has to be that of a local file system, and what was synced survives the loss of the server or of its
 * session. */

#include "common/base/mem.h"
#include "tests/sim/clients/client_tree.h"
#include "tests/sim/scenarios/scenarios.h"
#include "tests/support/chance.h"

#define ROUNDS 3
#define CALLS 80 /* in a round, at most */
static_assert(ROUNDS * CALLS * TREE_STEPS_MAX < TREE_CALLS, "the model keeps the tree after each");

void shape_metadata(struct shape *s)
{
	shape_creates(s);
	s->wan_ms_max = 20;
}

/* The cache ends with the shared leases, while the session and the queue go on. */
static void cut_off_briefly(struct cluster *c)
{
	stage_cut_hints(c, cluster_access_id(1), true);
	stage_wait(c, 3 * NSEC_SEC / 2);
	stage_cut_hints(c, cluster_access_id(1), false);
}

/* `elsewhere`: chance of 1000 that site 2 makes a call. */
static void make_calls(struct tree_user *u, struct client *a, struct client *b, unsigned elsewhere)
{
	for (uint64_t n = CALLS - random_below(&u->random, CALLS / 2); n > 0 && !u->c->w.failed; n--) {
		u->cl = random_chance(&u->random, elsewhere) ? b : a;
		tree_user_call(u);
		if (random_chance(&u->random, 30) && u->cl == a && u->tree.now.attr[u->last].links > 0) {
			const int rc = tree_user_sync(u, u->last);

			stage_expect(u->c, rc == 0 || rc == -EINVAL, "fsync");
		}
		if (random_chance(&u->random, 3))
			cut_off_briefly(u->c);
	}
	u->cl = a;
}

static void end_with_crash(struct tree_user *u, struct client *b)
{
	if (u->tree.now.attr[u->last].links > 0)
		(void)tree_user_sync(u, u->last);
	stage_crash(u->c, cluster_access_id(1), false);
	u->cl = b;
	tree_user_compare(u, TREE_LOST_UNSYNCED);
	stage_restart(u->c, cluster_access_id(1));
}

/* Site 2 takes what site 1 held. An fsync there that succeeds afterwards must not hide what is gone. */
static void end_with_partition(struct tree_user *u, struct client *a, struct client *b)
{
	stage_cut_hints(u->c, cluster_access_id(1), true);
	u->cl = b;
	tree_user_compare(u, TREE_LOST_UNSYNCED);
	stage_cut_hints(u->c, cluster_access_id(1), false);
	u->cl = a;
	for (unsigned inode = TREE_TOP; inode < u->tree.inodes; inode++)
		if (u->tree.now.attr[inode].links > 0)
			(void)tree_user_sync(u, inode);
	u->cl = b;
	tree_user_compare(u, TREE_LOST_DATA);
}

void scenario_metadata(struct cluster *c)
{
	static const unsigned elsewhere[] = {0, 0, 0, 30, 1000};
	struct client *a, *b;
	struct tree_user *u;

	a = stage_start_at(c, 1);
	b = stage_client(c, 2);
	u = tree_user_new(a, c->shape.seed);
	for (unsigned round = 1; round < ROUNDS; round++) {
		make_calls(u, a, b, elsewhere[random_below(&u->random, ARRAY_LEN(elsewhere))]);
		u->cl = random_chance(&u->random, 700) ? b : a;
		tree_user_compare(u, TREE_LOST_NOTHING);
	}
	make_calls(u, a, b, 0);
	if (c->shape.seed % 2)
		end_with_crash(u, b);
	else
		end_with_partition(u, a, b);
	mem_free(u);
	stage_end(c);
}
