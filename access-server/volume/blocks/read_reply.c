/* Checks the pages in a core server's answer against their checksums (P7). */
#include "access-server/volume/blocks/writer.h"

unsigned bits_count(struct span bits, unsigned n)
{
	unsigned count = 0;

	for (unsigned i = 0; i < n; i++)
		count += bit_get(bits, i);
	return count;
}

bool read_reply_good(struct file *f, const struct msg_read_reply *r, struct slice payload)
{
	return read_reply_of(f->ino, r, payload);
}

bool read_reply_of(file_id_t file, const struct msg_read_reply *r, struct slice payload)
{
	uint32_t first = r->off / PAGE_BYTES, pages = r->len / PAGE_BYTES, at = 0;
	unsigned count = bits_count(r->present, pages);

	if (r->sums.len != count * 8 || payload.len != count * PAGE_BYTES || r->present.len * 8 < pages)
		return false;
	for (uint32_t i = 0; i < pages; i++) {
		if (!bit_get(r->present, i))
			continue;
		if (page_sum(file, r->block, first + i, slice_data(payload) + at * PAGE_BYTES) !=
		    get_u64le(r->sums.p + at * 8))
			return false;
		at++;
	}
	return true;
}
