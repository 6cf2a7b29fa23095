/* A repair or drain that makes no progress is a problem with its file and cause, until that is gone. */
#include <stdio.h>

#include "hint-server/quorum/hint.h"
#include "tests/sim/clients/deleters.h"
#include "tests/sim/clients/guests.h"
#include "tests/sim/scenarios/scenarios.h"

#define NAMED_WITHIN (60 * NSEC_SEC)
#define WHOLE_MAX (60 * NSEC_SEC)
#define NEARLY_NOTHING (1u << 20)
#define FILLER_UNITS (FILE_BYTES / PAGE_BYTES)

void shape_stalls(struct shape *s)
{
	shape_regain(s);
	s->sites = 4;
}

static json_t *status(struct cluster *c)
{
	struct node *leader = stage_leader(c);

	return leader ? hint_status_json(leader->hint) : json_object();
}

/* True if a problem's code begins so, and its text has these words. */
static bool is_named(struct cluster *c, const char *code, const char *words)
{
	json_t *s = status(c), *p;
	bool found = false;
	size_t i;

	json_array_foreach(json_object_get(s, "problems"), i, p) found |=
		strncmp(json_string_value(json_object_get(p, "code")), code, strlen(code)) == 0 &&
		strstr(json_string_value(json_object_get(p, "text")), words);
	if (found && strstr(words, "move"))
		stage_expect(
			c, !json_integer_value(json_object_get(json_object_get(s, "moves"), "bytes_a_second")),
			"a stalled move has no speed");
	json_decref(s);
	return found;
}

static void expect_named(struct cluster *c, const char *code, const char *words)
{
	const nsec_t until = c->w.now + NAMED_WITHIN;

	stage_wait(c, 10 * NSEC_SEC);
	stage_expect(c, !is_named(c, "stall-", ""), "a few failures are no stall");
	while (!is_named(c, code, words) && c->w.now < until && !c->w.failed)
		stage_wait(c, NSEC_SEC);
	for (unsigned i = 0; i < 15 && !c->w.failed; i++, stage_wait(c, NSEC_SEC))
		if (!is_named(c, code, words))
			world_fail(&c->w, "status does not have %s: %s", code, words);
}

static void expect_end(struct cluster *c)
{
	stage_expect(c, cluster_wait(c, WHOLE_MAX, guests_whole), "it goes on when the cause is gone");
	stage_wait(c, 15 * NSEC_SEC);
	stage_expect(c, !is_named(c, "stall-", ""), "and is no problem any more");
	stage_end(c);
}

/* With odd seeds the writer keeps the file. */
static struct client *begin(struct cluster *c)
{
	struct client *a, *b;

	stage_begin(c, 1, &a, 2, &b);
	stage_expect(c, stage_write(a, 1, 0, 16, true) == 0, "a write");
	stage_wait(c, NSEC_SEC);
	stage_expect(c, stage_close(a, 1) == 0 && stage_read(b, 1, 0, 1) == 0 && stage_open(a, 1) == 0,
	             "it is given back");
	if (c->shape.seed % 2)
		stage_expect(c, stage_write(a, 1, 16, 1, true) == 0, "a write to another block");
	return a;
}

static server_id_t replica(struct cluster *c, unsigned k)
{
	return cluster_core_id(c->hist.file[1].site[k], 0);
}

static void drain(struct cluster *c, server_id_t id)
{
	struct node *leader = stage_need_leader(c);

	c->shape.moves = true;
	stage_expect(c, hint_drain(leader->hint, id, DRAIN_CONFIRMED) == STATUS_OK, "a drain");
	node_after(leader);
}

void scenario_stall_page(struct cluster *c)
{
	struct client *a = begin(c);

	for (unsigned k = 0; k < SITES_WANTED; k++)
		stage_rot(c, replica(c, k), 1, 3);
	drain(c, replica(c, 2));
	expect_named(c, "stall-lost-page", "the move of /f1 ");
	stage_expect(c, stage_write(a, 1, 3, 1, true) == 0, "the page is written anew");
	expect_end(c);
}

static bool has_trash(struct cluster *c)
{
	return undeleter_set(c, 1000);
}

static bool recommends_purge(struct cluster *c)
{
	json_t *s = status(c), *warning;
	bool found = false;
	size_t i;

	json_array_foreach(json_object_get(s, "warnings"), i, warning)
		found |= strstr(json_string_value(warning), "/f1 is in the trash, and its move is stalled") &&
		         strstr(json_string_value(warning), "distcloud trash purge");
	json_decref(s);
	return found;
}

void scenario_stall_trash(struct cluster *c)
{
	struct client *a = begin(c);

	stage_expect(c, cluster_wait(c, STAGE_OP_MAX, has_trash), "the trash is on");
	for (struct client **cl = c->client; cl < c->client + c->clients; cl++)
		if ((*cl)->handle[1] && !(*cl)->dead)
			stage_expect(c, stage_close(*cl, 1) == 0, "a close");
	for (unsigned k = 0; k < SITES_WANTED; k++)
		stage_rot(c, replica(c, k), 1, 3);
	c->hist.file[1].gone = true;
	stage_expect(c, stage_unlink_file(a, 1) == 0, "it is deleted");
	drain(c, replica(c, 2));
	expect_named(c, "stall-lost-page", "the move of /f1 (in the trash)");
	stage_expect(c, recommends_purge(c), "the remedy is a purge");
	undeleter_order(c, 0, "trash-purge",
	                json_pack("{s:[I], s:I}", "ids", (json_int_t)c->hist.file[1].ino, "seen", INT64_MAX));
	expect_end(c);
}

void scenario_stall_down(struct cluster *c)
{
	char words[80];

	begin(c);
	const server_id_t down = replica(c, 1);

	stage_crash(c, down, true);
	stage_wait(c, 2 * c->shape.session_timeout);
	drain(c, replica(c, 2));
	snprintf(words, sizeof(words), "makes no progress: it needs core server %u", down);
	expect_named(c, "stall-unreached", words);
	stage_restart(c, down);
	expect_end(c);
}

/* A new disk takes no copies. It is drained, and the move does not wait for its repair. */
void scenario_stall_refused(struct cluster *c)
{
	char words[80];

	begin(c);
	const server_id_t bad = replica(c, 2);

	stage_drop(c, MSG_TYPE_install, 0, bad);
	stage_replace_disk(c, bad);
	snprintf(words, sizeof(words), "makes no progress: copies to core server %u", bad);
	expect_named(c, "stall-refused", words);
	drain(c, bad);
	expect_end(c);
}

/* The same failures, at a server that says that it is full. */
void scenario_stall_full(struct cluster *c)
{
	char words[80];

	begin(c);
	const server_id_t full = replica(c, 2);

	stage_drop(c, MSG_TYPE_install, 0, full);
	stage_replace_disk(c, full);
	core_fill(cluster_find(c, full), NEARLY_NOTHING);
	snprintf(words, sizeof(words), "makes no progress: core server %u", full);
	expect_named(c, "stall-no-space", words);
	core_unfill(cluster_find(c, full));
	stage_lift(c);
	expect_end(c);
}

/* A repair fails all the time, and a drain loses the space that it needs: the disk that is left is replaced
 * by a small one, which another file fills. With odd seeds the writer has been ordered to move its file by
 * then, and tells that the repair holds it up. */
void scenario_stall_no_place(struct cluster *c)
{
	struct client *a = begin(c);
	const server_id_t lagging = replica(c, 1), drained = replica(c, 2);
	const uint16_t *site = c->hist.file[1].site;
	struct node *spare = stage_core(c, 1u + 2 + 3 + 4 - site[0] - site[1] - site[2], 0);
	struct stage_rule *missed = stage_drop(c, MSG_TYPE_write, 0, lagging), *unasked;

	stage_drop(c, MSG_TYPE_install, 0, lagging);
	stage_expect(c, stage_write(a, 1, 0, 1, true) == 0, "a write that one replica misses");
	stage_wait(c, 3 * NSEC_SEC);
	missed->drop = false;
	unasked = stage_drop(c, MSG_TYPE_q_move, 0, 0);
	unasked->drop = c->shape.seed % 2 == 0;
	drain(c, drained);
	stage_wait(c, 3 * NSEC_SEC);
	stage_expect(c, stage_make(a) == 0, "another file");
	for (uint32_t unit = 0; unit < FILLER_UNITS; unit += 16)
		stage_expect(c, stage_write(a, c->hist.files - 1, unit, 16, true) == 0, "it is written");
	stage_wait(c, NSEC_SEC);
	stage_replace_disk(c, spare->id);
	core_fill(spare, FILLER_UNITS * PAGE_BYTES + PAGE_BYTES * 8);
	stage_wait(c, 15 * NSEC_SEC);
	unasked->drop = false;
	stage_wait(c, NAMED_WITHIN);
	for (unsigned i = 0; i < 15; i++, stage_wait(c, NSEC_SEC))
		stage_expect(c, is_named(c, "stall-no-place", "the move of /f1 ") &&
		                is_named(c, "stall-", "the repair of "), "status has both");
	core_unfill(spare);
	stage_lift(c);
	expect_end(c);
}
