/* Images of the catalog, and the notes on a core server's disk. Mutations would hardly get past the checksums,
 * so each input is also tried with correct ones. What loads is written again, and has to load again. */
#include "common/base/bytes.h"
#include "common/base/hash.h"
#include "common/base/mem.h"
#include "common/wire/attr_record.h"
#include "core-server/notes.h"
#include "hint-server/catalog/catalog_image.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/image_memory.h"

static void load(const uint8_t *data, size_t size)
{
	struct catalog_image_reading verified = {0}, loaded = {.into = kv_new_mem()}, again = {0};
	const int rc = catalog_image_decode(&verified, data, size);
	uint8_t *bytes;

	CHECK((rc == 0) == (verified.why[0] == '\0'));
	if (catalog_image_decode(&loaded, data, size) == 0) {
		CHECK(rc == 0 && loaded.image.bytes == size);
		CHECK(catalog_image_encode(loaded.into, &loaded.image, &bytes) == 0);
		CHECK(catalog_image_decode(&again, bytes, loaded.image.bytes) == 0);
		mem_free(bytes);
	}
	kv_close(loaded.into);
}

static void correct_sums(uint8_t *p, size_t size)
{
	size_t at = CATALOG_IMAGE_HEADER_BYTES;
	uint64_t sum = hash64(p, at - 8);

	put_u64le(p + at - 8, sum);
	while (size - at >= 12 && get_u32le(p + at) <= size - at - 12) {
		const size_t len = 4 + get_u32le(p + at);

		sum = hash64_seeded(p + at, len, sum);
		put_u64le(p + at + len, sum);
		at += len + 8;
	}
}

static void load_notes(uint8_t *p, size_t size)
{
	struct notes n;

	put_u64le(p + size - 8, hash64(p, size - 8));
	if (notes_decode(&n, get_u64le(p + 8), p, size) == 0)
		notes_free(&n);
}

static void load_attr_note(const uint8_t *data, size_t size)
{
	uint8_t page[PAGE_BYTES] = {0};
	struct attr_note note;
	struct attr_step step;

	memcpy(page, data, MIN(size, sizeof(page)));
	if (attr_note_decode(page, &note) < 0)
		return;
	while (attr_path_next(&note.path, &step))
		CHECK(step.name.len > 0 && step.name.p + step.name.len <= page + PAGE_BYTES &&
		      !memchr(step.name.p, '/', step.name.len));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	uint8_t *copy;

	load(data, size);
	if (size < CATALOG_IMAGE_HEADER_BYTES)
		return 0;
	load_attr_note(data, size);
	copy = mem_dup(data, size);
	correct_sums(copy, size);
	load(copy, size);
	memcpy(copy, data, size);
	load_notes(copy, size);
	mem_free(copy);
	return 0;
}
