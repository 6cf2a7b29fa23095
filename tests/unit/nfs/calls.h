/* Calls as a client sends them: encoded, received, decoded, and handed to the server. */
#pragma once

#include "access-server/nfs/nfs.h"
#include "access-server/nfs/wire/wire.h"

struct answered {
	struct nfs_call call;
	bool done;
	struct nfs3_res res; /* its spans are gone */
};

extern struct nfs *server;

/* `number` becomes the xid: the same one makes it a repetition. */
struct answered *call_nfs(unsigned number, enum nfs3_proc proc, const union nfs3_args *args);
struct answered *call_mount(unsigned number, const char *path); /* the answer: call.res.mount3 */
extern uint8_t calls_from; /* last byte of the client's address */
extern uint32_t calls_uid, calls_stamp; /* of the credential */
extern const char *calls_machine;       /* ... too */
extern bool calls_resent; /* perhaps: to another server first */
void calls_end(void);
