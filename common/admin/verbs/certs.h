/* The verbs for certificates. The leader only records keys, and any hint server with the CA's key signs. */
#pragma once

#include "common/admin/status/names.h"
#include "common/admin/verb.h"
#include "common/tls/trust.h"

#define TLS_MODE_UNKNOWN ((enum tls_mode)UINT8_MAX) /* one of a later release, or there is none */
static const struct enum_names names_tls_mode = {tls_mode_names, ARRAY_LEN(tls_mode_names), TLS_MODE_UNKNOWN};

#define CERT_RECORD_FIELDS(X) \
	X(ID, id) \
	X(NUMBER, kind) /* enum server_kind */ \
	X(NUMBER, generation) \
	X(NUMBER, project) \
	X(NUMBER, issued) \
	X(TEXT, machine) \
	X(HEX, key) \
	X(ENUM(cert_state), state)
SCHEMA(cert_record, CERT_RECORD_FIELDS);
#define CERTS_REPLY_FIELDS(X) X(ENUM(tls_mode), mode) X(NUMBER, version) X(HEX, ca) X(LIST(cert_record), certs)
SCHEMA(certs_reply, CERTS_REPLY_FIELDS);
ADMIN_VERB(certs, "certs", no_fields, certs_reply, .level = LEVEL_TLS);

static inline const struct cert_record *certs_find(const struct certs_reply *reply, server_id_t id)
{
	FOR_EACH_IN(cert, &reply->certs)
		if (cert->id == id)
			return cert;
	return NULL;
}

/* The mode is an enum tls_mode, one step from the present one. Leaving TLS_OFF needs a CA. */
#define CERT_MODE_REQUEST_FIELDS(X) X(NUMBER, mode) X(HEX, ca, OPTIONAL)
SCHEMA(cert_mode_request, CERT_MODE_REQUEST_FIELDS);
ADMIN_VERB(cert_mode, "cert-mode", cert_mode_request, no_fields, .level = LEVEL_TLS);

#define CERT_ID_FIELDS(X) X(ID, id)
SCHEMA(cert_id, CERT_ID_FIELDS);
ADMIN_VERB(cert_renew, "cert-renew", cert_id, change_reply, .level = LEVEL_TLS);
ADMIN_VERB(cert_revoke, "cert-revoke", cert_id, change_reply, .level = LEVEL_TLS, .for_members = true);

/* Records the key, and revokes the earlier certificates of its id. */
#define CERT_REQUEST_FIELDS(X) \
	X(ID, id, DEFAULTED) /* of a server; the leader chooses an administrator's */ \
	X(NUMBER, kind, DEFAULTED) \
	X(TEXT, machine, DEFAULTED) \
	X(NUMBER, project, DEFAULTED) /* of an access server */ \
	X(HEX, key, DEFAULTED)
SCHEMA(cert_request, CERT_REQUEST_FIELDS);
ADMIN_VERB(cert_issue, "cert-issue", cert_request, cert_id, .level = LEVEL_TLS);

/* Signs if the catalog has that key for the id. `again` means: not yet. */
#define SIGNED_CERT_FIELDS(X) X(HEX, cert, OPTIONAL) X(HEX, trust, OPTIONAL) X(FLAG, again, OPTIONAL)
SCHEMA(signed_cert, SIGNED_CERT_FIELDS);
ADMIN_VERB(ca_sign, "ca-sign", cert_request, signed_cert, .level = LEVEL_TLS);

/* Makes a CA that the cluster can be offered. The server that answers has stored its key. */
#define NEW_CA_FIELDS(X) X(HEX, ca, OPTIONAL) X(FLAG, again, OPTIONAL)
SCHEMA(new_ca, NEW_CA_FIELDS);
ADMIN_VERB(ca_new, "ca-new", no_fields, new_ca, .level = LEVEL_TLS);
