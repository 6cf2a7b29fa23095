/* The threads that prefetch, with an LMDB store on a real disk that is not in memory. */
#include "common/kv/kv_fetch_uv.h"

#include <criterion/criterion.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/bytes.h"
#include "common/base/clock.h"

#define KEYS 20000u /* three in a page */
#define SLOW_RECORDS 30u
#define LARGE_KEY (KEYS - 1)
#define MAP_BYTES (256 << 20)

static char dir[] = "kv-fetch-XXXXXX", data[64], lock[64]; /* /tmp may be in memory */
static struct kv *kv;
static uv_loop_t loop;
static struct kv_fetch_threads threads;
static unsigned ended;
static sem_t disk_answers, has_begun;

static struct kv_span key_of(uint64_t n, uint8_t key[9])
{
	key[0] = 'L';
	put_u64be(key + 1, n);
	return (struct kv_span){key, 9};
}

static void get(uint64_t n)
{
	struct kv_span value;
	uint8_t key[9];

	cr_assert(kv_get(kv, key_of(n, key), &value) == 0 && get_u64le(value.p) == n);
	for (size_t at = 8; at < value.len; at++)
		CHECK(((const uint8_t *)value.p)[at] == 0);
}

static struct rusage used_by_loop(void)
{
	struct rusage now;

	getrusage(RUSAGE_THREAD, &now);
	return now;
}

static void open_cold(void)
{
	static uint8_t value[64 << 10];
	uint8_t key[9];
	int fd;

	cr_assert(mkdtemp(dir) && kv_open_lmdb(&kv, dir, MAP_BYTES) == 0 && kv_begin(kv) == 0);
	snprintf(data, sizeof(data), "%s/data.mdb", dir);
	snprintf(lock, sizeof(lock), "%s/lock.mdb", dir);
	for (uint64_t n = 0; n < KEYS; n++) {
		put_u64le(value, n);
		CHECK(kv_put(kv, key_of(n, key),
		             (struct kv_span){value, n == LARGE_KEY ? sizeof(value) : 1024}) == 0);
	}
	cr_assert_eq(kv_commit(kv), 0);
	kv_close(kv);
	fd = open(data, O_RDONLY);
	cr_assert_eq(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
	close(fd);
	cr_assert_eq(kv_open_lmdb_large(&kv, dir, MAP_BYTES), 0);
	cr_assert(uv_loop_init(&loop) == 0 && kv_fetch_threads_start(&threads, &loop, kv) == 0);
	kv_set_fetcher(kv, &threads.fetcher);
	cr_assert(sem_init(&disk_answers, 0, 0) == 0 && sem_init(&has_begun, 0, 0) == 0);
}

static void remove_all(void)
{
	kv_fetch_threads_stop(&threads);
	uv_run(&loop, UV_RUN_DEFAULT);
	cr_assert_eq(uv_loop_close(&loop), 0);
	kv_close(kv);
	unlink(data);
	unlink(lock);
	rmdir(dir);
}

TestSuite(kv_fetch, .init = open_cold, .fini = remove_all, .timeout = 120);

/* It leaves the store cold. */
static void needs_a_disk(void)
{
	const long before = used_by_loop().ru_inblock;

	get(KEYS / 2);
	if (used_by_loop().ru_inblock == before || sysconf(_SC_PAGESIZE) != 4096)
		cr_skip_test("the directory is not on a disk with pages of 4 KiB");
}

static void read_one(struct kv *reader, const void *arg)
{
	uint8_t key[9];

	CHECK(kv_fetch_records(reader, key_of(*(const uint64_t *)arg, key), 1, 1) == 1);
}

static void count_end(struct kv_fetch *f UNUSED)
{
	ended++;
}

static void wait_for(const struct kv_fetch *f)
{
	while (kv_fetching(f))
		uv_run(&loop, UV_RUN_ONCE);
}

static uint64_t scattered(uint64_t i)
{
	return i == 0 ? LARGE_KEY : i * 7919 % KEYS;
}

Test(kv_fetch, a_lookup_reads_little)
{
	long before;

	needs_a_disk();
	before = used_by_loop().ru_inblock;
	for (uint64_t i = 1; i <= 100; i++)
		get(scattered(i));
	cr_assert_leq((used_by_loop().ru_inblock - before) * 512 / 100, 16 << 10);
}

Test(kv_fetch, the_loop_does_not_wait_for_what_was_fetched)
{
	struct kv_fetch f = {.priority = PRIORITY_WAITED, .done = count_end};
	long before;

	needs_a_disk();
	cr_assert(kv_is_cold(kv));
	for (uint64_t i = 0; i < 500; i++)
		kv_fetch_add(kv, &f, read_one, &(uint64_t){scattered(i)}, sizeof(uint64_t));
	wait_for(&f);
	before = used_by_loop().ru_majflt;
	for (uint64_t i = 0; i < 500; i++)
		get(scattered(i));
	cr_assert_eq(used_by_loop().ru_majflt, before);
	cr_assert_eq(ended, 1);
}

Test(kv_fetch, a_store_turns_warm_when_no_page_is_missing_any_more)
{
	struct kv_fetch f = {.priority = PRIORITY_WAITED};

	needs_a_disk();
	cr_assert(kv_is_cold(kv));
	while (kv_is_cold(kv)) {
		kv_fetch_add(kv, &f, read_one, &(uint64_t){KEYS / 2}, sizeof(uint64_t));
		wait_for(&f);
	}
}

static void hang(struct kv *reader UNUSED, const void *arg UNUSED)
{
	sem_post(&has_begun);
	while (sem_wait(&disk_answers) < 0)
		;
}

static bool wait_at_record(void *ctx UNUSED, struct kv_span key, struct kv_span value)
{
	static uint64_t expected;

	CHECK(get_u64be((const uint8_t *)key.p + 1) == expected && get_u64le(value.p) == expected);
	hang(NULL, NULL);
	return ++expected < SLOW_RECORDS;
}

static void walk_slowly(struct kv *reader, const void *arg UNUSED)
{
	uint8_t key[9];

	CHECK(kv_walk(reader, key_of(0, key), 1, wait_at_record, NULL) == 0);
}

/* LMDB cannot use the pages again that a reader still sees, and on a full disk there are no others. */
Test(kv_fetch, a_long_walk_does_not_make_the_store_grow)
{
	struct kv_fetch walk = {.priority = PRIORITY_BACKGROUND};
	struct stat before, after;
	uint8_t key[9], value[1024] = {0};

	cr_assert_eq(stat(data, &before), 0);
	kv_fetch_add(kv, &walk, walk_slowly, "", 1);
	for (unsigned step = 0; step < SLOW_RECORDS; step++) {
		sem_wait(&has_begun);
		cr_assert_eq(kv_begin(kv), 0);
		for (uint64_t n = 1000; n < 2000; n += 10) /* a hundred pages */
			CHECK(kv_put(kv, key_of(n, key), (struct kv_span){value, sizeof(value)}) == 0);
		cr_assert_eq(kv_commit(kv), 0);
		sem_post(&disk_answers);
	}
	wait_for(&walk);
	cr_assert_eq(stat(data, &after), 0);
	cr_assert_lt(after.st_size - before.st_size, 8 * 100 * sysconf(_SC_PAGESIZE));
}

Test(kv_fetch, the_background_leaves_threads_to_guests_and_a_hang_is_seen)
{
	struct kv_fetch scrub = {.priority = PRIORITY_BACKGROUND, .done = count_end}, guest = {0};

	for (unsigned i = 0; i < 2 * KV_FETCH_THREADS_MAX; i++)
		kv_fetch_add(kv, &scrub, hang, "", 1);
	kv_fetch_add(kv, &guest, read_one, &(uint64_t){1}, sizeof(uint64_t));
	wait_for(&guest);
	sem_wait(&has_begun);
	(void)kv_fetch_threads_stalled(&threads, clock_boottime() + NSEC_SEC);
	cr_assert_geq(kv_fetch_threads_stalled(&threads, clock_boottime() + 10 * NSEC_SEC), 8 * NSEC_SEC);
	kv_fetch_cancel(&scrub);
	for (unsigned i = 0; i < 2 * KV_FETCH_THREADS_MAX; i++)
		sem_post(&disk_answers);
	while (threads.fetcher.jobs)
		uv_run(&loop, UV_RUN_ONCE);
	cr_assert_eq(kv_fetch_threads_stalled(&threads, clock_boottime()), 0);
	cr_assert_eq(ended, 0);
}
