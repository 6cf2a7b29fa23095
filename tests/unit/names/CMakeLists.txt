if(TARGET dc_volume)
dc_library(dc_names_world world.c LIBS dc_volume_rig)
dc_unit_test(test_names test_names.c test_listings.c test_locks.c test_fronts.c test_spares.c test_creates.c
             LIBS dc_names_world)
endif()
