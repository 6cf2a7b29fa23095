/* What one server or administrator keeps for TLS, and the directory that holds it:
 *
 *   trust      the cluster's CA, mode and revocations (trust.h)
 *   cert.pem   its own key and certificate
 *   ca.pem     the CA's key; only hint servers with a vote have it
 *
 * Each file is replaced whole or not at all, and only the directory's owner can read it. */
#pragma once

#include "common/tls/cert.h"

#define KEYRING_BELOW "tls" /* in a server's directory */
#define KEYRING_MEMBER_REMEDY "run distcloud leave, and join anew with a token from distcloud invite --project"

enum keyring_part { KEYRING_TRUST = 1, KEYRING_CERT = 2, KEYRING_CA_KEY = 4, KEYRING_ALL = 7 };

struct keyring { /* all zero: no TLS */
	struct trust trust;
	struct tls_cert cert;  /* if there is one, trust.ca has signed it, ... */
	struct tls_key key;
	struct tls_name name;  /* ... and this is what it says */
	bool has_ca_key;       /* of trust.ca; without a CA, of one that is about to be offered */
	struct tls_key ca_key;
};

/* --- keyring.c --- */
/* Takes *t if its version is higher, and drops what belongs to another CA. Returns the changed parts. */
unsigned keyring_adopt(struct keyring *k, const struct trust *t);
/* ERR_CORRUPT, and no change, unless the CA has signed the certificate for that key. */
MUST_CHECK int keyring_set_cert(struct keyring *k, const struct tls_cert *cert, const struct tls_key *key);
bool keyring_has_valid_cert(const struct keyring *k); /* it has one that is not revoked */
/* A new CA with its key, for a new cluster: the first leader enters it into the catalog. As tls_key_new(). */
MUST_CHECK int keyring_found(struct keyring *k, uint64_t cluster, enum tls_mode mode, uint64_t issued);
/* Makes *out: the trust of *ca, which has the CA's key, a new key, and a certificate of that name for it. The
 * catalog learns of a server's first generation when that server connects. `out` may be `ca`. */
MUST_CHECK int keyring_issue(const struct keyring *ca, struct tls_name name, uint64_t issued,
                             struct keyring *out);

/* --- keyring_sys.c: 0, or a negative errno with a sentence in `why` --- */
/* Files that are missing are no error, and neither is a missing directory. */
MUST_CHECK int keyring_load(struct keyring *k, const char *dir, char *why, size_t why_size);
/* Loads what can be used, with `spare` (may be NULL) in place of a trust that cannot. Returns the parts that
 * are damaged, and the trust if it is missing. */
unsigned keyring_salvage(struct keyring *k, const char *dir, const struct trust *spare);
/* Writes or removes these parts, durably. Makes the directory, but not its parent, whose owner it gets. */
MUST_CHECK int keyring_save(const struct keyring *k, unsigned parts, const char *dir, char *why,
                            size_t why_size);
void keyring_machine(char out[TLS_MACHINE_BYTES]); /* the name of this one */
