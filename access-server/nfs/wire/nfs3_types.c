#include "access-server/nfs/wire/nfs3_types.h"

/* --- kinds: get_KIND(x, to), put_KIND(x, from) --- */

void nfs3_get_u32(struct xdr_in *x, uint32_t *v)
{
	*v = xdr_get_u32(x);
}

void nfs3_put_u32(struct xdr_out *x, const uint32_t *v)
{
	xdr_put_u32(x, *v);
}

void nfs3_get_u64(struct xdr_in *x, uint64_t *v)
{
	*v = xdr_get_u64(x);
}

void nfs3_put_u64(struct xdr_out *x, const uint64_t *v)
{
	xdr_put_u64(x, *v);
}

void nfs3_get_flag(struct xdr_in *x, bool *v)
{
	*v = xdr_get_bool(x);
}

void nfs3_put_flag(struct xdr_out *x, const bool *v)
{
	xdr_put_bool(x, *v);
}

void nfs3_get_stable(struct xdr_in *x, enum nfs3_stable *v)
{
	*v = xdr_get_upto(x, NFS3_FILE_SYNC);
}

void nfs3_put_stable(struct xdr_out *x, const enum nfs3_stable *v)
{
	xdr_put_u32(x, *v);
}

void nfs3_get_name(struct xdr_in *x, struct span *s)
{
	*s = xdr_get_span(x, UINT32_MAX);
}

void nfs3_put_name(struct xdr_out *x, const struct span *s)
{
	xdr_put_span(x, *s);
}

void nfs3_get_data(struct xdr_in *x, struct span *s)
{
	*s = xdr_get_data(x);
}

void nfs3_put_data(struct xdr_out *x, const struct span *s)
{
	xdr_put_data(x, *s);
}

void nfs3_get_fh(struct xdr_in *x, struct nfs3_fh *fh)
{
	struct span s = xdr_get_span(x, NFS3_FH_BYTES_MAX);

	*fh = (struct nfs3_fh){.len = s.len};
	if (s.len > 0)
		memcpy(fh->data, s.p, s.len);
}

void nfs3_put_fh(struct xdr_out *x, const struct nfs3_fh *fh)
{
	CHECK(fh->len <= NFS3_FH_BYTES_MAX);
	xdr_put_span(x, (struct span){fh->data, fh->len});
}

void nfs3_get_post_fh(struct xdr_in *x, struct nfs3_post_fh *f)
{
	*f = (struct nfs3_post_fh){.known = xdr_get_bool(x)};
	if (f->known)
		nfs3_get_fh(x, &f->fh);
}

void nfs3_put_post_fh(struct xdr_out *x, const struct nfs3_post_fh *f)
{
	xdr_put_bool(x, f->known);
	if (f->known)
		nfs3_put_fh(x, &f->fh);
}

void nfs3_get_time(struct xdr_in *x, struct nfs3_time *t)
{
	t->sec = xdr_get_u32(x);
	t->nsec = xdr_get_u32(x);
}

void nfs3_put_time(struct xdr_out *x, const struct nfs3_time *t)
{
	xdr_put_u32(x, t->sec);
	xdr_put_u32(x, t->nsec);
}

void nfs3_get_attr(struct xdr_in *x, struct nfs3_attr *a)
{
	a->type = xdr_get_u32(x);
	a->mode = xdr_get_u32(x);
	a->nlink = xdr_get_u32(x);
	a->uid = xdr_get_u32(x);
	a->gid = xdr_get_u32(x);
	a->size = xdr_get_u64(x);
	a->used = xdr_get_u64(x);
	a->rdev_major = xdr_get_u32(x);
	a->rdev_minor = xdr_get_u32(x);
	a->fsid = xdr_get_u64(x);
	a->fileid = xdr_get_u64(x);
	nfs3_get_time(x, &a->atime);
	nfs3_get_time(x, &a->mtime);
	nfs3_get_time(x, &a->ctime);
}

void nfs3_put_attr(struct xdr_out *x, const struct nfs3_attr *a)
{
	xdr_put_u32(x, a->type);
	xdr_put_u32(x, a->mode);
	xdr_put_u32(x, a->nlink);
	xdr_put_u32(x, a->uid);
	xdr_put_u32(x, a->gid);
	xdr_put_u64(x, a->size);
	xdr_put_u64(x, a->used);
	xdr_put_u32(x, a->rdev_major);
	xdr_put_u32(x, a->rdev_minor);
	xdr_put_u64(x, a->fsid);
	xdr_put_u64(x, a->fileid);
	nfs3_put_time(x, &a->atime);
	nfs3_put_time(x, &a->mtime);
	nfs3_put_time(x, &a->ctime);
}

void nfs3_get_post_attr(struct xdr_in *x, struct nfs3_post_attr *a)
{
	*a = (struct nfs3_post_attr){.known = xdr_get_bool(x)};
	if (a->known)
		nfs3_get_attr(x, &a->attr);
}

void nfs3_put_post_attr(struct xdr_out *x, const struct nfs3_post_attr *a)
{
	xdr_put_bool(x, a->known);
	if (a->known)
		nfs3_put_attr(x, &a->attr);
}

void nfs3_get_wcc(struct xdr_in *x, struct nfs3_wcc *w)
{
	*w = (struct nfs3_wcc){.before_known = xdr_get_bool(x)};
	if (w->before_known) {
		w->size = xdr_get_u64(x);
		nfs3_get_time(x, &w->mtime);
		nfs3_get_time(x, &w->ctime);
	}
	nfs3_get_post_attr(x, &w->after);
}

void nfs3_put_wcc(struct xdr_out *x, const struct nfs3_wcc *w)
{
	xdr_put_bool(x, w->before_known);
	if (w->before_known) {
		xdr_put_u64(x, w->size);
		nfs3_put_time(x, &w->mtime);
		nfs3_put_time(x, &w->ctime);
	}
	nfs3_put_post_attr(x, &w->after);
}

static uint32_t get_optional(struct xdr_in *x, bool *there)
{
	*there = xdr_get_bool(x);
	return *there ? xdr_get_u32(x) : 0;
}

static void put_optional(struct xdr_out *x, bool there, uint32_t v)
{
	xdr_put_bool(x, there);
	if (there)
		xdr_put_u32(x, v);
}

static void get_set_time(struct xdr_in *x, enum nfs3_set_time *how, struct nfs3_time *t)
{
	*how = xdr_get_upto(x, NFS3_TIME_CLIENT);
	if (*how == NFS3_TIME_CLIENT)
		nfs3_get_time(x, t);
}

static void put_set_time(struct xdr_out *x, enum nfs3_set_time how, const struct nfs3_time *t)
{
	xdr_put_u32(x, how);
	if (how == NFS3_TIME_CLIENT)
		nfs3_put_time(x, t);
}

void nfs3_get_sattr(struct xdr_in *x, struct nfs3_sattr *a)
{
	*a = (struct nfs3_sattr){0};
	a->mode = get_optional(x, &a->set_mode);
	a->uid = get_optional(x, &a->set_uid);
	a->gid = get_optional(x, &a->set_gid);
	a->set_size = xdr_get_bool(x);
	if (a->set_size)
		a->size = xdr_get_u64(x);
	get_set_time(x, &a->set_atime, &a->atime);
	get_set_time(x, &a->set_mtime, &a->mtime);
}

void nfs3_put_sattr(struct xdr_out *x, const struct nfs3_sattr *a)
{
	put_optional(x, a->set_mode, a->mode);
	put_optional(x, a->set_uid, a->uid);
	put_optional(x, a->set_gid, a->gid);
	xdr_put_bool(x, a->set_size);
	if (a->set_size)
		xdr_put_u64(x, a->size);
	put_set_time(x, a->set_atime, &a->atime);
	put_set_time(x, a->set_mtime, &a->mtime);
}

void nfs3_get_guard(struct xdr_in *x, struct nfs3_guard *g)
{
	*g = (struct nfs3_guard){.check = xdr_get_bool(x)};
	if (g->check)
		nfs3_get_time(x, &g->ctime);
}

void nfs3_put_guard(struct xdr_out *x, const struct nfs3_guard *g)
{
	xdr_put_bool(x, g->check);
	if (g->check)
		nfs3_put_time(x, &g->ctime);
}

void nfs3_get_how(struct xdr_in *x, struct nfs3_how *h)
{
	*h = (struct nfs3_how){.mode = xdr_get_upto(x, NFS3_EXCLUSIVE)};
	if (h->mode == NFS3_EXCLUSIVE)
		h->verifier = xdr_get_u64(x);
	else
		nfs3_get_sattr(x, &h->attr);
}

void nfs3_put_how(struct xdr_out *x, const struct nfs3_how *h)
{
	xdr_put_u32(x, h->mode);
	if (h->mode == NFS3_EXCLUSIVE)
		xdr_put_u64(x, h->verifier);
	else
		nfs3_put_sattr(x, &h->attr);
}

static bool is_device(uint32_t type)
{
	return type == NFS3_BLK || type == NFS3_CHR;
}

static bool node_has_attr(uint32_t type)
{
	return is_device(type) || type == NFS3_SOCK || type == NFS3_FIFO;
}

void nfs3_get_node(struct xdr_in *x, struct nfs3_node *n)
{
	*n = (struct nfs3_node){.type = xdr_get_upto(x, NFS3_FIFO)};
	if (node_has_attr(n->type))
		nfs3_get_sattr(x, &n->attr);
	if (is_device(n->type)) {
		n->major = xdr_get_u32(x);
		n->minor = xdr_get_u32(x);
	}
}

void nfs3_put_node(struct xdr_out *x, const struct nfs3_node *n)
{
	xdr_put_u32(x, n->type);
	if (node_has_attr(n->type))
		nfs3_put_sattr(x, &n->attr);
	if (is_device(n->type)) {
		xdr_put_u32(x, n->major);
		xdr_put_u32(x, n->minor);
	}
}

/* --- directory entries: each behind a 1, a 0 ends them --- */

bool nfs3_put_entry(struct xdr_out *x, const struct nfs3_entry *e, bool plus)
{
	struct xdr_out before = *x;

	xdr_put_bool(x, true);
	xdr_put_u64(x, e->fileid);
	xdr_put_span(x, e->name);
	xdr_put_u64(x, e->cookie);
	if (plus) {
		nfs3_put_post_attr(x, &e->attr);
		nfs3_put_post_fh(x, &e->fh);
	}
	if (!x->bad)
		return true;
	*x = before;
	return false;
}

static void get_entry(struct xdr_in *x, struct nfs3_entry *e, bool plus)
{
	*e = (struct nfs3_entry){.fileid = xdr_get_u64(x)};
	nfs3_get_name(x, &e->name);
	e->cookie = xdr_get_u64(x);
	if (plus) {
		nfs3_get_post_attr(x, &e->attr);
		nfs3_get_post_fh(x, &e->fh);
	}
}

bool nfs3_get_entry(struct xdr_in *x, struct nfs3_entry *e, bool plus)
{
	if (x->left == 0 || !xdr_get_bool(x))
		return false;
	get_entry(x, e, plus);
	return !x->bad;
}

static void get_entries(struct xdr_in *x, struct span *s, bool plus)
{
	const uint8_t *first = x->p;
	struct nfs3_entry e;

	while (xdr_get_bool(x))
		get_entry(x, &e, plus);
	*s = xdr_since(x, first, 4);
}

void nfs3_get_list(struct xdr_in *x, struct span *s)
{
	get_entries(x, s, false);
}

void nfs3_get_list_plus(struct xdr_in *x, struct span *s)
{
	get_entries(x, s, true);
}

void nfs3_put_list(struct xdr_out *x, const struct span *s)
{
	xdr_put_encoded(x, *s);
	xdr_put_bool(x, false);
}

void nfs3_put_list_plus(struct xdr_out *x, const struct span *s)
{
	nfs3_put_list(x, s);
}
