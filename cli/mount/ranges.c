/* Lists of byte ranges of a file. */
#include "cli/mount/calls.h"

#include "common/base/mem.h"

void ranges_add(struct ranges *r, uint64_t off, uint64_t len, bool data)
{
	struct range *last = r->n ? &r->at[r->n - 1] : NULL;

	CHECK(!last || last->off + last->len <= off);
	if (len == 0)
		return;
	if (last && last->data == data && last->off + last->len == off) {
		last->len += len;
		return;
	}
	if (r->n == r->capacity) {
		r->capacity = MAX((size_t)256, 2 * r->capacity);
		r->at = mem_resize(r->at, r->capacity, sizeof(*r->at));
	}
	r->at[r->n++] = (struct range){off, len, data};
}

uint64_t ranges_bytes(const struct ranges *r, bool data)
{
	uint64_t bytes = 0;

	for (size_t i = 0; i < r->n; i++)
		bytes += r->at[i].data == data ? r->at[i].len : 0;
	return bytes;
}

uint64_t ranges_common_data(const struct ranges *a, const struct ranges *b)
{
	uint64_t bytes = 0;

	for (size_t i = 0, k = 0; i < a->n && k < b->n;) {
		const struct range *x = &a->at[i], *y = &b->at[k];
		const uint64_t from = MAX(x->off, y->off), to = MIN(x->off + x->len, y->off + y->len);

		if (x->data && y->data && from < to)
			bytes += to - from;
		if (to == x->off + x->len)
			i++;
		else
			k++;
	}
	return bytes;
}
