/* This end of `distcloud check --network`.
 *
 *   probe      {"want": bytes}           -> {"wall_us", "packets", "lost", "packet_bytes", "pad",
 *                                            "congestion", "send_buffer", "receive_buffer"}
 *   reach      {"ticket", "addr", "say"} -> {"done", "errno"}: connects to that port
 *   sync-time  {"ticket"}                -> {"done", "errno", "sync_us"}: of its own disk
 *
 * The last two block, so they run in a thread. The command repeats its question, with the same ticket, until it
 * is done. */
#include "common/server/server_uv.h"

#include "common/base/blocking.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/net/reach_sys.h"
#include "common/server/sync_time_sys.h"
#include "common/wire/level.h"

#include <stdio.h>

#define PAD_BYTES_MAX (64u << 10)
#define JOBS_MAX 64

struct job {
	char target[CONFIG_PATH_MAX], from[ADDR_TEXT_MAX];
	uint64_t say;
	int rc;
	struct sync_time sync;
};

struct server_probes {
	struct slot {
		uint64_t ticket;
		struct blocking *job;
	} slot[JOBS_MAX];
	unsigned next; /* the oldest */
};

struct question {
	struct server *server;
	server_id_t via;
};

static uint64_t number(const json_t *args, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(args, key));
}

static json_t *run_probe(void *ctx, const json_t *args, enum status *status UNUSED)
{
	const struct question *q = ctx;
	const size_t want = (size_t)MIN(number(args, "want"), (uint64_t)PAD_BYTES_MAX);
	char *pad = memset(mem_new(want + 1), '.', want);
	json_t *o = json_object();
	struct tcp_settings tcp;
	struct reach_path path;

	tcp_get_settings(&tcp);
	net_get_path(q->server->net, q->via, &path);
	admin_put(o, "wall_us", clock_wall() / 1000);
	admin_put(o, "packets", path.packets);
	admin_put(o, "lost", path.lost);
	admin_put(o, "packet_bytes", path.packet_bytes);
	admin_put_text(o, "congestion", path.congestion);
	admin_put(o, "send_buffer", tcp.send_bytes);
	admin_put(o, "receive_buffer", tcp.receive_bytes);
	admin_put_text(o, "pad", pad);
	mem_free(pad);
	return o;
}

/* --- what blocks --- */

/* NULL: too many are running. */
static struct slot *slot_of(struct server_probes *p, uint64_t ticket)
{
	for (unsigned i = 0; i < JOBS_MAX; i++)
		if (p->slot[i].job && p->slot[i].ticket == ticket)
			return &p->slot[i];
	for (unsigned i = 0; i < JOBS_MAX; i++) {
		struct slot *slot = &p->slot[p->next++ % JOBS_MAX];

		if (slot->job && !blocking_result(slot->job))
			continue;
		blocking_free(slot->job);
		*slot = (struct slot){.ticket = ticket};
		return slot;
	}
	return NULL;
}

static json_t *poll_job(struct server *s, const json_t *args, void (*run)(void *job), const struct job *job,
                        enum status *status)
{
	const struct job *done;
	struct slot *slot;
	json_t *o;

	if (!s->probes)
		s->probes = mem_new(sizeof(*s->probes));
	slot = slot_of(s->probes, number(args, "ticket"));
	if (slot && !slot->job)
		slot->job = blocking_start(run, job, sizeof(*job));
	if (!slot || !slot->job)
		return admin_refuse(status, STATUS_BUSY, "too many checks are under way: try again later");
	done = blocking_result(slot->job);
	o = json_object();
	admin_put_bool(o, "done", done != NULL);
	if (done) {
		admin_put(o, "errno", (uint64_t)-done->rc);
		admin_put(o, "sync_us", (uint64_t)done->sync.median / 1000);
	}
	return o;
}

static void connect_in_thread(void *data)
{
	struct job *job = data;

	job->rc = reach_connect(job->target, job->from, job->say);
}

static json_t *run_reach(void *ctx, const json_t *args, enum status *status)
{
	struct server *s = ((struct question *)ctx)->server;
	const char *addr = json_string_value(json_object_get(args, "addr"));
	struct job job = {.say = json_is_true(json_object_get(args, "say")) ? number(args, "ticket") : 0};
	uint16_t port;

	if (!addr || strlen(addr) >= ADDR_TEXT_MAX ||
	    config_split_address(s->config.listen, job.from, sizeof(job.from), &port) < 0)
		return admin_refuse(status, STATUS_INVALID, "say {\"ticket\", \"addr\", \"say\"}");
	snprintf(job.target, sizeof(job.target), "%s", addr);
	return poll_job(s, args, connect_in_thread, &job, status);
}

static void sync_in_thread(void *data)
{
	struct job *job = data;

	job->rc = sync_time_measure(job->target, &job->sync);
}

static json_t *run_sync_time(void *ctx, const json_t *args, enum status *status)
{
	struct server *s = ((struct question *)ctx)->server;
	struct job job = {0};

	memcpy(job.target, s->config.directory, sizeof(job.target));
	return poll_job(s, args, sync_in_thread, &job, status);
}

/* --- for the server --- */

char *server_probe_answer(struct server *s, const struct msg *m, struct msg *reply)
{
	static const struct admin_handler verbs[] = {
		UNTYPED_HANDLER("probe", run_probe, LEVEL_PROBES),
		UNTYPED_HANDLER("reach", run_reach, LEVEL_PROBES),
		UNTYPED_HANDLER("sync-time", run_sync_time, LEVEL_PROBES),
	};
	struct question q = {s, m->via};

	if (m->dst != s->config.id || !admin_find(verbs, ARRAY_LEN(verbs), m->admin.verb))
		return NULL;
	return admin_answer(verbs, ARRAY_LEN(verbs), &q, s->env.levels.cluster, m, reply);
}

void server_probes_close(struct server *s)
{
	for (unsigned i = 0; s->probes && i < JOBS_MAX; i++)
		blocking_free(s->probes->slot[i].job);
	mem_free(s->probes);
}
