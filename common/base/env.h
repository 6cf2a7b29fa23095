/* The world as a protocol core sees it: a clock and a way to send. Cores are pure: everything else
 * reaches them as a call. The servers implement this with libuv, the simulator with virtual time. */
#pragma once

#include "common/base/base.h"
#include "common/wire/level.h"

struct msg;

struct env {
	/* CLOCK_BOOTTIME now, read at each call: never a cached loop time (a process that slept must
	 * see that it slept). */
	nsec_t (*now)(struct env *env);
	/* The wall clock, ns since 1970: for timestamps shown to users only. */
	uint64_t (*wall)(struct env *env);
	/* Gives `m` to the connection towards m->dst: encoded at once, payload referenced. 0; -ENOTCONN:
	 * there is no connection; -EAGAIN: its queue is full, wait for the drained event. A message may still
	 * be lost, so the sender of a request has to repeat it. */
	int (*send)(struct env *env, const struct msg *m);
	/* Uniform random bits from the node's seeded generator. */
	uint64_t (*random)(struct env *env);
	/* send() uses the cluster's level, and new behaviour asks for it. The session or the catalog raises
	 * it. */
	struct levels levels;
	/* The cluster's policy: file data is compressed between sites. The session or the catalog sets it. */
	bool compress;
	/* Likewise: enum site_links_policy. */
	uint8_t links;
};
