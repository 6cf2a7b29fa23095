/* The NFS server: answers calls (call.h) with the files of a volume. Pure: the listener brings the calls, the
 * program's loop the ticks.
 *
 * Nothing that a client is given belongs to one server. File handles name cluster and inode, directory cookies
 * come from the catalog, and what was answered as durable is on two sites. So a client goes on at any access
 * server of any site after this one has died. Data that it had not committed it sends again, and with version 4
 * it claims again what it had open and locked. */
#pragma once

#include "access-server/volume/volume.h"
#include "common/config/config.h"
#include "common/session/session.h"

/* Planted bugs, for the simulator's own tests. */
enum nfs_bug {
	NFS_BUG_COMMIT_EARLY = 1, /* P1: COMMIT waits for nothing */
	NFS_BUG_JOINED = 2,       /* A9: a client goes on with a file that was taken over */
	NFS_BUG_SYNC_EARLY = 4,   /* P1: a stable WRITE waits for nothing */
	NFS_BUG_REPEATED = 8,     /* a call that comes twice is carried out twice */
	NFS_BUG_SLOT = 16,        /* the same, of a session */
	NFS_BUG_VERIFIER = 32,    /* P1: the write verifier stays when a server has died */
	NFS_BUG_CLAIMED = 64,     /* P3: a lock that is claimed is given, whoever has it */
	NFS_BUG_UNASKED = 128,    /* P3: ... or whoever had it meanwhile */
	NFS_BUG_MOVED_ON = 256,   /* A9: a client that was cut off goes on with what others wrote */
	NFS_BUG_UNCHANGED = 512,  /* ... or is refused what nobody else wrote */
	NFS_BUG_ANYBODY = 1024,   /* ... or others are refused with it */
	NFS_BUG_UNMARKED = 2048,  /* A9: an open for writing is claimed, whoever wrote the file meanwhile */
	NFS_BUG_UNSHARED = 4096,  /* ... or is refused although its client shares the file */
	NFS_BUG_ONE_OPEN = 8192,  /* ... or readers with a lock lose the file with its writer */
};

struct nfs_config {
	uint64_t cluster;
	enum nfs_squash squash;
	const char *clients; /* as showmount(8) tells it: prefixes, separated by blanks */
	nsec_t shared_for;   /* after two clients have written a file; default 5 min */
	unsigned bugs;       /* enum nfs_bug */
};

struct nfs;

struct nfs *nfs_new(struct env *env, struct volume *v, const struct session *session,
                    const struct nfs_config *c);
/* What is under way gets no answer. After vol_free(), which may still look at its requests. */
void nfs_free(struct nfs *n);
/* Before the loop sleeps; returns when it wants to be called again. */
nsec_t nfs_tick(struct nfs *n, nsec_t now);
/* The server is fenced and its users want errors rather than waiting: what waits ends with an error. */
void nfs_fail_waiting(struct nfs *n);

struct nfs_stats {
	uint64_t calls, under_way, repeated, stale, open_files;
};
void nfs_get_stats(const struct nfs *n, struct nfs_stats *out);
