/* The cluster's status, as the leader makes it and as `distcloud` judges it. codec.h turns it into JSON on its
 * way from one program to another. Pure.
 *
 * Each struct comes from a list of X(type, member, key in JSON). `has` says which members are known: an earlier
 * release sends fewer. The others are 0 or "". `other` has the parts without a member, and the JSON that it was
 * read from, so that the keys and names of a later release pass through. A status owns its entries and
 * texts. */
#pragma once

#include "common/admin/schema.h"
#include "common/admin/status/names.h"
#include "common/admin/status/table.h"

/* --- names --- */

/* What a problem endangers. `distcloud server ok-to-stop` goes by it, also that of earlier releases. */
enum problem_about {
	ABOUT_NOTHING, /* it never stands in "problems" */
	ABOUT_VOTES,   /* the vote of that hint server does not count */
	ABOUT_DATA,    /* some replicas cannot be used */
	ABOUT_ACCESS,  /* programs on one access server */
	ABOUT_SERVER,  /* one of these three, by the kind of the server */
	ABOUT_SPACE,
	ABOUT_PLACEMENT, /* it lasts until somebody adds servers or moves files */
	ABOUT_PROJECT,   /* in the status that a project's member gets */
};

enum problem_code {
	PROBLEM_UNKNOWN, /* one of a later release */
#define X(name, code, severity, about, text, remedy) PROBLEM_##name,
	PROBLEMS(X)
#undef X
};

/* --- entries --- */

#define STATUS_IDS_MAX 32

struct server_ids {
	unsigned n;
	server_id_t at[STATUS_IDS_MAX];
};

#define STATUS_TYPE_ID server_id_t
#define STATUS_TYPE_IDS struct server_ids
#define STATUS_TYPE_NUMBER uint64_t
#define STATUS_TYPE_FLAG bool
#define STATUS_TYPE_EXISTS bool /* whether there is such a key; it is never written */
#define STATUS_TYPE_TEXT const char *
#define STATUS_TYPE_KIND enum server_kind /* 0: one of a later release */
#define STATUS_TYPE_STATE enum server_state
#define STATUS_TYPE_GOAL enum hint_goal
#define STATUS_TYPE_CODE enum problem_code
#define STATUS_TYPE_SEVERITY enum severity /* one of a later release counts as an error */
#define STATUS_TYPE_ABOUT enum problem_about
#define STATUS_TYPE_CERT enum cert_state
#define STATUS_TYPE_ALONE enum alone_policy

/* clang-format off */
#define STATUS_MEMBER(type, member, key) STATUS_TYPE_##type member;
#define STATUS_PRESENCE(type, member, key) bool member;
#define STATUS_MEMBERS(FIELDS) \
	FIELDS(STATUS_MEMBER) \
	struct { \
		FIELDS(STATUS_PRESENCE) \
	} has; \
	json_t *other

#define STATUS_SET(entry, member, value) ((entry)->has.member = true, (entry)->member = (value))

#define SERVER_FIELDS(X) \
	X(ID, id, "id") \
	X(KIND, kind, "kind") \
	X(STATE, state, "state") \
	X(TEXT, site, "site") \
	X(TEXT, addr, "addr") \
	X(TEXT, host, "host") /* its machine, or "" */ \
	/* not of hint servers: */ \
	X(TEXT, machine, "machine") \
	X(NUMBER, session, "session") \
	X(NUMBER, total, "total") /* 0 until the leader has heard it */ \
	X(NUMBER, free, "free") \
	X(NUMBER, stale_blocks, "stale_blocks") \
	X(NUMBER, dirty_bytes, "dirty_bytes") \
	/* what it says of itself: */ \
	X(TEXT, version, "version") \
	X(TEXT, commit, "commit") \
	X(NUMBER, level_known, "level_known") \
	X(FLAG, old_program, "old_program") \
	X(NUMBER, up_seconds, "up_seconds") \
	X(TEXT, site_configured, "site_configured") \
	X(IDS, unreached_hints, "unreached_hints") \
	X(FLAG, http_any_name, "http_any_name") \
	X(EXISTS, keeper, "keeper") \
	X(NUMBER, crashes, "keeper.crashes") \
	X(NUMBER, crashed_ms_ago, "keeper.crashed_ms_ago") \
	X(FLAG, runs_previous, "keeper.runs_previous")

struct status_server {
	STATUS_MEMBERS(SERVER_FIELDS);
	bool rebuilding; /* its disk is new, and lacks replicas; see status_take_rebuilding() */
};

#define VOTE_FIELDS(X) \
	X(ID, id, "id") \
	X(TEXT, addr, "addr") \
	X(TEXT, site, "site") \
	X(FLAG, vote, "vote") \
	X(GOAL, goal, "goal") \
	X(FLAG, heard, "heard") \
	X(FLAG, full, "full") \
	X(FLAG, is_new, "new") /* its directory is, and it does not vote yet */ \
	X(FLAG, lags, "lags") \
	X(NUMBER, log, "log") \
	X(NUMBER, copy_done, "copy.done")   /* bytes of the catalog that it has got, if it needs a copy */ \
	X(NUMBER, copy_total, "copy.total") /* 0 while the copy is made */

struct status_vote {
	STATUS_MEMBERS(VOTE_FIELDS);
};

#define PROBLEM_FIELDS(X) \
	X(CODE, code, "code") \
	X(SEVERITY, severity, "severity") \
	X(TEXT, text, "text") \
	X(TEXT, remedy, "remedy") \
	X(TEXT, culprit, "culprit") \
	X(ID, server, "server") \
	X(FLAG, drill, "drill") /* a drill has caused it */ \
	/* not in `checks`: */ \
	X(ABOUT, about, "about") \
	X(TEXT, host, "host") \
	X(ID, peer, "peer") \
	X(NUMBER, ino, "ino") \
	X(TEXT, site, "site") /* files depend on this site alone */

struct status_problem {
	STATUS_MEMBERS(PROBLEM_FIELDS);
};

/* Core servers that confirm commits by intent logs, and the number of their files. */
#define HOME_FIELDS(X) \
	X(IDS, servers, "servers") \
	X(NUMBER, in_use, "in_use") /* their writer is heard */ \
	X(NUMBER, unrecovered, "unrecovered") \
	X(TEXT, path, "path") /* of one group */

struct status_home {
	STATUS_MEMBERS(HOME_FIELDS);
};

/* A certificate in the catalog, beside what is known of its server. */
#define CERT_FIELDS(X) \
	X(ID, id, "id") \
	X(TEXT, kind, "kind") \
	X(CERT, state, "state") \
	X(NUMBER, generation, "generation") \
	X(EXISTS, in_status, "server") \
	X(STATE, server, "server") \
	X(FLAG, vote, "vote") \
	X(EXISTS, answers, "tls") \
	/* what the server says of its keys: */ \
	X(NUMBER, generation_in_use, "tls.generation") \
	X(NUMBER, stored_version, "tls.stored_version") /* of the trust */ \
	X(NUMBER, clear, "tls.clear")                   /* connections */ \
	X(NUMBER, outdated, "tls.outdated")             /* those with an earlier certificate */ \
	X(FLAG, ca_key, "tls.ca_key") \
	X(TEXT, failure, "tls.failure")

struct status_cert {
	STATUS_MEMBERS(CERT_FIELDS);
};

/* What depends on one site. */
struct status_site {
	const char *name;
	uint64_t files_alone;
	const char *narrow_project; /* one that uses it, and has fewer sites than other files; or "" */
};

/* --- lists --- */

/* These lists are on the heap: mem_free() `at`. If that is NULL, the status has no such list. */
DEFINE_LIST(server_list, struct status_server);
DEFINE_LIST(vote_list, const struct status_vote);
DEFINE_LIST(problem_list, struct status_problem);
DEFINE_LIST(home_list, struct status_home);
DEFINE_LIST(cert_list, struct status_cert);
DEFINE_LIST(site_list, struct status_site);

void *list_grown(void *at, size_t n); /* with NULL behind its n items, and room for one more */
#define LIST_BEGIN(list) ((list)->at = list_grown((list)->at, (list)->n))
#define LIST_ADD(list, item) (LIST_BEGIN(list), (list)->at[(list)->n] = (item), (list)->n++)

/* --- the whole --- */

#define CLUSTER_FIELDS(X) \
	X(TEXT, health, "health") /* "healthy", or "degraded: " and the texts */ \
	X(ID, leader, "leader") \
	X(NUMBER, term, "term") \
	X(NUMBER, commit, "commit") \
	X(NUMBER, level, "level") \
	X(NUMBER, margin, "margin") /* how many more voters may fail */ \
	X(NUMBER, catalog_used, "catalog.used") \
	X(NUMBER, catalog_bytes, "catalog.total") \
	X(NUMBER, space_bytes, "space.total") /* for files with all their copies, as df says it */ \
	X(NUMBER, space_free, "space.free") \
	X(NUMBER, files, "files.total") \
	X(NUMBER, inodes, "files.inodes") /* of all types, with the root */ \
	X(NUMBER, files_stale, "files.stale") \
	X(NUMBER, files_unclean, "files.unclean") \
	X(NUMBER, files_lost, "files.lost") \
	X(NUMBER, files_alone, "files.alone") \
	X(NUMBER, files_growing, "files.growing") \
	X(NUMBER, files_crowded, "files.crowded") \
	X(FLAG, partial, "files.partial") /* files that were not looked at may have further problems */ \
	X(NUMBER, files_to_move, "moves.files_left") \
	X(NUMBER, files_stuck, "moves.files_stuck") \
	X(FLAG, moves_counted, "moves.counted") \
	X(TEXT, safety, "safety.text") \
	X(NUMBER, copies, "safety.copies") \
	X(NUMBER, machines, "safety.machines") \
	X(NUMBER, sites, "safety.sites") \
	X(ALONE, alone_policy, "safety.policy.alone") \
	X(TEXT, verdict, "safety.policy.verdict") \
	X(NUMBER, local_groups, "durability.groups") \
	X(NUMBER, local_waiting, "durability.waiting_files") \
	X(NUMBER, local_behind_ms, "durability.behind_ms") \
	X(NUMBER, trash_keep_s, "trash.keep_s") /* 0: it is off */ \
	X(NUMBER, trash_entries, "trash.entries") \
	X(NUMBER, trash_bytes, "trash.bytes") \
	X(EXISTS, drill_scheduled, "drill.schedule") \
	X(EXISTS, drill_running, "drill.running") \
	X(NUMBER, drill_passed_ms, "drill.passed.time_ms") \
	X(NUMBER, drill_stall_ms, "drill.passed.stall_ms") \
	X(NUMBER, drill_recovery_ms, "drill.passed.recovery_ms")
/* clang-format on */

struct cluster_status {
	STATUS_MEMBERS(CLUSTER_FIELDS);
	bool healthy;
	struct server_list servers;
	struct vote_list votes;
	struct problem_list checks; /* all problems, warnings and notices, as people see them */
	/* Those that make the cluster unhealthy. There is one for each server that is down, also where `checks`
	 * has one for its machine. */
	struct problem_list problems;
	struct text_list warnings, notices; /* the others, each as one sentence */
	struct home_list homes;
	struct site_list site_risks; /* only in a status that was read; see status_site() */
	struct status_part *parts;
	char *own_health; /* the memory of `health`, which grows with each problem */
};

struct cluster_status *status_new(void);
void status_free(struct cluster_status *status); /* NULL: nothing */
/* A copy in UTF-8, which lives as long as the status. */
const char *status_keep(struct cluster_status *status, const char *text);
#define STATUS_SET_TEXT(status, entry, member, text) STATUS_SET(entry, member, status_keep(status, text))

/* These return an empty entry. A problem is in no list yet. */
struct status_server *status_add_server(struct cluster_status *status);
struct status_vote *status_add_vote(struct cluster_status *status);
struct status_problem *status_new_problem(struct cluster_status *status);
struct status_home *status_add_home(struct cluster_status *status);
struct status_site *status_add_site(struct cluster_status *status, const char *name); /* or the one it has */

/* NULL: there is none. `status` may be NULL. */
struct status_server *servers_find(const struct server_list *list, uint64_t id);
struct status_server *status_find(const struct cluster_status *status, uint64_t id);
const struct status_vote *status_find_vote(const struct cluster_status *status, uint64_t id);
/* The same with an empty entry instead of NULL. */
const struct status_server *status_lookup(const struct cluster_status *status, uint64_t id);
const struct status_site *status_site(const struct cluster_status *status, const char *name);
/* A list of that server alone, or an empty one. */
struct server_list status_only(const struct cluster_status *status, uint64_t id);

bool ids_have(const struct server_ids *ids, uint64_t id);
void certs_free(struct cert_list *certs); /* with its items */

/* --- the meanings of "up", from the narrowest; none holds for an unknown state --- */

/* It is heard, and new replicas may go to it. */
static inline bool state_is_in_service(enum server_state state)
{
	return state == SERVER_UP;
}

/* The leader hears it, and counts on it. */
static inline bool state_is_heard(enum server_state state)
{
	return state_is_in_service(state) || state == SERVER_DRAINING;
}

/* Its process can be asked. Only its size tells that of a drained server. `s` may be NULL. */
static inline bool server_runs(const struct status_server *s)
{
	return s && (state_is_heard(s->state) || (s->state == SERVER_DRAINED && s->total > 0));
}

/* Nobody waits for it: it is heard, or has nothing left. */
static inline bool state_is_not_missed(enum server_state state)
{
	return state_is_heard(state) || state == SERVER_DRAINED;
}

/* A core server that may have replicas, whether it runs or not. */
static inline bool server_has_data(const struct status_server *s)
{
	return s->kind == SERVER_CORE && s->state != SERVER_DRAINED;
}

/* A leader of 0.2.0 knows only the machines of core servers. */
static inline const char *server_host(const struct status_server *s)
{
	return s->has.host ? s->host : s->machine;
}
