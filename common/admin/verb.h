/* A verb of the administration: what `distcloud` may ask a server. Each is declared once, in verbs/, with its
 * request and its reply. Servers answer by common/server/admin.h, and the command asks by cli/rpc/call.h. */
#pragma once

#include "common/admin/schema.h"
#include "common/wire/level.h"

struct admin_verb {
	const char *name;
	const struct schema *(*request)(void), *(*reply)(void);
	unsigned level;   /* it is refused until the cluster has this one; 0: any */
	bool for_members; /* of a project, to which the handler has to keep; else it is for administrators */
};

struct admin_call;

/* Declares verb_ID, and ID_handler, the type of a function that answers it. Further arguments set `level` and
 * `for_members`. */
#define ADMIN_VERB(id, text, request_type, reply_type, ...) \
	typedef struct request_type id##_request_t; \
	typedef struct reply_type id##_reply_t; \
	typedef bool id##_handler(struct admin_call *call, const id##_request_t *in, id##_reply_t *out); \
	UNUSED static const struct admin_verb verb_##id = { \
		.name = (text), .request = schema_##request_type, .reply = schema_##reply_type, __VA_ARGS__}

#define NO_FIELDS(X) X(LOCAL(bool), unused)
SCHEMA(no_fields, NO_FIELDS);

#define PATH_REQUEST_FIELDS(X) X(EXACT_PATH, path, OPTIONAL)
SCHEMA(path_request, PATH_REQUEST_FIELDS);

#define CHANGE_REPLY_FIELDS(X) X(FLAG, changed, DOC("false if it was so already"))
SCHEMA(change_reply, CHANGE_REPLY_FIELDS);

#define ADMIN_UNKNOWN_VERB "UNKNOWN_VERB"
#define ADMIN_REFUSAL_FIELDS(X) \
	X(TEXT, error) /* for people */ \
	X(TEXT, code, DEFAULTED) /* the status' name, such as "NOT_FOUND", or ADMIN_UNKNOWN_VERB */ \
	X(FLAG, again, OPTIONAL) /* of "upgrade-finish": the cause may pass in a moment */ \
	X(FLAG, unconfirmed, OPTIONAL) /* of "drain": the operator has to agree to a third site */ \
	X(FLAG, silent, OPTIONAL) /* of "forget": only the server's session is left */
SCHEMA(admin_refusal, ADMIN_REFUSAL_FIELDS);
