/* Images of the catalog. */
#include "tests/unit/catalog/world.h"

#include "common/base/hash.h"
#include "hint-server/catalog/catalog_image.h"
#include "tests/support/image_memory.h"

static struct catalog_image im;
static uint8_t *bytes;

static void write_image(unsigned files)
{
	char name[200];

	for (unsigned i = 0; i < files; i++) {
		snprintf(name, sizeof(name), "%0150u", i);
		make(w.a, FILE_ROOT, name, S_IFREG | 0644);
	}
	im = (struct catalog_image){.wall = 1234, .server = 7};
	cr_assert_eq(catalog_image_encode(w.kv, &im, &bytes), 0);
}

static void teardown(void)
{
	mem_free(bytes);
	world_teardown();
}

TestSuite(catalog_image, .init = world_setup, .fini = teardown);

static void assert_refused(size_t len, uint64_t cluster, int rc, const char *words)
{
	struct catalog_image_reading r = {.cluster = cluster};

	cr_assert_eq(catalog_image_decode(&r, bytes, len), rc, "%s", r.why);
	cr_assert(strstr(r.why, words), "%s", r.why);
}

Test(catalog_image, gives_the_same_catalog_back)
{
	struct catalog_image_reading r = {.into = kv_new_mem()};
	size_t len, len_again;
	void *was, *is;

	write_image(1500); /* several chunks */
	cr_assert_gt(im.bytes, 512 << 10);
	cr_assert_eq(catalog_image_decode(&r, bytes, im.bytes), 0, "%s", r.why);
	cr_assert(r.image.index == w.index && r.image.incarnation == 1 && r.image.files == 1500);
	cr_assert(r.image.wall == 1234 && r.image.server == 7 && r.image.bytes == im.bytes);
	cr_assert_eq(kv_export_mem(w.kv, &was, &len), 0);
	cr_assert_eq(kv_export_mem(r.into, &is, &len_again), 0);
	cr_assert(len == len_again && memcmp(was, is, len) == 0);
	mem_free(was);
	mem_free(is);
	kv_close(r.into);
}

Test(catalog_image, every_truncation_and_every_changed_byte_is_refused)
{
	write_image(2);
	assert_refused(0, 0, ERR_CORRUPT, "is empty");
	for (size_t i = 1; i < im.bytes; i++)
		assert_refused(i, 0, ERR_CORRUPT, "is truncated");
	for (size_t i = 0; i < im.bytes; i++) {
		bytes[i] ^= 0x80;
		assert_refused(im.bytes, 0, ERR_CORRUPT, i < 8 ? "is not an image" : "is ");
		bytes[i] ^= 0x80;
	}
}

Test(catalog_image, a_missing_chunk_is_refused)
{
	uint8_t *first;
	size_t len;

	write_image(1500);
	first = bytes + CATALOG_IMAGE_HEADER_BYTES;
	len = 4 + get_u32le(first) + 8;
	memmove(first, first + len, im.bytes - CATALOG_IMAGE_HEADER_BYTES - len);
	assert_refused(im.bytes - len, 0, ERR_CORRUPT, "is damaged");
}

Test(catalog_image, another_cluster_and_a_later_release_are_refused)
{
	write_image(0);
	assert_refused(im.bytes, im.cluster + 1, -EEXIST, "not of cluster");
	put_u32le(bytes + 12, WIRE_LEVEL + 1);
	put_u64le(bytes + 80, hash64(bytes, 80));
	assert_refused(im.bytes, 0, ERR_VERSION, "later release");
}
