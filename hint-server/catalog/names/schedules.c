/* The value of a schedule's attribute is one line: "DIR KEEP TURN STATE WHY". */
#include "hint-server/catalog/schedules.h"

#include "common/base/text.h"
#include "hint-server/catalog/names/names.h"
#include "hint-server/catalog/records/db.h"

#include <stdio.h>

#define PREFIX_BYTES (sizeof(SCHEDULE_XATTR) - 1)
#define KEY_HEAD 9 /* letter and inode */

static const struct span prefix = {(const uint8_t *)SCHEDULE_XATTR, PREFIX_BYTES};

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

static bool has_prefix(struct span name)
{
	return name.len >= PREFIX_BYTES && memcmp(name.p, SCHEDULE_XATTR, PREFIX_BYTES) == 0;
}

static bool parse_name(struct span name, struct schedule *out)
{
	char text[NAME_BYTES_MAX + 1] = "", again[NAME_BYTES_MAX + 1];
	const char *slash;

	if (name.len > NAME_BYTES_MAX || !has_prefix(name))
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

void schedules_follow(struct catalog *c, uint64_t ino, struct span name)
{
	struct key any = key_name('x', ino, prefix), index = key1('E', ino);
	struct kv_span v;

	if (!has_prefix(name) || catalog_level(c) < LEVEL_SNAPSHOTS)
		return;
	if (db_seek(c, &any, KEY_HEAD + PREFIX_BYTES, &v))
		db_mark(c, &index);
	else
		db_del(c, &index);
}

void catalog_schedules(struct catalog *c, project_t project, unsigned most,
                       void (*each)(void *ctx, const struct schedule *s), void *ctx)
{
	uint64_t dir = project ? project_root(project) - 1 : 0;

	while (most > 0 && db_next(c, 'E', dir, &dir) && project_sees(project, dir)) {
		struct key k = key_name('x', dir, prefix);
		struct schedule s;
		struct kv_span v;

		for (; most > 0 && db_seek(c, &k, KEY_HEAD + PREFIX_BYTES, &v); most--, k.bytes[k.len++] = 0)
			if (schedule_parse(dir, (struct span){k.bytes + KEY_HEAD, (uint32_t)(k.len - KEY_HEAD)},
			                   (struct span){v.p, (uint32_t)v.len}, &s))
				each(ctx, &s);
	}
}
