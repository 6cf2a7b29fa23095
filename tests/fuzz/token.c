/* What distcloud join reads from its user, and what a hint server reads from a stranger. */
#include "common/tls/token.h"

#include "common/base/mem.h"
#include "tests/fuzz/fuzz.h"

static void as_text(const uint8_t *data, size_t size)
{
	char *text = mem_new(size + 1), again[TOKEN_TEXT_BYTES];
	struct token t;

	memcpy(text, data, size);
	if (token_parse(text, &t) == 0) {
		token_format(&t, again);
		CHECK(strcmp(text, again) == 0);
	}
	mem_free(text);
}

/* A mutation hardly ever passes the checksum, so tokens are also made of the bytes. */
static void as_token(const uint8_t *data, size_t size)
{
	struct token t = {.hints = 1 + (unsigned)size % TOKEN_HINTS_MAX}, read;
	char text[TOKEN_TEXT_BYTES];

	memcpy(t.secret, data, MIN(size, sizeof(t.secret)));
	for (unsigned i = 0; i < t.hints; i++)
		for (size_t k = 0; k < TOKEN_ADDR_BYTES - 1 && i + k < size && data[i + k]; k++)
			t.hint[i][k] = (char)data[i + k];
	token_format(&t, text);
	CHECK(token_parse(text, &read) < 0 || memcmp(&t, &read, sizeof(t)) == 0);
	text[size % strlen(text)] ^= 1;
	CHECK(token_parse(text, &read) < 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct join_request r;

	if (size == 0)
		return 0;
	as_text(data, size);
	as_token(data, size);
	if (join_request_decode((struct span){data, (uint32_t)size}, &r) == 0)
		for (const char *c = r.machine; *c; c++)
			CHECK(*c > ' ' && *c <= '~' && c + 1 < r.machine + sizeof(r.machine));
	return 0;
}
