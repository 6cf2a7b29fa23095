/* distcloud disk move-index: a core server's journal and index go to an SSD, and its data stays. The
 * configuration changes first, in one step. From then on the server refuses to start until its own program has
 * moved the files, and a repetition goes on there. */
#include "cli/setup/disk.h"

#include "common/base/mem.h"
#include "common/server/data_dir.h"
#include "cli/host/hardware.h"

#include <stdio.h>

#define SPARE_BYTES ((uint64_t)64 << 20) /* for the small files, and for the first checkpoints */

static bool is_stopped(const struct disk *d)
{
	return !files_stay_in_use(d->server.data_directory) ||
	       fail("core server %" PRIu32 " runs, and nothing is changed. Once distcloud server "
	            "ok-to-stop %" PRIu32 " says yes, stop distcloud@%s, and repeat this command",
	            d->server.id, d->server.id, d->name);
}

static bool fits(const struct disk *d, uint64_t *bytes)
{
	const char *from = d->server.data_directory;
	struct hardware_disk *found = mem_new(sizeof(*found));
	bool good = hardware_measure(&d->server, false, found) ||
	            fail("cannot use %s: %s", d->server.directory, err_text(-errno));

	*bytes = files_bytes(from, "index") + files_bytes(from, "journal") + files_bytes(from, "backups");
	if (good && found->index.free < *bytes + SPARE_BYTES)
		good = fail("nothing is changed: the journal and index need %s, and %s has %s free",
		            ctl_size_text(*bytes + SPARE_BYTES), d->server.directory,
		            ctl_size_text(found->index.free));
	mem_free(found);
	return good;
}

/* Until a move has copied everything, the server is whole in its old directory, and may go to another SSD. */
static void undo_places(struct disk *d)
{
	struct disk *before = mem_new(sizeof(*before));

	*before = *d;
	memcpy(before->server.directory, d->server.data_directory, CONFIG_PATH_MAX);
	before->server.data_directory[0] = '\0';
	if (d->server.data_directory[0] && files_have_identity(&before->server))
		*d = *before;
	mem_free(before);
}

static bool is_on_ssd(const struct disk *d)
{
	const char *dir = d->server.directory, *data = d->server.data_directory;

	if (files_share_device(dir, data) && !mounts_is_mount_point(dir))
		return fail("nothing is changed, since %s is on the file system of %s: mount the SSD, and "
		            "repeat this command",
		            dir, data);
	return files_exist(dir, DATA_DIR_MOVING) || slow_disk_has_ssd(dir);
}

/* Sets w->disk to the server as it will be. */
static bool may_begin(struct disk_work *w, const char *dir, uint64_t *bytes)
{
	const struct disk *old = &w->old, *d = &w->disk;
	const char *data = old->server.directory;
	char one[256];

	undo_places(&w->old);
	if (old->server.data_directory[0])
		return disk_has_no_move(old) &&
		       fail("core server %" PRIu32 " has its journal and index in %s already. For another "
		            "SSD, see how-to/move-an-index.md",
		            old->server.id, data);
	if (!slow_disk_has_level(w->status) || !disk_has_own_place(w->s, dir, 0) ||
	    !files_are_mounted(dir, data))
		return false;
	if (!disk_is_formatted(old))
		return fail("%s does not have the data of core server %" PRIu32 ": mount its disk", data,
		            old->server.id);
	snprintf(w->disk.server.directory, CONFIG_PATH_MAX, "%s", dir);
	memcpy(w->disk.server.data_directory, data, CONFIG_PATH_MAX);
	if (!is_on_ssd(d))
		return false;
	if (!files_dir_is_empty(dir, one))
		return fail("%s is not empty (%s), and nothing is overwritten: name a directory of its own "
		            "on the SSD",
		            dir, ctl_shown(one));
	return is_stopped(d) && fits(d, bytes) && slow_disk_judge_ssd(w->s, w->status, &d->server, 0);
}

/* The configuration may have been edited by hand, so it does not show that a move was ever judged. */
static bool may_leave_old(struct disk_work *w)
{
	const struct disk *d = &w->disk;

	return (slow_disk_has_level(w->status) && disk_has_own_place(w->s, d->server.directory, d->server.id) &&
	        is_on_ssd(d) && slow_disk_judge_ssd(w->s, w->status, &d->server, 0)) ||
	       fail("core server %" PRIu32 " is still whole in %s. To run it as before, make that its "
	            "directory again, and take data_directory out of its configuration",
	            d->server.id, d->server.data_directory);
}

static bool may_go_on(struct disk_work *w)
{
	const struct disk *d = &w->disk;

	if (!files_are_mounted(d->server.directory, d->server.data_directory))
		return false;
	undo_places(&w->old);
	if (!w->old.server.data_directory[0])
		return is_stopped(d) && may_leave_old(w);
	if (files_move_is_unfinished(&d->server))
		return is_stopped(d);
	return disk_is_formatted(d) ||
	       fail("core server %" PRIu32 " has its journal and index in %s already, but one of its two "
	            "disks is missing: see distcloud check",
	            d->server.id, d->server.directory);
}

static bool move(struct disk_work *w, bool begun)
{
	const struct disk *d = &w->disk;
	char file[CONFIG_PATH_MAX];

	if (!files_move_is_unfinished(&d->server))
		return true;
	config_find_file(w->s->path, d->name, file);
	if (!user_add_directory(file, d->name, &d->server) || (!begun && !disk_write_places(w->s, d)))
		return false;
	setup_say(w->s, "moving the journal and index to %s", d->server.directory);
	return ctl_move_index(file, d->name, &d->server);
}

static enum ctl_exit move_index(struct disk_work *w)
{
	const struct disk *d = &w->disk;
	struct setup *s = w->s;
	const char *dir = s->ctl.arguments[1];
	char given_up[CONFIG_PATH_MAX];
	uint64_t bytes = 0;
	bool begun;

	if (!disk_find_old(w, s->ctl.arguments[0], ""))
		return CTL_FAILED;
	w->disk = w->old;
	memcpy(given_up, d->server.directory, sizeof(given_up));
	begun = d->server.data_directory[0] && dir[0] == '/' && disk_same_place(dir, d->server.directory);
	if (begun ? !may_go_on(w) : !may_begin(w, dir, &bytes))
		return CTL_FAILED;
	if (begun && !files_move_is_unfinished(&d->server) && disk_is_in_use(w)) {
		setup_say(s, "nothing to do: %s is core server %" PRIu32 " already", disk_places(d),
		          d->server.id);
		return setup_end(s, CTL_OK, false, NULL);
	}
	setup_say(s, "core server %" PRIu32 ", the service distcloud@%s, %s its journal and index in %s:",
	          d->server.id, d->name, begun ? "has begun to get" : "gets", d->server.directory);
	if (!begun)
		setup_say(s, "  its configuration is changed, and %s move there", ctl_size_text(bytes));
	if (!begun && strcmp(given_up, d->server.data_directory) != 0)
		setup_say(s, "  the move to %s is given up: delete what it has left there", given_up);
	setup_say(s, "  its data stays in %s, and the server is started", d->server.data_directory);
	if (!begun)
		disk_warn_of_mount(w, d);
	if (!ctl_confirm(&s->ctl))
		return CTL_DEGRADED;
	if (!move(w, begun) || !disk_start(w))
		return fail_with(CTL_FAILED, "disk move-index has not finished: repeat it, and it goes on");
	setup_say(s, "core server %" PRIu32 " runs, with its journal and index in %s", d->server.id,
	          d->server.directory);
	return setup_end(s, CTL_OK, true, NULL);
}

static enum ctl_exit run(struct ctl *c, const char *which UNUSED)
{
	return disk_command(c, move_index);
}

static const char help[] =
	"usage: distcloud disk move-index [--yes] [--accept-less-safety] DISK DIRECTORY\n\n"
	"DISK is a stopped core server of this machine: its name, such as core2, its id or its directory.\n"
	"Its journal and index move to DIRECTORY, which is empty and on an SSD, and it is started again. Its\n"
	"data stays where it is, and nothing is rebuilt. Plan 2 % of the disk on the SSD. If two replicas of\n"
	"a block could share the SSD, the command needs --accept-less-safety.\n" ASKS_HELP;

const struct command command_disk_move_index = {
	.words = "disk move-index",
	.effect = COMMAND_CHANGES,
	.operands = "DISK DIR",
	.summary = "move a stopped core server's journal and index to an SSD",
	.help = help,
	.arguments_min = 2,
	.arguments_max = 2,
	.options = OPTIONS(&option_yes, &option_less_safety),
	.flags = COMMAND_LOCAL,
	.results = RESULT(setup_result),
	.run = run,
};
