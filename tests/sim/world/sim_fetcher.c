#include "tests/sim/world/sim_fetcher.h"

#define TURNS_WARM_PER_MILLE 2 /* at each question */
#define TURNS_COLD_PER_MILLE 10

static bool is_cold(struct kv_fetcher *fetcher)
{
	struct sim_fetcher *f = container_of(fetcher, struct sim_fetcher, fetcher);

	if (!f->steady &&
	    random_below(&f->random, 1000) < (f->warm ? TURNS_COLD_PER_MILLE : TURNS_WARM_PER_MILLE))
		f->warm = !f->warm;
	return !f->warm;
}

/* There is an event for each job, and those of jobs that a crash has dropped. It ends one of the oldest. */
static void end_one(void *arg)
{
	struct sim_fetcher *f = arg;
	const unsigned jobs = f->fetcher.n_jobs[PRIORITY_WAITED] + f->fetcher.n_jobs[PRIORITY_BACKGROUND];
	struct kv_job *job = f->fetcher.jobs;

	if (!job)
		return;
	if (f->held) {
		f->env.after(f->env.ctx, NSEC_MSEC, end_one, f);
		return;
	}
	for (uint64_t skip = random_below(&f->random, MIN(jobs, 8u)); skip > 0; skip--)
		job = job->next;
	f->running = true;
	job->fn(f->reader, job->arg);
	f->running = false;
	f->ended++;
	kv_job_ended(&f->fetcher, job);
}

static void start(struct kv_fetcher *fetcher, struct kv_job *job UNUSED)
{
	struct sim_fetcher *f = container_of(fetcher, struct sim_fetcher, fetcher);

	f->env.after(f->env.ctx, (nsec_t)random_below(&f->random, (uint64_t)f->delay_max + 1), end_one, f);
}

void sim_fetcher_init(struct sim_fetcher *f, uint64_t seed, const struct sim_disk_env *env, nsec_t delay_max)
{
	*f = (struct sim_fetcher){
		.fetcher = {.is_cold = is_cold, .start = start}, .env = *env, .delay_max = delay_max};
	random_seed(&f->random, seed);
}
