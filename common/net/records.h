/* Frames become TLS records. Pure. */
#pragma once

#include "common/net/tx.h"
#include "common/tls/link.h"

#define RECORDS_AHEAD_BYTES (128u << 10) /* encrypted before the socket takes them */

/* Encrypts from `plain` until `wire`, which takes the link's output, has that many bytes. 0 or -EPROTO. */
MUST_CHECK int records_encrypt(struct tls_link *link, struct tx *plain, const struct tx *wire,
                               uint64_t rekey_bytes);
