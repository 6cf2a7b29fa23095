/* Connections to other sites: their congestion control, and how many packets they lose.
 *
 * Linux' default, CUBIC, takes every lost packet for a full link, and at a loss of one in a thousand leaves
 * most of a long link empty. BBR goes by the rate that arrives. It is chosen once the connection stands, since
 * a route may name an algorithm that replaces an earlier choice. Within a site the machine's default stays. */
#include "common/net/net_internal.h"

#include "common/base/clock.h"
#include "common/base/log.h"

#include <utlist.h>

#define NEAR_RTT NSEC_MSEC /* a router that forwards a port may lend its address to a peer from afar */
#define ASK_AGAIN (5 * NSEC_SEC)
#define WATCH_EVERY_MS 3

static int fd_of(const struct conn *c)
{
	int fd;

	return uv_fileno((const uv_handle_t *)&c->tcp, &fd) == 0 ? fd : -1;
}

static void ask_for_bbr(struct conn *c, nsec_t now)
{
	struct net *n = c->net;
	int rc;

	c->far.ask_at = now + ASK_AGAIN;
	if (now < n->no_bbr_until)
		return;
	rc = tcp_choose_bbr(fd_of(c));
	c->far.lacks_bbr = rc < 0;
	if (rc == -ENOENT) /* each try may wait for modprobe */
		n->no_bbr_until = now + ASK_AGAIN;
	if (rc == 0 || n->told_no_bbr)
		return;
	n->told_no_bbr = true;
	log_warn("net.no_bbr", "connections to other sites cannot use BBR (%s), so lost packets slow them "
	         "greatly: distcloud check --network has the remedy",
	         rc == -ENOENT ? "the module tcp_bbr is not loaded" : err_text(rc));
}

void far_begin(struct conn *c, const char *addr)
{
	const struct net *n = c->net;

	if (!n->ops.in_site || (n->ops.in_site(n->ctx, addr) && tcp_least_rtt(fd_of(c)) < NEAR_RTT))
		return;
	c->far.lacks_bbr = true;
	ask_for_bbr(c, c->since);
}

void far_tick(struct conn *c, nsec_t now)
{
	if (c->far.lacks_bbr && now >= c->far.ask_at)
		ask_for_bbr(c, now);
}

struct tcp_counts far_counts(const struct conn *c)
{
	struct tcp_counts counts;

	tcp_get_counts(fd_of(c), &counts);
	return counts;
}

static bool is_watched(const struct conn *c)
{
	return c->state == CONN_UP && c->out.window.lossy && !fair_empty(&c->out.queue);
}

/* The kernel has no event for packets that arrive behind a lost one. */
static void on_loss_timer(uv_timer_t *timer)
{
	struct net *n = container_of(timer, struct net, loss_timer);
	struct conn *c;

	clock_awake();
	DL_FOREACH(n->conns, c) {
		if (!is_watched(c))
			continue;
		outbox_hold(&c->out, far_counts(c).held_bytes, clock_boottime());
		conn_queued(c);
		far_watch_loss(c);
	}
}

void far_watch_loss(struct conn *c)
{
	uv_timer_t *timer = &c->net->loss_timer;

	if (is_watched(c) && !c->net->stopping && !uv_is_active((uv_handle_t *)timer))
		CHECK(uv_timer_start(timer, on_loss_timer, WATCH_EVERY_MS, 0) == 0);
}

/* What is sent to a dead peer never counts: its connection ends while it is stalled. */
void far_count_loss(struct conn *c, struct peer *p)
{
	const struct tcp_counts now = far_counts(c);
	const int32_t lost = (int32_t)(now.lost - c->far.lost);

	if (now.stalled || now.packets == 0)
		return;
	p->packets += now.packets - c->far.packets;
	c->far.packets = now.packets;
	if (lost <= 0)
		return;
	p->lost += (uint32_t)lost;
	c->far.lost = now.lost;
}
