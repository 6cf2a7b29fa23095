#include "common/stats/coder.h"

#include "common/base/mem.h"
#include "common/base/text.h"

#define MS_MAX ((uint64_t)1 << 48)
#define VARINT_BYTES_MAX 10

static uint8_t *reserve(struct coder *c, size_t bytes)
{
	if (c->len + bytes > c->size) {
		c->size = 2 * c->size + bytes + 1024;
		c->out = mem_resize(c->out, c->size, 1);
	}
	return c->out + c->len;
}

static void write_number(struct coder *c, uint64_t n)
{
	uint8_t *p = reserve(c, VARINT_BYTES_MAX);

	for (; n >= 0x80; n >>= 7)
		*p++ = (uint8_t)(n | 0x80);
	*p++ = (uint8_t)n;
	c->len = (size_t)(p - c->out);
}

static uint64_t read_number(struct coder *c, uint64_t max)
{
	uint64_t n = 0;

	for (unsigned shift = 0; shift < 64; shift += 7) {
		const uint8_t byte = cursor_u8(&c->in);

		n |= (uint64_t)(byte & 0x7f) << shift;
		if (byte < 0x80 && n <= max)
			return n;
		if (byte < 0x80)
			break;
	}
	c->in.bad = true;
	return 0;
}

static uint64_t code_up_to(struct coder *c, uint64_t n, uint64_t max)
{
	if (!c->writes)
		return read_number(c, max);
	write_number(c, MIN(n, max));
	return n;
}

void code_number(struct coder *c, uint64_t *n)
{
	*n = code_up_to(c, *n, UINT64_MAX);
}

void code_id(struct coder *c, uint32_t *n)
{
	*n = (uint32_t)code_up_to(c, *n, UINT32_MAX);
}

void code_flag(struct coder *c, bool *yes)
{
	*yes = code_up_to(c, *yes, 1);
}

void code_count(struct coder *c, unsigned *n, unsigned max)
{
	CHECK(!c->writes || *n <= max);
	*n = (unsigned)code_up_to(c, *n, max);
}

void code_ms(struct coder *c, int64_t *ms)
{
	*ms = (int64_t)code_up_to(c, (uint64_t)MAX(*ms, 0), MS_MAX);
}

void code_text(struct coder *c, char *text, size_t size)
{
	const size_t len = code_up_to(c, c->writes ? strlen(text) : 0, size - 1);
	const uint8_t *bytes;

	if (c->writes) {
		memcpy(reserve(c, len), text, len);
		c->len += len;
		return;
	}
	bytes = cursor_take(&c->in, len);
	text_escape_bytes(text, size, bytes ? bytes : (const uint8_t *)"", bytes ? len : 0);
}
