foreach(dir catalog raft quorum ctl)
	if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${dir}/CMakeLists.txt)
		add_subdirectory(${dir})
	endif()
endforeach()
dc_executable(distcloud-hint main_uv.c hint_uv.c
	LIBS dc_quorum dc_server dc_disk_uring dc_kv_lmdb dc_kv_worker)
dc_install(distcloud-hint distcloud-hint.8)
