/* Directory entries, each stored twice: by name for lookups, by cookie for readdir. A directory never
 * gives a cookie twice, so readdir survives any insertion or deletion. A name that changes within the
 * directory keeps its cookie: otherwise a program that renames what it reads would never reach the end. */
#include "hint-server/catalog/records/db.h"

#define ENTRY_BYTES 17      /* by name: u64 cookie, u64 ino, u8 type */
#define ENTRY_HEAD_BYTES 9  /* by cookie: u64 ino, u8 type, name */

enum status name_check(struct span name)
{
	if (name.len == 0)
		return STATUS_INVALID;
	if (name.len > NAME_BYTES_MAX)
		return STATUS_NAME_TOO_LONG;
	if (memchr(name.p, '/', name.len) || memchr(name.p, 0, name.len))
		return STATUS_INVALID;
	if (name.p[0] == '.' && (name.len == 1 || (name.len == 2 && name.p[1] == '.')))
		return STATUS_INVALID;
	return STATUS_OK;
}

bool entry_find(struct catalog *c, uint64_t dir, struct span name, struct entry *out)
{
	struct key k = key_name('d', dir, name);
	struct kv_span v;

	if (!db_get(c, &k, &v))
		return false;
	struct cursor cur = {v.p, v.len, false};

	out->cookie = cursor_u64(&cur);
	out->ino = cursor_u64(&cur);
	out->type = cursor_u8(&cur);
	if (!cursor_done(&cur))
		db_corrupt(c);
	return c->rc == 0;
}

static void entry_put(struct catalog *c, uint64_t dir, struct span name, const struct entry *e)
{
	uint8_t bytes[ENTRY_HEAD_BYTES + NAME_BYTES_MAX];
	struct key k = key_name('d', dir, name);

	put_u64le(bytes, e->cookie);
	put_u64le(bytes + 8, e->ino);
	bytes[16] = e->type;
	db_put(c, &k, bytes, ENTRY_BYTES);

	k = key2('c', dir, e->cookie);
	put_u64le(bytes, e->ino);
	bytes[8] = e->type;
	memcpy(bytes + ENTRY_HEAD_BYTES, name.p, name.len);
	db_put(c, &k, bytes, ENTRY_HEAD_BYTES + name.len);
}

void entry_add(struct catalog *c, struct inode *dir, struct span name, const struct inode *i)
{
	struct entry e = {++dir->cookie, i->ino, (uint8_t)(i->mode >> 12)};

	entry_put(c, dir->ino, name, &e);
	dir->size++;
}

void entry_remove(struct catalog *c, struct inode *dir, struct span name, const struct entry *e)
{
	struct key k = key_name('d', dir->ino, name);

	db_del(c, &k);
	k = key2('c', dir->ino, e->cookie);
	db_del(c, &k);
	dir->size--;
}

void entry_replace(struct catalog *c, uint64_t dir, struct span name, const struct entry *e,
                   const struct inode *i)
{
	struct entry now = {e->cookie, i->ino, (uint8_t)(i->mode >> 12)};

	entry_put(c, dir, name, &now);
}

void entry_rename(struct catalog *c, uint64_t dir, struct span name, const struct entry *e,
                  struct span new_name)
{
	struct key k = key_name('d', dir, name);

	db_del(c, &k);
	entry_put(c, dir, new_name, e);
}

static bool entry_decode(struct catalog *c, struct kv_span key, struct kv_span v, struct entry *out,
                         struct span *name)
{
	struct cursor cur = {v.p, v.len, false};

	out->ino = cursor_u64(&cur);
	out->type = cursor_u8(&cur);
	if (key.len != 17 || cur.bad || cur.left == 0 || cur.left > NAME_BYTES_MAX) {
		db_corrupt(c);
		return false;
	}
	out->cookie = get_u64be((const uint8_t *)key.p + 9);
	*name = (struct span){cur.p, (uint32_t)cur.left};
	return true;
}

bool entry_next(struct catalog *c, uint64_t dir, uint64_t cookie, struct entry *out,
                struct span *name)
{
	struct key k = key2('c', dir, cookie + 1);
	struct kv_span v;

	return cookie != UINT64_MAX && db_seek(c, &k, 9, &v) &&
	       entry_decode(c, (struct kv_span){k.bytes, k.len}, v, out, name);
}

struct entries {
	struct catalog *c;
	entry_each *each;
	void *ctx;
};

static bool walk_entry(void *ctx, struct kv_span key, struct kv_span value)
{
	const struct entries *w = ctx;
	struct span name;
	struct entry e;

	return entry_decode(w->c, key, value, &e, &name) && w->each(w->ctx, &e, name);
}

void entries_walk(struct catalog *c, uint64_t dir, uint64_t cookie, entry_each *each, void *ctx)
{
	const struct key k = key2('c', dir, cookie + 1);

	if (cookie != UINT64_MAX)
		db_walk(c, &k, 9, walk_entry, &(struct entries){c, each, ctx});
}

bool entry_is_below(struct catalog *c, uint64_t below, uint64_t dir)
{
	struct inode i;

	/* Ends even if stored data has a loop: there are no more steps than inodes. */
	for (uint64_t n = 0; n <= c->meta.inodes; n++) {
		if (below == dir)
			return true;
		if (below == FILE_ROOT || !inode_load(c, below, &i))
			return false;
		below = i.parent;
	}
	db_corrupt(c);
	return true;
}
