#include "cli/rpc/machines.h"

#include "common/admin/limits.h"
#include "common/base/mem.h"
#include "common/config/host.h"
#include <stdio.h>
#include <stdlib.h>

const struct certs_reply *ctl_get_certs(struct ctl *c)
{
	struct certs_reply *reply = arena_alloc(ctl_arena(), sizeof(*reply));
	const int rc = TRY_LEADER(c, certs, NULL, reply, NULL);

	return rc == 0 || rc == -EREMOTEIO ? reply : NULL;
}

/* --- one server --- */

struct member {
	struct status_server *entry;
	const char *name, *host_name;
	bool named_by_core, in_project;
	char host[ADDR_TEXT_MAX];
	size_t machine; /* the index of one of its members */
};

static void host_of(const struct status_server *server, char out[ADDR_TEXT_MAX])
{
	char host[ADDR_TEXT_MAX];
	uint16_t port;

	if (config_split_address(server->addr, host, sizeof(host), &port) < 0)
		host[0] = '\0';
	config_plain_host(host, out);
}

static uint64_t id_range(server_id_t id)
{
	return id % MACHINE_IDS_AGAIN / IDS_OF_MACHINE;
}

static bool same_text(const char *a, const char *b)
{
	return a[0] && strcmp(a, b) == 0;
}

static bool same_site(const struct member *a, const struct member *b)
{
	return strcmp(a->entry->site, b->entry->site) == 0;
}

static bool is_recorded(const struct member *m)
{
	return m->entry->has.host_name;
}

/* A hint or access server whose machine the catalog knows by its configured name. */
static bool has_own_name(const struct member *m)
{
	return is_recorded(m) && m->entry->kind != SERVER_CORE && *m->entry->machine;
}

static bool host_names_differ(const struct member *a, const struct member *b)
{
	return is_recorded(a) && is_recorded(b) && strcmp(a->entry->host_name, b->entry->host_name) != 0;
}

/* --- grouping --- */

/* A server whose configuration names no machine goes by its host name, which may not be what its core servers
 * are called. A core server's id and certificate prove nothing against the records: its disk may have moved. */
static void take_name_of_core(struct member *m, const struct member *all, size_t n)
{
	for (const struct member *core = all; core < all + n && m->entry->kind != SERVER_CORE; core++) {
		const bool apart = has_own_name(m) || host_names_differ(core, m);
		const bool nearest = same_text(core->name, m->name) ||
		                     (same_text(core->host, m->host) &&
		                      (!apart || (!has_own_name(m) && server_runs(m->entry))));

		if (core->entry->kind != SERVER_CORE || !same_site(core, m) || !core->name[0] ||
		    id_range(core->entry->id) != id_range(m->entry->id) ||
		    !(nearest || (!apart && same_text(core->host_name, m->host_name))))
			continue;
		m->name = core->name;
		m->named_by_core = true;
		if (nearest)
			return;
	}
}

/* A further access server may have any id, and behind NAT it does not have its core servers' address. */
static void take_name_of_access(struct member *m, const struct member *all, size_t n)
{
	for (const struct member *other = all; other < all + n && !m->named_by_core && !has_own_name(m);
	     other++)
		if (other->named_by_core && m->entry->kind == SERVER_ACCESS && same_site(other, m) &&
		    same_text(other->host, m->host) && same_text(other->entry->host, m->entry->host) &&
		    other->entry->kind == SERVER_ACCESS && !same_text(other->entry->addr, m->entry->addr))
			m->name = other->name;
}

static bool share_a_port(const struct member *all, size_t n, size_t one, size_t other)
{
	for (const struct member *a = all; a < all + n; a++)
		for (const struct member *b = all; a->machine == one && b < all + n; b++)
			if (b->machine == other && same_text(a->entry->addr, b->entry->addr))
				return true;
	return false;
}

/* While a machine is renamed, its servers take the new name one by one. Those that run at one address are one
 * machine all the same, or it would count as fenced without its access server. Only access servers give their
 * local address; machines behind NAT share those of the others. */
static bool runs_beside(const struct member *m, const struct member *other)
{
	if (!has_own_name(m) || !server_runs(m->entry) || !same_text(m->host, other->host))
		return false;
	return id_range(m->entry->id) == id_range(other->entry->id) ||
	       (m->entry->kind == SERVER_ACCESS && server_runs(other->entry) && is_recorded(other) &&
	        same_text(m->entry->host_name, other->entry->host_name));
}

static bool belong_together(const struct member *a, const struct member *b, bool by_ids)
{
	const bool same_name = same_text(a->name, b->name), same_host = same_text(a->host, b->host);

	if (!same_site(a, b))
		return false;
	if (a->name[0] && b->name[0] && !same_name)
		return !by_ids && (runs_beside(a, b) || runs_beside(b, a));
	return by_ids ? id_range(a->entry->id) == id_range(b->entry->id) && (same_name || same_host)
	              : same_host;
}

static void move_all(struct member *all, size_t n, size_t from, size_t to)
{
	for (struct member *m = all; m < all + n; m++)
		m->machine = m->machine == from ? to : m->machine;
}

/* First by the ids that join gives. Then by address, for ids that an administrator has chosen. */
static void unite(struct member *all, size_t n, bool by_ids)
{
	for (size_t a = 0; a < n; a++) {
		for (size_t b = 0; b < a; b++) {
			const size_t from = all[a].machine, to = all[b].machine;

			if (from == to || !belong_together(&all[a], &all[b], by_ids) ||
			    (!by_ids && share_a_port(all, n, from, to)))
				continue;
			move_all(all, n, from, to);
		}
	}
}

/* An adopted disk has an id of its former machine, and behind NAT not the address of its access server. So
 * disks that are left by themselves join the other servers of their name, if those are one machine. */
static void attach_disks(struct member *all, size_t n, const struct member *disk)
{
	size_t to = n;

	if (!server_has_data(disk->entry) || !is_recorded(disk))
		return;
	for (const struct member *m = all; m < all + n; m++) {
		if (m->entry->kind != SERVER_CORE && m->machine == disk->machine)
			return;
		if (!has_own_name(m) || !same_site(m, disk) || !same_text(m->name, disk->name))
			continue;
		if (to != n && to != m->machine)
			return;
		to = m->machine;
	}
	if (to != n && !share_a_port(all, n, disk->machine, to))
		move_all(all, n, disk->machine, to);
}

/* Of its certificates. That of a core server may be from the disk's former machine, so it counts last. */
static const char *certified_name(const struct member *all, size_t n, size_t index)
{
	const char *name = "";

	for (const struct member *m = all; m < all + n; m++) {
		if (m->machine != index || !m->host_name[0])
			continue;
		if (m->entry->kind != SERVER_CORE && !m->in_project)
			return m->host_name;
		if (!name[0] || (is_recorded(m) && strcmp(m->host_name, m->entry->host_name) == 0))
			name = m->host_name;
	}
	return name;
}

static struct machine *machine_new(const struct member *all, size_t n, size_t index)
{
	struct machine *machine = arena_alloc(ctl_arena(), sizeof(*machine));

	*machine = (struct machine){.name = "", .site = all[index].entry->site, .of_member = true};
	machine->host_name = certified_name(all, n, index);
	for (const struct member *m = all; m < all + n; m++) {
		if (m->machine != index)
			continue;
		LIST_APPEND(ctl_arena(), &machine->servers, m->entry);
		machine->name = machine->name[0] ? machine->name : m->name;
		machine->of_member &= m->in_project && is_recorded(m);
	}
	return machine;
}

struct machine_list machines_of(const struct cluster_status *status, const struct certs_reply *certs)
{
	const size_t n = status ? status->servers.n : 0;
	struct member *all = mem_new_array(n + 1, sizeof(*all));
	struct machine_list machines = {0};

	for (size_t i = 0; i < n; i++) {
		const struct cert_record *cert = certs ? certs_find(certs, status->servers.at[i]->id) : NULL;
		struct member *m = &all[i];

		m->entry = status->servers.at[i];
		m->host_name = cert ? cert->machine : "";
		m->in_project = cert && cert->project;
		m->name = *m->entry->machine ? m->entry->machine : m->entry->host;
		m->name = m->name[0] ? m->name : m->host_name;
		m->machine = i;
		host_of(m->entry, m->host);
	}
	for (size_t i = 0; i < n; i++)
		take_name_of_core(&all[i], all, n);
	for (size_t i = 0; i < n; i++)
		take_name_of_access(&all[i], all, n);
	unite(all, n, true);
	unite(all, n, false);
	for (size_t i = 0; i < n; i++)
		attach_disks(all, n, &all[i]);
	for (size_t i = 0; i < n; i++)
		if (all[i].machine == i)
			LIST_APPEND(ctl_arena(), &machines, machine_new(all, n, i));
	mem_free(all);
	return machines;
}

/* --- finding one --- */

static bool has_name(const struct machine *machine, const char *name)
{
	FOR_EACH_IN(server, &machine->servers) /* they differ while it is renamed */
		if (server->has.host_name && strcasecmp(server->machine, name) == 0)
			return true;
	return strcasecmp(machine->name, name) == 0;
}

static bool is_called(const char *full, const char *name)
{
	const size_t len = strlen(name);

	return strncasecmp(full, name, len) == 0 && (full[len] == '\0' || full[len] == '.');
}

static bool has_host(const struct machine *machine, const char *name)
{
	char host[ADDR_TEXT_MAX], wanted[ADDR_TEXT_MAX];

	config_plain_host(name, wanted);
	FOR_EACH_IN(server, &machine->servers) {
		host_of(server, host);
		if (strcasecmp(host, wanted) == 0 ||
		    (server->has.host_name && is_called(server->host_name, name)))
			return true;
	}
	return is_called(machine->name, name) || is_called(machine->host_name, name);
}

struct machine_list machines_called(const struct machine_list *machines, const char *name)
{
	struct machine_list found = {0};

	for (unsigned pass = 0; pass < 4 && name[0] && found.n == 0; pass++)
		FOR_EACH_IN(machine, machines)
			if (machine->of_member == (pass >= 2) &&
			    (pass % 2 == 0 ? has_name(machine, name) : has_host(machine, name)))
				LIST_APPEND(ctl_arena(), &found, machine);
	return found;
}

static bool has_access_server(const struct machine *machine)
{
	FOR_EACH_IN(server, &machine->servers)
		if (server->kind == SERVER_ACCESS)
			return true;
	return false;
}

/* Machines from one image share a host name, so that is not enough. Behind NAT an access server does not have
 * the address of the other servers, and only its id tells. */
static bool may_run_on(const struct status_server *access, const struct machine *machine)
{
	char its[ADDR_TEXT_MAX], host[ADDR_TEXT_MAX];

	host_of(access, its);
	FOR_EACH_IN(server, &machine->servers) {
		if (server == access)
			return true;
		if (!access->has.host_name || !server->has.host_name ||
		    strcmp(access->site, server->site) != 0 || !same_text(access->host_name, server->host_name))
			continue;
		host_of(server, host);
		if (same_text(host, its) ||
		    (id_range(access->id) == id_range(server->id) && !has_access_server(machine)))
			return true;
	}
	return false;
}

struct server_list machines_to_fence(const struct cluster_status *status, const struct machine_list *machines)
{
	struct server_list found = {0};

	FOR_EACH_IN(server, &status->servers)
		FOR_EACH_IN(machine, machines)
			if (server->kind == SERVER_ACCESS && !servers_find(&found, server->id) &&
			    may_run_on(server, machine))
				LIST_APPEND(ctl_arena(), &found, server);
	return found;
}

const struct machine *machine_with(const struct machine_list *machines, const struct certs_reply *certs,
                                   server_id_t id)
{
	const struct cert_record *cert = certs ? certs_find(certs, id) : NULL;
	const struct machine *former = NULL;

	FOR_EACH_IN(machine, machines) {
		if (servers_find(&machine->servers, id))
			return machine;
		FOR_EACH_IN(server, &machine->servers)
			if (cert && cert->kind != SERVER_ADMIN &&
			    id_range(server->id) == id_range(id) &&
			    same_text(machine->host_name, cert->machine))
				former = machine;
	}
	return former;
}

/* --- words --- */

const char *machine_address(const struct machine *m)
{
	static char host[ADDR_TEXT_MAX];

	host_of(m->servers.at[0], host);
	return host;
}

const char *machine_label(const struct machine *m)
{
	return *m->name ? m->name : machine_address(m);
}

char *machine_list_servers(const struct server_list *servers)
{
	char *text = mem_printf("%s", ""), *before;

	for (size_t i = 0; i < servers->n; i++) {
		const char *joint = i == 0 ? "" : i + 1 < servers->n ? ", " : " and ";

		before = text;
		text = mem_printf("%s%s%s server %" PRIu32, before, joint, server_kind_text(servers->at[i]),
		                  servers->at[i]->id);
		mem_free(before);
	}
	return text;
}

server_id_t machine_parse_id(const char *text)
{
	char *end;
	const unsigned long long id = strtoull(text, &end, 10);

	return *end == '\0' && id <= UINT32_MAX ? (server_id_t)id : 0;
}
