/* Whether a chain of exports can be restored, by its headers and tables. It reads no data and needs no cluster.
 *
 * Only the header of an export is followed, and only after it has proved to be the one that its child names.
 * Any other file may be a guest's disk, so the path in its header is never opened, nor even looked up. */
#pragma once

#include "cli/snapshots/header.h"

/* What a check has found; both NULL: the chain is whole. */
struct chain {
	char *missing; /* the path of the first file that is not there. Nothing is known of older ones */
	char *broken; /* a sentence, escaped */
};

/* Of the export at `path`, which need not exist yet, with that backing file. All three are silent. */
void chain_check(const char *path, const char *backing, const struct qcow2_parent *parent, struct chain *out);
void chain_free(struct chain *c);
/* Returns a descriptor. -EMEDIUMTYPE: it is no regular file, and was not opened. */
MUST_CHECK int chain_open(const char *path, struct header *out);

char *chain_path(const char *path, const char *backing); /* where QEMU looks for it; mem_free() it */
/* True if `neighbour`, the header of a file beside `path`, has that path as its backing file. */
bool chain_builds_on(const struct header *neighbour, const char *path);
