/* One hint server: a vote of the catalog, the leader's duties when it leads, and a relay. Pure: raft by
 * raft_step(), log and snapshots through struct disk, the catalog in a struct kv.
 *
 * This is its interface to the program and the simulator. state.h lists the rooms inside. */
#pragma once

#include <jansson.h>

#include "common/base/env.h"
#include "common/disk/disk.h"
#include "common/kv/kv.h"
#include "common/stats/report.h"
#include "common/topology/hint_list.h"
#include "common/wire/msg.h"
#include "hint-server/catalog/catalog.h"
#include "hint-server/catalog/projects.h"

struct arena;
struct cluster_status;

#define HINT_VOTERS_MAX HINT_LIST_MAX

struct hint;
struct catalog;
struct trust;

struct hint_config {
	server_id_t server;
	uint64_t identity;             /* of its directory; 0: directories are not told apart (simulator) */
	uint64_t cluster;
	unsigned voters;               /* as configured: they count until the log records the members */
	struct {
		server_id_t id;
		char addr[64];
		bool vote;
		uint16_t site;         /* 0: it follows from the address */
	} voter[HINT_VOTERS_MAX];
	unsigned sites;                /* as configured: they seed the map */
	struct map_site site[SITES_MAX];
	nsec_t session_timeout;        /* T, default 5 s. These three are fixed at hint_format() */
	nsec_t margin;                 /* default T / 10 */
	nsec_t shared_timeout;         /* R, default 0.8 s */
	nsec_t election_timeout;       /* default 500 ms */
	nsec_t follow;                 /* until leadership follows the requests; default 10 s; NSEC_NEVER */
	nsec_t recover_after;          /* until files of an absent holder are recovered; default 10 min */
	nsec_t rebalance_after;        /* until files move to new core servers; default 10 min; NSEC_NEVER */
	uint64_t snapshot_entries;     /* log entries between snapshots; default 16384 */
	uint64_t reserve_bytes;        /* reserved in the file system for the catalog to grow; default 8 MiB */
	unsigned requests_max;         /* waiting at the same time; default 16384 */
	unsigned trash_entries_max;    /* default 100000 */
	unsigned holds_max;            /* shared leases of a session; default 393216 */
	uint64_t log_bytes;            /* of the voter's log file at least; default 64 MiB */
	uint8_t first_level;           /* for hint_format(); 0: the oldest, as on real servers (level.c) */
	char snapshot_dir[256];        /* "" : snapshots in memory (simulator) */
	void (*audit)(struct env *env, const char *line); /* writes to the audit log; may be NULL */
};

/* Formats the vote of a new cluster: every voter starts from the same first configuration. */
MUST_CHECK int hint_format(struct disk *disk, struct kv *kv, const struct hint_config *c);
/* Opens the catalog and starts to read the log: ERR_CORRUPT, ERR_VERSION, -ENOENT (not formatted),
 * -EIO; *why is a sentence. What is found wrong later shows as `failed` in hint_get_status(). */
MUST_CHECK int hint_new(struct hint **out, struct env *env, struct disk *disk, struct kv *kv,
                        const struct hint_config *c, const char **why);
void hint_free(struct hint *h);

/* Any message that arrives, for this server or to be passed on. */
void hint_recv(struct hint *h, const struct msg *m);
void hint_peer_up(struct hint *h, server_id_t peer);
void hint_peer_down(struct hint *h, server_id_t peer);
/* Whether a process that connects is the one that has its id, by what the catalog knows of directories
 * (duplicate_ids.c). If not GOOD, *why is a sentence; LATER: not decided yet, it may ask again. */
enum hint_greeting { HINT_GREETING_GOOD, HINT_GREETING_LATER, HINT_GREETING_REFUSED };
enum hint_greeting hint_greeting(struct hint *h, const struct msg_hello *hello, char *why, size_t size);
/* Certificates (admin/enrol.c): the program has the keys, and signs what the catalog records. */
struct catalog *hint_certs(struct hint *h); /* the catalog; NULL: it is not open yet, or its level is too low */
bool hint_has_vote(const struct hint *h, server_id_t id);
/* These act only on the leader. proven: the generation of the certificate that *m came with; 0: none. */
void hint_enrol(struct hint *h, const struct msg *m, uint32_t proven);
void hint_found_trust(struct hint *h, const struct trust *t); /* enters it into a catalog that never had one */
void hint_end_revoked(struct hint *h); /* ends the sessions of revoked servers, once they have lapsed */
/* A machine without a certificate shows a token (admin/join.c). The caller signs for one that is welcome. */
struct arena;
struct join_request;
struct join_answer hint_join(struct hint *h, struct arena *a, const struct join_request *r);
void hint_age_tokens(struct hint *h); /* to be called now and then */
/* True if this directory has the server's id. */
bool hint_owns(struct hint *h, server_id_t server, uint64_t identity);
/* A process was refused, since another one with its id is connected. */
void hint_rival(struct hint *h, const struct msg_hello *hello);
/* A process was refused, since its release does not know the cluster's level. */
void hint_too_old(struct hint *h, server_id_t server);
/* The hint servers to be connected to, if they have changed since *serial, which begins at 0. Version 0: they
 * are still those of the configuration. */
bool hint_servers_since(const struct hint *h, unsigned *serial, struct hint_list *out);
nsec_t hint_tick(struct hint *h, nsec_t now);
/* The server is to stop. False while it transfers its leadership, for three seconds at most: ask again. */
bool hint_retire(struct hint *h);

struct hint_status {
	bool leader;
	bool ready;                    /* ... and has applied all that earlier ones committed */
	server_id_t leader_id;         /* 0: unknown */
	uint64_t term, commit, applied;
	uint64_t stored;               /* committed, and durable in its own log */
	uint64_t durable;              /* applied, and durable in its catalog */
	unsigned voters, voters_heard;
	bool failed;                   /* its disk is out of service */
	bool damaged;                  /* ... and not for its release or configuration */
	bool renews;                   /* ... its files are corrupt, and the other voters can replace them: */
	bool log_damaged;              /* ... its log, or else its catalog */
	const char *finding;           /* of its last audit (node/audit.h); NULL: none */
	bool finding_shared;           /* ... and other voters have one, too */
	bool full;                     /* no room for the catalog to grow */
	bool unproven;                 /* its directory is new, so it does not vote yet (rejoin.h) */
	uint64_t sessions_expired;     /* by this process, */
	server_id_t expired_server;    /* ... and whose the last one was */
	uint64_t handed_over_term;     /* the last term in which it passed its leadership on by choice */
};
void hint_get_status(const struct hint *h, struct hint_status *out);
/* T and R as fixed when this cluster was formatted. */
void hint_get_times(const struct hint *h, nsec_t *session, nsec_t *shared);
const char *hint_why(const struct hint *h); /* a sentence, once `failed` */
void hint_audit_catalog(struct hint *h);     /* soon, since a copy of it has a finding */
/* True while a log write is under way: its memory is in use until it is answered. */
bool hint_disk_busy(const struct hint *h);
/* This server's copy of the catalog as of status.applied, valid between calls; for the simulator's checkers. */
struct catalog *hint_catalog(struct hint *h);

/* What a project's programs do. Totals count from when this server began to lead. */
struct project_activity {
	uint64_t ops, bytes;           /* reads and writes a second */
	uint64_t throttled_permille;   /* of the time, on the access server that is worst off */
	uint64_t ops_total, bytes_total, throttled_ms;
};
/* On the leader: the project with the next number, and what it does. */
bool hint_project_next(struct hint *h, project_t after, struct catalog_project *out,
                       struct project_activity *activity);

/* On the leader: takes the core server out of the map, and has its replicas moved elsewhere; or the reverse.
 * Done a moment after OK. NOT_LEADER, and what op_drain answers (catalog.h). */
MUST_CHECK enum status hint_drain(struct hint *h, server_id_t server, enum drain_word word);
MUST_CHECK enum status hint_drain_site(struct hint *h, uint16_t site, enum drain_word word);
/* As in struct catalog_policy. NOT_LEADER, EXISTS. */
MUST_CHECK enum status hint_set_policy(struct hint *h, bool go_on, uint16_t prefer);
MUST_CHECK enum status hint_set_copies(struct hint *h, uint8_t copies); /* from LEVEL_FOUR_COPIES on */
MUST_CHECK enum status hint_set_links(struct hint *h, enum site_links_policy links); /* from LEVEL_RELAYS on */
MUST_CHECK enum status hint_set_compression(struct hint *h, bool on); /* from LEVEL_COMPRESSION on */
/* From LEVEL_POLICY_TIMES on. 0 seconds: never, or off. */
MUST_CHECK enum status hint_set_policy_time(struct hint *h, enum policy_time which, uint32_t seconds);
/* From LEVEL_REBUILD on: no rebuild begins by itself for so long. 0 ends a pause. NOT_LEADER, EXISTS. */
MUST_CHECK enum status hint_pause_rebuilds(struct hint *h, uint32_t seconds);
/* Lets garbage be collected again after a restore. NOT_LEADER; EXISTS: none is open. */
MUST_CHECK enum status hint_end_restore(struct hint *h);
/* Starts or stops moving files to core servers that were added or have grown. EXISTS, NOT_LEADER. */
MUST_CHECK enum status hint_rebalance(struct hint *h, bool start);
/* Forgets an access server that was taken away, or a core server that is drained, until it comes back. BUSY:
 * it runs. NOT_EMPTY: not drained yet. NOT_LEADER, and what else op_forget answers. In any case processes
 * that were refused under that id may come again: *pardoned says if there were any. */
MUST_CHECK enum status hint_forget(struct hint *h, server_id_t server, bool *pardoned);
/* On the leader: raises the cluster's level to the newest that this server knows, a moment after OK. EXISTS:
 * it is there. NOT_PERMITTED: *culprit runs an older release. BUSY: it has not been heard. NOT_LEADER. */
MUST_CHECK enum status hint_raise_level(struct hint *h, server_id_t *culprit);
/* What one hint server is to become. */
struct vote_wish {
	server_id_t id;
	enum hint_goal goal;
	const char *addr;              /* of one that is no member yet; may be NULL */
};
enum vote_answer {
	VOTE_DONE,
	VOTE_UNDER_WAY,                /* it is in the log, and any leader goes on with it */
	VOTE_AGAIN,                    /* it is not in the log yet: repeat the order */
	VOTE_REFUSED,
	VOTE_NOT_LEADER,
};
#define VOTE_WHY_BYTES 320
/* Orders the wishes as one change of the votes (jobs/votes.c), and tells how far that is; `why` gets a sentence
 * on the refusal, or on what it waits for. May be repeated. An order that names a server of an unfinished
 * change replaces that; any other is refused meanwhile. `watch`: it was under way, and is not ordered anew. */
enum vote_answer hint_vote(struct hint *h, const struct vote_wish *wish, unsigned n, bool watch,
                           char why[VOTE_WHY_BYTES]);
void hint_stepdown(struct hint *h);         /* hands leadership to another voter, if there is one */
/* The last report of a server, which only the status uses. Valid until the caller returns. */
struct hint_report {
	const struct figures *figures;
	const struct report_details *details;
	bool recent;
};
/* find() returns false if that server has sent none. */
void hint_use_reports(struct hint *h, bool (*find)(void *ctx, server_id_t id, struct hint_report *out),
                      void *ctx);
#define HOST_BYTES 72
void hint_machine_of(const struct hint *h, server_id_t id, char out[HOST_BYTES]); /* as in the status, or "" */
/* A new object, as struct cluster_status declares it. Only the leader's is complete. */
json_t *hint_status_json(struct hint *h);
/* The same, cheap enough for every second: it looks at a few hundred files at most, and finds no paths for
 * them. It is `partial` if hint_status_json() might name a problem that this does not.
 * NULL unless this server leads and knows the state of all sessions. */
struct cluster_status *hint_brief_status(struct hint *h, struct arena *a);
/* On the leader: the operator's word that what is left of a file is all there is. Returns why that is refused,
 * or NULL if it is accepted a moment later. */
const char *hint_accept_loss(struct hint *h, uint64_t ino);
