/* distcloud cert, and certificates for the other commands. */
#pragma once

#include "cli/output/output.h"
#include "cli/rpc/rpc.h"

/* --- cert_issue.c --- */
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
#define TLS_MODE_UNKNOWN ((enum tls_mode)UINT8_MAX) /* one of a later release, or there is none */

struct cert_view {
	enum tls_mode mode;
	uint64_t version;
	struct status_cert_list certs; /* also of each server that has none */
	json_t *shown;          /* the answers, joined for printing; it has the texts of `certs` */
};

struct cert_view *ctl_cert_view(struct ctl *c); /* NULL, with a message, if there is no leader */
void cert_view_free(struct cert_view *view);    /* NULL: nothing */
void ctl_print_certs(const struct cert_view *view);
const struct status_cert *cert_lookup(const struct cert_view *view, server_id_t id); /* or an empty one */
enum tls_mode cert_mode_of(const json_t *answer);
/* NULL, or a sentence, to be given to mem_free(), on the first server that does not use TLS as it could. */
char *cert_first_unready(const struct cert_view *view, bool absent_too);
/* The same on the first one that has not stored the present trust. */
char *cert_first_unaware(const struct cert_view *view, bool absent_too);
/* After ctl_add_releases(): adds "tls", a notice unless it is demanded, and warnings. */
void ctl_add_tls(struct ctl *c, struct cluster_status *status);
