/* check --network: whom to ask, and the order of the steps. */
#include "cli/network/network_private.h"

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/config/host.h"

#include <libgen.h>
#include <stdatomic.h>
#include <stdio.h>
#include <uv.h>

#define SERVERS_AT_ONCE 32 /* a blocked port costs seconds of waiting */
#define MACHINES_AT_ONCE 4 /* more could fill a slow link, and measure their own loss */

/* --- the plan --- */

static struct network_server *append(struct network_server **list, unsigned *n)
{
	*list = mem_resize(*list, *n + 1, sizeof(**list));
	return memset(&(*list)[(*n)++], 0, sizeof(**list));
}

void network_plan_add_own(struct network_plan *p, const struct config *c)
{
	struct network_server *s;
	uint16_t port;

	snprintf(p->site, sizeof(p->site), "%s", config_site_name(c, c->own_site));
	if (!p->from[0])
		(void)!config_split_address(c->listen, p->from, sizeof(p->from), &port);
	if (c->kind == SERVER_ACCESS)
		return;
	s = append(&p->own, &p->owns);
	s->id = c->id;
	s->kind = c->kind;
	memcpy(s->listen, c->listen, sizeof(s->listen));
	memcpy(s->addr, c->advertise, sizeof(s->addr));
	memcpy(s->directory, c->directory, sizeof(s->directory));
}

void network_plan_add_other(struct network_plan *p, const struct network_server *s)
{
	for (unsigned i = 0; i < p->owns; i++)
		if (p->own[i].id == s->id || (s->down && strcmp(p->own[i].addr, s->addr) == 0)) /* replaced */
			return;
	*append(&p->other, &p->others) = *s;
}

void network_plan_add_servers(struct network_plan *p, const struct server_list *servers)
{
	FOR_EACH_IN(o, servers) {
		struct network_server s = {
			.id = o->id,
			.kind = o->kind == SERVER_HINT ? SERVER_HINT : SERVER_CORE,
			.down = !server_runs(o),
		};

		snprintf(s.addr, sizeof(s.addr), "%s", o->addr);
		snprintf(s.site, sizeof(s.site), "%s", o->site);
		if (o->kind != SERVER_ACCESS && !(s.down && o->state == SERVER_DRAINED))
			network_plan_add_other(p, &s);
	}
}

void network_plan_fini(struct network_plan *p)
{
	mem_free(p->own);
	mem_free(p->other);
}

/* --- side by side --- */

struct batch {
	void (*run)(void *item);
	char *items;
	size_t item_bytes;
	unsigned n;
	atomic_uint next;
};

static void work(void *arg)
{
	struct batch *b = arg;

	for (unsigned i; (i = atomic_fetch_add(&b->next, 1)) < b->n;)
		b->run(b->items + i * b->item_bytes);
}

static void run_batch(struct batch *b, unsigned at_once)
{
	uv_thread_t thread[SERVERS_AT_ONCE];
	unsigned started = 0;

	while (started + 1 < MIN(at_once, b->n) && uv_thread_create(&thread[started], work, b) == 0)
		started++;
	work(b);
	while (started > 0)
		CHECK(uv_thread_join(&thread[--started]) == 0);
}

/* --- the steps --- */

static void measure_disk(const char *directory, struct own_found *found)
{
	char *copy = mem_printf("%s", directory), *path = copy;

	while ((found->sync_rc = sync_time_measure(path, &found->sync)) == -ENOENT && strlen(path) > 1)
		path = dirname(path);
	mem_free(copy);
}

static struct machine_found *machine_of(struct network_found *f, const struct network_server *s)
{
	struct machine_found m = {.all = f, .asked = s};
	char host[ADDR_TEXT_MAX] = "";
	uint16_t port;

	(void)!config_split_address(s->addr, host, sizeof(host), &port);
	config_plain_host(host, m.host);
	for (unsigned i = 0; i < f->machines; i++)
		if (strcmp(f->machine[i].host, m.host) == 0 && strcmp(f->machine[i].asked->site, s->site) == 0)
			return &f->machine[i];
	if (uv_random(NULL, NULL, &m.ticket, sizeof(m.ticket), 0, NULL) < 0)
		m.ticket = (uint64_t)clock_boottime() << 8;
	m.ticket = m.ticket >> 2 | 1; /* JSON has signed numbers */
	for (unsigned i = 0; i < ARRAY_LEN(m.reach_rc); i++)
		m.reach_rc[i] = NOT_TRIED;
	f->machine[f->machines] = m;
	return &f->machine[f->machines++];
}

static void find_machines(struct network_found *f)
{
	for (const struct other_found *o = f->other; o < f->other + f->plan->others; o++) {
		struct machine_found *m = o->ask_rc == 0 ? machine_of(f, o->server) : NULL;

		if (m && m->asked->kind != SERVER_CORE)
			m->asked = o->server;
	}
}

/* An address that this machine does not have is reported with its port. The others are asked all the same. */
static bool can_dial_from(const struct network_found *f)
{
	for (unsigned i = 0; i < f->plan->owns; i++)
		if (f->own[i].fd == -EADDRNOTAVAIL)
			return false;
	return true;
}

void network_check(const struct network_plan *given, struct report *r)
{
	struct network_plan p = *given;
	struct network_found f = {
		.plan = &p,
		.own = mem_new_array(p.owns + 1, sizeof(*f.own)),
		.other = mem_new_array(p.others + 1, sizeof(*f.other)),
		.machine = mem_new_array(p.others + 1, sizeof(*f.machine)),
	};

	CHECK(p.owns <= CONFIG_HERE_MAX);
	for (unsigned i = 0; i < p.owns; i++)
		measure_disk(p.own[i].directory, &f.own[i]);
	tcp_get_settings(&f.tcp);
	ports_open(&f);
	if (!can_dial_from(&f))
		p.from[0] = '\0';
	for (unsigned i = 0; i < p.others; i++)
		f.other[i] = (struct other_found){.plan = &p, .server = &p.other[i]};
	run_batch(&(struct batch){probe_server, (char *)f.other, sizeof(*f.other), p.others, 0},
	          SERVERS_AT_ONCE);
	find_machines(&f);
	relays_plan(&f);
	run_batch(&(struct batch){probe_machine, (char *)f.machine, sizeof(*f.machine), f.machines, 0},
	          MACHINES_AT_ONCE);
	ports_close(&f);
	network_report(&f, r);
	mem_free(f.own);
	mem_free(f.other);
	mem_free(f.machine);
}

/* --- the command --- */

static void add_machine(struct network_plan *p, const struct config *machine, struct report *r)
{
	struct config *c = mem_new(sizeof(*c));
	char why[512], file[CONFIG_PATH_MAX];

	if (machine->kind)
		network_plan_add_own(p, machine);
	for (unsigned i = 0; i < machine->servers; i++) {
		const struct config_here *here = &machine->here[i];

		config_find_file(p->config_path, here->name, file);
		if (config_load_server(c, file, here->name, here->kind, why, sizeof(why)) == 0)
			network_plan_add_own(p, c);
		else
			report_say(r, REPORT_ERROR, "%s", why);
	}
	mem_free(c);
}

static void add_configured_hints(struct network_plan *p, const struct config *c)
{
	for (const struct config_hint *h = c->hint; h < c->hint + c->hints; h++) {
		struct network_server s = {.id = h->id, .kind = SERVER_HINT};

		memcpy(s.addr, h->addr, sizeof(s.addr));
		snprintf(s.site, sizeof(s.site), "%s", config_site_name(c, h->site));
		network_plan_add_other(p, &s);
	}
}

enum ctl_exit ctl_check_network(struct ctl *c, const char *unused UNUSED)
{
	struct network_plan p = {.cluster = c->config->cluster, .config_path = c->config_path};
	struct ctl asking = *c;
	struct report r;
	struct cluster_status *status;

	report_begin(&r, c->config_path, c->json);
	add_machine(&p, c->config, &r);
	asking.json = true; /* the report escapes what it prints */
	ask_limit_segments(c->ask, SMALL_SEGMENT);
	status = ctl_get_status(&asking);
	ask_limit_segments(c->ask, 0);
	if (status) {
		network_plan_add_servers(&p, &status->servers);
		p.direct = status->policy.links == LINKS_POLICY_DIRECT;
	} else {
		add_configured_hints(&p, c->config);
		report_say(&r, REPORT_WARNING, "without a leader only the hint servers of %s are checked",
		           c->config_path);
	}
	p.keys = c->keys ? &c->keys->ring : NULL;
	network_check(&p, &r);
	network_plan_fini(&p);
	return report_end(&r);
}
