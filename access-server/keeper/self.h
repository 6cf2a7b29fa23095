/* The server's identity and keys, in the shared memory (memory.h). With this copy a successor needs no file of
 * the server's directory. Release 0.2.0 neither reads nor writes it, so it may be missing, or older than the
 * files. */
#pragma once

#include "common/tls/keyring.h"

struct kept_self {
	uint64_t identity;
	struct keyring ring;
};

/* `memory`: its descriptor. A reader may run beside the writer, which may be killed at any moment. */
bool kept_self_read(int memory, struct kept_self *out); /* false: there is none */
MUST_CHECK int kept_self_write(int memory, uint64_t identity, const struct keyring *ring);
