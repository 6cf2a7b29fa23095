/* Senders that always have data, on one link whose router has a queue. */
#include "common/schedule/window.h"

#include <criterion/criterion.h>

#include "common/base/random.h"
#include "tests/support/chance.h"

#define MBIT (1000000u / 8)
#define SENDERS_MAX 12
#define PACKET 1400
#define STEP (100 * 1000)
#define PING_EVERY (200 * NSEC_MSEC)

struct sender {
	struct window w;
	uint64_t before, resent;
	uint64_t to_resend;           /* after an outage: a little more with each answer */
	nsec_t clock;                 /* of its peer, less ours */
	nsec_t repaired;              /* when the last packet that was lost arrives after all */
	nsec_t commit_at;
	struct {
		nsec_t id, arrives, answered, queued;
		nsec_t noticed;       /* when TCP hears that it has arrived, in order or not */
		uint64_t sent;
	} mark[WINDOW_MARKS];
	unsigned first, marks;
};

static struct {
	uint64_t rate;
	nsec_t rtt, now, free_at;
	nsec_t foreign;               /* others keep the queue so long, and take whatever is left of the rate */
	nsec_t back;                  /* a queue on the way back */
	nsec_t busy;                  /* the peer reads what has arrived so much later */
	nsec_t jitter;                /* of answers */
	nsec_t late;                  /* packets take up to so much longer, and hold up those behind them */
	nsec_t depth;                 /* of the router's queue; 0: endless. TCP resends what does not fit */
	nsec_t overflowed;            /* for so long in all */
	unsigned loss_permille;       /* by chance */
	bool in_order;                /* what follows such a loss waits for its repetition */
	bool tcp_tells;               /* its own round trip, as a real connection does */
	bool idle;                    /* the senders only ping */
	bool commits;                 /* each also sends a page in every round trip, beyond its window */
	nsec_t tolerated;             /* the most that a window took for other people's queue */
	nsec_t last_arrives;
	int drift_ppm;
	struct sender sender[SENDERS_MAX];
	unsigned senders;
	nsec_t queue;                 /* mean, of the last run() */
	struct random random;
} net;

static void mark(struct sender *s, nsec_t arrives)
{
	unsigned i = (s->first + s->marks++) % WINDOW_MARKS;

	for (uint64_t n = 0; net.late && n <= MIN((s->w.sent - s->w.marked) / 1500, 20u); n++)
		net.last_arrives = MAX(net.last_arrives,
		                       arrives + (nsec_t)random_below(&net.random, (uint64_t)net.late));
	s->mark[i].noticed = arrives + net.rtt / 2;
	s->mark[i].sent = s->w.sent;
	arrives = MAX(MAX(arrives, net.last_arrives), s->repaired) + net.busy;
	s->mark[i].queued = MAX(net.free_at - net.now, 0);
	s->mark[i].id = window_mark(&s->w, net.now);
	s->mark[i].arrives = arrives + (nsec_t)random_below(&net.random, (uint64_t)net.jitter + 1);
	s->mark[i].answered = s->mark[i].arrives + net.rtt / 2 + net.back;
}

static bool overflows(void)
{
	return net.depth && net.free_at > net.now + net.depth;
}

static void transmit(struct sender *s, uint32_t bytes)
{
	const uint64_t resent = s->resent;

	window_sent(&s->w, bytes, 0);
	for (uint32_t at = 0; at < bytes; at += PACKET)
		if (overflows() || (net.loss_permille && random_chance(&net.random, net.loss_permille)))
			s->resent += PACKET;
	net.free_at = MAX(net.free_at, net.now + net.foreign) + (nsec_t)(bytes * NSEC_SEC / net.rate);
	if (net.in_order && s->resent > resent)
		s->repaired = net.free_at + net.rtt * 3 / 2;
}

static void turn(struct sender *s)
{
	for (; s->marks > 0 && s->mark[s->first].answered <= net.now; s->marks--) {
		nsec_t at = s->mark[s->first].arrives, queued = s->mark[s->first].queued;

		at += s->clock + at / 1000000 * net.drift_ppm;
		s->resent += MIN(s->to_resend, window_chunk(&s->w));
		s->to_resend -= MIN(s->to_resend, window_chunk(&s->w));
		if (net.free_at + net.rtt <= net.now)
			window_link_empty(&s->w);
		if (net.tcp_tells)
			window_tcp_trip(&s->w, net.rtt + queued);
		window_answered(&s->w, &(struct window_answer){s->mark[s->first].id, (uint64_t)at, net.now,
		                                               (uint64_t)net.now, s->resent, net.rtt + queued});
		s->first = (s->first + 1) % WINDOW_MARKS;
	}
	for (unsigned n = 0; net.in_order && n < s->marks; n++)
		if (s->mark[(s->first + n) % WINDOW_MARKS].noticed <= net.now)
			window_hold(&s->w, s->mark[(s->first + n) % WINDOW_MARKS].sent - s->w.acked);
	net.tolerated = MAX(net.tolerated, s->w.foreign);
	if (net.commits && net.now >= s->commit_at && window_admits(&s->w, true)) {
		transmit(s, PAGE_BYTES);
		s->commit_at = net.free_at + net.rtt;
	}
	for (;;) {
		if (window_wants_mark(&s->w, !net.idle) || (net.idle && net.now >= s->w.marked_at + PING_EVERY))
			mark(s, MAX(net.free_at, net.now) + net.rtt / 2);
		if (net.idle || !window_admits(&s->w, false))
			return;
		transmit(s, window_chunk(&s->w));
	}
}

static void join(void)
{
	struct sender *s = &net.sender[net.senders++];

	window_init(&s->w);
	s->clock = (nsec_t)random_below(&net.random, 1000 * NSEC_SEC);
	mark(s, MAX(net.free_at, net.now) + net.rtt / 2);
}

static void begin(unsigned mbit, unsigned rtt_ms, unsigned senders)
{
	memset(&net, 0, sizeof(net));
	random_seed(&net.random, 1);
	net.rate = (uint64_t)mbit * MBIT;
	net.rtt = rtt_ms * NSEC_MSEC;
	net.now = NSEC_SEC;
	while (net.senders < senders)
		join();
}

/* Returns how many percent of the link were used. */
static unsigned run(unsigned seconds)
{
	nsec_t steps = seconds * NSEC_SEC / STEP, queued = 0;
	uint64_t carried = 0;

	for (unsigned i = 0; i < net.senders; i++)
		net.sender[i].before = net.sender[i].w.acked;
	for (nsec_t n = 0; n < steps; n++, net.now += STEP) {
		for (unsigned i = 0; i < net.senders; i++)
			turn(&net.sender[i]);
		queued += MAX(net.free_at - net.now, 0);
		net.overflowed += overflows() ? STEP : 0;
	}
	for (unsigned i = 0; i < net.senders; i++)
		carried += net.sender[i].w.acked - net.sender[i].before;
	net.queue = queued / steps;
	return (unsigned)(carried * 100 / seconds / net.rate);
}

static void expect_full_and_short(unsigned seconds, nsec_t queue)
{
	unsigned used = run(seconds);

	cr_expect(used >= 93 && net.queue <= queue,
	          "%u senders, %" PRIu64 " Mbit/s, %" PRId64 " ms: %u %%, queue %.1f ms",
	          net.senders, net.rate / MBIT, net.rtt / NSEC_MSEC, used, (double)net.queue / NSEC_MSEC);
}

TestSuite(window, .timeout = 120);

Test(window, fills_the_link_and_not_the_queue)
{
	static const unsigned mbit[] = {20, 100, 1000, 10000}, rtt_ms[] = {1, 10, 30, 100};

	for (unsigned i = 0; i < 16; i++) {
		begin(mbit[i / 4], rtt_ms[i % 4], 1);
		run(10);
		expect_full_and_short(8, 3 * NSEC_MSEC + net.rtt * 2 / 5);
	}
}

Test(window, latecomers_get_about_equal_shares)
{
	for (unsigned mbit = 100; mbit <= 1000; mbit *= 10) {
		begin(mbit, 10, 1);
		while (net.senders < 6) {
			run(1);
			join();
		}
		run(20);
		expect_full_and_short(8, 6 * NSEC_MSEC);
		for (unsigned i = 0; i < net.senders; i++) {
			uint64_t rate = (net.sender[i].w.acked - net.sender[i].before) / 8;
			uint64_t got = rate * net.senders * 100 / net.rate;

			cr_expect(got >= 60 && got <= 150, "sender %u has %" PRIu64 " %% of its share", i, got);
		}
	}
}

Test(window, its_own_queue_never_passes_for_distance)
{
	for (int ppm = -50; ppm <= 50; ppm += 50) {
		begin(100, 10, 4);
		net.drift_ppm = ppm;
		run(200);
		expect_full_and_short(8, 5 * NSEC_MSEC);
	}
}

Test(window, neither_late_answers_nor_the_way_back_slow_it_down)
{
	begin(1000, 10, 2);
	net.jitter = 2 * NSEC_MSEC;
	run(2);
	expect_full_and_short(8, 8 * NSEC_MSEC);
	net.jitter = 0;
	net.back = 20 * NSEC_MSEC;
	run(8);
	expect_full_and_short(8, 4 * NSEC_MSEC);
}

/* The window must leave it to TCP what share the connection gets, and be polite again afterwards. */
Test(window, does_not_yield_to_a_queue_that_others_keep_full)
{
	static const unsigned foreign_ms[] = {6, 11, 30, 120};

	for (unsigned i = 0; i < 8; i++) {
		unsigned used;

		begin(i < 4 ? 100 : 1000, 10, 3);
		run(2);
		net.foreign = foreign_ms[i % 4] * NSEC_MSEC;
		used = run(8);
		cr_expect_geq(used, 40, "case %u: %u %% of the link", i, used);
		net.foreign = 0;
		run(16);
		expect_full_and_short(8, 4 * NSEC_MSEC);
	}
}

Test(window, finds_a_longer_route_within_a_period)
{
	static const unsigned longer_ms[] = {12, 13, 16, 25};

	for (unsigned i = 0; i < 8; i++) {
		unsigned used;

		begin(i < 4 ? 100 : 1000, 10, 2);
		run(2);
		net.rtt = longer_ms[i % 4] * NSEC_MSEC;
		run(7);
		used = run(8);
		cr_expect_geq(used, 88, "case %u: %u %% of the link", i, used);
		run(70);
		expect_full_and_short(8, 6 * NSEC_MSEC);
	}
}

/* The route changes at several times of the period, under a copy or just before one. */
Test(window, fills_a_much_longer_route_and_not_its_queue)
{
	static const struct {
		unsigned mbit, rtt_ms, new_mbit, new_rtt_ms;
	} routes[] = {{200, 0, 200, 10}, {200, 10, 200, 30}, {200, 10, 200, 100}, {1000, 10, 100, 100}};

	for (unsigned i = 0; i < 6 * ARRAY_LEN(routes); i++) {
		unsigned used;

		begin(routes[i / 6].mbit, routes[i / 6].rtt_ms, 1 + i % 2);
		net.rtt = MAX(net.rtt, 2 * STEP);
		net.depth = 50 * NSEC_MSEC;
		net.commits = true;
		run(1 + i % 6 * 3);
		net.idle = i % 6 >= 4;
		run(1);
		net.rate = routes[i / 6].new_mbit * MBIT;
		net.rtt = routes[i / 6].new_rtt_ms * NSEC_MSEC;
		run(1);
		net.idle = false;
		used = run(16);
		cr_expect(used >= (net.rtt > net.depth ? 70 : 90) && net.queue <= 2 * NSEC_MSEC + net.rtt / 6,
		          "case %u: %u %%, queue %.1f ms", i, used, (double)net.queue / NSEC_MSEC);
	}
}

Test(window, fills_a_route_that_is_longer_in_one_direction)
{
	for (unsigned i = 0; i < 4; i++) {
		unsigned used;

		begin(200, 10, 1 + i % 2);
		net.depth = 50 * NSEC_MSEC;
		run(2 + i * 3);
		net.rtt += 40 * NSEC_MSEC;
		for (unsigned n = 0; n < net.senders; n++)
			net.sender[n].clock += 20 * NSEC_MSEC; /* all of it seems to lie on the way there */
		used = run(16);
		cr_expect_geq(used, 70, "case %u: %u %% of the link", i, used);
	}
}

Test(window, the_queue_of_many_latecomers_does_not_pass_for_a_route)
{
	begin(100, 10, 1);
	net.commits = true;
	run(3);
	while (net.senders < SENDERS_MAX)
		join();
	expect_full_and_short(16, 20 * NSEC_MSEC);
}

Test(window, does_not_overflow_a_long_link_after_a_drain)
{
	begin(200, 100, 1);
	net.depth = 50 * NSEC_MSEC;
	run(6);
	net.overflowed = 0;
	cr_expect_geq(run(24), 90);
	cr_expect_eq(net.overflowed, 0);
}

/* Nothing gets through for a while. Then TCP repeats what was on its way, over a route of `rtt`. */
static void reroute(nsec_t outage, nsec_t rtt)
{
	const nsec_t end = net.now + outage;

	for (struct sender *s = net.sender; s < net.sender + net.senders; s++) {
		s->to_resend = s->w.sent - s->w.acked;
		for (unsigned i = 0; i < WINDOW_MARKS; i++) {
			s->mark[i].arrives = end + rtt / 2;
			s->mark[i].answered = end + rtt;
		}
	}
	net.now = end;
	net.rtt = rtt;
}

Test(window, fills_a_detour_soon_after_an_outage)
{
	for (unsigned i = 0; i < 16; i++) {
		unsigned first, second;

		begin(1000, 20, 2);
		run(4 + i % 4 * 2);
		reroute(700 * NSEC_MSEC, (20 + i / 4 * 5) * NSEC_MSEC);
		first = run(1);
		second = run(1);
		cr_expect(first >= 35 && second >= 85, "case %u: %u %%, then %u %%", i, first, second);
	}
}

/* Packets keep their order, so in a dense stream each is nearly as late as the latest, and a ping is not. */
Test(window, takes_jitter_for_no_queue)
{
	for (unsigned i = 0; i < 4; i++) {
		unsigned used;

		begin(i < 2 ? 100 : 1000, 10, 2);
		run(1);
		net.late = (i % 2 ? 10 : 4) * NSEC_MSEC;
		run(8);
		used = run(16);
		cr_expect_geq(used, 85, "case %u: %u %% of the link", i, used);
	}
}

/* TCP repeats a lost heartbeat after a quarter of a second, and next after three quarters. The queue must have
 * room by then, and keep it, or the sender is declared silent. */
Test(window, stops_overflowing_a_link_that_has_become_slower)
{
	for (unsigned i = 0; i < 16; i++) {
		begin(100, 10, 1 + i % 4);
		net.depth = 50 * NSEC_MSEC;
		run(2 + i / 4 * 2);
		net.rate /= 10;
		net.overflowed = 0;
		run(4);
		cr_expect_leq(net.overflowed, 250 * NSEC_MSEC, "case %u: it overflows for %" PRId64 " ms", i,
		              net.overflowed / NSEC_MSEC);
		cr_expect_geq(run(2), 90);
		net.rate *= 10;
		run(2);
		cr_expect_geq(run(2), 90);
	}
}

/* The queue of such a link holds eight packets, and a site has two core servers that take a copy. */
Test(window, does_not_overflow_a_link_of_two_megabits)
{
	begin(2, 10, 2);
	net.depth = 50 * NSEC_MSEC;
	run(2);
	net.overflowed = 0;
	expect_full_and_short(40, 20 * NSEC_MSEC);
	cr_expect_leq(net.overflowed, NSEC_SEC, "it overflows for %" PRId64 " ms", net.overflowed / NSEC_MSEC);
}

Test(window, takes_random_loss_for_no_overflow)
{
	for (unsigned mbit = 10; mbit <= 1000; mbit *= 10) {
		begin(mbit, 10, 2);
		net.loss_permille = 30;
		run(2);
		cr_expect_geq(run(8), 93);
	}
}

Test(window, fills_a_longer_route_that_loses_packets)
{
	begin(1000, 10, 1);
	run(2);
	net.rtt = 40 * NSEC_MSEC;
	run(70);
	net.loss_permille = 10;
	net.in_order = true;
	run(4);
	cr_expect_geq(run(16), 90);
}

Test(window, takes_the_wait_for_a_lost_packet_for_no_queue)
{
	for (unsigned permille = 1; permille <= 10; permille *= 10) {
		begin(200, 30, 2);
		net.loss_permille = permille;
		net.in_order = true;
		run(4);
		cr_expect_geq(run(16), 80, "%u of 1000 are lost", permille);
		net.loss_permille = 0;
		run(2);
		expect_full_and_short(8, 8 * NSEC_MSEC);
	}
}

Test(window, fills_a_lossy_link_by_the_round_trips_of_tcp)
{
	begin(1000, 10, 1);
	net.loss_permille = 10;
	net.in_order = net.tcp_tells = true;
	run(4);
	expect_full_and_short(16, 5 * NSEC_MSEC);
}

Test(window, a_wide_one_keeps_a_longer_queue_until_it_is_narrow_again)
{
	begin(1000, 10, 2);
	for (unsigned i = 0; i < net.senders; i++)
		window_set_wide(&net.sender[i].w, true);
	run(4);
	expect_full_and_short(2, 5 * NSEC_MSEC);
	cr_expect_gt(net.queue, 3 * NSEC_MSEC);
	for (unsigned i = 0; i < net.senders; i++)
		window_set_wide(&net.sender[i].w, false);
	expect_full_and_short(1, 5 * NSEC_MSEC / 2);
	cr_expect_eq(net.tolerated, 0);
}

Test(window, loss_alone_never_passes_for_a_foreign_queue)
{
	static const unsigned permille[] = {1, 10, 30};

	for (unsigned i = 0; i < 12; i++) {
		begin(i < 6 ? 200 : 1000, i < 6 ? 30 : 10, 1 + i % 2);
		net.loss_permille = permille[i % 3];
		net.in_order = net.commits = true;
		run(40);
		cr_expect_eq(net.tolerated, 0, "case %u: %" PRId64 " ms", i, net.tolerated / NSEC_MSEC);
	}
}

/* P9 */
Test(window, takes_any_answer)
{
	static const uint64_t odd[] = {0, 1, INT64_MAX, (uint64_t)INT64_MIN, UINT64_MAX};
	struct window w;

	random_seed(&net.random, 1);
	window_init(&w);
	for (nsec_t now = NSEC_SEC; now < 60 * NSEC_SEC; now += NSEC_MSEC) {
		nsec_t id = window_mark(&w, now - NSEC_MSEC / 2);

		window_sent(&w, window_admits(&w, false) ? w.limit : 0, 0);
		id = random_chance(&net.random, 900) ? id : (nsec_t)odd[now / NSEC_MSEC % 5];
		window_answered(&w, &(struct window_answer){id, odd[now / NSEC_MSEC / 7 % 5], now,
		                                            (uint64_t)now, odd[now / NSEC_SEC % 5], 0});
		cr_assert(w.limit >= 1024 && w.limit <= 1u << 30);
	}
}

Test(window, a_busy_peer_nearby_is_not_taken_for_a_queue)
{
	begin(25000, 0, 1);
	net.rtt = 2 * STEP;
	(void)run(1);
	net.busy = 5 * NSEC_MSEC;
	for (const nsec_t end = net.now + NSEC_SEC; net.now < end; net.now += STEP) {
		turn(&net.sender[0]);
		cr_assert_geq(net.sender[0].w.bytes, 512u << 10);
	}
}

Test(window, a_slow_link_nearby_keeps_a_short_queue)
{
	begin(100, 0, 4);
	net.rtt = 2 * STEP;
	(void)run(2);
	cr_assert_geq(run(2), 90);
	cr_assert_leq(net.queue, 5 * NSEC_MSEC);
}
