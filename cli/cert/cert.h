/* distcloud cert, and certificates for the other commands. */
#pragma once

#include "cli/output/output.h"
#include "cli/rpc/call.h"
#include "common/admin/verbs/certs.h"

/* --- cert_issue.c --- */
void ctl_borrow_ca_key(struct ctl *c); /* a certificate for this run, if this machine's hint server can sign */
bool ctl_take_cert(const struct signed_cert *answer, const struct tls_key *key, struct keyring *out);
/* These print why they fail. */
bool ctl_issue_admin(struct ctl *c); /* a new certificate for this command, stored and in use */
/* Has the leader record a new key under that name, and a hint server sign it. An administrator's id is chosen
 * by the leader. */
bool ctl_get_cert(struct ctl *c, const struct config *server, struct keyring *out); /* NULL: this command */
bool cert_renew(struct ctl *c, server_id_t id);
bool cert_revoke(struct ctl *c, server_id_t id);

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
#define CERT_VIEW_FIELDS(X) \
	X(ENUM(tls_mode), mode) \
	X(NUMBER, version) \
	X(TEXT, ca, DOC("its SHA-256 fingerprint")) \
	X(LIST(status_cert), certs, DOC("also of each server that has none"))
SCHEMA(cert_view, CERT_VIEW_FIELDS);

struct cert_view *ctl_cert_view(struct ctl *c); /* NULL, with a message, if there is no leader */
void ctl_print_certs(const struct cert_view *view);
const struct status_cert *cert_lookup(const struct cert_view *view, server_id_t id); /* or an empty one */
/* NULL, or a sentence, to be given to mem_free(), on the first server that does not use TLS as it could. */
char *cert_first_unready(const struct cert_view *view, bool absent_too);
/* The same on the first one that has not stored the present trust. */
char *cert_first_unaware(const struct cert_view *view, bool absent_too);
/* After ctl_add_releases(): adds "tls", a notice unless it is demanded, and warnings. */
void ctl_add_tls(struct ctl *c, struct cluster_status *status);
