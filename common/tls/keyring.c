#include "common/tls/keyring.h"

unsigned keyring_adopt(struct keyring *k, const struct trust *t)
{
	unsigned changed = KEYRING_TRUST;

	if (t->version <= k->trust.version)
		return 0;
	if (k->cert.len > 0 && !tls_cert_eq(&t->ca, &k->trust.ca)) {
		k->cert.len = 0;
		k->name = (struct tls_name){0};
		changed |= KEYRING_CERT;
	}
	if (k->has_ca_key && !tls_cert_has_key(&t->ca, &k->ca_key)) {
		k->has_ca_key = false;
		changed |= KEYRING_CA_KEY;
	}
	k->trust = *t;
	return changed;
}

int keyring_set_cert(struct keyring *k, const struct tls_cert *cert, const struct tls_key *key)
{
	struct tls_name name;

	if (tls_cert_read(cert, &k->trust.ca, &name) < 0 || memcmp(name.key, key->public, TLS_KEY_BYTES) != 0)
		return ERR_CORRUPT;
	k->cert = *cert;
	k->key = *key;
	k->name = name;
	return 0;
}

bool keyring_has_valid_cert(const struct keyring *k)
{
	return k->cert.len > 0 && !trust_revokes(&k->trust, k->name.id, k->name.generation);
}

int keyring_found(struct keyring *k, uint64_t cluster, enum tls_mode mode, uint64_t issued)
{
	int rc;

	CHECK(mode != TLS_OFF);
	memset(k, 0, sizeof(*k));
	k->trust.version = 1;
	k->trust.mode = mode;
	rc = tls_key_new(&k->ca_key);
	if (rc == 0)
		rc = tls_ca_new(&k->ca_key, cluster, issued, &k->trust.ca);
	k->has_ca_key = rc == 0;
	return rc;
}

int keyring_issue(const struct keyring *ca, struct tls_name name, uint64_t issued, struct keyring *out)
{
	struct tls_cert cert;
	struct tls_key key;
	int rc = tls_key_new(&key);

	CHECK(ca->has_ca_key);
	if (rc < 0)
		return rc;
	memcpy(name.key, key.public, TLS_KEY_BYTES);
	rc = tls_sign(&ca->trust.ca, &ca->ca_key, &name, issued, &cert);
	if (rc < 0)
		return rc;
	if (out != ca) {
		memset(out, 0, sizeof(*out));
		out->trust = ca->trust;
	}
	return keyring_set_cert(out, &cert, &key);
}
