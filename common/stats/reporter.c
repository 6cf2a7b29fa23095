#include "common/stats/reporter.h"

#include "common/base/mem.h"

/* Reports are never queued, so they have to stay small beside heartbeats on a slow link. With many busy NFS
 * clients each is reported less often. */
#define HOST_BYTES_PER_ROUND 8192
/* A new process is not connected to all yet. Its first report tells when its restart was over. */
#define FIRST_AGAIN_AFTER (100 * NSEC_MSEC)

bool reporter_send(const struct reporter *r, enum report_what what, struct coder *c)
{
	bool all = true;
	struct msg m = {.type = MSG_TYPE_report, .src = r->self, .report = {(uint8_t)what, coder_bytes(c)}};

	for (unsigned i = 0; i < r->hints; i++) {
		m.dst = r->hint[i];
		if (m.dst == r->self)
			r->ops->to_self(r->ctx, &m);
		else
			all &= r->env->send(r->env, &m) == 0;
	}
	mem_free(c->out);
	return all;
}

static bool send_server(const struct reporter *r, nsec_t now)
{
	struct server_report *report = mem_new(sizeof(*report));
	struct coder c = coder_writer();

	r->ops->server(r->ctx, report);
	report->figures.up_ms = (now - r->started) / NSEC_MSEC;
	report->figures.wall_ms = (int64_t)(r->env->wall(r->env) / NSEC_MSEC);
	report->detailed = r->env->levels.cluster >= LEVEL_PROBLEMS;
	code_server_report(&c, report);
	mem_free(report);
	return reporter_send(r, REPORT_SERVER, &c);
}

static void send_hosts(struct reporter *r)
{
	struct host_report *report;

	r->host_bytes = MIN(r->host_bytes + HOST_BYTES_PER_ROUND, 2 * HOST_BYTES_PER_ROUND);
	if (r->next_host == 0 && r->rounds % 2)
		return;
	report = mem_new(sizeof(*report));
	while (r->host_bytes > 0) {
		struct coder c = coder_writer();

		if (!r->ops->host(r->ctx, r->next_host++, report)) {
			r->next_host = 0;
			break;
		}
		code_host_report(&c, report);
		r->host_bytes -= (int64_t)c.len;
		reporter_send(r, REPORT_HOST, &c);
		memset(report, 0, sizeof(*report));
	}
	mem_free(report);
}

nsec_t reporter_tick(struct reporter *r, nsec_t now)
{
	if (r->env->levels.cluster < LEVEL_REPORTS)
		return NSEC_NEVER;
	if (now < r->due)
		return r->due;
	r->due = now + REPORT_EVERY;
	if (!send_server(r, now) && now - r->started < REPORT_EVERY)
		return r->due = now + FIRST_AGAIN_AFTER;
	if (r->ops->host)
		send_hosts(r);
	r->rounds++;
	return r->due;
}
