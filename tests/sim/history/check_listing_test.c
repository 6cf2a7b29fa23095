/* The checker of single listings must be able to fail. A listing is a string of entries, "name=inode" with
 * places 1, 2, ..., or "name=inode@place"; "/" behind it: a directory. In directory 7, whose parent is 1, there
 * may be a, b and long. */

#include "tests/sim/history/check_listing.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <sys/stat.h>

#define TEXT(s) {(const uint8_t *)(s), sizeof(s) - 1}

static const struct span names[NAMES_MAX] = {TEXT("a"), TEXT("b"), TEXT("long")};

static const char *judge(struct listing *l, const char *text)
{
	const char *wrong = NULL;
	char word[32], name[32];
	uint64_t place = 0;
	int used;

	for (; !wrong && sscanf(text, "%31s%n", word, &used) == 1; text += used) {
		struct listing_entry e = {.type = strchr(word, '/') ? S_IFDIR : S_IFREG};
		unsigned ino = 0, at = (unsigned)place + 1;

		cr_assert_geq(sscanf(word, "%31[^=]=%u@%u", name, &ino, &at), 2);
		place = at;
		e.name = (struct span){(const uint8_t *)name, (uint32_t)strlen(name)};
		e.ino = ino;
		e.cookie = place;
		wrong = listing_add(l, &e);
	}
	return wrong ? wrong : listing_end(l);
}

static const char *listed(const char *text, bool dots)
{
	struct listing l = {.self = 7, .parent = 1, .dotless = !dots, .names = names, .type = S_IFREG};

	return judge(&l, text);
}

#define HOLDS(text) cr_expect_null(listed(text, true), "should hold: %s", text)
#define BROKEN(text) cr_expect_not_null(listed(text, true), "should be found: %s", text)

Test(listing, dots_come_first_and_lead_to_the_right_place)
{
	HOLDS(".=7/ ..=1/");
	HOLDS(".=7/ ..=1/ b=9 a=8");
	BROKEN("");
	BROKEN(".=7/");
	BROKEN("a=8 .=7/ ..=1/");
	BROKEN("..=1/ .=7/");
	BROKEN(".=7/ ..=2/");
	BROKEN(".=1/ ..=1/");
	BROKEN(".=7 ..=1/");
	BROKEN(".=7/ ..=1/ a=8 ..=1/");
}

Test(listing, version_4_of_nfs_has_no_dots)
{
	cr_expect_null(listed("", false));
	cr_expect_null(listed("a=8", false));
	cr_expect_not_null(listed(".=7/ ..=1/ a=8", false));
}

Test(listing, names_are_known_and_of_their_type)
{
	HOLDS(".=7/ ..=1/ long=9");
	BROKEN(".=7/ ..=1/ lon=9");
	BROKEN(".=7/ ..=1/ c=9");
	BROKEN(".=7/ ..=1/ a=0");
	BROKEN(".=7/ ..=1/ a=9/");
}

Test(listing, places_rise)
{
	HOLDS(".=7/ ..=1/ a=8@40 b=9@41");
	BROKEN(".=7/ ..=1/ a=8@40 b=9@40");
	BROKEN(".=7/ ..=1/ a=8@40 b=9@3");
}

Test(listing, tells_what_came_and_what_came_twice)
{
	struct listing l = {.self = 7, .parent = 1, .names = names, .type = S_IFREG};

	cr_expect_null(judge(&l, ".=7/ ..=1/ a=8 long=9 a=10"));
	cr_expect_eq(l.ino[0], 10);
	cr_expect_eq(l.ino[1], 0);
	cr_expect_eq(l.ino[2], 9);
	cr_expect_eq(l.again, 1);
	cr_expect_eq(l.last, 0);
}
