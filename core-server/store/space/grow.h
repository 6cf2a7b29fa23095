/* Takes space of the file system for the data file and the index (grow.c). */
#pragma once

#include "common/disk/disk.h"

struct store;

struct growth {
	bool data;                 /* `io` is under way */
	struct disk_req io;
	struct disk_range *ranges; /* of it, if it fills holes */
	unsigned ranges_n;
	uint64_t pages;            /* of the data files after it, if it does not */
	uint64_t index;            /* bytes that the index is to hold; 0: no more than it does */
	bool holding;              /* ... and it is taking them */
	nsec_t data_again, index_again; /* after a failure */
};

/* Starts to make `pages` free pages exist beyond what is reserved. True: they are on their way. */
bool grow_data_start(struct store *s, uint64_t pages);
/* The same for free pages in a row. False: they are there, or the disk is too full for that. */
bool grow_run_start(struct store *s, uint32_t pages);
/* The same for the bytes that the index holds. */
bool grow_index_start(struct store *s, uint64_t bytes);
/* Both at once, blocking; not while anything grows in the background. True: it is there. */
bool grow_data(struct store *s, uint64_t pages);
bool grow_index(struct store *s, uint64_t bytes);
void grow_step(struct store *s); /* called from the loop */
void grow_fini(struct store *s);
