/* Tokens: the leader records one, and a machine without a certificate shows it. */
#pragma once

#include "common/admin/verbs/certs.h"
#include "common/admin/verbs/membership.h"

/* The hash is that of the token's secret. The reply has the addresses of the hint servers to ask. */
#define INVITE_REQUEST_FIELDS(X) \
	X(SIGNED, valid_ms, DEFAULTED) X(HEX, hash, DEFAULTED) X(TEXT, project, OPTIONAL)
SCHEMA(invite_request, INVITE_REQUEST_FIELDS);
#define INVITE_REPLY_FIELDS(X) X(TEXTS, hints) X(FLAG, restoring) X(HEX, ca)
SCHEMA(invite_reply, INVITE_REPLY_FIELDS);
ADMIN_VERB(invite, "invite", invite_request, invite_reply, .level = LEVEL_TLS);

#define JOIN_HINT_FIELDS(X) X(ID, id) X(TEXT, addr) X(FLAG, vote) X(NUMBER, site) X(FLAG, heard)
SCHEMA(join_hint, JOIN_HINT_FIELDS);
#define JOIN_MACHINE_FIELDS(X) X(TEXT, name, MAP_KEY) X(FLAG, taken, BARE)
SCHEMA(join_machine, JOIN_MACHINE_FIELDS);

#define JOIN_WELCOME_FIELDS(X) \
	X(ID, admin) /* the id that the catalog has for the machine's key */ \
	X(ID, number) /* of the machine, from which its servers' ids follow */ \
	X(LIST(site_spec), sites) \
	X(LIST(join_hint), hints) \
	X(MAP(join_machine), machines) \
	X(NUMBER, project, OPTIONAL) \
	X(TEXT, project_name, OPTIONAL) \
	X(OBJECT(signed_cert), access, OPTIONAL) /* of a member's server, since a member may not order one */ \
	X(NUMBER, cluster) \
	X(TEXT, name)
SCHEMA(join_welcome, JOIN_WELCOME_FIELDS);

/* The JSON in MSG_JOIN_REPLY. The machine asks again until it gets an error, or a welcome and a certificate. */
#define JOIN_ANSWER_FIELDS(X) \
	X(TEXT, error, OPTIONAL) \
	X(TEXT, code, OPTIONAL) \
	X(TEXT, ask, OPTIONAL) /* the leader's address */ \
	X(INLINE(join_welcome), welcome, OPTIONAL) \
	X(INLINE(signed_cert), admin_cert)
SCHEMA(join_answer, JOIN_ANSWER_FIELDS);
