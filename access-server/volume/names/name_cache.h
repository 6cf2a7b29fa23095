/* The namespace as this access server has cached it. For names/ only.
 *
 * A node is an inode with cached items: entries (present and absent) and listings of a directory,
 * extended attributes, a symlink's target. Items may be used while the node is `leased` (the
 * metadata lease of the inode is held) and session_shared_valid(); symlink targets always, for
 * they never change and inode numbers are not reused.
 *
 * A reply is cached only if nothing overtook it: no recall of the inode since the question was
 * sent, no voiding of all shared leases, and no change of our own that touched the node.
 *
 * Of an inode that was made here and kept leased since, all is known: it has no extended attributes
 * but those cached (`bare`; the kernel asks for security.capability before the first write), and a
 * directory no entries but those cached (`whole`; the lookup before each create asks nobody). */
#pragma once

#include "access-server/volume/state.h"

#define RUN_OUT (100 * NSEC_MSEC) /* the kernel counts in jiffies, and from when it reads the answer */

#define NAMES_ITEMS_MAX 200000
#define NAMES_BYTES_MAX (64u << 20)
/* The size of a page, however little the caller has room for. On a connection that was quiet a large one takes
 * TCP several round trips, so the first one is smaller. */
#define NAMES_DIRENTS_FIRST 65536u

/* ITEM_NEW only keeps the node of an inode that was created here, as long as there is room. */
enum item_kind {
	ITEM_ENTRY = 1, ITEM_XATTR, ITEM_XATTR_LIST, ITEM_LINK, ITEM_DIRENTS, ITEM_NEW, ITEM_KINDS,
};

struct node;

struct item {
	UT_hash_handle hh;
	struct item *prev, *next;         /* in node.items, node.pages, or names.dropped */
	struct item *lru_prev, *lru_next; /* in names.lru: least recently used first */
	struct node *node;
	uint64_t life;                    /* node.life when it was made; with another one it is dropped */
	struct file *leads;               /* ENTRY that the kernel was told: the file whose `names` has it */
	struct item *also_prev, *also_next;
	nsec_t believed_until;              /* ENTRY: a front end may believe it until then */
	uint64_t ino;                     /* ENTRY: the inode; 0: there is no such name */
	uint64_t next_cookie;             /* DIRENTS: cookie of the next page; 0: this is the last one */
	uint64_t last_cookie;             /* DIRENTS: cookie of the last record; cookies ascend */
	bool absent;                      /* XATTR: the inode has no such attribute */
	bool unknown;                     /* ENTRY: only notes that the kernel knows the name */
	uint32_t asked;                   /* ENTRY: the last question who else knows the inode */
	uint32_t bytes;                   /* length of `value` */
	uint8_t *value;
	uint32_t key_bytes;
	uint8_t key[];                    /* u64 inode of the node, u8 kind, then a name or a cookie */
};

struct node {
	UT_hash_handle hh;
	uint64_t ino;
	struct item *items;
	struct item *pages;     /* items of kind DIRENTS, which would be hard to find among many others */
	unsigned n[ITEM_KINDS]; /* how many items of each kind */
	bool leased;
	bool whole;           /* while leased: all its entries are cached */
	bool bare;            /* while leased: all its extended attributes are cached */
	struct dir_load *load; /* set while its names are fetched and none is dropped (deleg_load.c) */
	nsec_t believed_until; /* the latest of its entries */
	unsigned pins;        /* operations under way that need it */
	struct node *prev, *next; /* in names.pinned, while there are some */
	uint64_t voids;       /* names.voids when it was last used */
	uint64_t life;        /* how often its items went to names.dropped, */
	unsigned dropped;     /* ... and how many are still there */
	unsigned changing;    /* changes by this server that are under way */
	uint64_t changes;     /* how many changes by this server have begun or ended */
	uint64_t relisted;    /* how often all pages were dropped: answers under way are older */
};

/* A recall that waits until the kernel has dropped attributes and names. */
struct names_recall {
	struct names_recall *prev, *next;
	struct volume *v;
	uint64_t ino, id, cookie;
	unsigned waiting;     /* how many invalidations are still under way */
	bool asked;           /* the invalidations were started */
	nsec_t since;
	nsec_t until;         /* everything that the kernel was told has expired by then */
	struct node *node;    /* pinned; NULL if nothing is cached */
	struct vol_timer timer;
	uint32_t names_bytes; /* entries to drop: u64 directory, u16 length, bytes */
	uint8_t *names;
};

struct name_op;

/* Recently recalled inodes, in a table by number. A newer one replaces an older one. */
#define NAMES_CONTENDED 256

struct names {
	struct {
		uint64_t ino;
		nsec_t at;
	} contended[NAMES_CONTENDED];
	struct node *nodes;
	struct node *pinned;
	struct item *dropped; /* they count for nothing, and are freed by the timer */
	struct vol_timer freeing;
	struct item *items;
	struct item *lru;
	unsigned n;
	uint64_t bytes;
	uint64_t voids;       /* how often all shared leases have expired */
	struct names_recall *recalls;
	struct ahead *ahead;  /* statahead.c; NULL: not needed yet */
	struct name_op *ops;
};

static inline struct names *names_of(struct volume *v)
{
	return v->names.cache;
}

/* --- name_cache.c --- */
struct node *node_find(struct volume *v, uint64_t ino);
struct node *node_pin(struct volume *v, uint64_t ino); /* creates it if needed */
void node_hold(struct volume *v, struct node *n);      /* pins it */
void node_unpin(struct volume *v, struct node *n);     /* frees it if it is empty */
/* Drops all items except the target of a symlink. */
void node_drop(struct volume *v, struct node *n);
void node_drop_kind(struct volume *v, struct node *n, enum item_kind kind);
/* The node's lease was granted. Drops what was cached without one. */
void node_lease(struct volume *v, struct node *n);
/* For an inode that was just created here. A directory has no entries; `bare`: it has no extended
 * attributes. */
void node_begin_new(struct volume *v, uint64_t ino, bool dir, bool bare);
void names_free_all(struct volume *v);

struct item *item_find(struct volume *v, uint64_t ino, enum item_kind kind, struct span name);
/* Creates or replaces an item and copies `value`. This may drop other items. */
struct item *item_put(struct volume *v, struct node *n, enum item_kind kind, struct span name,
                      struct span value);
void item_drop(struct volume *v, struct item *i);
void item_use(struct volume *v, struct item *i); /* it was used just now */
void item_lead(struct volume *v, struct item *i);  /* notes that the kernel was told of the entry */
/* The first of file_names.items that counts; that list also has dropped ones. NULL if there is none, or no
 * file. */
struct item *item_leading_to(const struct file *f);
static inline struct span item_name(const struct item *i)
{
	return (struct span){i->key + 9, i->key_bytes - 9};
}

/* --- names.c: operations that go to the catalog --- */
struct name_op {
	struct name_op *prev, *next;
	struct session_call call;
	struct volume *v;
	struct vol_req *req;         /* NULL after an interrupt */
	struct vol_timer timer;      /* to ask again, or to end after an interrupt */
	bool in_call, interrupted, change;
	uint64_t after;              /* CREATE: the new inode's number will be higher; otherwise 0 */
	struct node *dir, *other;    /* pinned: the directory; `other`: the second one of a RENAME */
	ticket_t ticket;             /* taken when the question was sent, */
	uint64_t voids;              /* ... and names.voids then */
	uint64_t dir_changes, other_changes;
	uint64_t relisted;           /* READDIR: that of the directory */
	unsigned again;              /* GETXATTR: how often it was asked to get an answer that can be cached */
	uint64_t moved;              /* LINK, UNLINK, RENAME: the inode if it is known, or 0 */
	struct msg ask;
	void (*answer)(struct name_op *op, const struct msg *m); /* gets any answer, whatever its status */
	struct vol_req sync;         /* RENAME: a flush that has to come first */
	uint8_t *records;            /* READDIR with attributes: the records for the answer */
	uint32_t records_bytes;
	uint8_t *inos;               /* ... those whose attributes are asked for */
	bool records_old;            /* they may be older than the directory's lease, or a change made here */
	struct span name, new_name;  /* copied to `text`, because the request may end first */
	uint8_t text[];
};

struct name_op *op_new(struct volume *v, struct vol_req *req,
                       void (*answer)(struct name_op *op, const struct msg *m));
/* Sends op->ask. With op->change it is a change of op->dir and op->other. */
void op_send(struct name_op *op);
void op_end(struct name_op *op, int rc); /* completes the request and frees the operation */
/* True if the node's items may be used. Not while this server changes it, since others may see the change
 * before the answer arrives. */
bool node_usable(struct volume *v, const struct node *n);
/* True if the answer about op->dir or op->other may be cached. */
bool op_fresh(const struct name_op *op, const struct node *n);

/* This server has changed the inode's attributes: cached ones, and those in answers under way, are old. */
void names_touch(struct volume *v, uint64_t ino);

/* Fills in the attributes and how long the kernel may use them. */
void names_fill_attr(struct vol_req *req, struct file *f);
nsec_t names_entry_valid(struct volume *v, const struct node *dir);
void names_note_contended(struct volume *v, uint64_t ino);
bool names_contended(struct volume *v, uint64_t ino, nsec_t lately);
/* Fills in how long the kernel may use the entry, and notes that for a later recall. */
void names_tell_entry(struct volume *v, struct vol_req *req, struct item *i);
/* The same; how long it is good. */
nsec_t names_note_told(struct volume *v, const struct vol_req *req, struct item *i);
void names_give_bytes(struct vol_req *req, struct span bytes);

/* --- query.c, dirents.c, xattr.c, change.c --- */
void names_lookup(struct volume *v, struct vol_req *req);
void names_readlink(struct volume *v, struct vol_req *req);
void names_statfs(struct volume *v, struct vol_req *req);
void names_readdir(struct volume *v, struct vol_req *req);
uint32_t dirent_bytes(const uint8_t *p, uint32_t left); /* length of the record at p; 0: there is none */
/* The cached page with the listing from `cookie` on, and where in it that begins; NULL: there is none. */
struct item *names_page(struct node *n, uint64_t cookie, uint32_t *off);
/* statahead.c: a lookup of this entry has to ask the catalog, or was answered from the cache. */
void names_ahead_missed(struct volume *v, uint64_t dir, struct span name);
void names_ahead_came(struct volume *v, uint64_t dir, uint64_t ino);
void names_ahead_listed(struct volume *v, uint64_t dir, uint64_t cookie); /* with attributes, up to there */
void names_ahead_reads(struct volume *v, uint64_t dir); /* a program reads its listing */
bool names_ahead_asks(struct volume *v, uint64_t dir); /* attributes of some entries are under way */
void names_ahead_free(struct volume *v);
/* readdirplus.c: completes a READDIR with records and cached attributes. Asks once for attributes that are
 * missing. Takes ownership of `op`, which may be NULL. */
void names_give_plus(struct volume *v, struct vol_req *req, struct name_op *op, const uint8_t *p,
                     uint32_t left);
/* Takes one out of an answer to q_inodes. False: there are no more. */
bool names_next_inode(struct cursor *c, struct msg *out);
void names_getxattr(struct volume *v, struct vol_req *req);
void names_listxattr(struct volume *v, struct vol_req *req);
void names_setxattr(struct volume *v, struct vol_req *req);
void names_snapshot(struct volume *v, struct vol_req *req);
void names_origin(struct volume *v, struct vol_req *req);
void names_fence(struct volume *v, struct vol_req *req);
void names_schedules(struct volume *v, struct vol_req *req);
void names_discard(struct volume *v, struct vol_req *req);
void names_last_known(struct volume *v, struct vol_req *req);
void names_create(struct volume *v, struct vol_req *req);
/* For a file that was created here: completes the request as if the catalog had answered with `r`. */
void names_made(struct volume *v, struct vol_req *req, const struct msg_r_inode *r);
void names_removed(struct volume *v, struct vol_req *req, const struct msg_r_inode *r); /* the same */
void names_linked(struct volume *v, struct vol_req *req, const struct msg_r_inode *r);
void names_renamed(struct volume *v, struct vol_req *req, const struct msg_r_inode *r);
void names_link(struct volume *v, struct vol_req *req);
void names_unlink(struct volume *v, struct vol_req *req);
void names_rename(struct volume *v, struct vol_req *req);
