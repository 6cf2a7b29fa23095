/* The cluster as one hint server sees it at one moment: a copy that shares nothing with the monitor, so another
 * thread may read it. All its text is printable UTF-8. Pure. */
#pragma once

#include "common/admin/verbs/overview.h"
#include "hint-server/monitor/journal.h"
#include "hint-server/monitor/projects.h"
#include "hint-server/monitor/summary.h"

#define VIEW_INCIDENTS_MAX 20
#define NO_SITE SITES_MAX

struct view_server {
	server_id_t id;
	unsigned kind, site;   /* an index of view.site, or NO_SITE */
	bool heard;            /* it reports to this hint server. Otherwise its figures are old, or zero */
	bool votes, lags, drained;
	int64_t clock_ms;      /* how far its clock is ahead of most others */
	struct io_sums rate;   /* of figures.io, in the last seconds */
	char machine[72];      /* as the status names it; "": unknown */
	struct disk_class class;
	struct figures figures;
};

struct view_link {             /* from the servers of one site to those of another */
	uint64_t rtt_ns;       /* the median of their connections; 0: there is none */
	uint64_t sent_bytes;   /* since this hint server started */
	uint64_t rate;
	uint64_t packets, lost; /* since this hint server started */
};

struct view_host {
	server_id_t server;
	unsigned site;
	struct host_report *report; /* ends after its last image; see host_report_bytes() */
};

struct view {
	server_id_t self;
	unsigned own_site;
	nsec_t made;
	int64_t wall_ms;
	enum view_state state;
	char sentence[1100];   /* all is well, or what is wrong and what to do */
	struct checks warnings; /* of the monitor itself; the leader's are in `summary` */
	bool waiting;          /* a program has been waiting for more than a second */
	bool led;              /* `summary` is up to date */
	struct summary summary;
	unsigned replicas_left; /* reachable ones of the block that is worst off, by where servers are down */
	uint64_t leader_changes;
	struct io_sums rate;   /* of all programs */
	unsigned sites, servers, hosts, incidents;
	char site[SITES_MAX][REPORT_SITE_BYTES];
	struct view_link *link; /* [from * sites + to] */
	struct view_server *server;
	struct view_host *host;
	struct project_rows projects;
	struct incident incident[VIEW_INCIDENTS_MAX]; /* the newest first */
};

static inline size_t host_report_bytes(const struct host_report *r)
{
	return offsetof(struct host_report, image) + r->images * sizeof(r->image[0]);
}

static inline const char *view_site(const struct view *v, unsigned site)
{
	return site < v->sites ? v->site[site] : "";
}

const char *view_kind(unsigned kind); /* "core" */
void view_free(struct view *v);

/* --- overview.c --- */
/* It has the `rows` busiest images, hypervisors and projects. Both copy their texts to the arena. */
struct overview view_overview(const struct view *v, unsigned rows, struct arena *a);
void incident_append(const struct incident *i, struct arena *a, struct incident_row_list *list);

/* --- narrow.c: for a member of that project --- */
void view_narrow(struct view *v, project_t project);
bool incident_narrow(struct incident *i, project_t project); /* false: it does not concern the project */
