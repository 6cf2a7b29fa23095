/* Buckets, and names on their way into a report. */
#include <criterion/criterion.h>

#include "access-server/machine_sys.h"
#include "common/base/mem.h"

Test(histogram, a_bound_belongs_to_its_bucket)
{
	struct histogram h = {0};

	histogram_add(&h, 0);
	histogram_add(&h, NSEC_MSEC);
	histogram_add(&h, NSEC_MSEC + 1);
	histogram_add(&h, 8192 * NSEC_MSEC);
	histogram_add(&h, 3600 * NSEC_SEC);
	cr_assert(h.bucket[0] == 1 && h.bucket[4] == 1 && h.bucket[5] == 1 && h.bucket[17] == 1);
	cr_assert_eq(h.bucket[HISTOGRAM_BUCKETS - 1], 1);
}

Test(report, a_long_path_keeps_its_end_and_whole_characters)
{
	char path[1000] = "", out[REPORT_PATH_BYTES];

	for (unsigned i = 0; i < 300; i++)
		memcpy(path + 3 * i, "\xe5\xba\x83", 3);
	memcpy(path + 900, "/a\n", 3);
	report_path(out, path, 7);
	cr_assert(strncmp(out, "...\xe5", 4) == 0 && strcmp(out + strlen(out) - 4, "/a\\n") == 0, "%s", out);
	report_path(out, "", 7);
	cr_assert_str_eq(out, "inode 7");
}

Test(report, reading_escapes_what_the_sender_did_not)
{
	static struct host_report sent = {.name = "a\033[2J\xff"}, got;
	struct coder out = coder_writer(), in;

	code_host_report(&out, &sent);
	in = coder_reader(coder_bytes(&out));
	code_host_report(&in, &got);
	cr_assert(cursor_done(&in.in));
	cr_assert_str_eq(got.name, "a\\x1b[2J\\xff");
	mem_free(out.out);
}

static const char *guest(const char *words, size_t size)
{
	static char name[64];

	return machine_guest_name(words, size - 1, name, sizeof(name)) ? name : "none";
}
#define GUEST(words) guest(words, sizeof(words))

Test(machine, finds_the_name_of_a_guest)
{
	cr_assert_str_eq(GUEST("qemu\0-name\0guest=web,,1,debug-threads=on\0-S\0"), "web,1");
	cr_assert_str_eq(GUEST("kvm\0-id\0" "100\0-name\0db\t\0"), "db\\t");
	cr_assert_str_eq(GUEST("qemu\0-name\0"), "none");
	cr_assert_str_eq(GUEST("qemu\0-m\0" "1G"), "none");
}
