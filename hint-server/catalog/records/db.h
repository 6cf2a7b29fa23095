/* Reading and writing records, and making replies of them. */
#pragma once

#include "hint-server/catalog/state.h"

/* --- db.c: keys and raw access --- */

struct key key1(char letter, uint64_t a);
struct key key2(char letter, uint64_t a, uint64_t b);
struct key key_name(char letter, uint64_t a, struct span name); /* name: at most NAME_BYTES_MAX */

bool db_get(struct catalog *c, const struct key *k, struct kv_span *value);
void db_put(struct catalog *c, const struct key *k, const void *p, size_t len);
void db_mark(struct catalog *c, const struct key *k); /* an index entry without a value */
void db_del(struct catalog *c, const struct key *k);  /* absent: nothing happens */
/* First key >= *from that starts with its first `prefix` bytes; *from becomes that key. */
bool db_seek(struct catalog *c, struct key *from, size_t prefix, struct kv_span *value);
void db_walk(struct catalog *c, const struct key *from, size_t prefix, kv_each *each, void *ctx);
/* First number > `after` behind letter (and `a`, when two is set) in an index. */
bool db_next(struct catalog *c, char letter, uint64_t after, uint64_t *out);
bool db_next2(struct catalog *c, char letter, uint64_t a, uint64_t after, uint64_t *out);
/* Memory of at least `bytes`, the catalog's own, until the next call. */
uint8_t *catalog_scratch(struct catalog *c, size_t bytes);
/* Stored data cannot be what was written: catalog.rc becomes ERR_CORRUPT. */
void db_corrupt(struct catalog *c);

/* --- meta.c --- */

void meta_changed(struct catalog *c);
file_id_t meta_last_file(const struct meta *m);
file_id_t meta_new_file(struct catalog *c, project_t project);
session_id_t meta_new_session(struct catalog *c);
/* True if `ino` once existed in this catalog, and does not any more (A15). */
bool meta_file_gone(struct catalog *c, uint64_t ino);
int meta_flush(struct catalog *c);

/* --- inode.c --- */

bool inode_load(struct catalog *c, uint64_t ino, struct inode *out);
void inode_store(struct catalog *c, struct inode *i); /* also updates the state and the repair index */
uint8_t inode_state(const struct inode *i); /* enum inode_state */
void inode_remove(struct catalog *c, struct inode *i); /* with everything that belongs to it */
void inode_set_holder(struct catalog *c, struct inode *i, session_id_t holder);
/* A new file becomes an orphan that may still get a name, once (O_TMPFILE). */
void inode_make_nameless(struct catalog *c, struct inode *i);
bool inode_nameless(struct catalog *c, const struct inode *i);
void inode_mark_orphan(struct catalog *c, const struct inode *i);
void inode_unmark_orphan(struct catalog *c, const struct inode *i); /* it gets a name */
/* One link less; at zero it becomes an orphan. A directory loses all. */
void inode_drop_link(struct catalog *c, struct inode *i, uint64_t now);
void inode_set_stale(struct catalog *c, struct inode *i, const struct stale_map *s);
static inline bool inode_is(const struct inode *i, uint32_t type)
{
	return (i->mode & 0170000u) == type;
}

void reply_inode(struct msg_r_inode *r, const struct inode *i);
void answer_inode(struct msg_r_inode *r, const struct inode *i); /* for queries: with reply_derive() done */
void reply_lease(struct msg_r_lease *r, const struct inode *i);
/* Adds to the inode's state in a reply what the first release did not store. Slots keep the reply without
 * it, as voters of level 25 do. */
void reply_derive(struct catalog *c, struct msg *reply);
/* The spans of a grant: the file's stale runs, and with an exclusive lease its PINNING_FIELDS. */
void reply_spans(struct catalog *c, struct catalog_reply *reply, const struct inode *i);

/* --- entry.c: names in directories --- */

enum status name_check(struct span name); /* OK, INVALID, NAME_TOO_LONG */
bool entry_find(struct catalog *c, uint64_t dir, struct span name, struct entry *out);
/* The caller stores `dir`, whose size and cookie change. */
void entry_add(struct catalog *c, struct inode *dir, struct span name, const struct inode *i);
void entry_remove(struct catalog *c, struct inode *dir, struct span name, const struct entry *e);
/* Another name that nothing has, in the same directory and at the same place. */
void entry_rename(struct catalog *c, uint64_t dir, struct span name, const struct entry *e,
                  struct span new_name);
/* The name now leads to `i`; its place in readdir stays. */
void entry_replace(struct catalog *c, uint64_t dir, struct span name, const struct entry *e,
                   const struct inode *i);
/* The first entry behind `cookie`; name points into the kv. */
bool entry_next(struct catalog *c, uint64_t dir, uint64_t cookie, struct entry *out,
                struct span *name);
/* Calls each() for the entries behind `cookie`, until it returns false. It may not use the catalog. */
typedef bool entry_each(void *ctx, const struct entry *e, struct span name);
void entries_walk(struct catalog *c, uint64_t dir, uint64_t cookie, entry_each *each, void *ctx);
/* True if directory `below` is `dir` or lies under it. */
bool entry_is_below(struct catalog *c, uint64_t below, uint64_t dir);

/* --- registry.c: servers, sessions and the map --- */

bool server_load(struct catalog *c, server_id_t id, struct server_record *out);
void server_store(struct catalog *c, const struct server_record *s);
bool session_load(struct catalog *c, session_id_t id, struct session_record *out);
void session_store(struct catalog *c, const struct session_record *s);
void machine_load(struct catalog *c, server_id_t id, char out[MACHINE_NAME_MAX]);
bool machine_store(struct catalog *c, server_id_t id, struct span name); /* false: that is no name */
void map_count(struct catalog *c, uint64_t version, int files); /* one more or one less file is placed by it */
/* Takes over `next`; the one before stays while files name it or an older one. */
void map_publish(struct catalog *c, struct map *next);
/* Valid until the second call after this one; NULL: there is no such version. */
const struct map *map_cached(struct catalog *c, uint64_t version);
void map_cache_drop(struct catalog *c); /* after an import, when versions may mean other maps */
int map_read(struct catalog *c);

/* --- reply.c --- */

uint8_t *reply_bytes(struct catalog_reply *r, size_t len); /* memory for spans */
void reply_start(struct catalog_reply *r, enum msg_type type, const struct msg *op,
                 enum status status);
/* Adds one to r_hold.refused: reply_bytes() has reserved the memory. */
void reply_refuse(struct catalog_reply *r, uint64_t ino, enum status status);
