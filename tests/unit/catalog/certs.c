/* The trust and the certificates in the catalog. */
#include "hint-server/catalog/certs.h"
#include "tests/unit/catalog/world.h"

TestSuite(certs, .init = world_setup, .fini = world_teardown);

static enum status set_mode(uint64_t version, enum tls_mode mode, const char *ca)
{
	struct msg op = {
		.type = MSG_TYPE_op_trust,
		.op_trust = {.slot = 0xffff, .version = version, .mode = (uint8_t)mode, .ca = text(ca)}};

	return apply(&op);
}

static enum status change(enum cert_word what, uint32_t generation)
{
	struct msg op = {.type = MSG_TYPE_op_cert};

	op.op_cert = (struct msg_op_cert){.slot = 0xffff,
	                                  .server = 11,
	                                  .what = (uint8_t)what,
	                                  .kind = SERVER_CORE,
	                                  .generation = generation,
	                                  .key = text("0123456789abcdef0123456789abcdef")};
	return apply(&op);
}

static bool is_revoked(uint32_t generation, uint64_t version)
{
	static struct trust t;

	catalog_trust(w.cat, &t);
	cr_assert_eq(t.version, version);
	return trust_revokes(&t, 11, generation);
}

Test(certs, a_renewal_revokes_the_old_one_only_when_the_new_one_is_in_use)
{
	cr_assert_eq(change(CERT_ENROL, 1), STATUS_INVALID);
	cr_assert_eq(set_mode(1, TLS_OFFERED, "ca"), STATUS_OK);
	cr_assert_eq(change(CERT_ENROL, 1), STATUS_OK);
	cr_assert_eq(change(CERT_ENROL, 1), STATUS_MOVED, "one generation has one key");
	cr_assert_eq(change(CERT_CONFIRM, 1), STATUS_OK);
	cr_assert_eq(change(CERT_RENEW, 0), STATUS_OK);
	cr_assert_eq(change(CERT_CONFIRM, 1), STATUS_MOVED, "a late copy does not end the renewal");
	cr_assert_eq(change(CERT_ENROL, 2), STATUS_OK);
	cr_assert(!is_revoked(1, 1));
	cr_assert_eq(change(CERT_CONFIRM, 2), STATUS_OK);
	cr_assert(is_revoked(1, 2) && !is_revoked(2, 2));
}

Test(certs, only_the_administrator_ends_a_revocation)
{
	cr_assert_eq(set_mode(1, TLS_OFFERED, "ca"), STATUS_OK);
	cr_assert_eq(change(CERT_REVOKE, 0), STATUS_OK);
	cr_assert(is_revoked(1, 2), "also a first one that the catalog has not seen");
	cr_assert_eq(change(CERT_ENROL, 2), STATUS_NOT_PERMITTED);
	cr_assert_eq(change(CERT_CONFIRM, 1), STATUS_MOVED);
	cr_assert_eq(change(CERT_RENEW, 0), STATUS_MOVED);
	cr_assert_eq(change(CERT_ISSUE, 1), STATUS_MOVED);
	cr_assert_eq(change(CERT_ISSUE, 2), STATUS_OK);
	cr_assert_eq(change(CERT_ISSUE, 2), STATUS_EXISTS, "a repeated order is no conflict");
	cr_assert(is_revoked(1, 2) && !is_revoked(2, 2));
}

Test(certs, the_ca_changes_only_after_it_is_withdrawn)
{
	struct catalog_cert cert;

	cr_assert_eq(set_mode(1, TLS_OFFERED, "ca"), STATUS_OK);
	cr_assert_eq(set_mode(2, TLS_OFFERED, "another"), STATUS_MOVED);
	cr_assert_eq(change(CERT_REVOKE, 0), STATUS_OK);
	cr_assert_eq(set_mode(2, TLS_DEMANDED, "ca"), STATUS_MOVED, "one version has one meaning");
	cr_assert_eq(set_mode(3, TLS_OFF, ""), STATUS_OK);
	cr_assert(!catalog_cert(w.cat, 11, &cert));
	cr_assert_eq(set_mode(4, TLS_OFFERED, "another"), STATUS_OK);
}
