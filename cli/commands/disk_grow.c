/* disk grow: lets a core server that began with a limit of 16 TiB use the rest of its disk. */
#include "cli/commands/commands.h"

#include "cli/host/hardware.h"
#include "cli/host/system.h"
#include "cli/rpc/call.h"
#include "common/admin/verbs/store.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/topology/capacity.h"
#include "common/wire/level.h"

#include <stdio.h>
#include <stdlib.h>

#define PAUSE (100 * NSEC_MSEC)
#define GAIN_LEAST ((uint64_t)1 << 30) /* the unit of weights in the map */

#define GROW_RESULT_FIELDS(X) \
	X(ID, server) \
	X(FLAG, changed, DOC("the plan and the question go to standard error")) \
	X(NUMBER, total_before, DOC("bytes")) \
	X(NUMBER, total, DOC("bytes")) \
	X(NUMBER, bytes_to_move) \
	X(NUMBER, memory, DOC("with the index on flash")) \
	X(NUMBER, memory_spinning, DOC("with the index on a spinning disk"))
SCHEMA(grow_result, GROW_RESULT_FIELDS);

struct plan {
	const struct status_server *server;
	uint64_t before, after;
	uint64_t moves;
	bool flash; /* its index is known to be on flash */
};

const struct status_server *ctl_find_core(const struct ctl *c, const struct cluster_status *status,
                                          const char *which)
{
	const struct status_server *server = NULL;
	char *end;
	unsigned long id = strtoul(which, &end, 10);

	id = *end || id > UINT32_MAX ? 0 : id;
	for (unsigned i = 0; i < c->config->servers; i++)
		if (strcmp(c->config->here[i].name, which) == 0)
			id = c->config->here[i].id;
	if (id != 0)
		server = status_find(status, (server_id_t)id);
	if (server && server->kind == SERVER_CORE)
		return server;
	fail("%s is no core server's id, and no disk's name on this machine; see distcloud disk "
	     "list",
	     ctl_shown(which));
	return NULL;
}

static bool ask_size(struct ctl *c, const struct status_server *server, bool start, struct grow_reply *out)
{
	const struct grow_request in = {.start = start};
	struct admin_refusal refusal;
	const int rc =
		CALL_AT(c->ask, server->id, server->addr, server->id, c->timeout, grow, &in, out, &refusal);

	if (rc == -EREMOTEIO || rc == -EPERM)
		fail("core server %" PRIu32 " refuses: %s", server->id,
		     rc == -EPERM ? ask_why(c->ask) : ctl_shown(refusal.error));
	else if (rc < 0)
		fail("core server %" PRIu32 " at %s does not answer (%s): start it, and repeat "
		     "this command",
		     server->id, server->addr, err_text(rc));
	return rc == 0;
}

/* Within a site blocks are placed by capacity, so the server gets what its share of the site rises by. Where
 * the site has several replicas of a block, these keep apart, and less moves. */
static uint64_t bytes_to_move(const struct cluster_status *status, const struct plan *p)
{
	double others = 0, used = 0;

	if (!state_is_in_service(p->server->state))
		return 0;
	FOR_EACH_IN(s, &status->servers) {
		const uint64_t taken = s->total - MIN(s->free, s->total);

		if (s->kind != SERVER_CORE || strcmp(s->site, p->server->site) != 0)
			continue;
		used += (double)(taken - MIN(taken, capacity_reserve(s->total)));
		others += s != p->server && state_is_in_service(s->state) ? (double)s->total : 0;
	}
	if (others == 0)
		return 0;
	return (uint64_t)(used *
	                  (others / (others + (double)p->before) - others / (others + (double)p->after)));
}

/* Only the server's own machine can tell. */
static bool has_index_on_flash(const struct ctl *c, server_id_t id)
{
	struct config *core = mem_new(sizeof(*core));
	struct hardware_disk disk;
	char file[CONFIG_PATH_MAX], why[512];
	bool flash = false;

	for (unsigned i = 0; c->config_path && i < c->config->servers; i++) {
		const struct config_here *here = &c->config->here[i];

		if (here->id != id)
			continue;
		config_find_file(c->config_path, here->name, file);
		flash = config_load_server(core, file, here->name, SERVER_CORE, why, sizeof(why)) == 0 &&
		        files_have_identity(core) && hardware_measure(core, false, &disk) && disk.index.flash;
	}
	mem_free(core);
	return flash;
}

static uint64_t memory_for(uint64_t total, bool flash)
{
	return hardware_memory(1, total, flash ? 0 : total);
}

static void print_memory(FILE *f, const struct plan *p)
{
	fprintf(f, "  when it is full it needs %s of memory instead of %s, %s its index is on flash\n",
	        ctl_size_text(memory_for(p->after, true)), ctl_size_text(memory_for(p->before, true)),
	        p->flash ? "since" : "if");
	if (!p->flash)
		fprintf(f,
		        "  with its index on a spinning disk it needs %s instead of %s; distcloud disk "
		        "move-index moves that to an SSD\n",
		        ctl_size_text(memory_for(p->after, false)),
		        ctl_size_text(memory_for(p->before, false)));
}

static void print_plan(FILE *f, const struct plan *p)
{
	fprintf(f, "core server %" PRIu32 " in %s grows from %s to %s, which cannot be undone:\n",
	        p->server->id, p->server->site, ctl_size_text(p->before), ctl_size_text(p->after));
	if (p->moves)
		fprintf(f, "  up to about %s move to it from the other disks of its site, in the background\n",
		        ctl_size_text(p->moves));
	else
		fputs("  no data is expected to move\n", f);
	print_memory(f, p);
	fprintf(f, "  its index may grow to about %s; see reference/hardware.md\n",
	        ctl_size_text(hardware_index_bytes(p->after)));
}

static void say_no_gain(FILE *f, const struct plan *p, const struct grow_reply *size)
{
	fprintf(f, "nothing to do: core server %" PRIu32 " has %s, ", p->server->id,
	        ctl_size_text(size->space.total));
	if (size->space.total + GAIN_LEAST > CAPACITY_LARGE_MAX)
		fputs("the most that a core server stores\n", f);
	else if (size->capacity && size->space.total + GAIN_LEAST > size->capacity)
		fputs("the capacity in its configuration. For more, raise that, restart the server, and repeat "
		      "this command\n",
		      f);
	else
		fputs("all that its file system gives\n", f);
}

static bool grow(struct ctl *c, const struct status_server *server, struct grow_reply *size)
{
	const nsec_t end = clock_boottime() + c->timeout;

	while (ask_size(c, server, true, size)) {
		if (size->done)
			return true;
		if (clock_boottime() >= end) {
			fail("core server %" PRIu32 " goes on by itself, but %s: see distcloud "
			     "status, and repeat this command",
			     server->id,
			     size->large ? "the leader does not have its new size yet"
			                 : "could not write its index yet");
			break;
		}
		ask_pause(c->ask, PAUSE);
	}
	return false;
}

static enum ctl_exit print_result(const struct plan *p, bool changed)
{
	const struct grow_result result = {.server = p->server->id,
	                                   .changed = changed,
	                                   .total_before = p->before,
	                                   .total = p->after,
	                                   .bytes_to_move = p->moves,
	                                   .memory = memory_for(p->after, true),
	                                   .memory_spinning = memory_for(p->after, false)};

	return PRINT_JSON(grow_result, &result);
}

static enum ctl_exit grow_core(struct ctl *c, const struct cluster_status *status,
                               const struct status_server *server)
{
	FILE *f = c->json ? stderr : stdout;
	struct plan p = {.server = server};
	struct grow_reply size;

	if (!ask_size(c, server, false, &size))
		return CTL_FAILED;
	if (size.large && !size.done && !grow(c, server, &size)) /* an earlier call was interrupted */
		return CTL_FAILED;
	p.before = size.space.total;
	p.after = size.total_grown < size.space.total + GAIN_LEAST ? size.space.total : size.total_grown;
	if (p.after == p.before) {
		say_no_gain(f, &p, &size);
		return c->json ? print_result(&p, false) : CTL_OK;
	}
	p.moves = bytes_to_move(status, &p);
	p.flash = has_index_on_flash(c, server->id);
	print_plan(f, &p);
	if (!ctl_confirm(c))
		return CTL_DEGRADED;
	if (!grow(c, server, &size))
		return CTL_FAILED;
	p.after = size.space.total;
	fprintf(f,
	        "core server %" PRIu32 " has %s. New files use that at once; distcloud rebalance status says "
	        "when the others move\n",
	        server->id, ctl_size_text(size.space.total));
	return c->json ? print_result(&p, true) : CTL_OK;
}

static enum ctl_exit run(struct ctl *c, const char *which)
{
	struct cluster_status *status = ctl_get_status(c);
	const struct status_server *server = status ? ctl_find_core(c, status, which) : NULL;
	enum ctl_exit code = CTL_FAILED;

	if (server && status->level < LEVEL_LARGE_STORES)
		fail("this needs level %d (distcloud %s), and the cluster is at level %" PRIu64
		     ": upgrade all servers, and run distcloud upgrade --finish",
		     LEVEL_LARGE_STORES, level_version(LEVEL_LARGE_STORES), status->level);
	else if (server)
		code = grow_core(c, status, server);
	return code;
}

const struct command command_disk_grow = {
	.words = "disk grow",
	.effect = COMMAND_CHANGES,
	.operands = "SERVER",
	.summary = "let a core server of an earlier release use more than 16 TiB",
	.help = "usage: distcloud disk grow [--yes] SERVER\n\n"
		"Lets a core server that joined before 0.5.0 use all of its disk, up to 128 TiB.\n"
		"SERVER is its id, or the name of a disk of this machine, such as core2. It goes on serving,\n"
		"and data is rebalanced as after disk add. This cannot be undone.\n"
		"The command shows how much will move and the memory that the server needs, and asks; --yes\n"
		"answers for a script. Exit code 1 if the answer is no. If it is interrupted, repeat it.\n",
	.arguments_min = 1,
	.arguments_max = 1,
	.options = OPTIONS(&option_yes),
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(grow_result),
	.run = run,
};
