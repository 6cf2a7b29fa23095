/* The busiest images, in a table of fixed size. */
#include <criterion/criterion.h>

#include "access-server/volume/meter.h"
#include "tests/unit/volume/world.h"

TestSuite(meter, .init = world_up, .fini = world_down);

static struct host_report r;

static void wrote(const uint8_t *client, uint64_t ino, uint64_t bytes)
{
	images_add(w.volume, &(struct vol_req){.ino = ino, .client = client}, IO_WRITE, bytes, NSEC_MSEC);
}

static bool report(unsigned index)
{
	memset(&r, 0, sizeof(r));
	return vol_report_host(w.volume, index, &r);
}

Test(meter, a_walk_over_many_files_displaces_no_busy_image_and_each_byte_counts_once)
{
	uint64_t all = 0, small = 1000000, counted;

	for (unsigned round = 0; round < 3; round++) {
		for (unsigned i = 0; i < 100000; i++, all += 100 + 4096) {
			wrote(NULL, small++, 100);
			wrote(NULL, 500 + i % REPORT_IMAGES_MAX, 4096);
		}
		cr_assert(report(0));
		cr_assert_eq(r.images, REPORT_IMAGES_MAX);
		counted = r.rest.bytes[IO_WRITE];
		for (unsigned i = 0; i < r.images; i++) {
			cr_assert_lt(r.image[i].ino, 600);
			counted += r.image[i].total.bytes[IO_WRITE];
		}
		cr_assert_eq(counted, all);
	}
}

Test(meter, clients_beyond_the_table_are_one_sum)
{
	uint8_t client[16] = {1};
	unsigned hosts = 0;

	for (unsigned i = 0; i < 200; i++) {
		client[15] = (uint8_t)i;
		wrote(client, 500, 10);
	}
	while (report(hosts))
		hosts++;
	cr_assert_eq(hosts, REPORT_HOSTS_MAX);
	cr_assert(report(1) && r.nfs && r.client[0] == 1 && r.image[0].total.bytes[IO_WRITE] == 10);
	cr_assert(report(hosts - 1) && r.client[0] == 0);
	cr_assert_eq(r.image[0].total.bytes[IO_WRITE], 10 * (200 - (REPORT_HOSTS_MAX - 2)));
}
