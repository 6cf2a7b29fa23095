#include "common/server/admin.h"

#include <stdio.h>

#include "common/base/mem.h"
#include "common/base/text.h"

void admin_put(json_t *o, const char *key, uint64_t n)
{
	json_object_set_new(o, key, json_integer((json_int_t)n));
}

/* Text of a configuration that was saved in a Windows code page is shown as if that were Latin-1, which it
 * nearly is: JSON is UTF-8. */
json_t *admin_text(const char *text)
{
	json_t *s = json_string(text);
	char *utf8, *out;

	if (s)
		return s;
	utf8 = out = mem_new(2 * strlen(text) + 1);
	for (; *text; text++) {
		uint8_t c = (uint8_t)*text;

		if (c >= 0x80)
			*out++ = (char)(0xc0 | c >> 6);
		*out++ = (char)(c >= 0x80 ? 0x80 | (c & 0x3f) : c);
	}
	s = json_string(utf8);
	mem_free(utf8);
	return s;
}

json_t *admin_path(const char *path)
{
	const size_t size = TEXT_ESCAPED_BYTES(strlen(path));
	json_t *s = json_string(path);
	char *escaped;

	if (s)
		return s;
	escaped = mem_new(size);
	s = json_string(text_escape(escaped, size, path));
	mem_free(escaped);
	return s;
}

void admin_put_path(json_t *args, const char *path)
{
	json_t *bytes;

	json_object_set_new(args, "path", admin_path(path));
	if (strcmp(json_string_value(json_object_get(args, "path")), path) == 0)
		return;
	bytes = json_array();
	for (; *path; path++)
		json_array_append_new(bytes, json_integer((uint8_t)*path));
	json_object_set_new(args, "path_bytes", bytes);
}

const char *admin_get_path(const json_t *args, char *buffer, size_t size)
{
	const json_t *bytes = json_object_get(args, "path_bytes");
	const size_t len = json_array_size(bytes);

	if (len == 0 || len >= size)
		return json_string_value(json_object_get(args, "path"));
	for (size_t i = 0; i < len; i++)
		buffer[i] = (char)json_integer_value(json_array_get(bytes, i));
	buffer[len] = '\0';
	return buffer;
}

void admin_put_text(json_t *o, const char *key, const char *text)
{
	json_object_set_new(o, key, admin_text(text));
}

static const char hex_digits[] = "0123456789abcdef";

void admin_put_hex(json_t *o, const char *key, const uint8_t *p, size_t len)
{
	char *text = mem_new(2 * len + 1);

	for (size_t i = 0; i < len; i++) {
		text[2 * i] = hex_digits[p[i] >> 4];
		text[2 * i + 1] = hex_digits[p[i] & 15];
	}
	admin_put_text(o, key, text);
	mem_free(text);
}

struct span admin_get_hex(const json_t *o, const char *key, uint8_t *buffer, size_t size)
{
	const char *text = json_string_value(json_object_get(o, key));
	const size_t digits = text ? strspn(text, hex_digits) : 0;

	if (!text || text[digits] || digits % 2 || digits / 2 > size)
		return (struct span){0};
	for (size_t i = 0; i < digits / 2; i++)
		buffer[i] = (uint8_t)((strchr(hex_digits, text[2 * i]) - hex_digits) << 4 |
		                      (strchr(hex_digits, text[2 * i + 1]) - hex_digits));
	return (struct span){buffer, (uint32_t)(digits / 2)};
}

void admin_put_bool(json_t *o, const char *key, bool yes)
{
	json_object_set_new(o, key, json_boolean(yes));
}

static const char *code_of(enum status status)
{
	switch (status) {
#define X(name, code, text) case STATUS_##name: return #name;
		STATUS_LIST(X)
#undef X
	}
	return "UNKNOWN";
}

json_t *admin_refuse(enum status *status, enum status why_status, const char *why)
{
	json_t *o = json_object();

	*status = why_status;
	admin_put_text(o, "error", why);
	admin_put_text(o, "code", code_of(why_status));
	return o;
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

static json_t *run_typed(const struct admin_handler *handler, void *ctx, const json_t *args, enum status *status)
{
	const struct schema *request = handler->verb->request(), *reply = handler->verb->reply();
	LOCAL_ARENA(arena);
	struct admin_call call = {.ctx = ctx, .arena = &arena, .asker = admin_asker(args)};
	void *in = arena_alloc(&arena, request->bytes), *out = arena_alloc(&arena, reply->bytes);

	if (!schema_decode(request, &arena, args, in))
		admin_reject(&call, STATUS_INVALID, "the request cannot be read: %s", schema_error(request, in));
	else if (handler->answer(&call, in, out))
		return schema_encode(reply, out, true);
	CHECK(call.status != STATUS_OK);
	*status = call.status;
	return TO_JSON(admin_refusal, &call.refusal);
}

static const char *name_of(const struct admin_handler *handler)
{
	return handler->verb ? handler->verb->name : handler->name;
}

static unsigned level_of(const struct admin_handler *handler)
{
	return handler->verb ? handler->verb->level : handler->level;
}

const struct admin_handler *admin_find(const struct admin_handler *verbs, unsigned n, struct span name)
{
	for (unsigned i = 0; i < n; i++)
		if (strlen(name_of(&verbs[i])) == name.len && memcmp(name_of(&verbs[i]), name.p, name.len) == 0)
			return &verbs[i];
	return NULL;
}

static json_t *refuse_unknown(const struct admin_handler *verbs, unsigned n, enum status *status)
{
	char text[256] = "this server knows the verbs";
	size_t len = strlen(text);
	json_t *o;

	for (unsigned i = 0; i < n && len < sizeof(text); i++)
		len += (size_t)snprintf(text + len, sizeof(text) - len, "%s %s", i ? "," : "",
		                        name_of(&verbs[i]));
	o = admin_refuse(status, STATUS_INVALID, text);
	admin_put_text(o, "code", ADMIN_UNKNOWN_VERB);
	return o;
}

static json_t *refuse_too_new(const struct admin_handler *verb, unsigned cluster_level, enum status *status)
{
	char text[256];

	snprintf(text, sizeof(text),
	         "this needs level %u (distcloud %s), and the cluster is at level %u: finish the upgrade "
	         "first; distcloud upgrade says what to do next",
	         level_of(verb), level_version(level_of(verb)), cluster_level);
	return admin_refuse(status, STATUS_NOT_PERMITTED, text);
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

/* --- members of a project --- */

#define ASKER "asker"

static bool is_for_members(const char *verb)
{
	static const char *const open[] = {"status", "project-list", "project-show", "why", "file-show", "file",
	                                   "waits", "overview", "incidents", "forget", "cert-revoke", "stats",
	                                   "durability-set", "durability-show", "durability-takeover",
	                                   "trash-list", "trash-restore", "trash-purge",
	                                   "local-files", "image-list"};

	for (unsigned i = 0; i < ARRAY_LEN(open); i++)
		if (strcmp(verb, open[i]) == 0)
			return true;
	return false;
}

project_t admin_asker(const json_t *args)
{
	return (project_t)json_integer_value(json_object_get(args, ASKER));
}

/* The first receiver has compared the message's project with the certificate. Nothing in the JSON counts. */
static json_t *read_args(const struct msg *m)
{
	const struct span in = m->admin.json;
	json_t *args = in.len > 0 ? json_loadb((const char *)in.p, in.len, 0, NULL) : NULL;

	if (m->admin.project && !json_is_object(args)) {
		json_decref(args);
		args = json_object();
	}
	(void)json_object_del(args, ASKER);
	if (m->admin.project)
		CHECK(json_object_set_new(args, ASKER, json_integer(m->admin.project)) == 0);
	return args;
}

char *admin_answer(const struct admin_handler *verbs, unsigned n, void *ctx, unsigned cluster_level,
                   const struct msg *m, struct msg *reply)
{
	const struct admin_handler *verb = admin_find(verbs, n, m->admin.verb);
	json_t *args = read_args(m), *out;
	const uint64_t ino = (uint64_t)json_integer_value(json_object_get(args, "ino"));
	enum status status = STATUS_OK;

	if (!verb)
		out = refuse_unknown(verbs, n, &status);
	else if (m->admin.project && !(verb->verb ? verb->verb->for_members : is_for_members(verb->name)))
		out = admin_refuse(&status, STATUS_NOT_PERMITTED, NOT_FOR_MEMBERS);
	else if (ino && !project_sees(m->admin.project, ino))
		out = admin_refuse(&status, STATUS_NOT_FOUND, "no such inode in this project");
	else if (cluster_level < level_of(verb))
		out = refuse_too_new(verb, cluster_level, &status);
	else
		out = verb->verb ? run_typed(verb, ctx, args, &status) : verb->run(ctx, args, &status);
	json_decref(args);
	return admin_answer_with(out, status, reply);
}
