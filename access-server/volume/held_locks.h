/* The locks that this server holds, for a front end that releases them and takes them again later. */
#pragma once

#include "common/base/types.h"

struct volume;

struct vol_range {
	uint64_t start, end; /* inclusive */
	uint8_t type;        /* F_RDLCK or F_WRLCK */
};

/* Calls f for each byte-range lock that the owner holds on the file. f must not call the volume. */
void vol_each_lock(struct volume *v, uint64_t ino, uint64_t owner, void (*f)(void *ctx, struct vol_range r),
                   void *ctx);
