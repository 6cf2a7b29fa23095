#include "common/net/records.h"

/* Small pieces share a record. */
static int encrypt_one(struct tls_link *link, struct tx *plain, uint64_t rekey_bytes)
{
	const size_t len = (size_t)MIN(plain->bytes, (uint64_t)TLS_RECORD_BYTES);
	uint8_t gathered[TLS_RECORD_BYTES];
	const uint8_t *p = tx_piece(plain, 0)->p;
	int rc;

	if (tx_piece(plain, 0)->len < len) {
		for (size_t at = 0, i = 0; at < len; i++) {
			const struct tx_piece *piece = tx_piece(plain, (unsigned)i);
			const size_t n = MIN(piece->len, len - at);

			memcpy(gathered + at, piece->p, n);
			at += n;
		}
		p = gathered;
	}
	rc = tls_write(link, p, len, rekey_bytes);
	tx_consume(plain, len);
	return rc;
}

int records_encrypt(struct tls_link *link, struct tx *plain, const struct tx *wire, uint64_t rekey_bytes)
{
	int rc = 0;

	while (rc == 0 && plain->bytes > 0 && wire->bytes < RECORDS_AHEAD_BYTES)
		rc = encrypt_one(link, plain, rekey_bytes);
	return rc;
}
