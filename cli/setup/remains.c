/* What join says of machines that the new one may replace. It only prints commands: a machine that is not heard
 * may come back, and its disks may have the last copy. */
#include "cli/setup/setup.h"

#include "cli/rpc/machines.h"

#include <unistd.h>

static server_id_t id_of(const json_t *o)
{
	return (server_id_t)ctl_number(o, "id");
}

bool remains_is_predecessor(const struct setup *s, const json_t *server)
{
	if (json_is_true(json_object_get(server, "heard")) || ctl_is(server, "state", "up"))
		return false;
	for (const struct config_here *here = s->config.here; here < s->config.here + s->config.servers; here++)
		if (ctl_is(server, "addr", here->advertise) &&
		    (here->kind != SERVER_ACCESS || ctl_is(server, "site", s->config.machine_site)))
			return here->id != id_of(server);
	return false;
}

/* By its name, unless that is ambiguous or would need quotes. Without a terminal, the command cannot ask. */
static void say_command(const struct setup *s, const json_t *machines, const json_t *machine)
{
	const char *name = ctl_text(machine, "name"), *yes = isatty(STDIN_FILENO) ? "" : "--yes ";
	json_t *namesakes = machines_called(machines, name);

	if (json_array_size(namesakes) == 1 && host_is_plain_name(name) && name[0] != '-' &&
	    strcmp(name, s->ctl.keys->ring.name.machine) != 0)
		setup_say(s, "  distcloud machine remove %s%s", yes, name);
	else
		setup_say(s, "  distcloud machine remove %s%" PRIu32, yes,
		          id_of(json_array_get(json_object_get(machine, "servers"), 0)));
	json_decref(namesakes);
}

/* Its machine runs. If a vote is to move, one of the same site takes it. */
static void say_silent_hint(const struct setup *s, const json_t *votes, const json_t *old)
{
	const json_t *v, *heir = NULL;
	size_t i;

	json_array_foreach(votes, i, v)
		if (json_is_true(json_object_get(v, "heard")) && !json_is_true(json_object_get(v, "vote")) &&
		    (!heir || ctl_is(v, "site", ctl_text(old, "site"))))
			heir = v;
	if (json_is_true(json_object_get(old, "vote")) && !heir)
		return;
	setup_say(s, "note: hint server %" PRIu32 " in %s is not heard. Only if it is lost for good, run:",
	          id_of(old), ctl_text(old, "site"));
	if (json_is_true(json_object_get(old, "vote")))
		setup_say(s, "  distcloud vote move %" PRIu32 " %" PRIu32, id_of(old), id_of(heir));
	else
		setup_say(s, "  distcloud vote remove %" PRIu32, id_of(old));
}

/* Of a machine in this site, or with a vote. */
static void say_machine(const struct setup *s, const json_t *status, const json_t *machines,
                        const json_t *machine)
{
	const json_t *votes = json_object_get(status, "votes"), *server, *silent = NULL;
	bool runs = false, predecessor = false, matters = ctl_is(machine, "site", s->config.machine_site);
	size_t i;

	json_array_foreach(json_object_get(machine, "servers"), i, server) {
		const json_t *vote = ctl_entry(votes, id_of(server));

		runs |= ctl_server_runs(server);
		predecessor |= remains_is_predecessor(s, server);
		matters |= json_is_true(json_object_get(vote, "vote"));
		silent = vote && !ctl_server_runs(server) ? vote : silent;
	}
	if (runs && silent && matters)
		say_silent_hint(s, votes, silent);
	if (runs || (!predecessor && !matters))
		return;
	if (predecessor)
		setup_say(s, "note: the cluster still has the remains of an earlier installation here. Run:");
	else
		setup_say(s, "note: machine %s in %s is not heard. Only if it is lost for good, run:",
		          machine_label(machine), ctl_text(machine, "site"));
	say_command(s, machines, machine);
}

void remains_say(struct setup *s)
{
	json_t *certs = ctl_get_certs(&s->ctl), *status = certs ? ctl_get_status(&s->ctl) : NULL;
	json_t *machines = machines_of(status, json_object_get(certs, "certs")), *machine;
	size_t i;

	json_array_foreach(machines, i, machine)
		say_machine(s, status, machines, machine);
	json_decref(machines);
	json_decref(status);
	json_decref(certs);
}
