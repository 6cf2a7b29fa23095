/* The NBD server of an access server on this machine. What fails has said why. */
#pragma once

#include "cli/base/ctl.h"
#include "common/wire/external/nbd_protocol.h"

/* An export, and where to ask for it. */
struct nbd_image {
	char *export;
	char *directory; /* of the sockets */
	uint64_t ino;    /* as the mount has it; 0: it was not named on a mount */
};

/* `given` is a path on a mount, a path in the datastore, or a URI that nbd_image_uri() has made. Such a URI has
 * its own format and mode. nbd_image_free() follows after a success. */
bool nbd_image_find(const struct ctl *c, const char *given, const char *format, bool read_only,
                    struct nbd_image *out);
void nbd_image_free(struct nbd_image *image);
char *nbd_image_uri(const struct nbd_image *image, const char *socket); /* mem_free() it */

/* Sends NBD_OPT_SOCKET or NBD_OPT_ANNOUNCE. Returns the answer with a NUL behind it, or NULL. mem_free() it. */
char *nbd_image_ask(const struct ctl *c, const struct nbd_image *image, uint32_t option, const char *host);

/* MAJOR * 1000 + MINOR of the first installed one of these programs, by its --version; 0: there is none. */
unsigned nbd_client_version(const char *const *programs);
