/* What the status takes from the servers' reports. */
#include "hint-server/admin/private.h"

void hint_use_reports(struct hint *h, bool (*find)(void *ctx, server_id_t id, struct hint_report *out),
                      void *ctx)
{
	h->admin = (struct admin_state){find, ctx};
}

static void set_unreached(struct status_server *s, server_id_t hint)
{
	const struct server_ids one = {.n = 1, .at = {hint}};

	STATUS_SET(s, unreached_hints, one);
}

static void add_reported(struct cluster_status *status, struct status_server *s, const struct hint_report *r)
{
	const struct report_details *d = r->details;

	STATUS_SET(s, up_seconds, (uint64_t)r->figures->up_ms / 1000);
	STATUS_SET_TEXT(status, s, site_configured, r->figures->site);
	if (d->unreached_hint)
		set_unreached(s, d->unreached_hint);
	STATUS_SET(s, crashes, d->crashes);
	STATUS_SET(s, crashed_ms_ago, (uint64_t)d->crashed_ms_ago);
	STATUS_SET(s, runs_previous, d->runs_previous);
}

/* Reports are not relayed. So if only heartbeats arrive, it is this server that the sender cannot reach. */
static void add_relayed(const struct hint *h, struct status_server *s, const struct sess *sess)
{
	STATUS_SET(s, up_seconds, (uint64_t)((hint_now(h) - sess->since) / NSEC_SEC));
	set_unreached(s, h->config.server);
}

void reports_add(const struct hint *h, struct cluster_status *status)
{
	struct hint_report r;

	FOR_EACH_IN(s, &status->servers) {
		const struct sess *sess = sessions_of_server(h, s->id);

		if (report_of(h, s->id, &r) && r.recent)
			add_reported(status, s, &r);
		else if (sess && evidence_alive(h, sess) && !relay_direct(h, s->id))
			add_relayed(h, s, sess);
	}
}
