/* Calls among the files of lease/. */
#pragma once

#include "access-server/volume/state.h"

/* --- phase.c --- */
void lease_move(struct file *f, enum file_phase phase, enum lease_mode mode); /* an illegal move is a bug */
void lease_set_phase(struct file *f, enum file_phase phase);                  /* the mode stays */

/* --- lease.c --- */
bool file_takes_over(const struct file *f); /* a read takes the lease for the writes that will follow */
void lease_ask(struct file *f, enum lease_mode mode);
/* A file's one call to the catalog about its lease. */
void lease_call(struct file *f, const struct msg *m, void (*done)(struct session_call *c, const struct msg *m));
struct file *lease_call_end(struct session_call *c, ticket_t *ticket);
void lease_call_cancel(struct file *f);
void lease_granted(struct file *f, enum lease_mode mode);
void lease_again(struct file *f); /* asks for the next epoch, to recover the file once more */
void lease_none(struct file *f);  /* drops everything that depended on the lease */
void lease_drop(struct file *f);  /* the same, but a reclaim goes on */
void lease_rewind(struct file *f); /* as lease_none(), but an inherited file stays so, with its entries */

/* --- ahead.c --- */
void ahead_will_stat(struct file *f);
void ahead_reopened(struct file *f);
void ahead_will_write(struct file *f);
bool ahead_wants_lease(const struct file *f); /* the exclusive one, for a write that has not come yet */
void ahead_granted(struct file *f);           /* a lease begins to serve */

/* --- loss.c --- */
void file_fail(struct file *f); /* drops unwritten data; open handles fail from now on */
void lease_log_loss(struct file *f, const char *why, server_id_t by);
void loss_note(struct file *f, const char *why, server_id_t by);

/* --- lease_step.c --- */
/* Drops the records, and releases the lease unclean: no replica may have the versions known here. */
void give_up_writing(struct file *f);

/* --- reclaim.c --- */
void lease_reclaim(struct file *f);
/* A core server has a higher seal. False: the end of a session does not explain that. */
bool reclaim_sealed(struct file *f);

/* --- resume.c --- */

bool resume_may_ask(const struct file *f);
void resume_step(struct file *f);
void resume_taken_over(struct file *f); /* its log was not flushed, and the grant does without the home */
void replay_prepare(struct file *f); /* it was recovered just now */
void replay_stop(struct file *f);

/* --- uses.c --- */
void uses_forget(struct file *f); /* a client was away, or is from now on: the next use is announced again */
void uses_granted(struct file *f, enum lease_mode mode, bool watched, bool other_writer);
bool uses_known(const struct volume *v);    /* the cluster's level has them */
enum file_use uses_waiting(struct file *f); /* the strongest that a waiting request needs */

/* --- recall.c, release.c --- */
/* Begins to release the lease, if a recall waits and its time has come. */
void recall_start(struct file *f);
void recall_step(struct file *f);
void recall_ask_timer(struct file *f); /* the timer while a lease is being asked for */
void recover_again(struct file *f);
void release_unrecovered(struct file *f); /* releases the lease, and the next holder recovers */
void recall_timer(struct file *f);
void release_step(struct file *f); /* in PHASE_SETTLE: sends the release once all is settled */
bool release_is_void(enum status status); /* this answer leaves the lease as it was */
/* The release was answered. `ticket` was taken when it was sent. */
void lease_released(struct file *f, enum status status, ticket_t ticket);
/* How far the file's servers acknowledged writes to this server; to be freed by the caller. */
struct span servers_shown(struct file *f);

/* --- release_batch.c: PHASE_RELEASE for files that nobody waits for --- */
void releases_add(struct file *f, const struct msg_op_release *m);
/* Reports size and times to the catalog without a release; false: a record is needed. */
bool releases_tell(struct file *f);
void releases_hurry(struct file *f); /* sends the message at once, because somebody waits */
void releases_leave(struct file *f); /* the file leaves PHASE_RELEASE */

/* --- held.c --- */
void file_lru_remove(struct file *f);
void file_not_releasing(struct file *f); /* the lease stays here after all */

/* --- stale_report.c --- */
void stale_report_clean(struct file *f); /* tells the catalog that nothing is stale any more */

/* --- orphans.c --- */
/* The catalog said for certain that it was deleted; may free lease and blocks. */
void file_deleted(struct file *f);
