/* One file for a machine: each of its servers finds its part, and all that is wrong is said at once. */
#include "common/config/config.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define COMMON "[cluster]\nid = 7\nname = prod\n" \
	"[site hiroshima]\nid = 1\nprefixes = 10.1.0.0/16 fd00:1::/32\n" \
	"[site nara]\nid = 3\nprefixes = 10.3.0.0/16\n" \
	"[hint 18]\naddress = 10.1.0.8:7200\n"
#define MACHINE COMMON "[machine]\nhint = 18\ncore = 11 /srv/disk1\ncore2 = 12\t/srv/disk 2 # new\n" \
	"access = 19 /datastore\n" \
	"[server core2]\ncapacity = 2TiB\n[server access]\nmount_type = fuse.glusterfs\n"

static struct config c;
static char why[512];

static int parse(const char *text, const char *name)
{
	return config_parse(&c, text, name, "x.conf", why, sizeof(why));
}

static void is(const char *name, enum server_kind kind, server_id_t id, const char *listen,
               const char *directory)
{
	cr_assert_eq(parse(MACHINE, name), 0, "%s", why);
	cr_assert_eq(c.kind, kind, "%s", name);
	cr_assert_eq(c.id, id, "%s", name);
	cr_assert_str_eq(c.listen, listen);
	cr_assert_str_eq(c.directory, directory);
	cr_assert_eq(c.own_site, 1);
}

Test(config_machine, each_server_finds_its_part)
{
	is("hint", SERVER_HINT, 18, "10.1.0.8:7200", "/var/lib/distcloud/hint");
	is("core", SERVER_CORE, 11, "10.1.0.8:7100", "/srv/disk1");
	cr_assert_eq(c.capacity, 0, "that is of core2");
	is("core2", SERVER_CORE, 12, "10.1.0.8:7101", "/srv/disk 2");
	cr_assert_eq(c.capacity, (uint64_t)2 << 40);
	is("access", SERVER_ACCESS, 19, "10.1.0.8:7300", "/var/lib/distcloud/access");
	cr_assert_str_eq(c.mount, "/datastore");
	cr_assert(c.mount_as_glusterfs);
}

Test(config_machine, quotes_keep_a_hash_in_a_path)
{
	static const char *const line[] = {
		"core = 11 \"/srv/disk #2\"\n", "core = \"11 /srv/disk #2\"\n",
		"core =11\t \"/srv/disk #2\" # the second\n",
	};
	char text[1024];

	for (unsigned i = 0; i < ARRAY_LEN(line); i++) {
		snprintf(text, sizeof(text), COMMON "[machine]\nhint = 18\n%s", line[i]);
		cr_assert_eq(parse(text, "core"), 0, "%s: %s", line[i], why);
		cr_assert_str_eq(c.directory, "/srv/disk #2", "%s", line[i]);
		cr_assert_eq(c.id, 11);
	}
	cr_assert_eq(parse(COMMON "[machine]\ncore = 11 \"/srv/disk\n", ""), -EINVAL);
	cr_assert_eq(parse(COMMON "[machine]\ncore = 11 \"\"\n", ""), -EINVAL);
}

/* As commands read it: they are no server. */
Test(config_machine, of_nobody_asked_for_it_is_the_clusters)
{
	cr_assert_eq(parse(MACHINE, ""), 0, "%s", why);
	cr_assert_eq(c.kind, 0);
	cr_assert_eq(c.servers, 4);
	cr_assert_str_eq(c.here[2].name, "core2");
	cr_assert_eq(parse(COMMON, "core"), 0, "%s", why);
	cr_assert_eq(c.kind, 0);
}

Test(config_machine, a_machine_without_a_hint_server_says_its_address)
{
	cr_assert_eq(parse(COMMON "[machine]\ncore = 11\n", ""), -EINVAL);
	cr_assert_str_eq(why, "x.conf:12: [machine] needs address, the IP address at which its servers listen");
	cr_assert_eq(parse(COMMON "[machine]\naddress = fd00:1::5\ncore = 11\n", "core"), 0, "%s", why);
	cr_assert_str_eq(c.listen, "[fd00:1::5]:7100");
	cr_assert_str_eq(c.directory, "/var/lib/distcloud/core");
	cr_assert_eq(c.own_site, 1);
}

Test(config_machine, names_every_mistake)
{
	static const struct {
		const char *text, *why;
	} wrong[] = {
		{"disk = 1\n",
		 "x.conf:13: unknown key \"disk\" in [machine]; it has name, address, advertise and site, and "
		 "this machine's servers: hint, core, access, or with a number, such as core2"},
		{"core0 = 1\n",
		 "x.conf:13: unknown key \"core0\" in [machine]; it has name, address, advertise and site, and "
		 "this machine's servers: hint, core, access, or with a number, such as core2"},
		{"core = /srv\n",
		 "x.conf:13: core \"/srv\": write its id and then its directory, such as 11 /srv/disk1"},
		{"core = 11 srv\n",
		 "x.conf:13: core \"11 srv\": write its id and then its directory, such as 11 /srv/disk1"},
		{"core = 11/srv\n",
		 "x.conf:13: core \"11/srv\": write its id and then its directory, such as 11 /srv/disk1"},
		{"access = here\n",
		 "x.conf:13: access \"here\": write its id and then where it mounts, such as 19 /datastore"},
		{"address = 10.1.0.1:7100\n",
		 "x.conf:13: address \"10.1.0.1:7100\": use the IP address of this machine, without a port"},
		{"core = 1 /a\ncore1 = 2 /b\n",
		 "x.conf:14: core and core1 are the same server: give one another number, such as core2"},
		{"core = 1 /a\ncore2 = 1 /b\n",
		 "x.conf:14: core and core2 have the same id: no two servers of a cluster do"},
		{"core = 1 /a\ncore2 = 2 /a\n",
		 "x.conf:14: core and core2 are both on /a: each needs a place of its own"},
		{"hint = 28\n", "x.conf:13: hint has id 28, but there is no [hint 28]"},
		{"core = 18\n", "x.conf:13: core has id 18, which belongs to [hint 18]: use another one"},
		{"[server core]\n", "x.conf:13: [server core]: no line above it in [machine] says core = ..."},
		{"[server]\n",
		 "x.conf:13: a file has either [machine], for all servers here, or [server]"},
		{"hint = 18\n[server hint]\nid = 3\n",
		 "x.conf:15: id of hint follows from its line in [machine]: take it out here"},
		{"hint = 18\n[server hint]\ncapacity = 1GiB\n",
		 "x.conf:15: capacity is for kind = core: take it out of this file"},
		{"hint = 18\n[server hint]\n[server hint]\n", "x.conf:15: two sections for server hint"},
	};
	char text[1024];

	for (unsigned i = 0; i < ARRAY_LEN(wrong); i++) {
		snprintf(text, sizeof(text), COMMON "[machine]\n%s", wrong[i].text);
		cr_assert_eq(parse(text, "hint"), -EINVAL, "%s", wrong[i].text);
		cr_assert_str_eq(why, wrong[i].why);
	}
}

Test(config_machine, an_access_server_mounts_somewhere)
{
	cr_assert_eq(parse(COMMON "[machine]\nhint = 18\naccess2 = 19\n", "access2"), -EINVAL);
	cr_assert_str_eq(why, "x.conf:14: access2 does not say where to mount the datastore: write "
	                      "access2 = 19 /datastore");
}

/* A mistake about one server is no matter of another. */
Test(config_machine, a_server_reads_its_own_section_alone)
{
	static const char text[] = MACHINE "colour = blue\n";

	cr_assert_eq(parse(text, "core"), 0, "%s", why);
	cr_assert_eq(parse(text, "access"), -EINVAL);
	cr_assert_str_eq(why, "x.conf:21: unknown key \"colour\" in [server]");
}

Test(config_machine, all_that_is_wrong_is_said_at_once)
{
	cr_assert_eq(parse("[cluster]\nid = x\n[site nara]\nid = 99\nprefixes = here\n"
	                   "[hint 18]\naddress = 10.1.0.8\n[machin]\ncore = 11\n"
	                   "[server]\nid = 1\nid = 2\ncapacity = much\nnonsense\n", ""), -EINVAL);
	cr_assert_eq(c.wrongs, 8);
	cr_assert_eq(c.wrong[4].line, 8);
	cr_assert_eq(c.wrong[7].line, 14);
	cr_assert_eq(parse("[site a]\n[site b]\n", ""), -EINVAL);
	cr_assert_eq(c.wrongs, 4);
	cr_assert_str_eq(c.wrong[0].text, "[cluster] has no id");
	cr_assert_str_eq(c.wrong[2].text, "site b needs an id");
	cr_assert_str_eq(c.wrong[3].text, "no [hint ID] section: a cluster needs at least one hint server");
}

static void put(const char *path, const char *text)
{
	FILE *f = fopen(path, "w");

	cr_assert(f);
	fputs(text, f);
	fclose(f);
}

Test(config_machine, a_file_of_its_own_counts_alone)
{
	char root[] = "/tmp/config-XXXXXX", machine[64], own[64], found[CONFIG_PATH_MAX];

	cr_assert(mkdtemp(root));
	snprintf(machine, sizeof(machine), "%s/distcloud.conf", root);
	snprintf(own, sizeof(own), "%s/core.conf", root);
	put(machine, MACHINE);
	config_find_file(machine, "core", found);
	cr_assert_str_eq(found, machine);
	cr_assert_eq(config_load_server(&c, found, "core", SERVER_CORE, why, sizeof(why)), 0, "%s", why);
	cr_assert_eq(c.id, 11);
	put(own, COMMON "[server]\nid = 13\nkind = core\nlisten = 10.1.0.1:7100\ndirectory = /srv/old\n");
	config_find_file(machine, "core", found);
	cr_assert_str_eq(found, own);
	cr_assert_eq(config_load_server(&c, found, "core", SERVER_CORE, why, sizeof(why)), 0, "%s", why);
	cr_assert_eq(c.id, 13);
	config_find_file(machine, "core2", found);
	cr_assert_str_eq(found, machine);
	unlink(own);

	cr_assert_eq(config_load_server(&c, machine, NULL, SERVER_HINT, why, sizeof(why)), 0, "%s", why);
	cr_assert_eq(c.id, 18, "the only one needs no name");
	cr_assert_eq(config_load_server(&c, machine, NULL, SERVER_CORE, why, sizeof(why)), -EINVAL);
	cr_assert(strstr(why,
	                 ": several core servers run on this machine: say which one, such as --name core2"),
	          "%s", why);
	cr_assert_eq(config_load_server(&c, machine, "core3", SERVER_CORE, why, sizeof(why)), -EINVAL);
	cr_assert(strstr(why, ": says nothing of core3 on this machine: add core3 = ... to [machine]"), "%s",
	          why);
	cr_assert_eq(config_load_server(&c, machine, "core2", SERVER_HINT, why, sizeof(why)), -EINVAL);
	unlink(machine);
	rmdir(root);
}

Test(config_machine, fixed_words_may_have_any_letter_case)
{
	static const char text[] =
		"[CLUSTER]\nID = 7\nName = Prod\n[Site Nara]\nId = 3\nPREFIXES = 10.3.0.0/16\n"
		"[HINT 18]\nAddress = 10.3.0.8:7200\nVOTE = YES\n"
		"[Machine]\nHint = 18\nCORE2 = 12 /srv/Disk\nAccess = 19 /Data\n"
		"[SERVER Core2]\nCapacity = 2tib\nLISTEN = 10.3.0.8:7177\nLog = DEBUG\n"
		"[Server HINT]\nFollow = Never\nsession = 7S\n"
		"[server access]\nNFS = Yes\nnfs_squash = ROOT\nnfs_version = ALL\n"
		"on_fence = Wait:2MIN\nmount_options = RO,NoDev\nmount_type = FUSE.GlusterFS\n";

	cr_assert_eq(parse(text, "core2"), 0, "%s", why);
	cr_assert(c.capacity == 2 * CONFIG_TiB && c.log == LOG_DEBUG && c.hint[0].vote);
	cr_assert_str_eq(c.listen, "10.3.0.8:7177");
	cr_assert_str_eq(c.directory, "/srv/Disk");
	cr_assert_str_eq(c.name, "Prod");
	cr_assert_str_eq(c.site[0].name, "Nara");
	cr_assert_eq(parse(text, "hint"), 0, "%s", why);
	cr_assert(c.follow == NSEC_NEVER && c.session == 7 * NSEC_SEC);
	cr_assert_eq(parse(text, "access"), 0, "%s", why);
	cr_assert(c.nfs && c.nfs_squash == NFS_SQUASH_ROOT && c.nfs_version == 0 && c.mount_as_glusterfs);
	cr_assert_eq(c.fence_wait, 120 * NSEC_SEC);
	cr_assert_str_eq(c.mount_options, "ro,nodev");
	cr_assert_eq(
		parse(COMMON "[SERVER]\nid = 11\nkind = CORE\nlisten = 10.1.0.1:7100\ndirectory = /x\n", ""), 0,
		"%s", why);
	cr_assert_eq(c.kind, SERVER_CORE);
	cr_assert_eq(parse(COMMON "[machine]\nhint = 18\ncore = 11 /a\nCORE = 12 /b\n", ""), -EINVAL);
	cr_assert_not_null(strstr(why, "core is given in line"), "%s", why);
}
