/* distcloud cert: TLS is offered, demanded or withdrawn, and certificates are renewed and revoked. Each command
 * waits until the servers have followed, and can be repeated if it is interrupted. */
#include "cli/cert/cert.h"

#include "common/base/clock.h"
#include "common/base/mem.h"

#include <stdio.h>
#include <stdlib.h>

#define LOOK_EVERY (100 * NSEC_MSEC)

typedef char *obstacle_of(const struct cert_view *view, bool absent_too);

static struct cert_view *copy_view(struct arena *a, const struct cert_view *view)
{
	struct cert_view *copy = arena_alloc(a, sizeof(*copy));

	FROM_JSON(cert_view, a, arena_take_json(a, TO_JSON(cert_view, view)), copy);
	return copy;
}

/* The view, once nothing stands in the way; NULL, with a message that begins with `otherwise`. */
static struct cert_view *await(struct ctl *c, obstacle_of *obstacle, bool absent_too, const char *otherwise)
{
	const nsec_t end = clock_boottime() + c->timeout;

	for (;;) {
		CTL_ARENA_SCOPE;
		struct cert_view *view = ctl_cert_view(c);
		char *why = view ? obstacle(view, absent_too) : NULL;
		const bool late = clock_boottime() >= end;

		if (!why)
			return view ? copy_view(outer_arena, view) : NULL;
		if (late)
			fail("%s: %s", otherwise, why);
		mem_free(why);
		if (late)
			return NULL;
		ask_pause(c->ask, LOOK_EVERY);
	}
}

/* Ends a command: prints the view, or `text` if that is given. */
static enum ctl_exit conclude(const struct ctl *c, struct cert_view *view, const char *text)
{
	enum ctl_exit code = view ? CTL_OK : CTL_FAILED;

	if (view && c->json)
		code = PRINT_JSON(cert_view, view);
	else if (view && text)
		puts(text);
	else if (view)
		ctl_print_certs(view);
	return code;
}

static bool set_mode(struct ctl *c, enum tls_mode mode, const struct span *ca)
{
	const struct cert_mode_request in = {.mode = mode, .ca = ca ? *ca : (struct span){0}};

	return CALL_LEADER(c, cert_mode, &in, &(struct no_fields){0});
}

/* False if the cluster has no leader. *own: this command has a certificate that the cluster accepts. */
static bool get_mode(struct ctl *c, enum tls_mode *mode, bool *own)
{
	const struct keyring *ring = &c->keys->ring;
	struct certs_reply certs;
	const bool good = CALL_LEADER(c, certs, NULL, &certs);
	const struct cert_record *cert = certs_find(&certs, ring->name.id);
	struct tls_cert ca;

	(void)tls_cert_set(&ca, certs.ca);
	*mode = certs.mode == TLS_MODE_UNKNOWN ? TLS_OFF : certs.mode;
	*own = ring->name.kind == SERVER_ADMIN && tls_cert_eq(&ca, &ring->trust.ca) &&
	       !(cert && cert->state == CERT_STATE_REVOKED);
	return good;
}

static enum ctl_exit ctl_cert_show(struct ctl *c, const char *unused UNUSED)
{
	return conclude(c, ctl_cert_view(c), NULL);
}

/* --- offer, demand, withdraw --- */

/* The leader makes it, since that has a vote. */
static bool make_ca(struct ctl *c)
{
	const nsec_t end = clock_boottime() + c->timeout;
	struct cluster_status *status = ctl_get_status(c);
	const struct status_server *leader = status ? status_find(status, status->leader) : NULL;
	struct new_ca answer = {0};

	while (leader && !answer.has.ca && clock_boottime() < end) {
		(void)CALL_SERVER(c, leader, ca_new, NULL, &answer);
		ask_pause(c->ask, LOOK_EVERY);
	}
	if (status && !answer.has.ca)
		fail("hint server %" PRIu32 " has made no CA: see its log, and repeat the "
		     "command", status->leader);
	return answer.has.ca && set_mode(c, TLS_OFFERED, &answer.ca);
}

static enum ctl_exit ctl_cert_offer(struct ctl *c, const char *unused UNUSED)
{
	enum tls_mode mode;
	enum ctl_exit code;
	bool own;

	if (!get_mode(c, &mode, &own) || (mode == TLS_OFF && !make_ca(c)) || (!own && !ctl_issue_admin(c)))
		return CTL_FAILED;
	code = conclude(c, await(c, cert_first_unready, false, "TLS is offered, but not used everywhere"),
	                NULL);
	if (code == CTL_OK && !c->json && mode != TLS_DEMANDED)
		puts("\nnext:     distcloud cert offer on the other machines where you use this command,\n"
		     "          also where a cluster manager runs distcloud quorate;\n"
		     "          then, if this list has nobody that you do not know, distcloud cert demand");
	return code;
}

static enum ctl_exit ctl_cert_demand(struct ctl *c, const char *unused UNUSED)
{
	enum tls_mode mode;
	bool own;

	if (!get_mode(c, &mode, &own))
		return CTL_FAILED;
	if (!own)
		return fail_with(CTL_FAILED, "%s has no certificate yet: run distcloud cert offer first",
		                 mode == TLS_OFF ? "the cluster" : "this command");
	if (mode == TLS_OFFERED &&
	    !(await(c, cert_first_unready, true, "TLS cannot be demanded") && set_mode(c, TLS_DEMANDED, NULL)))
		return CTL_FAILED;
	return conclude(c, await(c, cert_first_unaware, false, "TLS is demanded, but not everywhere yet"),
	                "TLS is demanded: whoever has no certificate is refused");
}

static void drop_own(struct ctl *c)
{
	char why[sizeof(c->keys->unread)];

	memset(&c->keys->ring, 0, sizeof(c->keys->ring));
	ask_use_keys(c->ask, &c->keys->ring, NULL);
	if (keyring_save(&c->keys->ring, KEYRING_ALL, c->keys->dir, why, sizeof(why)) < 0)
		fail("%s; remove that directory", why);
}

/* A server that still demands TLS could not be told that there is none any more. */
static enum ctl_exit ctl_cert_withdraw(struct ctl *c, const char *unused UNUSED)
{
	enum tls_mode mode;
	bool own;

	if (!get_mode(c, &mode, &own))
		return CTL_FAILED;
	if (mode == TLS_DEMANDED && !set_mode(c, TLS_OFFERED, NULL))
		return CTL_FAILED;
	if (mode == TLS_DEMANDED)
		return conclude(
			c, await(c, cert_first_unaware, false, "TLS is only offered, but not everywhere yet"),
			"TLS is only offered now: anybody may connect. Withdrawing again deletes the CA");
	if (mode == TLS_OFFERED &&
	    !(await(c, cert_first_unaware, true, "the CA cannot be deleted") && set_mode(c, TLS_OFF, NULL)))
		return CTL_FAILED;
	if (c->keys->ring.trust.version)
		drop_own(c);
	return conclude(c, await(c, cert_first_unaware, false, "TLS is off, but not everywhere yet"),
	                "TLS is off, and the cluster has no CA");
}

/* --- renew, revoke --- */

static bool parse_id(const char *text, server_id_t *id)
{
	char *end;
	const unsigned long long n = strtoull(text, &end, 10);

	*id = (server_id_t)n;
	if (*text >= '1' && *text <= '9' && !*end && n < SERVER_LEADER)
		return true;
	return fail("%s is not a number that distcloud cert show lists", ctl_shown(text));
}

static enum ctl_exit renew_own(struct ctl *c)
{
	const server_id_t old = c->keys->ring.name.id;
	enum tls_mode mode;
	bool own;

	if (!get_mode(c, &mode, &own) || !ctl_issue_admin(c))
		return CTL_FAILED;
	if (own && !cert_revoke(c, old))
		return CTL_FAILED;
	return conclude(c, ctl_cert_view(c),
	                "this command has a new certificate, and the one before is revoked");
}

static bool renew_all(struct ctl *c)
{
	struct cert_view *view = ctl_cert_view(c);

	if (!view)
		return false;
	if (view->mode == TLS_OFF)
		return fail("the cluster has no CA: run distcloud cert offer");
	FOR_EACH_IN(cert, &view->certs)
		if (cert->has.server && cert->state == CERT_STATE_VALID && !cert_renew(c, cert->id))
			return false;
	return true;
}

static enum ctl_exit ctl_cert_renew(struct ctl *c, const char *whose)
{
	const bool all = strcmp(whose, "all") == 0;
	server_id_t id = 0;

	if (strcmp(whose, "admin") == 0)
		return renew_own(c);
	if (!all && !parse_id(whose, &id))
		return CTL_USAGE;
	if (all ? !renew_all(c) : !cert_renew(c, id))
		return CTL_FAILED;
	return conclude(c, await(c, cert_first_unready, false, "the renewal is not over yet"), NULL);
}

static enum ctl_exit ctl_cert_revoke(struct ctl *c, const char *text)
{
	const char *done = "it is revoked";
	server_id_t id;
	struct cert_view *view;

	if (!parse_id(text, &id))
		return CTL_USAGE;
	if (id == c->keys->ring.name.id)
		return fail_with(CTL_FAILED,
		                 "that is this command's own certificate: distcloud cert renew admin replaces "
		                 "and revokes it");
	if (!cert_revoke(c, id))
		return CTL_FAILED;
	view = await(c, cert_first_unaware, false, "it is revoked, but not everywhere yet");
	if (view && view->mode == TLS_OFFERED)
		done = "it is revoked, but can connect in the clear until distcloud cert demand";
	else if (view && cert_lookup(view, id)->vote)
		done = "it is revoked. It had the CA's key: if that may be stolen, replace the CA "
		       "(how-to/keys.md in the manual)";
	return conclude(c, view, done);
}

const struct command command_cert = {
	.words = "cert",
	.effect = COMMAND_READS,
	.help = "usage: distcloud cert\n\n"
	        "The same as distcloud cert show.\n",
	.results = RESULT(cert_view),
	.run = ctl_cert_show,
};

static const char cert_show_help[] =
	"usage: distcloud cert show\n\n"
	"Says whether TLS is off, offered or demanded. Lists the certificates of servers and administrators,\n"
	"and how many connections of each server are encrypted. See reference/security.md in the manual.\n";

const struct command command_cert_show = {
	.words = "cert show",
	.effect = COMMAND_READS,
	.summary = "whether TLS is used, and every certificate",
	.help = cert_show_help,
	.results = RESULT(cert_view),
	.run = ctl_cert_show,
};

static const char cert_offer_help[] =
	"usage: distcloud cert offer\n\n"
	"Makes the cluster's CA. Every server gets a certificate and changes to TLS, without a stop. So does\n"
	"this command: repeat it on each machine where you use distcloud. Anybody may still connect, and get\n"
	"a certificate, until distcloud cert demand.\n";

const struct command command_cert_offer = {
	.words = "cert offer",
	.effect = COMMAND_CHANGES,
	.summary = "turn TLS on while everything runs: make a CA and certificates",
	.help = cert_offer_help,
	.results = RESULT(cert_view),
	.run = ctl_cert_offer,
};

static const char cert_demand_help[] =
	"usage: distcloud cert demand\n\n"
	"Refuses whoever has no valid certificate from now on. Look at distcloud cert show first, and revoke\n"
	"what you do not know. It is refused while a server of the cluster would be shut out.\n";

const struct command command_cert_demand = {
	.words = "cert demand",
	.effect = COMMAND_CHANGES,
	.summary = "refuse whoever has no certificate",
	.help = cert_demand_help,
	.results = RESULT(cert_view),
	.run = ctl_cert_demand,
};

static const char cert_withdraw_help[] =
	"usage: distcloud cert withdraw\n\n"
	"Goes one step back, without a stop. If TLS is demanded, it is only offered then. If it is offered,\n"
	"the CA and all certificates are deleted, and the next distcloud cert offer makes new ones.\n";

const struct command command_cert_withdraw = {
	.words = "cert withdraw",
	.effect = COMMAND_CHANGES,
	.summary = "undo cert demand, or cert offer",
	.help = cert_withdraw_help,
	.results = RESULT(cert_view),
	.run = ctl_cert_withdraw,
};

static const char cert_renew_help[] =
	"usage: distcloud cert renew ID | all | admin\n\n"
	"Gives a server, all servers, or this command a new key and certificate, and revokes the old one.\n"
	"Nothing stops. A server that is away renews when it is back. Certificates do not expire, so this is\n"
	"never urgent. If a key is stolen, revoke it instead.\n";

const struct command command_cert_renew = {
	.words = "cert renew",
	.effect = COMMAND_CHANGES,
	.operands = "ID",
	.summary = "replace a server's key and certificate; also all, or admin",
	.help = cert_renew_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.results = RESULT(cert_view),
	.run = ctl_cert_renew,
};

static const char cert_revoke_help[] =
	"usage: distcloud cert revoke ID\n\n"
	"Revokes all certificates of a server or an administrator. Its connections are closed, and its\n"
	"session ends. Refused for a hint server without which there would be no majority. Only distcloud\n"
	"cert issue lets it in again.\n";

const struct command command_cert_revoke = {
	.words = "cert revoke",
	.effect = COMMAND_CHANGES,
	.operands = "ID",
	.summary = "shut a server or an administrator out",
	.help = cert_revoke_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.results = RESULT(cert_view),
	.run = ctl_cert_revoke,
};
