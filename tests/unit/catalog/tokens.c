/* Tokens for distcloud join in the catalog. */
#include "hint-server/catalog/tokens.h"

#include "hint-server/catalog/certs.h"
#include "tests/unit/catalog/world.h"

#define KEY_A "0123456789abcdef0123456789abcdef"
#define KEY_B "fedcba9876543210fedcba9876543210"

static void setup(void)
{
	struct msg op = {.type = MSG_TYPE_op_trust,
	                 .op_trust = {.slot = 0xffff, .version = 1, .mode = TLS_DEMANDED, .ca = text("ca")}};

	world_setup();
	cr_assert_eq(apply(&op), STATUS_OK);
}

TestSuite(tokens, .init = setup, .fini = world_teardown);

static const uint8_t *hash(uint32_t n)
{
	static uint8_t bytes[TOKEN_HASH_BYTES];

	put_u32le(bytes + 1, n);
	return bytes;
}

static enum status change(enum token_word what, uint32_t n, uint64_t left, const char *key)
{
	struct msg op = {.type = MSG_TYPE_op_token};

	op.op_token = (struct msg_op_token){.slot = 0xffff, .what = (uint8_t)what, .left = left,
	                                    .hash = {hash(n), TOKEN_HASH_BYTES}, .key = text(key)};
	return apply(&op);
}

static struct catalog_token token(uint32_t n)
{
	struct catalog_token t;

	cr_assert(catalog_token(w.cat, hash(n), &t));
	return t;
}

Test(tokens, one_is_bound_to_the_first_key_and_gives_ids_that_nobody_has)
{
	struct catalog_server server;
	struct catalog_cert cert;

	cr_assert_eq(change(TOKEN_USE, 1, 0, KEY_A), STATUS_MOVED);
	for (uint32_t n = 1; n <= 3; n++)
		cr_assert_eq(change(TOKEN_MAKE, n, 100, ""), STATUS_OK);
	cr_assert_eq(change(TOKEN_USE, 1, 0, KEY_A), STATUS_OK);
	cr_assert_eq(change(TOKEN_USE, 1, 0, KEY_B), STATUS_MOVED);
	cr_assert_eq(change(TOKEN_MAKE, 1, 100, ""), STATUS_EXISTS, "a repeated order does not open it again");
	cr_assert(catalog_cert(w.cat, token(1).admin, &cert) && cert.kind == SERVER_ADMIN);
	cr_assert_arr_eq(cert.key, KEY_A, TLS_KEY_BYTES);
	for (unsigned i = 0; i < IDS_OF_MACHINE; i++)
		cr_assert(!catalog_server(w.cat, token(1).number * IDS_OF_MACHINE + i, &server));
	cr_assert_eq(change(TOKEN_USE, 2, 0, KEY_B), STATUS_OK);
	cr_assert(token(2).number > token(1).number && token(2).admin != token(1).admin);
	cr_assert_eq(change(TOKEN_USE, 3, 0, KEY_A), STATUS_OK);
	cr_assert(token(3).number == token(1).number && token(3).admin == token(1).admin, "the same machine");
}

Test(tokens, time_only_runs_out)
{
	cr_assert_eq(change(TOKEN_MAKE, 1, 100, ""), STATUS_OK);
	cr_assert_eq(change(TOKEN_AGE, 1, 40, ""), STATUS_OK);
	cr_assert_eq(change(TOKEN_AGE, 1, 70, ""), STATUS_OK);
	cr_assert_eq(token(1).left, 40);
	cr_assert_eq(change(TOKEN_AGE, 1, 0, ""), STATUS_OK);
	cr_assert_eq(change(TOKEN_USE, 1, 0, KEY_A), STATUS_MOVED);
}

Test(tokens, only_spent_ones_are_forgotten_and_a_number_is_never_given_again)
{
	uint32_t first;

	for (uint32_t n = 1; n <= TOKENS_MAX; n++)
		cr_assert_eq(change(TOKEN_MAKE, n, 100, ""), STATUS_OK);
	cr_assert_eq(change(TOKEN_MAKE, 1000, 100, ""), STATUS_RANGE);
	cr_assert_eq(change(TOKEN_USE, 7, 0, KEY_A), STATUS_OK);
	first = token(7).number;
	cr_assert_eq(change(TOKEN_MAKE, 1000, 100, ""), STATUS_OK);
	cr_assert_eq(catalog_open_tokens(w.cat), TOKENS_MAX);
	cr_assert_eq(change(TOKEN_USE, 7, 0, KEY_B), STATUS_MOVED);
	cr_assert_eq(change(TOKEN_USE, 1000, 0, KEY_B), STATUS_OK);
	cr_assert_gt(token(1000).number, first);
}
