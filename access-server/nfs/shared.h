/* The two structs that the rooms share. Each room declares its part in its own header and is the only one to
 * write it; the others may read it. Private to this folder. */
#pragma once

#include <sys/stat.h>
#include <uthash.h>
#include <utlist.h>

#include "access-server/nfs/fence/fence.h"
#include "access-server/nfs/nfs.h"
#include "access-server/nfs/serve/serve.h"
#include "access-server/nfs/v3/v3.h"
#include "access-server/nfs/v4/v4.h"
#include "common/base/mem.h"

struct nfs {
	/* Written by nfs.c only. */
	struct env *env;
	struct volume *v;
	const struct session *session;
	struct nfs_config config;
	uint64_t boot; /* random; part of write verifiers */
	nsec_t tick_at;

	struct nfs_serve serve;
	struct nfs_fence fence;
	struct nfs_v3 v3;
	struct nfs_v4 v4;
};

/* A procedure in progress: a call of NFS 3 or MOUNT, or one step of a compound. */
struct op {
	/* Written by serve/ only. */
	struct op *prev, *next;
	struct nfs *n;
	struct nfs_call *c;           /* arguments and results of the procedure */
	struct nfs_call *origin;      /* the client's call: `c`, or that of the compound */
	struct compound *of;          /* NULL: it is no step */
	struct step_open open;        /* all false unless it is a step */
	struct who who;
	nsec_t since;
	bool submitted;               /* the volume has `req` */
	bool hurried, failed;         /* it was interrupted: for JUKEBOX, or for an error */
	bool left;                    /* serve_abandon() */
	bool changed;                 /* serve_note_change() */
	uint64_t stale_ino;           /* serve_stale_from() */
	uint32_t stale_from;
	void (*waits)(struct op *op); /* serve_park(); NULL: it is not parked */
	void (*then)(struct op *op, int rc); /* runs when `req` is done */
	void (*ends)(struct op *op);

	/* The argument of serve_submit(): serve_start() resets it, and its caller fills in the rest. */
	struct vol_req req;

	struct op_fence fence;
	struct op_v3 v3;
};
