/* A background copy spares the links between sites (docs/internals/data-path.md).
 *
 * Its source is a replica in the target's site, if that has one. And if neither of the two is in this site, the
 * source sends the pages to the target itself, so that only checksums come here. The install is the same one
 * that this server would send, under the same conditions, and the target answers it here.
 *
 * Whatever goes wrong, the pages are then read and installed as usual. The forwarded install may still arrive,
 * as a repeated one may. */
#include "access-server/volume/recovery/copy.h"
#include "common/wire/forward.h"

static uint16_t site_of(const struct copy *c, server_id_t id)
{
	const struct map_server *s = map_find_server(c->f->blocks.map, id);

	if (!s && c->f->v->rpc.newest)
		s = map_find_server(c->f->v->rpc.newest, id);
	return s ? s->site : 0;
}

/* A slot of `sources` in that site, or else `from`. That of `to` stands for the replica that a move
 * replaces. */
static unsigned source_in(const struct copy *c, const server_id_t server[SLOTS], uint16_t site)
{
	struct volume *v = c->f->v;

	for (unsigned i = 0; i < SLOTS && c->f->blocks.site[c->from] != site; i++)
		if (c->sources >> i & 1 && c->f->blocks.site[i] == site && !peer_unwell(v, server[i]) &&
		    !peer_may_have_gone_back(v, server[i]))
			return i;
	return c->from;
}

static void change_source(struct copy *c, const server_id_t server[SLOTS], unsigned source)
{
	c->spares_link = source != c->from;
	if (source == c->to) { /* the target of a move can stand in any slot */
		c->to = c->from;
		c->server[c->to] = c->into;
	} else if (source != c->from) {
		c->spare = (uint8_t)((c->spare | 1u << c->from) & ~(1u << source));
	}
	c->from = source;
	c->server[source] = server[source];
}

bool forward_choose(struct copy *c)
{
	struct volume *v = c->f->v;
	const bool spares_links =
		c->sources && c->priority == PRIORITY_BACKGROUND && c->bytes >= v->config.relay_bytes;
	const uint16_t site = spares_links ? site_of(c, c->server[c->to]) : 0;
	server_id_t server[SLOTS];
	struct route *route;
	unsigned source;

	if (!site || !file_place(c->f, c->no, server))
		return true;
	c->sources &= (uint8_t)~stale_mask(c->f, c->no, server);
	source = source_in(c, server, site);
	if (site == v->config.site) {
		change_source(c, server, source);
		return true;
	}
	if (c->f->blocks.site[source] == v->config.site)
		return true;
	route = route_get(v, server[source], c->server[c->to]);
	if (route && route->state == ROUTE_OPEN) {
		change_source(c, server, source);
		c->route = route;
		c->spares_link = true;
	}
	return !route || route->state != ROUTE_PROBED || route->blocked;
}

/* Such copies would otherwise keep their places for seconds, while a flush may need one (P6). */
bool forward_goes_on(const struct copy *c)
{
	return !peer_unwell(c->f->v, c->server[c->from]) &&
	       (!c->forwarded || (c->route->state == ROUTE_OPEN && !c->forwarded->refused));
}

void forward_cancel(struct copy *c)
{
	c->route = NULL;
	c->sources = 0;
	if (!c->forwarded)
		return;
	rpc_cancel(c->forwarded);
	rpc_cancel(c->rpc);
	c->forwarded = c->rpc = NULL;
	copy_read_pages(c);
}

static bool on_forwarded(struct rpc *rpc, const struct msg *m)
{
	struct copy *c = rpc->ctx;
	bool finished;

	if (!copy_take(rpc, m, &finished))
		return finished;
	if (m->read_reply.status != STATUS_OK)
		forward_cancel(c);
	return true;
}

/* Nobody repeats a forwarded install, and one that is malformed may be the source's fault. */
static bool on_installed(struct rpc *rpc, const struct msg *m)
{
	struct copy *c = rpc->ctx;
	const unsigned status = m->install_reply.status;

	if (status == STATUS_FENCED || status == STATUS_BUSY || status == STATUS_PENDING ||
	    status == STATUS_INVALID) {
		forward_cancel(c);
		return true;
	}
	rpc_cancel(c->rpc);
	c->forwarded = NULL;
	return copy_on_installed(rpc, m);
}

bool forward_pages(struct copy *c)
{
	const struct msg expected = {.type = MSG_TYPE_install, .dst = c->server[c->to]};
	struct msg m = {.type = MSG_TYPE_copy, .dst = c->server[c->from], .priority = c->priority};
	struct msg_install install = {0};

	if (!c->route || c->route->state != ROUTE_OPEN)
		return false;
	copy_install_fill(c, PAGE_WANTED, &install);
	c->forwarded = rpc_expect_leased(c->f, &expected, on_installed, c);
	m.copy = msg_copy_of(&install);
	m.copy.forward = expected.dst;
	m.copy.forward_map = file_placement(c->f, expected.dst);
	m.copy.forward_id = c->forwarded->id;
	c->rpc = file_rpc(c->f, &m, on_forwarded, c, 0);
	copy_install_free(&install);
	return true;
}
