/* What the leader and the servers themselves say of certificates, side by side. */
#include "cli/cert/cert.h"
#include "cli/output/table.h"

#include "common/base/mem.h"

#include <stdio.h>

#define KEY_DIGITS_SHOWN 8

static struct status_cert *cert_row(const struct cert_view *view, server_id_t id)
{
	FOR_EACH_IN(cert, &view->certs)
		if (cert->id == id)
			return cert;
	return NULL;
}

const struct status_cert *cert_lookup(const struct cert_view *view, server_id_t id)
{
	static const struct status_cert none = {.kind = ""};

	return cert_row(view, id) ? cert_row(view, id) : &none;
}

/* --- gathering --- */

static void add_server(struct cert_view *view, const struct status_server *server)
{
	struct status_cert *row = cert_row(view, server->id);

	if (!row)
		row = LIST_NEW(ctl_arena(), &view->certs, .id = server->id, .kind = server_kind_text(server),
		               .state = CERT_STATE_NONE);
	FIELD_SET(row, server, server_state_text(server));
	row->server_state = server->state;
	if (server->has.tls)
		FIELD_SET(row, tls, server->tls);
}

/* `status` has the servers' own answers. */
static struct cert_view *view_of(struct ctl *c, const struct cluster_status *status)
{
	uint8_t fingerprint[TLS_FINGERPRINT_BYTES];
	struct cert_view *view = arena_alloc(ctl_arena(), sizeof(*view));
	struct certs_reply reply;
	struct tls_cert ca;

	if (!CALL_LEADER(c, certs, NULL, &reply))
		return NULL;
	/* The view has the reply's keys, also those of a later release. Only the CA and the kinds differ. */
	FROM_JSON(cert_view, ctl_arena(), reply.decoded_from, view);
	(void)tls_cert_set(&ca, reply.ca);
	tls_fingerprint(&ca, fingerprint);
	view->ca = "";
	for (size_t i = 0; ca.len > 0 && i < sizeof(fingerprint); i++)
		view->ca = arena_printf(ctl_arena(), "%s%02x", view->ca, fingerprint[i]);
	for (size_t i = 0; i < reply.certs.n; i++)
		FIELD_SET(view->certs.at[i], kind, tls_kind_name((enum server_kind)reply.certs.at[i]->kind));
	FOR_EACH_IN(s, &status->servers)
		add_server(view, s);
	FOR_EACH_IN(v, &status->votes)
		if (cert_row(view, v->id))
			FIELD_SET(cert_row(view, v->id), vote, v->vote);
	return view;
}

struct cert_view *ctl_cert_view(struct ctl *c)
{
	struct cluster_status *status = ctl_get_status(c);

	if (!status)
		return NULL;
	ctl_add_releases(c, status);
	return view_of(c, status);
}

/* --- judging --- */

static char *about(const struct status_cert *cert, const char *what, const char *more)
{
	return mem_printf("%s server %" PRIu32 " %s%s", cert->kind, cert->id, what, more);
}

static bool counts(const struct status_cert *cert)
{
	return cert->has.server && cert->state != CERT_STATE_REVOKED;
}

static char *unready(const struct status_cert *cert, bool absent_too)
{
	const bool missed = !cert->has.tls && absent_too;
	char *lack, *why;

	if (missed && cert->state == CERT_STATE_NONE)
		return about(cert, "does not answer, and has no certificate: ",
		             "start it, or leave it out with distcloud cert revoke");
	if (missed && (cert->state == CERT_STATE_PENDING || state_is_in_service(cert->server_state)))
		return about(cert, "does not answer: ", "start it, or leave it out with distcloud cert revoke");
	lack = problem_cert_lack(cert);
	why = lack ? about(cert, lack, "") : NULL;
	mem_free(lack);
	return why;
}

/* A server without a certificate is named before those that it keeps in the clear. */
char *cert_first_unready(const struct cert_view *view, bool absent_too)
{
	char *why = NULL;

	for (unsigned valid = 0; valid < 2; valid++)
		FOR_EACH_IN(cert, &view->certs)
			if (!why && counts(cert) && (cert->state == CERT_STATE_VALID) == valid)
				why = unready(cert, absent_too);
	return why;
}

char *cert_first_unaware(const struct cert_view *view, bool absent_too)
{
	FOR_EACH_IN(cert, &view->certs) {
		if (!counts(cert))
			continue;
		if (!cert->has.tls && absent_too && cert->state != CERT_STATE_NONE)
			return about(cert, "does not answer: ",
			             "start it, or leave it out with distcloud cert revoke");
		if (cert->has.tls && cert->tls.stored_version < view->version)
			return about(cert, "has not stored the change yet", "; its log may say why");
	}
	return NULL;
}

/* --- showing --- */

static const char *cell_machine(const void *row)
{
	const struct status_cert *cert = row;

	return cert->issued ? cert->machine : "-";
}

static const char *cell_key(const void *row)
{
	const struct status_cert *cert = row;

	return cert->issued ? cell_printf("%.*s", KEY_DIGITS_SHOWN, cert->key) : "-";
}

static const char *cell_day(const void *row)
{
	const struct status_cert *cert = row;

	return cert->issued ? date_text(DATE_DAY, cert->issued * 1000) : "-";
}

static const char *cell_state(const void *row)
{
	return FIELD_TEXT_OF(status_cert, row, state);
}

static const char *cell_connections(const void *row)
{
	const struct status_cert *cert = row;
	const struct stats_tls *tls = &cert->tls;
	const char *text = cert->has.server ? "no answer" : "-";

	if (cert->has.tls)
		text = cell_printf("%" PRIu64 " encrypted, %" PRIu64 " clear%s%s", tls->encrypted, tls->clear,
		                   tls->local ? cell_printf(", %" PRIu64 " local", tls->local) : "",
		                   tls->ca_key ? "; CA's key" : "");
	return cert->project ? cell_printf("%s; only project number %" PRIu64, text, cert->project) : text;
}

static const struct table_column columns[] = {
	{"ID", 10, 2, CELL(status_cert, id)},
	{"KIND", -7, 1, CELL(status_cert, kind)},
	{"MACHINE", -20, 1, .cell = cell_machine},
	{"STATE", -9, 1, .cell = cell_state},
	{"GEN", 3, 2, CELL(status_cert, generation)},
	{"ISSUED", -10, 2, .cell = cell_day},
	{"KEY", -8, 2, .cell = cell_key},
	{"CONNECTIONS", 0, 0, .cell = cell_connections},
	{0},
};

void ctl_print_certs(const struct cert_view *view)
{
	printf("tls:      %s\n", FIELD_TEXT_OF(cert_view, view, mode));
	if (view->mode == TLS_OFF)
		return;
	printf("ca:       SHA-256 %s\n\n", view->ca);
	table_print_list(columns, &view->certs);
}

/* --- status --- */

/* Without a CA at any server the leader is not asked: it may be of a release that knows none. */
void ctl_add_tls(struct ctl *c, struct cluster_status *status)
{
	bool has_ca = c->keys && c->keys->ring.cert.len > 0;
	struct cert_view *view = NULL;

	FOR_EACH_IN(s, &status->servers)
		has_ca |= s->has.tls && strcmp(s->tls.mode, tls_mode_name(TLS_OFF)) != 0;
	if (has_ca && status->level >= LEVEL_TLS && !(view = view_of(c, status)))
		return;
	FIELD_SET(status, tls, view ? FIELD_TEXT_OF(cert_view, view, mode) : tls_mode_name(TLS_OFF));
	if (!view || view->mode == TLS_OFF)
		PROBLEM_ADD(status, TLS_OFF, .detail = status->level < LEVEL_TLS ? "after the upgrade, " : "");
	else
		problems_of_certs(status, &view->certs);
	if (view && view->mode == TLS_OFFERED)
		PROBLEM_ADD(status, TLS_OFFERED);
}
