/* Tokens on the leader: distcloud invite makes one, and distcloud join shows it.
 *
 * No wall clock decides. The leader counts a token's time, and records each minute what is left. The next one
 * goes on from there, so each change of leader adds a minute at most, and the time without one. */
#include "hint-server/catalog/tokens.h"

#include "common/base/mem.h"
#include "common/server/admin.h"
#include "hint-server/admin/private.h"
#include "hint-server/catalog/certs.h"

#define RECORD_EVERY (60 * NSEC_SEC)
#define VALID_MS_MAX (7 * 24 * 3600 * 1000)
#define ANOTHER "distcloud invite prints a new one on any machine of the cluster"

/* --- time --- */

static nsec_t counted(const struct hint *h, const struct catalog_token *t)
{
	return hint_now(h) - (t->term == h->leader->term ? t->at : h->leader->since);
}

static struct msg word(const struct hint *h, enum token_word what, const uint8_t *hash, nsec_t left)
{
	struct msg op = {.type = MSG_TYPE_op_token};

	op.op_token = (struct msg_op_token){
		.slot = 0xffff,
		.what = (uint8_t)what,
		.hash = {hash, TOKEN_HASH_BYTES},
		.term = h->leader->term,
		.at = (uint64_t)hint_now(h),
		.left = (uint64_t)MAX(left, 0),
	};
	return op;
}

static void age(struct hint *h, const struct catalog_token *t)
{
	const struct msg op = word(h, TOKEN_AGE, t->hash, t->left - counted(h, t));

	certs_propose(h, &op);
}

void hint_age_tokens(struct hint *h)
{
	struct catalog_token t;

	for (uint64_t cursor = 0; certs_leads(h) && catalog_token_next(h->catalog, &cursor, &t);)
		if (token_is_open(&t) && counted(h, &t) >= MIN(t.left, RECORD_EVERY))
			age(h, &t);
}

/* --- inviting --- */

/* The voters that are heard, then the others that are. */
static json_t *where_to_ask(const struct hint *h)
{
	json_t *list = json_array();

	for (unsigned pass = 0; pass < 2; pass++)
		FOR_EACH_VOTER(h, v)
			if (v->vote == (pass == 0) && hint_is_there(h, v))
				(void)json_array_append_new(list, admin_text(v->addr));
	return list;
}

json_t *join_run_invite(void *ctx, const json_t *args, enum status *status)
{
	struct hint *h = ctx;
	const json_int_t valid_ms = json_integer_value(json_object_get(args, "valid_ms"));
	const char *name = json_string_value(json_object_get(args, "project"));
	struct catalog_project project = {0};
	uint8_t hash[TOKEN_HASH_BYTES];
	struct catalog_tls tls;
	struct msg op;
	json_t *o;

	if (!certs_leads(h))
		return admin_refuse(status, STATUS_NOT_LEADER, "this hint server does not lead");
	catalog_tls(h->catalog, &tls);
	if (tls.mode != TLS_DEMANDED)
		return admin_refuse(status, STATUS_NOT_PERMITTED, "machines join only a cluster that demands "
		                    "TLS: run distcloud cert offer, then distcloud cert demand");
	if (admin_get_hex(args, "hash", hash, sizeof(hash)).len != sizeof(hash) || valid_ms < 1 ||
	    valid_ms > VALID_MS_MAX)
		return admin_refuse(status, STATUS_INVALID, "a token is valid for a week at most");
	if (catalog_open_tokens(h->catalog) >= TOKENS_MAX)
		return admin_refuse(status, STATUS_RANGE, "too many tokens are unused: use them, or wait until "
		                    "they expire");
	if (name && (!project_called(h, name, &project) || project.removing))
		return admin_refuse(status, STATUS_NOT_FOUND, NO_SUCH_PROJECT);
	op = word(h, TOKEN_MAKE, hash, valid_ms * NSEC_MSEC);
	op.op_token.project = project.number;
	order_propose(h, &op);
	o = json_pack("{s:o}", "hints", where_to_ask(h));
	admin_put_bool(o, "restoring", catalog_restored(h->catalog).open);
	admin_put_hex(o, "ca", tls.ca.der, tls.ca.len);
	return o;
}

/* --- joining --- */

static json_t *refuse(const char *why)
{
	return json_pack("{s:s}", "error", why);
}

static json_t *describe(struct hint *h, const struct catalog_token *t)
{
	const struct map *map = catalog_map(h->catalog);
	json_t *hints = json_array(), *machines = json_object(), *o;
	struct catalog_project project;

	for (unsigned i = 0; i < map->servers; i++)
		(void)json_object_set_new(machines, map->server[i].machine, json_true());
	FOR_EACH_VOTER(h, v)
		(void)json_array_append_new(
			hints, json_pack("{s:I, s:o, s:b, s:i, s:b}", "id", (json_int_t)v->id, "addr",
			                 admin_text(v->addr), "vote", v->vote, "site",
			                 (int)hint_voter_site(h, v), "heard", hint_is_there(h, v)));
	o = json_pack("{s:I, s:I, s:o, s:o, s:o}", "admin", (json_int_t)t->admin, "number",
	              (json_int_t)t->number, "sites", hint_sites_json(map), "hints", hints,
	              "machines", machines);
	if (catalog_project(h->catalog, t->project, &project)) {
		admin_put(o, "project", project.number);
		admin_put_text(o, "project_name", project.name);
		admin_put(o, "access", t->number * IDS_OF_MACHINE + ACCESS_DIGIT);
	}
	return o;
}

static json_t *answer_used(struct hint *h, const struct catalog_token *t, const struct join_request *r)
{
	struct catalog_cert cert;
	char *why;
	json_t *o;

	if (catalog_cert(h->catalog, t->admin, &cert) && !cert_is_revoked(&cert) &&
	    memcmp(cert.key, r->key, TLS_KEY_BYTES) == 0)
		return describe(h, t);
	why = mem_printf("this token was used already, by machine %s, and each is good once: " ANOTHER,
	                 cert.machine);
	o = refuse(why);
	mem_free(why);
	return o;
}

json_t *hint_join(struct hint *h, const struct join_request *r)
{
	const struct hint_voter *leader = h->started ? voters_find(h, voter_leader(h->voter)) : NULL;
	struct catalog_token t;
	struct msg op;

	if (!certs_leads(h))
		return leader ? json_pack("{s:o}", "ask", admin_text(leader->addr)) : json_object();
	if (!catalog_token(h->catalog, r->hash, &t))
		return refuse("the cluster does not know this token: " ANOTHER);
	if (!catalog_project_lives(h->catalog, t.project))
		return refuse("this token is for a project that was removed");
	if (t.admin)
		return answer_used(h, &t, r);
	if (!token_is_open(&t))
		return refuse("this token has expired: " ANOTHER);
	if (counted(h, &t) >= t.left) {
		age(h, &t);
		return json_object();
	}
	op = word(h, TOKEN_USE, t.hash, 0);
	op.op_token.issued = h->env->wall(h->env) / NSEC_SEC;
	op.op_token.key = (struct span){r->key, TLS_KEY_BYTES};
	op.op_token.machine = (struct span){(const uint8_t *)r->machine, (uint32_t)strlen(r->machine)};
	certs_propose(h, &op);
	return json_object();
}
