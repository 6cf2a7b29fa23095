/* Where a mount point is, as the mount table will name it, and whose connection is ended. */
#include <criterion/criterion.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access-server/fuse/mount/mount.h"

static char root[PATH_MAX];

static void setup(void)
{
	char made[] = "/tmp/mount.XXXXXX";

	cr_assert(mkdtemp(made));
	cr_assert(realpath(made, root));
	cr_assert_eq(chdir(root), 0);
	cr_assert_eq(mkdir("real", 0755), 0);
}

static void teardown(void)
{
	(void)unlink("link");
	cr_expect_eq(rmdir("real"), 0);
	cr_expect_eq(chdir("/"), 0);
	cr_expect_eq(rmdir(root), 0);
}

TestSuite(mount, .init = setup, .fini = teardown);

static void leads_to(const char *given, const char *name)
{
	char found[PATH_MAX], wanted[PATH_MAX + 16];

	snprintf(wanted, sizeof(wanted), "%s/%s", root, name);
	cr_assert_eq(mount_path(given, found, sizeof(found)), 0);
	cr_expect_str_eq(found, wanted);
}

Test(mount, point_has_its_absolute_path)
{
	leads_to("real", "real");
	leads_to("real/../real//", "real");
	leads_to("not-there-yet", "not-there-yet");
}

/* The kernel mounts where a link leads, and that is how the mount is found again. */
Test(mount, point_may_be_a_link)
{
	cr_assert_eq(symlink("real", "link"), 0);
	leads_to("link", "real");
	leads_to("link/", "real");
}

/* What was written there while nothing was mounted. */
Test(mount, hides_what_lies_below_it)
{
	char one[NAME_MAX + 1] = "";

	cr_expect_eq(mount_would_hide("real", one, sizeof(one)), 0);
	cr_expect_eq(mount_would_hide("none", one, sizeof(one)), 0);
	cr_assert_eq(mkdir("real/lost", 0755), 0);
	cr_expect_eq(mount_would_hide("real", one, sizeof(one)), 1);
	cr_expect_str_eq(one, "lost");
	cr_assert_eq(rmdir("real/lost"), 0);
}

Test(mount, point_needs_a_directory_above)
{
	char found[PATH_MAX];

	cr_expect_eq(mount_path("none/real", found, sizeof(found)), -ENOENT);
	cr_expect_eq(mount_path("real", found, 4), -ENAMETOOLONG);
}

/* A mount that nobody serves. Returns its connection. */
static int mount_one(const char *path, struct mount_id *id)
{
	const int device = open("/dev/fuse", O_RDWR);
	char options[80];

	snprintf(options, sizeof(options), "fd=%d,rootmode=40000,user_id=0,group_id=0", device);
	cr_assert_eq(mount("test", path, MOUNT_TYPE, 0, options), 0);
	cr_assert_eq(mount_find(path, id), 0);
	return device;
}

static bool has_ended(int device)
{
	struct pollfd p = {.fd = device};

	return poll(&p, 1, 0) == 1 && p.revents & POLLERR;
}

/* A server that stops ends its connection after it has unmounted. By then its number may be another mount's. */
Test(mount, the_next_mount_with_the_same_number_is_not_aborted)
{
	struct mount_id first, next;
	char path[PATH_MAX];
	int device, old;

	if (unshare(CLONE_NEWNS) < 0)
		cr_skip_test("needs root");
	cr_assert_eq(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
	cr_assert_eq(mount_path("real", path, sizeof(path)), 0);
	(void)mount_one(path, &first);
	old = mount_control(&first, "abort");
	cr_assert_geq(old, 0);
	cr_assert_eq(mount_clean(path), 1);
	device = mount_one(path, &next); /* has the same number, unless somebody else was quicker */
	mount_abort(old);
	cr_expect_not(has_ended(device));
	mount_abort(mount_control(&next, "abort"));
	cr_expect(has_ended(device));
	cr_assert_eq(mount_clean(path), 1);
}
