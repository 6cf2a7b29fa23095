#include "common/tls/digest.h"

#include <openssl/evp.h>

void tls_digest(struct span bytes, uint8_t out[TLS_DIGEST_BYTES])
{
	CHECK(EVP_Digest(bytes.p, bytes.len, out, NULL, EVP_sha256(), NULL));
}
