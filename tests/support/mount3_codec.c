#include "tests/support/nfs_codec.h"

#include "access-server/nfs/wire/nfs3_types.h"

void mount3_put_mounted(struct xdr_out *x, struct span host, struct span dir)
{
	xdr_put_bool(x, true);
	xdr_put_span(x, host);
	xdr_put_span(x, dir);
}

bool mount3_get_mounted(struct xdr_in *x, struct span *host, struct span *dir)
{
	if (x->left == 0 || !xdr_get_bool(x))
		return false;
	*host = xdr_get_span(x, MOUNT3_NAME_BYTES_MAX);
	*dir = xdr_get_span(x, MOUNT3_PATH_BYTES_MAX);
	return !x->bad;
}

bool mount3_get_export(struct xdr_in *x, struct span *dir, struct span *groups, unsigned max, unsigned *n)
{
	*n = 0;
	if (x->left == 0 || !xdr_get_bool(x))
		return false;
	*dir = xdr_get_span(x, MOUNT3_PATH_BYTES_MAX);
	while (xdr_get_bool(x)) {
		struct span group = xdr_get_span(x, MOUNT3_NAME_BYTES_MAX);

		if (*n < max)
			groups[*n] = group;
		++*n;
	}
	return !x->bad;
}

static struct span get_list(struct xdr_in *x, enum mount3_proc proc)
{
	const uint8_t *first = x->p, *end = first;
	struct span a, b;
	unsigned n;

	while (proc == MOUNT3_PROC_dump ? mount3_get_mounted(x, &a, &b) : mount3_get_export(x, &a, &b, 1, &n))
		end = x->p;
	if (x->p != end + 4) /* the 0 */
		x->bad = true;
	return xdr_since(x, first, 4);
}

void mount3_put_args(struct xdr_out *x, enum mount3_proc proc, const struct mount3_args *a)
{
	if (proc == MOUNT3_PROC_mnt || proc == MOUNT3_PROC_umnt)
		xdr_put_span(x, a->path);
}

bool mount3_get_res(struct xdr_in *x, enum mount3_proc proc, struct mount3_res *r)
{
	*r = (struct mount3_res){0};
	if (proc == MOUNT3_PROC_dump || proc == MOUNT3_PROC_export)
		r->list = get_list(x, proc);
	if (proc != MOUNT3_PROC_mnt)
		return !x->bad;
	r->status = xdr_get_u32(x);
	if (r->status != MOUNT3_OK)
		return !x->bad;
	nfs3_get_fh(x, &r->fh);
	r->flavors_n = xdr_get_upto(x, MOUNT3_FLAVORS_MAX);
	for (uint32_t i = 0; i < r->flavors_n; i++)
		r->flavors[i] = xdr_get_u32(x);
	return !x->bad;
}
