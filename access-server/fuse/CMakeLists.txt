dc_library(dc_fuse
	mount/guard_sys.c mount/mount_sys.c
	device/background_sys.c device/caller_sys.c device/inherit_sys.c device/mailbox_uv.c device/raw_sys.c
	device/saved_sys.c device/serving_uv.c
	inodes/evicted_inodes.c inodes/forget_sys.c inodes/kernel_names.c inodes/known_inodes_sys.c
	inodes/told_names_sys.c inodes/writeback_sys.c
	invalidate/deleted_inodes_sys.c invalidate/invalidate_sys.c invalidate/moved_dirs_sys.c
	invalidate/notifier_sys.c invalidate/recalls_sys.c
	size/appends_sys.c size/kernel_size.c size/newest_attrs.c size/page_tails_sys.c size/size_pending_sys.c
	size/failed_writes_sys.c size/size_uv.c size/stat_helper_sys.c
	pages/leaseless_sys.c pages/next_read.c pages/pages_sys.c pages/remote_read_sys.c
	requests/call_sys.c requests/copy_range_sys.c requests/dirents_sys.c requests/ioctl_sys.c
	requests/ops_data_sys.c requests/ops_sys.c requests/reply_sys.c
	session/session_sys.c session/stop_sys.c
	LIBS dc_volume dc_ledger dc_wire PkgConfig::UV PkgConfig::FUSE PkgConfig::URCU Threads::Threads)
dc_library(dc_fuse_front front_uv.c LIBS dc_fuse dc_server)
