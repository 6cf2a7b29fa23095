/* The trust and the certificates. The CA signs only what is recorded here.
 *
 *   Z      u64 version, u8 mode, the CA's certificate
 *   z id   u8 kind, u8 renew, u32 generation, u32 floor, u64 issued, u16 project, the public key, the
 *          machine's name
 *
 *   none --ENROL--> pending --CONFIRM--> in use --REVOKE--> revoked --ISSUE--> in use
 *                      ^-------ENROL-------+
 *
 * An id's floor never falls while the CA stays the same. */
#include "hint-server/catalog/certs.h"
#include "hint-server/catalog/records/db.h"

#define TLS_HEAD_BYTES 9
#define CERT_HEAD_BYTES (20 + TLS_KEY_BYTES)
#define GENERATION_MAX 0x7fffffffu

static const struct key tls_key = {.bytes = {'Z'}, .len = 1};

/* --- records --- */

void catalog_tls(struct catalog *c, struct catalog_tls *out)
{
	struct kv_span v;

	out->version = 0;
	out->mode = TLS_OFF;
	out->ca.len = 0;
	if (!db_get(c, &tls_key, &v))
		return;
	struct cursor cur = {v.p, v.len, false};

	out->version = cursor_u64(&cur);
	out->mode = (enum tls_mode)cursor_u8(&cur);
	if (cur.bad || out->mode > TLS_DEMANDED ||
	    !tls_cert_set(&out->ca, (struct span){cur.p, (uint32_t)cur.left}))
		db_corrupt(c);
}

static void tls_store(struct catalog *c, const struct catalog_tls *t)
{
	uint8_t bytes[TLS_HEAD_BYTES + TLS_CERT_BYTES_MAX];

	put_u64le(bytes, t->version);
	bytes[8] = (uint8_t)t->mode;
	memcpy(bytes + TLS_HEAD_BYTES, t->ca.der, t->ca.len);
	db_put(c, &tls_key, bytes, TLS_HEAD_BYTES + t->ca.len);
}

bool catalog_cert(struct catalog *c, server_id_t id, struct catalog_cert *out)
{
	const struct key k = key1('z', id);
	struct kv_span v;

	*out = (struct catalog_cert){0};
	if (!db_get(c, &k, &v))
		return false;
	if (v.len < CERT_HEAD_BYTES) {
		db_corrupt(c);
		return false;
	}
	struct cursor cur = {v.p, v.len, false};

	out->id = id;
	out->kind = (enum server_kind)cursor_u8(&cur);
	out->renew = cursor_u8(&cur);
	out->generation = cursor_u32(&cur);
	out->floor = cursor_u32(&cur);
	out->issued = cursor_u64(&cur);
	out->project = cursor_u16(&cur);
	memcpy(out->key, cursor_take(&cur, TLS_KEY_BYTES), TLS_KEY_BYTES);
	tls_machine_set(out->machine, (struct span){cur.p, (uint32_t)cur.left});
	return true;
}

static void cert_store(struct catalog *c, const struct catalog_cert *cert)
{
	const struct key k = key1('z', cert->id);
	const size_t len = strlen(cert->machine);
	uint8_t bytes[CERT_HEAD_BYTES + TLS_MACHINE_BYTES];

	bytes[0] = (uint8_t)cert->kind;
	bytes[1] = cert->renew;
	put_u32le(bytes + 2, cert->generation);
	put_u32le(bytes + 6, cert->floor);
	put_u64le(bytes + 10, cert->issued);
	put_u16le(bytes + 18, cert->project);
	memcpy(bytes + 20, cert->key, TLS_KEY_BYTES);
	memcpy(bytes + CERT_HEAD_BYTES, cert->machine, len);
	db_put(c, &k, bytes, CERT_HEAD_BYTES + len);
}

bool catalog_cert_next(struct catalog *c, server_id_t after, struct catalog_cert *out)
{
	uint64_t id;

	return db_next(c, 'z', after, &id) && catalog_cert(c, (server_id_t)id, out);
}

void catalog_trust(struct catalog *c, struct trust *out)
{
	struct catalog_cert cert = {0};
	struct catalog_tls t;

	catalog_tls(c, &t);
	out->version = t.version;
	out->mode = t.mode;
	out->ca = t.ca;
	out->floors = 0;
	while (out->floors < TRUST_IDS_MAX && catalog_cert_next(c, cert.id, &cert))
		if (cert.floor > 1)
			out->floor[out->floors++] = (struct trust_floor){cert.id, cert.floor};
}

/* --- changes --- */

static void forget_certs(struct catalog *c)
{
	uint64_t id = 0;

	while (db_next(c, 'z', id, &id)) {
		const struct key k = key1('z', id);

		db_del(c, &k);
	}
}

/* The CA changes only by way of TLS_OFF. */
enum status op_trust(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const struct msg_op_trust *op = &m->op_trust;
	struct catalog_tls was, t = {.version = op->version, .mode = (enum tls_mode)op->mode};

	if (op->mode > TLS_DEMANDED || !tls_cert_set(&t.ca, op->ca) || (t.mode == TLS_OFF) != (t.ca.len == 0))
		return STATUS_INVALID;
	catalog_tls(c, &was);
	if (t.mode == was.mode && tls_cert_eq(&t.ca, &was.ca))
		return STATUS_EXISTS;
	if (t.version <= was.version ||
	    (t.mode != TLS_OFF && was.mode != TLS_OFF && !tls_cert_eq(&t.ca, &was.ca)))
		return STATUS_MOVED;
	if (t.mode == TLS_OFF)
		forget_certs(c);
	tls_store(c, &t);
	return STATUS_OK;
}

static bool is_full(struct catalog *c)
{
	unsigned n = 0;

	for (uint64_t id = 0; db_next(c, 'z', id, &id);)
		n++;
	return n >= TRUST_IDS_MAX;
}

static enum status next_generation(struct catalog_cert *cert, const struct msg_op_cert *op)
{
	if (op->key.len != TLS_KEY_BYTES || op->generation > GENERATION_MAX)
		return STATUS_INVALID;
	if (op->what == CERT_ENROL && cert_is_revoked(cert))
		return STATUS_NOT_PERMITTED;
	if (op->what == CERT_ISSUE && op->generation == cert->generation && !cert_is_revoked(cert) &&
	    memcmp(cert->key, op->key.p, TLS_KEY_BYTES) == 0)
		return STATUS_EXISTS; /* the command has asked again before its first entry was applied */
	if (op->generation <= cert->generation)
		return STATUS_MOVED;
	if (op->what == CERT_ISSUE || cert->generation == 0) /* nobody leaves a project by renewing */
		cert->project = op->project;
	cert->kind = (enum server_kind)op->kind;
	cert->generation = op->generation;
	cert->issued = op->issued;
	memcpy(cert->key, op->key.p, TLS_KEY_BYTES);
	tls_machine_set(cert->machine, op->machine);
	return STATUS_OK;
}

static enum status change(struct catalog_cert *cert, const struct msg_op_cert *op)
{
	enum status status = STATUS_OK;

	if (op->what == CERT_ENROL || op->what == CERT_ISSUE)
		status = next_generation(cert, op);
	if (status != STATUS_OK || op->what == CERT_ENROL)
		return status;
	if (op->what == CERT_REVOKE) {
		if (cert->generation == 0) { /* it may have a first one that nobody has seen yet */
			cert->kind = (enum server_kind)op->kind;
			cert->generation = 1;
		}
		cert->floor = cert->generation + 1;
		cert->renew = false;
		return STATUS_OK;
	}
	if (cert->generation == 0 || cert_is_revoked(cert))
		return STATUS_MOVED;
	if (op->what == CERT_RENEW) {
		cert->renew = true;
		return STATUS_OK;
	}
	if (op->generation != cert->generation || (op->what == CERT_CONFIRM && !cert_is_pending(cert)))
		return STATUS_MOVED;
	cert->floor = cert->generation;
	cert->renew = false;
	return STATUS_OK;
}

enum status op_cert(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const struct msg_op_cert *op = &m->op_cert;
	struct catalog_cert cert;
	struct catalog_tls t;
	enum status status;
	uint32_t floor;

	catalog_tls(c, &t);
	if (t.mode == TLS_OFF || op->server == 0 || op->what < CERT_ENROL || op->what > CERT_REVOKE ||
	    op->kind < SERVER_CORE || op->kind > SERVER_ADMIN)
		return STATUS_INVALID;
	if (!catalog_cert(c, op->server, &cert) && is_full(c))
		return STATUS_RANGE;
	cert.id = op->server;
	floor = cert.floor;
	status = change(&cert, op);
	if (status != STATUS_OK)
		return status;
	cert_store(c, &cert);
	if (cert.floor > MAX(floor, 1u)) {
		t.version++;
		tls_store(c, &t);
	}
	return STATUS_OK;
}
