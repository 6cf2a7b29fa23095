dc_library(dc_quorum
	hint.c hint_messages.c hint_start.c
	admin/add_site.c admin/admin.c admin/drain.c admin/drain_fit.c admin/file.c admin/forget.c
	admin/policy.c admin/recover.c admin/restored.c admin/safety.c
	admin/hosts.c admin/sites.c admin/status.c admin/upgrade.c
	admin/certs.c admin/enrol.c admin/join.c admin/notify.c admin/vote.c admin/why.c
	admin/images.c admin/image_row.c
	admin/durability.c admin/durability_show.c
	admin/project.c admin/project_show.c admin/purge.c admin/rebuilds.c admin/drill.c
	admin/auto_rebuild.c admin/auto_rebuild_plan.c
	admin/trash.c jobs/images_in_use.c jobs/trash.c
	admin/health/health.c admin/health/health_backups.c admin/health/health_data.c
	admin/health/health_drill.c admin/health/health_local.c admin/health/health_pages.c
	admin/health/health_rebuild.c admin/health/health_scrubs.c admin/health/health_snapshots.c
	admin/health/health_stalls.c admin/health/health_trash.c
	jobs/jobs.c jobs/leader_placement.c jobs/leader_transfer.c jobs/moves.c jobs/orphans.c
	jobs/removed_files.c jobs/repairs.c jobs/retire.c jobs/shares.c jobs/stalls.c jobs/takeovers.c
	jobs/verdict.c jobs/votes.c
	leases/claims.c leases/grace.c leases/lease_drain.c leases/leases.c leases/lock_waits.c
	leases/mmap_conflict.c leases/reap.c leases/trim.c
	node/catalog_copy.c node/commit.c node/leader.c node/level.c node/members.c node/node.c node/propose.c
	node/relay.c node/reserve.c node/site_links.c node/topology.c node/voters.c
	requests/alone.c requests/applied.c requests/changes.c requests/heartbeats.c requests/hooks.c
	requests/lease_read.c requests/queries.c requests/register.c requests/requests.c requests/snapshots.c
	requests/last_known.c requests/schedules.c requests/time_slice.c
	sessions/clock_skew.c sessions/data_space.c sessions/disk_positions.c sessions/duplicate_ids.c
	sessions/evidence.c sessions/machines.c sessions/reclaim_grace.c sessions/sessions.c sessions/timeline.c
	LIBS dc_raft dc_admin dc_catalog dc_topology dc_kv_mem dc_wire dc_base PkgConfig::JANSSON
	PkgConfig::XXHASH)
