/* A guest that fills a few files with synced writes until it gets ENOSPC, and then goes on overwriting single
 * pages. The files are too large for the history, so it keeps a model of them. A run has one such guest. */
#pragma once

#include "tests/sim/world/cluster.h"

#define IMPORTER_FILES_MAX 6
#define IMPORTER_BLOCKS 192u /* of all files together */

/* Makes `files` empty files on that access server, in the two directories by turns. */
void importer_start(struct node *n, const uint64_t dir[2], unsigned files);
uint64_t importer_ino(unsigned file);
/* Appends so many blocks. It ends early once every file is refused, or if a write waits for long. */
void importer_fill(unsigned blocks);
/* Begins to overwrite a page of the first file, unless a call is under way. It may get ENOSPC. */
void importer_overwrite(void);
bool importer_is_idle(void);
void importer_close(void); /* all files; the next write opens its file again */
void importer_crash(void); /* its host loses power and starts again */
/* Reads all files at that access server, compares them with the model, and removes them. */
void importer_end(struct node *reader);
