#include "common/tls/openssl.h"

#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>

#define ORGANIZATION "distcloud cluster "
#define OF " of "
#define NO_END "99991231235959Z" /* RFC 5280, 4.1.2.5 */
#define ISSUED_MAX 253402300799u /* the same moment */
#define TEXT_BYTES 64

/* OpenSSL keeps its errors in a queue of the thread, where they would be taken for those of a connection. */
static int result(bool good, int otherwise)
{
	ERR_clear_error();
	return good ? 0 : otherwise;
}

const char *tls_kind_name(enum server_kind kind)
{
	static const char *const names[] = {[SERVER_CORE] = "core", [SERVER_ACCESS] = "access",
	                                    [SERVER_HINT] = "hint", [SERVER_ADMIN] = "admin"};

	return kind >= SERVER_CORE && kind <= SERVER_ADMIN ? names[kind] : "?";
}

/* --- keys --- */

EVP_PKEY *key_to_pkey(const struct tls_key *key)
{
	return EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, key->secret, TLS_KEY_BYTES);
}

static bool public_of(const EVP_PKEY *pkey, uint8_t out[TLS_KEY_BYTES])
{
	size_t len = TLS_KEY_BYTES;

	return pkey && EVP_PKEY_get_id(pkey) == EVP_PKEY_ED25519 &&
	       EVP_PKEY_get_raw_public_key(pkey, out, &len);
}

bool key_from_pkey(const EVP_PKEY *pkey, struct tls_key *out)
{
	size_t len = TLS_KEY_BYTES;

	return public_of(pkey, out->public) && EVP_PKEY_get_raw_private_key(pkey, out->secret, &len);
}

int tls_key_new(struct tls_key *out)
{
	EVP_PKEY *pkey = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
	const bool good = key_from_pkey(pkey, out);

	EVP_PKEY_free(pkey);
	return result(good, -EIO);
}

int tls_key_of_secret(struct span secret, struct tls_key *out)
{
	EVP_PKEY *pkey;
	bool good;

	if (secret.len != TLS_KEY_BYTES)
		return -EINVAL;
	pkey = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, secret.p, secret.len);
	good = key_from_pkey(pkey, out);
	EVP_PKEY_free(pkey);
	return result(good, -EIO);
}

/* --- reading --- */

X509 *cert_to_x509(const struct tls_cert *cert)
{
	const uint8_t *p = cert->der;

	return d2i_X509(NULL, &p, cert->len);
}

bool cert_from_x509(const X509 *x, struct tls_cert *out)
{
	const int len = x ? i2d_X509(x, NULL) : 0;
	uint8_t *p = out->der;

	if (len <= 0 || len > TLS_CERT_BYTES_MAX)
		return false;
	out->len = (uint32_t)len;
	return i2d_X509(x, &p) == len;
}

static bool get_part(const X509 *x, int nid, char out[TEXT_BYTES])
{
	return X509_NAME_get_text_by_NID(X509_get_subject_name(x), nid, out, TEXT_BYTES) > 0;
}

static void common_name(const struct tls_name *n, char out[TEXT_BYTES])
{
	snprintf(out, TEXT_BYTES, "%s %" PRIu32 "%s%.0u", tls_kind_name(n->kind), n->id, n->project ? OF : "",
	         n->project);
}

bool name_from_x509(const X509 *x, struct tls_name *out)
{
	char organization[TEXT_BYTES], machine[TEXT_BYTES], common[TEXT_BYTES], expected[TEXT_BYTES];
	uint64_t serial;

	if (!get_part(x, NID_organizationName, organization) || !get_part(x, NID_commonName, common) ||
	    !get_part(x, NID_organizationalUnitName, machine) ||
	    strncmp(organization, ORGANIZATION, strlen(ORGANIZATION)) != 0 ||
	    !ASN1_INTEGER_get_uint64(&serial, X509_get0_serialNumber(x)) ||
	    !public_of(X509_get0_pubkey(x), out->key))
		return false;
	out->cluster = strtoull(organization + strlen(ORGANIZATION), NULL, 10);
	out->id = (server_id_t)(serial >> 32);
	out->generation = (uint32_t)serial;
	tls_machine_set(out->machine, (struct span){(const uint8_t *)machine, (uint32_t)strlen(machine)});
	out->project = strstr(common, OF) ? (project_t)strtoul(strstr(common, OF) + strlen(OF), NULL, 10) : 0;
	for (out->kind = SERVER_CORE; out->kind <= SERVER_ADMIN; out->kind++) {
		common_name(out, expected);
		if (strcmp(common, expected) == 0)
			return out->id != 0 && out->generation != 0;
	}
	return false;
}

int tls_cert_read(const struct tls_cert *cert, const struct tls_cert *ca, struct tls_name *out)
{
	X509 *x = cert_to_x509(cert), *issuer = cert_to_x509(ca);
	const bool good = x && issuer && X509_get0_pubkey(issuer) &&
	                  X509_verify(x, X509_get0_pubkey(issuer)) == 1 && name_from_x509(x, out);

	X509_free(x);
	X509_free(issuer);
	return result(good, ERR_CORRUPT);
}

bool tls_cert_has_key(const struct tls_cert *cert, const struct tls_key *key)
{
	X509 *x = cert_to_x509(cert);
	uint8_t public[TLS_KEY_BYTES];
	const bool good = x && public_of(X509_get0_pubkey(x), public) &&
	                  memcmp(public, key->public, TLS_KEY_BYTES) == 0;

	X509_free(x);
	return result(good, -EINVAL) == 0;
}

void tls_fingerprint(const struct tls_cert *cert, uint8_t out[TLS_FINGERPRINT_BYTES])
{
	CHECK(EVP_Digest(cert->der, cert->len, out, NULL, EVP_sha256(), NULL));
}

/* --- signing --- */

static bool add_part(X509 *x, int nid, const char *text)
{
	return X509_NAME_add_entry_by_NID(X509_get_subject_name(x), nid, MBSTRING_UTF8, (const uint8_t *)text,
	                                  -1, -1, 0);
}

static bool add_extension(X509 *x, int nid, const char *value)
{
	X509_EXTENSION *e = X509V3_EXT_nconf_nid(NULL, NULL, nid, value);
	const bool good = e && X509_add_ext(x, e, -1);

	X509_EXTENSION_free(e);
	return good;
}

/* What the CA's certificate and the others have in common. */
static bool fill(X509 *x, uint64_t cluster, uint64_t serial, const uint8_t key[TLS_KEY_BYTES], uint64_t issued)
{
	EVP_PKEY *public = EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, key, TLS_KEY_BYTES);
	char organization[TEXT_BYTES];
	bool good;

	snprintf(organization, sizeof(organization), ORGANIZATION "%" PRIu64, cluster);
	good = public && X509_set_version(x, X509_VERSION_3) && X509_set_pubkey(x, public) &&
	       ASN1_INTEGER_set_uint64(X509_get_serialNumber(x), serial) &&
	       ASN1_TIME_set(X509_getm_notBefore(x), (time_t)MIN(issued, ISSUED_MAX)) &&
	       ASN1_TIME_set_string(X509_getm_notAfter(x), NO_END) &&
	       add_part(x, NID_organizationName, organization);
	EVP_PKEY_free(public);
	return good;
}

static bool finish(X509 *x, const X509 *issuer, const struct tls_key *key, struct tls_cert *out)
{
	EVP_PKEY *pkey = key_to_pkey(key);
	const bool good = pkey && X509_set_issuer_name(x, X509_get_subject_name(issuer)) &&
	                  X509_sign(x, pkey, NULL) > 0 && cert_from_x509(x, out);

	EVP_PKEY_free(pkey);
	return good;
}

int tls_ca_new(const struct tls_key *key, uint64_t cluster, uint64_t issued, struct tls_cert *out)
{
	X509 *x = X509_new();
	const bool good = x && fill(x, cluster, 1, key->public, issued) && add_part(x, NID_commonName, "CA") &&
	                  add_extension(x, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
	                  add_extension(x, NID_key_usage, "critical,keyCertSign") && finish(x, x, key, out);

	X509_free(x);
	return result(good, -EIO);
}

int tls_sign(const struct tls_cert *ca, const struct tls_key *ca_key, const struct tls_name *name,
             uint64_t issued, struct tls_cert *out)
{
	X509 *x = X509_new(), *issuer = cert_to_x509(ca);
	char common[TEXT_BYTES];
	bool good;

	common_name(name, common);
	good = x && issuer &&
	       fill(x, name->cluster, (uint64_t)name->id << 32 | name->generation, name->key, issued) &&
	       add_part(x, NID_organizationalUnitName, name->machine[0] ? name->machine : "?") &&
	       add_part(x, NID_commonName, common) &&
	       add_extension(x, NID_basic_constraints, "critical,CA:FALSE") &&
	       add_extension(x, NID_key_usage, "critical,digitalSignature") && finish(x, issuer, ca_key, out);
	X509_free(x);
	X509_free(issuer);
	return result(good, -EIO);
}
