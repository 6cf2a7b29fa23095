/* Where a server is: names, forwarded ports, and sites that no prefix tells apart. */
#include "common/config/config.h"

#include <criterion/criterion.h>
#include <stdio.h>

static const char common_part[] =
	"[cluster]\nid = 7\n[site hiroshima]\nid = 1\nprefixes = 10.1.0.0/16\n"
	"[site kanazawa]\nid = 2\nprefixes = 192.168.1.0/24\n[site nara]\nid = 3\nprefixes = 192.168.1.0/24\n"
	"[site osaka]\nid = 4\n[hint 18]\naddress = st1.example.com:7200\n";
#define CORE "[machine]\naddress = 192.168.1.10\ncore = 11\n"

static struct config c;
static char why[512];

static int parse(const char *more, const char *name)
{
	char text[4096];

	snprintf(text, sizeof(text), "%s%s", common_part, more);
	return config_parse(&c, text, name, "x.conf", why, sizeof(why));
}

static void is(const char *more, const char *name, const char *listen, const char *advertise, uint16_t site)
{
	cr_assert_eq(parse(more, name), 0, "%s", why);
	cr_assert_eq(c.doubts, 0, "%s", c.doubt[0]);
	cr_assert_str_eq(c.listen, listen);
	cr_assert_str_eq(c.advertise, advertise);
	cr_assert_eq(c.own_site, site, "%s", more);
}

static void refused(const char *more, const char *name, const char *words)
{
	cr_assert_eq(parse(more, name), -EINVAL, "%s", more);
	cr_assert(strstr(why, words), "%s", why);
}

Test(config_place, a_hint_server_with_a_name_listens_at_the_machines_address)
{
	is("[machine]\naddress = 10.1.0.8\nhint = 18\n", "hint", "10.1.0.8:7200", "st1.example.com:7200", 1);
	cr_assert_str_eq(c.hint[0].site_name, "hiroshima", "it has to tell the others");
	is("[server]\nid = 18\nkind = hint\nlisten = 10.1.0.8:1\ndirectory = /x\n", "", "10.1.0.8:1",
	   "st1.example.com:7200", 1);
	refused("[machine]\nhint = 18\n", "hint", "[machine] needs address");
	refused("[machine]\naddress = st1.example.com\n", "", "a name belongs in advertise");
}

Test(config_place, a_machine_advertises_its_core_and_hint_servers)
{
#define BEHIND CORE "core2 = 12\naccess = 19 /m\nadvertise = 10.1.0.1\n" \
	"[server core2]\nlisten = 192.168.1.10:9\n"
	is(BEHIND, "core", "192.168.1.10:7100", "10.1.0.1:7100", 1);
	cr_assert_str_eq(c.here[1].listen, "192.168.1.10:9", "the others here dial that");
	is(BEHIND, "core2", "192.168.1.10:9", "10.1.0.1:9", 1);
	is(BEHIND, "access", "192.168.1.10:7300", "192.168.1.10:7300", 1);
	is(CORE "site = osaka\nadvertise = fd00::1\n", "core", "192.168.1.10:7100", "[fd00::1]:7100", 4);
	refused(CORE "hint = 18\nadvertise = st2\nsite = nara\n", "hint",
	        "advertise st2:7200 is not the address of [hint 18]");
	refused(CORE "advertise = st2:7100\n", "", "without a port");
	refused(CORE "advertise = 10.1.0.300\n", "", "use a host name or an IP address");
	refused(CORE "[server core]\nadvertise = st2\n", "core", "use HOST:PORT");
	refused("[machine]\naddress = 0.0.0.0\ncore = 11\nsite = nara\n", "core", "nobody can connect");
}

Test(config_place, ipv6_addresses_that_cannot_work_are_explained)
{
	refused("[machine]\naddress = [fd00::1]\ncore = 11\nsite = nara\n", "", "without brackets");
	refused("[machine]\naddress = FE80::1\ncore = 11\nsite = nara\n", "", "is link-local");
	refused(CORE "advertise = [fd00::1]\n", "", "without brackets");
	refused(CORE "advertise = fe80::1\n", "", "is link-local");
	cr_assert_eq(parse(CORE "site = nara\n[server core]\nlisten = [fe80::1]:7100\n", "core"), 0, "%s", why);
	cr_assert_not_null(strstr(c.doubt[c.doubts - 1], "is link-local"));
}

Test(config_place, a_name_decides_the_site)
{
	is(CORE "site = nara\n", "core", "192.168.1.10:7100", "192.168.1.10:7100", 3);
	is(CORE "site = nara\n[server core]\nsite = osaka\n", "core", "192.168.1.10:7100", "192.168.1.10:7100",
	   4);
	is("site = osaka\n" CORE "hint = 18\n", "core", "192.168.1.10:7100", "192.168.1.10:7100", 4);
	refused("site = osaka\n" CORE "hint = 18\nsite = nara\n", "hint", "[hint 18] says site = osaka");
	refused(CORE "site = kobe\n", "core", "there is no [site kobe]");
	cr_assert_eq(parse(CORE, "core"), 0, "%s", why);
	cr_assert_eq(c.own_site, 2);
	cr_assert(strstr(c.doubt[0], "lies in both kanazawa and nara"), "%s", c.doubt[0]);
}
