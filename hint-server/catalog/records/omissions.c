/* The records of omissions (catalog/omissions.h).
 *
 *   3 0         STATE_RECORD, unless it is all zeros
 *   3 dir       OMISSION_RECORD: the count of those whose names are not kept
 *   3 dir name  OMISSION_RECORD */
#include "hint-server/catalog/records/omissions.h"

#include "common/base/record.h"

#include <sys/stat.h>

#define SMALL_SHARE 4
#define SWEPT_AT_ONCE 512u
/* The stored clock stands still while the trash is empty, and jumps later. So an entry of the log that does not
 * set it leaves `since` to the next sweep. */
#define SINCE_UNSET UINT64_MAX

/* named: how many omissions have names. swept: the last directory of the last sweep. */
#define STATE_RECORD(X) X(u64, from) X(u64, named) X(u64, swept)

struct omissions_state {
#define X(kind, name) FIELD_##kind(name)
	STATE_RECORD(X)
#undef X
};

RECORD_CODEC(omissions_state, STATE_RECORD)
RECORD_CODEC(catalog_omission, OMISSION_RECORD)

#define FOR_EACH_OMISSION(c, dir, o) \
	for (bool more = catalog_omission_first(c, dir, o); more; more = catalog_omission_next(c, o))

/* --- the records --- */

static struct omissions_state state_load(struct catalog *c)
{
	const struct key k = key1('3', 0);
	struct omissions_state s = {0};
	struct kv_span v;

	if (!db_get(c, &k, &v))
		return s;
	struct cursor cur = {v.p, v.len, false};

	take_omissions_state(&s, &cur);
	if (!cursor_done(&cur))
		db_corrupt(c);
	return s;
}

static void state_store(struct catalog *c, const struct omissions_state *s)
{
	const struct key k = key1('3', 0);
	uint8_t bytes[RECORD_BYTES_MAX];

	if (s->from || s->named || s->swept)
		db_put(c, &k, bytes, (size_t)(put_omissions_state(s, bytes) - bytes));
	else
		db_del(c, &k);
}

static void count_named(struct catalog *c, int change)
{
	struct omissions_state s = state_load(c);

	s.named += (uint64_t)(int64_t)change;
	state_store(c, &s);
}

static struct span name_of(const struct catalog_omission *o)
{
	return (struct span){(const uint8_t *)o->name, (uint32_t)strlen(o->name)};
}

static struct key key_of(const struct catalog_omission *o)
{
	return key_name('3', o->dir, name_of(o));
}

/* The first omission of the key's directory, from that key on. */
static bool seek(struct catalog *c, struct key k, struct catalog_omission *out)
{
	struct kv_span v;

	if (catalog_level(c) < LEVEL_OMISSIONS || !db_seek(c, &k, 9, &v))
		return false;
	struct cursor cur = {v.p, v.len, false};

	take_catalog_omission(out, &cur);
	if (!cursor_done(&cur) || k.len > 9 + NAME_BYTES_MAX || memchr(k.bytes + 9, 0, k.len - 9)) {
		db_corrupt(c);
		return false;
	}
	out->dir = get_u64be(k.bytes + 1);
	memcpy(out->name, k.bytes + 9, k.len - 9);
	out->name[k.len - 9] = '\0';
	return true;
}

static void store(struct catalog *c, const struct catalog_omission *o)
{
	const struct key k = key_of(o);
	uint8_t bytes[RECORD_BYTES_MAX];

	db_put(c, &k, bytes, (size_t)(put_catalog_omission(o, bytes) - bytes));
}

static void forget(struct catalog *c, const struct catalog_omission *o)
{
	const struct key k = key_of(o);

	db_del(c, &k);
	if (o->name[0])
		count_named(c, -1);
}

bool catalog_omissions_next_dir(struct catalog *c, uint64_t after, uint64_t *dir)
{
	return catalog_level(c) >= LEVEL_OMISSIONS && db_next(c, '3', after, dir);
}

bool catalog_omission_first(struct catalog *c, uint64_t dir, struct catalog_omission *out)
{
	return dir != 0 && seek(c, key1('3', dir), out);
}

bool catalog_omission_next(struct catalog *c, struct catalog_omission *at)
{
	struct key k = key_of(at);

	k.bytes[k.len++] = 0;
	return seek(c, k, at);
}

uint64_t catalog_omissions_from(struct catalog *c)
{
	return state_load(c).from;
}

void omissions_begin(struct catalog *c)
{
	uint64_t dir;

	if (db_next(c, 'O', 0, &dir))
		state_store(c, &(struct omissions_state){.from = c->index});
}

/* --- new ones --- */

static uint64_t keep_ms(const struct catalog *c)
{
	return (uint64_t)c->policy.time[POLICY_TRASH].seconds * 1000;
}

static bool count_one(void *ctx, struct kv_span key, struct kv_span value UNUSED)
{
	*(unsigned *)ctx += key.len > 9;
	return true;
}

static unsigned named_in(struct catalog *c, uint64_t dir)
{
	const struct key k = key1('3', dir);
	unsigned n = 0;

	db_walk(c, &k, 9, count_one, &n);
	return n;
}

static void add_to_count(struct catalog *c, const struct catalog_omission *o)
{
	struct catalog_omission count;

	if (!catalog_omission_first(c, o->dir, &count) || count.name[0])
		count = (struct catalog_omission){.dir = o->dir, .deleted = o->deleted};
	count.entries += 1 + o->entries;
	count.index = MAX(count.index, o->index);
	count.deleted = MIN(count.deleted, o->deleted);
	count.since = MAX(count.since, o->since);
	store(c, &count);
}

static void add(struct catalog *c, const struct catalog_omission *o, bool small)
{
	const unsigned share = small ? SMALL_SHARE : 1;
	struct catalog_omission old;

	if (seek(c, key_of(o), &old) && strcmp(old.name, o->name) == 0) {
		if (o->index > old.index || (o->index == old.index && o->ino >= old.ino))
			store(c, o);
	} else if (state_load(c).named < OMISSIONS_MAX / share &&
	           named_in(c, o->dir) < OMISSIONS_OF_DIRECTORY_MAX / share) {
		store(c, o);
		count_named(c, 1);
	} else {
		add_to_count(c, o);
	}
}

/* With the trash off, a directory that has its name would record every deletion. */
static bool remembers(struct catalog *c, uint64_t dir)
{
	struct catalog_deleted d;

	return catalog_level(c) >= LEVEL_OMISSIONS && (keep_ms(c) > 0 || catalog_deleted(c, dir, &d)) &&
	       catalog_project_lives(c, file_project(dir));
}

void omission_note_link(struct catalog *c, const struct inode *i, uint64_t dir, struct span name, uint64_t now)
{
	if (!remembers(c, dir))
		return;
	struct catalog_omission o = {.dir = dir,
	                             .ino = i->ino,
	                             .index = c->index,
	                             .deleted = now,
	                             .since = SINCE_UNSET,
	                             .mode = i->mode,
	                             .sharing = i->sharing,
	                             .cause = OMISSION_LINKED};

	memcpy(o.name, name.p, name.len);
	add(c, &o, trash_queue_for(c, i) != TRASH_QUEUE_LARGE);
}

static uint64_t total_in(struct catalog *c, uint64_t dir)
{
	struct catalog_omission o;
	uint64_t n = 0;

	FOR_EACH_OMISSION(c, dir, &o)
		n += (o.name[0] != '\0') + o.entries;
	return n;
}

void omission_note_purge(struct catalog *c, const struct inode *i, const struct catalog_deleted *d,
                         uint8_t cause, uint64_t now)
{
	if (!remembers(c, d->dir))
		return;
	const uint64_t clock = catalog_trash_clock(c);
	struct catalog_omission o = {.dir = d->dir,
	                             .ino = i->ino,
	                             .index = d->index,
	                             .deleted = d->wall,
	                             .purged = now,
	                             .since = d->kept ? MAX(d->kept_at, clock - MIN(clock, keep_ms(c))) : clock,
	                             .entries = inode_is(i, S_IFDIR) ? total_in(c, i->ino) : 0,
	                             .mode = i->mode,
	                             .sharing = i->sharing,
	                             .cause = cause == TRASH_EXPIRED && !keep_ms(c) ? OMISSION_TRASH_OFF
	                                                                            : cause};

	/* No restore would have brought back what was not to be kept. */
	if (d->unwanted && o.entries == 0)
		return;
	memcpy(o.name, d->name, sizeof(o.name));
	add(c, &o, o.entries == 0 && trash_queue_for(c, i) != TRASH_QUEUE_LARGE);
}

/* --- their end --- */

void omissions_renew(struct catalog *c, uint64_t dir)
{
	struct catalog_omission o;

	FOR_EACH_OMISSION(c, dir, &o) {
		o.since = SINCE_UNSET;
		store(c, &o);
	}
}

void omissions_drop(struct catalog *c, uint64_t dir)
{
	struct catalog_omission o;

	FOR_EACH_OMISSION(c, dir, &o)
		forget(c, &o);
}

void omissions_drop_all(struct catalog *c)
{
	for (uint64_t dir = 0; catalog_omissions_next_dir(c, dir, &dir);)
		omissions_drop(c, dir);
}

/* Returns how many records it has read. */
static unsigned sweep_dir(struct catalog *c, uint64_t dir)
{
	const uint64_t clock = catalog_trash_clock(c), life = keep_ms(c) + MIN(keep_ms(c), OMISSION_GRACE_MS);
	struct catalog_omission o;
	struct catalog_deleted d;
	unsigned n = 1;

	if (catalog_deleted(c, dir, &d))
		return n;
	FOR_EACH_OMISSION(c, dir, &o) {
		n++;
		if (o.since == SINCE_UNSET) {
			o.since = clock;
			store(c, &o);
		} else if (clock - o.since >= life) {
			forget(c, &o);
		}
	}
	return n;
}

void omissions_sweep(struct catalog *c)
{
	if (catalog_level(c) < LEVEL_OMISSIONS)
		return;
	const uint64_t before = state_load(c).swept;
	uint64_t dir = before;
	unsigned n = 0;

	while (n < SWEPT_AT_ONCE && catalog_omissions_next_dir(c, dir, &dir))
		n += sweep_dir(c, dir);
	struct omissions_state s = state_load(c);

	s.swept = n < SWEPT_AT_ONCE ? 0 : dir;
	if (s.swept != before)
		state_store(c, &s);
}

/* --- the check --- */

static const char *fault_of(struct catalog *c, const struct catalog_omission *o)
{
	if (o->name[0] ? name_check(name_of(o)) != STATUS_OK : o->entries == 0)
		return "the name or the count of an omission";
	if (o->name[0] && (o->cause > OMISSION_LINKED || file_project(o->ino) != file_project(o->dir)))
		return "the cause or the inode of an omission";
	if (o->index > c->meta.applied || (o->since != SINCE_UNSET && o->since > catalog_trash_clock(c)))
		return "the times of an omission";
	return NULL;
}

const char *omissions_fault(struct catalog *c, uint64_t *dir)
{
	struct key any = key1('3', 0);
	struct catalog_omission o;
	const char *fault;
	uint64_t named = 0;
	struct kv_span v;
	struct inode i;

	if (catalog_level(c) < LEVEL_OMISSIONS && db_seek(c, &any, 1, &v))
		return "omissions below their level";
	for (*dir = 0; catalog_omissions_next_dir(c, *dir, dir);) {
		if (!inode_load(c, *dir, &i) || !inode_is(&i, S_IFDIR))
			return "it has omissions, and is no directory";
		if (named_in(c, *dir) > OMISSIONS_OF_DIRECTORY_MAX)
			return "it has too many omissions";
		named += named_in(c, *dir);
		FOR_EACH_OMISSION(c, *dir, &o)
			if ((fault = fault_of(c, &o)))
				return fault;
	}
	return named == state_load(c).named && named <= OMISSIONS_MAX ? NULL : "the number of omissions";
}
