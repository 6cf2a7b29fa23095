/* Names: everything that the catalog keeps. Directory entries, attributes and extended attributes are cached
 * under metadata leases. In a directory that is delegated to this server, names change here first and are
 * written back to the catalog afterwards (deleg.c).
 *
 * Serves LOOKUP READLINK CREATE LINK UNLINK RMDIR RENAME READDIR STATFS *XATTR SNAPSHOT ORIGIN FENCE and
 * LAST_KNOWN. */
#pragma once

#include "access-server/volume/engine/engine.h"

#define COOKIE_NAMES ((uint64_t)1 << 63) /* set in the cookies of invalidations that this room asked for */
#define NAMES_DIRENTS_BYTES 262144u

struct file_names {
	bool meta;          /* the metadata lease is held */
	server_id_t holder; /* with `meta`: the access server that knows size and times; 0: unknown */
	bool attr_old;      /* others may have changed mode, owner or ACLs since the catalog's last answer */
	bool suid, caps;    /* may have setuid, setgid or capabilities, which a write removes (killpriv.c) */
	struct item *items; /* names of it that front ends may cache (name_cache.h) */
	unsigned statahead; /* parts of a listing that want it kept */
	nsec_t unlinked_at; /* when this server removed its last name; else 0 */

	unsigned unentered;      /* changes of its names that are not written back yet, */
	uint64_t unentered_last; /* ... and the number of the last one */
	bool in_doubt;           /* created in a session that ended, perhaps not in the catalog */
	unsigned inherited;      /* a predecessor's changes that concern it and are not entered, */
	bool inherited_new;      /* ... among them its creation */
	bool inherited_lost;     /* ... which the catalog has not accepted */
	struct held_dir *alone_in; /* no other server caches it before that delegation ends (deleg_private.c) */
	struct file *alone_prev, *alone_next;
};

struct vol_names {
	struct names *cache;
	struct deleg *deleg;
	struct inherited_names *inherited; /* NULL: all that a predecessor has changed is entered */
	uint64_t newest_ino; /* the highest number of an inode that the catalog has named */
};

/* --- the name cache --- */

void names_init(struct volume *v);
void names_fini(struct volume *v);
void names_submit(struct volume *v, struct vol_req *req); /* in a valid session, with rs(req)->f unset */
bool names_interrupt(struct volume *v, struct vol_req *req); /* true if the request was here: it has ended */
/* True for an unknown inode that may be one this server is creating: its number is in an answer under way. */
bool names_may_be_ours(struct volume *v, uint64_t ino);
uint64_t cached_ino(struct volume *v, uint64_t dir, struct span name); /* 0: none, or it is not known */
/* A recall of the metadata lease: drops attributes and entries, has the front ends drop them, and then sends
 * recall_ack. */
void names_recall_meta(struct volume *v, uint64_t ino, uint64_t id);
void names_shared_void(struct volume *v); /* all metadata leases have expired: drops everything cached */
void names_invalidated(struct volume *v, uint64_t cookie); /* for cookies with COOKIE_NAMES */
void open_check_arrived(struct volume *v, const struct msg_open_check *q); /* before a rollback elsewhere */
void writer_check_arrived(struct volume *v, const struct msg_writer_check *q); /* for a listing */
void names_file_free(struct file *f);                      /* the file is about to be freed */

/* --- meta_lease.c: inodes in the catalog's answers --- */

/* Takes over attributes from an answer of the catalog, and the leases that it grants (meta, or lease =
 * SHARED). `ticket` was taken when the question was sent: if the inode was recalled since, the leases
 * do not count, because recalls can overtake answers. Returns the file. */
struct file *file_take_inode(struct volume *v, const struct msg_r_inode *r, ticket_t ticket);
/* The same for the answer to a change by this server. Answers to older questions are ignored from then on. */
struct file *file_take_change(struct volume *v, const struct msg_r_inode *r, ticket_t ticket);
/* The same for the answer to a CREATE that asked for an exclusive lease. The file has no blocks yet. */
struct file *file_created_with_lease(struct volume *v, const struct msg_r_inode *r, ticket_t ticket);
void meta_lease_drop(struct file *f);
void meta_lease_expired(struct file *f); /* others may change mode, owner and ACLs from now on */
/* True if the holder elsewhere is known, and so are all attributes that the catalog keeps. */
bool holder_known(const struct file *f);
void holder_forget(struct file *f);
bool file_believed(const struct file *f); /* a front end may still cache its attributes, or a name of it */

/* --- killpriv.c: setuid, setgid and capabilities --- */

void killpriv_known(struct file *f); /* the attributes came with a lease or a change here, and are right */
void killpriv_heard(struct file *f); /* they may be older than that */
void killpriv_unknown(struct file *f);
void killpriv_killed(struct file *f); /* a change by this server may have removed security.capability */
/* True if `req` has to wait until setuid or the like was removed. Needs the exclusive lease. */
bool killpriv_strip(struct file *f, struct vol_req *req);

/* --- directory delegations --- */

void deleg_init(struct volume *v);
void deleg_fini(struct volume *v);
/* Sets attributes here: *reply is what the catalog would answer. False: the catalog has to be asked. */
bool deleg_setattr(struct file *f, const struct msg_op_setattr *s, struct msg *reply);
void deleg_recalled(struct volume *v, uint64_t dir); /* another server reads the directory, or changes it */
void deleg_note_blank(struct volume *v, uint64_t ino); /* a core server's disk is newer than this number */
uint64_t deleg_ids_used(struct volume *v); /* as in op_hold: the catalog may take back the numbers below */
void deleg_lost(struct volume *v); /* the session has ended: what was not written back is lost */
bool deleg_builds_on_lost(struct volume *v, struct vol_req *req); /* it was waiting then, and has to fail */
void deleg_doubt_ends(struct file *f); /* the file was reclaimed, or is given up */
void deleg_release_all(struct volume *v); /* the server is about to exit */
bool deleg_all_released(const struct volume *v);
void file_not_alone(struct file *f); /* other servers may cache it */

struct made *deleg_find_new(struct volume *v, uint64_t ino); /* NULL: its creation is in the catalog */
/* True if the catalog lacks a change of the inode or, if it is a directory, of names in it. */
bool file_unentered(const struct file *f);
/* True if the catalog has the inode as it is and, for a directory, all changes in it. If not, the writeback is
 * hurried. */
bool deleg_in_catalog(struct volume *v, uint64_t ino);
/* For SYNC: how many changes were made so far, and whether the first `changes` are all written back. */
uint64_t deleg_changes(struct volume *v);
bool deleg_written_back(struct volume *v, uint64_t changes);

/* --- deleg_inherit.c: for a successor --- */

void deleg_inherit(struct volume *v, const struct msg_op_creates *sent); /* the predecessor's, or NULL, */
void deleg_inherited_answer(struct volume *v, const struct msg *m);      /* ... and the answer to that */
void deleg_ids_unusable(struct volume *v, uint64_t end); /* the catalog has given numbers up to there */
