dc_library(dc_keeper keeper_sys.c child_sys.c memory_sys.c self_sys.c systemd_sys.c words_sys.c
	LIBS dc_fuse dc_service dc_ledger dc_tls dc_base)
