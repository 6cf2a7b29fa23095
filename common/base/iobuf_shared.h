/* Buffers in memory that outlives the process: the data of writes that an access server has not stored yet.
 *
 * Such a buffer is an iobuf like any other, under the same budget. Its *place* names it in every process that
 * has the same region. Nothing about the buffers is kept in the region: a successor adopts those that its
 * ledger names, and the others are free. */
#pragma once

#include <stddef.h>

#include "common/base/iobuf.h"

#define IOBUF_SHARED_SIZES 11 /* powers of two, from 4 KiB on; each has a part of the region */
#define IOBUF_SHARED_MAX (4u << 20)

/* Once, before any thread starts. The region has IOBUF_SHARED_SIZES parts, each larger than the budget and
 * aligned to the machine's pages. */
void iobuf_share(void *region, uint64_t part_bytes);
/* As iobuf_new() and iobuf_new_reserve(), which they are without a region or above IOBUF_SHARED_MAX. */
struct iobuf *iobuf_new_shared(uint32_t size);
struct iobuf *iobuf_new_shared_reserve(uint32_t size);
/* As iobuf_new_reserve(), for data that may be sent to the kernel. A large one is shared, which saves a copy
 * there (access-server/fuse/device/saved_sys.c). */
struct iobuf *iobuf_new_answer(uint32_t size);
bool iobuf_is_shared(const void *data);
uint64_t iobuf_place(const struct iobuf *b); /* 0: it is not in the region */
struct iobuf *iobuf_at(uint64_t place);      /* one that is in use */
/* Takes a reference to the buffer of a predecessor. A new process allocates none before iobuf_adopted(). */
struct iobuf *iobuf_adopt(uint64_t place);
void iobuf_adopted(void);
/* Returns the memory of buffers that are not needed any more to the system. Returns when to call it again. */
nsec_t iobuf_shared_tick(nsec_t now);

/* Between the two allocators. */
void iobuf_count(uint32_t bytes);
void iobuf_shared_free(struct iobuf *b);
