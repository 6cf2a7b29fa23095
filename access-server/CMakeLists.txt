foreach(dir volume fuse keeper nfs)
	if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${dir}/CMakeLists.txt)
		add_subdirectory(${dir})
	endif()
endforeach()
dc_library(dc_access access_uv.c nfs_uv.c floating_ip_uv.c stop_uv.c peer_shutdown.c admin.c admin_waits.c
	kept_uv.c memory_sys.c report.c machine_sys.c
	LIBS dc_keeper dc_fuse dc_nfs dc_nfs_listen dc_volume dc_server)
dc_executable(distcloud-access main_uv.c LIBS dc_access)
dc_install(distcloud-access distcloud-access.8)
