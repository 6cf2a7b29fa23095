#include "hint-server/catalog/names/acl.h"

#include "common/base/bytes.h"

#define HEAD_BYTES 4
#define ENTRY_BYTES 8
#define VERSION 2

enum tag { OWNER = 1, USER = 2, GROUP = 4, NAMED_GROUP = 8, MASK = 16, OTHERS = 32 };

static unsigned tag_at(const uint8_t *acl, uint32_t at)
{
	return get_u16le(acl + at);
}

/* Entries are in order, and only named ones occur more than once. Tags grow in that order, so one comparison
 * is enough. */
static bool follows(unsigned tag, unsigned last)
{
	return tag > last || (tag == last && (tag == USER || tag == NAMED_GROUP));
}

bool acl_valid(struct span acl)
{
	unsigned seen = 0, last = 0;

	if (acl.len <= HEAD_BYTES || acl.len > ACL_BYTES_MAX || (acl.len - HEAD_BYTES) % ENTRY_BYTES != 0 ||
	    get_u32le(acl.p) != VERSION)
		return false;
	for (uint32_t at = HEAD_BYTES; at < acl.len; at += ENTRY_BYTES) {
		unsigned tag = tag_at(acl.p, at);

		if (tag == 0 || tag > OTHERS || (tag & (tag - 1)) != 0 || !follows(tag, last) ||
		    get_u16le(acl.p + at + 2) > 7)
			return false;
		seen |= tag;
		last = tag;
	}
	if (seen & (USER | NAMED_GROUP) && !(seen & MASK))
		return false;
	return (seen & (OWNER | GROUP | OTHERS)) == (OWNER | GROUP | OTHERS);
}

bool acl_is_mode(struct span acl)
{
	return acl.len == HEAD_BYTES + 3 * ENTRY_BYTES;
}

/* By how many bits the entry's rights are shifted in a mode; -1: the mode does not have them. */
static int shift_of(unsigned tag, bool masked)
{
	if (tag == OWNER)
		return 6;
	if (tag == (masked ? MASK : GROUP))
		return 3;
	return tag == OTHERS ? 0 : -1;
}

/* The mask comes right before the others, which are last. */
static bool has_mask(const uint8_t *acl, uint32_t len)
{
	return tag_at(acl, len - 2 * ENTRY_BYTES) == MASK;
}

uint32_t acl_mode(struct span acl)
{
	bool masked = has_mask(acl.p, acl.len);
	uint32_t mode = 0;

	for (uint32_t at = HEAD_BYTES; at < acl.len; at += ENTRY_BYTES) {
		int shift = shift_of(tag_at(acl.p, at), masked);

		if (shift >= 0)
			mode |= (uint32_t)get_u16le(acl.p + at + 2) << shift;
	}
	return mode;
}

void acl_set_mode(uint8_t *acl, uint32_t len, uint32_t mode)
{
	bool masked = has_mask(acl, len);

	for (uint32_t at = HEAD_BYTES; at < len; at += ENTRY_BYTES) {
		int shift = shift_of(tag_at(acl, at), masked);

		if (shift >= 0)
			put_u16le(acl + at + 2, (uint16_t)(mode >> shift & 7));
	}
}
