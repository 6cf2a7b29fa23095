# The entry points call admin/, which calls the layers here, so all are one library.
file(GLOB administration CONFIGURE_DEPENDS ../admin/*.c ../health/*.c)
dc_library(dc_quorum ${administration}
	hint.c hint_messages.c hint_start.c
	jobs/auto_rebuild.c jobs/auto_rebuild_plan.c jobs/deletions.c jobs/drill_state.c jobs/images_in_use.c jobs/trash.c
	jobs/jobs.c jobs/leader_placement.c jobs/leader_transfer.c jobs/move_route.c jobs/moves.c jobs/orphans.c
	jobs/repairs.c jobs/retire.c jobs/shares.c jobs/stalls.c jobs/takeovers.c
	jobs/verdict.c jobs/votes.c
	leases/claims.c leases/grace.c leases/lease_drain.c leases/leases.c leases/lock_waits.c
	leases/mmap_conflict.c leases/reap.c leases/trim.c
	node/audit.c node/audit_digests.c node/audit_findings.c
	node/catalog_copy.c node/commit.c node/leader.c node/level.c node/members.c node/node.c node/propose.c
	node/relay.c node/reserve.c node/site_links.c node/topology.c node/voters.c
	requests/alone.c requests/applied.c requests/changes.c requests/heartbeats.c requests/hooks.c
	requests/lease_read.c requests/queries.c requests/register.c requests/requests.c requests/snapshots.c
	requests/last_known.c requests/schedules.c requests/time_slice.c
	sessions/absent_space.c
	sessions/clock_skew.c sessions/data_space.c sessions/disk_positions.c sessions/duplicate_ids.c
	sessions/evidence.c sessions/machines.c sessions/reclaim_grace.c sessions/sessions.c sessions/timeline.c
	LIBS dc_raft dc_admin dc_catalog dc_topology dc_kv_mem dc_wire dc_base PkgConfig::JANSSON
	PkgConfig::XXHASH)
dc_precompile(dc_quorum hint-server/quorum/state.h)
