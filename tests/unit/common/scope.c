/* Trap J1: a member of a project tries every field of every message with another project's ids. */
#include "common/wire/senders.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <sys/stat.h>

#include "common/base/bytes.h"
#include "common/wire/listings/last_known.h"
#include "common/wire/new_file.h"
#include "common/wire/quorum_change.h"
#include "common/wire/release.h"

#define SENDER 5
#define OWN 3
#define OTHER 4

/* Fields of 64 bits and spans that name no file. Every other one is taken for an id or a list of ids, so a new
 * field fails here until it has a rule in scope.c or a place in this list. */
static const char no_file[] =
	" above addr all applied arrived atime block boot bytes closed cluster cookie copies ctime dirty_bytes"
	" end epoch exceptions first free has_bytes has_ops hints id identity journal json keep key last locks"
	" lost machine map mtime name need new_name nonce now off old_closed old_session opened ops owner"
	" pages paid pos project_name rdev receipt_key session set shown site size stale stale_blocks start"
	" sums text these timeline total trust unused unwritten used value verb wall want zero disk"
	" at limit mend pins retained since stamps" /* epochs, sizes and counts of snapshots */
	" path" /* below a directory, and without ".." */
	" seen" /* an entry of the log */
	" sender" /* a machine, which the first receiver names */
	" wanted" /* bits of pages */
	" forward_id forward_map voucher" /* for a relay's target */
	" partial" /* a flag for each of the files in another field */
	" setback_ino" /* which the leader ignores unless it is the sender's own (stalls.c) */
	" wait_ino "; /* which only administrators are shown */

struct field {
	enum msg_type type;
	const char *message, *kind, *name;
	size_t at;
};

static struct field fields[2000];
static unsigned n_fields;

static void list_fields(void)
{
#define X(kind, name, ...) \
	fields[n_fields++] = (struct field){type, message, #kind, #name, \
	                                    offsetof(struct msg, request) + offsetof(body, name)};
#define M(name, number, FIELDS, ...) \
	{ \
		typedef struct msg_##name body UNUSED; \
		const enum msg_type type UNUSED = MSG_TYPE_##name; \
		const char *message UNUSED = #name; \
		FIELDS(X) \
	}
	MSG_LIST(M)
#undef M
#undef X
}

TestSuite(scope, .init = list_fields);

static bool may(const struct msg *m, project_t project)
{
	return !msg_forbidden(m, SENDER, SERVER_ACCESS, project) ||
	       !msg_forbidden(m, SENDER, SERVER_ADMIN, project);
}

static void set(struct msg *m, const struct field *f, const void *value, size_t size)
{
	memcpy((uint8_t *)m + f->at, value, size);
}

/* It names no file, and tells the truth of its sender. */
static struct msg harmless(enum msg_type type, project_t project)
{
	struct msg m;

	memset(&m, 0, sizeof(m));
	m.type = type;
	m.src = SENDER;
	for (const struct field *f = fields; f < fields + n_fields; f++) {
		if (f->type == type && strcmp(f->name, "project") == 0)
			set(&m, f, &project, sizeof(project));
		if (f->type == type && strcmp(f->name, "kind") == 0)
			set(&m, f, &(uint8_t){SERVER_ACCESS}, 1);
	}
	if (type == MSG_TYPE_op_session)
		m.op_session.server = SENDER;
	return m;
}

static size_t record_bytes(const struct field *f)
{
	return f->type == MSG_TYPE_op_releases ? RELEASE_BYTES
	       : f->type == MSG_TYPE_op_quorums ? QUORUM_CHANGE_BYTES
	       : f->type == MSG_TYPE_op_snapshot ? 10 /* with a name of one letter */
	       : f->type == MSG_TYPE_writer_answer ? WRITER_FILE_BYTES
	       : f->type == MSG_TYPE_op_usage ? USAGE_BYTES : 8;
}

/* In a list it stands behind an id of its own. */
static bool may_name(const struct field *f, file_id_t id)
{
	struct msg m = harmless(f->type, OWN);
	uint8_t list[512] = {0};
	struct span span = {list, (uint32_t)(2 * record_bytes(f))};

	put_u64le(list, project_root(OWN));
	put_u64le(list + record_bytes(f), id);
	for (size_t at = 8; f->type == MSG_TYPE_op_snapshot && at < span.len; at += record_bytes(f)) {
		list[at] = 1;
		list[at + 1] = 'n';
	}
	if (strcmp(f->kind, "u64") == 0)
		set(&m, f, &id, sizeof(id));
	else
		set(&m, f, &span, sizeof(span));
	return may(&m, OWN);
}

static bool names_files(const struct field *f)
{
	char word[40];

	if (f->type == MSG_TYPE_q_schedules && strcmp(f->name, "from") == 0)
		return false; /* where to go on in the project of `dir` */
	snprintf(word, sizeof(word), " %s ", f->name);
	return (strcmp(f->kind, "u64") == 0 || strcmp(f->kind, "span") == 0) && !strstr(no_file, word);
}

Test(scope, no_message_of_a_member_names_a_file_of_another_project)
{
	const file_id_t foreign[] = {FILE_ROOT, 77, project_root(OTHER), project_file(OTHER, 77),
	                             project_root(OWN) - 2, project_last_id(OWN) + 1, UINT64_MAX};
	unsigned tried = 0;

	for (const struct field *f = fields; f < fields + n_fields; f++) {
		const struct msg m = harmless(f->type, OWN);

		if (!may(&m, OWN) || !names_files(f) || (f->type == MSG_TYPE_op_creates && f->name[0] == 'f'))
			continue;
		tried++;
		cr_expect(may_name(f, project_file(OWN, 77)), "%s.%s: not its own file", f->message, f->name);
		for (unsigned i = 0; i < ARRAY_LEN(foreign); i++)
			cr_expect(!may_name(f, foreign[i]), "%s.%s may be %" PRIx64, f->message, f->name,
			          foreign[i]);
	}
	cr_assert_geq(tried, 40);
}

Test(scope, no_message_of_a_member_speaks_for_another_project)
{
	for (const struct field *f = fields; f < fields + n_fields; f++) {
		const struct msg other = harmless(f->type, OTHER), none = harmless(f->type, 0);

		if (strcmp(f->name, "project") == 0)
			cr_expect(!may(&other, OWN) && !may(&none, OWN), "%s", f->message);
	}
}

Test(scope, a_member_may_send_what_other_access_servers_may_and_no_more)
{
	for (enum msg_type type = 0; type < MSG_TYPE_MAX; type++) {
		const struct msg member = harmless(type, OWN), other = harmless(type, 0);

		if (type != MSG_TYPE_join)
			cr_expect_eq(may(&member, OWN), may(&other, 0), "message %d", type);
	}
}

static bool may_write_back(struct new_file f)
{
	struct msg m = harmless(MSG_TYPE_op_creates, OWN);
	uint8_t bytes[512];

	f.name = f.to_name = (struct span){(const uint8_t *)"n", 1};
	new_file_put(&f, bytes);
	m.op_creates.files = (struct span){bytes, (uint32_t)new_file_bytes(&f)};
	return may(&m, OWN);
}

Test(scope, nor_do_its_asynchronous_creates_and_renames)
{
	const file_id_t own = project_root(OWN), other = project_root(OTHER);

	cr_assert(may_write_back((struct new_file){.ino = own + 1, .dir = own, .mode = S_IFREG}));
	cr_assert(!may_write_back((struct new_file){.ino = other + 1, .dir = own, .mode = S_IFREG}));
	cr_assert(!may_write_back((struct new_file){.ino = own + 1, .dir = other, .mode = S_IFREG}));
	cr_assert(may_write_back(
		(struct new_file){.ino = own + 1, .dir = own, .what = FILE_MOVED, .to_dir = own}));
	cr_assert(!may_write_back(
		(struct new_file){.ino = own + 1, .dir = own, .what = FILE_MOVED, .to_dir = other}));
}
