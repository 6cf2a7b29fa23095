#include "access-server/nfs/wire/nfs4_types.h"

#include "access-server/nfs/wire/rpc.h"

void nfs4_get_fh4(struct xdr_in *x, struct nfs4_fh *fh)
{
	struct span s = xdr_get_span(x, NFS4_FH_BYTES_MAX);

	*fh = (struct nfs4_fh){.len = s.len};
	if (s.len > 0)
		memcpy(fh->data, s.p, s.len);
}

void nfs4_put_fh4(struct xdr_out *x, const struct nfs4_fh *fh)
{
	CHECK(fh->len <= NFS4_FH_BYTES_MAX);
	xdr_put_span(x, (struct span){fh->data, fh->len});
}

/* More words than are known here: their bits mean nothing to this server, but that they are set. */
void nfs4_get_bitmap(struct xdr_in *x, struct nfs4_bitmap *b)
{
	uint32_t n = xdr_get_u32(x), beyond = 0;

	*b = (struct nfs4_bitmap){0};
	for (uint32_t i = 0; i < n && !x->bad; i++) {
		uint32_t word = xdr_get_u32(x);

		if (i < NFS4_BITMAP_WORDS)
			b->word[i] = word;
		else
			beyond |= word;
	}
	if (beyond)
		b->word[NFS4_BITMAP_WORDS - 1] |= 1u << 31;
}

void nfs4_put_bitmap(struct xdr_out *x, const struct nfs4_bitmap *b)
{
	uint32_t n = NFS4_BITMAP_WORDS;

	while (n > 0 && b->word[n - 1] == 0)
		n--;
	xdr_put_u32(x, n);
	for (uint32_t i = 0; i < n; i++)
		xdr_put_u32(x, b->word[i]);
}

void nfs4_get_fattr(struct xdr_in *x, struct nfs4_fattr *f)
{
	nfs4_get_bitmap(x, &f->mask);
	f->values = xdr_get_span(x, UINT32_MAX);
}

void nfs4_put_fattr(struct xdr_out *x, const struct nfs4_fattr *f)
{
	nfs4_put_bitmap(x, &f->mask);
	xdr_put_span(x, f->values);
}

void nfs4_get_stateid(struct xdr_in *x, struct nfs4_stateid *s)
{
	s->seqid = xdr_get_u32(x);
	xdr_get_fixed(x, s->other, sizeof(s->other));
}

void nfs4_put_stateid(struct xdr_out *x, const struct nfs4_stateid *s)
{
	xdr_put_u32(x, s->seqid);
	xdr_put_fixed(x, s->other, sizeof(s->other));
}

void nfs4_get_session(struct xdr_in *x, struct nfs4_session_id *s)
{
	xdr_get_fixed(x, s->data, sizeof(s->data));
}

void nfs4_put_session(struct xdr_out *x, const struct nfs4_session_id *s)
{
	xdr_put_fixed(x, s->data, sizeof(s->data));
}

void nfs4_get_change(struct xdr_in *x, struct nfs4_change *c)
{
	c->atomic = xdr_get_bool(x);
	c->before = xdr_get_u64(x);
	c->after = xdr_get_u64(x);
}

void nfs4_put_change(struct xdr_out *x, const struct nfs4_change *c)
{
	xdr_put_bool(x, c->atomic);
	xdr_put_u64(x, c->before);
	xdr_put_u64(x, c->after);
}

void nfs4_get_owner(struct xdr_in *x, struct nfs4_owner *o)
{
	o->client = xdr_get_u64(x);
	o->owner = xdr_get_span(x, NFS4_OPAQUE_BYTES_MAX);
}

void nfs4_put_owner(struct xdr_out *x, const struct nfs4_owner *o)
{
	xdr_put_u64(x, o->client);
	xdr_put_span(x, o->owner);
}

/* --- lists that stay encoded --- */

static struct span get_items(struct xdr_in *x, uint32_t each)
{
	uint32_t n = xdr_get_u32(x);
	const uint8_t *first = x->p;

	if (n > x->left / each)
		x->bad = true;
	(void)xdr_take(x, (size_t)n * each);
	return xdr_since(x, first, 0);
}

static void put_items(struct xdr_out *x, struct span s, uint32_t each)
{
	CHECK(s.len % each == 0);
	xdr_put_u32(x, s.len / each);
	xdr_put_encoded(x, s);
}

void nfs4_get_stateids(struct xdr_in *x, struct span *s)
{
	*s = get_items(x, 16);
}

void nfs4_put_stateids(struct xdr_out *x, const struct span *s)
{
	put_items(x, *s, 16);
}

void nfs4_get_words(struct xdr_in *x, struct span *s)
{
	*s = get_items(x, 4);
}

void nfs4_put_words(struct xdr_out *x, const struct span *s)
{
	put_items(x, *s, 4);
}

/* With the number before them, as each has another length. */
void nfs4_get_sec(struct xdr_in *x, struct span *s)
{
	const uint8_t *first = x->p;

	for (uint32_t n = xdr_get_u32(x); n > 0 && !x->bad; n--) {
		uint32_t flavor = xdr_get_u32(x);

		if (flavor == RPC_AUTH_SYS) {
			(void)xdr_get_u32(x);
			(void)xdr_get_span(x, RPC_MACHINE_BYTES_MAX);
			(void)xdr_take(x, 8);
			(void)get_items(x, 4);
		} else if (flavor != RPC_AUTH_NONE) { /* RPCSEC_GSS */
			(void)xdr_get_u32(x);
			(void)xdr_get_span(x, UINT32_MAX);
			(void)xdr_get_span(x, UINT32_MAX);
		}
	}
	*s = xdr_since(x, first, 0);
}

void nfs4_put_sec(struct xdr_out *x, const struct span *s)
{
	if (s->len > 0)
		xdr_put_encoded(x, *s);
	else
		xdr_put_u32(x, 0);
}

/* --- OPEN and CREATE --- */

void nfs4_get_how4(struct xdr_in *x, struct nfs4_how *h)
{
	*h = (struct nfs4_how){0};
	if (!xdr_get_bool(x))
		return;
	h->mode = NFS4_CREATE_UNCHECKED + xdr_get_upto(x, 3);
	if (h->mode >= NFS4_CREATE_EXCLUSIVE)
		h->verifier = xdr_get_u64(x);
	if (h->mode != NFS4_CREATE_EXCLUSIVE)
		nfs4_get_fattr(x, &h->attr);
}

void nfs4_put_how4(struct xdr_out *x, const struct nfs4_how *h)
{
	xdr_put_bool(x, h->mode != NFS4_CREATE_NO);
	if (h->mode == NFS4_CREATE_NO)
		return;
	xdr_put_u32(x, h->mode - NFS4_CREATE_UNCHECKED);
	if (h->mode >= NFS4_CREATE_EXCLUSIVE)
		xdr_put_u64(x, h->verifier);
	if (h->mode != NFS4_CREATE_EXCLUSIVE)
		nfs4_put_fattr(x, &h->attr);
}

static bool claim_has_stateid(enum nfs4_claim_type t)
{
	return t == NFS4_CLAIM_DELEGATE_CUR || t == NFS4_CLAIM_DELEG_CUR_FH;
}

static bool claim_has_name(enum nfs4_claim_type t)
{
	return t == NFS4_CLAIM_NULL || t == NFS4_CLAIM_DELEGATE_CUR || t == NFS4_CLAIM_DELEGATE_PREV;
}

void nfs4_get_claim(struct xdr_in *x, struct nfs4_claim *c)
{
	*c = (struct nfs4_claim){.type = xdr_get_upto(x, NFS4_CLAIM_DELEG_PREV_FH)};
	if (c->type == NFS4_CLAIM_PREVIOUS)
		c->delegation = xdr_get_u32(x);
	if (claim_has_stateid(c->type))
		nfs4_get_stateid(x, &c->stateid);
	if (claim_has_name(c->type))
		nfs3_get_name(x, &c->name);
}

void nfs4_put_claim(struct xdr_out *x, const struct nfs4_claim *c)
{
	xdr_put_u32(x, c->type);
	if (c->type == NFS4_CLAIM_PREVIOUS)
		xdr_put_u32(x, c->delegation);
	if (claim_has_stateid(c->type))
		nfs4_put_stateid(x, &c->stateid);
	if (claim_has_name(c->type))
		nfs3_put_name(x, &c->name);
}

void nfs4_get_no_delegation(struct xdr_in *x, uint32_t *none)
{
	*none = xdr_get_upto(x, 0);
}

void nfs4_put_no_delegation(struct xdr_out *x, const uint32_t *none)
{
	(void)none;
	xdr_put_u32(x, 0);
}

static bool node_is_device(uint32_t type)
{
	return type == NFS3_BLK || type == NFS3_CHR;
}

void nfs4_get_node4(struct xdr_in *x, struct nfs4_node *n)
{
	*n = (struct nfs4_node){.type = xdr_get_u32(x)};
	if (n->type == NFS3_LNK)
		nfs3_get_name(x, &n->target);
	if (node_is_device(n->type)) {
		n->major = xdr_get_u32(x);
		n->minor = xdr_get_u32(x);
	}
}

void nfs4_put_node4(struct xdr_out *x, const struct nfs4_node *n)
{
	xdr_put_u32(x, n->type);
	if (n->type == NFS3_LNK)
		nfs3_put_name(x, &n->target);
	if (node_is_device(n->type)) {
		xdr_put_u32(x, n->major);
		xdr_put_u32(x, n->minor);
	}
}

/* --- locks --- */

void nfs4_get_locker(struct xdr_in *x, struct nfs4_locker *l)
{
	*l = (struct nfs4_locker){.first = xdr_get_bool(x)};
	if (l->first)
		l->open_seqid = xdr_get_u32(x);
	nfs4_get_stateid(x, &l->stateid);
	l->lock_seqid = xdr_get_u32(x);
	if (l->first)
		nfs4_get_owner(x, &l->owner);
}

void nfs4_put_locker(struct xdr_out *x, const struct nfs4_locker *l)
{
	xdr_put_bool(x, l->first);
	if (l->first)
		xdr_put_u32(x, l->open_seqid);
	nfs4_put_stateid(x, &l->stateid);
	xdr_put_u32(x, l->lock_seqid);
	if (l->first)
		nfs4_put_owner(x, &l->owner);
}

void nfs4_get_denied(struct xdr_in *x, struct nfs4_denied *d)
{
	d->offset = xdr_get_u64(x);
	d->length = xdr_get_u64(x);
	d->type = xdr_get_u32(x);
	nfs4_get_owner(x, &d->owner);
}

void nfs4_put_denied(struct xdr_out *x, const struct nfs4_denied *d)
{
	xdr_put_u64(x, d->offset);
	xdr_put_u64(x, d->length);
	xdr_put_u32(x, d->type);
	nfs4_put_owner(x, &d->owner);
}
