/* An image of the catalog: all its records in one checksummed stream, for backups. It does not depend on the
 * key-value store or on the machine. catalog_image.c has the format, and is pure; catalog_image_sys.c has the
 * functions with a path. All of them block, and none needs a particular thread.
 *
 * Reading refuses with a sentence in `why`, whose subject is the image ("is truncated: ..."):
 *   ERR_CORRUPT  no image, damaged or truncated      ERR_VERSION  written by a later release
 *   -EEXIST      of another cluster                  others       of the source, or of the store */
#pragma once

#include "common/base/types.h"
#include "common/kv/kv.h"

#define CATALOG_IMAGE_HEADER_BYTES 88
#define CATALOG_IMAGE_WHY_BYTES 256

struct catalog_image {
	uint64_t cluster, incarnation;
	uint64_t timeline, index; /* of the last log entry in it */
	uint64_t wall;            /* when the catalog was in that state: ns since 1970 */
	server_id_t server;       /* the hint server that wrote it */
	unsigned level;
	uint64_t inodes, files;
	uint64_t bytes;           /* of the image; not in the header */
};

/* Takes all of `len` bytes: 0 or an error, which ends the writing. */
typedef int catalog_image_sink(void *ctx, const void *p, size_t len);
/* Gives `len` bytes, and fewer only at the end: how many, or an error. */
typedef int64_t catalog_image_source(void *ctx, void *p, size_t len);

/* Writes the catalog in `kv`, which must not change meanwhile (kv_view.h). The caller sets im->wall and
 * im->server, and gets the rest. */
MUST_CHECK int catalog_image_write(struct kv *kv, struct catalog_image *im, catalog_image_sink *sink,
                                   void *ctx);

struct catalog_image_reading {
	uint64_t cluster;           /* that it has to be of; 0: any */
	struct kv *into;            /* an empty store, to be thrown away after an error; NULL: only verify */
	struct catalog_image image; /* filled in, also if only the header was sound */
	char why[CATALOG_IMAGE_WHY_BYTES];
};

/* Verifies all of it. With `into`, catalog_open() works on that store afterwards. */
MUST_CHECK int catalog_image_read(struct catalog_image_reading *r, catalog_image_source *source, void *ctx);
MUST_CHECK int catalog_image_read_header(struct catalog_image_reading *r, catalog_image_source *source,
                                         void *ctx);

/* The same with a file. */
MUST_CHECK int catalog_image_load(struct catalog_image_reading *r, const char *path);

/* Servers keep their images in this folder of their directory. */
#define CATALOG_IMAGE_FOLDER "backups"
/* The newest image in `folder` that is sound throughout, and of r->cluster: its path, to be freed, or NULL.
 * r->into is not used. */
char *catalog_image_find(struct catalog_image_reading *r, const char *folder);
/* By incarnation, then log index, then time. */
bool catalog_image_newer(const struct catalog_image *a, const struct catalog_image *b);
