/* How a hint server reaches other servers, and passes on what is not for itself. */
#pragma once

#include "hint-server/quorum/hint.h"

#include <uthash.h>

struct route {
	UT_hash_handle hh;
	server_id_t server;
	server_id_t via;                /* the neighbour that its last message came through */
	bool direct;                    /* it is connected to this server; */
	nsec_t lost_at;                 /* when that connection broke; 0: heard since */
	nsec_t broke_at;                /* the same, whatever was heard since */
};

struct held {                           /* a frame that waits for a leader to be known */
	struct held *next, *prev;
	struct msg m;
	uint8_t *body;
	nsec_t until;
};

void relay_send(struct hint *h, const struct msg *m);   /* to m->dst by the best known way */
void relay_reply(struct hint *h, struct msg *m, const struct msg *to); /* back the way it came */
void relay_learn(struct hint *h, const struct msg *m);
bool relay_pass_on(struct hint *h, const struct msg *m); /* true: it was not for this server */
void relay_leader_known(struct hint *h);
nsec_t relay_tick(struct hint *h, nsec_t now);
void relay_free(struct hint *h);
bool relay_is_hint(const struct hint *h, server_id_t id);
bool relay_lost(const struct hint *h, server_id_t id); /* its connection broke, and it was not heard since */
/* Its connection broke after `since`, and a message that came at `heard_at` may have been sent before. */
bool relay_broke_since(const struct hint *h, server_id_t id, nsec_t since, nsec_t heard_at);
bool relay_direct(const struct hint *h, server_id_t id);
void relay_refuse(struct hint *h, const struct msg *m); /* answers NOT_LEADER in the right form */
