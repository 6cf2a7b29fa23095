#include "cli/mount/guest_disks.h"

#include "cli/base/fail.h"
#include "cli/base/files.h"
#include "cli/mount/apart.h"
#include "cli/mount/calls.h"
#include "cli/mount/path.h"
#include "cli/output/output.h"
#include "common/base/mem.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define STALLED_SECONDS 2u

struct text_list guest_disks_elsewhere(int fd, const char *dir)
{
	const struct text_list disks = proxmox_disks_elsewhere(fd, dir);

	return disks.n > 0 ? disks : libvirt_disks_elsewhere(fd, dir);
}

static void add_notices(int fd, const char *dir, struct text_list *notices)
{
	const struct text_list disks = guest_disks_elsewhere(fd, dir);

	FOR_EACH_IN(disk, &disks) {
		const char *text = arena_printf(ctl_arena(), "the guest in %s also has the disk %s",
		                                ctl_shown(dir), ctl_shown(disk));

		LIST_APPEND(ctl_arena(), notices, text);
	}
}

static void print_notices(const struct text_list *notices, const char *consequence)
{
	FOR_EACH_IN(text, notices)
		ctl_warn("notice: %s. %s", text, consequence);
}

void guest_notice_elsewhere(int fd, const char *dir, const char *consequence)
{
	struct text_list notices = {0};

	add_notices(fd, dir, &notices);
	print_notices(&notices, consequence);
}

int guest_open_quietly(const char *dir)
{
	char *mount = ctl_mount_of(dir);
	const int top = mount && dir[strlen(mount)] == '/' ? dir_open(AT_FDCWD, mount) : -ENODEV;
	struct last_known known;
	int rc = top < 0 ? top : call_last_known(top, dir + strlen(mount) + 1, &known);

	if (rc == 0)
		rc = !S_ISDIR(known.mode)      ? -ENOTDIR
		     : known.flags & KNOWN_OLD ? -EBUSY
		                               : dir_open(AT_FDCWD, dir);
	shut(top);
	mem_free(mount);
	return rc;
}

/* --- for commands that need no mount --- */

#define NOTICE_RESULT_FIELDS(X) X(TEXTS, notices)
SCHEMA(notice_result, NOTICE_RESULT_FIELDS);

/* A process that hangs in the kernel outlives the command, and must not keep its caller's pipes open. */
static void find_notices(void *ctx, unsigned number UNUSED, void *result)
{
	const struct text_list *dirs = ctx;

	close(STDOUT_FILENO);
	close(STDERR_FILENO);
	FOR_EACH_IN(dir, dirs) {
		const int fd = guest_open_quietly(dir);

		if (fd >= 0)
			add_notices(fd, dir, &((struct notice_result *)result)->notices);
		shut(fd);
	}
}

void guests_notice_elsewhere(const struct text_list *paths, const char *consequence)
{
	struct text_list dirs = {0};
	const struct notice_result *result;

	FOR_EACH_IN(path, paths) {
		char *dir = ctl_path_on_mount(path);

		dir = dir ? dir : ctl_absolute_path(path);
		if (dir && ctl_is_on_mount(dir))
			LIST_APPEND(ctl_arena(), &dirs, arena_text(ctl_arena(), dir));
		mem_free(dir);
	}
	if (dirs.n == 0)
		return;
	result = apart_on_each(
		&(const struct apart){1, STALLED_SECONDS, find_notices, &dirs, schema_notice_result(), true});
	print_notices(&result->notices, consequence);
	if (result->invalid)
		ctl_warn("notice: this machine's mount does not answer, so it is not known whether the guest "
		         "has disks in other directories");
}
