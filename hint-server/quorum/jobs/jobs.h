/* The leader's background work: repairs and moves that it gives out, files to delete, changes of the votes, and
 * the transfer of its own leadership.
 *
 * Owns h->jobs and h->leader->jobs, a struct for each job. Calls leases/, sessions/ and node/. All of it is
 * volatile: a new leader finds the work again in the catalog. A job runs from jobs_tick(), acts through
 * propose_own(), and never makes a request wait. */
#pragma once

#include "common/wire/setback.h"
#include "hint-server/catalog/durability.h"
#include "hint-server/catalog/trash.h"
#include "hint-server/quorum/leases/leases.h"

#define REPAIRS_MAX 64                  /* files in one answer */
#define MOVES_MAX 256
#define ANY_SITE UINT16_MAX

struct repairs {
	struct repair_given *given;
	struct recoverer *recoverers;
	struct passed_over {            /* Files that were scanned lately and given to nobody: */
		uint64_t from, to;      /* above the first, up to the last */
		uint64_t files;
		nsec_t until;
	} passed_over;
	uint8_t answer[8 * REPAIRS_MAX];
};

struct moves {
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
		uint64_t damaged;       /* ... that do not move, since a restore found gaps in them */
		uint64_t gaining;       /* ... that are not as safe as new files yet */
		uint64_t grow;          /* others that are not as safe as new files yet */
		uint64_t ungrown;       /* the same, but they are deleted and open, so they do not move */
		uint64_t an_ungrown;    /* one of those */
		uint64_t latest;        /* the growing or gaining file with the newest map, */
		uint64_t latest_map;    /* ... which is this; 0: there is none that can move */
		uint64_t spread;        /* that only move to spread the load */
		uint64_t pages;         /* of all of them */
		uint64_t no_space;      /* of all but the stuck ones, those that wait for space, */
		uint64_t first_no_space; /* ... and the first of these */
		uint64_t first;         /* a file that has to leave or to grow; 0: none */
		uint64_t changing;      /* class_change_bit() of the projects that still change their class */
	} found, left;                  /* by the present walk; by the last complete one */
	uint64_t counted;               /* the map of that one; 0: there was none */
	uint64_t map_left;              /* by this map no file has to leave a core server */
	uint64_t map_seen;
	nsec_t map_since;               /* since when the newest map has been the newest */
	uint64_t pages, speed;          /* in files moved since speed_at; pages a second, before that */
	nsec_t speed_at;
	uint8_t answer[Q_MOVE_MAX * Q_MOVE_BYTES];
};

struct stalls {
	struct stall {
		struct setback setback;
		nsec_t since, heard_at; /* setbacks have been told without a long pause */
		nsec_t named_at;        /* the last one that was about this file */
	} told[2], recovery;            /* `told` by setback.moves */
	uint64_t copies, waiting;       /* sums over all access servers, and files that have to move; */
	nsec_t changed_at;              /* ... when either last changed */
	uint64_t untaken;               /* the first file to repair, while anybody could take it; */
	nsec_t untaken_since;           /* ... and since when nothing was copied */
	struct setback no_space;        /* the first move that the leader finds without space; */
	nsec_t no_space_since;          /* ... and since when that is the same file */
	nsec_t due;
};

struct orphans {
	unsigned n;
	uint64_t *ino;
	unsigned askers;                /* sessions that were asked; answers[asker * n + i] */
	session_id_t *session;
	server_id_t *server;            /* their servers */
	project_t *project;
	bool *answered;
	nsec_t resend_at, until;
	bool due;                       /* there may be orphans to ask about; if n == 0, not before `until` */
	uint64_t after;                 /* the next round asks about files above this one */
	uint64_t seen;                  /* the last entry that was applied when this round began */
};

#define TRASH_CREDITS 64
#define IMAGES_IN_USE_MAX 256
#define IMAGE_WARNED_AFTER (60 * NSEC_SEC)

struct trash {
	nsec_t clock, ticked_at;        /* the trash's clock, as of that time; 0: not read yet */
	uint64_t proposed;              /* the clock in the last entry that the job has proposed */
	nsec_t due, catalog_due;
	uint64_t short_pages;           /* of the disks, at the last look */
	uint64_t short_sites;           /* ... which lie in these sites, as bits */
	struct trash_place passed;      /* up to this entry, no purge frees space there */
	struct trash_credit {           /* purged, and perhaps not reported as free yet */
		project_t project;
		uint64_t pages;
		nsec_t since;
	} disks, quota[TRASH_CREDITS];  /* projects that share one take turns */
};

struct images_in_use {
	unsigned n;
	struct image_in_use {
		uint64_t ino, since;    /* as in struct catalog_deleted */
		nsec_t found_at;
	} at[IMAGES_IN_USE_MAX];
};

struct deletions {
	struct noted_file *noted, *untold; /* by ino, oldest first; the first that no core server knows */
	uint64_t last, ordered, checked;   /* numbers of those: the newest, and up to which audits cover them */
	bool wanted;                       /* an audit, for another reason */
	nsec_t passed_at, recent_until;
	nsec_t waits_since;                /* audits have failed since then; 0: the last one has passed */
	nsec_t tell_at;
};

struct placement {
	struct {
		server_id_t via;        /* the voter that passed them on; 0: unused */
		uint64_t changes;       /* in this window */
	} asked[HINT_VOTERS_MAX];
	uint64_t all;
	nsec_t window_ends;
	uint16_t site;                  /* the busiest site, */
	nsec_t since;                   /* ... and since when */
	uint16_t to;                    /* where leadership goes after the lease drain; 0: nowhere */
};

struct stalled_log {
	uint64_t index;                 /* an entry that was committed */
	nsec_t since;                   /* ... at this time, when this server's disk did not have it yet */
};

struct verdict {
	nsec_t bad_at;     /* when the link between the sites was last not known to be good */
	nsec_t not_before; /* of the next proposal */
};

struct takeovers {
	struct home_server *servers;    /* when each core server last served */
	struct stuck_log *stuck;        /* what recoveries have found lately */
	nsec_t since, looked_at;        /* this leader has looked without a pause between the two */
};

struct votes {
	struct hint_list ordered;       /* waits to be appended; n == 0: nothing does */
	nsec_t ask_at;
	uint64_t due, due_next;         /* entries that a server has if it keeps up: now, and from due_at on */
	nsec_t due_at;
	uint64_t version;               /* of the members, */
	nsec_t version_since;           /* ... since this leader has seen it */
};

struct disk_watch {
	struct watched_disk *disks;
	nsec_t looked_at;
	nsec_t paused;                  /* of the pause has passed, and is not in the log yet */
};

struct jobs_state {
	struct {
		nsec_t until;           /* it stops then, whoever leads; 0: it was not told to stop */
		bool transferred;
	} retire;
};

struct jobs_term {
	struct repairs repairs;
	struct moves moves;
	struct stalls stalls;
	struct orphans orphans;
	struct trash trash;
	struct images_in_use images;
	struct deletions deletions;
	struct placement placement;
	struct stalled_log stalled;
	struct verdict verdict;
	struct takeovers takeovers;
	struct votes votes;
	struct disk_watch watch;        /* auto_rebuild.c */
	struct project_load *loads;     /* shares.c, by project */
};

/* --- jobs.c --- */
void jobs_begin(struct hint *h);                             /* this server is elected */
void jobs_ready(struct hint *h);                             /* ... and its catalog is up to date */
nsec_t jobs_tick(struct hint *h, nsec_t now);
void jobs_drop(struct hint *h);                              /* the term ends */

/* --- repairs.c --- */
void repairs_answer(struct hint *h, const struct msg *q, struct msg *reply); /* q_repair */
bool repairs_asks(struct hint *h, const struct msg *m);      /* a request of the background repair */
void repairs_over(struct hint *h, uint64_t ino);             /* its holder released the file */
void repairs_look_again(struct hint *h);                     /* a core server is back: more can be repaired */
uint64_t repairs_first_free(struct hint *h); /* the first file to repair if anybody could take it now, or 0 */
void repairs_drop(struct hint *h);

/* --- move_route.c --- */
void route_note_full(struct hint *h);   /* which core servers have no space for moves now */
void route_forget_full(struct hint *h); /* no file has to move any more */
/* Changes a step that is about to be given out, if such a server is involved. */
void route_around_full(struct hint *h, struct catalog_move *move);

/* --- moves.c --- */
void moves_reset(struct hint *h);                            /* the search begins anew */
nsec_t moves_tick(struct hint *h, nsec_t now);
void moves_placed(struct hint *h, uint64_t map);             /* a file is placed by this map now */
bool moves_done(const struct hint *h);                       /* no file has to leave a core server */
bool moves_have_four_copies(const struct hint *h); /* the map has them, and no file still has to get them */
/* True if flushes of files that are not yet as safe as new ones may wait for this core server. */
bool moves_may_need(struct hint *h, server_id_t core);
void moves_answer(struct hint *h, const struct msg *q, struct msg *reply); /* q_move */
struct setback moves_obstacle(struct hint *h, uint64_t ino); /* why no access server gets the file */
/* SETBACK_NO_SPACE if the file is due to move, and a server of its next step has no space for moves. */
struct setback moves_lack_space(struct hint *h, uint64_t ino);

/* --- auto_rebuild.c --- */
/* Drains dead disks, and takes them back. hint_tick() calls it after jobs_tick() and purge_tick(). */
nsec_t auto_rebuild_tick(struct hint *h, nsec_t now);
/* Returns the entry for a pause, which the caller proposes. The pause's time counts from now. */
struct msg auto_rebuild_prepare_pause(struct hint *h, uint32_t seconds);
void auto_rebuild_drop(struct hint *h);

/* --- stalls.c --- */
void stalls_tick(struct hint *h, nsec_t now);                /* needs no timer: heartbeats bring it */
/* Why moves, or repairs, make no progress. SETBACK_NONE: they do, or there are none. */
struct setback stalls_find(struct hint *h, bool moves);
struct setback stalls_find_recovery(struct hint *h); /* SETBACK_RECOVERY_SPACE or SETBACK_NONE */

/* --- orphans.c --- */
void orphans_appeared(struct hint *h);                       /* called while the log is applied */
void orphans_answer(struct hint *h, const struct msg *m);
nsec_t orphans_tick(struct hint *h, nsec_t now);
void orphans_clear(struct hint *h);

/* --- deletions.c --- */
void deletions_removed(struct hint *h, uint64_t ino);        /* called while the log is applied */
/* Leaves only those answers to q_files that an audit has confirmed. Returns their length. */
uint32_t deletions_keep_checked(struct hint *h, uint8_t *answers, uint32_t len);
bool deletions_allowed(struct hint *h);                      /* through the log; if not, a tick follows later */
bool deletions_halted(const struct hint *h);                 /* by a finding, or as the catalogs differ */
nsec_t deletions_tick(struct hint *h, nsec_t now);
void deletions_drop(struct hint *h);

/* --- trash.c, images_in_use.c --- */
uint64_t trash_clock(struct hint *h);                        /* now, in ms; on a leader that is ready */
nsec_t trash_tick(struct hint *h, nsec_t now);
void images_found_open(struct hint *h, uint64_t ino);        /* a round of orphans.c has left it */
bool images_in_use_long(struct hint *h, const struct image_in_use *image); /* it deserves a warning */

/* --- shares.c --- */
void shares_answer(struct hint *h, const struct msg *q, struct msg *reply); /* q_share */
void shares_activity(struct hint *h, project_t number, struct project_activity *out);
void shares_forget(struct hint *h, project_t number);
void shares_drop(struct hint *h);

/* --- takeovers.c: intent logs whose home is lost --- */
enum log_state {
	LOG_IN_USE,      /* its writer has a session */
	LOG_RECOVERABLE, /* a recovery needs nothing that is missing at the home, or there was a takeover */
	LOG_HOME_SILENT, /* from here on it waits for its home, or for a takeover */
	LOG_HOME_BLANK,
	LOG_BAD_PAGE,
};
struct log_finding {
	enum log_state state;
	server_id_t server[SLOTS]; /* the home's, and then zeros */
	nsec_t silent;                /* for how long none of them has served, while this leader did */
	session_id_t writer;          /* has lapsed, and has to end before a takeover; else 0 */
};
struct log_finding takeovers_find(struct hint *h, const struct catalog_log *log);
/* Makes the entry for the group's logs that wait, if `silent` is 0, or whose home has been silent for so long.
 * Returns how many it names; the caller frees op->op_takeover.files. -EAGAIN: their writer's session is being
 * ended, ask again soon. */
int takeovers_prepare(struct hint *h, uint64_t group, nsec_t silent, struct msg *op);
void takeovers_asked(struct hint *h, const struct msg_q_durability *q); /* may propose a timed takeover */
/* True if a recovery has met a bad page in a log that has no home, after a takeover or a restore. */
bool takeovers_cannot_help(struct hint *h, const struct catalog_log *log);
void takeovers_tick(struct hint *h, nsec_t now); /* needs no timer: heartbeats bring it */
void takeovers_drop(struct hint *h);

/* --- votes.c --- */
void votes_order(struct hint *h, const struct hint_list *with_goals);
bool votes_wait(const struct hint *h, char why[VOTE_WHY_BYTES]); /* false: no change is under way */
nsec_t votes_tick(struct hint *h, nsec_t now);

/* --- leader_transfer.c --- */
/* Transfers leadership to the best voter in `site` (0: in any) whose reserve is `worst` or better. Does
 * nothing if there is none. */
void leader_transfer(struct hint *h, uint16_t site, enum reserve worst);
bool leader_transfer_possible(const struct hint *h);         /* a connected voter could take over now */
void leader_transfer_if_full(struct hint *h);                /* if a commit here has found no space */
nsec_t stalled_log_tick(struct hint *h, nsec_t now);         /* watches the leader's disk */

/* --- leader_placement.c, retire.c, verdict.c --- */
void placement_begin(struct hint *h);
void placement_count(struct hint *h, const struct msg *m);   /* a request of a session */
void placement_give_up(struct hint *h);                      /* hands over soon, to any site */
nsec_t placement_tick(struct hint *h, nsec_t now);
nsec_t retire_tick(struct hint *h, nsec_t now);              /* on a leader that was told to stop */
void verdict_tick(struct hint *h, nsec_t now);               /* needs no timer: it follows link_checks_tick() */
bool verdict_ends_soon(struct hint *h);                      /* there is one, and the link is good again */
