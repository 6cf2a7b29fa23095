#include "common/wire/listings/last_known.h"

#include <string.h>

#define FIXED_BYTES 60

uint32_t last_known_bytes(const struct last_known *k)
{
	return FIXED_BYTES + 3 * 2 + k->name.len + k->host.len + k->value.len;
}

static uint8_t *put_text(uint8_t *p, struct span text)
{
	put_u16le(p, (uint16_t)text.len);
	if (text.len > 0)
		memmove(p + 2, text.p, text.len);
	return p + 2 + text.len;
}

void last_known_put(uint8_t *p, const struct last_known *k)
{
	const uint64_t wide[] = {k->ino, k->size, k->used, k->mtime, k->ctime};
	const uint32_t narrow[] = {k->mode, k->uid, k->gid, k->flags, k->server};

	for (unsigned i = 0; i < ARRAY_LEN(wide); i++, p += 8)
		put_u64le(p, wide[i]);
	for (unsigned i = 0; i < ARRAY_LEN(narrow); i++, p += 4)
		put_u32le(p, narrow[i]);
	(void)put_text(put_text(put_text(p, k->name), k->host), k->value);
}

static struct span take_text(struct cursor *c)
{
	const uint16_t len = cursor_u16(c);

	return (struct span){cursor_take(c, len), len};
}

bool last_known_take(struct cursor *c, struct last_known *out)
{
	if (c->left == 0)
		return false;
	out->ino = cursor_u64(c);
	out->size = cursor_u64(c);
	out->used = cursor_u64(c);
	out->mtime = cursor_u64(c);
	out->ctime = cursor_u64(c);
	out->mode = cursor_u32(c);
	out->uid = cursor_u32(c);
	out->gid = cursor_u32(c);
	out->flags = cursor_u32(c);
	out->server = cursor_u32(c);
	out->name = take_text(c);
	out->host = take_text(c);
	out->value = take_text(c);
	return !c->bad;
}
