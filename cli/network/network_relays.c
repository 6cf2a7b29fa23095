/* check --network: whether core servers reach each other, which they need to forward large writes and repairs.
 * A cluster works without that, so it is only a notice. */
#include "cli/network/network_private.h"

static bool has_core(const struct machine_found *m)
{
	return m->asked->kind == SERVER_CORE;
}

static bool has_own_core(const struct network_plan *p)
{
	for (unsigned i = 0; i < p->owns; i++)
		if (p->own[i].kind == SERVER_CORE)
			return true;
	return false;
}

/* A relay and its target are two machines outside the writer's site. */
static bool relays_apply(const struct network_found *f)
{
	const char *site = has_own_core(f->plan) ? f->plan->site : NULL;
	unsigned machines = site != NULL;
	bool several_sites = false;

	for (const struct machine_found *m = f->machine; m < f->machine + f->machines; m++) {
		if (!has_core(m))
			continue;
		machines++;
		several_sites |= site && strcmp(site, m->asked->site) != 0;
		site = m->asked->site;
	}
	return !f->plan->direct && several_sites && machines >= SITES_WANTED;
}

/* In a large cluster each machine dials those that follow it. */
void relays_plan(struct network_found *f)
{
	for (unsigned i = 0; i < f->machines && relays_apply(f); i++) {
		struct machine_found *m = &f->machine[i];

		for (unsigned k = 1; k < f->machines && has_core(m) && m->targets < RELAY_TARGETS_MAX; k++) {
			const struct machine_found *other = &f->machine[(i + k) % f->machines];

			if (has_core(other))
				m->target[m->targets++] = (struct relay_target){other->asked, NOT_TRIED};
		}
	}
}

static void add_path(struct checked_relays *out, const char *from, const char *to, int rc)
{
	out->paths += rc != NOT_TRIED;
	if (rc < 0)
		LIST_NEW(ctl_arena(), &out->blocked, .from = report_text(from), .addr = report_text(to));
}

static void add_paths(const struct network_found *f, const struct machine_found *m, struct checked_relays *out)
{
	for (const struct relay_target *t = m->target; t < m->target + m->targets; t++)
		add_path(out, m->host, t->server->addr, t->rc);
	for (unsigned i = 0; i < f->plan->owns; i++)
		if (f->plan->own[i].kind == SERVER_CORE)
			add_path(out, m->host, f->plan->own[i].addr, m->reach_rc[i]);
}

void relays_judge(const struct network_found *f, struct report *r)
{
	struct checked_relays *out = &r->result.network.relays;

	for (const struct machine_found *m = f->machine; m < f->machine + f->machines && relays_apply(f); m++)
		if (has_core(m))
			add_paths(f, m, out);
	r->result.network.has.relays = out->paths > 0;
	if (out->paths > 0)
		report_line(r, "relays    core servers reach each other on %" PRIu64 " of %" PRIu64 " paths",
		            out->paths - out->blocked.n, out->paths);
	if (out->blocked.n > 0)
		report_say(r, REPORT_NOTICE,
		           "the core server on %s cannot reach that at %s, so large writes and repairs cross "
		           "the links twice: with that port open, a copy between sites can be up to twice as "
		           "fast; if only core servers are kept apart, and on purpose: "
		           "distcloud policy set --links direct",
		           out->blocked.at[0]->from, out->blocked.at[0]->addr);
}
