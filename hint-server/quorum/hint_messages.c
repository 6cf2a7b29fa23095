/* Decides which part gets which message. */
#include "common/wire/catalog_requests.h"
#include "hint-server/quorum/sessions/clock_skew.h"
#include "hint-server/quorum/hint_private.h"

static unsigned voter_number(const struct hint *h, server_id_t id)
{
	unsigned i = 0;

	while (i < h->config.voters && h->config.voter[i].id != id)
		i++;
	return i;
}

/* A voter that has moved is shown at its new address, though the configuration here has the old one. */
static void take_address(struct hint *h, unsigned voter, struct span addr)
{
	char *own = h->config.voter[voter].addr;

	if (addr.len == 0 || addr.len >= sizeof(h->config.voter[voter].addr))
		return;
	for (uint32_t i = 0; i < addr.len; i++)
		if (addr.p[i] <= ' ' || addr.p[i] > '~')
			return;
	memcpy(own, addr.p, addr.len);
	own[addr.len] = '\0';
}

static void recv_term_check(struct hint *h, const struct msg *m)
{
	struct msg r = {.type = MSG_TYPE_term_check_reply};
	const char *own;

	if (!m->term_check.term)
		h->unproven[voter_number(h, m->src)] = hint_now(h); /* rejoin.c; every leader has one */
	if (m->term_check.over)
		h->grace.over = MAX(h->grace.over, m->term_check.term);
	r.term_check_reply.term = voter_term(h->voter);
	r.term_check_reply.nonce = m->term_check.nonce;
	r.term_check_reply.commit = h->leader ? voter_last(h->voter) : voter_commit(h->voter);
	r.term_check_reply.room = (uint8_t)room_of(h);
	r.term_check_reply.unreached = evidence_own_unreached(h);
	r.term_check_reply.seed = h->seed;
	r.term_check_reply.wall = h->env->wall(h->env);
	own = h->config.voter[voter_number(h, h->config.server)].addr;
	r.term_check_reply.addr = (struct span){(const uint8_t *)own, (uint32_t)strlen(own)};
	grace_confirm(h, voter_term(h->voter));
	r.term_check_reply.older_ms = grace_older_ms(h);
	relay_reply(h, &r, m);
}

static void recv_term_check_reply(struct hint *h, const struct msg *m)
{
	room_told(h, m);
	evidence_unreached(h, &h->evidence.voter[voter_number(h, m->src)].unreached,
	                   m->term_check_reply.unreached);
	h->voter_ahead[voter_number(h, m->src)] = clock_ahead(h, m->term_check_reply.wall);
	take_address(h, voter_number(h, m->src), m->term_check_reply.addr);
	if (!voter_may_vote(h->voter)) {
		if (proof_answer(&h->proof, &h->voter_config, h->voter, h->seed, m))
			voter_prove(h->voter);
		else if (proof_is_foreign(&h->proof, &h->voter_config))
			hint_fail(h, -EINVAL, "it was formatted with other [site] sections, session or shared "
			          "than the others: empty its directory, and format it with the sections that "
			          "distcloud site formatted prints");
	} else if (h->leader) {
		h->news |= read_index_answer(&h->reads, m, hint_now(h));
		grace_learn(h);
	}
}

static void recv_chunk(struct hint *h, const struct msg *m)
{
	const struct msg_snapshot_chunk *c = &m->snapshot_chunk;
	bool wanted = c->term >= voter_term(h->voter) &&
	              voter_wants_install(h->voter, c->index, c->snapshot_term);

	incoming_chunk(h->incoming, m, wanted);
}

static void recv_from_voter(struct hint *h, const struct msg *m)
{
	h->heard[voter_number(h, m->src)] = hint_now(h);
	h->level.voter_knows[voter_number(h, m->src)] = m->knows;
	switch ((unsigned)m->type) {
	case MSG_TYPE_raft:
		voter_recv(h->voter, m);
		break;
	case MSG_TYPE_term_check:
		recv_term_check(h, m);
		break;
	case MSG_TYPE_term_check_reply:
		recv_term_check_reply(h, m);
		break;
	case MSG_TYPE_snapshot_chunk:
		recv_chunk(h, m);
		break;
	case MSG_TYPE_snapshot_ack:
		if (h->leader)
			snapshots_ack(h->snapshots, m);
		break;
	default:
		break;
	}
}

static void recv_for_leader(struct hint *h, const struct msg *m)
{
	if (!h->leader) {
		relay_refuse(h, m);
		return;
	}
	switch ((unsigned)m->type) {
	case MSG_TYPE_heartbeat:
		beats_arrive(h, m);
		break;
	case MSG_TYPE_recall_ack:
		lease_ack(h, m);
		break;
	case MSG_TYPE_spare_answer:
		spares_answer(h, m);
		break;
	case MSG_TYPE_holder_attr_reply:
		query_attr_reply(h, m);
		break;
	case MSG_TYPE_mapped:
		mapped_arrived(h, m);
		break;
	case MSG_TYPE_orphan_answer:
		orphans_answer(h, m);
		break;
	default:
		if (msg_is_change(m->type) || msg_is_query(m->type))
			requests_arrive(h, m);
		break;
	}
}

void hint_dispatch(struct hint *h, const struct msg *m)
{
	if (m->type >= MSG_TYPE_raft && m->type <= MSG_TYPE_snapshot_ack) {
		if (m->dst == h->config.server && relay_is_hint(h, m->src))
			recv_from_voter(h, m);
	} else if (m->type == MSG_TYPE_admin) {
		admin_recv(h, m);
	} else {
		recv_for_leader(h, m);
	}
}
