/* Keys and certificates: Ed25519 and X.509 by OpenSSL. All are plain values, which may be copied.
 *
 *   subject   O=distcloud cluster 1, OU=the machine, CN=core 11; of a project's member CN=access 19 of 3
 *   serial    id * 2^32 + generation
 *
 * A certificate does not expire, and its dates are only shown: no clock can stop a cluster. */
#pragma once

#include "common/base/project.h"
#include "common/tls/trust.h"

#define TLS_FINGERPRINT_BYTES 32

struct tls_key {
	uint8_t secret[TLS_KEY_BYTES];
	uint8_t public[TLS_KEY_BYTES];
};

/* What a certificate says. */
struct tls_name {
	uint64_t cluster;
	server_id_t id;         /* of an administrator: from ADMIN_ID_FIRST on */
	enum server_kind kind;
	uint32_t generation;    /* from 1 on */
	project_t project;      /* the only one that it may see; 0: all */
	char machine[TLS_MACHINE_BYTES]; /* for people */
	uint8_t key[TLS_KEY_BYTES];      /* the public one */
};

/* These fail with -EIO if OpenSSL lacks random numbers or an algorithm. `issued`: seconds since 1970. */
MUST_CHECK int tls_key_new(struct tls_key *out);
MUST_CHECK int tls_key_of_secret(struct span secret, struct tls_key *out); /* also -EINVAL */
MUST_CHECK int tls_ca_new(const struct tls_key *key, uint64_t cluster, uint64_t issued, struct tls_cert *out);
MUST_CHECK int tls_sign(const struct tls_cert *ca, const struct tls_key *ca_key, const struct tls_name *name,
                        uint64_t issued, struct tls_cert *out);

/* ERR_CORRUPT unless that CA has signed it for a server or an administrator. */
MUST_CHECK int tls_cert_read(const struct tls_cert *cert, const struct tls_cert *ca, struct tls_name *out);
bool tls_cert_has_key(const struct tls_cert *cert, const struct tls_key *key);
void tls_fingerprint(const struct tls_cert *cert, uint8_t out[TLS_FINGERPRINT_BYTES]); /* SHA-256 */
const char *tls_kind_name(enum server_kind kind); /* "core", "access", "hint", "admin" */
