/* Space grants (P8, trap B7): what this server promised to hold for writes that were not sent yet, per
 * peer.
 *
 * A grant is used up by the writes of its peer. It belongs to a connection: when that breaks, the peer
 * asks anew, but writes that it accepted under the old grant are still to come. So unused space is taken
 * back only after a while. Writes that come even later, or after a restart of this server, use the reserve.
 *
 * A peer can give up a write before it was accepted here, for example over a slow link. What that write
 * had paid is then known to nobody but this server. So peers report now and then how much they still count
 * on. A report includes every write that the peer still holds, whether it was sent, waits in a queue or may
 * be sent again. What was promised beyond that is taken back as well, after a while: should such a write
 * arrive late after all, it takes nothing from others. A later write that overtakes the report, through a
 * relay, is promised twice until the next one. */
#include "core-server/replica/internal.h"

#define UNTOLD_MAX (6 * NSEC_SEC)
#define DECIDE_EVERY (10 * NSEC_MSEC)

static struct peer *peer_find(struct replica *r, server_id_t id)
{
	struct peer *p;

	HASH_FIND(hh, r->peers, &id, sizeof(id), p);
	return p;
}

static struct peer *peer_get(struct replica *r, server_id_t id)
{
	struct peer *p = peer_find(r, id);

	if (p != NULL || HASH_COUNT(r->peers) >= PEERS_MAX)
		return p;
	p = mem_new(sizeof(*p));
	p->id = id;
	p->return_at = NSEC_NEVER;
	HASH_ADD(hh, r->peers, id, sizeof(p->id), p);
	return p;
}

static void peer_drop(struct replica *r, struct peer *p)
{
	HASH_DELETE(hh, r->peers, p);
	mem_free(p);
}

static void answer(struct replica *r, struct origin to, enum status s, uint64_t granted)
{
	struct msg m = {.type = MSG_TYPE_space_reply};
	struct store_space space;

	store_get_space(r->store, &space);
	m.space_reply = (struct msg_space_reply){
		.status = (uint16_t)s,
		.granted = granted,
		.free = space.free,
		.total = space.total,
	};
	replica_reply(r, to, &m);
}

static uint64_t take(uint64_t *from, uint64_t bytes)
{
	uint64_t taken = MIN(*from, bytes);

	*from -= taken;
	return taken;
}

/* What has become unused since the last time starts its waiting time. */
static void late_wait(struct peer *p, nsec_t now)
{
	p->old = p->late;
	p->late = 0;
	p->return_at = now + GRANT_RETURN_AFTER;
}

/* Takes `bytes` of the grant back after a while. Space that is waiting already keeps its time: a link that
 * breaks again and again would delay it for ever otherwise. */
static void give_up(struct replica *r, struct peer *p, uint64_t bytes)
{
	p->late += take(&p->granted, bytes);
	if (p->return_at == NSEC_NEVER)
		late_wait(p, r->env->now(r->env));
}

/* Adjusts the grant to what the peer counts on. If it has connected again and still has the writes, space
 * that was waiting to be taken back is its own again. If there is too little even so, writes arrived that had
 * been paid for by a grant of an earlier process, or of long ago: grant the rest anew. */
static void compare(struct replica *r, struct peer *p, const struct msg_space *told)
{
	uint64_t held = told->unused + MIN(told->paid, UINT64_MAX - told->unused);

	if (held < p->granted)
		give_up(r, p, p->granted - held);
	p->granted += take(&p->old, held - p->granted);
	p->granted += take(&p->late, held - p->granted);
	if (p->granted < told->unused)
		p->granted += store_grant(r->store, told->unused - p->granted);
}

/* Deleted files free their space, and room in the index, only with a checkpoint. If the peer heard "full"
 * before that, programs would get ENOSPC. So it hears that there may be more soon, and the result later.
 * The same while the store's files grow. */
static void decide(struct replica *r, struct peer *p, nsec_t now)
{
	p->decide_at = now + DECIDE_EVERY;
	p->growing = store_grow_for(r->store, p->want);
	if (p->growing)
		return;
	p->last_grant = store_grant(r->store, p->want);
	p->granted += p->last_grant;
	p->undecided = p->last_grant == 0 && store_makes_room(r->store, &p->patience);
}

static bool may_promise(const struct replica *r)
{
	return !r->disk_failed && !store_failed(r->store) && !replica_fenced(r);
}

static void take_request(struct replica *r, struct peer *p, const struct msg *m)
{
	compare(r, p, &m->space);
	p->last_id = m->id;
	p->last_grant = p->patience = 0;
	p->want = m->space.want;
	p->undecided = p->want > 0;
}

void replica_space(struct replica *r, const struct msg *m)
{
	const struct origin from = origin_of(m);
	struct peer *p;

	/* A failed store is not a full one: it has nothing to say about space (P8). */
	if (!may_promise(r)) {
		bool fenced = !r->disk_failed && !store_failed(r->store);

		answer(r, from, replica_refuse(r, fenced ? STATUS_FENCED : STATUS_DISK), 0);
		return;
	}
	p = peer_get(r, m->src);
	if (p == NULL) {
		answer(r, from, replica_refuse(r, STATUS_BUSY), 0);
		return;
	}
	p->told = r->env->now(r->env);
	if (m->id != p->last_id) /* a repeat gets the same grant, not another one */
		take_request(r, p, m);
	p->from = from;
	if (p->undecided)
		decide(r, p, p->told);
	if (store_failed(r->store))
		answer(r, from, replica_refuse(r, STATUS_DISK), 0);
	else
		answer(r, from, p->undecided ? STATUS_BUSY : STATUS_OK, p->last_grant);
}

/* Trying to grant costs system calls, so only when something has changed. */
static bool nothing_new(struct replica *r, struct peer *p)
{
	struct store_space space;

	store_get_space(r->store, &space);
	return space.free < PAGE_BYTES && store_makes_room(r->store, &p->patience);
}

/* A checkpoint may have ended meanwhile. */
static nsec_t decide_later(struct replica *r, struct peer *p, nsec_t now)
{
	if (!p->undecided || !may_promise(r))
		return NSEC_NEVER;
	if (now < p->decide_at && (!p->growing || store_growing(r->store)))
		return p->decide_at;
	if (!p->growing && nothing_new(r, p))
		p->decide_at = now + DECIDE_EVERY;
	else
		decide(r, p, now);
	if (p->undecided)
		return p->decide_at;
	if (!store_failed(r->store))
		answer(r, p->from, STATUS_OK, p->last_grant);
	return NSEC_NEVER;
}

/* Takes what a write of the peer needs out of its grant; returns what there was. */
uint64_t space_use(struct replica *r, server_id_t peer, uint64_t bytes)
{
	struct peer *p = peer_find(r, peer);
	uint64_t used;

	if (p == NULL)
		return 0;
	used = take(&p->granted, bytes);
	used += take(&p->old, bytes - used);
	return used + take(&p->late, bytes - used);
}

void replica_peer_down(struct replica *r, server_id_t peer)
{
	struct peer *p = peer_find(r, peer);

	scrub_drop_asker(r, peer);
	if (p == NULL)
		return;
	give_up(r, p, p->granted);
	p->last_id = 0;
	p->last_grant = 0;
	p->undecided = false;
}

/* Peers report every 2 s what they count on. One that does not is a process that has died. */
static nsec_t give_up_untold(struct replica *r, struct peer *p, nsec_t now)
{
	nsec_t due = p->told + UNTOLD_MAX;

	if (p->granted == 0)
		return NSEC_NEVER;
	if (now < due)
		return due;
	give_up(r, p, p->granted);
	p->last_id = 0; /* a repeat of its request reports anew what it counts on */
	return NSEC_NEVER;
}

nsec_t space_tick(struct replica *r, nsec_t now)
{
	struct peer *p, *next;
	nsec_t due = NSEC_NEVER;

	HASH_ITER(hh, r->peers, p, next) {
		due = MIN(due, give_up_untold(r, p, now));
		due = MIN(due, decide_later(r, p, now));
		if (p->return_at > now) {
			due = MIN(due, p->return_at);
			continue;
		}
		store_grant_return(r->store, p->old);
		p->old = 0;
		p->return_at = NSEC_NEVER;
		if (p->late > 0) {
			late_wait(p, now);
			due = MIN(due, p->return_at);
			continue;
		}
		if (p->granted == 0 && p->last_id == 0)
			peer_drop(r, p);
	}
	return due;
}

void space_free(struct replica *r)
{
	struct peer *p, *next;

	HASH_ITER(hh, r->peers, p, next)
		peer_drop(r, p);
}
