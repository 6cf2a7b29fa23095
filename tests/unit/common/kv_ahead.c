/* How much of a store that is not in memory its readers bring in. */
#include "common/kv/kv_ahead.h"

#include "common/base/bytes.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#define KEYS 60000u /* three in a page */
#define MAP_BYTES (256 << 20)

static char dir[] = "kv-ahead-XXXXXX", data[64], lock[64]; /* /tmp may be in memory */
static struct kv *kv;
static struct rusage before;

static struct kv_span key_of(uint64_t n)
{
	static uint8_t key[9] = {'L'};

	put_u64be(key + 1, n);
	return (struct kv_span){key, sizeof(key)};
}

static void get(uint64_t n)
{
	struct kv_span value;

	cr_assert(kv_get(kv, key_of(n), &value) == 0 && get_u64le(value.p) == n);
}

static struct rusage used(void)
{
	struct rusage now;

	getrusage(RUSAGE_SELF, &now);
	now.ru_inblock -= before.ru_inblock;
	now.ru_majflt -= before.ru_majflt;
	return now;
}

static void open_cold(void)
{
	uint8_t value[1024] = {0};
	int fd;

	cr_assert(mkdtemp(dir) && kv_open_lmdb(&kv, dir, MAP_BYTES) == 0 && kv_begin(kv) == 0);
	snprintf(data, sizeof(data), "%s/data.mdb", dir);
	snprintf(lock, sizeof(lock), "%s/lock.mdb", dir);
	for (uint64_t n = 0; n < KEYS; n++) {
		put_u64le(value, n);
		CHECK(kv_put(kv, key_of(n), (struct kv_span){value, sizeof(value)}) == 0);
	}
	cr_assert_eq(kv_commit(kv), 0);
	kv_close(kv);
	fd = open(data, O_RDONLY);
	cr_assert_eq(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
	close(fd);
	cr_assert_eq(kv_open_lmdb_large(&kv, dir, MAP_BYTES), 0);
	get(0);
	getrusage(RUSAGE_SELF, &before);
}

static void remove_all(void)
{
	kv_close(kv);
	unlink(data);
	unlink(lock);
	rmdir(dir);
}

static void needs_a_disk(void)
{
	if (used().ru_inblock == 0 || sysconf(_SC_PAGESIZE) != 4096)
		cr_skip_test("the directory is not on a disk with pages of 4 KiB");
}

TestSuite(kv_ahead, .init = open_cold, .fini = remove_all);

Test(kv_ahead, a_lookup_reads_little)
{
	for (uint64_t i = 0; i < 100; i++) /* in no order */
		get(i * 37081 % KEYS);
	needs_a_disk();
	cr_assert_leq(used().ru_inblock * 512 / 100, 16 << 10);
}

Test(kv_ahead, ascending_lookups_rarely_wait)
{
	for (uint64_t n = 0; n < KEYS; n++)
		get(n);
	needs_a_disk();
	cr_assert_leq(used().ru_majflt, KEYS / 3 / 16);
}

static bool go_on(void *ctx UNUSED, struct kv_span key UNUSED, struct kv_span value UNUSED)
{
	return true;
}

Test(kv_ahead, a_walk_rarely_waits)
{
	cr_assert_eq(kv_walk(kv, key_of(0), 1, go_on, NULL), 0);
	needs_a_disk();
	cr_assert_leq(used().ru_majflt, KEYS / 3 / 16);
}
