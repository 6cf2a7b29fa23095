/* On which machine a server runs, by its reports and by the catalog. */
#include "hint-server/catalog/certs.h"
#include "hint-server/quorum/state.h"

bool report_of(const struct hint *h, server_id_t id, struct hint_report *out)
{
	return h->admin.find_report && h->admin.find_report(h->admin.reports, id, out);
}

/* As it last reported, or else as its certificate says: the catalog knows only the machines of core servers. */
static void own_name(const struct hint *h, server_id_t id, char out[HOST_BYTES])
{
	struct catalog_cert cert;
	struct hint_report r;

	out[0] = '\0';
	if (report_of(h, id, &r) && r.details->host[0])
		memcpy(out, r.details->host, sizeof(r.details->host));
	else if (catalog_cert(h->catalog, id, &cert))
		memcpy(out, cert.machine, sizeof(cert.machine));
}

static bool same_but_port(const char *a, const char *b)
{
	const char *port = strrchr(a, ':');

	return port && strncmp(a, b, (size_t)(port - a) + 1) == 0;
}

/* A core server's `machine` may be configured, and then stands for the other servers at its address too. Behind
 * NAT several machines have one address, and only their host names tell them apart. */
void hint_host_of(const struct hint *h, server_id_t id, const char *addr, char out[HOST_BYTES])
{
	const struct map *map = catalog_map(h->catalog);
	struct catalog_server s;
	char its[HOST_BYTES];

	if (catalog_server(h->catalog, id, &s) && s.machine[0]) {
		memcpy(out, s.machine, sizeof(s.machine));
		return;
	}
	own_name(h, id, out);
	for (const struct map_server *core = map->server; core < map->server + map->servers; core++) {
		if (!core->machine[0] || !same_but_port(addr, core->addr))
			continue;
		own_name(h, core->id, its);
		if (!out[0] || strcmp(out, its[0] ? its : core->machine) == 0) {
			memcpy(out, core->machine, sizeof(core->machine));
			return;
		}
	}
}

void hint_machine_of(const struct hint *h, server_id_t id, char out[HOST_BYTES])
{
	const struct hint_voter *v = voters_find(h, id);
	struct catalog_server s;

	out[0] = '\0';
	if (h->started && !h->node.failed)
		hint_host_of(h, id, v ? v->addr : catalog_server(h->catalog, id, &s) ? s.addr : "", out);
}
