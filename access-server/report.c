/* The access server's part of its reports to the hint servers (common/stats/report.h). */
#include "access-server/access.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "access-server/machine_sys.h"
#include "access-server/volume/inspect_local.h"
#include "access-server/volume/meter.h"
#include "common/base/clock.h"

static void report_keeper(const struct keeper_word *w, struct report_details *d)
{
	d->crashes = w->crashes;
	d->crashed_ms_ago = w->crashed_at ? (clock_boottime() - w->crashed_at) / NSEC_MSEC : 0;
	d->runs_previous = w->flags & KEEPER_REFUSED;
}

void access_report(struct server *s, struct server_report *r)
{
	struct access *a = (struct access *)s;
	uint64_t group;

	vol_report(a->volume, r);
	r->figures.local_behind_ms = (uint64_t)DIV_UP(vol_behind(a->volume, &group), NSEC_MSEC);
	if (a->kept.socket >= 0)
		report_keeper(&a->kept.word, &r->details);
	r->details.stopped_well = a->stopped_well && s->env.levels.cluster >= LEVEL_STOPS;
	r->figures.project = s->config.project;
	if (s->env.levels.cluster >= LEVEL_LARGE_HOSTS) {
		r->details.saturation = saturation_report(&s->loop_stats.saturation);
		r->details.groups = vol_written_groups(a->volume, r->details.group, REPORT_GROUPS_MAX);
	}
	if (s->env.levels.cluster >= LEVEL_GUEST_RISKS)
		machine_guest_risk(r->details.guest_risk);
	FOR_EACH_FRONT(a, f, report_server)
		f->row->report_server(f->self, r);
}

bool access_report_host(struct server *s, unsigned index, struct host_report *r)
{
	struct access *a = (struct access *)s;
	struct in6_addr ip;

	if (!vol_report_host(a->volume, index, r))
		return false;
	memcpy(&ip, r->client, sizeof(ip));
	r->alive = !r->nfs || IN6_IS_ADDR_UNSPECIFIED(&ip);
	FOR_EACH_FRONT(a, f, has_client)
		r->alive = r->alive || f->row->has_client(f->self, r->client);
	FOR_EACH_FRONT(a, f, report_machine)
		if (!r->nfs)
			f->row->report_machine(f->self, r);
	if (!r->nfs)
		machine_report(r);
	else if (IN6_IS_ADDR_UNSPECIFIED(&ip))
		snprintf(r->name, sizeof(r->name), "other clients");
	else if (IN6_IS_ADDR_V4MAPPED(&ip))
		(void)inet_ntop(AF_INET, r->client + 12, r->name, sizeof(r->name));
	else
		(void)inet_ntop(AF_INET6, r->client, r->name, sizeof(r->name));
	return true;
}
