/* `distcloud`: the administrator's command. */
#include "cli/cert/cert.h"

#include "common/base/mem.h"
#include "common/base/program.h"
#include "common/server/admin.h"
#include "cli/commands/backup.h"
#include "cli/network/network.h"
#include "cli/commands/project.h"
#include "cli/rescue/rescue.h"
#include "cli/restore/restore.h"
#include "cli/setup/options.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>

#define TIMEOUT_DEFAULT (10 * NSEC_SEC)

static const char usage_text[] =
	"usage: distcloud [--config FILE] [--json] [--timeout TIME] COMMAND\n"
	"\n"
	"commands (distcloud COMMAND --help says more):\n"
	"  bootstrap          make a new cluster on this machine, and start it\n"
	"  invite             print the line that adds one more machine\n"
	"  join TOKEN         add this machine to a cluster: as a new site, to a site, or as a witness\n"
	"  leave              take this machine out of its cluster\n"
	"  disk add DIR       store data on one more disk of this machine\n"
	"  disk replace DISK [DIR]  replace a disk of this machine by one in its place, or in DIR\n"
	"  machine remove NAME  take a dead machine out of the cluster\n"
	"  machine ok-to-stop NAME  whether a machine can be stopped now, and which images are in use there\n"
	"  status             the cluster: votes, leader, files, sites, servers, space\n"
	"  top                the busiest images, hypervisors and servers, refreshed\n"
	"  incidents          stalls and outages, with their causes; --since TIME for the recent ones\n"
	"  file show PATH     one file: size, home, replica sites, lease, blocks per server, stale blocks\n"
	"  file recover PATH  what is left of a file that lost its replicas; --accept-loss recovers that\n"
	"  why PATH           what keeps a file from being used, and what to do\n"
	"  project create NAME  a directory for a team, with its own hypervisors, quotas, sites and limits\n"
	"  project list       the projects, and what they use\n"
	"  project show NAME  one project: usage, throttling, sites, members\n"
	"  project set NAME   change its quotas, sites, limits or NFS networks\n"
	"  project remove NAME  remove an empty project; with --delete-files any\n"
	"  site list          sites and their space\n"
	"  site add NAME      add a site, as the configuration describes it\n"
	"  site formatted     the sections that a replaced hint server has to be formatted with\n"
	"  site remove NAME   move all replicas out of a site, for good (undone by: site restore NAME)\n"
	"  site ok-to-stop NAME  whether all servers of a site can be stopped now\n"
	"  server list        servers and their state\n"
	"  server show ID     one server's counters: loop, connections, buffers, log, its work\n"
	"  server ok-to-stop ID...  whether these servers can be stopped together now without harm\n"
	"  server drain ID    move all replicas off a core server (undone by: server undrain ID)\n"
	"  server forget ID   stop listing a server that was taken away for good\n"
	"  policy show        whether one of two data sites goes on alone; policy set changes that\n"
	"  quorate            whether this machine's side serves, by exit code and at once\n"
	"  vote add ID...     give hint servers a vote, also new ones; --no-vote keeps them without one\n"
	"  vote remove ID...  take hint servers out of the cluster, for good\n"
	"  vote move OLD NEW  replace a hint server, running or lost, by another one\n"
	"  rebalance status   how many files still move to new core servers, and how long that takes\n"
	"  rebalance start    start moving them now, not 10 minutes after the last one was added\n"
	"  rebalance stop     leave them where they are, until rebalance start\n"
	"  scrub              verify every stored page on every core server, in the background\n"
	"  scrub status       how far that is, what it found and what waits for repair\n"
	"  upgrade            who runs which release, and what to restart next; --finish ends the upgrade\n"
	"  cert show          whether TLS is used, and every certificate\n"
	"  cert offer         turn TLS on while everything runs: make a CA, and certificates for all\n"
	"  cert demand        refuse whoever has no certificate (a step back: cert withdraw)\n"
	"  cert issue SERVER  a certificate for a new server of this machine; admin: for this command\n"
	"  cert renew ID      replace a server's key and certificate; also all, or admin\n"
	"  cert revoke ID     shut a server or an administrator out\n"
	"  catalog save FILE  write an image of the catalog, for a tape; catalog verify FILE checks one\n"
	"  catalog restore SOURCE  when most votes are lost for good: make a new catalog from a backup\n"
	"  catalog rejoin     after that, change this machine's servers over to the restored catalog\n"
	"  catalog finish     end a restore: core servers delete what belongs to no file\n"
	"  rescue DIRECTORY...  copy files out of core servers' disks, without a cluster; needs --to\n"
	"  drill ...          rehearse disasters with real servers in networks of their own\n"
	"  check [CONFIG]     what a configuration file says, and everything that is wrong with it\n"
	"  check --network    ports, round trips, loss, MTU, clocks and disks, and the commits to expect\n"
	"  format [SERVER]    make the directories of this machine's new servers, or of one (also: init)\n"
	"\n";

static const char options_text[] =
	"options:\n"
	"  -c, --config FILE  the cluster's configuration; default $DISTCLOUD_CONFIG, then\n"
	"                     /etc/distcloud/distcloud.conf\n"
	"  -j, --json         print JSON; the exit code is the same\n"
	"  -t, --timeout TIME how long to look for a leader or a server, as 500ms or 30s; default 10s\n"
	"  -h, --help         print this\n"
	"  -V, --version      print the version\n"
	"\n"
	"exit codes: 0 all is well, 1 it works but needs attention (status, scrub, why, file recover, check)\n"
	"or is not safe now (ok-to-stop, upgrade) or not finished (vote) or not confirmed (disk, machine),\n"
	"2 failed, 64 wrong usage\n";

struct command {
	const char *word[2];
	unsigned words, arguments;
	enum ctl_exit (*run)(struct ctl *c, const char *argument);
	const char *help;
};

static enum ctl_exit run_status(struct ctl *c, const char *argument)
{
	(void)argument;
	return ctl_status(c);
}

static enum ctl_exit run_sites(struct ctl *c, const char *argument)
{
	(void)argument;
	return ctl_site_list(c);
}

static enum ctl_exit run_servers(struct ctl *c, const char *argument)
{
	(void)argument;
	return ctl_server_list(c);
}

static enum ctl_exit run_rebalance_start(struct ctl *c, const char *argument)
{
	(void)argument;
	return ctl_rebalance(c, true);
}

static enum ctl_exit run_rebalance_stop(struct ctl *c, const char *argument)
{
	(void)argument;
	return ctl_rebalance(c, false);
}

static enum ctl_exit run_rebalance_status(struct ctl *c, const char *argument)
{
	(void)argument;
	return ctl_rebalance_status(c);
}

static enum ctl_exit run_scrub(struct ctl *c, const char *argument)
{
	(void)argument;
	return ctl_scrub(c);
}

static enum ctl_exit run_scrub_status(struct ctl *c, const char *argument)
{
	(void)argument;
	return ctl_scrub_status(c);
}

static enum ctl_exit run_upgrade(struct ctl *c, const char *argument)
{
	(void)argument;
	return ctl_upgrade(c);
}

static enum ctl_exit run(const struct command *command, struct ctl *c, const char *argument);

static enum ctl_exit run_check(struct ctl *c, const char *argument)
{
	if (argument)
		c->config_path = argument;
	return c->network ? run(&(struct command){.run = ctl_check_network}, c, NULL)
	                  : ctl_check(c->config_path, c->json);
}

static enum ctl_exit run_format(struct ctl *c, const char *argument)
{
	return ctl_format(c->config_path, argument);
}

#define MACHINE_HELP \
	"  --site NAME     its site; default: the one that has its network, or a new one named after it\n" \
	"  --address IP    where its servers listen; default: by its routes\n" \
	"  --advertise HOST  the name or address at which others reach it, if that differs\n" \
	"  --data DIR      an empty directory for data, once for each disk; default /srv/distcloud\n" \
	"  --mount DIR     where it mounts the datastore; default /datastore\n" \
	"  --no-mount      it does not mount the datastore\n" \
	"  --page NET,NET  serve the status page and metrics to these networks, on port 7280\n" \
	"  --nfs NET,NET   serve the datastore to NFS clients in these networks\n"

#define ASKS_HELP \
	"It says what it will do, and asks; --yes answers for a script. Exit code 1 if the answer is no.\n" \
	"If it is interrupted, repeat it.\n"

#define STOP_HELP \
	"Exit code 1 if the others could not make up for them. Where a stop can never be harmless, as\n" \
	"with an access server or the only vote, the exit code is 0 and the sentence says what will wait.\n" \
	"It names the files that programs have open there, such as the images of running guests.\n"

#define PROJECT_HELP \
	"  --quota SIZE    bytes that it may store, counted once, such as 2T; or none\n" \
	"  --files NUMBER  files, directories and links, such as 1M; or none\n" \
	"  --sites A,B,C   the only sites that store its data; or all\n" \
	"  --iops NUMBER   reads and writes a second, on all its hypervisors together; or none\n" \
	"  --rate SIZE     bytes a second, such as 500M; or none\n" \
	"  --nfs NET,NET   networks whose NFS clients get this project as /; or none\n"

static const struct command commands[] = {
	{{"bootstrap", NULL}, 1, 0, ctl_bootstrap,
	 "usage: distcloud bootstrap [OPTION...]\n\n"
	 "Makes a new cluster on this machine: its certificates, configuration, directories, services and\n"
	 "mount. Prints the lines that add two more machines. A directory that is not empty is refused. If\n"
	 "it is interrupted, repeat it. About this machine:\n\n" MACHINE_HELP
	 "  --name NAME     the cluster's name, which df shows\n"},
	{{"invite", NULL}, 1, 0, ctl_invite,
	 "usage: distcloud invite [--valid TIME] [--project NAME]\n\n"
	 "Prints the line that adds one more machine. It is good once, and for an hour or TIME, such as\n"
	 "30min, 12h or 2d. It makes its user an administrator of the cluster, so keep it secret. With\n"
	 "--project the machine only mounts that project, and gets no vote, data or administrator's rights.\n"},
	{{"project", "create"}, 2, 1, ctl_project_create,
	 "usage: distcloud project create NAME [OPTION...]\n\n"
	 "Makes the directory /NAME a new project. A name that exists is refused. Machines that join with\n"
	 "distcloud invite --project NAME see only that. See reference/projects.md in the manual.\n\n"
	 PROJECT_HELP},
	{{"project", "set"}, 2, 1, ctl_project_set,
	 "usage: distcloud project set NAME OPTION...\n\n"
	 "Changes a project while it is used. Replicas in a site that is no longer allowed are moved.\n\n"
	 PROJECT_HELP},
	{{"project", "list"}, 2, 0, ctl_project_list,
	 "usage: distcloud project list\n\nLists the projects with their usage, throughput and sites.\n"},
	{{"project", "show"}, 2, 1, ctl_project_show,
	 "usage: distcloud project show NAME\n\n"
	 "Shows a project's usage, quotas, limits, throttling, sites, members, and what a flush is worth.\n"},
	{{"project", "remove"}, 2, 1, ctl_project_remove,
	 "usage: distcloud project remove [--delete-files] NAME\n\n"
	 "Removes a project, and shuts its hypervisors out. One that has files is refused, unless they are to\n"
	 "be deleted. Exit code 1 if deleting has not advanced within --timeout: the cluster goes on.\n"},
	{{"join", NULL}, 1, 1, ctl_join,
	 "usage: distcloud join TOKEN [OPTION...]\n\n"
	 "Adds this machine to the cluster that made the token, starts its servers, and moves the votes\n"
	 "where they belong. With - for TOKEN it reads standard input. A directory that is not empty is\n"
	 "refused. If it is interrupted, repeat it, or undo it with leave. About this machine:\n\n" MACHINE_HELP
	 "  --no-data       it only mounts the datastore\n"
	 "  --witness       it only votes, in a site of its own\n"},
	{{"leave", NULL}, 1, 0, ctl_leave,
	 "usage: distcloud leave [--accept-less-safety]\n\n"
	 "Moves this machine's data and votes to the others, stops its servers, revokes its certificates and\n"
	 "empties its directories. The other machines go on meanwhile. Refused while programs use its mount\n"
	 "or NFS clients are connected, or if it has the last copy or the majority needs it. If files would\n"
	 "lie on fewer sites, machines or disks, it says what that costs, and needs --accept-less-safety. If\n"
	 "it is interrupted, repeat it. On the only machine of a cluster whose datastore is empty, it undoes\n"
	 "bootstrap.\n"},
	{{"disk", "add"}, 2, 1, ctl_disk_add,
	 "usage: distcloud disk add [--yes] DIRECTORY\n\n"
	 "Makes a core server for the empty disk that is mounted on DIRECTORY: checks its port, adds it to\n"
	 "the configuration, formats it, issues its certificate and starts it. A directory that has data\n"
	 "is refused.\n"
	 ASKS_HELP},
	{{"disk", "replace"}, 2, 1, ctl_disk_replace,
	 "usage: distcloud disk replace [--yes] [--accept-loss] DISK\n"
	 "       distcloud disk replace [--yes] [--accept-less-safety] DISK DIRECTORY\n\n"
	 "DISK is a core server of this machine: its name, such as core2, its id or its directory. In the\n"
	 "first form an empty disk is mounted in its place, and is rebuilt from the other replicas. That\n"
	 "needs --accept-loss if the old disk may have the last copy of some data. In the second form the\n"
	 "new disk is added in DIRECTORY, and the old one is drained and removed. A directory that has\n"
	 "data is refused.\n"
	 ASKS_HELP},
	{{"machine", "remove"}, 2, 1, ctl_machine_remove,
	 "usage: distcloud machine remove [--yes] [--accept-less-safety] NAME\n\n"
	 "Takes a dead machine out for good: makes its replicas anew on the others, moves its vote,\n"
	 "revokes its certificates and forgets its servers. NAME may also be its address, or the id of one\n"
	 "of its servers. A machine that answers is refused: run distcloud leave there. If files would lie\n"
	 "on fewer sites, machines or disks, it says what that costs, and needs --accept-less-safety: join\n"
	 "its successor first.\n"
	 ASKS_HELP},
	{{"machine", "ok-to-stop"}, 2, 1, ctl_machine_ok_to_stop,
	 "usage: distcloud machine ok-to-stop NAME...\n\n"
	 "Says whether all servers of these machines can be stopped now. NAME may also be an address.\n"
	 STOP_HELP},
	{{"status", NULL}, 1, 0, run_status,
	 "usage: distcloud status\n\n"
	 "Shows the cluster as its leader sees it: whether it is healthy, or what is missing; the leader, its\n"
	 "term, map and incarnation; the votes, and how many more may fail; files by state, and the first\n"
	 "that are stale (a replica is behind) or have to be recovered (their writer died), with the epoch of\n"
	 "their lease; sites and servers with their space. Exit code 1 unless it is healthy.\n"},
	{{"top", NULL}, 1, 0, ctl_top,
	 "usage: distcloud top\n\n"
	 "Shows the busiest images, hypervisors and servers: bytes and operations a second, and the mean\n"
	 "latency of reads, writes and flushes. On a terminal it refreshes every 2 s until q or Ctrl-C;\n"
	 "otherwise, and with --json, it prints once. It needs no leader.\n"},
	{{"incidents", NULL}, 1, 0, ctl_incidents,
	 "usage: distcloud incidents [--since TIME]\n\n"
	 "Lists stalls and outages, the oldest first, each with its local times, its cause, the files that\n"
	 "waited longest, and whether anything was lost. TIME is an age such as 30m, 12h, 7d or 1w, today,\n"
	 "yesterday, a local time such as 22:00, 2030-01-31 or \"2030-01-31 22:00\", or one with Z or an\n"
	 "offset, such as 2030-01-31T22:00+09:00. It needs no leader.\n"},
	{{"file", "show"}, 2, 1, ctl_file_show,
	 "usage: distcloud file show PATH\n\n"
	 "Shows one file: size, home, replica sites, lease holder and epoch, stale blocks, blocks per core\n"
	 "server. PATH is in a mount of the datastore on this machine, or counts from the root of the\n"
	 "datastore. The size of a file that is being written comes from its writer.\n"},
	{{"file", "recover"}, 2, 1, ctl_file_recover,
	 "usage: distcloud file recover [--accept-loss] PATH\n\n"
	 "If the writer of a file died, and its core servers in two of its three sites lost their disks, the\n"
	 "file is not recovered by itself, because data that was synced may be missing. status names such\n"
	 "files; this says what is left and what may be missing. With --accept-loss the file is recovered\n"
	 "from what is left, once the core servers of one more replica run again, on new disks. Data that\n"
	 "only the lost replicas had is gone then, even if they come back. Exit code 1 if --accept-loss is\n"
	 "needed, 2 if it was refused. With two sites the same holds for a file that was written in one site\n"
	 "alone, if that site is lost; the other site can then go on alone, by policy or after a drain.\n"},
	{{"why", NULL}, 1, 1, ctl_why,
	 "usage: distcloud why PATH\n\n"
	 "Says in sentences what keeps others from using a file, and what to do: core servers of its replicas\n"
	 "that do not answer, replicas that lag, who holds it for writing and how long somebody else has been\n"
	 "waiting, whose session ended while it was writing, and where open handles are lost, since when and\n"
	 "to whom. Access servers remember the last 64 losses since their start. It also says what each\n"
	 "hanging request waits for, on which access server and since when; without a leader, those of this\n"
	 "machine. PATH as in file show. Exit code 1 if something is wrong with the file.\n"},
	{{"site", "list"}, 2, 0, run_sites,
	 "usage: distcloud site list\n\n"
	 "Lists the sites, their servers, how many of these are up, and their space.\n"},
	{{"server", "list"}, 2, 0, run_servers,
	 "usage: distcloud server list\n\n"
	 "Lists the servers and their state: up; draining, drained; lapsed (not heard in time, but its\n"
	 "session may come back); ended (without a session); blank (its disk lost what it had); silent (a\n"
	 "hint server that is not heard).\n"},
	{{"server", "show"}, 2, 1, ctl_server_show,
	 "usage: distcloud server show ID\n\n"
	 "Shows one server's counters since its start. Hint servers answer without a leader.\n"},
	{{"upgrade", NULL}, 1, 0, run_upgrade,
	 "usage: distcloud upgrade [--finish]\n\n"
	 "Shows the cluster's level, which release each server runs, the next step of an upgrade, and whether\n"
	 "it is safe now; exit code 1 if it is not. It restarts nothing. --finish raises the level once every\n"
	 "server runs the new release; no server can go back afterwards.\n"
	 "See how-to/upgrade.md in the manual.\n"},
	{{"server", "drain"}, 2, 1, ctl_server_drain,
	 "usage: distcloud server drain [--accept-less-safety] ID\n\n"
	 "Takes a core server out of use while clients go on. New files are placed elsewhere. Its replicas\n"
	 "move in the background, to other core servers of its site or, if there are none, to other sites.\n"
	 "Once server list calls it drained it can be stopped and taken away. It may be dead already: its\n"
	 "replicas are then made from the others. Refused if it runs and its replicas cannot fit on the\n"
	 "others. If files would lie on fewer sites, machines or disks, it says what that costs, and needs\n"
	 "--accept-less-safety.\n"},
	{{"server", "undrain"}, 2, 1, ctl_server_undrain,
	 "usage: distcloud server undrain ID\n\n"
	 "Undoes server drain: the core server gets replicas of new files again, and keeps those that have\n"
	 "not moved yet.\n"},
	{{"server", "forget"}, 2, 1, ctl_server_forget,
	 "usage: distcloud server forget ID\n\n"
	 "Removes an access server that was stopped for good from status and server list. Files that it had\n"
	 "open for writing are recovered without waiting for it. This also works for a core server that is\n"
	 "drained. It is refused while the server runs. A server that is started again is listed again.\n"
	 "\n"
	 "It also lifts the ban on others that were started with this number while the server ran.\n"},
	{{"server", "ok-to-stop"}, 2, 1, ctl_ok_to_stop,
	 "usage: distcloud server ok-to-stop ID...\n\n"
	 "Says whether these servers can be stopped together now. A machine or a site may stand for an ID.\n"
	 STOP_HELP},
	{{"site", "add"}, 2, 1, ctl_site_add,
	 "usage: distcloud site add NAME\n\n"
	 "Adds a site that the cluster was not formatted with, as its section [site NAME] in the\n"
	 "configuration of this command describes it. Core and access servers can then be started there, with\n"
	 "a configuration that has this section. Running servers need not know of it, and the votes stay\n"
	 "where they are.\n"},
	{{"site", "formatted"}, 2, 0, ctl_site_formatted,
	 "usage: distcloud site formatted\n\n"
	 "Prints the [site] sections and the times that the hint servers were formatted with. A hint server\n"
	 "with a new directory has to be formatted with the same, even if sites were added or got other\n"
	 "prefixes since. It is started with the present configuration. This matters only until an upgrade\n"
	 "from 0.1.0 is finished.\n"},
	{{"site", "remove"}, 2, 1, ctl_site_remove,
	 "usage: distcloud site remove [--accept-less-safety] NAME\n\n"
	 "Drains all core servers of a site, as server drain does with one. Its access servers go on working,\n"
	 "with data from other sites, and its hint servers keep their votes. Once server list calls all its\n"
	 "core servers drained, the site can be switched off, if the votes elsewhere are a majority.\n"},
	{{"site", "restore"}, 2, 1, ctl_site_restore,
	 "usage: distcloud site restore NAME\n\nUndoes site remove.\n"},
	{{"site", "ok-to-stop"}, 2, 1, ctl_site_ok_to_stop,
	 "usage: distcloud site ok-to-stop NAME...\n\n"
	 "Says whether all servers of these sites can be stopped now.\n" STOP_HELP},
	{{"policy", "show"}, 2, 0, ctl_policy_show,
	 "usage: distcloud policy show\n\n"
	 "Says what happens when one of exactly two data sites is away.\n"},
	{{"policy", "set"}, 2, 0, ctl_policy_set,
	 "usage: distcloud policy set [--alone go-on|wait] [--prefer SITE]\n\n"
	 "For a cluster with exactly two data sites. With go-on, one site confirms writes alone while the\n"
	 "other is away; those writes would be lost with it. With wait, fsync waits for both. If only the\n"
	 "link between the two is cut, the site goes on that files depend on already, or else the leader's,\n"
	 "or else the preferred one.\n"},
	{{"quorate", NULL}, 1, 0, ctl_quorate,
	 "usage: distcloud quorate\n\n"
	 "Says within 100 ms whether this machine's side serves, for corosync, keepalived or Pacemaker. It\n"
	 "asks only this machine's core and access servers. Exit code 0: it serves; 1: it does not, or none\n"
	 "of them answers; 2: the configuration has none, or the command lacks a certificate.\n"},
	{{"vote", "add"}, 2, 1, ctl_vote_add,
	 "usage: distcloud vote add [--no-vote] ID...\n\n"
	 "Gives hint servers a vote while everything runs. A new one has to be formatted and started first,\n"
	 "and the configuration of this command needs its section [hint ID]. No other file needs it. It\n"
	 "gets a copy of the catalog, and then its vote. To go from one vote to three, name both servers at\n"
	 "once. With --no-vote a server keeps a copy only; one that has a vote loses it.\n"
	 "Exit code 1 if the change has not advanced within --timeout: the cluster goes on with it.\n"},
	{{"vote", "remove"}, 2, 1, ctl_vote_remove,
	 "usage: distcloud vote remove ID...\n\n"
	 "Takes hint servers out of the cluster, whether they run or not. Their ids are never used again.\n"
	 "Refused if no working majority would be left. Removing a server that still waits for its vote calls\n"
	 "that change off. Exit code 1 as with vote add.\n"},
	{{"vote", "move"}, 2, 2, ctl_vote_move,
	 "usage: distcloud vote move OLD NEW\n\n"
	 "Adds the hint server NEW as vote add does, and removes OLD once NEW votes. OLD may be lost,\n"
	 "as long as the other votes are a majority. Exit code 1 as with vote add.\n"},
	{{"rebalance", "status"}, 2, 0, run_rebalance_status,
	 "usage: distcloud rebalance status\n\n"
	 "Says how many files still have to move to other core servers of their sites, because some were\n"
	 "added, taken back or got larger disks; when that begins, how fast it is and how long it will take.\n"
	 "New files use all core servers at once. Files do not move to a new site by themselves.\n"},
	{{"rebalance", "start"}, 2, 0, run_rebalance_start,
	 "usage: distcloud rebalance start\n\n"
	 "Starts moving files to core servers that were added now. Otherwise it starts by itself 10 minutes\n"
	 "after the last change (rebalance_after of the hint servers). Undoes rebalance stop.\n"},
	{{"rebalance", "stop"}, 2, 0, run_rebalance_stop,
	 "usage: distcloud rebalance stop\n\n"
	 "Leaves files where they are, also when core servers are added later, until rebalance start. Files\n"
	 "still move off drained core servers.\n"},
	{{"scrub", NULL}, 1, 0, run_scrub,
	 "usage: distcloud scrub\n\n"
	 "Makes every core server verify every page it stores, in the background. Bad pages are repaired\n"
	 "from the other sites. Exit code 1 if a server did not answer.\n"},
	{{"scrub", "status"}, 2, 0, run_scrub_status,
	 "usage: distcloud scrub status\n\n"
	 "Shows how far the scrub is on each core server, how many bad pages it found, how many were\n"
	 "repaired and how many wait. Exit code 1 if pages wait or a server did not answer.\n"},
	{{"cert", NULL}, 1, 0, ctl_cert_show, "usage: distcloud cert\n\nThe same as distcloud cert show.\n"},
	{{"cert", "show"}, 2, 0, ctl_cert_show,
	 "usage: distcloud cert show\n\n"
	 "Says whether TLS is off, offered or demanded. Lists the certificates of servers and administrators,\n"
	 "and how many connections of each server are encrypted. See reference/security.md in the manual.\n"},
	{{"cert", "offer"}, 2, 0, ctl_cert_offer,
	 "usage: distcloud cert offer\n\n"
	 "Makes the cluster's CA. Every server gets a certificate and changes to TLS, without a stop. So does\n"
	 "this command: repeat it on each machine where you use distcloud. Anybody may still connect, and get\n"
	 "a certificate, until distcloud cert demand.\n"},
	{{"cert", "demand"}, 2, 0, ctl_cert_demand,
	 "usage: distcloud cert demand\n\n"
	 "Refuses whoever has no valid certificate from now on. Look at distcloud cert show first, and revoke\n"
	 "what you do not know. It is refused while a server of the cluster would be shut out.\n"},
	{{"cert", "withdraw"}, 2, 0, ctl_cert_withdraw,
	 "usage: distcloud cert withdraw\n\n"
	 "Goes one step back, without a stop. If TLS is demanded, it is only offered then. If it is offered,\n"
	 "the CA and all certificates are deleted, and the next distcloud cert offer makes new ones.\n"},
	{{"cert", "issue"}, 2, 1, ctl_cert_issue,
	 "usage: distcloud cert issue SERVER | admin\n\n"
	 "Makes a key and a certificate for a server of this machine that is new, has a new directory or was\n"
	 "revoked. Its earlier certificates are revoked. SERVER is its id, a name such as core2, or its\n"
	 "configuration file. Run it after format, and start or restart the server.\n"
	 "\n"
	 "It also repairs key files that are damaged or lost. Without a leader, a voter's certificate is\n"
	 "signed with the CA's key in its directory, and the voter is restarted.\n"
	 "\n"
	 "With admin they are for this command, and lie in admin-CLUSTER beside the configuration file. On a\n"
	 "machine with a vote, root can always do that. Elsewhere, copy that directory from another machine\n"
	 "first.\n"},
	{{"cert", "renew"}, 2, 1, ctl_cert_renew,
	 "usage: distcloud cert renew ID | all | admin\n\n"
	 "Gives a server, all servers, or this command a new key and certificate, and revokes the old one.\n"
	 "Nothing stops. A server that is away renews when it is back. Certificates do not expire, so this is\n"
	 "never urgent. If a key is stolen, revoke it instead.\n"},
	{{"cert", "revoke"}, 2, 1, ctl_cert_revoke,
	 "usage: distcloud cert revoke ID\n\n"
	 "Revokes all certificates of a server or an administrator. Its connections are closed, and its\n"
	 "session ends. Refused for a hint server without which there would be no majority. Only distcloud\n"
	 "cert issue lets it in again.\n"},
	{{"catalog", "save"}, 2, 1, ctl_catalog_save,
	 "usage: distcloud catalog save FILE\n\n"
	 "Writes an image of the catalog as it is now: names, owners and where the blocks lie, but no data.\n"
	 "It works on any machine, and without a leader. FILE is replaced only by an image that has been\n"
	 "verified. Core servers keep recent images anyway; see reference/catalog.md in the manual.\n"},
	{{"catalog", "verify"}, 2, 1, ctl_catalog_verify,
	 "usage: distcloud catalog verify FILE\n\n"
	 "Verifies every checksum of an image, and says of which cluster and how old it is. It asks no\n"
	 "server. Exit code 2 if it is damaged, truncated, or of another cluster than the configuration.\n"
	 "For a core server's directory, or a folder of images, it names the newest one that is sound.\n"},
	{{"catalog", "restore"}, 2, 1, ctl_catalog_restore,
	 "usage: distcloud catalog restore [--confirm] [--accept-loss] SOURCE\n\n"
	 "For a cluster that has lost the majority of its votes for good. Makes a new catalog from SOURCE and\n"
	 "from the disks of the core servers, which have to run. This machine's hint server gets it, with\n"
	 "the only vote. SOURCE is the directory of a stopped hint server or of a core server, or an image.\n"
	 "Without --confirm it only says what it would do, with exit code 1. --accept-loss goes on although\n"
	 "so many core servers are absent that synced data may be missing. If it is interrupted, repeat it.\n"
	 "Read how-to/restore.md in the manual first.\n"},
	{{"catalog", "rejoin"}, 2, 1, ctl_catalog_rejoin,
	 "usage: distcloud catalog rejoin [TOKEN]\n\n"
	 "Changes this machine's servers over to a restored catalog, and restarts them. Core servers keep\n"
	 "their data. A hint server sets its old catalog aside, and becomes a member without a vote. With TLS\n"
	 "they get new certificates: every machine but that of the restore needs a token from distcloud\n"
	 "invite. Exit code 1 if it has to be repeated once a server runs.\n"},
	{{"catalog", "finish"}, 2, 0, ctl_catalog_finish,
	 "usage: distcloud catalog finish\n\n"
	 "Ends a restore. Core servers then delete the blocks that belong to no file, and deleting files\n"
	 "frees space again. Read the report first: until now another restore could still use those blocks.\n"},
	{{"rescue", NULL}, 1, 1, ctl_rescue,
	 "usage: distcloud rescue DIRECTORY... --to DIRECTORY [--image FILE]\n\n"
	 "Copies all files out of the directories of stopped core servers, and never writes to those. It\n"
	 "needs no cluster and no configuration. Give all disks that you have. The target has to be new or\n"
	 "empty. It gets files/, lost+found/ and report.txt, which says of each file whether it is certain,\n"
	 "may be old, is incomplete or is missing. Names come from the newest image of the catalog on the\n"
	 "disks, or from --image: an image, or the directory of a stopped hint server. Exit code 1 unless\n"
	 "all is certain.\n"},
	{{"check", NULL}, 1, 1, run_check,
	 "usage: distcloud check [--network] [CONFIG]\n\n"
	 "Prints what the configuration file of a machine, of a server or of the cluster says, and everything\n"
	 "that is wrong with it. Nothing is started or asked. Exit code 1 if something in it is probably a\n"
	 "mistake, 2 if the file is refused.\n"
	 "\n"
	 "With --network it tries the ports of core and hint servers in both directions instead, measures\n"
	 "round trips, loss, MTU, clocks and the disks' sync latency, and says how often a database here can\n"
	 "commit. This machine's servers need not run. Exit code 1 if something should be better, 2 if a port\n"
	 "or a disk cannot be used.\n"},
	{{"format", NULL}, 1, 1, run_format,
	 "usage: distcloud format [SERVER]\n\n"
	 "Makes the directories of this machine's core and hint servers, once, before their first start. If\n"
	 "one of them has data already nothing is done: name the new server, such as core2, or its\n"
	 "configuration file. A directory that has a server's data is left alone: exit code 2.\n"},
	{{"init", NULL}, 1, 1, run_format, "usage: distcloud init [SERVER]\n\nThe same as distcloud format.\n"},
};

static enum ctl_exit usage_error(const char *what, const struct command *of)
{
	fprintf(stderr, "distcloud: %s; see distcloud", what);
	for (unsigned i = 0; of && i < of->words; i++)
		fprintf(stderr, " %s", of->word[i]);
	fputs(" --help\n", stderr);
	return CTL_USAGE;
}

/* The command that these words begin with. If there are two, the longer one. */
static const struct command *find_command(int argc, char **argv)
{
	const struct command *found = NULL;

	for (unsigned i = 0; i < ARRAY_LEN(commands); i++) {
		const struct command *c = &commands[i];
		bool same = argc >= (int)c->words;

		for (unsigned k = 0; k < c->words && same; k++)
			same = strcmp(argv[k], c->word[k]) == 0;
		if (same && (!found || c->words > found->words))
			found = c;
	}
	return found;
}

/* If the first word begins a command, says what can follow it. */
static enum ctl_exit no_command(int argc, char **argv)
{
	unsigned n = 0;

	for (unsigned i = 0; i < ARRAY_LEN(commands); i++) {
		const struct command *c = &commands[i];

		if (c->words < 2 || strcmp(argv[0], c->word[0]) != 0)
			continue;
		if (n++ > 0)
			fprintf(stderr, ", %s", c->word[1]);
		else if (argc > 1)
			fprintf(stderr, "distcloud: %s has no subcommand \"%s\"; it has %s", argv[0], argv[1],
			        c->word[1]);
		else
			fprintf(stderr, "distcloud: %s needs a subcommand: %s", argv[0], c->word[1]);
	}
	if (n == 0)
		return usage_error("there is no such command", NULL);
	fputs("; see distcloud --help\n", stderr);
	return CTL_USAGE;
}

static void print_help(const struct command *command)
{
	printf("%s%s%s", command ? command->help : usage_text, command ? "\n" : "", options_text);
}

static bool is_ok_to_stop(const struct command *command)
{
	return command->run == ctl_ok_to_stop || command->run == ctl_machine_ok_to_stop ||
	       command->run == ctl_site_ok_to_stop;
}

/* The servers refuse what a member may not do. These commands would draw wrong conclusions from that. */
static bool needs_whole_cluster(const struct command *command)
{
	return command->run == run_sites || command->run == run_rebalance_status || command->run == run_scrub ||
	       command->run == run_scrub_status || command->run == run_upgrade ||
	       is_ok_to_stop(command) || command->run == ctl_machine_remove ||
	       command->run == ctl_server_show ||
	       command->run == ctl_check_network || command->run == ctl_site_formatted ||
	       command->run == ctl_catalog_save || command->run == ctl_catalog_restore;
}

static enum ctl_exit run(const struct command *command, struct ctl *c, const char *argument)
{
	static struct config config;
	enum ctl_exit code;
	char why[512];
	int rc;

	if (config_load(&config, c->config_path, why, sizeof(why)) < 0) {
		fprintf(stderr, "distcloud: %s; --config names the cluster's file\n", why);
		return CTL_FAILED;
	}
	for (unsigned i = 0; i < config.doubts; i++)
		fprintf(stderr, "distcloud: %s\n", config.doubt[i]);
	log_init("distcloud", LOG_ERROR);
	if (command->run != ctl_quorate) /* it asks no hint server, and has no time for a slow disk */
		ctl_add_learned_hints(&config, c->config_path);
	c->config = &config;
	rc = ask_new(&c->ask, config.cluster, c->config_path, NULL);
	if (rc < 0) {
		fprintf(stderr, "distcloud: cannot start: %s\n", err_text(rc));
		return CTL_FAILED;
	}
	ask_use_shortcuts(c->ask, &config);
	ctl_load_keys(c);
	if (ctl_member_of(c) && needs_whole_cluster(command)) {
		fputs("distcloud: " NOT_FOR_MEMBERS "\n", stderr);
		code = CTL_FAILED;
	} else {
		code = command->run(c, argument);
	}
	ask_free(c->ask);
	mem_free(c->keys);
	return code;
}

static bool take_special_option(struct ctl *c, int option)
{
	return setup_take_option(c->setup, option, optarg) || project_take_option(c->project, option, optarg) ||
	       rescue_take_option(c, option, optarg);
}

/* True: the options are read. Otherwise *code is the exit code. */
static bool parse_options(int argc, char **argv, struct ctl *c, bool *help, enum ctl_exit *code)
{
	static const struct option options[] = {
		SETUP_OPTIONS, PROJECT_OPTIONS, RESCUE_OPTIONS,
		{"config", required_argument, NULL, 'c'}, {"json", no_argument, NULL, 'j'},
		{"timeout", required_argument, NULL, 't'}, {"help", no_argument, NULL, 'h'},
		{"network", no_argument, NULL, 'W'}, {"confirm", no_argument, NULL, 'C'},
		{"version", no_argument, NULL, 'V'}, {"accept-loss", no_argument, NULL, 'A'},
		{"finish", no_argument, NULL, 'F'}, {"since", required_argument, NULL, 'S'},
		{"alone", required_argument, NULL, 'O'}, {"prefer", required_argument, NULL, 'P'},
		{"accept-less-safety", no_argument, NULL, 'L'}, {"no-vote", no_argument, NULL, 'N'}, {0},
	};
	int option;

	*code = CTL_USAGE;
	while ((option = getopt_long(argc, argv, "c:jt:hV", options, NULL)) >= 0) {
		if (take_special_option(c, option))
			continue;
		switch (option) {
		case 'c':
			c->config_path = optarg;
			c->config_given = true;
			break;
		case 'j':
			c->json = true;
			break;
		case 't':
			if (config_parse_duration(optarg, &c->timeout) == 0 && c->timeout > 0)
				break;
			fprintf(stderr, "distcloud: --timeout %s: use a duration such as 500ms or 5s\n",
			        optarg);
			return false;
		case 'W':
			c->network = true;
			break;
		case 'A':
			c->accept_loss = true;
			break;
		case 'C':
			c->confirm = true;
			break;
		case 'L':
			c->less_safety = true;
			break;
		case 'O':
			c->alone = optarg;
			break;
		case 'P':
			c->prefer = optarg;
			break;
		case 'F':
			c->finish = true;
			break;
		case 'N':
			c->no_vote = true;
			break;
		case 'S':
			c->since = optarg;
			break;
		case 'h':
			*help = true;
			break;
		case 'V':
			printf("distcloud %s (%s)\n", this_release.version, this_release.commit);
			*code = CTL_OK;
			return false;
		default:
			fputs("distcloud: see distcloud --help\n", stderr);
			return false;
		}
	}
	return true;
}

/* What is wrong if an option is for another command; else NULL. */
static const char *stray_option(const struct ctl *c, const struct command *command)
{
	if (c->network && command->run != run_check)
		return "--network is for check";
	if (c->accept_loss && command->run != ctl_file_recover && command->run != ctl_catalog_restore &&
	    command->run != ctl_disk_replace)
		return "--accept-loss is for file recover, catalog restore and disk replace";
	if (c->confirm && command->run != ctl_catalog_restore)
		return "--confirm is for catalog restore";
	if (c->less_safety && command->run != ctl_server_drain && command->run != ctl_site_remove &&
	    command->run != ctl_leave && command->run != ctl_machine_remove && command->run != ctl_disk_replace)
		return "--accept-less-safety is for server drain, site remove, leave, machine remove and disk "
		       "replace";
	if (c->setup->yes && command->run != ctl_disk_add && command->run != ctl_disk_replace &&
	    command->run != ctl_machine_remove)
		return "--yes is for disk add, disk replace and machine remove";
	if ((c->alone || c->prefer) && command->run != ctl_policy_set)
		return "--alone and --prefer are for policy set";
	if (c->finish && command->run != run_upgrade)
		return "--finish is for upgrade";
	if (c->no_vote && command->run != ctl_vote_add)
		return "--no-vote is for vote add";
	if (c->since && command->run != ctl_incidents)
		return "--since is for incidents";
	if (c->project->settings && command->run != ctl_project_create && command->run != ctl_project_set)
		return "one of the options is for project create and project set";
	if (c->project->delete_files && command->run != ctl_project_remove)
		return "--delete-files is for project remove";
	if ((c->to || c->image) && command->run != ctl_rescue)
		return "--to and --image are for rescue";
	if (!c->to && command->run == ctl_rescue)
		return "--to is missing";
	return NULL;
}

/* How many of the `given` arguments are allowed beyond the command's first. */
static int further_arguments(const struct command *command, int given)
{
	const bool several = command->run == ctl_vote_add || command->run == ctl_vote_remove ||
	                     command->run == ctl_join || command->run == ctl_catalog_rejoin ||
	                     command->run == ctl_rescue || is_ok_to_stop(command);

	return given < 2 ? 0 : several ? given - 1 : command->run == ctl_disk_replace;
}

/* These find their configuration themselves, or need none. */
static bool runs_by_itself(const struct command *command)
{
	return command->run == ctl_bootstrap || command->run == ctl_join || command->run == ctl_leave ||
	       command->run == ctl_disk_add || command->run == ctl_disk_replace ||
	       command->run == ctl_catalog_verify || command->run == ctl_rescue;
}

int main(int argc, char **argv)
{
	const char *from_environment = getenv("DISTCLOUD_CONFIG");
	struct setup_options setup = {0};
	struct project_options project = {0};
	struct ctl c = {
		.config_path = from_environment ? from_environment : "/etc/distcloud/distcloud.conf",
		.timeout = TIMEOUT_DEFAULT,
		.setup = &setup,
		.project = &project,
	};
	const struct command *command;
	const char *wrong;
	enum ctl_exit code;
	bool help = false, local; /* asks no server; its argument may be left out */

	if (argc > 1 && strcmp(argv[1], "drill") == 0)
		return (int)ctl_drill(argv + 1); /* it has options of its own */
	if (!parse_options(argc, argv, &c, &help, &code))
		return (int)code;
	argc -= optind;
	argv += optind;
	command = find_command(argc, argv);
	if (help) {
		print_help(command);
		return CTL_OK;
	}
	if (argc == 0)
		return (int)usage_error("a command is missing", NULL);
	if (!command)
		return (int)no_command(argc, argv);
	local = command->run == run_format || command->run == run_check;
	c.arguments = argv + command->words;
	argc -= further_arguments(command, argc - (int)command->words);
	if (command->run == ctl_bootstrap || command->run == ctl_join)
		setup.nfs = project_give_up_nfs(&project);
	if (argc != (int)(command->words + command->arguments) &&
	    !((local || command->run == ctl_catalog_rejoin) && argc == (int)command->words))
		return (int)usage_error(argc < (int)(command->words + command->arguments) ?
		                        "an argument is missing" : "an argument too many", command);
	if ((wrong = stray_option(&c, command)) || (wrong = setup_finish_options(&setup, command->word[0])))
		return (int)usage_error(wrong, command);
	if (local || runs_by_itself(command))
		return (int)command->run(&c, argv[command->words]);
	return (int)run(command, &c, argv[command->words]);
}
