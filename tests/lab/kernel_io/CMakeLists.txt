# A checker of what programs in several sites see through the kernel.
dc_library(dc_kernel_io_check history.c check_word.c check_words.c check_size.c check_appends.c least_size.c
	LIBS dc_base)
dc_executable(kernel_io kernel_io_sys.c user_sys.c plan.c handle_sys.c report_sys.c
	LIBS dc_kernel_io_check PkgConfig::URING)
# The access server with faults that the checker must find (fuse/bugs.h).
set(access ${CMAKE_SOURCE_DIR}/access-server)
dc_executable(access_with_bugs ${access}/main_uv.c ${access}/access_uv.c ${access}/stop_uv.c ${access}/peer_shutdown.c
	${access}/admin.c ${access}/admin_waits.c ${access}/memory_sys.c ${access}/nfs_uv.c ${access}/floating_ip_uv.c
	${access}/kept_uv.c ${access}/report.c ${access}/machine_sys.c
	LIBS dc_keeper dc_fuse dc_nfs dc_nfs_listen dc_volume dc_server)
target_compile_definitions(access_with_bugs PRIVATE DC_PLANT_BUGS)
dc_unit_test(kernel_io_check check_test.c LIBS dc_kernel_io_check)
