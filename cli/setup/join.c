/* distcloud join. The token buys an administrator's certificate and a range of ids. All else is done with the
 * orders that an administrator could give, and each of them may be repeated. A project's token buys the
 * certificates of a member instead, and no order is needed. */
#include "cli/setup/setup.h"

#include "common/admin/verbs/stats.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "cli/cert/cert.h"
#include "cli/network/network.h"
#include "cli/host/ownership.h"

#include <stdio.h>
#include <unistd.h>

#define SITE_ATTEMPTS 20 /* others that join at the same time may take the site's id */
#define CA_KEY_WITHIN (20 * NSEC_SEC) /* and the command's timeout */

/* --- token and key --- */

/* Mail breaks long lines, so white space does not count. */
static int add_piece(char text[TOKEN_TEXT_BYTES], const char *piece, struct token *out)
{
	size_t len = strlen(text);

	for (; *piece && len + 1 < TOKEN_TEXT_BYTES; piece++)
		if (!strchr(" \t\r\n", *piece))
			text[len++] = *piece;
	text[len] = '\0';
	return token_parse(text, out);
}

/* The words before the token are left out. At a terminal it does not wait for a second line. */
static int read_input(char text[TOKEN_TEXT_BYTES], struct token *out)
{
	char line[2 * TOKEN_TEXT_BYTES];
	int rc = -EINVAL;

	while (rc < 0 && fgets(line, sizeof(line), stdin)) {
		const char *piece = text[0] ? line : strstr(line, "dc1.");

		rc = piece ? add_piece(text, piece, out) : rc;
		if (isatty(STDIN_FILENO))
			break;
	}
	return rc;
}

enum ctl_exit join_read_token(char *const *words, struct token *out)
{
	char text[TOKEN_TEXT_BYTES] = "";
	int rc = strcmp(words[0], "-") == 0 && !words[1] ? read_input(text, out) : -EINVAL;

	for (unsigned i = 0; strcmp(words[0], "-") != 0 && words[i]; i++)
		rc = add_piece(text, words[i], out);
	if (rc == 0)
		return CTL_OK;
	if (words[1])
		fail("an argument too many, or the token is mistyped; see distcloud join --help");
	else if (rc == -EINVAL)
		fail("that is no token: distcloud invite prints one on any machine of the cluster");
	else
		fail("the token is mistyped or cut short: copy all of it, and put it in quotes if "
		     "mail has broken it into lines");
	return words[1] ? CTL_USAGE : CTL_FAILED;
}

/* It is stored before the token is bound to it. */
static bool find_key(const struct setup *s, struct tls_key *out)
{
	uint8_t secret[TLS_KEY_BYTES];
	FILE *f = fopen(s->mark, "re");
	const size_t len = f ? fread(secret, 1, sizeof(secret), f) : 0;

	if (f)
		fclose(f);
	if (tls_key_of_secret((struct span){secret, (uint32_t)len}, out) == 0)
		return true;
	return tls_key_new(out) == 0 ? files_write(s->mark, out->secret, TLS_KEY_BYTES, 0600)
	                             : fail("OpenSSL makes no key");
}

/* --- what the cluster answers --- */

static void take_cluster(const struct join_welcome *w, const struct host *h, struct plan *p)
{
	struct config *c = &p->config;

	memset(p, 0, sizeof(*p));
	p->number = w->number;
	p->name_taken = MAP_FIND(&w->machines, h->name) != NULL;
	c->cluster = w->cluster;
	c->project = (project_t)w->project;
	snprintf(c->project_name, sizeof(c->project_name), "%s", w->project_name);
	snprintf(c->name, sizeof(c->name), "%s", w->name);
	for (; c->sites < SITES_MAX && c->sites < w->sites.n; c->sites++)
		(void)site_spec_parse(w->sites.at[c->sites], &c->site[c->sites]);
	for (; c->hints < CONFIG_HINTS_MAX && c->hints < w->hints.n; c->hints++) {
		const struct join_hint *o = w->hints.at[c->hints];

		c->hint[c->hints] =
			(struct config_hint){.id = o->id, .site = (uint16_t)o->site, .vote = o->vote};
		snprintf(c->hint[c->hints].addr, ADDR_TEXT_MAX, "%s", o->addr);
		p->silent[c->hints] = o->heard ? 0 : o->id;
	}
}

static bool take_cert(struct setup *s, const struct join_answer *answer, const struct tls_key *key)
{
	struct ctl_keys *k = s->ctl.keys;
	char why[CONFIG_PATH_MAX + 128];

	memset(&k->ring, 0, sizeof(k->ring));
	if (!ctl_take_cert(&answer->admin_cert, key, &k->ring) ||
	    (ctl_member_of(&s->ctl) && !ctl_take_cert(&answer->welcome.access, key, &s->member)))
		return fail("the cluster has sent a certificate that is not this machine's");
	if (keyring_save(&k->ring, KEYRING_ALL, k->dir, why, sizeof(why)) < 0)
		return fail("%s", why);
	ask_use_keys(s->ctl.ask, &k->ring, k->dir);
	return true;
}

/* --- until the directories are made --- */

struct joining {
	const struct token *token;
	struct host host;
	struct tls_key key;
	bool key_is_new; /* no token is bound to it */
	struct plan plan;
	uint16_t asked_about; /* the last plan.enclosing that was confirmed or declined */
	bool declined;
};

static bool make_plan(struct setup *s, struct joining *j)
{
	struct join_answer answer;
	const bool welcome = stranger_ask(j->token, &j->key, s->options->address, s->ctl.timeout, &answer);
	char why[PLAN_WHY_BYTES];

	if (answer.has.error && j->key_is_new)
		files_remove(s->mark, NULL);
	if (!welcome)
		return false;
	j->key_is_new = false;
	take_cluster(&answer.welcome, &j->host, &j->plan);
	return (plan_machine(&j->plan, s->options, &j->host, why) || fail("%s", why)) &&
	       install_draft(s, &j->plan) && take_cert(s, &answer, &j->key);
}

/* Its lines go where setup_say() writes. */
static bool network_is_good(struct setup *s)
{
	const int out = setup_divert(s);
	struct ctl c = s->ctl;
	enum ctl_exit code;

	c.json = false;
	code = ctl_check_network(&c, NULL);
	setup_undivert(out);
	return code != CTL_FAILED;
}

/* 0; -EREMOTEIO: refused, and that is told if `last`; another error: it is told. */
static int add_site(struct setup *s, const struct plan *p, bool last)
{
	const struct site_spec *site =
		ctl_site_described(&p->config, config_site_name(&p->config, p->config.own_site));
	struct admin_refusal refusal;
	const int rc =
		p->new_site ? TRY_LEADER(&s->ctl, site_add, site, &(struct change_reply){0}, &refusal) : 0;

	if (rc == -EREMOTEIO && last)
		fail("the site cannot be added: %s", refusal.error);
	return rc;
}

/* The site of this machine's disks, if they would end four copies; else NULL. */
static const char *third_site(const struct setup *s, const struct cluster_status *status)
{
	for (unsigned i = 0; i < s->config.servers; i++) {
		const struct config *core = s->config.here[i].kind == SERVER_CORE ? setup_server(s, i) : NULL;

		if (core && install_is_third_site(status, config_site_name(core, core->own_site)))
			return arena_text(ctl_arena(), config_site_name(core, core->own_site));
	}
	return NULL;
}

static bool confirm_third_site(struct setup *s)
{
	if (!s->third_site_confirmed) {
		setup_say(s, "%s. To keep four, join with --witness or --no-data", THIRD_SITE_EFFECT);
		s->third_site_confirmed = ctl_confirm(&s->ctl);
	}
	return s->third_site_confirmed;
}

static bool disks_suit_cluster(struct setup *s, struct joining *j)
{
	struct cluster_status *status = ctl_get_status(&s->ctl);
	const bool good = status && (!install_has_slow_disks(s) ||
	                             (slow_disk_has_level(status) && slow_disk_judge_ssd(s, status, NULL, 0)));

	s->level = status ? status->level : s->level;
	if (good)
		install_say_four_copies(s, status, config_site_name(&j->plan.config, j->plan.config.own_site),
		                        s->options->disks);
	j->declined = good && third_site(s, status) && !confirm_third_site(s);
	return good && !j->declined;
}

static bool confirm_plan(struct setup *s, struct joining *j)
{
	const struct plan *p = &j->plan;

	install_say_plan(s, p);
	if (p->enclosing && p->enclosing != j->asked_about)
		j->declined = !ctl_confirm_shared_network(&s->ctl, p->config.machine_site,
		                                          config_site_name(&p->config, p->enclosing));
	j->asked_about = p->enclosing;
	return !j->declined;
}

static bool enter(struct setup *s, struct joining *j)
{
	int rc;

	j->key_is_new = !files_exist(s->mark, NULL);
	if (!install_prepare(s, j->token->hint[0], &j->host) || !find_key(s, &j->key) || !make_plan(s, j))
		return false;
	setup_say(s, "joining cluster %s with the id %" PRIu64, ctl_shown(s->config.name), s->config.cluster);
	if (!confirm_plan(s, j))
		return false;
	if (ctl_member_of(&s->ctl))
		return install_format(s, NULL);
	if (!network_is_good(s) || (s->options->disks > 0 && !disks_suit_cluster(s, j)))
		return false;
	for (unsigned i = 1; (rc = add_site(s, &j->plan, i == SITE_ATTEMPTS)) == -EREMOTEIO; i++) {
		if (i == SITE_ATTEMPTS || !make_plan(s, j))
			return false;
		setup_say(s, "another machine has changed the sites meanwhile");
		if (!confirm_plan(s, j))
			return false;
	}
	return rc == 0 && install_format(s, NULL);
}

/* --- from then on --- */

static void say_what_follows(const struct setup *s, const struct cluster_status *status)
{
	struct text_list sites = {0};

	FOR_EACH_IN(server, &status->servers)
		if (server_has_data(server) && !texts_have(&sites, server->site))
			LIST_APPEND(ctl_arena(), &sites, server->site);
	if (sites.n == 2)
		setup_say(s, "%s", ctl_two_sites_note);
}

/* A voter that is up and has not said that it has the CA's key, while another one has it; 0: none. */
static uint64_t voter_without_key(struct setup *s)
{
	CTL_ARENA_SCOPE;
	struct cert_view *view = ctl_cert_view(&s->ctl);
	uint64_t id = 0;
	bool some = false;

	if (!view)
		return 0;
	FOR_EACH_IN(cert, &view->certs) {
		if (cert->tls.ca_key)
			some = true;
		else if ((cert->has.tls || state_is_in_service(cert->server_state)) && cert->vote)
			id = cert->id;
	}
	return some ? id : 0;
}

/* A hint server gets the key only once it votes. Until then the key may have a single copy. */
static void wait_for_ca_key(struct setup *s)
{
	const nsec_t end = clock_boottime() + s->ctl.timeout + CA_KEY_WITHIN;
	uint64_t id;

	while ((id = voter_without_key(s)) && clock_boottime() < end)
		ask_pause(s->ctl.ask, SETUP_ASK_EVERY);
	if (id)
		setup_say(s, "warning: hint server %" PRIu64 " has not got the CA's key yet: stop no other "
		             "voter until distcloud cert show says that it has", id);
}

/* Disks that are too small for a third site leave the machine in the cluster, so that it can get more. */
static enum ctl_exit finish(struct setup *s, bool *disks_unused)
{
	const bool member = ctl_member_of(&s->ctl);
	enum ctl_exit code = CTL_FAILED;
	struct cluster_status *status = NULL;

	if (install_start(s, true) && (member || votes_enter(s)) && install_start(s, false) &&
	    (status = install_wait(s)))
		code = member ? CTL_OK : votes_place(s, remains_is_predecessor);
	if (code == CTL_OK && !member) {
		const char *third = third_site(s, status);

		wait_for_ca_key(s);
		if (third)
			*disks_unused = !confirm_third_site(s) || !install_use_third_site(s, third);
		else
			say_what_follows(s, status);
	}
	if (code == CTL_OK)
		install_finish(s);
	if (code == CTL_OK && !member)
		remains_say(s);
	return code;
}

static bool is_same_cluster(const struct setup *s, const struct token *t)
{
	uint8_t own[TLS_FINGERPRINT_BYTES];

	tls_fingerprint(&s->ctl.keys->ring.trust.ca, own);
	return memcmp(own, t->ca, sizeof(own)) == 0 ||
	       fail("%s belongs to another cluster: take this machine out of that with distcloud leave, "
	            "which also undoes a bootstrap. If that cluster is gone, stop this machine's "
	            "servers, empty their directories, and remove the file", s->path);
}

/* A machine whose servers run needs no leader to know that. */
static bool is_no_clone(struct setup *s)
{
	bool runs = true, good;
	struct cluster_status *status;

	for (unsigned i = 0; i < s->config.servers; i++) {
		const struct config *server = setup_server(s, i);

		runs &= server && host_has_address(server->listen) && files_in_use(server->directory);
	}
	status = runs ? NULL : ctl_get_status(&s->ctl);
	good = !status || ownership_check(&s->ctl, status);
	return good;
}

/* A machine that was removed while it was off still has its configuration. */
static bool is_not_shut_out(struct setup *s)
{
	int rc = -EHOSTUNREACH;

	for (unsigned i = 0; i < s->ctl.config->hints && rc < 0; i++) {
		const struct config_hint *h = &s->ctl.config->hint[i];
		struct server_stats stats;

		rc = CALL_AT(s->ctl.ask, h->id, h->addr, h->id, NSEC_SEC, stats, NULL, &stats, NULL);
		if (rc == -EPERM && ask_reason(s->ctl.ask) == HELLO_NO_REVOKED)
			return fail("this machine is configured for that cluster, which has revoked its "
			            "certificate, and the token is not used. If the machine was removed, "
			            "empty it first: see the end of how-to/replace-a-machine.md");
	}
	return true;
}

static enum ctl_exit begin(struct setup *s, const struct token *t)
{
	struct joining *j = mem_new(sizeof(*j));
	enum ctl_exit code;

	j->token = t;
	code = enter(s, j) ? CTL_OK : j->declined ? CTL_DEGRADED : CTL_FAILED;
	mem_free(j);
	return code;
}

static enum ctl_exit join(struct setup *s, const struct token *t)
{
	const bool configured = files_exist(s->path, NULL);
	bool disks_unused = false;
	enum ctl_exit code;

	if (configured && (!setup_load(s, s->path) || !is_same_cluster(s, t) || !is_no_clone(s)))
		return CTL_FAILED;
	if (configured && !files_exist(s->mark, NULL)) {
		if (!is_not_shut_out(s))
			return CTL_FAILED;
		setup_say(s, "this machine is in that cluster already: nothing is changed, and the token is "
		             "not used");
		return setup_end(s, CTL_OK, false, NULL);
	}
	if (configured)
		setup_say(s, "an earlier join has not finished: going on with %s", s->path);
	code = configured ? CTL_OK : begin(s, t);
	if (code == CTL_OK)
		code = finish(s, &disks_unused);
	if (disks_unused)
		return fail_with(CTL_FAILED, "this machine has joined, but its disks get no data: go on with "
		                 "distcloud disk add or distcloud site restore, or run distcloud leave");
	if (code == CTL_OK)
		return setup_end(s, code, true, NULL);
	if (files_exist(s->path, NULL) || files_exist(s->draft, NULL))
		fail("join has not finished: repeat it with the same token, or undo it with "
		     "distcloud leave");
	return code;
}

static const char *check_options(const struct ctl *c)
{
	struct setup_options options;

	return setup_read_options(c, true, &options);
}

static enum ctl_exit ctl_join(struct ctl *c, const char *first UNUSED)
{
	struct setup_options options;
	struct token token;
	enum ctl_exit code = join_read_token(c->arguments, &token);
	struct setup *s;

	if (code != CTL_OK)
		return code;
	if (!(s = setup_open(c)))
		return CTL_FAILED;
	(void)setup_read_options(c, true, &options); /* check_options() has passed them */
	s->options = &options;
	code = join(s, &token);
	setup_close(s);
	return code;
}

static const char join_help[] =
	"usage: distcloud join TOKEN [OPTION...]\n\n"
	"Adds this machine to the cluster that made the token, starts its servers, and moves the votes\n"
	"where they belong. With - for TOKEN it reads standard input. A directory that is not empty is\n"
	"refused. If it is interrupted, repeat it, or undo it with leave. About this machine:\n\n"
	MACHINE_HELP
	"  --no-data       it only mounts the datastore\n"
	"  --witness       it only votes, in a site of its own\n"
	"  --yes           do not ask, as before a third data site ends four copies\n";

const struct command command_join = {
	.words = "join",
	.effect = COMMAND_CHANGES,
	.secret_arguments = true,
	.operands = "TOKEN",
	.summary = "add this machine: as a new site, to a site, or as a witness",
	.help = join_help,
	.arguments_min = 1,
	.arguments_max = ARGUMENTS_ANY,
	.options = OPTIONS(MACHINE_OPTIONS, &setup_no_data, &setup_witness, &option_yes),
	.flags = COMMAND_LOCAL,
	.results = RESULT(setup_result),
	.check = check_options,
	.run = ctl_join,
};
