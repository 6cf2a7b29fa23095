/* Writes or reads a record with one function that names its fields in order. Pure.
 *
 * A number is a LEB128 varint, and a text its length and bytes. Reading keeps its first error. It bounds all
 * counts and times, and escapes all text (text.h), so whatever it returns is safe to compute with and print. */
#pragma once

#include "common/base/bytes.h"

struct coder {
	bool writes;
	struct cursor in;
	uint8_t *out;     /* grows; mem_free() it */
	size_t len, size;
};

static inline struct coder coder_writer(void)
{
	return (struct coder){.writes = true};
}

static inline struct coder coder_reader(struct span bytes)
{
	return (struct coder){.in = {bytes.p, bytes.len, false}};
}

static inline struct span coder_bytes(const struct coder *c)
{
	return (struct span){c->out, (uint32_t)c->len};
}

void code_number(struct coder *c, uint64_t *n);
void code_id(struct coder *c, uint32_t *n);
void code_flag(struct coder *c, bool *yes);
void code_count(struct coder *c, unsigned *n, unsigned max);
void code_ms(struct coder *c, int64_t *ms); /* 0 to 2^48; a negative one is written as 0 */
void code_text(struct coder *c, char *text, size_t size); /* size: at most 1024 */
#define CODE_TEXT(c, array) code_text(c, array, sizeof(array))
