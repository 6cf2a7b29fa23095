/* Latency of programs' requests, and what they wait for (meter.h).
 *
 * Reasons are sampled: while a request is older than SLOW, each tick after SLOW asks for the reasons of the
 * oldest ones. A shorter wait shows in the histograms only. */
#include "access-server/volume/evidence.h"

#include <stdio.h>

#define SLOW (100 * NSEC_MSEC)
#define SAMPLED_MAX 256
#define EXPLAINED_FROM NSEC_SEC /* shorter waits are reported without the text of their reason */
#define REPORTED_TIMES 6        /* a hint server may have missed the first, or not have cared yet */

static_assert(WAIT_REASONS <= REPORT_REASONS_MAX, "all fit into a report");

void meter_path(struct volume *v, uint64_t ino, char out[REPORT_PATH_BYTES])
{
	char buffer[WAIT_PATH_BYTES];
	const char *path = vol_wait_path(v, &(struct vol_req){.ino = ino}, buffer);

	if (*path || !*out)
		report_path(out, path, ino);
}

/* --- stalls --- */

static nsec_t importance(const struct stall *s)
{
	return s->shown.fenced ? NSEC_NEVER : s->ended - s->began;
}

/* The entry for this wait or loss. NULL: the table has one that matters more, of this file or of all. */
static struct stall *note_stall(struct volume *v, uint64_t ino, bool fenced, nsec_t began, nsec_t ended)
{
	struct vol_meter *m = &v->meter;
	const struct stall fresh = {.shown = {.ino = ino, .fenced = fenced}, .began = began, .ended = ended};
	struct stall *s = NULL, *least = m->stall;

	for (struct stall *other = m->stall; other < m->stall + m->stalls; other++) {
		if (other->shown.ino == ino && other->shown.fenced == fenced)
			s = other;
		if (importance(other) < importance(least))
			least = other;
	}
	if (s && s->began == began) {
		s->ended = ended;
		s->reported = 0;
		return s;
	}
	if (!s && m->stalls < REPORT_STALLS_MAX)
		s = &m->stall[m->stalls++];
	else if (importance(s = s ? s : least) >= importance(&fresh))
		return NULL;
	*s = fresh;
	meter_path(v, ino, s->shown.path);
	return s;
}

static void sample(struct volume *v, const struct vol_req *req, nsec_t since, nsec_t interval)
{
	struct stall *s = evidence_may_wait(v, req) ? NULL : note_stall(v, req->ino, false, since, v->now);
	struct wait_culprits culprits = {0};
	const enum wait_reason reason = vol_wait_reason(v, req, s ? &culprits : NULL);

	v->meter.waited_ns[reason] += (uint64_t)MIN(v->now - since, interval);
	if (!s || reason == WAIT_LOOP)
		return;
	snprintf(s->shown.reason, sizeof(s->shown.reason), "%s", vol_wait_name(reason)->text);
	s->shown.culprit = culprits.n ? culprits.server[0].id : 0;
}

void meter_tick(struct volume *v)
{
	const nsec_t interval = v->now - v->meter.sampled;
	const struct req_state *s = v->timed;

	if (!s || v->now - s->since < SLOW || interval < SLOW)
		return;
	v->meter.sampled = v->now;
	for (unsigned n = 0; s && n < SAMPLED_MAX && v->now - s->since >= SLOW; n++, s = s->newer)
		sample(v, container_of((uintptr_t)s, struct vol_req, backend), s->since, interval);
}

void vol_note_fenced(struct volume *v, uint64_t ino)
{
	const nsec_t now = v->env->now(v->env);

	v->meter.files_fenced++;
	(void)note_stall(v, ino, true, now, now);
}

static void note_losses(struct volume *v)
{
	struct vol_meter *m = &v->meter;
	const unsigned fresh = v->lease.next_loss - m->losses_seen;

	for (unsigned i = MIN(fresh, (unsigned)LOSSES_MAX); i > 0; i--) {
		const struct vol_loss *l = &v->lease.loss[(v->lease.next_loss - i) % LOSSES_MAX];
		struct stall *s = note_stall(v, l->ino, true, l->at, l->at);

		if (s)
			s->shown.culprit = l->by;
	}
	m->files_fenced += fresh;
	m->losses_seen = v->lease.next_loss;
}

/* A partitioned server keeps its stalls until the other sites can hear of them. */
static void report_stalls(struct volume *v, struct server_report *r)
{
	struct vol_meter *m = &v->meter;
	const nsec_t now = v->env->now(v->env);
	unsigned kept = 0;

	for (struct stall *s = m->stall; s < m->stall + m->stalls; s++) {
		struct report_stall *out = &r->stall[r->stalls++];

		*out = s->shown;
		out->ago_ms = (now - s->began) / NSEC_MSEC;
		out->waited_ms = (s->ended - s->began) / NSEC_MSEC;
		if (s->ended - s->began < EXPLAINED_FROM)
			out->reason[0] = '\0';
		s->reported += session_shared_valid(v->session);
		if (s->reported < REPORTED_TIMES)
			m->stall[kept++] = *s;
	}
	m->stalls = kept;
}

static void report_damage(struct volume *v, struct report_damage *out)
{
	const struct vol_damage *d = &v->blocks.damage;

	if (d->times == 0)
		return;
	out->times = d->times;
	out->ms_ago = (v->env->now(v->env) - d->at) / NSEC_MSEC;
	out->ino = d->ino;
	meter_path(v, d->ino, out->path);
}

/* --- requests --- */

void meter_answered(struct volume *v, struct vol_req *req)
{
	const struct req_state *s = rs(req);
	const nsec_t took = evidence_latency(v, req);
	const enum io_kind kind = req->op == VOL_READ ? IO_READ : req->op == VOL_WRITE ? IO_WRITE : IO_FLUSH;
	const uint64_t bytes = kind == IO_FLUSH || req->rc ? 0 : req->out_len;

	if (!s->older)
		return;
	if (v->now - s->since >= SLOW && !evidence_may_wait(v, req))
		(void)note_stall(v, req->ino, false, s->since, v->now);
	if ((kind == IO_FLUSH && req->op != VOL_FSYNC) || (req->in_epoch && req->rc == -EAGAIN))
		return;
	io_meter_add(&v->meter.io, kind, bytes, took);
	images_add(v, req, kind, bytes, took);
}

void vol_report(struct volume *v, struct server_report *r)
{
	struct figures *f = &r->figures;

	note_losses(v);
	report_stalls(v, r);
	report_damage(v, &r->details.damage);
	f->io = v->meter.io;
	f->buffered_bytes = v->blocks.buffered;
	f->stale_blocks = v->stale_blocks;
	f->lost_pages = v->stats.lost_pages;
	f->local_commits = v->stats.logged;
	f->routes_closed = v->stats.routes_closed;
	f->losses = vol_losses(v);
	f->files_fenced = v->meter.files_fenced;
	for (enum wait_reason reason = WAIT_LOOP; reason < WAIT_REASONS; reason++, f->reasons++) {
		snprintf(f->reason[f->reasons].key, sizeof(f->reason[0].key), "%s", vol_wait_name(reason)->key);
		f->reason[f->reasons].ns = v->meter.waited_ns[reason];
	}
}
