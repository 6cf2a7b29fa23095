dc_library(dc_disk_uring blocks_sys.c disk_uring_sys.c disk_uring_uv.c
	LIBS dc_base PkgConfig::URING PkgConfig::UV)
