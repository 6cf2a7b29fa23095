/* A hash for names that nobody may be able to forge. */
#pragma once

#include "common/base/types.h"

#define TLS_DIGEST_BYTES 32

void tls_digest(struct span bytes, uint8_t out[TLS_DIGEST_BYTES]); /* SHA-256 */
