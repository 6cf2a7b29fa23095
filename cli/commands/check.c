/* check: what a configuration says, and what is wrong with it, without starting anything. */
#include "cli/commands/commands.h"
#include "cli/host/encryption.h"
#include "cli/host/hardware.h"
#include "cli/host/system.h"
#include "cli/network/network.h"
#include "cli/rpc/own_machine.h"

#include "common/base/mem.h"
#include "common/disk/file_system.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

/* Warns about the first votes before the cluster is formatted with them. */
static void check_votes(struct report *r, const struct config *c)
{
	unsigned votes = 0;

	for (unsigned i = 0; i < c->hints; i++)
		votes += c->hint[i].vote;
	for (unsigned i = 0; i < c->sites && votes > 1; i++) {
		unsigned here = 0;

		for (unsigned j = 0; j < c->hints; j++)
			here += c->hint[j].vote && c->hint[j].site == c->site[i].id;
		if (here > 0 && votes - here <= votes / 2)
			report_say(r, REPORT_NOTICE, "site %s holds %u of %u votes: without it nobody decides; "
			           "three sites with a vote each can do without any one", c->site[i].name, here,
			           votes);
	}
}

static void say_wrongs(struct report *r, const struct config *c, const char *path, const char *why)
{
	for (unsigned i = 0; i < c->wrongs; i++) {
		const struct config_wrong *w = &c->wrong[i];

		if (w->line)
			report_say(r, REPORT_ERROR, "%s:%u: %s", path, w->line, w->text);
		else
			report_say(r, REPORT_ERROR, "%s: %s", path, w->text);
	}
	if (c->wrongs == 0)
		report_say(r, REPORT_ERROR, "%s", why);
	if (c->wrongs == CONFIG_WRONGS_MAX)
		report_say(r, REPORT_ERROR, "%s: there may be more", path);
}

static void say_doubts(struct report *r, const struct config *c)
{
	for (unsigned i = 0; i < c->doubts; i++)
		report_say(r, REPORT_WARNING, "%s", c->doubt[i]);
}

/* A directory of `c` that `other` has too; NULL: none. */
static const char *shared_directory(const struct config *c, const struct config *other)
{
	const char *const own[] = {c->directory, c->data_directory};

	for (unsigned i = 0; i < ARRAY_LEN(own); i++)
		if (own[i][0] &&
		    (strcmp(own[i], other->directory) == 0 || strcmp(own[i], other->data_directory) == 0))
			return own[i];
	return NULL;
}

static const char *nbd_directory_of(const struct config *c)
{
	return c->nbd_directory[0] ? c->nbd_directory : CONFIG_NBD_DIRECTORY;
}

/* Finds addresses and directories that two servers of a machine share. Each may be right on its own. */
static void check_places(struct report *r, const struct config *c, const char *name,
                         const struct config *others, unsigned n)
{
	for (unsigned i = 0; i < n; i++) {
		const struct config *o = &others[i];

		if (strcmp(o->listen, c->listen) == 0)
			report_say(r, REPORT_ERROR, "%s listens on %s, where %s %u does", name, c->listen,
			           config_kind_name(o->kind), o->id);
		else if (shared_directory(c, o))
			report_say(r, REPORT_ERROR, "%s keeps its data in %s, where %s %u does", name,
			           shared_directory(c, o), config_kind_name(o->kind), o->id);
		else if (c->nbd && o->nbd && strcmp(nbd_directory_of(c), nbd_directory_of(o)) == 0)
			report_say(r, REPORT_ERROR, "%s has its NBD sockets in %s, where access %u does: give "
			           "it an nbd_directory of its own", name, nbd_directory_of(c), o->id);
	}
}

/* By O_PATH, since what looks into a mount may hang. */
static int find_directory(const char *path)
{
	int fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0)
		return -errno;
	close(fd);
	return 0;
}

/* Says why an access server could not mount on this machine. No mistake if the file is for another one. */
static void check_mount(struct report *r, const struct config *c, const char *path)
{
	char above[CONFIG_PATH_MAX];
	size_t len = strlen(c->mount);
	int rc = c->mount[0] ? find_directory(c->mount) : 0, rc_above;

	if (rc != -ENOENT && rc != -ENOTDIR)
		return;
	while (len > 1 && c->mount[len - 1] == '/')
		len--;
	while (len > 1 && c->mount[len - 1] != '/')
		len--;
	snprintf(above, sizeof(above), "%.*s", (int)len, c->mount);
	rc_above = find_directory(above);
	if (rc_above == -ENOENT || rc_above == -ENOTDIR)
		report_say(r, REPORT_NOTICE, "%s: this machine cannot mount on %s: there is no directory %s: "
		           "make it, or correct the path", path, c->mount, above);
	else if (rc == -ENOTDIR)
		report_say(r, REPORT_NOTICE, "%s: this machine cannot mount on %s: a file is there: name a "
		           "directory, or a path that does not exist yet", path, c->mount);
}

#define IF_REMOUNTED "If that is mounted elsewhere now, correct the configuration and the unit's drop-in"

/* Either of the two disks may be missing, and then the server does not start. */
static void check_data_directory(struct report *r, const struct config *c, const char *path)
{
	const char *data = c->data_directory;
	char *of_ssd = mounts_missing(c->directory), *missing = mounts_missing(data);
	char *advice = file_system_advice(data);
	const int rc = find_directory(data);

	if (of_ssd)
		report_say(r, REPORT_NOTICE, "%s: the SSD for %s is not mounted: mount %s", path, c->directory,
		           of_ssd);
	if (missing)
		report_say(r, REPORT_NOTICE, "%s: the slow disk for %s is not mounted: mount %s", path, data,
		           missing);
	else if (rc == -ENOENT || rc == -ENOTDIR)
		report_say(r, REPORT_NOTICE, "%s: this machine has no directory %s: mount the slow disk, or "
		           "correct data_directory and the unit's drop-in", path, data);
	else if (files_move_is_unfinished(c))
		report_say(r, REPORT_NOTICE,
		           "%s: the journal and index of core server %" PRIu32 " have not "
		           "left %s yet: run distcloud disk move-index %" PRIu32 " %s",
		           path, c->id, data, c->id, c->directory);
	else if (files_have_whole_server(c))
		report_say(r, REPORT_NOTICE, "%s: %s has the data of core server %" PRIu32 " itself: take "
		           "data_directory out of the configuration", path, c->directory, c->id);
	else if (files_have_identity(c) && !files_have_data_identity(c))
		report_say(r, REPORT_NOTICE, "%s: %s does not have the data of core server %" PRIu32 ": mount "
		           "its slow disk there. " IF_REMOUNTED ". Only if it is lost, run distcloud disk "
		           "replace %" PRIu32, path, data, c->id, c->id);
	else if (!of_ssd && !files_have_identity(c) && files_have_data_identity(c))
		report_say(r, REPORT_NOTICE, "%s: %s does not have the index of core server %" PRIu32 ": mount "
		           "its SSD. " IF_REMOUNTED ". Only if it is lost, run distcloud disk replace %" PRIu32,
		           path, c->directory, c->id, c->id);
	if (advice)
		report_say(r, REPORT_NOTICE, "%s", advice);
	mem_free(advice);
	mem_free(missing);
	mem_free(of_ssd);
}

/* The server makes all directories of the path, so only a file can be in its way. */
static void check_directory(struct report *r, const struct config *c, const char *path)
{
	char *advice = c->directory[0] && c->kind != SERVER_ACCESS ? file_system_advice(c->directory) : NULL;
	struct text_list of_boot = {0};

	files_add_boot_advice(c, true, &of_boot);
	FOR_EACH_IN(line, &of_boot)
		report_say(r, REPORT_NOTICE, "%s", line);
	if (advice)
		report_say(r, REPORT_NOTICE, "%s", advice);
	mem_free(advice);
	if (c->directory[0] && find_directory(c->directory) == -ENOTDIR)
		report_say(r, REPORT_NOTICE, "%s: this machine cannot keep data in %s: a file is in the way: "
		           "name a directory, or a path that does not exist yet", path, c->directory);
	if (c->data_directory[0])
		check_data_directory(r, c, path);
}

static void check_page(struct report *r, const struct config *c, const char *path)
{
	if (c->http[0] && !c->http_names[0])
		report_say(r, REPORT_NOTICE, "%s: the page " CONFIG_ANY_NAME, path);
}

static void check_disks(struct report *r, const struct config *servers, unsigned n)
{
	struct encryption_survey survey = {0};
	struct text_list notices;

	if (n == 0)
		return;
	hardware_check(servers, n, r);
	for (unsigned i = 0; i < n; i++)
		encryption_add_server(&survey, &servers[i]);
	notices = encryption_notices(&survey);
	FOR_EACH_IN(notice, &notices)
		report_say(r, REPORT_NOTICE, "%s", notice);
}

/* Checks each server as its program will read it, from its own file if there is one. */
static void check_machine(struct report *r, const struct config *machine, const char *path)
{
	struct config *all = mem_new(machine->servers * sizeof(*all));
	bool for_this = machine->address[0] == '\0' || own_machine_has_address(machine->address);
	char why[512], file[CONFIG_PATH_MAX];
	unsigned n = 0;

	for (unsigned i = 0; i < machine->servers; i++) {
		const struct config_here *here = &machine->here[i];
		struct config *c = &all[n];

		config_find_file(path, here->name, file);
		if (config_load_server(c, file, here->name, here->kind, why, sizeof(why)) < 0) {
			say_wrongs(r, c, file, why);
			continue;
		}
		report_server_here(r, c, here->name, file);
		say_doubts(r, c);
		check_page(r, c, file);
		if (for_this) {
			check_mount(r, c, file);
			check_directory(r, c, file);
		}
		check_places(r, c, here->name, all, n);
		n++;
	}
	if (for_this)
		check_disks(r, all, n);
	/* No mistake if the file is for another machine, or the network is not up yet. */
	if (r->worst != REPORT_ERROR && !for_this)
		report_say(r, REPORT_NOTICE, "%s: this machine does not have the address %s: is [machine] that "
		           "of another one?", path, machine->address);
	mem_free(all);
}

enum ctl_exit ctl_check(const char *path, bool json)
{
	static struct config c;
	struct report r;
	char why[512];

	report_begin(&r, path, json);
	if (config_load(&c, path, why, sizeof(why)) < 0) {
		say_wrongs(&r, &c, path, why);
		return report_end(&r);
	}
	report_cluster(&r, &c);
	if (c.kind != 0) {
		report_server(&r, &c);
		check_page(&r, &c, path);
		check_mount(&r, &c, path);
		check_directory(&r, &c, path);
		if (c.servers == 0)
			check_disks(&r, &c, 1);
	}
	check_votes(&r, &c);
	say_doubts(&r, &c);
	check_machine(&r, &c, path);
	return report_end(&r);
}

static const struct command_option option_network = {.name = "network"};

static enum ctl_exit run_check(struct ctl *c, const char *path)
{
	if (path)
		c->config_path = path;
	if (ctl_has(c, &option_network))
		return ctl_with_cluster(c, COMMAND_WHOLE_CLUSTER, ctl_check_network);
	return ctl_check(c->config_path, c->json);
}

static const char check_help[] =
	"usage: distcloud check [--network] [CONFIG]\n\n"
	"Prints what the configuration file of a machine, of a server or of the cluster says, and everything\n"
	"that is wrong with it. Nothing is started, and only a core server with a disk beyond 16 TiB is\n"
	"asked. Exit code 1 if something in it is probably a mistake, 2 if the file is refused.\n"
	"\n"
	"With --network it tries the ports of core and hint servers in both directions instead, measures\n"
	"round trips, loss, MTU, clocks and the disks' sync latency, and says how often a database here can\n"
	"commit. This machine's servers need not run. Exit code 1 if something should be better, 2 if a port\n"
	"or a disk cannot be used.\n";

const struct command command_check = {
	.words = "check",
	.effect = COMMAND_READS,
	.operands = "[CONFIG]",
	.summary = "what is wrong with a configuration; --network measures the network",
	.help = check_help,
	.arguments_max = 1,
	.options = OPTIONS(&option_network),
	.flags = COMMAND_LOCAL,
	.results = RESULT(check_result),
	.run = run_check,
};
