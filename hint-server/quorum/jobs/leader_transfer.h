/* When leadership goes to another voter, and what the leader keeps for that. hand_over() itself is in
 * hint_private.h. */
#pragma once

#include "hint-server/quorum/hint.h"

struct follow {
	uint64_t asked[HINT_VOTERS_MAX]; /* changes in this window, by the voter that passed them on */
	uint64_t all;
	nsec_t window_ends;
	uint16_t site;                   /* the busiest site, */
	nsec_t since;                    /* ... and since when */
	uint16_t to;                     /* where leadership goes at parting.over_at; 0: nowhere */
};

struct parting {
	nsec_t over_at;                  /* then no shared lease is valid any more; 0: it does not part */
	bool said;                       /* all voters were told so, */
	nsec_t until;                    /* ... and this long it waits for another leader */
};

struct retire {
	nsec_t until;                    /* it stops then, whoever leads; 0: it was not told to stop */
	bool transferred;
};

struct behind {
	uint64_t term;                   /* of this leadership */
	uint64_t index;                  /* an entry that was committed */
	nsec_t since;                    /* ... at this time, when this server's disk did not have it yet */
};

/* --- leader_placement.c --- */
void follow_reset(struct hint *h);                          /* leadership began */
void follow_count(struct hint *h, const struct msg *m);     /* a request of a session */
nsec_t follow_tick(struct hint *h, nsec_t now);

/* --- leader_transfer.c --- */
bool hand_over_possible(const struct hint *h);              /* a connected voter could take over now */

/* --- retire.c --- */
nsec_t retire_tick(struct hint *h, nsec_t now);             /* on a leader that was told to stop */

/* --- lease_drain.c --- */
nsec_t parting_begin(struct hint *h);                       /* when leadership can be handed over */
void parting_say(struct hint *h);                           /* ... and now it is */
void parting_end(struct hint *h);                           /* or not, since nobody can take over */
nsec_t parting_promise(const struct hint *h, nsec_t arrived); /* validity for who sent this heartbeat */
bool parting_lapses(const struct hint *h);                  /* shared leases are for the next leader now, */
bool parting_pauses(const struct hint *h);                  /* ... and so is all that is asked */
nsec_t parting_tick(struct hint *h, nsec_t now);
