/* Keeps the kernel's page cache coherent with the files (docs/internals/page-cache.md). */
#pragma once

#include <pthread.h>
#include <semaphore.h>

#include "access-server/fuse/inodes/inodes.h"
#include "access-server/fuse/call.h"

#define FS_INVALIDATORS 8 /* threads of each kind */

struct pages {
	uint64_t from, end; /* in bytes; end UINT64_MAX: to the end of the file */
};

struct invalidation {
	struct cds_wfcq_node node;
	struct letter letter;
	struct fs *fs;
	struct call *then;           /* is answered afterwards; NULL: the volume is told */
	bool entry, quit;
	bool leftover;               /* pages of an earlier lease, see known.leftovers */
	bool absent, again;          /* the kernel did not know the inode; this is a further try */
	struct pages *ranges;        /* if some pages are locked: the others, instead of off and len, */
	unsigned ranges_n;
	uint64_t recall;             /* ... and the cookie of the recall that they belong to */
	nsec_t look_at;              /* when to see if a call holds it up; 0: not in fs.recalls */
	struct invalidation *held_prev, *held_next;
	struct invalidator *by;
	nsec_t since;
	uint64_t calls;              /* how many had arrived by then */
	bool posted;                 /* counted in fs.dropping */
	bool forget;                 /* entry: forget the name; otherwise the kernel only looks it up again */
	bool keep;                   /* entry: if the kernel cannot look it up again, leave it */
	uint64_t ino, off, len, cookie;
	uint32_t name_len;
	char name[];
};

/* Each kind waits for different things, see invalidate_sys.c. */
enum { INVALIDATE_RECALLED, INVALIDATE_NAMES, INVALIDATE_OWN, INVALIDATE_OVERTAKEN, INVALIDATE_OTHERS,
       INVALIDATE_KINDS };

/* A thread that drops what the kernel caches. Many threads put into its queue, only this one takes. */
struct invalidator {
	pthread_t thread;
	struct cds_wfcq_head head;
	struct cds_wfcq_tail tail;
	sem_t count;
	int line;                    /* to the notifier */
	unsigned given;              /* how many invalidations it has; used by the loop only */
	struct fs *fs;
};

/* invalidate_sys.c */
/* Drops pages (len 0: to the end of the file). `then` (may be NULL) is answered after its last
 * invalidation. */
void drop_pages(struct fs *fs, uint64_t ino, uint64_t off, uint64_t len, struct call *then);
/* The same for pages of a READ that overtook the write `then`. */
void drop_overtaken(struct fs *fs, uint64_t ino, uint64_t off, uint64_t len, struct call *then);
/* The same for the page with the byte at `off`. `then` waits no longer than `limit`, unless that is 0. */
void drop_tail(struct fs *fs, uint64_t ino, uint64_t off, struct call *then, nsec_t limit);
void leftover_begins(struct known *k); /* counts in known.leftovers */
bool leftover_ends(struct known *k);   /* true: that was the last one */
void drop_leftover(struct fs *fs, uint64_t ino, uint64_t off, uint64_t len);
/* Takes ownership of `list`. Calls recall_others_dropped() afterwards. */
void drop_ranges(struct fs *fs, uint64_t ino, struct pages *list, unsigned n, uint64_t recall);
/* Makes the kernel forget a directory entry, then answers `then` (may be NULL), unless the caller clears that
 * before. */
struct invalidation *forget_then(struct fs *fs, uint64_t dir, const char *name, struct call *then);
/* Drops the attributes of an open inode. Returns when that is done, since it waits for no page. */
void drop_attributes(struct fs *fs, uint64_t ino);
MUST_CHECK int invalidators_start(struct fs *fs);
void invalidators_stop(struct fs *fs);
int invalidator_line(void); /* of the calling thread; -1: it is no invalidator */
extern const struct front_ops fs_front_ops; /* the volume's invalidations */

/* pages_sys.c, on the loop. */
void pages_begin(struct call *c);                /* it arrived */
/* The volume is done with a call; true: it will be answered later. */
bool pages_hold(struct call *c);
void pages_answered(struct call *c);
void pages_dropped(struct fs *fs, struct invalidation *in);
void pages_forget(struct known *k);
void pages_call_free(struct call *c);

/* recalls_sys.c, on the loop. */
void recall_begins(struct fs *fs, struct known *k, struct invalidation *in);
void recall_may_wait(struct fs *fs, struct known *k); /* a call arrived that may hold up the recall */
void recall_ends(struct fs *fs, struct known *k, struct invalidation *in);
void recall_others_dropped(struct fs *fs, const struct invalidation *others);
nsec_t recalls_watch(struct fs *fs, nsec_t now);

/* writeback_sys.c, on the loop. */
void writeback_begin(struct call *c);       /* answers the kernel if there is memory; the call itself goes on */
void writebacks_answer(struct fs *fs);      /* answers all that are not answered yet */
bool writeback_holds(struct call *c);       /* true: it will be submitted when older writebacks are done */
void writeback_leave(struct call *c);       /* ends its waiting */
int writeback_error(struct fs *fs, uint64_t ino, bool sync); /* the error of earlier writebacks */
bool writeback_any(struct fs *fs, uint64_t ino); /* one is not done, or its error was not reported */
void writeback_forget(struct fs *fs, uint64_t ino); /* the inode is forgotten, nobody can ask for the error */
void writebacks_free(struct fs *fs);

/* page_tails_sys.c, on the loop. */
void tails_begin(struct call *c);                /* it arrived */
bool tails_hold(struct call *c);                 /* it is done; true: it will be answered later */
void tails_read(struct call *c, struct known *k); /* a READ through the cache was answered */
bool tails_below(const struct known *k, uint64_t size);
/* The answer to `c` has attributes, sets the size, or makes the file at least that long. */
void tails_size_told(struct call *c, struct known *k, uint64_t size);
void tails_size_set(struct call *c, struct known *k, uint64_t size);
void tails_size_written(struct call *c, struct known *k, uint64_t end);
/* The kernel has this size, and answers are about to show it. They wait for known.leftovers. */
void tails_size_seen(struct fs *fs, struct known *k, uint64_t size);
void tails_locked(struct fs *fs, uint64_t ino, uint32_t number);
void tails_dropped(struct known *k, const struct invalidation *in);
void tails_free(struct known *k);

/* remote_read_sys.c, on the loop. */
void look_begins(struct call *c);                /* it arrived */
bool look_is_late(struct call *c);               /* it is done: true, and it is done again, under the lease */
void look_told(struct call *c);                  /* its attributes are about to be sent */
void look_answered(struct call *c);              /* a READ whose pages nobody may keep */
void looks_free(struct fs *fs);
nsec_t looks_watch(struct fs *fs, nsec_t now);

/* leaseless_sys.c: the same for reads from a replica; called by remote_read_sys.c and pages_sys.c. */
void bulk_read_begins(struct call *c);
bool bulk_read_is_late(struct call *c, const struct known *k);
void bulk_read_told(struct call *c);
void bulk_read_answered(struct call *c);         /* one with call.bulk_read */
void bulk_reads_watch(struct fs *fs, nsec_t now);
nsec_t bulk_reads_until(const struct fs *fs);
void bulk_reads_free(struct fs *fs);
