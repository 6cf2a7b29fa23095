/* distcloud disk replace. A disk in the old one's place keeps the server's id, and its data is rebuilt.
 * One in another place is added, and the old one drained, so that no replica is given up before its time. */
#include "cli/setup/disk.h"

#include "common/base/clock.h"
#include "common/base/mem.h"

#include <stdio.h>

#define REPEAT "disk replace has not finished: repeat it, and it goes on"
#define STOPS_WITHIN_S 60u
#define UNWELL_STOPS_WITHIN_S 2u

/* --- what the old disk may be needed for --- */

static bool is_only_site_of_project(struct disk_work *w, const char *site)
{
	json_t *list = NULL, *project;
	bool only = false;
	size_t i;

	if (!*status_site(w->status, site)->narrow_project)
		return false;
	only = ctl_ask_leader(&w->s->ctl, "project-list", NULL, &list) < 0;
	json_array_foreach(json_object_get(list, "projects"), i, project) {
		const json_t *sites = json_object_get(project, "sites");

		only |= json_array_size(sites) == 1 &&
		        strcmp(json_string_value(json_array_get(sites, 0)), site) == 0;
	}
	json_decref(list);
	return only;
}

static bool is_unwell(const struct cluster_status *status, const struct status_server *server)
{
	if (!server)
		return true;
	FOR_EACH_IN(p, &status->problems)
		if ((p->about == ABOUT_DATA || p->code == PROBLEM_DISK_HANGS) && p->server == server->id)
			return true;
	return !server_runs(server);
}

/* A problem which says that some files have fewer copies than new ones get; NULL: none. */
static const struct status_problem *too_few_copies(const struct cluster_status *status)
{
	FOR_EACH_IN(p, &status->problems)
		if (p->code == PROBLEM_FILES_GROWING || p->code == PROBLEM_FILES_UNCOUNTED ||
		    p->code == PROBLEM_FILES_LOST || p->code == PROBLEM_DISK_REFILLING)
			return p;
	return NULL;
}

static bool is_rebuilding(const struct cluster_status *status UNUSED, const struct status_server *server)
{
	return server->rebuilding;
}

/* If more files await repair than the status looks at, it names every disk that was ever new. It stays so if
 * the leader does not answer. */
static void settle_rebuilding(struct disk_work *w)
{
	json_t *ids = json_array();
	json_int_t after = 0;
	int rc;

	do {
		json_t *args = json_pack("{s:I}", "after", after), *reply = NULL;

		rc = ctl_ask_leader(&w->s->ctl, "rebuilds", args, &reply);
		json_array_extend(ids, json_object_get(reply, "rebuilding"));
		after = json_integer_value(json_object_get(reply, "next"));
		json_decref(reply);
		json_decref(args);
	} while (rc == 0 && after != 0);
	if (rc == 0)
		status_take_rebuilding(w->status, ids);
	json_decref(ids);
}

/* A replica's other copies lie in other sites, unless there is only one. */
static const struct status_server *
other_core(const struct cluster_status *status, const struct status_server *own,
           bool (*fails)(const struct cluster_status *status, const struct status_server *server))
{
	const bool one_site = status->sites <= 1;

	FOR_EACH_IN(server, &status->servers)
		if (server != own && server_has_data(server) && fails(status, server) &&
		    (one_site || strcmp(server->site, own->site) != 0))
			return server;
	return NULL;
}

/* The cluster refuses the old disk once the new one has run, and an unmounted disk looks like a new one.
 * NULL, or why the old one may have the last copy of something; mem_free() it. */
static char *find_risk(struct disk_work *w)
{
	const struct status_server *own = disk_entry(w->status, &w->disk), *down, *rebuilding;
	const struct status_problem *few = too_few_copies(w->status);
	const char *site;
	char *why;

	if (!own || own->state == SERVER_DRAINED)
		return NULL;
	site = own->site;
	down = other_core(w->status, own, is_unwell);
	rebuilding = other_core(w->status, own, is_rebuilding);
	if (w->status->copies == 1)
		return mem_printf("files have only one copy");
	if (status_site(w->status, site)->files_alone > 0)
		return mem_printf("files depend on %s alone", site);
	if (down)
		return mem_printf("core server %" PRIu32 "%s does not serve either", down->id,
		                  ctl_server_place(down));
	if (rebuilding)
		return mem_printf("the new disk of core server %" PRIu32 "%s is still being rebuilt",
		                  rebuilding->id, ctl_server_place(rebuilding));
	if (few)
		return mem_printf("%s", few->text);
	if (is_only_site_of_project(w, site))
		return mem_printf("a project stores its data in %s alone", site);
	if (!server_runs(own))
		return NULL;
	if (!ctl_may_stop(w->status, own, &why))
		return why;
	mem_free(why);
	return NULL;
}

/* A takeover is the smaller loss, so that is what this advises. */
static bool has_no_last_commits(struct disk_work *w)
{
	struct server_list own = status_only(w->status, w->disk.server.id);
	const uint64_t n = ctl_logs_only_on(w->status, &own, false);

	mem_free(own.at);
	if (n > 0 && ctl_has(&w->s->ctl, &option_accept_loss))
		setup_say(w->s, "accepted: files with local durability will wait for a takeover");
	else if (n > 0)
		return setup_fail(
			"nothing is changed, since only the old disk may have the last commits of %" PRIu64
			" %s with local durability. Mount it again and start its server, which loses "
			"nothing. If it is lost for good, run distcloud durability takeover PATH first",
			n, n == 1 ? "file" : "files");
	return true;
}

static bool may_give_up_old(struct disk_work *w)
{
	bool rebuilding = false;
	char *risk;

	FOR_EACH_IN(s, &w->status->servers)
		rebuilding |= s->rebuilding;
	if (rebuilding)
		settle_rebuilding(w);
	risk = find_risk(w);
	if (risk && ctl_has(&w->s->ctl, &option_accept_loss))
		setup_say(w->s, "accepted: the old disk may have the last copy of some data: %s", risk);
	else if (risk)
		(void)setup_fail("nothing is changed, since the old disk may have the last copy of some data: "
		                 "%s. Mend that first, or mount the old disk again and name another directory "
		                 "for the new one. If the old disk is lost for good, repeat the command with "
		                 "--accept-loss",
		                 risk);
	mem_free(risk);
	return !risk || ctl_has(&w->s->ctl, &option_accept_loss);
}

/* False if its process is left. It keeps its port, too. */
static bool end_old(const struct disk_work *w)
{
	const struct disk *old = &w->old;
	const bool unwell = is_unwell(w->status, disk_entry(w->status, old));

	setup_say(w->s, "stopping core server %" PRIu32, old->server.id);
	return service_end(w->s->path, old->name, &old->server,
	                   unwell ? UNWELL_STOPS_WITHIN_S : STOPS_WITHIN_S);
}

/* --- in the same place --- */

/* The first problem with data that the rebuild does not end, or else one that it does; NULL: none. */
static const struct status_problem *data_problem(const struct cluster_status *status, server_id_t id,
                                                 bool *foreign)
{
	const struct status_problem *own = NULL, *stall = setup_stall(status);

	FOR_EACH_IN(p, &status->problems) {
		if (p->about != ABOUT_DATA)
			continue;
		*foreign = (p->server != 0 && p->server != id) || p->code == PROBLEM_PAGES_LOST ||
		           p->code == PROBLEM_HOME_LOST;
		if (*foreign)
			return p;
		own = own ? own : p;
	}
	*foreign = stall || status->files_lost > 0;
	return own && stall ? stall : own;
}

/* For as long as it takes, unless another problem hides its end. */
static enum ctl_exit watch_rebuild(struct disk_work *w)
{
	struct setup *s = w->s;
	struct setup_progress progress = {0};
	nsec_t alone_until = clock_boottime();
	const struct status_problem *problem;
	struct cluster_status *status;
	bool foreign;

	while ((status = ctl_get_status(&s->ctl)) &&
	       (problem = data_problem(status, w->disk.server.id, &foreign))) {
		alone_until = foreign ? alone_until : clock_boottime();
		if (clock_boottime() > alone_until + s->ctl.timeout) {
			(void)setup_fail(
				"the new disk is in use, and the cluster rebuilds what it can, but: %s; "
				"see distcloud status",
				problem->text);
			status_free(status);
			return CTL_DEGRADED;
		}
		setup_say_progress(s, &progress, "rebuilding: %s", problem->text);
		status_free(status);
		ask_pause(s->ctl.ask, SETUP_WATCH_EVERY);
	}
	status_free(status);
	return status ? CTL_OK : CTL_FAILED;
}

static bool plan_in_place(struct disk_work *w)
{
	const struct disk *d = &w->disk;
	const char *dir = d->server.directory;
	const bool begun = disk_is_formatted(d) &&
	                   (files_exist(dir, DISK_REBUILDING) || files_exist(dir, DISK_FORMATTING));

	if (!begun && disk_is_formatted(d))
		return setup_fail(
			"%s has the data of core server %" PRIu32 ", and nothing is overwritten. Mount "
			"the new disk elsewhere, and run distcloud disk replace %s DIRECTORY. Or stop "
			"distcloud@%s, mount the new disk in this place, and repeat the command",
			dir, d->server.id, d->name, d->name);
	if (!begun && (!disk_may_format(d, "mount an empty disk there") || !has_no_last_commits(w) ||
	               !may_give_up_old(w)))
		return false;
	setup_say(w->s, "%s %s the disk of core server %" PRIu32 ", the service distcloud@%s:", dir,
	          begun ? "was formatted by an earlier run, and replaces" : "replaces", d->server.id, d->name);
	if (!begun)
		setup_say(w->s, "  the server is stopped, and the directory formatted");
	setup_say(w->s, "  the server is started, and its data is rebuilt from the other replicas");
	setup_say(w->s, "  the old disk is refused from then on");
	if (!begun)
		disk_warn_of_mount(w, d);
	return true;
}

static bool was_given_up(const struct disk_work *w)
{
	FOR_EACH_IN(p, &w->status->checks)
		if ((p->code == PROBLEM_REBUILD_RUNNING || p->code == PROBLEM_REBUILT) &&
		    p->server == w->disk.server.id)
			return true;
	return false;
}

static enum ctl_exit in_place(struct disk_work *w)
{
	const struct disk *d = &w->disk;
	struct setup *s = w->s;
	const bool earlier = disk_is_formatted(d), given_up = was_given_up(w);
	enum ctl_exit code = CTL_FAILED;

	if (!plan_in_place(w))
		return CTL_FAILED;
	if (!ctl_confirm(&s->ctl))
		return CTL_DEGRADED;
	if (!earlier && !end_old(w)) {
		(void)setup_fail("nothing is formatted, since core server %" PRIu32 " hangs on its old disk "
		                 "and cannot be ended. Mount the new disk on another directory, and run "
		                 "distcloud disk replace %s DIRECTORY. Or reboot this machine, and repeat "
		                 "the command", d->server.id, d->name);
		return CTL_FAILED;
	}
	if (disk_format(w, true) && disk_start(w) && (!given_up || disk_takes_replicas(w))) {
		setup_unlock(s);
		code = watch_rebuild(w);
	}
	if (code == CTL_FAILED) {
		(void)setup_fail(REPEAT);
		return code;
	}
	if (code == CTL_OK) {
		setup_say(s, "the disk of core server %" PRIu32 " %s, and %s%s", d->server.id,
		          earlier ? "was replaced by an earlier run" : "is replaced",
		          given_up ? "gets its share back from the other disks; see distcloud rebalance status"
		                   : "has its data again",
		          earlier ? ". Nothing was formatted now" : "");
		files_remove(d->server.directory, DISK_REBUILDING);
	}
	return setup_end(s, code, true, NULL);
}

/* --- in another place --- */

/* In a small cluster the new disk has added a copy, which the drain takes away again. But where flushes wait
 * for a dead disk, the drain lets them go on without it, and the leader has to ask for that. */
static bool costs_nothing(const struct disk_work *w, const struct status_server *old)
{
	const bool flushes_wait = w->status->sites == 2
	                                  ? w->status->alone_policy != ALONE_POLICY_GO_ON
	                                  : w->status->sites == 1 && w->status->machines == 2;

	return files_exist(w->disk.server.directory, DISK_REBUILDING) &&
	       !(flushes_wait && is_unwell(w->status, old));
}

/* The lock is given up meanwhile, since the drain may need a further disk. */
bool disk_retire_old(struct disk_work *w, bool made_up_for, bool *hangs)
{
	const struct disk *old = &w->old;
	const struct status_server *entry = disk_entry(w->status, old);
	struct server_list servers = status_only(w->status, old->server.id);
	struct setup *s = w->s;
	bool good;

	setup_unlock(s);
	setup_say(s, "draining core server %" PRIu32, old->server.id);
	good = retire_drain(s, &servers, made_up_for) && retire_wait(s, &servers) && setup_lock(s);
	*hangs = good && !end_old(w);
	good = good && retire_revoke(s, w->certs, old->server.id) &&
	       (!entry || retire_forget(s, old->server.id)) && disk_remove_line(s, old);
	mem_free(servers.at);
	return good;
}

void disk_say_retired(const struct disk_work *w, const char *how, bool hangs)
{
	const char *dir = w->old.server.directory;

	if (hangs)
		setup_say(w->s, "the disk is %s, but the old server hangs on %s: that can be unmounted once "
		          "it answers, or after a reboot. Its old data is not erased", how, dir);
	else
		setup_say(w->s, "the disk is %s: %s can be unmounted. Its old data is not erased", how, dir);
}

static enum ctl_exit in_other_place(struct disk_work *w, const char *dir)
{
	const struct disk *old = &w->old;
	struct setup *s = w->s;
	bool hangs;

	if (!disk_choose(w, dir))
		return CTL_FAILED;
	if (!disk_is_in_use(w))
		disk_say_plan(w);
	setup_say(s,
	          "core server %" PRIu32 " on %s makes way for core server %" PRIu32 " on %s:", old->server.id,
	          old->server.directory, w->disk.server.id, w->disk.server.directory);
	setup_say(s, "  its replicas move to the other core servers of its site");
	setup_say(s, "  then it is stopped, and taken out of the cluster and of %s", s->path);
	if (!ctl_confirm(&s->ctl))
		return CTL_DEGRADED;
	if (!disk_is_in_use(w) && !disk_add(w, true))
		return CTL_FAILED;
	if (!disk_retire_old(w, costs_nothing(w, disk_entry(w->status, old)), &hangs)) {
		(void)setup_fail(REPEAT);
		return CTL_FAILED;
	}
	files_remove(w->disk.server.directory, DISK_REBUILDING);
	disk_say_retired(w, "replaced", hangs);
	install_say_without_systemd(s);
	return setup_end(s, CTL_OK, true, NULL);
}

bool disk_find_old(struct disk_work *w, const char *which, const char *or_else)
{
	const struct config *c = &w->s->config;

	if (disk_find(w->s, which, &w->old))
		return true;
	(void)setup_fail("this machine has no disk %s%s. Run the command on the disk's machine, with a "
	                 "core server's name, id or directory. Here are:",
	                 ctl_shown(which), or_else);
	for (const struct config_here *here = c->here; here < c->here + c->servers; here++)
		if (here->kind == SERVER_CORE)
			fprintf(stderr, "  %s %" PRIu32 " %s\n", here->name, here->id, here->path);
	return false;
}

static enum ctl_exit replace(struct disk_work *w)
{
	const char *which = w->s->ctl.arguments[0], *dir = w->s->ctl.arguments[1];

	if (!disk_find_old(w, which, dir ? ", or it is replaced already" : ""))
		return CTL_FAILED;
	if (dir && !(dir[0] == '/' && disk_find(w->s, dir, &w->disk) && w->disk.server.id == w->old.server.id))
		return in_other_place(w, dir);
	w->disk = w->old;
	return in_place(w);
}

static enum ctl_exit ctl_disk_replace(struct ctl *c, const char *which UNUSED)
{
	return disk_command(c, replace);
}

static const char disk_replace_help[] =
	"usage: distcloud disk replace [--yes] [--accept-loss] DISK\n"
	"       distcloud disk replace [--yes] [--accept-less-safety] DISK DIRECTORY\n\n"
	"DISK is a core server of this machine: its name, such as core2, its id or its directory. In the\n"
	"first form an empty disk is mounted in its place, and is rebuilt from the other replicas. That\n"
	"needs --accept-loss if the old disk may have the last copy of some data. In the second form the\n"
	"new disk is added in DIRECTORY, and the old one is drained and removed. A directory that has\n"
	"data is refused.\n"
	ASKS_HELP;

const struct command command_disk_replace = {
	.words = "disk replace",
	.operands = "DISK [DIR]",
	.summary = "replace a disk of this machine by one in its place, or in DIR",
	.help = disk_replace_help,
	.arguments_min = 1,
	.arguments_max = 2,
	.options = OPTIONS(&option_yes, &option_accept_loss, &option_less_safety),
	.flags = COMMAND_LOCAL,
	.run = ctl_disk_replace,
};
