/* A machine without a certificate asks hint servers, with one connection for each question. */
#include "cli/setup/setup.h"

#include "common/base/clock.h"
#include "common/net/net.h"
#include "common/wire/senders.h"

#include <arpa/inet.h>
#include <stdio.h>

#define ANSWER_WITHIN_MS 3000
#define PAUSE_MS 150 /* within the limit of common/net/knocks.h */

struct question {
	uv_timer_t timer;
	bool over, answered;
	struct join_answer answer;
	char refused[256];
};

static void on_recv(void *ctx, const struct msg *m)
{
	struct question *q = ctx;

	if (!q->answered)
		FROM_JSON_TEXT(join_answer, ctl_arena(), m->join_reply.bytes.p, m->join_reply.bytes.len,
		               &q->answer);
	q->answered = q->answer.decoded_from != NULL;
	q->over = true;
}

static void on_refused(void *ctx, server_id_t peer UNUSED, enum hello_no_reason reason UNUSED, const char *why)
{
	struct question *q = ctx;

	snprintf(q->refused, sizeof(q->refused), "%s", why);
	q->over = true;
}

static void on_timer(uv_timer_t *timer)
{
	container_of(timer, struct question, timer)->over = true;
}

static void on_stopped(void *ctx UNUSED)
{
}

/* `own` is an IP address or NULL, and `addr` has a port. */
static bool families_differ(const char *own, const char *addr)
{
	char host[TOKEN_ADDR_BYTES];
	struct in6_addr ip;
	uint16_t port;

	return own && config_split_address(addr, host, sizeof(host), &port) == 0 &&
	       inet_pton(strchr(own, ':') ? AF_INET : AF_INET6, host, &ip) == 1;
}

static void ask_once(const struct net_config *config, const char *addr, struct question *q)
{
	static const struct net_ops ops = {.recv = on_recv, .refused = on_refused};
	struct net *net;
	uv_loop_t loop;

	*q = (struct question){.refused = "no answer: it does not run, or a firewall blocks that TCP port"};
	if (families_differ(config->bind_addr, addr)) {
		snprintf(q->refused, sizeof(q->refused),
		         "%s cannot reach it: give --address an IPv%c address of this machine",
		         config->bind_addr, addr[0] == '[' ? '6' : '4');
		return;
	}
	if (uv_loop_init(&loop) < 0)
		return;
	if (net_new(&net, &loop, config, &ops, q) == 0) {
		uv_timer_init(&loop, &q->timer);
		uv_timer_start(&q->timer, on_timer, ANSWER_WITHIN_MS, 0);
		net_connect(net, 1, addr); /* any id: a stranger takes every hint server of the CA */
		while (!q->over)
			uv_run(&loop, UV_RUN_ONCE);
		net_stop(net, on_stopped);
		uv_close((uv_handle_t *)&q->timer, NULL);
		uv_run(&loop, UV_RUN_DEFAULT);
	}
	uv_loop_close(&loop);
}

/* Those of the token, and the leader that one of them has named. */
struct round {
	unsigned n;
	struct {
		char addr[TOKEN_ADDR_BYTES];
		char outcome[256];
	} hint[TOKEN_HINTS_MAX + 1];
};

/* Returns whom to ask next. */
static unsigned follow(struct round *r, const struct token *t, unsigned i, const struct question *q)
{
	const char *leader = q->answered ? q->answer.ask : "";

	snprintf(r->hint[i].outcome, sizeof(r->hint[i].outcome), "%s",
	         q->answered ? "it runs, but no leader has decided; see distcloud status there" : q->refused);
	if (!*leader)
		return (i + 1) % r->n;
	for (unsigned k = 0; k < t->hints; k++)
		if (strcmp(r->hint[k].addr, leader) == 0)
			return k;
	r->n = t->hints + 1;
	snprintf(r->hint[t->hints].addr, TOKEN_ADDR_BYTES, "%s", leader);
	return t->hints;
}

static void say_nobody(const struct round *r)
{
	fail("the cluster has not let this machine in; repeat this command once that is repaired:");
	for (unsigned i = 0; i < r->n; i++)
		if (r->hint[i].outcome[0])
			fprintf(stderr, "  hint server at %s: %s\n", ctl_shown(r->hint[i].addr),
			        ctl_shown(r->hint[i].outcome));
}

bool stranger_ask(const struct token *t, const struct tls_key *key, const char *address, nsec_t timeout,
                  struct join_answer *out)
{
	uint8_t request[JOIN_REQUEST_BYTES_MAX];
	struct net_config config = {.server = ADMIN_ID_FIRST, .kind = SERVER_ADMIN, .bind_addr = address,
	                            .quiet = true, .join_ca = t->ca};
	nsec_t end = clock_boottime() + timeout;
	char machine[TLS_MACHINE_BYTES];
	struct round r = {.n = t->hints};
	bool answered = false;
	struct question q;

	*out = (struct join_answer){0};
	keyring_machine(machine);
	config.join = (struct span){request, (uint32_t)join_request_encode(t, key->public, machine, request)};
	for (unsigned i = 0; i < t->hints; i++)
		memcpy(r.hint[i].addr, t->hint[i], TOKEN_ADDR_BYTES);
	for (unsigned i = 0, asked = 0; asked < t->hints || clock_boottime() < end; asked++) {
		ask_once(&config, r.hint[i].addr, &q);
		*out = q.answer;
		if (out->admin_cert.has.cert)
			return !out->welcome.invalid ||
			       fail("the cluster's answer cannot be read: %s; install its release of distcloud",
			            out->welcome.invalid);
		if (out->has.error)
			return fail("%s", ctl_shown(out->error));
		if (q.answered && !answered) /* dead servers before this one have taken time */
			end = clock_boottime() + timeout;
		answered |= q.answered;
		i = follow(&r, t, i, &q);
		uv_sleep(PAUSE_MS);
	}
	say_nobody(&r);
	return false;
}
