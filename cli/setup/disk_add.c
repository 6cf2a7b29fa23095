/* distcloud disk add: a further core server on this machine. */
#include "cli/setup/disk.h"

#include "cli/commands/commands.h"
#include "cli/host/hardware.h"
#include "cli/network/network.h"
#include "cli/rpc/machines.h"
#include "cli/setup/edit.h"
#include "common/admin/limits.h"
#include "common/admin/verbs/classes.h"
#include "common/base/mem.h"

#include <stdio.h>

#define NUMBERS 99 /* core to core99 */

/* --- its name, id and port --- */

bool disk_has_own_place(const struct setup *s, const char *dir, server_id_t own)
{
	if (!setup_is_plain_path(dir))
		return fail("%s: name the disk's directory by %s", ctl_shown(dir), SETUP_PLAIN_PATH);
	for (unsigned i = 0; i < s->config.servers; i++) {
		const struct config *server = s->config.here[i].id == own ? NULL : setup_server(s, i);

		for (unsigned k = 0; server && k < 3; k++) {
			const char *const places[] = {server->mount, server->directory, server->data_directory};
			const char *place = places[k];

			if (place[0] && (files_within(dir, place) || files_within(place, dir)))
				return fail("%s overlaps with %s, which %s uses: a disk needs a place of "
				            "its own", dir, place, s->config.here[i].name);
		}
	}
	return !files_exist(dir, NULL) || files_exist(dir, ".") ||
	       fail("%s is no directory: make a file system on the disk, mount it, and name that place", dir);
}

static bool id_is_taken(const struct disk_work *w, server_id_t id)
{
	const struct config *c = &w->s->config;
	bool taken = status_find(w->status, id) || certs_find(w->certs, id);

	for (unsigned i = 0; i < c->servers; i++)
		taken |= c->here[i].id == id;
	for (unsigned i = 0; i < c->hints; i++)
		taken |= c->hint[i].id == id;
	return taken;
}

/* From the machine's own ids, so that no other machine chooses the same at the same time. */
static server_id_t choose_id(const struct disk_work *w)
{
	server_id_t first = w->s->config.here[0].id % MACHINE_IDS_AGAIN / IDS_OF_MACHINE * IDS_OF_MACHINE;

	for (;; first += MACHINE_IDS_AGAIN)
		for (server_id_t id = first + 1; id <= first + SETUP_DISKS_MAX; id++)
			if (!id_is_taken(w, id))
				return id;
}

/* The port follows from the number in the name. */
static bool name_is_free(const struct setup *s, unsigned number, const char *name)
{
	char file[CONFIG_NAME_MAX + 8], listen[ADDR_TEXT_MAX];
	bool taken;

	snprintf(file, sizeof(file), "%s.conf", name);
	taken = !config_join_address(s->config.address, PLAN_CORE_PORT + number - 1, listen) ||
	        files_exist(s->dir, file) || host_port_is_used(s->config.address, PLAN_CORE_PORT + number - 1);
	for (const struct config_here *here = s->config.here; here < s->config.here + s->config.servers; here++)
		taken |= (here->kind == SERVER_CORE && here->number == number) ||
		         strcmp(here->listen, listen) == 0;
	return !taken;
}

/* The configuration with the new line; NULL, with a message, if it would be refused. mem_free() it. `data` is
 * its data_directory, or "". */
static char *text_with(const struct setup *s, const char *name, server_id_t id, const char *dir,
                       const char *data, struct config *server)
{
	char *before = files_read(s->path), *text = NULL, why[512];

	if (before && config_parse(server, before, "", s->path, why, sizeof(why)) == 0 && server->servers > 0)
		text = edit_add_core(before, server, name, id, dir);
	else
		snprintf(why, sizeof(why), "%.400s has changed meanwhile", s->path);
	if (text && data[0]) {
		char *section = mem_printf("server %s", name), *with_line = text;

		text = edit_set(with_line, section, "data_directory", data);
		mem_free(with_line);
		mem_free(section);
	}
	if (!text || config_parse(server, text, name, s->path, why, sizeof(why)) < 0) {
		fail("the disk cannot be added to the configuration: %s", why);
		mem_free(text);
		text = NULL;
	}
	mem_free(before);
	return text;
}

bool disk_choose_new(struct disk_work *w, const char *dir, const char *data, server_id_t id)
{
	struct disk *d = &w->disk;
	unsigned number = 0;
	char *text;

	if (!disk_has_own_place(w->s, dir, 0))
		return false;
	if (data && (!slow_disk_has_level(w->status) || !disk_has_own_place(w->s, data, 0) ||
	             !slow_disk_is_mounted(dir, data)))
		return false;
	do {
		if (++number > NUMBERS)
			return fail("no port from %d on is free for another core server", PLAN_CORE_PORT);
		snprintf(d->name, sizeof(d->name), "core%.0u", number > 1 ? number : 0);
	} while (!name_is_free(w->s, number, d->name));
	d->is_new = true;
	text = text_with(w->s, d->name, id ? id : choose_id(w), dir, data ? data : "", &d->server);
	mem_free(text);
	return text != NULL;
}

static bool choose_place(struct disk_work *w, const char *dir)
{
	const char *data = ctl_value(&w->s->ctl, &setup_data_on);
	const struct disk *d = &w->disk;

	if (!(dir[0] == '/' && disk_find(w->s, dir, &w->disk)) && !disk_choose_new(w, dir, data, 0))
		return false;
	if (data && (!disk_same_place(data, d->server.data_directory) || disk_same_place(data, dir)))
		return fail("%s is core server %" PRIu32 " already: each slow disk needs a directory of "
		            "its own on the SSD. distcloud disk move-index gives an SSD to a server that "
		            "exists", disk_places(d), d->server.id);
	if (!d->is_new && !disk_has_no_move(d))
		return false;
	if (!d->is_new && disk_is_formatted(d))
		return true;
	if (disk_entry(w->status, d))
		return fail("%s belongs to core server %" PRIu32 ", whose data is not there: mount its "
		            "disk. If that is lost, run distcloud disk replace %s",
		            files_have_identity(&d->server) && d->server.data_directory[0]
		                    ? d->server.data_directory
		                    : d->server.directory,
		            d->server.id, d->name);
	return disk_may_format(d, "empty it, or name another directory") &&
	       (!d->is_new || slow_disk_judge_ssd(w->s, w->status, &d->server, w->old.server.id));
}

/* --- its class --- */

static const char *class_of(const struct status_server *server)
{
	return server && server->has.class ? server->class : "default";
}

/* The name by which the map knows this machine's other disks. "" stands for a machine of its own. */
static const char *machine_name(const struct disk_work *w)
{
	for (unsigned i = 0; i < w->s->config.servers; i++) {
		const struct status_server *other = status_lookup(w->status, w->s->config.here[i].id);

		if (other->kind == SERVER_CORE)
			return other->machine;
	}
	return "";
}

/* The cluster learns the class before the server registers, so that no other data is placed on it. */
static bool tell_class(struct disk_work *w, bool dry_run)
{
	const struct config *server = &w->disk.server;
	struct disk_class_order order = {.class = w->class, .dry_run = dry_run, .machine = machine_name(w),
	                                 .total = server->capacity};
	struct class_estimate estimate;
	struct hardware_disk disk;

	if (!w->class)
		return true;
	if (!order.total && hardware_measure(server, true, &disk))
		order.total = disk.data.bytes;
	FIELD_SET(&order, site, config_site_name(server, server->own_site));
	numbers_append(ctl_arena(), &order.servers, server->id);
	if (!CALL_LEADER(&w->s->ctl, disk_set_class, &order, &estimate))
		return false;
	w->attracts = estimate.bytes;
	if (dry_run && *estimate.crossing)
		setup_say(w->s, "warning: %s", estimate.crossing);
	return true;
}

/* A replacement gets the class of the old disk (trap C9). A new disk may have the id of a forgotten one, so it
 * is given the default class too. */
static bool choose_class(struct disk_work *w)
{
	const struct status_server *entry = disk_entry(w->status, &w->disk);
	const char *named = ctl_value(&w->s->ctl, &option_class);

	if (entry)
		return !named || strcmp(named, class_of(entry)) == 0 ||
		       fail("core server %" PRIu32 " has the class %s: change that with distcloud disk set "
		            "--class %s %" PRIu32, entry->id, class_of(entry), named, entry->id);
	w->class = named;
	if (!named && w->disk.is_new && w->status->level >= LEVEL_DISK_CLASSES)
		w->class = class_of(disk_entry(w->status, &w->old));
	return tell_class(w, true);
}

bool disk_choose(struct disk_work *w, const char *dir)
{
	return choose_place(w, dir) && choose_class(w);
}

bool disk_is_in_use(const struct disk_work *w)
{
	return state_is_in_service(status_lookup(w->status, w->disk.server.id)->state) &&
	       files_in_use(w->disk.server.directory);
}

/* --- the steps --- */

void disk_say_plan(const struct disk_work *w)
{
	const struct disk *d = &w->disk;
	const struct config *server = &d->server;
	const struct setup *s = w->s;

	setup_say(s, "%s %s core server %" PRIu32 " in %s, the service distcloud@%s:", server->directory,
	          d->is_new ? "becomes" : "is", server->id,
	          ctl_shown(config_site_name(server, server->own_site)), d->name);
	if (server->data_directory[0])
		setup_say(s, "  it keeps its journal and index there, and its data in %s",
		          server->data_directory);
	if (w->class && (w->status->classes.n > 0 || strcmp(w->class, "default") != 0))
		setup_say(s, "  it has the class %s", w->class);
	if (w->attracts)
		setup_say(s, "  about %s move to it from disks of other classes", ctl_size_text(w->attracts));
	if (d->is_new)
		setup_say(s, "  %s gets a line for it", s->path);
	if (!disk_is_formatted(d))
		setup_say(s, "  %s formatted", server->data_directory[0] ? "both are" : "the directory is");
	setup_say(s, "  the server is started and gets replicas; all machines have to reach it at %s",
	          server->advertise);
	if (install_is_third_site(w->status, config_site_name(server, server->own_site)))
		setup_say(s, "  %s", THIRD_SITE_EFFECT);
	if (!disk_is_formatted(d))
		disk_warn_of_mount(w, d);
}

/* The other disks of an adopted one's machine may have stopped a moment later, and still count as running. */
static bool was_beside_it(const struct disk_work *w, const struct status_server *server)
{
	const struct status_server *entry = disk_entry(w->status, &w->disk);

	return entry && server->kind == SERVER_CORE && *entry->machine &&
	       strcmp(server->machine, entry->machine) == 0;
}

/* A core server that nobody reaches would leave new files with a replica less. */
static bool others_reach_it(struct disk_work *w)
{
	struct setup *s = w->s;
	struct network_plan p = {
		.cluster = s->config.cluster, .config_path = s->path, .keys = &s->ctl.keys->ring};
	struct server_list others = {0};
	const int out = setup_divert(s);
	struct report r;
	bool good;

	FOR_EACH_IN(server, &w->status->servers) {
		bool own = false;

		for (unsigned k = 0; k < s->config.servers; k++)
			own |= s->config.here[k].id == server->id;
		if (!own && !was_beside_it(w, server))
			LIST_APPEND(ctl_arena(), &others, server);
	}
	report_begin(&r, s->path, false);
	network_plan_add_own(&p, &w->disk.server);
	network_plan_add_servers(&p, &others);
	network_check(&p, &r);
	good = report_end(&r) != CTL_FAILED;
	setup_undivert(out);
	network_plan_fini(&p);
	return good || fail("nothing is changed: mend that, and repeat this command");
}

static bool add_line(struct disk_work *w)
{
	struct disk *d = &w->disk;
	char *dir = mem_printf("%s", d->server.directory), *data = mem_printf("%s", d->server.data_directory);
	char *text = text_with(w->s, d->name, d->server.id, dir, data, &d->server);
	const bool good = text && files_replace(w->s->path, text) && setup_load(w->s, w->s->path);

	d->is_new = !good;
	mem_free(text);
	mem_free(data);
	mem_free(dir);
	return good;
}

bool disk_configure(struct disk_work *w)
{
	return others_reach_it(w) && add_line(w);
}

/* The cluster remembers that an id was drained, also after it has forgotten the server. */
bool disk_takes_replicas(struct disk_work *w)
{
	const struct drain_request in = {.server = w->disk.server.id, .drain = false};

	return CALL_LEADER(&w->s->ctl, drain, &in, &(struct drain_reply){0});
}

/* The operator has agreed to the plan, which names the effect of a third site. */
static bool take_into_use(struct disk_work *w)
{
	const char *site = config_site_name(&w->disk.server, w->disk.server.own_site);

	return install_is_third_site(w->status, site) ? install_use_third_site(w->s, site)
	                                              : disk_takes_replicas(w);
}

bool disk_add(struct disk_work *w, bool rebuilds)
{
	const bool is_new = w->disk.is_new;

	if ((is_new && !others_reach_it(w)) || !tell_class(w, false) || (is_new && !add_line(w)))
		return false;
	if (disk_format(w, rebuilds))
		return (disk_start(w) && take_into_use(w)) ||
		       fail("the disk is not in use yet: repeat this command, and it goes on");
	if (is_new && !disk_is_formatted(&w->disk) && files_erase_server(&w->disk.server) &&
	    disk_remove_line(w->s, &w->disk))
		fail("the disk is not added");
	return false;
}

bool disk_remove_line(struct setup *s, const struct disk *d)
{
	char *before = setup_load(s, s->path) ? files_read(s->path) : NULL, *text = NULL;
	bool good;

	for (unsigned i = 0; before && i < s->config.servers; i++)
		if (s->config.here[i].id == d->server.id)
			text = edit_remove_server(before, &s->config.here[i]);
	if (text && strcmp(s->dir, SYSTEM_CONFIG_DIR) == 0)
		user_release(d->name);
	good = before && (!text || (files_replace(s->path, text) && setup_load(s, s->path)));
	mem_free(text);
	mem_free(before);
	return good;
}

static enum ctl_exit add(struct disk_work *w)
{
	const struct disk *d = &w->disk;
	struct setup *s = w->s;

	if (!disk_choose(w, s->ctl.arguments[0]))
		return CTL_FAILED;
	if (disk_is_in_use(w)) {
		setup_say(s, "nothing to do: %s is core server %" PRIu32 " already", disk_places(d),
		          d->server.id);
		return setup_end(s, CTL_OK, false, NULL);
	}
	disk_say_plan(w);
	install_say_four_copies(s, w->status, config_site_name(&d->server, d->server.own_site), 1);
	if (!ctl_confirm(&s->ctl))
		return CTL_DEGRADED;
	if (!disk_add(w, false))
		return CTL_FAILED;
	setup_say(s,
	          "%s is in use as core server %" PRIu32 ". New files use it at once; distcloud rebalance "
	          "status says when the others move",
	          disk_places(d), d->server.id);
	install_say_without_systemd(s);
	return setup_end(s, CTL_OK, true, NULL);
}

static enum ctl_exit ctl_disk_add(struct ctl *c, const char *dir UNUSED)
{
	return ctl_class_is_valid(c) ? disk_command(c, add) : CTL_USAGE;
}

static const char disk_add_help[] =
	"usage: distcloud disk add [--yes] [--class NAME] [--data-on DIR] [--accept-less-safety] DIRECTORY\n\n"
	"Makes a core server for the empty disk that is mounted on DIRECTORY: checks its port, adds it to\n"
	"the configuration, formats it, issues its certificate and starts it. A directory that has data\n"
	"is refused. With --class it stores the projects of that class, and otherwise those of the class\n"
	"default. A site's first disk of a class is refused if the data of that class cannot fit on it.\n\n"
	"With --data-on, DIRECTORY is on an SSD and keeps the journal and index, and only the data lies on\n"
	"the slow disk that is mounted on DIR. Plan 2 % of that on the SSD. If two replicas of a block could\n"
	"share the SSD, the command needs --accept-less-safety.\n\n"
	ASKS_HELP;

const struct command command_disk_add = {
	.words = "disk add",
	.effect = COMMAND_CHANGES,
	.operands = "DIR",
	.summary = "store data on one more disk of this machine",
	.help = disk_add_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_yes, &option_class, &setup_data_on, &option_less_safety),
	.flags = COMMAND_LOCAL,
	.results = RESULT(setup_result),
	.run = ctl_disk_add,
};
