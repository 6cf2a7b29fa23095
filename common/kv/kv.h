/* Ordered key-value store with atomic, durable transactions: the home of everything that is
 * small and must survive (catalog, block index).
 *
 * Two backends: kv_lmdb_sys.c (servers) and kv_mem.c (simulator; commits are atomic and, as with
 * LMDB, what is not committed is gone after a crash). Over either, kv_behind.c takes commits off the
 * owner's thread. One writer at a time, owned by one thread.
 * Reads between kv_begin() and kv_commit() see the transaction's own writes. */
#pragma once

#include "common/base/base.h"

#define KV_KEY_BYTES_MAX 511

struct kv;

struct kv_span {
	const void *p;
	size_t len;
};

typedef bool kv_each(void *ctx, struct kv_span key, struct kv_span value);

/* Opens (creates) the store in directory `path`; `map_bytes` bounds its size. From then on a page that the disk
 * cannot read ends the process, with a sentence about the store opened last.
 * -EIO, -ENOSPC, -EACCES, ERR_CORRUPT, ERR_VERSION. */
MUST_CHECK int kv_open_lmdb(struct kv **out, const char *path, uint64_t map_bytes);

/* Empty in-memory store. */
struct kv *kv_new_mem(void);

/* In-memory store only: forget what was not committed, as a power cut would. Behind kv_behind.c, a job
 * that was started and has not run must not run any more. */
void kv_mem_crash(struct kv *kv);

/* In-memory store only: simulates a file system with `left` more bytes for it; UINT64_MAX: enough. Held space
 * beyond that is lost. */
void kv_mem_fill(struct kv *kv, uint64_t left);

void kv_close(struct kv *kv); /* an open transaction is dropped */

/* Starts the write transaction. Reading needs none. */
MUST_CHECK int kv_begin(struct kv *kv);
/* Makes it durable. On error nothing of it is kept and the store must be closed. */
MUST_CHECK int kv_commit(struct kv *kv);
void kv_abort(struct kv *kv);

/* As kv_commit(), but does not wait: done(ctx, rc) is called when the transaction is durable, at once by a
 * backend that needs no time. Reads see it meanwhile, and another transaction may begin, but only one commit
 * runs at a time. */
void kv_commit_start(struct kv *kv, void (*done)(void *ctx, int rc), void *ctx);
/* The same for a task: fn(store, arg), which may only hold. -EBUSY: this backend cannot while a transaction is
 * open. */
MUST_CHECK int kv_task_start(struct kv *kv, int (*fn)(struct kv *kv, void *arg), void *arg,
                             void (*done)(void *ctx, int rc), void *ctx);
/* True after a commit failed with -ENOSPC or -EFBIG in a store that keeps its changes (kv_behind.h):
 * reads still see them, and kv_commit_again() must write them before the next commit. */
bool kv_commit_left(const struct kv *kv);
void kv_commit_again(struct kv *kv, void (*done)(void *ctx, int rc), void *ctx);
bool kv_committing(const struct kv *kv); /* a commit or a task is under way */
void kv_commit_wait(struct kv *kv);   /* done() is called before it returns */
void kv_commit_forget(struct kv *kv); /* done() is not called any more */

/* Runs fn(store, arg) beside commits. It may only export, or use other files, and sees what was durable at one
 * moment since this call. One at a time; done() and -EBUSY as above. */
MUST_CHECK int kv_copy_start(struct kv *kv, int (*fn)(struct kv *kv, void *arg), void *arg,
                             void (*done)(void *ctx, int rc), void *ctx);
bool kv_copying(const struct kv *kv);
void kv_copy_wait(struct kv *kv);     /* done() is called before it returns */

/* 0, or -ENOENT. *value is valid until the next write, commit or abort. */
MUST_CHECK int kv_get(struct kv *kv, struct kv_span key, struct kv_span *value);
/* Inside a transaction only. -EFBIG, also from a commit: the map is full. -ENOSPC: the disk is. */
MUST_CHECK int kv_put(struct kv *kv, struct kv_span key, struct kv_span value);
MUST_CHECK int kv_del(struct kv *kv, struct kv_span key); /* -ENOENT if absent */

/* First entry whose key is >= `from` in memcmp order, among keys that share its first `prefix` bytes: fills
 * both. -ENOENT at the end. The spans are valid until the next write, commit or abort. It takes no longer when
 * many keys behind these were deleted and that is not committed yet. */
MUST_CHECK int kv_seek_prefix(struct kv *kv, struct kv_span from, size_t prefix, struct kv_span *key,
                              struct kv_span *value);

/* Calls each() for the entries from the first key >= `from` on that share its first `prefix` bytes, in order,
 * until it returns false. each() may not use the store. Much faster than to seek them one by one. */
MUST_CHECK int kv_walk(struct kv *kv, struct kv_span from, size_t prefix, kv_each *each, void *ctx);

/* Whole-store copy for snapshots: a consistent image of the last commit as a stream of bytes.
 * LMDB writes a compacted copy to `path` (mdb_env_copy2), and grows by what is committed meanwhile: pages
 * that the copy may have to read are not used again. The memory store serialises to a malloc'ed buffer. */
MUST_CHECK int kv_export_file(struct kv *kv, const char *path);
MUST_CHECK int kv_export_mem(struct kv *kv, void **bytes, size_t *len);
/* Opens such a file as a store, for reading only. */
MUST_CHECK int kv_open_image(struct kv *kv, const char *path, struct kv **out);
/* Replaces the whole content by an exported image, atomically and durably. A file has to be durable before. */
MUST_CHECK int kv_import_file(struct kv *kv, const char *path);
/* For kv_copy_start(): does all of that but what takes no time. The store can be read as it was until
 * kv_import_file() with the same path follows. Nothing may be committed or held from here on, and whoever opens
 * the directory anew finds the image. */
MUST_CHECK int kv_import_prepare(struct kv *below, const char *path);
MUST_CHECK int kv_import_mem(struct kv *kv, const void *bytes, size_t len);

/* Bytes in use, and the limit. Free pages inside the file do not count, except while it is copied. */
void kv_space(struct kv *kv, uint64_t *used, uint64_t *total);

/* Takes `bytes` of the file system for the store in advance, so that it does not stop in the middle when
 * others fill the disk. -ENOSPC: it holds what there was, and never more than the limit. A commit that needs
 * more takes it then, or fails. */
MUST_CHECK int kv_hold(struct kv *kv, uint64_t bytes);
uint64_t kv_held(struct kv *kv); /* UINT64_MAX: it cannot run out */
