dc_unit_test(test_replica PLANTS rig.c test_write.c test_seal.c test_recovery.c test_guard.c test_service.c test_random.c
	test_hostile.c test_tidy.c test_order.c test_snapshots.c test_cold.c test_forward.c
	LIBS dc_replica dc_store dc_kv_mem dc_sim_disk)
