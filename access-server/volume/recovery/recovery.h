/* Recovery: taking over from a writer that ended uncleanly (traps A1, A2, A3, A7). It runs in PHASE_RECOVER,
 * while nothing else is served. This room also copies blocks between replicas, for itself and for repair/
 * (copy.h). */
#pragma once

#include "access-server/volume/engine/engine.h"
#include "common/schedule/meter.h"

#define REFUSED_MAX 4096 /* unreadable blocks per file; with more of them none of the file is served */

struct file_recovery {
	struct recovery *run; /* NULL: none is running */
	slot_sets_t meets;    /* the list that came with the grant: it decides with slots that meet this, */
	slot_sets_t closes;   /* ... and contain one of these quorums */
	bool partial;         /* some blocks wait for servers that were missing */
	uint64_t *refused;    /* blocks whose newest version is on one server only, and unreadable */
	unsigned refused_n;
	bool accept;          /* recovery may take what is left: the operator accepts the loss */
	bool accepted;        /* ... and it has done so, but no release has ended that consent yet */
	bool attr_wait_all;   /* the next recovery waits for all servers that may have an attribute record */
	bool whole;           /* too many blocks would wait: recovery needs all servers */
	bool log;             /* the grant says that it has an intent log, */
	uint8_t log_home;     /* ... and one of these slots has to tell of it */
	uint8_t log_waits;    /* enum log_wait: none did, so all data waits */
	uint8_t log_late;     /* how many recoveries in a row have timed out while they read it */
};

struct vol_recovery {
	unsigned copies;     /* block copies under way */
	uint64_t copy_bytes; /* ... and the memory that they may need */
	uint64_t copies_ended, copies_done; /* in any way; with success */
	struct meter copied;
	nsec_t copies_paid;  /* until then background copies have used up their rate */
	struct {
		uint64_t ino;
		server_id_t server;
		nsec_t at;
	} no_space; /* the last time that a recovery had to wait for a full server */
};

void recovery_ordered(struct file *f, const struct msg_r_lease *grant);
/* Ends with OUTCOME_RECOVERED or OUTCOME_RECOVERY_FAILED. Does nothing while the file's map is missing. */
void recovery_start(struct file *f);
/* After OUTCOME_RECOVERED. The first sets size, times and stale replicas. Then the lease is granted, and the
 * second hands over the versions, writes the zeros that are left to do, and frees the recovery. */
struct recovery *recovery_adopt(struct file *f);
void recovery_apply(struct recovery *r);
void recovery_abort(struct file *f);
void recovery_lease_ends(struct file *f);
void recovery_file_free(struct file *f);
/* True if too few of the block's servers took part in the recovery, so that it waits for another one. */
bool recovery_block_waits(struct file *f, uint64_t no);
/* True if a block in [off, end) cannot be read at present: its newest version is on one server only, with a
 * bad page, and the servers that could tell whether this version counts are missing. Reads give -EIO until
 * they are back. */
bool recovery_refuses(const struct file *f, uint64_t off, uint64_t end);
void recovery_refuse(struct file *f, uint64_t no);
