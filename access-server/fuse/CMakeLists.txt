dc_library(dc_fuse appends_sys.c asker_sys.c background_sys.c call_sys.c caller_sys.c copy_range_sys.c dirents_sys.c forget_sys.c guard_sys.c invalidate_sys.c
	kernel_names.c kernel_size.c known_sys.c leaseless_sys.c looks_sys.c
	mailbox_uv.c mount_sys.c newest.c next_read.c ops_data_sys.c
	ops_sys.c pages_sys.c places_sys.c recalls_sys.c reply_sys.c resting.c serving_uv.c session_sys.c size_uv.c stop_sys.c tails_sys.c taking_sys.c unused_sys.c writeback_sys.c
	LIBS dc_wire PkgConfig::UV PkgConfig::FUSE PkgConfig::URCU Threads::Threads)
