/* Keeps the index of schedules and rollbacks, and finds them by it. */
#include "hint-server/catalog/schedules.h"

#include "hint-server/catalog/names/names.h"
#include "hint-server/catalog/records/db.h"

#include <stdio.h>

#define HIDDEN_LOOKED_AT 100
#define KEY_HEAD 9 /* letter and inode */

static const struct span of_schedule = {(const uint8_t *)SCHEDULE_XATTR, sizeof(SCHEDULE_XATTR) - 1};
static const struct span of_cluster_schedule = {(const uint8_t *)SCHEDULE_CLUSTER_XATTR,
                                                sizeof(SCHEDULE_CLUSTER_XATTR) - 1};
static const struct span of_rollback = {(const uint8_t *)ROLLBACK_XATTR, sizeof(ROLLBACK_XATTR) - 1};

static bool has_prefix(struct span name, struct span prefix)
{
	return name.len >= prefix.len && memcmp(name.p, prefix.p, prefix.len) == 0;
}

static bool has_any(struct catalog *c, uint64_t ino, struct span kind)
{
	struct key any = key_name('x', ino, kind);
	struct kv_span v;

	return db_seek(c, &any, KEY_HEAD + kind.len, &v);
}

/* Those of the cluster have their own, so that no number of users' attributes delays or hides them. */
static char index_of(struct span name)
{
	return has_prefix(name, of_cluster_schedule) ? 'C' : 'E';
}

void schedules_follow(struct catalog *c, uint64_t ino, struct span name)
{
	const bool of_cluster = has_prefix(name, of_cluster_schedule);
	const struct key index = key1(index_of(name), ino);

	if ((!of_cluster && !has_prefix(name, of_schedule) && !has_prefix(name, of_rollback)) ||
	    catalog_level(c) < (of_cluster ? LEVEL_SCHEDULES : LEVEL_SNAPSHOTS))
		return;
	if (of_cluster ? has_any(c, ino, of_cluster_schedule)
	               : has_any(c, ino, of_schedule) || has_any(c, ino, of_rollback))
		db_mark(c, &index);
	else
		db_del(c, &index);
}

/* Over the attributes of one kind. */
struct walk {
	project_t project;
	struct span kind;
	unsigned most; /* attributes, and directories that have only others */
	uint64_t dir;
	struct key key;
	struct span name, value;
};

static bool walk_on(struct catalog *c, struct walk *w)
{
	const size_t common = KEY_HEAD + w->kind.len;
	bool found = false;
	struct kv_span v;

	if (w->dir) {
		w->key.bytes[w->key.len++] = 0;
		found = db_seek(c, &w->key, common, &v);
	} else if (w->project) {
		w->dir = project_root(w->project) - 1;
	}
	for (; w->most > 0 && !found; w->most -= !found) {
		if (!db_next(c, index_of(w->kind), w->dir, &w->dir) || !project_sees(w->project, w->dir))
			return false;
		w->key = key_name('x', w->dir, w->kind);
		found = db_seek(c, &w->key, common, &v);
	}
	if (w->most == 0 || !found)
		return false;
	w->most--;
	w->name = (struct span){w->key.bytes + KEY_HEAD, (uint32_t)(w->key.len - KEY_HEAD)};
	w->value = (struct span){v.p, (uint32_t)v.len};
	return true;
}

static struct span span_of_text(const char *text)
{
	return (struct span){(const uint8_t *)text, (uint32_t)strlen(text)};
}

static struct span name_in(const struct key *k)
{
	return (struct span){k->bytes + KEY_HEAD, (uint32_t)(k->len - KEY_HEAD)};
}

static bool load(struct catalog *c, uint64_t dir, struct span name, struct span value, struct schedule *out)
{
	char turn[NAME_BYTES_MAX + 1];

	if (!schedule_parse(dir, name, value, out))
		return false;
	if (out->of_cluster && schedule_turn_name(out, turn) &&
	    catalog_xattr(c, dir, span_of_text(turn), &value))
		schedule_add_turn(out, value);
	return true;
}

void catalog_schedules(struct catalog *c, project_t project, unsigned most,
                       void (*each)(void *ctx, const struct schedule *s), void *ctx)
{
	const struct span kinds[] = {of_cluster_schedule, of_schedule};
	struct schedule s;

	for (unsigned i = 0; i < ARRAY_LEN(kinds); i++)
		for (struct walk w = {.project = project, .kind = kinds[i], .most = most}; walk_on(c, &w);)
			if (load(c, w.dir, w.name, w.value, &s))
				each(ctx, &s);
}

bool schedule_is_live(struct catalog *c, uint64_t dir)
{
	struct catalog_inode i;

	return catalog_inode(c, dir, &i) && i.fields.nlink > 0;
}

bool catalog_scheduled_next(struct catalog *c, bool of_cluster, uint64_t after, uint64_t *dir)
{
	return db_next(c, index_of(of_cluster ? of_cluster_schedule : of_schedule), after, dir);
}

void catalog_schedules_in(struct catalog *c, uint64_t dir, bool of_cluster,
                          void (*each)(void *ctx, const struct schedule *s), void *ctx)
{
	const struct span kind = of_cluster ? of_cluster_schedule : of_schedule;
	struct key k = key_name('x', dir, kind);
	struct schedule s;
	struct kv_span v;

	for (; db_seek(c, &k, KEY_HEAD + kind.len, &v); k.bytes[k.len++] = 0)
		if (load(c, dir, name_in(&k), (struct span){v.p, (uint32_t)v.len}, &s))
			each(ctx, &s);
}

/* `s` has what the attribute's name is made of, and gets the rest. */
static bool find(struct catalog *c, struct schedule *s)
{
	char name[NAME_BYTES_MAX + 1];
	struct span value;

	return schedule_name(s, name) && catalog_xattr(c, s->dir, span_of_text(name), &value) &&
	       load(c, s->dir, span_of_text(name), value, s);
}

/* Its name does not begin with a dot. Such names are few, and sort together. */
static bool is_guest(struct catalog *c, uint64_t parent, uint64_t dir)
{
	struct key k = key_name('d', parent, span_of_text("."));
	struct kv_span v;
	uint64_t ino;

	for (unsigned n = 0; n < HIDDEN_LOOKED_AT && db_seek(c, &k, KEY_HEAD + 1, &v); n++) {
		if (catalog_lookup(c, parent, name_in(&k), &ino) && ino == dir)
			return false;
		k.bytes[k.len++] = 0;
	}
	return true;
}

void catalog_schedules_of(struct catalog *c, uint64_t dir, const char *file,
                          void (*each)(void *ctx, const struct schedule *s), void *ctx)
{
	struct catalog_inode i;
	const uint64_t parent = dir != FILE_ROOT && catalog_inode(c, dir, &i) ? i.parent : 0;

	for (enum schedule_period period = 0; period < SCHEDULE_PERIODS; period++) {
		struct schedule s;
		bool has_own = false;

		for (unsigned kind = 0; kind < 4; kind++) {
			s = (struct schedule){.dir = dir, .period = period, .of_cluster = kind & 1};
			snprintf(s.file, sizeof(s.file), "%s", kind & 2 ? file : "");
			if ((kind & 2 && !*file) || !find(c, &s))
				continue;
			has_own |= s.of_cluster && !s.file[0];
			each(ctx, &s);
		}
		s = (struct schedule){.dir = parent, .period = period, .of_cluster = true, .each = true};
		if (!has_own && parent && find(c, &s) && is_guest(c, parent, dir))
			each(ctx, &s);
	}
}

/* A copy of the directory with all attributes has other inodes. */
static bool find_hidden(struct catalog *c, const struct walk *w, char file[NAME_BYTES_MAX + 1], uint64_t *ino)
{
	char text[NAME_BYTES_MAX + sizeof(ROLLBACK_ENDING)];
	int len;

	snprintf(file, NAME_BYTES_MAX + 1, "%.*s", (int)w->value.len, (const char *)w->value.p);
	len = snprintf(text, sizeof(text), "%s" ROLLBACK_ENDING, file);
	if (len > NAME_BYTES_MAX ||
	    !catalog_lookup(c, w->dir, (struct span){(const uint8_t *)text, (uint32_t)len}, ino))
		return false;
	len = snprintf(text, sizeof(text), ROLLBACK_XATTR "%" PRIu64, *ino);
	return w->name.len == (uint32_t)len && memcmp(w->name.p, text, w->name.len) == 0;
}

void catalog_rollbacks(struct catalog *c, project_t project, unsigned most,
                       void (*each)(void *ctx, uint64_t dir, const char *file, uint64_t ino), void *ctx)
{
	char file[NAME_BYTES_MAX + 1];
	uint64_t ino;

	for (struct walk w = {.project = project, .kind = of_rollback, .most = most}; walk_on(c, &w);)
		if (w.value.len > 0 && find_hidden(c, &w, file, &ino))
			each(ctx, w.dir, file, ino);
}
