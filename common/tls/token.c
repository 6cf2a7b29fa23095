#include "common/tls/token.h"

#include "common/base/bytes.h"
#include "common/base/hash.h"
#include "common/tls/openssl.h"

#define PREFIX "dc1."
#define PREFIX_BYTES (sizeof(PREFIX) - 1)
#define HEAD_BYTES (TLS_FINGERPRINT_BYTES + TOKEN_SECRET_BYTES)
#define BYTES_MAX (HEAD_BYTES + TOKEN_HINTS_MAX * TOKEN_ADDR_BYTES + 4)
#define REQUEST_FORM 1
#define REQUEST_HEAD_BYTES (1 + TOKEN_SECRET_BYTES + TLS_KEY_BYTES)

_Static_assert(PREFIX_BYTES + (BYTES_MAX * 8 + 5) / 6 < TOKEN_TEXT_BYTES, "the text fits");

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

void token_format(const struct token *t, char out[TOKEN_TEXT_BYTES])
{
	uint8_t bytes[BYTES_MAX + 1] = {0};
	size_t len = HEAD_BYTES;

	memcpy(bytes, t->ca, sizeof(t->ca));
	memcpy(bytes + sizeof(t->ca), t->secret, sizeof(t->secret));
	for (unsigned i = 0; i < t->hints; i++) {
		memcpy(bytes + len, t->hint[i], strlen(t->hint[i]));
		len += strlen(t->hint[i]) + 1;
	}
	put_u32le(bytes + len, (uint32_t)hash64(bytes, len));
	memcpy(out, PREFIX, PREFIX_BYTES);
	out += PREFIX_BYTES;
	for (size_t bit = 0; bit < (len + 4) * 8; bit += 6)
		*out++ = digits[(bytes[bit / 8] << 8 | bytes[bit / 8 + 1]) >> (10 - bit % 8) & 63];
	*out = '\0';
}

/* Returns the length; 0: it is not what token_format() writes. */
static size_t to_bytes(const char *text, uint8_t out[BYTES_MAX])
{
	unsigned bits = 0, held = 0;
	size_t len = 0;

	for (; *text; text++) {
		const char *digit = strchr(digits, *text);

		if (!digit)
			return 0;
		held = held << 6 | (unsigned)(digit - digits);
		bits += 6;
		if (bits < 8)
			continue;
		if (len == BYTES_MAX)
			return 0;
		bits -= 8;
		out[len++] = (uint8_t)(held >> bits);
		held &= (1u << bits) - 1;
	}
	return held == 0 && bits < 6 ? len : 0;
}

/* Addresses are printed. */
static bool take_hints(const uint8_t *p, size_t len, struct token *out)
{
	size_t at = 0;

	for (size_t i = 0; i < len; i++) {
		if (out->hints == TOKEN_HINTS_MAX || at == TOKEN_ADDR_BYTES ||
		    (p[i] ? p[i] <= ' ' || p[i] > '~' : at == 0))
			return false;
		out->hint[out->hints][at] = (char)p[i];
		at = p[i] ? at + 1 : 0;
		out->hints += !p[i];
	}
	return at == 0 && out->hints > 0;
}

int token_parse(const char *text, struct token *out)
{
	uint8_t bytes[BYTES_MAX];
	size_t len;

	*out = (struct token){0};
	if (strncmp(text, PREFIX, PREFIX_BYTES) != 0)
		return -EINVAL;
	len = to_bytes(text + PREFIX_BYTES, bytes);
	if (len < HEAD_BYTES + 4 || get_u32le(bytes + len - 4) != (uint32_t)hash64(bytes, len - 4))
		return ERR_CORRUPT;
	memcpy(out->ca, bytes, sizeof(out->ca));
	memcpy(out->secret, bytes + sizeof(out->ca), sizeof(out->secret));
	return take_hints(bytes + HEAD_BYTES, len - 4 - HEAD_BYTES, out) ? 0 : ERR_CORRUPT;
}

bool token_is_within(const char *text)
{
	for (const char *at = text; (at = strstr(at, PREFIX)); at += PREFIX_BYTES)
		if (strspn(at + PREFIX_BYTES, digits) * 6 > TLS_FINGERPRINT_BYTES * 8)
			return true;
	return false;
}

void token_hash(const uint8_t secret[TOKEN_SECRET_BYTES], uint8_t out[TOKEN_HASH_BYTES])
{
	CHECK(EVP_Digest(secret, TOKEN_SECRET_BYTES, out, NULL, EVP_sha256(), NULL));
}

size_t join_request_encode(const struct token *t, const uint8_t key[TLS_KEY_BYTES], const char *machine,
                           uint8_t out[JOIN_REQUEST_BYTES_MAX])
{
	const size_t len = strnlen(machine, TLS_MACHINE_BYTES - 1);

	out[0] = REQUEST_FORM;
	memcpy(out + 1, t->secret, TOKEN_SECRET_BYTES);
	memcpy(out + 1 + TOKEN_SECRET_BYTES, key, TLS_KEY_BYTES);
	memcpy(out + REQUEST_HEAD_BYTES, machine, len);
	return REQUEST_HEAD_BYTES + len;
}

int join_request_decode(struct span bytes, struct join_request *out)
{
	if (bytes.len < REQUEST_HEAD_BYTES || bytes.len >= JOIN_REQUEST_BYTES_MAX || bytes.p[0] != REQUEST_FORM)
		return ERR_CORRUPT;
	token_hash(bytes.p + 1, out->hash);
	memcpy(out->key, bytes.p + 1 + TOKEN_SECRET_BYTES, TLS_KEY_BYTES);
	tls_machine_set(out->machine,
	                (struct span){bytes.p + REQUEST_HEAD_BYTES, bytes.len - REQUEST_HEAD_BYTES});
	return 0;
}
