/* The entry points that concern the whole server, and steps. */
#include "access-server/nbd/state.h"

#include <stdio.h>

#define EAGER_FOR NSEC_MSEC
#define EAGER_READS_MAX 2 /* with more, the loop has enough to do without polling */

struct nbd *nbd_new(struct env *env, struct volume *v, const struct nbd_config *c, const struct nbd_ops *ops,
                    void *ctx)
{
	struct nbd *n = mem_new(sizeof(*n));

	*n = (struct nbd){.env = env, .v = v, .config = *c, .ops = ops, .ctx = ctx, .due = NSEC_NEVER};
	return n;
}

void nbd_free(struct nbd *n)
{
	while (n->conns)
		conn_free(n->conns);
	while (n->clients)
		client_free(n->clients);
	mem_free(n->lost_path);
	mem_free(n);
}

nsec_t nbd_now(const struct nbd *n)
{
	return n->env->now(n->env);
}

void nbd_log(const struct nbd *n, const char *key, const char *fmt, ...)
{
	char text[2 * WHY_MAX];
	va_list args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	n->ops->log(n->ctx, key, text);
}

struct span span_of(const char *text)
{
	return (struct span){(const uint8_t *)text, (uint32_t)strlen(text)};
}

/* --- steps --- */

/* No request has a front: nothing is cached here, and inodes are used through handles. */
void nbd_submit(struct nbd *n, struct vol_req *req)
{
	n->submitted = true;
	vol_submit(n->v, req);
}

static void on_step(struct vol_req *req)
{
	struct step *s = container_of(req, struct step, req);
	void (*then)(struct step *s) = s->then;
	struct iobuf *out = req->out.buf;

	if (req->id)
		vol_reply_sent(s->n->v, req);
	s->then = NULL;
	then(s);
	iobuf_put(out);
}

void step_begin(struct step *s, struct vol_req req, void (*then)(struct step *s))
{
	CHECK(!s->then);
	s->req = req;
	s->req.done = on_step;
	s->then = then;
	nbd_submit(s->n, &s->req);
}

void step_interrupt(struct step *s)
{
	if (s->then)
		vol_interrupt(s->n->v, &s->req);
}

/* --- time --- */

static void run_timers(struct nbd *n, nsec_t now)
{
	struct client *cl, *next;
	struct nbd_conn *c;

	if (n->sweep_at && now >= n->sweep_at)
		conns_sweep(n);
	n->due = n->sweep_at ? n->sweep_at : NSEC_NEVER;
	DL_FOREACH(n->conns, c) {
		if (c->due <= now)
			conn_wake(c);
		else
			n->due = MIN(n->due, c->due);
	}
	DL_FOREACH_SAFE(n->clients, cl, next) {
		void (*woken)(struct client *cl) = cl->woken;

		if (woken && cl->wake_at > now) {
			n->due = MIN(n->due, cl->wake_at);
		} else if (woken) {
			cl->woken = NULL;
			woken(cl);
		}
	}
}

nsec_t nbd_tick(struct nbd *n, nsec_t now)
{
	n->submitted = false;
	if (now >= n->due)
		run_timers(n, now);
	while (n->woken)
		conn_turn(n->woken);
	return n->submitted ? now : n->due;
}

void nbd_fail_waiting(struct nbd *n)
{
	struct nbd_conn *c;
	struct client *cl;
	struct piece *p;

	DL_FOREACH(n->conns, c) {
		if (c->question)
			step_interrupt(&c->question->walk.step);
		DL_FOREACH(c->pieces, p)
			if (p->in_volume)
				vol_interrupt(n->v, &p->req);
	}
	DL_FOREACH(n->clients, cl)
		step_interrupt(&cl->step);
}

void nbd_stop(struct nbd *n)
{
	struct nbd_conn *c;

	DL_FOREACH(n->conns, c)
		conn_break(c);
	while (n->woken)
		conn_turn(n->woken);
}

/* --- reports --- */

struct nbd_stats nbd_get_stats(const struct nbd *n)
{
	struct nbd_stats s = n->stats;
	const struct nbd_conn *c;
	const struct client *cl;

	DL_FOREACH(n->conns, c)
		s.in_flight += c->held;
	DL_FOREACH(n->clients, cl)
		s.writers += !cl->export.read_only;
	s.lost_path = n->lost_path;
	return s;
}

const char *nbd_path_of(const struct nbd *n, uint64_t ino)
{
	const struct client *cl;

	DL_FOREACH(n->clients, cl)
		if (cl->is->ino == ino)
			return cl->export.path;
	return NULL;
}

void nbd_each_export(const struct nbd *n, void (*f)(void *ctx, const char *export), void *ctx)
{
	const struct client *cl;

	DL_FOREACH(n->clients, cl)
		f(ctx, cl->is->name);
}

bool nbd_expects(const struct nbd *n, nsec_t now)
{
	return n->reads.eager && n->reads.under_way <= EAGER_READS_MAX && now - n->reads.answered < EAGER_FOR;
}
