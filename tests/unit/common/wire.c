#include "common/wire/msg.h"

#include "common/base/bytes.h"
#include "common/base/hash.h"
#include "common/base/mem.h"
#include "common/base/random.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <xxhash.h>

/* Fills every field of a message with random values, by the one description in msg.h. */
static uint8_t noise[4096];

#define FILL_u8(name) m->name = (uint8_t)random_u64(r);
#define FILL_u16(name) m->name = (uint16_t)random_u64(r);
#define FILL_u32(name) m->name = (uint32_t)random_u64(r);
#define FILL_u64(name) m->name = random_u64(r);
#define FILL_ver(name) m->name = (struct version){random_u64(r), random_u64(r)};
#define FILL_span(name) m->name = (struct span){noise, (uint32_t)random_below(r, 64)};
#define X(kind, name, ...) FILL_##kind(name)
#define M(name, number, fields, ...) \
	static void fill_##name(struct msg_##name *m, struct random *r) \
	{ \
		(void)m; \
		(void)r; \
		fields(X) \
	}
MSG_LIST(M)
#undef M
#undef X

#define SAME_u8(name) cr_expect_eq(a->name, b->name);
#define SAME_u16(name) cr_expect_eq(a->name, b->name);
#define SAME_u32(name) cr_expect_eq(a->name, b->name);
#define SAME_u64(name) cr_expect_eq(a->name, b->name);
#define SAME_ver(name) cr_expect(version_eq(a->name, b->name));
#define SAME_span(name) \
	cr_expect_eq(a->name.len, b->name.len); \
	if (a->name.len > 0) \
		cr_expect_arr_eq(a->name.p, b->name.p, a->name.len);
#define X(kind, name, ...) SAME_##kind(name)
#define M(name, number, fields, ...) \
	static void same_##name(const struct msg_##name *a, const struct msg_##name *b) \
	{ \
		(void)a; \
		(void)b; \
		fields(X) \
	}
MSG_LIST(M)
#undef M
#undef X

static const enum msg_type types[] = {
#define M(name, number, fields, ...) MSG_TYPE_##name,
	MSG_LIST(M)
#undef M
};

static void fill(struct msg *m, enum msg_type type, struct random *r)
{
	*m = (struct msg){.type = type, .src = 1, .dst = 2, .id = random_u64(r)};
	switch (type) {
#define M(name, number, fields, ...) \
	case MSG_TYPE_##name: \
		fill_##name(&m->name, r); \
		break;
		MSG_LIST(M)
#undef M
	case MSG_TYPE_MAX:
		break;
	}
}

static void same(const struct msg *a, const struct msg *b)
{
	cr_assert_eq(a->type, b->type);
	cr_assert_eq(a->src, b->src);
	cr_assert_eq(a->dst, b->dst);
	cr_assert_eq(a->id, b->id);
	switch (a->type) {
#define M(name, number, fields, ...) \
	case MSG_TYPE_##name: \
		same_##name(&a->name, &b->name); \
		break;
		MSG_LIST(M)
#undef M
	case MSG_TYPE_MAX:
		break;
	}
}

Test(msg, of_every_type_survives_the_wire)
{
	struct random r;
	uint8_t frame[2048];

	random_seed(&r, 1);
	for (size_t i = 0; i < sizeof(noise); i++)
		noise[i] = (uint8_t)random_u64(&r);
	for (unsigned round = 0; round < 20; round++) {
		for (unsigned i = 0; i < ARRAY_LEN(types); i++) {
			struct frame_info info;
			struct msg m, back;

			fill(&m, types[i], &r);
			cr_assert_leq(msg_head_bytes(&m), sizeof(frame));
			msg_encode(&m, frame);
			cr_assert_eq(msg_decode_header(frame, &info), 0);
			cr_assert_eq(info.body_bytes + WIRE_HEADER_BYTES, msg_head_bytes(&m));
			cr_assert_eq(msg_decode(frame, frame + WIRE_HEADER_BYTES, m.payload, &back), 0);
			same(&m, &back);
			msg_encode_body(&m, frame);
			cr_assert_eq(msg_decode_body(frame, msg_body_bytes(&m), &back), 0);
			back.src = m.src, back.dst = m.dst, back.id = m.id;
			same(&m, &back);
		}
	}
}

static int decode_lengths(uint32_t body, uint32_t payload)
{
	struct msg m = {.type = MSG_TYPE_write};
	struct frame_info info;
	uint8_t frame[512];

	msg_encode(&m, frame);
	put_u32le(frame + 24, body);
	put_u32le(frame + 28, payload);
	put_u32le(frame + 44, XXH32(frame, 44, 0));
	return msg_decode_header(frame, &info);
}

/* Whatever a stranger announces (P8, P9). */
Test(msg, is_no_longer_than_allowed)
{
	cr_assert_eq(decode_lengths(WIRE_BODY_BYTES_MAX, WIRE_PAYLOAD_BYTES_MAX), 0);
	cr_assert_eq(decode_lengths(WIRE_BODY_BYTES_MAX + 1, 0), ERR_CORRUPT);
	cr_assert_eq(decode_lengths(0, WIRE_PAYLOAD_BYTES_MAX + 1), ERR_CORRUPT);
}

/* Any single damaged bit of header, body or payload is noticed (P7, P9). */
Test(msg, with_a_flipped_bit_is_refused)
{
	struct iobuf *b = iobuf_new(PAGE_BYTES);
	struct msg m = {.type = MSG_TYPE_write, .src = 3, .dst = 4, .id = 5}, back;
	uint8_t frame[512];
	size_t head;

	memset(b->data, 7, PAGE_BYTES);
	m.payload = (struct slice){b, 0, 100};
	m.write.file = 77;
	m.write.sums = (struct span){b->data, 8};
	msg_encode(&m, frame);
	head = msg_head_bytes(&m);
	for (size_t bit = 0; bit < (head + 100) * 8; bit++) {
		uint8_t *at = bit / 8 < head ? frame + bit / 8 : b->data + bit / 8 - head;
		struct frame_info info;
		bool refused;

		*at = (uint8_t)(*at ^ 1u << bit % 8);
		refused = msg_decode_header(frame, &info) < 0 ||
		          msg_decode(frame, frame + WIRE_HEADER_BYTES, m.payload, &back) < 0;
		cr_assert(refused, "bit %zu", bit);
		*at = (uint8_t)(*at ^ 1u << bit % 8);
	}
	iobuf_put(b);
}

static int decoded_without_payload_sum(struct msg *m)
{
	uint8_t frame[512];
	struct msg back;

	m->page_sums_only = true;
	msg_encode(m, frame);
	return msg_decode(frame, frame + WIRE_HEADER_BYTES, m->payload, &back);
}

Test(msg, leaves_its_payload_out_of_the_checksum_only_if_page_checksums_cover_it)
{
	struct iobuf *b = iobuf_new(2 * PAGE_BYTES);
	struct msg good = {.type = MSG_TYPE_write, .payload = {b, 0, PAGE_BYTES}, .write.sums = {b->data, 8}};
	struct msg bad[] = {good, good, good, good, good, {.type = MSG_TYPE_read_reply}};

	memset(b->data, 7, b->size);
	bad[0].payload.len++;
	bad[1].write.sums.len = 0;
	bad[2].write.off = 512;
	bad[3].level = LEVEL_PAGE_SUMS - 1;
	bad[4].write.sums.p = (const uint8_t[8]){0};
	bad[5].payload = good.payload;
	bad[5].read_reply.sums = good.write.sums;
	cr_assert_eq(decoded_without_payload_sum(&good), 0);
	for (size_t i = 0; i < ARRAY_LEN(bad); i++)
		cr_assert_eq(decoded_without_payload_sum(&bad[i]), ERR_CORRUPT, "case %zu", i);
	iobuf_put(b);
}

Test(msg, cut_short_anywhere_is_refused)
{
	struct msg m = {.type = MSG_TYPE_op_create}, back;
	uint8_t body[512];

	m.op_create.name = (struct span){(const uint8_t *)"name", 4};
	msg_encode_body(&m, body);
	for (size_t len = 0; len < msg_body_bytes(&m); len++)
		cr_assert_eq(msg_decode_body(body, len, &back), ERR_CORRUPT);
	cr_assert_eq(msg_decode_body(body, msg_body_bytes(&m) + 1, &back), ERR_CORRUPT);
}

Test(msg, prints_as_one_line)
{
	struct msg m = {.type = MSG_TYPE_seal};
	char line[128];

	m.seal.file = 7;
	m.seal.epoch = 2;
	msg_print(&m, line, sizeof(line));
	cr_assert_str_eq(line, "seal file=7 map=0 epoch=2");
	cr_assert_eq(msg_print(&m, line, 5), 25);
	cr_assert_str_eq(line, "seal");
}

/* A page that comes back from another place never verifies (T10 DIF's reference tag). */
Test(page_sum, is_bound_to_file_block_and_page)
{
	uint8_t page[PAGE_BYTES] = {0};
	uint64_t sum = page_sum(1, 2, 3, page);

	cr_assert_neq(sum, 0);
	cr_assert_eq(sum, page_sum(1, 2, 3, page));
	cr_assert_neq(sum, page_sum(2, 2, 3, page));
	cr_assert_neq(sum, page_sum(1, 3, 3, page));
	cr_assert_neq(sum, page_sum(1, 2, 4, page));
	page[4095] = 1;
	cr_assert_neq(sum, page_sum(1, 2, 3, page));
}

/* Trap A1: an old write that recovery passed over loses to every replica the recovery closed. */
Test(rank, puts_closed_before_version)
{
	struct rank passed_over = {0, {1, 1}}, closed = {2, {0, 0}}, later = {0, {2, 1}};

	cr_assert_lt(rank_cmp(passed_over, closed), 0);
	cr_assert_lt(rank_cmp(closed, later), 0, "a write of the closing epoch came after it");
	cr_assert_lt(rank_cmp((struct rank){2, {1, 1}}, later), 0);
	cr_assert_eq(rank_cmp(later, (struct rank){2, {2, 1}}), 0);
}

/* The description of all messages, in pieces, each with the level that brought it. */
static const struct piece {
	const char *text;
	bool begins; /* a message */
	int level;
} pieces[] = {
#define X(kind, name, ...) {#kind " " #name ";", false, __VA_ARGS__ + 0},
#define M(name, number, fields, ...) {#name "=" #number "{", true, __VA_ARGS__ + 0}, fields(X) {"}", false, 0},
	MSG_LIST(M)
#undef M
#undef X
};

/* Names, numbers and kinds of all that a level has. */
static uint64_t layout_hash(int level)
{
	static char text[32768];
	bool known = false;
	size_t len = 0;

	for (const struct piece *p = pieces; p < pieces + ARRAY_LEN(pieces); p++) {
		known = p->begins ? p->level <= level : known;
		if (known && p->level <= level)
			len += (size_t)snprintf(text + len, sizeof(text) - len, "%s", p->text);
	}
	return hash64(text, len + 1);
}

/* A released level never changes: its servers run beside today's, and logs keep its entries. */
Test(wire, a_released_level_keeps_its_layout)
{
	static const uint64_t released[] = {UINT64_C(0xbde517c17b50a9b2), UINT64_C(0xb51c19e41690f901),
	                                    UINT64_C(0xcf366fc3beb713ab), UINT64_C(0x08dba9d5bd9285f9),
	                                    UINT64_C(0xd5b62647ba80d84e)};

	static_assert(ARRAY_LEN(released) == WIRE_LEVEL - WIRE_LEVEL_OLDEST, "one for each closed level");
	for (int level = WIRE_LEVEL_OLDEST; level < WIRE_LEVEL; level++)
		cr_assert_eq(layout_hash(level), released[level - WIRE_LEVEL_OLDEST],
		             "messages of level %d have changed, to the hash %#" PRIx64
		             ": give what is new the level WIRE_LEVEL in msg.h",
		             level, layout_hash(level));
}

Test(wire, a_message_is_unknown_below_its_level)
{
	struct msg m = {.type = MSG_TYPE_op_level, .level = 26}, back;
	uint8_t body[64];

	msg_encode_body(&m, body);
	cr_assert_eq(msg_decode_body(body, msg_body_bytes(&m), &back), 0);
	cr_assert_eq(back.level, 26);
	body[1] = 0;
	cr_assert_eq(msg_decode_body(body, msg_body_bytes(&m), &back), ERR_CORRUPT);
	body[1] = WIRE_LEVEL + 1;
	cr_assert_eq(msg_decode_body(body, msg_body_bytes(&m), &back), ERR_VERSION);
}

Test(wire, a_field_reads_as_zero_below_its_level)
{
	struct msg m = {.type = MSG_TYPE_heartbeat, .heartbeat = {.wall = 7, .disk_ms = 9}}, back;
	uint8_t body[256];

	for (m.level = 25; m.level <= 26; m.level++) {
		msg_encode_body(&m, body);
		cr_assert_eq(msg_decode_body(body, msg_body_bytes(&m), &back), 0);
		cr_assert_eq(back.heartbeat.wall, 7);
		cr_assert_eq(back.heartbeat.disk_ms, m.level == 26 ? 9 : 0);
	}
}

Test(levels, stamp_own_messages_and_leave_relayed_ones)
{
	struct levels l = levels_at_start(WIRE_LEVEL);
	struct msg own = {.src = 1, .level = WIRE_LEVEL}, relayed = {.src = 2, .level = 25, .knows = 25};

	levels_stamp(&l, 1, &own);
	cr_assert(own.level == WIRE_LEVEL_OLDEST && own.knows == WIRE_LEVEL);
	levels_learn(&l, WIRE_LEVEL + 1);
	cr_assert_eq(l.cluster, WIRE_LEVEL_OLDEST);
	levels_learn(&l, WIRE_LEVEL);
	levels_learn(&l, WIRE_LEVEL_OLDEST);
	levels_stamp(&l, 1, &own);
	levels_stamp(&l, 1, &relayed);
	cr_assert(own.level == WIRE_LEVEL && relayed.level == 25 && relayed.knows == 25);
}
