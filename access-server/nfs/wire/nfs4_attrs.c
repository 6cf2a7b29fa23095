#include "access-server/nfs/wire/nfs4_attrs.h"

#include "access-server/nfs/wire/nfs4_types.h"

/* --- kinds that only attributes have --- */

void nfs4_get_fsid(struct xdr_in *x, struct nfs4_pair *p)
{
	p->major = xdr_get_u64(x);
	p->minor = xdr_get_u64(x);
}

void nfs4_put_fsid(struct xdr_out *x, const struct nfs4_pair *p)
{
	xdr_put_u64(x, p->major);
	xdr_put_u64(x, p->minor);
}

void nfs4_get_device(struct xdr_in *x, struct nfs4_pair *p)
{
	p->major = xdr_get_u32(x);
	p->minor = xdr_get_u32(x);
}

void nfs4_put_device(struct xdr_out *x, const struct nfs4_pair *p)
{
	xdr_put_u32(x, (uint32_t)p->major);
	xdr_put_u32(x, (uint32_t)p->minor);
}

void nfs4_get_time4(struct xdr_in *x, struct nfs4_time *t)
{
	t->sec = (int64_t)xdr_get_u64(x);
	t->nsec = xdr_get_u32(x);
}

void nfs4_put_time4(struct xdr_out *x, const struct nfs4_time *t)
{
	xdr_put_u64(x, (uint64_t)t->sec);
	xdr_put_u32(x, t->nsec);
}

void nfs4_get_set_time(struct xdr_in *x, struct nfs4_set_time *t)
{
	*t = (struct nfs4_set_time){.client = xdr_get_bool(x)};
	if (t->client)
		nfs4_get_time4(x, &t->time);
}

void nfs4_put_set_time(struct xdr_out *x, const struct nfs4_set_time *t)
{
	xdr_put_bool(x, t->client);
	if (t->client)
		nfs4_put_time4(x, &t->time);
}

void nfs4_get_layouts(struct xdr_in *x, uint8_t *none)
{
	*none = (uint8_t)xdr_get_upto(x, 0);
}

void nfs4_put_layouts(struct xdr_out *x, const uint8_t *none)
{
	(void)none;
	xdr_put_u32(x, 0);
}

void nfs4_get_mode_umask(struct xdr_in *x, struct nfs4_mode_umask *m)
{
	m->mode = xdr_get_u32(x);
	m->umask = xdr_get_u32(x);
}

void nfs4_put_mode_umask(struct xdr_out *x, const struct nfs4_mode_umask *m)
{
	xdr_put_u32(x, m->mode);
	xdr_put_u32(x, m->umask);
}

/* --- all of them --- */

void nfs4_put_attrs(struct xdr_out *x, const struct nfs4_attrs *a, const struct nfs4_bitmap *want,
                    struct nfs4_fattr *out)
{
	size_t from = x->len;

	*out = (struct nfs4_fattr){0};
#define A(name, number, kind) \
	if (nfs4_has(&a->mask, number) && nfs4_has(want, number)) { \
		nfs4_add(&out->mask, number); \
		nfs4_put_##kind(x, &a->name); \
	}
	NFS4_ATTRS(A)
#undef A
	out->values = (struct span){x->p + from, (uint32_t)(x->len - from)};
}

static struct nfs4_bitmap known(void)
{
	struct nfs4_bitmap b = {0};

#define A(name, number, kind) nfs4_add(&b, number);
	NFS4_ATTRS(A)
#undef A
	return b;
}

enum nfs4_status nfs4_get_attrs(const struct nfs4_fattr *f, struct nfs4_attrs *a)
{
	struct nfs4_bitmap all = known();
	struct xdr_in x = xdr_in(f->values.p, f->values.len);

	*a = (struct nfs4_attrs){.mask = f->mask};
	for (unsigned i = 0; i < NFS4_BITMAP_WORDS; i++)
		if (f->mask.word[i] & ~all.word[i])
			return NFS4_ATTRNOTSUPP;
#define A(name, number, kind) \
	if (nfs4_has(&f->mask, number)) \
		nfs4_get_##kind(&x, &a->name);
	NFS4_ATTRS(A)
#undef A
	return xdr_in_done(&x) ? NFS4_OK : NFS4_BADXDR;
}
