#include "common/tls/voucher.h"

#include "common/base/bytes.h"
#include "common/base/mem.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>

#define KEY_BYTES 16
#define NONCE_BYTES 12
#define TAG_BYTES (VOUCHER_BYTES - 8)

struct vouchers {
	uint8_t secret[VOUCHER_SECRET_BYTES];
	bool is_secret;
	EVP_KDF *kdf;
	EVP_MAC_CTX *mac;
	uint64_t newest;                   /* that was made, or taken */
	uint8_t taken[VOUCHER_WINDOW / 8]; /* a ring of bits, for the numbers up to `newest` */
};

/* These calls fail only for lack of memory, which ends the process as in mem_new(). */
struct vouchers *vouchers_new(const uint8_t *secret)
{
	struct vouchers *v = mem_new(sizeof(*v));
	EVP_MAC *gmac = EVP_MAC_fetch(NULL, OSSL_MAC_NAME_GMAC, NULL);
	char cipher[] = "AES-128-GCM";
	const OSSL_PARAM params[] = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_CIPHER, cipher, 0),
	                             OSSL_PARAM_construct_end()};

	v->is_secret = secret != NULL;
	if (secret)
		memcpy(v->secret, secret, sizeof(v->secret));
	v->kdf = EVP_KDF_fetch(NULL, OSSL_KDF_NAME_HKDF, NULL);
	v->mac = gmac ? EVP_MAC_CTX_new(gmac) : NULL;
	CHECK(v->kdf && v->mac && EVP_MAC_CTX_set_params(v->mac, params));
	EVP_MAC_free(gmac);
	return v;
}

void vouchers_free(struct vouchers *v)
{
	if (!v)
		return;
	EVP_KDF_free(v->kdf);
	EVP_MAC_CTX_free(v->mac);
	OPENSSL_cleanse(v->secret, sizeof(v->secret));
	mem_free(v);
}

/* A context of HKDF appends each `info` to the last one in some versions of OpenSSL, so none is used twice. */
static void derive_key(struct vouchers *v, uint64_t number, uint8_t key[KEY_BYTES])
{
	EVP_KDF_CTX *hkdf = EVP_KDF_CTX_new(v->kdf);
	int mode = EVP_KDF_HKDF_MODE_EXPAND_ONLY;
	char digest[] = "SHA256";
	uint8_t info[8];
	const OSSL_PARAM params[] = {
		OSSL_PARAM_construct_int(OSSL_KDF_PARAM_MODE, &mode),
		OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, 0),
		OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, v->secret, sizeof(v->secret)),
		OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, info, sizeof(info)),
		OSSL_PARAM_construct_end(),
	};

	put_u64le(info, number);
	CHECK(hkdf && EVP_KDF_derive(hkdf, key, KEY_BYTES, params) == 1);
	EVP_KDF_CTX_free(hkdf);
}

static void compute_tag(struct vouchers *v, uint64_t number, struct span head, struct span data,
                        uint8_t tag[TAG_BYTES])
{
	uint8_t key[KEY_BYTES], nonce[NONCE_BYTES] = {0};
	const OSSL_PARAM params[] = {OSSL_PARAM_construct_octet_string(OSSL_MAC_PARAM_IV, nonce, sizeof(nonce)),
	                             OSSL_PARAM_construct_end()};
	size_t len = 0;

	put_u64le(nonce, number);
	derive_key(v, number, key);
	CHECK(EVP_MAC_init(v->mac, key, sizeof(key), params) && EVP_MAC_update(v->mac, head.p, head.len) &&
	      EVP_MAC_update(v->mac, data.p, data.len) && EVP_MAC_final(v->mac, tag, &len, TAG_BYTES));
	CHECK(len == TAG_BYTES);
	OPENSSL_cleanse(key, sizeof(key));
}

void voucher_make(struct vouchers *v, struct span head, struct span data, uint8_t out[VOUCHER_BYTES])
{
	put_u64le(out, ++v->newest);
	compute_tag(v, v->newest, head, data, out + 8);
}

static uint8_t *byte_of(struct vouchers *v, uint64_t number)
{
	return &v->taken[number % VOUCHER_WINDOW / 8];
}

static bool is_unused(struct vouchers *v, uint64_t number)
{
	return number > v->newest ||
	       (number > 0 && v->newest - number < VOUCHER_WINDOW && !(*byte_of(v, number) >> number % 8 & 1));
}

static void use(struct vouchers *v, uint64_t number)
{
	if (number > v->newest && number - v->newest >= VOUCHER_WINDOW) {
		memset(v->taken, 0, sizeof(v->taken));
		v->newest = number;
	}
	while (v->newest < number) {
		v->newest++;
		*byte_of(v, v->newest) &= (uint8_t)~(1u << v->newest % 8);
	}
	*byte_of(v, number) |= (uint8_t)(1u << number % 8);
}

bool voucher_take(struct vouchers *v, struct span head, struct span data, struct span voucher)
{
	const uint64_t number = voucher.len == VOUCHER_BYTES ? get_u64le(voucher.p) : 0;
	uint8_t tag[TAG_BYTES];

	if (!is_unused(v, number))
		return false;
	compute_tag(v, number, head, data, tag);
	if (CRYPTO_memcmp(tag, voucher.p + 8, sizeof(tag)) != 0)
		return false;
	if (v->is_secret)
		use(v, number);
	return true;
}
