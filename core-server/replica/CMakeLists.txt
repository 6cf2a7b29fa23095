dc_library(dc_replica
	defer.c replica.c
	state/admit.c state/change.c state/disk_rollback.c state/file_state.c state/validate.c
	background/collect.c background/collect_moved.c background/scrub.c background/scrub_pass.c
	background/scrub_compare.c background/scrub_record.c
	requests/changed_pages.c requests/close.c requests/fetch.c requests/forward.c requests/install.c requests/list.c requests/pins.c
	requests/read.c requests/seal.c requests/space.c requests/write.c
	LIBS dc_base dc_wire dc_receipt dc_store dc_session dc_topology)
