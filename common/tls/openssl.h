/* Inside of tls/: OpenSSL's objects for our values. NULL: the bytes are none. The caller frees them. */
#pragma once

#include "common/tls/cert.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/x509.h>

X509 *cert_to_x509(const struct tls_cert *cert);
bool cert_from_x509(const X509 *x, struct tls_cert *out);
EVP_PKEY *key_to_pkey(const struct tls_key *key);
bool key_from_pkey(const EVP_PKEY *pkey, struct tls_key *out);
bool name_from_x509(const X509 *x, struct tls_name *out); /* does not look at the signature */
