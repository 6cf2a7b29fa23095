/* machine list and disk list: the servers of the status, by the names that an administrator knows. */
#include "cli/commands/commands.h"
#include "cli/rpc/machines.h"
#include "cli/rpc/call.h"
#include "common/admin/verbs/server_files.h"

#include "common/base/mem.h"

#include <stdio.h>

/* clang-format off */
#define MACHINE_STATES(X) X(MACHINE_UP, "up") X(MACHINE_DEGRADED, "degraded") X(MACHINE_DOWN, "down")
SCHEMA_ENUM(machine_state, MACHINE_UNKNOWN, MACHINE_STATES);

/* Kinds and states of servers are texts here, so that those of a later release pass through. */
#define MACHINE_SERVER_FIELDS(X) X(ID, id) X(TEXT, kind) X(TEXT, state)
SCHEMA(machine_server, MACHINE_SERVER_FIELDS);
#define MACHINE_ROW_FIELDS(X) \
	X(TEXT, name) X(TEXT, site) X(TEXT, address) X(ENUM(machine_state), state) X(FLAG, vote) \
	X(NUMBER, disks) X(NUMBER, total) X(NUMBER, free) X(LIST(machine_server), servers) \
	X(TEXT, total_text, INTERNAL) X(TEXT, free_text, INTERNAL) X(TEXT, servers_text, INTERNAL)
SCHEMA(machine_row, MACHINE_ROW_FIELDS);
#define MACHINE_ROWS_FIELDS(X) X(LIST(machine_row), machines, BARE)
SCHEMA(machine_rows, MACHINE_ROWS_FIELDS);

#define DISK_ROW_FIELDS(X) \
	X(ID, id) X(TEXT, machine) X(TEXT, site) X(TEXT, name) X(PATH, directory) X(TEXT, state) \
	X(NUMBER, total) X(NUMBER, free) X(PATH, data_directory, OPTIONAL, DOC("behind an SSD")) \
	X(TEXT, class, OPTIONAL, DOC("if the cluster has disk classes")) \
	X(TEXT, total_text, INTERNAL) X(TEXT, free_text, INTERNAL)
SCHEMA(disk_row, DISK_ROW_FIELDS);
#define DISK_ROWS_FIELDS(X) X(LIST(disk_row), disks, BARE, DOC("what is not known is empty, or 0"))
SCHEMA(disk_rows, DISK_ROWS_FIELDS);
/* clang-format on */

/* The leader knows it only while the server is up. */
static const char *space_text(uint64_t bytes, uint64_t total)
{
	return total > 0 ? arena_text(ctl_arena(), ctl_size_text(bytes)) : "?";
}

/* --- machines --- */

static const char *cell_vote(const void *row)
{
	return ((const struct machine_row *)row)->vote ? "yes" : "no";
}

static const char *cell_state(const void *row)
{
	return machine_state_name(((const struct machine_row *)row)->state);
}

static const struct table_column machine_columns[] = {
	{"MACHINE", -7, 2, CELL(machine_row, name), .grows = true},
	{"SITE", -4, 2, CELL(machine_row, site), .grows = true},
	{"ADDRESS", -7, 2, CELL(machine_row, address), .grows = true},
	{"STATE", -5, 2, .cell = cell_state, .grows = true},
	{"VOTE", -4, 1, .cell = cell_vote, .grows = true},
	{"DISKS", 5, 1, CELL(machine_row, disks)},
	{"TOTAL", 10, 1, CELL(machine_row, total_text)},
	{"FREE", 10, 2, CELL(machine_row, free_text)},
	{"SERVERS", 0, 0, CELL(machine_row, servers_text)},
	{0},
};

static enum machine_state machine_state(const struct machine *machine)
{
	bool runs = false, missed = false;

	FOR_EACH_IN(s, &machine->servers) {
		runs |= server_runs(s);
		missed |= !state_is_not_missed(s->state);
	}
	return !runs ? MACHINE_DOWN : missed ? MACHINE_DEGRADED : MACHINE_UP;
}

static void add_machine(struct machine_row_list *rows, const struct cluster_status *status,
                        const struct machine *machine)
{
	struct arena *a = ctl_arena();
	struct machine_row *row = LIST_NEW(a, rows, .site = machine->site, .state = machine_state(machine));
	const char *text = "";

	row->name = arena_text(a, machine_label(machine));
	row->address = arena_text(a, machine_address(machine));
	FOR_EACH_IN(s, &machine->servers) {
		const struct status_vote *v = status_find_vote(status, s->id);

		LIST_NEW(a, &row->servers, .id = s->id, .kind = server_kind_text(s),
		         .state = server_state_text(s));
		text = arena_printf(a, "%s%s%s %" PRIu32, text, *text ? ", " : "", server_kind_text(s), s->id);
		if (s->state != SERVER_UP && row->state != MACHINE_DOWN)
			text = arena_printf(a, "%s (%s)", text, server_state_text(s));
		row->vote |= v && v->vote;
		if (!server_has_data(s))
			continue;
		row->disks++;
		row->total += s->total;
		row->free += s->free;
	}
	row->servers_text = text;
	row->total_text = row->disks ? space_text(row->total, row->total) : "-";
	row->free_text = row->disks ? space_text(row->free, row->total) : "-";
}

/* --- disks --- */

static const char *cell_known(const void *member)
{
	return *cell_text(member) ? cell_text(member) : "?";
}

static const char *cell_directories(const void *row)
{
	const struct disk_row *disk = row;

	if (!*disk->data_directory)
		return cell_known(&disk->directory);
	return arena_printf(ctl_arena(), "%s, data on %s", disk->directory, disk->data_directory);
}

/* The first is left out in a cluster without classes. */
static const struct table_column disk_columns[] = {
	{"CLASS", -5, 2, CELL(disk_row, class), .grows = true},
	{"MACHINE", -7, 2, CELL(disk_row, machine), .grows = true},
	{"DISK", -5, 1, CELL_BY(cell_known, disk_row, name), .grows = true},
	{"ID", 5, 2, CELL(disk_row, id)},
	{"SITE", -4, 2, CELL(disk_row, site), .grows = true},
	{"STATE", -5, 1, CELL(disk_row, state), .grows = true},
	{"TOTAL", 10, 1, CELL(disk_row, total_text)},
	{"FREE", 10, 2, CELL(disk_row, free_text)},
	{"DIRECTORY", 0, 0, .cell = cell_directories},
	{0},
};

static const char *keep_path(const struct ctl *c, const char *path)
{
	return arena_text(ctl_arena(), c->json ? path : ctl_shown(path));
}

/* A dead server cannot say where it was, but its machine's configuration does. One that runs is asked all the
 * same, since another machine may have adopted its disk. */
static void add_configured(const struct ctl *c, struct disk_row *row)
{
	struct config *server = mem_new(sizeof(*server));
	char file[CONFIG_PATH_MAX], why[256];

	for (const struct config_here *here = c->config->here; here < c->config->here + c->config->servers;
	     here++) {
		if (here->id != row->id)
			continue;
		row->name = here->name;
		config_find_file(c->config_path, here->name, file);
		if (config_load_server(server, file, here->name, SERVER_CORE, why, sizeof(why)) < 0)
			continue;
		row->directory = keep_path(c, server->directory);
		row->data_directory = keep_path(c, server->data_directory);
	}
	mem_free(server);
}

static void take_place(struct ctl *c UNUSED, const struct status_server *server, struct place_reply *reply,
                       void *rows)
{
	FOR_EACH_IN(row, (struct disk_row_list *)rows) {
		if (row->id != server->id || !reply || !*reply->directory)
			continue;
		row->name = reply->name;
		row->directory = reply->directory;
		row->data_directory = reply->data_directory;
	}
}

static void add_disks(struct ctl *c, struct disk_row_list *rows, const struct machine_list *machines)
{
	struct server_list running = {0};

	FOR_EACH_IN(machine, machines)
		FOR_EACH_IN(s, &machine->servers) {
			struct disk_row *row;

			if (s->kind != SERVER_CORE)
				continue;
			row = LIST_NEW(ctl_arena(), rows, .id = s->id, .site = s->site, .name = "",
			               .directory = "", .data_directory = "", .state = server_state_text(s),
			               .total = s->total, .free = s->free, .class = s->class);
			row->machine = arena_text(ctl_arena(), machine_label(machine));
			row->total_text = space_text(s->total, s->total);
			row->free_text = space_text(s->free, s->total);
			add_configured(c, row);
			if (server_runs(s))
				LIST_APPEND(ctl_arena(), &running, s);
		}
	CALL_ALL(c, &running, SERVER_CORE, place, NULL, take_place, rows);
}

/* --- the commands --- */

/* Returns the status that they point into; or NULL, with a message. */
static const struct cluster_status *get_machines(struct ctl *c, struct machine_list *machines)
{
	const struct cluster_status *status = ctl_get_status(c);
	const struct certs_reply *certs = status ? ctl_get_certs(c) : NULL;

	*machines = machines_of(status, certs);
	return certs ? status : NULL;
}

static enum ctl_exit run_machines(struct ctl *c, const char *argument UNUSED)
{
	struct machine_list machines;
	const struct cluster_status *status = get_machines(c, &machines);
	struct machine_rows result = {0};

	if (!status)
		return CTL_FAILED;
	FOR_EACH_IN(machine, &machines)
		add_machine(&result.machines, status, machine);
	if (c->json)
		return PRINT_JSON(machine_rows, &result);
	table_print_list(machine_columns, &result.machines);
	return CTL_OK;
}

static enum ctl_exit run_disks(struct ctl *c, const char *argument UNUSED)
{
	struct machine_list machines;
	struct disk_rows result = {0};
	bool classes = false;

	if (!get_machines(c, &machines))
		return CTL_FAILED;
	add_disks(c, &result.disks, &machines);
	FOR_EACH_IN(row, &result.disks)
		classes |= *row->class != '\0';
	FOR_EACH_IN(row, &result.disks)
		if (classes && !*row->class)
			row->class = "default";
	if (c->json)
		return PRINT_JSON(disk_rows, &result);
	table_print_list(disk_columns + !classes, &result.disks);
	return CTL_OK;
}

const struct command command_machine_list = {
	.words = "machine list",
	.effect = COMMAND_READS,
	.summary = "the machines, their servers and their space",
	.help = "usage: distcloud machine list\n\n"
		"Lists the machines by name, with their site, vote, space and servers. A machine is up,\n"
		"degraded (some of its servers are missing) or down.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(machine_rows),
	.run = run_machines,
};

const struct command command_disk_list = {
	.words = "disk list",
	.effect = COMMAND_READS,
	.summary = "the disks of all machines, with their directories",
	.help = "usage: distcloud disk list\n\n"
		"Lists the disks: machine, name, the id and state of the core server, space and directory.\n"
		"The service of the disk core2 is distcloud@core2. If a server does not run, only its own\n"
		"machine shows its name and directory. If disks have classes, these are shown too.\n",
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(disk_rows),
	.run = run_disks,
};
