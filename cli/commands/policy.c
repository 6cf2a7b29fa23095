/* policy show, policy set: what happens when one of two data sites is away. */
#include "cli/commands/commands.h"

#include <stdio.h>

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
		puts("notice:   this has no effect now: it needs exactly two sites with core servers");
}

enum ctl_exit ctl_policy_show(struct ctl *c, const char *none UNUSED)
{
	json_t *args = json_pack("{s:s*, s:s*}", "alone", c->alone, "prefer", c->prefer), *reply = NULL;
	enum ctl_exit code = CTL_OK;
	int rc;

	if (!args) {
		fputs("distcloud: --alone and --prefer take text; see distcloud policy set --help\n", stderr);
		return CTL_USAGE;
	}
	rc = ctl_ask_leader(c, "policy", args, &reply);
	if (rc == -EREMOTEIO)
		fprintf(stderr, "distcloud: policy: %s\n", ctl_text(reply, "error"));
	if (rc < 0)
		code = CTL_FAILED;
	else if (c->json)
		code = ctl_print_json(reply);
	else
		print_policy(reply);
	json_decref(reply);
	json_decref(args);
	return code;
}

enum ctl_exit ctl_policy_set(struct ctl *c, const char *none)
{
	if (c->alone || c->prefer)
		return ctl_policy_show(c, none);
	fputs("distcloud: policy set needs --alone or --prefer; see distcloud policy set --help\n", stderr);
	return CTL_USAGE;
}
