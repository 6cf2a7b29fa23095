#include "tests/sim/operators/issuing.h"

#include "common/server/admin.h"
#include "hint-server/admin/private.h"
#include "hint-server/catalog/certs.h"
#include "hint-server/catalog/tokens.h"
#include "tests/sim/world/cluster.h"

#define KEYS 4 /* few, so that keys and tokens come again */

static unsigned draw(struct cluster *c, unsigned below)
{
	return (unsigned)random_below(&c->w.stream[STREAM_OPERATOR], below);
}

void issuing_report_keys(const struct node *leader)
{
	const struct cluster *c = leader->c;

	for (const struct node *n = c->node; n < c->node + c->nodes; n++) {
		const struct msg m = {.type = MSG_TYPE_enrol, .src = n->id, .enrol.flags = ENROL_HAS_CA_KEY};

		if (n->kind == SERVER_HINT && n->alive)
			hint_enrol(leader->hint, &m, 0);
	}
}

static void enrol(struct node *leader, const struct node *n, const uint8_t key[TLS_KEY_BYTES])
{
	const bool wants = draw(leader->c, 2);
	struct msg m = {.type = MSG_TYPE_enrol, .src = n->id};
	struct catalog_cert cert;

	(void)catalog_cert(hint_catalog(leader->hint), n->id, &cert);
	m.enrol = (struct msg_enrol){
		.kind = (uint8_t)n->kind,
		.flags = ENROL_HAS_CA_KEY | (wants ? ENROL_WANTS : ENROL_SETTLED),
		.key = {wants ? key : cert.key, TLS_KEY_BYTES},
	};
	hint_enrol(leader->hint, &m, cert.generation);
}

static void order(struct node *leader, const struct node *n, const struct join_request *r)
{
	static json_t *(*const verbs[])(void *, const json_t *, enum status *) = {
		certs_run_mode, certs_run_mode, certs_run_issue, certs_run_renew, certs_run_revoke,
		join_run_invite, join_run_invite, join_run_invite,
	};
	struct cluster *c = leader->c;
	const unsigned verb = draw(c, ARRAY_LEN(verbs)), valid_ms = 1 + draw(c, 3000);
	json_t *args = json_object();
	enum status status = STATUS_OK;
	struct catalog_tls tls;

	catalog_tls(hint_catalog(leader->hint), &tls);
	admin_put(args, "mode", tls.mode != TLS_OFFERED ? TLS_OFFERED : draw(c, 4) ? TLS_DEMANDED : TLS_OFF);
	admin_put_hex(args, "ca", r->key, sizeof(r->key));
	admin_put_hex(args, "key", r->key, sizeof(r->key));
	admin_put_hex(args, "hash", r->hash, sizeof(r->hash));
	admin_put(args, "id", n->id);
	admin_put(args, "kind", n->kind);
	admin_put(args, "valid_ms", valid_ms);
	admin_put_text(args, "machine", r->machine);
	json_decref(verbs[verb](leader->hint, args, &status));
	json_decref(args);
}

void issuing_step(struct node *leader)
{
	struct cluster *c = leader->c;
	const struct node *n = &c->node[draw(c, c->nodes)];
	struct join_request r = {.machine = "joiner"};

	if (c->shape.seed % 2)
		return;
	memset(r.hash, 1 + (int)draw(c, KEYS), sizeof(r.hash));
	memset(r.key, 1 + (int)draw(c, KEYS), sizeof(r.key));
	issuing_report_keys(leader);
	order(leader, n, &r);
	enrol(leader, n, r.key);
	json_decref(hint_join(leader->hint, &r));
	hint_age_tokens(leader->hint);
	node_after(leader);
}
