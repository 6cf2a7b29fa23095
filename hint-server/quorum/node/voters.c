/* The voter table: one row for each hint server, found by its id, with all that this server knows of it. The
 * configuration fills the table at the start; nothing else reads config.voter[]. */
#include "common/base/bytes.h"
#include "hint-server/quorum/state.h"

#define HEARD_WITHIN (1500 * NSEC_MSEC)
#define NEW_WITHIN (400 * NSEC_MSEC) /* it asks every 100 ms (rejoin.c) */

bool voters_config_ok(const struct hint_config *c, const char **why)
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

void voters_init(struct hint *h)
{
	struct voters *all = &h->node.voters;

	for (; all->n < h->config.voters; all->n++) {
		struct hint_voter *v = &all->row[all->n];

		v->id = h->config.voter[all->n].id;
		v->vote = h->config.voter[all->n].vote;
		v->self = v->id == h->config.server;
		v->knows = v->self ? h->env->levels.known : 0;
		memcpy(v->addr, h->config.voter[all->n].addr, sizeof(v->addr));
	}
}

/* Does not depend on their order in the configuration. */
struct kv_span voters_encode(const struct hint *h, uint8_t out[VOTERS_ENCODED_BYTES])
{
	uint8_t *p = out;
	server_id_t last = 0;

	for (;;) {
		const struct hint_voter *next = NULL;

		FOR_EACH_VOTER(h, v)
			if (v->id > last && (!next || v->id < next->id))
				next = v;
		if (!next)
			return (struct kv_span){out, (size_t)(p - out)};
		last = next->id;
		put_u32le(p, last);
		p[4] = next->vote;
		p += VOTER_BYTES;
	}
}

const struct hint_voter *voters_find(const struct hint *h, server_id_t id)
{
	FOR_EACH_VOTER(h, v)
		if (v->id == id)
			return v;
	return NULL;
}

const struct hint_voter *voters_self(const struct hint *h)
{
	return voters_find(h, h->config.server);
}

static struct hint_voter *writable(struct hint *h, const struct hint_voter *v)
{
	return &h->node.voters.row[v - h->node.voters.row];
}

/* --- what voters report --- */

/* The identity of a voter that is connected is known: a process that comes now is another, and is refused. */
void voters_met(struct hint *h, const struct msg_hello *hello)
{
	const struct hint_voter *known = voters_find(h, hello->server);
	struct hint_voter *v;

	if (hello->kind != SERVER_HINT || !known || (known->identity && relay_direct(h, known->id)))
		return;
	v = writable(h, known);
	/* It has a new directory, and may be heard before it says so: the status is not healthy meanwhile. */
	if (v->identity && v->identity != hello->identity)
		v->unproven = hint_now(h);
	v->identity = hello->identity;
}

/* A voter that has moved is shown at its new address, though the configuration here has the old one. */
static void take_address(struct hint_voter *v, struct span addr)
{
	if (addr.len == 0 || addr.len >= sizeof(v->addr))
		return;
	for (uint32_t i = 0; i < addr.len; i++)
		if (addr.p[i] <= ' ' || addr.p[i] > '~')
			return;
	memcpy(v->addr, addr.p, addr.len);
	v->addr[addr.len] = '\0';
}

nsec_t clock_ahead(const struct hint *h, uint64_t wall)
{
	return (nsec_t)(wall - h->env->wall(h->env));
}

void voters_heard(struct hint *h, const struct msg *m)
{
	struct hint_voter *v = writable(h, voters_find(h, m->src));
	const struct msg_term_check_reply *reply = &m->term_check_reply;

	v->heard = hint_now(h);
	if (!v->self)
		v->knows = m->knows;
	if (m->type == MSG_TYPE_term_check && !m->term_check.term)
		v->unproven = hint_now(h); /* rejoin.c; every leader has a term */
	if (m->type != MSG_TYPE_term_check_reply)
		return;
	v->reserve = (enum reserve)MIN(reply->room, RESERVE_NONE);
	v->unreached = unreached_after(h, v->unreached, reply->unreached);
	v->clock_ahead = clock_ahead(h, reply->wall);
	take_address(v, reply->addr);
}

/* What the others said when this server led before may be long past. Until they answer they count as not full:
 * what is proposed meanwhile fits into their reserve. */
void voters_lead(struct hint *h)
{
	struct voters *all = &h->node.voters;

	all->own_disk = 0;
	for (struct hint_voter *v = all->row; v < all->row + all->n; v++) {
		if (!PLANTED(HINT_BUG_FULL_KEPT))
			v->reserve = RESERVE_ENOUGH;
		v->unreached = (struct unreached){0};
		v->awaited = 0;
		v->awaited_since = v->in_time_at = hint_now(h);
	}
}

void voters_tick(struct hint *h, nsec_t now)
{
	struct voters *all = &h->node.voters;

	all->own_disk = disk_oldest(h->disk, now);
	for (struct hint_voter *v = all->row; h->leader->elected && v < all->row + all->n; v++) {
		if (v->self) {
			v->unreached = unreached_after(h, v->unreached, voters_unreached(h));
			continue;
		}
		if (voter_match(h->voter, v->id) < v->awaited)
			continue;
		if (now - v->awaited_since < DISK_HANGS_AFTER)
			v->in_time_at = now;
		v->awaited = voter_commit(h->voter);
		v->awaited_since = now;
	}
}

/* --- how they are --- */

server_id_t voters_unreached(const struct hint *h)
{
	FOR_EACH_VOTER(h, v)
		if (!v->self && !relay_direct(h, v->id))
			return v->id;
	return 0;
}

bool hint_hears(const struct hint *h, const struct hint_voter *v)
{
	return v->self || (v->heard && hint_now(h) - v->heard < HEARD_WITHIN);
}

bool hint_is_there(const struct hint *h, const struct hint_voter *v)
{
	return hint_hears(h, v) && !relay_lost(h, v->id);
}

bool hint_is_new(const struct hint *h, const struct hint_voter *v)
{
	return v->unproven && hint_now(h) - v->unproven < NEW_WITHIN;
}

nsec_t hint_log_stuck(const struct hint *h, const struct hint_voter *v)
{
	const nsec_t stuck = v->self ? h->node.voters.own_disk
	                   : h->leader->elected ? hint_now(h) - v->in_time_at : 0;

	return stuck >= DISK_HANGS_AFTER && !PLANTED(HINT_BUG_HEALTH_LOGS) ? stuck : 0;
}
