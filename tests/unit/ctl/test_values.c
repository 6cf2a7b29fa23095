/* Amounts on the command line. */
#include "cli/base/values.h"

#include <criterion/criterion.h>

static uint64_t amount(const char *text, uint64_t thousand)
{
	uint64_t n;

	return amount_parse(text, thousand, &n) ? n : 0;
}

Test(amounts, of_bytes_are_decimal_only_with_a_plain_b)
{
	cr_assert_eq(amount("500GB", 1024), 500000000000);
	cr_assert_eq(amount("500 gb", 1024), 500000000000);
	cr_assert_eq(amount("8g", 1024), 8ull << 30);
	cr_assert_eq(amount("8Gi", 1024), 8ull << 30);
	cr_assert_eq(amount("16TiB", 1024), 16ull << 40);
	cr_assert_eq(amount("20k", 1000), 20000);
}

Test(amounts, that_are_unclear_or_too_large_are_refused)
{
	const char *const wrong[] = {"", "G", "0", "-1G", "1,5G", "100Mb", "1GBit", "1X", "99999PB"};

	for (unsigned i = 0; i < ARRAY_LEN(wrong); i++)
		cr_assert_eq(amount(wrong[i], 1024), 0, "%s", wrong[i]);
	cr_assert_eq(amount("20kB", 1000), 0);
}
