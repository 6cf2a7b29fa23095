/* The NFS server: answers calls (wire.h) with the files of a volume. Pure: the listener brings the calls, the
 * event loop the ticks.
 *
 * Nothing that a client is given belongs to one server. File handles name cluster and inode, directory cookies
 * come from the catalog, and what was answered as durable is on two sites. So a client goes on at any access
 * server of any site after this one has died. Data that it had not committed it sends again, and with version 4
 * it claims again what it had open and locked. */
#pragma once

#include "access-server/nfs/wire/wire.h"
#include "access-server/volume/volume.h"
#include "common/config/config.h"
#include "common/session/session.h"

struct nfs_config {
	uint64_t cluster;
	enum nfs_squash squash;
	const char *clients; /* as showmount(8) tells it: prefixes, separated by blanks */
	nsec_t shared_for;   /* after two clients have written a file; default 5 min */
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

/* --- for the listener --- */

/* Takes ownership of the call. Replies come in any order, and a call that waits holds up no other. */
void nfs_call(struct nfs *n, struct nfs_call *c);
/* The client has moved to another server and resends the call there, so whatever has not happened here yet must
 * not happen any more. The call still gets a reply. */
void nfs_left(struct nfs *n, struct nfs_call *c);
/* The client has stopped answering (liveness.h). When it returns, to any server, it is fenced from the files
 * that others have written meanwhile. True: that is recorded. False: not yet, call again. */
bool nfs_cut_off(struct nfs *n, const struct nfs_client_addr *client);
void nfs_answers(struct nfs *n, const struct nfs_client_addr *client); /* it answers again */

struct nfs_stats {
	uint64_t calls, under_way, repeated, stale, open_files;
	uint64_t reply_bytes; /* that are kept for repeated calls of version 3 */
};
void nfs_get_stats(const struct nfs *n, struct nfs_stats *out);
