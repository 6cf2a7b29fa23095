/* The size that the kernel has for a file, as far as the server can be certain of it.
 *
 * Programs read up to that size, whatever the server answers: see size_uv.c. This follows what the kernel
 * does (fs/fuse of Linux 5.15 to 6.18):
 *
 * - Usually it takes the size from any attributes that it is sent. But it ignores them if something else
 *   touched the inode since it asked, and the server is not told.
 * - Answers to its own writes and changes of size always count, but only when the caller wakes up. After a
 *   write the kernel makes the file at least as long as the write reached; after a change of size or
 *   attributes it sets the size in the answer. On a busy machine others may have changed the file by then.
 * - Such calls hold the inode's lock until the size is set. So when the next caller has the lock, the ones
 *   before it are through.
 *
 * Pure: no I/O, no clock. One for each inode that the kernel knows, owned by the loop. */
#pragma once

#include "common/base/base.h"

struct kernel_size {
	uint64_t size;
	uint64_t end;     /* a sleeping writer will make it at least that long; 0: there is none */
	uint64_t set;     /* a sleeping caller that changed attributes will set it to that, */
	bool sets;        /* ... if this is true */
	bool known;
	bool bounded;     /* since kernel_size_narrow() it has had no size ... */
	uint64_t least, most; /* ... outside these */
	uint32_t shrinks; /* counts the times that it may have taken a smaller one */
	uint32_t callers; /* counts the callers of both kinds */
};

/* The inode is new to the kernel, so it takes this size. */
void kernel_size_introduced(struct kernel_size *k, uint64_t size);
/* Attributes with this size are sent to the kernel. */
void kernel_size_told(struct kernel_size *k, uint64_t size);
/* A change of attributes or of the size by this machine is answered, with this size. */
void kernel_size_set(struct kernel_size *k, uint64_t size);
/* A write from this machine is answered, and the kernel believes that it ended at `end`. `grows`: the file
 * was shorter than that for the kernel when it sent the write. If not, an asynchronous write past the page
 * cache does not change the kernel's size, which may be another one by now. */
void kernel_size_written(struct kernel_size *k, uint64_t end, bool grows);
/* A read ended there, before the end of what was asked for. The kernel may take that for the end of the
 * file. */
void kernel_size_short(struct kernel_size *k, uint64_t end);
/* Somebody got the inode's lock after `callers` callers, so these are through. */
void kernel_size_awake(struct kernel_size *k, uint32_t callers);
/* An asker has seen that the kernel has this size. */
void kernel_size_seen(struct kernel_size *k, uint64_t size);
/* The kernel may have ignored writes that were answered. */
void kernel_size_doubted(struct kernel_size *k);
/* The bounds of all sizes that the kernel may have had. They are narrowed to the present size if that is
 * certain. */
uint64_t kernel_size_least(const struct kernel_size *k);
uint64_t kernel_size_most(const struct kernel_size *k);
void kernel_size_narrow(struct kernel_size *k);
/* True if no sleeping caller would change this size. */
bool kernel_size_stays(const struct kernel_size *k, uint64_t size);
/* True if the kernel has this size for certain, whatever else is on its way to it. */
bool kernel_size_is(const struct kernel_size *k, uint64_t size);
