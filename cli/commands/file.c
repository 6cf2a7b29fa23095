/* file show: what the catalog and the core servers know of a file. */
#include "cli/commands/durability.h"

#include "cli/mount/path.h"
#include "common/admin/verbs/server_files.h"

#include <stdio.h>

#define SIZE_SOURCES(X) \
	X(SIZE_FROM_CATALOG, "catalog") X(SIZE_FROM_HOLDER, "holder") X(SIZE_FROM_LEASE, "lease")
SCHEMA_ENUM(size_source, SIZE_FROM_UNKNOWN, SIZE_SOURCES);

#define SERVER_BLOCKS_FIELDS(X) \
	X(ID, server) X(TEXT, site) X(NUMBER, blocks, NULLABLE, DOC("null if the core server did not reply")) \
	X(NUMBER, bytes, OPTIONAL)
SCHEMA(server_blocks, SERVER_BLOCKS_FIELDS);

#define FILE_RESULT_FIELDS(X) \
	X(INLINE(file_reply), file) \
	X(ENUM(size_source), size_from, OPTIONAL, \
	  DOC("for regular files; catalog: it has no writer; holder: the writer's current size; lease: the " \
	      "size when the lease was granted")) \
	X(NUMBER, unflushed_bytes, OPTIONAL, DOC("from a writer")) \
	X(LIST(server_blocks), blocks, OPTIONAL, DOC("for regular files"))
SCHEMA(file_result, FILE_RESULT_FIELDS);

const char *file_path_argument(const char *given)
{
	return arena_take_text(ctl_arena(), ctl_datastore_path(given));
}

/* A server counts the blocks of a large file in several answers. */
static void add_blocks(struct ctl *c, const struct status_server *server, struct core_file *answer, void *ctx)
{
	struct file_result *r = ctx;
	struct server_blocks *row =
		LIST_NEW(ctl_arena(), &r->blocks, .server = server->id, .site = server->site);
	struct core_file_request rest = {.ino = r->file.ino};
	uint64_t blocks = 0, bytes = 0;

	if (!answer)
		return;
	do {
		blocks += answer->stored.blocks;
		bytes += answer->stored.bytes;
		rest.from = answer->stored.next;
		if (rest.from && !CALL_SERVER(c, server, core_file, &rest, answer))
			return;
	} while (rest.from);
	FIELD_SET(row, blocks, blocks);
	FIELD_SET(row, bytes, bytes);
}

/* The highest block numbers are those of the intent log and the attribute record. */
static void print_stale_range(const struct stale_range *r)
{
	printf("stale:          ");
	if (r->first >= BLOCK_LOG)
		printf("%s", r->last == BLOCK_LOG ? "its intent log" : "its size and times");
	else if (r->last >= BLOCK_LOG && r->first == 0)
		printf("any block");
	else if (r->last >= BLOCK_LOG)
		printf("blocks from %" PRIu64 " on", r->first);
	else
		printf("blocks %" PRIu64 " to %" PRIu64, r->first, r->last);
	printf(" in %s\n", r->site);
}

static void print_list(const char *label, const struct text_list *list)
{
	printf("%-16s", label);
	for (size_t i = 0; i < list->n; i++)
		printf("%s%s", i > 0 ? ", " : "", list->at[i]);
	putchar('\n');
}

static void print_size(const struct file_result *r)
{
	printf("size:           %" PRIu64 " (%s)", r->file.size, ctl_size_text(r->file.size));
	if (r->size_from == SIZE_FROM_HOLDER)
		printf(", as its writer has it now; %s not yet in two sites",
		       ctl_size_text(r->unflushed_bytes));
	else if (r->size_from == SIZE_FROM_LEASE)
		printf(" when its lease was taken; the writer does not answer");
	putchar('\n');
}

static void print_data(const struct regular_file *file)
{
	printf("blocks of:      %s\n", ctl_size_text(file->block_bytes));
	printf("home:           %s%s\n", file->home, file->moving ? ", a replica is moving" : "");
	print_list("replica sites:", &file->sites);
	if (file->quorums.alone.n > 0)
		print_list("written alone:", &file->quorums.alone);
	if (file->holder)
		printf("lease:          exclusive, access server %" PRIu32 ", epoch %" PRIu64 "\n",
		       file->holder, file->epoch);
	else
		printf("lease:          nobody writes it, epoch %" PRIu64 "\n", file->epoch);
	if (file->loss_accepted_in_epoch)
		printf("loss accepted:  in epoch %" PRIu64 "\n", file->loss_accepted_in_epoch);
	else if (file->has.loss_accepted_in_epoch)
		printf("loss accepted:  when it is recovered next\n");
	if (file->stale_runs.n == 0 && file->stale_servers.n == 0)
		printf("stale:          no block\n");
	FOR_EACH_IN(r, &file->stale_runs)
		print_stale_range(r);
	for (size_t i = 0; i < file->stale_servers.n; i++)
		printf("stale:          any block on core server %" PRIu64 "\n", file->stale_servers.at[i]);
	if (file->holder)
		printf("                by the catalog; its writer may know of more, which status counts\n");
}

static void print_file(const struct file_result *r)
{
	printf("path:           %s\n", r->file.path);
	printf("inode:          %" PRIu64 " (%s)\n", r->file.ino, FIELD_TEXT_OF(file_reply, &r->file, type));
	if (r->file.has.group)
		durability_print_file(&r->file.group);
	if (!r->file.has.data)
		return;
	print_size(r);
	print_list("state:", &r->file.state);
	print_data(&r->file.data);
	FOR_EACH_IN(b, &r->blocks) {
		printf("core server %-4" PRIu32 "%s: ", b->server, b->site);
		if (b->has.blocks)
			printf("%" PRIu64 " blocks, %s\n", b->blocks, ctl_size_text(b->bytes));
		else
			printf("no answer\n");
	}
}

/* While a file is held only its holder knows the size, as for stat(2). */
static void add_holder(struct ctl *c, struct file_result *r, const struct cluster_status *status)
{
	const server_id_t holder = r->file.data.holder;
	const struct status_server *s = holder ? status_find(status, holder) : NULL;
	const struct access_file_request which = {.ino = r->file.ino};
	struct access_file answer;

	r->size_from = holder ? SIZE_FROM_LEASE : SIZE_FROM_CATALOG;
	if (!s || !CALL_SERVER(c, s, access_file, &which, &answer) || !answer.has.now)
		return;
	r->size_from = SIZE_FROM_HOLDER;
	r->file.size = answer.now.size;
	r->file.data.epoch = answer.now.epoch;
	FIELD_SET(r, unflushed_bytes, answer.now.unflushed_bytes);
}

/* Adds what the servers know about a regular file. The catalog knows everything about the others. */
static bool ask_servers(struct ctl *c, struct file_result *r)
{
	const struct core_file_request which = {.ino = r->file.ino};
	struct cluster_status *status = ctl_get_status(c);

	if (!status)
		return false;
	add_holder(c, r, status);
	r->has.blocks = true;
	CALL_ALL(c, &status->servers, SERVER_CORE, core_file, &which, add_blocks, r);
	return true;
}

static enum ctl_exit ctl_file_show(struct ctl *c, const char *given)
{
	const struct file_request which = {.path = file_path_argument(given), .has.path = true};
	struct file_result r = {0};

	if (strcmp(given, which.path) != 0)
		given = arena_printf(ctl_arena(), "%s (%s in the datastore)", given, which.path);
	if (!CALL_LEADER_ABOUT(c, ctl_shown(given), file_show, &which, &r.file) ||
	    (r.file.has.data && !ask_servers(c, &r)))
		return CTL_FAILED;
	if (c->json)
		return PRINT_JSON(file_result, &r);
	print_file(&r);
	return CTL_OK;
}

static const char file_show_help[] =
	"usage: distcloud file show PATH\n\n"
	"Shows one file: size, home, replica sites, lease holder and epoch, stale blocks, blocks per core\n"
	"server. PATH is in a mount of the datastore on this machine, or counts from the root of the\n"
	"datastore. The size of a file that is being written comes from its writer.\n";

const struct command command_file_show = {
	.words = "file show",
	.effect = COMMAND_READS,
	.operands = "PATH",
	.summary = "one file: size, home, replica sites, lease, blocks per server, stale blocks",
	.help = file_show_help,
	.arguments_min = 1,
	.arguments_max = 1,
	.results = RESULT(file_result),
	.run = ctl_file_show,
};
