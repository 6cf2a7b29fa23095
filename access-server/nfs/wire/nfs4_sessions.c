/* Kinds of fields that only the operations on clients and sessions have. */
#include "access-server/nfs/wire/nfs4_types.h"

void nfs4_get_channel(struct xdr_in *x, struct nfs4_channel *c)
{
	c->header_pad = xdr_get_u32(x);
	c->request_max = xdr_get_u32(x);
	c->response_max = xdr_get_u32(x);
	c->cached_max = xdr_get_u32(x);
	c->ops_max = xdr_get_u32(x);
	c->requests_max = xdr_get_u32(x);
	c->rdma = xdr_get_bool(x); /* a list of one at most */
	c->rdma_ird = c->rdma ? xdr_get_u32(x) : 0;
}

void nfs4_put_channel(struct xdr_out *x, const struct nfs4_channel *c)
{
	xdr_put_u32(x, c->header_pad);
	xdr_put_u32(x, c->request_max);
	xdr_put_u32(x, c->response_max);
	xdr_put_u32(x, c->cached_max);
	xdr_put_u32(x, c->ops_max);
	xdr_put_u32(x, c->requests_max);
	xdr_put_bool(x, c->rdma);
	if (c->rdma)
		xdr_put_u32(x, c->rdma_ird);
}

void nfs4_get_program(struct xdr_in *x, struct nfs4_program *p)
{
	*p = (struct nfs4_program){.known = xdr_get_bool(x)}; /* a list of one at most */
	if (!p->known)
		return;
	p->domain = xdr_get_span(x, UINT32_MAX);
	p->name = xdr_get_span(x, UINT32_MAX);
	p->sec = xdr_get_u64(x);
	p->nsec = xdr_get_u32(x);
}

void nfs4_put_program(struct xdr_out *x, const struct nfs4_program *p)
{
	xdr_put_bool(x, p->known);
	if (!p->known)
		return;
	xdr_put_span(x, p->domain);
	xdr_put_span(x, p->name);
	xdr_put_u64(x, p->sec);
	xdr_put_u32(x, p->nsec);
}

static void skip_names(struct xdr_in *x)
{
	for (uint32_t n = xdr_get_u32(x); n > 0 && !x->bad; n--)
		(void)xdr_get_span(x, UINT32_MAX);
}

/* A call's form. Only a client with Kerberos asks for more than NONE, and is refused. */
void nfs4_get_protect(struct xdr_in *x, enum nfs4_protect *p)
{
	struct nfs4_bitmap ops;

	*p = xdr_get_upto(x, NFS4_PROTECT_SSV);
	if (*p == NFS4_PROTECT_NONE)
		return;
	nfs4_get_bitmap(x, &ops);
	nfs4_get_bitmap(x, &ops);
	if (*p == NFS4_PROTECT_SSV) {
		skip_names(x);
		skip_names(x);
		(void)xdr_take(x, 8);
	}
}

/* Without the details: as if nothing was to be protected. */
void nfs4_put_protect(struct xdr_out *x, const enum nfs4_protect *p)
{
	static const unsigned words[] = {[NFS4_PROTECT_MACH_CRED] = 2, [NFS4_PROTECT_SSV] = 6};

	xdr_put_u32(x, *p);
	for (unsigned i = 0; i < words[*p]; i++)
		xdr_put_u32(x, 0);
}

void nfs4_get_flavors(struct xdr_in *x, struct nfs4_flavors *f)
{
	f->n = xdr_get_upto(x, NFS4_FLAVORS_MAX);
	for (uint32_t i = 0; i < f->n; i++)
		f->flavor[i] = xdr_get_u32(x);
}

void nfs4_put_flavors(struct xdr_out *x, const struct nfs4_flavors *f)
{
	CHECK(f->n <= NFS4_FLAVORS_MAX);
	xdr_put_u32(x, f->n);
	for (uint32_t i = 0; i < f->n; i++)
		xdr_put_u32(x, f->flavor[i]);
}
