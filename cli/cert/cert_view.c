/* What the leader and the servers themselves say of certificates, side by side. */
#include "cli/cert/cert.h"
#include "cli/output/table.h"

#include "common/base/mem.h"
#include "common/server/admin.h"

#include <stdio.h>
#include <time.h>

#define KEY_DIGITS_SHOWN 8

json_t *cert_row(const json_t *view, server_id_t id)
{
	json_t *row;
	size_t i;

	json_array_foreach(json_object_get(view, "certs"), i, row)
		if (ctl_number(row, "id") == id)
			return row;
	return NULL;
}

/* --- gathering --- */

static void add_server(json_t *view, const struct status_server *server)
{
	json_t *row = cert_row(view, server->id);

	if (!row) {
		row = json_pack("{s:I, s:s, s:s}", "id", (json_int_t)server->id, "kind",
		                server_kind_text(server), "state", "none");
		json_array_append_new(json_object_get(view, "certs"), row);
	}
	admin_put_text(row, "server", server_state_text(server));
	json_object_set(row, "tls", json_object_get(server->other, "tls"));
}

/* `status` has the servers' own answers. */
static json_t *view_of(struct ctl *c, const struct cluster_status *status)
{
	uint8_t fingerprint[TLS_FINGERPRINT_BYTES];
	json_t *view = NULL, *o;
	struct tls_cert ca;
	size_t i;
	const int rc = ctl_ask_leader(c, "certs", NULL, &view);

	if (rc == -EREMOTEIO)
		fprintf(stderr, "distcloud: %s\n", ctl_text(view, "error"));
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
	return view;
}

json_t *ctl_cert_view(struct ctl *c)
{
	struct cluster_status *status = ctl_get_status(c);
	json_t *view;

	if (!status)
		return NULL;
	ctl_add_releases(c, status);
	view = view_of(c, status);
	status_free(status);
	return view;
}

/* --- judging --- */

bool cert_server_in_service(const json_t *row)
{
	return state_is_in_service(server_state_named(ctl_text(row, "server")));
}

static char *about(const json_t *row, const char *what, const char *more)
{
	return mem_printf("%s server %" PRIu64 " %s%s", ctl_text(row, "kind"), ctl_number(row, "id"), what,
	                  more);
}

static bool counts(const json_t *row)
{
	return json_object_get(row, "server") && !ctl_is(row, "state", "revoked");
}

static char *unready(const json_t *row, bool absent_too)
{
	const json_t *tls = json_object_get(row, "tls");
	char *lack, *why;

	if (!tls && absent_too && ctl_is(row, "state", "none"))
		return about(row, "does not answer, and has no certificate: ",
		             "start it, or leave it out with distcloud cert revoke");
	if (!tls && absent_too && (ctl_is(row, "state", "pending") || cert_server_in_service(row)))
		return about(row, "does not answer: ", "start it, or leave it out with distcloud cert revoke");
	lack = problem_cert_lack(row);
	why = lack ? about(row, lack, "") : NULL;
	mem_free(lack);
	return why;
}

/* A server without a certificate is named before those that it keeps in the clear. */
char *cert_first_unready(const json_t *view, bool absent_too)
{
	char *why = NULL;
	json_t *row;
	size_t i;

	for (unsigned valid = 0; valid < 2; valid++)
		json_array_foreach(json_object_get(view, "certs"), i, row)
			if (!why && counts(row) && ctl_is(row, "state", "valid") == valid)
				why = unready(row, absent_too);
	return why;
}

char *cert_first_unaware(const json_t *view, bool absent_too)
{
	json_t *row;
	size_t i;

	json_array_foreach(json_object_get(view, "certs"), i, row) {
		const json_t *tls = json_object_get(row, "tls");

		if (!counts(row))
			continue;
		if (!tls && absent_too && !ctl_is(row, "state", "none"))
			return about(row, "does not answer: ",
			             "start it, or leave it out with distcloud cert revoke");
		if (tls && ctl_number(tls, "stored_version") < ctl_number(view, "version"))
			return about(row, "has not stored the change yet", "; its log may say why");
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
	const time_t issued = (time_t)ctl_number(row, key);
	static char day[16];
	struct tm local;

	if (!issued || !localtime_r(&issued, &local))
		return "-";
	strftime(day, sizeof(day), "%Y-%m-%d", &local);
	return day;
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

void ctl_print_certs(const json_t *view)
{
	printf("tls:      %s\n", ctl_text(view, "mode"));
	if (ctl_is(view, "mode", "off"))
		return;
	printf("ca:       SHA-256 %s\n\n", ctl_text(view, "ca"));
	table_print(columns, json_object_get(view, "certs"));
}

/* --- status --- */

/* Without a CA at any server the leader is not asked: it may be of a release that knows none. */
void ctl_add_tls(struct ctl *c, struct cluster_status *status)
{
	bool has_ca = c->keys && c->keys->ring.cert.len > 0;
	json_t *view = NULL;

	FOR_EACH_IN(s, &status->servers)
		has_ca |= json_object_get(s->other, "tls") &&
		          !ctl_is(json_object_get(s->other, "tls"), "mode", "off");
	if (has_ca && status->level >= LEVEL_TLS && !(view = view_of(c, status)))
		return;
	admin_put_text(status->other, "tls", view ? ctl_text(view, "mode") : "off");
	if (ctl_is(status->other, "tls", "off"))
		PROBLEM_ADD(status, TLS_OFF, .detail = status->level < LEVEL_TLS ? "after the upgrade, " : "");
	else
		problems_of_certs(status, json_object_get(view, "certs"));
	if (ctl_is(status->other, "tls", "offered"))
		PROBLEM_ADD(status, TLS_OFFERED);
	json_decref(view);
}
