/* site add: sends a site of the configuration to the catalog.
 * site formatted: prints the catalog's first sites as a configuration has them. */
#include "cli/commands/commands.h"

#include "common/base/text.h"

#include <stdio.h>
#include <unistd.h>

struct site_spec *ctl_site_described(const struct config *c, const char *name)
{
	for (const struct map_site *s = c->site; s < c->site + c->sites; s++)
		if (strcmp(s->name, name) == 0 && text_is_utf8(name))
			return site_spec_of(ctl_arena(), s);
	return NULL;
}

/* Two rooms may share a network, so a script goes on. One that captures the output would hide the question. */
bool ctl_confirm_shared_network(const struct ctl *c, const char *name, const char *other)
{
	ctl_warn("warning: the new site %s lies in the network of site %s. Each may get a copy or a vote, so "
	         "they must not fail together. If they are one location, use the existing site",
	         name, ctl_shown(other));
	return !isatty(STDIN_FILENO) || !isatty(STDERR_FILENO) || ctl_confirm(c);
}

/* The id of another site of the configuration that has all of one of its networks; 0: none. */
static uint16_t enclosing_site(const struct config *c, const struct site_spec *spec)
{
	struct map_site site;

	(void)site_spec_parse(spec, &site);
	for (const struct map_site *s = c->site; s < c->site + c->sites; s++)
		for (const struct prefix *q = s->prefix; s->id != site.id && q < s->prefix + s->prefixes; q++)
			for (const struct prefix *p = site.prefix; p < site.prefix + site.prefixes; p++)
				if (q->bits <= p->bits && prefix_holds(q, p->family, p->addr))
					return s->id;
	return 0;
}

static enum ctl_exit confirm_site(struct ctl *c, const struct site_spec *site, const char *name)
{
	const uint16_t other = enclosing_site(c->config, site);
	const struct cluster_status *status;

	if (!other)
		return CTL_OK;
	if (!(status = ctl_get_status(c)))
		return CTL_FAILED;
	FOR_EACH_IN(known, &status->all_sites)
		if (known->id == site->id)
			return CTL_OK;
	return ctl_confirm_shared_network(c, name, config_site_name(c->config, other)) ? CTL_OK : CTL_DEGRADED;
}

static enum ctl_exit ctl_site_add(struct ctl *c, const char *name)
{
	const struct site_spec *site = ctl_site_described(c->config, name);
	char shown[TEXT_ESCAPED_BYTES(sizeof(c->config->site[0].name))];
	struct change_reply reply;
	enum ctl_exit code;

	name = text_escape(shown, sizeof(shown), name);
	if (!site)
		return fail_with(CTL_USAGE, "there is no [site %s] in %s: describe it there first, with its "
		                 "prefixes and an id that no site ever had", name, c->config_path);
	if ((code = confirm_site(c, site, name)) != CTL_OK)
		return code;
	if (!CALL_LEADER_ABOUT(c, arena_printf(ctl_arena(), "site %s", name), site_add, site, &reply))
		return CTL_FAILED;
	if (c->json)
		return PRINT_JSON(change_reply, &reply);
	if (reply.changed) {
		printf("site %s: added; servers there can be started, with a configuration that has its "
		       "section\n", name);
		if (c->config->sites <= SITES_WANTED)
			ctl_warn_of_two_sites();
	} else {
		printf("site %s: it is there already\n", name);
	}
	return CTL_OK;
}

static void print_section(const struct site_spec *site)
{
	char name[TEXT_ESCAPED_BYTES(sizeof(((struct map_site *)NULL)->name))];

	printf("[site %s]\nid = %" PRIu64 "%s",
	       text_escape(name, sizeof(name), site->name), site->id,
	       site->prefixes.n ? "\nprefixes =" : "");
	FOR_EACH_IN(prefix, &site->prefixes)
		printf(" %s", prefix);
	putchar('\n');
}

static void print_formatted(const struct formatted_reply *reply)
{
	puts("# Format a new hint server with a copy of its configuration that has these [site] sections and\n"
	     "# no others. In that copy, its address has to lie in one of them.");
	if (!reply->recorded)
		puts("# This cluster did not record its first sites: leave out those that site add brought.");
	FOR_EACH_IN(site, &reply->sites)
		print_section(site);
	printf("\n# Behind [machine]; in a server's own file the two keys belong to [server].\n"
	       "[server hint]\nsession = %" PRIu64 "ms\nshared = %" PRIu64 "ms\n",
	       reply->session_ms, reply->shared_ms);
}

static enum ctl_exit ctl_site_formatted(struct ctl *c, const char *unused UNUSED)
{
	struct formatted_reply reply;

	if (!CALL_LEADER_ABOUT(c, "the leader does not tell, as releases before 0.2.0 do not", formatted, NULL,
	                       &reply))
		return CTL_FAILED;
	if (c->json)
		return PRINT_JSON(formatted_reply, &reply);
	print_formatted(&reply);
	return CTL_OK;
}

static const char site_add_help[] =
	"usage: distcloud site add NAME\n\n"
	"Adds a site that the cluster was not formatted with, as its section [site NAME] in the\n"
	"configuration of this command describes it. Core and access servers can then be started there, with\n"
	"a configuration that has this section. Running servers need not know of it, and the votes stay\n"
	"where they are.\n";

const struct command command_site_add = {
	.words = "site add",
	.effect = COMMAND_CHANGES,
	.operands = "NAME",
	.summary = "add a site, as the configuration describes it",
	.help = site_add_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.results = RESULT(change_reply),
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
	.effect = COMMAND_READS,
	.summary = "the sections that a replaced hint server has to be formatted with",
	.help = site_formatted_help,
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(formatted_reply),
	.run = ctl_site_formatted,
};
