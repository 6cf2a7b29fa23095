/* Files as people, Windows and earlier releases leave them: read as they are meant, or refused by cause. */
#include "common/config/config.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static const char common_part[] =
	"[cluster]\nid = 7\nname = demo # of us all\n"
	"[site hiroshima]\nid = 1  # never again\nprefixes = 127.1.0.0/16 fd00:1::/32 # the rack\n"
	"[hint 18]\naddress = 127.1.0.8:7200 # upstairs\n";
#define CORE "[server]\nid = 11\nkind = core\nlisten = 127.1.0.1:7100\n"

static struct config c;
static char why[512];

static int parse(const char *more)
{
	char text[4096];

	snprintf(text, sizeof(text), "%s%s", common_part, more);
	return config_parse(&c, text, "", "x.conf", why, sizeof(why));
}

static void doubts(const char *more, const char *sentence)
{
	cr_assert_eq(parse(more), 0, "%s", why);
	cr_assert_eq(c.doubts, 1);
	cr_assert_str_eq(c.doubt[0], sentence);
}

Test(config_typed, a_comment_is_no_part_of_its_value)
{
	cr_assert_eq(parse(CORE "directory = /srv/core  # ssd\ncapacity = 2TiB# no comment\n"), -EINVAL);
	cr_assert_eq(parse(CORE "directory = /srv/core\t# ssd; new\ncapacity = 2TiB # more\n"), 0, "%s", why);
	cr_assert_str_eq(c.directory, "/srv/core");
	cr_assert_str_eq(c.directory_before, "/srv/core\t# ssd; new");
	cr_assert_str_eq(c.name, "demo");
	cr_assert_str_eq(c.name_before, "demo # of us all");
	cr_assert_eq(c.capacity, (uint64_t)2 << 40);
	cr_assert_eq(c.doubts, 0);
}

Test(config_typed, a_value_may_have_the_signs_of_a_comment)
{
	cr_assert_eq(parse(CORE "directory = \"/srv/disk #2 ; old\" # the second\n"), 0, "%s", why);
	cr_assert_str_eq(c.directory, "/srv/disk #2 ; old");
	cr_assert_eq(parse(CORE "directory = /srv/disk#2;old\n"), 0, "%s", why);
	cr_assert_str_eq(c.directory, "/srv/disk#2;old");
	cr_assert_str_eq(c.directory_before, "");
	cr_assert_eq(parse("[site rack #3]\nid = 3\nprefixes = 127.3.0.0/16\n"), 0, "%s", why);
	cr_assert_str_eq(c.site[1].name, "rack #3");
}

Test(config_typed, quotes_that_are_not_understood_are_named)
{
	static const char *const cases[][2] = {
		{"[machine]\ncore = 11 \u201c/srv/disk 2\u201d\n", "x.conf:10: core has curly quotes"},
		{"[machine]\ncore = 11 '/srv/disk 2'\n", "x.conf:10: core has single quotes"},
		{"[machine]\ncore = \u201811 /srv/disk\u2019\n", "x.conf:10: core has curly quotes"},
		{"[machine]\naccess = 19 \"/datastore\n", "x.conf:10: access has a quote that is not closed"},
		{CORE "directory = '/srv/core'\n", "x.conf:13: directory has single quotes"},
		{CORE "capacity = \u201e2TiB\u201c\n", "x.conf:13: capacity has curly quotes"},
	};

	for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
		cr_assert_eq(parse(cases[i][0]), -EINVAL);
		cr_assert(strstr(why, cases[i][1]) && strstr(why, "straight double quotes"), "%s", why);
		cr_assert_eq(c.wrongs, 1);
	}
	cr_assert_eq(parse(CORE "directory = /srv/bob's\n"), 0, "%s", why);
}

Test(config_typed, comments_may_be_long)
{
	char text[800];

	snprintf(text, sizeof(text), "# %0300d\n" CORE "directory = /srv/core # %0300d\n", 1, 1);
	cr_assert_eq(parse(text), 0, "%s", why);
	cr_assert_str_eq(c.directory, "/srv/core");
}

/* An earlier release has made the directory by the longer name: the server finds its data there. */
Test(config_typed, what_an_earlier_release_made_is_found)
{
	char root[] = "/tmp/config-XXXXXX", made[64], file[64], text[1024];
	FILE *f;

	cr_assert(mkdtemp(root));
	snprintf(made, sizeof(made), "%s/core  # ssd", root);
	snprintf(file, sizeof(file), "%s/core.conf", root);
	f = fopen(file, "w");
	snprintf(text, sizeof(text), "%s" CORE "directory = %s\n", common_part, made);
	fputs(text, f);
	fclose(f);

	cr_assert_eq(config_load(&c, file, why, sizeof(why)), 0, "%s", why);
	cr_assert_eq(strlen(c.directory), strlen(root) + strlen("/core"));
	cr_assert_eq(c.doubts, 0);
	cr_assert_eq(mkdir(made, 0700), 0);
	cr_assert_eq(config_load(&c, file, why, sizeof(why)), 0, "%s", why);
	cr_assert_str_eq(c.directory, made);
	cr_assert_eq(c.doubts, 1);
	cr_assert(strstr(c.doubt[0], "which an earlier release made"), "%s", c.doubt[0]);
	rmdir(made);
	unlink(file);
	rmdir(root);
}

Test(config_typed, lines_end_as_on_any_system_and_blanks_as_on_any_page)
{
	static const char windows[] = "\xef\xbb\xbf[cluster]\r\nid = 7\r\n[hint 1]\r\naddress = 1.2.3.4:1\r\n",
	                  mac[] = "[cluster]\rid = 7\r[hint 1]\raddress = 1.2.3.4:1\rcolour = blue\r";

	cr_assert_eq(config_parse(&c, windows, "", "x.conf", why, sizeof(why)), 0, "%s", why);
	cr_assert_eq(c.cluster, 7);
	cr_assert_eq(parse(CORE "\xc2\xa0 directory = \xc2\xa0/srv/core\xc2\xa0\n"), 0, "%s", why);
	cr_assert_str_eq(c.directory, "/srv/core");
	cr_assert_eq(config_parse(&c, mac, "", "x.conf", why, sizeof(why)), -EINVAL);
	cr_assert(strstr(why, "x.conf:5: unknown key \"colour\""), "%s", why);
}

Test(config_typed, other_characters_are_named)
{
	char path[] = "/tmp/config-XXXXXX";
	int fd = mkstemp(path);

	cr_assert_eq(write(fd, "\xff\xfe[\0c\0]\0", 8), 8);
	close(fd);
	cr_assert_eq(config_load(&c, path, why, sizeof(why)), -EINVAL);
	cr_assert(strstr(why, "UTF-16, which Windows calls Unicode: save it as UTF-8"), "%s", why);
	unlink(path);

	cr_assert_eq(parse("# K\xf6ln\n[site K\xc3\xb6ln]\nid = 2\nprefixes = 127.2.0.0/16\n"), 0, "%s", why);
	cr_assert_eq(c.doubts, 0);
	doubts("[site K\xf6ln]\nid = 2\nprefixes = 127.2.0.0/16\n",
	       "x.conf:9: this is not UTF-8: save the file as UTF-8, unless the cluster was formatted with "
	       "names in these letters");
}

/* Such a name may be in a catalog already, so it is kept as it is. */
Test(config_typed, control_characters_are_doubted_and_never_printed)
{
#define TAKE_OUT "has a control character: take it out, unless the cluster was formatted with this name"
	doubts("[site a\033[31mred]\nid = 2\nprefixes = 127.2.0.0/16\n",
	       "x.conf:9: site name \"a\\x1b[31mred\" " TAKE_OUT);
	cr_assert_str_eq(c.site[1].name, "a\033[31mred");
	cr_assert_eq(config_parse(&c, "[cluster]\nid = 7\nname = p\302\2332J\n"
	                              "[hint 1]\naddress = 127.1.0.8:1\n",
	                          "", "x.conf", why, sizeof(why)), 0, "%s", why);
	cr_assert_str_eq(c.doubt[0], "x.conf:3: cluster name \"p\\xc2\\x9b2J\" " TAKE_OUT);
	cr_assert_eq(parse(CORE "capacity = \033[2J\n"), -EINVAL);
	cr_assert(strstr(why, "\\x1b[2J"), "%s", why);
}

/* A cluster that has one good address works; with none nobody is found. */
Test(config_typed, mistyped_addresses_are_not_host_names)
{
#define USE_IP "such as 127.1.0.1:7100 or [fd00::1]:7100"
#define NOWHERE "of hint 28 leads nowhere: use its host name or IP address, " USE_IP
	doubts("[hint 28]\naddress = 10.1.0:7200\n", "x.conf:10: address \"10.1.0:7200\" " NOWHERE);
	doubts("[hint 28]\naddress = fd00:1::8:7200\n", "x.conf:10: address \"fd00:1::8:7200\" " NOWHERE);
	cr_assert_eq(parse("[server]\nlisten = st1.example.com:7100\n"), -EINVAL);
	cr_assert_str_eq(why, "x.conf:10: listen \"st1.example.com:7100\": use an IP address, " USE_IP
	                      "; a name belongs in advertise");
	cr_assert_eq(config_parse(&c, "[cluster]\nid = 7\n[hint 1]\naddress = st..1:1\n", "", "x.conf", why,
	                          sizeof(why)), -EINVAL);
	cr_assert(strstr(why, "x.conf: no hint server has an IP address"), "%s", why);
}

Test(config_typed, a_hint_server_lies_in_a_site)
{
	doubts("[hint 28]\naddress = 127.9.0.8:7200\n",
	       "x.conf: hint 28 at 127.9.0.8:7200 lies in no site's prefixes: correct its address, add its "
	       "network to a [site], or write site = NAME");
}

Test(config_typed, a_size_without_a_unit_is_hardly_meant)
{
	doubts(CORE "directory = /x\ncapacity = 10\n",
	       "x.conf:14: capacity \"10\" is in bytes: say which unit is meant, such as 10MiB or 10GiB");
	cr_assert_eq(parse(CORE "directory = /x\ncapacity = 0\njournal = 268435456\n"), 0, "%s", why);
	cr_assert_eq(c.doubts, 0);
}
