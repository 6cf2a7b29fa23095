/* The entry points: each hands its event to the rooms below. */
#include "access-server/nfs/shared.h"

#define TICK_EVERY NSEC_SEC

void nfs_call(struct nfs *n, struct nfs_call *c)
{
	if (nfs_call_is_4(c))
		compound_begin(n, c);
	else
		v3_call(n, c);
}

void nfs_left(struct nfs *n, struct nfs_call *c)
{
	struct op *op = serve_find(n, c);

	if (!op)
		return;
	if (op->of)
		compound_left(op->of);
	serve_abandon(op);
}

bool nfs_cut_off(struct nfs *n, const struct nfs_client_addr *client)
{
	return returning_note_away(n, client);
}

void nfs_answers(struct nfs *n, const struct nfs_client_addr *client)
{
	returning_note_back(n, client);
}

void nfs_fail_waiting(struct nfs *n)
{
	serve_fail_waiting(n);
}

nsec_t nfs_tick(struct nfs *n, nsec_t now)
{
	if (now < n->tick_at)
		return n->tick_at;
	n->tick_at = now + TICK_EVERY;
	serve_interrupt_slow(n, now);
	writers_tick(n, now);
	returning_tick(n, now);
	clients_tick(n, now);
	return n->tick_at;
}

struct nfs *nfs_new(struct env *env, struct volume *v, const struct session *session,
                    const struct nfs_config *c)
{
	struct nfs *n = mem_new(sizeof(*n));

	n->env = env;
	n->v = v;
	n->session = session;
	n->config = *c;
	n->config.shared_for = c->shared_for ? c->shared_for : 300 * NSEC_SEC;
	n->boot = env->random(env);
	serve_init(n, writers_have_open);
	return n;
}

void nfs_free(struct nfs *n)
{
	serve_drop_all(n);
	reply_cache_free(n);
	clients_free(n);
	returning_free(n);
	writers_free(n);
	background_free(n);
	inode_lru_free(n);
	mem_free(n);
}

void nfs_get_stats(const struct nfs *n, struct nfs_stats *out)
{
	*out = (struct nfs_stats){
		.calls = n->serve.calls + n->v4.calls,
		.under_way = n->serve.under_way + n->v4.under_way,
		.repeated = n->v3.repeated + n->v4.repeated,
		.stale = n->serve.stale,
		.open_files = writers_count(n),
		.reply_bytes = reply_cache_bytes(n),
	};
}
