/* A small NFSv3 client on one connection, for measurements and tests. Calls are sent without waiting, replies
 * come in any order. What fails ends the program with a sentence. */
#pragma once

#include "access-server/nfs/wire/mount3.h"
#include "access-server/nfs/wire/nfs3.h"
#include "access-server/nfs/wire/record.h"
#include "access-server/nfs/wire/rpc.h"

#define NFS_CLIENT_SLOTS 32

struct nfs_client {
	int fd;
	uint32_t calls;         /* part of their numbers: one that comes again is a repetition to the server */
	struct record_rx rx;
	struct span rest;       /* of `buf`: was read, and is not looked at yet */
	uint8_t buf[256u << 10];
};

void nfs_client_dial(struct nfs_client *c, const char *host, uint16_t port);
void nfs_client_close(struct nfs_client *c);

/* slot: tells calls under way apart. The arguments' data may go when this returns. */
void nfs_client_send(struct nfs_client *c, unsigned slot, enum nfs3_proc proc, const union nfs3_args *a);
/* The next reply; slot and procedure of its call. `r` points into *record, which is the caller's. */
unsigned nfs_client_take(struct nfs_client *c, enum nfs3_proc *proc, struct nfs3_res *r, struct record *record);

/* One call and its results without spans. Nothing else may be under way. */
void nfs_client_ask(struct nfs_client *c, enum nfs3_proc proc, const union nfs3_args *a, struct nfs3_res *r);
struct nfs3_fh nfs_client_mount(struct nfs_client *c, const char *path);
