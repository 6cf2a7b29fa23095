/* Every problem, warning and notice: X(name, code, severity, about, text, remedy, traits...).
 *
 * To add one, write its row here and in docs/reference/problems.md, and call problem_add() where it is found.
 * Status, page, metrics and alerts need no change. A code is never renamed: scripts and silences know it.
 * problems.h explains the columns, the {fields} and the traits. */
#pragma once

#define PROBLEMS(X) \
	/* --- machines and sites --- */ \
	X(SITE_DOWN, "site-down", ERROR, NOTHING, \
	  "site {site} is down ({detail})", \
	  "check its power and its network; if a machine is gone for good{option}: distcloud machine " \
	  "remove {host}", \
	  .subject = SUBJECT_SITE, .down = true, .causes = EFFECTS_OF_MACHINE, .follows = EFFECT_SILENCE, \
	  .rank = -21) \
	X(MACHINE_DOWN, "machine-down", ERROR, NOTHING, \
	  "machine {host} in {site} is down ({detail})", \
	  "check its power and its network; if it is gone for good{option}: distcloud machine remove " \
	  "{host}", \
	  .subject = SUBJECT_MACHINE, .down = true, .causes = EFFECTS_OF_MACHINE, .rank = -20) \
	X(SITES_DOWN, "sites-down", CRITICAL, DATA, \
	  "files with two replicas in {detail} wait", \
	  "bring the core servers of one of these sites back", \
	  .growth = GROWTH_EACH_FROM_TWO, .follows = EFFECT_WAITS, .rank = 1) \
	X(FLUSHES_WAIT, "flushes-wait", CRITICAL, DATA, \
	  "every fsync waits for {name}, since a flush needs two sites without policy set --alone go-on", \
	  "bring its core servers back, or run distcloud policy set --alone go-on", \
	  .subject = SUBJECT_SITE, .follows = EFFECT_WAITS, .rank = 2, .hidden_by = PROBLEM_SITES_DOWN, \
	  .any_subject = true, .same_subject = true) \
	X(NO_SECOND_SITE, "no-second-site", ERROR, DATA, \
	  "{name} does not serve: new writes have no second site", \
	  "bring its core servers back", \
	  .subject = SUBJECT_SITE, .follows = EFFECT_WAITS, .rank = 3, .hidden_by = PROBLEM_FLUSHES_WAIT, \
	  .any_subject = true, .same_subject = true) \
	X(LINK_CUT, "link-cut", ERROR, DATA, \
	  "the link between {name} and {other} was cut: {detail} goes on", \
	  "repair the link, and start any hint server that is down: the other site returns 10 s " \
	  "later", \
	  .causes = EFFECTS_OF_MACHINE | EFFECT_SILENCE | EFFECT_CONNECTIONS, .rank = -22) \
	X(LINK_DOWN, "link-down", ERROR, DATA, \
	  "the link between {name} and {other} is down: their servers run, but cannot reach each other", \
	  "repair the link, or its routes and firewalls; the servers then go on by themselves", \
	  .causes = EFFECTS_OF_DISK | EFFECT_SILENCE | EFFECT_CONNECTIONS, .rank = -23) \
	X(ALONE_SITE_DOWN, "alone-site-down", CRITICAL, DATA, \
	  "{site} has to come back: {n} {file was|files were} written there alone", \
	  "bring its core servers back; if they are lost for good, distcloud file recover PATH says " \
	  "what is left", \
	  .subject = SUBJECT_SITE, .growth = GROWTH_EACH, .follows = EFFECT_WAITS, .rank = 5, \
	  .own_remedy = true) \
	X(ALONE_OTHER_DOWN, "alone-other-down", ERROR, DATA, \
	  "{other} is away: {n} {file was|files were} written in {site} alone", \
	  "bring the other site back: until then these writes would be lost with this one", \
	  .subject = SUBJECT_SITE, .growth = GROWTH_TENFOLD, .follows = EFFECT_WAITS, .rank = 6, \
	  .hidden_by = PROBLEM_ALONE_SITE_DOWN) \
	X(ALONE, "alone", ERROR, DATA, \
	  "{n} {file was|files were} written in {site} alone", \
	  "fix the other problems and wait for the repair: until then these writes would be lost " \
	  "with this site", \
	  .subject = SUBJECT_SITE, .growth = GROWTH_TENFOLD, .follows = EFFECT_REPAIRS, .rank = 12, \
	  .hidden_by = PROBLEM_ALONE_OTHER_DOWN) \
	X(LINK_SLOW, "link-slow", WARNING, NOTHING, \
	  "the link between {name} and {other} is slow, with a round trip of {detail}", \
	  "look for a detour or for other load on it", \
	  .seen_by = SEEN_BY_ANY) \
	X(DISK_SLOW, "disk-slow", WARNING, NOTHING, \
	  "the disk of {server} is far slower than the others: a request takes {detail}", \
	  "look for other load on it, and check its SMART data and the kernel's log there; if it is " \
	  "failing, mount a new disk beside it and run distcloud disk replace OLD_DIRECTORY " \
	  "NEW_DIRECTORY on its machine", \
	  .hidden_by = PROBLEM_DISK_HANGS) \
	X(LINK_LOSSY, "link-lossy", WARNING, NOTHING, \
	  "the link from {name} loses {detail} % of its packets, which slows copies and commits", \
	  "see whether it is full or faulty; distcloud check --network measures each machine's path", \
	  .seen_by = SEEN_BY_ANY) \
	X(NO_BBR, "no-bbr", WARNING, NOTHING, \
	  "{server}{more} cannot use BBR, so a lossy link carries only a fraction of its rate", \
	  "run modprobe tcp_bbr on its machine; if that does not help, run distcloud check --network " \
	  "there and in another site", \
	  .seen_by = SEEN_BY_ANY) \
	X(LINK_UNCHECKED, "link-unchecked", NOTICE, NOTHING, \
	  "{name} has no hint server: if only the link between the two sites is cut, neither goes " \
	  "on", \
	  "start one there, as how-to/change-the-votes.md says, and run distcloud vote add --no-vote ID") \
	/* --- core and access servers --- */ \
	X(CORE_DOWN, "core-down", ERROR, DATA, \
	  "{server} is down", \
	  "start it with its disk mounted, or repair its network; if its disk has failed, mount a new " \
	  "one and run distcloud disk replace {id} on its machine; if it is gone for good: distcloud " \
	  "server drain {id}", \
	  .down = true, .causes = EFFECTS_OF_DISK, .rank = -17) \
	X(CORE_DOWN_DRAINING, "core-down-draining", ERROR, DATA, \
	  "{server} is down, and is being drained", \
	  "wait until its files have moved, or start it", \
	  .down = true, .causes = EFFECTS_OF_DISK, .rank = -16) \
	X(REBUILD_WAITS, "rebuild-waits", NOTICE, NOTHING, \
	  "the data of {server}{more} will be rebuilt in {detail}", \
	  "if it is only away for maintenance, run distcloud rebuild pause", \
	  .follows = EFFECT_COPIES, .same_subject = true) \
	X(REBUILD_HELD, "rebuild-held", NOTICE, NOTHING, \
	  "the data of {server}{more} cannot be rebuilt yet, since {detail}", \
	  "{other}", \
	  .follows = EFFECT_COPIES, .same_subject = true) \
	X(REBUILD_BLOCKED, "rebuild-blocked", WARNING, NOTHING, \
	  "the data of {server}{more} is not rebuilt, since {detail}", \
	  "{other}", \
	  .by_leader = true, .hidden_by = PROBLEM_REBUILD_HELD, .follows = EFFECT_COPIES, \
	  .same_subject = true) \
	X(REBUILD_RUNNING, "rebuild-running", WARNING, NOTHING, \
	  "the data of {server} is being rebuilt on the other disks of {name}", \
	  "wait, and stop no other core server; distcloud rebalance status says how much is left", \
	  .by_leader = true, .follows = EFFECT_COPIES, .same_subject = true) \
	X(REBUILT, "rebuilt", WARNING, NOTHING, \
	  "{server} is dead, and its data has been rebuilt on the other disks of {name}", \
	  "start it, or mount a new disk and run distcloud disk replace {id} on its machine; to do " \
	  "without it, run distcloud disk remove {id} on its machine; if that is gone too: distcloud " \
	  "server forget {id}") \
	X(REBUILD_PAUSED, "rebuild-paused", NOTICE, NOTHING, \
	  "no dead disk is rebuilt for another {detail}", \
	  "distcloud rebuild resume ends the pause") \
	X(REBUILD_OFF, "rebuild-off", NOTICE, NOTHING, \
	  "the data of a dead disk is rebuilt only on your command", \
	  "run distcloud policy set --rebuild-after 1h, or --rebuild-after never to keep it so") \
	X(ACCESS_DOWN, "access-down", ERROR, ACCESS, \
	  "{server} is down", \
	  "start it, or repair its network; if it is gone for good: distcloud server forget {id}", \
	  .down = true, .causes = EFFECT_RECOVERIES, .rank = -5) \
	X(DISK_BLANK, "disk-blank", ERROR, DATA, \
	  "the disk of {server} has lost data", \
	  "empty its directory or mount a new disk there, and run distcloud disk replace {id} on " \
	  "its machine; keep the old files until the cluster is healthy", \
	  .down = true, .causes = EFFECTS_OF_DISK, .rank = -19) \
	X(DISK_REPLACED, "disk-replaced", ERROR, DATA, \
	  "{server} was started on a disk that has been replaced, and is refused", \
	  "stop it, mount the disk that replaced that one, and start it; if that disk is lost, mount an " \
	  "empty one and run distcloud disk replace {id} on its machine", \
	  .down = true, .causes = EFFECTS_OF_DISK, .rank = -18) \
	X(DISK_HANGS, "disk-hangs", ERROR, SERVER, \
	  "the disk of {server} has not answered for {n} s{other}", \
	  "check that disk and the kernel's log there; if it stays so, leave it mounted, mount a new " \
	  "disk on another directory and run distcloud disk replace {id} DIRECTORY on its machine", \
	  .causes = EFFECTS_OF_DISK, .rank = -14, .hidden_by = PROBLEM_DISK_STARVED) \
	X(CORE_UNREACHABLE, "core-unreachable", CRITICAL, DATA, \
	  "{server} cannot reach {peer} at {detail}{more}", \
	  "open the core servers' ports to that machine, and check routes and NAT; its log has the " \
	  "details", \
	  .causes = EFFECTS_OF_DISK | EFFECT_CONNECTIONS, .follows = EFFECT_CONNECTIONS, .rank = -12, \
	  .seen_by = SEEN_BY_CORE, .hidden_by = PROBLEM_DISK_HANGS) \
	X(SLOW_REQUEST, "slow-request", CRITICAL, ACCESS, \
	  "a program on {server} has waited {n} s for {name}", \
	  "fix the other problems first; distcloud why PATH says what a file waits for", \
	  .follows = EFFECT_WAITS, .rank = 8) \
	X(SERVER_REVOKED, "server-revoked", ERROR, SERVER, \
	  "{server} is down, and its certificate is revoked", \
	  "run distcloud cert issue {id} on its machine, and restart it; if it is gone for good: " \
	  "distcloud {retire}", \
	  .down = true, .causes = EFFECTS_OF_MACHINE, .rank = -8) \
	X(CORE_OTHER_CATALOG, "core-other-catalog", CRITICAL, DATA, \
	  "{server} does not serve: {detail}", \
	  "put back the hint servers' latest directories, or restore the catalog as " \
	  "how-to/restore.md says", \
	  .down = true, .causes = EFFECTS_OF_DISK, .rank = -10) \
	X(ACCESS_OTHER_CATALOG, "access-other-catalog", CRITICAL, ACCESS, \
	  "{server} does not serve: {detail}", \
	  "put back the hint servers' latest directories, or stop it and start it again", \
	  .down = true) \
	X(HINT_UNREACHABLE, "hint-unreachable", WARNING, NOTHING, \
	  "{server} cannot reach {peer} at {detail}", \
	  "open that port to it, or correct the address in its configuration", \
	  .seen_by = SEEN_BY_HINT, .asked = true, .follows = EFFECT_CONNECTIONS) \
	X(RELAY_BLOCKED, "relay-blocked", WARNING, NOTHING, \
	  "{server}{more} cannot reach {peer}, so large writes and repairs cross the links twice", \
	  "let core servers reach each other's ports, as distcloud check --network tells; or run distcloud " \
	  "policy set --links direct", \
	  .seen_by = SEEN_BY_ANY, .follows = EFFECT_CONNECTIONS) \
	X(ACCESS_CRASHED, "access-crashed", WARNING, NOTHING, \
	  "{server} has crashed {n} min ago, and its mount went on (crashes so far: {count})", \
	  "see its log", \
	  .growth = GROWTH_EACH, .asked = true) \
	X(ACCESS_FELL_BACK, "access-fell-back", WARNING, NOTHING, \
	  "{server} runs its previous program and configuration, because the new ones have failed", \
	  "see its log", \
	  .asked = true) \
	X(KEEPER_OLD, "keeper-old", NOTICE, NOTHING, \
	  "the keeper of {server} is too old to replace that server if it hangs", \
	  "run systemctl restart distcloud@access on its machine, which guests outlive", \
	  .asked = true) \
	X(GUESTS_AT_RISK, "guests-at-risk", WARNING, NOTHING, \
	  "protected guests may not fail over: {detail}", \
	  "run distcloud ha status on a hypervisor, which names each cause and its remedy", \
	  .seen_by = SEEN_BY_ACCESS) \
	X(BUFFER_DAMAGED, "buffer-damaged", WARNING, NOTHING, \
	  "written data of {name} has changed in the memory of {server} {n} min ago, and was not " \
	  "stored (times so far: {count})", \
	  "move the guests off that machine, test its memory, and restart programs that got EIO", \
	  .growth = GROWTH_EACH) \
	X(ACCESS_SATURATED, "access-saturated", NOTICE, NOTHING, \
	  "the event loop of {server} has been busy {detail} % of the time for {n} min, which limits its " \
	  "guests", \
	  "if its machine has idle cores, give some guests a further access server, as " \
	  "how-to/use-a-large-host.md says; otherwise migrate some away") \
	X(NBD_FAILED, "nbd-failed", WARNING, NOTHING, \
	  "{server} cannot serve its NBD clients: {detail}", \
	  "remove that cause, and run systemctl reload distcloud@access on its machine, with the number " \
	  "of a further access server, as in distcloud@access2") \
	X(NBD_OLD_KEEPER, "nbd-old-keeper", WARNING, NOTHING, \
	  "NBD needs a newer keeper on {server}: until then its clients pause for a second or more " \
	  "whenever that server is replaced", \
	  "run systemctl restart distcloud@access on its machine, which guests outlive") \
	X(NBD_WRITER_LOST, "nbd-writer-lost", WARNING, NOTHING, \
	  "{server} has refused an NBD client {n} min ago, which wrote {name} before that server stopped", \
	  "restart the guest or program: it has lost its lock, and perhaps writes that it had not flushed") \
	X(CORE_OTHER_SITE, "core-other-site", WARNING, NOTHING, \
	  "{server} stays in {name}, where its replicas were placed, but is configured for {other}", \
	  "write site = {name} there and restart it; if it has moved, run distcloud server drain {id}, " \
	  "restart it once it is drained, and run distcloud server undrain {id}", \
	  .asked = true) \
	X(DUPLICATE_ID, "duplicate-id", WARNING, NOTHING, \
	  "a server at {name} was started with the id of server {id}, which ran at {other}, and is " \
	  "refused", \
	  "give it an id of its own; distcloud server forget {id} ends this warning", \
	  .by_leader = true) \
	X(DUPLICATE_DIRECTORY, "duplicate-directory", WARNING, NOTHING, \
	  "a server at {name} was started with a copy of the directory of server {id}, which runs " \
	  "at {other}", \
	  "stop it, and set it up anew with an empty directory and an id of its own") \
	X(CLOCK_SKEW, "clock-skew", WARNING, NOTHING, \
	  "clocks differ from most others: of {detail}", \
	  "let NTP set them, files get wrong times", \
	  .growth = GROWTH_EACH, .seen_by = SEEN_BY_ANY) \
	/* --- hint servers and the catalog --- */ \
	X(HINT_DOWN, "hint-down", ERROR, VOTES, \
	  "{server} is down", \
	  "start it and see its log, or repair its network; if its disk is lost, mount a new one and " \
	  "run distcloud format hint on its machine; if it is gone for good: distcloud vote move {id} " \
	  "NEW, or distcloud vote remove {id}", \
	  .down = true, .causes = EFFECT_VOTES, .rank = -4) \
	X(HINT_FAILED, "hint-failed", ERROR, VOTES, \
	  "{server} is out of service: {detail}", \
	  "see its log, fix the cause and start it again") \
	X(HINT_NOT_LEADER, "hint-not-leader", ERROR, VOTES, \
	  "{server} does not lead", \
	  "ask the leader; if there is none, start the missing hint servers") \
	X(HINT_FOREIGN, "hint-foreign", ERROR, VOTES, \
	  "{server} was formatted as a cluster of its own", \
	  "stop it, empty its directory, run distcloud format hint on its machine, and start it; if " \
	  "that machine has no other server, first write [hint] sections for the other voters into its " \
	  "configuration", \
	  .down = true) \
	X(HINT_NEW, "hint-new", ERROR, VOTES, \
	  "{server} has a new directory and no vote yet", \
	  "wait until it has the catalog, and replace no other hint server meanwhile", \
	  .causes = EFFECT_VOTES, .rank = -1, .hidden_by = PROBLEM_HINT_NEW_OF_TWO) \
	X(HINT_NEW_OF_TWO, "hint-new-of-two", ERROR, VOTES, \
	  "{server} has a new directory and no vote yet", \
	  "one of two votes does not come back, and no leader stays without it: restore the catalog " \
	  "from the other's directory, as how-to/restore.md says", \
	  .hidden_by = PROBLEM_HINT_DAMAGED) \
	X(HINT_DAMAGED, "hint-damaged", ERROR, VOTES, \
	  "{server} has found its catalog or log damaged, and has no vote: {name}", \
	  "keep the other hint servers running, and it gets a new copy by itself; if it does not, see " \
	  "its log") \
	X(HINT_RENEWED, "hint-renewed", WARNING, NOTHING, \
	  "{server} has replaced its damaged catalog or log, and keeps the old files in {name}", \
	  "check its disk, and replace one that ignores flushes; then delete that directory") \
	X(HINT_IN_DOUBT, "hint-in-doubt", ERROR, VOTES, \
	  "{server} finds its catalog inconsistent, and does not lead", \
	  "start and upgrade the other hint servers, which decide whether it is damaged") \
	X(CATALOG_INCONSISTENT, "catalog-inconsistent", ERROR, SPACE, \
	  "nothing is deleted, since the catalog is inconsistent: {detail}", \
	  "with one voter, restore the catalog as how-to/restore.md says; with several it is a bug, " \
	  "so report it") \
	X(CATALOGS_DIFFER, "catalogs-differ", ERROR, SPACE, \
	  "nothing is deleted, since no majority of the voters has the same catalog", \
	  "with two voters, restore the catalog from the one with the sound disk, as " \
	  "how-to/restore.md says; otherwise report it as a bug") \
	X(DELETION_WAITS, "deletion-waits", WARNING, NOTHING, \
	  "nothing has been deleted for {n} min, since too few voters have compared their catalogs", \
	  "start the hint servers that are down, and check the disks of the others") \
	X(HINT_FULL, "hint-full", ERROR, VOTES, \
	  "{server} has no space for the catalog: its file system is full, or the catalog as large " \
	  "as it may be", \
	  "free space there, or raise catalog = in its configuration and restart it", \
	  .hidden_by = PROBLEM_HINT_NEW) \
	X(HINT_SPACE_LOW, "hint-space-low", WARNING, NOTHING, \
	  "the file system of {server} has {n} % of its space left", \
	  "remove other files there, or enlarge it: no file can be created once most voters are full", \
	  .hidden_by = PROBLEM_HINT_FULL) \
	X(HINT_SYNCING, "hint-syncing", ERROR, VOTES, \
	  "{server} is getting a copy of the catalog, and its vote does not count", \
	  "wait; if the copy does not advance, check its disk", \
	  .causes = EFFECT_VOTES, .rank = -2, .hidden_by = PROBLEM_HINT_FULL) \
	X(HINT_LAGS, "hint-lags", ERROR, VOTES, \
	  "the log of {server} has lagged for {n} s, and its vote does not count", \
	  "check its disk and the kernel's log there; stop no other hint server meanwhile", \
	  .causes = EFFECT_VOTES, .rank = -3, .hidden_by = PROBLEM_HINT_SYNCING) \
	X(HINTS_APART, "hints-apart", ERROR, VOTES, \
	  "{server} cannot reach {peer}", \
	  "open the hint servers' port between the two, in both directions", \
	  .seen_by = SEEN_BY_HINT, .hidden_by = PROBLEM_HINT_LAGS, .follows = EFFECT_CONNECTIONS) \
	X(VOTES_NO_SPARE, "votes-no-spare", WARNING, NOTHING, \
	  "no further hint server may fail ({detail})", \
	  "stop none until another vote counts", \
	  .follows = EFFECT_VOTES, .rank = 17) \
	X(VOTES_EVEN, "votes-even", WARNING, NOTHING, \
	  "{n} votes are no better than {detail}", \
	  "use an odd number: distcloud vote add ID, or distcloud vote add --no-vote ID") \
	X(VOTES_IN_ONE_SITE, "votes-in-one-site", WARNING, NOTHING, \
	  "site {name} holds {detail} votes: without it nobody decides", \
	  "spread the votes over three sites with distcloud vote move OLD NEW") \
	X(VOTES_CHANGING, "votes-changing", NOTICE, NOTHING, \
	  "the votes are changing: {detail}", \
	  "") \
	X(CATALOG_NEARLY_FULL, "catalog-nearly-full", WARNING, NOTHING, \
	  "the catalog takes {n} % of its {detail}", \
	  "write a higher catalog = into the configuration of all hint servers and restart them, or " \
	  "delete files") \
	X(BACKUP_FAILED, "backup-failed", WARNING, NOTHING, \
	  "{server}{more} cannot write backups of the catalog", \
	  "see its log, and check its disk", \
	  .hidden_by = PROBLEM_BACKUP_NO_SPACE) \
	X(BACKUP_NO_SPACE, "backup-no-space", WARNING, NOTHING, \
	  "{server}{more} cannot write backups of the catalog", \
	  "free space in its file system; if the datastore has filled that, delete files and run " \
	  "distcloud trash purge, or give its site larger disks; free plenty, since the file system " \
	  "gets only an eighth of what the datastore frees", \
	  .hidden_by = PROBLEM_BACKUP_FAILED) \
	X(BACKUP_OLD, "backup-old", WARNING, NOTHING, \
	  "the backup of the catalog on {server}{more} is old or missing", \
	  "check that its hint server hears the leader and writes backups; distcloud catalog save FILE " \
	  "makes one now", \
	  .hidden_by = PROBLEM_BACKUP_FAILED) \
	X(HTTP_FAILED, "http-failed", WARNING, NOTHING, \
	  "{server} cannot serve HTTP", \
	  "see its log, correct http = and restart it") \
	X(HTTP_ANY_NAME, "http-any-name", NOTICE, NOTHING, \
	  "the page of {server} answers to any host name, so a web site can read it through a " \
	  "visitor's browser", \
	  "set http_names to its names, or to localhost, and restart that server") \
	X(INCIDENTS_FAILED, "incidents-failed", WARNING, NOTHING, \
	  "{server} cannot write its file of incidents", \
	  "check its disk") \
	/* --- data --- */ \
	X(SCRUB_OVERDUE, "scrub-overdue", WARNING, NOTHING, \
	  "{server}{more} has had no complete scrub for {detail}", \
	  "run distcloud scrub, and let it end; if one is running, look for other load on that disk") \
	X(SCRUB_STALLED, "scrub-stalled", WARNING, NOTHING, \
	  "the scrub of {server}{more} has not advanced for {detail}", \
	  "see in its log whether it keeps restarting or lacks memory, and check its disk") \
	X(SCRUB_UNSAVED, "scrub-unsaved", WARNING, NOTHING, \
	  "{server}{more} cannot record its scrubs, so a restart would forget them", \
	  "see its log; free space in its file system, or check its disk") \
	X(SCRUB_UNCOMPARED, "scrub-uncompared", WARNING, NOTHING, \
	  "the scrub of {server}{more} could not compare the replicas of {n} {file|files}", \
	  "once the cluster is healthy and an access server runs, run distcloud scrub") \
	X(REPLICAS_DIVERGED, "replicas-diverged", CRITICAL, DATA, \
	  "the replicas of {name} have diverged: core server {detail} differs, and none is provably right", \
	  "replace the file from a backup, or by a copy that you have checked, and purge the old one from " \
	  "the trash; until then reads of it may differ, and a rescue copies what each disk has", \
	  .seen_by = SEEN_BY_CORE) \
	X(PAGES_LOST, "pages-lost", CRITICAL, DATA, \
	  "{name} has pages that are bad on every replica, the first at byte {n}", \
	  "replace the file from a backup, delete it, or overwrite all 4096 bytes of each such " \
	  "page, also past the file's end; until then reads of it fail, and a drain of its core " \
	  "servers waits", \
	  .causes = EFFECT_REPAIRS, .rank = -6, .seen_by = SEEN_BY_CORE) \
	X(FILES_LOST, "files-lost", CRITICAL, DATA, \
	  "{n} {file|files} lost {detail}", \
	  "bring a lost disk back; if that is impossible, distcloud file recover PATH says what is " \
	  "left", \
	  .growth = GROWTH_EACH) \
	X(FILES_UNCOMPARED, "files-uncompared", ERROR, DATA, \
	  "{n} {file has|files have} a replica that may have missed a write during a move: {detail}", \
	  "start the core servers that are down; that replica serves no read until the repair has " \
	  "compared it") \
	X(STALL_LOST_PAGE, "stall-lost-page", ERROR, PLACEMENT, \
	  "the {other} of {name} makes no progress: a page of it is bad on every replica in reach", \
	  "start core servers that are down; otherwise replace the file from a backup, delete it, or " \
	  "overwrite the page that distcloud why PATH names; if that fails too, see distcloud file " \
	  "recover PATH", \
	  .follows = EFFECT_REPAIRS, .rank = 11, .seen_by = SEEN_BY_ACCESS, .by_leader = true, \
	  .only_first = true) \
	X(STALL_NO_SPACE, "stall-no-space", ERROR, PLACEMENT, \
	  "the {other} of {name} makes no progress: {server} has no space for it", \
	  "{option}add space in its site with distcloud disk {detail} DIRECTORY, or delete files and run " \
	  "distcloud trash purge; if a new disk does not end this: distcloud server drain {id}", \
	  .seen_by = SEEN_BY_ACCESS, .by_leader = true, .only_first = true) \
	X(STALL_RECOVERY, "stall-recovery", ERROR, DATA, \
	  "the recovery of {name} makes no progress: {server} has no space for it", \
	  "start any core server that is down; otherwise add space in its site with distcloud disk " \
	  "{detail} DIRECTORY, or delete files and run distcloud trash purge", \
	  .causes = EFFECT_RECOVERIES, .rank = -7, .seen_by = SEEN_BY_ACCESS, .by_leader = true, \
	  .only_first = true) \
	X(STALL_UNREACHED, "stall-unreached", ERROR, PLACEMENT, \
	  "the {other} of {name} makes no progress: it needs {server}, which is down or out of reach", \
	  "start it, or repair its network; if it is gone for good: distcloud server drain {id}", \
	  .follows = EFFECT_WAITS, .rank = 9, .seen_by = SEEN_BY_ACCESS, .by_leader = true, \
	  .only_first = true, .same_subject = true) \
	X(STALL_REFUSED, "stall-refused", ERROR, PLACEMENT, \
	  "the {other} of {name} makes no progress: copies to {server} fail or fall behind", \
	  "see its log, and check its disk and its network; if they are sound, slow the file's writer down", \
	  .seen_by = SEEN_BY_ACCESS, .by_leader = true, .only_first = true, .follows = EFFECT_COPIES, \
	  .same_subject = true) \
	X(STALL_BEHIND, "stall-behind", ERROR, PLACEMENT, \
	  "the {other} of {name} makes no progress: another of its replicas has to be repaired first", \
	  "fix the other problems; distcloud why PATH names the replica", \
	  .follows = EFFECT_REPAIRS, .rank = 10, .seen_by = SEEN_BY_ACCESS, .by_leader = true, \
	  .only_first = true) \
	X(STALL_NO_PLACE, "stall-no-place", ERROR, PLACEMENT, \
	  "the {other} of {name} makes no progress: no core server can take it, or none has space", \
	  "add space with distcloud disk {detail} DIRECTORY, delete files and run distcloud trash purge, " \
	  "or call a drain off with distcloud server undrain ID", \
	  .seen_by = SEEN_BY_ACCESS, .by_leader = true, .only_first = true) \
	X(STALL_DAMAGED, "stall-damaged", ERROR, PLACEMENT, \
	  "the {other} of {name} makes no progress: it has gaps since the restore", \
	  "delete it, or accept them with distcloud file recover --accept-loss PATH", \
	  .seen_by = SEEN_BY_ACCESS, .by_leader = true, .only_first = true) \
	X(STALL_DELETED, "stall-deleted", ERROR, PLACEMENT, \
	  "the {other} of {name} makes no progress: it is deleted but open", \
	  "if a guest runs on it, give it its name back: distcloud trash restore PATH; otherwise end the " \
	  "programs that have it (lsof +L1)", \
	  .seen_by = SEEN_BY_ACCESS, .by_leader = true, .only_first = true) \
	X(STALL_UNCLEAN, "stall-unclean", ERROR, PLACEMENT, \
	  "the {other} of {name} makes no progress: its writer has failed, and it waits for recovery", \
	  "see distcloud why PATH; if enough replicas are in reach, opening it recovers it now, but can " \
	  "fence a guest that is only cut off", \
	  .seen_by = SEEN_BY_ACCESS, .by_leader = true, .only_first = true) \
	X(STALL_UNTAKEN, "stall-untaken", ERROR, PLACEMENT, \
	  "the {other} of {name} makes no progress: no access server copies it", \
	  "start an access server, or see distcloud why PATH and reload the one that holds it", \
	  .seen_by = SEEN_BY_ACCESS, .by_leader = true, .only_first = true) \
	X(FILES_STALE, "files-stale", ERROR, DATA, \
	  "{n} {file has|files have} a stale replica", \
	  "wait for the resync; if the number does not fall, fix the other problems", \
	  .growth = GROWTH_TENFOLD, .follows = EFFECT_REPAIRS, .rank = 15, \
	  .hidden_by = PROBLEM_DISK_REFILLING) \
	X(BLOCKS_STALE, "blocks-stale", ERROR, DATA, \
	  "{n} {block waits|blocks wait} for repair, counting the holes of sparse files", \
	  "wait for the resync; if the number does not fall, fix the other problems", \
	  .growth = GROWTH_TENFOLD, .follows = EFFECT_REPAIRS, .rank = 16, \
	  .seen_by = SEEN_BY_CORE | SEEN_BY_ACCESS) \
	X(FILES_UNCLEAN, "files-unclean", ERROR, DATA, \
	  "{n} {file waits|files wait} for recovery", \
	  "wait, or see distcloud why PATH; if enough replicas are in reach, opening them recovers them " \
	  "now, but can fence a guest that is only cut off", \
	  .growth = GROWTH_TENFOLD, .follows = EFFECT_RECOVERIES, .rank = 14) \
	X(DISK_REFILLING, "disk-refilling", ERROR, DATA, \
	  "the files of a new disk are being looked up", \
	  "wait", \
	  .follows = EFFECT_REPAIRS, .rank = 13) \
	X(FILES_GROWING, "files-growing", ERROR, PLACEMENT, \
	  "{n} {file is|files are} not yet as safe as new files", \
	  "wait; they get their copies through the access servers, once all core servers are up and " \
	  "have space; but a file that is deleted and still open gets none", \
	  .growth = GROWTH_TENFOLD, .hidden_by = PROBLEM_FILES_UNCOUNTED) \
	X(FILES_UNCOUNTED, "files-uncounted", ERROR, PLACEMENT, \
	  "the files that are not yet as safe as new files are being counted", \
	  "wait") \
	X(FILES_CROWDED, "files-crowded", ERROR, PLACEMENT, \
	  "{n}{or_more} {file has|files have} two replicas in one site, although there are three " \
	  "sites", \
	  "they were made before the third site had a core server: they move by themselves once the " \
	  "upgrade is finished", \
	  .growth = GROWTH_TENFOLD) \
	X(TOO_FEW_CORES, "too-few-cores", CRITICAL, PLACEMENT, \
	  "no file can be stored: {detail}", \
	  "add disks with distcloud disk add DIRECTORY") \
	X(SITES_EMPTY, "sites-empty", WARNING, NOTHING, \
	  "{detail} sites have core servers", \
	  "run distcloud disk add DIRECTORY on a machine in another site: files then get their copies " \
	  "there") \
	X(SITES_EMPTY_OLD, "sites-empty-old", WARNING, NOTHING, \
	  "{detail} sites have core servers: new files get several replicas in one site, and keep " \
	  "them there", \
	  "add core servers in the other sites, or finish the upgrade") \
	X(SITES_ALIKE, "sites-alike", NOTICE, NOTHING, \
	  "the sites {name} and {other} differ only in case: if they are one location, its failure can " \
	  "take two copies", \
	  "if so, run distcloud leave on each machine of {other}, and join it again with --site {name}") \
	X(COPIES_SHARE_MACHINE, "copies-share-machine", NOTICE, NOTHING, \
	  "both copies in {name} are on one machine, so its reboot or loss is that of the site", \
	  "add a second machine with a disk to {name}: distcloud invite") \
	X(THIRD_SITE_UNUSED, "third-site-unused", NOTICE, NOTHING, \
	  "the core servers of {name} get no data, since a third data site would end the four copies", \
	  "for one copy in each of three sites, run distcloud site restore {name}; otherwise stop them") \
	X(FEW_SITES, "few-sites", NOTICE, NOTHING, \
	  "{detail}", \
	  "") \
	X(MAPPINGS_CONFLICT, "mappings-conflict", WARNING, NOTHING, \
	  "programs in {site} and {other} store to mappings of {name}, and lose each other's " \
	  "changes", \
	  "use it from one site at a time", \
	  .seen_by = SEEN_BY_ACCESS) \
	/* --- local durability --- */ \
	X(HOME_AWAY, "home-away", CRITICAL, DATA, \
	  "{n} {file waits|files wait} for {other}, which alone may have the last commits of {name}{more}", \
	  "bring its core servers back, which loses nothing; or run distcloud durability takeover PATH, " \
	  "which gives up at most the last {detail} of commits", \
	  .growth = GROWTH_EACH, .follows = EFFECT_WAITS, .rank = 4, .hidden_by = PROBLEM_HOME_LOST, \
	  .own_remedy = true) \
	X(HOME_LOST, "home-lost", CRITICAL, DATA, \
	  "{n} {file waits|files wait} for a takeover: the disk in {other} that had the last commits of " \
	  "{name}{more} is new or damaged", \
	  "run distcloud durability takeover PATH, which gives up at most the last {detail} of commits", \
	  .growth = GROWTH_EACH) \
	X(COMMITS_BEHIND, "commits-behind", CRITICAL, DATA, \
	  "commits of {name} on {server} have not reached another site for {n} s, so its flushes wait", \
	  "repair the links or the core servers of the other sites, and stop nothing in {other} meanwhile", \
	  .follows = EFFECT_WAITS, .rank = 7) \
	X(GROUP_SPLIT, "group-split", WARNING, NOTHING, \
	  "{name}{more} is written through access servers {detail} on {other}, so a takeover may not " \
	  "keep the order of its commits", \
	  "use one access server for all files of the group, or give each guest its own group, as " \
	  "how-to/use-a-large-host.md says", \
	  .seen_by = SEEN_BY_ACCESS) \
	X(TAKEN_OVER, "taken-over", WARNING, NOTHING, \
	  "{name}{more} may have lost commits in a takeover from {other} {n} min ago", \
	  "see distcloud durability show, and tell those who rely on that data") \
	/* --- snapshots --- */ \
	X(SNAPSHOTS_DAMAGED, "snapshots-damaged", ERROR, PLACEMENT, \
	  "{name}{more} cannot be read, and may lack data: a loss of its origin was accepted", \
	  "delete such snapshots and clones, or take each as it is with distcloud file recover " \
	  "--accept-loss PATH", \
	  .hidden_by = PROBLEM_FILES_DAMAGED, .any_subject = true) \
	X(ROLLBACK_INTERRUPTED, "rollback-interrupted", WARNING, NOTHING, \
	  "the rollback of {name}{more} was interrupted, so its guest cannot start", \
	  "repeat distcloud snapshot rollback PATH NAME on any machine, or delete the file that ends in " \
	  ".rollback") \
	X(SCHEDULE_FAILED, "schedule-failed", WARNING, NOTHING, \
	  "the schedule of {name}{more} has failed: {detail}", \
	  "fix the cause, and run distcloud snapshot run PATH or wait for the timer", \
	  .hidden_by = PROBLEM_SCHEDULE_STOPPED) \
	X(SCHEDULE_SKIPPED, "schedule-skipped", WARNING, NOTHING, \
	  "the schedule of {name}{more} takes no snapshots: {detail}", \
	  "delete snapshots or files and run distcloud trash purge, add a disk, or raise the quota; " \
	  "distcloud snapshot list PATH says what snapshots hold", \
	  .hidden_by = PROBLEM_SCHEDULE_FAILED) \
	X(SCHEDULE_STOPPED, "schedule-stopped", WARNING, NOTHING, \
	  "the schedule of {name}{more} has stopped: it is due every {other}, and has not run for {n} h", \
	  "start the machine with its timer, or set it again on another one; to end it, run distcloud " \
	  "snapshot unschedule PATH", \
	  .hidden_by = PROBLEM_SCHEDULE_UNATTENDED) \
	X(SCHEDULE_UNATTENDED, "schedule-unattended", WARNING, NOTHING, \
	  "no machine has run the schedule of {name}{more} for {n} h", \
	  "on a machine that has the directory in its mount, run systemctl start distcloud-schedules.timer, " \
	  "and see the journal of its service; without systemd, cron has to run the schedules") \
	X(SCHEDULE_CLOCK, "schedule-clock", WARNING, NOTHING, \
	  "a clock is or was wrong for the schedule of {name}{more}: {detail}", \
	  "set the clocks right; then rename or delete the snapshots that are dated in the future", \
	  .hidden_by = PROBLEM_SCHEDULE_SKIPPED) \
	X(SCHEDULE_INCOMPLETE, "schedule-incomplete", WARNING, NOTHING, \
	  "the schedule of {name}{more} leaves something out: {detail}", \
	  "move each disk into its guest's directory, or give its own directory a schedule; what is no disk " \
	  "can go elsewhere, or get a name that begins with a dot", \
	  .hidden_by = PROBLEM_SCHEDULE_CLOCK) \
	X(SCHEDULE_HOLDING, "schedule-holding", WARNING, NOTHING, \
	  "the schedule of {name}{more} keeps a snapshot of a disk that is gone: {detail}", \
	  "free its space with distcloud snapshot delete PATH NAME, or rename the snapshot to keep it", \
	  .hidden_by = PROBLEM_SCHEDULE_INCOMPLETE) \
	X(SCHEDULES_LOCAL, "schedules-local", NOTICE, NOTHING, \
	  "the schedule of {name}{more} ends with the machine that has its timer: set it again as root to " \
	  "hand it over to the cluster", \
	  "as root, run distcloud snapshot schedule PATH --every day --keep N, with the period and the " \
	  "number that it has") \
	/* --- backups of guests --- */ \
	X(GUEST_BACKUP_FAILED, "guest-backup-failed", WARNING, NOTHING, \
	  "the nightly backup of {name} by {host}{more} has failed, or has found a fault: {detail}", \
	  "on that machine see journalctl -u distcloud-backup, fix the cause, and run distcloud backup run", \
	  .hidden_by = PROBLEM_GUEST_BACKUP_STOPPED) \
	X(GUEST_BACKUP_DAMAGED, "guest-backup-damaged", WARNING, NOTHING, \
	  "a backup of {name} by {host}{more} cannot be restored whole, such as one of {detail}", \
	  "check the disks of the target; on that machine distcloud backup verify TARGET names the runs: put " \
	  "them back and verify again, or delete them and run distcloud backup run, which warns once that " \
	  "they are missing") \
	X(GUEST_BACKUP_STOPPED, "guest-backup-stopped", WARNING, NOTHING, \
	  "the nightly backup of {name} by {host}{more} {other}", \
	  "start that machine and its distcloud-backup.timer, and check its clock; if it is gone, set the " \
	  "job on another one, and run distcloud backup unschedule PATH --machine {host}") \
	X(GUEST_BACKUP_INCOMPLETE, "guest-backup-incomplete", NOTICE, NOTHING, \
	  "the nightly backup of {name} by {host}{more} lacks parts of a guest, such as of {detail}", \
	  "move them into its directory, or back them up otherwise; distcloud backup list TARGET names them") \
	/* --- deleted files --- */ \
	X(DELETED_IN_USE, "deleted-in-use", WARNING, NOTHING, \
	  "{name}{more} was deleted, but is still in use", \
	  "if a guest runs on it, give it its name back before that guest stops: distcloud trash restore " \
	  "PATH; otherwise end the program that has it (lsof +L1)", \
	  .seen_by = SEEN_BY_ACCESS) \
	X(TRASH_GIVES_WAY, "trash-gives-way", WARNING, NOTHING, \
	  "the trash has given up files before their time in the last hour: {detail}", \
	  "restore what you need now, see distcloud trash list; then add space, or delete files") \
	X(TRASH_OVER_QUOTA, "trash-over-quota", WARNING, NOTHING, \
	  "the trash of project {name} has given up files before their time in the last hour: {detail}", \
	  "restore what you need now, see distcloud trash list; then raise the quota, or delete files", \
	  .hidden_by = PROBLEM_TRASH_GIVES_WAY, .any_subject = true) \
	X(TRASH_CROWDED, "trash-crowded", NOTICE, NOTHING, \
	  "the trash has given up files before their time in the last hour, small ones first: it keeps " \
	  "{n} entries at most", \
	  "") \
	X(TRASH_IN_THE_WAY, "trash-in-the-way", WARNING, NOTHING, \
	  "{name} is in the trash, and {detail}", \
	  "if nobody needs it, run distcloud trash purge PATH; otherwise distcloud trash restore PATH, " \
	  "and see the other problems", \
	  .seen_by = SEEN_BY_CORE | SEEN_BY_ACCESS, .only_first = true) \
	/* --- drills --- */ \
	X(DRILL_RUNNING, "drill-running", NOTICE, NOTHING, \
	  "a drill is running, from {name} ({detail})", \
	  "stop no server until it has ended") \
	X(DRILL_FAILED, "drill-failed", WARNING, NOTHING, \
	  "the last drill ({name}) has failed: {detail}", \
	  "see distcloud drill reports, fix the cause, and repeat it with distcloud drill now", \
	  .only_first = true) \
	X(DRILL_SKIPPED, "drill-skipped", WARNING, NOTHING, \
	  "the last drill from {name} was {other}: {detail}", \
	  "fix the cause, and run distcloud drill now or wait for the next one; to do without drills, " \
	  "run distcloud drill unschedule", \
	  .only_first = true, .hidden_by = PROBLEM_DRILL_FAILED, .any_subject = true) \
	X(DRILL_OVERDUE, "drill-overdue", WARNING, NOTHING, \
	  "the drills from {name} have stopped: they are due at {other}, and none has run for {n} h", \
	  "start that machine and its distcloud-drill.timer, or run distcloud drill schedule on another " \
	  "one; to do without drills, run distcloud drill unschedule") \
	/* --- notifications --- */ \
	X(NOTIFY_FAILED, "notify-failed", WARNING, NOTHING, \
	  "the machine of {server} cannot send notifications: {detail}", \
	  "run distcloud notify test on that machine, which says more; fix the cause, and run it again", \
	  .hidden_by = PROBLEM_NOTIFY_SILENT) \
	X(NOTIFY_SILENT, "notify-silent", WARNING, NOTHING, \
	  "the machine of {server} has not looked for problems to mail for {n} h", \
	  "run systemctl start distcloud-notify.timer there, and see journalctl -u distcloud-notify; " \
	  "without systemd, let cron call this every minute: distcloud notify run") \
	/* --- space and projects --- */ \
	X(CORE_FULL, "core-full", CRITICAL, SPACE, \
	  "{server} is full{other}", \
	  "add space in its site with distcloud disk {detail} DIRECTORY, or delete files", \
	  .causes = EFFECTS_OF_DISK, .rank = -13, .hidden_by = PROBLEM_DISK_STARVED) \
	X(DISK_STARVED, "disk-starved", CRITICAL, DATA, \
	  "the file system of {server} is so full that it refuses all writes, also deletes{other}", \
	  "remove other files or snapshots there, or raise its quota; the server then goes on by " \
	  "itself", \
	  .causes = EFFECTS_OF_DISK, .rank = -15) \
	X(CORE_NEARLY_FULL, "core-nearly-full", ERROR, SPACE, \
	  "{server} has {n} % of its space left{other}", \
	  "add space in its site with distcloud disk {detail} DIRECTORY, or delete files", \
	  .hidden_by = PROBLEM_CORE_FULL) \
	X(CORE_SPACE_LOW, "core-space-low", WARNING, NOTHING, \
	  "{server} has {n} % of its space left{other}", \
	  "add space in its site with distcloud disk {detail} DIRECTORY, or delete files", \
	  .hidden_by = PROBLEM_CLASS_FULL) \
	X(CLASS_FULL, "class-full", WARNING, NOTHING, \
	  "class {name} is full or nearly so: {server} has {n} % of its space left{other}", \
	  "add space in its site with distcloud disk {detail} DIRECTORY, or delete files of that class", \
	  .causes = EFFECTS_OF_DISK, .rank = -11, .hidden_by = PROBLEM_CORE_NEARLY_FULL) \
	X(CLASS_MISSING, "class-missing", WARNING, NOTHING, \
	  "{name} has {other}, so its data lies on other disks there", \
	  "run distcloud disk add --class {detail} DIRECTORY there, on a machine that lacks the class") \
	X(CLASS_CHANGING, "class-changing", NOTICE, NOTHING, \
	  "the files of project {name} are moving from class {detail} to class {other}", \
	  "see distcloud rebalance status") \
	X(INDEX_SPACE_LOW, "index-space-low", WARNING, NOTHING, \
	  "{server} cannot use all of its data disk, since the disk with its index is too full", \
	  "if another core server stores data on that SSD, set the capacity that distcloud check names on " \
	  "its machine; otherwise remove other files from the disk with its journal and index; or stop it, " \
	  "copy that directory to a larger SSD with cp -a, and mount that in its place", \
	  .hidden_by = PROBLEM_DISK_STARVED) \
	X(PROJECT_FULL, "project-full", WARNING, NOTHING, \
	  "project {name} has used {n} % of its quota of {detail}, and gets ENOSPC", \
	  "delete files, or raise it with distcloud project set {name} --{other}") \
	X(PROJECT_NEARLY_FULL, "project-nearly-full", WARNING, NOTHING, \
	  "project {name} has used {n} % of its quota of {detail}, and gets ENOSPC at the limit", \
	  "delete files, or raise it with distcloud project set {name} --{other}", \
	  .hidden_by = PROBLEM_PROJECT_FULL) \
	X(PROJECT_MISPLACED, "project-misplaced", WARNING, NOTHING, \
	  "project {name} has replicas outside its sites, which are being moved", \
	  "see distcloud project show {name}") \
	X(PROJECT_CORE_DOWN, "project-core-down", ERROR, PROJECT, \
	  "{server} is down", \
	  "tell an administrator of the cluster", \
	  .down = true) \
	X(PROJECT_ACCESS_DOWN, "project-access-down", ERROR, PROJECT, \
	  "{server} is down", \
	  "start it", \
	  .down = true) \
	X(PROJECT_FILES_STALE, "project-files-stale", ERROR, PROJECT, \
	  "files that wait for repair or recovery: {n}", \
	  "they are repaired once their core servers run; distcloud why PATH tells of one") \
	/* --- after a restore --- */ \
	X(RESTORE_OPEN, "restore-open", ERROR, SPACE, \
	  "the restore on hint server {n} is not finished, so deleting frees no space", \
	  "run distcloud catalog rejoin TOKEN on every other machine (each with a token from distcloud " \
	  "invite, or none without TLS), read the report in that server's directory, then run distcloud " \
	  "catalog finish") \
	X(NOT_REJOINED, "not-rejoined", ERROR, SERVER, \
	  "{server} has not changed over to the restored catalog", \
	  "run distcloud catalog rejoin TOKEN on its machine (with a token from distcloud invite, or " \
	  "none without TLS); if that is lost: distcloud {retire}", \
	  .down = true, .causes = EFFECTS_OF_MACHINE, .rank = -7) \
	X(RESTORE_ABSENT, "restore-absent", ERROR, PLACEMENT, \
	  "{server} took no part in the restore", \
	  "start it and run distcloud catalog rejoin TOKEN on its machine (with a token from distcloud " \
	  "invite, or none without TLS); if its disk is lost, then also distcloud disk replace {id} " \
	  "there, or distcloud server drain {id}", \
	  .by_leader = true, .hidden_by = PROBLEM_RESTORE_NEEDS_DISK) \
	X(RESTORE_NEEDS_DISK, "restore-needs-disk", CRITICAL, DATA, \
	  "{server} took no part in the restore, nor did one of another site: files on both wait", \
	  "start it and run distcloud catalog rejoin TOKEN on its machine (with a token from distcloud " \
	  "invite, or none without TLS); if it is lost, format a new disk in its site under the id " \
	  "{id}, as how-to/two-sites-lost.md says: a drain cannot end before", \
	  .causes = EFFECTS_OF_DISK, .rank = -9, .by_leader = true) \
	X(FILES_DAMAGED, "files-damaged", ERROR, PLACEMENT, \
	  "{n}{or_more} {file has|files have} gaps since the restore, and cannot be read", \
	  "the restore's report names them: delete them, or fill the gaps with distcloud file recover " \
	  "--accept-loss PATH", \
	  .growth = GROWTH_EACH) \
	/* --- certificates and releases --- */ \
	X(CERT_REVOKED, "cert-revoked", WARNING, NOTHING, \
	  "{server} has a revoked certificate", \
	  "run distcloud cert issue {id} on its machine, and restart it; or take the server away", \
	  .by_leader = true) \
	X(CERT_PENDING, "cert-pending", WARNING, NOTHING, \
	  "{server} {detail}", \
	  "see distcloud cert show", \
	  .asked = true, .only_first = true) \
	X(KEYS_DAMAGED, "keys-damaged", WARNING, NOTHING, \
	  "{server} will not find its keys at its next start: {detail}", \
	  "while it still runs, let it write new ones: distcloud cert renew {id}") \
	X(KEYS_DAMAGED_UNUSED, "keys-damaged-unused", WARNING, NOTHING, \
	  "{server} will fail at its next start: {detail}", \
	  "delete the directory tls of that server: it needs no keys while TLS is off", \
	  .hidden_by = PROBLEM_KEYS_DAMAGED) \
	X(TLS_OFF, "tls-off", NOTICE, NOTHING, \
	  "servers talk in the clear, and believe whoever connects", \
	  "{detail}distcloud cert offer turns TLS on") \
	X(TLS_OFFERED, "tls-offered", NOTICE, NOTHING, \
	  "TLS is only offered, so anybody may still connect", \
	  "run distcloud cert demand") \
	X(RELEASE_REFUSED, "release-refused", WARNING, NOTHING, \
	  "{server} runs an older release and is refused", \
	  "install distcloud {detail} on its machine and restart it") \
	X(RESTART_PENDING, "restart-pending", NOTICE, NOTHING, \
	  "a new version waits for a restart of {server}{more}", \
	  "distcloud upgrade says which one to restart next") \
	X(NO_EVIDENCE, "no-evidence", NOTICE, NOTHING, \
	  "until the upgrade is finished, servers do not report hanging disks, blocked links or " \
	  "long waits", \
	  "") \
	X(OLD_PROBLEM, "old-problem", ERROR, DATA, \
	  "{detail}", \
	  "{other}") \
	X(OLD_WARNING, "old-warning", WARNING, NOTHING, \
	  "{detail}", \
	  "")
