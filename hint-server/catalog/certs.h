/* What the catalog knows of TLS: the trust, and the newest certificate of each id. It has no secret. */
#pragma once

#include "common/base/project.h"
#include "common/tls/trust.h"

struct catalog;

struct catalog_cert {
	server_id_t id;
	enum server_kind kind;
	project_t project;     /* of a member; 0: it sees all */
	uint32_t generation;   /* the newest; it is in use once `floor` has reached it */
	uint32_t floor;        /* lower generations are revoked */
	bool renew;            /* the server is to enrol with a new key */
	uint64_t issued;       /* seconds since 1970, by the leader's clock: for people */
	uint8_t key[TLS_KEY_BYTES];
	char machine[TLS_MACHINE_BYTES];
};

static inline bool cert_is_revoked(const struct catalog_cert *c)
{
	return c->floor > c->generation;
}

static inline bool cert_is_pending(const struct catalog_cert *c)
{
	return c->floor < c->generation;
}

struct catalog_tls {
	uint64_t version; /* of the trust */
	enum tls_mode mode;
	struct tls_cert ca;
};

void catalog_tls(struct catalog *c, struct catalog_tls *out);
void catalog_trust(struct catalog *c, struct trust *out); /* the same with the revocations; reads every id */
bool catalog_cert(struct catalog *c, server_id_t id, struct catalog_cert *out); /* false: *out is zero */
bool catalog_cert_next(struct catalog *c, server_id_t after, struct catalog_cert *out);
