/* The state of the volume and of a file, in one part for each room. access-server/README.md lists the rooms.
 *
 * Any room may read any part. Only the room that declares a part writes it, and a room calls only rooms below
 * it. rooms.txt has their order and the few callbacks; tests/tidy/rooms.py checks both rules.
 *
 * Two more rules hold everywhere: an answer leaves only through vol_complete(), and whatever is true only under
 * a lease is checked where it is used. */
#pragma once

#include "access-server/volume/blocks/blocks.h"
#include "access-server/volume/engine/engine.h"
#include "access-server/volume/inode/inode.h"
#include "access-server/volume/io/io.h"
#include "access-server/volume/lease/lease.h"
#include "access-server/volume/ledger/ledger.h"
#include "access-server/volume/local/local.h"
#include "access-server/volume/locks/locks.h"
#include "access-server/volume/meter.h"
#include "access-server/volume/names/names.h"
#include "access-server/volume/projects/projects.h"
#include "access-server/volume/quorums/quorums.h"
#include "access-server/volume/recovery/recovery.h"
#include "access-server/volume/repair/repair.h"
#include "access-server/volume/rpc/rpc.h"
#include "access-server/volume/snapshots/snapshots.h"

/* An inode that is known here. */
struct file {
	UT_hash_handle hh; /* in vol_engine.files */
	struct volume *v;
	uint64_t ino;
	struct file_engine engine;
	struct file_blocks blocks;
	struct file_ledger ledger;
	struct file_inode inode;
	struct file_snapshots snapshots;
	struct file_locks locks;
	struct file_names names;
	struct file_projects projects;
	struct file_quorums quorums;
	struct file_local local;
	struct file_recovery recovery;
	struct file_repair repair;
	struct file_io io;
	struct file_lease lease;
	char *path; /* found by vol_note_paths(), or NULL */
};

struct volume {
	struct env *env;
	struct session *session;
	struct volume_config config;
	const struct volume_ops *ops;
	void *ctx;
	nsec_t now;             /* when the running entry point was called */
	struct vol_stats stats; /* each counter has one writing room */
	struct vol_engine engine;
	struct vol_rpc rpc;
	struct vol_blocks blocks;
	struct vol_ledger ledger;
	struct vol_snapshots snapshots;
	struct vol_locks locks;
	struct vol_names names;
	struct vol_projects projects;
	struct vol_quorums quorums;
	struct vol_local local;
	struct vol_recovery recovery;
	struct vol_repair repair;
	struct vol_io io;
	struct vol_lease lease;

	/* The rest belongs to the files at the top. */
	bool stepping;              /* vol_step() is running */
	nsec_t shared_until;        /* shared leases expire then, unless heartbeats put it off */
	bool fence_told;            /* the kernel was told to drop all pages: the session may end */
	uint64_t last_seq;          /* the last vol_req.seq */
	struct req_state *timed;    /* requests of programs that are not answered yet, oldest first */
	struct wait_log *wait_log;  /* NULL: no request has waited long yet */
	struct telling *tellings;   /* front_notify.c, */
	struct vol_req *telling;    /* ... and their requests */
	struct vol_req *too_late;   /* requests that came after vol_end_changes() */
	bool ending, giving_back;   /* since vol_end_changes(), and vol_give_back() */
	uint64_t stale_blocks;      /* the number in heartbeats, */
	nsec_t stale_counted_until; /* ... and until when it is not counted again */
	struct vol_meter meter;
	struct vol_inherit {        /* inherit.c */
		bool successor;
		bool submitted;         /* vol_resubmit_done() was called */
		nsec_t believed_until;  /* the kernel may use what the predecessor told it */
		uint64_t last_cookie;   /* of the invalidations at the start */
		struct inherited_call *calls;
		unsigned releases, reclaims; /* how many of these are such */
		struct vol_req *waiting;
	} inherit;
};

/* For paths: a member never sees the name of its root. True if *ino was that, and is now its parent. */
static inline bool names_own_root(const struct volume *v, uint64_t *ino, struct span *name)
{
	if (*ino != project_root(v->config.project))
		return false;
	*ino = FILE_ROOT;
	*name = (struct span){(const uint8_t *)v->config.project_name,
	                      (uint32_t)strlen(v->config.project_name)};
	return true;
}

static inline bool file_regular(const struct file *f)
{
	return (f->inode.catalog.mode & 0170000) == 0100000;
}

static inline bool file_is_snapshot(const struct file *f)
{
	return f->inode.catalog.sharing & SHARING_SNAPSHOT;
}

static inline bool file_has_base(const struct file *f)
{
	return f->inode.catalog.sharing & (SHARING_SNAPSHOT | SHARING_CLONE);
}

static inline uint64_t file_block_bytes(const struct file *f)
{
	return (uint64_t)1 << f->inode.catalog.block_shift;
}

/* True if the catalog last said that another session holds the file. Then only the holder knows size and
 * times. */
static inline bool file_held_remotely(const struct file *f)
{
	return file_regular(f) && f->lease.mode == LEASE_NONE && f->inode.catalog.state & INODE_HELD &&
	       !f->ledger.inherited;
}

static inline struct map_layout file_layout(const struct file *f)
{
	const uint16_t *site = f->blocks.site;

	return (struct map_layout){f->blocks.map, site};
}

static inline unsigned file_slots(const struct file *f)
{
	return slots_used(f->blocks.site);
}

/* The file's list of quorums, as the catalog gave it last. */
static inline slot_sets_t file_list(const struct file *f)
{
	return f->quorums.list ? f->quorums.list : f->blocks.usual;
}

/* The quorums that every later recovery has to meet: without those that are being removed. */
static inline slot_sets_t file_listed(const struct file *f)
{
	return file_list(f) & (slot_sets_t)~f->quorums.retired;
}

/* The quorums that confirm flushes. */
static inline slot_sets_t file_counted(const struct file *f)
{
	return file_listed(f) & (f->blocks.usual | f->quorums.granted);
}

/* False for a file whose list is any two of three sites, and stays so. */
static inline bool file_list_varies(const struct file *f)
{
	return f->v->env->levels.cluster >= LEVEL_QUORUMS &&
	       (f->quorums.list || !sites_distinct(f->blocks.site));
}
