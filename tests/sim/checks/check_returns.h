/* Checker of trap A9 for mounts whose session has ended, in both directions:
 *
 * - A handle open for writing is fenced if its mount held the lease, and another one took the file over and
 *   wrote it, or read it through such a handle, before the first asked for anything back.
 * - From level 26 on a handle that only reads and never asked for a lock is not fenced.
 * - A mount that has only made passive stats of a file asks for no lease on it, which would fence its writer.
 *   Their answers are inexact only after a fault, for no time, and while the mount has no handle of the file.
 *
 * The scenarios a9-* have the other cases of the rule. */
#pragma once

#include "common/wire/msg.h"

struct client;
struct cluster;
struct node;

struct check_returns {
	struct tenure *tenure; /* exclusive leases of the clients' files, as they were granted */
	unsigned tenures;
	struct file_user *user; /* the servers that were asked more of a file than passive stats */
	unsigned users;
};

void check_returns_sent(struct cluster *c, const struct node *from, const struct msg *m);
void check_returns_arrived(struct cluster *c, const struct node *at, const struct msg *m);
void check_returns_submitted(const struct client *cl);
void check_returns_uses(const struct client *cl, uint64_t ino); /* beside its request, as by a reclaim */
void check_returned_io(const struct client *cl); /* its operation of the history has ended */
void check_returns_fini(struct check_returns *r);
