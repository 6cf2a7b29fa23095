if(TARGET dc_volume)
dc_library(dc_volume_rig rig.c LIBS dc_volume dc_session PkgConfig::CRITERION)
dc_library(dc_volume_world world.c LIBS dc_volume_rig)
dc_unit_test(test_volume test_write.c test_handover.c test_recovery.c test_parts.c test_fronts.c test_looks.c
             test_damage.c test_evicted.c test_hedge.c test_meter.c test_waits.c LIBS dc_volume_world)
dc_unit_test(test_rights test_rights.c LIBS dc_volume)
endif()
