/* The rows of the ledger: what programs were promised, not the server's own structs.
 *
 * A program of another release reads them, so they are a format (docs/internals/formats.md). They never
 * leave the machine, and have its byte order. No row has padding. */
#pragma once

#include <assert.h>
#include <stdint.h>

/* Of the rows, of their cells, and of the memory around them (access-server/keeper/memory.h). A program takes
 * over only from one whose format it knows. */
#define LEDGER_FORMAT 1

enum row_kind {
	ROW_SESSION,
	ROW_CALL,
	ROW_VOLUME,
	ROW_FILE,
	ROW_ENTRY,
	ROW_HANDLE,
	ROW_RESULT,
	ROW_ERROR,
	ROW_LOCK,
	ROW_LOCK_CHANGE,
	ROW_NAME,
	ROW_DIRECTORY,
	ROW_WRITEBACK_ERROR,
	ROW_UNDO,
	ROW_NBD_CLIENT, /* only at level 27: 0.2.0 cannot take over a ledger that has one */
	ROW_LOST_GROUP, /* only from level 29 on */
	ROW_LOSS_REPORT, /* only from level 29 on */
	ROW_KINDS,
};

/* One. To the cluster the successor is the same process. */
struct row_session {
	uint64_t boot, id, before, start, term, map;
	uint64_t seen_timeline, seen_applied, seen_term, seen_session;
	uint64_t seq; /* no slot has had a higher one; changed in place */
	uint32_t open_seq, session_ms, margin_ms;
	uint16_t level, proven;
};

/* A change that has a slot, from before it is sent until its answer has had its effect. */
struct row_call {
	uint64_t tag;
	uint8_t body[]; /* as in msg.h, at the cluster's level */
};

/* One, changed in place. */
struct row_volume {
	uint64_t last_handle;
	uint64_t ids_end;   /* of the inode numbers that the catalog has given */
	uint64_t replaying; /* the file whose entry is being applied at this instant; 0: none */
};

/* A file that is held, from the grant until its release is answered, or that is being reclaimed, or that has
 * ROW_BEHIND_LOSS. */
struct row_file {
	uint64_t ino;
	uint64_t epoch;      /* 0: it is not held */
	uint64_t map;
	uint64_t reclaims;   /* the ended session for which that is done; 0: none */
	uint64_t released_n; /* with `releasing`: the number that the release names */
	uint16_t releasing;  /* the catalog may have taken a release */
	uint16_t use;        /* enum file_use, as announced */
	uint32_t sized;      /* the rest is what programs see; it is changed in place */
	uint64_t size, pages, atime, mtime, ctime;
	uint64_t times_set;  /* enum row_unsafe */
};

enum row_unsafe {
	ROW_TIMES_SET = 1,   /* by a program, and they are not durable yet */
	ROW_LOGGED = 2,      /* the file's intent log is not flushed; only at level 27 */
	ROW_BEHIND_LOSS = 4, /* its writers fail if it is in a group: another file has lost log records */
};

/* The file's writers fail if it is in that group, which has lost log records. It replaces ROW_BEHIND_LOSS. */
struct row_lost_group {
	uint64_t ino, group;
};

enum entry_kind { ENTRY_WRITE, ENTRY_RESIZE, ENTRY_GROW, ENTRY_ZERO, ENTRY_ZERO_AND_GROW };

/* A change of a file's data that an fsync would have to wait for. Those of a file are in the order of their
 * rows. */
struct row_entry {
	uint64_t ino;
	uint64_t request;  /* 0: it has no number */
	uint64_t off, len; /* ENTRY_RESIZE: `off` is the size */
	uint32_t skip;     /* where its data begins in the buffer that the row keeps */
	uint16_t kind;
	uint16_t owed;     /* a program may have been told that it is done */
	uint8_t data[];    /* without a buffer; then struct entry_sums, unaligned (not from 0.2.0) */
};

#define ENTRY_NO_BUFFER UINT32_MAX /* as `skip`. 0.2.0 has a smaller number there, which it does not read */

struct entry_sums {
	uint64_t data; /* of the data of a write: write_sum.h */
	uint32_t head; /* the low half of hash64() of struct row_entry */
	uint32_t ino;  /* its low half once more: whose entry it was, if the rest is damaged */
};

struct row_handle {
	uint64_t id, ino;
	uint16_t read_only, lost, sync_fails;
	uint16_t change_lost; /* only from level 29 on */
};

/* What a request that must not run twice has done, until the program has its answer. */
struct row_result {
	uint64_t request;
	uint64_t ino, handle, off, len, size_before;
	int32_t rc;
	uint32_t only_cut; /* of a SETATTR or OPEN only the change of size is done */
};

/* ROW_ERROR: the file's next fsync fails. ROW_WRITEBACK_ERROR: the same, after a writeback of mapped pages. */
struct row_error {
	uint64_t ino;
	int32_t rc;
	union {
		uint32_t told;        /* ROW_WRITEBACK_ERROR: a close has reported it */
		uint32_t only_writes; /* ROW_ERROR: nothing else was lost. 0.5.0 ignores it, and writes 0 */
	};
};

/* An fsync has reported a lost change of this directory, at that time of the machine's boot clock. */
struct row_loss_report {
	uint64_t ino;
	int64_t at;
};

struct row_lock {
	uint64_t ino, owner, start, end, handle;
	uint32_t pid;
	uint8_t type, flavour, wait, reader; /* as in op_lock */
};

/* A lock that is being asked for, or given back. */
struct row_lock_change {
	uint64_t tag; /* of its calls */
	uint64_t request;
	struct row_lock lock;
};

/* A change of a name that the catalog does not know yet. */
struct row_name {
	uint64_t over;       /* the inode that lost its name by it, or 0 */
	uint64_t after_data; /* not 0: it is entered when the file's data is safe */
	uint8_t change[];    /* as in new_file.h */
};

/* A directory that may be delegated to this server. */
struct row_directory {
	uint64_t ino;
};

/* A write has failed, and the kernel is about to cut off what it has left
 * (access-server/fuse/size/failed_writes_sys.c). Only earlier releases read the sizes. */
struct row_undo {
	uint64_t ino, handle, size, kernel_size, written_to;
};

enum row_nbd_state { ROW_NBD_OPENING, ROW_NBD_OPEN, ROW_NBD_CLOSING, ROW_NBD_LEAVING /* in order */ };

/* A process that has an image open by NBD (access-server/nbd/clients.c). */
struct row_nbd_client {
	uint64_t pid, started;
	uint64_t ino, handle;
	uint64_t size;     /* as it was told */
	uint64_t id;       /* of a writer: the owner of its locks */
	uint64_t source;   /* the id of the writer from which it migrates, if it may give the image back */
	uint64_t fences;   /* the same id, until that writer is known to be fenced */
	uint32_t uid;
	uint16_t seat, state;
	char name[];       /* of the export, with its NUL */
};

static_assert(sizeof(struct row_session) == 104 && sizeof(struct row_volume) == 24, "LEDGER_FORMAT");
static_assert(sizeof(struct row_file) == 96 && sizeof(struct row_entry) == 40, "LEDGER_FORMAT");
static_assert(sizeof(struct entry_sums) == 16, "LEDGER_FORMAT");
static_assert(sizeof(struct row_handle) == 24 && sizeof(struct row_result) == 56, "LEDGER_FORMAT");
static_assert(sizeof(struct row_lock_change) == 64 && sizeof(struct row_undo) == 40, "LEDGER_FORMAT");
static_assert(sizeof(struct row_nbd_client) == 72, "LEDGER_FORMAT");
