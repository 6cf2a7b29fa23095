/* An outbox and the receiver at the other end of its connection, whose pongs come when the test says. */
#include "common/net/outbox.h"

#include <criterion/criterion.h>

#include "common/base/bytes.h"
#include "common/base/hash.h"
#include "common/base/random.h"
#include "common/net/rx.h"
#include "tests/support/chance.h"

#define KIB 1024u
#define MIB (1024 * KIB)
#define LIMIT (64 * MIB)
#define FRAMES_MAX 4096

static struct levels levels;
static struct outbox out;
static struct rx rx;
static struct random rnd;
static nsec_t now;
static uint64_t last_ping;
static struct {
	uint64_t id, file;
} got[FRAMES_MAX];
static unsigned gots;
static struct compressor compressor;
static bool compress, noise;
static uint16_t peer_site;
static nsec_t byte_takes;

static nsec_t stopwatch(const struct compressor *z)
{
	return (nsec_t)z->tried * byte_takes;
}

static void setup(void)
{
	levels = (struct levels){WIRE_LEVEL, WIRE_LEVEL};
	now = NSEC_SEC;
	random_seed(&rnd, 1);
	compressor = (struct compressor){.on = &compress, .site = 1, .stopwatch = stopwatch};
	outbox_init(&out, 1, &levels, &compressor);
	rx_init(&rx);
	rx_set_limits(&rx, WIRE_BODY_BYTES_MAX, WIRE_PAYLOAD_BYTES_MAX);
}

static void teardown(void)
{
	outbox_fini(&out);
	rx_fini(&rx);
	compressor_fini(&compressor);
	cr_assert_eq(iobuf_used(), 0);
}

TestSuite(outbox, .init = setup, .fini = teardown, .timeout = 120);

static uint64_t word_of(uint64_t id, uint32_t at)
{
	const uint64_t word = id << 32 | at;

	return noise ? hash64(&word, sizeof(word)) : word;
}

static int send_as(enum msg_type type, uint64_t id, uint64_t file, uint32_t bytes, enum priority priority)
{
	struct msg m = {.type = type, .id = id, .priority = priority, .level = levels.cluster};
	int rc;

	if (type == MSG_TYPE_write)
		m.write.file = file;
	else if (type == MSG_TYPE_seal)
		m.seal.file = file;
	else if (type == MSG_TYPE_read_reply)
		m.read_reply.file = file;
	if (bytes > 0)
		m.payload = (struct slice){iobuf_new_reserve(bytes), 0, bytes};
	for (uint32_t at = 0; at < bytes; at += 8)
		put_u64le(m.payload.buf->data + at, word_of(id, at));
	rc = outbox_send(&out, &m, LIMIT, now);
	iobuf_put(m.payload.buf);
	return rc;
}

static void put(uint64_t id, uint64_t file, uint32_t bytes, enum priority priority)
{
	cr_assert_eq(send_as(MSG_TYPE_write, id, file, bytes, priority), 0);
}

static void take(const struct msg *m)
{
	bool right = true;

	if (m->type == MSG_TYPE_ping) {
		last_ping = m->id;
		return;
	}
	for (uint32_t at = 0; at < m->payload.len; at += 8)
		right &= get_u64le(slice_data(m->payload) + at) == word_of(m->id, at);
	cr_assert(right && gots < FRAMES_MAX);
	got[gots].id = m->id;
	got[gots++].file = msg_changed_file(m);
}

/* Brings what has left the outbox to the receiver, cut at random. Returns the receiver's last word. */
static int carry(void)
{
	struct msg m;
	int rc = 0;

	while (out.tx.bytes > 0 && rc == 0) {
		const struct tx_piece *piece = tx_piece(&out.tx, 0);
		uint8_t *p;
		size_t len;

		rx_space(&rx, &p, &len);
		len = MIN(MIN(len, piece->len), 1 + random_below(&rnd, random_chance(&rnd, 500) ? 100 : MIB));
		memcpy(p, piece->p, len);
		tx_consume(&out.tx, len);
		rx_filled(&rx, len);
		while ((rc = rx_next(&rx, &m)) == 1)
			take(&m);
	}
	return rc;
}

static void round_trip(void)
{
	struct msg pong = {.type = MSG_TYPE_pong};

	cr_assert_eq(carry(), 0);
	now += 10 * NSEC_MSEC;
	pong.id = last_ping;
	pong.pong.arrived = (uint64_t)now;
	pong.pong.site = peer_site;
	outbox_answered(&out, &pong, now, (uint64_t)now, 0, 0);
}

static void until_empty(void)
{
	for (unsigned n = 0; outbox_unsent(&out) > 0; n++) {
		cr_assert_lt(n, 10000, "the window is stuck");
		round_trip();
	}
}

static unsigned place_of(uint64_t id)
{
	for (unsigned i = 0; i < gots; i++)
		if (got[i].id == id)
			return i;
	return FRAMES_MAX;
}

Test(outbox, heartbeats_and_small_flushes_overtake_other_files)
{
	put(1, 7, 4 * MIB, PRIORITY_BEHIND);
	cr_assert_eq(send_as(MSG_TYPE_heartbeat, 2, 0, 0, PRIORITY_WAITED), 0);
	put(3, 8, 4 * KIB, PRIORITY_WAITED);
	cr_assert_lt(out.tx.bytes, 128 * KIB);
	cr_assert_eq(carry(), 0);
	cr_assert(gots == 2 && got[0].id == 2 && got[1].id == 3);
	until_empty();
	cr_assert_eq(place_of(1), 2);
}

Test(outbox, a_seal_stays_behind_the_writes_of_its_file_and_pulls_them)
{
	put(1, 8, 4 * MIB, PRIORITY_BEHIND);
	put(2, 7, 4 * MIB, PRIORITY_BACKGROUND);
	cr_assert_eq(send_as(MSG_TYPE_seal, 3, 7, 0, PRIORITY_WAITED), 0);
	cr_assert_neq(outbox_waits_since(&out, 7), UINT64_MAX);
	until_empty();
	cr_assert(place_of(2) == 0 && place_of(3) == 1 && place_of(1) == 2);
	cr_assert_eq(outbox_waits_since(&out, 7), UINT64_MAX);
}

Test(outbox, a_flush_pulls_what_its_file_has_queued)
{
	put(1, 8, 2 * MIB, PRIORITY_BEHIND);
	put(2, 7, 4 * MIB, PRIORITY_BEHIND);
	outbox_hurry(&out, 7, now);
	until_empty();
	cr_assert(place_of(2) == 0 && place_of(1) == 1);
}

Test(outbox, an_answer_for_a_program_overtakes_one_for_repair_and_none_waits_twice)
{
	cr_assert_eq(send_as(MSG_TYPE_read_reply, 1, 7, MIB, PRIORITY_BACKGROUND), 0);
	cr_assert_eq(send_as(MSG_TYPE_read_reply, 1, 7, MIB, PRIORITY_BACKGROUND), 0);
	cr_assert_eq(send_as(MSG_TYPE_read_reply, 2, 7, MIB, PRIORITY_WAITED), 0);
	until_empty();
	cr_assert(gots == 2 && got[0].id == 2 && got[1].id == 1);
}

Test(outbox, the_previous_level_gets_whole_frames_in_order)
{
	levels.cluster = WIRE_LEVEL_OLDEST;
	put(1, 7, 4 * MIB, PRIORITY_BACKGROUND);
	put(2, 8, 4 * KIB, PRIORITY_WAITED);
	cr_assert_eq(carry(), 0);
	cr_assert(gots == 2 && got[0].id == 1 && !rx.lanes && !last_ping);
}

/* P8 */
Test(outbox, a_full_queue_refuses_bulk_data_and_not_the_others)
{
	uint64_t id = 1;

	while (send_as(MSG_TYPE_write, id, 7, 4 * MIB, PRIORITY_BEHIND) == 0)
		cr_assert_leq(id++, LIMIT / (4 * MIB));
	cr_assert_eq(send_as(MSG_TYPE_write_reply, 100, 0, 0, PRIORITY_WAITED), 0);
	for (id = 8; send_as(MSG_TYPE_write, id, id, 4 * MIB, PRIORITY_BEHIND) == 0; id++)
		cr_assert_leq(outbox_unsent(&out), 2 * LIMIT);
	cr_assert_gt(id, 8);
}

/* More files and bytes than there are lanes for. */
static void send_many(void)
{
	static const uint32_t sizes[] = {0, 8, 4 * KIB, 8 * KIB + 8, 40 * KIB, 100 * KIB, 300 * KIB, MIB};
	uint64_t last[51] = {0};

	for (uint64_t id = 1; id <= 600; id++) {
		uint64_t file = 1 + random_below(&rnd, 50);
		enum priority priority = (enum priority)random_below(&rnd, PRIORITIES);
		uint32_t bytes = sizes[random_below(&rnd, ARRAY_LEN(sizes))];

		while (send_as(MSG_TYPE_write, id, file, id % 250 == 10 ? 16 * MIB : bytes, priority) < 0)
			round_trip();
		if (random_chance(&rnd, 20))
			outbox_hurry(&out, file, now);
		if (random_chance(&rnd, 20))
			round_trip();
	}
	outbox_empty(&out);
	cr_assert_eq(carry(), 0);
	cr_assert_eq(gots, 600);
	for (unsigned i = 0; i < gots; i++) {
		cr_assert_gt(got[i].id, last[got[i].file]);
		last[got[i].file] = got[i].id;
	}
}

Test(outbox, everything_arrives_whole_and_each_file_in_order)
{
	send_many();
}

/* P8: payloads that have begun can always be completed. */
Test(outbox, parts_cannot_use_up_the_receivers_memory)
{
	for (uint64_t id = 1; id <= 4; id++)
		put(id, id, MIB, PRIORITY_BEHIND);
	iobuf_budget_set(iobuf_used() + MIB);
	until_empty();
	cr_assert_eq(gots, 4);
}

Test(outbox, a_chunk_of_the_catalog_yields_needs_no_budget_and_is_queued_once)
{
	const uint64_t budget = iobuf_budget();

	cr_assert_eq(send_as(MSG_TYPE_snapshot_chunk, 1, 0, MIB, PRIORITY_BACKGROUND), 0);
	cr_assert_eq(send_as(MSG_TYPE_snapshot_chunk, 1, 0, MIB, PRIORITY_BACKGROUND), 0);
	cr_assert_eq(send_as(MSG_TYPE_peer_attr_reply, 2, 0, 128 * KIB, PRIORITY_WAITED), 0);
	until_empty();
	cr_assert(gots == 2 && place_of(2) == 0);
	iobuf_budget_set(1);
	cr_assert_eq(send_as(MSG_TYPE_snapshot_chunk, 3, 0, MIB, PRIORITY_BACKGROUND), 0);
	until_empty();
	cr_assert_eq(place_of(3), 2);
	iobuf_budget_set(budget);
}

static int after_parts(const struct msg_part *part, unsigned n)
{
	static const uint8_t zeros[64];
	int rc;

	for (unsigned i = 0; i < n; i++) {
		tx_add(&out.tx, &(struct msg){.type = MSG_TYPE_part, .part = part[i]});
		tx_add_bytes(&out.tx, zeros, MIN(part[i].bytes, sizeof(zeros)));
	}
	tx_add(&out.tx, &(struct msg){.type = MSG_TYPE_heartbeat});
	rc = carry();
	teardown();
	setup();
	return rc;
}

/* P9 */
Test(outbox, parts_that_do_not_fit_together_end_the_connection)
{
	const uint8_t write = MSG_TYPE_write;

	cr_expect_eq(after_parts((struct msg_part[]){{0, write, 64, 8, 0}, {0, write, 64, 8, 0}}, 2), 0);
	cr_expect_eq(after_parts((struct msg_part[]){{WIRE_LANES, write, 64, 8, 0}}, 1), ERR_CORRUPT);
	cr_expect_eq(after_parts((struct msg_part[]){{0, write, 64, 0, 0}}, 1), ERR_CORRUPT);
	cr_expect_eq(after_parts((struct msg_part[]){{0, write, 8, 64, 0}}, 1), ERR_CORRUPT);
	cr_expect_eq(after_parts((struct msg_part[]){{0, write, UINT32_MAX, 8, 0}}, 1), ERR_CORRUPT);
	cr_expect_eq(after_parts((struct msg_part[]){{0, write, 64, 40, 0}, {0, write, 64, 40, 0}}, 2),
	             ERR_CORRUPT);
	cr_expect_eq(after_parts((struct msg_part[]){{0, write, 64, 8, 0}, {0, write, 128, 8, 0}}, 2),
	             ERR_CORRUPT);
	cr_expect_eq(after_parts((struct msg_part[]){{0, write, 16 * MIB, 8, 0}, {1, write, 64, 8, 0}}, 2),
	             ERR_CORRUPT);
	cr_expect_eq(after_parts((struct msg_part[]){{0, write, 64, 64, 0}}, 1), ERR_CORRUPT); /* wrong frame */
}

/* --- compression --- */

static void meet(uint16_t site)
{
	compress = true;
	peer_site = site;
	byte_takes = 4;
	outbox_ping(&out, now);
	round_trip();
}

/* How much of a payload's size leaves the outbox, in percent. */
static uint64_t percent_of(enum msg_type type, uint32_t bytes)
{
	const uint64_t before = out.tx.added;
	const unsigned had = gots;

	cr_assert_eq(send_as(type, had + 1, 7, bytes, PRIORITY_WAITED), 0);
	until_empty();
	cr_assert_eq(gots, had + 1);
	return (out.tx.added - before) * 100 / bytes;
}

Test(outbox, data_of_files_is_compressed_and_the_catalog_is_not)
{
	meet(2);
	cr_expect_lt(percent_of(MSG_TYPE_write, 4 * KIB), 50);
	cr_expect_lt(percent_of(MSG_TYPE_write, 200 * KIB), 50);
	cr_expect_lt(percent_of(MSG_TYPE_install, 200 * KIB), 50);
	cr_expect_lt(percent_of(MSG_TYPE_read_reply, 200 * KIB), 50);
	cr_expect_lt(percent_of(MSG_TYPE_peer_attr_reply, 200 * KIB), 50);
	cr_expect_geq(percent_of(MSG_TYPE_snapshot_chunk, 200 * KIB), 100);
	cr_expect_geq(percent_of(MSG_TYPE_backup_reply, 200 * KIB), 100);
	cr_expect_eq(compressor.stats.before, 804 * KIB);
	cr_expect_lt(compressor.stats.after, 402 * KIB);
}

Test(outbox, only_another_site_at_the_new_level_gets_compressed_data_and_only_while_it_is_on)
{
	meet(0); /* the pong of an earlier release */
	cr_expect_geq(percent_of(MSG_TYPE_write, 100 * KIB), 100);
	meet(1);
	cr_expect_geq(percent_of(MSG_TYPE_write, 100 * KIB), 100);
	meet(2);
	levels.cluster = LEVEL_COMPRESSION - 1;
	cr_expect_geq(percent_of(MSG_TYPE_write, 100 * KIB), 100);
	levels.cluster = LEVEL_COMPRESSION;
	compress = false;
	cr_expect_geq(percent_of(MSG_TYPE_write, 100 * KIB), 100);
	cr_expect(compressor.tried == 0 && compressor.stats.before == 0);
}

Test(outbox, compressed_data_arrives_whole_and_each_file_in_order)
{
	meet(2);
	byte_takes = 0;
	send_many();
	cr_assert_lt(compressor.stats.after, compressor.stats.before);
}

/* Otherwise somebody who writes one file could guess what another one has. */
Test(outbox, the_size_of_a_piece_does_not_depend_on_what_went_before)
{
	uint8_t page[PAGE_BYTES] = {0};
	const struct span piece = {page, sizeof(page)};
	uint32_t first;

	for (unsigned i = 0; i < PAGE_BYTES / 2; i += 8)
		put_u64le(page + i, random_u64(&rnd));
	first = compressor_run(&compressor, piece, now).len;
	cr_assert_gt(first, PAGE_BYTES / 2);
	cr_assert_eq(compressor_run(&compressor, piece, now).len, first);
}

Test(outbox, random_data_is_seldom_tried_and_does_not_grow)
{
	meet(2);
	noise = true;
	cr_expect_leq(percent_of(MSG_TYPE_write, MIB), 102);
	cr_expect(compressor.tried > 0 && compressor.tried < MIB / 5);
	cr_expect(compressor.stats.after == MIB && compressor.stats.declined == 0);
	noise = false;
	cr_expect_lt(percent_of(MSG_TYPE_write, 200 * KIB), 50);
}

/* This link has no limit, so the window grows until the compressor gives up. */
Test(outbox, a_link_that_is_faster_than_the_compressor_gets_plain_data)
{
	uint64_t tried = 0;

	meet(2);
	for (unsigned i = 0; i < 4; i++) {
		tried = compressor.tried;
		(void)percent_of(MSG_TYPE_write, 16 * MIB);
	}
	cr_expect_lt(compressor.tried - tried, 16 * MIB / 100);
	cr_expect_gt(compressor.stats.declined, 16 * MIB);
}

Test(outbox, compressing_does_not_make_fast_links_look_slow)
{
	static const uint8_t zeros[16 * KIB];
	const nsec_t began = now;

	byte_takes = 5; /* 200 MB/s */
	for (; now < began + NSEC_SEC; now += 5 * NSEC_MSEC)
		compressor_sent(&compressor, &(struct compressor_stats){MIB, MIB / 4, 0}, now);
	(void)compressor_run(&compressor, (struct span){zeros, sizeof(zeros)}, now);
	cr_expect_not(compressor_ready(&compressor, MIB, now));
}

Test(outbox, the_compressor_takes_half_of_the_time_at_most_and_never_long)
{
	static const uint8_t zeros[16 * KIB];
	const nsec_t began = now;
	nsec_t longest = 0;

	byte_takes = 10;
	for (; now < began + NSEC_SEC; now += 20 * NSEC_MSEC) {
		const nsec_t before = stopwatch(&compressor);

		while (compressor_ready(&compressor, MIB, now))
			(void)compressor_run(&compressor, (struct span){zeros, sizeof(zeros)}, now);
		longest = MAX(longest, stopwatch(&compressor) - before);
	}
	cr_expect(longest > 0 && longest < 9 * NSEC_MSEC);
	for (const nsec_t until = now + NSEC_SEC, before = stopwatch(&compressor); now < until; now += 1000) {
		if (compressor_ready(&compressor, MIB, now))
			(void)compressor_run(&compressor, (struct span){zeros, sizeof(zeros)}, now);
		cr_assert_lt(stopwatch(&compressor) - before, NSEC_SEC / 2 + 9 * NSEC_MSEC);
	}
}

/* P9 */
Test(outbox, a_part_that_claims_too_much_is_refused_before_it_gets_memory)
{
	const struct msg_part part = {0, MSG_TYPE_write, MIB, PIECE_BYTES_MAX + 1, 20};

	tx_add(&out.tx, &(struct msg){.type = MSG_TYPE_part, .part = part});
	cr_assert_eq(carry(), ERR_CORRUPT);
	cr_assert(iobuf_used() == 0 && !rx.lanes && !rx.compressed);
}

/* zstd does not notice a changed literal. The checksum of the frame is that of the plain bytes. */
Test(outbox, no_flipped_bit_of_compressed_data_gets_through)
{
	for (size_t at = 0, len = 1; at < len; at += 7) {
		meet(2);
		put(1, 7, 4 * KIB, PRIORITY_WAITED);
		len = tx_piece(&out.tx, 0)->len;
		cr_assert_lt(len, 2 * KIB);
		((uint8_t *)(uintptr_t)tx_piece(&out.tx, 0)->p)[at] ^= (uint8_t)(1u << at % 8);
		cr_assert_neq(carry(), -ENOMEM); /* take() compares what arrives */
		teardown();
		setup();
	}
	cr_assert_lt(gots, 5); /* some bits are padding */
}
