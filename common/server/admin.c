#include "common/server/admin.h"

#include <stdio.h>

static const char *code_of(enum status status)
{
	switch (status) {
#define X(name, code, text) case STATUS_##name: return #name;
		STATUS_LIST(X)
#undef X
	}
	return "UNKNOWN";
}

bool admin_reject(struct admin_call *call, enum status status, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	call->refusal.error = arena_vprintf(call->arena, fmt, ap);
	va_end(ap);
	call->refusal.code = code_of(status);
	call->status = status;
	return false;
}

const struct admin_handler *admin_find(const struct admin_handler *verbs, unsigned n, struct span name)
{
	for (unsigned i = 0; i < n; i++)
		if (strlen(verbs[i].verb->name) == name.len &&
		    memcmp(verbs[i].verb->name, name.p, name.len) == 0)
			return &verbs[i];
	return NULL;
}

char *admin_answer_with(json_t *out, enum status status, struct msg *reply)
{
	char *text = json_dumps(out, JSON_COMPACT);

	CHECK(text);
	json_decref(out);
	*reply = (struct msg){
		.type = MSG_TYPE_admin_reply,
		.admin_reply = {
			.status = (uint16_t)status,
			.json = {(const uint8_t *)text, (uint32_t)strlen(text)},
		},
	};
	return text;
}

char *admin_refuse(enum status status, const char *why, struct msg *reply)
{
	const struct admin_refusal refusal = {.error = why, .code = code_of(status)};

	return admin_answer_with(TO_JSON(admin_refusal, &refusal), status, reply);
}

static void reject_unknown(struct admin_call *call, const struct admin_handler *verbs, unsigned n)
{
	char text[256] = "this server knows the verbs";
	size_t len = strlen(text);

	for (unsigned i = 0; i < n && len < sizeof(text); i++)
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%s %s", i ? "," : "",
		                        verbs[i].verb->name);
	admin_reject(call, STATUS_INVALID, "%s", text);
	call->refusal.code = ADMIN_UNKNOWN_VERB;
}

/* Whatever the verb is, a member must not name an inode of another project. */
#define ANY_REQUEST_FIELDS(X) X(NUMBER, ino, OPTIONAL)
SCHEMA(any_request, ANY_REQUEST_FIELDS);

static bool run_handler(struct admin_call *call, const struct admin_handler *handler, unsigned cluster_level,
                        struct span json, void *out)
{
	const struct admin_verb *verb = handler->verb;
	void *in = arena_alloc(call->arena, verb->request()->bytes);
	struct any_request any;

	if (call->asker && !verb->for_members)
		return admin_reject(call, STATUS_NOT_PERMITTED, NOT_FOR_MEMBERS);
	FROM_JSON_TEXT(any_request, call->arena, json.p, json.len, &any);
	if (any.ino && !project_sees(call->asker, any.ino))
		return admin_reject(call, STATUS_NOT_FOUND, "no such inode in this project");
	if (cluster_level < verb->level)
		return admin_reject(call, STATUS_NOT_PERMITTED,
		                    "this needs level %u (distcloud %s), and the cluster is at level %u: "
		                    "finish the upgrade first; distcloud upgrade says what to do next",
		                    verb->level, level_version(verb->level), cluster_level);
	if (!schema_decode(verb->request(), call->arena, any.decoded_from, in))
		return admin_reject(call, STATUS_INVALID, "the request cannot be read: %s",
		                    schema_error(verb->request(), in));
	return handler->answer(call, in, out);
}

/* The first receiver has compared the message's project with the certificate. */
char *admin_answer(const struct admin_handler *verbs, unsigned n, void *ctx, unsigned cluster_level,
                   const struct msg *m, struct msg *reply)
{
	const struct admin_handler *handler = admin_find(verbs, n, m->admin.verb);
	LOCAL_ARENA(arena);
	struct admin_call call = {.ctx = ctx, .arena = &arena, .asker = m->admin.project};
	void *out = handler ? arena_alloc(&arena, handler->verb->reply()->bytes) : NULL;

	if (!handler)
		reject_unknown(&call, verbs, n);
	else if (run_handler(&call, handler, cluster_level, m->admin.json, out))
		return admin_answer_with(schema_encode(handler->verb->reply(), out, true), STATUS_OK, reply);
	CHECK(call.status != STATUS_OK);
	return admin_answer_with(TO_JSON(admin_refusal, &call.refusal), call.status, reply);
}
