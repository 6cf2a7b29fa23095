/* The journal of incidents: one record of each, in a fixed space, also after a restart. */
#include <criterion/criterion.h>

#include "hint-server/monitor/journal.h"

#define DAY ((int64_t)24 * 3600 * 1000)
#define NOW (1000 * DAY)

static struct journal j, restarted;
static uint8_t file[JOURNAL_SLOTS][JOURNAL_SLOT_BYTES];
static const struct incident *list[JOURNAL_SLOTS];

static void store(void *ctx UNUSED, unsigned slot, const uint8_t *bytes)
{
	memcpy(file[slot], bytes, JOURNAL_SLOT_BYTES);
}

static void setup(void)
{
	j.store = store;
}

static void teardown(void)
{
	journal_free(&j);
	journal_free(&restarted);
}

static void add(server_id_t author, enum witness witness, int64_t began, int64_t lasted)
{
	journal_add(&j, &(struct incident){began, began + lasted, author, witness, .text = "it stalled"}, NOW);
}

static unsigned restart(void)
{
	for (unsigned s = 0; s < JOURNAL_SLOTS; s++)
		journal_load(&restarted, s, file[s]);
	return journal_list(&restarted, 0, list);
}

TestSuite(journal, .init = setup, .fini = teardown);

Test(journal, keeps_the_best_witness_of_each_incident)
{
	add(1, WITNESS_CUT_OFF, NOW - 60000, 5000);
	add(1, WITNESS_CUT_OFF, NOW - 45000, 5000);
	cr_assert_eq(journal_list(&j, 0, list), 2);
	add(3, WITNESS_WHOLE, NOW - 60500, 21000);
	add(2, WITNESS_WHOLE, NOW - 60200, 20000);
	add(3, WITNESS_WHOLE, NOW - 60500, 21000);
	add(1, WITNESS_CUT_OFF, NOW - 45000, 5000);
	cr_assert_eq(restart(), 1);
	cr_assert_eq(list[0]->author, 2);
	cr_assert_str_eq(list[0]->text, "it stalled");
}

Test(journal, a_short_incident_does_not_displace_the_long_one_around_it)
{
	add(2, WITNESS_WHOLE, NOW - 60000, 50000);
	add(2, WITNESS_WHOLE, NOW - 40000, 200);
	add(1, WITNESS_WHOLE, NOW - 40100, 300);
	add(3, WITNESS_PARTLY, NOW - 30000, 20000);
	cr_assert_eq(restart(), 2);
	cr_assert_eq(list[0]->author, 1);
	cr_assert_eq(list[1]->began_ms, NOW - 60000);
}

Test(journal, a_takeover_merges_only_with_itself)
{
	struct incident taken = {NOW - 59000, NOW - 59000, 2, WITNESS_WHOLE, LOSS_SOME, .takeover = 7};

	add(1, WITNESS_WHOLE, NOW - 60000, 50000);
	journal_add(&j, &taken, NOW);
	taken.author = 3;
	journal_add(&j, &taken, NOW);
	taken.takeover = 8;
	journal_add(&j, &taken, NOW);
	cr_assert_eq(restart(), 3);
	cr_assert_eq(list[0]->takeover + list[1]->takeover, 7 + 8);
	cr_assert_eq(list[2]->takeover, 0);
}

Test(journal, skips_a_torn_slot)
{
	add(1, WITNESS_WHOLE, NOW - 2 * DAY, 5000);
	add(1, WITNESS_WHOLE, NOW - DAY, 5000);
	file[0][30] ^= 1;
	cr_assert_eq(restart(), 1);
	cr_assert_eq(list[0]->began_ms, NOW - DAY);
}

Test(journal, a_flood_of_short_incidents_does_not_displace_a_long_one_of_this_year)
{
	add(1, WITNESS_WHOLE, NOW - 400 * DAY, 600000);
	add(1, WITNESS_WHOLE, NOW - 300 * DAY, 600000);
	for (int64_t i = 0; i < JOURNAL_SLOTS + 10; i++)
		add(1, WITNESS_WHOLE, NOW - 9 * DAY + i * 60000, 2000);
	add(1, WITNESS_WHOLE, NOW - 1000, 1);
	cr_assert_eq(restart(), JOURNAL_SLOTS);
	cr_assert_eq(list[0]->began_ms, NOW - 1000);
	cr_assert_eq(list[JOURNAL_SLOTS - 1]->began_ms, NOW - 300 * DAY);
	cr_assert_eq(journal_list(&j, NOW - DAY, list), 1);
}
