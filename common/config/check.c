/* What must hold between the keys of a configuration, and what follows from them. */
#include "common/config/parser.h"

#include "common/config/front_keys.h"

#define ACCESS_MEMORY_LEAST (128 * CONFIG_MiB)

static void check_sites(struct parser *p)
{
	for (unsigned i = 0; i < p->c->sites; i++)
		if (p->c->site[i].id == 0)
			config_wrong(p, "site %s needs an id", p->c->site[i].name);
}

static void check_hints(struct parser *p)
{
	struct config *c = p->c;
	unsigned votes = 0, reached = 0, wrongs = c->wrongs;

	for (unsigned i = 0; i < c->hints; i++) {
		struct config_hint *h = &c->hint[i];

		if (h->addr[0] == '\0')
			config_wrong(p, "hint %u has no address", h->id);
		for (unsigned j = 0; j < i && h->addr[0] != '\0'; j++)
			if (strcmp(h->addr, c->hint[j].addr) == 0)
				config_wrong(p, "hints %u and %u have the same address", c->hint[j].id, h->id);
		config_place_hint(p, h);
		votes += h->vote;
		reached += config_is_address(h->addr);
	}
	if (c->hints == 0)
		config_wrong(p, "no [hint ID] section: a cluster needs at least one hint server");
	else if (reached == 0 && c->wrongs == wrongs)
		config_wrong(p, "no hint server has an IP address or a host name, such as 127.1.0.1:7100");
	else if (votes == 0)
		config_wrong(p, "no hint server has a vote: write vote = yes in its section");
}

int config_check_session(struct parser *p)
{
	if (p->c->session < 2 * p->c->shared)
		return config_wrong(p, "session must be at least twice as long as shared");
	return 1;
}

/* A server that listens on one address gets only clients of that family. */
static void doubt_family(struct parser *p, const char *key, const struct prefix *client, unsigned n,
                         const char *listen)
{
	const unsigned family = listen[0] == '[' ? 6 : 4;
	bool some = n == 0 || strncmp(listen, "[::]:", strlen("[::]:")) == 0;

	for (unsigned i = 0; i < n; i++)
		some |= client[i].family == family;
	if (!some)
		config_doubt(p, "%s lets nobody in, since the server listens on IPv%u only: add the clients' "
		                "IPv%u networks", key, family, family);
}

static void check_nfs(struct parser *p)
{
	if (!p->c->nfs_address.family)
		doubt_family(p, "nfs_clients", p->c->nfs_client, p->c->nfs_clients, p->c->listen);
	if (p->c->nfs_clients > 0 && !p->c->nfs)
		config_wrong(p,
		             "nfs_clients is given, but there is no NFS server: add nfs = yes, or take it out");
	if (p->c->nfs_address.family && !p->c->nfs)
		config_wrong(p, "nfs_address is given, but there is no NFS server: add nfs = yes, or take it "
		                "out");
	if (p->c->nfs_squash != NFS_SQUASH_NONE && !p->c->nfs)
		config_doubt(p, "nfs_squash has no effect, as there is no NFS server: add nfs = yes, or take "
		                "it out");
	if (p->c->nfs_version && !p->c->nfs)
		config_doubt(p, "nfs_version has no effect, as there is no NFS server: add nfs = yes, or take "
		                "it out");
	if (p->c->nfs && p->c->nfs_clients == 0 && !p->c->project)
		config_doubt(
		    p, "nfs = yes serves nobody without nfs_clients, but for the networks of projects: add the "
		       "networks of the clients, such as nfs_clients = 10.1.0.0/16");
}

static void check_nbd(struct parser *p)
{
	if (!p->c->nbd && (p->c->nbd_group[0] || p->c->nbd_directory[0]))
		config_doubt(p, "%s has no effect, as there is no NBD server: add nbd = yes, or take it out",
		             p->c->nbd_group[0] ? "nbd_group" : "nbd_directory");
}

static bool is_loopback(const char *address)
{
	const struct map_site loopback = {
		.id = 1, .prefixes = 2, .prefix = {{4, 8, {127}}, {6, 128, {[15] = 1}}}};

	return map_site_of(&loopback, 1, address) != 0;
}

static void check_http(struct parser *p)
{
	const struct config *c = p->c;

	if (c->http_clients > 0 && !c->http[0])
		config_wrong(p, "http_clients is given without http: add http = ADDRESS:PORT, or take it out");
	if (c->http_names[0] && !c->http[0])
		config_wrong(p, "http_names is given without http: add http = ADDRESS:PORT, or take it out");
	if (c->http[0] && c->http_clients == 0 && !is_loopback(c->http))
		config_wrong(p, "http = %s needs http_clients, since the page shows file names without a "
		             "password: add the networks that may read it, such as http_clients = 10.1.0.0/16",
		             c->http);
	if (c->http[0])
		doubt_family(p, "http_clients", c->http_client, c->http_clients, c->http);
	if (c->http[0] && strcmp(c->http, c->listen) == 0)
		config_wrong(p, "http and listen are both %s: give http a port of its own", c->http);
}

int config_check_memory(struct parser *p)
{
	if (p->c->kind == SERVER_ACCESS && p->c->memory < ACCESS_MEMORY_LEAST)
		return config_wrong(p, "memory is too little for an access server: use 128MiB or more");
	return 1;
}

int config_check_buffer(struct parser *p)
{
	const uint64_t memory = p->c->memory;

	if (!p->c->given.buffer)
		p->c->buffer = memory / 2;
	if (p->c->buffer > memory / 2)
		return config_wrong(p, "buffer may be half of memory at most (memory is %" PRIu64 "MiB): raise "
		                    "memory, or lower buffer", memory >> 20);
	return 1;
}

/* Pages in the cache occupy buffers of that memory. With none left, every request would wait for a
 * checkpoint, which starts when half of the cache is full, or after half a minute. */
int config_check_cache(struct parser *p)
{
	const uint64_t memory = p->c->memory;

	if (!p->c->given.cache)
		p->c->cache = MIN(p->c->cache, memory);
	return p->c->cache <= memory ? 1
	       : config_wrong(p, "cache (%" PRIu64 "MiB) may not be larger than memory (%" PRIu64 "MiB): raise "
	                      "memory, or lower cache", p->c->cache >> 20, memory >> 20);
}

static void check_mount(struct parser *p)
{
	const struct config *c = p->c;
	struct front_key other;

	if (c->mount[0] != '\0' || config_front_key(c, 0, &other))
		return;
	for (unsigned i = 0; i < c->servers; i++) {
		const struct config_here *here = &c->here[i];

		if (here->id != c->id)
			continue;
		p->line = here->line;
		config_wrong(p, "%s does not say where to mount the datastore: write %s = %u /datastore",
		             here->name, here->name, here->id);
		p->line = 0;
		return;
	}
	config_wrong(p, "an access server needs mount, such as mount = /datastore, or nfs = yes");
}

static bool lies_in(const char *path, const char *dir)
{
	size_t len = strlen(dir);

	while (len > 0 && dir[len - 1] == '/')
		len--;
	return strncmp(path, dir, len) == 0 && (path[len] == '/' || path[len] == '\0');
}

/* Commands empty a server's directories, and must not meet one inside the other. */
static void check_data_directory(struct parser *p)
{
	const char *own = p->c->directory, *data = p->c->data_directory;

	if (data[0] && (lies_in(data, own) || lies_in(own, data)))
		config_wrong(p, "data_directory %s and the server's directory %s may not be the same, or one "
		             "inside the other: name a directory on another disk", data, own);
}

static void check_server(struct parser *p)
{
	struct config *c = p->c;
	struct config_hint *listed = NULL;

	if (c->id == 0 || c->kind == 0 || c->listen[0] == '\0' || c->directory[0] == '\0') {
		config_wrong(p, "[server] needs id, kind, listen and directory");
		return;
	}
	for (unsigned i = 0; i < c->hints; i++)
		if (c->hint[i].id == c->id)
			listed = &c->hint[i];
	config_place_server(p, c->kind == SERVER_HINT ? listed : NULL);
	config_check_kinds(p);
	if (listed && c->kind != SERVER_HINT)
		config_wrong(p, "id %u belongs to [hint %u]: use another one", c->id, c->id);
	if (!listed && c->kind == SERVER_HINT)
		config_wrong(p, "[server] is hint server %u, but there is no [hint %u]", c->id, c->id);
	if (c->kind == SERVER_ACCESS) {
		check_mount(p);
		check_nfs(p);
		check_nbd(p);
	}
	if (c->kind == SERVER_HINT)
		check_http(p);
	if (c->kind == SERVER_CORE)
		check_data_directory(p);
	config_check_limits(p);
}

void config_check(struct parser *p)
{
	/* What seems to be missing may be in a section that could not be read. */
	const uint32_t unread = p->wrong_in, sites = 1u << SECTION_SITE, hints = 1u << SECTION_HINT,
	               servers = 1u << SECTION_MACHINE | 1u << SECTION_SERVER;
	struct config *c = p->c;
	unsigned wrongs = c->wrongs;

	p->line = 0;
	if (c->cluster == 0 && !(unread & 1u << SECTION_CLUSTER))
		config_wrong(p, "[cluster] has no id");
	if (!(unread & sites))
		check_sites(p);
	if (!(unread & hints))
		check_hints(p);
	if (c->wrongs == wrongs && !(unread & (hints | servers)))
		config_use_machine(p);
	if (c->wrongs == wrongs && !(unread & (sites | hints | servers)) &&
	    (p->server_line || c->kind != 0))
		check_server(p);
}

const char *config_site_name(const struct config *c, uint16_t site)
{
	for (unsigned i = 0; i < c->sites; i++)
		if (c->site[i].id == site)
			return c->site[i].name;
	return "?";
}

const char *config_kind_name(enum server_kind kind)
{
	static const char *const name[] = {"?", "core", "access", "hint", "admin"};

	return kind < ARRAY_LEN(name) ? name[kind] : "?";
}

void config_hints_by_distance(const struct config *c, uint16_t site,
                              unsigned order[CONFIG_HINTS_MAX])
{
	unsigned n = 0;

	for (unsigned near = 2; near-- > 0;)
		for (unsigned i = 0; i < c->hints; i++)
			if ((c->hint[i].site == site) == (near == 1))
				order[n++] = i;
}
