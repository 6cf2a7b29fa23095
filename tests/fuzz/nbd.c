/* What an NBD client sends: no message reaches beyond its bytes, a part of one is never taken for more, and a
 * request that passes the check stays within the export. */
#include "access-server/nbd/parse.h"
#include "common/base/mem.h"
#include "tests/fuzz/fuzz.h"

#define SIZE ((uint64_t)1 << 33)

static void check_text(struct span text, struct span message, uint32_t max)
{
	CHECK(text.len <= max);
	CHECK(text.len == 0 || (text.p >= message.p && text.p + text.len <= message.p + message.len));
	CHECK(text.len == 0 || !memchr(text.p, 0, text.len));
}

static void check_option(const struct nbd_option *o, struct span message)
{
	char *name;

	if (o->invalid)
		return;
	check_text(o->name, message, NBD_NAME_MAX);
	check_text(o->host, message, NBD_HOST_MAX);
	name = mem_printf("%.*s", (int)o->name.len, o->name.len ? (const char *)o->name.p : "");
	CHECK(nbd_export_of(name).path >= name && nbd_export_of(name).path <= name + o->name.len);
	mem_free(name);
}

static void check_request(const struct nbd_request *r)
{
	const bool data = r->command == NBD_CMD_READ || r->command == NBD_CMD_WRITE;
	const bool looks = r->command == NBD_CMD_READ || r->command == NBD_CMD_BLOCK_STATUS;

	CHECK(r->command != NBD_CMD_WRITE || r->len <= NBD_PAYLOAD_MAX);
	if (r->command == NBD_CMD_FLUSH || nbd_check_request(r, SIZE, false) != 0)
		return;
	CHECK(r->len > 0 && r->off < SIZE && r->off + r->len <= SIZE && (!data || r->len <= NBD_PAYLOAD_MAX));
	CHECK(nbd_check_request(r, SIZE, true) == (looks ? 0 : NBD_EPERM));
}

/* From a copy of exactly these bytes, so that a sanitizer sees any read behind them. */
static int parse(unsigned phase, const uint8_t *p, size_t len, uint32_t *code)
{
	uint8_t *copy = len ? mem_dup(p, len) : NULL;
	const struct span in = {copy, (uint32_t)len};
	struct nbd_request request;
	struct nbd_option option;
	const char *why = NULL;
	const int used = phase == 0   ? nbd_parse_flags(in, code, &why)
	                 : phase == 1 ? nbd_parse_option(in, &option, &why)
	                              : nbd_parse_request(in, &request, &why);

	CHECK(used <= (int)len && (used < 0) == (why != NULL));
	if (used > 0 && phase == 1) {
		check_option(&option, (struct span){copy, (uint32_t)used});
		*code = option.code;
	} else if (used > 0 && phase == 2) {
		check_request(&request);
	}
	mem_free(copy);
	return used;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	unsigned phase = 0;
	uint32_t code = 0;
	int used;

	while ((used = parse(phase, data, size, &code)) > 0) {
		CHECK(parse(phase, data, (size_t)used, &code) == used);
		CHECK(parse(phase, data, (size_t)used - 1, &code) == 0);
		phase += phase == 0 || (phase == 1 && (code == NBD_OPT_GO || code == NBD_OPT_EXPORT_NAME));
		data += used;
		size -= (size_t)used;
	}
	return 0;
}
