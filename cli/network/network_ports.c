/* check --network listens where this machine's servers will. Another machine that connects sends a ticket,
 * which shows that a forwarded port leads here. The kernel holds both until they are collected. */
#include "cli/network/network_private.h"

#include "common/base/clock.h"
#include "common/net/reach_sys.h"

#include <poll.h>
#include <unistd.h>

#define ARRIVES_WITHIN (2 * NSEC_SEC) /* a ticket may be lost, and sent again */
#define SILENT_FOR_MS 1000

void ports_open(struct network_found *f)
{
	for (unsigned i = 0; i < f->plan->owns; i++) {
		const struct network_server *s = &f->plan->own[i];

		f->own[i].fd = reach_listen(s->listen);
		f->own[i].runs = f->own[i].fd == -EADDRINUSE && s->id && probe_runs_here(f->plan, s);
	}
}

static bool readable(int fd, int ms)
{
	return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, ms) == 1;
}

/* Returns how many of the missing tickets it was. */
static unsigned take_ticket(struct network_found *f, unsigned own, int fd)
{
	char got[REACH_TICKET_BYTES + 1] = "", want[REACH_TICKET_BYTES + 1];

	if (!readable(fd, SILENT_FOR_MS) || recv(fd, got, REACH_TICKET_BYTES, 0) != REACH_TICKET_BYTES)
		return 0;
	for (struct machine_found *m = f->machine; m < f->machine + f->machines; m++) {
		reach_format_ticket(m->ticket + 1 + own, want);
		if (m->reach_rc[own] != ELSEWHERE || strcmp(got, want) != 0)
			continue;
		m->reach_rc[own] = 0;
		return 1;
	}
	return 0;
}

static void collect(struct network_found *f, unsigned own)
{
	const nsec_t end = clock_boottime() + ARRIVES_WITHIN;
	unsigned missing = 0;

	for (struct machine_found *m = f->machine; m < f->machine + f->machines; m++) {
		if (m->reach_rc[own] != 0)
			continue;
		m->reach_rc[own] = ELSEWHERE;
		missing++;
	}
	for (nsec_t left; missing > 0 && (left = end - clock_boottime()) > 0;) {
		const int fd = readable(f->own[own].fd, (int)(left / NSEC_MSEC) + 1)
		               ? accept4(f->own[own].fd, NULL, NULL, SOCK_CLOEXEC) : -1;

		if (fd < 0)
			continue;
		missing -= take_ticket(f, own, fd);
		close(fd);
	}
}

void ports_close(struct network_found *f)
{
	for (unsigned i = 0; i < f->plan->owns; i++) {
		if (f->own[i].fd < 0)
			continue;
		collect(f, i);
		close(f->own[i].fd);
	}
}
