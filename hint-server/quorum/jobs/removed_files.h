/* Tells core servers about deleted files (removed_files.c). */
#pragma once

#include "common/base/types.h"

#define REMOVED_MAX 1024

struct hint;
struct removed_files {
	unsigned n;
	uint8_t inos[REMOVED_MAX * 8];
};

void removed_files_add(struct hint *h, uint64_t ino); /* called while the log is applied */
void removed_files_tell(struct hint *h);              /* called by the leader's tick */
