/* The leader's verbs for distcloud cert. They only record, and the program signs. Bytes are hexadecimal. */
#include "hint-server/catalog/certs.h"

#include "common/admin/status/problems.h"
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "common/wire/senders.h"
#include "hint-server/admin/private.h"

static uint64_t number(const json_t *args, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(args, key));
}

/* NULL if this server leads, and the cluster has a CA or needs none. */
static json_t *refusal(struct hint *h, bool needs_ca, struct catalog_tls *tls, enum status *status)
{
	if (!certs_leads(h))
		return admin_refuse(status, STATUS_NOT_LEADER, "this hint server does not lead");
	catalog_tls(h->catalog, tls);
	if (needs_ca && tls->mode == TLS_OFF)
		return admin_refuse(status, STATUS_NOT_FOUND,
		                    "the cluster has no CA: run distcloud cert offer");
	return NULL;
}

static enum cert_state state_of(const struct catalog_cert *cert)
{
	if (cert_is_revoked(cert))
		return CERT_STATE_REVOKED;
	if (cert->renew)
		return CERT_STATE_RENEWING;
	return cert_is_pending(cert) ? CERT_STATE_PENDING : CERT_STATE_VALID;
}

static json_t *cert_json(const struct catalog_cert *cert)
{
	json_t *o = json_object();

	admin_put(o, "id", cert->id);
	admin_put(o, "kind", cert->kind);
	admin_put(o, "generation", cert->generation);
	admin_put(o, "project", cert->project);
	admin_put(o, "issued", cert->issued);
	admin_put_text(o, "machine", cert->machine);
	admin_put_hex(o, "key", cert->key, TLS_KEY_BYTES);
	admin_put_text(o, "state", cert_state_name(state_of(cert)));
	return o;
}

/* -> {"mode", "version", "ca", "certs": [{"id", "kind": enum server_kind, "generation", "issued", "machine",
 * "key", "state"}]} */
json_t *certs_run_list(void *ctx, const json_t *args UNUSED, enum status *status)
{
	struct hint *h = ctx;
	struct catalog_cert cert = {0};
	struct catalog_tls tls;
	json_t *o = refusal(h, false, &tls, status), *certs;

	if (o)
		return o;
	o = json_object();
	certs = json_array();
	admin_put_text(o, "mode", tls_mode_name(tls.mode));
	admin_put(o, "version", tls.version);
	admin_put_hex(o, "ca", tls.ca.der, tls.ca.len);
	while (catalog_cert_next(h->catalog, cert.id, &cert))
		(void)json_array_append_new(certs, cert_json(&cert));
	(void)json_object_set_new(o, "certs", certs);
	return o;
}

static struct status_cert *cert_of(struct hint *h, struct cluster_status *status, server_id_t id)
{
	struct status_cert row = {.id = id, .state = CERT_STATE_NONE, .vote = hint_has_vote(h, id)};
	struct catalog_cert cert;
	struct hint_report r;

	if (catalog_cert(h->catalog, id, &cert)) {
		row.state = state_of(&cert);
		row.generation = cert.generation;
	}
	row.answers = report_of(h, id, &r) && r.recent && r.details->keys.in_use;
	if (row.answers) {
		row.generation_in_use = r.details->keys.generation;
		row.outdated = r.details->keys.outdated;
		row.ca_key = r.details->keys.ca_key;
		if (r.details->keys.failure[0])
			STATUS_SET_TEXT(status, &row, failure, r.details->keys.failure);
	}
	return arena_dup(status->arena, &row, sizeof(row));
}

void certs_warn(struct hint *h, struct cluster_status *status)
{
	struct catalog_tls tls = {.mode = TLS_OFF};
	struct status_cert_list certs = {0};

	if (hint_certs(h))
		catalog_tls(h->catalog, &tls);
	if (tls.mode == TLS_OFF)
		return;
	FOR_EACH_IN(server, &status->servers)
		LIST_APPEND(status->arena, &certs, cert_of(h, status, server->id));
	problems_of_certs(status, &certs);
}

/* {"mode": enum tls_mode, one step from the present one; "ca": to leave TLS_OFF} -> {} */
json_t *certs_run_mode(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	const uint64_t mode = number(args, "mode");
	struct msg op = {.type = MSG_TYPE_op_trust};
	struct catalog_tls tls;
	json_t *o = refusal(h, false, &tls, status);
	struct span ca;

	if (o)
		return o;
	if (mode == tls.mode)
		return json_object();
	ca = tls.mode == TLS_OFF ? admin_get_hex(args, "ca", tls.ca.der, sizeof(tls.ca.der))
	                         : (struct span){tls.ca.der, mode == TLS_OFF ? 0 : tls.ca.len};
	if (mode > TLS_DEMANDED || (mode != TLS_OFFERED && tls.mode != TLS_OFFERED) ||
	    (mode != TLS_OFF && ca.len == 0))
		return admin_refuse(status, STATUS_INVALID, "TLS has to be offered first");
	op.op_trust = (struct msg_op_trust){.slot = 0xffff, .version = tls.version + 1, .mode = (uint8_t)mode,
	                                    .ca = ca};
	order_propose(h, &op);
	return json_object();
}

/* 0: the cluster does not know the id. */
static enum server_kind kind_of(struct hint *h, server_id_t id)
{
	struct catalog_server s;
	struct catalog_cert cert;

	if (voters_find(h, id))
		return SERVER_HINT;
	if (catalog_server(h->catalog, id, &s))
		return (enum server_kind)s.kind;
	return catalog_cert(h->catalog, id, &cert) && !cert_is_revoked(&cert) ? cert.kind : 0;
}

/* The id of the administrator with that key, or else the next one. 0: there are too many. */
static server_id_t admin_id(struct hint *h, struct span key)
{
	struct catalog_cert cert;
	server_id_t last = ADMIN_ID_FIRST;

	for (; catalog_cert_next(h->catalog, last, &cert); last = cert.id)
		if (memcmp(cert.key, key.p, TLS_KEY_BYTES) == 0)
			return cert.id;
	return last + 1 == SERVER_LEADER ? 0 : last + 1;
}

/* {"id": of a server, "kind", "key", "machine", "project": of an access server} -> {"id"}. Earlier certificates
 * of that id are revoked. */
json_t *certs_run_issue(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	const char *machine = json_string_value(json_object_get(args, "machine"));
	const uint64_t kind = number(args, "kind");
	uint8_t bytes[TLS_KEY_BYTES];
	const struct span key = admin_get_hex(args, "key", bytes, sizeof(bytes));
	struct msg op = {.type = MSG_TYPE_op_cert};
	server_id_t id = (server_id_t)number(args, "id");
	struct catalog_cert cert;
	struct catalog_tls tls;
	json_t *o = refusal(h, true, &tls, status);

	if (o)
		return o;
	if (key.len != TLS_KEY_BYTES || !machine || strlen(machine) >= TLS_MACHINE_BYTES ||
	    kind < SERVER_CORE || kind > SERVER_ADMIN ||
	    (kind != SERVER_ADMIN && (id == 0 || id >= ADMIN_ID_FIRST)))
		return admin_refuse(status, STATUS_INVALID, "no id, kind, key or machine given");
	id = kind == SERVER_ADMIN ? admin_id(h, key) : id;
	if (kind_of(h, id) && kind_of(h, id) != kind)
		return admin_refuse(status, STATUS_INVALID, "a server of another kind has that id");
	(void)catalog_cert(h->catalog, id, &cert);
	op.op_cert = (struct msg_op_cert){
		.slot = 0xffff, .server = id, .what = CERT_ISSUE, .kind = (uint8_t)kind,
		.generation = cert.generation + 1, .issued = h->env->wall(h->env) / NSEC_SEC, .key = key,
		.machine = {(const uint8_t *)machine, (uint32_t)strlen(machine)},
		.project = kind == SERVER_ACCESS ? (project_t)number(args, "project") : 0,
	};
	if (memcmp(cert.key, key.p, TLS_KEY_BYTES) != 0)
		order_propose(h, &op);
	return json_pack("{s:I}", "id", (json_int_t)id);
}

static json_t *order(struct hint *h, server_id_t id, enum server_kind kind, enum cert_word what)
{
	struct msg op = {.type = MSG_TYPE_op_cert};

	op.op_cert = (struct msg_op_cert){.slot = 0xffff, .server = id, .what = (uint8_t)what,
	                                  .kind = (uint8_t)kind};
	order_propose(h, &op);
	return json_pack("{s:b}", "changed", true);
}

/* {"id"} -> {"changed"} */
json_t *certs_run_renew(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	struct catalog_cert cert;
	struct catalog_tls tls;
	json_t *o = refusal(h, true, &tls, status);

	if (o)
		return o;
	if (!catalog_cert(h->catalog, (server_id_t)number(args, "id"), &cert) || cert_is_revoked(&cert) ||
	    cert.kind == SERVER_ADMIN)
		return admin_refuse(status, STATUS_NOT_FOUND,
		                    "no server of that number has a valid certificate");
	return order(h, cert.id, cert.kind, CERT_RENEW);
}

/* Without a leader no certificate could ever be issued again. */
static bool majority_stays(struct hint *h, server_id_t without)
{
	struct catalog_cert cert;
	unsigned votes = 0, left = 0;

	FOR_EACH_VOTER(h, v) {
		(void)catalog_cert(h->catalog, v->id, &cert);
		votes += v->vote;
		left += v->vote && v->id != without && hint_is_there(h, v) && !cert_is_revoked(&cert);
	}
	return !hint_has_vote(h, without) || left > votes / 2;
}

/* {"id"} -> {"changed": false if it is so already} */
json_t *certs_run_revoke(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	const server_id_t id = (server_id_t)number(args, "id");
	struct catalog_cert cert;
	struct catalog_tls tls;
	json_t *o = refusal(h, true, &tls, status);

	if (o)
		return o;
	if (!asker_owns(h, args, id))
		return admin_refuse(status, STATUS_NOT_PERMITTED, "that certificate is not of this project");
	if (catalog_cert(h->catalog, id, &cert) && cert_is_revoked(&cert))
		return json_pack("{s:b}", "changed", false);
	if (!kind_of(h, id))
		return admin_refuse(status, STATUS_NOT_FOUND,
		                    "no server or certificate of that number is known");
	if (!majority_stays(h, id))
		return admin_refuse(status, STATUS_NOT_PERMITTED, "the other hint servers that run would be no "
		                    "majority of the votes, and the cluster would stop for good");
	return order(h, id, kind_of(h, id), CERT_REVOKE);
}
