/* Drives libraft's pure core, raft_step(): events go in (messages, durable entries, timeouts, proposals),
 * and what it returns is carried out: entries, term and vote go to the log, messages to the peers. Pure.
 * One owner loop.
 *
 * Nothing is sent before the term and vote it speaks for are durable. Entries count as stored when the log
 * says so. libraft keeps no entries: the log does, and this module fills them into messages. Applying them
 * is the owner's job: up to voter_applicable(). */
#pragma once

#include "common/base/env.h"
#include "common/topology/hint_list.h"
#include "common/wire/msg.h"
#include "hint-server/raft/log.h"

struct voter;

#define VOTER_PEERS_MAX HINT_LIST_MAX
#define VOTER_COMMAND 1 /* rlog_entry.type of what voter_submit() appends */
#define VOTER_CHANGE 3  /* ... and voter_change() */
/* A server that comes later must not replay the log: it was formatted with another entry 1 and another state
 * machine. So once the members are recorded, the owner trims the log up to here, by voter_trim_beginning(). */
#define VOTER_BEGINNING 2

struct voter_config {
	server_id_t self;
	struct hint_list first;      /* the members until the log records some; self included */
	unsigned election_ms, heartbeat_ms;
	struct rlog_config log;
};

struct voter_ops {
	/* The log is read; the state machine says what it has applied by voter_start(). */
	void (*loaded)(void *ctx, int rc);
	void (*progress)(void *ctx);        /* more is applicable, or leader or term changed */
	void (*send)(void *ctx, const struct msg *m);
	/* `peer` needs entries that are trimmed: send it a snapshot that goes to `index` or beyond.
	 * Called again and again until the peer has it. */
	void (*wants_snapshot)(void *ctx, server_id_t peer, uint64_t index);
	/* Raft accepted the received snapshot and the log knows: replace the state machine, to which nothing is
	 * applied meanwhile. voter_installed() follows, perhaps at once. */
	void (*install)(void *ctx, uint64_t index, uint64_t term);
	void (*failed)(void *ctx, int rc);  /* out of service; voter_why() */
	/* voter_members() are others. Called in the middle of a step: it may only read. May be NULL. */
	void (*members)(void *ctx);
};

/* 0 and later loaded(), or an error at once. */
MUST_CHECK int voter_open(struct voter **out, struct env *env, struct disk *disk,
                          const struct voter_config *c, const struct voter_ops *ops, void *ctx);
void voter_free(struct voter *v);
/* Before voter_start(), for the only voter of a state machine that was restored: a new log goes on behind that
 * entry, and needs no proof. */
void voter_begin_after(struct voter *v, uint64_t index);
/* After loaded(0): `applied` is durable in the state machine, with these members (version 0: it has none).
 * ERR_CORRUPT: log and state machine do not belong together. */
MUST_CHECK int voter_start(struct voter *v, uint64_t applied, const struct hint_list *members);
const char *voter_why(const struct voter *v);
bool voter_running(const struct voter *v);

void voter_recv(struct voter *v, const struct msg *m);   /* MSG_raft of a peer */
nsec_t voter_tick(struct voter *v, nsec_t now);
/* Appends commands in order, as leader: index of the first, or 0 when it does not lead. */
uint64_t voter_submit(struct voter *v, unsigned n, const struct span *command);
/* A snapshot up to `index` (last entry's `term`) lies complete here, sent by the leader `from`. */
void voter_snapshot_received(struct voter *v, server_id_t from, uint64_t leader_term,
                             uint64_t index, uint64_t term);
bool voter_wants_install(const struct voter *v, uint64_t index, uint64_t term); /* not yet there */
/* rc not 0: it fails. `members`: as in voter_start(). */
void voter_installed(struct voter *v, int rc, const struct hint_list *members);
/* The state machine is durable up to `index`: entries before the last `trailing` go. */
void voter_checkpoint(struct voter *v, uint64_t index, unsigned trailing);
/* The same, but they only leave the file: followers can still get them. */
void voter_release(struct voter *v, uint64_t index, unsigned trailing);
void voter_trim_beginning(struct voter *v, uint64_t durable);
/* The connection to the leader broke: a short random wait instead of the election timeout. A follower
 * alone in this wins no pre-vote, so it disturbs nobody. Tick again by voter_tick(). */
void voter_leader_gone(struct voter *v);
/* The catalog cannot be applied for want of space: entries that would fill the log are dropped, and will be
 * sent again. */
void voter_choke(struct voter *v, bool choked);
void voter_hand_over(struct voter *v, server_id_t to);
uint64_t voter_handed_over_term(const struct voter *v);  /* the last in which that was begun; 0: none */
void voter_stepdown(struct voter *v);                    /* hands leadership to another voter */
void voter_resign(struct voter *v);                      /* gives it up, whoever takes it */

bool voter_leads(const struct voter *v);
server_id_t voter_leader(const struct voter *v);         /* 0: unknown */
/* False: its log is new, so it must not use a vote yet (rejoin.h). It keeps a log and acknowledges entries all
 * the same. */
bool voter_may_vote(const struct voter *v);
void voter_prove(struct voter *v);
uint64_t voter_term(const struct voter *v);
uint64_t voter_commit(const struct voter *v);
uint64_t voter_applicable(const struct voter *v);        /* committed and durable here */
uint64_t voter_last(const struct voter *v);
uint64_t voter_match(const struct voter *v, server_id_t peer); /* leader only; 0 unknown */
struct rlog *voter_log(struct voter *v);

/* --- members (voter_members.c) --- */
/* Those of the last change in the log, committed or not. This server may be missing. */
const struct hint_list *voter_members(const struct voter *v);
uint64_t voter_origin(const struct voter *v);            /* of committed members; 0: none are known to be */
/* Appends a change, as leader. It gives or takes one vote at most, but not the leader's; or it only appends
 * servers without one, or only drops such. False: not yet; ask again when more is committed. */
bool voter_change(struct voter *v, const struct hint_list *members);
void voter_read_change(const struct rlog_entry *e, uint64_t index, struct hint_list *out); /* after entry 1 */
