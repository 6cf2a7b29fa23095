#include "tests/support/image_memory.h"

#include "common/base/bytes.h"
#include "common/base/mem.h"

struct growing {
	uint8_t *p;
	size_t len;
};

static int append(void *ctx, const void *p, size_t len)
{
	struct growing *g = ctx;

	g->p = mem_resize(g->p, g->len + len, 1);
	memcpy(g->p + g->len, p, len);
	g->len += len;
	return 0;
}

int catalog_image_encode(struct kv *kv, struct catalog_image *im, uint8_t **bytes)
{
	struct growing g = {0};
	const int rc = catalog_image_write(kv, im, append, &g);

	if (rc < 0)
		mem_free(g.p);
	*bytes = rc < 0 ? NULL : g.p;
	return rc;
}

static int64_t from_memory(void *ctx, void *p, size_t len)
{
	struct cursor *c = ctx;
	const size_t n = MIN(len, c->left);

	if (n)
		memcpy(p, cursor_take(c, n), n);
	return (int64_t)n;
}

int catalog_image_decode(struct catalog_image_reading *r, const uint8_t *bytes, size_t len)
{
	struct cursor c = {bytes, len, false};

	return catalog_image_read(r, from_memory, &c);
}
