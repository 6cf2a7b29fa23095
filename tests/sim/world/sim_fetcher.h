/* The threads that prefetch a cold index (common/kv/kv_fetch.h), in virtual time. Jobs run on the store below,
 * and end in any order. The index turns warm and cold again at random. */
#pragma once

#include "common/base/random.h"
#include "common/kv/kv_fetch.h"
#include "tests/sim/world/sim_disk.h"

struct sim_fetcher {
	struct kv_fetcher fetcher;
	struct kv *reader;
	struct sim_disk_env env;
	struct random random;
	nsec_t delay_max; /* of a job, which may also wait for others */
	bool warm;
	bool steady;      /* `warm` stays as it is */
	bool held;        /* no job ends */
	bool running;     /* a job reads right now */
	uint64_t ended;
};

/* Its owner sets `reader`, and gives `fetcher` to the store. */
void sim_fetcher_init(struct sim_fetcher *f, uint64_t seed, const struct sim_disk_env *env, nsec_t delay_max);
