/* What `distcloud` may ask a server: a verb and JSON, answered with JSON and a status. */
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
#define UNTYPED_HANDLER(text, function, needs) {.name = (text), .run = (function), .level = (needs)}

struct admin_handler {
	const struct admin_verb *verb;
	admin_handler_fn *answer;
	const char *name;
	/* Returns a new object, which the caller releases; *status is STATUS_OK unless set. `args` is
	 * NULL when none or no JSON came. */
	json_t *(*run)(void *ctx, const json_t *args, enum status *status);
	/* Refused until the cluster has this level, with what to do about it; 0: any. */
	unsigned level;
};

/* Verbs are for administrators, except for the few that admin.c lists for members of a project. Those have to
 * keep to this project; 0: an administrator asks. */
project_t admin_asker(const json_t *args);
#define NOT_FOR_MEMBERS "this machine belongs to a project, and that needs an administrator of the cluster"

const struct admin_handler *admin_find(const struct admin_handler *verbs, unsigned n, struct span name);

/* Answers the question *m: *reply is an admin_reply with status and text, its addresses to be filled
 * in. Its text points into the returned memory, which the caller gives to free() when it is sent. */
char *admin_answer(const struct admin_handler *verbs, unsigned n, void *ctx, unsigned cluster_level,
                   const struct msg *m, struct msg *reply);
/* The same with an answer that the caller has; takes over `out`. */
char *admin_answer_with(json_t *out, enum status status, struct msg *reply);

/* {"error": why, for people; "code": the status' name, such as "NOT_FOUND", or ADMIN_UNKNOWN_VERB} */
json_t *admin_refuse(enum status *status, enum status why_status, const char *why);

void admin_put(json_t *o, const char *key, uint64_t n);
json_t *admin_text(const char *text); /* a new string, whatever the text is written in */
json_t *admin_path(const char *path); /* a new string; escaped (text.h) if the path is not UTF-8 */
/* A path among the arguments of a verb: "path", and its exact "path_bytes" if it is not UTF-8. */
void admin_put_path(json_t *args, const char *path);
const char *admin_get_path(const json_t *args, char *buffer, size_t size); /* NULL: there is none */
void admin_put_text(json_t *o, const char *key, const char *text);
void admin_put_hex(json_t *o, const char *key, const uint8_t *p, size_t len);
/* Its bytes, in `buffer`; none if it is absent, not hexadecimal, or longer than `size`. */
struct span admin_get_hex(const json_t *o, const char *key, uint8_t *buffer, size_t size);
void admin_put_bool(json_t *o, const char *key, bool yes);
