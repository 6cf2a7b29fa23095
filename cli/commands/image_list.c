/* image list: the leader's pages of files, chosen, sorted and added up. */
#include "cli/commands/commands.h"
#include "cli/mount/path.h"
#include "cli/rpc/machines.h"

#include "common/base/mem.h"
#include "common/server/admin.h"

#include <stdio.h>
#include <stdlib.h>

static const struct command_option option_machine = {.name = "machine", .has_value = true};
static const struct command_option option_site = {.name = "site", .has_value = true};
static const struct command_option option_sort = {.name = "sort", .has_value = true};

static bool is_set(const json_t *o, const char *key)
{
	return json_is_true(json_object_get(o, key));
}

static const char *path_of(const json_t *row)
{
	return ctl_text(row, json_object_get(row, "path") ? "path" : "former_path");
}

/* --- asking --- */

static json_t *ask_all(struct ctl *c, const char *given, uint64_t *too_long)
{
	char *path = given ? ctl_datastore_path(given) : NULL;
	json_t *args = path ? ctl_path_args(path) : json_object(), *rows = json_array();
	bool more = true;
	int rc = 0;

	while (more && rc == 0) {
		json_t *page = NULL;

		rc = ctl_ask_leader(c, "image-list", args, &page);
		if (rc == -EREMOTEIO)
			fail("%s: %s", given ? ctl_shown(given) : "image list", ctl_text(page, "error"));
		json_array_extend(rows, json_object_get(page, "images"));
		*too_long += ctl_number(page, "too_long");
		more = json_object_set(args, "after", json_object_get(page, "next")) == 0;
		json_decref(page);
	}
	json_decref(args);
	mem_free(path);
	if (rc == 0)
		return rows;
	json_decref(rows);
	return NULL;
}

/* --- choosing --- */

struct choice {
	const char *machine, *site; /* NULL: any */
	struct machine_list called; /* by that name or address */
	bool machine_known, site_known;
};

static bool is_on_machine(const struct choice *choice, const json_t *writer)
{
	FOR_EACH_IN(machine, &choice->called)
		if (servers_find(&machine->servers, ctl_number(writer, "server")))
			return true;
	/* A machine that was removed is in no status. */
	return *ctl_text(writer, "machine") && strcasecmp(ctl_text(writer, "machine"), choice->machine) == 0;
}

static void keep_chosen(struct choice *choice, json_t *rows)
{
	json_t *all = json_copy(rows), *row;
	size_t i;

	json_array_clear(rows);
	json_array_foreach(all, i, row) {
		const json_t *writer = json_object_get(row, "writer");
		const bool on_machine = !choice->machine || is_on_machine(choice, writer);
		const bool in_site = !choice->site || (writer && ctl_is(writer, "site", choice->site));

		choice->machine_known |= on_machine;
		choice->site_known |= in_site;
		if (on_machine && in_site)
			json_array_append(rows, row);
	}
	json_decref(all);
}

static bool has_site(const struct cluster_status *status, const char *name)
{
	const json_t *site;
	size_t i;

	json_array_foreach(status_section(status, "sites"), i, site)
		if (ctl_is(site, "name", name))
			return true;
	FOR_EACH_IN(s, &status->servers) /* a project's member gets no list of sites */
		if (strcmp(s->site, name) == 0)
			return true;
	return false;
}

/* A mistyped name must not look like a host without guests. */
static bool choose(struct ctl *c, json_t *rows)
{
	struct choice choice = {ctl_value(c, &option_machine), ctl_value(c, &option_site), {0}, false, false};
	struct cluster_status *status;
	struct machine_list machines;
	const struct certs_reply *certs;

	if (!choice.machine && !choice.site)
		return true;
	status = ctl_get_status(c);
	certs = status ? ctl_get_certs(c) : NULL;
	if (!certs) {
		return false;
	}
	machines = machines_of(status, certs);
	choice.called = machines_called(&machines, choice.machine ? choice.machine : "");
	choice.machine_known = !choice.machine || choice.called.n > 0;
	choice.site_known = !choice.site || has_site(status, choice.site);
	keep_chosen(&choice, rows);
	if (!choice.machine_known)
		fail("no machine is called %s, or has that address%s", ctl_shown(choice.machine),
		     ctl_member_of(c) ? "" : "; see distcloud machine list");
	else if (!choice.site_known)
		fail("no site is called %s%s", ctl_shown(choice.site),
		     ctl_member_of(c) ? "" : "; see distcloud site list");
	return choice.machine_known && choice.site_known;
}

/* --- order and sums --- */

static int compare(uint64_t a, uint64_t b)
{
	return (a > b) - (a < b);
}

static int by_path(const void *one, const void *other)
{
	const json_t *a = *(json_t *const *)one, *b = *(json_t *const *)other;
	int order = ctl_is(b, "state", "named") - ctl_is(a, "state", "named");

	order = order ? order : strverscmp(path_of(a), path_of(b));
	return order ? order : compare(ctl_number(a, "ino"), ctl_number(b, "ino"));
}

static uint64_t space_of(const json_t *row)
{
	return ctl_number(row, "own_bytes") + ctl_number(row, "snapshot_bytes");
}

static int by_space(const void *one, const void *other)
{
	const int order = compare(space_of(*(json_t *const *)other), space_of(*(json_t *const *)one));

	return order ? order : by_path(one, other);
}

static json_t *sorted(const json_t *rows, int (*order)(const void *, const void *))
{
	const size_t n = json_array_size(rows);
	json_t **row = mem_new_array(n + 1, sizeof(json_t *)), *list = json_array();

	for (size_t i = 0; i < n; i++)
		row[i] = json_array_get(rows, i);
	qsort(row, n, sizeof(json_t *), order);
	for (size_t i = 0; i < n; i++)
		json_array_append(list, row[i]);
	mem_free(row);
	return list;
}

/* A file with several names counts once. */
static void add_sums(json_t *list)
{
	json_t *counted = json_object(), *row;
	uint64_t own = 0, snapshots = 0;
	size_t i;

	json_array_foreach(json_object_get(list, "images"), i, row) {
		const char *ino = cell_number(row, "ino");

		if (json_object_get(counted, ino))
			continue;
		json_object_set_new(counted, ino, json_true());
		own += ctl_number(row, "own_bytes");
		snapshots += ctl_number(row, "snapshot_bytes");
	}
	admin_put(list, "own_bytes", own);
	admin_put(list, "snapshot_bytes", snapshots);
	json_decref(counted);
}

/* --- for people --- */

static const char *cell_own(const json_t *row, const char *key)
{
	return cell_printf("%s%s", cell_size(row, key), is_set(row, "may_be_old") ? "*" : " ");
}

static const char *cell_schedules(const json_t *row, const char *key)
{
	const char *text = "-";
	const json_t *s;
	size_t i;

	json_array_foreach(json_object_get(row, key), i, s) {
		const bool ok = ctl_is(s, "state", "ok");

		text = cell_printf("%s%s%s%s%s", i ? text : "", i ? "," : "", ctl_text(s, "every"),
		                   ok ? "" : ":", ok ? "" : ctl_text(s, "state"));
	}
	return text;
}

static const char *cell_machine(const json_t *row, const char *key)
{
	const json_t *writer = json_object_get(row, key);
	const char *name = ctl_text(writer, "machine");

	if (!writer)
		return "-";
	name = *name ? name : cell_printf("server %" PRIu64, ctl_number(writer, "server"));
	return cell_printf("%s%s", name, json_is_true(json_object_get(writer, "up")) ? "" : " (down)");
}

static const char *cell_image(const json_t *row, const char *key UNUSED)
{
	const char *name = path_of(row), *user = ctl_text(row, "needed_by");

	name = *name ? name : cell_printf("inode %" PRIu64, ctl_number(row, "ino"));
	if (ctl_is(row, "state", "trash"))
		return cell_printf("%s (in the trash)", name);
	if (ctl_is(row, "state", "open"))
		return cell_printf("%s (deleted, but open)", name);
	if (ctl_is(row, "state", "deleted"))
		return cell_printf("%s (deleted, kept for %s)", name, *user ? user : "snapshots or clones");
	return cell_printf("%s%s", name, is_set(row, "damaged") ? " (damaged)" : "");
}

static const char *cell_origin(const json_t *row, const char *key)
{
	const json_t *origin = json_object_get(row, key);
	const char *name = ctl_text(origin, "path");

	if (!origin)
		return "-";
	name = *name ? name : cell_printf("inode %" PRIu64, ctl_number(origin, "ino"));
	return cell_printf("%s%s", name, is_set(origin, "deleted") ? " (deleted)" : "");
}

static const struct column columns[] = {
	{"SIZE", 10, 1, cell_size, "size"},
	{"OWN ", 11, 1, cell_own, "own_bytes"},
	{"SNAPSHOTS", 9, 1, cell_number, "snapshots"},
	{"THEY HOLD", 10, 2, cell_size, "snapshot_bytes"},
	{"DURABILITY", -10, 1, ctl_text, "durability"},
	{"SCHEDULE", -9, 1, cell_schedules, "schedules"},
	{"MACHINE", -12, 1, cell_machine, "writer"},
	{"HELD", -6, 1, ctl_text, "held"},
	{"ORIGIN", -6, 2, cell_origin, "origin"},
	{"IMAGE", 0, 0, cell_image, "path"},
	{0},
};

static void print_list(const json_t *list)
{
	const json_t *rows = json_object_get(list, "images"), *row;
	bool old = false;
	size_t i;

	if (json_array_size(rows) == 0) {
		puts("no images");
		return;
	}
	table_print_fitted(columns, rows);
	json_array_foreach(rows, i, row)
		old |= is_set(row, "may_be_old");
	printf("\ntogether %s, and %s more for snapshots and clones\n", cell_size(list, "own_bytes"),
	       cell_size(list, "snapshot_bytes"));
	if (old)
		puts("* its host may have written more since its last close or snapshot");
}

static enum ctl_exit run(struct ctl *c, const char *given)
{
	const char *order = ctl_value(c, &option_sort);
	uint64_t too_long = 0;
	json_t *rows = ask_all(c, given, &too_long), *list;
	enum ctl_exit code = CTL_OK;

	if (!rows || !choose(c, rows)) {
		json_decref(rows);
		return CTL_FAILED;
	}
	list = json_pack("{s:o}", "images",
	                 sorted(rows, order && strcmp(order, "space") == 0 ? by_space : by_path));
	add_sums(list);
	if (c->json)
		code = ctl_print_json(list);
	else
		print_list(list);
	if (too_long)
		ctl_warn("warning: paths of over 4095 bytes are left out, with all below them: "
		         "%" PRIu64,
		         too_long);
	json_decref(list);
	json_decref(rows);
	return code;
}

static const char *check(const struct ctl *c)
{
	const char *order = ctl_value(c, &option_sort);

	return order && strcmp(order, "path") != 0 && strcmp(order, "space") != 0 ? "--sort takes path or space"
	                                                                          : NULL;
}

static const char help[] =
	"usage: distcloud image list [--machine NAME] [--site NAME] [--sort path|space] [DIR]\n\n"
	"Lists the files in and below DIR, or all, but for snapshots: the size, the space of the file itself\n"
	"and what its snapshots hold, its durability and schedules, the machine that wrote it last, whether\n"
	"that still holds it, and a clone's origin. The trash and deleted templates have rows too.\n"
	"--machine and --site choose by the last writer, also if that is dead.\n\n"
	"It asks only the catalog, so it disturbs no guest. That has the figures of a file in use as of its\n"
	"last close or snapshot. DIR as the PATH of file show.\n";

const struct command command_image_list = {
	.words = "image list",
	.operands = "[DIR]",
	.summary = "the images, their space, and the machines that use them",
	.help = help,
	.arguments_max = 1,
	.options = OPTIONS(&option_machine, &option_site, &option_sort),
	.check = check,
	.run = run,
};
