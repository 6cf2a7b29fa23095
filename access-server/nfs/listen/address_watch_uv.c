#include "access-server/nfs/listen/address_watch_uv.h"

#include "common/base/clock.h"
#include "common/base/mem.h"

#include <linux/rtnetlink.h>
#include <sys/socket.h>
#include <unistd.h>

#define NEWS_BYTES 16384

struct addresses {
	uv_poll_t poll;
	int fd;
	void (*gone)(void *ctx, const uint8_t ip[16]);
	void (*done)(void *ctx);
	void *ctx;
};

/* IPv4 has the address itself in IFA_LOCAL, and the other end's in IFA_ADDRESS. */
static void tell(struct addresses *a, struct nlmsghdr *news)
{
	struct ifaddrmsg *m = NLMSG_DATA(news);
	int wanted = m->ifa_family == AF_INET ? IFA_LOCAL : IFA_ADDRESS;
	unsigned left = (unsigned)IFA_PAYLOAD(news);

	for (struct rtattr *r = IFA_RTA(m); RTA_OK(r, left); r = RTA_NEXT(r, left)) {
		uint8_t ip[16] = {0};

		if (r->rta_type != wanted)
			continue;
		if (m->ifa_family == AF_INET && RTA_PAYLOAD(r) == 4) {
			ip[10] = ip[11] = 0xff;
			memcpy(ip + 12, RTA_DATA(r), 4);
			a->gone(a->ctx, ip);
		} else if (m->ifa_family == AF_INET6 && RTA_PAYLOAD(r) == 16) {
			memcpy(ip, RTA_DATA(r), 16);
			a->gone(a->ctx, ip);
		}
	}
}

static void on_news(uv_poll_t *poll, int status, int events)
{
	struct addresses *a = container_of(poll, struct addresses, poll);
	static _Alignas(struct nlmsghdr) uint8_t buf[NEWS_BYTES];
	ssize_t n;

	(void)status;
	(void)events;
	clock_awake();
	while ((n = recv(a->fd, buf, sizeof(buf), MSG_DONTWAIT)) > 0) {
		unsigned left = (unsigned)n;

		for (struct nlmsghdr *h = (void *)buf; NLMSG_OK(h, left); h = NLMSG_NEXT(h, left))
			if (h->nlmsg_type == RTM_DELADDR)
				tell(a, h);
	}
}

struct addresses *addresses_watch(uv_loop_t *loop, void (*gone)(void *ctx, const uint8_t ip[16]), void *ctx)
{
	struct sockaddr_nl at = {.nl_family = AF_NETLINK, .nl_groups = RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR};
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE);
	struct addresses *a;

	if (fd < 0)
		return NULL;
	a = mem_new(sizeof(*a));
	if (bind(fd, (struct sockaddr *)&at, sizeof(at)) < 0 || uv_poll_init(loop, &a->poll, fd) < 0) {
		close(fd);
		mem_free(a);
		return NULL;
	}
	a->fd = fd;
	a->gone = gone;
	a->ctx = ctx;
	CHECK(uv_poll_start(&a->poll, UV_READABLE, on_news) == 0);
	return a;
}

static void on_closed(uv_handle_t *h)
{
	struct addresses *a = container_of(h, struct addresses, poll);

	close(a->fd);
	a->done(a->ctx);
	mem_free(a);
}

void addresses_end(struct addresses *a, void (*done)(void *ctx))
{
	a->done = done;
	uv_close((uv_handle_t *)&a->poll, on_closed);
}
