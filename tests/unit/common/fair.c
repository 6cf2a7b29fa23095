#include "common/schedule/fair.h"

#include <criterion/criterion.h>

#include "common/base/random.h"
#include "tests/support/chance.h"

#define KIB 1024u
#define MIB (1024 * KIB)

struct job {
	struct fair_item item; /* first */
	uint64_t key, number;
};

static struct fair_queue q;

/* Serves `total` bytes in parts of `part` at most. Each job comes again when it is done. */
static void serve_again(uint64_t total, uint64_t part, const uint64_t *size, uint64_t *got)
{
	while (total > 0) {
		struct job *j = (struct job *)fair_next(&q);
		uint64_t bytes = MIN(j->item.left, part);

		fair_served(&q, &j->item, bytes);
		got[j->key] += bytes;
		total -= MIN(total, bytes);
		if (!j->item.flow)
			fair_add(&q, &j->item, j->key, j->item.priority, size[j->key]);
	}
}

static void empty(void)
{
	while (!fair_empty(&q))
		fair_remove(&q, fair_next(&q));
}

TestSuite(fair, .timeout = 60);

Test(fair, flows_get_equal_bytes_whatever_their_items)
{
	const uint64_t size[] = {4 * KIB, 60 * KIB, MIB};
	struct job job[3][2];
	uint64_t got[3] = {0};

	for (uint64_t k = 0; k < 6; k++) {
		job[k / 2][k % 2].key = k / 2;
		fair_add(&q, &job[k / 2][k % 2].item, k / 2, PRIORITY_WAITED, size[k / 2]);
	}
	serve_again(300 * MIB, MIB, size, got);
	for (unsigned k = 0; k < 3; k++)
		cr_expect(got[k] >= 99 * MIB && got[k] <= 101 * MIB, "flow %u got %" PRIu64, k, got[k]);
	empty();
}

/* The default project has one flow, project 1 two, and project 2 the rest. */
Test(fair, projects_get_equal_bytes_however_many_flows_they_have)
{
	struct job job[40];
	uint64_t got[3] = {0};

	for (unsigned k = 0; k < ARRAY_LEN(job); k++) {
		job[k].key = project_file(k == 0 ? 0 : k < 3 ? 1 : 2, 2 + k);
		fair_add(&q, &job[k].item, job[k].key, PRIORITY_WAITED, 64 * KIB);
	}
	while (got[0] + got[1] + got[2] < 300 * MIB) {
		struct job *j = (struct job *)fair_next(&q);

		got[file_project(j->key)] += j->item.left;
		fair_served(&q, &j->item, j->item.left);
		fair_add(&q, &j->item, j->key, PRIORITY_WAITED, file_project(j->key) == 1 ? MIB : 64 * KIB);
	}
	for (unsigned p = 0; p < 3; p++)
		cr_expect(got[p] >= 98 * MIB && got[p] <= 102 * MIB, "project %u got %" PRIu64, p, got[p]);
	empty();
}

Test(fair, each_priority_gets_an_eighth_of_the_one_above)
{
	const uint64_t size[] = {MIB, MIB, MIB};
	struct job job[3][2];
	uint64_t got[3] = {0};

	for (uint64_t k = 0; k < 6; k++) {
		job[k / 2][k % 2].key = k / 2;
		fair_add(&q, &job[k / 2][k % 2].item, k / 2, (enum priority)(k / 2), MIB);
	}
	serve_again(73 * MIB, 16 * KIB, size, got);
	cr_expect_eq(got[0], 64 * MIB);
	cr_expect_eq(got[1], 8 * MIB);
	cr_expect_eq(got[2], MIB);
	empty();
}

Test(fair, a_waited_item_overtakes_other_flows_and_pulls_its_own)
{
	struct fair_item bulk, before, waited;

	fair_add(&q, &bulk, 1, PRIORITY_BEHIND, 100 * MIB);
	fair_add(&q, &before, 2, PRIORITY_BACKGROUND, 8 * KIB);
	fair_served(&q, fair_next(&q), 64 * KIB);
	fair_add(&q, &waited, 2, PRIORITY_WAITED, 4 * KIB);
	cr_assert_eq(fair_next(&q), &before);
	fair_served(&q, &before, 8 * KIB);
	cr_assert_eq(fair_next(&q), &waited);
	fair_served(&q, &waited, 4 * KIB);
	cr_assert_eq(fair_next(&q), &bulk);
	empty();
}

Test(fair, hurry_covers_what_is_queued_and_no_more)
{
	struct fair_item bulk, first, second, later;

	fair_add(&q, &bulk, 1, PRIORITY_BEHIND, 100 * MIB);
	fair_served(&q, &bulk, 64 * KIB);
	fair_add(&q, &first, 2, PRIORITY_BACKGROUND, 8 * KIB);
	fair_add(&q, &second, 2, PRIORITY_BACKGROUND, 8 * KIB);
	fair_hurry(&q, 2);
	fair_add(&q, &later, 2, PRIORITY_BACKGROUND, MIB);
	cr_assert_eq(fair_next(&q), &first);
	fair_served(&q, &first, 8 * KIB);
	cr_assert_eq(fair_next(&q), &second);
	fair_served(&q, &second, 8 * KIB);
	fair_served(&q, &later, 64 * KIB);
	cr_assert_eq(fair_next(&q), &bulk);
	empty();
}

Test(fair, flows_keep_their_order_and_lose_nothing)
{
	enum { FLOWS = 7, JOBS = 5000 };
	static struct job job[JOBS];
	uint64_t last[FLOWS] = {0}, bytes[FLOWS] = {0};
	unsigned added = 0, ended = 0;
	struct random r;

	random_seed(&r, 1);
	while (ended < JOBS) {
		uint64_t key = random_below(&r, FLOWS), n = 1 + random_below(&r, 200 * KIB);
		struct job *j = (struct job *)fair_next(&q);

		if (added < JOBS && (!j || random_chance(&r, 400))) {
			j = &job[added++];
			*j = (struct job){.key = key, .number = added};
			fair_add(&q, &j->item, key, (enum priority)random_below(&r, PRIORITIES), n);
			bytes[key] += n;
		} else if (random_chance(&r, 50)) {
			fair_hurry(&q, key);
		} else {
			n = MIN(n, j->item.left);
			cr_assert_geq(j->number, last[j->key]);
			last[j->key] = j->number;
			fair_served(&q, &j->item, n);
			bytes[j->key] -= n;
			ended += !j->item.flow;
		}
		cr_assert_eq(fair_flow_bytes(&q, key), bytes[key]);
	}
	cr_assert(fair_empty(&q) && !fair_next(&q));
}
