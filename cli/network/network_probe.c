/* check --network asks other machines, over connections like those between servers (common/server/probe_uv.c).
 * So it needs no other port, and meets the same firewalls and tunnels.
 *
 * Most questions travel in small packets: these pass every tunnel, and few bytes give many samples of loss.
 * Loss is what TCP had to send again. One question at a time is too little to fill a link. */
#include "cli/network/network_private.h"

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
	if (l)
		ask_free(l->ask);
	mem_free(l);
}

/* Takes over `args`. NULL: no answer, or a refusal. */
static json_t *line_ask(struct line *l, const char *verb, json_t *args, nsec_t timeout)
{
	json_t *reply = NULL;
	const int rc = l ? ask(l->ask, l->id, l->addr, l->id, verb, args, timeout, &reply) : -ENOMEM;

	json_decref(args);
	if (rc == 0)
		return reply;
	json_decref(reply);
	return NULL;
}

/* That many bytes go each way. */
static json_t *echo(struct line *l, unsigned bytes, nsec_t timeout)
{
	char *pad = memset(mem_new(bytes + 1), '.', bytes);
	json_t *args = json_pack("{s:i, s:s}", "want", (int)bytes, "pad", pad);

	mem_free(pad);
	return line_ask(l, "probe", args, timeout);
}

/* --- one server --- */

bool probe_runs_here(const struct network_plan *p, const struct network_server *own)
{
	struct line *l = line_open(p, own->id, own->listen, SMALL_SEGMENT);
	json_t *reply = NULL;
	const int rc = l ? ask(l->ask, l->id, l->addr, l->id, "stats", NULL, ANSWER_WITHIN, &reply) : -ENOMEM;
	/* It may have no certificate yet, or this command none. */
	const bool runs = rc == 0 || (rc == -EPERM && ask_reason(l->ask) == HELLO_NO_UNCERTIFIED);

	json_decref(reply);
	line_close(l);
	return runs;
}

void probe_server(void *other_found)
{
	struct other_found *o = other_found;
	const struct network_server *s = o->server;
	json_t *reply = NULL;
	struct line *l;

	o->ask_rc = NOT_TRIED;
	o->connect_rc = reach_connect(s->addr, o->plan->from, 0);
	if (o->connect_rc < 0)
		return;
	l = line_open(o->plan, s->id, s->addr, SMALL_SEGMENT);
	o->ask_rc = l ? ask(l->ask, s->id, s->addr, s->id, "probe", NULL, ANSWER_WITHIN, &reply) : -ENOMEM;
	if (o->ask_rc == -EPERM)
		snprintf(o->why, sizeof(o->why), "%s", ask_why(l->ask));
	json_decref(reply);
	line_close(l);
}

/* --- round trip, clock and loss --- */

/* The quickest answer says most about the clock. */
static bool measure_times(struct machine_found *m, struct line *l)
{
	nsec_t took[ROUND_TRIPS], quickest = NSEC_NEVER;

	for (int i = -1; i < ROUND_TRIPS; i++) { /* the first one waits for the connection */
		const nsec_t began = clock_boottime();
		json_t *reply = echo(l, 0, ANSWER_WITHIN);
		const nsec_t rtt = clock_boottime() - began;
		const uint64_t wall = clock_wall() - (uint64_t)rtt / 2;

		if (!reply)
			return false;
		if (rtt < quickest)
			m->clock_ahead = (nsec_t)(ctl_number(reply, "wall_us") * 1000 - wall);
		quickest = MIN(quickest, rtt);
		took[MAX(i, 0)] = rtt;
		json_decref(reply);
	}
	m->rtt = sync_time_median(took, ROUND_TRIPS);
	return true;
}

static void measure_loss(struct machine_found *m, struct line *l, struct reach_path *path)
{
	const nsec_t end = clock_boottime() + LOSS_FOR;

	for (bool last = false; !last;) {
		json_t *reply;

		/* An answer has the counts of those before it. */
		last = m->packets[0] >= LOSS_PACKETS || clock_boottime() >= end;
		reply = echo(l, last ? 0 : LOSS_PAD_BYTES, ANSWER_WITHIN);
		if (!reply)
			return;
		ask_get_path(l->ask, l->id, path);
		m->packets[0] = path->packets;
		m->lost[0] = path->lost;
		m->packets[1] = ctl_number(reply, "packets");
		m->lost[1] = ctl_number(reply, "lost");
		m->tcp.send_bytes = ctl_number(reply, "send_buffer");
		m->tcp.receive_bytes = ctl_number(reply, "receive_buffer");
		if (json_is_string(json_object_get(reply, "congestion")))
			snprintf(m->tcp.congestion, TCP_NAME_BYTES, "%s", ctl_text(reply, "congestion"));
		json_decref(reply);
	}
}

/* --- the MTU --- */

/* Fills packets of up to `mtu` bytes both ways, on a new connection. Returns how large TCP has made them in the
 * end, which is less if a router has told it so; 0 if they do not arrive. */
static unsigned try_mtu(const struct machine_found *m, unsigned mtu, unsigned header_bytes, nsec_t patience)
{
	struct line *l = line_open(m->all->plan, m->asked->id, m->asked->addr, mtu - header_bytes);
	json_t *full = echo(l, 2 * mtu, patience + 8 * m->rtt);
	json_t *after = full ? echo(l, 0, ANSWER_WITHIN) : NULL;
	struct reach_path path = {0};

	if (after)
		ask_get_path(l->ask, l->id, &path);
	mtu = MIN(path.packet_bytes, (unsigned)ctl_number(after, "packet_bytes"));
	json_decref(full);
	json_decref(after);
	line_close(l);
	return mtu;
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

static json_t *job_of(const struct machine_found *m, unsigned i)
{
	const struct own_found *own = &m->all->own[i];

	if (own->fd < 0 && !own->runs)
		return NULL;
	return json_pack("{s:I, s:s, s:b}", "ticket", (json_int_t)(m->ticket + 1 + i), "addr",
	                 m->all->plan->own[i].addr, "say", own->fd >= 0);
}

/* Takes over `args`. False: ask again. *rc and *sync are set once it is done. */
static bool poll_job(struct line *l, const char *verb, json_t *args, int *rc, nsec_t *sync)
{
	json_t *reply = args ? line_ask(l, verb, args, ANSWER_WITHIN) : NULL;
	const bool done = json_is_true(json_object_get(reply, "done")), over = done || !reply;

	if (done)
		*rc = -(int)(ctl_number(reply, "errno") & 0xfff);
	if (done && sync && *rc == 0)
		*sync = MAX((nsec_t)(ctl_number(reply, "sync_us") & UINT32_MAX) * 1000, 1);
	json_decref(reply);
	return over;
}

static void run_jobs(struct machine_found *m, struct line *l)
{
	const nsec_t end = clock_boottime() + JOB_WITHIN;
	bool over[CONFIG_HERE_MAX] = {0}, synced = m->asked->kind != SERVER_CORE, all = false;
	int rc;

	while (!all && clock_boottime() < end) {
		synced = synced || poll_job(l, "sync-time", json_pack("{s:I}", "ticket", (json_int_t)m->ticket),
		                            &rc, &m->sync);
		all = synced;
		for (unsigned i = 0; i < m->all->plan->owns; i++) {
			over[i] = over[i] || poll_job(l, "reach", job_of(m, i), &m->reach_rc[i], NULL);
			all &= over[i];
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
