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
	struct cluster *c = leader->c;
	const unsigned verb = draw(c, 8), valid_ms = 1 + draw(c, 3000);
	const struct span key = {r->key, sizeof(r->key)};
	const struct cert_request issue = {
		.id = n->id, .kind = n->kind, .machine = r->machine, .has.machine = true, .key = key};
	const struct invite_request invite = {.valid_ms = valid_ms, .hash = {r->hash, sizeof(r->hash)}};
	struct cert_mode_request mode = {.ca = key};
	struct cert_id id = {.id = n->id};
	LOCAL_ARENA(arena);
	struct admin_call call = {.ctx = leader->hint, .arena = &arena};
	struct catalog_tls tls;

	catalog_tls(hint_catalog(leader->hint), &tls);
	mode.mode = tls.mode != TLS_OFFERED ? TLS_OFFERED : draw(c, 4) ? TLS_DEMANDED : TLS_OFF;
	if (verb < 2)
		certs_run_mode(&call, &mode, &(struct no_fields){0});
	else if (verb == 2)
		certs_run_issue(&call, &issue, &id);
	else if (verb == 3)
		certs_run_renew(&call, &id, &(struct change_reply){0});
	else if (verb == 4)
		certs_run_revoke(&call, &id, &(struct change_reply){0});
	else
		join_run_invite(&call, &invite, &(struct invite_reply){0});
}

void issuing_step(struct node *leader)
{
	struct cluster *c = leader->c;
	const struct node *n = &c->node[draw(c, c->nodes)];
	struct join_request r = {.machine = "joiner"};
	LOCAL_ARENA(arena);

	if (c->shape.seed % 2)
		return;
	memset(r.hash, 1 + (int)draw(c, KEYS), sizeof(r.hash));
	memset(r.key, 1 + (int)draw(c, KEYS), sizeof(r.key));
	issuing_report_keys(leader);
	order(leader, n, &r);
	enrol(leader, n, r.key);
	(void)hint_join(leader->hint, &arena, &r);
	hint_age_tokens(leader->hint);
	node_after(leader);
}
