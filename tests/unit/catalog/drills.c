/* The state of drills in the catalog. The recording of a release has its op_drill from here. */
#include "hint-server/catalog/drills.h"

#include "common/wire/level.h"
#include "tests/unit/catalog/world.h"

TestSuite(catalog_drills, .init = world_setup, .fini = world_teardown);

static enum status change(uint64_t version, const char *state, const char *report)
{
	return apply(&(struct msg){.type = MSG_TYPE_op_drill,
	                           .op_drill = {.slot = 0xffff, .version = version, .state = text(state),
	                                        .report = text(report)}});
}

static bool is(struct span found, const char *wanted)
{
	return found.len == strlen(wanted) && memcmp(found.p, wanted, found.len) == 0;
}

Test(catalog_drills, only_who_has_seen_the_state_replaces_it)
{
	struct span report;

	cr_assert_eq(apply(&(struct msg){.type = MSG_TYPE_op_level, .op_level.level = WIRE_LEVEL}), STATUS_OK);
	cr_assert_eq(change(0, "", ""), STATUS_INVALID);
	cr_assert_eq(change(0, "running", ""), STATUS_OK);
	cr_assert_eq(change(0, "another", "lost"), STATUS_MOVED);
	cr_assert_eq(change(1, "over", "passed"), STATUS_OK);
	cr_assert(is(catalog_drills(w.cat).state, "over"));
	cr_assert_eq(catalog_drills(w.cat).reports, 1);
	cr_assert(catalog_drill_report(w.cat, 1, &report) && is(report, "passed"));
}
