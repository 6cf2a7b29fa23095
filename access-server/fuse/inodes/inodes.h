/* The inodes and directory entries that the kernel has cached. */
#pragma once

#include <uthash.h>

#include "access-server/fuse/inodes/evicted_inodes.h"
#include "access-server/fuse/pages/next_read.h"
#include "access-server/fuse/call.h"
#include "access-server/fuse/size/kernel_size.h"
#include "access-server/fuse/size/newest_attrs.h"

struct told_name {
	struct told_name *next;
	uint64_t dir;
	char name[];
};

/* Whether the kernel's size of a file may be from a passive stat (size_uv.c). */
enum size_origin {
	ORIGIN_EXACT,     /* it is not */
	ORIGIN_INHERITED, /* nobody knows what a predecessor has sent */
	ORIGIN_PASSIVE,   /* the last GETATTR was passive */
	ORIGIN_REPLACED,  /* an exact answer has followed, which the kernel may have ignored */
};

/* An inode that the kernel knows. `lookups` says how often it was told of it since it last forgot it; `dir`
 * and `name` are where it last found a directory. */
struct known {
	uint64_t ino;
	uint64_t lookups;
	uint64_t dir;
	char *name;                  /* NULL: not looked up yet */
	uint32_t mode;               /* only the file type is used */
	bool deleted;                /* it has no name any more */
	bool dead;                   /* a directory that this kernel has removed */
	uint32_t generation;         /* as the kernel is told: see known_add() */
	bool adopted; /* a predecessor told the kernel of it: `lookups` and names are not complete */
	struct told_name *names;     /* told_names_sys.c: names of an inode that is no directory */
	struct kernel_size size;
	enum size_origin origin;
	unsigned changers;           /* calls that hold or await the inode's lock; the last caller */
	pid_t changer;
	pid_t reader;                /* remote_read_sys.c: asked for attributes last, to read */
	struct newest newest;
	uint64_t told_seq;         /* the highest vol_req.seq of the calls that were told attributes */
	struct tails {               /* page_tails_sys.c */
		struct tail *list;
		uint64_t shown;      /* the size that programs here know of, */
		uint64_t shown_at;   /* ... since so many calls had arrived */
		uint64_t settling;   /* the next one, when callers have returned; 0: there is none */
		uint32_t settles;    /* counts these */
	} tails;
	struct next_read next_read;
	struct call *reading, *writing; /* pages_sys.c: calls through the page cache */
	struct call *cutting;        /* calls that change the size */
	struct call *changing;       /* calls that change data past the cache */
	struct invalidation *recall; /* recalls_sys.c: the invalidation for the recall that is under way */
	nsec_t cached_at;            /* the last answer to these; 0: no pages are cached */
	bool emptying;
	struct write_run {           /* failed_writes_sys.c: ascending writes past the cache */
		uint64_t handle;
		uint64_t id, end;    /* the kernel's number of the last one, where that ends, */
		pid_t thread;        /* ... and its caller; 0: not known */
		uint64_t written_from, written_to; /* a range that they have filled; 0, 0: none */
		uint64_t first_id;
		uint32_t shrinks;    /* kernel_size.shrinks when that one arrived */
		uint32_t foreign;    /* ... and `foreign_changes` */
		bool failed;         /* the kernel may be about to cut the file */
		bool shared;         /* ... also for an inherited write through another handle */
	} run;
	struct row_undo *undo;       /* ... and its failure, for a successor */
	uint32_t foreign_changes;    /* counts the times that somebody else may have written */
	struct call *appends;        /* pieces that wait for the one before them */
	uint64_t append_next;        /* where the last submitted piece ends */
	uint64_t append_id;          /* ... and the kernel's number of its request */
	uint32_t append_shrinks;     /* `append_next` counts while kernel_size.shrinks is this */
	bool appending;              /* a piece is under way */
	unsigned leftovers;          /* how many invalidations of pages from an earlier lease are under way */
	struct known *prev, *next;   /* in fs.awake */
	bool used;                   /* since it was last looked at (known_inodes_sys.c) */
	UT_hash_handle hh;
};

/* known_inodes_sys.c, on the loop. */
void known_attach(struct fs *fs, struct volume *v, const struct front_ops *ops); /* as a front end of it */
/* An answer tells the kernel of this inode. Returns it if it is new to the kernel, otherwise NULL. */
struct known *known_add(struct fs *fs, const struct msg_r_inode *a);
void known_set_origin(struct known *k, enum size_origin origin);
void known_set_type(struct known *k, uint32_t mode);
void known_set_place(struct known *k, uint64_t dir, struct span name); /* of a directory */
struct stat stat_of(const struct msg_r_inode *a);
void known_set_deleted(struct known *k);
void known_removed(struct fs *fs, uint64_t ino); /* by a call of this kernel */
uint32_t known_generation(struct fs *fs, const struct msg_r_inode *a);
void known_forget(struct fs *fs, uint64_t ino, uint64_t lookups);
void known_free(struct fs *fs);
struct known *known_find(struct fs *fs, uint64_t ino); /* NULL: the kernel does not know it */
struct known *known_if_awake(struct fs *fs, uint64_t ino); /* neither wakes nor adopts it */
bool known_has(void *ctx, uint64_t ino);               /* as front_ops.has_inode */
nsec_t known_watch(struct fs *fs, nsec_t now);         /* lets some rest; when to call it again */

/* forget_sys.c. The first on any thread, the others on the loop. */
void forget_post(struct fs *fs, const struct fuse_forget_data *items, size_t n);
void forget_remounted(struct fs *fs, int rc);          /* an asker's answer to ASK_FORGET */
void forget_by_remount(struct fs *fs);                 /* soon, for a deleted inode */
nsec_t forget_watch(struct fs *fs, nsec_t now);
void forget_free(struct fs *fs);

/* moved_dirs_sys.c, on the loop. */
bool place_left(struct call *c);    /* true if a LOOKUP found a moved directory: it will be answered later */
void place_told(struct call *c);
void place_moved(struct call *c);   /* after a RENAME by this machine */
void place_listed(struct fs *fs, uint64_t dir, const char *name, uint64_t ino);
nsec_t places_watch(struct fs *fs, nsec_t now);

/* told_names_sys.c, on the loop. */
/* The kernel was told of this name. */
void names_told(struct fs *fs, uint64_t ino, uint64_t dir, struct span name);
void names_free(struct known *k);
struct rested *names_rest(const struct known *k);      /* with its names; the rest is to be filled in */
void names_woken(struct known *k, const struct rested *r);

/* deleted_inodes_sys.c, on the loop. */
int unused_forget(void *ctx, uint64_t ino);            /* as front_ops.forget_unused */
