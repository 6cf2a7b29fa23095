/* Calls of the verbs in common/admin/verbs. All of these wait for the reply, and the compiler checks its type
 * and that of the request, which may be NULL. A reply lives in ctl_arena(), and is empty after a failure. One
 * that does not fit its declaration is a failure, which is named on standard error. */
#pragma once

#include "cli/rpc/rpc.h"
#include "common/admin/verb.h"

#define VERB_REQUEST(id, in) &verb_##id, ((const id##_request_t *){in})
#define VERB_CALL(id, in, out) VERB_REQUEST(id, in), ((id##_reply_t *){out})

/* Asks the leader through the first hint server that answers, until c->timeout is over. False: it has said why
 * there is no answer, or what the refusal was. */
#define CALL_LEADER(c, id, in, out) CALL_LEADER_ABOUT(c, NULL, id, in, out)
/* The same, and `about` and a colon stand before a refusal. */
#define CALL_LEADER_ABOUT(c, about, id, in, out) rpc_call_leader(c, about, VERB_CALL(id, in, out))
/* The same with 0 or an error. With -EREMOTEIO nothing is printed, and *refusal says why the leader refused.
 * -EKEYREVOKED: the cluster has revoked this command's certificate. */
#define TRY_LEADER(c, id, in, out, refusal) rpc_try_leader(c, VERB_CALL(id, in, out), refusal)
/* Asks a hint server that hears a leader, or else any. False: it has said why. */
#define CALL_MONITOR(c, id, in, out) rpc_call_monitor(c, VERB_CALL(id, in, out))
/* Asks one server, by its entry in the status. False: there is no answer, or a refusal. */
#define CALL_SERVER(c, server, id, in, out) rpc_call_server(c, server, VERB_CALL(id, in, out))
/* The same by its id through a hint server, since an access server may be behind NAT. */
#define CALL_RELAYED(c, server, id, in, out) rpc_call_relayed(c, server, VERB_CALL(id, in, out))
/* Calls each(c, server, its reply or NULL, ctx) for every server of this kind in the list; kind 0: any. */
#define CALL_ALL(c, servers, kind, id, in, each, ctx) \
	rpc_call_all(c, servers, kind, VERB_REQUEST(id, in), \
	             (rpc_each_fn *)(void (*)(struct ctl *, const struct status_server *, id##_reply_t *, \
	                                      void *)){each}, \
	             ctx)
/* As ask() in ask.h, so texts are not escaped. `refusal` may be NULL. */
#define CALL_AT(ask, via, addr, dst, timeout, id, in, out, refusal) \
	rpc_call_at(ask, via, addr, dst, timeout, VERB_CALL(id, in, out), refusal)

typedef void rpc_each_fn(struct ctl *c, const struct status_server *server, void *reply, void *ctx);

bool rpc_call_leader(struct ctl *c, const char *about, const struct admin_verb *verb, const void *in,
                     void *out);
int rpc_try_leader(struct ctl *c, const struct admin_verb *verb, const void *in, void *out,
                   struct admin_refusal *refusal);
bool rpc_call_monitor(struct ctl *c, const struct admin_verb *verb, const void *in, void *out);
bool rpc_call_server(struct ctl *c, const struct status_server *server, const struct admin_verb *verb,
                     const void *in, void *out);
bool rpc_call_relayed(struct ctl *c, server_id_t server, const struct admin_verb *verb, const void *in,
                      void *out);
void rpc_call_all(struct ctl *c, const struct server_list *servers, enum server_kind kind,
                  const struct admin_verb *verb, const void *in, rpc_each_fn *each, void *ctx);
int rpc_call_at(struct ask *a, server_id_t via, const char *addr, server_id_t dst, nsec_t timeout,
                const struct admin_verb *verb, const void *in, void *out, struct admin_refusal *refusal);

bool refusal_lacks_verb(const struct admin_refusal *refusal); /* the server does not know the verb */
