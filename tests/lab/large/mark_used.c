/* mark_used INDEX FIRST END [FIRST END]...: makes these pages of a stopped core server's data files count as
 * used, in whole chunks of the bitmap. New data then goes behind them, and they need no space on the disk. */
#include <stdio.h>
#include <stdlib.h>

#include "core-server/store/format/format.h"

#define CHUNKS_A_COMMIT 4096

static uint64_t chunk_of(const char *page)
{
	return strtoull(page, NULL, 10) / SPACE_CHUNK_PAGES;
}

int main(int argc, char **argv)
{
	static uint64_t bits[SPACE_CHUNK_PAGES / 64];
	struct kv *kv;

	if (argc < 4 || argc % 2) {
		fputs("usage: mark_used INDEX FIRST END [FIRST END]...\n", stderr);
		return 2;
	}
	memset(bits, 0xff, sizeof(bits));
	CHECK(kv_open_lmdb(&kv, argv[1], 64ull << 30) == 0 && kv_begin(kv) == 0);
	for (int i = 2; i < argc; i += 2)
		for (uint64_t chunk = chunk_of(argv[i]); chunk < chunk_of(argv[i + 1]); chunk++) {
			CHECK(format_put_chunk(kv, chunk, bits) == 0);
			if (chunk % CHUNKS_A_COMMIT == 0)
				CHECK(kv_commit(kv) == 0 && kv_begin(kv) == 0);
		}
	CHECK(kv_commit(kv) == 0);
	kv_close(kv);
	return 0;
}
