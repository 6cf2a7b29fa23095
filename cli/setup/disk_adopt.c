/* distcloud disk adopt: a disk that comes from another machine serves here, under its id and with its data.
 *
 * The disk is only read until the leader has found it current. It gets its line in [machine] first, by which a
 * repeated command knows it. */
#include "cli/setup/disk.h"

#include "cli/host/ownership.h"
#include "cli/rescue/counters.h"
#include "common/admin/verbs/disk_check.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/server/data_dir.h"
#include "common/wire/level.h"

#include <stdio.h>

#define WHY_BYTES (4 * CONFIG_PATH_MAX)
#define SESSION_ENDS_WITHIN (50 * NSEC_SEC) /* and the command's timeout */
#define USE_AS_NEW "To use it as a new disk, which erases its data, empty it and run distcloud disk add"

/* --- whose disk it is --- */

/* 0, with a message, unless it is the directory of a core server of this cluster. */
static server_id_t find_owner(const struct setup *s, const char *dir)
{
	char owner[FILES_OWNER_BYTES];
	struct data_label label;
	server_id_t id = 0;
	uint64_t cluster = 0;

	if (data_label_read(dir, &label) == 0)
		fail("%s has only the data of core server %" PRIu32 ", whose journal and index were last in "
		     "%s: mount that SSD too, and run distcloud disk adopt DIRECTORY --data-on %s",
		     dir, label.server, ctl_shown(label.directory), dir);
	else if (!files_read_owner(dir, owner) ||
	         sscanf(owner, "core server %" SCNu32 " of cluster %" SCNu64, &id, &cluster) != 2)
		fail("%s is not the directory of a core server: mount the disk, and name the directory that "
		     "has the files identity and journal. For an empty disk, see distcloud disk add",
		     dir);
	else if (cluster != s->config.cluster)
		fail("%s has core server %" PRIu32 " of cluster %" PRIu64 ", and this is cluster %" PRIu64
		     ": adopt it on a machine of its own cluster, or copy its files with distcloud rescue",
		     dir, id, cluster, s->config.cluster);
	else
		return id;
	return 0;
}

static bool is_new_here(const struct setup *s, const char *dir, server_id_t id)
{
	for (const struct config_here *here = s->config.here; here < s->config.here + s->config.servers; here++)
		if (here->id == id)
			return fail("%s has core server %" PRIu32 ", which this machine has already as %s. If "
			            "its disk is only mounted elsewhere now, mount it in its former place",
			            dir, id, here->name);
	return !files_in_use(dir) ||
	       fail("%s is in use by a server that runs: stop that, and repeat this command", dir);
}

/* The slow disk is looked for where it was last, unless `data` names a place. */
static bool choose_new(struct disk_work *w, const char *dir, const char *data)
{
	const server_id_t id = disk_has_own_place(w->s, dir, 0) ? find_owner(w->s, dir) : 0;
	struct data_label mark, found;
	int rc;

	if (!id || !is_new_here(w->s, dir, id))
		return false;
	rc = data_label_read_mark(dir, &mark);
	if (data && rc == -ENOTDIR)
		return fail("%s has the data of core server %" PRIu32 " itself: leave out --data-on", dir, id);
	if (!data && rc == 0) {
		data = mark.data_directory;
		if (data_label_read(data, &found) < 0 || found.store != mark.store)
			return fail("%s has only the journal and index of core server %" PRIu32
			            ", whose data was last in %s: mount that disk, and name its place with "
			            "--data-on",
			            dir, id, ctl_shown(data));
	}
	return disk_choose_new(w, dir, data, id);
}

static bool choose(struct disk_work *w, const char *dir)
{
	const char *data = ctl_value(&w->s->ctl, &setup_data_on);
	const struct config *server = &w->disk.server;

	if (dir[0] != '/' || !disk_find(w->s, dir, &w->disk))
		return choose_new(w, dir, data);
	return !data || disk_same_place(data, server->data_directory) ||
	       fail("%s is core server %" PRIu32 " in %s already: leave out --data-on, or correct that file",
	            disk_places(&w->disk), server->id, w->s->path);
}

/* --- whether it can serve --- */

static bool read_counters(const struct disk *d, struct disk_check_request *out)
{
	const struct config *server = &d->server;
	const char *damaged = files_damaged_part(server);
	struct store_counters found;
	char why[WHY_BYTES];

	if (data_dir_check(server, false, why, sizeof(why)) < 0)
		return fail("nothing is changed: %s", why);
	if (damaged)
		return fail("nothing is changed, since the %s of core server %" PRIu32 " in %s is marked as "
		            "damaged. distcloud rescue copies what it has. " USE_AS_NEW,
		            damaged, server->id, server->directory);
	if (!bare_read_counters(server, &found, why, sizeof(why)))
		return fail("nothing is changed, since %s %s", server->directory, why);
	*out = (struct disk_check_request){
		.server = server->id, .disk = found.disk, .start = found.start, .journal = found.journal};
	return true;
}

/* The restored catalog cannot judge such a disk. Only catalog rejoin lets it in, and that needs its line. */
static const char *explain_rejoin(const struct disk_work *w)
{
	const struct disk *d = &w->disk;
	const char *data = d->server.data_directory, *slow = "", *lines = "";
	struct arena *a = ctl_arena();

	if (data[0])
		slow = arena_printf(a, " and \"data_directory = %s\" to [server %s]", data, d->name);
	if (d->is_new)
		lines = arena_printf(a, "add \"%s = %" PRIu32 " %s\" to [machine]%s in %s, and ", d->name,
		                     d->server.id, d->server.directory, slow, w->s->path);
	return arena_printf(a,
	                    "took no part in the restore of the catalog. To let it in with its data, %s"
	                    "run distcloud catalog rejoin here",
	                    lines);
}

static const char *explain(const struct disk_work *w, enum disk_verdict verdict)
{
	switch (verdict) {
	case DISK_IS_REMOVED:
		return "was removed from the cluster, or never served in it. " USE_AS_NEW;
	case DISK_IS_UNRESTORED:
		return explain_rejoin(w);
	case DISK_IS_REPLACED:
		return "has another disk now, which has replaced this one. " USE_AS_NEW;
	case DISK_IS_IN_USE:
	case DISK_HAS_SESSION:
		return "is in use on another machine, so this may be a copy of its disk: see distcloud disk "
		       "list. To move a disk, stop its server there first";
	case DISK_IS_ROLLED_BACK:
		return "has confirmed writes that this disk lacks: it was rolled back, or is an old copy. "
		       "Mount the current disk, if that exists. " USE_AS_NEW;
	case DISK_IS_CURRENT:
	case DISK_VERDICT_UNKNOWN:
		break;
	}
	return "is in a state that this release does not know: upgrade this machine";
}

static bool is_current(struct disk_work *w, const struct disk_check_request *counters)
{
	struct setup *s = w->s;
	const nsec_t end = clock_boottime() + s->ctl.timeout + SESSION_ENDS_WITHIN;
	struct setup_progress progress = {0};
	struct disk_check_reply reply;

	for (;; ask_pause(s->ctl.ask, SETUP_WATCH_EVERY)) {
		if (!CALL_LEADER(&s->ctl, disk_check, counters, &reply))
			return false;
		if (reply.verdict != DISK_HAS_SESSION || clock_boottime() > end)
			break;
		setup_say_progress(s, &progress, "waiting for the session of core server %" PRIu32 " to expire",
		                   counters->server);
	}
	return reply.verdict == DISK_IS_CURRENT ||
	       fail("%s is not adopted, since core server %" PRIu32 " %s", disk_places(&w->disk),
	            counters->server, explain(w, reply.verdict));
}

/* The cluster would go on counting its replicas for the former site. */
static bool is_in_its_site(const struct disk_work *w)
{
	const struct config *server = &w->disk.server;
	const struct status_server *entry = disk_entry(w->status, &w->disk);
	const char *site = config_site_name(server, server->own_site);

	return !entry || strcmp(entry->site, site) == 0 ||
	       fail("%s is not adopted, since core server %" PRIu32 " has the replicas of site %s, and this "
	            "machine is in %s: put the disk into a machine of its site",
	            disk_places(&w->disk), server->id, entry->site, ctl_shown(site));
}

static bool has_level(const struct cluster_status *status)
{
	return status->level >= LEVEL_DISK_CHECK ||
	       fail("nothing is changed: disk adopt needs level %d, and the cluster has level %" PRIu64
	            ". Upgrade all servers to %s, and run distcloud upgrade --finish",
	            LEVEL_DISK_CHECK, status->level, level_version(LEVEL_DISK_CHECK));
}

/* --- the steps --- */

static void say_plan(const struct disk_work *w)
{
	const struct disk *d = &w->disk;
	const struct status_server *entry = disk_entry(w->status, d);
	const struct setup *s = w->s;

	setup_say(s, "%s is core server %" PRIu32 " of machine %s, and moves here as the service distcloud@%s:",
	          disk_places(d), d->server.id, entry && *entry->machine ? entry->machine : "?", d->name);
	if (d->is_new)
		setup_say(s, "  %s gets a line for it", s->path);
	setup_say(s, "  it keeps its data, and catches up on what it has missed");
	setup_say(s, "  the server is started; all machines have to reach it at %s", d->server.advertise);
	disk_warn_of_mount(w, d);
}

/* The leader undoes a drain of its own when the server returns, but not the operator's. */
static enum ctl_exit say_adopted(struct disk_work *w)
{
	const struct status_server *entry = disk_entry(w->status, &w->disk);
	const server_id_t id = w->disk.server.id;

	setup_say(w->s, "%s serves on this machine as core server %" PRIu32, disk_places(&w->disk), id);
	install_say_without_systemd(w->s);
	if (!entry || (entry->state != SERVER_DRAINING && entry->state != SERVER_DRAINED) ||
	    disk_was_given_up(w, &w->disk))
		return CTL_OK;
	return fail_with(CTL_DEGRADED,
	                 "it gets no replicas, since it was drained. To use it, run distcloud server undrain "
	                 "%" PRIu32,
	                 id);
}

static enum ctl_exit adopt(struct disk_work *w)
{
	const struct disk *d = &w->disk;
	struct disk_check_request counters = {0};
	struct setup *s = w->s;
	bool started;

	if (!has_level(w->status) || !choose(w, s->ctl.arguments[0]) || !is_in_its_site(w))
		return CTL_FAILED;
	started = !d->is_new && files_in_use(d->server.directory);
	if (started && server_runs(disk_entry(w->status, d))) {
		if (!ownership_check(&s->ctl, w->status))
			return CTL_FAILED;
		setup_say(s, "nothing to do: %s is core server %" PRIu32 " already", disk_places(d),
		          d->server.id);
		return setup_end(s, CTL_OK, false, NULL);
	}
	if (!started && !(read_counters(d, &counters) && is_current(w, &counters)))
		return CTL_FAILED;
	say_plan(w);
	if (!ctl_confirm(&s->ctl))
		return CTL_DEGRADED;
	/* The wait and the answer may have taken long. A new certificate would shut out a server that has
	 * returned, and the check of the network must know that the former machine's other servers are down. */
	if ((!started && !is_current(w, &counters)) || !(w->status = ctl_get_status(&s->ctl)) ||
	    (d->is_new && !disk_configure(w)))
		return CTL_FAILED;
	if ((!started && !disk_take_over(w)) || !disk_start(w))
		return fail_with(CTL_FAILED, "disk adopt has not finished: repeat it, and it goes on");
	return setup_end(s, say_adopted(w), true, NULL);
}

static enum ctl_exit ctl_disk_adopt(struct ctl *c, const char *dir)
{
	return disk_command_for_moved(c, dir, adopt);
}

static const char disk_adopt_help[] =
	"usage: distcloud disk adopt [--yes] [--data-on DIR] DIRECTORY\n\n"
	"Lets this machine serve a disk that comes from another machine of its site, as after a mainboard\n"
	"has died. DIRECTORY is its core server's directory. The server keeps its id, its class and its\n"
	"data, so nothing is rebuilt. For a slow disk behind an SSD, DIRECTORY is on the SSD, and --data-on\n"
	"names the slow disk if that is mounted elsewhere than before.\n\n"
	"It refuses a disk that is in use, was replaced, removed or rolled back, or is marked as\n"
	"damaged.\n\n" ASKS_HELP;

const struct command command_disk_adopt = {
	.words = "disk adopt",
	.effect = COMMAND_CHANGES,
	.operands = "DIR",
	.summary = "serve a disk from another machine here, with its data",
	.help = disk_adopt_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_yes, &setup_data_on),
	.flags = COMMAND_LOCAL,
	.results = RESULT(setup_result),
	.run = ctl_disk_adopt,
};
