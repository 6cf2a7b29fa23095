#include "access-server/nbd/parse.h"

static int malformed(const char **why, const char *text)
{
	*why = text;
	return -EBADMSG;
}

int nbd_parse_flags(struct span in, uint32_t *flags, const char **why)
{
	struct cursor c = {in.p, in.len, false};

	*flags = (uint32_t)nbd_take(&c, 4);
	if (c.bad)
		return 0;
	if ((*flags & ~(uint32_t)NBD_NO_ZEROES) != NBD_FIXED_NEWSTYLE)
		return malformed(why, "it does not begin the fixed newstyle handshake");
	return 4;
}

/* --- options --- */

static struct span take_text(struct cursor *c, uint64_t len, uint32_t max)
{
	const uint8_t *p = cursor_take(c, len);

	c->bad = c->bad || len > max || memchr(p, 0, len);
	if (c->bad)
		return (struct span){0};
	return (struct span){p, (uint32_t)len};
}

static struct span take_name(struct cursor *c)
{
	return take_text(c, nbd_take(c, 4), NBD_NAME_MAX);
}

static bool is(struct span text, const char *word)
{
	return text.len == strlen(word) && memcmp(text.p, word, text.len) == 0;
}

/* A list may ask for everything, or for a whole namespace. */
static bool take_queries(struct cursor *c, bool lists)
{
	const uint64_t queries = nbd_take(c, 4);
	bool matches = lists && queries == 0;

	for (uint64_t i = 0; i < queries && !c->bad; i++) {
		const struct span query = take_name(c);

		matches |= is(query, NBD_ALLOCATION) || (lists && is(query, "base:"));
	}
	return matches;
}

static void take_payload(struct cursor *c, struct nbd_option *o)
{
	switch (o->code) {
	case NBD_OPT_EXPORT_NAME:
		o->name = take_text(c, c->left, NBD_NAME_MAX);
		break;
	case NBD_OPT_INFO:
	case NBD_OPT_GO:
		o->name = take_name(c);
		(void)cursor_take(c, 2 * nbd_take(c, 2)); /* what it wants to know; it is told everything */
		break;
	case NBD_OPT_LIST_META_CONTEXT:
	case NBD_OPT_SET_META_CONTEXT:
		o->name = take_name(c);
		o->allocation = take_queries(c, o->code == NBD_OPT_LIST_META_CONTEXT);
		break;
	case NBD_OPT_SOCKET:
	case NBD_OPT_ANNOUNCE:
		o->name = take_name(c);
		o->ino = nbd_take(c, 8);
		o->host = take_text(c, c->left, o->code == NBD_OPT_ANNOUNCE ? NBD_HOST_MAX : 0);
		break;
	case NBD_OPT_LIST:
	case NBD_OPT_STRUCTURED_REPLY:
		break;
	default:
		(void)cursor_take(c, c->left);
	}
}

int nbd_parse_option(struct span in, struct nbd_option *out, const char **why)
{
	struct cursor c = {in.p, in.len, false};
	const uint64_t magic = nbd_take(&c, 8), code = nbd_take(&c, 4), len = nbd_take(&c, 4);

	if (c.bad)
		return 0;
	if (magic != NBD_OPTION_MAGIC)
		return malformed(why, "an option has a wrong magic number");
	if (len > NBD_OPTION_MAX)
		return malformed(why, "an option has more than 16 KiB");
	if (c.left < len)
		return 0;
	c.left = len;
	*out = (struct nbd_option){.code = (uint32_t)code};
	take_payload(&c, out);
	out->invalid = !cursor_done(&c);
	return NBD_OPTION_BYTES + (int)len;
}

/* --- requests --- */

int nbd_parse_request(struct span in, struct nbd_request *out, const char **why)
{
	struct cursor c = {in.p, in.len, false};

	if (in.len < NBD_REQUEST_BYTES)
		return 0;
	if (nbd_take(&c, 4) != NBD_REQUEST_MAGIC)
		return malformed(why, "a request has a wrong magic number");
	out->flags = (uint16_t)nbd_take(&c, 2);
	out->command = (uint16_t)nbd_take(&c, 2);
	out->cookie = nbd_take(&c, 8);
	out->off = nbd_take(&c, 8);
	out->len = (uint32_t)nbd_take(&c, 4);
	if (out->command == NBD_CMD_WRITE && out->len > NBD_PAYLOAD_MAX)
		return malformed(why, "a write has more than 32 MiB");
	return NBD_REQUEST_BYTES;
}

enum nbd_error nbd_check_request(const struct nbd_request *r, uint64_t size, bool read_only)
{
	static const struct {
		bool known, changes;
		uint16_t flags; /* beside FUA, which any may have */
	} commands[] = {
		[NBD_CMD_READ] = {true, false, 0},
		[NBD_CMD_WRITE] = {true, true, 0},
		[NBD_CMD_FLUSH] = {true, false, 0},
		[NBD_CMD_TRIM] = {true, true, 0},
		[NBD_CMD_WRITE_ZEROES] = {true, true, NBD_NO_HOLE | NBD_FAST_ZERO},
		[NBD_CMD_BLOCK_STATUS] = {true, false, NBD_REQ_ONE},
	};

	if (r->command >= ARRAY_LEN(commands) || !commands[r->command].known ||
	    r->flags & ~(commands[r->command].flags | NBD_FUA))
		return NBD_EINVAL;
	if (r->command == NBD_CMD_FLUSH)
		return 0;
	if (commands[r->command].changes && read_only)
		return NBD_EPERM;
	if (r->len == 0 || (r->command == NBD_CMD_READ && r->len > NBD_PAYLOAD_MAX))
		return NBD_EINVAL;
	if (r->off <= size && r->len <= size - r->off)
		return 0;
	return commands[r->command].changes && r->command != NBD_CMD_TRIM ? NBD_ENOSPC : NBD_EINVAL;
}
