/* Every operation of the catalog, described once. A change of msg.h without a row here does not compile.
 *
 * name     Its message, and its handler in an op_*.c.
 * reply    The message that answers it.
 * slot     SLOT: it happens exactly once, and a repetition gets the stored reply (trap B5). Everything that
 *          servers request within a session needs that.
 * grows    True if it makes the catalog larger, so that it waits or is refused when space is short.
 * names    The directory entries that it adds, removes or replaces. Changes of other names in the same
 *          directory run beside it, and its sender gets the directory's attributes with the reply.
 * touches  The inodes whose leases are recalled before it is proposed (trap A14). NULL only if it changes
 *          nothing that a shared lease covers, or only what its sender holds exclusively.
 * reads    Prefetches the next of the many files that it lists.
 * ...      Hooks for the leader, by name: `struct op_hooks` in quorum/requests/private.h.
 *
 * Functions for grows, names and touches are in touches.c, those for reads in prefetch.c, and hooks in
 * quorum/requests/hooks.c. Each of these files expands its own columns. */
#pragma once

#include "common/wire/msg.h"

enum operation_slot { NO_SLOT, SLOT };

#define CATALOG_OPERATIONS(OP) \
	/* name            reply      slot     grows       names         touches       reads */ \
	OP(op_session,     r_session, NO_SLOT, NULL,       NULL,         NULL,         NULL, \
	   .urgent = always, .applied = session_applied) \
	OP(op_session_end, r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_refused,     r_status,  SLOT,    NULL,       NULL,         NULL,         NULL) \
	/* --- names and attributes --- */ \
	OP(op_create,      r_inode,   SLOT,    always,     create_names, touch_create, NULL, \
	   .grant = grant_attributes) \
	OP(op_link,        r_inode,   SLOT,    always,     link_names,   touch_link,   NULL, \
	   .applied = link_applied, .grant = grant_attributes) \
	OP(op_unlink,      r_inode,   SLOT,    NULL,       unlink_names, touch_names,  NULL) \
	OP(op_rename,      r_inode,   SLOT,    NULL,       rename_names, touch_rename, NULL) \
	OP(op_setattr,     r_inode,   SLOT,    NULL,       NULL,         touch_attr,   NULL, \
	   .urgent = setattr_by_holder, .grant = grant_attributes) \
	OP(op_setxattr,    r_status,  SLOT,    sets_xattr, NULL,         touch_xattr,  NULL) \
	OP(op_orphan_gone, r_status,  NO_SLOT, NULL,       NULL,         NULL,         read_orphans) \
	/* --- the trash --- */ \
	OP(op_discard,     r_status,  SLOT,    NULL,       NULL,         NULL,         NULL) \
	OP(op_trash_purge, r_status,  NO_SLOT, NULL,       NULL,         NULL,         read_purged) \
	OP(op_trash_restore, r_inode, NO_SLOT, NULL,       restore_names, touch_restore, NULL, \
	   .applied = link_applied) \
	/* --- directory delegations: op_creates changes only names that its sender holds --- */ \
	OP(op_hold,        r_hold,    SLOT,    always,     NULL,         touch_hold,   NULL, \
	   .busy = holds_shared) \
	OP(op_creates,     r_hold,    SLOT,    always,     NULL,         NULL,         read_creates, \
	   .urgent = always, .applied = look_for_moves, .grant = grant_new) \
	/* --- leases and locks --- */ \
	OP(op_lease,       r_lease,   SLOT,    NULL,       NULL,         touch_lease,  NULL, \
	   .urgent = lease_by_holder, .busy = lease_busy) \
	OP(op_release,     r_status,  SLOT,    NULL,       NULL,         touch_release, NULL, \
	   .urgent = always, .proposed = lease_release_proposed, .applied = release_applied, \
	   .grant = grant_kept) \
	OP(op_releases,    r_hold,    SLOT,    NULL,       NULL,         NULL,         read_releases, \
	   .urgent = always, .proposed = releases_proposed, .applied = releases_applied) \
	OP(op_reclaim,     r_lease,   SLOT,    NULL,       NULL,         NULL,         NULL, \
	   .urgent = always) \
	OP(op_use,         r_status,  SLOT,    NULL,       NULL,         NULL,         NULL, \
	   .urgent = always) \
	OP(op_lock,        r_status,  SLOT,    NULL,       NULL,         NULL,         NULL, \
	   .applied = lock_applied) \
	OP(op_turn,        r_status,  SLOT,    NULL,       NULL,         NULL,         NULL) \
	/* --- placement --- */ \
	OP(op_move,        r_status,  SLOT,    NULL,       NULL,         touch_move,   NULL, \
	   .busy = moves_absent, .applied = move_applied) \
	OP(op_quorums,     r_hold,    SLOT,    NULL,       NULL,         NULL,         NULL, \
	   .urgent = always, .judge = alone_judge) \
	OP(op_machine,     r_status,  SLOT,    NULL,       NULL,         NULL,         NULL) \
	OP(op_policy,      r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_compression, r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_links,       r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_disk_class,  r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_classes_reached, r_status, NO_SLOT, NULL,    NULL,         NULL,         NULL) \
	OP(op_copies,      r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_policy_time, r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_side,        r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_accept,      r_status,  NO_SLOT, NULL,       NULL,         touch_accept, NULL) \
	OP(op_drain,       r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_rebuild,     r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_balance,     r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_site,        r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	/* --- local durability --- */ \
	OP(op_log,         r_durability, SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_durability,  r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_takeover,    r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	/* --- snapshots and clones --- */ \
	OP(op_snapshot,    r_snapshot, SLOT,   always,     NULL,         touch_snapshot, NULL, \
	   .waits = snapshot_waits) \
	OP(op_pinned,      r_status,  SLOT,    NULL,       NULL,         NULL,         NULL) \
	OP(op_fence,       r_snapshot, SLOT,   NULL,       NULL,         touch_fence,  NULL, \
	   .waits = fence_waits) \
	/* --- projects --- */ \
	OP(op_usage,       r_loan,    SLOT,    NULL,       NULL,         NULL,         NULL, \
	   .urgent = always) \
	OP(op_project,     r_status,  NO_SLOT, NULL,       top_names,    touch_names,  NULL) \
	OP(op_purge,       r_inode,   NO_SLOT, NULL,       purge_names,  touch_names,  NULL) \
	/* --- servers and the cluster --- */ \
	OP(op_shown,       r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL, \
	   .applied = shown_applied) \
	OP(op_forget,      r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_trust,       r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_cert,        r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_token,       r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_identity,    r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_host,        r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_level,       r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_restored,    r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_drill,       r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_notify,      r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_audit,       r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL) \
	OP(op_timeline,    r_status,  NO_SLOT, NULL,       NULL,         NULL,         NULL)

#define OP(name, reply, slot, ...) ROW_OF_##name = (slot),
enum { CATALOG_OPERATIONS(OP) };
#undef OP
#define M(name, ...) _Static_assert((int)ROW_OF_##name == SLOT || MSG_TYPE_##name == MSG_TYPE_op_session, \
                                    "a change that servers request has a row, with a slot");
#define L(name, ...) _Static_assert(ROW_OF_##name >= 0, "a change has a row");
MSG_CHANGES(M, L)
#undef M
#undef L
