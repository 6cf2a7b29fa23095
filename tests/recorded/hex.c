#include "tests/recorded/hex.h"

static const char digits[] = "0123456789abcdef";

void hex_put(FILE *out, const void *bytes, size_t len)
{
	const uint8_t *p = bytes;

	fputs(len ? " " : " -", out);
	for (size_t i = 0; i < len; i++) {
		putc_unlocked(digits[p[i] >> 4], out);
		putc_unlocked(digits[p[i] & 15], out);
	}
}

static unsigned value_of(char digit)
{
	const char *at = strchr(digits, digit);

	CHECK(at);
	return (unsigned)(at - digits);
}

struct span hex_take(char *word)
{
	uint8_t *bytes = (uint8_t *)word;
	size_t len = strlen(word) / 2;

	for (size_t i = 0; i < len; i++)
		bytes[i] = (uint8_t)(value_of(word[2 * i]) << 4 | value_of(word[2 * i + 1]));
	return (struct span){bytes, (uint32_t)len};
}
