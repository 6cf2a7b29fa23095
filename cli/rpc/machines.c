#include "cli/rpc/machines.h"

#include "common/base/mem.h"
#include "common/config/host.h"
#include "hint-server/catalog/tokens.h"
#include <stdio.h>
#include <stdlib.h>

json_t *ctl_get_certs(struct ctl *c)
{
	json_t *reply = NULL;
	const int rc = ctl_ask_leader(c, "certs", NULL, &reply);

	if (rc == 0)
		return reply;
	json_decref(reply);
	return rc == -EREMOTEIO ? json_object() : NULL;
}

/* --- one server --- */

struct member {
	json_t *entry;
	const char *name, *host_name;
	char host[ADDR_TEXT_MAX];
	size_t machine; /* the index of one of its members */
};

static void host_of(const json_t *server, char out[ADDR_TEXT_MAX])
{
	char host[ADDR_TEXT_MAX];
	uint16_t port;

	if (config_split_address(ctl_text(server, "addr"), host, sizeof(host), &port) < 0)
		host[0] = '\0';
	config_plain_host(host, out);
}

static const json_t *find_id(const json_t *list, uint64_t id)
{
	const json_t *o;
	size_t i;

	json_array_foreach(list, i, o)
		if (ctl_number(o, "id") == id)
			return o;
	return NULL;
}

static uint64_t id_range(const json_t *o)
{
	return ctl_number(o, "id") % MACHINE_IDS_AGAIN / IDS_OF_MACHINE;
}

static bool same_text(const char *a, const char *b)
{
	return a[0] && strcmp(a, b) == 0;
}

static bool same_site(const struct member *a, const struct member *b)
{
	return ctl_is(a->entry, "site", ctl_text(b->entry, "site"));
}

/* --- grouping --- */

/* Only core servers are sure to have the name of [machine]. The others may go by their host name. */
static void take_name_of_core(struct member *m, const struct member *all, size_t n)
{
	for (const struct member *core = all; core < all + n && !ctl_is(m->entry, "kind", "core"); core++)
		if (ctl_is(core->entry, "kind", "core") && same_site(core, m) && core->name[0] &&
		    id_range(core->entry) == id_range(m->entry) &&
		    (same_text(core->host, m->host) || same_text(core->name, m->name) ||
		     same_text(core->host_name, m->host_name))) {
			const bool nearest = same_text(core->host, m->host) || same_text(core->name, m->name);

			m->name = core->name;
			if (nearest)
				return;
		}
}

static bool share_a_port(const struct member *all, size_t n, size_t one, size_t other)
{
	for (const struct member *a = all; a < all + n; a++)
		for (const struct member *b = all; a->machine == one && b < all + n; b++)
			if (b->machine == other &&
			    same_text(ctl_text(a->entry, "addr"), ctl_text(b->entry, "addr")))
				return true;
	return false;
}

static bool belong_together(const struct member *a, const struct member *b, bool by_ids)
{
	const bool same_name = same_text(a->name, b->name), same_host = same_text(a->host, b->host);

	if (!same_site(a, b) || (a->name[0] && b->name[0] && !same_name))
		return false;
	return by_ids ? id_range(a->entry) == id_range(b->entry) && (same_name || same_host) : same_host;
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
			for (struct member *m = all; m < all + n; m++)
				m->machine = m->machine == from ? to : m->machine;
		}
	}
}

static json_t *machine_json(const struct member *all, size_t n, size_t index)
{
	const char *name = "", *host_name = "";
	json_t *servers = json_array();

	for (const struct member *m = all; m < all + n; m++) {
		if (m->machine != index)
			continue;
		json_array_append(servers, m->entry);
		name = name[0] ? name : m->name;
		host_name = host_name[0] ? host_name : m->host_name;
	}
	return json_pack("{s:s, s:s, s:s, s:o}", "name", name, "host_name", host_name, "site",
	                 ctl_text(all[index].entry, "site"), "servers", servers);
}

json_t *machines_of(const json_t *status, const json_t *certs)
{
	const json_t *servers = json_object_get(status, "servers");
	const size_t n = json_array_size(servers);
	struct member *all = mem_new_array(n + 1, sizeof(*all));
	json_t *machines = json_array();

	for (size_t i = 0; i < n; i++) {
		struct member *m = &all[i];

		m->entry = json_array_get(servers, i);
		m->host_name = ctl_text(find_id(certs, ctl_number(m->entry, "id")), "machine");
		m->name = ctl_text(m->entry, *ctl_text(m->entry, "machine") ? "machine" : "host");
		m->name = m->name[0] ? m->name : m->host_name;
		m->machine = i;
		host_of(m->entry, m->host);
	}
	for (size_t i = 0; i < n; i++)
		take_name_of_core(&all[i], all, n);
	unite(all, n, true);
	unite(all, n, false);
	for (size_t i = 0; i < n; i++)
		if (all[i].machine == i)
			json_array_append_new(machines, machine_json(all, n, i));
	mem_free(all);
	return machines;
}

/* --- finding one --- */

static bool has_name(const json_t *machine, const char *name)
{
	return strcasecmp(ctl_text(machine, "name"), name) == 0;
}

static bool is_called(const char *full, const char *name)
{
	const size_t len = strlen(name);

	return strncasecmp(full, name, len) == 0 && (full[len] == '\0' || full[len] == '.');
}

static bool has_host(const json_t *machine, const char *name)
{
	char host[ADDR_TEXT_MAX], wanted[ADDR_TEXT_MAX];
	const json_t *server;
	size_t i;

	config_plain_host(name, wanted);
	json_array_foreach(json_object_get(machine, "servers"), i, server) {
		host_of(server, host);
		if (strcasecmp(host, wanted) == 0)
			return true;
	}
	return is_called(ctl_text(machine, "name"), name) || is_called(ctl_text(machine, "host_name"), name);
}

json_t *machines_called(const json_t *machines, const char *name)
{
	json_t *found = json_array(), *machine;
	size_t i;

	for (unsigned pass = 0; pass < 2 && name[0] && json_array_size(found) == 0; pass++)
		json_array_foreach(machines, i, machine)
			if (pass == 0 ? has_name(machine, name) : has_host(machine, name))
				json_array_append(found, machine);
	return found;
}

json_t *machine_with(const json_t *machines, const json_t *certs, server_id_t id)
{
	const json_t *cert = find_id(certs, id), *server;
	json_t *machine, *former = NULL;
	size_t i, k;

	json_array_foreach(machines, i, machine) {
		if (find_id(json_object_get(machine, "servers"), id))
			return machine;
		json_array_foreach(json_object_get(machine, "servers"), k, server)
			if (cert && ctl_number(cert, "kind") != SERVER_ADMIN &&
			    id_range(server) == id_range(cert) &&
			    same_text(ctl_text(machine, "host_name"), ctl_text(cert, "machine")))
				former = machine;
	}
	return former;
}

/* --- words --- */

const char *machine_label(const json_t *machine)
{
	static char host[ADDR_TEXT_MAX];

	host_of(json_array_get(json_object_get(machine, "servers"), 0), host);
	return *ctl_text(machine, "name") ? ctl_text(machine, "name") : host;
}

char *machine_list_servers(const json_t *servers)
{
	char *text = mem_printf("%s", ""), *before;
	const json_t *server;
	size_t i;

	json_array_foreach(servers, i, server) {
		const char *joint = i == 0 ? "" : i + 1 < json_array_size(servers) ? ", " : " and ";

		before = text;
		text = mem_printf("%s%s%s server %" PRIu64, before, joint, ctl_text(server, "kind"),
		                  ctl_number(server, "id"));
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
