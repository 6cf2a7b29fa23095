/* Snapshots and clones of a run. An image is one that nobody has written. check_images.h judges them.
 *
 * Taking one is a read of all of its source in the history, through a mount that never dies. What that read
 * returned is filled in when the image is first read: that is its full copy. A clone may then become one of the
 * history's files. */
#pragma once

#include "common/wire/ioctls.h"
#include "tests/sim/clients/client.h"

#define IMAGES_MAX 200
#define IMAGES_AT_ONCE 4
#define NO_FILE UINT32_MAX

enum image_state {
	IMAGE_UNSURE, /* the call is under way, or has got no answer */
	IMAGE_REFUSED,
	IMAGE_MADE,
	IMAGE_DELETED, /* or may be */
};

struct image {
	enum image_state state;
	char name[8];
	bool clone;
	bool damaged;             /* a scenario has found that it is marked so */
	bool may_lack_page;       /* a read may end with EIO; what it returns is still compared */
	uint64_t ino;             /* 0: nobody has looked it up */
	uint32_t source;          /* the file of the history that it shows; NO_FILE: another one */
	const struct image *like; /* it was made from this image, and the history has no read for it */
	struct image *first;      /* of those that one call has made */
	uint32_t read;            /* in the history; the next op is its stat */
	uint32_t ended;           /* so many ops had begun when it was known to be there; 0: it is not */
	uint8_t *bytes;           /* the full copy, with zeros up to FILE_BYTES; NULL: not read yet */
	uint64_t size;
	struct ioctl_point point;
	uint32_t file;            /* in the history, once it may be written; NO_FILE: not yet */
};

struct image_source {
	uint32_t file;            /* of the history, or NO_FILE and one of these: */
	const struct image *image;
	uint64_t ino;
};

/* What a client is doing with images. */
struct image_job {
	struct image *image;
	const struct image *since;
	unsigned count;
	uint64_t handle, off, size;
	struct ioctl_point point;
	int rc;
	unsigned refusal;
	uint8_t *bytes;
	uint8_t changed[FILE_BYTES / PAGE_BYTES]; /* enum page_change */
	uint8_t files[IMAGES_AT_ONCE * 20];
};

enum page_change { PAGE_SAME, PAGE_DATA, PAGE_HOLE };

struct images {
	struct image image[IMAGES_MAX];
	unsigned n;
	struct image_job *job[CLIENTS_MAX];
	uint64_t (*other)(uint32_t file); /* random runs take these files instead of the history's, ... */
	uint32_t others;                  /* ... so many; mixed ones take both */
};

struct images *images_of(struct cluster *c);
void images_free(struct images *all); /* may be NULL */
struct image_job *image_job(struct client *cl);

/* Each of these ends with `after`, and with its result in cl->rc. */

/* Returns the first new image. -EAGAIN: refused, and the job says why. */
struct image *images_take(struct client *cl, const struct image_source *from, unsigned n, bool clones,
                          void (*after)(struct client *cl));
/* Looks it up, reads all of it, and seeks in it. Of a snapshot it also asks what has changed since another one,
 * or since NULL. */
void image_examine(struct client *cl, struct image *i, const struct image *since,
                   void (*after)(struct client *cl));
void image_delete(struct client *cl, struct image *i, void (*after)(struct client *cl));

/* Of a clone that has been examined. Returns its index in the history. */
uint32_t image_becomes_file(struct cluster *c, struct image *i);

void client_step_images(struct client *cl); /* images_work.c */
