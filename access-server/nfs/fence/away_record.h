/* What the catalog remembers of an NFS client that was cut off: the files that it was writing. When it comes
 * back, to whatever access server, that server sees whether anybody else has written them since. Pure.
 *
 *   cut off --> pending --it is back, and the file is as it was--> forgotten
 *                  |
 *                  +------it is back, and the file has changed--> lost: old handles are refused, for good */
#pragma once

#include "common/base/types.h"
#include "common/wire/level.h"
#include "common/wire/values.h"

#define AWAY_FILES_MAX 256 /* of a client; the last ones */
#define AWAY_FILE_BYTES 20
#define AWAY_BYTES_MAX ((size_t)AWAY_FILES_MAX * AWAY_FILE_BYTES)

/* The programs of a client that lose a file (trap A9). Readers without a lock never do. */
enum loss {
	LOSS_OF_ALL,     /* writers, and readers with a lock: after a write or a conflicting lock */
	LOSS_OF_WRITERS, /* from LEVEL_USES on */
};

/* Below LEVEL_USES the catalog cannot tell a reader whether the file was written. */
static inline enum loss loss_at_level(unsigned level, enum loss loss)
{
	return level < LEVEL_USES ? LOSS_OF_ALL : loss;
}

struct away_file {
	uint64_t ino;
	enum loss loss; /* stored as the top bit of `ino` */
	uint64_t mtime; /* when the client was cut off; 0: lost */
	uint32_t era;   /* handles of earlier eras are refused once it is lost */

	bool fresh;     /* added by away_add(), and not confirmed yet */
	uint64_t found; /* the present mtime; 0: the file is gone, or cannot be looked at */
};

struct away {
	struct away_file file[AWAY_FILES_MAX]; /* oldest first */
	unsigned n;
};

/* False: the bytes are no such list, and it is empty. */
bool away_decode(struct away *a, struct span bytes);
size_t away_encode(const struct away *a, uint8_t out[AWAY_BYTES_MAX]);

/* The client is cut off. Nothing is added for a file that is pending already. */
void away_add(struct away *a, uint64_t ino, uint64_t mtime, uint32_t era);

/* Each returns whether the list has changed. */
bool away_lose(struct away *a, uint64_t ino, uint32_t era, enum loss loss); /* that is known already */
bool away_confirm(struct away *a); /* of fresh ones those stay that are found as they were left */
bool away_judge(struct away *a);   /* the client is back: what has changed is lost, other files are not */
bool away_forgive(struct away *a); /* it was never away, as another server knows */
