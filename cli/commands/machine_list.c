/* machine list and disk list: the servers of the status, by the names that an administrator knows. */
#include "cli/commands/commands.h"
#include "cli/rpc/machines.h"

#include "common/base/mem.h"
#include "common/server/admin.h"
#include "common/admin/status/codec.h"

#include <stdio.h>

/* The leader knows it only while the server is up. */
static const char *cell_space(const json_t *row, const char *key)
{
	if (json_object_get(row, "disks") && ctl_number(row, "disks") == 0)
		return "-";
	return ctl_number(row, "total") > 0 ? cell_size(row, key) : "?";
}

static const char *cell_known(const json_t *row, const char *key)
{
	return *ctl_text(row, key) ? ctl_text(row, key) : "?";
}

/* --- machines --- */

static const char *cell_vote(const json_t *row, const char *key)
{
	return json_is_true(json_object_get(row, key)) ? "yes" : "no";
}

static const char *cell_servers(const json_t *row, const char *key)
{
	const char *text = "";
	const json_t *s;
	size_t i;

	json_array_foreach(json_object_get(row, key), i, s) {
		const bool usual =
			ctl_is(s, "state", server_state_name(SERVER_UP)) || ctl_is(row, "state", "down");

		text = cell_printf("%s%s%s %" PRIu64 "%s%s%s", text, i ? ", " : "", ctl_text(s, "kind"),
		                   ctl_number(s, "id"), usual ? "" : " (", usual ? "" : ctl_text(s, "state"),
		                   usual ? "" : ")");
	}
	return text;
}

static const struct column machine_columns[] = {
	{"MACHINE", -7, 2, ctl_text, "name"},       {"SITE", -4, 2, ctl_text, "site"},
	{"ADDRESS", -7, 2, ctl_text, "address"},    {"STATE", -5, 2, ctl_text, "state"},
	{"VOTE", -4, 1, cell_vote, "vote"},         {"DISKS", 5, 1, cell_number, "disks"},
	{"TOTAL", 10, 1, cell_space, "total"},      {"FREE", 10, 2, cell_space, "free"},
	{"SERVERS", 0, 0, cell_servers, "servers"}, {0},
};

static const char *machine_state(const struct machine *machine)
{
	bool runs = false, missed = false;

	FOR_EACH_IN(s, &machine->servers) {
		runs |= server_runs(s);
		missed |= !state_is_not_missed(s->state);
	}
	return !runs ? "down" : missed ? "degraded" : "up";
}

static json_t *machine_json(const struct cluster_status *status, const struct machine *machine)
{
	json_t *o = json_object(), *servers = json_array();
	uint64_t disks = 0, total = 0, left = 0;
	bool vote = false;

	FOR_EACH_IN(s, &machine->servers) {
		const struct status_vote *v = status_find_vote(status, s->id);

		json_array_append_new(servers, json_pack("{s:I, s:s, s:s}", "id", (json_int_t)s->id, "kind",
		                                         server_kind_text(s), "state", server_state_text(s)));
		vote |= v && v->vote;
		if (!server_has_data(s))
			continue;
		disks++;
		total += s->total;
		left += s->free;
	}
	admin_put_text(o, "name", machine_label(machine));
	admin_put_text(o, "site", machine->site);
	admin_put_text(o, "address", machine_address(machine));
	admin_put_text(o, "state", machine_state(machine));
	admin_put_bool(o, "vote", vote);
	admin_put(o, "disks", disks);
	admin_put(o, "total", total);
	admin_put(o, "free", left);
	json_object_set_new(o, "servers", servers);
	return o;
}

static json_t *machine_rows(struct ctl *c UNUSED, const struct cluster_status *status,
                            const struct machine_list *machines)
{
	json_t *rows = json_array();

	FOR_EACH_IN(machine, machines)
		json_array_append_new(rows, machine_json(status, machine));
	return rows;
}

/* --- disks --- */

static const char *cell_directories(const json_t *row, const char *key)
{
	static char text[2 * CONFIG_PATH_MAX + 16];

	if (!*ctl_text(row, "data_directory"))
		return cell_known(row, key);
	snprintf(text, sizeof(text), "%s, data on %s", ctl_text(row, key), ctl_text(row, "data_directory"));
	return text;
}

static const struct column disk_columns[] = {
	{"MACHINE", -7, 2, ctl_text, "machine"},
	{"DISK", -5, 1, cell_known, "name"},
	{"ID", 5, 2, cell_number, "id"},
	{"SITE", -4, 2, ctl_text, "site"},
	{"STATE", -5, 1, ctl_text, "state"},
	{"TOTAL", 10, 1, cell_space, "total"},
	{"FREE", 10, 2, cell_space, "free"},
	{"DIRECTORY", 0, 0, cell_directories, "directory"},
	{0},
};

static void put_path(const struct ctl *c, json_t *row, const char *key, const char *path)
{
	json_object_set_new(row, key, admin_path(c->json ? path : ctl_shown(path)));
}

/* A dead server cannot say where it was, but its machine's configuration does. */
static void add_configured(const struct ctl *c, json_t *row, server_id_t id)
{
	struct config *server = mem_new(sizeof(*server));
	char file[CONFIG_PATH_MAX], why[256];

	for (const struct config_here *here = c->config->here; here < c->config->here + c->config->servers;
	     here++) {
		if (here->id != id)
			continue;
		admin_put_text(row, "name", here->name);
		config_find_file(c->config_path, here->name, file);
		if (config_load_server(server, file, here->name, SERVER_CORE, why, sizeof(why)) < 0)
			continue;
		put_path(c, row, "directory", server->directory);
		if (server->data_directory[0])
			put_path(c, row, "data_directory", server->data_directory);
	}
	mem_free(server);
}

static void take_place(struct ctl *c UNUSED, const struct status_server *server, json_t *answer, void *rows)
{
	json_t *row;
	size_t i;

	json_array_foreach(rows, i, row) {
		if (ctl_number(row, "id") != server->id || !*ctl_text(answer, "directory"))
			continue;
		admin_put_text(row, "name", ctl_text(answer, "name"));
		admin_put_text(row, "directory", ctl_text(answer, "directory"));
		if (*ctl_text(answer, "data_directory"))
			admin_put_text(row, "data_directory", ctl_text(answer, "data_directory"));
	}
}

static json_t *disk_rows(struct ctl *c, const struct cluster_status *status UNUSED,
                         const struct machine_list *machines)
{
	struct server_list running = {0};
	json_t *rows = json_array();

	FOR_EACH_IN(machine, machines)
		FOR_EACH_IN(s, &machine->servers) {
			json_t *row;

			if (s->kind != SERVER_CORE)
				continue;
			row = json_pack("{s:I, s:s, s:s, s:s, s:s, s:s, s:I, s:I}", "id", (json_int_t)s->id,
			                "machine", machine_label(machine), "site", s->site, "name", "",
			                "directory", "", "state", server_state_text(s), "total",
			                (json_int_t)s->total, "free", (json_int_t)s->free);
			add_configured(c, row, s->id);
			if (server_runs(s) && !*ctl_text(row, "directory"))
				LIST_ADD(&running, s);
			json_array_append_new(rows, row);
		}
	ctl_ask_all(c, &running, SERVER_CORE, "place", NULL, take_place, rows);
	mem_free(running.at);
	return rows;
}

/* --- the commands --- */

static enum ctl_exit list(struct ctl *c, const struct column *columns,
                          json_t *(*make)(struct ctl *c, const struct cluster_status *status,
                                          const struct machine_list *machines))
{
	struct cluster_status *status = ctl_get_status(c);
	json_t *certs = status ? ctl_get_certs(c) : NULL;
	enum ctl_exit code = CTL_FAILED;

	if (certs) {
		struct machine_list machines = machines_of(status, json_object_get(certs, "certs"));
		json_t *rows = make(c, status, &machines);

		code = c->json ? ctl_print_json(rows) : CTL_OK;
		if (!c->json)
			table_print_fitted(columns, rows);
		json_decref(rows);
		machines_free(&machines);
	}
	json_decref(certs);
	status_free(status);
	return code;
}

static enum ctl_exit run_machines(struct ctl *c, const char *argument UNUSED)
{
	return list(c, machine_columns, machine_rows);
}

static enum ctl_exit run_disks(struct ctl *c, const char *argument UNUSED)
{
	return list(c, disk_columns, disk_rows);
}

const struct command command_machine_list = {
	.words = "machine list",
	.summary = "the machines, their servers and their space",
	.help = "usage: distcloud machine list\n\n"
		"Lists the machines by name, with their site, vote, space and servers. A machine is up,\n"
		"degraded (some of its servers are missing) or down.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = run_machines,
};

const struct command command_disk_list = {
	.words = "disk list",
	.summary = "the disks of all machines, with their directories",
	.help = "usage: distcloud disk list\n\n"
		"Lists the disks: machine, name, the id and state of the core server, space and directory.\n"
		"The service of the disk core2 is distcloud@core2. If a server does not run, only its own\n"
		"machine shows its name and directory.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = run_disks,
};
