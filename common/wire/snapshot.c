#include "common/wire/snapshot.h"

/* --- bases --- */

struct span base_encode(const struct base *b, uint8_t out[LAYERS_MAX * LAYER_BYTES])
{
	for (size_t i = 0; i < b->layers; i++) {
		put_u64le(out + i * LAYER_BYTES, b->layer[i].origin);
		put_u64le(out + i * LAYER_BYTES + 8, b->layer[i].epoch);
		put_u64le(out + i * LAYER_BYTES + 16, b->layer[i].limit);
	}
	return (struct span){out, b->layers * LAYER_BYTES};
}

int base_decode(struct span bytes, struct base *out)
{
	struct cursor c = {bytes.p, bytes.len, false};
	uint64_t limit = FILE_BYTES_MAX;

	*out = (struct base){0};
	while (c.left > 0 && out->layers < LAYERS_MAX) {
		struct layer *l = &out->layer[out->layers++];

		l->origin = cursor_u64(&c);
		l->epoch = cursor_u64(&c);
		l->limit = cursor_u64(&c);
		if (c.bad || !l->origin || !l->epoch || l->limit > limit)
			return ERR_CORRUPT;
		limit = l->limit;
	}
	return c.left > 0 ? ERR_CORRUPT : 0;
}

void base_lower(struct base *b, uint64_t limit)
{
	for (unsigned i = 0; i < b->layers; i++)
		b->layer[i].limit = MIN(b->layer[i].limit, limit);
}

uint64_t clone_pages(uint64_t own, uint64_t inherited, uint64_t size)
{
	const uint64_t most = size >= 2 * PAGE_BYTES ? size / PAGE_BYTES - 1 : DIV_UP(size, PAGE_BYTES);

	return MAX(own, MIN(own + inherited, most));
}

/* --- pins --- */

void pin_put(uint8_t out[PIN_BYTES], const struct pin *p)
{
	put_u64le(out, p->epoch);
	put_u64le(out + 8, p->size);
	put_u64le(out + 16, p->limit);
}

struct pin pin_at(struct span pins, unsigned i)
{
	const uint8_t *p = pins.p + (size_t)i * PIN_BYTES;

	return (struct pin){get_u64le(p), get_u64le(p + 8), get_u64le(p + 16)};
}

bool pins_valid(struct span pins)
{
	if (pins.len % PIN_BYTES != 0 || pins.len / PIN_BYTES > PINS_MAX)
		return false;
	for (unsigned i = 0; i < pins.len / PIN_BYTES; i++)
		if (pin_at(pins, i).epoch <= (i ? pin_at(pins, i - 1).epoch : 0) ||
		    pin_at(pins, i).size > FILE_BYTES_MAX)
			return false;
	return true;
}

uint64_t pin_below(struct span pins, uint64_t epoch)
{
	for (unsigned i = pins.len / PIN_BYTES; i-- > 0;)
		if (pin_at(pins, i).epoch < epoch)
			return pin_at(pins, i).epoch;
	return 0;
}

uint64_t pin_above(struct span pins, uint64_t epoch)
{
	for (unsigned i = 0; i < pins.len / PIN_BYTES; i++)
		if (pin_at(pins, i).epoch > epoch)
			return pin_at(pins, i).epoch;
	return 0;
}

/* --- stamps --- */

uint32_t stamps_encode(const uint64_t *stamp, uint32_t pages, uint8_t *out)
{
	uint32_t len = 0, end;

	for (uint32_t first = 0; first < pages; first = end, len += STAMP_RUN_BYTES) {
		for (end = first + 1; end < pages && stamp[end] == stamp[first]; end++)
			;
		put_u16le(out + len, (uint16_t)(end - first));
		put_u64le(out + len + 2, stamp[first]);
	}
	return len;
}

int stamps_decode(struct span runs, uint32_t pages, uint64_t *stamp)
{
	struct cursor c = {runs.p, runs.len, false};
	uint32_t at = 0;

	while (c.left > 0) {
		const uint32_t n = cursor_u16(&c);
		const uint64_t value = cursor_u64(&c);

		if (c.bad || n == 0 || n > pages - at)
			return ERR_CORRUPT;
		for (uint32_t i = 0; stamp && i < n; i++)
			stamp[at + i] = value;
		at += n;
	}
	return at == pages ? 0 : ERR_CORRUPT;
}

/* --- changed pages --- */

void change_run_put(uint8_t out[CHANGE_RUN_BYTES], const struct change_run *r)
{
	put_u64le(out, r->block);
	put_u16le(out + 8, r->page);
	put_u16le(out + 10, r->pages);
	out[12] = r->kind;
}

bool change_run_take(struct cursor *c, struct change_run *out)
{
	if (c->left < CHANGE_RUN_BYTES)
		return false;
	out->block = cursor_u64(c);
	out->page = cursor_u16(c);
	out->pages = cursor_u16(c);
	out->kind = cursor_u8(c);
	return true;
}

/* --- places --- */

uint8_t *layer_place_put(uint8_t *out, const struct layer_place *p)
{
	put_u64le(out, p->map);
	for (size_t i = 0; i < SITES_WANTED; i++) {
		put_u16le(out + 8 + 2 * i, p->site[i]);
		put_u32le(out + 14 + 4 * i, p->moved[i]);
	}
	out[26] = p->doubted;
	put_u32le(out + 27, p->stale.len);
	if (p->stale.len > 0)
		memcpy(out + LAYER_PLACE_BYTES, p->stale.p, p->stale.len);
	return out + LAYER_PLACE_BYTES + p->stale.len;
}

bool layer_place_take(struct cursor *c, struct layer_place *out)
{
	*out = (struct layer_place){.map = cursor_u64(c)};
	for (unsigned i = 0; i < SITES_WANTED; i++)
		out->site[i] = cursor_u16(c);
	for (unsigned i = 0; i < SITES_WANTED; i++)
		out->moved[i] = cursor_u32(c);
	out->doubted = cursor_u8(c) != 0;
	out->stale.len = cursor_u32(c);
	out->stale.p = cursor_take(c, out->stale.len);
	return !c->bad;
}

/* --- the files of a request --- */

uint8_t *snapshot_file_put(uint8_t *out, const struct snapshot_file *f)
{
	CHECK(f->name.len <= NAME_BYTES_MAX);
	put_u64le(out, f->source);
	out[8] = (uint8_t)f->name.len;
	memcpy(out + 9, f->name.p, f->name.len);
	return out + 9 + f->name.len;
}

unsigned snapshot_files_take(struct span files, struct snapshot_file out[SNAPSHOT_FILES_MAX])
{
	struct cursor c = {files.p, files.len, false};
	unsigned n = 0;

	for (; c.left > 0 && !c.bad && n < SNAPSHOT_FILES_MAX; n++) {
		out[n].source = cursor_u64(&c);
		out[n].name.len = cursor_u8(&c);
		out[n].name.p = cursor_take(&c, out[n].name.len);
	}
	return cursor_done(&c) ? n : 0;
}
