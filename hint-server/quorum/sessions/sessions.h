/* Which core and access servers are alive, and whether a process is the server that it claims to be.
 *
 * Owns h->sessions, h->leader->sessions and struct sess. Calls node/. It knows nothing of leases: the callers
 * of sess_gone() and sess_renew() tell leases/ as well. A session ends only through the log, so a struct sess
 * stays valid until the next entry is applied or the term ends. On a follower there are no sessions. */
#pragma once

#include "hint-server/quorum/node/node.h"

#define SILENT_AFTER (500 * NSEC_MSEC) /* more than two heartbeats */
#define FULL_BYTES ((uint64_t)1 << 20) /* a core server with less free space is full */
#define DUPLICATES_MAX 8
#define TIMELINE_REFUSED_MAX 64

/* A session as the leader sees it: volatile. */
struct sess {
	UT_hash_handle hh;
	session_id_t id;
	server_id_t server;
	uint8_t kind;
	uint8_t knows;                  /* the newest level that its server speaks; 0: not heard yet */
	project_t project;              /* the only one that it sees; 0: all */
	bool ending;                    /* its end is proposed, so it is not answered any more */
	bool was_full;                  /* its disk has had no space for moves since all files last lay right */
	nsec_t since;                   /* since when this leader knows it */
	nsec_t heard_at;                /* its last heartbeat or its opening; 0: not by this leader */
	struct unreached unreached;
	nsec_t deadline;                /* it expires then */
	struct msg_heartbeat stats;
	nsec_t clock_ahead;             /* its clock compared with ours, when last heard */
};

/* A heartbeat as it arrived. */
struct beat {
	struct msg_heartbeat hb;
	nsec_t arrived, clock_ahead;
	uint8_t knows;
};

/* A process that came with the id of a server that another one has. */
struct duplicate {
	server_id_t server;       /* the id it came with; 0: unused */
	uint64_t identity;        /* of its directory */
	nsec_t since, at;         /* when it first came, and when it was last seen */
	uint64_t boot;            /* one of the processes that have greeted with this directory, */
	nsec_t boot_since;        /* ... and when it first did */
	nsec_t insisted;          /* when such a process last came again after a while; 0: never */
	uint64_t nonce;           /* of the newest heartbeat of the real server */
	unsigned beats;           /* heartbeats that came so much later that they prove that it is alive */
	bool decided;
	bool successor;           /* it came with a new directory, which may be the known one by now */
	bool replaced;            /* a core server on an earlier disk; no other disk has come since */
	char addr[ADDR_TEXT_MAX]; /* the address of the newcomer */
};

struct timeline {
	bool continued; /* this process has seen the log grow under a running leader */
	nsec_t core_refused_until;
	struct {        /* for the status */
		server_id_t server;
		uint8_t kind;
		enum status why;
		nsec_t at;
	} refused[TIMELINE_REFUSED_MAX];
};

struct sessions_state {
	uint64_t expired;               /* sessions that this server has expired as the leader, */
	server_id_t expired_server;     /* ... and whose the last one was */
	struct duplicate duplicates[DUPLICATES_MAX];
	struct timeline timeline;
};

struct sessions_term {
	struct sess *table;
	struct positions {              /* disk_positions.c */
		struct disk_position *table;
		bool due, logging;
		nsec_t next;
	} positions;
	struct absent *absent;          /* sessions that ended under this leader */
	struct followed {               /* reclaim_grace.c: the last answer, and when it was found */
		session_id_t ended, now;
		uint64_t applied;
		bool found;
	} followed;
	nsec_t duplicates_due;          /* the next work of duplicates_tick() */
	nsec_t machines_due;            /* ... and of machines_tick() */
};

/* --- sessions.c --- */
struct sess *sess_find(struct hint *h, session_id_t id);
project_t sess_project(struct hint *h, session_id_t id);
const struct sess *sessions_of_server(const struct hint *h, server_id_t server);
bool sess_lapsed(const struct hint *h, const struct sess *s); /* expired; a heartbeat may still revive it */
struct sess *sess_add(struct hint *h, session_id_t id, server_id_t server, uint8_t kind);
void sess_heard(struct hint *h, struct sess *s, const struct beat *b); /* takes what the heartbeat reports */
void sess_renew(struct hint *h, struct sess *s, nsec_t arrived);       /* the heartbeat is answered */
void sess_end(struct hint *h, struct sess *s);           /* proposes the session's end, once */
void sess_gone(struct hint *h, session_id_t id);         /* ... which has been applied */
void sessions_load(struct hint *h);                      /* takes them from the catalog, each with a full T */
void sessions_shift(struct hint *h, nsec_t late);        /* this server slept for so long */
void sessions_drop(struct hint *h);                      /* the term ends */

/* --- duplicate_ids.c --- */
/* A heartbeat came from the server that has the id. */
void duplicates_heard(struct hint *h, const struct sess *s, uint64_t nonce, nsec_t arrived);
/* A process came with another directory than the registered one, whose server may still be alive. */
void duplicates_add(struct hint *h, server_id_t server, uint64_t identity, struct span addr);
void duplicates_forget(struct hint *h, server_id_t server);
/* True if that core server was last seen with a disk that has been replaced. */
bool duplicates_on_replaced_disk(const struct hint *h, server_id_t server);
void duplicates_shift(struct hint *h, nsec_t late);
nsec_t duplicates_tick(struct hint *h, nsec_t now);
void duplicates_warn(struct hint *h, struct cluster_status *status);

/* --- disk_positions.c: the catalog remembers what core servers' heartbeats reported of their disks --- */
/* A core server's heartbeat came. False while the catalog does not remember yet what it reports. */
bool positions_note(struct hint *h, const struct catalog_session *c, const struct beat *b);
void positions_log(struct hint *h);                      /* proposes values that rose, from time to time */
void positions_logged(struct hint *h);                   /* ... and they were applied */
/* True if this registration of a core server reports less than its heartbeats did. */
bool positions_went_back(struct hint *h, const struct msg_op_session *op);
bool positions_refuse(struct hint *h, server_id_t server); /* that was so a moment ago */
void positions_drop(struct hint *h);

/* --- timeline.c: refuses servers that have seen another catalog, or a later state of this one (A16) --- */
void timeline_applied(struct hint *h, uint64_t term); /* a command of that term was applied */
void timeline_lead(struct hint *h);                   /* this leader has become ready */
bool timeline_pending(const struct hint *h);          /* ... and its timeline is not applied yet */
/* OK, OTHER_CATALOG or OLDER_CATALOG. A refusal counts only if a majority has confirmed this leader since the
 * message arrived: one that was replaced is out of date, too. */
enum status timeline_judge_opening(struct hint *h, const struct msg_op_session *op);
enum status timeline_judge_beat(struct hint *h, server_id_t server, const struct msg_heartbeat *hb);
/* True if requests of the session have to wait until it is known who accepts this catalog. */
bool timeline_holds_back(struct hint *h, session_id_t session);
void timeline_note_refused(struct hint *h, server_id_t server, uint8_t kind, enum status why);
bool timeline_refuses(const struct hint *h, server_id_t server); /* it was refused a moment ago */

/* --- reclaim_grace.c --- */
void reclaim_grace_begin(struct hint *h, session_id_t id); /* this session has ended */
/* True if what this session holds or held may be recovered though nobody asks for it. */
void reclaim_grace_spent(struct hint *h, session_id_t id); /* it is ended because its time was over */
bool reclaim_grace_over(struct hint *h, session_id_t id);
nsec_t reclaim_grace_left(struct hint *h, session_id_t id); /* it may be by then at the latest; 0: now */
void reclaim_grace_drop(struct hint *h);

/* --- evidence.c: health/health.c judges by it --- */
/* False unless the very process that has the session is known to live. A session stays valid for seconds after
 * its server has died, and a successor with an empty disk may be connected by then. */
bool evidence_alive(const struct hint *h, const struct sess *s);
/* False while a new leader has not had the time to hear every session. */
bool evidence_complete(const struct hint *h);
/* True if this server leads, and takes no session for ended or silent that is not. */
bool hint_knows_sessions(struct hint *h);
/* True if the core server has been of no use for so long: it is not heard, or its disk hangs. */
bool evidence_silent(const struct hint *h, const struct map_server *core, nsec_t lasting);
bool evidence_site_silent(const struct hint *h, uint16_t site, nsec_t lasting); /* all its core servers are */
/* True if the verdict is for the other data site than this server's. */
bool evidence_outvoted(struct hint *h, server_id_t server);
/* Neither the holder of the inode nor too many of its core servers are silent. */
bool evidence_can_release(struct hint *h, const struct catalog_inode *i);

/* --- machines.c --- */
bool report_of(const struct hint *h, server_id_t id, struct hint_report *out); /* false: it has sent none */
/* Has the catalog record the machines that servers report. It needs no timer: reports are frequent enough. */
void machines_tick(struct hint *h, nsec_t now);
/* The machine of the server with that id and address; "" if it is not known. */
void hint_host_of(const struct hint *h, server_id_t id, const char *addr, char out[HOST_BYTES]);

/* --- clock_skew.c --- */
/* On the leader: adds a warning that names the servers with wrong clocks. */
uint64_t clocks_time_s(const struct hint *h); /* since 1970, by most clocks but those of projects' members */
void clocks_warn(const struct hint *h, struct cluster_status *status);

/* --- data_space.c: free space for new data, as heartbeats report it --- */
/* Fills in total and free. False: ask again later, no core server has reported its space yet. */
bool space_told(struct hint *h, const struct map_rule *rule, struct msg_r_statfs *r);
void space_of_project(struct hint *h, project_t number, struct msg_r_statfs *r); /* after space_told() */
/* The session of a core server that runs and has reported its space; else NULL. It reads the clock, so a
 * second call may give NULL (trap B19). */
const struct sess *space_heard(const struct hint *h, server_id_t core);
bool space_is_full(const struct hint *h, server_id_t core);
uint64_t disk_used(const struct sess *core); /* bytes of replicas that it has at most */
/* For each server of the newest map that is not heard, the free bytes that it will have at most once it has
 * caught up; UINT64_MAX for the others. mem_free() them. NULL: all are heard (absent_space.c). */
uint64_t *space_left_on_return(struct hint *h);
bool space_stops_moves(const struct sess *core); /* it has reported too little; `core` may be NULL */
/* Sites, as bits (id - 1), in which some or all core servers of the map have no space for moves. */
struct full_sites {
	uint64_t some, all;
};
/* With a rule, only the servers count that its project uses. */
struct full_sites space_full_sites(const struct hint *h, const struct map_rule *rule);
