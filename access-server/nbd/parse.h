/* What a client sends, as values. Pure, and without state.
 *
 * Each function looks at the beginning of `in`. It returns how many bytes that message has, 0 if more are
 * needed, or -EBADMSG with a reason in *why: the stream cannot be followed any further. */
#pragma once

#include "common/wire/external/nbd_protocol.h"

struct nbd_option {
	uint32_t code;
	bool invalid;     /* its payload does not fit its code; the fields below are void then */
	struct span name; /* of an export, without a NUL; these spans lie in `in` */
	bool allocation;  /* the two META_CONTEXT: the queries match NBD_ALLOCATION */
	uint64_t ino;     /* SOCKET, ANNOUNCE */
	struct span host; /* ANNOUNCE */
};

/* The data of a write follows, and is not a part of it. */
struct nbd_request {
	uint16_t flags, command;
	uint64_t cookie, off;
	uint32_t len;
};

int nbd_parse_flags(struct span in, uint32_t *flags, const char **why);
int nbd_parse_option(struct span in, struct nbd_option *out, const char **why);
int nbd_parse_request(struct span in, struct nbd_request *out, const char **why);

/* 0, or the error with which an export of this size answers at once. */
enum nbd_error nbd_check_request(const struct nbd_request *r, uint64_t size, bool read_only);
