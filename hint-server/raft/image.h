/* A copy of the whole catalog for a voter that lags too far: made by kv_export, sent in chunks,
 * taken in by kv_import. In a file of `dir`, or in memory when `dir` is empty (simulator).
 *
 * What may wait for a disk is for a thread that may: all but image_read(), image_part_open() and _close(),
 * image_import() behind image_prepare(), and image_drop(). */
#pragma once

#include "common/kv/kv.h"

struct image {
	uint64_t index, term; /* of the last entry it contains */
	uint64_t total;       /* bytes */
	void *mem;
	int fd;               /* -1: in memory, or none */
	char path[320];       /* "": its file has no name, and goes when it is closed */
};

/* Exports the state of the last commit. The owner finds index and term in it. */
MUST_CHECK int image_export(struct image *im, struct kv *kv, const char *dir);
/* Opens it as a store, for reading. `kv`: the store it was made of. */
MUST_CHECK int image_open(const struct image *im, struct kv *kv, struct kv **out);
/* Takes its name away. */
void image_unlink(struct image *im);
/* Makes room for im->total bytes. `name` distinguishes the images in one directory; an older one goes. */
MUST_CHECK int image_create(struct image *im, const char *dir, const char *name);
MUST_CHECK int image_write(struct image *im, uint64_t off, const void *p, size_t len);
MUST_CHECK int image_sync(const struct image *im);
/* Does not wait for the disk: -EAGAIN if this part would have to be read from there. */
MUST_CHECK int image_read(const struct image *im, uint64_t off, void *out, size_t len);
/* A part that is to be read from the disk first; it may outlive its image. */
struct image_part {
	int fd;
	uint64_t off;
	size_t len;
};

void image_part_open(struct image_part *p, const struct image *im, uint64_t off, size_t len);
void image_part_load(const struct image_part *p);
void image_part_close(const struct image_part *p);
/* Durably, after image_sync(): first image_prepare() by kv_copy_start(), then image_import() by the store's
 * owner. */
MUST_CHECK int image_prepare(const struct image *im, struct kv *below);
MUST_CHECK int image_import(const struct image *im, struct kv *kv);
/* Fine when zeroed with fd = -1. Its file stays if it has a name. */
void image_drop(struct image *im);
