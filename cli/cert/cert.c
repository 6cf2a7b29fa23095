/* distcloud cert: TLS is offered, demanded or withdrawn, and certificates are renewed and revoked. Each command
 * waits until the servers have followed, and can be repeated if it is interrupted. */
#include "cli/cert/cert.h"

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/server/admin.h"

#include <stdio.h>
#include <stdlib.h>

#define LOOK_EVERY (100 * NSEC_MSEC)

typedef char *obstacle_of(const struct cert_view *view, bool absent_too);

/* The view, once nothing stands in the way; NULL, with a message that begins with `otherwise`. */
static struct cert_view *await(struct ctl *c, obstacle_of *obstacle, bool absent_too, const char *otherwise)
{
	const nsec_t end = clock_boottime() + c->timeout;

	for (;;) {
		struct cert_view *view = ctl_cert_view(c);
		char *why = view ? obstacle(view, absent_too) : NULL;
		const bool late = clock_boottime() >= end;

		if (!why)
			return view;
		if (late)
			fail("%s: %s", otherwise, why);
		mem_free(why);
		cert_view_free(view);
		if (late)
			return NULL;
		ask_pause(c->ask, LOOK_EVERY);
	}
}

/* Ends a command: prints the view, or `text` if that is given, and releases the view. */
static enum ctl_exit conclude(const struct ctl *c, struct cert_view *view, const char *text)
{
	enum ctl_exit code = view ? CTL_OK : CTL_FAILED;

	if (view && c->json)
		code = ctl_print_json(view->shown);
	else if (view && text)
		puts(text);
	else if (view)
		ctl_print_certs(view);
	cert_view_free(view);
	return code;
}

static bool ordered(struct ctl *c, const char *verb, json_t *args)
{
	json_t *reply = ctl_cert_order(c, verb, args);

	json_decref(reply);
	return reply != NULL;
}

static bool set_mode(struct ctl *c, enum tls_mode mode, json_t *ca)
{
	return ordered(c, "cert-mode", json_pack("{s:i, s:O*}", "mode", (int)mode, "ca", ca));
}

/* False if the cluster has no leader. *own: this command has a certificate that the cluster accepts. */
static bool get_mode(struct ctl *c, enum tls_mode *mode, bool *own)
{
	const struct keyring *ring = &c->keys->ring;
	json_t *certs = ctl_cert_order(c, "certs", NULL);
	const json_t *row = ctl_entry(json_object_get(certs, "certs"), ring->name.id);
	struct tls_cert ca;

	ca.len = admin_get_hex(certs, "ca", ca.der, sizeof(ca.der)).len;
	*mode = cert_mode_of(certs) == TLS_MODE_UNKNOWN ? TLS_OFF : cert_mode_of(certs);
	*own = ring->name.kind == SERVER_ADMIN && tls_cert_eq(&ca, &ring->trust.ca) &&
	       cert_from_json(ctl_arena(), row).state != CERT_STATE_REVOKED;
	json_decref(certs);
	return certs != NULL;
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
	json_t *answer = NULL;
	bool made;

	while (leader && !json_object_get(answer, "ca") && clock_boottime() < end) {
		json_decref(answer);
		answer = ctl_ask_server(c, leader, "ca-new", NULL);
		ask_pause(c->ask, LOOK_EVERY);
	}
	if (status && !json_object_get(answer, "ca"))
		fail("hint server %" PRIu32 " has made no CA: see its log, and repeat the "
		     "command", status->leader);
	made = json_object_get(answer, "ca") && set_mode(c, TLS_OFFERED, json_object_get(answer, "ca"));
	json_decref(answer);
	return made;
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
	struct cert_view *view;
	bool own;

	if (!get_mode(c, &mode, &own))
		return CTL_FAILED;
	if (!own)
		return fail_with(CTL_FAILED, "%s has no certificate yet: run distcloud cert offer first",
		                 mode == TLS_OFF ? "the cluster" : "this command");
	if (mode == TLS_OFFERED) {
		view = await(c, cert_first_unready, true, "TLS cannot be demanded");
		if (!view)
			return CTL_FAILED;
		cert_view_free(view);
		if (!set_mode(c, TLS_DEMANDED, NULL))
			return CTL_FAILED;
	}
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
	struct cert_view *view;
	bool own;

	if (!get_mode(c, &mode, &own))
		return CTL_FAILED;
	if (mode == TLS_DEMANDED && !set_mode(c, TLS_OFFERED, NULL))
		return CTL_FAILED;
	if (mode == TLS_DEMANDED)
		return conclude(
			c, await(c, cert_first_unaware, false, "TLS is only offered, but not everywhere yet"),
			"TLS is only offered now: anybody may connect. Withdrawing again deletes the CA");
	if (mode == TLS_OFFERED) {
		view = await(c, cert_first_unaware, true, "the CA cannot be deleted");
		if (!view)
			return CTL_FAILED;
		cert_view_free(view);
		if (!set_mode(c, TLS_OFF, NULL))
			return CTL_FAILED;
	}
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

static bool order_for(struct ctl *c, const char *verb, server_id_t id)
{
	return ordered(c, verb, json_pack("{s:I}", "id", (json_int_t)id));
}

static enum ctl_exit renew_own(struct ctl *c)
{
	const server_id_t old = c->keys->ring.name.id;
	enum tls_mode mode;
	bool own;

	if (!get_mode(c, &mode, &own) || !ctl_issue_admin(c))
		return CTL_FAILED;
	if (own && !order_for(c, "cert-revoke", old))
		return CTL_FAILED;
	return conclude(c, ctl_cert_view(c),
	                "this command has a new certificate, and the one before is revoked");
}

static bool renew_all(struct ctl *c)
{
	struct cert_view *view = ctl_cert_view(c);
	bool good = true;

	if (!view)
		return false;
	if (view->mode == TLS_OFF) {
		fail("the cluster has no CA: run distcloud cert offer");
		good = false;
	}
	FOR_EACH_IN(cert, &view->certs)
		if (good && cert->in_status && cert->state == CERT_STATE_VALID)
			good = order_for(c, "cert-renew", cert->id);
	cert_view_free(view);
	return good;
}

static enum ctl_exit ctl_cert_renew(struct ctl *c, const char *whose)
{
	const bool all = strcmp(whose, "all") == 0;
	server_id_t id = 0;

	if (strcmp(whose, "admin") == 0)
		return renew_own(c);
	if (!all && !parse_id(whose, &id))
		return CTL_USAGE;
	if (all ? !renew_all(c) : !order_for(c, "cert-renew", id))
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
	if (!order_for(c, "cert-revoke", id))
		return CTL_FAILED;
	view = await(c, cert_first_unaware, false, "it is revoked, but not everywhere yet");
	if (view && view->mode == TLS_OFFERED)
		done = "it is revoked, but can connect in the clear until distcloud cert demand";
	else if (view && cert_lookup(view, id)->vote)
		done = "it is revoked. It had the CA's key: if that may be stolen, replace the CA "
		       "(how-to/replace-the-ca.md in the manual)";
	return conclude(c, view, done);
}

const struct command command_cert = {
	.words = "cert",
	.help = "usage: distcloud cert\n\n"
	        "The same as distcloud cert show.\n",
	.run = ctl_cert_show,
};

static const char cert_show_help[] =
	"usage: distcloud cert show\n\n"
	"Says whether TLS is off, offered or demanded. Lists the certificates of servers and administrators,\n"
	"and how many connections of each server are encrypted. See reference/security.md in the manual.\n";

const struct command command_cert_show = {
	.words = "cert show",
	.summary = "whether TLS is used, and every certificate",
	.help = cert_show_help,
	.run = ctl_cert_show,
};

static const char cert_offer_help[] =
	"usage: distcloud cert offer\n\n"
	"Makes the cluster's CA. Every server gets a certificate and changes to TLS, without a stop. So does\n"
	"this command: repeat it on each machine where you use distcloud. Anybody may still connect, and get\n"
	"a certificate, until distcloud cert demand.\n";

const struct command command_cert_offer = {
	.words = "cert offer",
	.summary = "turn TLS on while everything runs: make a CA and certificates",
	.help = cert_offer_help,
	.run = ctl_cert_offer,
};

static const char cert_demand_help[] =
	"usage: distcloud cert demand\n\n"
	"Refuses whoever has no valid certificate from now on. Look at distcloud cert show first, and revoke\n"
	"what you do not know. It is refused while a server of the cluster would be shut out.\n";

const struct command command_cert_demand = {
	.words = "cert demand",
	.summary = "refuse whoever has no certificate",
	.help = cert_demand_help,
	.run = ctl_cert_demand,
};

static const char cert_withdraw_help[] =
	"usage: distcloud cert withdraw\n\n"
	"Goes one step back, without a stop. If TLS is demanded, it is only offered then. If it is offered,\n"
	"the CA and all certificates are deleted, and the next distcloud cert offer makes new ones.\n";

const struct command command_cert_withdraw = {
	.words = "cert withdraw",
	.summary = "undo cert demand, or cert offer",
	.help = cert_withdraw_help,
	.run = ctl_cert_withdraw,
};

static const char cert_renew_help[] =
	"usage: distcloud cert renew ID | all | admin\n\n"
	"Gives a server, all servers, or this command a new key and certificate, and revokes the old one.\n"
	"Nothing stops. A server that is away renews when it is back. Certificates do not expire, so this is\n"
	"never urgent. If a key is stolen, revoke it instead.\n";

const struct command command_cert_renew = {
	.words = "cert renew",
	.operands = "ID",
	.summary = "replace a server's key and certificate; also all, or admin",
	.help = cert_renew_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.run = ctl_cert_renew,
};

static const char cert_revoke_help[] =
	"usage: distcloud cert revoke ID\n\n"
	"Revokes all certificates of a server or an administrator. Its connections are closed, and its\n"
	"session ends. Refused for a hint server without which there would be no majority. Only distcloud\n"
	"cert issue lets it in again.\n";

const struct command command_cert_revoke = {
	.words = "cert revoke",
	.operands = "ID",
	.summary = "shut a server or an administrator out",
	.help = cert_revoke_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.run = ctl_cert_revoke,
};
