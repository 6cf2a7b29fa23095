/* The volume: files of the datastore as one access server sees them. Pure protocol core.
 *
 * Turns file operations into replicated block operations under leases: write buffer and versions,
 * majority flush, nearest-replica reads with hedging, stale map and repair, lease take, recall and
 * handover, recovery after a dead holder, session loss, lost handles (docs/internals/design.md).
 * Front ends (front.h) and the simulator's clients drive it through vol_submit(). One owner
 * loop; no I/O, no clock but env->now. */
#pragma once

#include "access-server/volume/front.h"
#include "access-server/volume/operations.h"
#include "common/base/env.h"
#include "common/session/session.h"
#include "common/topology/map.h"
#include "common/wire/msg.h"

struct volume;
struct result;

struct volume_config {
	server_id_t server;
	uint16_t site;                   /* the site of this access server; 0: none */
	project_t project;               /* the only one that it serves, as in its session; 0: all */
	char project_name[PROJECT_NAME_BYTES];
	bool exports;                    /* vol_exported_to() is used */
	uint8_t block_shift;             /* of new files; default BLOCK_SHIFT_DEFAULT */
	uint64_t buffer_bytes;           /* write buffer; default 256 MiB */
	uint64_t backlog_bytes;          /* of it, what a file may always have; default 4 MiB */
	uint64_t journal_slack_bytes;    /* space asked of each core server in advance */
	nsec_t stale_after;              /* a replica that is silent for so long becomes stale; default 1 s */
	nsec_t repair_every;             /* how often background repair looks for work; default 2 s */
	unsigned repairs_max;            /* unused files repaired at the same time; at most 32, the default */
	uint64_t copy_rate;              /* limit for background copies in bytes a second; 0: none */
	nsec_t follow_writer;            /* a file written here for so long gets its home here; 0: never */
	unsigned hold_after;             /* after so many new files in a row a directory is held; default 4 */
	unsigned load_max;               /* names of such a directory fetched at a time; default 20000 */
	nsec_t hold_rest;                /* ... but not so soon after others wanted it; default 10 s */
	unsigned held_max;               /* exclusive leases on unused files; default 20000 */
	unsigned exceptions_max;         /* exceptions in one CLOSE; default 65536, which core servers accept */
	unsigned turn_blocks;            /* blocks that are decided or settled in a turn; default 4096 */
	unsigned turn_items;             /* cached names that are freed without a pause; default 4096 */
	uint32_t dirents_bytes;          /* of a directory are asked for at once; default 256 KiB */
	uint32_t look_bytes;             /* of a file are read through its holder a second; default 2 MiB */
	struct ledger *ledger;           /* the one of the session; NULL: nothing outlives the process */
};

/* What the volume wants from the program around it. */
struct volume_ops {
	/* Round-trip time to a server in ns; 0: unknown. The nearest replica is asked first. */
	nsec_t (*rtt)(void *ctx, server_id_t server);
	/* net_position(), net_on_its_way() and net_expedite(). NULL: the connections have no queues. */
	uint64_t (*position)(void *ctx, server_id_t server);
	bool (*on_its_way)(void *ctx, server_id_t server, uint64_t ino, uint64_t position);
	void (*expedite)(void *ctx, uint64_t ino);
	void (*log)(void *ctx, const char *key, const char *text);
	void (*note)(void *ctx, const char *key, const char *text); /* the same for what is no fault */
};

enum vol_flags {
	VOL_F_APPEND = 1,       /* WRITE: at the end of the file; `off` is ignored */
	VOL_F_DSYNC = 2,        /* WRITE: flushed before the answer; FSYNC: data only */
	VOL_F_SYNC = 4,
	VOL_F_WRITEBACK = 8,    /* WRITE: dirty pages of a mapping; carried out even during a recall */
	VOL_F_EXCL = 16,        /* CREATE */
	VOL_F_WAIT = 32,        /* SETLK */
	VOL_F_STANDBY = 1 << 28, /* ... by this server, until another one fails: no program waits */
	VOL_F_CLAIM = 524288,   /* SETLK: the owner had it at another server; -ESTALE: somebody else had it */
	                        /* since. F_UNLCK: the owner is not heard of, and may claim it later */
	VOL_F_FLOCK = 64,       /* SETLK, GETLK */
	VOL_F_MARKER = 1 << 27, /* SETLK, GETLK: of the flavour LOCK_MARKER */
	VOL_F_KEEP_SIZE = 128,  /* FALLOCATE */
	VOL_F_PUNCH = 256,
	VOL_F_ZERO_RANGE = 512,
	VOL_F_SEEK_DATA = 1024, /* SEEK; else SEEK_HOLE */
	VOL_F_TRUNC = 2048,     /* OPEN */
	VOL_F_KILL_SUID = 4096, /* WRITE, SETATTR size: clear setuid/setgid */
	VOL_F_READ_ONLY = 8192, /* OPEN, CREATE: the handle does not allow writing; */
	                        /* SETLK with VOL_F_CLAIM: nor does any open of that client */
	VOL_F_BY_WRITER = 1 << 24, /* READ without a handle: the client has the file open for writing */
	VOL_F_PLUS = 16384,     /* READDIR: with attributes */
	VOL_F_READS = 32768,    /* GETATTR: a read of the file follows */
	VOL_F_KEPT = 262144,    /* READ: what asked for it uses the answer without asking again, as a mapping */
	VOL_F_LENT = 131072,    /* READ, SEEK by the volume itself: for another site, under the lease here */
	VOL_F_UNDO = 65536,     /* SETATTR size: removes what a failed write has left, up to `len` at most */
	VOL_F_AGAIN = 1 << 29,  /* a predecessor had it under this `id`, and may have carried it out */
	VOL_F_REPLAY = 1 << 30, /* by the volume itself: an entry of the ledger */
};

#define VOL_XATTR_KILL_SGID 8 /* as in op_setxattr */

/* What another server that holds the file sends along with attributes. A read that began before GETATTR can
 * have it: it was true since then. */
struct vol_along {
	uint64_t off;            /* GETATTR with VOL_F_READS: what will probably be read; len 0: no idea */
	uint32_t len;
	struct slice data;       /* that, up to the end of the file; one reference is the caller's */
	uint64_t size;           /* of the file at that moment */
	uint64_t seq;            /* for the volume */
};

enum vol_attr_valid { /* SETATTR; the first six are enum setattr_valid */
	VOL_ATTR_SIZE = 64, VOL_ATTR_ATIME_NOW = 128, VOL_ATTR_MTIME_NOW = 256,
};

/* One operation. Inputs must stay unchanged until done() is called, and then the outputs are set. `rc` is 0
 * or a negative errno. Every operation may fail with -EIO on a lost handle, or -EINTR after
 * vol_interrupt(). */
struct vol_req {
	enum vol_op op;
	unsigned flags;
	uint64_t id;             /* not 0: it outlives the process, and so does a handle that it opens */
	struct front *front;     /* whose it is; NULL: of none, nothing of the answer is remembered */
	const uint8_t *client;   /* for statistics: the 16 address bytes of an NFS client; NULL: local */
	uint64_t ino;            /* the file, or the directory of `name` */
	uint64_t handle;         /* of the open file; 0: none (e.g. truncate by path) */
	struct span name;        /* LOOKUP CREATE LINK UNLINK RMDIR RENAME *XATTR; CREATE of a file: */
	                         /* may be empty: then the file exists until it is closed, unless a LINK gives
	                          * it a name */
	uint64_t new_ino;        /* LINK: the file to link; RENAME: the new directory */
	struct span new_name;    /* RENAME */
	uint32_t rename_flags;   /* RENAME_NOREPLACE, RENAME_EXCHANGE */
	struct span value;       /* SETXATTR value; CREATE: symlink target */
	uint32_t xattr_flags;    /* XATTR_CREATE, XATTR_REPLACE, VOL_XATTR_KILL_SGID */
	uint32_t mode, uid, gid; /* CREATE, SETATTR */
	uint32_t umask;          /* CREATE: taken from the mode, unless the directory has a default ACL */
	uint64_t rdev;
	unsigned valid;          /* SETATTR: bits of both enums */
	uint64_t size, atime, mtime;
	uint64_t off, len;       /* READ WRITE FALLOCATE SEEK(off) READDIR(off = cookie, len = bytes) */
	struct vol_along along;  /* GETATTR, and then the READ of the same system call */
	uint64_t since;          /* READ: the `stamp` of a request that came after its caller began; 0: none */
	struct slice data;       /* WRITE: the volume takes its own reference */
	struct {                 /* SETLK GETLK; also filled by GETLK */
		uint64_t owner, start, end;
		uint32_t pid;    /* with LOCK_PID_CLAIMABLE: the owner may claim it at another server */
		uint8_t type;    /* F_RDLCK F_WRLCK F_UNLCK */
	} lock;

	void (*done)(struct vol_req *req);
	int rc;
	struct msg_r_inode attr; /* LOOKUP GETATTR SETATTR CREATE LINK: the present attributes; */
	                         /* RENAME: only the number of what was moved, 0: nothing; UNLINK: number */
	                         /* and state of what lost a name, 0: it is not known here */
	nsec_t attr_valid;       /* how long the front end may believe it, <= 0.5 s */
	nsec_t entry_valid;      /* LOOKUP (also when rc is -ENOENT), CREATE, LINK */
	uint64_t out_handle;     /* OPEN, CREATE */
	uint64_t out_len;        /* READ WRITE; SEEK: the offset; RENAME: the inode that lost its name */
	                         /* by it, with its state in `attr`; 0: none that is known here */
	uint64_t out_off;        /* WRITE: where the data went (VOL_F_APPEND); RENAME: the inode that it */
	                         /* changed places with, 0: none */
	uint64_t size_before;    /* FALLOCATE, and SETATTR or OPEN that set the size */
	bool leaving;            /* READ, WRITE: the lease is being given up, or is gone: what the front */
	                         /* end keeps of it may grow old unnoticed */
	bool looked;             /* READ: another server holds the file, and may write it now. With */
	                         /* attributes: each read of the file will cost a round trip to that server */
	uint64_t stamp;          /* counts requests; set by vol_submit() */
	uint64_t as_of;          /* READ without a lease: data and `attr` are not older than the request with */
	                         /* this stamp; otherwise 0 */
	bool stripped;           /* the change removed setuid, setgid or capabilities */
	bool keep_cache;         /* OPEN: a data lease is held and was since the front end read what */
	                         /* it has of the file: that is still good */
	struct slice out;        /* READ data, READLINK, xattrs, dirents: one reference is the caller's */
	struct msg_r_statfs statfs;
	struct result *result;   /* for the volume, until vol_answered() */
	void *backend[15];       /* for the volume */
};

/* READDIR output records, each: u64 ino, u64 next cookie, u32 type (mode bits), u16 name length,
 * name. r_dirents on the wire has the same form. */
#define DIRENT_HEAD_BYTES 22
/* READDIR with VOL_F_PLUS: behind each record. `len` counts what the kernel needs for an entry. */
struct vol_dirent_plus {
	struct msg_r_inode attr; /* ino 0: unknown; else the front end is told, as by a LOOKUP */
	nsec_t attr_valid, entry_valid;
};
#define DIRENT_KERNEL_BYTES(name_len) (152 + ALIGN_UP((name_len), 8))

struct volume *vol_new(struct env *env, struct session *session, const struct volume_config *c,
                       const struct volume_ops *ops, void *ctx);
void vol_free(struct volume *v);

void vol_submit(struct volume *v, struct vol_req *req); /* never calls done() itself */
/* The caller is about to die, or does not want to wait for a lock any more. If the request is waiting (for a
 * session, lock or lease) it ends with -EINTR. */
void vol_interrupt(struct volume *v, struct vol_req *req);
bool vol_waits_for_room(const struct vol_req *req); /* a submitted one does: for the buffer, or for a limit */

/* For a request with an id, after done(): its answer has been given, so no successor will get it again. */
void vol_answered(struct volume *v, struct vol_req *req);

/* --- for a successor, right after vol_new() --- */

/* Goes on from the ledger. `front` has the handles, or is NULL. With `blame` the entries of a file are dropped
 * if the predecessor died while it replayed one; then it returns true. */
bool vol_inherit(struct volume *v, struct front *front, nsec_t died_at, bool blame);
void vol_inherited(struct volume *v); /* all requests of the predecessor were submitted again */
/* That one will be submitted again, perhaps only after vol_inherited(). True if it was carried out. */
bool vol_expect(struct volume *v, uint64_t id);
void vol_lose_writers(struct volume *v, uint64_t ino); /* the front end has dropped a write: its handles fail */

/* Messages for the volume: answers of core servers, recalls and others. Answers to session requests go to the
 * session. */
void vol_recv(struct volume *v, const struct msg *m);
void vol_peer_up(struct volume *v, server_id_t peer);    /* connected, or able to send again after -EAGAIN */
void vol_peer_down(struct volume *v, server_id_t peer);
nsec_t vol_tick(struct volume *v, nsec_t now);
/* For tests, after vol_tick(): checks the invariants of the files that are in use (check.c). */
void vol_check(const struct volume *v);

/* The session module calls these, with the volume as ctx. */
extern const struct session_ops vol_session_ops;

/* Moves the file's replica in site `from` to site `to`, or within its site (to = from) to the servers that
 * `map` has there; map 0: the file's present one. from = to = 0: only the map changes. If the file is not
 * held here, its lease is taken for this. The catalog knows how it ends. False: not possible now. */
bool vol_move(struct volume *v, uint64_t ino, uint16_t from, uint16_t to, uint64_t map);

project_t vol_project(const struct volume *v); /* its root is project_root() of that */
/* The project that NFS clients at this address get; 0: none, or it is not known yet. */
project_t vol_exported_to(const struct volume *v, uint8_t family, const uint8_t addr[16]);

/* The newest map that is in use here; NULL: none yet. */
const struct map *vol_map(const struct volume *v);
/* Files may be placed by older maps, so the access server has to connect to the core servers of all maps in
 * use. vol_maps() counts the maps that have arrived. vol_map_next() returns the first one for `after` = NULL,
 * and NULL at the end. */
unsigned vol_maps(const struct volume *v);
const struct map *vol_map_next(const struct volume *v, const struct map *after);
bool vol_knows_server(const struct volume *v, server_id_t core);

struct vol_stats {
	uint64_t files, buffered_bytes, stale_blocks, repairs, recoveries, hedged, lost_handles;
	uint64_t lost_pages; /* pages that no replica can read */
	uint64_t writes, reads, flushes;
	uint64_t leaseless, compared; /* reads without a lease, and questions about pages that differ */
	uint64_t held; /* files */
	uint64_t moves; /* moves asked for and completed here */
	uint64_t acknowledged; /* records that core servers acknowledged */
};
/* --- for a server that is about to end --- */

/* From now on requests that change files are not accepted, and never answered. The kernel may still write its
 * dirty pages. */
void vol_end_changes(struct volume *v);
/* Notes the paths of files with unwritten data, which may be unknown later. */
void vol_note_paths(struct volume *v);
bool vol_has_unwritten(struct volume *v);
/* Calls f for each file that would lose something if this server died now. `path` is "" if it is unknown.
 * `bytes` is how much of its content would be lost; 0: only times, or a change of its size. Returns the
 * sum. */
uint64_t vol_each_unwritten(struct volume *v,
                            void (*f)(void *ctx, uint64_t ino, const char *path, uint64_t bytes), void *ctx);
/* Calls f for the files that are held exclusively, until it returns false. `path` as above. */
void vol_each_held(struct volume *v, bool (*f)(void *ctx, uint64_t ino, const char *path), void *ctx);
/* Gives all exclusive leases back, as if they were recalled. From now on no fsync is accepted. */
void vol_give_back(struct volume *v);
bool vol_gave_back(const struct volume *v); /* true if none is left */
void vol_get_stats(const struct volume *v, struct vol_stats *out);
/* How long the oldest request about that inode has waited, except for a lock; 0: there is none. */
nsec_t vol_waiting(struct volume *v, uint64_t ino);
/* How many bytes of the space that the core server promised are still needed here. */
uint64_t vol_promised(const struct volume *v, server_id_t core);

/* True if the file can be written here without asking anybody. */
bool vol_holds(struct volume *v, uint64_t ino);
/* The attributes if a lease makes them certain. False: others may have newer ones. */
bool vol_get_attr(struct volume *v, uint64_t ino, struct msg_r_inode *out);

/* The inode as others would be told it now, if nobody has to be asked for that; false: somebody has to. */
bool vol_known_attr(struct volume *v, uint64_t ino, struct msg_r_inode *out);
/* Every call on it gives -EIO until it is closed: another server took the file, or what was written is gone. */
bool vol_handle_lost(struct volume *v, uint64_t handle);
/* For a handle that stands for the opens of several clients: whether any of them allows writing. */
bool vol_handle_writes(struct volume *v, uint64_t handle);
void vol_handle_set_writes(struct volume *v, uint64_t handle, bool writes);
/* After a crash mtime and ctime may be so much later than the last write. */
#define VOL_TIMES_AHEAD (2 * NSEC_SEC)
/* How often something may have been dropped that was written and not flushed. */
uint64_t vol_losses(const struct volume *v);

struct vol_file_stats {
	uint64_t epoch, size, mtime;
	uint64_t unflushed_bytes;   /* not on two replicas yet, including times and trims */
};
/* The last time that a file was lost here: another server took its lease or locks, and unwritten data was
 * gone. */
struct vol_loss {
	uint64_t ino, epoch;
	nsec_t at;                  /* when it was noticed, on the clock of vol_tick() */
	server_id_t by;             /* the server that last got a lease or lock on it; 0: unknown */
	const char *why;
	unsigned handles;           /* lost handles that are not closed yet */
};
bool vol_get_loss(struct volume *v, uint64_t ino, struct vol_loss *out);

/* The file as it is here, for the administrator. False: not held for writing, not recovered yet, or no valid
 * session. */
bool vol_get_file(struct volume *v, uint64_t ino, struct vol_file_stats *out);
/* The same without what has to be counted: unflushed_bytes is 0. */
bool vol_get_held(struct volume *v, uint64_t ino, struct vol_file_stats *out);

struct vol_open_file {
	uint64_t ino;
	bool writing;
};
/* Returns how many regular files have a handle. `out` gets up to `max` of them, written ones first. */
unsigned vol_get_open_files(const struct volume *v, struct vol_open_file *out, unsigned max);
