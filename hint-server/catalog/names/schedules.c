/* The value of a schedule's attribute is one line: "DIR KEEP TURN STATE WHY". */
#include "hint-server/catalog/schedules.h"

#include "common/base/text.h"
#include "hint-server/catalog/names/names.h"
#include "hint-server/catalog/records/db.h"

#include <stdio.h>

#define PREFIX_BYTES (sizeof(SCHEDULE_XATTR) - 1)
#define KEY_HEAD 9 /* letter and inode */

static const struct span of_schedule = {(const uint8_t *)SCHEDULE_XATTR, PREFIX_BYTES};
static const struct span of_rollback = {(const uint8_t *)ROLLBACK_XATTR, sizeof(ROLLBACK_XATTR) - 1};

const char *schedule_period_word(enum schedule_period period)
{
	return period == SCHEDULE_HOUR ? "hour" : "day";
}

unsigned schedule_period_seconds(enum schedule_period period)
{
	return period == SCHEDULE_HOUR ? 3600 : 24 * 3600;
}

const char *schedule_state_word(enum schedule_state state)
{
	static const char *const words[] = {"ok", "skipped", "failed", "stopped"};

	return words[state];
}

enum schedule_state schedule_state_at(const struct schedule *s, uint64_t now_s)
{
	const bool late = now_s - MIN(now_s, s->turn_s) > schedule_period_seconds(s->period) + SCHEDULE_LATE_S;

	return late ? SCHEDULE_STOPPED : s->state;
}

/* --- the attribute --- */

bool schedule_name(const struct schedule *s, char out[NAME_BYTES_MAX + 1])
{
	return snprintf(out, NAME_BYTES_MAX + 1, SCHEDULE_XATTR "%s%s%s", schedule_period_word(s->period),
	                s->file[0] ? "/" : "", s->file) <= NAME_BYTES_MAX;
}

size_t schedule_value(const struct schedule *s, char out[SCHEDULE_VALUE_BYTES])
{
	return (size_t)snprintf(out, SCHEDULE_VALUE_BYTES, "%" PRIu64 " %u %" PRIu64 " %u %s", s->dir, s->keep,
	                        s->turn_s, (unsigned)s->state, s->why);
}

static bool has_prefix(struct span name, struct span prefix)
{
	return name.len >= prefix.len && memcmp(name.p, prefix.p, prefix.len) == 0;
}

static bool parse_name(struct span name, struct schedule *out)
{
	char text[NAME_BYTES_MAX + 1] = "", again[NAME_BYTES_MAX + 1];
	const char *slash;

	if (name.len > NAME_BYTES_MAX || !has_prefix(name, of_schedule))
		return false;
	memcpy(text, name.p, name.len);
	slash = strchr(text, '/');
	snprintf(out->file, sizeof(out->file), "%s", slash ? slash + 1 : "");
	out->period = text[PREFIX_BYTES] == 'h' ? SCHEDULE_HOUR : SCHEDULE_DAY;
	return !strchr(out->file, '/') && schedule_name(out, again) && strcmp(text, again) == 0;
}

/* A number of at most 20 digits, and the space behind it. */
static bool take_number(struct span *s, uint64_t *out)
{
	uint32_t n = 0;

	for (*out = 0; n < MIN(s->len, 20u) && s->p[n] >= '0' && s->p[n] <= '9'; n++)
		*out = *out * 10 + (uint64_t)(s->p[n] - '0');
	if (n == 0 || n == s->len || s->p[n] != ' ')
		return false;
	*s = (struct span){s->p + n + 1, s->len - n - 1};
	return true;
}

bool schedule_parse(uint64_t dir, struct span name, struct span value, struct schedule *out)
{
	uint64_t keep, state;

	*out = (struct schedule){0};
	if (!parse_name(name, out) || !take_number(&value, &out->dir) || !take_number(&value, &keep) ||
	    !take_number(&value, &out->turn_s) || !take_number(&value, &state) || out->dir != dir ||
	    keep == 0 || keep > UINT16_MAX || state >= SCHEDULE_STOPPED)
		return false;
	out->keep = (unsigned)keep;
	out->state = (enum schedule_state)state;
	text_escape_bytes(out->why, sizeof(out->why), value.p, value.len);
	return true;
}

/* --- the index --- */

static bool has_any(struct catalog *c, uint64_t ino, struct span kind)
{
	struct key any = key_name('x', ino, kind);
	struct kv_span v;

	return db_seek(c, &any, KEY_HEAD + kind.len, &v);
}

void schedules_follow(struct catalog *c, uint64_t ino, struct span name)
{
	const struct key index = key1('E', ino);

	if ((!has_prefix(name, of_schedule) && !has_prefix(name, of_rollback)) ||
	    catalog_level(c) < LEVEL_SNAPSHOTS)
		return;
	if (has_any(c, ino, of_schedule) || has_any(c, ino, of_rollback))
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
		if (!db_next(c, 'E', w->dir, &w->dir) || !project_sees(w->project, w->dir))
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

void catalog_schedules(struct catalog *c, project_t project, unsigned most,
                       void (*each)(void *ctx, const struct schedule *s), void *ctx)
{
	struct schedule s;

	for (struct walk w = {.project = project, .kind = of_schedule, .most = most}; walk_on(c, &w);)
		if (schedule_parse(w.dir, w.name, w.value, &s))
			each(ctx, &s);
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
