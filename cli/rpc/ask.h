/* Asks servers admin questions: a verb and JSON out, JSON back. Synchronous: runs its own loop. */
#pragma once

#include "common/base/types.h"
#include "common/wire/msg.h"

#include <jansson.h>

struct ask;
struct config;
struct keyring;
struct reach_path;

/* config_path is named when a server refuses the cluster. */
MUST_CHECK int ask_new(struct ask **out, uint64_t cluster, const char *config_path,
                       const char *bind_addr);
void ask_free(struct ask *a);
void ask_use_shortcuts(struct ask *a, const struct config *c); /* to this machine's servers: see net.h */
/* Connects with these keys from now on. *ring stays the caller's, and gets a newer trust when a hint server
 * sends one. That is stored in `dir`, unless it is NULL. */
void ask_use_keys(struct ask *a, struct keyring *ring, const char *dir);

/* Sends `verb` with `args` (may be NULL; stays the caller's) to server `dst` over the server `via`
 * at `addr`. 0 and a new reference in *reply; within `timeout` -EHOSTUNREACH: no connection,
 * -ETIMEDOUT: no answer; -EAGAIN: it knows no leader; -EREMOTEIO: it refused, *reply may say why
 * ("error"); -EBADMSG: no JSON; -EPERM: it does not talk to us, ask_why() says why. */
MUST_CHECK int ask(struct ask *a, server_id_t via, const char *addr, server_id_t dst,
                   const char *verb, json_t *args, nsec_t timeout, json_t **reply);

/* Connects to a server that may be asked later, and stays connected. Connecting to many at once takes no
 * longer than to the nearest, whichever of them is dead. */
void ask_connect(struct ask *a, server_id_t server, const char *addr);
void ask_redial(struct ask *a, server_id_t server, const char *addr); /* one of these, if that is another */
bool ask_connected(struct ask *a, server_id_t server); /* connected to one of these by now, or refused by it */

void ask_limit_segments(struct ask *a, unsigned bytes); /* these two: as in common/net/net.h */
void ask_get_path(const struct ask *a, server_id_t server, struct reach_path *out);

const char *ask_why(const struct ask *a);             /* for people */
enum hello_no_reason ask_reason(const struct ask *a); /* ... and for code */

static inline bool ask_blames_cert(enum hello_no_reason reason)
{
	return reason == HELLO_NO_UNCERTIFIED || reason == HELLO_NO_REVOKED || reason == HELLO_NO_CERT;
}

void ask_pause(struct ask *a, nsec_t time);
