foreach(dir store replica)
	if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${dir}/CMakeLists.txt)
		add_subdirectory(${dir})
	endif()
endforeach()
dc_library(dc_notes notes.c notes_sys.c LIBS dc_session dc_topology)
dc_library(dc_inventory inventory.c LIBS dc_notes dc_replica)
dc_executable(distcloud-core main_uv.c core_uv.c open_uv.c seen_uv.c notes_uv.c scrub_uv.c backup_uv.c admin.c
	damaged_uv.c dial_uv.c large.c move_index_sys.c
	LIBS dc_inventory dc_notes dc_replica dc_store dc_server dc_disk_uring dc_kv_fetch dc_kv_lmdb dc_kv_worker)
dc_install(distcloud-core distcloud-core.8)
