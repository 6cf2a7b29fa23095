/* DIR/backups: the last few images of the catalog, at hint and core servers. What is in an image does not
 * matter here (hint-server/catalog/catalog_image.h).
 *
 * An image is written as `unfinished`, and gets its name when it is durable: catalog-TIME-INDEX.img, with the
 * time in UTC. Other files in the folder are left alone. All functions with a directory or a writer block. */
#pragma once

#include "common/base/types.h"

#define BACKUPS_KEPT 3
#define BACKUP_PART_BYTES (1u << 20) /* that a core server fetches at once */

struct figures;

struct backup {
	uint64_t time_ms; /* since 1970; 0: there is none */
	uint64_t index, bytes;
};

struct backup_stock {
	struct backup newest;
	uint64_t bytes;   /* of all */
};

struct backup_writer {
	const char *dir;  /* the server's; the rest is private */
	int fd;
	bool open;
	uint64_t bytes, flushed;
};

MUST_CHECK int backup_begin(struct backup_writer *w);
/* Where space is short, all images but the newest make room. -ENOSPC: the server would be left too little. */
MUST_CHECK int backup_append(struct backup_writer *w, const void *p, size_t len);
/* Then deletes the oldest images, except that of the time `in_use_ms`. */
MUST_CHECK int backup_finish(struct backup_writer *w, const struct backup *b, uint64_t in_use_ms);
void backup_abort(struct backup_writer *w); /* also what an earlier process left; fine after an error */

struct backup_stock backups_stock(const char *dir);
/* Up to `len` bytes of an image: how many, or an error. Sets b->bytes. */
MUST_CHECK int64_t backup_read(const char *dir, struct backup *b, uint64_t off, void *p, size_t len);

/* After work on an image: a pause that keeps large catalogs to a hundredth of the time. */
nsec_t backup_pause(uint64_t bytes, nsec_t took);
/* Fills in a server's report. It gets an image every `period` (NSEC_NEVER: none), and has run for `up`. */
void backups_report(const struct backup_stock *stock, int rc, nsec_t period, nsec_t up, struct figures *f);
