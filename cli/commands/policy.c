/* policy show, policy set: what happens when one of two data sites is away, the number of copies, compression
 * and relays between sites, and the times of scrubs, rebuilds and the trash. */
#include "cli/commands/commands.h"

#include <stdio.h>

#include "cli/trash/trash.h"
#include "common/admin/verbs/policy.h"
#include "common/base/text.h"

static const struct command_option option_alone = {.name = "alone", .has_value = true};
static const struct command_option option_prefer = {.name = "prefer", .has_value = true};
static const struct command_option option_copies = {.name = "copies", .has_value = true};
static const struct command_option option_compression = {.name = "compression", .has_value = true};
static const struct command_option option_links = {.name = "links", .has_value = true};
static const struct command_option option_scrub_every = {.name = "scrub-every", .has_value = true};
static const struct command_option option_rebuild_after = {.name = "rebuild-after", .has_value = true};
static const struct command_option option_trash = {.name = "trash", .has_value = true};

enum { TIME_SCRUB, TIME_REBUILD, TIME_TRASH }; /* the rows below */

static const struct time_setting {
	const struct command_option *option;
	const char *none;                        /* the word for 0 seconds */
	const char *meaning, *meaning_of_none; /* for policy show */
} time_settings[] = {
	{&option_scrub_every, "never",
	 "a disk's next scrub begins that long after its last one ended",
	 "only distcloud scrub begins a scrub"},
	{&option_rebuild_after, "never",
	 "the data of a disk that is dead for that long is rebuilt on the others of its site",
	 "the data of a dead disk is rebuilt only on your command"},
	{&option_trash, "off", "deleted files are kept for that long", "deleted files are gone"},
};

#define FOR_EACH_TIME(t)                                                                                       \
	for (const struct time_setting *t = time_settings; t < time_settings + ARRAY_LEN(time_settings); t++)

const char ctl_two_sites_note[] =
	"note: while exactly two sites have core servers, a new cluster lets one go on alone when the other is "
	"away. Writes made while a site is away would be lost with the other site; see distcloud policy show";

void ctl_warn_of_two_sites(void)
{
	puts(ctl_two_sites_note);
}

static void print_time(const struct time_setting *t, bool known, uint64_t seconds)
{
	const nsec_t time = (nsec_t)seconds * NSEC_SEC;
	char text[TIME_TEXT_BYTES];

	if (known)
		printf("%s: %s: %s\n", t->option->name, time ? time_format(time, text) : t->none,
		       time ? t->meaning : t->meaning_of_none);
}

/* False: it is neither whole seconds nor a word for none. For the trash, "never" could mean that files are
 * never kept, or never purged. */
static bool seconds_given(const char *text, const struct time_setting *t, uint64_t *out)
{
	const bool none = strcasecmp(text, t->none) == 0 || strcasecmp(text, "off") == 0;
	nsec_t time = 0;

	if (!none && (!(t->option == &option_scrub_every ? interval_parse : time_parse)(text, &time) ||
	              time == 0 || time % NSEC_SEC != 0))
		return false;
	*out = (uint64_t)(time / NSEC_SEC);
	return true;
}

/* 0: none, or no valid number. */
static unsigned copies_given(const struct ctl *c)
{
	const char *text = ctl_has(c, &option_copies) ? ctl_value(c, &option_copies) : "";

	return strcmp(text, "4") == 0 ? SLOTS : strcmp(text, "3") == 0 ? SITES_WANTED : 0;
}

static const char *check_options(const struct ctl *c)
{
	static char why[128];
	uint64_t seconds;

	if (ctl_has(c, &option_copies) && !copies_given(c))
		return "--copies takes 3, or 4 for two copies in each of two data sites";
	if (ctl_has(c, &option_links) &&
	    links_policy_named(ctl_value(c, &option_links)) == LINKS_POLICY_UNKNOWN)
		return "--links takes uplink, pairs if each pair of sites has a link of its own, or direct";
	FOR_EACH_TIME(t) {
		if (!ctl_has(c, t->option) || seconds_given(ctl_value(c, t->option), t, &seconds))
			continue;
		snprintf(why, sizeof(why), "--%s takes %s, or a time " TIME_EXAMPLES, t->option->name, t->none);
		return why;
	}
	return NULL;
}

static bool sets_a_time(const struct ctl *c)
{
	FOR_EACH_TIME(t)
		if (ctl_has(c, t->option))
			return true;
	return false;
}

static bool take_time(const struct ctl *c, const struct time_setting *t, uint64_t *seconds)
{
	return ctl_has(c, t->option) && seconds_given(ctl_value(c, t->option), t, seconds);
}

static bool take_text(const struct ctl *c, const struct command_option *option, const char **text)
{
	*text = ctl_has(c, option) ? ctl_value(c, option) : "";
	return ctl_has(c, option);
}

static void print_links(enum links_policy links)
{
	if (links == LINKS_POLICY_UPLINK)
		puts("links:    uplink: a large write leaves its site once, and a core server forwards it");
	else if (links == LINKS_POLICY_PAIRS)
		puts("links:    pairs: large writes use the links to both other sites, which forward them to "
		     "each other");
	else if (links == LINKS_POLICY_DIRECT)
		puts("links:    direct: an access server sends each copy itself");
}

static void print_policy(const struct cluster_policy *policy)
{
	if (policy->alone == ALONE_POLICY_GO_ON)
		puts("alone:    go-on: when one of two data sites is away, the other goes on; writes made "
		     "while a site is away would be lost with the other site");
	else
		puts("alone:    wait: when one of two data sites is away, fsync waits until it is back");
	if (*policy->prefer)
		printf("prefer:   %s, if only the link is cut and nothing else decides\n", policy->prefer);
	if (*policy->verdict)
		printf("verdict:  the link was cut, and %s goes on\n", policy->verdict);
	if (!policy->applies)
		puts("notice:   alone and prefer have no effect now: they need exactly two sites with core "
		     "servers");
	if (policy->copies == SLOTS)
		puts("copies:   4: a file in two data sites gets two copies in each");
	else if (policy->has.copies)
		printf("copies:   3%s\n",
		       policy->copies_apply ? ": one of the two data sites has a single copy" : "");
	if (*policy->copies_obstacle)
		printf("notice:   four copies have no effect now: %s\n", policy->copies_obstacle);
	if (policy->compression == COMPRESSION_POLICY_ON)
		puts("compression: on: file data is compressed between sites, unless the link is too fast");
	else
		puts("compression: off");
	if (policy->has.links)
		print_links(policy->links);
	print_time(&time_settings[TIME_SCRUB], policy->has.scrub_every_s, policy->scrub_every_s);
	print_time(&time_settings[TIME_REBUILD], policy->has.rebuild_after_s, policy->rebuild_after_s);
	print_time(&time_settings[TIME_TRASH], policy->has.trash_s, policy->trash_s);
}

static enum ctl_exit ctl_policy_show(struct ctl *c, const char *none UNUSED)
{
	struct policy_request in = {0};
	struct cluster_policy policy;
	enum ctl_exit code;

	in.has.alone = take_text(c, &option_alone, &in.alone);
	in.has.prefer = take_text(c, &option_prefer, &in.prefer);
	in.has.compression = take_text(c, &option_compression, &in.compression);
	in.has.links = take_text(c, &option_links, &in.links);
	in.has.scrub_every_s = take_time(c, &time_settings[TIME_SCRUB], &in.scrub_every_s);
	in.has.rebuild_after_s = take_time(c, &time_settings[TIME_REBUILD], &in.rebuild_after_s);
	in.has.trash_s = take_time(c, &time_settings[TIME_TRASH], &in.trash_s);
	in.copies = copies_given(c);
	in.confirm = ctl_has(c, &option_less_safety);
	if (!text_is_utf8(in.alone) || !text_is_utf8(in.prefer) || !text_is_utf8(in.compression))
		return fail_with(CTL_USAGE, "--alone, --prefer and --compression take text; "
		                 "see distcloud policy set --help");
	if (in.has.trash_s && (code = trash_confirm_time(c, in.trash_s)) != CTL_OK)
		return code;
	if (!(in.has.links         ? CALL_LEADER_ABOUT(c, "policy", policy_links, &in, &policy)
	      : in.copies          ? CALL_LEADER_ABOUT(c, "policy", policy_copies, &in, &policy)
	      : sets_a_time(c)     ? CALL_LEADER_ABOUT(c, "policy", policy_times, &in, &policy)
	      : in.has.compression ? CALL_LEADER_ABOUT(c, "policy", policy_compression, &in, &policy)
	                           : CALL_LEADER_ABOUT(c, "policy", policy, &in, &policy)))
		return CTL_FAILED;
	if (c->json)
		return PRINT_JSON(cluster_policy, &policy);
	print_policy(&policy);
	return CTL_OK;
}

static enum ctl_exit ctl_policy_set(struct ctl *c, const char *none)
{
	if (ctl_has(c, &option_alone) || ctl_has(c, &option_prefer) || ctl_has(c, &option_compression) ||
	    ctl_has(c, &option_links) || ctl_has(c, &option_copies) || sets_a_time(c))
		return ctl_policy_show(c, none);
	return fail_with(CTL_USAGE,
	                 "policy set needs --alone, --prefer, --copies, --compression, --links, "
	                 "--scrub-every, --rebuild-after or --trash; see distcloud policy set --help");
}

const struct command command_policy_show = {
	.words = "policy show",
	.effect = COMMAND_READS,
	.summary = "scrubs, rebuilds, the trash, two sites, copies, compression",
	.help = "usage: distcloud policy show\n\n"
	        "Says what happens when one of exactly two data sites is away, whether file data is\n"
	        "compressed and relayed between sites, how often disks are scrubbed, when a dead one is\n"
	        "rebuilt, and how long deleted files are kept. It gives the number of copies, and says if\n"
	        "four have no effect.\n",
	.results = RESULT(cluster_policy),
	.run = ctl_policy_show,
};

static const char policy_set_help[] =
	"usage: distcloud policy set [--alone go-on|wait] [--prefer SITE] [--compression on|off]\n"
	"                            [--scrub-every TIME|never] [--rebuild-after TIME|never]\n"
	"                            [--trash TIME|off] [--yes] [--copies 3|4] [--accept-less-safety]\n"
	"                            [--links uplink|pairs|direct]\n\n"
	"--alone and --prefer are for a cluster with exactly two data sites. With go-on, one site confirms\n"
	"writes alone while the other is away; those writes would be lost with it. With wait, fsync waits\n"
	"for both. If only the link between the two is cut, the site goes on that files depend on already,\n"
	"or else the leader's, or else the preferred one.\n\n"
	"--copies 4 gives each block two copies in each of exactly two data sites. Existing files get theirs\n"
	"in the background. It is refused if they do not fit. Going back to 3 needs --accept-less-safety.\n\n"
	"--compression on compresses file data between sites, however many there are. It is off by default:\n"
	"the sizes of packets then reveal something about the content, even with TLS.\n\n"
	"--links says how large writes and repairs travel. With uplink, the default, they leave their site\n"
	"once, and a core server forwards them. pairs is faster if each pair of sites has a link of its own,\n"
	"and slower if not. With direct, core servers send each other nothing.\n\n"
	"--scrub-every is the time from the end of a disk's scrub to its next one: 30d unless it is set.\n"
	"--rebuild-after is how long a disk or machine may be dead before its data is rebuilt in its site.\n"
	"--trash keeps deleted files for that long, also those that are in the trash already. If some of\n"
	"them would go within an hour, it asks; --yes answers for a script, and no gives exit code 1.\n"
	"A TIME is one " TIME_EXAMPLES ".\n";

const struct command command_policy_set = {
	.words = "policy set",
	.effect = COMMAND_CHANGES,
	.summary = "change these, or which site is preferred",
	.help = policy_set_help,
	.options = OPTIONS(&option_alone, &option_prefer, &option_compression, &option_scrub_every,
	                   &option_rebuild_after, &option_trash, &option_yes, &option_copies,
	                   &option_less_safety, &option_links),
	.results = RESULT(cluster_policy),
	.check = check_options,
	.run = ctl_policy_set,
};
