/* What the status takes from the servers' reports. */
#include "hint-server/admin/private.h"

void hint_use_reports(struct hint *h, bool (*find)(void *ctx, server_id_t id, struct hint_report *out),
                      void *ctx)
{
	h->admin = (struct admin_state){find, ctx};
}

static void add_reported(struct cluster_status *status, struct status_server *s, const struct hint_report *r)
{
	const struct report_details *d = r->details;

	FIELD_SET(s, up_seconds, (uint64_t)r->figures->up_ms / 1000);
	STATUS_SET_TEXT(status, s, site_configured, r->figures->site);
	if (d->unreached_hint)
		numbers_append(status->arena, &s->unreached_hints, d->unreached_hint);
	s->keeper.crashes = d->crashes;
	s->keeper.crashed_ms_ago = (uint64_t)d->crashed_ms_ago;
	s->keeper.runs_previous = d->runs_previous;
}

/* Reports are not relayed. So if only heartbeats arrive, it is this server that the sender cannot reach. */
static void add_relayed(const struct hint *h, struct cluster_status *status, struct status_server *s,
                        const struct sess *sess)
{
	FIELD_SET(s, up_seconds, (uint64_t)((hint_now(h) - sess->since) / NSEC_SEC));
	numbers_append(status->arena, &s->unreached_hints, h->config.server);
}

void reports_add(const struct hint *h, struct cluster_status *status)
{
	struct hint_report r;

	FOR_EACH_IN(s, &status->servers) {
		const struct sess *sess = sessions_of_server(h, s->id);

		if (report_of(h, s->id, &r) && r.recent)
			add_reported(status, s, &r);
		else if (sess && evidence_alive(h, sess) && !relay_direct(h, s->id))
			add_relayed(h, status, s, sess);
	}
}
