/* Fencing of stale clients (trap A9): a client that has lost a file to another one is refused it from then on.
 *
 * Every file handle carries an era. A loss raises the era that this client needs for this file, so its old
 * handles get STALE, while a new lookup returns one that works. Clients are told apart by their IP address.
 *
 * The room owns the volume's handles of files that clients write or lock, the eras, and the away records in the
 * catalog, which carry a loss to other access servers. It calls serve/. Its callers start every procedure with
 * fence_enter(), check every handle with writers_admit(), and make every handle with writers_handle(). */
#pragma once

#include "access-server/nfs/fence/away_record.h"
#include "access-server/nfs/serve/serve.h"

struct nfs_fence {
	struct written *written;     /* by inode; each is also in one of the two LRU lists */
	struct written *kept, *lost; /* lost: another server has taken it over at least once */
	struct caller *callers;
};

struct op_fence {
	void (*opened)(struct op *op, int rc); /* continues writers_open() */
};

/* --- writers.c: eras --- */

/* True if the client may use the file through a handle of this era. */
bool writers_admit(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, uint32_t era);
/* The handle that the client gets when it looks up the file, and its era. */
struct nfs3_fh writers_handle(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino);
uint32_t writers_era(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino);
/* The first era that this kind of loss has not fenced; 0: the client has had no such loss. */
uint32_t writers_era_after(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, enum loss loss);
/* Fences the client's handles of eras before `era`; 0: all that it has now. */
void writers_refuse(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, uint32_t era,
                    enum loss loss);
/* The client has been at another server with a handle of `era`, so it may itself have taken the file from this
 * one. That loss no longer fences it; the effect of writers_refuse() stays. */
void writers_forgive(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, uint32_t era);

/* --- writers.c: the volume's handles --- */

/* Opens the file in the volume if needed. In `then`, writers_find() or writers_find_to_lock() has the
 * handle. */
void writers_open(struct op *op, uint64_t ino, void (*then)(struct op *op, int rc));
void writers_open_to_lock(struct op *op, uint64_t ino, void (*then)(struct op *op, int rc));
/* Takes ownership of a handle that the caller got from the volume. */
void writers_adopt(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, uint64_t handle);
uint64_t writers_find(const struct nfs *n, uint64_t ino); /* 0: not open */
uint64_t writers_find_to_lock(const struct nfs *n, uint64_t ino, bool by_writer);
void writers_deleted(struct nfs *n, uint64_t ino);
/* An open or lock owner of NFS 4 pins the file open, and unpins it. `by_client`: the client ends it, not the
 * expiry of its lease. An open for writing calls writers_hold_to_write() as well. */
void writers_hold(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino);
void writers_unhold(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, bool by_client);
void writers_hold_to_write(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, bool on);
void writers_closed(struct nfs *n, uint64_t ino); /* a client has given up an open for writing */

/* --- writers.c: sole writers --- */

void writers_wrote(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino); /* after each write */
/* True if another client of this server has written the file since. */
bool writers_others_wrote(const struct nfs *n, const struct nfs_client_addr *client, uint64_t ino,
                          nsec_t since);
/* Adds the files of which the client is the only writer. */
void writers_alone(struct nfs *n, const struct nfs_client_addr *client, struct away *a);

bool writers_have_open(struct front *front, uint64_t ino); /* a client of NFS 4 has; as front.has_open */
void writers_tick(struct nfs *n, nsec_t now);
unsigned writers_count(const struct nfs *n);
void writers_free(struct nfs *n);

/* --- returning.c: away records --- */

/* Runs `proc`. If the client was not heard of lately, the op is parked until its away record has been
 * checked. */
void fence_enter(struct op *op, void (*proc)(struct op *op));
/* Copies a loss that writers.c knows already to the client's away record. */
void returning_note_loss(struct nfs *n, const struct nfs_client_addr *client, uint64_t ino, enum loss loss);
bool returning_note_away(struct nfs *n, const struct nfs_client_addr *client); /* as nfs_cut_off() */
void returning_note_back(struct nfs *n, const struct nfs_client_addr *client); /* as nfs_answers() */
void returning_tick(struct nfs *n, nsec_t now);
void returning_free(struct nfs *n);
