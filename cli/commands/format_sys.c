/* format, init: the directories of new servers. */
#include "cli/commands/commands.h"
#include "cli/host/system.h"

#include "common/base/mem.h"
#include "common/tls/keyring.h"

#include <libgen.h>
#include <stdio.h>
#include <unistd.h>

/* True if the server has no data yet. A disk that is not mounted looks the same, so all servers are formatted
 * only if none has data. */
static bool is_new(const char *file, const char *name)
{
	static struct config c;
	char why[512], identity[CONFIG_PATH_MAX + 16];

	if (config_load_server(&c, file, name, 0, why, sizeof(why)) < 0)
		return fail("%s", why);
	snprintf(identity, sizeof(identity), "%s/identity", c.directory);
	if (access(identity, F_OK) < 0 && !files_have_data_identity(&c) && !files_move_is_unfinished(&c))
		return files_are_mounted(c.directory, c.data_directory);
	return fail("%s has its directory already, %s: name the server that is new, such as "
	            "distcloud format core2", name,
	            access(identity, F_OK) == 0 ? c.directory : c.data_directory);
}

/* --- what a formatted server still lacks --- */

static bool demands_tls(const char *dir, const char *below, struct keyring *ring)
{
	char *path = mem_printf("%s/%s", dir, below), why[CONFIG_PATH_MAX + 128];
	const bool demands =
		keyring_load(ring, path, why, sizeof(why)) == 0 && ring->trust.mode == TLS_DEMANDED;

	mem_free(path);
	return demands;
}

/* By the keys of this command and of the other servers here, since the cluster need not run. */
static bool cluster_demands_tls(const char *path, const struct config *c, struct keyring *ring)
{
	static struct config other;
	char *copy = mem_printf("%s", path), *admin = mem_printf("admin-%" PRIu64, c->cluster);
	bool demands = demands_tls(dirname(copy), admin, ring);
	char file[CONFIG_PATH_MAX], why[512];

	for (const struct config_here *here = c->here; !demands && here < c->here + c->servers; here++) {
		config_find_file(path, here->name, file);
		demands = config_load_server(&other, file, here->name, 0, why, sizeof(why)) == 0 &&
		          demands_tls(other.directory, KEYRING_BELOW, ring);
	}
	mem_free(admin);
	mem_free(copy);
	return demands;
}

/* `name` NULL: `file` is the server's own, and nothing is said unless it needs a certificate. */
static void say_formatted(const char *file, const char *name)
{
	static struct config c;
	static struct keyring ring;
	const char *which = name ? name : file;
	char why[512];
	bool certified;

	if (config_load_server(&c, file, name, 0, why, sizeof(why)) < 0)
		return;
	certified = demands_tls(c.directory, KEYRING_BELOW, &ring) && keyring_has_valid_cert(&ring);
	if (!certified && cluster_demands_tls(file, &c, &ring))
		printf("%s is formatted, but has no certificate, which the cluster demands: run distcloud cert "
		       "issue %s, and then start it\n", which, which);
	else if (name && certified)
		printf("%s is ready to start\n", name);
	else if (name)
		printf("%s is ready to start, unless its cluster demands TLS: then run distcloud cert issue %s "
		       "first\n", name, name);
}

/* --- a hint server that is formatted again --- */

/* The end of a [hint] section. Its site may be younger than the configuration, and then gets a section too. */
static char *site_lines(const struct config *c, const struct cluster_status *status, server_id_t hint)
{
	const struct status_vote *vote = status_find_vote(status, hint);
	const char *name = vote ? vote->site : "";

	FOR_EACH_IN(site, &status->all_sites) {
		if (strcmp(site->name, name) != 0)
			continue;
		for (const struct map_site *s = c->site; s < c->site + c->sites; s++)
			if (s->id == site->id || strcmp(s->name, name) == 0)
				return mem_printf("site = %s\n", s->name);
		return mem_printf("site = %s\n\n[site %s]\nid = %" PRIu32 "\n", name, name, site->id);
	}
	return mem_printf("%s", "");
}

char *ctl_voter_sections(const struct config *c, const struct cluster_status *status, server_id_t id,
                         const char *addr)
{
	char *site = site_lines(c, status, id);
	char *lines = mem_printf("\n[hint %" PRIu32 "]\naddress = %s\nvote = yes\n%s", id, addr, site);

	mem_free(site);
	return lines;
}

static bool has_other_voter(const struct config *c, server_id_t own)
{
	for (const struct config_hint *h = c->hint; h < c->hint + c->hints; h++)
		if (h->vote && h->id != own)
			return true;
	return false;
}

static bool has_section(const struct config *c, server_id_t id)
{
	for (const struct config_hint *h = c->hint; h < c->hint + c->hints; h++)
		if (h->id == id)
			return true;
	return false;
}

/* The file is changed once, since one that names a single other voter would look finished. */
static enum ctl_exit name_voters(struct ctl *c, const char *name)
{
	static struct config server;
	char file[CONFIG_PATH_MAX], why[512], *text;
	struct cluster_status *status = ctl_get_status(c);
	bool good;

	if (!status)
		return fail_with(CTL_FAILED,
		                 "%s is not formatted, since it would become a cluster of its own: start the "
		                 "other voters. If half of all voters or more are lost, see how-to/restore.md "
		                 "in the manual", name);
	config_find_file(c->config_path, name, file);
	snprintf(why, sizeof(why), "it cannot be read");
	text = files_read(file);
	good = text && config_parse(&server, text, name, file, why, sizeof(why)) == 0;
	FOR_EACH_IN(v, &status->votes) {
		const server_id_t id = v->id;
		char *before = text, *lines;

		if (!good || !v->vote || has_section(&server, id))
			continue;
		lines = ctl_voter_sections(&server, status, id, v->addr);
		text = mem_printf("%s%s", before, lines);
		good = config_parse(&server, text, name, file, why, sizeof(why)) == 0;
		mem_free(lines);
		mem_free(before);
	}
	if (good && !has_other_voter(&server, server.id)) {
		snprintf(why, sizeof(why), "their sections say vote = no");
		good = false;
	}
	good = good ? files_replace(file, text)
	            : fail("%s is not formatted, since the other voters cannot be added to %s: %s", name, file,
	                   why);
	if (good)
		printf("%s now names the cluster's other voters\n", file);
	mem_free(text);
	return good ? CTL_OK : CTL_FAILED;
}

/* The file of a bootstrap has only its own vote, and a directory that is formatted so is a new cluster. The
 * machine's other servers know whether there are more by now. They learn of a vote a heartbeat after it is
 * given, so one that they know as a spare may have it. */
static bool lacks_voters(const char *path, const char *file, const char *name)
{
	static struct config server, machine;
	unsigned configured;
	char why[512];

	if (config_load_server(&server, file, name, SERVER_HINT, why, sizeof(why)) < 0 ||
	    has_other_voter(&server, server.id) || files_exist(server.directory, "identity") ||
	    config_load(&machine, path, why, sizeof(why)) < 0)
		return false;
	configured = machine.hints;
	ctl_add_learned_hints(&machine, path);
	return machine.hints > configured || has_other_voter(&machine, server.id);
}

/* --- the command --- */

static enum ctl_exit format_machine(const char *path, const struct config *machine)
{
	char file[CONFIG_PATH_MAX];
	unsigned n = 0;

	for (unsigned pass = 0; pass < 2; pass++) {
		for (unsigned i = 0; i < machine->servers; i++) {
			const struct config_here *here = &machine->here[i];

			if (here->kind == SERVER_ACCESS)
				continue;
			config_find_file(path, here->name, file);
			if (pass == 0 ? !is_new(file, here->name)
			              : ctl_format_server(file, here->name, true) != CTL_OK)
				return CTL_FAILED;
			n += pass;
			if (pass == 1)
				say_formatted(file, here->name);
		}
	}
	if (n == 0)
		fail("%s: [machine] has no core or hint server", path);
	return n ? CTL_OK : CTL_FAILED;
}

/* A third site may be a witness: no file says which sites have core servers. */
static bool may_have_two_sites(const struct config *c)
{
	bool hint = c->kind == SERVER_HINT;

	for (unsigned i = 0; i < c->servers; i++)
		hint |= c->here[i].kind == SERVER_HINT;
	return hint && (c->sites == 2 || c->sites == 3);
}

/* `server`: one of the machine that the configuration describes, or its own file; NULL: all of that machine. */
static enum ctl_exit ctl_format(struct ctl *c, const char *server)
{
	const char *path = c->config_path;
	static struct config machine;
	char why[512], file[CONFIG_PATH_MAX];
	enum server_kind kind;
	unsigned number;

	if (server && access(server, F_OK) < 0 && config_parse_name(server, &kind, &number) == 0) {
		config_find_file(path, server, file);
		if (kind == SERVER_HINT && lacks_voters(path, file, server) &&
		    ctl_with_cluster(c, 0, name_voters) != CTL_OK)
			return CTL_FAILED;
		if (ctl_format_server(file, server, false) != CTL_OK)
			return CTL_FAILED;
		say_formatted(file, server);
		return CTL_OK;
	}
	if (server && !strchr(server, '/') && access(server, F_OK) < 0)
		return fail_with(CTL_FAILED, "%s is neither a server, such as core2, nor a configuration file",
		                 server);
	if (server)
		path = server;
	if (config_load(&machine, path, why, sizeof(why)) < 0)
		return fail_with(CTL_FAILED, "%s", why);
	if (machine.kind != 0 || machine.servers > 0) {
		const enum ctl_exit code = machine.kind != 0 ? ctl_format_server(path, NULL, false)
		                                             : format_machine(path, &machine);

		if (code == CTL_OK && machine.kind != 0)
			say_formatted(path, NULL);
		if (code == CTL_OK && may_have_two_sites(&machine))
			ctl_warn_of_two_sites();
		return code;
	}
	return fail_with(CTL_FAILED,
	                 "%s: has no [machine] section, and no [server] section: say in [machine] which "
	                 "servers run here, or name the file of the server whose directory is to be made",
	                 path);
}

static const char format_help[] =
	"usage: distcloud format [SERVER]\n\n"
	"Makes the directories of this machine's core and hint servers, once, before their first start. If\n"
	"one of them has data already nothing is done: name the new server, such as core2, or its\n"
	"configuration file. A directory that has a server's data is left alone: exit code 2.\n";

const struct command command_format = {
	.words = "format",
	.effect = COMMAND_CHANGES,
	.operands = "[SERVER]",
	.summary = "make the directories of this machine's new servers (also: init)",
	.help = format_help,
	.arguments_max = 1,
	.flags = COMMAND_LOCAL,
	.run = ctl_format,
};

const struct command command_init = {
	.words = "init",
	.effect = COMMAND_CHANGES,
	.help = "usage: distcloud init [SERVER]\n\n"
	        "The same as distcloud format.\n",
	.arguments_max = 1,
	.flags = COMMAND_LOCAL,
	.run = ctl_format,
};
