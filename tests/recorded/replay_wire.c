/* Decodes recorded frames and the formats inside their spans, prints every field by its name, and encodes them
 * again. The names matter: two fields that have changed places still give the same bytes. */
#include "tests/recorded/replay.h"

#include "common/base/mem.h"
#include "common/topology/map.h"
#include "common/wire/new_file.h"
#include "common/wire/release.h"
#include "common/wire/stale.h"
#include "hint-server/raft/raft_wire.h"
#include "tests/recorded/hex.h"

#include <sys/stat.h>

#define SHOW(from, field) printf(" " #field "=%" PRIu64, (uint64_t)(from)->field)

static void print_again(const char *what, struct span recorded, const uint8_t *again, size_t len)
{
	if (len == recorded.len && (len == 0 || memcmp(again, recorded.p, len) == 0))
		return;
	printf("\tencoded_otherwise %s", what);
	hex_put(stdout, again, len);
	putchar('\n');
}

static void print_fields(const struct msg *m)
{
	char text[4096];

	CHECK(msg_print(m, text, sizeof(text)) < (int)sizeof(text));
	printf("\t%s\n", text);
}

struct span replay_encoded(const struct msg *m)
{
	size_t len = msg_head_bytes(m);
	uint8_t *bytes = mem_new(len);

	msg_encode(m, bytes);
	return (struct span){bytes, (uint32_t)len};
}

void replay_types(void)
{
	for (unsigned type = 1; type < MSG_TYPE_MAX; type++) {
		if (strcmp(msg_type_name(type), "unknown") != 0)
			printf("\ttype %s %u\n", msg_type_name(type), type);
	}
}

void replay_stale(struct span bytes)
{
	struct stale_map s;

	stale_init(&s);
	if (stale_decode(&s, bytes.p, bytes.len) < 0) {
		puts("\trefused stale");
	} else {
		uint8_t *again = mem_new(stale_encoded_bytes(&s) + 1);

		for (unsigned i = 0; i < s.n; i++)
			printf("\tstale_run first=%" PRIu64 " last=%" PRIu64 " mask=%u\n", s.runs[i].first,
			       s.runs[i].last, s.runs[i].mask);
		stale_encode(&s, again);
		print_again("stale", bytes, again, stale_encoded_bytes(&s));
		mem_free(again);
	}
	stale_fini(&s);
}

/* A map of an earlier level has nothing of this, and so gets no further line. */
static void print_copies_and_classes(const struct map *m)
{
#ifdef LEVEL_DISK_CLASSES
	if (m->four_copies)
		puts("\tmap_four_copies");
	if (m->step.site || m->step.done)
		printf("\tmap_step site=%u done=%u\n", m->step.site, m->step.done);
	for (const struct map_server *s = m->server; s < m->server + m->servers; s++) {
		if (s->class.name[0])
			printf("\tmap_server_class id=%u class=%s\n", s->id, s->class.name);
	}
	for (unsigned i = 0; i < m->rules; i++) {
		const struct map_rule *r = &m->rule[i];

		if (r->class.name[0] || r->former.name[0])
			printf("\tmap_rule_class project=%u class=%s former=%s\n", r->project,
			       r->class.name[0] ? r->class.name : "0",
			       r->former.name[0] ? r->former.name : "0");
	}
#else
	(void)m;
#endif
}

void replay_map(struct span bytes)
{
	char text[PREFIX_TEXT_MAX];
	struct map *m;
	uint8_t *again;

	if (map_decode(bytes.p, bytes.len, &m) < 0) {
		puts("\trefused map");
		return;
	}
	printf("\tmap version=%" PRIu64 " sites=%u servers=%u\n", m->version, m->sites, m->servers);
	for (const struct map_site *s = m->site; s < m->site + m->sites; s++) {
		printf("\tmap_site id=%u", s->id);
		hex_put(stdout, s->name, strlen(s->name));
		for (unsigned i = 0; i < s->prefixes; i++) {
			prefix_format(&s->prefix[i], text);
			printf(" prefix%u=%s", i, text);
		}
		putchar('\n');
	}
	for (const struct map_server *s = m->server; s < m->server + m->servers; s++) {
		printf("\tmap_server id=%u site=%u weight=%u", s->id, s->site, s->weight);
		hex_put(stdout, s->addr, strlen(s->addr));
		putchar('\n');
	}
	print_copies_and_classes(m);
	again = mem_new(map_encoded_bytes(m));
	map_encode(m, again);
	print_again("map", bytes, again, map_encoded_bytes(m));
	mem_free(again);
	map_free(m);
}

static void print_new_file(const struct new_file *f)
{
	static const char *const changes[] = {
		[FILE_GONE] = "gone", [FILE_LINKED] = "linked", [FILE_MOVED] = "moved", [FILE_HOMED] = "homed",
		[FILE_SET] = "set",
	};
	const char *made = S_ISLNK(f->mode) ? "symlink" : S_ISDIR(f->mode) ? "directory" : "made";

	printf("\tnew_file_%s", new_file_made(f) ? made : f->what <= FILE_SET ? changes[f->what] : "unknown");
	SHOW(f, ino), SHOW(f, dir), SHOW(f, now), SHOW(f, mode), SHOW(f, uid), SHOW(f, gid);
	SHOW(f, block_shift), SHOW(f, to_dir), SHOW(f, set_mode), SHOW(f, atime), SHOW(f, mtime);
	hex_put(stdout, f->name.p, f->name.len);
	hex_put(stdout, f->target.p, f->target.len);
	hex_put(stdout, f->to_name.p, f->to_name.len);
	putchar('\n');
}

static void replay_new_files(struct span bytes)
{
	struct cursor c = {bytes.p, bytes.len, false};
	struct new_file f;

	for (const uint8_t *from = c.p; new_file_take(&c, &f); from = c.p) {
		uint8_t *again = mem_new(new_file_bytes(&f));

		print_new_file(&f);
		print_again("new_file", (struct span){from, (uint32_t)(c.p - from)}, again,
		            (size_t)(new_file_put(&f, again) - again));
		mem_free(again);
	}
	if (c.bad)
		puts("\trefused new_file");
}

static void replay_releases(struct span bytes, session_id_t session)
{
	struct cursor c = {bytes.p, bytes.len, false};
	uint8_t again[RELEASE_BYTES];
	struct msg one;

	for (const uint8_t *from = c.p; release_take(&c, session, &one); from = c.p) {
		puts("\trelease");
		print_fields(&one);
		release_put(&one.op_release, again);
		print_again("release", (struct span){from, (uint32_t)(c.p - from)}, again, sizeof(again));
	}
	if (c.bad)
		puts("\trefused release");
}

static void print_entries(const struct raft_append_entries *a)
{
	fputs("\traft_append_entries", stdout);
	SHOW(a, term), SHOW(a, prev_log_index), SHOW(a, prev_log_term), SHOW(a, leader_commit);
	putchar('\n');
	for (const struct raft_entry *e = a->entries; e && e < a->entries + a->n_entries; e++) {
		printf("\traft_entry term=%llu type=%u bytes=%zu\n", e->term, e->type, e->buf.len);
		if (e->type == RAFT_COMMAND)
			replay_body((struct span){e->buf.base, (uint32_t)e->buf.len});
	}
}

static void print_raft(const struct raft_message *m)
{
	if (m->type == RAFT_APPEND_ENTRIES) {
		print_entries(&m->append_entries);
		return;
	}
	if (m->type == RAFT_APPEND_ENTRIES_RESULT) {
		const struct raft_append_entries_result *r = &m->append_entries_result;

		fputs("\traft_append_entries_result", stdout);
		SHOW(r, term), SHOW(r, rejected), SHOW(r, last_log_index), SHOW(r, features), SHOW(r, capacity);
	} else if (m->type == RAFT_REQUEST_VOTE) {
		const struct raft_request_vote *r = &m->request_vote;

		fputs("\traft_request_vote", stdout);
		SHOW(r, term), SHOW(r, candidate_id), SHOW(r, last_log_index), SHOW(r, last_log_term);
		SHOW(r, disrupt_leader), SHOW(r, pre_vote);
	} else if (m->type == RAFT_REQUEST_VOTE_RESULT) {
		const struct raft_request_vote_result *r = &m->request_vote_result;

		fputs("\traft_request_vote_result", stdout);
		SHOW(r, term), SHOW(r, vote_granted), SHOW(r, pre_vote), SHOW(r, features), SHOW(r, capacity);
	} else {
		const struct raft_timeout_now *r = &m->timeout_now;

		fputs("\traft_timeout_now", stdout);
		SHOW(r, term), SHOW(r, last_log_index), SHOW(r, last_log_term);
	}
	putchar('\n');
}

static void replay_raft(struct span bytes, server_id_t from)
{
	struct raft_message m;
	uint8_t *again;
	size_t len;

	if (raft_wire_decode(bytes, from, &m) < 0) {
		puts("\trefused raft");
		return;
	}
	print_raft(&m);
	again = raft_wire_encode(&m, &len);
	print_again("raft", bytes, again, len);
	mem_free(again);
	raft_wire_free(&m, true);
}

/* r_bytes does not say what it answers. That to q_inodes has this form: u16 length, body of an r_inode. */
static void replay_inodes(struct span bytes)
{
	struct cursor c = {bytes.p, bytes.len, false};

	while (c.left > 2 && c.p[2] == MSG_TYPE_r_inode) {
		struct span body = {.len = cursor_u16(&c)};

		body.p = cursor_take(&c, body.len);
		if (c.bad)
			return;
		puts("\tlisted_inode");
		replay_body(body);
	}
}

static void print_message(const struct msg *m)
{
	print_fields(m);
	if (m->type == MSG_TYPE_op_creates)
		replay_new_files(m->op_creates.files);
	else if (m->type == MSG_TYPE_op_releases)
		replay_releases(m->op_releases.files, m->op_releases.session);
	else if (m->type == MSG_TYPE_op_release)
		replay_stale(m->op_release.stale);
	else if (m->type == MSG_TYPE_r_lease)
		replay_stale(m->r_lease.stale);
	else if (m->type == MSG_TYPE_op_site)
		replay_map(m->op_site.map);
	else if (m->type == MSG_TYPE_raft)
		replay_raft(m->raft.bytes, m->src);
	else if (m->type == MSG_TYPE_r_bytes)
		replay_inodes(m->r_bytes.bytes);
}

void replay_body(struct span body)
{
	struct span again;
	struct msg m;

	if (msg_decode_body(body.p, body.len, &m) < 0) {
		puts("\trefused body");
		return;
	}
	print_message(&m);
	again = replay_encoded(&m);
	print_again("body", (struct span){body.p + 2, body.len - 2}, again.p + WIRE_HEADER_BYTES,
	            again.len - WIRE_HEADER_BYTES);
	mem_free((void *)again.p);
}

void replay_frame(struct span head, struct span payload)
{
	struct slice data = {payload.len ? iobuf_new(payload.len) : NULL, 0, payload.len};
	struct frame_info info;
	struct msg m;

	CHECK(head.len >= WIRE_HEADER_BYTES);
	if (data.buf)
		memcpy(data.buf->data, payload.p, payload.len);
	if (msg_decode_header(head.p, &info) < 0 || WIRE_HEADER_BYTES + info.body_bytes != head.len ||
	    msg_decode(head.p, head.p + WIRE_HEADER_BYTES, data, &m) < 0) {
		puts("\trefused frame");
	} else {
		struct span again = replay_encoded(&m);

		printf("\theader src=%u dst=%u id=%" PRIu64 "\n", m.src, m.dst, m.id);
		print_message(&m);
#ifdef LEVEL_PAGE_SUMS
		if (m.page_sums_only)
			puts("\tpage_sums_only");
#endif
		print_again("frame", head, again.p, again.len);
		mem_free((void *)again.p);
	}
	iobuf_put(data.buf);
}
