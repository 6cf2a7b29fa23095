/* server show: asks one server for its counters. */
#include "cli/commands/commands.h"

#include "cli/rpc/call.h"
#include "common/admin/verbs/stats.h"
#include "common/base/clock.h"

#include <stdio.h>
#include <stdlib.h>

#define ANSWERS_WITHIN (2 * NSEC_SEC)
#define PAUSE (50 * NSEC_MSEC)

/* The address of server `id` from the leader, malloc'ed; NULL, with a message, if there is none. */
static char *ask_address(struct ctl *c, server_id_t id, bool *relay)
{
	struct cluster_status *status = ctl_get_status(c);
	const struct status_server *s = status_find(status, id);
	char *addr = s ? strdup(s->addr) : NULL;

	if (s)
		*relay = s->kind == SERVER_ACCESS && server_runs(s);
	if (status && !addr)
		fail("no server %" PRIu32 " in this cluster; see distcloud server list", id);
	return addr;
}

static void print_section(const char *section, json_t *counters)
{
	const char *key;
	json_t *value;

	json_object_foreach(counters, key, value) {
		if (json_is_object(value) || json_is_array(value))
			continue;
		printf("%-10s %-16s ", section, key);
		if (json_is_boolean(value))
			puts(json_is_true(value) ? "yes" : "no");
		else if (json_is_string(value))
			puts(json_string_value(value));
		else
			printf("%" PRIu64 "\n", (uint64_t)json_integer_value(value));
	}
}

/* The table is only another notation of the JSON, so it has the counters of any release. */
static void print_stats(const struct ctl *c, const struct server_stats *stats)
{
	json_t *all = arena_take_json(ctl_arena(), TO_JSON(server_stats, stats)), *counters;
	const char *section;

	ctl_escape_answer(c, all);
	print_section("", all);
	json_object_foreach(all, section, counters)
		print_section(section, counters);
}

/* Asks again and again: the server may be busy, or just starting. */
static int ask_on(struct ctl *c, server_id_t id, const char *addr, nsec_t end, struct server_stats *stats)
{
	int rc;

	for (;;) {
		rc = CALL_AT(c->ask, id, addr, id, MIN(ANSWERS_WITHIN, c->timeout), stats, NULL, stats, NULL);
		if (rc == 0 || rc == -EPERM || rc == -EBADMSG || clock_boottime() >= end)
			return rc;
		ask_pause(c->ask, PAUSE);
	}
}

/* Hint servers are in the configuration, and answer without a leader. If one does not, it may have moved. */
static int ask_server(struct ctl *c, server_id_t id, char **addr, struct server_stats *stats)
{
	nsec_t now = clock_boottime(), end = now + c->timeout;
	bool relay = false;
	char *moved;
	int rc;

	for (unsigned h = 0; h < c->config->hints && !*addr; h++)
		if (c->config->hint[h].id == id)
			*addr = strdup(c->config->hint[h].addr);
	rc = *addr ? ask_on(c, id, *addr, MIN(end, now + ANSWERS_WITHIN), stats) : -EHOSTUNREACH;
	if (rc == 0 || rc == -EPERM || rc == -EBADMSG)
		return rc;
	moved = rc == -EHOSTUNREACH ? ask_address(c, id, &relay) : NULL;
	if (moved) {
		free(*addr);
		*addr = moved;
	}
	if (relay && CALL_RELAYED(c, id, stats, NULL, stats))
		return 0;
	return *addr ? ask_on(c, id, *addr, end, stats) : -ENOENT;
}

static enum ctl_exit ctl_server_show(struct ctl *c, const char *text)
{
	char *end, *addr = NULL;
	unsigned long id = strtoul(text, &end, 10);
	struct server_stats stats;
	int rc;

	if (*end != '\0' || id == 0 || id > UINT32_MAX)
		return fail_with(CTL_USAGE, "%s is no server's number; see distcloud server list", text);
	rc = ask_server(c, (server_id_t)id, &addr, &stats);
	if (!addr)
		return CTL_FAILED;
	if (rc == -EPERM)
		fail("server %lu at %s refuses: %s", id, addr, ask_why(c->ask));
	else if (rc < 0)
		fail("server %lu at %s does not answer (%s); does it run?", id, addr, err_text(rc));
	else if (c->json)
		PRINT_JSON(server_stats, &stats);
	else
		print_stats(c, &stats);
	free(addr);
	return rc < 0 ? CTL_FAILED : CTL_OK;
}

const struct command command_server_show = {
	.words = "server show",
	.effect = COMMAND_READS,
	.operands = "ID",
	.summary = "one server's counters: loop, connections, buffers, log, its work",
	.help = "usage: distcloud server show ID\n\n"
	        "Shows one server's counters since its start. Hint servers answer without a leader.\n",
	.arguments_min = 1,
	.arguments_max = 1,
	.flags = COMMAND_WHOLE_CLUSTER,
	.results = RESULT(server_stats),
	.run = ctl_server_show,
};
