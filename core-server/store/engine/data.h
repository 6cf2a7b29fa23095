/* The data files: `data`, and in a large store also `data.1` to `data.7`.
 *
 * ext4 refuses a file of 16 TiB, so none has more than config.file_pages. The next one is made when it is full.
 * The place of a page (`loc`) is the number of its file above 32 bits for the page within that file. A file has
 * fewer than 2^32 pages, so places in a row lie in one file, and no request has to be split. */
#pragma once

#include "core-server/store/store.h"

#define DATA_FILES_MAX 8u
#define DATA_FILE_PAGES (UINT32_MAX - 2) /* as many as 0.4.0 lets `data` have */

struct data_files {
	struct disk_file *file[DATA_FILES_MAX]; /* NULL: not made yet; for a rescue also: lost */
};

/* A sync of all of them. */
struct data_sync {
	struct data_sync_part {
		struct disk_req io;
		struct data_sync *all;
	} parts[DATA_FILES_MAX];
	unsigned left;
	struct disk_req *failed;
	void (*done)(struct disk_req *io);
};

static inline uint64_t loc_make(uint64_t file, uint32_t page)
{
	return file << 32 | page;
}

static inline uint32_t loc_file(uint64_t loc)
{
	return (uint32_t)(loc >> 32);
}

static inline uint64_t loc_offset(uint64_t loc)
{
	return (uint64_t)(uint32_t)loc * PAGE_BYTES;
}

/* For decoders: these pages can be in a file other than the first. */
static inline bool loc_in_further_file(uint64_t loc, uint64_t pages)
{
	return loc_file(loc) > 0 && loc_file(loc) < DATA_FILES_MAX && (uint32_t)loc + pages <= DATA_FILE_PAGES;
}

/* The allocator counts the pages of all files in a row. DATA_NO_PAGE: no file can have that place. */
#define DATA_NO_PAGE ((uint64_t)1 << 62)
uint64_t data_page_of(const struct store *s, uint64_t loc);
uint64_t data_loc_of(const struct store *s, uint64_t page);
uint64_t data_file_end(const struct store *s, uint64_t page); /* the first page of the next file */

/* Opens the files, which must have `bytes` together. A failure fails the store. No further file is created. */
MUST_CHECK int data_open(struct store *s, bool large, uint64_t bytes);
/* Creates the file for that place, unless it is there. This blocks for a sync of the directory. */
MUST_CHECK int data_create(struct store *s, uint64_t loc);
void data_close(struct store *s);

uint64_t data_pages(const struct store *s);        /* of all files */
uint64_t data_backed_bytes(const struct store *s); /* disk_ops.backed_bytes() of all files */
bool data_has_pages(const struct store *s, uint64_t loc, uint64_t pages);
/* Fails the store: the file of that place is missing, or ends before it. */
void data_fail_short(struct store *s, uint64_t loc);

/* Sets the request's file and offset. If there is no such file, a read ends as behind the end of one. */
void data_locate(const struct store *s, struct disk_req *out, uint64_t loc);
void data_io(struct store *s, struct disk_req *r, enum disk_op op, uint64_t loc, void *p, size_t len,
             void (*done)(struct disk_req *));
/* done() is called once, when all have ended: with a request that has failed, if any has. */
void data_sync(struct store *s, struct data_sync *sync, void (*done)(struct disk_req *io));
