#include "cli/setup/options.h"

#include "cli/base/values.h"
#include "cli/host/system.h"

#include <stdio.h>

#define PATH_BYTES_MAX 150 /* with its key it fits a line of the configuration */

const struct command_option setup_site = {.name = "site", .has_value = true};
const struct command_option setup_address = {.name = "address", .has_value = true};
const struct command_option setup_advertise = {.name = "advertise", .has_value = true};
const struct command_option setup_data = {.name = "data", .has_value = true};
const struct command_option setup_data_on = {.name = "data-on", .has_value = true};
const struct command_option setup_mount = {.name = "mount", .has_value = true};
const struct command_option setup_no_mount = {.name = "no-mount"};
const struct command_option setup_page = {.name = "page", .has_value = true};
const struct command_option setup_nfs = {.name = "nfs", .has_value = true};
const struct command_option setup_nbd = {.name = "nbd", .has_value = true};
const struct command_option setup_libvirt = {.name = "libvirt"};
const struct command_option setup_name = {.name = "name", .has_value = true};
const struct command_option setup_no_data = {.name = "no-data"};
const struct command_option setup_witness = {.name = "witness"};

bool setup_is_plain_path(const char *path)
{
	for (const char *c = path; *c; c++)
		if ((uint8_t)*c <= ' ' || strchr("\"'\\#;:%\x7f", *c))
			return false;
	return path[0] == '/' && path[1] && strlen(path) <= PATH_BYTES_MAX && !strstr(path, "//") &&
	       !strstr(path, "/.");
}

static bool is_within(const char *inner, const char *outer)
{
	const size_t len = strlen(outer) - (outer[strlen(outer) - 1] == '/');

	return strncmp(inner, outer, len) == 0 && (inner[len] == '/' || inner[len] == '\0');
}

static const char *check_paths(const struct setup_options *o)
{
	const char *path[2 * SETUP_DISKS_MAX + 3] = {SETUP_STATE_DIR "/hint", SETUP_STATE_DIR "/access"};
	unsigned n = 2;

	for (unsigned i = 0; i < o->disks; i++) {
		if (strstr(o->data[i], ",/"))
			return "--data takes one directory: repeat it, as in --data /srv/a --data /srv/b";
		path[n++] = o->data[i];
		if (o->data_on[i] && !setup_is_plain_path(o->data_on[i]))
			return "--data-on takes " SETUP_PLAIN_PATH;
		if (o->data_on[i])
			path[n++] = o->data_on[i];
	}
	if (o->mount)
		path[n++] = o->mount;
	for (unsigned i = 0; i < n; i++) {
		if (!setup_is_plain_path(path[i]))
			return "--data and --mount take " SETUP_PLAIN_PATH;
		for (unsigned k = 0; k < i; k++)
			if (is_within(path[i], path[k]) || is_within(path[k], path[i]))
				return "each --data, --data-on and --mount needs a place of its own, none "
				       "inside another; hint and access in " SETUP_STATE_DIR " are taken";
	}
	return NULL;
}

static const char *check_advertise(const struct setup_options *o, bool joins)
{
	char text[ADDR_TEXT_MAX];

	if (!config_join_address(o->advertise, UINT16_MAX, text) || !config_is_address(text))
		return "--advertise takes a host name or an IP address, without a port";
	if (config_is_name(text) && !o->site && !o->witness && joins)
		return "a host name does not tell the site: add --site";
	return NULL;
}

/* The list as the configuration takes it. */
static const char *with_lengths(const char *list)
{
	char *rest = arena_text(ctl_arena(), list), *one;
	const char *all = "";

	while ((one = strtok_r(rest, " ,", &rest)))
		all = arena_printf(ctl_arena(), "%s%s%s", all, *all ? "," : "", network_with_length(one));
	return all;
}

static bool are_networks(const char *list)
{
	char text[PATH_BYTES_MAX + 1], *rest = text, *one;
	struct prefix network;
	unsigned n = 0;

	if (snprintf(text, sizeof(text), "%s", list) >= (int)sizeof(text))
		return false;
	for (; (one = strtok_r(rest, " ,", &rest)); n++)
		if (prefix_parse(one, &network) < 0)
			return false;
	return n > 0;
}

const char *setup_finish_options(struct setup_options *o, bool joins)
{
	const bool no_data = o->witness || o->no_data;
	const bool no_mount = o->witness || o->no_mount;

	if ((no_data && o->disks) || (no_mount && o->mount))
		return "--data and --mount contradict --no-data, --no-mount and --witness";
	o->page = o->page ? with_lengths(o->page) : NULL;
	o->nfs = o->nfs ? with_lengths(o->nfs) : NULL;
	if ((o->page && !are_networks(o->page)) || (o->nfs && !are_networks(o->nfs)))
		return "--page and --nfs take the networks of the clients, in up to 150 bytes, such as "
		       "10.1.0.0/16,10.2.0.7/32,2001:db8:1::/64";
	if ((o->address && o->address[0] == '[') || (o->advertise && o->advertise[0] == '['))
		return "--address and --advertise take an IPv6 address without brackets or port, such as "
		       "2001:db8:1::10";
	if (o->nfs && o->witness)
		return "a witness serves no files: leave out --nfs";
	if ((o->nbd || o->libvirt) && no_mount)
		return "--nbd and --libvirt are for a hypervisor, which mounts the datastore";
	if (o->nbd && (!host_is_plain_name(o->nbd) || o->nbd[0] == '-'))
		return "--nbd takes the group that QEMU runs as, such as libvirt-qemu, or root";
	if (no_data && no_mount && !o->witness && !o->nfs)
		return "a machine without data and mount is a witness: say --witness";
	if (o->disks > SETUP_DISKS_MAX)
		return "--data may be given 7 times; add further disks afterwards, with distcloud disk add";
	if ((o->site && !host_is_plain_name(o->site)) || (o->name && !host_is_plain_name(o->name)))
		return "a name has 1 to 31 letters, digits, dots, hyphens or underscores";
	if (o->advertise && check_advertise(o, joins))
		return check_advertise(o, joins);
	if (!no_data && !o->disks)
		o->data[o->disks++] = "/srv/distcloud";
	if (!no_mount && !o->mount)
		o->mount = "/datastore";
	return check_paths(o);
}

/* Each --data-on belongs to the --data before it. */
static bool pair_disks(const struct ctl *c, struct setup_options *o)
{
	unsigned disks = 0;

	for (const struct given_option *given = c->options; given && given->name; given++) {
		disks += strcmp(given->name, setup_data.name) == 0;
		if (strcmp(given->name, setup_data_on.name) != 0 || disks > SETUP_DISKS_MAX)
			continue;
		if (disks == 0 || o->data_on[disks - 1])
			return false;
		o->data_on[disks - 1] = given->value;
	}
	return true;
}

const char *setup_read_options(const struct ctl *c, bool joins, struct setup_options *o)
{
	*o = (struct setup_options){
		.site = ctl_value(c, &setup_site),
		.address = ctl_value(c, &setup_address),
		.advertise = ctl_value(c, &setup_advertise),
		.name = ctl_value(c, &setup_name),
		.mount = ctl_value(c, &setup_mount),
		.page = ctl_value(c, &setup_page),
		.nfs = ctl_value(c, &setup_nfs),
		.nbd = ctl_value(c, &setup_nbd),
		.libvirt = ctl_has(c, &setup_libvirt),
		.witness = ctl_has(c, &setup_witness),
		.no_data = ctl_has(c, &setup_no_data),
		.no_mount = ctl_has(c, &setup_no_mount),
		.data_given = ctl_has(c, &setup_data),
	};
	o->disks = ctl_values(c, &setup_data, o->data, SETUP_DISKS_MAX);
	if (!pair_disks(c, o))
		return "each --data-on follows the --data that keeps its journal and index, as in --data "
		       "/srv/ssd/core --data-on /srv/hdd1 --data /srv/ssd/core2 --data-on /srv/hdd2";
	return setup_finish_options(o, joins);
}
