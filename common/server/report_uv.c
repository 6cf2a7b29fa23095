/* The part of a server's report that all kinds have: process, event loop, connections, session. */
#include "common/server/server_uv.h"

#include <stdio.h>

#include "common/base/clock.h"
#include "common/base/program.h"
#include "common/base/text.h"

#define LAST_REPORT_WITHIN (20 * NSEC_MSEC) /* peers notice the failure that much later */

static void fill_process(struct figures *f)
{
	uv_rusage_t usage;
	size_t resident;

	if (uv_resident_set_memory(&resident) == 0)
		f->memory_bytes = resident;
	if (uv_getrusage(&usage) == 0)
		f->cpu_ns = (uint64_t)((usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * NSEC_SEC +
		                       (usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) * 1000);
}

static void fill_details(const struct server *s, struct report_details *d)
{
	char host[UV_MAXHOSTNAMESIZE];
	size_t len = sizeof(host);

	if (uv_os_gethostname(host, &len) == 0)
		text_escape(d->host, sizeof(d->host), host);
	if (s->env.levels.cluster >= LEVEL_HOSTS)
		snprintf(d->machine, sizeof(d->machine), "%s", s->config.machine);
	FOR_EACH_HINT(&s->hints.list, e)
		if (!d->unreached_hint && e->id != s->config.id && !net_is_up(s->net, e->id))
			d->unreached_hint = e->id;
	if (s->failed_disk && s->env.levels.cluster >= LEVEL_FAILED_DISK)
		report_path(d->failed_disk, s->failed_disk, 0);
	server_keys_report(s, &d->keys);
}

static void fill_server(void *ctx, struct server_report *r)
{
	struct server *s = ctx;
	struct figures *f = &r->figures;
	struct net_stats net;

	if (s->config.own_site)
		text_escape(f->site, sizeof(f->site), config_site_name(&s->config, s->config.own_site));
	snprintf(f->version, sizeof(f->version), "%s", this_release.version);
	f->kind = s->config.kind;
	f->boot = s->boot + (uint64_t)s->started; /* a successor has the same boot, and new counters */
	f->loop = s->loop_stats.busy;
	f->fenced = s->fencings > 0 && !s->session_was_valid;
	f->fencings = s->fencings;
	fill_process(f);
	fill_details(s, &r->details);
	net_get_stats(s->net, &net);
	f->sent_bytes = net.bytes_out;
	f->received_bytes = net.bytes_in;
	f->compression_before = net.compression.before;
	f->compression_after = net.compression.after;
	f->compression_declined = net.compression.declined;
	f->vouchers_refused = s->env.levels.cluster >= LEVEL_RELAYS ? net.vouchers_refused : 0;
	r->links = net_get_links(s->net, r->link, REPORT_LINKS_MAX);
	if (s->ops->report)
		s->ops->report(s, r);
}

static bool fill_host(void *ctx, unsigned index, struct host_report *r)
{
	struct server *s = ctx;

	return s->ops->report_host(s, index, r);
}

static void to_self(void *ctx, const struct msg *m)
{
	struct server *s = ctx;

	s->ops->recv(s, m);
}

void server_report_init(struct server *s)
{
	static const struct reporter_ops with_hosts = {fill_server, fill_host, to_self};
	static const struct reporter_ops without = {fill_server, NULL, to_self};

	s->reporter = (struct reporter){.env = &s->env, .ops = s->ops->report_host ? &with_hosts : &without,
	                                .ctx = s, .self = s->config.id, .started = s->started};
}

void server_report_failed_disk(struct server *s, const char *directory)
{
	if (!s->net || s->env.levels.cluster < LEVEL_FAILED_DISK)
		return;
	s->failed_disk = directory;
	s->reporter.due = 0;
	reporter_tick(&s->reporter, clock_boottime());
	s->net_stops_at = clock_boottime() + LAST_REPORT_WITHIN;
}

nsec_t server_report_tick(struct server *s, nsec_t now)
{
	bool valid;

	if (s->net_stops_at && s->net_stopping) {
		if (now < s->net_stops_at)
			return s->net_stops_at;
		s->net_stops_at = 0;
		server_stop_net(s, s->net_gone);
	}
	if (!s->net || s->stopping)
		return NSEC_NEVER;
	valid = s->session && session_valid_until(s->session) > now;
	s->fencings += s->session_was_valid && !valid;
	s->session_was_valid = valid;
	return reporter_tick(&s->reporter, now);
}
