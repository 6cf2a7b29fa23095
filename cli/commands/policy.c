/* policy show, policy set: what happens when one of two data sites is away, and compression between sites. */
#include "cli/commands/commands.h"

#include <stdio.h>

static const struct command_option option_alone = {.name = "alone", .has_value = true};
static const struct command_option option_prefer = {.name = "prefer", .has_value = true};
static const struct command_option option_compression = {.name = "compression", .has_value = true};

const char ctl_two_sites_note[] =
	"note: while exactly two sites have core servers, a new cluster lets one go on alone when the other is "
	"away. Writes made while a site is away would be lost with the other site; see distcloud policy show";

void ctl_warn_of_two_sites(void)
{
	puts(ctl_two_sites_note);
}

static void print_policy(const json_t *policy)
{
	if (strcmp(ctl_text(policy, "alone"), "go-on") == 0)
		puts("alone:    go-on: when one of two data sites is away, the other goes on; writes made "
		     "while a site is away would be lost with the other site");
	else
		puts("alone:    wait: when one of two data sites is away, fsync waits until it is back");
	if (*ctl_text(policy, "prefer"))
		printf("prefer:   %s, if only the link is cut and nothing else decides\n",
		       ctl_text(policy, "prefer"));
	if (*ctl_text(policy, "verdict"))
		printf("verdict:  the link was cut, and %s goes on\n", ctl_text(policy, "verdict"));
	if (!json_is_true(json_object_get(policy, "applies")))
		puts("notice:   alone and prefer have no effect now: they need exactly two sites with core "
		     "servers");
	if (strcmp(ctl_text(policy, "compression"), "on") == 0)
		puts("compression: on: file data is compressed between sites, unless the link is too fast");
	else
		puts("compression: off");
}

static enum ctl_exit ctl_policy_show(struct ctl *c, const char *none UNUSED)
{
	const char *alone = ctl_value(c, &option_alone), *prefer = ctl_value(c, &option_prefer);
	const char *compression = ctl_value(c, &option_compression);
	json_t *args = json_pack("{s:s*, s:s*, s:s*}", "alone", alone, "prefer", prefer, "compression",
	                         compression);
	const struct shown policy = {compression ? "policy-compression" : "policy", "policy", NULL,
	                             print_policy};
	enum ctl_exit code;

	if (!args) {
		fputs("distcloud: --alone, --prefer and --compression take text; "
		      "see distcloud policy set --help\n", stderr);
		return CTL_USAGE;
	}
	code = ctl_show(c, &policy, args);
	json_decref(args);
	return code;
}

static enum ctl_exit ctl_policy_set(struct ctl *c, const char *none)
{
	if (ctl_has(c, &option_alone) || ctl_has(c, &option_prefer) || ctl_has(c, &option_compression))
		return ctl_policy_show(c, none);
	fputs("distcloud: policy set needs --alone, --prefer or --compression; "
	      "see distcloud policy set --help\n", stderr);
	return CTL_USAGE;
}

const struct command command_policy_show = {
	.words = "policy show",
	.summary = "whether one of two sites goes on alone; compression",
	.help = "usage: distcloud policy show\n\n"
	        "Says what happens when one of exactly two data sites is away, and whether file data is\n"
	        "compressed between sites.\n",
	.run = ctl_policy_show,
};

static const char policy_set_help[] =
	"usage: distcloud policy set [--alone go-on|wait] [--prefer SITE] [--compression on|off]\n\n"
	"--alone and --prefer are for a cluster with exactly two data sites. With go-on, one site confirms\n"
	"writes alone while the other is away; those writes would be lost with it. With wait, fsync waits\n"
	"for both. If only the link between the two is cut, the site goes on that files depend on already,\n"
	"or else the leader's, or else the preferred one.\n\n"
	"--compression on compresses file data between sites, however many there are. It is off by default:\n"
	"the sizes of packets then reveal something about the content, even with TLS.\n";

const struct command command_policy_set = {
	.words = "policy set",
	.summary = "change these, or which site is preferred",
	.help = policy_set_help,
	.options = OPTIONS(&option_alone, &option_prefer, &option_compression),
	.run = ctl_policy_set,
};
