/* check --network asks other machines, over connections like those between servers (common/server/probe_uv.c).
 * So it needs no other port, and meets the same firewalls and tunnels.
 *
 * Most questions travel in small packets: these pass every tunnel, and few bytes give many samples of loss.
 * Loss is what TCP had to send again. One question at a time is too little to fill a link. */
#include "cli/network/network_private.h"

#include "cli/rpc/call.h"
#include "common/admin/verbs/probe.h"
#include "common/admin/verbs/stats.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/net/reach_sys.h"

#include <stdio.h>

#define ANSWER_WITHIN (4 * NSEC_SEC)
#define ROUND_TRIPS 9
#define LOSS_PAD_BYTES (8u << 10)
#define LOSS_PACKETS 1000
#define LOSS_FOR (2 * NSEC_SEC)
#define MTU_LEAST 576u
#define MTU_USUAL_LEAST 1280u
#define MTU_MOST 9000u
#define JOB_WITHIN (30 * NSEC_SEC) /* a resolver may hang, and a name may have several addresses */
#define POLL_EVERY (20 * NSEC_MSEC)

struct line {
	struct ask *ask;
	struct keyring keys; /* a copy, since a server may send a newer trust */
	server_id_t id;
	const char *addr;
	struct arena arena; /* for replies, since ctl_arena() belongs to the main thread */
};

/* NULL if the system gives no event loop. */
static struct line *line_open(const struct network_plan *p, server_id_t id, const char *addr,
                              unsigned segment_bytes)
{
	struct line *l = mem_new(sizeof(*l));

	if (ask_new(&l->ask, p->cluster, p->config_path, p->from[0] ? p->from : NULL) < 0) {
		mem_free(l);
		return NULL;
	}
	l->id = id;
	l->addr = addr;
	if (p->keys) {
		l->keys = *p->keys;
		ask_use_keys(l->ask, &l->keys, NULL);
	}
	ask_limit_segments(l->ask, segment_bytes);
	ask_connect(l->ask, id, addr);
	return l;
}

static void line_close(struct line *l)
{
	if (!l)
		return;
	ask_free(l->ask);
	arena_free(&l->arena);
	mem_free(l);
}

/* Returns as ask(), or -EBADMSG. *out is set only with 0, and lasts until the line is closed. */
static int line_ask(struct line *l, const struct admin_verb *verb, const void *in, void *out, nsec_t timeout)
{
	LOCAL_ARENA(a);
	json_t *args = in ? arena_take_json(&a, schema_encode(verb->request(), in, true)) : NULL, *reply = NULL;
	const int rc = l ? ask(l->ask, l->id, l->addr, l->id, verb->name, args, timeout, &reply) : -ENOMEM;

	arena_take_json(&a, reply);
	return rc == 0 && !schema_decode(verb->reply(), &l->arena, reply, out) ? -EBADMSG : rc;
}

/* That many bytes go each way. */
static bool echo(struct line *l, unsigned bytes, nsec_t timeout, struct probe_reply *out)
{
	LOCAL_ARENA(a);
	const struct probe_request in = {.want = bytes, .pad = memset(arena_alloc(&a, bytes + 1), '.', bytes)};

	return line_ask(l, VERB_CALL(probe, &in, out), timeout) == 0;
}

/* --- one server --- */

bool probe_runs_here(const struct network_plan *p, const struct network_server *own)
{
	struct line *l = line_open(p, own->id, own->listen, SMALL_SEGMENT);
	struct server_stats reply;
	const int rc = line_ask(l, VERB_CALL(stats, NULL, &reply), ANSWER_WITHIN);
	/* It may have no certificate yet, or this command none. */
	const bool runs = rc == 0 || (rc == -EPERM && ask_reason(l->ask) == HELLO_NO_UNCERTIFIED);

	line_close(l);
	return runs;
}

void probe_server(void *other_found)
{
	struct other_found *o = other_found;
	const struct network_server *s = o->server;
	struct probe_reply reply;
	struct line *l;

	o->ask_rc = NOT_TRIED;
	o->connect_rc = reach_connect(s->addr, o->plan->from, 0);
	if (o->connect_rc < 0)
		return;
	l = line_open(o->plan, s->id, s->addr, SMALL_SEGMENT);
	o->ask_rc = line_ask(l, VERB_CALL(probe, NULL, &reply), ANSWER_WITHIN);
	if (o->ask_rc == -EPERM)
		snprintf(o->why, sizeof(o->why), "%s", ask_why(l->ask));
	line_close(l);
}

/* --- round trip, clock and loss --- */

/* The quickest answer says most about the clock. */
static bool measure_times(struct machine_found *m, struct line *l)
{
	nsec_t took[ROUND_TRIPS], quickest = NSEC_NEVER;
	struct probe_reply reply;

	for (int i = -1; i < ROUND_TRIPS; i++) { /* the first one waits for the connection */
		const nsec_t began = clock_boottime();
		const bool answered = echo(l, 0, ANSWER_WITHIN, &reply);
		const nsec_t rtt = clock_boottime() - began;
		const uint64_t wall = clock_wall() - (uint64_t)rtt / 2;

		if (!answered)
			return false;
		if (rtt < quickest)
			m->clock_ahead = (nsec_t)(reply.wall_us * 1000 - wall);
		quickest = MIN(quickest, rtt);
		took[MAX(i, 0)] = rtt;
	}
	m->rtt = sync_time_median(took, ROUND_TRIPS);
	return true;
}

static void measure_loss(struct machine_found *m, struct line *l, struct reach_path *path)
{
	const nsec_t end = clock_boottime() + LOSS_FOR;

	for (bool last = false; !last;) {
		struct probe_reply reply;

		/* An answer has the counts of those before it. */
		last = m->packets[0] >= LOSS_PACKETS || clock_boottime() >= end;
		if (!echo(l, last ? 0 : LOSS_PAD_BYTES, ANSWER_WITHIN, &reply))
			return;
		ask_get_path(l->ask, l->id, path);
		m->packets[0] = path->packets;
		m->lost[0] = path->lost;
		m->packets[1] = reply.packets;
		m->lost[1] = reply.lost;
		m->tcp.send_bytes = reply.send_buffer;
		m->tcp.receive_bytes = reply.receive_buffer;
		if (reply.has.congestion)
			snprintf(m->tcp.congestion, TCP_NAME_BYTES, "%s", reply.congestion);
	}
}

/* --- the MTU --- */

/* Fills packets of up to `mtu` bytes both ways, on a new connection. Returns how large TCP has made them in the
 * end, which is less if a router has told it so; 0 if they do not arrive. */
static unsigned try_mtu(const struct machine_found *m, unsigned mtu, unsigned header_bytes, nsec_t patience)
{
	struct line *l = line_open(m->all->plan, m->asked->id, m->asked->addr, mtu - header_bytes);
	struct probe_reply reply = {0};
	struct reach_path path = {0};

	if (echo(l, 2 * mtu, patience + 8 * m->rtt, &reply) && echo(l, 0, ANSWER_WITHIN, &reply))
		ask_get_path(l->ask, l->id, &path);
	line_close(l);
	return MIN(path.packet_bytes, (unsigned)reply.packet_bytes);
}

static void measure_mtu(struct machine_found *m, const struct reach_path *path)
{
	const nsec_t patience = m->lost[0] || m->lost[1] ? 1500 * NSEC_MSEC : 400 * NSEC_MSEC;
	unsigned fails = MIN(path->route_mtu, MTU_MOST), passes = MTU_LEAST;

	if (fails <= MTU_LEAST)
		return;
	m->mtu = try_mtu(m, fails, path->header_bytes, patience);
	if (!m->mtu) /* a busy server is no black hole */
		m->mtu = try_mtu(m, fails, path->header_bytes, ANSWER_WITHIN / 2);
	if (m->mtu)
		return;
	for (unsigned mtu = MIN(MTU_USUAL_LEAST, fails - 2); fails - passes > 2;
	     mtu = (passes + fails) / 4 * 2) {
		if (mtu <= passes)
			break;
		if (try_mtu(m, mtu, path->header_bytes, patience))
			m->mtu = passes = mtu;
		else
			fails = mtu;
	}
	m->black_hole = m->mtu != 0;
}

/* --- what the other machine does --- */

/* These three return false if they have to be called again. */
static bool poll_reach(struct machine_found *m, struct line *l, unsigned i)
{
	const struct own_found *own = &m->all->own[i];
	struct probe_job job = {.ticket = m->ticket + 1 + i, .addr = m->all->plan->own[i].addr};
	struct probe_result result;

	FIELD_SET(&job, say, own->fd >= 0);
	if ((own->fd < 0 && !own->runs) || line_ask(l, VERB_CALL(reach, &job, &result), ANSWER_WITHIN) != 0)
		return true;
	if (result.done)
		m->reach_rc[i] = -(int)(result.error & 0xfff);
	return result.done;
}

static bool poll_target(struct machine_found *m, struct line *l, unsigned i)
{
	const struct probe_job job = {.ticket = m->ticket + 1 + CONFIG_HERE_MAX + i,
	                              .addr = m->target[i].server->addr};
	struct probe_result result;

	if (line_ask(l, VERB_CALL(reach, &job, &result), ANSWER_WITHIN) != 0)
		return true;
	if (result.done)
		m->target[i].rc = -(int)(result.error & 0xfff);
	return result.done;
}

static bool poll_sync_time(struct machine_found *m, struct line *l)
{
	const struct probe_job job = {.ticket = m->ticket};
	struct probe_result result;

	if (line_ask(l, VERB_CALL(sync_time, &job, &result), ANSWER_WITHIN) != 0)
		return true;
	if (result.done && result.error == 0)
		m->sync = MAX((nsec_t)(result.sync_us & UINT32_MAX) * 1000, 1);
	return result.done;
}

static void run_jobs(struct machine_found *m, struct line *l)
{
	const nsec_t end = clock_boottime() + JOB_WITHIN;
	bool over[CONFIG_HERE_MAX] = {0}, synced = m->asked->kind != SERVER_CORE, all = false;
	bool dialed[RELAY_TARGETS_MAX] = {0};

	while (!all && clock_boottime() < end) {
		synced = synced || poll_sync_time(m, l);
		all = synced;
		for (unsigned i = 0; i < m->all->plan->owns; i++) {
			over[i] = over[i] || poll_reach(m, l, i);
			all &= over[i];
		}
		for (unsigned i = 0; i < m->targets; i++) {
			dialed[i] = dialed[i] || poll_target(m, l, i);
			all &= dialed[i];
		}
		ask_pause(l->ask, POLL_EVERY);
	}
}

void probe_machine(void *machine_found)
{
	struct machine_found *m = machine_found;
	struct line *l = line_open(m->all->plan, m->asked->id, m->asked->addr, SMALL_SEGMENT);
	struct reach_path path = {0};

	m->measured = measure_times(m, l);
	if (m->measured) {
		measure_loss(m, l, &path);
		m->least_rtt = path.least_rtt ? path.least_rtt : m->rtt;
		run_jobs(m, l);
	}
	line_close(l);
	measure_mtu(m, &path);
}
