/* Unit tests that plant bugs are linked twice. The program with the bugs runs the tests that are marked with
 * PLANTS, and the one with the shipped code runs all others. */
#include <criterion/criterion.h>
#include <string.h>

#include "tests/planted/planted.h"

extern struct criterion_test *__start_cr_tst[], *__stop_cr_tst[];

__attribute__((constructor)) static void choose_tests(void)
{
	for (struct criterion_test **t = __start_cr_tst; t != __stop_cr_tst; t++) {
		struct criterion_test_extra_data *test = (*t)->data;
		const bool plants = test->description && strcmp(test->description, PLANTS_A_BUG) == 0;

		if (plants != has_planted_bugs)
			test->disabled = true;
	}
}
