#include "access-server/nfs/wire/mount3.h"

#include "access-server/nfs/wire/nfs3_types.h"

static bool takes_path(enum mount3_proc proc)
{
	return proc == MOUNT3_PROC_mnt || proc == MOUNT3_PROC_umnt;
}

static bool gives_list(enum mount3_proc proc)
{
	return proc == MOUNT3_PROC_dump || proc == MOUNT3_PROC_export;
}

/* --- lists: each entry behind a 1, a 0 ends them --- */

void mount3_put_export(struct xdr_out *x, struct span dir, const struct span *groups, unsigned n)
{
	xdr_put_bool(x, true);
	xdr_put_span(x, dir);
	for (unsigned i = 0; i < n; i++) {
		xdr_put_bool(x, true);
		xdr_put_span(x, groups[i]);
	}
	xdr_put_bool(x, false);
}

/* --- procedures --- */

bool mount3_get_args(struct xdr_in *x, enum mount3_proc proc, struct mount3_args *a)
{
	*a = (struct mount3_args){0};
	if (takes_path(proc))
		a->path = xdr_get_span(x, MOUNT3_PATH_BYTES_MAX);
	return !x->bad;
}

void mount3_put_res(struct xdr_out *x, enum mount3_proc proc, const struct mount3_res *r)
{
	if (gives_list(proc)) {
		xdr_put_encoded(x, r->list);
		xdr_put_bool(x, false);
	}
	if (proc != MOUNT3_PROC_mnt)
		return;
	xdr_put_u32(x, r->status);
	if (r->status != MOUNT3_OK)
		return;
	CHECK(r->flavors_n <= MOUNT3_FLAVORS_MAX);
	nfs3_put_fh(x, &r->fh);
	xdr_put_u32(x, r->flavors_n);
	for (uint32_t i = 0; i < r->flavors_n; i++)
		xdr_put_u32(x, r->flavors[i]);
}
