/* `distcloud top`, and what `status` shows of the statistics. */
#include "hint-server/ctl/commands.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/stats/histogram.h"

#define REFRESH (2 * NSEC_SEC)
#define ROWS_OF_A_FILE 20
#define LINES_BESIDE_ROWS 11

static uint64_t io_number(const json_t *row, const char *kind, const char *key)
{
	return ctl_number(json_object_get(json_object_get(row, "io"), kind), key);
}

static const char *latency_text(const json_t *row, const char *kind)
{
	static char text[3][32];
	static unsigned turn;
	const double ms = (double)io_number(row, kind, "latency_us") / 1000;
	char *out = text[turn++ % 3];

	snprintf(out, sizeof(text[0]), "%.*f ms", ms < 1 ? 2 : ms < 100, ms);
	return io_number(row, kind, "ops") ? out : "-";
}

static uint64_t ops_of(const json_t *row)
{
	return io_number(row, "read", "ops") + io_number(row, "write", "ops") + io_number(row, "flush", "ops");
}

void ctl_print_io(const json_t *o)
{
	static const char *const kinds[][2] = {{"read", "reads"}, {"write", "writes"}, {"flush", "flushes"}};
	const char *joint = "";

	printf("I/O:      %s", ops_of(o) ? "" : "none");
	for (unsigned k = 0; k < ARRAY_LEN(kinds); k++) {
		const char *kind = kinds[k][0];

		if (io_number(o, kind, "ops") == 0)
			continue;
		printf("%s%" PRIu64 " %s/s", joint, io_number(o, kind, "ops"), kinds[k][1]);
		if (io_number(o, kind, "bytes"))
			printf(", %s/s", ctl_size_text(io_number(o, kind, "bytes")));
		printf(", %s each", latency_text(o, kind));
		joint = "; ";
	}
	putchar('\n');
}

void ctl_add_overview(struct ctl *c, json_t *status)
{
	json_t *server, *overview;
	size_t i;

	json_array_foreach(json_object_get(status, "servers"), i, server) {
		if (ctl_number(server, "id") != ctl_number(status, "leader") ||
		    !(overview = ctl_ask_server(c, server, "overview", NULL)))
			continue;
		if (json_object_get(overview, "io"))
			json_object_set(status, "io", json_object_get(overview, "io"));
		json_array_extend(json_object_get(status, "warnings"),
		                  json_object_get(overview, "monitor_warnings"));
		json_decref(overview);
	}
}

static void print_head(const char *what)
{
	printf("\n%10s %10s %7s %9s %9s %9s  %s\n", "read/s", "written/s", "ops/s", "read", "write", "flush",
	       what);
}

static void print_numbers(const json_t *row)
{
	printf("%10s %10s %7" PRIu64 " %9s %9s %9s  ", ctl_size_text(io_number(row, "read", "bytes")),
	       ctl_size_text(io_number(row, "write", "bytes")), ops_of(row), latency_text(row, "read"),
	       latency_text(row, "write"), latency_text(row, "flush"));
}

static void print_hypervisor(const json_t *h)
{
	print_numbers(h);
	printf("%s in %s", ctl_text(h, "hypervisor"), ctl_text(h, "site"));
	if (!json_is_true(json_object_get(h, "up")))
		printf(", not heard\n");
	else if (json_is_true(json_object_get(h, "nfs")))
		printf(", NFS client of %" PRIu64 "\n", ctl_number(h, "server"));
	else
		printf(", load %.1f, %zu guests\n", (double)ctl_number(h, "load_milli") / 1000,
		       json_array_size(json_object_get(h, "guests")));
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

static void print_servers(const json_t *servers, unsigned rows)
{
	const json_t *sorted[SERVERS_MAX] = {0};
	const size_t n = MIN(json_array_size(servers), (size_t)SERVERS_MAX);

	for (size_t i = 0; i < n; i++)
		sorted[i] = json_array_get(servers, i);
	qsort(sorted, n, sizeof(const json_t *), busiest_first);
	print_head("server (core and hint: its disk)");
	for (size_t i = 0; i < MIN(n, (size_t)rows); i++) {
		print_numbers(sorted[i]);
		printf("%s %" PRIu64 " in %s%s\n", ctl_text(sorted[i], "kind"), ctl_number(sorted[i], "id"),
		       ctl_text(sorted[i], "site"),
		       json_is_true(json_object_get(sorted[i], "up")) ? "" : ", not heard");
	}
}

static void print_top(const json_t *o, unsigned rows)
{
	json_t *row;
	size_t i;

	printf("%s\n", ctl_text(o, "sentence"));
	ctl_print_io(o);
	print_head("image");
	json_array_foreach(json_object_get(o, "images"), i, row) {
		print_numbers(row);
		printf("%s on %s\n", ctl_text(row, "path"), ctl_text(row, "hypervisor"));
	}
	print_head("hypervisor");
	json_array_foreach(json_object_get(o, "hypervisors"), i, row)
		print_hypervisor(row);
	print_servers(json_object_get(o, "servers"), rows);
}

static unsigned rows_on_terminal(void)
{
	struct winsize size;

	if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) < 0 || size.ws_row == 0)
		size.ws_row = 24;
	return (unsigned)MAX((size.ws_row - LINES_BESIDE_ROWS) / 3, 1);
}

enum ctl_exit ctl_top(struct ctl *c, const char *unused UNUSED)
{
	const bool refreshes = !c->json && isatty(STDOUT_FILENO);

	for (;; ask_pause(c->ask, REFRESH)) {
		const unsigned rows = refreshes ? rows_on_terminal() : ROWS_OF_A_FILE;
		json_t *args = json_pack("{si}", "rows", (int)rows), *o = ctl_ask_monitor(c, "overview", args);
		enum ctl_exit code = CTL_OK;

		json_decref(args);
		if (!o)
			return CTL_FAILED;
		if (refreshes)
			fputs("\033[H\033[2J", stdout);
		if (c->json)
			code = ctl_print_json(o);
		else
			print_top(o, rows);
		json_decref(o);
		fflush(stdout);
		if (!refreshes)
			return code;
	}
}
