/* SEQUENCE: each request of a session has a slot and a number there. The slot keeps the last answer, so a
 * request that comes again is answered, not carried out (RFC 8881, 2.10.6).
 *
 * Long answers are not kept: they are those of reads, which may be asked for anew. */
#include "access-server/nfs/v4/compound.h"
#include "common/base/hash.h"

/* A slot that is used anew before its request has ended asks again, as does one whose request comes twice. */
static enum nfs4_status look(const struct slot *slot, uint32_t sequence, uint64_t asked)
{
	if (sequence == slot->sequence + 1)
		return slot->busy ? NFS4_DELAY : NFS4_OK;
	if (sequence != slot->sequence || sequence == 0)
		return NFS4_SEQ_MISORDERED;
	if (asked != slot->asked)
		return NFS4_SEQ_FALSE_RETRY;
	return slot->busy ? NFS4_DELAY : slot->answer ? NFS4_OK : NFS4_RETRY_UNCACHED_REP;
}

/* What follows SEQUENCE, but for the data of a write. What comes before may be new in a request that is sent
 * again: the number of the call, and the highest slot in use. */
static uint64_t hash_of(const struct compound *co)
{
	const struct nfs_call *c = co->call;
	const uint8_t *from = co->in.p;

	return hash64_seeded(from, (size_t)(c->record.head + c->record.head_bytes - from), c->rpc.cred.uid);
}

static void take(struct compound *co, struct nfs_client *c, struct slot *slot, uint64_t asked)
{
	slot->sequence = co->a.sequence.sequence;
	slot->busy = true;
	slot->asked = asked;
	mem_free(slot->answer);
	slot->answer = NULL;
	c->busy++;
	c->heard = co->n->env->now(co->n->env);
	c->addr = co->call->from;
	c->strayed = false;
	co->client = c->id;
	co->session = co->a.sequence.session;
	co->slot = co->a.sequence.slot;
}

static void answer_again(struct compound *co, const struct slot *slot)
{
	co->n->v4.repeated++;
	co->out = xdr_out(slot->answer, slot->answer_bytes);
	co->out.len = slot->answer_bytes;
	compound_finish(co);
}

static void on_returned(struct compound *co, enum nfs4_status status)
{
	if (status == NFS4_OK)
		op_sequence(co);
	else
		compound_next(co, NFS4_DELAY);
}

void op_sequence(struct compound *co)
{
	const __typeof__(co->a.sequence) *a = &co->a.sequence;
	struct nfs_session *s = nfs_session_find(co->n, &a->session);
	const uint64_t asked = hash_of(co);
	enum nfs4_status status = !s ? NFS4_BADSESSION : a->slot >= s->slots_n ? NFS4_BADSLOT : NFS4_OK;
	struct nfs_client *c;
	struct slot *slot;

	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	c = client_find(co->n, s->client);
	if (c->presence != CLIENT_PRESENT) {
		courtesy_return(co, on_returned);
		return;
	}
	slot = &s->slot[a->slot];
	status = look(slot, a->sequence, asked);
	if (status != NFS4_OK) {
		compound_next(co, status);
		return;
	}
	if (a->sequence == slot->sequence) {
		answer_again(co, slot);
		return;
	}
	take(co, c, slot, asked);
	co->r.sequence.session = a->session;
	co->r.sequence.sequence = a->sequence;
	co->r.sequence.slot = a->slot;
	co->r.sequence.slot_max = co->r.sequence.slot_target = s->slots_n - 1;
	compound_next(co, NFS4_OK);
}

void slot_done(struct compound *co)
{
	struct nfs_client *c = co->client ? client_find(co->n, co->client) : NULL;
	struct nfs_session *s = c ? nfs_session_find(co->n, &co->session) : NULL;
	const size_t bytes = xdr_out_bytes(&co->out);
	struct slot *slot;

	if (c) {
		CHECK(c->busy > 0);
		c->busy--;
		c->heard = co->n->env->now(co->n->env);
	}
	if (!s)
		return;
	slot = &s->slot[co->slot];
	slot->busy = false;
	if (bytes > KEPT_BYTES_MAX)
		return;
	slot->answer = mem_new(bytes);
	slot->answer_bytes = (uint32_t)bytes;
	xdr_out_copy(&co->out, slot->answer);
}

void slots_free(struct nfs_session *s)
{
	for (unsigned i = 0; i < SLOTS_MAX; i++)
		mem_free(s->slot[i].answer);
}
