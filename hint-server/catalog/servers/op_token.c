/* Tokens for distcloud join.
 *
 *   J 0      u32 the last number that a machine got
 *   J hash   under its first 8 bytes: the hash, u64 left, u64 term, u64 at, u32 admin, u32 number, u16 project
 *
 *   none --MAKE--> open --USE--> used
 *                   +---AGE----> expired */
#include "hint-server/catalog/tokens.h"

#include "common/topology/hint_list.h"
#include "common/wire/senders.h"
#include "hint-server/catalog/certs.h"
#include "hint-server/catalog/records/db.h"

#define TOKEN_BYTES (TOKEN_HASH_BYTES + 34)

/* --- records --- */

static struct key key_of(const uint8_t hash[TOKEN_HASH_BYTES])
{
	return key1('J', get_u64le(hash) >> 1 | 1);
}

static bool load(struct catalog *c, struct key k, struct catalog_token *out)
{
	const uint8_t *p;
	struct kv_span v;

	if (!db_get(c, &k, &v))
		return false;
	if (v.len != TOKEN_BYTES) {
		db_corrupt(c);
		return false;
	}
	p = (const uint8_t *)v.p + TOKEN_HASH_BYTES;
	*out = (struct catalog_token){.left = (nsec_t)get_u64le(p), .term = get_u64le(p + 8),
	                              .at = (nsec_t)get_u64le(p + 16), .admin = get_u32le(p + 24),
	                              .number = get_u32le(p + 28), .project = get_u16le(p + 32)};
	memcpy(out->hash, v.p, TOKEN_HASH_BYTES);
	return true;
}

static void store(struct catalog *c, const struct catalog_token *t)
{
	const struct key k = key_of(t->hash);
	uint8_t bytes[TOKEN_BYTES], *p = bytes + TOKEN_HASH_BYTES;

	memcpy(bytes, t->hash, TOKEN_HASH_BYTES);
	put_u64le(p, (uint64_t)t->left);
	put_u64le(p + 8, t->term);
	put_u64le(p + 16, (uint64_t)t->at);
	put_u32le(p + 24, t->admin);
	put_u32le(p + 28, t->number);
	put_u16le(p + 32, t->project);
	db_put(c, &k, bytes, sizeof(bytes));
}

bool catalog_token(struct catalog *c, const uint8_t hash[TOKEN_HASH_BYTES], struct catalog_token *out)
{
	return load(c, key_of(hash), out) && memcmp(out->hash, hash, TOKEN_HASH_BYTES) == 0;
}

bool catalog_token_next(struct catalog *c, uint64_t *cursor, struct catalog_token *out)
{
	return db_next(c, 'J', *cursor, cursor) && load(c, key1('J', *cursor), out);
}

unsigned catalog_open_tokens(struct catalog *c)
{
	struct catalog_token t;
	unsigned n = 0;

	for (uint64_t cursor = 0; catalog_token_next(c, &cursor, &t);)
		n += token_is_open(&t);
	return n;
}

/* --- making one --- */

/* If there are too many: forgets one that has expired, or else the one that was used first. */
static bool make_space(struct catalog *c)
{
	struct catalog_token t;
	uint32_t number = UINT32_MAX;
	struct key spare = {0};
	unsigned n = 0;

	for (uint64_t cursor = 0; catalog_token_next(c, &cursor, &t); n++) {
		if (token_is_open(&t) || t.number >= number)
			continue;
		number = t.number;
		spare = key_of(t.hash);
	}
	if (n >= TOKENS_MAX && spare.len)
		db_del(c, &spare);
	return n < TOKENS_MAX || spare.len;
}

static enum status make(struct catalog *c, const struct msg_op_token *op)
{
	struct catalog_token t;

	if (load(c, key_of(op->hash.p), &t))
		return memcmp(t.hash, op->hash.p, TOKEN_HASH_BYTES) == 0 ? STATUS_EXISTS : STATUS_MOVED;
	if (!make_space(c))
		return STATUS_RANGE;
	t = (struct catalog_token){.left = (nsec_t)op->left, .term = op->term, .at = (nsec_t)op->at,
	                           .project = op->project};
	memcpy(t.hash, op->hash.p, TOKEN_HASH_BYTES);
	store(c, &t);
	return STATUS_OK;
}

/* --- using one --- */

static bool is_taken(struct catalog *c, const struct hint_list *hints, uint32_t number)
{
	struct catalog_server server;
	struct catalog_cert cert;

	for (server_id_t id = number * IDS_OF_MACHINE; id < (number + 1) * IDS_OF_MACHINE; id++)
		if (catalog_server(c, id, &server) || catalog_cert(c, id, &cert) || hint_list_find(hints, id) ||
		    catalog_hint_removed(c, id))
			return true;
	return false;
}

static uint32_t give_number(struct catalog *c)
{
	const struct key k = key1('J', 0);
	struct hint_list hints;
	uint8_t bytes[4];
	struct kv_span v;
	uint32_t number = db_get(c, &k, &v) && v.len == sizeof(bytes) ? get_u32le(v.p) : 0;

	catalog_hints(c, &hints);
	while (is_taken(c, &hints, ++number))
		;
	put_u32le(bytes, number);
	db_put(c, &k, bytes, sizeof(bytes));
	return number;
}

/* A machine that was interrupted may come again with another token. */
static bool find_earlier(struct catalog *c, struct span key, project_t project, struct catalog_token *out)
{
	struct catalog_cert cert;

	for (uint64_t cursor = 0; key.len == TLS_KEY_BYTES && catalog_token_next(c, &cursor, out);)
		if (out->admin && catalog_cert(c, out->admin, &cert) && !cert_is_revoked(&cert) &&
		    cert.project == project && memcmp(cert.key, key.p, TLS_KEY_BYTES) == 0)
			return true;
	return false;
}

static enum status use(struct catalog *c, const struct msg_op_token *op, struct catalog_token *t)
{
	struct msg issue = {.type = MSG_TYPE_op_cert};
	struct catalog_cert cert;
	server_id_t last = ADMIN_ID_FIRST;
	struct catalog_token earlier;
	enum status status;

	if (!catalog_project_lives(c, t->project))
		return STATUS_NOT_FOUND;
	if (find_earlier(c, op->key, t->project, &earlier)) {
		t->admin = earlier.admin;
		t->number = earlier.number;
		store(c, t);
		return STATUS_OK;
	}
	for (; catalog_cert_next(c, last, &cert); last = cert.id)
		;
	issue.op_cert = (struct msg_op_cert){
		.server = last + 1, .what = CERT_ISSUE, .kind = SERVER_ADMIN, .generation = 1,
		.issued = op->issued, .key = op->key, .machine = op->machine, .project = t->project,
	};
	status = op_cert(c, &issue, NULL);
	if (status != STATUS_OK)
		return status;
	t->admin = last + 1;
	t->number = give_number(c);
	store(c, t);
	issue.op_cert.server = t->number * IDS_OF_MACHINE + ACCESS_DIGIT;
	issue.op_cert.kind = SERVER_ACCESS;
	return t->project ? op_cert(c, &issue, NULL) : STATUS_OK;
}

enum status op_token(struct catalog *c, const struct msg *m, struct catalog_reply *reply UNUSED)
{
	const struct msg_op_token *op = &m->op_token;
	struct catalog_token t;

	if (op->hash.len != TOKEN_HASH_BYTES || op->what < TOKEN_MAKE || op->what > TOKEN_USE ||
	    op->left > INT64_MAX / 4 || op->at > INT64_MAX / 4)
		return STATUS_INVALID;
	if (op->what == TOKEN_MAKE)
		return make(c, op);
	if (!catalog_token(c, op->hash.p, &t) || !token_is_open(&t))
		return STATUS_MOVED;
	if (op->what == TOKEN_USE)
		return use(c, op, &t);
	t.left = MIN(t.left, (nsec_t)op->left);
	t.term = op->term;
	t.at = (nsec_t)op->at;
	store(c, &t);
	return STATUS_OK;
}
