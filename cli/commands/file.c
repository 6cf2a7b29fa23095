/* file show: what the catalog and the core servers know of a file. */
#include "cli/commands/durability.h"

#include "cli/mount/path.h"
#include "common/base/mem.h"

#include <stdio.h>

struct file_blocks {
	json_t *rows;
	uint64_t ino;
};

/* A server counts the blocks of a large file in several answers. */
static void add_blocks(struct ctl *c, const struct status_server *server, json_t *answer, void *ctx)
{
	struct file_blocks *f = ctx;
	json_t *row = json_pack("{s:I, s:s}", "server", (json_int_t)server->id, "site", server->site);
	uint64_t blocks = ctl_number(answer, "blocks"), bytes = ctl_number(answer, "bytes"), next;

	json_incref(answer);
	while ((next = ctl_number(answer, "next")) != 0) {
		json_t *rest = json_pack("{s:I, s:I}", "ino", (json_int_t)f->ino, "from", (json_int_t)next);

		json_decref(answer);
		answer = ctl_ask_server(c, server, "file", rest);
		blocks += ctl_number(answer, "blocks");
		bytes += ctl_number(answer, "bytes");
		json_decref(rest);
	}
	json_object_set_new(row, "blocks", answer ? json_integer((json_int_t)blocks) : json_null());
	if (answer)
		json_object_set_new(row, "bytes", json_integer((json_int_t)bytes));
	json_decref(answer);
	json_array_append_new(f->rows, row);
}

static void print_list(const char *label, const json_t *list)
{
	json_t *v;
	size_t i;

	printf("%-16s", label);
	json_array_foreach(list, i, v)
		printf("%s%s", i > 0 ? ", " : "", json_string_value(v));
	putchar('\n');
}

static void print_stale(const json_t *runs)
{
	json_t *r;
	size_t i;

	if (json_array_size(runs) == 0)
		printf("stale:          no block\n");
	json_array_foreach(runs, i, r)
		printf("stale:          blocks %" PRIu64 " to %" PRIu64 " in %s\n", ctl_number(r, "first"),
		       ctl_number(r, "last"), ctl_text(r, "site"));
}

static void print_size(const json_t *file)
{
	const char *from = ctl_text(file, "size_from");

	printf("size:           %" PRIu64 " (%s)", ctl_number(file, "size"),
	       ctl_size_text(ctl_number(file, "size")));
	if (strcmp(from, "holder") == 0)
		printf(", as its writer has it now; %s not yet in two sites",
		       ctl_size_text(ctl_number(file, "unflushed_bytes")));
	else if (strcmp(from, "lease") == 0)
		printf(" when its lease was taken; the writer does not answer");
	putchar('\n');
}

static void print_data(const json_t *file)
{
	json_t *b;
	size_t i;

	printf("blocks of:      %s\n", ctl_size_text(ctl_number(file, "block_bytes")));
	printf("home:           %s%s\n", ctl_text(file, "home"),
	       json_is_true(json_object_get(file, "moving")) ? ", a replica is moving" : "");
	print_list("replica sites:", json_object_get(file, "sites"));
	if (json_array_size(json_object_get(file, "alone")) > 0)
		print_list("written alone:", json_object_get(file, "alone"));
	if (ctl_number(file, "holder"))
		printf("lease:          exclusive, access server %" PRIu64 ", epoch %" PRIu64 "\n",
		       ctl_number(file, "holder"), ctl_number(file, "epoch"));
	else
		printf("lease:          nobody writes it, epoch %" PRIu64 "\n", ctl_number(file, "epoch"));
	if (ctl_number(file, "loss_accepted_in_epoch"))
		printf("loss accepted:  in epoch %" PRIu64 "\n", ctl_number(file, "loss_accepted_in_epoch"));
	else if (json_object_get(file, "loss_accepted_in_epoch"))
		printf("loss accepted:  when it is recovered next\n");
	print_stale(json_object_get(file, "stale_runs"));
	if (ctl_number(file, "holder"))
		printf("                by the catalog; its writer may know of more, which status counts\n");
	json_array_foreach(json_object_get(file, "blocks"), i, b) {
		printf("core server %-4" PRIu64 "%s: ", ctl_number(b, "server"), ctl_text(b, "site"));
		if (json_is_null(json_object_get(b, "blocks")))
			printf("no answer\n");
		else
			printf("%" PRIu64 " blocks, %s\n", ctl_number(b, "blocks"),
			       ctl_size_text(ctl_number(b, "bytes")));
	}
}

static void print_file(const json_t *file)
{
	printf("path:           %s\n", ctl_text(file, "path"));
	printf("inode:          %" PRIu64 " (%s)\n", ctl_number(file, "ino"), ctl_text(file, "type"));
	durability_print_file(json_object_get(file, "group"));
	if (!json_object_get(file, "block_bytes"))
		return;
	print_size(file);
	print_list("state:", json_object_get(file, "state"));
	print_data(file);
}

/* While a file is held only its holder knows the size, as for stat(2). */
static void add_holder(struct ctl *c, json_t *file, const struct cluster_status *status, json_t *which)
{
	uint64_t holder = ctl_number(file, "holder");
	const struct status_server *s = holder ? status_find(status, holder) : NULL;
	json_t *answer = s ? ctl_ask_server(c, s, "file", which) : NULL;

	if (json_is_true(json_object_get(answer, "held"))) {
		json_object_set(file, "size", json_object_get(answer, "size"));
		json_object_set(file, "unflushed_bytes", json_object_get(answer, "unflushed_bytes"));
		json_object_set(file, "epoch", json_object_get(answer, "epoch"));
	}
	json_object_set_new(file, "size_from",
	                    json_string(!holder ? "catalog" :
	                                json_object_get(file, "unflushed_bytes") ? "holder" : "lease"));
	json_decref(answer);
}

/* Adds what the servers know about the file; CTL_FAILED, with a message, if none answers. */
static enum ctl_exit ask_servers(struct ctl *c, json_t *file)
{
	struct file_blocks blocks = {.ino = ctl_number(file, "ino")};
	struct cluster_status *status;
	json_t *which;

	if (!json_object_get(file, "block_bytes"))
		return CTL_OK; /* the catalog knows everything about directories and the like */
	status = ctl_get_status(c);
	if (!status)
		return CTL_FAILED;
	blocks.rows = json_array();
	which = json_pack("{s:I}", "ino", (json_int_t)blocks.ino);
	add_holder(c, file, status, which);
	ctl_ask_all(c, &status->servers, SERVER_CORE, "file", which, add_blocks, &blocks);
	json_object_set_new(file, "blocks", blocks.rows);
	json_decref(which);
	return CTL_OK;
}

static enum ctl_exit show(struct ctl *c, const char *given, const char *path)
{
	json_t *args = ctl_path_args(path), *file = NULL;
	int rc = ctl_ask_leader(c, "file-show", args, &file);
	enum ctl_exit code = CTL_FAILED;

	json_decref(args);
	if (rc == -EREMOTEIO && strcmp(given, path) != 0)
		fail("%s (%s in the datastore): %s", ctl_shown(given), ctl_shown(path),
		     ctl_text(file, "error"));
	else if (rc == -EREMOTEIO)
		fail("%s: %s", ctl_shown(given), ctl_text(file, "error"));
	else if (rc == 0)
		code = ask_servers(c, file);
	if (code == CTL_OK && c->json)
		code = ctl_print_json(file);
	else if (code == CTL_OK)
		print_file(file);
	json_decref(file);
	return code;
}

static enum ctl_exit ctl_file_show(struct ctl *c, const char *given)
{
	char *path = ctl_datastore_path(given);
	enum ctl_exit code = show(c, given, path);

	mem_free(path);
	return code;
}

static const char file_show_help[] =
	"usage: distcloud file show PATH\n\n"
	"Shows one file: size, home, replica sites, lease holder and epoch, stale blocks, blocks per core\n"
	"server. PATH is in a mount of the datastore on this machine, or counts from the root of the\n"
	"datastore. The size of a file that is being written comes from its writer.\n";

const struct command command_file_show = {
	.words = "file show",
	.operands = "PATH",
	.summary = "one file: size, home, replica sites, lease, blocks per server, stale blocks",
	.help = file_show_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.run = ctl_file_show,
};
