/* Whom a cluster believes: its CA, whether TLS is demanded, and what is revoked. Pure, and without OpenSSL.
 *
 * The catalog has the original. Hint servers send it to their neighbours, and each one keeps the highest
 * version in its directory, so that a restart forgets nothing.
 *
 * The certificates of one id are numbered: these are their generations. Revoking raises the id's floor, so the
 * list has one entry for each id at most, however often certificates are renewed.
 *
 * Encoded: u64 version, u8 mode, u32 length and the CA's certificate, u32 n, n times u32 id and u32 floor in
 * ascending order of ids, XXH3 of all that. */
#pragma once

#include "common/base/types.h"

#define TLS_KEY_BYTES 32
#define TLS_CERT_BYTES_MAX 1024
#define TLS_MACHINE_BYTES 64 /* of a machine's name, with its NUL */
#define TRUST_IDS_MAX 4096
#define TRUST_BYTES_MAX (32 + TLS_CERT_BYTES_MAX + 8 * TRUST_IDS_MAX)

enum tls_mode {
	TLS_OFF = 0,      /* there is no CA */
	TLS_OFFERED = 1,  /* servers enrol, and use TLS where they can. Anybody may still connect */
	TLS_DEMANDED = 2,
};

struct tls_cert { /* X.509, in DER */
	uint32_t len; /* 0: none */
	uint8_t der[TLS_CERT_BYTES_MAX];
};

struct trust {
	uint64_t version; /* 0: the cluster has never had a CA */
	enum tls_mode mode;
	struct tls_cert ca;
	unsigned floors;
	struct trust_floor {
		server_id_t id;
		uint32_t generation; /* lower ones are revoked */
	} floor[TRUST_IDS_MAX];
};

bool trust_revokes(const struct trust *t, server_id_t id, uint32_t generation);
size_t trust_encode(const struct trust *t, uint8_t out[TRUST_BYTES_MAX]);
MUST_CHECK int trust_decode(struct span bytes, struct trust *out); /* ERR_CORRUPT */

extern const char *const tls_mode_names[TLS_DEMANDED + 1];
const char *tls_mode_name(enum tls_mode mode);
/* False, and *out is none, if there are too many bytes. */
bool tls_cert_set(struct tls_cert *out, struct span der);
bool tls_cert_eq(const struct tls_cert *a, const struct tls_cert *b);
/* Letters, digits and ".-_" of a name that somebody else has given; "?" for other bytes. Never empty. */
void tls_machine_set(char out[TLS_MACHINE_BYTES], struct span name);
