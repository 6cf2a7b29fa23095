/* One row for each message of msg.h. A message without a row does not compile. */
#include "common/wire/scope.h"

#include "common/wire/listings/last_known.h"
#include "common/wire/new_file.h"
#include "common/wire/quorum_change.h"
#include "common/wire/release.h"
#include "common/wire/snapshot.h"

/* 0 is no file. */
static bool is_own(project_t p, file_id_t id)
{
	return id == 0 || file_project(id) == p;
}

/* Records of `each` bytes, which begin with an id. */
static bool are_own(project_t p, struct span list, uint32_t each)
{
	for (uint32_t at = 0; at + 8 <= list.len; at += each)
		if (!is_own(p, get_u64le(list.p + at)))
			return false;
	return true;
}

static bool new_are_own(project_t p, struct span files)
{
	struct cursor c = {files.p, files.len, false};
	struct new_file f;

	while (new_file_take(&c, &f))
		if (!is_own(p, f.ino) || !is_own(p, f.dir) ||
		    (!new_file_made(&f) && f.what == FILE_MOVED && !is_own(p, f.to_dir)))
			return false;
	return !c.bad;
}

static bool sources_are_own(project_t p, struct span files)
{
	struct snapshot_file file[SNAPSHOT_FILES_MAX];
	const unsigned n = snapshot_files_take(files, file);

	for (unsigned i = 0; i < n; i++)
		if (!is_own(p, file[i].source))
			return false;
	return n > 0 || files.len == 0;
}

#define NEVER false  /* neither an access server nor a command sends it */
#define NO_FILE true /* it names none, and its answer is the same for all or is filtered */
#define OWN(field) is_own(p, m->field)
#define ALL_OWN(field, each) are_own(p, m->field, each)
#define ITS_PROJECT (m->project == p)

#define SCOPES(S) \
	/* --- connection, certificates --- */ \
	S(hello, NO_FILE) S(hello_ok, NO_FILE) S(hello_no, NO_FILE) S(ping, NO_FILE) S(pong, NO_FILE) \
	S(part, NO_FILE) S(leaving, NEVER) S(leaving_reply, NO_FILE) \
	S(local_hop, NO_FILE) S(redial, NO_FILE) S(join, NEVER) S(join_reply, NEVER) \
	S(trust, NEVER) S(enrol, NO_FILE) S(enrol_reply, NEVER) \
	/* --- data path --- */ \
	S(write, OWN(file)) S(read, OWN(file)) S(seal, OWN(file)) S(list, OWN(file)) S(install, OWN(file)) \
	S(close, OWN(file)) S(space, NO_FILE) S(route, NO_FILE) S(route_reply, NEVER) S(copy, OWN(file)) \
	S(write_reply, NEVER) S(read_reply, NEVER) S(seal_reply, NEVER) S(list_reply, NEVER) \
	S(install_reply, NEVER) S(close_reply, NEVER) S(space_reply, NEVER) S(forget, NEVER) \
	S(bad_page, NEVER) S(pins, OWN(file)) S(changes, OWN(file)) S(pins_reply, NEVER) \
	S(changes_reply, NEVER) S(compare, NEVER) S(compare_reply, OWN(file)) S(q_holders, NEVER) \
	/* --- administration, where struct admin_handler decides the rest; sessions --- */ \
	S(admin, ITS_PROJECT) S(admin_reply, NO_FILE) S(report, NO_FILE) \
	S(backup, NEVER) S(backup_reply, NEVER) \
	S(heartbeat, OWN(behind_group)) /* wait_ino is for administrators */ \
	S(heartbeat_reply, NEVER) S(op_session, ITS_PROJECT) \
	/* --- between hint servers --- */ \
	S(raft, NEVER) S(term_check, NEVER) S(term_check_reply, NEVER) \
	S(snapshot_chunk, NEVER) S(snapshot_ack, NEVER) S(link_check, NEVER) S(audit_digest, NEVER) \
	/* --- leader and access servers --- */ \
	S(recall, NEVER) S(recall_ack, OWN(ino)) S(holder_attr, NEVER) S(holder_attr_reply, OWN(ino)) \
	S(orphan_check, NEVER) S(orphan_answer, ALL_OWN(inos, 8)) S(lock_ready, NEVER) \
	S(peer_attr, OWN(ino)) S(peer_attr_reply, OWN(ino)) S(mapped, OWN(ino)) S(mapped_elsewhere, NEVER) \
	S(spare_check, NEVER) S(spare_answer, ALL_OWN(inos, 8)) \
	S(open_check, NEVER) S(open_answer, OWN(ino)) \
	S(writer_check, NEVER) S(writer_answer, ALL_OWN(files, WRITER_FILE_BYTES)) \
	/* --- catalog: queries --- */ \
	S(q_map, NO_FILE) S(q_files, NEVER) S(q_lookup, OWN(dir)) S(q_inode, OWN(ino)) \
	S(q_inodes, ALL_OWN(inos, 8)) S(q_readdir, OWN(dir)) S(q_readlink, OWN(ino)) S(q_getxattr, OWN(ino)) \
	S(q_listxattr, OWN(ino)) S(q_getlk, OWN(ino)) S(q_repair, OWN(ino)) S(q_statfs, OWN(ino)) \
	S(q_stale, OWN(ino)) S(q_move, NO_FILE) S(q_share, ITS_PROJECT) S(q_exports, NO_FILE) \
	S(q_durability, OWN(ino)) S(q_base, OWN(ino)) S(q_last_known, OWN(dir)) \
	S(q_schedules, OWN(dir)) \
	/* --- catalog: changes; those of the leader need no row --- */ \
	S(op_create, OWN(dir)) S(op_link, OWN(ino) && OWN(dir)) S(op_unlink, OWN(dir)) \
	S(op_rename, OWN(dir) && OWN(new_dir)) S(op_setattr, OWN(ino)) S(op_setxattr, OWN(ino)) \
	S(op_lease, OWN(ino)) S(op_release, OWN(ino)) S(op_releases, ALL_OWN(files, RELEASE_BYTES)) \
	S(op_reclaim, OWN(ino)) S(op_lock, OWN(ino)) S(op_move, OWN(ino)) S(op_hold, OWN(ino)) \
	S(op_creates, new_are_own(p, m->files) && ALL_OWN(back, 8)) S(op_use, OWN(ino)) S(op_turn, OWN(ino)) \
	S(op_quorums, ALL_OWN(files, QUORUM_CHANGE_BYTES)) S(op_machine, NEVER) S(op_log, OWN(ino)) \
	S(op_usage, ITS_PROJECT && ALL_OWN(files, USAGE_BYTES)) S(op_pinned, OWN(ino)) \
	S(op_discard, OWN(ino)) \
	S(op_snapshot, OWN(dir) && sources_are_own(p, m->files)) S(op_fence, OWN(ino)) \
	/* --- catalog: replies --- */ \
	S(r_status, NEVER) S(r_inode, NEVER) S(r_dirents, NEVER) S(r_bytes, NEVER) S(r_session, NEVER) \
	S(r_lease, NEVER) S(r_lock, NEVER) S(r_statfs, NEVER) S(r_hold, NEVER) S(r_share, NEVER) \
	S(r_loan, NEVER) S(r_durability, NEVER) S(r_base, NEVER) S(r_snapshot, NEVER)

#define ROW(name, rule) \
	static bool scope_of_##name(const struct msg_##name *m UNUSED, project_t p UNUSED) \
	{ \
		return rule; \
	}
#define LEADERS(name, ...) ROW(name, NEVER)
#define OTHERS(...)
SCOPES(ROW)
MSG_CHANGES(OTHERS, LEADERS)

bool msg_in_project(const struct msg *m, project_t project)
{
	if (!project)
		return true;
	switch (m->type) {
#define M(name, ...) \
	case MSG_TYPE_##name: \
		return scope_of_##name(&m->name, project);
		MSG_LIST(M)
#undef M
	case MSG_TYPE_MAX:
		break;
	}
	return false;
}
