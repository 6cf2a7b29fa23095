/* What the status takes from the servers' reports. */
#include "common/server/admin.h"
#include "hint-server/quorum/admin/private.h"

void hint_use_reports(struct hint *h, bool (*find)(void *ctx, server_id_t id, struct hint_report *out),
                      void *ctx)
{
	h->admin = (struct admin_state){find, ctx};
}

static void add_reported(json_t *server, const struct hint_report *r)
{
	const struct report_details *d = r->details;

	admin_put(server, "up_seconds", (uint64_t)r->figures->up_ms / 1000);
	admin_put_text(server, "site_configured", r->figures->site);
	if (d->unreached_hint)
		(void)json_object_set_new(server, "unreached_hints",
		                          json_pack("[I]", (json_int_t)d->unreached_hint));
	(void)json_object_set_new(server, "keeper",
	                          json_pack("{s:I, s:I, s:b}", "crashes", (json_int_t)d->crashes,
	                                    "crashed_ms_ago", (json_int_t)d->crashed_ms_ago, "runs_previous",
	                                    d->runs_previous));
}

/* Reports are not relayed. So if only heartbeats arrive, it is this server that the sender cannot reach. */
static void add_relayed(const struct hint *h, json_t *server, const struct sess *sess)
{
	admin_put(server, "up_seconds", (uint64_t)((hint_now(h) - sess->since) / NSEC_SEC));
	(void)json_object_set_new(server, "unreached_hints", json_pack("[I]", (json_int_t)h->config.server));
}

void reports_add(const struct hint *h, json_t *servers)
{
	struct hint_report r;
	json_t *server;
	size_t i;

	json_array_foreach(servers, i, server) {
		const server_id_t id = (server_id_t)json_integer_value(json_object_get(server, "id"));
		const struct sess *sess = sessions_of_server(h, id);

		if (report_of(h, id, &r) && r.recent)
			add_reported(server, &r);
		else if (sess && evidence_alive(h, sess) && !relay_direct(h, id))
			add_relayed(h, server, sess);
	}
}
