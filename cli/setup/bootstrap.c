/* distcloud bootstrap: a cluster of one machine, which demands TLS from its first moment. */
#include "cli/setup/setup.h"

#include "common/admin/limits.h"
#include "common/admin/verbs/policy.h"
#include "common/base/clock.h"
#include "common/base/mem.h"

#include <stdio.h>
#include <sys/random.h>
#include <sys/stat.h>

#define CLUSTER_ID_FIRST 100000000u /* nine digits */
#define INVITATIONS 2

static bool create(struct setup *s, struct plan *p, struct keyring *ca)
{
	char why[PLAN_WHY_BYTES];
	struct host host;
	uint64_t noise;

	if (!install_prepare(s, NULL, &host))
		return false;
	if (getrandom(&noise, sizeof(noise), 0) != (ssize_t)sizeof(noise))
		return fail("the system gives no random numbers");
	p->number = 1;
	p->config.cluster = CLUSTER_ID_FIRST + noise % (9 * CLUSTER_ID_FIRST);
	snprintf(p->config.name, sizeof(p->config.name), "%s",
	         s->options->name ? s->options->name : "distcloud");
	if (!plan_machine(p, s->options, &host, why))
		return fail("%s", why);
	if (keyring_found(ca, p->config.cluster, TLS_DEMANDED, clock_wall() / NSEC_SEC) < 0)
		return fail("OpenSSL makes no key or certificate");
	setup_say(s, "making cluster %s with the id %" PRIu64 ", and its certificate authority", p->config.name,
	          p->config.cluster);
	install_say_plan(s, p);
	if (!files_write(s->mark, "", 0, 0600) || !install_draft(s, p))
		return false;
	if (!install_has_slow_disks(s) || slow_disk_judge_ssd(s, NULL, NULL, 0))
		return install_format(s, ca);
	files_remove(s->draft, NULL);
	files_remove(s->mark, NULL);
	return false;
}

static bool begin(struct setup *s)
{
	struct plan *p;
	struct keyring *ca;
	struct stat mark;
	bool good;

	if (files_exist(s->path, NULL)) {
		if (stat(s->mark, &mark) < 0 || mark.st_size != 0)
			return fail("this machine has a cluster already, in %s: distcloud invite adds "
			            "machines to it, and distcloud leave takes this one out", s->path);
		setup_say(s, "an earlier bootstrap has not finished: going on with %s", s->path);
		return setup_load(s, s->path);
	}
	p = mem_new(sizeof(*p));
	ca = mem_new(sizeof(*ca));
	good = create(s, p, ca);
	mem_free(ca);
	mem_free(p);
	return good;
}

/* The leader enters the CA into the catalog a moment after the first session. */
static bool has_ca(struct setup *s)
{
	const nsec_t end = clock_boottime() + s->ctl.timeout;
	struct certs_reply certs;

	while (CALL_LEADER(&s->ctl, certs, NULL, &certs) && certs.mode != TLS_DEMANDED) {
		if (clock_boottime() > end)
			return fail("the catalog has not taken the certificate authority");
		ask_pause(s->ctl.ask, SETUP_ASK_EVERY);
	}
	return certs.mode == TLS_DEMANDED;
}

static bool turn_rebuilds_on(struct setup *s)
{
	const struct policy_request in = {.rebuild_after_s = REBUILD_AFTER_USUAL_S};

	return CALL_LEADER(&s->ctl, policy_times, &in, &(struct cluster_policy){0});
}

static bool start(struct setup *s)
{
	const bool certified = keyring_has_valid_cert(&s->ctl.keys->ring);
	struct cluster_status *status;

	if (!certified)
		ctl_borrow_ca_key(&s->ctl);
	if (!install_start(s, true) || !install_start(s, false) || !(status = install_wait(s)))
		return false;
	return has_ca(s) && (certified || ctl_issue_admin(&s->ctl)) && turn_rebuilds_on(s);
}

static enum ctl_exit finish(struct setup *s)
{
	char token[INVITATIONS][TOKEN_TEXT_BYTES];
	const struct text_list tokens = {.at = (const char *[]){token[0], token[1], NULL}, .n = INVITATIONS};

	if (!start(s) || !invite_make(&s->ctl, token[0]) || !invite_make(&s->ctl, token[1]))
		return fail_with(CTL_FAILED, "bootstrap has not finished: repeat it, and it goes on");
	install_finish(s);
	setup_say(s,
	          "all files are lost with this machine until others have joined; distcloud status says more");
	setup_say(s, "to get a mail when a problem begins or ends: distcloud notify set ADDRESS");
	setup_say(s, "what is deleted is gone at once; distcloud policy set --trash 7d keeps it for a week");
	if (!s->ctl.json)
		printf("\nRun one of these lines as root on each further machine. Each is good once, for an\n"
		       "hour, and opens the whole cluster: keep them secret. distcloud invite prints more.\n"
		       "\ndistcloud join %s\n\ndistcloud join %s\n", token[0], token[1]);
	return setup_end(s, CTL_OK, true, &tokens);
}

static const char *check_options(const struct ctl *c)
{
	struct setup_options options;

	return setup_read_options(c, false, &options);
}

static enum ctl_exit ctl_bootstrap(struct ctl *c, const char *unused UNUSED)
{
	struct setup_options options;
	struct setup *s = setup_open(c);
	enum ctl_exit code;

	if (!s)
		return CTL_FAILED;
	(void)setup_read_options(c, false, &options); /* check_options() has passed them */
	s->options = &options;
	code = begin(s) ? finish(s) : CTL_FAILED;
	setup_close(s);
	return code;
}

static const char bootstrap_help[] =
	"usage: distcloud bootstrap [OPTION...]\n\n"
	"Makes a new cluster on this machine: its certificates, configuration, directories, services and\n"
	"mount. Prints the lines that add two more machines. A directory that is not empty is refused. If\n"
	"it is interrupted, repeat it. About this machine:\n\n"
	MACHINE_HELP
	"  --name NAME     the cluster's name, which df shows\n";

const struct command command_bootstrap = {
	.words = "bootstrap",
	.effect = COMMAND_CHANGES,
	.summary = "make a new cluster on this machine, and start it",
	.help = bootstrap_help,
	.options = OPTIONS(MACHINE_OPTIONS, &setup_name),
	.flags = COMMAND_LOCAL,
	.results = RESULT(setup_result),
	.check = check_options,
	.run = ctl_bootstrap,
};
