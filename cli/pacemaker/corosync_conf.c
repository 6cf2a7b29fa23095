/* ha corosync-conf: corosync's configuration for the hypervisors. Nodes have their machines' names, by which
 * the fence agent asks. Each site has the same sum of votes, so that corosync outlives the same losses as the
 * datastore, also that of the site with most hosts (trap H10). Two equal halves also get a QDevice, on the
 * machine whose vote decides for the datastore too. */
#include "cli/commands/commands.h"
#include "cli/host/system.h"
#include "cli/rpc/machines.h"

#include <stdio.h>

#define NODES_MAX 32 /* of a Pacemaker cluster */
#define NODE_ID_MAX UINT16_MAX
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"

/* clang-format off */
#define COROSYNC_NODE_FIELDS(X) \
	X(TEXT, name) X(TEXT, site) X(TEXT, address) X(ID, id, DOC("that of its first access server")) \
	X(NUMBER, votes)
SCHEMA(corosync_node, COROSYNC_NODE_FIELDS);
#define COROSYNC_CONF_FIELDS(X) \
	X(LIST(corosync_node), nodes) X(TEXT, text, DOC("the whole file")) \
	X(TEXT, qdevice, OPTIONAL, DOC("the address of the machine that has to run corosync-qnetd"))
SCHEMA(corosync_conf, COROSYNC_CONF_FIELDS);

/* By default each further node would add 650 ms to the token's timeout, and over twice that to a failover. */
static const char settings[] =
	"# From distcloud ha corosync-conf. All nodes need the same file, and the same authkey.\n"
	"totem {\n"
	"    version: 2\n"
	"    cluster_name: distcloud\n"
	"    crypto_cipher: aes256\n"
	"    crypto_hash: sha256\n"
	"    token: 5000\n"
	"    token_coefficient: 100\n"
	"}\n"
	"logging {\n"
	"    to_syslog: yes\n"
	"}\n"
	"quorum {\n"
	"    provider: corosync_votequorum\n";

/* The heuristics make the QDevice choose the half in which the datastore serves. */
#define QDEVICE_SETTINGS \
	"    device {\n" \
	"        model: net\n" \
	"        votes: 1\n" \
	"        net {\n" \
	"            host: %s\n" \
	"            algorithm: ffsplit\n" \
	"        }\n" \
	"        heuristics {\n" \
	"            mode: on\n" \
	"            interval: 2000\n" \
	"            exec_distcloud: %s\n" \
	"        }\n" \
	"    }\n"
/* clang-format on */

/* 0: it has none. */
static server_id_t first_access_server(const struct machine *machine)
{
	server_id_t id = 0;

	FOR_EACH_IN(server, &machine->servers)
		if (server->kind == SERVER_ACCESS && (id == 0 || server->id < id))
			id = server->id;
	return id;
}

static bool add_node(struct corosync_node_list *nodes, const struct machine_list *all,
                     const struct machine *machine)
{
	const server_id_t id = first_access_server(machine);
	const char *name = machine->name, *address = arena_text(ctl_arena(), machine_address(machine));

	if (id == 0)
		return fail("%s has no access server, so it cannot run guests", machine_label(machine));
	if (id > NODE_ID_MAX)
		return fail("corosync takes ids up to %d: give access server %" PRIu32 " a lower one",
		            NODE_ID_MAX, id);
	if (name[strspn(name, NAME_CHARACTERS)] || machines_called(all, name).n != 1)
		return fail("the machine at %s needs a host name of its own, by which Pacemaker fences it: "
		            "see how-to/rename-a-machine.md",
		            address);
	FOR_EACH_IN(node, nodes)
		if (node->id == id)
			return fail("%s is named twice", name);
	LIST_NEW(ctl_arena(), nodes, .name = name, .site = machine->site, .address = address, .id = id);
	return true;
}

static bool choose_nodes(const struct ctl *c, const struct machine_list *all, struct corosync_node_list *nodes)
{
	for (char *const *name = c->arguments; *name; name++) {
		const struct machine_list called = machines_called(all, *name);

		if (called.n == 0)
			return fail("no machine is called %s: see distcloud machine list", ctl_shown(*name));
		if (!add_node(nodes, all, called.at[0]))
			return false;
	}
	FOR_EACH_IN(machine, all)
		if (!c->arguments[0] && first_access_server(machine) && !add_node(nodes, all, machine))
			return false;
	if (nodes->n < 2 || nodes->n > NODES_MAX)
		return fail("Pacemaker needs 2 to %d hypervisors, not %zu: name those that are to run "
		            "protected guests",
		            NODES_MAX, nodes->n);
	return true;
}

static uint64_t nodes_in_site(const struct corosync_node_list *nodes, const struct corosync_node *of)
{
	uint64_t n = 1;

	FOR_EACH_IN(node, nodes)
		n += node != of && strcmp(node->site, of->site) == 0;
	return n;
}

/* A site's sum is the least common multiple of the sites' sizes. */
static bool give_votes(struct corosync_node_list *nodes, bool *needs_qdevice)
{
	uint64_t of_site = 1, total = 0;

	FOR_EACH_IN(node, nodes) {
		const uint64_t step = of_site;

		while (of_site % nodes_in_site(nodes, node) != 0)
			of_site += step;
	}
	FOR_EACH_IN(node, nodes) {
		node->votes = of_site / nodes_in_site(nodes, node);
		total += node->votes;
	}
	*needs_qdevice = total == 2 * of_site || nodes->n == 2;
	if (*needs_qdevice && total != nodes->n) /* a QDevice expects one vote of each */
		return fail("two sites need the same number of hypervisors: name as many in each");
	return true;
}

/* A voter that is lost with neither half. Those are the two sites, or the two hosts of one site. */
static const struct machine *find_witness(const struct cluster_status *status, const struct machine_list *all,
                                          const struct corosync_node_list *nodes)
{
	const bool one_site = nodes_in_site(nodes, nodes->at[0]) == nodes->n;

	FOR_EACH_IN(vote, &status->votes) {
		const struct machine *machine = vote->vote ? machine_with(all, NULL, vote->id) : NULL;
		bool apart = machine != NULL;

		FOR_EACH_IN(node, nodes)
			apart = apart && (one_site ? node->id != first_access_server(machine)
			                           : strcmp(node->site, machine->site) != 0);
		if (apart)
			return machine;
	}
	return NULL;
}

static bool add_qdevice(struct corosync_conf *conf, const struct machine *witness)
{
	char quorate[PATH_MAX];

	if (!witness) {
		ctl_warn("with two sites or two hypervisors, corosync needs a QDevice to outlive the loss of "
		         "one, but no third place has a vote: add a witness, as "
		         "how-to/set-up-two-rooms.md says");
		return true;
	}
	if (ctl_program_path(quorate, sizeof(quorate), "quorate") < 0)
		return fail("cannot find distcloud-quorate; it is installed beside distcloud");
	FIELD_SET(conf, qdevice, arena_text(ctl_arena(), machine_address(witness)));
	conf->text = arena_printf(ctl_arena(), "%s" QDEVICE_SETTINGS, conf->text, conf->qdevice, quorate);
	ctl_warn("this file has a QDevice: %s has to run corosync-qnetd, as how-to/high-availability.md says",
	         machine_label(witness));
	return true;
}

static enum ctl_exit run(struct ctl *c, const char *first UNUSED)
{
	const struct cluster_status *status = ctl_get_status(c);
	const struct certs_reply *certs = status ? ctl_get_certs(c) : NULL;
	const struct machine_list all = machines_of(status, certs);
	struct corosync_conf conf = {.text = settings};
	bool needs_qdevice;

	if (!certs || !choose_nodes(c, &all, &conf.nodes) || !give_votes(&conf.nodes, &needs_qdevice))
		return CTL_FAILED;
	if (needs_qdevice && !add_qdevice(&conf, find_witness(status, &all, &conf.nodes)))
		return CTL_FAILED;
	conf.text = arena_printf(ctl_arena(), "%s}\nnodelist {\n", conf.text);
	FOR_EACH_IN(node, &conf.nodes)
		conf.text = arena_printf(ctl_arena(),
		                         "%s    node {\n        name: %s\n        nodeid: %" PRIu32 "\n"
		                         "        ring0_addr: %s\n        quorum_votes: %" PRIu64 "\n    }\n",
		                         conf.text, node->name, node->id, node->address, node->votes);
	conf.text = arena_printf(ctl_arena(), "%s}\n", conf.text);
	if (c->json)
		return PRINT_JSON(corosync_conf, &conf);
	if (fputs(conf.text, stdout) >= 0 && fflush(stdout) == 0)
		return CTL_OK;
	fail("corosync.conf cannot be written: %s; do not use that file", err_text(-errno));
	return CTL_FAILED;
}

const struct command command_ha_corosync_conf = {
	.words = "ha corosync-conf",
	.effect = COMMAND_READS,
	.operands = "[NAME...]",
	.summary = "print corosync.conf for the hypervisors",
	.help = "usage: distcloud ha corosync-conf [NAME...]\n\n"
		"Prints corosync.conf for these machines, or for all that have an access server. Each site\n"
		"gets the same sum of votes, and two sites get a QDevice on the witness.\n"
		"See how-to/high-availability.md.\n",
	.arguments_max = ARGUMENTS_ANY,
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(corosync_conf),
	.run = run,
};
