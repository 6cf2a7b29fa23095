/* Inside of a voter, for voter*.c:
 *
 * voter.c        carrying out what libraft wants, what the log reports, events, state
 * voter_start.c  opened, started, freed
 * voter_elect.c  when it stands for election
 * voter_in.c     messages that arrive
 * voter_out.c    messages that leave, each when the vote it speaks for is durable
 * voter_members.c who the members are
 * voter_refill.c entries for a follower that lost its log */
#pragma once

#include "hint-server/raft/raft_change.h"
#include "hint-server/raft/raft_wire.h"
#include "hint-server/raft/voter.h"

/* A message that waits until the vote it speaks for is durable. */
struct outgoing {
	struct outgoing *next, *prev;
	server_id_t to;
	uint64_t vote;
	uint8_t *bytes;
	size_t len;
};

struct voter {
	uint64_t handed_over_term;
	struct env *env;
	struct voter_config config;
	const struct voter_ops *ops;
	void *ctx;
	struct rlog *log;
	struct raft raft;
	struct raft_tracer tracer;
	bool inited, running, failed;
	bool stepping;
	bool outdated;           /* the message being received has entries of an older term */
	bool choked;             /* committed entries are not applied, and fill the log */
	bool installing;         /* between raft's acceptance and the reset log being durable */
	bool replacing;          /* the state machine, */
	bool replaced;           /* ... which is the new one now */
	uint64_t reset_at;       /* the log's generation to wait for; 0: not yet */
	struct raft_snapshot_metadata incoming;
	uint64_t vote_needed;
	uint64_t start_applied;
	bool sole_start;         /* a sole voter waits for its raised term */
	uint64_t sole_term;      /* the last that it has raised as a sole voter */
	uint64_t commit_told;
	unsigned short state_told;
	uint64_t term_told;
	server_id_t leader_told;
	nsec_t timed_out_at;     /* as leader: when its timer last ran out */
	unsigned refused, yields; /* without a leader: how often it tried again soon, and let others go first */
	bool yielded;            /* in this pre-vote */
	raft_time patient_until; /* not a candidate before this */
	struct hint_list members;   /* in force */
	struct hint_list committed; /* the same, or those before */
	struct hint_list installed; /* of the state machine, at the start or when it was replaced */
	struct peer_state {
		server_id_t id;
		nsec_t heard;    /* 0: never */
		nsec_t sent;     /* entries */
		uint64_t lost_in; /* our term in which it had lost entries that it had acknowledged, */
		uint64_t has;     /* ... where its log ends now, */
		nsec_t refilled;  /* ... and when it was last sent more */
	} state[VOTER_PEERS_MAX]; /* one for each member */
	struct outgoing *outbox;
	unsigned outgoing;
	char why[256];
};

/* --- voter.c --- */
raft_time voter_now(const struct voter *v); /* as libraft counts it */
void voter_fail(struct voter *v, int rc, const char *why);
MUST_CHECK int voter_step(struct voter *v, struct raft_event *e);
/* Takes over the entries' memory. False: it does not lead, or hands over. */
bool voter_append(struct voter *v, struct raft_entry *entries, unsigned n);
/* Tells the owner what has changed since the last call. */
void voter_tell(struct voter *v);
extern const struct rlog_ops voter_log_ops;

/* --- voter_elect.c --- */
void voter_stand_soon(struct voter *v); /* before its timer is looked at */
void voter_refused(struct voter *v);    /* another voter refused it its vote */
void voter_asked(struct voter *v, const struct raft_request_vote *asks); /* before libraft hears of it */
bool voter_counts(const struct voter *v, const struct raft_request_vote_result *r);

/* --- voter_members.c --- */
struct peer_state *voter_peer(const struct voter *v, uint64_t id); /* NULL: it is no member */
bool voter_is_sole(const struct voter *v);
/* The members become those of the state machine; *meta gets them, for libraft. */
void voter_members_reset(struct voter *v, const struct hint_list *applied, struct raft_snapshot_metadata *meta);
void voter_members_stored(struct voter *v, uint64_t index);     /* the log has got this entry */
MUST_CHECK int voter_members_stepped(struct voter *v);
/* Before libraft gets the entries. */
MUST_CHECK int voter_members_arrive(struct voter *v, const struct raft_append_entries *a);
/* True if this entry and those behind it must not be sent to `to` yet. */
bool voter_withholds(const struct voter *v, uint64_t index, uint64_t to);

/* --- voter_start.c --- */
void voter_raise_sole_term(struct voter *v);
MUST_CHECK int voter_start_raft(struct voter *v);

/* --- voter_refill.c --- */
void voter_answered(struct voter *v, const struct raft_message *m); /* before libraft gets it */
bool voter_refills(const struct voter *v, uint64_t id);
/* Sends what follows the end of its log. `now`: it has asked, or made progress. Otherwise only from time to
 * time. */
void voter_refill(struct voter *v, uint64_t id, bool now);

/* --- voter_out.c --- */
void voter_post_append(struct voter *v, struct raft_message *m); /* entries are taken from the log */
void voter_post_all(struct voter *v, const struct raft_update *u);
void voter_outbox_send(struct voter *v);
void voter_outbox_free(struct voter *v);
