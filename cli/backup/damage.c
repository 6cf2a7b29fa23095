/* The record of a run whose files have failed a check: the file RUN.damaged beside the run's directory.
 *
 * It is empty, so that it fits into a full target, and so that nobody needs the target's lock to make it. It is
 * not in the run's directory, since 0.4.0 lets no chain expire that has a file which it does not know. */
#include "cli/backup/private.h"

bool is_readers_error(int rc)
{
	return rc == -EMFILE || rc == -ENFILE || rc == -ENOMEM || rc == -EACCES || rc == -EINTR;
}

bool damage_is_recorded(const struct history *h, const struct run *r)
{
	char name[RUN_NAME_BYTES + sizeof(DAMAGE_ENDING)];

	snprintf(name, sizeof(name), "%s" DAMAGE_ENDING, r->name);
	return h->fd >= 0 && faccessat(h->fd, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

bool damage_record(const struct history *h, const struct run *r, bool is_damaged)
{
	char name[RUN_NAME_BYTES + sizeof(DAMAGE_ENDING)];
	int rc;

	snprintf(name, sizeof(name), "%s" DAMAGE_ENDING, r->name);
	if (is_damaged)
		shut(rc = plain_touch(h->fd, name, "."));
	else
		rc = unlinkat(h->fd, name, 0) < 0 && errno != ENOENT ? -errno : 0;
	rc = rc < 0 ? rc : dir_sync(h->fd);
	if (rc < 0)
		ctl_warn("warning: cannot %s %s, so later runs do not learn of this check: %s%s",
		         is_damaged ? "make" : "delete", shown(h->path, name), err_text(rc),
		         is_damaged ? "; begin a new chain with distcloud backup run --full-every 0s" : "");
	return rc == 0;
}

void damage_forget_if_gone(int guest_dir, const char *record)
{
	char run[RUN_NAME_BYTES];

	snprintf(run, sizeof(run), "%.*s", (int)RUN_NAME_BYTES - 1, record);
	if (faccessat(guest_dir, run, F_OK, AT_SYMLINK_NOFOLLOW) < 0 && errno == ENOENT)
		(void)unlinkat(guest_dir, record, 0);
}
