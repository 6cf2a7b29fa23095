dc_library(dc_fuse appends_sys.c stat_helper_sys.c background_sys.c call_sys.c caller_sys.c copy_range_sys.c dirents_sys.c forget_sys.c guard_sys.c inherit_sys.c saved_sys.c invalidate_sys.c
	kernel_names.c kernel_size.c known_inodes_sys.c leaseless_sys.c remote_read_sys.c
	mailbox_uv.c mount_sys.c newest_attrs.c next_read.c notifier_sys.c ops_data_sys.c
	ops_sys.c pages_sys.c moved_dirs_sys.c recalls_sys.c reply_sys.c evicted_inodes.c serving_uv.c session_sys.c size_uv.c stop_sys.c page_tails_sys.c size_pending_sys.c deleted_inodes_sys.c writeback_sys.c
	LIBS dc_volume dc_ledger dc_wire PkgConfig::UV PkgConfig::FUSE PkgConfig::URCU Threads::Threads)
