/* Any request that a relay may be asked to forward, and any bytes as its voucher. */
#include "common/wire/forward.h"

#include "common/base/mem.h"
#include "common/tls/voucher.h"
#include "tests/fuzz/fuzz.h"

/* What the target gets can be sent, and is not forwarded again. */
static void as_request(const uint8_t *data, size_t size)
{
	struct msg m, out, back;
	uint8_t *body;

	if (msg_decode_body(data, size, &m) < 0 || !msg_forward_target(&m))
		return;
	out = msg_forwarded(&m);
	body = mem_new(msg_body_bytes(&out));
	msg_encode_body(&out, body);
	CHECK(msg_decode_body(body, msg_body_bytes(&out), &back) == 0);
	CHECK(!msg_forward_target(&back) && msg_voucher(&back)->len == msg_voucher(&m)->len);
	mem_free(body);
}

/* The input is the message, and also what a forger adds to its voucher. */
static void as_voucher(const uint8_t *data, size_t size)
{
	static const uint8_t secret[VOUCHER_SECRET_BYTES] = {7};
	struct vouchers *maker = vouchers_new(secret), *taker = vouchers_new(secret);
	const struct span head = {data, (uint32_t)size / 2},
			  rest = {data + head.len, (uint32_t)size - head.len};
	uint8_t right[VOUCHER_BYTES], forged[VOUCHER_BYTES];

	voucher_make(maker, head, rest, right);
	for (size_t i = 0; i < sizeof(forged); i++)
		forged[i] = right[i] ^ (i < size ? data[size - 1 - i] : 0);
	CHECK(!voucher_take(taker, head, rest, (struct span){data, (uint32_t)MIN(size, sizeof(right))}));
	CHECK(memcmp(right, forged, sizeof(right)) == 0 ||
	      !voucher_take(taker, head, rest, (struct span){forged, sizeof(forged)}));
	CHECK(voucher_take(taker, head, rest, (struct span){right, sizeof(right)}));
	CHECK(!voucher_take(taker, head, rest, (struct span){right, sizeof(right)}));
	vouchers_free(maker);
	vouchers_free(taker);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	as_request(data, size);
	as_voucher(data, size);
	return 0;
}
