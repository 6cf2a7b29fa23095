/* What every room needs: failure, disk requests, and work that must wait for the loop. */
#pragma once

#include "core-server/store/store.h"

/* Completion that waits for the owner loop to come round. */
struct later {
	void (*fn)(struct later *l);
	struct later *prev, *next;
};

struct engine {
	struct later *later;
	struct disk_req nop;
	bool nop_busy;
	bool kick;                 /* step() is due when the loop comes round */
	void (*committed)(void *store, int rc); /* of a commit of the index that waits for room */
	nsec_t commit_at;
	void (*step)(struct store *s); /* gives each room its turn; never called from inside a room */
};

void store_fail(struct store *s, int rc, const char *fmt, ...) PRINTF(3, 4);
void store_forget_failure(struct store *s); /* for a rescue; store_why() still tells of it */
/* A commit of the index has ended with `rc`. True: it lacked space, is tried again, and done(s, rc) follows. */
bool store_commit_waits(struct store *s, int rc, void (*done)(void *store, int rc));
nsec_t store_retry(struct store *s, nsec_t now); /* what waits for room; returns when to call it next */
void store_later(struct store *s, struct later *l);
void store_kick(struct store *s);
void store_io(struct store *s, struct disk_req *r, enum disk_op op, struct disk_file *f, uint64_t off,
              void *p, size_t len, void (*done)(struct disk_req *));
/* A write with its sync. */
void store_io_durable(struct store *s, struct disk_req *r, struct disk_file *f, uint64_t off, void *p,
                      size_t len, void (*done)(struct disk_req *));
