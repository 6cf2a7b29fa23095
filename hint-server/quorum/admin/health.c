/* Problems of servers and of the links between them, and the sentence that sums up all problems. */
#include "hint-server/quorum/admin/health.h"

#include "common/base/mem.h"
#include "common/server/admin.h"
#include "hint-server/catalog/certs.h"
#include "hint-server/catalog/path.h"
#include "hint-server/quorum/admin/private.h"

#include <stdio.h>

#define WAIT_NAMED_MS 8000 /* so that status has it before a program has waited for 10 s */
#define TEXT_BYTES 1024
#define ENTRIES_LOOKED_AT 2000u

void health_add(json_t *problems, const struct problem *p, const char *fmt, ...)
{
	static const char *const about[] = {
		[ABOUT_VOTES] = "votes", [ABOUT_DATA] = "data", [ABOUT_ACCESS] = "access",
		[ABOUT_SPACE] = "space", [ABOUT_PLACEMENT] = "placement",
	};
	char text[TEXT_BYTES];
	json_t *o = json_object();
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	admin_put_text(o, "text", text);
	admin_put_text(o, "remedy", p->remedy);
	admin_put_text(o, "about", about[p->about]);
	admin_put(o, "server", p->server);
	admin_put(o, "peer", p->peer);
	admin_put(o, "ino", p->ino);
	admin_put_text(o, "site", p->site ? p->site : "");
	(void)json_array_append_new(problems, o);
}

#define REVOKED \
	"its certificate is revoked: run distcloud cert issue on its machine, and restart it; if it is gone " \
	"for good: "

static bool is_revoked(const struct hint *h, server_id_t id)
{
	struct catalog_cert cert;

	return h->started && catalog_cert(h->catalog, id, &cert) && cert_is_revoked(&cert);
}

/* --- hint servers --- */

static bool voter_is_there(const struct hint *h, server_id_t id)
{
	const struct hint_voter *v = voters_find(h, id);

	return v && hint_is_there(h, v);
}

static void judge_voter(const struct hint *h, const struct hint_voter *v, json_t *list)
{
	const server_id_t id = v->id;
	const server_id_t unreached = unreached_lasting(h, &v->unreached);
	const int stuck = (int)(hint_log_stuck(h, v) / NSEC_SEC);
	struct problem p = {ABOUT_VOTES, .server = id};
	uint64_t done, total;

	if (hint_is_foreign(h, v)) {
		p.remedy = "stop it, empty its directory, write [hint] sections for the other hint servers "
		           "into its configuration, and format it again";
		health_add(list, &p, "hint server %u was formatted as a cluster of its own", id);
	} else if (!hint_is_there(h, v)) {
		p.remedy = "start it and see its log, or mend the network to its site; if its disk is lost, "
		           "replace it; if it is gone for good: distcloud vote move, or distcloud vote remove";
		if (is_revoked(h, id))
			p.remedy = REVOKED "distcloud vote move, or distcloud vote remove";
		health_add(list, &p, "hint server %u is not heard", id);
	} else if (hint_is_new(h, v)) {
		p.remedy = v->vote && hint_list_votes(voter_members(h->voter)) == 2
		                   ? "one of two votes does not come back by itself: run distcloud vote add "
		                     "--no-vote with its id, then distcloud vote add"
		                   : "wait until it has the catalog";
		health_add(list, &p, "hint server %u has a new directory and no vote yet: replace no other one "
		           "meanwhile", id);
	} else if (reserve_full(h, v)) {
		p.remedy = "free space there, or raise catalog = in its configuration and restart it";
		health_add(list, &p, "hint server %u: no room for the catalog, its file system is full or the "
		           "catalog as large as it may be", id);
	} else if (stuck && h->leader->elected && snapshots_progress(h->snapshots, id, &done, &total)) {
		p.remedy = "wait; if the copy does not advance, check its disk";
		health_add(list, &p,
		           "hint server %u is getting a copy of the catalog, and its vote does not count",
		           id);
	} else if (stuck) {
		p.remedy = "check its disk and the kernel's log there; stop no other hint server meanwhile";
		health_add(list, &p,
		           "the log of hint server %u has lagged for %d s, and its vote does not count",
		           id, stuck);
	} else if (unreached && voter_is_there(h, unreached)) {
		p.peer = unreached;
		p.remedy = "open the hint servers' port between the two, in both directions";
		health_add(list, &p, "hint server %u cannot reach hint server %u", id, unreached);
	}
}

static void judge_voters(const struct hint *h, json_t *list)
{
	struct problem p = {ABOUT_VOTES, .server = h->config.server};

	if (h->node.failed) {
		p.remedy = "see its log, mend the cause and start it again";
		health_add(list, &p, "hint server %u is out of service: %s", p.server, h->node.why);
	}
	if (!h->leader->elected) {
		p.remedy = "ask the leader; if there is none, start the missing hint servers";
		health_add(list, &p, "hint server %u does not lead", p.server);
	}
	FOR_EACH_VOTER(h, v)
		judge_voter(h, v, list);
}

/* --- core and access servers --- */

static bool is_well(struct hint *h, const struct catalog_server *s)
{
	const struct sess *sess = sessions_of_server(h, s->id);

	return sess && health_serves(hint_server_state(h, s)) && !relay_lost(h, s->id) &&
	       evidence_alive(h, sess);
}

static unsigned cores_unwell(struct hint *h)
{
	struct catalog_server s = {0};
	unsigned n = 0;

	while (catalog_server_next(h->catalog, s.id, &s))
		n += s.kind == SERVER_CORE && s.flags & CATALOG_SERVER_MAPPED && !is_well(h, &s);
	return n;
}

/* A core server that nobody reaches because it is down is named for that. */
static void judge_links(struct hint *h, const struct sess *sess, json_t *list)
{
	const unsigned n = sess->stats.unreached_n;
	struct problem p = {ABOUT_DATA, .server = sess->server, .peer = unreached_lasting(h, &sess->unreached),
	                    .remedy = "open the core servers' ports to that machine, and check routes and NAT; "
	                              "its log has the details"};
	struct catalog_server core;
	char more[32] = "";

	if (!p.peer || !catalog_server(h->catalog, p.peer, &core))
		return;
	if (n > 1)
		snprintf(more, sizeof(more), " and %u more", n - 1);
	if (is_well(h, &core) || n > cores_unwell(h))
		health_add(list, &p, "access server %u cannot reach core server %u at %s%s", p.server, p.peer,
		           core.addr, more);
}

static void judge_wait(struct hint *h, const struct sess *sess, json_t *list)
{
	struct problem p = {ABOUT_ACCESS, .server = sess->server, .ino = sess->stats.wait_ino,
	                    .remedy = "mend the other problems first; distcloud why PATH says what keeps a "
	                              "file"};
	unsigned entries = ENTRIES_LOOKED_AT;
	char path[TEXT_BYTES / 2];

	if (sess->stats.wait_ms < WAIT_NAMED_MS)
		return;
	if (catalog_path_of(h->catalog, p.ino, path, sizeof(path), &entries) != 0)
		snprintf(path, sizeof(path), "inode %" PRIu64, p.ino);
	health_add(list, &p, "a program on access server %u has waited %u s for %s", p.server,
	           sess->stats.wait_ms / 1000, path);
}

/* A restore clears the ended sessions of access servers, and the boot of the core servers that take part. */
static bool has_to_rejoin(const struct hint *h, const struct catalog_server *s)
{
	if (!catalog_restored(h->catalog).server || s->session)
		return false;
	return s->kind == SERVER_ACCESS ? !s->ended[0] : !s->boot || s->flags & CATALOG_SERVER_ABSENT;
}

#define REJOIN "it has not changed over to the restored catalog: run distcloud catalog rejoin on its machine"

static const char *remedy_for(const struct hint *h, const struct catalog_server *s)
{
	if (!(s->flags & CATALOG_SERVER_DRAINED) && is_revoked(h, s->id))
		return s->kind == SERVER_ACCESS ? REVOKED "distcloud server forget"
		                                : REVOKED "distcloud server drain";
	if (has_to_rejoin(h, s) && !(s->flags & CATALOG_SERVER_REFUSED))
		return s->kind == SERVER_ACCESS ? REJOIN "; if that is lost: distcloud server forget"
		                                : REJOIN "; if that is lost, replace it";
	if (s->kind == SERVER_ACCESS)
		return "start it, or mend its network; if it is gone for good: distcloud server forget";
	if (s->flags & CATALOG_SERVER_REFUSED)
		return "its disk has lost data: empty its directory, format it and start it";
	if (s->flags & CATALOG_SERVER_DRAINED)
		return "it is being drained: wait until its files have moved, or start it";
	return "start it, or mend its network; if it is gone for good: distcloud server drain";
}

static void judge_server(struct hint *h, const struct catalog_server *s, json_t *list)
{
	const struct sess *sess = sessions_of_server(h, s->id);
	const char *state = hint_server_state(h, s), *kind = s->kind == SERVER_CORE ? "core" : "access";
	struct problem p = {s->kind == SERVER_CORE ? ABOUT_DATA : ABOUT_ACCESS, .server = s->id,
	                    .remedy = remedy_for(h, s)};

	if (strcmp(state, "drained") == 0)
		return;
	if (!health_serves(state)) {
		health_add(list, &p, "%s server %u is %s", kind, s->id, state);
	} else if (relay_lost(h, s->id)) {
		health_add(list, &p, "%s server %u lost its connection", kind, s->id);
	} else if (!evidence_alive(h, sess)) {
		p.remedy = "if it has just been restarted or replaced, wait; otherwise see its log";
		health_add(list, &p, "%s server %u is not heard", kind, s->id);
	} else if (PLANTED(HINT_BUG_HEALTH_DEAF)) {
		return;
	} else if (sess->stats.disk_ms * NSEC_MSEC >= DISK_HANGS_AFTER) {
		p.remedy = "check that disk and the kernel's log there; if it stays so, stop the server and "
		           "replace the disk";
		health_add(list, &p, "the disk of %s server %u has not answered for %u s", kind, s->id,
		           sess->stats.disk_ms / 1000);
	} else {
		judge_links(h, sess, list);
		judge_wait(h, sess, list);
	}
}

static void judge_refused(const struct hint *h, json_t *problems)
{
	const struct timeline *t = &h->sessions.timeline;

	for (unsigned i = 0; i < TIMELINE_REFUSED_MAX; i++) {
		const bool core = t->refused[i].kind == SERVER_CORE;
		struct problem p = {core ? ABOUT_DATA : ABOUT_ACCESS, .server = t->refused[i].server};

		if (!timeline_refuses(h, p.server))
			continue;
		p.remedy = core ? "put back the hint servers' latest directories, or restore the catalog as "
		                  "disaster.md says"
		                : "put back the hint servers' latest directories, or restart it";
		health_add(problems, &p, "%s server %u does not serve: %s", core ? "core" : "access", p.server,
		           status_text(t->refused[i].why));
	}
}

static void judge_servers(struct hint *h, json_t *list)
{
	struct catalog_server s = {0};

	while (catalog_server_next(h->catalog, s.id, &s))
		if ((s.kind == SERVER_CORE || s.kind == SERVER_ACCESS) && !timeline_refuses(h, s.id))
			judge_server(h, &s, list);
}

/* --- the sum --- */

static json_t *notices(const struct hint *h)
{
	json_t *list = json_array();
	char why[VOTE_WHY_BYTES], text[TEXT_BYTES];

	if (votes_wait(h, why)) {
		snprintf(text, sizeof(text), "the votes are changing: %s", why);
		json_array_append_new(list, admin_text(text));
	}
	if (catalog_level(h->catalog) < 26)
		json_array_append_new(list, json_string("until the upgrade is finished, servers do not report "
		                                        "hanging disks, blocked links or long waits"));
	return list;
}

static char *sum_up(const json_t *problems)
{
	char *text = NULL;
	json_t *p;
	size_t i;

	json_array_foreach(problems, i, p) {
		const char *what = json_string_value(json_object_get(p, "text"));
		char *old = text;

		text = old ? mem_printf("%s; %s", old, what) : mem_printf("degraded: %s", what);
		mem_free(old);
	}
	return text ? text : mem_printf("healthy");
}

void health_judge(struct hint *h, json_t *status, unsigned files_max)
{
	json_t *problems = json_array(), *noticed = notices(h);
	char *text;

	judge_voters(h, problems);
	if (h->started) {
		restored_judge(h, status, problems, files_max);
		judge_refused(h, problems);
		judge_servers(h, problems);
		health_judge_data(h, json_object_get(status, "files"), problems, files_max);
		safety_judge(h, status, problems, noticed);
	}
	text = sum_up(problems);
	admin_put_text(status, "health", text);
	mem_free(text);
	(void)json_object_set_new(status, "problems", problems);
	(void)json_object_set_new(status, "notices", noticed);
}
