dc_library(dc_replica
	replica.c change.c file_state.c validate.c write.c seal.c read.c list.c install.c close.c space.c
	collect.c collect_moved.c scrub.c disk_rollback.c pins.c changed_pages.c
	LIBS dc_base dc_wire dc_receipt dc_store dc_session dc_topology)
