dc_library(dc_volume
	timer.c peers.c space.c maps.c move.c fill.c listing.c calls.c
	volume.c front.c rights.c stop.c unwritten.c afar.c holder.c holder_data.c leaseless.c leaseless_read.c mapped.c file.c dormant.c evidence.c rest.c spare.c handle.c ops.c lease.c reclaim.c uses.c recall.c releases.c
	block.c writer.c gather.c writer_acks.c write_op.c room.c flush.c attr_record.c pages.c privs.c losses.c lost.c reader.c
	scan.c truncate.c seek.c recovery.c recovery_list.c recovery_decide.c repair.c repair_poll.c repair_told.c taken.c copy.c copy_bad.c stale_told.c
	creates.c creates_ahead.c creates_alone.c creates_enter.c creates_hold.c creates_load.c creates_move.c creates_remove.c creates_set.c names.c names_ahead.c names_cache.c names_change.c names_dirents.c names_plus.c names_query.c names_recall.c names_xattr.c
	locks.c locks_held.c
	LIBS dc_schedule dc_session dc_wire dc_topology dc_base)
