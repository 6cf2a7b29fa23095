/* What the catalog knows of the tokens for distcloud join. It has no secret.
 *
 * Whoever uses one gets an administrator's certificate, and a number N that no other machine ever gets. The ids
 * from 10 N to 10 N + 9 are that machine's. A project's token gives two certificates of that project instead:
 * one for the command, and one for the access server. */
#pragma once

#include "common/admin/limits.h"
#include "common/tls/token.h"

#define TOKENS_MAX 256 /* then one that is used or has expired is forgotten */

struct catalog;

struct catalog_token {
	uint8_t hash[TOKEN_HASH_BYTES];
	nsec_t left;       /* of its time, ... */
	uint64_t term;     /* ... when the clock of this term's leader ... */
	nsec_t at;         /* ... showed this */
	server_id_t admin; /* of its user; 0: nobody has used it */
	uint32_t number;
	project_t project;
};

static inline bool token_is_open(const struct catalog_token *t)
{
	return !t->admin && t->left > 0;
}

bool catalog_token(struct catalog *c, const uint8_t hash[TOKEN_HASH_BYTES], struct catalog_token *out);
bool catalog_token_next(struct catalog *c, uint64_t *cursor, struct catalog_token *out); /* begin with 0 */
unsigned catalog_open_tokens(struct catalog *c);
