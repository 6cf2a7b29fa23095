/* The value of a schedule's attribute is one line: "DIR KEEP TURN STATE WHY". */
#include "common/admin/schedule.h"

#include "common/admin/status/snapshots.h"
#include "common/base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define EACH "each-"

const char *schedule_period_word(enum schedule_period period)
{
	return schedule_period_name(period);
}

unsigned schedule_period_seconds(enum schedule_period period)
{
	static const unsigned hours[SCHEDULE_PERIODS] = {1, 24, 7 * 24};

	return hours[period] * 3600;
}

const char *schedule_state_word(enum schedule_state state)
{
	return schedule_state_name(state);
}

enum schedule_state schedule_state_at(const struct schedule *s, uint64_t now_s)
{
	const unsigned every_s = s->of_cluster ? SCHEDULE_TURN_S : schedule_period_seconds(s->period);

	if (s->turn_s > now_s + SCHEDULE_AHEAD_S)
		return SCHEDULE_CLOCK;
	return now_s - MIN(now_s, s->turn_s) > every_s + SCHEDULE_LATE_S ? SCHEDULE_STOPPED : s->state;
}

const char *schedule_why_at(const struct schedule *s, uint64_t now_s)
{
	return s->turn_s > now_s + SCHEDULE_AHEAD_S ? "its last turn is dated in the future" : s->why;
}

/* --- the attribute --- */

static bool name_behind(const char *prefix, const struct schedule *s, char out[NAME_BYTES_MAX + 1])
{
	return snprintf(out, NAME_BYTES_MAX + 1, "%s%s%s%s%s", prefix, s->each ? EACH : "",
	                schedule_period_word(s->period), s->file[0] ? "/" : "", s->file) <= NAME_BYTES_MAX;
}

bool schedule_name(const struct schedule *s, char out[NAME_BYTES_MAX + 1])
{
	return name_behind(s->of_cluster ? SCHEDULE_CLUSTER_XATTR : SCHEDULE_XATTR, s, out);
}

bool schedule_turn_name(const struct schedule *s, char out[NAME_BYTES_MAX + 1])
{
	return name_behind(SCHEDULE_TURN_XATTR, s, out);
}

size_t schedule_value(const struct schedule *s, char out[SCHEDULE_VALUE_BYTES])
{
	return (size_t)snprintf(out, SCHEDULE_VALUE_BYTES, "%" PRIu64 " %u %" PRIu64 " %u %s", s->dir, s->keep,
	                        s->turn_s, (unsigned)s->state, s->why);
}

/* It tries every name that a schedule can have. */
static bool parse_name(struct span name, struct schedule *out)
{
	char text[NAME_BYTES_MAX + 1] = "", again[NAME_BYTES_MAX + 1];
	const char *slash;

	if (name.len == 0 || name.len > NAME_BYTES_MAX)
		return false;
	memcpy(text, name.p, name.len);
	out->of_cluster = strncmp(text, SCHEDULE_CLUSTER_XATTR, strlen(SCHEDULE_CLUSTER_XATTR)) == 0;
	if (!out->of_cluster && strncmp(text, SCHEDULE_XATTR, strlen(SCHEDULE_XATTR)) != 0)
		return false;
	slash = strchr(text, '/');
	snprintf(out->file, sizeof(out->file), "%s", slash ? slash + 1 : "");
	out->each = out->of_cluster && !slash &&
	            strncmp(text + strlen(SCHEDULE_CLUSTER_XATTR), EACH, strlen(EACH)) == 0;
	if (strchr(out->file, '/') || strcmp(out->file, ".") == 0 || strcmp(out->file, "..") == 0)
		return false;
	for (out->period = 0; out->period < SCHEDULE_PERIODS; out->period++)
		if (schedule_name(out, again) && strcmp(text, again) == 0)
			return true;
	return false;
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

/* Changes nothing unless the value is well formed, and of that directory. */
static bool parse_value(struct span value, struct schedule *s)
{
	uint64_t dir, keep, turn_s, state;

	if (!take_number(&value, &dir) || !take_number(&value, &keep) || !take_number(&value, &turn_s) ||
	    !take_number(&value, &state) || dir != s->dir || keep == 0 || keep > UINT16_MAX ||
	    state == SCHEDULE_STOPPED || state >= (s->of_cluster ? SCHEDULE_STATES : SCHEDULE_STOPPED))
		return false;
	s->keep = (unsigned)keep;
	s->turn_s = turn_s;
	s->state = (enum schedule_state)state;
	text_escape_bytes(s->why, sizeof(s->why), value.p, value.len);
	return true;
}

bool schedule_parse(uint64_t dir, struct span name, struct span value, struct schedule *out)
{
	*out = (struct schedule){.dir = dir};
	if (!parse_name(name, out) || !parse_value(value, out))
		return false;
	out->has_run = !out->of_cluster;
	return true;
}

void schedule_add_turn(struct schedule *s, struct span value)
{
	const unsigned keep = s->keep;

	s->has_run = parse_value(value, s);
	s->keep = keep;
}
