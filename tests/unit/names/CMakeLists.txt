if(TARGET dc_volume)
dc_unit_test(test_names test_names.c test_listings.c test_locks.c test_fronts.c test_spares.c test_creates.c
             world.c LIBS dc_volume dc_session)
endif()
