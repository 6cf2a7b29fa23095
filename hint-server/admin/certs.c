/* The leader's verbs for distcloud cert. They only record, and the program signs. */
#include "hint-server/catalog/certs.h"

#include "common/admin/status/problems.h"
#include "common/base/mem.h"
#include "common/server/admin.h"
#include "common/wire/senders.h"
#include "hint-server/admin/private.h"

/* Rejects the call unless this server leads, and the cluster has a CA or needs none. */
static bool may_answer(struct hint *h, bool needs_ca, struct catalog_tls *tls, struct admin_call *call)
{
	if (!certs_leads(h))
		return reject_not_leader(call);
	catalog_tls(h->catalog, tls);
	if (needs_ca && tls->mode == TLS_OFF)
		return admin_reject(call, STATUS_NOT_FOUND,
		                    "the cluster has no CA: run distcloud cert offer");
	return true;
}

static enum cert_state state_of(const struct catalog_cert *cert)
{
	if (cert_is_revoked(cert))
		return CERT_STATE_REVOKED;
	if (cert->renew)
		return CERT_STATE_RENEWING;
	return cert_is_pending(cert) ? CERT_STATE_PENDING : CERT_STATE_VALID;
}

bool certs_run_list(struct admin_call *call, const struct no_fields *in UNUSED, struct certs_reply *out)
{
	struct hint *h = call->ctx;
	struct catalog_cert cert = {0};
	struct catalog_tls tls;

	if (!may_answer(h, false, &tls, call))
		return false;
	out->mode = tls.mode;
	out->version = tls.version;
	out->ca = (struct span){arena_dup(call->arena, tls.ca.der, tls.ca.len), tls.ca.len};
	while (catalog_cert_next(h->catalog, cert.id, &cert))
		LIST_NEW(call->arena, &out->certs, .id = cert.id, .kind = cert.kind,
		         .generation = cert.generation, .project = cert.project, .issued = cert.issued,
		         .machine = arena_text(call->arena, cert.machine),
		         .key = {arena_dup(call->arena, cert.key, TLS_KEY_BYTES), TLS_KEY_BYTES},
		         .state = state_of(&cert));
	return true;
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
	row.has.tls = report_of(h, id, &r) && r.recent && r.details->keys.in_use;
	if (row.has.tls) {
		row.tls.generation = r.details->keys.generation;
		row.tls.outdated = r.details->keys.outdated;
		row.tls.ca_key = r.details->keys.ca_key;
		if (r.details->keys.failure[0])
			STATUS_SET_TEXT(status, &row.tls, failure, r.details->keys.failure);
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

bool certs_run_mode(struct admin_call *call, const struct cert_mode_request *in, struct no_fields *out UNUSED)
{
	struct hint *h = call->ctx;
	const uint64_t mode = in->mode;
	struct msg op = {.type = MSG_TYPE_op_trust};
	struct catalog_tls tls;
	struct span ca;

	if (!may_answer(h, false, &tls, call))
		return false;
	if (mode == tls.mode)
		return true;
	ca = tls.mode == TLS_OFF ? in->ca : (struct span){tls.ca.der, mode == TLS_OFF ? 0 : tls.ca.len};
	if (mode > TLS_DEMANDED || (mode != TLS_OFFERED && tls.mode != TLS_OFFERED) ||
	    (mode != TLS_OFF && ca.len == 0) || ca.len > sizeof(tls.ca.der))
		return admin_reject(call, STATUS_INVALID, "TLS has to be offered first");
	op.op_trust = (struct msg_op_trust){.slot = 0xffff, .version = tls.version + 1, .mode = (uint8_t)mode,
	                                    .ca = ca};
	order_propose(h, &op);
	return true;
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

bool certs_run_issue(struct admin_call *call, const struct cert_request *in, struct cert_id *out)
{
	struct hint *h = call->ctx;
	const char *machine = in->machine;
	const uint64_t kind = in->kind;
	const struct span key = in->key;
	struct msg op = {.type = MSG_TYPE_op_cert};
	server_id_t id = in->id;
	struct catalog_cert cert;
	struct catalog_tls tls;

	if (!may_answer(h, true, &tls, call))
		return false;
	if (key.len != TLS_KEY_BYTES || !in->has.machine || strlen(machine) >= TLS_MACHINE_BYTES ||
	    kind < SERVER_CORE || kind > SERVER_ADMIN ||
	    (kind != SERVER_ADMIN && (id == 0 || id >= ADMIN_ID_FIRST)))
		return admin_reject(call, STATUS_INVALID, "no id, kind, key or machine given");
	id = kind == SERVER_ADMIN ? admin_id(h, key) : id;
	if (kind_of(h, id) && kind_of(h, id) != kind)
		return admin_reject(call, STATUS_INVALID, "a server of another kind has that id");
	(void)catalog_cert(h->catalog, id, &cert);
	op.op_cert = (struct msg_op_cert){
		.slot = 0xffff, .server = id, .what = CERT_ISSUE, .kind = (uint8_t)kind,
		.generation = cert.generation + 1, .issued = h->env->wall(h->env) / NSEC_SEC, .key = key,
		.machine = {(const uint8_t *)machine, (uint32_t)strlen(machine)},
		.project = kind == SERVER_ACCESS ? (project_t)in->project : 0,
	};
	if (memcmp(cert.key, key.p, TLS_KEY_BYTES) != 0)
		order_propose(h, &op);
	out->id = id;
	return true;
}

static bool order(struct hint *h, server_id_t id, enum server_kind kind, enum cert_word what,
                  struct change_reply *out)
{
	struct msg op = {.type = MSG_TYPE_op_cert};

	op.op_cert = (struct msg_op_cert){.slot = 0xffff, .server = id, .what = (uint8_t)what,
	                                  .kind = (uint8_t)kind};
	order_propose(h, &op);
	out->changed = true;
	return true;
}

bool certs_run_renew(struct admin_call *call, const struct cert_id *in, struct change_reply *out)
{
	struct hint *h = call->ctx;
	struct catalog_cert cert;
	struct catalog_tls tls;

	if (!may_answer(h, true, &tls, call))
		return false;
	if (!catalog_cert(h->catalog, in->id, &cert) || cert_is_revoked(&cert) ||
	    cert.kind == SERVER_ADMIN)
		return admin_reject(call, STATUS_NOT_FOUND,
		                    "no server of that number has a valid certificate");
	return order(h, cert.id, cert.kind, CERT_RENEW, out);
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

bool certs_run_revoke(struct admin_call *call, const struct cert_id *in, struct change_reply *out)
{
	struct hint *h = call->ctx;
	const server_id_t id = in->id;
	struct catalog_cert cert;
	struct catalog_tls tls;

	if (!may_answer(h, true, &tls, call))
		return false;
	if (!asker_owns(h, call->asker, id))
		return admin_reject(call, STATUS_NOT_PERMITTED, "that certificate is not of this project");
	if (catalog_cert(h->catalog, id, &cert) && cert_is_revoked(&cert))
		return true;
	if (!kind_of(h, id))
		return admin_reject(call, STATUS_NOT_FOUND,
		                    "no server or certificate of that number is known");
	if (!majority_stays(h, id))
		return admin_reject(call, STATUS_NOT_PERMITTED, "the other hint servers that run would be no "
		                    "majority of the votes, and the cluster would stop for good");
	return order(h, id, kind_of(h, id), CERT_REVOKE, out);
}
