#include "common/tls/trust.h"

#include "common/base/bytes.h"
#include "common/base/hash.h"

bool trust_revokes(const struct trust *t, server_id_t id, uint32_t generation)
{
	unsigned low = 0, high = t->floors;

	while (low < high) {
		const unsigned middle = (low + high) / 2;

		if (t->floor[middle].id == id)
			return generation < t->floor[middle].generation;
		if (t->floor[middle].id < id)
			low = middle + 1;
		else
			high = middle;
	}
	return false;
}

size_t trust_encode(const struct trust *t, uint8_t out[TRUST_BYTES_MAX])
{
	uint8_t *p = out + 13 + t->ca.len;

	put_u64le(out, t->version);
	out[8] = (uint8_t)t->mode;
	put_u32le(out + 9, t->ca.len);
	memcpy(out + 13, t->ca.der, t->ca.len);
	put_u32le(p, t->floors);
	p += 4;
	for (unsigned i = 0; i < t->floors; i++, p += 8) {
		put_u32le(p, t->floor[i].id);
		put_u32le(p + 4, t->floor[i].generation);
	}
	put_u64le(p, hash64(out, (size_t)(p - out)));
	return (size_t)(p - out) + 8;
}

int trust_decode(struct span bytes, struct trust *out)
{
	struct cursor c = {bytes.p, bytes.len, false};
	uint8_t mode;
	uint64_t sum;

	out->version = cursor_u64(&c);
	mode = cursor_u8(&c);
	if (mode > TLS_DEMANDED || !tls_cert_set(&out->ca, cursor_span(&c)) ||
	    (mode == TLS_OFF) != (out->ca.len == 0))
		return ERR_CORRUPT;
	out->mode = (enum tls_mode)mode;
	out->floors = cursor_u32(&c);
	if (out->floors > TRUST_IDS_MAX)
		return ERR_CORRUPT;
	for (unsigned i = 0; i < out->floors; i++) {
		out->floor[i].id = cursor_u32(&c);
		out->floor[i].generation = cursor_u32(&c);
		if (i > 0 && out->floor[i].id <= out->floor[i - 1].id)
			return ERR_CORRUPT;
	}
	sum = cursor_u64(&c);
	return cursor_done(&c) && sum == hash64(bytes.p, bytes.len - 8) ? 0 : ERR_CORRUPT;
}

const char *const tls_mode_names[] = {"off", "offered", "demanded"};

const char *tls_mode_name(enum tls_mode mode)
{
	return tls_mode_names[mode <= TLS_DEMANDED ? mode : TLS_OFF];
}

bool tls_cert_set(struct tls_cert *out, struct span der)
{
	out->len = der.len <= TLS_CERT_BYTES_MAX ? der.len : 0;
	if (out->len > 0)
		memcpy(out->der, der.p, out->len);
	return out->len == der.len;
}

bool tls_cert_eq(const struct tls_cert *a, const struct tls_cert *b)
{
	return a->len == b->len && memcmp(a->der, b->der, a->len) == 0;
}

void tls_machine_set(char out[TLS_MACHINE_BYTES], struct span name)
{
	const uint32_t len = MIN(name.len, TLS_MACHINE_BYTES - 1u);

	out[0] = '?';
	for (uint32_t i = 0; i < len; i++) {
		const uint8_t b = name.p[i];
		const bool plain = (b >= '0' && b <= '9') || ((b | 32) >= 'a' && (b | 32) <= 'z') || b == '.' ||
		                   b == '-' || b == '_';

		out[i] = plain ? (char)b : '?';
	}
	out[MAX(len, 1u)] = '\0';
}
