/* Processes that came with the id of a server that another one has. */
#pragma once

#include <jansson.h>

#include "common/topology/map.h"

#include "hint-server/quorum/hint.h"

#define RIVALS_MAX 8

struct hint;
struct sess;
struct rival {
	server_id_t server;       /* the id it came with; 0: unused */
	uint64_t identity;        /* of its directory */
	nsec_t since, at;         /* when it first came, and when it was last seen */
	uint64_t nonce;           /* of the newest heartbeat of the real server */
	unsigned beats;           /* heartbeats that came so much later that they prove that it is alive */
	bool decided;
	bool successor;           /* it came with a new directory, which may be the known one by now */
	char addr[ADDR_TEXT_MAX]; /* the address of the newcomer */
};

struct rivals {
	struct rival one[RIVALS_MAX];
	uint64_t voter[HINT_VOTERS_MAX]; /* identities of the other voters, as met; 0: none yet */
	nsec_t look;                     /* the tick's next work */
	nsec_t from;                     /* since when this server leads */
};

/* A heartbeat came from the server that has the id. */
void rivals_heard(struct hint *h, const struct sess *s, uint64_t nonce, nsec_t arrived);
/* A process came with another directory than the registered one, whose server may still be alive. */
void rivals_add(struct hint *h, server_id_t server, uint64_t identity, struct span addr);
void rivals_forget(struct hint *h, server_id_t server);
void rivals_shift(struct hint *h, nsec_t late); /* this server slept for so long */
nsec_t rivals_tick(struct hint *h, nsec_t now);
void rivals_warn(struct hint *h, json_t *root, json_t *warnings);
