/* Reads and writes the attributes of schedules, and asks the leader where they are. */
#include "cli/snapshots/schedule.h"

#include "common/base/clock.h"
#include "common/base/project.h"

#include <sys/xattr.h>

#define XATTR_NAMES_BYTES 65536

/* --- the attributes --- */

/* False also if it is gone, or too long for a schedule. */
static bool read_value(int dir, const char *name, uint8_t bytes[SCHEDULE_VALUE_BYTES], struct span *out,
                       int *rc)
{
	const ssize_t n = fgetxattr(dir, name, bytes, SCHEDULE_VALUE_BYTES);

	if (n < 0 && errno != ENODATA && errno != ERANGE)
		*rc = -errno;
	*out = (struct span){bytes, (uint32_t)MAX(n, 0)};
	return n >= 0;
}

static bool begins(const char *name, const char *prefix)
{
	return strncmp(name, prefix, strlen(prefix)) == 0;
}

bool schedules_load(const struct place *p, struct schedules *out)
{
	char *names = mem_new(XATTR_NAMES_BYTES + 1), turn[NAME_BYTES_MAX + 1];
	const ssize_t len = flistxattr(p->fd, names, XATTR_NAMES_BYTES);
	int rc = len < 0 ? -errno : 0;

	*out = (struct schedules){0};
	for (const char *name = names; rc == 0 && name < names + len; name += strlen(name) + 1) {
		const struct span whole = {(const uint8_t *)name, (uint32_t)strlen(name)};
		uint8_t bytes[SCHEDULE_VALUE_BYTES];
		struct schedule s;
		struct span value;

		if ((!begins(name, SCHEDULE_XATTR) && !begins(name, SCHEDULE_CLUSTER_XATTR)) ||
		    !read_value(p->fd, name, bytes, &value, &rc) ||
		    !schedule_parse(p->st.st_ino, whole, value, &s))
			continue;
		if (s.of_cluster && schedule_turn_name(&s, turn) && read_value(p->fd, turn, bytes, &value, &rc))
			schedule_add_turn(&s, value);
		out->at = mem_resize(out->at, out->n + 1, sizeof(*out->at));
		out->at[out->n++] = s;
	}
	mem_free(names);
	return rc == 0 || fail("cannot read the schedules of %s: %s", shown(p->dir, NULL), err_text(rc));
}

const struct schedule *schedules_same(const struct schedules *all, const struct schedule *s, bool of_cluster)
{
	for (unsigned i = 0; i < all->n; i++)
		if (all->at[i].of_cluster == of_cluster && all->at[i].period == s->period &&
		    all->at[i].each == s->each && strcmp(all->at[i].file, s->file) == 0)
			return &all->at[i];
	return NULL;
}

bool schedule_is_for(const struct place *p, const struct schedule *s)
{
	return strcmp(s->file, p->file ? p->file : "") == 0;
}

static bool write_value(const struct place *p, const char *name, const struct schedule *s, int flags)
{
	char value[SCHEDULE_VALUE_BYTES];

	if (fsetxattr(p->fd, name, value, schedule_value(s, value), flags) == 0 && fsync(p->fd) == 0)
		return true;
	return errno == ENODATA ||
	       fail("cannot write the schedule of %s: %s", shown(p->given, NULL), err_text(-errno));
}

static bool forget_turn(const struct place *p, const struct schedule *s)
{
	char name[NAME_BYTES_MAX + 1];

	return !s->of_cluster || !schedule_turn_name(s, name) || fremovexattr(p->fd, name) == 0 ||
	       errno == ENODATA;
}

bool schedule_store(const struct place *p, const struct schedule *s)
{
	char name[NAME_BYTES_MAX + 1];

	if (!schedule_name(s, name))
		return fail("the name of %s is too long for a schedule; give one to its directory",
		            shown(p->given, NULL));
	(void)forget_turn(p, s); /* so that it is due; if this fails, so does the next */
	return write_value(p, name, s, 0);
}

/* A turn must not bring back a schedule that somebody has just ended. */
bool schedule_note_turn(const struct place *p, const struct schedule *s)
{
	char name[NAME_BYTES_MAX + 1];

	if (s->of_cluster)
		return schedule_turn_name(s, name) && write_value(p, name, s, 0);
	return schedule_name(s, name) && write_value(p, name, s, XATTR_REPLACE);
}

bool schedule_remove(const struct place *p, const struct schedule *s)
{
	char name[NAME_BYTES_MAX + 1];

	return (schedule_name(s, name) && fremovexattr(p->fd, name) == 0 && forget_turn(p, s) &&
	        fsync(p->fd) == 0) ||
	       fail("cannot end the schedule of %s: %s", shown(p->given, NULL), err_text(-errno));
}

struct schedule_info *schedule_describe(const char *dir, const struct schedule *s, uint64_t now_s)
{
	struct arena *a = ctl_arena();
	const char *path = arena_printf(a, "%s%s%s", dir, s->file[0] ? "/" : "", s->file);
	const struct schedule_info info = {.path = path_as_utf8(path),
	                                   .every = s->period,
	                                   .keep = s->keep,
	                                   .state = schedule_state_at(s, now_s),
	                                   .why = arena_text(a, schedule_why_at(s, now_s)),
	                                   .time_ms = s->turn_s * 1000,
	                                   .cluster = s->of_cluster,
	                                   .each = s->each};

	return arena_dup(a, &info, sizeof(info));
}

/* --- the leader --- */

uint64_t machine_time_s(void)
{
	return clock_wall() / (uint64_t)NSEC_SEC;
}

static int ask_page(int dir, struct ioctl_schedules *q)
{
	const int rc = call_schedules(dir, q);

	if (rc < 0)
		return rc;
	return q->bytes < SCHEDULE_PAGE_HEAD_BYTES || q->bytes > sizeof(q->page) ? -EIO : 0;
}

int cluster_time_s(int dir, uint64_t *out)
{
	struct ioctl_schedules q = {0};
	const int rc = ask_page(dir, &q);

	if (rc == 0)
		*out = get_u64le(q.page);
	return rc;
}

bool is_too_early(int rc)
{
	return rc == -ENOTTY || rc == -ENOSYS || rc == REFUSAL(REFUSED_LEVEL);
}

static bool take_record(struct cursor *c, struct found *out)
{
	const uint64_t dir = cursor_u64(c);
	const bool has_run = cursor_u8(c);
	const struct span path = cursor_span(c), name = cursor_span(c), value = cursor_span(c);

	if (c->bad || !schedule_parse(dir, name, value, &out->s))
		return false;
	out->s.has_run = has_run;
	out->path = mem_printf("%.*s", (int)path.len, (const char *)path.p);
	return true;
}

int schedules_find(int dir, bool of_cluster, unsigned most, struct founds *out)
{
	struct ioctl_schedules q = {.from = 1, .local = !of_cluster};
	project_t project = 0;
	unsigned of_project = 0, pages = 0;
	int rc = 0;

	while (q.from && (rc = ask_page(dir, &q)) == 0) {
		struct cursor c = {q.page, q.bytes, false};
		const project_t asked = file_project(q.from);
		struct found f;

		out->now_s = cursor_u64(&c);
		q.from = cursor_u64(&c);
		q.skip = cursor_u32(&c);
		while (c.left > 0 && take_record(&c, &f)) {
			of_project = file_project(f.s.dir) == project ? of_project + 1 : 1;
			project = file_project(f.s.dir);
			out->at = mem_resize(out->at, out->n + 1, sizeof(*out->at));
			out->at[out->n++] = f;
		}
		const project_t next = file_project(q.from);

		/* A member can cause any number of pages without a schedule, by attributes that are void. */
		pages = next == asked ? pages + 1 : 0;
		if (next && (pages >= most || (next == project && of_project >= most))) {
			q.from = project_last_id(next) + 1;
			q.skip = 0;
			pages = 0;
		}
	}
	return rc;
}

void founds_free(struct founds *all)
{
	while (all->n > 0)
		mem_free(all->at[--all->n].path);
	mem_free(all->at);
}
