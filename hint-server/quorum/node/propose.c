/* The leader's way into the log:
 *
 *   queued --(one Raft step for all of this iteration)--> in the log --(applied)--> its proposer is told */
#include "common/base/mem.h"
#include "hint-server/quorum/state.h"

#include <stdarg.h>
#include <stdio.h>

#define SUBMIT_MAX 256
#define AUDIT_LINE_BYTES 1024

struct proposal {
	struct proposal *next, *prev;   /* while it is queued */
	UT_hash_handle hh;              /* once it is in the log, */
	uint64_t index;                 /* ... at this index */
	struct span command;            /* the request's body, or `own` */
	bool grows, revokes;
	struct proposer by;
	uint8_t own[];
};

static void queue(struct hint *h, struct proposal *p, const struct msg *op)
{
	struct proposals *all = &h->leader->proposals;

	CHECK(h->leader->elected);
	p->grows = catalog_grows(op);
	all->growing_bytes += p->grows ? p->command.len : 0;
	all->own += !p->by.request;
	p->revokes = (op->type == MSG_TYPE_op_drain && !op->op_drain.drain) ||
	             (op->type == MSG_TYPE_op_policy && !op->op_policy.go_on);
	all->revoking += p->revokes;
	DL_APPEND(all->queued, p);
}

static void proposal_free(struct hint *h, struct proposal *p)
{
	struct proposals *all = &h->leader->proposals;

	CHECK(!p->grows || all->growing_bytes >= p->command.len);
	all->growing_bytes -= p->grows ? p->command.len : 0;
	all->own -= !p->by.request;
	all->revoking -= p->revokes;
	if (p->index)
		HASH_DEL(all->in_log, p);
	else
		DL_DELETE(all->queued, p);
	mem_free(p);
}

void propose_request(struct hint *h, const struct msg *op, struct span command, struct proposer by)
{
	struct proposal *p = mem_new(sizeof(*p));

	p->command = command;
	p->by = by;
	queue(h, p, op);
}

void propose_order(struct hint *h, const struct msg *op, struct order *o)
{
	struct msg m = *op;
	struct proposal *p;

	if (!m.level)
		m.level = (uint8_t)catalog_level(h->catalog);
	p = mem_new(sizeof(*p) + msg_body_bytes(&m));
	msg_encode_body(&m, p->own);
	p->command = (struct span){p->own, (uint32_t)msg_body_bytes(&m)};
	p->by.order = o;
	CHECK(msg_decode_body(p->own, p->command.len, &m) == 0);
	queue(h, p, &m);
}

void propose_own(struct hint *h, const struct msg *op)
{
	propose_order(h, op, NULL);
}

void proposals_submit(struct hint *h)
{
	struct proposals *all = &h->leader->proposals;

	while (all->queued) {
		struct span command[SUBMIT_MAX];
		struct proposal *p;
		uint64_t index;
		unsigned n = 0;

		for (p = all->queued; p && n < SUBMIT_MAX; p = p->next)
			command[n++] = p->command;
		index = voter_submit(h->voter, n, command);
		if (!index) {
			hint_wake(h, hint_now(h) + 10 * NSEC_MSEC); /* leadership is being transferred */
			return;
		}
		while (n-- > 0) {
			p = all->queued;
			DL_DELETE(all->queued, p);
			p->index = index++;
			HASH_ADD(hh, all->in_log, index, sizeof(p->index), p);
		}
	}
}

struct proposer proposal_applied(struct hint *h, uint64_t index)
{
	struct proposer by = {0};
	struct proposal *p;

	HASH_FIND(hh, h->leader->proposals.in_log, &index, sizeof(index), p);
	if (p) {
		by = p->by;
		proposal_free(h, p);
	}
	return by;
}

void proposals_drop(struct hint *h)
{
	while (h->leader->proposals.queued)
		proposal_free(h, h->leader->proposals.queued);
	while (h->leader->proposals.in_log)
		proposal_free(h, h->leader->proposals.in_log);
}

/* --- the audit log --- */

uint64_t hint_audit_number(struct hint *h)
{
	return ++h->leader->orders_audited;
}

void hint_audit(const struct hint *h, uint64_t number, const char *fmt, ...)
{
	char line[AUDIT_LINE_BYTES];
	const int len = snprintf(line, sizeof(line), "order %" PRIu64 ".%" PRIu64 " ", h->leader->term, number);
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(line + len, sizeof(line) - (size_t)len, fmt, ap);
	va_end(ap);
	if (h->config.audit)
		h->config.audit(h->env, line);
}
