/* CHANGES: where a snapshot differs from an earlier one of the same origin, or where it has data.
 *
 * A page has changed if the origin has stamped it in between. In a clone, so has every page that a truncate has
 * hidden by lowering the limit (trap S25). Those read as zeros unless they were written again. */
#include "access-server/volume/io/ops.h"

#include "common/wire/ioctls.h"

struct answer {
	struct ioctl_range *range;
	unsigned n;
	uint64_t pos, size; /* all below pos is in it */
};

/* Adds [pos, end), unless the answer is full. */
static bool add(struct answer *a, uint64_t end, bool hole)
{
	struct ioctl_range *last = a->n > 0 ? &a->range[a->n - 1] : NULL;
	const uint64_t len = MIN(end, a->size) - a->pos;

	if (last && last->off + last->len == a->pos && last->hole == hole)
		last->len += len;
	else if (a->n < IOCTL_RANGES_MAX)
		a->range[a->n++] = (struct ioctl_range){a->pos, len, hole};
	else
		return false;
	a->pos += len;
	return true;
}

/* [hidden, until) was inherited before, and is not any more. The page in which that begins keeps its start. */
static void gather(struct answer *a, const struct extents *all, uint64_t hidden, uint64_t until)
{
	const uint64_t first = ALIGN_DOWN(hidden, PAGE_BYTES), whole = ALIGN_UP(hidden, PAGE_BYTES);
	const uint64_t stop = MIN(all->to, a->size);
	bool room = true;

	until = hidden < until ? ALIGN_UP(until, PAGE_BYTES) : 0;
	while (room && a->pos < stop) {
		const struct extent *e = extent_from(all, a->pos);
		const uint64_t next = e ? e->off : stop;

		if (e && next <= a->pos)
			room = add(a, e->end, e->hole);
		else if (a->pos >= first && a->pos < until)
			room = add(a, MIN(next, a->pos < whole ? whole : until), a->pos >= whole);
		else
			a->pos = a->pos < first && until ? MIN(next, first) : next;
	}
	a->pos = MIN(a->pos, a->size);
}

static bool refuse(struct file *f, struct vol_req *req, enum snapshot_refusal refusal, int rc)
{
	req->out_len = refusal;
	vol_complete(f->v, req, rc);
	return true;
}

bool changes_try(struct file *f, struct vol_req *req)
{
	struct answer a = {.pos = req->off, .size = f->inode.current.size};
	const struct extents *all = NULL;
	struct ioctl_point since;
	struct base b;

	if (!file_is_snapshot(f) || req->value.len != sizeof(since) ||
	    (req->off % PAGE_BYTES && req->off < a.size))
		return refuse(f, req, file_is_snapshot(f) ? REFUSED_NOT : REFUSED_UNRELATED,
		              file_is_snapshot(f) ? -EINVAL : 0);
	memcpy(&since, req->value.p, sizeof(since));
	if (view_error(f))
		return view_error(f) == -EIO ? refuse(f, req, REFUSED_DAMAGED, 0)
		                             : refuse(f, req, REFUSED_NOT, view_error(f));
	if (!view_base(f, &b))
		return false;
	if (since.origin &&
	    (since.origin != b.layer[0].origin || !since.epoch || since.epoch > b.layer[0].epoch))
		return refuse(f, req, REFUSED_UNRELATED, 0);
	if (a.pos < a.size && !(all = survey_at(f, since.origin ? since.epoch : 0, a.pos)))
		return false;
	req->out = (struct slice){iobuf_new_reserve(IOCTL_RANGES_MAX * sizeof(*a.range)), 0, 0};
	a.range = (struct ioctl_range *)(void *)req->out.buf->data;
	if (all)
		gather(&a, all, b.layer[1].limit, since.origin ? MIN(since.limit, a.size) : 0);
	req->out.len = a.n * (uint32_t)sizeof(*a.range);
	req->seek_off = a.pos;
	vol_complete(f->v, req, 0);
	return true;
}
