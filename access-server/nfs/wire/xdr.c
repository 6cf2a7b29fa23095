#include "access-server/nfs/wire/xdr.h"

static size_t padding(size_t len)
{
	return -len & 3;
}

static void put_padding(struct xdr_out *x, size_t len)
{
	uint8_t *p = xdr_room(x, padding(len));

	if (p)
		memset(p, 0, padding(len));
}

static void put_bytes(struct xdr_out *x, const void *from, size_t len)
{
	uint8_t *p = xdr_room(x, len);

	if (p && len > 0)
		memcpy(p, from, len);
}

static void put_piece(struct xdr_out *x, struct span s)
{
	if (s.len < XDR_PIECE_BYTES_MIN || x->pieces_n == XDR_PIECES_MAX) {
		put_bytes(x, s.p, s.len);
	} else if (!x->bad) {
		x->pieces[x->pieces_n++] = (struct xdr_piece){(uint32_t)x->len, s};
		x->pieces_bytes += s.len;
	}
}

void xdr_put_fixed(struct xdr_out *x, const void *p, size_t len)
{
	put_bytes(x, p, len);
	put_padding(x, len);
}

void xdr_put_span(struct xdr_out *x, struct span s)
{
	xdr_put_u32(x, s.len);
	xdr_put_fixed(x, s.p, s.len);
}

void xdr_put_text(struct xdr_out *x, const char *s)
{
	xdr_put_span(x, (struct span){(const uint8_t *)s, (uint32_t)strlen(s)});
}

void xdr_put_data(struct xdr_out *x, struct span s)
{
	xdr_put_u32(x, s.len);
	put_piece(x, s);
	put_padding(x, s.len);
}

void xdr_put_encoded(struct xdr_out *x, struct span s)
{
	CHECK(padding(s.len) == 0);
	put_piece(x, s);
}

void xdr_put_message(struct xdr_out *x, const struct xdr_out *m)
{
	size_t from = 0;

	if (m->bad)
		x->bad = true;
	for (unsigned i = 0; i < m->pieces_n; i++) {
		put_bytes(x, m->p + from, m->pieces[i].at - from);
		put_piece(x, m->pieces[i].data);
		from = m->pieces[i].at;
	}
	put_bytes(x, m->p + from, m->len - from);
}

void xdr_out_copy(const struct xdr_out *x, uint8_t *to)
{
	size_t from = 0;

	for (unsigned i = 0; i < x->pieces_n; i++) {
		const struct xdr_piece *piece = &x->pieces[i];

		memcpy(to, x->p + from, piece->at - from);
		to += piece->at - from;
		from = piece->at;
		memcpy(to, piece->data.p, piece->data.len);
		to += piece->data.len;
	}
	if (x->len > from)
		memcpy(to, x->p + from, x->len - from);
}

void xdr_get_fixed(struct xdr_in *x, void *to, size_t len)
{
	const uint8_t *p = xdr_take(x, len);

	(void)xdr_take(x, padding(len));
	if (p && !x->bad)
		memcpy(to, p, len);
	else
		memset(to, 0, len);
}

struct span xdr_since(const struct xdr_in *x, const uint8_t *first, size_t but)
{
	struct span s = {0};

	if (!x->bad) {
		s.p = first;
		s.len = (uint32_t)((size_t)(x->p - first) - but);
	}
	return s;
}

static struct span take_span(struct xdr_in *x, uint32_t len)
{
	const uint8_t *p = xdr_take(x, len);

	(void)xdr_take(x, padding(len));
	return xdr_since(x, p, padding(len));
}

struct span xdr_get_span(struct xdr_in *x, uint32_t max)
{
	uint32_t len = xdr_get_u32(x);

	if (len > max)
		x->bad = true;
	return take_span(x, len);
}

struct span xdr_get_data(struct xdr_in *x)
{
	uint32_t len = xdr_get_u32(x);
	struct span bulk = x->bulk;

	if (x->bad || x->left > 0 || bulk.len == 0 || bulk.len != len)
		return take_span(x, len);
	x->left = x->behind;
	x->behind = 0;
	x->bulk = (struct span){0};
	if (!xdr_take(x, padding(len)))
		bulk = (struct span){0};
	return bulk;
}
