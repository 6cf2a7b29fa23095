/* `distcloud top`, and what `status` shows of the statistics. */
#include "cli/commands/commands.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/mem.h"
#include "common/stats/histogram.h"
#include "cli/output/screen_sys.h"

#define REFRESH (2 * NSEC_SEC)
#define ROWS_MAX 20u /* of a table */
#define HEAD_LINES 2
#define TEXT_BYTES 1024

static uint64_t io_number(const json_t *row, const char *kind, const char *key)
{
	return ctl_number(json_object_get(json_object_get(row, "io"), kind), key);
}

/* Lives as long as a cell of a table. */
static const char *latency_text(const json_t *row, const char *kind)
{
	const double ms = (double)io_number(row, kind, "latency_us") / 1000;

	return io_number(row, kind, "ops") ? cell_printf("%.*f ms", ms < 1 ? 2 : ms < 100, ms) : "-";
}

static uint64_t ops_of(const json_t *row)
{
	return io_number(row, "read", "ops") + io_number(row, "write", "ops") + io_number(row, "flush", "ops");
}

static const char *io_text(const json_t *o)
{
	static const char *const kinds[][2] = {{"read", "reads"}, {"write", "writes"}, {"flush", "flushes"}};
	static char text[TEXT_BYTES];
	const char *joint = "";
	int len = snprintf(text, sizeof(text), "I/O:      %s", ops_of(o) ? "" : "none");

	for (unsigned k = 0; k < ARRAY_LEN(kinds); k++) {
		const char *kind = kinds[k][0];
		const uint64_t bytes = io_number(o, kind, "bytes");

		if (io_number(o, kind, "ops") == 0)
			continue;
		len += snprintf(text + len, sizeof(text) - (size_t)len, "%s%" PRIu64 " %s/s, %s%s%s each",
		                joint, io_number(o, kind, "ops"), kinds[k][1],
		                bytes ? ctl_size_text(bytes) : "", bytes ? "/s, " : "", latency_text(o, kind));
		joint = "; ";
	}
	return text;
}

void ctl_print_io(const json_t *o)
{
	puts(io_text(o));
}

void ctl_add_overview(struct ctl *c, struct cluster_status *status)
{
	const struct status_server *leader = status_find(status, status->leader);
	json_t *overview = leader ? ctl_ask_server(c, leader, "overview", NULL) : NULL;
	const struct cluster_status *more = status_from_json(status->arena,
		json_pack("{s:O*, s:O*}", "warnings", json_object_get(overview, "monitor_warnings"), "checks",
		          json_object_get(overview, "monitor_checks")));

	status_take(status, "io", json_incref(json_object_get(overview, "io")));
	status_take(status, "backup", json_incref(json_object_get(overview, "backup")));
	FOR_EACH_IN(warning, &more->warnings)
		LIST_APPEND(status->arena, &status->warnings, warning);
	FOR_EACH_IN(check, &more->checks)
		LIST_APPEND(status->arena, &status->checks, check);
	json_decref(overview);
}

static const char *cell_bytes(const json_t *row, const char *key)
{
	return ctl_size_text(io_number(row, key, "bytes"));
}

static const char *cell_ops(const json_t *row, const char *key UNUSED)
{
	return cell_printf("%" PRIu64, ops_of(row));
}

/* The name follows, in the room that the screen has left. */
static const struct column columns[] = {
	{"read/s", 9, 1, cell_bytes, "read"},
	{"written/s", 9, 1, cell_bytes, "write"},
	{"ops/s", 6, 1, cell_ops, NULL},
	{"read", 7, 1, latency_text, "read"},
	{"write", 7, 1, latency_text, "write"},
	{"flush", 7, 2, latency_text, "flush"},
	{0},
};

/* Returns how many rows the table may have, if so many more `tables` are to follow. */
static size_t print_head(struct screen *s, const char *what, unsigned tables)
{
	const unsigned share = s->lines / (tables + 1);
	char *titles = table_line(columns, NULL), line[TEXT_BYTES];

	snprintf(line, sizeof(line), "%s%s", titles, what);
	mem_free(titles);
	screen_line(s, "");
	screen_line(s, line);
	return MIN(share > HEAD_LINES ? share - HEAD_LINES : 1, ROWS_MAX);
}

/* The name gives way to the tail, but only so far. A path loses its beginning. */
static void print_row(struct screen *s, const json_t *row, const char *name, const char *tail, bool path)
{
	char *numbers = table_line(columns, row), cut[TEXT_BYTES], line[3 * TEXT_BYTES];
	unsigned room;

	room = s->columns - MIN(s->columns, screen_width(numbers));
	room -= MIN(screen_width(tail), room - room / 5 * 3);
	snprintf(line, sizeof(line), "%s%s%s", numbers, screen_cut(cut, sizeof(cut), name, room, path), tail);
	mem_free(numbers);
	screen_line(s, line);
}

static void print_images(struct screen *s, const json_t *images)
{
	const size_t rows = print_head(s, "image", 2);
	char tail[TEXT_BYTES];

	for (size_t i = 0; i < MIN(json_array_size(images), rows); i++) {
		const json_t *image = json_array_get(images, i);

		snprintf(tail, sizeof(tail), " on %s%s", ctl_text(image, "hypervisor"),
		         json_is_true(json_object_get(image, "nbd")) ? ", by NBD" : "");
		print_row(s, image, ctl_text(image, "path"), tail, true);
	}
}

static void print_hypervisors(struct screen *s, const json_t *hypervisors)
{
	const size_t rows = print_head(s, "hypervisor", 1);
	char name[TEXT_BYTES], tail[64];

	for (size_t i = 0; i < MIN(json_array_size(hypervisors), rows); i++) {
		const json_t *h = json_array_get(hypervisors, i);

		snprintf(name, sizeof(name), "%s in %s", ctl_text(h, "hypervisor"), ctl_text(h, "site"));
		if (!json_is_true(json_object_get(h, "up")))
			snprintf(tail, sizeof(tail), ", not heard");
		else if (json_is_true(json_object_get(h, "nfs")))
			snprintf(tail, sizeof(tail), ", NFS client of %" PRIu64, ctl_number(h, "server"));
		else
			snprintf(tail, sizeof(tail), ", load %.1f, %zu guests",
			         (double)ctl_number(h, "load_milli") / 1000,
			         json_array_size(json_object_get(h, "guests")));
		if (ctl_number(h, "nbd_clients"))
			snprintf(tail + strlen(tail), sizeof(tail) - strlen(tail), ", %" PRIu64 " NBD disks",
			         ctl_number(h, "nbd_clients"));
		print_row(s, h, name, tail, false);
	}
}

static int busiest_first(const void *a, const void *b)
{
	const json_t *const *s[2] = {a, b};
	uint64_t weight[2];

	for (unsigned i = 0; i < 2; i++)
		weight[i] = io_number(*s[i], "read", "bytes") + io_number(*s[i], "write", "bytes") +
		            ops_of(*s[i]) * IO_OP_WEIGHT;
	if (weight[0] != weight[1])
		return weight[0] > weight[1] ? -1 : 1;
	return ctl_number(*s[0], "id") < ctl_number(*s[1], "id") ? -1 : 1;
}

static void print_servers(struct screen *s, const json_t *servers)
{
	const json_t *sorted[SERVERS_MAX] = {0};
	const size_t n = MIN(json_array_size(servers), (size_t)SERVERS_MAX);
	const size_t rows = print_head(s, "server (core, hint: disk)", 0);
	char name[TEXT_BYTES];

	for (size_t i = 0; i < n; i++)
		sorted[i] = json_array_get(servers, i);
	qsort(sorted, n, sizeof(const json_t *), busiest_first);
	for (size_t i = 0; i < MIN(n, rows); i++) {
		snprintf(name, sizeof(name), "%s %" PRIu64 " in %s", ctl_text(sorted[i], "kind"),
		         ctl_number(sorted[i], "id"), ctl_text(sorted[i], "site"));
		print_row(s, sorted[i], name,
		          json_is_true(json_object_get(sorted[i], "up")) ? "" : ", not heard", false);
	}
}

static void print_top(const json_t *o, bool terminal)
{
	struct screen s = screen_begin(terminal);

	screen_words(&s, ctl_text(o, "sentence"));
	screen_words(&s, io_text(o));
	print_images(&s, json_object_get(o, "images"));
	print_hypervisors(&s, json_object_get(o, "hypervisors"));
	print_servers(&s, json_object_get(o, "servers"));
}

static enum ctl_exit ctl_top(struct ctl *c, const char *unused UNUSED)
{
	const bool refreshes = !c->json && isatty(STDOUT_FILENO);
	enum ctl_exit code = CTL_OK;

	do {
		json_t *args = json_pack("{si}", "rows", (int)ROWS_MAX);
		json_t *o = ctl_ask_monitor(c, "overview", args);

		json_decref(args);
		if (!o)
			return CTL_FAILED;
		if (c->json)
			code = ctl_print_json(o);
		else
			print_top(o, refreshes);
		json_decref(o);
		fflush(stdout);
	} while (refreshes && !screen_pause(c->ask, REFRESH));
	return code;
}

static const char top_help[] =
	"usage: distcloud top\n\n"
	"Shows the busiest images, hypervisors and servers: bytes and operations a second, and the mean\n"
	"latency of reads, writes and flushes. On a terminal it refreshes every 2 s until q or Ctrl-C;\n"
	"otherwise, and with --json, it prints once. It needs no leader.\n";

const struct command command_top = {
	.words = "top",
	.summary = "the busiest images, hypervisors and servers, refreshed",
	.help = top_help,
	.run = ctl_top,
};
