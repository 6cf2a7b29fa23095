#include "common/base/text.h"

#include <criterion/criterion.h>
#include <locale.h>
#include <stdlib.h>
#include <wctype.h>

#include "common/base/random.h"

static void expect_escaped(const char *in, size_t size, const char *want)
{
	char out[256];

	cr_expect_str_eq(text_escape(out, size, in), want);
}

Test(text, printable_text_stays)
{
	const char *plain = "/vm/広島 é \\n 100% \xf0\x9f\x92\xbe \xf4\x8f\xbf\xbd";

	expect_escaped(plain, 256, plain);
	expect_escaped("", 1, "");
}

Test(text, controls_are_escaped)
{
	char out[16];

	expect_escaped("a\nhealth:\thealthy\r", 256, "a\\nhealth:\\thealthy\\r");
	expect_escaped("\033[2J\177", 256, "\\x1b[2J\\x7f");
	expect_escaped("\xc2\x9b" "2J", 256, "\\xc2\\x9b2J");
	expect_escaped("\xe2\x80\xa8", 256, "\\xe2\\x80\\xa8"); /* a line separator */
	expect_escaped("\xe2\x80\xae", 256, "\\xe2\\x80\\xae"); /* right to left from here */
	cr_expect_str_eq(text_escape_bytes(out, sizeof(out), "a\0bc", 3), "a\\x00b");
}

Test(text, invalid_utf8_is_escaped)
{
	expect_escaped("caf\xe9 au lait", 256, "caf\\xe9 au lait");
	expect_escaped("\xc0\xaf\xe0\x80\xaf", 256, "\\xc0\\xaf\\xe0\\x80\\xaf"); /* overlong */
	expect_escaped("\xed\xa0\x80", 256, "\\xed\\xa0\\x80");                   /* a surrogate */
	expect_escaped("\xf4\x90\x80\x80", 256, "\\xf4\\x90\\x80\\x80");          /* beyond Unicode */
	expect_escaped("\xe5\xba広\xe5", 256, "\\xe5\\xba広\\xe5");                 /* truncated */
}

Test(text, nothing_is_truncated_in_the_middle)
{
	expect_escaped("a広b", 4, "a");
	expect_escaped("a広b", 5, "a広");
	expect_escaped("a\033b", 5, "a");
	expect_escaped("a\033b", 6, "a\\x1b");
}

Test(text, any_bytes_become_text_for_libc_and_stay_so)
{
	static const uint8_t likely[] = {0xc2, 0xe0, 0xe2, 0xed, 0xf0, 0xf4, 0x80, 0x90, 0x9f, 0xa0, 0xa8};
	struct random r;

	cr_assert(setlocale(LC_ALL, "C.UTF-8"));
	random_seed(&r, 1);
	for (unsigned round = 0; round < 20000; round++) {
		uint8_t in[8];
		char once[TEXT_ESCAPED_BYTES(sizeof(in))], twice[sizeof(once)];
		wchar_t wide[sizeof(once)];
		size_t n;

		for (size_t i = 0; i < sizeof(in); i++)
			in[i] = random_below(&r, 2) ? likely[random_below(&r, sizeof(likely))]
			                            : (uint8_t)random_u64(&r);
		cr_assert_geq(strlen(text_escape_bytes(once, sizeof(once), in, sizeof(in))), sizeof(in));
		cr_assert_str_eq(text_escape(twice, sizeof(twice), once), once);
		n = mbstowcs(wide, once, ARRAY_LEN(wide));
		cr_assert_neq(n, (size_t)-1, "%s", once);
		for (size_t i = 0; i < n; i++)
			cr_assert(!iswcntrl((wint_t)wide[i]), "%s", once);
	}
}
