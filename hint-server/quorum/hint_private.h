/* What the files of a hint server share: its state, and their functions, file by file. hint-server/README.md
 * says which file does what. */
#pragma once

#include "hint-server/catalog/catalog.h"
#include "hint-server/quorum/bugs.h"
#include "hint-server/quorum/node/catalog_copy.h"
#include "hint-server/quorum/sessions/evidence.h"
#include "hint-server/quorum/jobs/leader_transfer.h"
#include "hint-server/quorum/hint.h"
#include "hint-server/quorum/node/level.h"
#include "hint-server/quorum/leases/mmap_conflict.h"
#include "hint-server/raft/rejoin.h"
#include "hint-server/raft/read_index.h"
#include "hint-server/quorum/node/relay.h"
#include "hint-server/quorum/jobs/removed_files.h"
#include "hint-server/quorum/sessions/duplicate_ids.h"
#include "hint-server/quorum/sessions/timeline.h"
#include "hint-server/quorum/requests/time_slice.h"
#include "hint-server/raft/voter.h"

#include <uthash.h>
#include <utlist.h>

#define REQUESTS_MAX 16384
#define HOLDS_MAX 393216               /* of a session, two for a file. See trim.c; past 7/8 the oldest */
#define HOLDS_LEAVING 64               /* ... are recalled, so many at a time */
#define RECALL_RESEND (100 * NSEC_MSEC)
#define GRANT_UNDER_WAY (150 * NSEC_MSEC) /* longer than any detour through a hint server */
#define REPAIRS_MAX 64                 /* files in one answer */
#define LEASE_HOLD_MIN (2 * NSEC_MSEC) /* under contention: time for a few operations */
#define HEARTBEAT_RECALLS_MAX 512
#define RECALL_RECORD_BYTES 18
#define LATE_MAX (100 * NSEC_MSEC)      /* a tick later than this shifts all deadlines */

struct order;
struct request;
struct shown;

/* A session as the leader sees it: volatile. */
struct sess {
	UT_hash_handle hh;
	session_id_t id;
	server_id_t server;
	uint8_t kind;
	uint8_t knows;                  /* the newest level that its server speaks; 0: not heard yet */
	bool ending;                    /* its end is proposed, so it is not answered any more */
	nsec_t since;                   /* since when this leader knows it */
	nsec_t heard_at;                /* its last heartbeat or its opening; 0: not by this leader */
	struct unreached unreached;
	nsec_t deadline;                /* it lapses then */
	nsec_t shared_until;            /* its shared leases are certainly over then */
	struct hold *holds;
	unsigned n_holds, n_recalled;
	server_id_t granted_via;        /* the neighbour that its last shared data lease was sent through */
	unsigned spares_due;            /* holds to ask about (trim.c) */
	struct sess *next_ended;        /* in hint.leftovers */
	struct msg_heartbeat stats;
	nsec_t clock_ahead;             /* its clock compared with ours, when last heard */
	uint64_t *unlogged;             /* by slot: seq of the last request granted a shared lease; or NULL */
};

/* A shared lease: META or DATA of one inode, of one session. */
struct hold {
	struct hold *next, *prev;       /* of the inode */
	struct hold *s_next, *s_prev;   /* of the session */
	struct hold *r_next, *r_prev;   /* of all that are recalled */
	struct sess *sess;
	struct ilease *il;
	uint8_t what;
	nsec_t granted_at;
	uint64_t recall;                /* id of the recall; 0: none */
	nsec_t recalled_at, resend_at;
	uint64_t spare_check;           /* id of the last one since it was granted; 0: none */
};

/* What the leader knows of an inode's leases beyond the catalog. */
struct ilease {
	UT_hash_handle hh;
	uint64_t ino;
	struct hold *holds;
	struct request *claim;          /* waits until others give up; nobody else is granted anything */
	unsigned changes;               /* proposed changes of it that are not applied yet */
	unsigned users;                 /* requests with a pointer to this */
	nsec_t granted_at;
	session_id_t releasing;         /* this session's release of everything is in the log; 0: none */
	struct ilease *ex_next, *ex_prev; /* in the list of exclusive leases being recalled */
	session_id_t ex_from;           /* ... from this session */
	uint64_t ex_id;
	uint8_t ex_to, ex_what;
	nsec_t ex_at, ex_resend_at;
	nsec_t ex_heard;                /* when it last reported progress */
};

#define NAMES_MAX 2

struct slot_key {
	session_id_t session;
	uint64_t slot;
};

enum request_state { REQUEST_WAITING, REQUEST_SUBMITTING, REQUEST_PROPOSED };

/* A request of a session (or of the leader itself) until its reply has left. */
struct request {
	enum request_state state;
	struct request *next, *prev;    /* in arrival order: waiting, submitting or proposed */
	UT_hash_handle hh_index, hh_slot;
	struct msg m;                   /* spans point into `body` */
	uint8_t *body;
	size_t body_len;
	struct slot_key key;
	bool keyed;
	bool internal;                  /* from the leader itself: nobody waits for an answer, */
	struct order *order;            /* ... except the operator, if it is an order; else NULL */
	uint64_t arrival;               /* number in order of arrival */
	uint64_t round, commit;         /* what a read has to wait for; round 0: not set yet */
	bool unconfirmed;               /* ... and whether it still does */
	bool looked_at;
	struct catalog_ahead ahead;     /* how far the files of a question are read (time_slice.c) */
	uint64_t index;                 /* log index once proposed */
	unsigned touches, names;
	struct catalog_touch touch[CATALOG_TOUCH_MAX];
	struct ilease *touched[CATALOG_TOUCH_MAX];
	uint64_t name[NAMES_MAX];       /* hashes of (directory, name) */
	uint64_t attr_id;               /* id of the question to a holder about attributes */
	nsec_t attr_resend_at, attr_since;
};

struct beat {                           /* a heartbeat that waits for its round */
	struct beat *next, *prev;
	server_id_t from, via;
	uint64_t id, round, commit;
	nsec_t arrived, clock_ahead;
	uint8_t knows;
	struct msg_heartbeat hb;
};

struct lock_wait {
	struct lock_wait *next, *prev;
	session_id_t session;
	uint64_t ino, owner;
	struct msg_op_lock lock;        /* the lock it last asked for, and when */
	nsec_t asked_at;
	nsec_t circle_since;            /* since when it waits for itself, through others; 0: it does not */
	nsec_t resend_at;               /* NSEC_NEVER: nothing was released */
	unsigned sent;
};

struct orphans {
	unsigned n;
	uint64_t *ino;
	unsigned askers;                /* sessions that were asked; answers[asker * n + i] */
	session_id_t *session;
	server_id_t *server;            /* their servers */
	bool *answered;
	nsec_t resend_at, until;
	bool due;                       /* there may be orphans to ask about; if n == 0, not before `until` */
	uint64_t after;                 /* the next round asks about files above this one */
};

#define MOVES_MAX 256

struct moves {                          /* For moves.c, on the leader. */
	struct move_to_do {
		uint64_t ino;
		nsec_t given;           /* when a server got it; another one gets it later, ... */
		uint64_t by;            /* ... unless this map does not place it any more */
		uint64_t pages;
	} list[MOVES_MAX];
	unsigned n;
	uint64_t next;                  /* where to go on filling the list */
	bool filler;                    /* there may be more above `next` */
	bool walking;
	uint64_t cursor, map;           /* position of the walk, and the map when it began */
	nsec_t began, due;
	struct moves_count {
		uint64_t files;         /* that have to leave a core server; among them */
		uint64_t stuck;         /* ... with nowhere to go */
		uint64_t nameless;      /* ... that do not move, and are waited for */
		uint64_t spread;        /* that only move to spread the load */
		uint64_t pages;         /* of all of them */
	} found, left;                  /* by the present walk; by the last complete one */
	uint64_t counted;               /* the map of that one; 0: there was none */
	uint64_t map_left;              /* by this map no file has to leave a core server */
	uint64_t map_seen;
	nsec_t map_since;               /* since when the newest map has been the newest */
	uint64_t pages, speed;          /* in files moved since speed_at; pages a second, before that */
	nsec_t speed_at;
	uint8_t answer[Q_MOVE_MAX * Q_MOVE_BYTES];
};

struct hint {
	struct env *env;
	struct disk *disk;
	struct kv *kv;
	struct hint_config config;
	nsec_t shared_margin;
	struct catalog *catalog;
	struct voter *voter;
	struct voter_config voter_config;
	struct snapshots *snapshots;
	struct incoming *incoming;
	struct copies copies;
	struct proof proof;
	uint64_t seed;                  /* hash of what its catalog was formatted with; 0: unknown */
	bool failed, started, fresh;
	unsigned depth;                 /* nesting of entry points: the outermost one tidies up */
	nsec_t heard[HINT_VOTERS_MAX];  /* when each voter was heard last; 0 never */
	nsec_t unproven[HINT_VOTERS_MAX]; /* when it last asked whether it may vote; 0 never */
	char why[320];
	bool in_batch;                  /* applied entries since the last commit of the kv */
	struct turns turns;
	bool apply_rests;               /* it has had its time in this turn, and goes on at the next tick */
	nsec_t batch_since;
	uint64_t batch_entries, batch_bytes; /* batch_bytes: of commands */
	uint64_t committing_bytes;      /* of the batch being committed, or that found no space */
	uint64_t applied_durable;
	uint64_t committing;            /* what applied_durable will be when the commit under way has ended */
	uint64_t checkpoint_at;
	bool full;                      /* reserve.c */
	uint8_t voter_room[HINT_VOTERS_MAX]; /* enum room, as last reported */
	nsec_t voter_ahead[HINT_VOTERS_MAX]; /* its clock compared with ours, as last reported */
	uint64_t growing_bytes;         /* of changes that are proposed, not applied, and will make it grow */
	nsec_t room_look;
	uint64_t room_want;
	bool room_short;                /* the last attempt to reserve space failed */
	struct catalog_reply reply, scratch;
	struct rivals rivals;
	struct level level;
	struct evidence evidence;
	struct timeline timeline;
	struct retire retire;
	struct mapped mapped[MAPPED_MAX];
	struct route *routes;
	struct held *held;
	unsigned n_held;
	struct {
		uint64_t term;          /* the newest term that this server confirmed, */
		nsec_t at;              /* when it last did, */
		nsec_t before;          /* and when it last confirmed an earlier one */
		bool known;             /* as leader: grace_until is set by the answers of a majority */
		uint64_t over;          /* no shared lease of this term or an earlier one is valid */
	} grace;

	struct leftovers {
		struct sess *sessions;  /* that have ended, with their holds */
		struct ilease *inodes;  /* of earlier leaderships, linked by hh.next */
		nsec_t due;
	} leftovers;

	/* On the leader only. */
	bool leader, ready;
	uint64_t leader_term;
	uint64_t ready_index;           /* the last entry in the log at the election: B6 */
	nsec_t grace_until;             /* shared leases of earlier leaders may live until then */
	struct read_index reads;
	struct sess *sessions;
	struct shown *shown;            /* of this leadership */
	bool shown_due, shown_logging;
	nsec_t shown_next;
	struct ilease *ileases;
	struct hold *recalled;
	struct ilease *ex_recalled;
	struct request *waiting;        /* in order of arrival */
	struct request *submitting;
	struct request *proposed;
	struct request *by_index, *by_slot;
	unsigned requests;
	struct order *orders, *order;   /* waiting to be applied; the one whose message is being read */
	bool dirty;                     /* something happened that waiting requests may wait for */
	bool news;                      /* a request came, or a round was confirmed: concerns few */
	nsec_t wake_at;
	struct beat *beats;
	unsigned n_beats;
	struct follow follow;           /* this and the next two: the leader's */
	struct parting parting;
	struct behind behind;
	struct absent *absent;          /* sessions that ended under this leader */
	struct {                        /* reclaim_grace.c: the last answer, and when it was found */
		session_id_t ended, now;
		uint64_t applied;
		bool found;
	} followed;
	nsec_t led_since;
	struct lock_wait *lock_waits;
	unsigned n_lock_waits;
	struct orphans orphans;
	struct removed_files removed;
	struct moves moves;
	struct repair_given *repairs;   /* repairs.c */
	struct {                        /* Files that were looked at lately and given to nobody: */
		uint64_t from, to;      /* above the first, up to the last */
		uint64_t files;
		nsec_t until;
	} passed_over;
	uint8_t repairs_answer[8 * REPAIRS_MAX];
	uint64_t next_id;               /* for recalls, shared grants and questions: rises over all terms */
	uint64_t arrivals;
	nsec_t tick_due;                /* when the next tick was asked for */
};

/* --- hint.c --- */
nsec_t hint_now(const struct hint *h);
void hint_fail(struct hint *h, int rc, const char *why);
uint16_t hint_voter_site(const struct hint *h, unsigned i); /* by its address; 0: in no site */
void hint_wake(struct hint *h, nsec_t at); /* asks to be ticked by then */
void hint_commit_wait(struct hint *h);     /* returns when what is applied is durable */
void hint_lose(struct hint *h, bool tell); /* when leadership is lost */
/* As callbacks; ctx is the struct hint. */
void hint_progress(void *ctx);
void hint_send(void *ctx, const struct msg *m);

void hint_commit_again(struct hint *h);    /* the commit that had no space */
void hint_take_times(struct hint *h);      /* hint_start.c */

/* --- reclaim_grace.c --- */
void absent_reset(struct hint *h);                           /* leadership began or ended */
void absent_add(struct hint *h, session_id_t id);            /* this session has ended */
/* True if what this session holds or held may be recovered though nobody asks for it. */
bool absent_over(struct hint *h, session_id_t id);
nsec_t absent_left(struct hint *h, session_id_t id); /* it may be by then at the latest; 0: now */

/* --- repairs.c --- */
void repairs_reset(struct hint *h);                          /* leadership began, or the server ends */
void repairs_answer(struct hint *h, const struct msg *q, struct msg *reply);
bool repairs_asks(struct hint *h, const struct msg *m);      /* a request of the background repair */
void repairs_over(struct hint *h, uint64_t ino);             /* its holder gave the file back */
void repairs_look_again(struct hint *h);                     /* a core server is back: more can be repaired */

/* --- moves.c --- */
void moves_reset(struct hint *h);                            /* leadership began */
nsec_t moves_tick(struct hint *h, nsec_t now);
void moves_placed(struct hint *h, uint64_t map);             /* a file is placed by this map now */
bool moves_done(const struct hint *h);                       /* no file has to leave a core server */
void moves_answer(struct hint *h, const struct msg *q, struct msg *reply); /* q_move */

enum room {
	ROOM_ENOUGH,
	ROOM_RESERVE,  /* only for what deletes */
	ROOM_NONE,     /* none: a commit found no space */
};

/* --- leader_transfer.c --- */
/* Hands leadership to the best voter in `site` (0: in any) whose room is `worst` or better. Does nothing if
 * there is none. */
void hand_over(struct hint *h, uint16_t site, enum room worst);
nsec_t behind_tick(struct hint *h, nsec_t now);             /* looks after the leader's disk */

/* --- reserve.c --- */
nsec_t room_tick(struct hint *h, nsec_t now);
void room_committed(struct hint *h);       /* a commit has ended */
void room_refused(struct hint *h);         /* ... or found no space */
bool room_stuck(const struct hint *h);     /* ... and waits for it */
void room_reset(struct hint *h);           /* it leads: what was said before is past */
void room_told(struct hint *h, const struct msg *m);
enum room room_of(const struct hint *h);
bool room_full(const struct hint *h, unsigned i); /* voter i has no room */
bool room_refuses(const struct hint *h, const struct msg *op); /* the change has to be refused: NO_SPACE */
bool room_waits(struct hint *h, const struct msg *op);   /* the change has to wait for a commit */
unsigned sites_with_cores(const struct map *m);
bool room_grows(const struct msg *op);                         /* the change makes the catalog grow */
void room_applied(struct hint *h);

/* --- status.c --- */
bool hint_hears(const struct hint *h, unsigned i); /* voter i was heard lately */
bool hint_is_there(const struct hint *h, unsigned i); /* ... and is still connected: for the status */
bool hint_is_new(const struct hint *h, unsigned i); /* it has a new directory and does not vote yet */
const char *hint_site_name(const struct hint *h, uint16_t id);
const char *hint_server_state(const struct hint *h, const struct catalog_server *s);

/* --- hint_messages.c --- */
void hint_dispatch(struct hint *h, const struct msg *m); /* handles a message for this server */

/* --- requests.c --- */
void requests_arrive(struct hint *h, const struct msg *m);
void requests_run(struct hint *h);                       /* looks at all that wait, in order */
void requests_submit(struct hint *h);
void requests_applied(struct hint *h, uint64_t index, const struct msg *op,
                      struct catalog_reply *reply);
void requests_drop(struct hint *h, bool tell);           /* leadership is lost */
/* Proposes a change by the leader itself. */
struct request *requests_internal(struct hint *h, const struct msg *op);
bool request_confirmed(struct hint *h, struct request *r); /* joins a round if it has none yet */
void request_finish(struct hint *h, struct request *r, struct msg *reply);

/* --- register.c --- */
/* May this op_session go to the catalog? 0: yes; otherwise the status to answer with; -EAGAIN: wait. */
int registering_check(struct hint *h, struct request *r);

/* --- lease_read.c --- */
bool request_at_once(struct hint *h, const struct request *r); /* its answer is certain without a round */

/* --- queries.c: true when answered --- */
bool query_run(struct hint *h, struct request *r);
void query_attr_reply(struct hint *h, const struct msg *m);

/* --- sessions.c --- */
struct sess *sess_find(struct hint *h, session_id_t id);
struct sess *sess_add(struct hint *h, session_id_t id, server_id_t server, uint8_t kind);
void sess_gone(struct hint *h, session_id_t id);
bool sess_lapsed(const struct hint *h, const struct sess *s);
void sess_end(struct hint *h, struct sess *s);           /* proposes the session's end, once */
void sessions_load(struct hint *h);                      /* takes them from the catalog, each with a full T */
void sessions_clear(struct hint *h);
void sessions_shift(struct hint *h, nsec_t late);
void beats_arrive(struct hint *h, const struct msg *m);
void beats_run(struct hint *h);
void beats_refuse(struct hint *h);                       /* those that wait: it does not lead any more */
const struct sess *sessions_of_server(const struct hint *h, server_id_t server);

/* --- leases.c --- */
struct ilease *lease_get(struct hint *h, uint64_t ino);  /* created if it is new */
void lease_maybe_free(struct hint *h, struct ilease *il);
bool lease_may_grant(struct hint *h, const struct sess *s, uint64_t ino);
/* Records shared leases. False, with nothing recorded, at the session's limit. */
bool lease_grant(struct hint *h, struct sess *s, uint64_t ino, unsigned what);
/* The same if the log has granted them already: at the limit others are recalled. */
void lease_granted(struct hint *h, struct sess *s, uint64_t ino, unsigned what);
/* Forgets the session's shared lease on the data: it has the exclusive one now. */
void lease_exclusive_granted(struct hint *h, const struct sess *s, uint64_t ino);
/* True when nobody else has what r->touch names. Otherwise recalls are under way, and r waits. `changes`: it
 * is more than a shared lease, so it also waits for leases of earlier leaders. */
bool lease_clear_for(struct hint *h, struct request *r, bool changes);
void lease_release_claims(struct hint *h, struct request *r);
void lease_ack(struct hint *h, const struct msg *m);
void lease_holder_changed(struct hint *h, uint64_t ino);
bool lease_others(struct hint *h, uint64_t ino, session_id_t mine); /* others share its data, or wait for it */
void lease_ask_back(struct hint *h, uint64_t ino, session_id_t holder); /* though nobody else needs it */
void hold_drop(struct hint *h, struct hold *d);          /* lease_maybe_free() comes next */
nsec_t leases_tick(struct hint *h, nsec_t now);
void leases_shift(struct hint *h, nsec_t late);
/* Outstanding recalls of a session, as records for a heartbeat reply. */
unsigned lease_recalls(struct hint *h, struct sess *s, uint8_t *out, unsigned max);
/* A recall is overdue: the session's heartbeats are not answered (trap B3). */
bool lease_overdue(const struct hint *h, const struct sess *s);

/* --- trim.c, reap.c --- */
void spares_count(struct hint *h, struct sess *s);       /* it is about to get one more hold */
void spares_answer(struct hint *h, const struct msg *m);
void leftovers_of_session(struct hint *h, struct sess *s); /* takes ownership of it */
void leftovers_of_leadership(struct hint *h);            /* all sessions and leases */
nsec_t leftovers_tick(struct hint *h, nsec_t now);
void leftovers_free(struct hint *h);

/* --- locks (requests.c) --- */
/* A lock was refused, and its caller waits. False: it would wait for ever, EDEADLK. */
MUST_CHECK bool lock_wait_add(struct hint *h, const struct msg *op);
bool lock_waits_for_end(struct hint *h, const struct msg *m); /* of a lapsed session that has it */
void lock_wait_forget(struct hint *h, session_id_t session, uint64_t ino, uint64_t owner);
void lock_waits_freed(struct hint *h, uint64_t ino);
nsec_t lock_waits_tick(struct hint *h, nsec_t now);
void lock_waits_clear(struct hint *h);

/* --- grace.c --- */
void grace_start(struct hint *h);                        /* when this server starts */
void grace_confirm(struct hint *h, uint64_t term);       /* this server confirmed the term to a leader */
uint32_t grace_older_ms(const struct hint *h);           /* how long ago it last confirmed an earlier one */
void grace_won(struct hint *h);
void grace_lost(struct hint *h);
void grace_learn(struct hint *h);                        /* another voter has answered */

/* --- recover.c --- */
/* True if two of its replicas are on new disks, so that what is left may be incomplete. */
bool hint_lost_two(struct hint *h, const struct catalog_inode *i);

/* --- orphans.c --- */
void orphans_answer(struct hint *h, const struct msg *m);
nsec_t orphans_tick(struct hint *h, nsec_t now);
void orphans_clear(struct hint *h);

/* --- add_site.c --- */
json_t *hint_add_site_json(struct hint *h, const json_t *args, enum status *status);

/* --- admin.c --- */
void admin_recv(struct hint *h, const struct msg *m);
/* Proposes the order. The operator is answered once it is applied. */
void order_propose(struct hint *h, const struct msg *op);
void order_applied(struct hint *h, struct order *o, enum status status);
void orders_drop(struct hint *h, bool tell);             /* leadership is lost */
