/* What Linux asks for next, as seen with small reads one after the other, and with large ones. */
#include <criterion/criterion.h>

#include "access-server/fuse/pages/next_read.h"

static void expect(const struct next_read *n, uint64_t off, uint64_t len)
{
	uint64_t at;
	uint32_t bytes = next_read_guess(n, &at);

	cr_assert(at <= off && off + len <= at + bytes, "%lu+%lu is not in %lu+%u", off, len, at, bytes);
}

Test(next_read, small_reads_overlap)
{
	struct next_read n = {0};

	for (uint64_t off = 0; off < 65536; off += 8192) {
		expect(&n, off, 32768);
		next_read_note(&n, off, 32768);
	}
}

Test(next_read, large_reads_follow_each_other)
{
	struct next_read n = {0};

	next_read_note(&n, 0, 131072);
	next_read_note(&n, 131072, 131072);
	for (uint64_t off = 262144; off < 1048576; off += 131072) {
		expect(&n, off, 131072);
		next_read_note(&n, off, 131072);
	}
}

Test(next_read, after_a_step_back_the_same_place_is_likely)
{
	struct next_read n = {0};

	next_read_note(&n, 1048576, 4096);
	next_read_note(&n, 0, 4096);
	expect(&n, 0, 4096);
}
