/* Who the hint servers are: those of the configuration until the log records some, then those of the log.
 *
 * The voter has the members in force, which may not be committed yet. The catalog has the applied ones. The
 * voter table follows the first, other servers are told the second, and connections are kept to both. */
#include "common/base/bytes.h"
#include "hint-server/quorum/state.h"

#include <stdio.h>

#define ANSWER_LEAVES_WITHIN (500 * NSEC_MSEC)

/* --- as configured --- */

bool members_config_ok(const struct hint_config *c, const char **why)
{
	bool self = false;
	unsigned votes = 0;

	for (unsigned i = 0; i < c->voters && i < HINT_VOTERS_MAX; i++) {
		self |= c->voter[i].id == c->server;
		votes += c->voter[i].vote;
	}
	*why = "the list of hint servers must name this server and at least one with a vote";
	return self && votes > 0 && c->voters <= HINT_VOTERS_MAX;
}

void members_configured(const struct hint *h, struct hint_list *out)
{
	*out = (struct hint_list){0};
	for (unsigned i = 0; i < h->config.voters; i++) {
		hint_list_add(out, h->config.voter[i].id, h->config.voter[i].vote, h->config.voter[i].addr);
		out->entry[out->n - 1].site = h->config.voter[i].site;
	}
}

/* Does not depend on their order in the configuration. */
struct kv_span members_encode_configured(const struct hint *h, uint8_t out[VOTERS_ENCODED_BYTES])
{
	struct hint_list list;
	uint8_t *p = out;
	server_id_t last = 0;

	members_configured(h, &list);
	for (;;) {
		const struct hint_entry *next = NULL;

		FOR_EACH_HINT(&list, e)
			if (e->id > last && (!next || e->id < next->id))
				next = e;
		if (!next)
			return (struct kv_span){out, (size_t)(p - out)};
		last = next->id;
		put_u32le(p, last);
		p[4] = next->vote;
		p += VOTER_BYTES;
	}
}

/* --- as recorded --- */

static void follow(struct hint *h, const struct hint_list *list)
{
	struct members *m = &h->node.members;

	voters_set(h, &m->followed, list);
	m->followed = *list;
	m->serial++;
	if (list->version) /* so that messages carry the origin, also before the catalog has got that far */
		levels_learn(&h->env->levels, LEVEL_VOTES);
}

void members_load(struct hint *h)
{
	struct members *m = &h->node.members;

	catalog_hints(h->catalog, &m->applied);
	m->recorded_by = m->applied.version;
	m->serial++;
}

void members_open(struct hint *h)
{
	struct hint_list configured;

	members_configured(h, &configured);
	follow(h, &configured);
	members_load(h);
	if (h->node.members.applied.version)
		follow(h, &h->node.members.applied);
}

void members_follow(struct hint *h)
{
	const struct hint_list *now = voter_members(h->voter);

	FOR_EACH_VOTER(h, v)
		if (!hint_list_find(now, v->id))
			snapshots_over(h->snapshots, v->id);
	follow(h, now);
	if (h->leader->elected)
		leader_follow_members(h);
}

int members_apply(struct hint *h, const struct rlog_entry *e, uint64_t index, struct catalog_reply *reply)
{
	struct members *m = &h->node.members;

	voter_read_change(e, index, &m->applied);
	if (!m->recorded_by)
		m->recorded_by = index;
	m->serial++;
	return catalog_apply_hints(h->catalog, &m->applied, reply);
}

/* Without those that are about to be removed, so that nobody sends through them by then. */
struct span members_tell(const struct hint *h, uint64_t tag, uint8_t out[HINT_LIST_BYTES_MAX])
{
	const struct hint_list *applied = &h->node.members.applied;
	struct hint_list told;

	if (!applied->version || tag == hint_list_tag(applied))
		return (struct span){0};
	told = (struct hint_list){.origin = applied->origin, .version = applied->version};
	FOR_EACH_HINT(applied, e)
		if (e->vote || e->goal != HINT_GOAL_GONE)
			told.entry[told.n++] = *e;
	return (struct span){out, (uint32_t)hint_list_encode(&told, out)};
}

bool members_durable(const struct hint *h)
{
	return h->node.members.recorded_by && h->node.batch.applied_durable >= h->node.members.recorded_by;
}

/* A removed server stays connected until the catalog can tell it why it is refused. */
bool hint_servers_since(const struct hint *h, unsigned *serial, struct hint_list *out)
{
	const struct members *m = &h->node.members;

	if (*serial == m->serial)
		return false;
	*serial = m->serial;
	*out = m->followed;
	FOR_EACH_HINT(&m->applied, e)
		hint_list_add(out, e->id, false, e->addr);
	return true;
}

/* --- strangers --- */

static uint64_t origin_of(const struct msg *m)
{
	if (m->type == MSG_TYPE_raft)
		return m->raft.origin;
	if (m->type == MSG_TYPE_term_check_reply)
		return m->term_check_reply.origin;
	return m->type == MSG_TYPE_term_check ? m->term_check.origin : 0;
}

/* A directory that was formatted as the only voter is a cluster of its own, with the same id, terms and
 * indexes. Raft would take its entries for those of the others. */
static void meet_foreigner(struct hint *h, const struct msg *m)
{
	struct msg r = {.type = MSG_TYPE_term_check_reply, .term_check_reply.origin = voter_origin(h->voter)};

	voters_foreign(h, m->src);
	if (m->type != MSG_TYPE_term_check)
		return;
	relay_reply(h, &r, m);
	if (h->node.voters.n == 1 && m->term_check.term && !h->node.members.ends_at) {
		h->node.members.ends_at = NSEC_NEVER; /* until the next tick, after which the answer leaves */
		hint_wake(h, hint_now(h));
	}
}

/* What is not sent when the server ends is dropped, and the other leader needs the answer for its status. */
nsec_t members_tick(struct hint *h, nsec_t now)
{
	nsec_t at = h->node.members.ends_at;

	if (at == NSEC_NEVER)
		at = h->node.members.ends_at = now + ANSWER_LEAVES_WITHIN;
	if (at && now >= at)
		hint_fail(h, -EINVAL, "it was formatted as a cluster of its own, but another one with the "
		          "same id counts it as a member: empty its directory, write [hint] sections for that "
		          "cluster's hint servers, and format it again");
	return at > now ? at : NSEC_NEVER;
}

bool members_admit(struct hint *h, const struct msg *m)
{
	const uint64_t own = voter_origin(h->voter), other = origin_of(m);

	if (!voters_find(h, m->src) &&
	    (h->env->levels.cluster < LEVEL_VOTES || catalog_hint_removed(h->catalog, m->src)))
		return false;
	if (!voters_find(h, m->src) && other != own && catalog_restored(h->catalog).server)
		return false; /* one from before the restore, which may have no origin at all (trap A19) */
	if (!own || !other || own == other)
		return true;
	meet_foreigner(h, m);
	return false;
}

bool members_refuse(struct hint *h, const struct msg_hello *hello, char *why, size_t size)
{
	struct catalog_server s;

	if (hello->kind != SERVER_HINT || voters_find(h, hello->server))
		return false;
	if (catalog_hint_removed(h->catalog, hello->server))
		snprintf(why, size, "hint server %u was removed from the cluster: stop it, or empty its "
		         "directory and add it under a new id", hello->server);
	else if (catalog_server(h->catalog, hello->server, &s))
		snprintf(why, size, "a core or access server has the id %u: give this hint server an id of its "
		         "own", hello->server);
	else
		return false;
	return true;
}
