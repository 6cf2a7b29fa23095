#include "tests/sim/scenarios/replicas/unattended.h"

#define LOOK_EVERY (50 * NSEC_MSEC)
#define WRITE_EVERY (700 * NSEC_MSEC)
#define AWAIT_MAX (60 * NSEC_SEC)

static void nothing(struct client *cl UNUSED)
{
}

/* A guest whose host has rebooted starts again there. */
static void guest_step(struct unattended *u, uint32_t file)
{
	struct cluster *c = u->c;
	const uint32_t units = FILE_BYTES / c->hist.file[file].unit_bytes;
	struct node *host = stage_access(c, 1 + file);
	struct client *cl = u->guest[file];

	if (!host->alive)
		return;
	if (!cl || cl->dead)
		cl = u->guest[file] = client_new(c, host, CLIENT_SCRIPT);
	if (cl->busy)
		return;
	if (!cl->handle[file])
		client_open(cl, file, nothing);
	else if (cl->rc < 0)
		client_close(cl, file, nothing);
	else
		client_write(cl, file, (uint32_t)random_below(&c->w.stream[STREAM_OPERATOR], units), 1, true,
		             nothing);
	node_after(cl->n);
}

void unattended_pass(struct unattended *u, nsec_t time)
{
	struct cluster *c = u->c;

	for (const nsec_t until = c->w.now + time; c->w.now < until; stage_stop_if_failed(c)) {
		if (u->guests && c->w.now >= u->write_at) {
			u->write_at = c->w.now + WRITE_EVERY;
			for (uint32_t file = 0; file < GUESTS; file++)
				guest_step(u, file);
		}
		stage_wait(c, LOOK_EVERY);
		check_rebuilds(&u->check);
	}
}

struct node *unattended_leader(struct unattended *u)
{
	for (const nsec_t until = u->c->w.now + AWAIT_MAX;; unattended_pass(u, LOOK_EVERY)) {
		struct node *leader = stage_leader(u->c);
		LOCAL_ARENA(a);
		struct cluster_status *status = leader ? hint_brief_status(leader->hint, &a) : NULL;
		const bool ready = status != NULL;

		if (ready)
			return leader;
		must(u->c, u->c->w.now < until, "a leader");
	}
}

void unattended_change_leader(struct unattended *u)
{
	stage_reboot(u->c, unattended_leader(u)->id, true);
}

void unattended_policy(struct unattended *u, enum policy_time which, uint32_t seconds)
{
	for (enum status s = STATUS_OK; s != STATUS_EXISTS; unattended_pass(u, 4 * LOOK_EVERY)) {
		struct node *leader = unattended_leader(u);

		s = hint_set_policy_time(leader->hint, which, seconds);
		node_after(leader);
	}
}

void unattended_begin(struct unattended *u, struct cluster *c)
{
	*u = (struct unattended){.c = c, .check = {.c = c}};
	c->quiet = true; /* mounts that restart get no clients */
	unattended_policy(u, POLICY_REBUILD_AFTER, AFTER_S);
	unattended_pass(u, NSEC_SEC);
}

void unattended_await(struct unattended *u, server_id_t core, unsigned mask, unsigned flags, const char *what)
{
	struct cluster *c = u->c;

	for (const nsec_t until = c->w.now + AWAIT_MAX;; unattended_pass(u, LOOK_EVERY)) {
		if (stage_leader(c) && (rebuilds_flags(c, core) & mask) == flags)
			return;
		if (c->w.now >= until)
			world_fail(&c->w, "liveness: core server %u %s: %s", core, what, health_problem(c, ""));
	}
}

void unattended_says(struct unattended *u, enum problem_code code, server_id_t core, const char *words)
{
	LOCAL_ARENA(a);
	struct cluster_status *status = hint_brief_status(unattended_leader(u)->hint, &a);
	const char *other = "nothing of it";
	bool found = false;

	FOR_EACH_IN(p, &status->checks) {
		found |= p->code == code && (!core || p->server == core) && strstr(p->text, words);
		other = strstr(p->text, "rebuilt") ? p->text : other;
	}
	if (!found)
		world_fail(&u->c->w, "rebuild: the status does not say \"%s\", but %s", words, other);
	stage_stop_if_failed(u->c);
}

void unattended_refuses(struct unattended *u, enum problem_code code, const char *words)
{
	const unsigned begun = u->check.begun;

	unattended_pass(u, TOO_LONG);
	if (u->check.begun > begun)
		world_fail(&u->c->w, "rebuild: one has begun, and the status should say \"%s\"", words);
	unattended_says(u, code, 0, words);
}

void unattended_rebuilds(struct unattended *u, server_id_t core)
{
	unattended_await(u, core, CATALOG_SERVER_REBUILT, CATALOG_SERVER_REBUILT, "is not rebuilt");
	unattended_says(u, PROBLEM_REBUILT, core, "is dead");
}

void unattended_takes_back(struct unattended *u, server_id_t core)
{
	if (!cluster_find(u->c, core)->alive)
		stage_restart(u->c, core);
	unattended_await(u, core, CATALOG_SERVER_MAPPED, CATALOG_SERVER_MAPPED, "is not used again");
	unattended_pass(u, 3 * NSEC_SEC);
}
