/* Vouchers: one end of a connection proves to the other that it has made a message which arrives by another
 * way.
 *
 *   u64 number, counted from 1 for each connection;  16 bytes GMAC of the message
 *
 * The key of each voucher is HKDF-Expand of the connection's secret and the number. So no key is used twice,
 * and neither is a nonce under one key. The checking end takes each number once. */
#pragma once

#include "common/base/types.h"

#define VOUCHER_SECRET_BYTES 32
#define VOUCHER_BYTES (8 + 16)
#define VOUCHER_WINDOW \
	16384u /* a voucher is refused once so many later ones were made, and one of them taken */

struct vouchers; /* of one connection. One end only makes them, and the other only takes them */

/* Of VOUCHER_SECRET_BYTES. With NULL a voucher is a mere checksum: it holds on any such connection, and
 * again. */
struct vouchers *vouchers_new(const uint8_t *secret);
void vouchers_free(struct vouchers *v); /* may be NULL */

/* The message is `head` followed by `data`. `head` has to tell where it ends. */
void voucher_make(struct vouchers *v, struct span head, struct span data, uint8_t out[VOUCHER_BYTES]);
/* False, with nothing changed: it is not for this message or connection, was taken before, or is too old. */
bool voucher_take(struct vouchers *v, struct span head, struct span data, struct span voucher);
