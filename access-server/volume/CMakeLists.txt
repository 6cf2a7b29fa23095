dc_library(dc_volume
	engine/files.c engine/front.c engine/handle.c engine/idle_files.c engine/timer.c
	rpc/catalog_call.c rpc/credits.c rpc/maps.c rpc/peers.c
	blocks/block.c blocks/block_list.c blocks/buffer.c blocks/coalesce.c blocks/scan.c
	blocks/unreadable.c blocks/usage.c blocks/writer.c blocks/writer_acks.c
	inode/attr_record.c
	locks/locks.c locks/locks_held.c
	names/change.c names/deleg.c names/deleg_acquire.c names/deleg_load.c names/deleg_move.c
	names/deleg_prefetch.c names/deleg_private.c names/deleg_remove.c names/deleg_setattr.c
	names/deleg_writeback.c names/dirents.c names/killpriv.c names/meta_recall.c names/name_cache.c
	names/names.c names/query.c names/readdirplus.c names/statahead.c names/xattr.c
	recovery/copy.c recovery/copy_salvage.c recovery/recovery.c recovery/recovery_decide.c
	recovery/recovery_list.c
	repair/background.c repair/bad_pages.c repair/move.c repair/move_fill.c repair/repair.c
	repair/repair_poll.c
	io/flush.c io/leaseless.c io/leaseless_read.c io/mmap_conflict.c io/ops.c io/read.c
	io/remote_read.c io/remote_serve.c io/remote_serve_data.c io/seek.c io/truncate.c io/write.c
	lease/lease.c lease/loss.c lease/recall.c lease/reclaim.c lease/release_all.c lease/release_batch.c
	lease/stale_report.c lease/trim_shared.c lease/uses.c
	evict.c evidence.c rights.c unwritten.c volume.c
	LIBS dc_schedule dc_session dc_wire dc_topology dc_base)
