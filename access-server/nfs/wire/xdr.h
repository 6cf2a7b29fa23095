/* XDR (RFC 4506): big-endian words, everything padded to four bytes. Pure.
 *
 * Both directions keep their first error, so coding is straight-line code with one check at the end, and
 * never touch a byte outside of what they were given.
 *
 * Bulk data is not copied. Where a message has it, its bytes are cut out: the rest is the *head*, and the data
 * lies elsewhere, in a buffer of its own. The encoder notes where the pieces belong, for who sends; the decoder
 * is told by who received (record.h), and gives the data back as if it had been in place. */
#pragma once

#include "common/base/types.h"

#define XDR_PIECES_MAX 4
/* Shorter data is copied into the head. */
#define XDR_PIECE_BYTES_MIN 512

struct xdr_piece {
	uint32_t at;       /* how many bytes of the head come before it */
	struct span data;  /* has to stay in place until the message is sent */
};

struct xdr_out {
	uint8_t *p;
	size_t cap, len;
	bool bad;          /* there was not enough room, and nothing was written since */
	struct xdr_piece pieces[XDR_PIECES_MAX];
	unsigned pieces_n;
	size_t pieces_bytes;
};

struct xdr_in {
	const uint8_t *p;
	size_t left;       /* how many bytes follow at p, up to the end or the bulk data */
	bool bad;          /* something was missing or wrong; all later values are 0 */
	struct span bulk;  /* len 0: there is none, or it was taken */
	size_t behind;     /* how many bytes of the head follow it */
};

/* --- encoding --- */

static inline struct xdr_out xdr_out(uint8_t *p, size_t cap)
{
	return (struct xdr_out){.p = p, .cap = cap};
}

/* Returns room for n bytes, or NULL. */
static inline uint8_t *xdr_room(struct xdr_out *x, size_t n)
{
	uint8_t *p = x->p + x->len;

	if (x->bad || x->cap - x->len < n) {
		x->bad = true;
		return NULL;
	}
	x->len += n;
	return p;
}

static inline void xdr_put_u32(struct xdr_out *x, uint32_t v)
{
	uint8_t *p = xdr_room(x, 4);

	v = htobe32(v);
	if (p)
		memcpy(p, &v, 4);
}

static inline void xdr_put_u64(struct xdr_out *x, uint64_t v)
{
	uint8_t *p = xdr_room(x, 8);

	v = htobe64(v);
	if (p)
		memcpy(p, &v, 8);
}

static inline void xdr_put_bool(struct xdr_out *x, bool v)
{
	xdr_put_u32(x, v);
}

void xdr_put_fixed(struct xdr_out *x, const void *p, size_t len); /* without a length */
void xdr_put_span(struct xdr_out *x, struct span s);              /* opaque<> or string<>, with its length */
void xdr_put_text(struct xdr_out *x, const char *s);
/* Like xdr_put_span(), but long data is not copied. */
void xdr_put_data(struct xdr_out *x, struct span s);
/* Appends bytes that are encoded already, a multiple of four. Many bytes are not copied. */
void xdr_put_encoded(struct xdr_out *x, struct span s);
/* Appends a message that was encoded by itself, with its pieces. */
void xdr_put_message(struct xdr_out *x, const struct xdr_out *m);
/* The length of the whole message, with the data that is not copied. */
static inline size_t xdr_out_bytes(const struct xdr_out *x)
{
	return x->len + x->pieces_bytes;
}
/* Copies the message to `to`, which needs xdr_out_bytes() of room. */
void xdr_out_copy(const struct xdr_out *x, uint8_t *to);

/* --- decoding --- */

/* What was decoded since `first`, without the last `but` bytes. Empty after an error. */
struct span xdr_since(const struct xdr_in *x, const uint8_t *first, size_t but);

static inline struct xdr_in xdr_in(const void *p, size_t len)
{
	return (struct xdr_in){.p = p, .left = len};
}

static inline const uint8_t *xdr_take(struct xdr_in *x, size_t n)
{
	const uint8_t *p = x->p;

	if (x->bad || x->left < n) {
		x->bad = true;
		return NULL;
	}
	x->p += n;
	x->left -= n;
	return p;
}

static inline uint32_t xdr_get_u32(struct xdr_in *x)
{
	const uint8_t *p = xdr_take(x, 4);
	uint32_t v = 0;

	if (p)
		memcpy(&v, p, 4);
	return be32toh(v);
}

static inline uint64_t xdr_get_u64(struct xdr_in *x)
{
	const uint8_t *p = xdr_take(x, 8);
	uint64_t v = 0;

	if (p)
		memcpy(&v, p, 8);
	return be64toh(v);
}

/* Takes a number from 0 to `max`, such as a bool or an enumeration. */
static inline uint32_t xdr_get_upto(struct xdr_in *x, uint32_t max)
{
	uint32_t v = xdr_get_u32(x);

	if (v <= max)
		return v;
	x->bad = true;
	return 0;
}

static inline bool xdr_get_bool(struct xdr_in *x)
{
	return xdr_get_upto(x, 1) == 1;
}

void xdr_get_fixed(struct xdr_in *x, void *to, size_t len); /* zeros after an error */
/* Points into the message. At most `max` bytes. */
struct span xdr_get_span(struct xdr_in *x, uint32_t max);
struct span xdr_get_data(struct xdr_in *x); /* of any length; the bulk data if that comes next */

/* True if there was no error and nothing is left. */
static inline bool xdr_in_done(const struct xdr_in *x)
{
	return !x->bad && x->left == 0 && x->behind == 0 && x->bulk.len == 0;
}
