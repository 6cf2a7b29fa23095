/* What join says of machines that the new one may replace. It only prints commands: a machine that is not heard
 * may come back, and its disks may have the last copy. */
#include "cli/setup/setup.h"

#include "cli/rpc/machines.h"
#include "common/base/mem.h"

#include <unistd.h>

static bool had_own_address(const struct setup *s, server_id_t id, const char *addr, const char *site)
{
	for (const struct config_here *here = s->config.here; here < s->config.here + s->config.servers; here++)
		if (strcmp(addr, here->advertise) == 0 &&
		    (here->kind != SERVER_ACCESS || strcmp(site, s->config.machine_site) == 0))
			return here->id != id;
	return false;
}

bool remains_is_predecessor(const struct setup *s, const struct status_vote *vote)
{
	return !vote->heard && had_own_address(s, vote->id, vote->addr, vote->site);
}

/* By its name, unless that is ambiguous or would need quotes. Without a terminal, the command cannot ask. */
static void say_command(const struct setup *s, const struct machine_list *machines,
                        const struct machine *machine)
{
	const char *name = machine->name, *yes = isatty(STDIN_FILENO) ? "" : "--yes ";
	struct machine_list namesakes = machines_called(machines, name);

	if (namesakes.n == 1 && host_is_plain_name(name) && name[0] != '-' &&
	    strcmp(name, s->ctl.keys->ring.name.machine) != 0)
		setup_say(s, "  distcloud machine remove %s%s", yes, name);
	else
		setup_say(s, "  distcloud machine remove %s%" PRIu32, yes, machine->servers.at[0]->id);
}

/* Its machine runs. If a vote is to move, one of the same site takes it. */
static void say_silent_hint(const struct setup *s, const struct status_vote_list *votes,
                            const struct status_vote *old)
{
	const struct status_vote *heir = NULL;

	FOR_EACH_IN(v, votes)
		if (v->heard && !v->vote && (!heir || strcmp(v->site, old->site) == 0))
			heir = v;
	if (old->vote && !heir)
		return;
	setup_say(s, "note: hint server %" PRIu32 " in %s is not heard. Only if it is lost for good, run:",
	          old->id, old->site);
	if (old->vote)
		setup_say(s, "  distcloud vote move %" PRIu32 " %" PRIu32, old->id, heir->id);
	else
		setup_say(s, "  distcloud vote remove %" PRIu32, old->id);
}

/* Of a machine in this site, or with a vote. */
static void say_machine(const struct setup *s, const struct cluster_status *status,
                        const struct machine_list *machines, const struct machine *machine)
{
	const struct status_vote *silent = NULL;
	bool runs = false, predecessor = false, matters = strcmp(machine->site, s->config.machine_site) == 0;

	FOR_EACH_IN(server, &machine->servers) {
		const struct status_vote *vote = status_find_vote(status, server->id);

		runs |= server_runs(server);
		predecessor |= !state_is_in_service(server->state) &&
		               had_own_address(s, server->id, server->addr, server->site);
		matters |= vote && vote->vote;
		silent = vote && !server_runs(server) ? vote : silent;
	}
	if (runs && silent && matters)
		say_silent_hint(s, &status->votes, silent);
	if (runs || (!predecessor && !matters))
		return;
	if (predecessor)
		setup_say(s, "note: the cluster still has the remains of an earlier installation here. Run:");
	else
		setup_say(s, "note: machine %s in %s is not heard. Only if it is lost for good, run:",
		          machine_label(machine), machine->site);
	say_command(s, machines, machine);
}

void remains_say(struct setup *s)
{
	const struct certs_reply *certs = ctl_get_certs(&s->ctl);
	struct cluster_status *status = certs ? ctl_get_status(&s->ctl) : NULL;
	struct machine_list machines = machines_of(status, certs);

	FOR_EACH_IN(machine, &machines)
		say_machine(s, status, &machines, machine);
}
