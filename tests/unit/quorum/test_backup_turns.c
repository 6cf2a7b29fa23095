/* Which core servers are told of an image. */
#include <criterion/criterion.h>

#include "hint-server/backup_turns.h"

static struct backup_turns turns;
static nsec_t now;

/* The tens of an id are its site. */
static bool ask(server_id_t id, uint64_t image)
{
	return backup_turns_offer(&turns, id, (uint16_t)(id / 10), image, now);
}

static bool fetch(server_id_t id, uint64_t image)
{
	if (!ask(id, image))
		return false;
	backup_turns_part(&turns, id, image, true, now);
	return ask(id, image);
}

static void all_have_the_first(void)
{
	cr_assert(fetch(11, 1) && fetch(12, 1) && fetch(13, 1) && fetch(21, 1));
}

TestSuite(backup_turns, .init = all_have_the_first);

Test(backup_turns, each_site_gets_each_image_once_and_in_turn)
{
	for (uint64_t image = 2; image < 20; image++) {
		now += 5 * NSEC_SEC;
		for (server_id_t id = 13; id >= 11; id--)
			cr_assert_eq(fetch(id, image), id == 11 + (image - 2) % 3);
		cr_assert(fetch(21, image));
	}
	cr_assert(fetch(14, 19), "a new server does not wait");
}

Test(backup_turns, a_silent_server_is_passed_over)
{
	now += 5 * NSEC_SEC;
	cr_assert(!ask(12, 2) && !ask(13, 2));
	now += 5 * NSEC_SEC;
	cr_assert(ask(12, 2) && !ask(13, 2));
	now += 5 * NSEC_SEC;
	backup_turns_part(&turns, 12, 2, false, now);
	now += 5 * NSEC_SEC;
	cr_assert(!ask(13, 2), "it is still fetching");
	now += 5 * NSEC_SEC;
	cr_assert(fetch(13, 2) && !ask(11, 2));
}

Test(backup_turns, a_server_that_fails_holds_up_nobody)
{
	cr_assert(ask(11, 2));
	backup_turns_part(&turns, 11, 2, false, now);
	cr_assert(!ask(12, 2) && ask(11, 2));
	cr_assert(fetch(12, 2) && !ask(13, 2));
}
