/* The name, address and network of this machine. Only the resolver may be asked. */
#include "cli/host/system.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <linux/if_addr.h>
#include <linux/in6.h>
#include <net/if.h>
#include <net/route.h>
#include <netdb.h>
#include <stdio.h>
#include <unistd.h>

static const uint8_t *bytes_of(const struct sockaddr *sa)
{
	return sa->sa_family == AF_INET ? (const uint8_t *)&((const struct sockaddr_in *)sa)->sin_addr
	                                : ((const struct sockaddr_in6 *)sa)->sin6_addr.s6_addr;
}

static struct addrinfo *look_up(const char *host, unsigned port, int flags)
{
	const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = flags};
	struct addrinfo *found;
	char digits[8];

	snprintf(digits, sizeof(digits), "%u", port);
	return getaddrinfo(host, digits, &hints, &found) == 0 ? found : NULL;
}

/* Connecting a datagram socket only asks the routing table. IPv6 would prefer a temporary address. */
static bool source_for(const char *towards, char out[ADDR_TEXT_MAX])
{
	const int lasting = IPV6_PREFER_SRC_PUBLIC;
	struct sockaddr_storage own = {0};
	socklen_t len = sizeof(own);
	struct addrinfo *to = NULL;
	uint16_t port;
	bool found;
	int fd;

	if (config_split_address(towards, out, ADDR_TEXT_MAX, &port) < 0 || !(to = look_up(out, port, 0)))
		return false;
	fd = socket(to->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd >= 0 && to->ai_family == AF_INET6)
		(void)setsockopt(fd, IPPROTO_IPV6, IPV6_ADDR_PREFERENCES, &lasting, sizeof(lasting));
	found = fd >= 0 && connect(fd, to->ai_addr, to->ai_addrlen) == 0 &&
	        getsockname(fd, (struct sockaddr *)&own, &len) == 0 &&
	        inet_ntop(own.ss_family, bytes_of((struct sockaddr *)&own), out, ADDR_TEXT_MAX);
	shut(fd);
	freeaddrinfo(to);
	return found;
}

/* --- what only /proc tells of IPv6 --- */

static bool parse_hex(const char *text, uint8_t out[16])
{
	for (unsigned i = 0; i < 16; i++)
		if (sscanf(text + 2 * i, "%2hhx", &out[i]) != 1)
			return false;
	return true;
}

/* IFA_F_*; 0 for IPv4. */
static unsigned flags_of(const struct sockaddr *sa)
{
	FILE *f = sa->sa_family == AF_INET6 ? fopen("/proc/net/if_inet6", "re") : NULL;
	unsigned flags, found = 0;
	char hex[33] = "";
	uint8_t bytes[16];

	while (f && fscanf(f, "%32s %*x %*x %*x %x %*s", hex, &flags) == 2)
		if (parse_hex(hex, bytes) && memcmp(bytes, bytes_of(sa), sizeof(bytes)) == 0)
			found = flags;
	if (f)
		fclose(f);
	return found;
}

/* The interface of the best route to exactly this network; "" if there is none. */
static void interface_to(const struct prefix *network, char out[IF_NAMESIZE])
{
	FILE *f = fopen("/proc/net/ipv6_route", "re");
	unsigned bits, metric, flags, best = UINT32_MAX;
	char hex[33] = "", name[IF_NAMESIZE];
	uint8_t to[16];

	out[0] = '\0';
	while (f &&
	       fscanf(f, "%32s %x %*s %*x %*s %x %*x %*x %x %15s", hex, &bits, &metric, &flags, name) == 5) {
		if (bits != network->bits || (flags & RTF_REJECT) || metric >= best || !parse_hex(hex, to) ||
		    !prefix_holds(network, 6, to))
			continue;
		best = metric;
		memcpy(out, name, sizeof(name));
	}
	if (f)
		fclose(f);
}

/* An address from DHCPv6 has 128 bits, and a route tells the network of its link. That of a tunnel may span
 * sites. */
static void widen_to_link(const struct ifaddrs *a, struct prefix *network)
{
	struct prefix link = {.family = 6, .bits = 64};
	char interface[IF_NAMESIZE];

	memcpy(link.addr, network->addr, link.bits / 8);
	interface_to(&link, interface);
	if ((a->ifa_flags & IFF_BROADCAST) && strcmp(interface, a->ifa_name) == 0)
		*network = link;
}

/* --- addresses --- */

/* That of IPv4, for which the kernel lists the best route first, or else of IPv6; "" if there is none. */
static void default_interface(char out[IF_NAMESIZE])
{
	FILE *f = fopen("/proc/net/route", "re");
	unsigned to = 1, mask = 1;
	char line[256];

	while (f && (to || mask) && fgets(line, sizeof(line), f))
		if (sscanf(line, "%15s %x %*x %*x %*d %*d %*d %x", out, &to, &mask) != 3)
			to = 1;
	if (to || mask)
		interface_to(&(struct prefix){.family = 6}, out);
	if (f)
		fclose(f);
}

static void describe(const struct ifaddrs *a, struct host *out)
{
	const bool four = a->ifa_addr->sa_family == AF_INET;
	const uint8_t *own = bytes_of(a->ifa_addr), *mask = bytes_of(a->ifa_netmask);

	out->network = (struct prefix){.family = four ? 4 : 6};
	for (unsigned i = 0; i < (four ? 4u : 16u); i++) {
		out->network.addr[i] = own[i] & mask[i];
		out->network.bits = (uint8_t)(out->network.bits + __builtin_popcount(mask[i]));
	}
	if (out->network.bits == 128)
		widen_to_link(a, &out->network);
	(void)inet_ntop(a->ifa_addr->sa_family, own, out->address, sizeof(out->address));
}

static bool is_same(const struct ifaddrs *a, const char *address)
{
	uint8_t bytes[16];

	return inet_pton(a->ifa_addr->sa_family, address, bytes) == 1 &&
	       memcmp(bytes, bytes_of(a->ifa_addr), a->ifa_addr->sa_family == AF_INET ? 4 : 16) == 0;
}

static bool is_reachable(const struct ifaddrs *a)
{
	const uint8_t *own = bytes_of(a->ifa_addr);
	const bool link_local = a->ifa_addr->sa_family == AF_INET ? own[0] == 169 && own[1] == 254
	                                                          : own[0] == 0xfe && (own[1] & 0xc0) == 0x80;

	return (a->ifa_flags & IFF_UP) && !(a->ifa_flags & IFF_LOOPBACK) && !link_local &&
	       !(flags_of(a->ifa_addr) & (IFA_F_TEMPORARY | IFA_F_DEPRECATED | IFA_F_DADFAILED));
}

/* How many addresses fit; *out is the first. With a default route, only the first of its interface does. */
static unsigned search(const char *address, struct host *out)
{
	struct ifaddrs *all;
	char interface[IF_NAMESIZE];
	unsigned n = 0;

	default_interface(interface);
	if (getifaddrs(&all) < 0)
		return 0;
	for (const struct ifaddrs *a = all; a && !(n && (address || interface[0])); a = a->ifa_next) {
		if (!a->ifa_addr || !a->ifa_netmask ||
		    (a->ifa_addr->sa_family != AF_INET && a->ifa_addr->sa_family != AF_INET6))
			continue;
		if (address ? !is_same(a, address)
		            : !is_reachable(a) || (interface[0] && strcmp(a->ifa_name, interface) != 0))
			continue;
		if (n++ == 0)
			describe(a, out);
	}
	freeifaddrs(all);
	return n;
}

static bool is_loopback(const char *address)
{
	return strncmp(address, "127.", 4) == 0 || strcmp(address, "::1") == 0;
}

bool host_has_address(const char *addr)
{
	char ip[ADDR_TEXT_MAX];
	struct host found;
	uint16_t port;

	return config_split_address(addr, ip, sizeof(ip), &port) == 0 &&
	       (is_loopback(ip) || strcmp(ip, "0.0.0.0") == 0 || strcmp(ip, "::") == 0 ||
	        search(ip, &found) > 0);
}

bool host_is_plain_name(const char *text)
{
	static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_";

	return text[0] && !text[strspn(text, plain)] && strlen(text) < sizeof(((struct map_site *)0)->name);
}

/* NULL: servers can keep it, as far as its kind tells. */
static const char *why_unfit(const char *address)
{
	struct sockaddr_in6 six = {.sin6_family = AF_INET6};
	char bare[ADDR_TEXT_MAX];

	snprintf(bare, sizeof(bare), "%.*s", (int)strcspn(address, "%"), address);
	if (inet_pton(AF_INET6, bare, &six.sin6_addr) != 1)
		return NULL;
	if (IN6_IS_ADDR_LINKLOCAL(&six.sin6_addr))
		return "a link-local address, which no other network reaches";
	if (flags_of((struct sockaddr *)&six) & IFA_F_TEMPORARY)
		return "a temporary address, which this machine gives up within days";
	return NULL;
}

bool host_find(const char *address, const char *towards, struct host *out)
{
	char name[256] = "", source[ADDR_TEXT_MAX];

	(void)gethostname(name, sizeof(name) - 1);
	name[MIN(strcspn(name, "."), sizeof(out->name) - 1)] = '\0';
	*out = (struct host){.name = "site"};
	if (host_is_plain_name(name) && strcmp(name, "localhost") != 0)
		memcpy(out->name, name, sizeof(out->name));
	if (address && towards && is_loopback(address) && !(source_for(towards, source) && is_loopback(source)))
		return fail("%s is a loopback address, which no other machine reaches: name another one "
		            "with --address, or leave that out", ctl_shown(address));
	if (!address && towards && source_for(towards, source))
		address = source;
	if (address && why_unfit(address))
		return fail("%s is %s: name a lasting, routed one with --address", ctl_shown(address),
		            why_unfit(address));
	if (search(address, out) == 1)
		return true;
	return address ? fail("%s is no IP address of this machine", ctl_shown(address))
	               : fail("cannot tell at which address the other machines reach this one: name it "
	                      "with --address");
}

void host_find_names(struct host *h)
{
	struct addrinfo *found;

	(void)gethostname(h->names[0], sizeof(h->names[0]) - 1);
	found = look_up(h->names[0], 0, AI_CANONNAME);
	if (found && found->ai_canonname)
		snprintf(h->names[1], sizeof(h->names[1]), "%s", found->ai_canonname);
	if (found)
		freeaddrinfo(found);
}

static int try_port(const char *address, unsigned port)
{
	struct addrinfo *at = look_up(address, port, AI_NUMERICHOST);
	const int fd = at ? socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0) : -1, yes = 1;
	int rc = 0;

	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes)) < 0 ||
	    bind(fd, at->ai_addr, at->ai_addrlen) < 0)
		rc = at ? -errno : -EINVAL;
	shut(fd);
	if (at)
		freeaddrinfo(at);
	return rc;
}

bool host_port_is_used(const char *address, unsigned port)
{
	return try_port(address, port) == -EADDRINUSE;
}

bool host_port_is_free(const struct host *h, unsigned port)
{
	const int rc = try_port(h->address, port);

	return rc == 0 || fail("cannot listen at %s on port %u: %s%s", h->address, port, err_text(rc),
	                       rc == -EADDRINUSE ? "; stop the program that does" : "");
}
