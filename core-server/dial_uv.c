#include "core-server/dial_uv.h"

#include "common/base/clock.h"

/* An access server names only targets to which it is connected itself. So demand that lasts is no sign of a
 * dead server, but of a firewall. */
#define BLOCKED_AFTER (5 * NSEC_SEC)
#define DIAL_FOR (90 * NSEC_SEC) /* after the last demand; an access server asks again sooner than that */
#define TICK_EVERY (100 * NSEC_MSEC)

static bool is_blocked(const struct core_dial *dial)
{
	return dial->last - dial->first >= BLOCKED_AFTER;
}

bool core_dials_want(struct core_dials *d, struct server *s, const struct map *map, server_id_t id)
{
	const struct map_server *server = map ? map_find_server(map, id) : NULL;
	unsigned i = 0;

	if (!server || !s->net || s->net_stopping || s->env.links == LINKS_DIRECT)
		return false;
	if (net_is_up(s->net, id))
		return true;
	while (i < d->n && d->dial[i].id != id)
		i++;
	if (i == CORE_DIALS_MAX)
		return true;
	if (i == d->n)
		d->dial[d->n++] = (struct core_dial){.id = id};
	d->dial[i].last = clock_boottime();
	if (!d->dial[i].first)
		d->dial[i].first = d->dial[i].last;
	net_connect(s->net, id, server->addr);
	return true;
}

/* A connection that stands stays dialed, since its dialer replaces it when a certificate changes. A blocked
 * server is dialed until it answers, so that the warning ends when the firewall is opened. */
static bool is_wanted(const struct core_dial *dial, const struct server *s, const struct map *map, nsec_t now)
{
	return s->env.links != LINKS_DIRECT && (!map || map_find_server(map, dial->id)) &&
	       (net_is_up(s->net, dial->id) || is_blocked(dial) || (dial->last && now < dial->last + DIAL_FOR));
}

void core_dials_tick(struct core_dials *d, struct server *s, const struct map *map, nsec_t now)
{
	if (now < d->tick_at || !s->net || s->net_stopping)
		return;
	d->tick_at = now + TICK_EVERY;
	d->blocked = 0;
	for (unsigned i = d->n; i-- > 0;) {
		struct core_dial *dial = &d->dial[i];

		if (!is_wanted(dial, s, map, now)) {
			net_disconnect(s->net, dial->id);
			*dial = d->dial[--d->n];
			continue;
		}
		if (net_is_up(s->net, dial->id))
			dial->first = dial->last = 0;
		if (is_blocked(dial))
			d->blocked = dial->id;
		if (map) /* it may have a new address */
			net_connect(s->net, dial->id, map_find_server(map, dial->id)->addr);
	}
}
