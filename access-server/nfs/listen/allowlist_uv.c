/* Who may connect. Others try again and again, as a mount does that was made before nfs_clients changed: the
 * log names an address once in a while. */
#include "access-server/nfs/listen/conn_uv.h"
#include "common/base/clock.h"
#include "common/base/log.h"

#include <netinet/in.h>

#define TELL_EVERY (600 * NSEC_SEC)

/* The list of the configuration counts first, so that the answer never widens while the exports are loaded. */
project_t nfs_listen_project(const struct nfs_listen *l, const struct nfs_client_addr *from)
{
	bool v4 = IN6_IS_ADDR_V4MAPPED((const struct in6_addr *)from->ip);
	uint8_t addr[16] = {0};
	project_t project;

	memcpy(addr, from->ip + (v4 ? 12 : 0), v4 ? 4 : 16);
	for (unsigned i = 0; i < l->config.clients_n; i++)
		if (prefix_holds(&l->clients[i], v4 ? 4 : 6, addr))
			return 0;
	project = l->config.exported_to ? l->config.exported_to(l->config.volume, v4 ? 4 : 6, addr) : 0;
	return project ? project : NO_PROJECT;
}

/* Its own place, or that of who was named longest ago. */
static struct stranger *place_of(struct nfs_listen *l, const uint8_t ip[16])
{
	struct stranger *oldest = l->strangers;

	for (unsigned i = 0; i < STRANGERS_MAX; i++) {
		struct stranger *s = &l->strangers[i];

		if (s->told && memcmp(s->ip, ip, sizeof(s->ip)) == 0)
			return s;
		if (s->told < oldest->told)
			oldest = s;
	}
	memcpy(oldest->ip, ip, sizeof(oldest->ip));
	oldest->told = 0;
	return oldest;
}

bool nfs_listen_permits(struct nfs_listen *l, const struct nfs_conn *c)
{
	const nsec_t now = clock_boottime();
	struct stranger *s;

	if (nfs_listen_project(l, &c->from) != NO_PROJECT)
		return true;
	l->stats.refused++;
	s = place_of(l, c->from.ip);
	if (!s->told || now - s->told >= TELL_EVERY) {
		s->told = now;
		log_warn("nfs.stranger", "%s is not in nfs_clients: its connections are closed", c->peer);
	}
	return false;
}
