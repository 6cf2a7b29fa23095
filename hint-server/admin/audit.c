/* The audit log's line for an operator's order. It has the request, and never the reply (trap U2). */
#include "common/tls/cert.h"
#include "hint-server/admin/private.h"

#define ARGUMENT_BYTES_MAX 480 /* in one line */
#define LINES_MAX 24           /* so that one order cannot fill the log's queue */
#define AS_LOGGED (JSON_COMPACT | JSON_ENSURE_ASCII | JSON_ENCODE_ANY) /* no name can end a field (trap U3) */

static const char *sender_text(struct arena *a, const struct msg *m)
{
	const struct span name = m->admin.sender;
	const char *quoted;

	if (name.len == 0) /* it was relayed below LEVEL_AUDIT */
		return arena_printf(a, "an unknown sender through hint server %" PRIu32, m->via);
	quoted = arena_printf(a, "%.*s", (int)MIN(name.len, (uint32_t)TLS_MACHINE_BYTES), (const char *)name.p);
	quoted = schema_dump(a, admin_text(quoted), AS_LOGGED);
	if (!m->admin.cert) /* trap U6 */
		return arena_printf(a, "%s (unverified: no TLS)", quoted);
	return arena_printf(a, "certificate %" PRIu32 " of machine %s", m->admin.cert, quoted);
}

/* Binary fields are keys, certificates and the hashes of tokens. */
static const char *arguments_text(struct arena *a, const struct schema *request, struct span text)
{
	json_t *json = json_loadb((const char *)text.p, text.len, 0, NULL);

	for (const struct schema_field *f = request->fields; f < request->fields + request->n; f++)
		if (f->type == FIELD_HEX)
			json_object_del(json, f->key ? f->key : f->member);
	return json ? schema_dump(a, json, AS_LOGGED) : "{}";
}

void audit_order(struct hint *h, uint64_t number, const struct admin_verb *verb, const struct msg *m)
{
	LOCAL_ARENA(arena);
	const char *arguments = arguments_text(&arena, verb->request(), m->admin.json);
	const size_t len = strlen(arguments);
	size_t at = ARGUMENT_BYTES_MAX;

	hint_audit(h, number, "from %s: %s %.*s", sender_text(&arena, m), verb->name, ARGUMENT_BYTES_MAX,
	           arguments);
	for (unsigned lines = 1; at < len && lines < LINES_MAX; lines++, at += ARGUMENT_BYTES_MAX)
		hint_audit(h, number, "continued %.*s", ARGUMENT_BYTES_MAX, arguments + at);
	if (at < len)
		hint_audit(h, number, "has %zu more bytes, which are not logged", len - at);
}
