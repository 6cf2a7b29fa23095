/* Sends a server's reports to every hint server, over the connections that it has to all of them anyway. Pure.
 *
 * No report is relayed. So each hint server knows the servers that it can reach, with or without a leader. */
#pragma once

#include "common/base/env.h"
#include "common/stats/report.h"
#include "common/wire/msg.h"

#define REPORT_EVERY NSEC_SEC
#define REPORTER_HINTS_MAX 15

struct reporter_ops {
	/* Fills in the zeroed report, except for its times. */
	void (*server)(void *ctx, struct server_report *r);
	/* The same for hypervisor number `index`; false: there is none. May be NULL. */
	bool (*host)(void *ctx, unsigned index, struct host_report *r);
	/* Of a hint server: takes the report to itself. */
	void (*to_self)(void *ctx, const struct msg *m);
};

struct reporter {
	/* The owner sets these, and zeroes the rest. */
	struct env *env;
	const struct reporter_ops *ops;
	void *ctx;
	server_id_t self;
	unsigned hints;
	server_id_t hint[REPORTER_HINTS_MAX];
	nsec_t started;

	nsec_t due;
	uint64_t rounds;
	unsigned next_host;
	int64_t host_bytes; /* that may still be sent to each hint server */
};

nsec_t reporter_tick(struct reporter *r, nsec_t now); /* sends nothing below LEVEL_REPORTS */
/* Sends what the coder has written to all hint servers, and frees that. False: not to all. */
bool reporter_send(const struct reporter *r, enum report_what what, struct coder *c);
