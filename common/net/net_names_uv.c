/* Where a peer is dialed.
 *
 * A name is looked up in the background, and again as long as the peer has to be dialed: it may have moved.
 * If the resolver fails or hangs, the last answer stays in use. Several addresses are tried in turn.
 *
 * A server of this machine is dialed where it listens, not where it advertises: many routers forward a port
 * only for those outside. */
#include "common/net/net_internal.h"

#include "common/base/blocking.h"
#include "common/base/mem.h"
#include "common/base/text.h"
#include "common/net/reach_sys.h"

#include <stdlib.h>
#include <utlist.h>

#define LOOK_UP_EVERY (2 * NSEC_SEC)

struct lookup {
	char addr[NET_ADDR_MAX];
	int family, rc;
	struct reach_addresses found;
};

struct peer_name {
	struct blocking *lookup; /* under way */
	nsec_t next_lookup;
	struct reach_addresses known;
};

struct shortcut {
	server_id_t id;
	char advertised[NET_ADDR_MAX];
	struct sockaddr_storage to;
	struct shortcut *next;
};

void net_add_shortcut(struct net *n, server_id_t id, const char *advertised, const char *listen)
{
	struct shortcut s = {.id = id}, *copy;

	if (strcmp(advertised, listen) == 0 || net_parse_addr(listen, &s.to) < 0)
		return;
	snprintf(s.advertised, sizeof(s.advertised), "%s", advertised);
	copy = mem_dup(&s, sizeof(s));
	LL_PREPEND(n->shortcuts, copy);
}

void names_free_shortcuts(struct net *n)
{
	struct shortcut *s, *next;

	LL_FOREACH_SAFE(n->shortcuts, s, next)
		mem_free(s);
}

bool names_valid(const char *addr)
{
	const char *colon = strrchr(addr, ':');
	struct sockaddr_storage to;

	if (strlen(addr) >= NET_ADDR_MAX || !colon)
		return false;
	return net_parse_addr(addr, &to) == 0 ||
	       (text_is_host_name(addr, (size_t)(colon - addr)) && colon[1] &&
	        !colon[1 + strspn(colon + 1, "0123456789")] && strtoul(colon + 1, NULL, 10) <= UINT16_MAX);
}

void names_forget(struct peer *p)
{
	if (p->name)
		blocking_free(p->name->lookup);
	mem_free(p->name);
	p->name = NULL;
}

static void look_up(void *data)
{
	struct lookup *l = data;

	l->rc = reach_lookup(l->addr, l->family, &l->found);
}

static void refresh(const struct net *n, const struct peer *p, nsec_t now)
{
	struct peer_name *name = p->name;
	const struct lookup *done = name->lookup ? blocking_result(name->lookup) : NULL;
	struct lookup next = {.family = n->binds ? n->bind_addr.ss_family : AF_UNSPEC};

	if (done) {
		if (done->rc == 0)
			name->known = done->found;
		blocking_free(name->lookup);
		name->lookup = NULL;
	} else if (!name->lookup && now >= name->next_lookup) {
		memcpy(next.addr, p->addr, sizeof(next.addr));
		name->lookup = blocking_start(look_up, &next, sizeof(next));
		name->next_lookup = now + LOOK_UP_EVERY;
	}
}

int names_target(struct net *n, struct peer *p, nsec_t now, struct sockaddr_storage *out)
{
	const struct shortcut *s;

	LL_FOREACH(n->shortcuts, s) {
		if (s->id != p->id || strcmp(s->advertised, p->addr) != 0)
			continue;
		*out = s->to;
		return 0;
	}
	if (net_parse_addr(p->addr, out) == 0)
		return 0;
	if (!p->name)
		p->name = mem_new(sizeof(*p->name));
	refresh(n, p, now);
	if (p->name->known.n == 0)
		return p->name->lookup ? -EAGAIN : REACH_NO_NAME;
	*out = p->name->known.at[p->failures % p->name->known.n];
	return 0;
}
