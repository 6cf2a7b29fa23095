#include "access-server/nfs/failover/failover.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/rtnetlink.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

/* --- the address --- */

static uint32_t network_of(uint32_t ip, unsigned bits)
{
	return bits == 0 ? 0 : ip & htobe32(UINT32_MAX << (32 - bits));
}

/* The device that has another address of the network, or this one. */
static int find_device(uint32_t ip, unsigned bits)
{
	struct ifaddrs *all, *a;
	int device = -ENODEV;

	if (getifaddrs(&all) < 0)
		return -errno;
	for (a = all; a && device < 0; a = a->ifa_next) {
		const struct sockaddr_in *at = (const void *)a->ifa_addr;

		if (at && at->sin_family == AF_INET && a->ifa_flags & IFF_UP &&
		    network_of(at->sin_addr.s_addr, bits) == network_of(ip, bits))
			device = (int)if_nametoindex(a->ifa_name);
	}
	freeifaddrs(all);
	return device;
}

struct request {
	struct nlmsghdr head;
	struct ifaddrmsg addr;
	uint8_t attributes[64];
};

static void add_attribute(struct request *r, unsigned short type, const void *data, size_t len)
{
	struct rtattr *a = (void *)((uint8_t *)r + NLMSG_ALIGN(r->head.nlmsg_len));

	a->rta_type = type;
	a->rta_len = (unsigned short)RTA_LENGTH(len);
	memcpy(RTA_DATA(a), data, len);
	r->head.nlmsg_len = (uint32_t)(NLMSG_ALIGN(r->head.nlmsg_len) + RTA_ALIGN(a->rta_len));
}

static int ask_kernel(struct request *r)
{
	struct {
		struct nlmsghdr head;
		struct nlmsgerr error;
		uint8_t rest[256];
	} answer;
	int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE), rc = 0;

	if (fd < 0)
		return -errno;
	r->head.nlmsg_flags |= NLM_F_REQUEST | NLM_F_ACK;
	if (send(fd, r, r->head.nlmsg_len, 0) < 0 || recv(fd, &answer, sizeof(answer), 0) < 0)
		rc = -errno;
	else if (answer.head.nlmsg_type == NLMSG_ERROR)
		rc = answer.error.error;
	close(fd);
	return rc;
}

static struct request request(unsigned short type, uint32_t ip, unsigned bits, int device)
{
	struct request r = {
		.head = {.nlmsg_len = NLMSG_LENGTH(sizeof(struct ifaddrmsg)), .nlmsg_type = type},
		.addr = {.ifa_family = AF_INET, .ifa_prefixlen = (uint8_t)bits, .ifa_index = (uint32_t)device},
	};

	add_attribute(&r, IFA_LOCAL, &ip, sizeof(ip));
	add_attribute(&r, IFA_ADDRESS, &ip, sizeof(ip));
	return r;
}

int address_renew(uint32_t ip, unsigned bits, unsigned seconds)
{
	const struct ifa_cacheinfo life = {.ifa_prefered = seconds, .ifa_valid = seconds};
	int device = find_device(ip, bits), rc;
	struct request r;

	if (device < 0)
		return device;
	/* As a host's address: the network's own route stays with the machine's own address. */
	r = request(RTM_NEWADDR, ip, 32, device);
	r.head.nlmsg_flags = NLM_F_CREATE | NLM_F_REPLACE;
	add_attribute(&r, IFA_CACHEINFO, &life, sizeof(life));
	rc = ask_kernel(&r);
	return rc < 0 ? rc : device;
}

void address_remove(uint32_t ip, unsigned bits)
{
	int device = find_device(ip, bits);
	struct request r;

	if (device < 0)
		return;
	r = request(RTM_DELADDR, ip, 32, device);
	(void)ask_kernel(&r);
}

/* --- others --- */

void address_announce(uint32_t ip, int device)
{
	struct {
		struct arphdr head;
		uint8_t from[ETH_ALEN], from_ip[4], to[ETH_ALEN], to_ip[4];
	} __attribute__((packed)) arp = {
		.head = {htons(ARPHRD_ETHER), htons(ETH_P_IP), ETH_ALEN, 4, htons(ARPOP_REQUEST)},
	};
	struct sockaddr_ll at = {.sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ARP),
	                         .sll_ifindex = device, .sll_halen = ETH_ALEN};
	struct ifreq link = {0};
	int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return;
	if (if_indextoname((unsigned)device, link.ifr_name) && ioctl(fd, SIOCGIFHWADDR, &link) == 0 &&
	    link.ifr_hwaddr.sa_family == ARPHRD_ETHER) {
		memcpy(arp.from, link.ifr_hwaddr.sa_data, ETH_ALEN);
		memcpy(arp.from_ip, &ip, 4);
		memcpy(arp.to_ip, &ip, 4);
		memset(at.sll_addr, 0xff, ETH_ALEN);
		(void)sendto(fd, &arp, sizeof(arp), 0, (struct sockaddr *)&at, sizeof(at));
	}
	close(fd);
}

static uint16_t sum_of(const void *data, size_t len)
{
	const uint8_t *p = data;
	uint32_t sum = 0;

	for (size_t i = 0; i < len; i += 2)
		sum += (uint32_t)(p[i] << 8 | p[i + 1]);
	while (sum >> 16)
		sum = (sum & 0xffff) + (sum >> 16);
	return htons((uint16_t)~sum);
}

/* An acknowledgement of nothing: the client's answer gets a reset, as nobody here knows the connection. */
void address_tickle(uint32_t ip, uint16_t port, uint32_t client, uint16_t client_port)
{
	struct {
		uint32_t from, to;
		uint8_t zero, protocol;
		uint16_t len;
		struct tcphdr tcp;
	} __attribute__((packed)) packet = {
		.from = ip, .to = client, .protocol = IPPROTO_TCP, .len = htons(sizeof(struct tcphdr)),
		.tcp = {.source = port, .dest = client_port, .doff = sizeof(struct tcphdr) / 4,
		        .ack = 1, .window = htons(1024)},
	};
	struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr.s_addr = ip};
	struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr.s_addr = client};
	int fd = socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_TCP);

	if (fd < 0)
		return;
	packet.tcp.check = sum_of(&packet, sizeof(packet));
	if (bind(fd, (struct sockaddr *)&own, sizeof(own)) == 0)
		(void)sendto(fd, &packet.tcp, sizeof(packet.tcp), MSG_DONTWAIT, (struct sockaddr *)&to,
		             sizeof(to));
	close(fd);
}
