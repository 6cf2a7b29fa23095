/* The administrator of deleters.h. */
#include "tests/sim/clients/deleters.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/base/mem.h"
#include "hint-server/catalog/trash.h"
#include "hint-server/quorum/hint.h"
#include "tests/sim/mixed/mixed.h"
#include "tests/sim/operators/restorer.h"

#define PATIENCE (60 * NSEC_SEC)
#define FOR_EACH_ITEM(all, i) for (struct item *i = (all)->item; i < (all)->item + (all)->items; i++)

static struct node *awake_leader(struct cluster *c)
{
	struct node *n = stage_leader(c);

	return n && n->paused_until <= c->w.now && !n->helds &&
	                       catalog_level(hint_catalog(n->hint)) >= LEVEL_TRASH
	               ? n
	               : NULL;
}

static struct span span_of(const char *text)
{
	return (struct span){(const uint8_t *)text, (uint32_t)strlen(text)};
}

void undeleter_order(struct cluster *c, project_t member_of, const char *verb, json_t *args)
{
	struct node *leader = awake_leader(c);
	char *text = json_dumps(args, JSON_COMPACT);
	struct msg m = {.type = MSG_TYPE_admin, .dst = SERVER_LEADER};

	m.admin = (struct msg_admin){.verb = span_of(verb), .json = span_of(text), .project = member_of};
	m.src = m.via = cluster_access_id(leader ? leader->site : 1);
	if (leader) {
		const unsigned before = leader->orders_logged + leader->orders_answered;

		world_trace(&c->w, "the operator orders %s %s", verb, text);
		node_recv(leader, &m);
		if (leader->orders_logged + leader->orders_answered == before && !hint_disk_failed(leader))
			world_fail(&c->w, "U4: %s is under way without a line in the audit log", verb);
		node_after(leader);
	}
	free(text);
	json_decref(args);
}

void undeleter_restore(struct cluster *c, uint64_t ino)
{
	undeleter_order(c, 0, "trash-restore", json_pack("{s:[I]}", "ids", (json_int_t)ino));
}

bool undeleter_set(struct cluster *c, uint32_t keep_s)
{
	struct node *leader = awake_leader(c);
	const bool is_so = leader && hint_set_policy_time(leader->hint, POLICY_TRASH, keep_s) == STATUS_EXISTS;

	if (leader)
		node_after(leader);
	return is_so;
}

void deleters_begin(struct cluster *c, uint64_t top)
{
	static const uint32_t times[] = {0, 1, 1, 2, 1000, 1000};
	struct deleters *all = c->deleters = mem_new(sizeof(*all));

	random_seed(&all->random, c->shape.seed ^ 0x7a54);
	all->top = top;
	all->keep_s = times[random_below(&all->random, ARRAY_LEN(times))];
}

void deleters_free(struct deleters *all)
{
	if (all && all->restorer)
		restorer_free(all->restorer);
	mem_free(all);
}

static void give_order(struct cluster *c, struct deleters *all)
{
	const unsigned first = (unsigned)random_below(&all->random, all->items);
	struct item *i = NULL;

	for (unsigned k = 0; k < all->items && !i; k++)
		if (all->item[(first + k) % all->items].state == ITEM_DELETED)
			i = &all->item[(first + k) % all->items];
	if (i && random_below(&all->random, 5) > 0) {
		undeleter_restore(c, i->ino);
	} else if (i) {
		i->purge_ordered = true;
		undeleter_order(
			c, 0, "trash-purge",
			json_pack("{s:[I], s:I}", "ids", (json_int_t)i->ino, "seen", (json_int_t)all->applied));
	}
}

void deleters_turn(struct cluster *c)
{
	struct deleters *all = c->deleters;

	check_trash_look(c);
	if (c->w.now < all->order_at || c->quiet)
		return;
	all->order_at = c->w.now + (nsec_t)random_below(&all->random, 300) * NSEC_MSEC;
	if (!all->kept_since && undeleter_set(c, all->keep_s))
		all->kept_since = c->w.now;
	if (all->items > 0)
		give_order(c, all);
}

/* --- the end --- */

static bool all_closed(struct cluster *c)
{
	check_trash_look(c);
	for (unsigned k = 0; k < c->clients; k++) {
		const struct client *cl = c->client[k];

		if (cl->kind == CLIENT_TRASH && !cl->dead && (cl->busy || deleter_has_file(cl)))
			return false;
	}
	return true;
}

/* A directory that no deleter has heard of may be gone from under an item. */
static bool all_restored(struct cluster *c)
{
	struct deleters *all = c->deleters;
	struct catalog_deleted d;
	bool done = true;

	check_trash_look(c);
	if (c->w.now < all->order_at || !awake_leader(c))
		return false;
	all->order_at = c->w.now + 300 * NSEC_MSEC;
	FOR_EACH_ITEM(all, i)
	{
		uint64_t dir;

		if (i->unjudged || !awake_leader(c) || !catalog_deleted(stage_catalog(c), i->ino, &d))
			continue;
		while (catalog_restore_plan(stage_catalog(c), &d, &dir) == STATUS_NOT_FOUND &&
		       catalog_deleted(stage_catalog(c), d.dir, &d))
			continue;
		undeleter_restore(c, d.ino);
		done = false;
	}
	return done;
}

static void on_read(struct client *cl)
{
	const struct deleter *job = &cl->c->deleters->of[cl->id];

	if (cl->rc == 0)
		check_trash_pages(cl, job->item, job->item->synced);
}

/* A site may still be without its session, or a disk without its file. */
static int read_all(struct client *cl, struct item *i)
{
	struct vol_req req = {.op = VOL_OPEN, .ino = i->ino, .flags = VOL_F_READ_ONLY};
	int rc = mixed_call(cl, (struct vol_req){.op = VOL_LOOKUP, .ino = i->dir, .name = span_of(i->name)});

	if (rc < 0 || i->synced == 0 || (rc = mixed_call(cl, req)) < 0)
		return rc;
	req = (struct vol_req){.op = VOL_READ,
	                       .ino = i->ino,
	                       .handle = cl->req.out_handle,
	                       .len = (uint64_t)i->synced * PAGE_BYTES};
	cl->c->deleters->of[cl->id].item = i;
	cl->req = req;
	client_submit(cl, on_read);
	node_after(cl->n);
	rc = stage_finish(cl, STAGE_OP_MAX);
	if (!cl->busy && !cl->dead)
		(void)mixed_call(cl, (struct vol_req){.op = VOL_CLOSE, .ino = i->ino, .handle = req.handle});
	return rc;
}

/* Faults that have begun may still end a mount or a session. */
static struct client *ready_client(struct cluster *c, struct client *cl, unsigned site)
{
	for (const nsec_t end = c->w.now + PATIENCE; c->w.now < end && !c->w.failed;
	     stage_wait(c, 50 * NSEC_MSEC))
		if (stage_access(c, site)->serving && session_valid(stage_access(c, site)->session) &&
		    awake_leader(c))
			break;
	stage_expect(c, stage_access(c, site)->serving && awake_leader(c),
	             "liveness: a mount and a leader serve");
	stage_stop_if_failed(c);
	return cl && !cl->dead && !cl->busy ? cl : stage_client(c, site);
}

static void verify(struct cluster *c, struct deleters *all)
{
	struct client *cl[2] = {0};

	FOR_EACH_ITEM(all, i)
	{
		const unsigned k = (unsigned)(i - all->item) % 2;
		int rc = -EIO;

		for (unsigned tries = 0; tries < 3 && rc < 0 && i->state == ITEM_NAMED && !i->unjudged;
		     tries++) {
			cl[k] = ready_client(c, cl[k], 1 + k);
			rc = read_all(cl[k], i);
			check_trash_look(c);
		}
		if (rc < 0 && i->state == ITEM_NAMED && !i->unjudged && (rc != -ENOENT || !i->doubted))
			world_fail(&c->w, "trash: %" PRIu64 " has its name, and reading it gives %d", i->ino,
			           rc);
	}
}

/* Also what no deleter has heard of: a snapshot among that would retain pages for ever. */
static bool delete_one(struct cluster *c, struct client *cl, uint64_t dir)
{
	struct catalog_entry e;
	struct catalog_inode i;
	char name[NAME_BYTES_MAX + 1];

	for (; catalog_entry_next(stage_catalog(c), dir, 0, &e); dir = e.ino) {
		snprintf(name, sizeof(name), "%.*s", (int)e.name.len, (const char *)e.name.p);
		if (!catalog_inode(stage_catalog(c), e.ino, &i) ||
		    (S_ISDIR(i.fields.mode) && i.fields.size > 0))
			continue;
		(void)mixed_call(cl, (struct vol_req){.op = S_ISDIR(i.fields.mode) ? VOL_RMDIR : VOL_UNLINK,
		                                      .ino = dir,
		                                      .name = span_of(name)});
		if (!cl->busy && !cl->dead)
			(void)mixed_call(cl, (struct vol_req){.op = VOL_SYNC, .ino = dir});
		return true;
	}
	return false;
}

static bool keeps_briefly(struct cluster *c)
{
	return undeleter_set(c, MIN(c->deleters->keep_s, 1u));
}

static bool is_empty(struct cluster *c)
{
	return awake_leader(c) && catalog_trash_sum(stage_catalog(c), 0).entries == 0;
}

bool deleters_finish(struct cluster *c)
{
	struct deleters *all = c->deleters;
	struct client *cl = NULL;
	unsigned turns = 0;

	if (!all)
		return true;
	if (!cluster_wait(c, PATIENCE, all_closed))
		world_fail(&c->w, "liveness: the deleters do not end");
	if (!c->w.failed && !cluster_wait(c, PATIENCE, all_restored))
		world_fail(&c->w, "liveness: what is in the trash cannot be restored");
	stage_stop_if_failed(c);
	verify(c, all);
	FOR_EACH_ITEM(all, i)
	i->unjudged = true;
	while (!c->w.failed && delete_one(c, cl = ready_client(c, cl, 1), all->top))
		stage_expect(c, ++turns < 10 * ITEMS_MAX, "liveness: the deleters' tree can be deleted");
	FOR_EACH_ITEM(all, i)
	{ /* a restore of the catalog may have put it into lost+found */
		struct catalog_inode now;

		cl = ready_client(c, cl, 1);
		if (i->type == S_IFREG && catalog_inode(stage_catalog(c), i->ino, &now) && now.fields.nlink > 0)
			(void)mixed_call(
				cl,
				(struct vol_req){.op = VOL_UNLINK, .ino = i->dir, .name = span_of(i->name)});
	}
	if (!c->w.failed && (!cluster_wait(c, PATIENCE, keeps_briefly) || !cluster_wait(c, PATIENCE, is_empty)))
		world_fail(&c->w, "P8: the trash keeps files beyond their time");
	return !c->w.failed;
}
