/* This end of `distcloud check --network`. What blocks runs in a thread. */
#include "common/server/server_uv.h"

#include "common/admin/verbs/probe.h"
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

static bool run_probe(struct admin_call *call, const struct probe_request *in, struct probe_reply *out)
{
	const struct question *q = call->ctx;
	const size_t want = (size_t)MIN(in->want, (uint64_t)PAD_BYTES_MAX);
	struct tcp_settings tcp;
	struct reach_path path;

	tcp_get_settings(&tcp);
	net_get_path(q->server->net, q->via, &path);
	*out = (struct probe_reply){
		.wall_us = clock_wall() / 1000, .packets = path.packets, .lost = path.lost,
		.packet_bytes = path.packet_bytes, .congestion = arena_text(call->arena, path.congestion),
		.send_buffer = tcp.send_bytes, .receive_buffer = tcp.receive_bytes,
		.pad = memset(arena_alloc(call->arena, want + 1), '.', want),
	};
	return true;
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

static bool poll_job(struct admin_call *call, uint64_t ticket, void (*run)(void *job), const struct job *job,
                     struct probe_result *out)
{
	struct server *s = ((struct question *)call->ctx)->server;
	const struct job *done;
	struct slot *slot;

	if (!s->probes)
		s->probes = mem_new(sizeof(*s->probes));
	slot = slot_of(s->probes, ticket);
	if (slot && !slot->job)
		slot->job = blocking_start(run, job, sizeof(*job));
	if (!slot || !slot->job)
		return admin_reject(call, STATUS_BUSY, "too many checks are under way: try again later");
	done = blocking_result(slot->job);
	out->done = done != NULL;
	if (done) {
		FIELD_SET(out, error, (uint64_t)-done->rc);
		FIELD_SET(out, sync_us, (uint64_t)done->sync.median / 1000);
	}
	return true;
}

static void connect_in_thread(void *data)
{
	struct job *job = data;

	job->rc = reach_connect(job->target, job->from, job->say);
}

static bool run_reach(struct admin_call *call, const struct probe_job *in, struct probe_result *out)
{
	struct server *s = ((struct question *)call->ctx)->server;
	struct job job = {.say = in->say ? in->ticket : 0};
	uint16_t port;

	if (!in->has.addr || strlen(in->addr) >= ADDR_TEXT_MAX ||
	    config_split_address(s->config.listen, job.from, sizeof(job.from), &port) < 0)
		return admin_reject(call, STATUS_INVALID, "say {\"ticket\", \"addr\", \"say\"}");
	snprintf(job.target, sizeof(job.target), "%s", in->addr);
	return poll_job(call, in->ticket, connect_in_thread, &job, out);
}

static void sync_in_thread(void *data)
{
	struct job *job = data;

	job->rc = sync_time_measure(job->target, &job->sync);
}

static bool run_sync_time(struct admin_call *call, const struct probe_job *in, struct probe_result *out)
{
	struct server *s = ((struct question *)call->ctx)->server;
	struct job job = {0};

	memcpy(job.target, s->config.directory, sizeof(job.target));
	return poll_job(call, in->ticket, sync_in_thread, &job, out);
}

/* --- for the server --- */

char *server_probe_answer(struct server *s, const struct msg *m, struct msg *reply)
{
	static const struct admin_handler verbs[] = {
		ADMIN_HANDLER(probe, run_probe),
		ADMIN_HANDLER(reach, run_reach),
		ADMIN_HANDLER(sync_time, run_sync_time),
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
