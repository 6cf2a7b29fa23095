/* Files created and removed without asking the catalog first: see deleg.c. */
#pragma once

#include "access-server/volume/names/name_cache.h"
#include "common/wire/new_file.h"

/* Creates the file here and completes the request. False: the catalog has to be asked. */
bool deleg_try(struct volume *v, struct vol_req *req);
/* The same for UNLINK and RMDIR (deleg_remove.c), LINK and RENAME (deleg_move.c). */
bool deleg_remove(struct volume *v, struct vol_req *req);
bool deleg_link(struct volume *v, struct vol_req *req);
bool deleg_rename(struct volume *v, struct vol_req *req);
/* The kernel looks up a name, or a program lists a directory: what was removed shortly before tells whether
 * more of it will go. */
void deleg_looked_up(struct volume *v, const struct vol_req *req);
void deleg_listed(struct volume *v, uint64_t dir);
/* The catalog has changed a name in that directory for this server. After some more of these the directory is
 * held. */
void deleg_note(struct volume *v, uint64_t dir);

/* True if an answer to a question from then may have the directory's size and times from before its changes
 * here. */
bool deleg_entered_since(struct volume *v, uint64_t dir, ticket_t ticket);

#define HELD_IDLE (2 * NSEC_SEC) /* then it is given back */
#define HELD_RUNS 64
#define REMOVING (2 * NSEC_SEC) /* so long after a removal more are expected */
#define HELD_DIRS_MAX 1024u

#define MADE_DIRS 4
#define UNENTERED_MAX 2048

struct made { /* a change of a name that the catalog does not know yet */
	UT_hash_handle hh; /* in creates.by_ino if the inode is new */
	struct made *prev, *next;
	uint64_t ino;
	uint64_t over;         /* FILE_MOVED: the inode that lost its name, or 0 */
	uint64_t number;       /* of all so far */
	nsec_t since;
	uint64_t data_n, data_epoch; /* FILE_MOVED: not entered before the file's data is safe up to there */
	/* Those that are not given back before. The first one has the name; then NULL for none. */
	struct held_dir *dir[MADE_DIRS];
	struct row_name *row;
	struct new_file f;
	uint8_t text[];
};

enum held_state { DIR_ASKED, DIR_HELD, DIR_BACK };

struct held_dir {
	UT_hash_handle hh;
	uint64_t ino;
	enum held_state state;
	struct row_directory *row;
	bool recalled;
	bool peeks;       /* it is listed as soon as it is held */
	bool wanted;      /* somebody waits until all files in it are entered */
	nsec_t load_after; /* its names are not fetched again before */
	uint64_t load_next; /* cookie of the next names, if it is large */
	unsigned files;   /* how many changes that concern it are not entered */
	unsigned sending; /* ... and how many of those are in the message that is being encoded */
	uint64_t changed; /* number of the last change of a name in it, and so of its size and times */
	struct revoke_mark entered; /* when that was entered */
	nsec_t used;
	uint32_t asks_before;  /* what was asked about until then is asked about again */
	uint64_t homing;       /* the last change of those that make files be alone here, until it is entered */
	struct file *alone;    /* files that nobody else knows while it is held (deleg_private.c), */
	unsigned alones;       /* ... and how many */
	struct alone_ask *ask; /* under way */
	struct vol_req *asking; /* who waits for the answer, or for the directory */
	nsec_t look_after;
	nsec_t removed_at;     /* something in it, last */
};

struct hold_call {
	struct hold_call *prev, *next;
	struct session_call call;
	struct volume *v;
	uint64_t ino;
};

struct ids { /* inode numbers [first, end) that are unused */
	uint64_t first, end, map;
};

struct undone { /* the names of the changes that were last lost with a session */
	uint64_t *key;
	size_t n, room;
	nsec_t at;
};

struct deleg {
	struct volume *v;
	struct made *by_ino;
	struct made *queue;       /* all, in their order; the first `sent` are in a message under way */
	unsigned sent;
	uint64_t made, entered;   /* how many of them so far */
	struct held_dir *dirs;
	uint32_t asks;            /* how often it was asked who else knows files */
	struct hold_call *holds;
	struct dir_load *loads;
	struct peek *peeks;
	bool ungated;             /* the session's gate is open for the present question */
	struct ids ids, more;     /* `more` is used after `ids` */
	uint64_t discarded;       /* the end of the last numbers that were thrown away */
	nsec_t no_ids_until;      /* the catalog had none to give */
	struct session_call call; /* op_creates */
	bool in_call;
	bool due;                 /* the next message must not wait for more files, */
	uint64_t hurried;         /* all files up to this number are wanted in the catalog, */
	bool all_wanted;          /* and no others may be created before */
	nsec_t busy_until;        /* until then many files are being created, one after the other, */
	nsec_t removing_until;    /* ... or removed, */
	nsec_t linking_until;     /* ... or linked */
	struct vol_timer push, idle;
	struct undone undone;
	struct run {              /* files created one after the other in a directory that is not held */
		uint64_t dir;
		unsigned files;
		nsec_t last, rest_until;
	} run[HELD_RUNS];
};

static inline struct deleg *deleg_of(struct volume *v)
{
	return v->names.deleg;
}

/* Otherwise a change waits until those before it are entered. */
static inline bool deleg_have_room(struct volume *v)
{
	return deleg_of(v)->made - deleg_of(v)->entered < UNENTERED_MAX;
}

/* True if it is held and nobody waits for it. */
static inline bool held_free_to_use(const struct held_dir *d)
{
	return d && d->state == DIR_HELD && !d->recalled && !d->wanted;
}

/* False while a SETATTR may be on its way to the catalog. Its answer would lack what is changed here
 * meanwhile, and a queued change of attributes would undo it. */
static inline bool none_under_way(const struct file *f)
{
	return f->engine.ops == 0;
}

/* deleg.c */
bool known_absent(struct volume *v, uint64_t dir, struct span name);
/* `also`: up to three more directories that it concerns, each may be NULL or one of the others. */
struct made *deleg_remember(struct volume *v, const struct new_file *f, struct held_dir *d,
                              struct held_dir *const also[MADE_DIRS - 1]);
/* For an inode that was known before. */
void deleg_unentered(struct made *m, struct file *f);
void deleg_forget(struct volume *v, struct made *m);
void deleg_keep(struct volume *v, struct made *m); /* in the ledger, as it is now; it has to be the newest */

/* deleg_remove.c */
bool names_ours(const struct file *f); /* they can be changed without asking */
/* The file without one of its names, as the catalog will know it. */
struct msg_r_inode remove_result(struct volume *v, const struct file *f);
void deleg_unremove(struct volume *v, uint64_t ino); /* it has its name again */

/* deleg_move.c */
void deleg_unmove(struct volume *v, const struct made *m); /* the link or rename did not happen */
bool deleg_data_safe(struct volume *v, const struct made *m);

/* deleg_private.c */
void alone_add(struct held_dir *d, struct file *f);
void alone_look_ahead(struct volume *v, struct held_dir *d, struct item *from);
void alone_look_listed(struct volume *v, struct held_dir *d); /* the same for the first that were listed */
bool alone_is_asked(const struct held_dir *d, const struct item *i); /* the answer is on its way */
/* The leader has said so in this answer, which led to `f`. */
void alone_heard(struct volume *v, struct file *f, const struct msg_r_inode *r, ticket_t ticket);
bool alone(const struct file *f); /* nobody else knows its attributes, nor will soon */
void alone_homed(struct volume *v, struct held_dir *d); /* a change there was entered */
void alone_end(struct volume *v, struct held_dir *d);
void alone_wake(struct volume *v, struct held_dir *d); /* those in held_dir.asking begin again */
/* True if the request now waits until the directory is held, or refused. */
bool alone_waits(struct held_dir *d, struct vol_req *req);

void deleg_hurry(struct volume *v);  /* somebody waits until all are entered */
void deleg_send(struct volume *v);   /* now, or a little later together with more files */
void deleg_push(struct volume *v, struct vol_timer *t);
bool deleg_may_go(void *ctx, const struct msg *m); /* for session.gate: true if the message may be sent now */

/* deleg_load.c */
/* Fetches its names, unless they are known or being fetched. */
void load_start(struct volume *v, struct held_dir *d);
void load_more(struct volume *v, struct held_dir *d); /* ... or the next part of them, if there are too many */
void loads_free(struct volume *v);

/* deleg_prefetch.c */
void peek_start(struct volume *v, uint64_t dir); /* lists it with attributes, to have both in the cache */
void peeks_free(struct volume *v);

/* deleg_acquire.c */
struct held_dir *held_find(struct volume *v, uint64_t ino);
struct held_dir *held_new(struct volume *v, uint64_t ino, enum held_state state);
void held_free(struct volume *v, struct held_dir *d);
bool ids_left(struct volume *v);       /* creates.ids.first is there and may be used */
void hold_begin(struct volume *v, uint64_t dir);
void deleg_idle(struct volume *v, struct vol_timer *t);

/* deleg_inherit.c */
void inherited_names_lost(struct volume *v); /* the session has ended */
void inherited_names_free(struct volume *v);

/* --- deleg_undone.c --- */

void undone_note(struct volume *v, const struct new_file *change); /* it may never be entered */
