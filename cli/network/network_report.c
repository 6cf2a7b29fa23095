/* check --network: the figures, what is wrong with them, and what a database can expect. */
#include "cli/network/network_private.h"

#include "common/base/mem.h"
#include "common/net/reach_sys.h"

#include <stdio.h>

#define CLOCKS_DIFFER (5 * NSEC_SEC) /* as in status */
#define LOSS_PERCENT 0.5
#define LOSS_PACKETS_LEAST 3
#define RTT_LONG (250 * NSEC_MSEC)   /* half of the election timeout */
#define SYNC_SLOW (50 * NSEC_MSEC)
#define COMMIT_OWN_TIME (300 * 1000) /* what the kernel and the servers add */

static double ms(nsec_t time)
{
	return (double)time / NSEC_MSEC;
}

static const char *why_unreached(int rc)
{
	switch (rc) {
	case -ETIMEDOUT:
		return "no answer, as if a firewall dropped the packets";
	case -ECONNREFUSED:
		return "refused, so nothing listens there or a firewall rejects the connection";
	case REACH_NO_NAME:
		return "the name cannot be resolved";
	case ELSEWHERE:
		return "something else takes the connection";
	default:
		return err_text(rc);
	}
}

static const char *remedy(int rc)
{
	return rc == REACH_NO_NAME ? "enter it in the DNS, or in /etc/hosts"
	       : rc == ELSEWHERE   ? "correct the address, or forward that port to this machine"
	                           : "open that TCP port, and forward it where there is NAT";
}

/* --- this machine --- */

static void say_disk(const struct network_server *s, const struct own_found *own, struct checked_own *row,
                     struct report *r)
{
	if (own->sync_rc < 0) {
		report_say(r, own->sync_rc == -EACCES ? REPORT_WARNING : REPORT_ERROR,
		           "cannot write to the disk of %s: %s%s", s->directory, err_text(own->sync_rc),
		           own->sync_rc == -EACCES ? "; run this as root" : "");
		return;
	}
	FIELD_SET(row, sync_us, (uint64_t)own->sync.median / 1000);
	report_line(r, "disk      %s syncs in %.2f ms", s->directory, ms(own->sync.median));
	if (own->sync.in_memory)
		report_say(r, REPORT_WARNING, "%s is in memory, and a restart of this machine empties it: "
		           "choose a directory on a disk", s->directory);
	else if (own->sync.median > SYNC_SLOW)
		report_say(r, REPORT_WARNING, "the disk of %s takes %.0f ms for a sync, and commits wait for "
		           "that: use an SSD, or a disk that is less busy", s->directory, ms(own->sync.median));
}

static bool is_private(const char *addr)
{
	static const char *const ranges[] = {"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10",
	                                     "fc00::/7"};
	struct map_site all = {.id = 1};
	char host[ADDR_TEXT_MAX];
	uint16_t port;

	for (; all.prefixes < ARRAY_LEN(ranges); all.prefixes++)
		CHECK(prefix_parse(ranges[all.prefixes], &all.prefix[all.prefixes]) == 0);
	return config_split_address(addr, host, sizeof(host), &port) == 0 && map_site_of(&all, 1, host) != 0;
}

/* The server gives out the private address that it listens on, and no machine gets an answer from there. */
static bool seems_behind_nat(const struct network_found *f, unsigned i)
{
	const struct network_server *s = &f->plan->own[i];

	for (const struct machine_found *m = f->machine; m < f->machine + f->machines; m++)
		if (m->reach_rc[i] >= 0 || m->reach_rc[i] == -ECONNREFUSED)
			return false;
	return f->machines > 0 && strcmp(s->addr, s->listen) == 0 && is_private(s->addr);
}

static void say_nat(const struct network_found *f, struct report *r)
{
	char all[CONFIG_HERE_MAX * (ADDR_TEXT_MAX + 2)];
	size_t len = 0;

	for (unsigned i = 0; i < f->plan->owns; i++)
		if (seems_behind_nat(f, i))
			len += (size_t)snprintf(all + len, sizeof(all) - len, "%s%s", len ? ", " : "",
			                        f->plan->own[i].addr);
	if (len)
		report_say(r, REPORT_ERROR, "no other machine reaches this one at its private address (%s): "
		           "behind NAT, forward these TCP ports, and give the public address to join with "
		           "--advertise, or as advertise in the configuration; otherwise open them in the "
		           "firewall", all);
}

static void say_port(const struct network_found *f, unsigned i, struct checked_own *row, struct report *r)
{
	const struct network_server *s = &f->plan->own[i];
	const int fd = f->own[i].fd;
	unsigned reached = 0;

	for (const struct machine_found *m = f->machine; m < f->machine + f->machines; m++) {
		const int rc = m->reach_rc[i];

		reached += rc == 0;
		if (rc == NOT_TRIED && m->measured && (fd >= 0 || f->own[i].runs))
			report_say(r, REPORT_WARNING, "%s in %s has not said whether it reaches %s: try again",
			           m->host, m->asked->site, s->addr);
		if (rc >= 0)
			continue;
		LIST_APPEND(ctl_arena(), &row->unreached_from, report_text(m->host));
		if (seems_behind_nat(f, i))
			continue;
		report_say(r, REPORT_ERROR, "%s in %s cannot reach this machine's %s server at %s: %s; %s",
		           m->host, m->asked->site, config_kind_name(s->kind), s->addr, why_unreached(rc),
		           remedy(rc));
	}
	row->reached_from = reached;
	if (fd >= 0 || f->own[i].runs)
		report_line(r, "port      %s of the %s server is reached from %u of %u machines", s->addr,
		            config_kind_name(s->kind), reached, f->machines);
	else if (fd == -EADDRINUSE)
		report_say(r, REPORT_ERROR, "another program listens on %s: stop it, or give the %s server "
		           "another port", s->listen, config_kind_name(s->kind));
	else if (fd == -EADDRNOTAVAIL)
		report_say(r, REPORT_ERROR, "%s is not an address of this machine: bring its network up, or "
		           "correct the address", s->listen);
	else
		report_say(r, REPORT_ERROR, "cannot listen on %s: %s", s->listen, err_text(fd));
}

static void say_own(const struct network_found *f, unsigned i, struct report *r)
{
	const struct network_server *s = &f->plan->own[i];
	struct checked_own *row = LIST_NEW(ctl_arena(), &r->result.network.own, .id = s->id, .kind = s->kind,
	                                   .addr = report_text(s->addr), .runs = f->own[i].runs);

	say_port(f, i, row, r);
	say_disk(s, &f->own[i], row, r);
}

/* --- the others --- */

static void say_other(const struct other_found *o, struct report *r)
{
	const struct network_server *s = o->server;
	const enum report_level level = s->down ? REPORT_WARNING : REPORT_ERROR;
	char *who = mem_printf("%s server %" PRIu32 " in %s at %s", config_kind_name(s->kind), s->id, s->site,
	                       s->addr);

	LIST_NEW(ctl_arena(), &r->result.network.others, .id = s->id, .addr = report_text(s->addr),
	         .reached = o->connect_rc == 0, .answers = o->ask_rc == 0);
	if (o->connect_rc < 0)
		report_say(r, level, "this machine cannot reach %s: %s; %s", who, why_unreached(o->connect_rc),
		           s->down ? "the cluster misses it, too" : remedy(o->connect_rc));
	else if (o->ask_rc == -EPERM)
		report_say(r, level, "%s refuses: %s", who, o->why);
	else if (o->ask_rc == -EREMOTEIO || o->ask_rc == -EAGAIN)
		report_say(r, REPORT_WARNING, "%s is reached, but measures nothing before the upgrade to 0.2.0 "
		           "is finished and it has heard of that; see distcloud upgrade", who);
	else if (o->ask_rc < 0)
		report_say(r, level, "%s does not answer, although the port is open: it hangs, or the port "
		           "leads to something else", who);
	mem_free(who);
}

static double loss_percent(const struct machine_found *m, unsigned way)
{
	return m->packets[way] ? 100.0 * (double)m->lost[way] / (double)m->packets[way] : 0;
}

static void judge_link(const struct machine_found *m, struct report *r)
{
	for (unsigned way = 0; way < 2; way++)
		if (m->lost[way] >= LOSS_PACKETS_LEAST && loss_percent(m, way) >= LOSS_PERCENT)
			report_say(r, REPORT_WARNING, "%.1f %% of the packets %s %s in %s are lost, which "
			           "slows copies and delays some commits by 0.2 s: see whether the link is "
			           "full or faulty", loss_percent(m, way), way ? "from" : "to", m->host,
			           m->asked->site);
	if (m->black_hole)
		report_say(r, REPORT_WARNING, "packets of more than %u bytes vanish between here and %s in %s, "
		           "so new connections stall for seconds: set the MTU of that route to %u, or let ICMP "
		           "pass", m->mtu, m->host, m->asked->site, m->mtu);
	if (m->rtt > RTT_LONG)
		report_say(r, REPORT_WARNING, "a round trip to %s in %s takes %.0f ms: leases and elections "
		           "may time out; see election, shared and session in distcloud-hint(8)", m->host,
		           m->asked->site, ms(m->rtt));
}

static void say_machine(const struct machine_found *m, struct report *r)
{
	char mtu[16] = "?", sync[32] = "";
	struct checked_machine *row =
		LIST_NEW(ctl_arena(), &r->result.network.machines, .host = report_text(m->host),
		         .site = report_text(m->asked->site));

	if (!m->measured) {
		report_say(r, REPORT_ERROR, "%s in %s has stopped answering: the link loses very many packets, "
		           "or the machine hangs", m->host, m->asked->site);
		return;
	}
	row->has.link = true;
	row->link = (struct checked_link){
		.rtt_us = (uint64_t)m->rtt / 1000, .least_rtt_us = (uint64_t)m->least_rtt / 1000,
		.packets_to = m->packets[0], .lost_to = m->lost[0],
		.packets_from = m->packets[1], .lost_from = m->lost[1],
		.mtu = m->mtu, .black_hole = m->black_hole, .clock_ahead_ms = m->clock_ahead / NSEC_MSEC,
	};
	if (m->mtu)
		snprintf(mtu, sizeof(mtu), "%u", m->mtu);
	if (m->sync) {
		FIELD_SET(row, sync_us, (uint64_t)m->sync / 1000);
		snprintf(sync, sizeof(sync), ", sync %.2f ms", ms(m->sync));
	}
	report_line(r, "machine   %s in %s: round trip %.1f ms, loss %.1f %% there and %.1f %% back, MTU %s, "
	            "clock %+.3f s%s", m->host, m->asked->site, ms(m->rtt), loss_percent(m, 0),
	            loss_percent(m, 1), mtu, (double)(m->clock_ahead / NSEC_MSEC) / 1000, sync);
	judge_link(m, r);
}

/* --- clocks --- */

static bool differ(nsec_t a, nsec_t b)
{
	return a / 2 - b / 2 >= CLOCKS_DIFFER / 2 || b / 2 - a / 2 >= CLOCKS_DIFFER / 2;
}

static void say_clock(struct report *r, const char *whose, double ahead, const char *of)
{
	const double s = ahead < 0 ? -ahead : ahead;
	const bool days = s >= 2 * 86400, hours = s >= 2 * 3600;

	report_say(r, REPORT_WARNING, "the clock of %s is %.0f %s %s %s: let NTP set it, since files get their "
	           "times from it", whose, s / (days ? 86400 : hours ? 3600 : 1),
	           days ? "days" : hours ? "hours" : "s", ahead < 0 ? "behind" : "ahead of", of);
}

/* Most clocks are right, so the median is. Of two, the cluster's counts. */
static void judge_clocks(const struct network_found *f, struct report *r)
{
	nsec_t *all = mem_new_array(f->machines + 1, sizeof(*all)), right;
	unsigned n = 0;

	for (unsigned i = 0; i < f->machines; i++)
		if (f->machine[i].measured)
			all[n++] = f->machine[i].clock_ahead;
	right = sync_time_median(all, n == 1 ? 1 : n + 1);
	if (differ(0, right))
		say_clock(r, "this machine", -(double)right / NSEC_SEC,
		          n == 1 ? "the other one" : "the others");
	for (const struct machine_found *m = f->machine; m < f->machine + f->machines; m++)
		if (m->measured && differ(m->clock_ahead, right))
			say_clock(r, m->host, ((double)m->clock_ahead - (double)right) / NSEC_SEC,
			          "the others");
	mem_free(all);
}

/* --- what follows --- */

struct site_time { /* until its slowest core server has a write on its disk, and has said so */
	const char *site;
	nsec_t time;
};

static void add_time(struct site_time *sites, unsigned *n, const char *site, nsec_t time)
{
	unsigned i = 0;

	while (i < *n && strcmp(sites[i].site, site) != 0)
		i++;
	*n += i == *n;
	sites[i] = (struct site_time){site, MAX(sites[i].time, time)};
}

/* The own site's time, or 0 if it has no core server; those of the others go to `far`, in ascending order. */
static nsec_t site_times(const struct network_found *f, nsec_t *far, unsigned *fars)
{
	const struct network_plan *p = f->plan;
	struct site_time *sites = mem_new_array(f->machines + 1, sizeof(*sites));
	nsec_t home = 0;
	unsigned n = 0;

	for (unsigned i = 0; i < p->owns; i++)
		if (p->own[i].kind == SERVER_CORE && f->own[i].sync_rc == 0)
			add_time(sites, &n, p->site, MAX(f->own[i].sync.median, 1));
	for (const struct machine_found *m = f->machine; m < f->machine + f->machines; m++)
		if (m->sync)
			add_time(sites, &n, m->asked->site, m->rtt + m->sync);
	for (unsigned i = 0; i < n; i++) {
		if (strcmp(sites[i].site, p->site) == 0)
			home = sites[i].time;
		else
			far[(*fars)++] = sites[i].time;
	}
	if (*fars)
		(void)sync_time_median(far, *fars);
	mem_free(sites);
	return home;
}

static nsec_t second_quickest(nsec_t a, nsec_t b, nsec_t c)
{
	return sync_time_median((nsec_t[]){a, b, c}, 3);
}

static unsigned per_second(nsec_t time)
{
	return (unsigned)((NSEC_SEC + (time + COMMIT_OWN_TIME) / 2) / (time + COMMIT_OWN_TIME));
}

/* A file has replicas in its home and in two other sites, which depend on the file. A commit waits for two. */
static void say_commits(const struct network_found *f, struct report *r)
{
	nsec_t *far = mem_new_array(f->machines + 1, sizeof(*far)), best = 0, worst = 0;
	unsigned n = 0;
	const nsec_t home = site_times(f, far, &n);

	if (n + (home != 0) <= 2) {
		best = worst = MAX(home, n ? far[n - 1] : 0);
	} else {
		best = second_quickest(home ? home : far[2], far[0], far[1]);
		worst = second_quickest(home ? home : far[n - 3], far[n - 2], far[n - 1]);
	}
	mem_free(far);
	if (!best || (n == 0 && r->worst > REPORT_NOTICE && f->plan->others > 0))
		return; /* the other sites may be what was not measured */
	FIELD_SET(&r->result.network, commits_best, per_second(best));
	FIELD_SET(&r->result.network, commits_worst, per_second(worst));
	if (per_second(worst) * 10 >= per_second(best) * 9)
		report_line(r, "databases here will commit about %u times a second", per_second(best));
	else
		report_line(r, "databases here will commit about %u to %u times a second, depending on the "
		            "sites of their files", per_second(worst), per_second(best));
}

void network_report(const struct network_found *f, struct report *r)
{
	r->result.has.network = true;
	for (unsigned i = 0; i < f->plan->others; i++)
		say_other(&f->other[i], r);
	for (unsigned i = 0; i < f->machines; i++)
		say_machine(&f->machine[i], r);
	for (unsigned i = 0; i < f->plan->owns; i++)
		say_own(f, i, r);
	say_nat(f, r);
	relays_judge(f, r);
	network_judge_tcp(f, r);
	judge_clocks(f, r);
	say_commits(f, r);
}
