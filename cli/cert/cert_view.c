/* What the leader and the servers themselves say of certificates, side by side. */
#include "cli/cert/cert.h"
#include "cli/output/table.h"

#include "common/base/mem.h"
#include "common/server/admin.h"

#include <stdio.h>

#define KEY_DIGITS_SHOWN 8

enum tls_mode cert_mode_of(const json_t *answer)
{
	for (enum tls_mode mode = TLS_OFF; mode <= TLS_DEMANDED; mode++)
		if (ctl_is(answer, "mode", tls_mode_name(mode)))
			return mode;
	return TLS_MODE_UNKNOWN;
}

const struct status_cert *cert_lookup(const struct cert_view *view, server_id_t id)
{
	static const struct status_cert none = {.kind = "", .failure = ""};

	FOR_EACH_IN(cert, &view->certs)
		if (cert->id == id)
			return cert;
	return &none;
}

void cert_view_free(struct cert_view *view)
{
	if (!view)
		return;
	json_decref(view->shown);
	mem_free(view);
}

/* --- gathering --- */

static json_t *cert_row(const json_t *view, server_id_t id)
{
	json_t *row;
	size_t i;

	json_array_foreach(json_object_get(view, "certs"), i, row)
		if (ctl_number(row, "id") == id)
			return row;
	return NULL;
}

static void add_server(json_t *view, const struct status_server *server)
{
	json_t *row = cert_row(view, server->id);

	if (!row) {
		row = json_pack("{s:I, s:s, s:s}", "id", (json_int_t)server->id, "kind",
		                server_kind_text(server), "state", cert_state_name(CERT_STATE_NONE));
		json_array_append_new(json_object_get(view, "certs"), row);
	}
	admin_put_text(row, "server", server_state_text(server));
	json_object_set(row, "tls", (json_t *)server->tls.decoded_from);
}

/* Takes over `shown`. */
static struct cert_view *read_view(json_t *shown)
{
	struct cert_view view = {cert_mode_of(shown), ctl_number(shown, "version"), .shown = shown};
	const json_t *row;
	size_t i;

	json_array_foreach(json_object_get(shown, "certs"), i, row) {
		const struct status_cert cert = cert_from_json(ctl_arena(), row);

		LIST_APPEND(ctl_arena(), &view.certs, arena_dup(ctl_arena(), &cert, sizeof(cert)));
	}
	return mem_dup(&view, sizeof(view));
}

/* `status` has the servers' own answers. */
static struct cert_view *view_of(struct ctl *c, const struct cluster_status *status)
{
	uint8_t fingerprint[TLS_FINGERPRINT_BYTES];
	json_t *view = NULL, *o;
	struct tls_cert ca;
	size_t i;
	const int rc = ctl_ask_leader(c, "certs", NULL, &view);

	if (rc == -EREMOTEIO)
		fail("%s", ctl_text(view, "error"));
	if (rc < 0) {
		json_decref(view);
		return NULL;
	}
	ca.len = admin_get_hex(view, "ca", ca.der, sizeof(ca.der)).len;
	tls_fingerprint(&ca, fingerprint);
	admin_put_hex(view, "ca", fingerprint, ca.len > 0 ? sizeof(fingerprint) : 0);
	json_array_foreach(json_object_get(view, "certs"), i, o)
		admin_put_text(o, "kind", tls_kind_name((enum server_kind)ctl_number(o, "kind")));
	FOR_EACH_IN(s, &status->servers)
		add_server(view, s);
	FOR_EACH_IN(v, &status->votes)
		admin_put_bool(cert_row(view, v->id), "vote", v->vote);
	return read_view(view);
}

struct cert_view *ctl_cert_view(struct ctl *c)
{
	struct cluster_status *status = ctl_get_status(c);
	struct cert_view *view;

	if (!status)
		return NULL;
	ctl_add_releases(c, status);
	view = view_of(c, status);
	return view;
}

/* --- judging --- */

static char *about(const struct status_cert *cert, const char *what, const char *more)
{
	return mem_printf("%s server %" PRIu32 " %s%s", cert->kind, cert->id, what, more);
}

static bool counts(const struct status_cert *cert)
{
	return cert->in_status && cert->state != CERT_STATE_REVOKED;
}

static char *unready(const struct status_cert *cert, bool absent_too)
{
	const bool missed = !cert->answers && absent_too;
	char *lack, *why;

	if (missed && cert->state == CERT_STATE_NONE)
		return about(cert, "does not answer, and has no certificate: ",
		             "start it, or leave it out with distcloud cert revoke");
	if (missed && (cert->state == CERT_STATE_PENDING || state_is_in_service(cert->server)))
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
		if (!cert->answers && absent_too && cert->state != CERT_STATE_NONE)
			return about(cert, "does not answer: ",
			             "start it, or leave it out with distcloud cert revoke");
		if (cert->answers && cert->stored_version < view->version)
			return about(cert, "has not stored the change yet", "; its log may say why");
	}
	return NULL;
}

/* --- showing --- */

static const char *cell_if_issued(const json_t *row, const char *key)
{
	return ctl_number(row, "issued") ? ctl_text(row, key) : "-";
}

static const char *cell_key(const json_t *row, const char *key)
{
	return cell_printf("%.*s", KEY_DIGITS_SHOWN, cell_if_issued(row, key));
}

static const char *cell_day(const json_t *row, const char *key)
{
	const uint64_t issued_s = ctl_number(row, key);

	return issued_s ? date_text(DATE_DAY, issued_s * 1000) : "-";
}

static const char *cell_connections(const json_t *row, const char *key)
{
	const json_t *tls = json_object_get(row, key);
	const char *text = json_object_get(row, "server") ? "no answer" : "-";
	const uint64_t local = ctl_number(tls, "local");

	if (tls)
		text = cell_printf("%" PRIu64 " encrypted, %" PRIu64 " clear%s%s", ctl_number(tls, "encrypted"),
		                   ctl_number(tls, "clear"),
		                   local ? cell_printf(", %" PRIu64 " local", local) : "",
		                   json_is_true(json_object_get(tls, "ca_key")) ? "; CA's key" : "");
	if (ctl_number(row, "project"))
		text = cell_printf("%s; only project number %" PRIu64, text, ctl_number(row, "project"));
	return text;
}

static const struct column columns[] = {
	{"ID", 10, 2, cell_number, "id"},
	{"KIND", -7, 1, ctl_text, "kind"},
	{"MACHINE", -20, 1, cell_if_issued, "machine"},
	{"STATE", -9, 1, ctl_text, "state"},
	{"GEN", 3, 2, cell_number, "generation"},
	{"ISSUED", -10, 2, cell_day, "issued"},
	{"KEY", -8, 2, cell_key, "key"},
	{"CONNECTIONS", 0, 0, cell_connections, "tls"},
	{0},
};

void ctl_print_certs(const struct cert_view *view)
{
	printf("tls:      %s\n", ctl_text(view->shown, "mode"));
	if (view->mode == TLS_OFF)
		return;
	printf("ca:       SHA-256 %s\n\n", ctl_text(view->shown, "ca"));
	table_print(columns, json_object_get(view->shown, "certs"));
}

/* --- status --- */

/* Without a CA at any server the leader is not asked: it may be of a release that knows none. */
void ctl_add_tls(struct ctl *c, struct cluster_status *status)
{
	bool has_ca = c->keys && c->keys->ring.cert.len > 0;
	struct cert_view *view = NULL;

	FOR_EACH_IN(s, &status->servers)
		has_ca |= (json_t *)s->tls.decoded_from &&
		          cert_mode_of((json_t *)s->tls.decoded_from) != TLS_OFF;
	if (has_ca && status->level >= LEVEL_TLS && !(view = view_of(c, status)))
		return;
	admin_put_text(status->other, "tls", view ? ctl_text(view->shown, "mode") : tls_mode_name(TLS_OFF));
	if (!view || view->mode == TLS_OFF)
		PROBLEM_ADD(status, TLS_OFF, .detail = status->level < LEVEL_TLS ? "after the upgrade, " : "");
	else
		problems_of_certs(status, &view->certs);
	if (view && view->mode == TLS_OFFERED)
		PROBLEM_ADD(status, TLS_OFFERED);
	cert_view_free(view);
}
