/* distcloud cert, and the command's own certificate. It lies in admin-CLUSTER beside the configuration file. */
#pragma once

#include "common/tls/keyring.h"
#include "cli/commands/commands.h"

struct ctl_keys {
	struct keyring ring;
	char dir[CONFIG_PATH_MAX + 32];
	char unread[CONFIG_PATH_MAX + 128]; /* why it cannot be loaded; "" */
};

/* The only project that this command may see; 0: it is an administrator's. */
static inline project_t ctl_member_of(const struct ctl *c)
{
	return c->keys ? c->keys->ring.name.project : 0;
}

/* --- cert.c: the commands --- */
enum ctl_exit ctl_cert_show(struct ctl *c, const char *unused);
enum ctl_exit ctl_cert_offer(struct ctl *c, const char *unused);
enum ctl_exit ctl_cert_demand(struct ctl *c, const char *unused);
enum ctl_exit ctl_cert_withdraw(struct ctl *c, const char *unused);
enum ctl_exit ctl_cert_renew(struct ctl *c, const char *whose);
enum ctl_exit ctl_cert_revoke(struct ctl *c, const char *id);

/* --- cert_issue.c --- */
void ctl_load_keys(struct ctl *c); /* before the first question; mem_free() c->keys after ask_free() */
enum ctl_exit ctl_cert_issue(struct ctl *c, const char *whose);
void ctl_borrow_ca_key(struct ctl *c); /* a certificate for this run, if this machine's hint server can sign */
bool ctl_take_cert(const json_t *answer, const struct tls_key *key, struct keyring *out); /* "cert", "trust" */
/* These print why they fail. */
bool ctl_issue_admin(struct ctl *c); /* a new certificate for this command, stored and in use */
/* Has the leader record a new key under that name, and a hint server sign it. An administrator's id is chosen
 * by the leader. */
bool ctl_get_cert(struct ctl *c, const struct config *server, struct keyring *out); /* NULL: this command */
/* The leader's answer; NULL if there is none, or it refuses. Takes over `args`. */
json_t *ctl_cert_order(struct ctl *c, const char *verb, json_t *args);

/* --- cert_repair.c: `dir` has the server's keys, `found` what can be used of them, `bad` the other parts
 * --- */
unsigned cert_inspect(const struct ctl *c, const struct config *server, const char *dir, struct keyring *found);
bool cert_is_repairable(const struct config *server, const struct keyring *found, unsigned bad);
bool cert_has_leader(struct ctl *c); /* asks briefly, and prints nothing */
/* These print why they fail. */
bool cert_repair(const struct config *server, const char *dir, struct keyring *found, unsigned bad);
bool cert_set_aside_ca_key(const char *dir);
bool cert_restart(const struct ctl *c,
                  const struct config *server); /* silently false unless [machine] has it */

/* --- cert_view.c --- */
/* {"mode", "version", "ca": fingerprint, "certs": [{"id", "kind", "state", "machine", "generation", "issued",
 * "key", "server": its state in the status, "tls": what it answers itself}]}, with a row of state "none"
 * for each server without a certificate. NULL, with a message, if there is no leader. */
json_t *ctl_cert_view(struct ctl *c);
void ctl_print_certs(const json_t *view);
json_t *cert_row(const json_t *view, server_id_t id); /* NULL: there is none */
bool cert_is(const json_t *o, const char *key, const char *text);
/* NULL, or a sentence, to be given to mem_free(), on the first server that does not use TLS as it could. */
char *cert_first_unready(const json_t *view, bool absent_too);
/* The same on the first one that has not stored the present trust. */
char *cert_first_unaware(const json_t *view, bool absent_too);
/* After ctl_add_releases(): adds "tls", a notice unless it is demanded, and warnings. */
void ctl_add_tls(struct ctl *c, json_t *status);
