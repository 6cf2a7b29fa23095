if(TARGET dc_quorum AND TARGET dc_sim_disk)
	dc_library(dc_quorum_rig rig.c world_disk.c ${CMAKE_SOURCE_DIR}/tests/sim/world/world.c
		LIBS dc_quorum dc_sim_disk dc_kv_mem PkgConfig::CRITERION)
	dc_unit_test(quorum_cluster_test test_cluster.c LIBS dc_quorum_rig)
	dc_unit_test(quorum_status_test test_status.c LIBS dc_quorum_rig)
	dc_unit_test(quorum_disks_test test_disks.c LIBS dc_quorum_rig)
	dc_unit_test(quorum_leases_test test_leases.c test_sessions.c test_writers.c test_locks.c
		test_time_slice.c leases.c LIBS dc_quorum_rig)
	dc_unit_test(quorum_registering_test test_registering.c LIBS dc_quorum_rig)
	dc_unit_test(quorum_follow_test test_leader_placement.c LIBS dc_quorum_rig)
	dc_unit_test(quorum_orders_test test_orders.c test_drain_fit.c test_drills.c LIBS dc_quorum_rig)
	dc_unit_test(quorum_chaos_test test_chaos.c LIBS dc_quorum_rig)
endif()
dc_unit_test(test_backup_turns test_backup_turns.c LIBS dc_backup_turns)
