/* How a server answers the verbs of common/admin/verbs. */
#pragma once

#include "common/admin/verb.h"

/* One request while it is answered. A handler gets a zeroed reply, and returns true, or admin_reject(). The
 * reply is encoded after the handler has returned, so its texts must not be on the handler's stack. */
struct admin_call {
	void *ctx;
	struct arena *arena; /* for the reply */
	project_t asker;     /* a member of this project asks; 0: an administrator */
	enum status status;
	struct admin_refusal refusal;
};

PRINTF(3, 4) bool admin_reject(struct admin_call *call, enum status status, const char *fmt, ...); /* false */

typedef bool admin_handler_fn(struct admin_call *call, const void *in, void *out);
/* A row in a server's table of verbs. */
#define ADMIN_HANDLER(id, function) \
	{.verb = &verb_##id, .answer = (admin_handler_fn *)_Generic(function, id##_handler *: function)}

struct admin_handler {
	const struct admin_verb *verb;
	admin_handler_fn *answer;
};

#define NOT_FOR_MEMBERS "this machine belongs to a project, and that needs an administrator of the cluster"

const struct admin_handler *admin_find(const struct admin_handler *verbs, unsigned n, struct span name);

/* Answers the question *m: *reply is an admin_reply with status and text, its addresses to be filled
 * in. Its text points into the returned memory, which the caller gives to free() when it is sent. */
char *admin_answer(const struct admin_handler *verbs, unsigned n, void *ctx, unsigned cluster_level,
                   const struct msg *m, struct msg *reply);
/* The same with an answer that the caller has; takes over `out`. */
char *admin_answer_with(json_t *out, enum status status, struct msg *reply);
char *admin_refuse(enum status status, const char *why, struct msg *reply); /* the same with a refusal */
