#include "common/wire/receipt.h"

#include <openssl/sha.h>

#include "common/base/base.h"
#include "common/base/bytes.h"

uint64_t receipt_make(uint64_t key, uint64_t boot, uint64_t journal)
{
	uint8_t text[24], digest[SHA256_DIGEST_LENGTH];

	put_u64le(text, key);
	put_u64le(text + 8, boot);
	put_u64le(text + 16, journal);
	CHECK(SHA256(text, sizeof(text), digest) != NULL);
	return get_u64le(digest);
}
