/* Checker of a single listing, entry by entry, as READDIR and READDIRPLUS give them through FUSE or NFS.
 *
 * What holds whatever happens to the directory meanwhile: "." and ".." come first, once each, and lead where
 * they should; nothing else than names that exist now and then; each with the type that it has; places rise,
 * so that a listing ends. Whether the right names are there depends on when they came and went: check_names.h
 * judges that. */
#pragma once

#include "common/base/bytes.h"
#include "tests/sim/history/check_names.h"

struct listing_entry {
	struct span name;
	uint64_t ino, cookie;
	uint32_t type;             /* S_IFREG ...; 0: not told */
};

struct listing {
	uint64_t self, parent;     /* what "." and ".." have to be */
	bool dotless;              /* version 4 of NFS lists neither */
	const struct span *names;  /* that may be there: NAMES_MAX of them, or fewer and an empty one */
	uint32_t type;             /* of these; 0: not judged */
	uint64_t cookie;           /* the listing goes on from there; 0: from the beginning */
	unsigned entries;
	uint64_t ino[NAMES_MAX];   /* of names that came; 0: it did not */
	uint8_t again;             /* those that came more than once, a bit each */
	unsigned last;             /* the name that came last; NAMES_MAX: that were dots */
};

/* Returns what is wrong with it, or NULL. */
const char *listing_add(struct listing *l, const struct listing_entry *e);
const char *listing_end(const struct listing *l);
