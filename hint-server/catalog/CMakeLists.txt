dc_library(dc_catalog acl.c ahead.c apply.c check.c db.c ending.c entry.c getters.c inode.c left.c locks.c markers.c meta.c op_accept.c op_attr.c op_balance.c op_create.c op_creates.c
	op_drain.c op_identity.c op_lease.c op_level.c op_lock.c op_move.c op_orphan.c op_rename.c op_session.c op_site.c op_shown.c op_timeline.c op_xattr.c path.c placing.c query.c refill.c registry.c reply.c touches.c uses.c
	LIBS dc_wire dc_topology dc_kv_mem)
