/* Compressed parts: any bytes as one, with any claim of its size; and any bytes there and back. */
#include "common/base/bytes.h"
#include "common/base/mem.h"
#include "common/net/compressor.h"
#include "common/net/rx.h"
#include "common/net/tx.h"
#include "tests/fuzz/fuzz.h"

#define GUARD 64

/* It writes nothing outside of its place, which is in the middle of a payload. */
static int expand(struct span compressed, uint32_t bytes, const uint8_t *expected)
{
	uint8_t *room = mem_new(bytes + 2 * GUARD);
	const int rc = piece_expand(compressed, room + GUARD, bytes);

	for (unsigned i = 0; i < GUARD; i++)
		CHECK(room[i] == 0 && room[GUARD + bytes + i] == 0);
	CHECK(!expected || (rc == 0 && memcmp(room + GUARD, expected, bytes) == 0));
	mem_free(room);
	return rc;
}

/* The frame around it has good checksums, which a fuzzer would not find. */
static int receive(struct span compressed, uint32_t bytes)
{
	const struct msg_part part = {0, MSG_TYPE_write, bytes, bytes, compressed.len};
	const uint64_t used = iobuf_used();
	struct msg m;
	struct rx rx;
	struct tx tx;
	int rc = 0;

	tx_init(&tx);
	tx_add(&tx, &(struct msg){.type = MSG_TYPE_part, .part = part});
	tx_add_bytes(&tx, compressed.p, compressed.len);
	rx_init(&rx);
	rx_set_limits(&rx, WIRE_BODY_BYTES_MAX, WIRE_PAYLOAD_BYTES_MAX);
	while (tx.bytes > 0 && rc == 0) {
		uint8_t *p;
		size_t n;

		rx_space(&rx, &p, &n);
		n = MIN(n, tx_piece(&tx, 0)->len);
		memcpy(p, tx_piece(&tx, 0)->p, n);
		tx_consume(&tx, n);
		rx_filled(&rx, n);
		rc = rx_next(&rx, &m);
	}
	CHECK(iobuf_used() - used <= (bytes > PIECE_BYTES_MAX ? 0 : PIECE_BYTES_MAX));
	rx_fini(&rx);
	tx_fini(&tx);
	return rc;
}

static nsec_t stopwatch(const struct compressor *z UNUSED)
{
	return 0;
}

static void there_and_back(struct span piece)
{
	static struct compressor z = {.stopwatch = stopwatch};
	const struct span small = compressor_run(&z, piece, 0);

	if (small.len == 0)
		return;
	CHECK(expand(small, piece.len, piece.p) == 0);
	CHECK(receive(small, piece.len) == 0);
	CHECK(receive(small, piece.len - 1) == ERR_CORRUPT);
	CHECK(receive(small, piece.len + 1) == ERR_CORRUPT);
}

/* u32: the size that is claimed; then the compressed bytes. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span rest;
	uint32_t claim;
	bool good;

	if (size <= 4 || size > PIECE_BYTES_MAX)
		return 0;
	claim = get_u32le(data);
	rest = (struct span){data + 4, (uint32_t)size - 4};
	good = claim <= PIECE_BYTES_MAX && expand(rest, claim, NULL) == 0 && rest.len < claim;
	CHECK(receive(rest, claim) == (good ? 0 : ERR_CORRUPT));
	there_and_back(rest);
	return 0;
}
