/* One row for each message of msg.h. A message without a row does not compile. */
#include "common/wire/senders.h"

#include "common/wire/scope.h"

enum {
	NOBODY = 0, /* it exists only in the catalog's log */
	STRANGER = 1 << 0,
	CORE = 1 << SERVER_CORE,
	ACCESS = 1 << SERVER_ACCESS,
	HINT = 1 << SERVER_HINT,
	ADMIN = 1 << SERVER_ADMIN,
	SERVERS = CORE | ACCESS | HINT,
	MEMBERS = SERVERS | ADMIN,
};

#define SENDERS(S) \
	/* --- connection --- */ \
	S(hello, MEMBERS) S(hello_ok, SERVERS) S(hello_no, SERVERS) S(ping, MEMBERS) S(pong, MEMBERS) \
	S(part, MEMBERS) /* the frame that it belongs to is checked */ \
	S(leaving, CORE | HINT) S(leaving_reply, ACCESS) \
	/* --- certificates --- */ \
	S(local_hop, CORE | ACCESS) S(redial, SERVERS) S(join, STRANGER) S(join_reply, HINT) \
	S(trust, HINT) S(enrol, SERVERS) S(enrol_reply, HINT) \
	/* --- data path --- */ \
	S(write, ACCESS) S(write_reply, CORE) S(read, ACCESS) S(read_reply, CORE) \
	S(seal, ACCESS) S(seal_reply, CORE) S(list, ACCESS) S(list_reply, CORE) \
	S(install, ACCESS) S(install_reply, CORE) S(close, ACCESS) S(close_reply, CORE) \
	S(space, ACCESS) S(space_reply, CORE) S(forget, HINT) S(bad_page, CORE) \
	S(compare, CORE) S(compare_reply, ACCESS) S(q_holders, CORE) \
	S(route, ACCESS) S(route_reply, CORE) S(copy, ACCESS) \
	S(pins, ACCESS) S(pins_reply, CORE) S(changes, ACCESS) S(changes_reply, CORE) \
	/* --- administration --- */ \
	S(admin, ADMIN | HINT) S(admin_reply, SERVERS) S(report, SERVERS) \
	S(backup, CORE) S(backup_reply, HINT) \
	/* --- sessions --- */ \
	S(heartbeat, CORE | ACCESS) S(heartbeat_reply, HINT) S(op_session, CORE | ACCESS) \
	/* --- between hint servers --- */ \
	S(raft, HINT) S(term_check, HINT) S(term_check_reply, HINT) \
	S(snapshot_chunk, HINT) S(snapshot_ack, HINT) S(link_check, HINT) S(audit_digest, HINT) \
	/* --- leader and access servers --- */ \
	S(recall, HINT) S(recall_ack, ACCESS) S(holder_attr, HINT) S(holder_attr_reply, ACCESS) \
	S(orphan_check, HINT) S(orphan_answer, ACCESS) S(lock_ready, HINT) \
	S(peer_attr, ACCESS) S(peer_attr_reply, ACCESS) S(mapped, ACCESS) S(mapped_elsewhere, HINT) \
	S(spare_check, HINT) S(spare_answer, ACCESS) S(open_check, HINT) S(open_answer, ACCESS) \
	S(writer_check, HINT) S(writer_answer, ACCESS) \
	/* --- catalog: queries --- */ \
	S(q_map, CORE | ACCESS) S(q_files, CORE) \
	S(q_lookup, ACCESS) S(q_inode, ACCESS) S(q_inodes, ACCESS) S(q_readdir, ACCESS) \
	S(q_readlink, ACCESS) S(q_getxattr, ACCESS) S(q_listxattr, ACCESS) S(q_getlk, ACCESS) \
	S(q_repair, ACCESS) S(q_statfs, ACCESS) S(q_stale, ACCESS) S(q_move, ACCESS) \
	S(q_share, ACCESS) S(q_exports, ACCESS) S(q_durability, ACCESS) S(q_base, ACCESS) \
	S(q_last_known, ACCESS) S(q_schedules, ACCESS) \
	/* --- catalog: changes; those of the leader need no row --- */ \
	S(op_create, ACCESS) S(op_link, ACCESS) S(op_unlink, ACCESS) S(op_rename, ACCESS) \
	S(op_setattr, ACCESS) S(op_setxattr, ACCESS) S(op_lease, ACCESS) S(op_release, ACCESS) \
	S(op_releases, ACCESS) S(op_reclaim, ACCESS) S(op_lock, ACCESS) S(op_move, ACCESS) \
	S(op_hold, ACCESS) S(op_creates, ACCESS) S(op_use, ACCESS) S(op_quorums, ACCESS) S(op_machine, CORE) \
	S(op_usage, ACCESS) S(op_log, ACCESS) S(op_snapshot, ACCESS) S(op_pinned, ACCESS) \
	S(op_fence, ACCESS) S(op_discard, ACCESS) S(op_turn, ACCESS) \
	/* --- catalog: replies --- */ \
	S(r_status, HINT) S(r_inode, HINT) S(r_dirents, HINT) S(r_bytes, HINT) S(r_session, HINT) \
	S(r_lease, HINT) S(r_lock, HINT) S(r_statfs, HINT) S(r_hold, HINT) S(r_share, HINT) S(r_loan, HINT) \
	S(r_durability, HINT) S(r_base, HINT) S(r_snapshot, HINT)

#define ROW(name, kinds) SENDERS_OF_##name = (kinds),
#define LEADERS(name, ...) SENDERS_OF_##name = NOBODY,
#define OTHERS(...)
enum { SENDERS(ROW) MSG_CHANGES(OTHERS, LEADERS) };

static const uint8_t senders[MSG_TYPE_MAX] = {
#define M(name, number, ...) [number] = SENDERS_OF_##name,
	MSG_LIST(M)
#undef M
};

static bool is_verb(const struct msg *m, const char *verb)
{
	return m->admin.verb.len == strlen(verb) && memcmp(m->admin.verb.p, verb, m->admin.verb.len) == 0;
}

/* The kind that the sender claims in the message itself; `kind` if it claims none. */
static unsigned claimed_kind(const struct msg *m, enum server_kind kind)
{
	if (m->type == MSG_TYPE_op_session)
		return m->op_session.kind;
	if (m->type == MSG_TYPE_heartbeat)
		return m->heartbeat.kind;
	return m->type == MSG_TYPE_enrol ? m->enrol.kind : kind;
}

const char *msg_forbidden(const struct msg *m, server_id_t neighbour, enum server_kind kind, project_t project)
{
	if (m->src != neighbour)
		return kind == SERVER_HINT ? NULL : "it names another server as its source";
	if (!(senders[m->type] & 1u << kind))
		return "its kind may not send that";
	if (m->type == MSG_TYPE_admin && kind == SERVER_HINT && !is_verb(m, "rival"))
		return "that needs an administrator's certificate";
	if (claimed_kind(m, kind) != kind)
		return "it claims to be of another kind";
	if (m->type == MSG_TYPE_op_session && m->op_session.server != neighbour)
		return "it asks for the session of another server";
	return msg_in_project(m, project) ? NULL : "that reaches beyond its project";
}
