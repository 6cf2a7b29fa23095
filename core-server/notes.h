/* What a core server notes of the catalog, for the day when there is none: the cluster maps, which say where
 * the blocks of its files lie, and the highest incarnation. From LEVEL_NOTES on. A running cluster uses only
 * the addresses in the newest map (dial_uv.h). Pure, but for notes_load(). */
#pragma once

#include "common/session/session.h"

#define NOTES_FILE "catalog.notes"
#define NOTES_ANY_DISK 0 /* for a reader that has not opened the store */

struct notes {
	uint64_t disk;        /* the store that they belong to */
	uint64_t incarnation; /* 0: none was seen */
	struct map **map;     /* ascending by version */
	unsigned maps;
	bool changed;         /* since the owner last cleared this */

	struct session *asked; /* NULL: no question is under way */
	struct session_call call;
	uint64_t newest;      /* the version from which the catalog is asked downwards, */
	uint64_t wanted;      /* ... and the next one; 0: it has no more */
	nsec_t pause_until;
	bool failed;
};

/* Notes the session's incarnation, and asks for the maps up to `newest` that are missing. */
nsec_t notes_tick(struct notes *n, struct env *env, struct session *s, uint64_t newest);
void notes_stop(struct notes *n); /* before the session is freed */
void notes_free(struct notes *n);
const struct map *notes_map(const struct notes *n, uint64_t version); /* NULL: unknown */

uint8_t *notes_encode(const struct notes *n, size_t *len); /* to be freed */
/* ERR_CORRUPT; -ENOENT: they are of another store. *out is usable, and empty, after an error. */
MUST_CHECK int notes_decode(struct notes *out, uint64_t disk, const uint8_t *p, size_t len);
MUST_CHECK int notes_load(struct notes *out, uint64_t disk, const char *dir); /* the same from the file */
