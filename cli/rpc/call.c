/* Requests become JSON here, and replies become structs. */
#include "cli/rpc/private.h"

static json_t *encode(const struct admin_verb *verb, const void *in)
{
	return in ? arena_take_json(ctl_arena(), schema_encode(verb->request(), in, true)) : NULL;
}

/* Takes over `json`, which came with the result `rc`. Returns that, or -EBADMSG. */
static int decode(const struct admin_verb *verb, int rc, json_t *json, void *out, struct admin_refusal *refusal)
{
	const struct schema *reply = verb->reply();

	arena_take_json(ctl_arena(), json);
	if (rc == 0 && !schema_decode(reply, ctl_arena(), json, out)) {
		fail("a server's answer to \"%s\" cannot be read: %s; use the distcloud of that "
		     "server's release",
		     verb->name, schema_error(reply, out));
		rc = -EBADMSG;
	}
	if (rc != 0)
		schema_decode(reply, ctl_arena(), NULL, out);
	if (refusal)
		FROM_JSON(admin_refusal, ctl_arena(), rc == -EREMOTEIO ? json : NULL, refusal);
	return rc;
}

static bool decode_answer(const struct admin_verb *verb, json_t *json, void *out)
{
	return decode(verb, json ? 0 : -ETIMEDOUT, json, out, NULL) == 0;
}

int rpc_try_leader(struct ctl *c, const struct admin_verb *verb, const void *in, void *out,
                   struct admin_refusal *refusal)
{
	json_t *json = NULL;
	const int rc = ctl_ask_leader(c, verb->name, encode(verb, in), &json);

	return decode(verb, rc, json, out, refusal);
}

bool rpc_call_leader(struct ctl *c, const char *about, const struct admin_verb *verb, const void *in, void *out)
{
	struct admin_refusal refusal;
	const int rc = rpc_try_leader(c, verb, in, out, &refusal);

	if (rc == -EREMOTEIO)
		fail("%s%s%s", about ? about : "", about ? ": " : "", refusal.error);
	return rc == 0;
}

bool rpc_call_monitor(struct ctl *c, const struct admin_verb *verb, const void *in, void *out)
{
	return decode_answer(verb, ctl_ask_monitor(c, verb->name, encode(verb, in)), out);
}

bool rpc_call_server(struct ctl *c, const struct status_server *server, const struct admin_verb *verb,
                     const void *in, void *out)
{
	return decode_answer(verb, ctl_ask_server(c, server, verb->name, encode(verb, in)), out);
}

bool rpc_call_relayed(struct ctl *c, server_id_t server, const struct admin_verb *verb, const void *in,
                      void *out)
{
	return decode_answer(verb, ctl_ask_relayed(c, server, verb->name, encode(verb, in)), out);
}

struct receiver {
	const struct admin_verb *verb;
	rpc_each_fn *each;
	void *ctx;
};

static void receive(struct ctl *c, const struct status_server *server, json_t *json, void *ctx)
{
	const struct receiver *r = ctx;
	void *reply = arena_alloc(ctl_arena(), r->verb->reply()->bytes);

	r->each(c, server, decode_answer(r->verb, json_incref(json), reply) ? reply : NULL, r->ctx);
}

void rpc_call_all(struct ctl *c, const struct server_list *servers, enum server_kind kind,
                  const struct admin_verb *verb, const void *in, rpc_each_fn *each, void *ctx)
{
	ctl_ask_all(c, servers, kind, verb->name, encode(verb, in), receive,
	            &(struct receiver){verb, each, ctx});
}

int rpc_call_at(struct ask *a, server_id_t via, const char *addr, server_id_t dst, nsec_t timeout,
                const struct admin_verb *verb, const void *in, void *out, struct admin_refusal *refusal)
{
	json_t *json = NULL;
	const int rc = ask(a, via, addr, dst, verb->name, encode(verb, in), timeout, &json);

	return decode(verb, rc, json, out, refusal);
}
