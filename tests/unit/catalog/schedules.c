/* Schedules of snapshots: which attributes are one, which cover a file, and their index. */
#include "tests/unit/catalog/world.h"

#include "common/wire/level.h"
#include "hint-server/catalog/schedules.h"

#include <stdio.h>

static uint64_t top, guest, hidden;
static char found[512];

static void setup(void)
{
	world_setup();
	cr_assert_eq(apply(&(struct msg){.type = MSG_TYPE_op_level, .op_level.level = WIRE_LEVEL}), STATUS_OK);
	top = make(w.a, FILE_ROOT, "vm", S_IFDIR | 0755);
	guest = make(w.a, top, "101", S_IFDIR | 0755);
	hidden = make(w.a, top, ".old", S_IFDIR | 0755);
}

TestSuite(catalog_schedules, .init = setup, .fini = world_teardown);

/* The value names the directory `of`, and goes on with `rest`; NULL removes the attribute. */
static void set_as(uint64_t dir, uint64_t of, const char *name, const char *rest)
{
	char value[100] = "";
	struct msg op = {.type = MSG_TYPE_op_setxattr};

	if (rest)
		snprintf(value, sizeof(value), "%" PRIu64 " %s", of, rest);
	op.op_setxattr = (struct msg_op_setxattr){.session = w.a,
	                                          .ino = dir,
	                                          .name = text(name),
	                                          .value = text(value),
	                                          .flags = rest ? 0 : XATTR_FLAG_REMOVE};
	cr_assert_eq(apply(&op), STATUS_OK);
	world_check();
}

static void set(uint64_t dir, const char *name, const char *rest)
{
	set_as(dir, dir, name, rest);
}

static void note(void *ctx UNUSED, const struct schedule *s)
{
	const size_t len = strlen(found);

	snprintf(found + len, sizeof(found) - len, "%s%s%s/%s %u %s;", s->of_cluster ? "" : "local ",
	         s->each ? "each " : "", schedule_period_word(s->period), s->file, s->keep,
	         schedule_state_word(schedule_state_at(s, 10000)));
}

static const char *covering(uint64_t dir, const char *file)
{
	found[0] = '\0';
	catalog_schedules_of(w.cat, dir, file, note, NULL);
	return found;
}

static const char *all(void)
{
	found[0] = '\0';
	catalog_schedules(w.cat, 0, 100, note, NULL);
	return found;
}

Test(catalog_schedules, a_guests_own_replaces_that_for_each)
{
	set(top, SCHEDULE_CLUSTER_XATTR "each-hour", "24 10000 0 ");
	set(top, SCHEDULE_CLUSTER_XATTR "each-day", "7 10000 0 ");
	set(guest, SCHEDULE_CLUSTER_XATTR "day", "30 10000 0 ");
	set(guest, SCHEDULE_XATTR "week/a", "2 10000 0 ");
	cr_assert_str_eq(covering(guest, "a"), "each hour/ 24 ok;day/ 30 ok;local week/a 2 ok;");
	cr_assert_str_eq(covering(guest, "b"), "each hour/ 24 ok;day/ 30 ok;");
	cr_assert_str_eq(covering(hidden, "a"), "");
	cr_assert_str_eq(covering(top, "a"), "");
}

Test(catalog_schedules, a_turn_changes_the_state_and_no_setting)
{
	set(guest, SCHEDULE_CLUSTER_XATTR "week", "4 1 0 ");
	cr_assert_str_eq(all(), "week/ 4 stopped;");
	set(guest, SCHEDULE_TURN_XATTR "week", "1 9000 5 why");
	cr_assert_str_eq(all(), "week/ 4 incomplete;");
	set(guest, SCHEDULE_TURN_XATTR "week", "1 20000 0 ");
	cr_assert_str_eq(all(), "week/ 4 clock;");
	set(guest, SCHEDULE_CLUSTER_XATTR "week", NULL);
	cr_assert_str_eq(all(), "");
}

Test(catalog_schedules, odd_attributes_are_none)
{
	set_as(guest, top, SCHEDULE_CLUSTER_XATTR "day", "1 10000 0 ");
	set(guest, SCHEDULE_XATTR "each-day", "1 10000 0 ");
	set(guest, SCHEDULE_XATTR "day", "1 10000 5 ");
	set(guest, SCHEDULE_CLUSTER_XATTR "each-day/a", "1 10000 0 ");
	set(guest, SCHEDULE_CLUSTER_XATTR "day/..", "1 10000 0 ");
	set(guest, SCHEDULE_CLUSTER_XATTR "day/a/b", "1 10000 0 ");
	set(guest, SCHEDULE_CLUSTER_XATTR "hour", "0 10000 0 ");
	set(guest, SCHEDULE_CLUSTER_XATTR "week", "1 10000 7 ");
	cr_assert_str_eq(all(), "");
}

Test(catalog_schedules, users_attributes_are_not_in_the_clusters_index)
{
	uint64_t dir;

	set(top, SCHEDULE_XATTR "day", "1 10000 0 ");
	set(guest, SCHEDULE_CLUSTER_XATTR "day", "1 10000 0 ");
	cr_assert(catalog_scheduled_next(w.cat, true, 0, &dir) && dir == guest);
	set(guest, SCHEDULE_CLUSTER_XATTR "day", NULL);
	cr_assert_not(catalog_scheduled_next(w.cat, true, 0, &dir));
}
