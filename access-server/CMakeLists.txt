add_subdirectory(volume)
add_subdirectory(keeper)
# Each folder of a front end has a library dc_FOLDER_front, with its row of the table in front_ends.c.
foreach(dir fuse nfs nbd)
	add_subdirectory(${dir})
	list(APPEND front_ends dc_${dir}_front)
endforeach()
dc_library(dc_access access_uv.c front_ends.c stop_uv.c peer_shutdown.c admin.c admin_local.c admin_waits.c
	kept_uv.c memory_sys.c report.c machine_sys.c
	LIBS ${front_ends} dc_keeper dc_volume dc_server)
dc_executable(distcloud-access main_uv.c LIBS dc_access)
dc_install(distcloud-access distcloud-access.8)
