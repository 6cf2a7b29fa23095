/* The times of the cluster's policy. */
#include "common/wire/level.h"
#include "tests/unit/catalog/world.h"

TestSuite(catalog_policy_times, .init = world_setup, .fini = world_teardown);

static enum status set(unsigned which, uint32_t seconds)
{
	return apply(
		&(struct msg){.type = MSG_TYPE_op_policy_time,
	                      .op_policy_time = {.slot = 0xffff, .which = (uint8_t)which, .seconds = seconds}});
}

Test(catalog_policy_times, never_is_not_the_same_as_unset)
{
	cr_assert_eq(apply(&(struct msg){.type = MSG_TYPE_op_level, .op_level.level = WIRE_LEVEL}), STATUS_OK);
	cr_assert_eq(catalog_policy(w.cat).time[POLICY_SCRUB_EVERY].seconds, SCRUB_EVERY_DEFAULT_S);
	cr_assert_not(catalog_policy(w.cat).time[POLICY_REBUILD_AFTER].set);
	cr_assert_eq(set(POLICY_REBUILD_AFTER, 0), STATUS_OK);
	cr_assert_eq(set(POLICY_REBUILD_AFTER, 0), STATUS_EXISTS);
	cr_assert_eq(set(POLICY_SCRUB_EVERY, 90), STATUS_OK);
	cr_assert_eq(set(POLICY_TIMES, 90), STATUS_INVALID);
	cr_assert(catalog_policy(w.cat).time[POLICY_REBUILD_AFTER].set);
	cr_assert_eq(catalog_policy(w.cat).time[POLICY_SCRUB_EVERY].seconds, 90);
	cr_assert_not(catalog_policy(w.cat).time[POLICY_TRASH].set);
}
