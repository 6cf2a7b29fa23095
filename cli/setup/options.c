#include "cli/setup/options.h"

#include "cli/setup/plan.h"

#include <stdio.h>
#include <stdlib.h>

#define BIT(option) (1u << ((option) - SETUP_SITE))
#define OF_BOTH \
	(BIT(SETUP_SITE) | BIT(SETUP_ADDRESS) | BIT(SETUP_DATA) | BIT(SETUP_MOUNT) | BIT(SETUP_NO_MOUNT) | \
	 BIT(SETUP_ADVERTISE) | BIT(SETUP_PAGE))
#define PATH_BYTES_MAX 150 /* with its key it fits a line of the configuration */
#define VALID_DEFAULT (3600 * NSEC_SEC)

bool setup_take_option(struct setup_options *o, int option, const char *value)
{
	if (option < SETUP_SITE || option >= SETUP_OPTIONS_END)
		return false;
	o->given |= BIT(option);
	o->site = option == SETUP_SITE ? value : o->site;
	o->address = option == SETUP_ADDRESS ? value : o->address;
	o->advertise = option == SETUP_ADVERTISE ? value : o->advertise;
	o->name = option == SETUP_NAME ? value : o->name;
	o->mount = option == SETUP_MOUNT ? value : o->mount;
	o->valid_text = option == SETUP_VALID ? value : o->valid_text;
	o->witness |= option == SETUP_WITNESS;
	o->project = option == SETUP_PROJECT ? value : o->project;
	o->page = option == SETUP_PAGE ? value : o->page;
	o->yes |= option == SETUP_YES;
	o->data_given |= option == SETUP_DATA;
	if (option == SETUP_DATA && o->disks++ < SETUP_DISKS_MAX)
		o->data[o->disks - 1] = value;
	return true;
}

static unsigned allowed_for(const char *command)
{
	if (strcmp(command, "bootstrap") == 0)
		return OF_BOTH | BIT(SETUP_NAME);
	if (strcmp(command, "join") == 0)
		return OF_BOTH | BIT(SETUP_NO_DATA) | BIT(SETUP_WITNESS);
	return strcmp(command, "invite") == 0 ? BIT(SETUP_VALID) | BIT(SETUP_PROJECT) : 0;
}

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
	const char *path[SETUP_DISKS_MAX + 3] = {SETUP_STATE_DIR "/hint", SETUP_STATE_DIR "/access"};
	unsigned n = 2;

	for (unsigned i = 0; i < o->disks; i++)
		path[n++] = o->data[i];
	if (o->mount)
		path[n++] = o->mount;
	for (unsigned i = 0; i < n; i++) {
		if (!setup_is_plain_path(path[i]))
			return "--data and --mount take a full path of up to 150 bytes, without spaces, "
			       "quotes, hidden directories or any of #;:%";
		for (unsigned k = 0; k < i; k++)
			if (is_within(path[i], path[k]) || is_within(path[k], path[i]))
				return "each --data and --mount needs a place of its own, none inside "
				       "another; hint and access in " SETUP_STATE_DIR " are taken";
	}
	return NULL;
}

static const char *check_advertise(const struct setup_options *o, const char *command)
{
	char text[ADDR_TEXT_MAX];

	if (!config_join_address(o->advertise, UINT16_MAX, text) || !config_is_address(text))
		return "--advertise takes a host name or an IP address, without a port";
	if (config_is_name(text) && !o->site && !o->witness && strcmp(command, "join") == 0)
		return "a host name does not tell the site: add --site";
	return NULL;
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

/* As in a configuration, or in hours or days. */
static bool parse_valid(const char *text, nsec_t *out)
{
	const size_t digits = strspn(text, "0123456789");
	const nsec_t hours = strcmp(text + digits, "h") == 0 ? 1 : strcmp(text + digits, "d") == 0 ? 24 : 0;

	if (!hours || digits == 0 || digits > 4)
		return config_parse_duration(text, out) == 0;
	*out = strtol(text, NULL, 10) * hours * 3600 * NSEC_SEC;
	return true;
}

const char *setup_finish_options(struct setup_options *o, const char *command)
{
	const bool no_data = o->witness || (o->given & BIT(SETUP_NO_DATA));
	const bool no_mount = o->witness || (o->given & BIT(SETUP_NO_MOUNT));

	if (o->given & ~(allowed_for(command) | BIT(SETUP_YES)))
		return "one of the options is for another command";
	if ((no_data && o->disks) || (no_mount && o->mount))
		return "--data and --mount contradict --no-data, --no-mount and --witness";
	if ((o->page && !are_networks(o->page)) || (o->nfs && !are_networks(o->nfs)))
		return "--page and --nfs take the networks of the clients, in up to 150 bytes, such as "
		       "10.1.0.0/16,10.2.0.7/32";
	if (o->nfs && o->witness)
		return "a witness serves no files: leave out --nfs";
	if (no_data && no_mount && !o->witness && !o->nfs)
		return "a machine without data and mount is a witness: say --witness";
	if (o->disks > SETUP_DISKS_MAX)
		return "--data may be given 7 times; add further disks afterwards, with distcloud disk add";
	if ((o->site && !plan_is_name(o->site)) || (o->name && !plan_is_name(o->name)))
		return "a name has 1 to 31 letters, digits, dots, hyphens or underscores";
	if (o->advertise && check_advertise(o, command))
		return check_advertise(o, command);
	o->valid = VALID_DEFAULT;
	if (o->valid_text && !parse_valid(o->valid_text, &o->valid))
		return "--valid takes a duration such as 90s, 30min, 12h or 2d";
	if (!no_data && !o->disks)
		o->data[o->disks++] = "/srv/distcloud";
	if (!no_mount && !o->mount)
		o->mount = "/datastore";
	return check_paths(o);
}
