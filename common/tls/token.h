/* The token that lets one machine join, and what that machine sends with it. Pure.
 *
 *   token     "dc1." and base64url of: the CA's fingerprint, the secret, addresses of hint servers with a NUL
 *             behind each, u32 checksum of all that
 *   request   u8 1, the secret, the machine's public key, its name
 *
 * The fingerprint proves the cluster to the machine before the secret is sent. The cluster keeps only the
 * secret's SHA-256. */
#pragma once

#include "common/tls/cert.h"

#define TOKEN_SECRET_BYTES 16
#define TOKEN_HASH_BYTES 32
#define TOKEN_HINTS_MAX 3
#define TOKEN_ADDR_BYTES 64
#define TOKEN_TEXT_BYTES 336
#define JOIN_REQUEST_BYTES_MAX (1 + TOKEN_SECRET_BYTES + TLS_KEY_BYTES + TLS_MACHINE_BYTES)

struct token {
	uint8_t ca[TLS_FINGERPRINT_BYTES];
	uint8_t secret[TOKEN_SECRET_BYTES];
	unsigned hints; /* 1 or more */
	char hint[TOKEN_HINTS_MAX][TOKEN_ADDR_BYTES];
};

struct join_request {
	uint8_t hash[TOKEN_HASH_BYTES];
	uint8_t key[TLS_KEY_BYTES];
	char machine[TLS_MACHINE_BYTES];
};

void token_format(const struct token *t, char out[TOKEN_TEXT_BYTES]);
MUST_CHECK int token_parse(const char *text, struct token *out); /* -EINVAL: it is none; ERR_CORRUPT */
bool token_is_within(const char *text); /* or enough of one to reach into its secret */
void token_hash(const uint8_t secret[TOKEN_SECRET_BYTES], uint8_t out[TOKEN_HASH_BYTES]);

/* Returns the length. */
size_t join_request_encode(const struct token *t, const uint8_t key[TLS_KEY_BYTES], const char *machine,
                           uint8_t out[JOIN_REQUEST_BYTES_MAX]);
MUST_CHECK int join_request_decode(struct span bytes, struct join_request *out); /* ERR_CORRUPT */
