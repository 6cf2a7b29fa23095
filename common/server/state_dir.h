/* The directory of a server: made, held by one process alone, and known to be this server's.
 *
 *   DIR/lock       held with flock() while the server runs
 *   DIR/identity   which server the directory belongs to, and a random number by which it is told from others;
 *                  written when it is first used
 *   DIR/tls/       its key and certificate, once the cluster has a CA (common/tls/keyring.h)
 *   DIR/hints      the hint servers as last learned (common/topology/hint_list.h), then the XXH3 of that
 *   DIR/stopped    empty; from an access server's stop with all data written until its next start
 *   DIR/BELOW/     where the server keeps its key-value store, if it has one
 *
 * Two processes under one server id would end each other's session; a server on the directory of
 * another would contradict what that one promised. Both are refused before anything is opened. */
#pragma once

#include "common/config/config.h"

struct state_dir {
	char path[CONFIG_PATH_MAX];
	char below[CONFIG_PATH_MAX + 32];
	int lock_fd;                     /* -1: not held */
	int inherited_lock;              /* given: the lock of a predecessor, which is still held; 0: none */
	uint64_t inherited_identity;     /* given with it; 0: none */
	bool foreign; /* then: the directory has become another server's, and stays as it is */
	uint64_t identity;               /* never 0 */
};

/* Takes c->directory. `below` NULL: the server keeps only the small files, and the directory is made if
 * it is missing. Otherwise only `format` makes it, and refuses one that has other files. 0, or a negative
 * errno with a sentence in `why`; nothing is held then. Of `d` only what is inherited has to be set. With an
 * inherited identity it does not fail, and mends the directory if it can. */
MUST_CHECK int state_dir_take(struct state_dir *d, const struct config *c, const char *below,
                              bool format, char *why, size_t why_size);
/* Whether a successor that inherits no identity would find its predecessor's. Changes nothing. */
MUST_CHECK int state_dir_check(const struct config *c, char *why, size_t why_size);
void state_dir_leave(struct state_dir *d);
struct hint_list;
/* -ENOENT, ERR_CORRUPT ...; the list is empty then. Neither needs the directory to be held. */
MUST_CHECK int state_dir_read_hints(const char *dir, struct hint_list *out);
MUST_CHECK int state_dir_write_hints(const char *dir, const struct hint_list *list);
/* Only statistics depend on these two. The second is true once after the first. */
void state_dir_note_stop(const struct state_dir *d);
bool state_dir_take_stop(const struct state_dir *d);
/* Replaces a small file atomically and durably. */
MUST_CHECK int state_dir_write(const char *dir, const char *name, const void *bytes, size_t len);
/* As mkdir -p. */
MUST_CHECK int state_dir_make(const char *path);
