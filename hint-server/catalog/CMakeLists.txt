dc_library(dc_catalog acl.c prefetch.c apply.c check.c db.c expired_leases.c entry.c getters.c hints.c inode.c reclaimable_locks.c locks.c markers.c meta.c op_accept_loss.c op_attr.c op_balance.c op_create.c op_delegation.c
	op_drain.c op_identity.c op_lease.c op_level.c op_lock.c op_move.c op_orphan.c op_policy.c op_quorums.c op_rename.c op_reshape.c op_session.c op_site.c op_disk_position.c op_timeline.c op_xattr.c path.c rebalance.c query.c refill.c registry.c reply.c touches.c uses.c
	op_cert.c op_project.c op_restore.c op_token.c op_usage.c catalog_image.c catalog_image_sys.c LIBS dc_trust dc_wire dc_receipt dc_topology dc_kv_mem)
dc_library(dc_restore restore.c restore_cores.c restore_files.c restore_maps.c restore_names.c restore_place.c restore_projects.c LIBS dc_catalog)
