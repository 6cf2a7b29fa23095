/* The NFS server under a client that sends any operations of version 4 in any order, some of them with what it
 * was given: sessions, handles, stateids. Each compound is answered, once. */
#include <fcntl.h>

#include "access-server/nfs/v4/compound.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/chance.h"
#include "tests/support/nfs_codec.h"
#include "tests/unit/nfs/calls.h"
#include "tests/unit/nfs/draw.h"
#include "tests/unit/volume/world.h"

#define COMPOUNDS_MAX 24
#define OPS_DRAWN_MAX 6

static const enum nfs4_op ops[] = {
#define P(name, number, args, ok, no) NFS4_OP_##name,
	NFS4_OPS(P)
#undef P
};
/* What leads somewhere comes more often. */
static const enum nfs4_op often[] = {NFS4_OP_open, NFS4_OP_lock, NFS4_OP_write, NFS4_OP_close, NFS4_OP_putfh,
                                     NFS4_OP_locku, NFS4_OP_setattr, NFS4_OP_read};

static struct nfs4_stateid known[8];
static unsigned knowns;

static void remember(const struct sent *s)
{
	struct xdr_in in = s->in;
	struct nfs4_res r;
	uint32_t op;

	for (uint32_t i = 0; s->done && i < s->results && nfs4_get_res(&in, &op, &r); i++) {
		if (r.status != NFS4_OK)
			return;
		if (op == NFS4_OP_open)
			known[knowns++ % ARRAY_LEN(known)] = r.open.stateid;
		else if (op == NFS4_OP_lock)
			known[knowns++ % ARRAY_LEN(known)] = r.lock.stateid;
	}
}

static void use_known(struct random *r, struct nfs4_stateid *id)
{
	if (random_chance(r, 800))
		*id = known[random_below(r, ARRAY_LEN(known))];
}

/* As a client would fill them in, most of the time. */
static void make_sensible(struct random *r, struct task *t)
{
	switch ((unsigned)t->op) {
	case NFS4_OP_putfh:
		t->a.putfh.fh = fh_of(INO);
		break;
	case NFS4_OP_open:
		t->a.open.access = 1 + (uint32_t)random_below(r, 3);
		t->a.open.deny = random_chance(r, 100);
		t->a.open.owner.owner.len = 1;
		t->a.open.how.mode = NFS4_CREATE_NO;
		t->a.open.claim = (struct nfs4_claim){.type = NFS4_CLAIM_FH};
		break;
	case NFS4_OP_lock:
		t->a.lock.type = 1 + (uint32_t)random_below(r, 4);
		t->a.lock.reclaim = false;
		t->a.lock.locker.owner.owner.len = 1;
		use_known(r, &t->a.lock.locker.stateid);
		break;
	case NFS4_OP_locku: use_known(r, &t->a.locku.stateid); break;
	case NFS4_OP_close: use_known(r, &t->a.close.stateid); break;
	case NFS4_OP_read: use_known(r, &t->a.read.stateid); break;
	case NFS4_OP_setattr: use_known(r, &t->a.setattr.stateid); break;
	case NFS4_OP_write:
		use_known(r, &t->a.write.stateid);
		t->a.write.data.len %= 1024;
		t->a.write.offset %= 1 << 20;
		break;
	default: break;
	}
}

static void send_drawn(struct random *r)
{
	static struct task drawn[OPS_DRAWN_MAX];
	const unsigned n = 1 + (unsigned)random_below(r, OPS_DRAWN_MAX);
	struct sent *s;

	drawn[0] = (struct task)TASK(putfh, .fh = fh_of(INO));
	for (unsigned i = 1; i < n; i++) {
		drawn[i].op = random_chance(r, 600) ? often[random_below(r, ARRAY_LEN(often))]
		                                    : ops[random_below(r, ARRAY_LEN(ops))];
		draw4_args(r, drawn[i].op, &drawn[i].a);
		if (random_chance(r, 900))
			make_sensible(r, &drawn[i]);
	}
	if (random_chance(r, 50))
		sequence_used--;
	s = random_chance(r, 950) ? send_in_session(drawn, n) : send_ops(drawn, n);
	settle();
	for (server_id_t core = 11; core <= 31; core += 10)
		ack(core);
	settle();
	remember(s);
	if (s->status == NFS4_BADSESSION || s->status == NFS4_SEQ_MISORDERED)
		client_known(random_u64(r));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct nfs_config config = {.cluster = 9, .clients = ""};
	struct random r;
	uint64_t seed = 0;

	for (size_t i = 0; i < size; i++)
		seed = seed * 31 + data[i];
	random_seed(&r, seed);
	knowns = 0;
	world_up();
	server = nfs_new(&w.env, w.volume, w.session, &config);
	client_known(1);
	for (unsigned i = 0; i < COMPOUNDS_MAX; i++) {
		send_drawn(&r);
		if (random_chance(&r, 2))
			pass(40 * NSEC_SEC);
		nfs_tick(server, w.now);
		forget_trace();
	}
	world_down();
	calls_end();
	return 0;
}
