#include "common/base/text.h"

#define CHARACTER_BYTES_MAX 4

/* The length of the UTF-8 character at `p`, and its code point; 0 if it is invalid (RFC 3629). */
static size_t decode(const uint8_t *p, size_t len, uint32_t *code)
{
	static const uint32_t least[] = {[2] = 0x80, [3] = 0x800, [4] = 0x10000};
	size_t n = p[0] < 0x80 ? 1 : p[0] < 0xc0 ? 0 : p[0] < 0xe0 ? 2 : p[0] < 0xf0 ? 3 : p[0] < 0xf8 ? 4 : 0;

	if (n == 0 || n > len)
		return 0;
	*code = n == 1 ? p[0] : p[0] & (0x7fu >> n);
	for (size_t i = 1; i < n; i++) {
		if ((p[i] & 0xc0) != 0x80)
			return 0;
		*code = *code << 6 | (p[i] & 0x3fu);
	}
	return *code < least[n] || *code > 0x10ffff || (*code >= 0xd800 && *code <= 0xdfff) ? 0 : n;
}

bool text_is_utf8(const char *text)
{
	uint32_t code;
	size_t n;

	while (*text && (n = decode((const uint8_t *)text, strnlen(text, CHARACTER_BYTES_MAX), &code)))
		text += n;
	return !*text;
}

static bool is_printable(uint32_t code)
{
	static const struct {
		uint32_t first, last;
	} controls[] = {
		{0x00, 0x1f},     {0x7f, 0x9f},     /* C0, DEL and C1 */
		{0x061c, 0x061c}, {0x200e, 0x200f}, /* directional marks */
		{0x2028, 0x202e}, {0x2066, 0x2069}, /* separators; directional overrides and isolates */
	};

	for (size_t i = 0; i < ARRAY_LEN(controls); i++)
		if (code >= controls[i].first && code <= controls[i].last)
			return false;
	return true;
}

static size_t escape_byte(char *out, uint8_t byte)
{
	static const char letter[] = {['\t'] = 't', ['\n'] = 'n', ['\r'] = 'r'}, hex[] = "0123456789abcdef";

	out[0] = '\\';
	if (byte < sizeof(letter) && letter[byte]) {
		out[1] = letter[byte];
		return 2;
	}
	out[1] = 'x';
	out[2] = hex[byte >> 4];
	out[3] = hex[byte & 15];
	return 4;
}

char *text_escape_bytes(char *out, size_t size, const void *bytes, size_t len)
{
	const uint8_t *in = bytes;
	size_t used = 0;

	CHECK(size > 0);
	while (len > 0) {
		char piece[TEXT_ESCAPED_BYTES(CHARACTER_BYTES_MAX)];
		uint32_t code = 0;
		size_t taken = decode(in, len, &code), made = 0;

		if (taken > 0 && is_printable(code)) {
			memcpy(piece, in, taken);
			made = taken;
		} else {
			taken = MAX(taken, (size_t)1);
			for (size_t i = 0; i < taken; i++)
				made += escape_byte(piece + made, in[i]);
		}
		if (made >= size - used)
			break;
		memcpy(out + used, piece, made);
		used += made;
		in += taken;
		len -= taken;
	}
	out[used] = '\0';
	return out;
}

char *text_escape(char *out, size_t size, const char *string)
{
	return text_escape_bytes(out, size, string, strlen(string));
}

bool text_is_host_name(const char *text, size_t len)
{
	bool letter = false; /* in the last label */

	for (size_t i = 0; i < len; i++) {
		const char c = text[i];
		const bool alpha = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');

		if (c == '.' && i > 0 && text[i - 1] != '.')
			letter &= i == len - 1;
		else if (alpha || (c >= '0' && c <= '9') || c == '-' || c == '_')
			letter |= alpha;
		else
			return false;
	}
	return letter;
}
