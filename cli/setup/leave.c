/* distcloud leave: data and votes go first, then the servers, and last the keys. A clone tells the cluster
 * nothing, since its ids and keys are the original's. */
#include "cli/setup/setup.h"

#include "cli/base/files.h"
#include "common/admin/verbs/stats.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/config/front_keys.h"
#include "common/wire/level.h"
#include "cli/host/ownership.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mount.h>
#include <unistd.h>

#define SAY_EVERY (10 * NSEC_SEC)
#define FORGOTTEN_WITHIN (50 * NSEC_SEC) /* its session has to expire first */
#define DRAIN_ASK_EVERY (300 * NSEC_MSEC)

#define FOR_EACH_HERE(s, here) \
	for (const struct config_here *here = (s)->config.here; here < (s)->config.here + (s)->config.servers; \
	     here++)

static bool is_own(const struct setup *s, server_id_t id)
{
	FOR_EACH_HERE(s, here)
		if (here->id == id)
			return true;
	return false;
}

static bool goes(const struct setup *s, const struct status_vote *vote)
{
	return is_own(s, vote->id);
}

static const struct status_server *entry_of(const struct cluster_status *status, const struct config_here *here)
{
	return status_find(status, here->id);
}

/* --- what is against it --- */

/* Drains go by the lines of [machine], and erasing by each server's configuration. */
static bool files_agree(const struct setup *s)
{
	FOR_EACH_HERE(s, here) {
		const struct config *server = setup_server(s, (unsigned)(here - s->config.here));

		if (!server)
			return false;
		if (server->id != here->id || server->kind != here->kind ||
		    server->cluster != s->config.cluster)
			return fail("%s/%s.conf configures another server than the line %s of %s: "
			            "make them agree", s->dir, here->name, here->name, s->ctl.config_path);
	}
	return true;
}

/* MNT_EXPIRE fails on a mount that is in use. An unused one is only marked, until the next look at it. It does
 * not see the copies in other mount namespaces, such as those of libvirt's guests. */
static bool mount_is_unused(const struct config *server)
{
	int fd, pid;

	if (umount2(server->mount, MNT_EXPIRE) < 0 && errno == EBUSY)
		return fail("programs use %s, and would lose their files: move virtual machines away "
		            "first; fuser -vm %s lists them", server->mount, server->mount);
	fd = open(server->mount, O_PATH | O_CLOEXEC);
	shut(fd);
	pid = files_in_use(server->directory) ? files_opened_by(server->mount) : 0;
	return !pid || fail("process %d has a file of %s open, and would lose it: move virtual machines "
	                    "away first", pid, server->mount);
}

static bool has_no_clients(struct setup *s, const struct config *server, const char *name,
                           const struct front_key *front)
{
	struct server_stats stats;
	const int rc = CALL_AT(s->ctl.ask, server->id, server->listen, server->id, s->ctl.timeout, stats, NULL,
	                       &stats, NULL);
	const uint64_t n = stats_connections(&stats, front->key);

	if (rc < 0)
		return fail("access server %" PRIu32 " does not say whether it has %s clients: move "
		            "them away, and stop distcloud@%s", server->id, front->protocol, name);
	if (n == 0)
		return true;
	if (strcmp(front->key, "nfs") != 0)
		return fail("access server %" PRIu32 " has %" PRIu64 " %s connection%s: disconnect its "
		            "clients first", server->id, n, front->protocol, n == 1 ? "" : "s");
	return fail("access server %" PRIu32 " has %" PRIu64 " NFS connection%s: unmount it on the "
	            "clients first; if they use a floating IP, stop distcloud@%s, and another server "
	            "takes them over", server->id, n, n == 1 ? "" : "s", name);
}

static bool is_unused(struct setup *s)
{
	for (unsigned i = 0; i < s->config.servers; i++) {
		const struct config *server = setup_server(s, i);
		struct front_key front;

		if (!server || (server->mount[0] && !mount_is_unused(server)))
			return false;
		for (unsigned k = 0; server->kind == SERVER_ACCESS && config_front_key(server, k, &front); k++)
			if (files_in_use(server->directory) &&
			    !has_no_clients(s, server, s->config.here[i].name, &front))
				return false;
	}
	return true;
}

static bool votes_can_go(const struct setup *s, const struct cluster_status *status)
{
	const struct status_vote *silent = NULL;
	bool votes_here = false, other = false;

	if (status->level < LEVEL_VOTES)
		return fail("finish the upgrade first: see distcloud upgrade");
	FOR_EACH_IN(v, &status->votes) {
		const bool vote = v->vote;
		const bool heard = v->heard;

		votes_here |= vote && is_own(s, v->id);
		other |= heard && !is_own(s, v->id);
		silent = vote && !heard && !is_own(s, v->id) ? v : silent;
	}
	if (votes_here && silent)
		return fail("the majority needs this machine's vote while hint server %" PRIu32 " is not "
		            "heard: bring that back first, or see distcloud vote remove", silent->id);
	return other ||
	       fail("no other machine with a hint server runs, so the cluster would end with this "
	            "one: add a machine first, with distcloud invite");
}

/* --- data --- */

static bool order_drain(struct setup *s, server_id_t id, bool drain)
{
	const struct drain_request in = {
		.server = id, .drain = drain, .confirm = ctl_has(&s->ctl, &option_less_safety),
		.cross_classes = ctl_has(&s->ctl, &option_cross_classes)};
	struct drain_reply reply;
	const bool good = CALL_LEADER(&s->ctl, drain, &in, &reply);

	if (*reply.costs)
		setup_say(s, "accepted: %s", reply.costs);
	return good;
}

static bool takes_data(const struct status_server *entry)
{
	return entry && server_has_data(entry) && entry->state != SERVER_DRAINING;
}

/* All of them or none. */
static bool begin_drains(struct setup *s, const struct cluster_status *status)
{
	FOR_EACH_HERE(s, here) {
		if (!takes_data(entry_of(status, here)) || order_drain(s, here->id, true))
			continue;
		for (const struct config_here *before = s->config.here; before < here; before++)
			if (state_is_in_service(status_lookup(status, before->id)->state) &&
			    before->kind == SERVER_CORE)
				(void)order_drain(s, before->id, false);
		return fail("core server %" PRIu32 " cannot be drained, so this machine stays", here->id);
	}
	return true;
}

static bool is_drained(const struct setup *s, const struct cluster_status *status)
{
	FOR_EACH_HERE(s, here)
		if (here->kind == SERVER_CORE && entry_of(status, here) &&
		    entry_of(status, here)->state != SERVER_DRAINED)
			return false;
	return true;
}

/* For as long as it takes. */
static bool wait_for_drains(struct setup *s)
{
	nsec_t say_at = 0;

	for (;;) {
		CTL_ARENA_SCOPE;
		const struct cluster_status *status = ctl_get_status(&s->ctl);

		if (!status || is_drained(s, status))
			return status != NULL;
		if (clock_boottime() >= say_at && status->moves.counted) {
			setup_say(s, "%" PRIu64 " files still have to move to other machines%s",
			          status->moves.files_left,
			          status->moves.files_stuck ? ", and some cannot: see distcloud status"
			                                           : "");
			say_at = clock_boottime() + SAY_EVERY;
		}
		ask_pause(s->ctl.ask, DRAIN_ASK_EVERY);
	}
}

/* --- servers --- */

/* From now on the keys are only deleted, also if the command is interrupted and repeated. */
static bool spare_keys(const struct setup *s)
{
	char path[SETUP_PATH_BYTES];

	snprintf(path, sizeof(path), "%s/" SETUP_SPARE_KEYS, s->dir);
	return files_write(path, "", 0, 0600);
}

static bool stop(struct setup *s, enum server_kind kind)
{
	for (unsigned i = 0; i < s->config.servers; i++) {
		const struct config *server = setup_server(s, i);

		if (!server || (server->kind == kind && !service_stop(s->path, s->config.here[i].name, server)))
			return false;
	}
	return true;
}

static bool forget(struct setup *s, server_id_t id)
{
	const nsec_t end = clock_boottime() + s->ctl.timeout + FORGOTTEN_WITHIN;
	const struct forget_request in = {.server = id};
	struct admin_refusal refusal;
	struct forget_reply reply;
	int rc;

	while ((rc = TRY_LEADER(&s->ctl, forget, &in, &reply, &refusal)) == -EREMOTEIO &&
	       clock_boottime() < end)
		ask_pause(s->ctl.ask, DRAIN_ASK_EVERY);
	if (rc == -EREMOTEIO)
		fail("server %" PRIu32 ": %s", id, refusal.error);
	return rc == 0;
}

static bool forget_all(struct setup *s)
{
	struct cluster_status *status = ctl_get_status(&s->ctl);
	bool good = status != NULL;

	FOR_EACH_HERE(s, here)
		good = good && (!entry_of(status, here) || forget(s, here->id));
	return good;
}

/* It has no data and no vote. Its project may be gone, and its certificates with it. An id that the cluster
 * does not forget may be in use elsewhere, so its keys are not revoked either: *heard is cleared. */
static enum ctl_exit withdraw_member(struct setup *s, bool *heard)
{
	if (!is_unused(s) || !stop(s, SERVER_ACCESS))
		return CTL_FAILED;
	*heard = *heard && forget_all(s);
	if (!*heard)
		setup_say(s, "warning: the cluster has not heard that this machine leaves");
	return (*heard || spare_keys(s)) && files_rename(s->path, s->leaving) ? CTL_OK : CTL_FAILED;
}

static enum ctl_exit withdraw(struct setup *s, const struct cluster_status *status)
{
	enum ctl_exit code;
	bool good;

	if (!votes_can_go(s, status) || !is_unused(s))
		return CTL_FAILED;
	votes_warn_of_one(s, &status->votes, goes);
	if (!begin_drains(s, status))
		return CTL_FAILED;
	setup_say(s, "this machine leaves: its data and votes move to the others, then its servers stop, and "
	             "their directories are emptied. If this is interrupted, repeat it");
	if (!wait_for_drains(s) || !is_unused(s))
		return CTL_FAILED;
	code = votes_place(s, goes);
	if (code != CTL_OK)
		return code;
	good = stop(s, SERVER_ACCESS) && stop(s, SERVER_CORE) && stop(s, SERVER_HINT) && forget_all(s) &&
	       files_rename(s->path, s->leaving);
	return good ? CTL_OK : CTL_FAILED;
}

/* --- a clone --- */

/* What is erased must be a copy, so the cluster is asked once more when nothing runs here. */
static enum ctl_exit drop_copies(struct setup *s, const struct cluster_status *status)
{
	char why[OWNERSHIP_WHY_BYTES];

	setup_say(s, "this machine is a clone, since its servers run on another one. Only the copies here are "
	             "deleted: the cluster and the original stay as they are");
	if (!is_unused(s) || !stop(s, SERVER_ACCESS) || !stop(s, SERVER_CORE) || !stop(s, SERVER_HINT))
		return CTL_FAILED;
	if (ownership_of_machine(&s->ctl, status, why) != OWNED_ELSEWHERE)
		return fail_with(CTL_FAILED,
		                 "the original no longer answers, so nothing is deleted: repeat this command");
	return spare_keys(s) && files_rename(s->path, s->leaving) ? CTL_OK : CTL_FAILED;
}

/* No server has run on the directories of a draft. If the cluster knows one, the original has gone on. */
static bool draft_is_own(struct setup *s, bool *heard)
{
	struct cluster_status *status =
		keyring_has_valid_cert(&s->ctl.keys->ring) ? ctl_get_status(&s->ctl) : NULL;
	bool own = true;

	*heard = status != NULL;
	FOR_EACH_HERE(s, here)
	own &= !entry_of(status, here);
	return own;
}

/* --- the only machine --- */

static bool is_alone(const struct setup *s, const struct cluster_status *status)
{
	FOR_EACH_IN(server, &status->servers)
		if (!is_own(s, server->id))
			return false;
	return status->level >= LEVEL_VOTES;
}

/* Only a leader that has applied its whole log lists certificates. And a core server that it has not let in may
 * have the data of a catalog that was lost. */
static bool nothing_is_lost(struct setup *s)
{
	const bool applied = CALL_LEADER(&s->ctl, certs, NULL, &(struct certs_reply){0});
	struct cluster_status *status = applied ? ctl_get_status(&s->ctl) : NULL;
	bool good = status && (is_alone(s, status) || fail("another machine has just joined"));

	if (good && status->inodes != 1)
		good = fail("the cluster would end with this machine, and its datastore is not empty: "
		            "add a machine first, with distcloud invite, or delete all files and "
		            "directories");
	FOR_EACH_HERE(s, here)
		if (good && here->kind == SERVER_CORE &&
		    !state_is_in_service(status_lookup(status, here->id)->state))
			good = fail("the cluster would end with this machine, and core server %" PRIu32
			            " is not up, so it may have data: start it first", here->id);
	return good;
}

/* Undoes bootstrap. A program may make a file until the access servers have stopped. */
static enum ctl_exit dissolve(struct setup *s)
{
	if (!nothing_is_lost(s) || !is_unused(s) || !stop(s, SERVER_ACCESS))
		return CTL_FAILED;
	if (!nothing_is_lost(s)) {
		(void)install_start(s, false);
		return CTL_FAILED;
	}
	setup_say(s, "this is the only machine, and the datastore is empty: the cluster ends");
	if (!files_rename(s->path, s->leaving))
		return CTL_FAILED;
	files_remove(s->ctl.keys->dir, NULL); /* nobody is left to revoke them */
	return setup_load(s, s->leaving) ? CTL_OK : CTL_FAILED;
}

/* --- keys --- */

/* It names no id: after a restore the cluster has a new CA, which gives the same ids to others. */
static void warn_of_keys(const struct setup *s)
{
	setup_say(s,
	          "warning: this machine's keys are deleted, but may not be revoked. Before it joins again, "
	          "look for machine %s in distcloud cert show on another one. Revoke nothing if this is a "
	          "clone: the original uses them. After a restore of the catalog they are void anyway",
	          ctl_shown(s->ctl.keys->ring.name.machine));
}

/* The cluster may close the connection before it has answered for the command's own certificate. Other refusals
 * prove nothing: another hint server may have that address by now. */
static void revoke_own(struct setup *s)
{
	const struct keyring *ring = &s->ctl.keys->ring;
	const struct cert_id own = {.id = ring->name.id};
	bool done = false;

	for (unsigned i = 0; i < 2 * s->config.hints && !done; i++) {
		const struct config_hint *h = &s->config.hint[i % s->config.hints];
		const int rc = CALL_AT(s->ctl.ask, h->id, h->addr, SERVER_LEADER, NSEC_SEC, cert_revoke, &own,
		                       &(struct change_reply){0}, NULL);

		done = rc == 0 || !keyring_has_valid_cert(ring) || ask_reason(s->ctl.ask) == HELLO_NO_REVOKED;
	}
	if (!done)
		warn_of_keys(s);
}

static void revoke_keys(struct setup *s, bool heard)
{
	const bool member = ctl_member_of(&s->ctl); /* it may not list certificates */
	struct certs_reply certs;

	if (!keyring_has_valid_cert(&s->ctl.keys->ring) || (heard && files_exist(s->dir, SETUP_SPARE_KEYS)))
		return;
	if (!heard || (!member && !CALL_LEADER(&s->ctl, certs, NULL, &certs))) {
		warn_of_keys(s);
		return;
	}
	FOR_EACH_HERE(s, here)
		if (member ? here == s->config.here : certs_find(&certs, here->id) != NULL)
			(void)cert_revoke(&s->ctl, here->id);
	revoke_own(s);
}

/* --- the whole --- */

/* *heard: false if the cluster has not let a project's machine go. Such a machine has nothing to lose, so it
 * leaves even where its server may be another's. */
static enum ctl_exit end_membership(struct setup *s, bool *heard)
{
	struct cluster_status *status = ctl_get_status(&s->ctl);
	char why[OWNERSHIP_WHY_BYTES];
	const enum ownership owned = status ? ownership_of_machine(&s->ctl, status, why) : OWNED_UNSURE;
	enum ctl_exit code = CTL_FAILED;

	files_remove(s->dir, SETUP_SPARE_KEYS);
	*heard = owned != OWNED_UNSURE;
	if (owned == OWNED_ELSEWHERE)
		code = drop_copies(s, status);
	else if (ctl_member_of(&s->ctl))
		code = withdraw_member(s, heard);
	else if (owned == OWNED_HERE)
		code = is_alone(s, status) ? dissolve(s) : withdraw(s, status);
	else if (status)
		fail("nothing is changed: %s", why);
	return code;
}

static enum ctl_exit leave(struct setup *s)
{
	const bool member = files_exist(s->path, NULL);
	const char *last = member || files_exist(s->leaving, NULL) ? s->leaving : s->draft;
	enum ctl_exit code;
	bool good, heard = true;
	char *kept;

	if (!member && !files_exist(last, NULL)) {
		setup_say(s, "this machine is in no cluster: there is no %s", s->path);
		return setup_end(s, CTL_OK, false, NULL);
	}
	if (!setup_load(s, member ? s->path : last) ||
	    (!s->config.servers && !fail("%s has no [machine] with this machine's servers", s->path)) ||
	    !files_agree(s) || (last == s->draft && !install_never_ran(s)))
		return CTL_FAILED;
	services_end_fault(s->path);
	if (member && (code = end_membership(s, &heard)) != CTL_OK)
		return code;
	if (last == s->draft && !draft_is_own(s, &heard) && !spare_keys(s))
		return CTL_FAILED;
	s->ctl.config_path = last;
	if (last == s->leaving && (!stop(s, SERVER_CORE) || !stop(s, SERVER_HINT))) /* of the only machine */
		return CTL_FAILED;
	if (services_by_systemd(s->path))
		timers_end();
	revoke_keys(s, heard);
	kept = mem_printf("%s.left", s->path);
	files_remove(s->mark, NULL);
	good = setup_erase(s) && files_rename(last, kept);
	if (good) {
		files_remove(s->dir, SETUP_SPARE_KEYS);
		setup_say(s, "this machine has left; its configuration is kept as %s", kept);
	}
	mem_free(kept);
	return good ? setup_end(s, CTL_OK, true, NULL) : CTL_FAILED;
}

static enum ctl_exit ctl_leave(struct ctl *c, const char *unused UNUSED)
{
	struct setup *s = setup_open(c);
	enum ctl_exit code;

	if (!s)
		return CTL_FAILED;
	code = leave(s);
	setup_close(s);
	return code;
}

static const char leave_help[] =
	"usage: distcloud leave [--accept-less-safety] [--cross-classes]\n\n"
	"Moves this machine's data and votes to the others, stops its servers, revokes its certificates and\n"
	"empties its directories. The other machines go on meanwhile. Refused while programs use its mount\n"
	"or NFS clients are connected, or if it has the last copy or the majority needs it. If files would\n"
	"lie on fewer sites, machines or disks, it says what that costs, and needs --accept-less-safety. If\n"
	"it is interrupted, repeat it. On the only machine of a cluster whose datastore is empty, it undoes\n"
	"bootstrap.\n"
	CROSS_CLASSES_HELP;

const struct command command_leave = {
	.words = "leave",
	.effect = COMMAND_CHANGES,
	.summary = "take this machine out of its cluster",
	.help = leave_help,
	.options = OPTIONS(&option_less_safety, &option_cross_classes),
	.flags = COMMAND_LOCAL,
	.results = RESULT(setup_result),
	.run = ctl_leave,
};
