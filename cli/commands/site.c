/* site add: sends a site of the configuration to the catalog.
 * site formatted: prints the catalog's first sites as a configuration has them. */
#include "cli/commands/commands.h"

#include "common/base/text.h"

#include <stdio.h>

json_t *ctl_site_described(const struct config *c, const char *name)
{
	json_t *o, *prefixes = json_array();

	for (unsigned i = 0; i < c->sites; i++) {
		const struct map_site *s = &c->site[i];
		char text[PREFIX_TEXT_MAX];

		if (strcmp(s->name, name) != 0)
			continue;
		for (unsigned k = 0; k < s->prefixes; k++) {
			prefix_format(&s->prefix[k], text);
			(void)json_array_append_new(prefixes, json_string(text));
		}
		o = json_pack("{s:i, s:s, s:o}", "id", (int)s->id, "name", s->name, "prefixes", prefixes);
		return o;
	}
	json_decref(prefixes);
	return NULL;
}

static enum ctl_exit ctl_site_add(struct ctl *c, const char *name)
{
	json_t *args = ctl_site_described(c->config, name), *reply = NULL;
	enum ctl_exit code = CTL_OK;
	char shown[TEXT_ESCAPED_BYTES(sizeof(c->config->site[0].name))];
	int rc;

	name = text_escape(shown, sizeof(shown), name);
	if (!args)
		return fail_with(CTL_USAGE, "there is no [site %s] in %s: describe it there first, with its "
		                 "prefixes and an id that no site ever had", name, c->config_path);
	rc = ctl_ask_leader(c, "site-add", args, &reply);
	if (rc < 0) {
		if (rc == -EREMOTEIO)
			fail("site %s: %s", name, ctl_text(reply, "error"));
		code = CTL_FAILED;
	} else if (c->json) {
		code = ctl_print_json(reply);
	} else if (json_is_true(json_object_get(reply, "changed"))) {
		printf("site %s: added; servers there can be started, with a configuration that has its "
		       "section\n", name);
		if (c->config->sites <= REPLICAS)
			ctl_warn_of_two_sites();
	} else {
		printf("site %s: it is there already\n", name);
	}
	json_decref(reply);
	json_decref(args);
	return code;
}

static void print_section(const json_t *site)
{
	char name[TEXT_ESCAPED_BYTES(sizeof(((struct map_site *)NULL)->name))];
	const json_t *prefix;
	size_t i;

	printf("[site %s]\nid = %" PRIu64 "%s",
	       text_escape(name, sizeof(name), ctl_text(site, "name")), ctl_number(site, "id"),
	       json_array_size(json_object_get(site, "prefixes")) ? "\nprefixes =" : "");
	json_array_foreach(json_object_get(site, "prefixes"), i, prefix)
		printf(" %s", json_is_string(prefix) ? json_string_value(prefix) : "");
	putchar('\n');
}

static void print_formatted(const json_t *reply)
{
	const json_t *site;
	size_t i;

	puts("# Format a new hint server with a copy of its configuration that has these [site] sections and\n"
	     "# no others. In that copy, its address has to lie in one of them.");
	if (!json_is_true(json_object_get(reply, "recorded")))
		puts("# This cluster did not record its first sites: leave out those that site add brought.");
	json_array_foreach(json_object_get(reply, "sites"), i, site)
		print_section(site);
	printf("\n# Behind [machine]; in a server's own file the two keys belong to [server].\n"
	       "[server hint]\nsession = %" PRIu64 "ms\nshared = %" PRIu64 "ms\n",
	       ctl_number(reply, "session_ms"), ctl_number(reply, "shared_ms"));
}

static enum ctl_exit ctl_site_formatted(struct ctl *c, const char *unused)
{
	enum ctl_exit code = CTL_OK;
	json_t *reply = NULL;
	int rc = ctl_ask_leader(c, "formatted", NULL, &reply);

	(void)unused;
	if (rc == -EREMOTEIO)
		fail("the leader does not tell, as releases before 0.2.0 do not: %s", ctl_text(reply, "error"));
	if (rc < 0)
		code = CTL_FAILED;
	else if (c->json)
		code = ctl_print_json(reply);
	else
		print_formatted(reply);
	json_decref(reply);
	return code;
}

static const char site_add_help[] =
	"usage: distcloud site add NAME\n\n"
	"Adds a site that the cluster was not formatted with, as its section [site NAME] in the\n"
	"configuration of this command describes it. Core and access servers can then be started there, with\n"
	"a configuration that has this section. Running servers need not know of it, and the votes stay\n"
	"where they are.\n";

const struct command command_site_add = {
	.words = "site add",
	.operands = "NAME",
	.summary = "add a site, as the configuration describes it",
	.help = site_add_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.run = ctl_site_add,
};

static const char site_formatted_help[] =
	"usage: distcloud site formatted\n\n"
	"Prints the [site] sections and the times that the hint servers were formatted with. A hint server\n"
	"with a new directory has to be formatted with the same, even if sites were added or got other\n"
	"prefixes since. It is started with the present configuration. This matters only until an upgrade\n"
	"from 0.1.0 is finished.\n";

const struct command command_site_formatted = {
	.words = "site formatted",
	.summary = "the sections that a replaced hint server has to be formatted with",
	.help = site_formatted_help,
	.flags = COMMAND_WHOLE_CLUSTER,
	.run = ctl_site_formatted,
};
