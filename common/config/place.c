/* Where a server is: the address that others dial, and its site.
 *
 * No name is looked up for either, so a server starts and knows its site while the DNS is down. */
#include "common/config/parser.h"

#include <stdio.h>

#define OR_NAME_IT "add its network to a [site], or write site = NAME"
#define NO_SITE_OF_HINT "hint %u at %s lies in no site's prefixes: correct its address, " OR_NAME_IT

/* --- the keys --- */

static int take_site_name(struct parser *p, const char *value, char out[CONFIG_SITE_NAME_MAX])
{
	if (config_copy(out, CONFIG_SITE_NAME_MAX, value))
		return 1;
	out[0] = '\0';
	return config_wrong(p, "site \"%s\": use the name of a [site] section", value);
}

int config_take_hint_site(struct parser *p, const char *value)
{
	return take_site_name(p, value, p->hint->site_name);
}

int config_take_machine_site(struct parser *p, const char *value)
{
	return take_site_name(p, value, p->c->machine_site);
}

int config_take_server_site(struct parser *p, const char *value)
{
	return take_site_name(p, value, p->server_site);
}

int config_take_advertise(struct parser *p, const char *value)
{
	if (config_is_address(value) && config_copy(p->c->advertise, ADDR_TEXT_MAX, value))
		return 1;
	return config_wrong(p, "advertise \"%s\": use HOST:PORT, such as st1.example.com:7100, with %d "
	                    "characters at most", value, ADDR_TEXT_MAX - 1);
}

int config_take_machine_advertise(struct parser *p, const char *value)
{
	char text[ADDR_TEXT_MAX];

	if (config_is_link_local(value))
		return config_wrong(p, "advertise \"%s\" " LINK_LOCAL, value);
	if (config_join_address(value, UINT16_MAX, text) && config_is_address(text) &&
	    config_copy(p->c->machine_advertise, ADDR_TEXT_MAX, value))
		return 1;
	return config_wrong(p, "advertise \"%s\": use a host name or an IP address without a port%s, with %d "
	                    "characters at most", value, value[0] == '[' ? " and without brackets" : "",
	                    ADDR_TEXT_MAX - 7);
}

/* --- sites --- */

static uint16_t site_called(struct parser *p, const char *name)
{
	for (unsigned i = 0; i < p->c->sites; i++)
		if (strcmp(p->c->site[i].name, name) == 0)
			return p->c->site[i].id;
	if (!(p->wrong_in & 1u << SECTION_SITE))
		config_wrong(p, "site = %s, but there is no [site %s]", name, name);
	return 0;
}

/* Of two sites with the same prefix the first one counts, as it always has. */
static uint16_t site_at(struct parser *p, const char *addr)
{
	const struct config *c = p->c;
	const uint16_t site = map_site_of(c->site, c->sites, addr);
	unsigned first = 0;

	while (site && c->site[first].id != site)
		first++;
	for (unsigned i = first + 1; site && i < c->sites; i++) {
		const struct map_site both[] = {c->site[i], c->site[first]};

		if (map_site_of(both, 2, addr) != site) {
			config_doubt(p, "%s lies in both %s and %s, and counts for %s: write site = NAME", addr,
			             both[1].name, both[0].name, both[1].name);
			break;
		}
	}
	return site;
}

void config_place_hint(struct parser *p, struct config_hint *h)
{
	h->site = h->site_name[0] ? site_called(p, h->site_name) : site_at(p, h->addr);
	if (h->site == 0 && !h->site_name[0] && config_is_ip(h->addr))
		config_doubt(p, NO_SITE_OF_HINT, h->id, h->addr);
}

/* An address that all servers of a machine share is named in the same words for each, so that `distcloud check`
 * can say it once. */
static void no_site(struct parser *p)
{
	const struct config *c = p->c;
	char host[ADDR_TEXT_MAX] = "";
	uint16_t port;

	if (c->address[0] == '\0' || config_split_address(c->listen, host, sizeof(host), &port) < 0 ||
	    strcmp(host, c->address) != 0) {
		config_wrong(p, "%s lies in no site's prefixes: correct the address, " OR_NAME_IT, c->listen);
		return;
	}
	p->line = p->address_line;
	for (unsigned i = 0; i < c->hints && !p->line; i++)
		if (config_split_address(c->hint[i].addr, host, sizeof(host), &port) == 0 &&
		    strcmp(host, c->address) == 0) {
			config_wrong(p, NO_SITE_OF_HINT, c->hint[i].id, c->hint[i].addr);
			return;
		}
	config_wrong(p, "address %s lies in no site's prefixes: correct it, " OR_NAME_IT, c->address);
	p->line = 0;
}

/* That of the server, of its machine, or of the machine's hint server; "": none is given. */
static const char *own_site_name(const struct parser *p)
{
	const struct config *c = p->c;

	if (p->server_site[0] || c->machine_site[0])
		return p->server_site[0] ? p->server_site : c->machine_site;
	for (const struct config_hint *h = c->hint; h < c->hint + c->hints; h++) {
		bool here = h->id == c->id;

		for (unsigned i = 0; i < c->servers; i++)
			here |= h->id == c->here[i].id;
		if (here && h->site_name[0])
			return h->site_name;
	}
	return "";
}

/* A public address tells more than a private one. */
static void find_own_site(struct parser *p, const char *name)
{
	struct config *c = p->c;
	const bool forwarded = strcmp(c->advertise, c->listen) != 0;

	if (name[0]) {
		c->own_site = site_called(p, name);
		return;
	}
	c->own_site = site_at(p, forwarded ? c->advertise : c->machine_advertise);
	if (c->own_site == 0)
		c->own_site = site_at(p, c->listen);
	if (c->own_site == 0)
		no_site(p);
}

/* --- the server that is asked for --- */

static bool is_wildcard(const char *addr)
{
	return strncmp(addr, "0.0.0.0:", 8) == 0 || strncmp(addr, "[::]:", 5) == 0;
}

/* Others learn the site from the server itself, if its address does not tell. */
static void check_own_hint(struct parser *p, struct config_hint *h, bool named)
{
	const struct config *c = p->c;

	if (strcmp(h->addr, c->advertise) != 0)
		config_wrong(p, "%s %s is not the address of [hint %u]",
		             strcmp(c->advertise, c->listen) ? "advertise" : "listen", c->advertise, c->id);
	if (c->own_site == 0 || (!named && h->site == c->own_site))
		return;
	if (h->site_name[0] && h->site != c->own_site)
		config_wrong(p, "[hint %u] says site = %s, but this server is in %s", c->id, h->site_name,
		             config_site_name(c, c->own_site));
	h->site = c->own_site;
	snprintf(h->site_name, sizeof(h->site_name), "%.31s", config_site_name(c, c->own_site));
}

void config_place_server(struct parser *p, struct config_hint *own)
{
	struct config *c = p->c;
	const char *name = own_site_name(p);

	if (c->advertise[0] == '\0')
		memcpy(c->advertise, own && config_is_name(own->addr) ? own->addr : c->listen, ADDR_TEXT_MAX);
	find_own_site(p, name);
	if (name[0] && c->kind != SERVER_ACCESS && is_wildcard(c->advertise))
		config_wrong(p, "nobody can connect to %s: say with advertise where others reach this machine",
		             c->advertise);
	else if (own)
		check_own_hint(p, own, name[0] != '\0');
}
